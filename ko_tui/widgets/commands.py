"""Every command is declared once; its binding, key bar label, ``:`` name and row in a menu come from that.

A widget, screen or the app lists its commands in a class attribute ``commands`` and gives ``bindings(commands)`` to
Textual.
"""

from collections.abc import Callable, Iterable
from dataclasses import dataclass
from typing import Literal

from textual.binding import Binding, BindingType

from ko_tui.texts.i18n import N_, tr
from ko_tui.widgets.shortcuts import Shortcut

Completion = Literal[
    "", "endpoint", "trace", "datapath", "node", "tool", "context", "theme", "file", "namespace"
]


@dataclass(frozen=True, slots=True)
class Command[S = object]:
    """A command of a widget, or of a screen of the class ``S``.

    ``id`` is unique (``trace.reply``), and ``summary`` is its text in a menu. ``label`` replaces that of its
    ``shortcut`` in the key bar. ``colon`` has its names on the ``:`` line, ``usage`` the arguments it takes there,
    and ``complete`` what they name.

    It calls ``run`` with the screen, or else the Textual ``action`` (default: the last part of the id). Menus and the
    key bar show it only if ``when`` holds for the screen; its key always works. A command ``of_row`` is in the menu
    of each row; one that is "placed" only in the menus that name it. ``is_rare`` is that of its ``Action``.
    """

    id: str
    shortcut: Shortcut | None
    summary: str
    label: str = ""
    action: str = ""
    colon: tuple[str, ...] = ()
    usage: str = ""
    complete: Completion = ""
    priority: bool = False
    run: Callable[[S], object] | None = None
    when: Callable[[S], object] | None = None
    of_row: bool | Literal["placed"] = False
    is_rare: bool = False

    @property
    def does(self) -> str:
        """The action that Textual runs."""
        if self.run:
            return f"run_command('{self.id}')"
        return self.action or self.id.rpartition(".")[2].replace("-", "_")


def bindings[S](commands: Iterable[Command[S]]) -> list[BindingType]:
    """Return the Textual bindings of these commands; those without a key are in menus and behind ``:``."""
    return [
        Binding(
            command.shortcut.keys,
            command.does,
            command.label or command.shortcut.label,
            show=False,  # KeyBar chooses those that fit
            id=command.shortcut.id,
            priority=command.priority,
        )
        for command in commands
        if command.shortcut
    ]


def object_command[S](id_prefix: str, when: Callable[[S], object] | None = None) -> Command[S]:
    """Return the command that opens the object behind the current line. Without ``when``, menus place it."""
    summary = tr("Show its object as YAML")
    return Command(f"{id_prefix}.object", Shortcut.OBJECT, summary, when=when, of_row=bool(when) or "placed")


def logs_command[S](
    id_prefix: str,
    when: Callable[[S], object] | None = None,
    summary: str = N_("Follow the logs of its node"),
) -> Command[S]:
    """Return the command that shows the logs of the current line's node. Without ``when``, menus place it."""
    return Command(
        f"{id_prefix}.logs", Shortcut.LOGS, summary, colon=("logs",), when=when, of_row=bool(when) or "placed"
    )


@dataclass(frozen=True, slots=True)
class ScreenMode:
    """A top-level screen, which is a mode of Textual, and the command that opens it.

    ``key`` is the digit of its tab, or "" if it has no tab of its own. ``tab`` is the title of the tab that it is shown
    under, if that differs from ``title``. ``colon``, ``usage`` and ``complete`` are as in :class:`Command`.
    """

    mode: str
    key: str
    title: str
    summary: str
    colon: tuple[str, ...]
    usage: str = ""
    complete: Completion = ""
    tab: str = ""

    @property
    def command(self) -> Command:
        return Command(
            f"go.{self.mode}",
            Shortcut[f"TAB_{self.key}"] if self.key else None,
            tr("Go to {heading}: {summary}", heading=tr(self.title), summary=tr(self.summary)),
            action=f"go('{self.mode}')",
            colon=self.colon,
            usage=self.usage,
            complete=self.complete,
        )


_TRACE = "[SOURCE DESTINATION[:PORT] [PROTOCOL] [PORT]]"
_PODS = "[-n NAMESPACE] [-l SELECTOR] [FILTER]"
SCREEN_MODES: tuple[ScreenMode, ...] = (
    ScreenMode("status", "1", N_("Status"), N_("problems, drops and changes"), ("status", "health")),
    ScreenMode(
        "pods",
        "2",
        N_("Pods"),
        N_("pods, VMs, nodes and Services"),
        ("pods", "pod", "po", "nodes", "no", "svc", "services", "vm"),
        _PODS,
        "endpoint",
    ),
    ScreenMode(
        "trace", "3", N_("Trace"), N_("where a packet goes, and why"), ("trace", "t"), _TRACE, "trace"
    ),
    ScreenMode(
        "flows",
        "4",
        N_("Flows"),
        N_("switches, routers, their tables and flows"),
        ("flows", "lflow", "pipeline"),
        "[DATAPATH [STAGE]] [/FILTER]",
        "datapath",
    ),
    ScreenMode(
        "changes",
        "",
        N_("Changes"),
        N_("what changed in the network"),
        ("changes",),
        "[OBJECT] [--since TIME]",
        tab="Status",
    ),
    ScreenMode(
        "drops",
        "",
        N_("Drops"),
        N_("dropped packets, each with its rule"),
        ("drops",),
        "[--all] [FILTER]",
        tab="Status",
    ),
    ScreenMode(
        "openflow",
        "",
        N_("OpenFlow"),
        N_("the flows of a node"),
        ("openflow", "of"),
        "[NODE] [FILTER]",
        "node",
        "Flows",
    ),
    ScreenMode(
        "console",
        "",
        N_("Console"),
        N_("nbctl, sbctl, vsctl, ofctl, dpctl, appctl"),
        ("console", "run"),
        "[TOOL ARGUMENTS...]",
        "tool",
    ),
    ScreenMode(
        "tcpdump",
        "",
        N_("Capture"),
        N_("packets of a pod, decoded"),
        ("capture", "tcpdump"),
        "[ENDPOINT [FILTER]]",
        "endpoint",
    ),
    ScreenMode(
        "netpol",
        "",
        N_("NetworkPolicies"),
        N_("which pods they select and what they allow"),
        ("netpol", "np", "networkpolicy"),
        "[FILTER]",
        tab="Pods",
    ),
    ScreenMode(
        "sg",
        "",
        N_("Security groups"),
        N_("which pods use them and what they allow"),
        ("sg",),
        "[FILTER]",
        tab="Pods",
    ),
)
# ``:svc`` is ``:pods -k svc``: only the rows of that kind.
KINDS_BY_NAME = {
    "pod": "pod",
    "po": "pod",
    "nodes": "node",
    "node": "node",
    "no": "node",
    "svc": "svc",
    "services": "svc",
    "service": "svc",
    "vm": "vm",
}
ALL_NAMESPACES = "all"
FORM_WORDS = ("from", "to", "edit", "only")  # these only fill in the form of a trace
BY_MODE = {screen_mode.mode: screen_mode for screen_mode in SCREEN_MODES}
EVERYWHERE: tuple[Command, ...] = (
    *(screen_mode.command for screen_mode in SCREEN_MODES),
    Command(
        "app.command",
        Shortcut.COMMAND,
        N_("Type a command with arguments"),
        action="command_line",
    ),
    Command("app.help", Shortcut.HELP, N_("List all actions")),
    Command("app.search-actions", Shortcut.SEARCH_ACTIONS, N_("Search all actions"), priority=True),
    Command("app.copy", Shortcut.COPY, N_("Copy the current line or the selection"), colon=("copy", "y")),
    Command(
        "app.save",
        None,
        N_("Save the view to a file"),
        colon=("save", "w"),
        usage="[FILE]",
        complete="file",
    ),
    Command("app.exact", None, N_("Show the shell commands behind this view"), colon=("shell",)),
    Command("app.raw", None, N_("Show the raw output of the tools"), colon=("raw",)),
    Command(
        "app.explain",
        None,
        N_("Explain an OVN term, a file or pasted text"),
        colon=("explain",),
        usage="FILE|TERM",
        complete="file",
    ),
    Command(
        "app.namespace",
        None,
        N_("Show the pods and Services of a namespace"),
        action="pick_namespace",
        colon=("ns", "namespace"),
        usage="[NAME]",
        complete="namespace",
    ),
    Command("app.refresh", Shortcut.REFRESH, N_("Refresh"), colon=("refresh",)),
    Command("app.redraw", Shortcut.REDRAW, N_("Redraw the screen"), action="app.redraw"),
    Command("app.back", Shortcut.BACK, N_("Back")),
    Command(
        "app.theme",
        None,
        N_("Choose a theme"),
        action="pick_theme",
        colon=("theme",),
        usage="NAME",
        complete="theme",
    ),
    Command(
        "app.context",
        None,
        N_("Open another cluster"),
        action="pick_context",
        colon=("ctx", "context"),
        usage="NAME",
        complete="context",
    ),
    Command("app.mouse", None, N_("Toggle mouse support"), action="toggle_mouse", colon=("mouse",)),
    Command(
        "app.suspend",
        Shortcut.SUSPEND,
        N_("Suspend to the shell; resume with fg"),
        action="app.suspend_process",
        colon=("suspend",),
    ),
    Command("app.quit", Shortcut.QUIT, N_("Quit"), action="leave", colon=("q", "quit", "exit")),
)


def by_colon(name: str, commands: Iterable[Command]) -> Command | None:
    """Return the command with this ``:`` name, or the only one with a name that begins with it."""
    listed = list(commands)
    for command in listed:
        if name in command.colon:
            return command
    begun = {c.id: c for c in listed if any(word.startswith(name) for word in c.colon)}
    return next(iter(begun.values())) if name and len(begun) == 1 else None
