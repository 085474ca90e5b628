"""Run what was typed on the ``:`` line."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Protocol

from ko_tui.backend.paths.trace.request import check_request, parse_words
from ko_tui.errors import UsageError
from ko_tui.i18n import tr
from ko_tui.render.folding import FRAME
from ko_tui.render.lines import Line, plain
from ko_tui.screens.frame.demo_guide import GuidedScreen, note_results
from ko_tui.screens.frame.prompt.command_routes import INLINE_COMMANDS, SHELL_COMMANDS, find_route
from ko_tui.screens.frame.prompt.command_words import (
    SCREEN_FLAGS,
    GivenWords,
    read_words,
    split_words,
    trace_line,
)
from ko_tui.screens.frame.prompt.inline_query import run_inline
from ko_tui.screens.registry import every_command, make_screen
from ko_tui.widgets.commands import KINDS_BY_NAME, Command

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from textual.app import App
    from textual.dom import DOMNode

    from ko_tui.backend.access.cluster.connection import Cluster
    from ko_tui.backend.access.source import Cancel
    from ko_tui.screens.frame.navigator import Navigator


class CommandHost(GuidedScreen, Protocol):
    """What a command needs of the screen where it was typed."""

    @property
    def app(self) -> App[Any]: ...
    @property
    def run_task(self) -> Callable[..., object]: ...
    @property
    def navigator(self) -> Navigator: ...
    def show_text(self, title: str, *, lines: Sequence[Line] | None = None) -> None: ...


def run_command(screen: CommandHost, node: DOMNode, command: Command, name: str, words: str) -> None:
    """Run a command of ``node``, typed as ``name`` and ``words``. Raises UsageError for words that it does not take."""
    if command.id.startswith("go."):
        _open_screen(screen, command.id.removeprefix("go."), name, words)
        return
    if command.id == "app.quit":
        screen.app.exit(0)
        return
    handler = getattr(node, f"take_{command.does}", None)
    if handler is not None and (words or command.does in ("pick_theme", "pick_context")):
        if command.id.startswith("app."):
            read_words("", words, name)
        handler(words)
    elif not words:
        action = screen.app.run_action(command.does, default_namespace=node)
        screen.app.run_worker(screen.ko.key_order.holding(action), exit_on_error=False)
    elif name in INLINE_COMMANDS:
        _show_inline(screen, name, f"{name} {words}")
    elif name in SHELL_COMMANDS:  # log is also short for :logs
        _show_shell_line(screen, name, f"{name} {words}")
    else:
        raise UsageError(tr(":{command} takes no arguments: {words}", command=name, words=words))


def run_word(screen: CommandHost, name: str, text: str) -> None:
    """Run a line whose first word is not a command of this screen. Raises UsageError for its options."""
    route = find_route(text)
    other_view = next((view for view, command in every_command() if name in command.colon), "")
    if route is not None:
        screen.ko.command_history.add(text)
        if route[0] != "console":
            read_words("", text, name)
        screen.navigator.begin_visit(*route)
    elif name in INLINE_COMMANDS and (not other_view or text != name):
        screen.ko.command_history.add(text)
        if name == "reach" and (given := read_words(name, text.removeprefix(name))).rest:
            open_reach(screen, given)
        else:
            _show_inline(screen, name, text)
    elif name in SHELL_COMMANDS:
        _show_shell_line(screen, name, text)
    elif other_view:
        screen.notices.show(tr(":{name} works on this view: {place}", name=name, place=other_view), "bad")
    else:
        screen.notices.show(tr("Unknown command: {name}. Press ? for help.", name=name), "bad")


def _show_shell_line(screen: CommandHost, name: str, text: str) -> None:
    """Show a line for a shell with the options of the open cluster, which may not be the current context."""
    cluster = screen.ko.session_holder.present or screen.session
    if cluster is not None and cluster.live:
        command = cluster.options.add_cluster_flags(f"ko-tui {text}")
        screen.notices.warn(tr("This command runs only in a shell: {command}", command=command))
    elif name == "snapshot":  # also shows and redacts a file
        screen.notices.warn(tr("This command runs only in a shell."))
    else:
        screen.notices.warn(tr("This command runs only in a shell, on a live cluster."))


def _show_inline(screen: CommandHost, name: str, text: str) -> None:
    holder = screen.ko.session_holder
    columns = screen.app.size.width - FRAME

    def run(session: Cluster, cancel: Cancel) -> list[Line]:
        return run_inline(split_words(text), holder.present or session, columns, session, cancel)

    def show(lines: list[Line]) -> None:
        note_results(screen, [plain(line) for line in lines[:1]])
        screen.show_text(text, lines=lines)

    screen.run_task("inline", run, show, label=name, opens_screen=True)


def _open_screen(screen: CommandHost, mode: str, name: str, words: str) -> None:
    if mode == "console":  # its words are those of a tool
        screen.navigator.begin_visit(mode, words)
        return
    given = read_words(mode, words, name)
    screen.navigator.begin_visit(mode, _screen_words(mode, name, words, given))


def _screen_words(mode: str, name: str, words: str, given: GivenWords) -> str:
    """Return the words as the screen of a mode reads them. A slash alone shows all rows, which its key does not."""
    if mode == "pods":
        kind = {"-k": [KINDS_BY_NAME[name]]} if name in KINDS_BY_NAME else {}
        return str(GivenWords({**kind, **given.options}, given.rest.removeprefix("/"))) or "/"
    if mode == "trace":
        return trace_line(given)
    if mode == "changes":
        return words or "/"
    return words if mode in SCREEN_FLAGS and mode != "status" else given.rest


def open_reach(screen: CommandHost, given: GivenWords) -> None:
    """Open the sources that reach ``DESTINATION [PROTOCOL] [PORT]``. Raises UsageError."""
    if option := min(given.options.keys() & {"--to", "--by"}, default=""):
        raise UsageError(
            tr("{option} is for the table of all Services. Omit the destination.", option=option)
        )
    default = screen.session.default_namespace if screen.session is not None else "default"
    request = parse_words(["everybody", *given.rest.split()], namespace=given.value("-n") or default)
    name = "open ports" if request.is_for_all_ports else "reached"
    screen.app.push_screen(make_screen(name, check_request(request), given=given))
