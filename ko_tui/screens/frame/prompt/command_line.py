"""Run what was typed on the ``:`` line. A command of the shell is read by the parser of the shell."""

import os
import shlex
from collections.abc import Callable, Sequence
from typing import Any, Protocol

from msgspec.structs import replace
lazy from textual.app import App

from ko_tui.backend.access.cluster.tool_calls import TOOLS
from ko_tui.backend.commands.explain.terms import is_term
from ko_tui.backend.commands.query import Frontend, Write
from ko_tui.backend.model.names.application_errors import error_target
from ko_tui.command_list import QUERIES
from ko_tui.errors import UsageError
from ko_tui.render.folding import FRAME
from ko_tui.screens.frame.prompt.advice import needs_shell
from ko_tui.screens.frame.prompt.command_routes import find_route, line_for_kind, query_name
from ko_tui.screens.frame.prompt.inline_query import help_lines
from ko_tui.screens.frame.prompt.session_options import check_session_options, session_options_in
from ko_tui.screens.frame.prompt.words import PROGRAM_PREFIX, split_filter, split_words
from ko_tui.screens.registry import every_command, make_screen
from ko_tui.syntax.global_options import COMMON_OPTIONS
from ko_tui.syntax.plugin_aliases import expand_alias
from ko_tui.syntax.query_parser import CommandLineParser, ParsedCommand
from ko_tui.texts.i18n import for_shell, tr
from ko_tui.util.regex import regex
from ko_tui.widgets.commands import KINDS_BY_NAME, Command
lazy from ko_tui.backend.access.cluster.connection import Cluster
lazy from ko_tui.screens.frame.app.state import AppState
lazy from ko_tui.screens.frame.inspector import Inspector
lazy from ko_tui.screens.frame.menus import Menus
lazy from ko_tui.screens.frame.navigator import Navigator
lazy from ko_tui.screens.frame.notices import Notices
lazy from ko_tui.screens.frame.prompt.command_prompt import TypedCommand
lazy from ko_tui.screens.frame.prompt.node_names import with_node_keys

_OPTION = regex(r"--?[A-Za-z][\w-]*(?:=.*)?")
# A match or actions without quotes, and the options after them. A pipe or a redirection is not an operator.
_EXPRESSION = regex(r"""(?!['"-])((?:(?! --).)*?(?:[=&<;]|\|\||> *\d).*?)( --.*)?""")
_HELP = {"-h", "--help"}
_LISTS = ("pods", "drops", "changes")  # their screens also take /FILTER


class CommandHost(Protocol):
    """What a command needs of the screen where it was typed."""

    mode: str
    navigator: "Navigator"
    inspector: "Inspector"
    menus: "Menus"

    @property
    def app(self) -> App[Any]: ...
    @property
    def ko(self) -> AppState: ...
    @property
    def session(self) -> Cluster | None: ...
    @property
    def notices(self) -> Notices: ...
    @property
    def run_task(self) -> Callable[..., object]: ...
    @property
    def show_text(self) -> Callable[..., None]: ...
    def run_line(self, line: str) -> None: ...


def run_typed(screen: CommandHost, typed: TypedCommand) -> None:
    """Run a line that was typed on a screen. Raises UsageError for words that its command does not take."""
    line = _without_alias(typed)
    if line:
        screen.run_line(line)
    else:
        _run_command(screen, typed)


def _without_alias(typed: TypedCommand) -> str:
    """Return the line that an alias stands for, or "". A command of the screen, such as ``:logs``, comes first."""
    words = [*typed.before, typed.name, *split_words(typed.args)]
    if typed.command and typed.name not in QUERIES and not PROGRAM_PREFIX.match(typed.line):
        return ""
    expanded = expand_alias(words)
    return "" if sorted(expanded) == sorted(words) else shlex.join(expanded)


def _run_command(screen: CommandHost, typed: TypedCommand) -> None:
    name = query_name(typed.name, typed.command)
    if not name and error_target(typed.line):  # not kept in the history: a URL can contain a password
        _run_query(screen, typed._replace(before=[], args=shlex.quote(typed.line)), "explain")
        return
    if not (name or typed.command or needs_shell(typed.name)):
        _run_other(screen, typed)
        return
    if not error_target(typed.line):
        screen.ko.command_history.add(typed.line)
    if needs_shell(f"{typed.name} {typed.args}") and (
        typed.args or typed.command is None
    ):  # log is also :logs
        _show_shell_line(screen, typed)
    elif name and (typed.args or typed.before or typed.command is None):
        _run_query(screen, typed, name)
    elif typed.command is not None:
        _run_screen_command(screen, typed, typed.command)


def _run_other(screen: CommandHost, typed: TypedCommand) -> None:
    """Handle a line without a command that works here."""
    if typed.name == "help" and typed.args in QUERIES:
        screen.run_line(f"--help {typed.args}")
    elif typed.name == "help" or _HELP & set(typed.before):
        screen.menus.action_help()
    elif not typed.name:
        _run_query(screen, typed, "status")
    elif view := next((view for view, command in every_command() if typed.name in command.colon), ""):
        screen.notices.show(tr(":{name} is available only in: {place}", name=typed.name, place=view), "bad")
    elif line := line_for_kind(typed.name, typed.args):
        screen.run_line(f"{shlex.join(typed.before)} {line}")
    elif is_term(typed.name):
        screen.notices.show(
            tr("Unknown command: {name}. Did you mean :explain {name}?", name=typed.name), "bad"
        )
    else:
        screen.notices.show(tr("Unknown command: {name}. Press ? for help.", name=typed.name), "bad")


def _run_screen_command(screen: CommandHost, typed: TypedCommand, command: Command) -> None:
    takes_options = command.id == "go.console" or not command.id.startswith(("go.", "app."))
    _refuse_options(typed, [] if takes_options else split_words(split_filter(typed.args)[0]))
    handler = getattr(typed.node, f"take_{command.does}", None)
    if command.id.startswith("go."):
        _visit(screen, typed, command.id.removeprefix("go."), typed.args)
    elif command.id == "app.quit":
        screen.app.exit(0)
    elif handler is not None and (typed.args or command.does in ("pick_theme", "pick_context")):
        handler(typed.args)
    elif typed.args:
        raise UsageError(tr(":{command} takes no arguments: {words}", command=typed.name, words=typed.args))
    else:
        action = screen.app.run_action(command.does, default_namespace=typed.node)
        screen.app.run_worker(screen.ko.key_order.holding(action), exit_on_error=False)


def _refuse_options(typed: TypedCommand, words: Sequence[str]) -> None:
    if options := list(filter(_OPTION.fullmatch, [*typed.before, *words])):
        raise UsageError(
            tr(":{command} does not take {option}.", command=typed.name, option=" ".join(options))
        )


def _visit(screen: CommandHost, typed: TypedCommand, mode: str, args: str) -> None:
    """Open a mode. A slash alone shows all rows, which its key does not."""
    if typed.name in KINDS_BY_NAME:
        args = f"-k {KINDS_BY_NAME[typed.name]} {args}".strip()
    screen.navigator.begin_visit(mode, args or ("/" if mode in ("pods", "changes") else ""))


def _run_query(screen: CommandHost, typed: TypedCommand, name: str) -> None:
    words, filter_text = _words_and_filter(typed, name)
    if _HELP & {*typed.before, *(() if name in TOOLS else words)}:
        screen.show_text(typed.line, lines=help_lines(name, screen.app.size.width - FRAME))
        return
    if name not in TOOLS and {"|", ">", ">>"} & set(words) and not error_target(typed.args):
        raise UsageError(
            tr("Pipes and redirections need a shell."), tr("Omit them. To write a file, use :save.")
        )
    command = CommandLineParser(name).parse_command(typed.before, words, _NoticeFrontend(screen))
    session = screen.session
    if _writes(command):
        _show_shell_line(screen, typed)
    elif session is None and session_options_in(command):
        screen.run_task(
            "open", lambda *_: None, lambda _: screen.run_line(typed.line), label=tr("connecting")
        )
    else:
        if session is not None:
            check_session_options(command, session)
        if command.name == "trace" and command.namespace and find_route(command):
            _open_in_namespace(screen, typed, command)
        else:
            _open(screen, typed, command, filter_text)


def _open_in_namespace(screen: CommandHost, typed: TypedCommand, command: ParsedCommand) -> None:
    screen.run_task(
        "open",
        lambda session, _: with_node_keys(session, command),
        lambda resolved: _open(screen, typed, resolved, ""),
        opens_screen=True,
    )


def _words_and_filter(typed: TypedCommand, name: str) -> tuple[list[str], str]:
    """Return the words for the parser, and the filter of a list. Without options, that needs no slash."""
    if name == "explain" and (expression := _EXPRESSION.fullmatch(typed.args)):
        return [expression[1], *split_words(expression[2] or "")], ""
    text, filter_text = split_filter(typed.args) if name in _LISTS else (typed.args, "")
    words = split_words(text)
    if words[-1:] and words[-1] in (option.flag for option in COMMON_OPTIONS if option.metavar == "FILE"):
        return split_words(typed.args), ""  # the slash begins a path
    is_text = (name == "drops" and words) or (name == "pods" and words[1:])
    if is_text and not any(map(_OPTION.fullmatch, words)):
        return [], typed.args
    return words or (["status"] if name in ("nb", "sb") else []), filter_text


def _writes(command: ParsedCommand) -> bool:
    """Return whether a command needs a shell because it may write. The console confirms the calls of tools itself."""
    if command.name in TOOLS:
        return False
    if command.options.allow_write or any(isinstance(need, Write) for need in command.query.needs()):
        return True
    return needs_shell(f"{command.name} {getattr(command.query, 'action', '')}")


def _open(screen: CommandHost, typed: TypedCommand, command: ParsedCommand, filter_text: str) -> None:
    """Open the screen of a command if that honours all of it, and otherwise its output."""
    query: Any = command.query
    if command.name in TOOLS:
        screen.navigator.begin_visit("console", f"{command.name} {typed.args}".strip())
    elif route := find_route(command):
        mode, args = route
        separator = " /" if filter_text and mode != "pods" else " "
        _visit(screen, typed, mode, f"{args}{separator}{filter_text}".strip())
    elif filter_text or KINDS_BY_NAME.get(typed.name, "pod") != "pod":
        raise UsageError(tr(":{command} does not take {option}.", command=typed.name, option=typed.args))
    elif command.name == "explain":
        _explain(screen, command, query)
    elif command.name == "why" and not query.prints_json:
        screen.app.push_screen(make_screen("object", screen.mode, command))
    else:
        screen.app.push_screen(make_screen("output", screen.mode, command))


def _explain(screen: CommandHost, command: ParsedCommand, query: Any) -> None:
    if query.file == "-":
        raise UsageError(
            tr("Standard input needs a shell."), tr("Specify a term such as reg0[2], or a file.")
        )
    is_term_or_file = " " not in query.file or os.path.lexists(query.file)
    if is_term_or_file and command.sets_only("file"):
        screen.inspector.take_explain(query.file)
    else:
        command = command._replace(query=replace(query, has_cluster=True))
        screen.app.push_screen(make_screen("output", screen.mode, command))


def _show_shell_line(screen: CommandHost, typed: TypedCommand) -> None:
    """Show a line for a shell with the options of the open cluster, which may not be the current context."""
    cluster = screen.session
    if cluster is not None and cluster.live:
        line = " ".join(
            filter(None, [cluster.options.invocation, shlex.join(typed.before), typed.name, typed.args])
        )
        text = tr("This command runs only in a shell: {command}", command=line)
        screen.notices.show_line([(for_shell(text), "warn")])
    elif typed.name in ("snapshot", "mcp") or typed.name not in QUERIES:
        screen.notices.warn(tr("This command runs only in a shell."))
    else:
        screen.notices.warn(tr("This command runs only in a shell, on a live cluster."))


class _NoticeFrontend(Frontend):
    """Shows the notes of the parser, also on the screen that the command opens."""

    def __init__(self, screen: CommandHost) -> None:
        self._screen = screen

    def note(self, text: str) -> None:
        self._screen.app.notify(text, severity="warning", markup=False)
