"""The screen that follows the logs of a node's daemons."""

import shlex
from collections import Counter
from collections.abc import Iterable, Sequence
from math import inf
from typing import ClassVar, Self

from textual.widget import Widget

from ko_tui.backend.access.cluster.background import background_work
from ko_tui.backend.model.facts.daemon_logs import TAIL, LogLine, daemon_pods, new_lines, read_daemon_logs
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import Line, Tone, text_lines
from ko_tui.screens.frame.text import TextScreen, line_count_text
from ko_tui.texts.i18n import N_, tr
from ko_tui.util.clock import now
from ko_tui.util.regex import regex
from ko_tui.widgets.commands import Command
from ko_tui.widgets.side_pane import SidePane
lazy from ko_tui.backend.access.cluster.connection import Cluster
lazy from ko_tui.backend.access.source import Cancel, PodRef
lazy from ko_tui.ovn.explain.logs.messages import LogMessage

POLL_SECONDS = 2.0
IDLE_SECONDS_PER_POD = 7.0
MAX_LINES = 2000
_TONES: dict[str, Tone] = {"bad": "bad", "warn": "warn"}  # by the weight of a message
_NAME = regex(r"[\w./-]*\w")
_TIME_END = 9  # columns of a formatted line: time, daemon, message
_DAEMON_END = 24


class NodeLogsScreen(TextScreen):
    """The logs of a node. ``node`` may also be the text of a finding, which names nodes, pods or components.

    The cursor starts on the last line that mentions the pod of the logical port ``port``.
    """

    heading = N_("Node logs")
    topic = "logs"
    activity = N_("reading logs")
    commands: ClassVar[tuple[Command[Self], ...]] = (
        Command("logs.explain-all", None, N_("Explain all messages"), colon=("explain",)),
    )

    def __init__(self, mode: str, node: str, port: str = "") -> None:
        super().__init__(mode, N_("logs"), lines=[])
        self.node = node
        self.logs: dict[str, list[LogLine]] = {}
        self._pod_names = _names_of_port(port)
        self._shown: list[Line] = []
        self._messages: dict[str, LogMessage | None] = {}  # by the text of a line
        self._half_tail_seconds = inf  # in which the busiest log grows by half of what one request reads
        self._pods: dict[str, PodRef] = {}

    def body(self) -> Iterable[Widget]:
        yield from super().body()
        pane = SidePane(id="meaning", title=tr("Explanation"))
        pane.display = False
        yield pane

    def crumbs(self) -> Sequence[str]:
        return (tr("logs"), self.node.partition("\n")[0])

    def refresh_interval(self) -> float:
        return POLL_SECONDS

    def idle_interval(self) -> float:
        """Return an interval for one request to each pod, or a shorter one if lines would be missed."""
        return min(IDLE_SECONDS_PER_POD * len(self._pods), self._half_tail_seconds)

    def fetch(self, session: Cluster, cancel: Cancel, *, fresh: bool) -> dict[str, list[LogLine]]:
        with background_work():
            self._pods = daemon_pods(session, self.node)
            return read_daemon_logs(session, self.node)

    def show_result(self, result: dict[str, list[LogLine]]) -> None:
        if added := new_lines(self.logs, result):
            self._append(added)
        if self.logs:
            most = max(Counter(line.daemon for line in added).values(), default=1)
            self._half_tail_seconds = max(now() - self.taken_at, POLL_SECONDS) * TAIL / 2 / most
        self.logs = result
        self.show_details()
        self.mark_loaded(line_count_text(len(self._shown)))

    def _append(self, lines: Iterable[LogLine]) -> None:
        """Add lines. The cursor follows them and old lines are dropped, unless the user has scrolled back."""
        view = self.view
        follows = view.cursor >= view.line_count() - 1
        if follows:
            del self._shown[:-MAX_LINES]
        self._shown += map(self._format, lines)
        view.show_lines(self._shown, stay=True, fold=True)
        view.move_to(self._line_to_follow() if follows else view.cursor)

    def _line_to_follow(self) -> int:
        """Return the last line; on the first load, the last one that mentions the pod."""
        last = self.view.line_count() - 1
        if not self.logs:
            for index in range(last, -1, -1):
                if self._pod_names.intersection(_NAME.findall(self.view.texts[index])):
                    return index
        return last

    def _format(self, line: LogLine) -> Line:
        """Return a line with the sign of its severity, and remember its message for the pane."""
        message = line.message()
        text = line.formatted()
        tone = _TONES.get(message.weight if message else "", "")
        sign = getattr(glyphs(), tone, " ")
        self._messages[f"{sign} {text}"] = message
        return [
            (f"{sign} ", tone),
            (text[:_TIME_END], "dim"),
            (text[_TIME_END:_DAEMON_END], "name"),
            (text[_DAEMON_END:], tone),
        ]

    def show_details(self) -> None:
        message = self._messages.get(self.view.copied(self.view.cursor)) if self._shown else None
        self.pane.display = message is not None
        self.pane.show(text_lines(*message.explained()) if message else [])

    def action_explain_all(self) -> None:
        self.inspector.explain("\n".join(line.text for lines in self.logs.values() for line in lines))

    def exact_commands(self) -> list[str]:
        return [
            shlex.join(["kubectl", "logs", "-f", "-n", pod.namespace, pod.name, "-c", pod.container])
            for pod in self._pods.values()
        ]


def _names_of_port(port: str) -> set[str]:
    """Return the names of a pod in logs: its logical port NAME.NAMESPACE[.PROVIDER], and NAMESPACE/NAME."""
    name, _, rest = port.partition(".")
    return {port, f"{rest.partition('.')[0]}/{name}"} if rest else set()
