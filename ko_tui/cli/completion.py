"""Shell completion by argcomplete, from the parsers of the queries; also in the form that kubectl expects."""

import argparse
import io
import os
import shlex
from collections.abc import Callable, Iterable, Sequence

from argcomplete.completers import FilesCompleter
from argcomplete.finders import CompletionFinder
from argcomplete.lexers import split_line

from ko_tui.backend.access.cluster.options import SessionOptions, session_options
from ko_tui.backend.access.cluster.tool_calls import TOOLS
from ko_tui.cli import completion_names as names
from ko_tui.cli.builtin_commands import BUILTINS, SHELL_SETUP
from ko_tui.cli.command_parser import CommandParser
from ko_tui.cli.parser import screen_parser
from ko_tui.cli.tool_help import tool_commands
from ko_tui.command_list import QUERIES
from ko_tui.syntax.global_options import default_args, find_command
from ko_tui.texts.i18n import tr

_PROTOCOLS = ("tcp", "udp", "sctp", "icmp")
_NAMES_BY_METAVAR = {
    "POD": names.endpoints,
    "ENDPOINT": names.endpoints,
    "OBJECT": names.endpoints,
    "ADDRESS": names.endpoints,
    "NODE": names.nodes,
    "NAMESPACE": names.namespaces,
    "CONTEXT": names.contexts,
}
# The last line of a reply to kubectl: Cobra's ShellCompDirective.
_NO_SPACE = 2
_NO_FILES = 4


def complete_for_shell() -> None:
    """Answer the script of ``ko-tui completion``, which passes the line in the environment, and end the process."""
    words = split_line(os.environ["COMP_LINE"], int(os.environ["COMP_POINT"]))[3]
    CompletionFinder()(_parser_for(words[1:]), always_complete_options=False)


def complete_for_kubectl(args: Sequence[str]) -> str:
    """Return the reply of ``kubectl_complete-ko_tui``: a line for each completion of the last word, and a directive."""
    *words, prefix = args or [""]
    line = f"{shlex.join(['ko-tui', *words])} {prefix}"
    os.environ.update(
        _ARGCOMPLETE="1",
        _ARGCOMPLETE_SHELL="fish",
        _ARGCOMPLETE_IFS="\n",
        COMP_LINE=line,
        COMP_POINT=str(len(line)),
    )
    reply = io.StringIO()
    _QuietFinder()(
        _parser_for(words), False, exit_method=lambda _: None, output_stream=reply, append_space=False
    )
    completions = reply.getvalue().splitlines()
    if prefix.startswith("-") and "=" in prefix:  # kubectl's script adds the option again
        completions = [text.removeprefix(f"{prefix.partition('=')[0]}=") for text in completions]
    continues = any(text.endswith("/") for text in completions)
    return "\n".join([*completions, f":{_NO_FILES + _NO_SPACE * continues}"])


class _QuietFinder(CompletionFinder):
    def _init_debug_stream(self) -> None:
        """Leave file descriptor 9 alone: only argcomplete's own scripts open it."""


def _parser_for(words: Sequence[str]) -> argparse.ArgumentParser:
    """Return a parser with all commands. Only the command among ``words`` is imported, and has its arguments."""
    position = find_command(words)
    typed = "" if position is None else words[position]
    options = _cluster_options(words)
    parser = screen_parser()
    _add_completers(parser, options)
    commands = parser.add_subparsers(parser_class=argparse.ArgumentParser)
    for name, command in QUERIES.items():
        parents = [_command_parser(name, options)] if name == typed else []
        commands.add_parser(name, help=str(tr(command.summary)), parents=parents, add_help=False)
    builtins = {name: commands.add_parser(name) for name in BUILTINS}
    builtins["completion"].add_argument("shell", choices=SHELL_SETUP)
    builtins["help"].add_argument("topic", choices=[*QUERIES, "exit-status"])
    return parser


def _command_parser(name: str, options: SessionOptions) -> argparse.ArgumentParser:
    parser = CommandParser(name) if name not in TOOLS else argparse.ArgumentParser(add_help=False)
    if name in TOOLS:
        if TOOLS[name].place == "node":
            parser.add_argument("node", metavar="NODE")
        parser.add_argument(
            "command", choices=[word for words in tool_commands(name).values() for word in words]
        )
    _split_connection(parser, has_source=name != "why")
    _add_completers(parser, options)
    return parser


def _split_connection(parser: argparse.ArgumentParser, *, has_source: bool) -> None:
    """Replace the words of a connection with an argument for each, so that options can stand between them."""
    words = next((action for action in parser._actions if action.metavar == "WORD"), None)
    if words is None:
        return
    words.nargs = None
    words.metavar = "ENDPOINT"
    words.help = None
    if has_source:
        parser.add_argument("destination", metavar="ENDPOINT")
    parser.add_argument("protocol", choices=_PROTOCOLS)


def _cluster_options(words: Sequence[str]) -> SessionOptions:
    """Return the cluster that an unfinished line selects."""
    parser = screen_parser(exit_on_error=False, allow_abbrev=False)
    args = default_args()
    try:
        parser.parse_known_args(words, args)
    except argparse.ArgumentError:  # the last option has no value yet; the earlier ones are set
        pass
    return session_options(argparse.Namespace(**vars(args) | {"demo": args.demo and not args.snapshot}))


def _add_completers(parser: argparse.ArgumentParser, options: SessionOptions) -> None:
    for action in parser._actions:
        if action.nargs != 0 and not action.choices:
            action.completer = _completer(str(action.metavar), options)  # type: ignore[attr-defined]


def _completer(metavar: str, options: SessionOptions) -> Callable[..., Iterable[str]]:
    """Return the completer for a value, by its name in the help."""
    if metavar.startswith("FILE"):
        return FilesCompleter()
    read = _NAMES_BY_METAVAR.get(metavar)
    return lambda prefix, **_: names.read_names(read, options, prefix) if read else ()
