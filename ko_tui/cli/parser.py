"""The parts that all parsers of the command line share, and the parser of the terminal UI."""

import argparse
from collections.abc import Sequence
from typing import Any

from ko_tui import __version__
from ko_tui.cli.help import overview
from ko_tui.render.help_formatter import HelpFormatter
from ko_tui.syntax.global_options import SCREEN_OPTIONS, add_global_options
from ko_tui.texts.i18n import tr
from ko_tui.util.arguments import GroupedParser


def screen_parser(**settings: Any) -> GroupedParser:
    """Return the parser of the terminal UI. Its help is the text of ``ko-tui options``."""
    usage = "ko-tui [OPTION ...] [COMMAND [ARGUMENT ...]]"
    parser = GroupedParser("ko-tui", usage=usage, formatter_class=HelpFormatter, **settings)
    add_global_options(parser, SCREEN_OPTIONS)
    version_help = str(tr("print the version"))
    parser.group().add_argument(
        "--version", action="store_true", default=argparse.SUPPRESS, help=version_help
    )
    return parser


def parse_screen_args(args: Sequence[str]) -> argparse.Namespace:
    """Return the options of the terminal UI. ``--help``, ``--version`` and mistakes raise SystemExit."""
    parser = screen_parser()
    if {"-h", "--help"} & set(args):
        print(overview(), flush=True)
        parser.exit()
    options: argparse.Namespace = parser.parse_args(args)
    if "version" in options:
        print(f"ko-tui {__version__}", flush=True)
        parser.exit()
    return options
