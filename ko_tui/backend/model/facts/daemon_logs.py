"""Read and follow the logs of the daemons on a node, or of the pods that a finding names."""

from collections.abc import Mapping, Sequence
from functools import partial

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.context_pool import ContextPool
from ko_tui.backend.access.cluster.pods import CONTAINERS, CONTROLLER, tool_container
from ko_tui.backend.access.cluster.tool_errors import lacks_file, require_success
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.source import MAX_LOG_BYTES, PodRef
from ko_tui.ovn.explain.logs.messages import LogMessage, parse_messages
from ko_tui.util.regex import regex

TAIL = 400  # lines of each log in one read
MAX_PODS = 3  # whose logs are read for one component
TIMEOUT = 8.0  # seconds
LOG_FILES = {
    "ovs-vswitchd": "/var/log/openvswitch/ovs-vswitchd.log",
    "ovsdb-server": "/var/log/openvswitch/ovsdb-server.log",
    "ovsdb-server-nb": "/var/log/ovn/ovsdb-server-nb.log",
    "ovsdb-server-sb": "/var/log/ovn/ovsdb-server-sb.log",
    "ovn-northd": "/var/log/ovn/ovn-northd.log",
}
"""The daemons whose lines are not in the log of a container (Kube-OVN 1.16, dist/images/start-*.sh)."""
_RUNTIME_TIME = regex(r"\d{4}-\d\d-\d\dT[\d:.]+(?:Z|[+-][\d:]+)(?: |$)")
_OBJECT_NAME = regex(r"[a-z0-9][a-z0-9.-]*[a-z0-9]")
# The start of a line of ovn-controller, whose time is UTC, or of kube-ovn-cni, whose time is local.
_LINE_PREFIX = regex(r"^(?:(?P<time>\S+Z)\|\d+\||(?P<level>[IWEF])\d{4} [\d:.]+ +\d+ )")


class LogLine(Struct, frozen=True):
    """A line of a log. ``time`` (RFC 3339) is from the line if that has it in UTC, else from the container runtime."""

    time: str
    daemon: str
    text: str

    def formatted(self) -> str:
        """Return a line such as ``07:08:09 ovn-controller binding|INFO|...``."""
        text = _LINE_PREFIX.sub(lambda prefix: f"{prefix['level']} " if prefix["level"] else "", self.text)
        return f"{self.time[11:19]} {self.daemon:<14} {text}"

    def message(self) -> LogMessage | None:
        """Return the parsed message with its time in UTC, or None if the line has no known log format."""
        message = next(parse_messages([self.text]), None)
        return message and replace(message, first=self.time[:19], last=self.time[:19])


def daemon_pods(cluster: Cluster, subject: str) -> dict[str, PodRef]:
    """Return the containers, by label, whose logs concern ``subject``: a node, or a text with several names.

    For such a text, these are the named pods, else the pods of the named components, else the daemons of the named
    node, else kube-ovn-controller. Raises a ClusterError if a node has no such pod.
    """
    names = _OBJECT_NAME.findall(subject)
    pods = [Pod(item) for item in cluster.app_pods(*CONTAINERS)] if len(names) > 1 else []
    node = _named_node(pods, names) if pods else subject
    selected = _named_pods(pods, names, node)
    if not selected and node:
        return {"ovn-controller": cluster.ovs(node), "kube-ovn-cni": cluster.cni(node)}
    selected = selected or [pod for pod in pods if pod.labels["app"] == CONTROLLER]
    return {pod.name: tool_container(pod.raw) for pod in selected[:MAX_PODS]}


def _named_node(pods: Sequence[Pod], names: Sequence[str]) -> str:
    nodes = {pod.node for pod in pods}
    return next((name for name in names if name in nodes), "")


def _named_pods(pods: Sequence[Pod], names: Sequence[str], node: str) -> list[Pod]:
    by_name = [pod for pod in pods if pod.name in names]
    return by_name or [pod for pod in pods if pod.labels["app"] in names and node in ("", pod.node)]


def read_daemon_logs(cluster: Cluster, subject: str) -> dict[str, list[LogLine]]:
    """Return the last TAIL lines of each container of :func:`daemon_pods`. Raises a ClusterError."""
    pods = daemon_pods(cluster, subject)
    with ContextPool(MAX_PODS, thread_name_prefix="ko-logs") as pool:
        return dict(zip(pods, pool.map(partial(read_log, cluster), pods.values(), pods), strict=True))


def read_log(
    cluster: Cluster,
    container: PodRef,
    daemon: str = "",
    *,
    previous: bool = False,
    tail: int = TAIL,
    timeout: float | None = None,
) -> list[LogLine]:
    """Return the last lines of a container's log, or of that of its previous run. Raises a ClusterError."""
    log = cluster.source.logs(container, tail=tail, timestamps=True, previous=previous, timeout=timeout)
    if len(log) >= MAX_LOG_BYTES and tail > 1:  # the latest lines are missing
        fewer = max(log.count(b"\n") // 4, 1)
        return read_log(cluster, container, daemon, previous=previous, tail=fewer, timeout=timeout)
    return [_parse_line(daemon, line) for line in log.decode("utf-8", "replace").splitlines()]


def read_log_file(cluster: Cluster, container: PodRef, daemon: str) -> list[LogLine]:
    """Return the last lines of one of LOG_FILES; none while it is rotated. Raises KoError."""
    run = cluster.run(container, ("tail", "-n", str(TAIL), LOG_FILES[daemon]), timeout=TIMEOUT)
    log = "" if lacks_file(run) else require_success(run).stdout
    return [_parse_line(daemon, line) for line in log.splitlines()]


def _parse_line(daemon: str, line: str) -> LogLine:
    runtime_time, _, text = line.partition(" ") if _RUNTIME_TIME.match(line) else ("", "", line)
    prefix = _LINE_PREFIX.match(text)
    return LogLine(prefix["time"] if prefix and prefix["time"] else runtime_time, daemon, text)


def new_lines(before: Mapping[str, Sequence[LogLine]], now: Mapping[str, Sequence[LogLine]]) -> list[LogLine]:
    """Return the lines of all daemons that were added between two reads, in order of time."""
    added: list[LogLine] = []
    for daemon, lines in now.items():
        old = [line.text for line in before.get(daemon, ())]
        new = [line.text for line in lines]
        longest = min(len(old), len(new))
        overlap = next(count for count in range(longest, -1, -1) if old[len(old) - count :] == new[:count])
        added += lines[overlap:]
    return sorted(added, key=lambda line: line.time.rstrip("Z"))
