"""x"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.cluster.connection import Connection
from ko_tui.backend.cluster.pods import CONTAINERS, CONTROLLER, node_of, ref
from ko_tui.backend.source import PodRef
from ko_tui.ovn.explain.logs import LogMessage, parse_messages
from ko_tui.util.regex import regex

TAIL = 400  # lines of each daemon that are read at a time
MOST_PODS = 3  # that a finding names, whose logs are shown
_NAME = regex(r"[a-z0-9][a-z0-9.-]*[a-z0-9]")
# How ovn-controller, whose time is UTC, and kube-ovn-cni, whose time is that of its time zone, begin a line.
_OWN_TIME = regex(r"^(?:(?P<time>\S+Z)\|\d+\||(?P<level>[IWEF])\d{4} [\d:.]+ +\d+ )")


class LogLine(Struct, frozen=True):
    """A line of a daemon's log; ``time`` (RFC 3339) is its own, or else that of the container runtime."""

    time: str
    daemon: str
    text: str

    def words(self) -> str:
        """Return ``07:08:09 ovn-controller binding|INFO|...``."""
        text = _OWN_TIME.sub(lambda found: f"{found['level']} " if found["level"] else "", self.text)
        return f"{self.time[11:19]} {self.daemon:<14} {text}"

    def message(self) -> LogMessage | None:
        """Return what the catalogue has about the line, timed in UTC; None when it is not a log line."""
        found = next(parse_messages([self.text]), None)
        return found and replace(found, first=self.time[:19], last=self.time[:19])


def daemon_pods(cluster: Connection, place: str) -> dict[str, PodRef]:
    """Return the containers whose logs tell of a node, or of a finding: those of the pods that its text names, else of
    the components, else of the node, else of kube-ovn-controller. Raises NoSuchPart."""
    names = _NAME.findall(place)
    pods = cluster.app_pods(*CONTAINERS) if len(names) > 1 else ()
    nodes = {node_of(pod) for pod in pods}
    node = next((name for name in names if name in nodes), "") if pods else place
    named = [pod for pod in pods if pod.name in names]
    named = named or [p for p in pods if p.labels["app"] in names and node in ("", node_of(p))]
    if not named and node:
        return {"ovn-controller": cluster.ovs(node), "kube-ovn-cni": cluster.cni(node)}
    named = named or [pod for pod in pods if pod.labels["app"] == CONTROLLER]
    return {pod.name: ref(pod) for pod in named[:MOST_PODS]}


def read_daemon_logs(cluster: Connection, place: str) -> dict[str, list[LogLine]]:
    """Return the last lines of each daemon's log. Raises NoSuchPart and the source's errors."""
    logs = {}
    for daemon, pod in daemon_pods(cluster, place).items():
        printed = cluster.source.logs(pod, tail=TAIL, timestamps=True).decode("utf-8", "replace")
        lines = (line.partition(" ") for line in printed.splitlines())
        logs[daemon] = [
            LogLine((own["time"] or time) if (own := _OWN_TIME.match(text)) else time, daemon, text)
            for time, _, text in lines
        ]
    return logs


def new_lines(before: Mapping[str, Sequence[LogLine]], now: Mapping[str, Sequence[LogLine]]) -> list[LogLine]:
    """Return the lines that were not there before, of all daemons in order of time."""
    found: list[LogLine] = []
    for daemon, lines in now.items():
        old = [line.text for line in before.get(daemon, ())]
        new = [line.text for line in lines]
        most = min(len(old), len(new))
        kept = next(count for count in range(most, -1, -1) if old[len(old) - count :] == new[:count])
        found += lines[kept:]
    return sorted(found, key=lambda line: line.time.rstrip("Z"))
