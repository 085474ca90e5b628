"""Find the messages that the daemons of a node keep logging."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from functools import partial

from ko_tui.backend.cluster.all_nodes import map_parallel
from ko_tui.backend.cluster.clock import cluster_now
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.tool_errors import ToolFailedError, lacks_file, require_success
from ko_tui.backend.finding import Finding
from ko_tui.backend.model.nodes import TIMEOUT
from ko_tui.backend.operations.daemon_logs import TAIL, LogLine, read_daemon_logs
from ko_tui.backend.source import Cancel, ForbiddenError, NotInSnapshotError, ProgramStartError
from ko_tui.backend.status.faults import make_fault
from ko_tui.backend.status.nodes import NODE_MAX_AGE
from ko_tui.backend.status.schedule import NodeChoice
from ko_tui.errors import KoError, PolicyRefusal
from ko_tui.i18n import tr
from ko_tui.ovn.explain.logs import MAX_QUOTED, LogMessage, group_messages
from ko_tui.util.escaping import utc_time

RECENT_SECONDS = 600.0  # a message that was last logged before that is only a note
MIN_REPEATS = 3
_VSWITCHD_LOG = "/var/log/openvswitch/ovs-vswitchd.log"  # it is not in the log of any container


def node_messages(cluster: Cluster, node: str, max_age: float = NODE_MAX_AGE) -> list[LogMessage]:
    """Return the kinds of messages a node logged within ``log_seconds``, the most serious first. Raises KoError."""
    read = partial(_read_messages, cluster, node)
    return cluster.cache.get(("messages", node), read, max_age=max_age).value


def _read_messages(cluster: Cluster, node: str) -> list[LogMessage]:
    seconds = cluster.options.log_seconds
    since = utc_time(cluster_now(cluster) - seconds)
    lines: list[LogLine] = []
    # This comes first because its time limit ends the wait for a node that does not respond.
    with suppress(NotInSnapshotError, PolicyRefusal):
        run = cluster.run(cluster.ovs(node), ("tail", "-n", str(TAIL), _VSWITCHD_LOG), timeout=TIMEOUT)
        log = "" if lacks_file(run) else require_success(run).stdout  # it is missing while it is rotated
        lines += [LogLine(text, "ovs-vswitchd", text) for text in log.splitlines()]
    with suppress(
        ForbiddenError
    ):  # otherwise an open screen would repeat the command above with every status
        for daemon_lines in read_daemon_logs(cluster, node).values():
            lines += daemon_lines
    return group_messages(filter(None, (line.message() for line in lines if seconds and line.time >= since)))


def repeated_messages(cluster: Cluster, choice: NodeChoice, cancel: Cancel | None) -> Iterator[Finding]:
    """Yield a fault for each critical message that one of the chosen nodes logged repeatedly.

    Raises ClusterError at the end if a node responds, and its log cannot be read.
    """

    def read(node: str) -> list[LogMessage]:
        return node_messages(cluster, node, choice.max_age(node, NODE_MAX_AGE))

    recent = utc_time(cluster_now(cluster) - RECENT_SECONDS)
    failure = None
    for node, messages in map_parallel(choice.nodes, read, cancel=cancel):
        if isinstance(messages, ToolFailedError | ProgramStartError):
            failure = messages
        # Other errors need no finding: a snapshot may lack logs, and a node that does not respond has its own.
        if isinstance(messages, KoError):
            continue
        for message in messages:
            if message.key and message.weight == "bad" and message.count >= MIN_REPEATS:
                yield _message_fault(node, message, is_recent=message.last > recent)
    if failure is not None:
        raise failure


def _message_fault(node: str, message: LogMessage, *, is_recent: bool) -> Finding:
    seen = tr(
        "{count} times, last at {time} UTC: {text}",
        count=message.count,
        time=message.last[11:],
        text=message.text[:MAX_QUOTED],
    )
    key = "log.repeated" if is_recent else "log.earlier"
    return make_fault(
        key, node, seen, case=message.key, node=node, means=message.meaning, step=message.next_step
    )
