"""Screens of text: raw output, explanations, help, and commands for a shell."""

from __future__ import annotations

import shlex
from collections.abc import Iterable, Mapping, Sequence
from typing import TYPE_CHECKING, ClassVar

from textual.widget import Widget

from ko_tui.i18n import N_, plural, tr
from ko_tui.render.follow import count_lines, follow_lines
from ko_tui.render.highlight import colour_for
from ko_tui.render.lines import FRAME, Line, Tone, glyphs, text_lines
from ko_tui.screens.base import BaseScreen
from ko_tui.screens.links import flow_object
from ko_tui.util.regex import regex
from ko_tui.widgets.commands import Command, object_command
from ko_tui.widgets.line_view import TextView
from ko_tui.widgets.panel import ListPanel
from ko_tui.widgets.side_pane import SidePane

if TYPE_CHECKING:
    from ko_tui.backend.follow.model import PathCapture
    from ko_tui.backend.operations.daemon_logs import LogLine
    from ko_tui.backend.session import Session
    from ko_tui.backend.source import Cancel, PodRef
    from ko_tui.backend.trace.model import TraceResult
    from ko_tui.ovn.explain.logs import LogMessage
    from ko_tui.ovn.explain.model import ObjectRef
    from ko_tui.screens.links import ObjectLookup


FILTER = Command("text.filter", "slash", N_("Find; n: next, N: previous"), N_("/find"), action="filter")
TITLES: dict[str, str] = {
    "help": tr("Keys and commands"),
    "raw": tr("Raw output"),
    "commands": tr("Commands for a shell"),
    "logs": tr("Logs of the node"),
}
SEEN = 1000  # lines that are looked at for whether they fit


class TextScreen(BaseScreen):
    """One text, as long as it may be."""

    passing = True
    heading = ""  # the title of its panel, where that is not the crumb
    commands: ClassVar[tuple[Command, ...]] = (FILTER,)

    def __init__(
        self,
        mode: str,
        title: str,
        text: str = "",
        language: str = "plain",
        *,
        lines: Sequence[Line] | None = None,
    ) -> None:
        super().__init__()
        self.mode = mode
        self.crumb = title
        self.text = text
        self.language = language
        self.lines = lines

    def body(self) -> Iterable[Widget]:
        view = TextView(id="text")
        if self.lines is not None:
            view.unfolded = self.lines
        else:
            view.texts = self.text.rstrip("\n").split("\n")
            if self.language != "plain":
                view.colour = colour_for(self.language)  # type: ignore[arg-type]
        yield ListPanel(view, title=self.heading or TITLES.get(self.crumb, self.crumb))

    def hints(self) -> Sequence[tuple[str, str]]:
        """Return how to see the rest of lines that are cut off at the right."""
        texts = (text for view in self.query(TextView) for text in view.texts[:SEEN])
        cut = any(len(text) > self.app.size.width - FRAME for text in texts)
        return (("h l", tr("sideways")), ("y", tr("copy the line"))) if cut else ()

    def load(self, *, fresh: bool = False) -> None:
        super().load(fresh=fresh)
        for view in () if self.topic else self.query(TextView):
            self.count_text = plural(view.line_count(), "{count:,} line", "{count:,} lines")
        self.update_title()

    def action_refresh(self) -> None:
        if self.topic:
            super().action_refresh()
        else:
            self.answer_key(tr("This text does not change. Press Esc, then r to refresh its screen."))


_FLOW = regex(r"\S+ \d+  (?P<uuid>[0-9a-f]{8})\b")  # how the first line of a flow begins


class WhyNotScreen(TextScreen):
    """Why other flows did not match. ``find`` finds the object that decided."""

    commands: ClassVar[tuple[Command, ...]] = (object_command("why-not"), FILTER)

    def __init__(self, mode: str, title: str, lines: Sequence[Line], find: ObjectLookup) -> None:
        super().__init__(mode, title, lines=lines)
        self.find = find

    def current_object(self) -> ObjectLookup:
        """Return what finds the object behind the flow under the cursor; above the flows, the one that decided."""
        for text in reversed(self.view.texts[: self.view.cursor + 1]):
            if flow := _FLOW.match(text):
                return lambda session: flow_object(session, flow["uuid"])
        return self.find


_PACKET = regex(r"\b(tcp|udp|sctp|icmp)(?:v?6)? (\S+) -> ([^\s;,]+)")


class ExplanationScreen(TextScreen):
    """Pasted text in words. ``objects`` are those that its words stand for."""

    commands: ClassVar[tuple[Command, ...]] = (
        object_command("explanation"),
        Command("explanation.trace", "t", N_("Trace this packet"), N_("trace it"), action="trace_it"),
        FILTER,
    )

    def __init__(self, mode: str, text: str, lines: Sequence[Line], objects: Mapping[str, ObjectRef]) -> None:
        super().__init__(mode, "Explanation", text, lines=lines)
        self.objects = objects

    def raw_text(self) -> tuple[str, str]:
        return self.text, "plain"

    def current_object(self) -> ObjectLookup:
        """Return the first object that the current line names, else the lines below it."""
        from ko_tui.ovn.explain.objects import object_tokens

        words = object_tokens(" ".join(self.view.texts[self.view.cursor :][:SEEN]))
        return next((self.objects[word] for word in words if word in self.objects), None)

    def action_trace_it(self) -> None:
        """Trace the first packet from the current line on, else that of a pasted trace."""
        from ko_tui.ovn.packet import flow_words, split_port

        traced = (flow_words(line.rpartition(" ")[2]) for line in self.text.splitlines() if "_src=" in line)
        if packet := _PACKET.search(" ".join([*self.view.texts[self.view.cursor :][:SEEN], *traced])):
            self.begin_visit("trace", f"{split_port(packet[2])[0]} {packet[3]} {packet[1]}")
        else:
            self.tell(tr("This text names no packet. Press 3 to enter one."), "warn")


class CommandsScreen(TextScreen):
    """Lines for a shell: folded on the screen, copied whole."""

    def __init__(self, mode: str, commands: Sequence[str]) -> None:
        lines: list[Line] = [[(line, "dim" if line.startswith("#") else "")] for line in commands]
        super().__init__(mode, "commands", lines=lines)
        self.commands_shown = len(commands)

    def load(self, *, fresh: bool = False) -> None:
        self.count_text = plural(self.commands_shown, "{count:,} line", "{count:,} lines")
        self.update_title()

    def hints(self) -> Sequence[tuple[str, str]]:
        return (("y", tr("copy the command")), ("s", tr("save all")))


FOLLOW_S = 2.0  # seconds between two looks at a log
KEPT = 2000  # lines of a log that is followed
_TONES: dict[str, Tone] = {"bad": "bad", "warn": "warn"}
_WORD = regex(r"[\w./-]*\w")


class NodeLogsScreen(TextScreen):
    """The logs that tell of a node, or of a finding, followed; at first at the last line about the pod of ``port``."""

    commands: ClassVar[tuple[Command, ...]] = (
        Command("logs.details", "d", N_("Explain the messages"), N_("explain")),
    )
    topic = "logs"
    doing = tr("reading logs")

    def __init__(self, mode: str, node: str, port: str = "") -> None:
        super().__init__(mode, "logs", lines=[])
        self.node = node
        name, _, namespace = port.partition(".")
        self._names = {port, f"{namespace.partition('.')[0]}/{name}"} if namespace else set()
        self._shown: list[Line] = []
        self._messages: dict[str, LogMessage | None] = {}  # by the text of a line
        self.logs: dict[str, list[LogLine]] = {}
        self._pods: dict[str, PodRef] = {}

    def body(self) -> Iterable[Widget]:
        yield from super().body()
        yield SidePane(id="meaning", title=tr("Explanation"))

    def crumbs(self) -> Sequence[str]:
        return (tr("logs"), self.node.partition("\n")[0])

    def every(self) -> float:
        return FOLLOW_S

    def fetch(self, session: Session, cancel: Cancel, *, fresh: bool) -> dict[str, list[LogLine]]:
        from ko_tui.backend.operations.daemon_logs import daemon_pods, read_daemon_logs

        self._pods = daemon_pods(session, self.node)
        return read_daemon_logs(session, self.node)

    def arrived(self, answer: dict[str, list[LogLine]]) -> None:
        from ko_tui.backend.operations.daemon_logs import new_lines

        view = self.view
        shown = self._shown
        follows = view.cursor >= view.line_count() - 1
        if fresh := new_lines(self.logs, answer):
            del shown[: -KEPT if follows else 0]
            shown += map(self._marked, fresh)
            view.show_lines(shown, stay=True, fold=True)
            rows = range(view.line_count())
            about = [at for at in rows if not self.logs and self._names & set(_WORD.findall(view.texts[at]))]
            view.move_to([*rows, *about][-1] if follows else view.cursor)
        self.logs = answer
        self.show_details()
        self.had(plural(len(shown), "{count:,} line", "{count:,} lines"))

    def _marked(self, line: LogLine) -> Line:
        """Return a line behind the sign of its weight, and note its message."""
        message = line.message()
        text = line.formatted()
        tone = _TONES.get(message.weight if message else "", "")
        sign = getattr(glyphs(), tone, " ")
        self._messages[f"{sign} {text}"] = message
        return [(f"{sign} ", tone), (text[:9], "dim"), (text[9:24], "name"), (text[24:], tone)]

    def show_details(self) -> None:
        message = self._messages.get(self.view.copied(self.view.cursor)) if self._shown else None
        self.pane.show(text_lines(*message.explained()) if message else [])

    def action_details(self) -> None:
        self.explain_text("\n".join(line.text for lines in self.logs.values() for line in lines))

    def exact_commands(self) -> list[str]:
        return [
            shlex.join(["kubectl", "logs", "-f", "-n", pod.namespace, pod.name, "-c", pod.container])
            for pod in self._pods.values()
        ]


class FollowScreen(TextScreen):
    """Counts that grow while packets pass, then what became of them. Ctrl-C judges those seen so far."""

    passing = False

    def __init__(self, result: TraceResult, *, probe: bool) -> None:
        super().__init__("trace", N_("followed packets"), lines=[])
        self._result = result
        self._probe = probe

    def on_mount(self) -> None:
        super().on_mount()
        self._follow()

    def action_refresh(self) -> None:
        if self._probe:  # nothing is sent that was not confirmed
            self.tell(tr("To send packets again, go back and press X."))
        else:
            self._follow()

    def _follow(self) -> None:
        result = self._result
        probe = self._probe

        def question(session: Session, cancel: Cancel) -> Sequence[PathCapture]:
            from ko_tui.backend.follow.packets import follow

            return follow(
                session,
                result,
                probe=probe,
                cancel=cancel,
                on_text=lambda text: self.report_progress(cancel, text, latest=True),
                on_counts=lambda ways: self.report_progress(cancel, ways),
            )

        self.run_task(
            "follow",
            question,
            self._arrived,
            label=tr("following packets"),
            progress=self._progress,
            lingers=True,
        )

    def _arrived(self, ways: Sequence[PathCapture]) -> None:
        self.tell("")
        self._show(follow_lines(ways))

    def _progress(self, news: str | Sequence[PathCapture]) -> None:
        if isinstance(news, str):
            self.tell(news)
        else:
            self._show(count_lines(news))

    def _show(self, lines: Sequence[Line]) -> None:
        self.lines = lines
        self.view.show_lines(lines, stay=True, fold=True)
        self.load()
