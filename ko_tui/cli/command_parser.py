"""Turn the words of a command into its query and the global options."""

import os
import shlex
import sys
from collections.abc import Sequence
from shutil import get_terminal_size
from typing import Any

from ko_tui.backend.access.cluster.tool_calls import TOOLS
from ko_tui.backend.access.kube.kubeconfig import load_kubeconfig
from ko_tui.backend.commands.ko.tools.query import RunTool
from ko_tui.backend.commands.query import Query, Result
from ko_tui.backend.commands.query_fields import QueryField, query_fields
from ko_tui.cli.frontend import MessageFrontend
from ko_tui.cli.help import example_lines
from ko_tui.cli.tool_help import tool_help
from ko_tui.command_list import QUERIES
from ko_tui.errors import KoError
from ko_tui.render.help_formatter import HelpFormatter, fold_help
from ko_tui.syntax.global_options import (
    COMMON_OPTIONS,
    NAMESPACE_OPTIONS,
    add_global_options,
    default_args,
    optional_options,
    peek_option,
    without_options,
)
from ko_tui.syntax.query_loader import load_query
from ko_tui.syntax.query_parser import ArgumentsError, CommandLineParser, QueryParser
from ko_tui.texts.i18n import tr
from ko_tui.util.regex import regex
from ko_tui.util.suggestions import did_you_mean

_HELP = {"--help", "-h"}
_SENTENCE_END = regex(r"(?<=\.) |(?<=。)")


class CommandParser(CommandLineParser):
    """The parser of ``ko-tui NAME``. Its help starts with examples, and has only the command's own options."""

    def format_help(self, formatter: object = None) -> str:
        examples = "\n  ".join([tr("examples:"), *example_lines(self.name)])
        body = tool_help(self.name) if self.name in TOOLS else help_parser(self.name).format_help().rstrip()
        return f"{examples}\n\n{body}\n\n{tr('Options of all commands, such as --context: ko-tui options')}\n"


def help_parser(name: str) -> QueryParser:
    """Return a parser with what the help of a command lists: its own options, and ``-n`` if that has an effect.

    Only the first sentence of the description comes before the options, so that the daily ones fit on one screen.
    """
    query_type = load_query(QUERIES[name])
    arguments = [_usage_of(field) for field in query_fields(query_type) if field.parameter.is_positional]
    usage = " ".join(["ko-tui", name, *arguments, "[OPTION ...]"])
    parser = QueryParser(f"ko-tui {name}", query_type, usage=usage, formatter_class=HelpFormatter)
    purpose, *details = _SENTENCE_END.split(tr(query_type.help()), maxsplit=1)
    parser.description = _folded(purpose)
    parser.epilog = _folded("".join(details))
    if "--namespace" in query_type.cluster_options:
        add_global_options(
            parser, NAMESPACE_OPTIONS if QUERIES[name].all_namespaces else NAMESPACE_OPTIONS[:1]
        )
    add_global_options(parser, optional_options(query_type.cluster_options))
    return parser


def _folded(text: str) -> str:
    return "\n".join(fold_help(text, get_terminal_size().columns - 2))


def _usage_of(field: QueryField) -> str:
    label = field.parameter.usage or field.label.upper() + " ..." * field.repeated
    return label if field.required or field.parameter.usage else f"[{label}]"


def parse_command(name: str, before: list[str], after: list[str]) -> tuple[Query[Result], Any]:
    """Return the query and the global options for the words before and after the name of a command.

    ``--help`` and mistakes print their text and raise SystemExit. Raises KoError for words that are refused.
    """
    try:
        if name in TOOLS:
            return RunTool((name, *after)), _parse_tool_options(name, before, after)
        if name != "snapshot" and (correction := snapshot_correction([*before, name, *after])):
            raise ArgumentsError(tr("a snapshot is not an argument"), [correction])
        command = CommandParser(name).parse_command(before, after, MessageFrontend())
        return command.query, command.options
    except ArgumentsError as error:
        hint = tr("  See {program} --help.", program=f"ko-tui {name}")
        example = tr("Example: {line}", line=f"ko-tui {name} {next(iter(QUERIES[name].examples))}".rstrip())
        details = [f"  {detail}" for detail in (*error.details, example)]
        print(f"ko-tui {name}: {error.problem}", *details, hint, sep="\n", file=sys.stderr)
        raise SystemExit(load_query(QUERIES[name]).error_status or error.exit_code) from None


def snapshot_correction(words: Sequence[str]) -> str:
    """Return the line with ``--snapshot FILE`` for words that have a saved cluster as an argument; otherwise ""."""
    files = (word for word in without_options(words, COMMON_OPTIONS) if word.endswith(".kosnap"))
    if file := next(filter(os.path.isfile, files), ""):
        return did_you_mean(
            shlex.join(["ko-tui", "--snapshot", file, *(word for word in words if word != file)])
        )
    return ""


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
