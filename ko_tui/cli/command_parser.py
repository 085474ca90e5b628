"""Turn the words of a command into its query and the global options."""

from __future__ import annotations

import sys
from argparse import SUPPRESS
from collections.abc import Sequence
from functools import partial
from shutil import get_terminal_size
from typing import Any

from ko_tui.backend.cluster.tool_calls import TOOLS
from ko_tui.backend.kube.kubeconfig import load_kubeconfig
from ko_tui.backend.operations.tool_query import RunTool
from ko_tui.backend.query import Query, Result
from ko_tui.cli.frontend import MessageFrontend
from ko_tui.cli.global_options import COMMON_OPTIONS, default_args, optional_options, peek_option
from ko_tui.cli.parser import add_global_options
from ko_tui.cli.tool_help import tool_help
from ko_tui.errors import KoError
from ko_tui.i18n import tr
from ko_tui.queries import QUERIES
from ko_tui.query_parser import ArgumentsError, QueryParser
from ko_tui.render.help_formatter import HelpFormatter, fold_help

_HELP = {"--help", "-h"}


class CommandParser(QueryParser):
    """The parser of ``ko-tui NAME``. Its usage line has only the command's own options."""

    def __init__(self, name: str) -> None:
        query_type = QUERIES[name].load_query()
        # argparse makes a formatter for each option, and one without a width looks up that of the terminal.
        super().__init__(
            f"ko-tui {name}", query_type, usage="", formatter_class=partial(HelpFormatter, width=80)
        )
        self._name = name
        add_global_options(self, [*optional_options(query_type.cluster_options), *COMMON_OPTIONS])

    def format_help(self) -> str:
        self.formatter_class = HelpFormatter
        if self._name in TOOLS:
            self.usage = SUPPRESS
            self.description = tool_help(self._name)
        else:
            self.usage = self._own_usage()
            self.description = "\n".join(
                fold_help(tr(self.query_type.help()), get_terminal_size().columns - 2)
            )
        return super().format_help()

    def _own_usage(self) -> str:
        own = QueryParser(self.prog, self.query_type, formatter_class=HelpFormatter)
        add_global_options(own, optional_options(self.query_type.cluster_options))
        usage = own.format_usage().removeprefix(tr("usage: ")).rstrip()
        return usage.replace("%", "%%") + " [options]"


def parse_command(name: str, before: list[str], after: list[str]) -> tuple[Query[Result], Any]:
    """Return the query and the global options for the words before and after the name of a command.

    ``--help`` and mistakes print their text and raise SystemExit. Raises KoError for words that are refused.
    """
    try:
        if name in TOOLS:
            return RunTool((name, *after)), _parse_tool_options(name, before, after)
        parser = CommandParser(name)
        return parser.parse_query([*before, *parser.query_type.rewrite_args(after, MessageFrontend())])
    except ArgumentsError as error:
        hint = tr("  See {program} --help.", program=f"ko-tui {name}")
        details = [f"  {detail}" for detail in error.details]
        print(f"ko-tui {name}: {error.problem}", *details, hint, sep="\n", file=sys.stderr)
        raise SystemExit(QUERIES[name].load_query().error_status or error.exit_code) from None


def _parse_tool_options(name: str, before: list[str], after: list[str]) -> Any:
    """Return the options before the name of a tool. All words after it are the tool's.

    Even ``--help`` goes to the tool, unless there is no live cluster to run it in.
    """
    if len(after) == 1 and after[0] in _HELP and not _has_live_cluster(before):
        before = after
    return CommandParser(name).parse_args(before) if before else default_args()


def _has_live_cluster(options: Sequence[str]) -> bool:
    if any(option.startswith(("--demo", "--snapshot")) for option in options):
        return False
    try:
        load_kubeconfig(peek_option(options, "--kubeconfig") or None)
    except KoError:
        return False
    return True
