"""The parts that all parsers of the command line share, and the parser of the terminal UI."""

from __future__ import annotations

import argparse
from collections.abc import Iterable, Sequence

from ko_tui import __version__
from ko_tui.cli.global_options import SCREEN_OPTIONS, GlobalOption
from ko_tui.i18n import tr
from ko_tui.queries import QUERIES
from ko_tui.render.help_formatter import HelpFormatter
from ko_tui.util.arguments import GroupedParser


def add_global_options(parser: GroupedParser, options: Iterable[GlobalOption]) -> None:
    """Add options to a parser, each under its heading."""
    for option in options:
        parser.group(option.group).add_argument(*option.flags, help=str(tr(option.help)), **option.settings())


def parse_screen_args(args: Sequence[str]) -> argparse.Namespace:
    """Return the options of the terminal UI. ``--help``, ``--version`` and mistakes raise SystemExit."""
    commands = [f"  {name:<11} {tr(command.summary)}" for name, command in QUERIES.items()]
    parser = GroupedParser(
        "ko-tui",
        description=str(tr("Troubleshoot Kube-OVN networks. Without a command the terminal UI starts.")),
        epilog="\n".join([tr("commands:"), *commands]),
        formatter_class=HelpFormatter,
    )
    add_global_options(parser, SCREEN_OPTIONS)
    version_help = str(tr("show program's version number and exit"))
    parser.group().add_argument(
        "--version", action="store_true", default=argparse.SUPPRESS, help=version_help
    )
    options = parser.parse_args(args)
    if "version" in options:
        print(f"ko-tui {__version__}", flush=True)
        parser.exit()
    return options
