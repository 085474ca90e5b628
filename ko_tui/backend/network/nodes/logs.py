"""Find the messages that the daemons of a node keep logging. No trace reads them."""

from __future__ import annotations

from collections.abc import Hashable, Iterable, Sequence
from contextlib import suppress
from functools import partial
from typing import Self

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.pods import CNI, OVS_LABELS, ComponentNotFoundError, ready_pod
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.source import (
    ForbiddenError,
    NotInSnapshotError,
)
from ko_tui.backend.model.fact import fact
from ko_tui.backend.model.facts.clock import cluster_now
from ko_tui.backend.model.facts.cni_log import cni_messages
from ko_tui.backend.model.facts.daemon_logs import LogLine, read_daemon_logs, read_log_file
from ko_tui.backend.model.facts.nodes import all_node_names, bridge, controller_status
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.problem import LogProblem, Problem, Subject
from ko_tui.backend.model.shared_facts import log_fact
from ko_tui.backend.model.slow_reads import SlowRead
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.network.messages.repeated import MIN_REPEATS, RequestDenied, continues, repeated_errors
from ko_tui.backend.network.nodes.subject import NodeSubject
from ko_tui.errors import PolicyRefusal
from ko_tui.ovn.explain.logs.context import without_recovered
from ko_tui.ovn.explain.logs.messages import MAX_QUOTED, LogMessage, denial_in, group_messages, seconds_of
from ko_tui.ovn.explain.wording import MAX_NAMED
from ko_tui.texts.i18n import N_, tr
from ko_tui.util.escaping import utc_time
from ko_tui.util.regex import regex

MIN_SPAN_SECONDS = 1.5  # lines that are closer are one event
_POD_KEY = regex(r"[a-z\d-]+/[a-z\d.-]+")


class NodeLogs(Subject, frozen=True):
    """The logs of ovs-vswitchd, ovn-controller and kube-ovn-cni on a node."""

    @classmethod
    def all(cls, model: Model) -> Iterable[Self]:
        return [cls(name, name) for name in all_node_names(model)]

    def depends_on(self, model: Model) -> Iterable[Subject]:
        return [NodeSubject.named(self.node)]

    def slow_reads(self, model: Model) -> Iterable[SlowRead]:
        return (
            [SlowRead(partial(_repeated, model, self.node), self.node)] if model.may_query(self.node) else ()
        )


class KeepsLogging(LogProblem, frozen=True):
    key = "log.repeated"
    title = N_("Node {node} keeps logging a critical message")
    many = N_("{count} nodes keep logging a critical message, including {node}")
    evidence = "{seen}"
    effect = N_("Usual meaning: {means}")
    advice = "{step}"
    message: str  # its key in the catalogue
    seen: str
    means: str
    step: str

    @property
    def group(self) -> Hashable:
        return type(self), self.message


def _recent_lines(cluster: Cluster, node: str) -> list[LogLine]:
    """Return what the daemons of a node logged within ``log_seconds``. Raises KoError."""
    seconds = cluster.options.log_seconds
    since = utc_time(cluster_now(cluster) - seconds)
    lines: list[LogLine] = []
    # This comes first because its time limit ends the wait for a node that does not respond.
    with suppress(NotInSnapshotError, PolicyRefusal):
        lines += read_log_file(cluster, cluster.ovs(node), "ovs-vswitchd")
    with suppress(
        ForbiddenError
    ):  # otherwise an open screen would repeat the command above with every status
        for daemon_lines in read_daemon_logs(cluster, node).values():
            lines += daemon_lines
    starts = {
        daemon: max(since, _ready_since(cluster, node, daemon)) for daemon in {line.daemon for line in lines}
    }
    return [line for line in lines if seconds and line.time >= starts[line.daemon]]


@log_fact
def _grouped(cluster: Cluster, node: str) -> tuple[list[LogMessage], list[LogLine]]:
    """Return the kinds of messages of a node, and the errors of kube-ovn-cni."""
    lines = _recent_lines(cluster, node)
    messages: list[LogMessage] = []
    for daemon in sorted({line.daemon for line in lines}):
        own = [line for line in lines if line.daemon == daemon]
        events = cni_messages(own) if daemon == CNI else filter(None, map(LogLine.message, own))
        messages += without_recovered(list(events))
    return group_messages(messages), [
        line for line in lines if line.daemon == CNI and not line.text.startswith("I")
    ]


def _ready_since(cluster: Cluster, node: str, daemon: str) -> str:
    """Return when the pod of a daemon last became ready. What it logged until then is over."""
    pods = cluster.app_pods(CNI) if daemon == CNI else cluster.app_pods(*OVS_LABELS)
    ready = Pod(ready_pod(pods, node)).condition("Ready")
    return ready.since if ready else ""


@NodeLogs.check
def check_logs(model: Model, logs: NodeLogs) -> Sequence[Problem]:
    """Check that no daemon has repeated a critical message since its pod became ready."""
    return _repeated(model, logs.node) if model.may_query(logs.node) else ()


@fact("logs")
def _repeated(model: Model, node: str) -> Sequence[Problem]:
    controller_status(model, node)  # raises if no command runs there, which saves a second timeout
    try:
        messages, errors = _grouped(model, node)
    except (NotInSnapshotError, ComponentNotFoundError, ForbiddenError):
        return []  # logs are optional, and a missing pod is a problem of its own
    critical = [
        _critical_message(node, message)
        for message in messages
        if _keeps_repeating(model.cluster, message) and not read_or(False, _is_repaired, model, node, message)
    ]
    others = (
        repeated_errors(model, NodeLogs(node, node), CNI, model.cluster.cni(node), errors) if errors else []
    )
    return [*critical, *(problem for problem in others if not critical or isinstance(problem, RequestDenied))]


def _keeps_repeating(cluster: Cluster, message: LogMessage) -> bool:
    """One event in OVN or Open vSwitch can log a line for each port or flow. kube-ovn-cni's are already merged."""
    events = message.count if ".go" in message.module else message.bursts
    is_critical = bool(message.key) and message.weight == "bad" and not denial_in(message.text)
    if not (is_critical and events >= MIN_REPEATS and message.first):
        return False
    span = seconds_of(message.last) - seconds_of(message.first)
    return span >= MIN_SPAN_SECONDS and continues(cluster, message.last, span)


def _is_repaired(model: Model, node: str, message: LogMessage) -> bool:
    """Return whether the pods of a message are gone, or a missing tunnel exists. That is named after its chassis."""
    if "pod" in message.values and 0 < len(message.objects) <= MAX_NAMED:  # a longer list is incomplete
        return all(_POD_KEY.fullmatch(key) and model.object(Pod, key) is None for key in message.objects)
    if not message.text.startswith("Failed to locate tunnel"):
        return False
    prefix = f"ovn-{message.values.get('chassis', '')[:6]}-"
    return any(port.works and port.name.startswith(prefix) for port in bridge(model, node).ports)


def _critical_message(node: str, message: LogMessage) -> Problem:
    seen = tr(
        "{count} times, last at {time} UTC: {text}",
        count=message.count,
        time=message.last[11:],
        text=message.text[:MAX_QUOTED],
    )
    return KeepsLogging(NodeLogs(node, node), message.key, seen, message.meaning, _advice(node, message))


def _advice(node: str, message: LogMessage) -> str:
    """Return the advice of the catalogue, unless that leads back to the command that shows this problem."""
    if message.next_step.endswith("ko-tui status"):
        return tr("Test the node with real packets: ko-tui diagnose node {node}", node=node)
    return message.next_step
