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
from ko_tui.backend.model.facts.clock import cluster_now, seconds_since
from ko_tui.backend.model.facts.cni_log import cni_messages
from ko_tui.backend.model.facts.daemon_logs import LogLine, read_daemon_logs, read_log_file
from ko_tui.backend.model.facts.logged_errors import WRITE_CONFLICT, quoted
from ko_tui.backend.model.facts.nodes import all_node_names, bridge, controller_status
from ko_tui.backend.model.finding import Severity
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.problem import Problem, Subject
from ko_tui.backend.model.shared_facts import log_fact
from ko_tui.backend.model.slow_reads import SlowRead
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.network.nodes.subject import NodeSubject
from ko_tui.errors import PolicyRefusal
from ko_tui.i18n import N_, abbreviate, tr
from ko_tui.ovn.explain.logs.context import without_recovered
from ko_tui.ovn.explain.logs.messages import MAX_QUOTED, LogMessage, denial_in, group_messages
from ko_tui.ovn.explain.wording import MAX_NAMED
from ko_tui.util.escaping import utc_time
from ko_tui.util.regex import regex

RECENT_SECONDS = 600.0  # a message that was last logged before that is only a note
QUIET_SECONDS = 90.0  # the same for a short burst; OVN limits most messages to one a minute
MIN_REPEATS = 3
MAX_RESOURCES = 3  # that a title names
LASTING_SECONDS = 120  # for which an error must repeat to be quoted without a known meaning
MIN_SPAN_SECONDS = 1.5  # lines that are closer are one event, and only a note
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


class KeepsLogging(Problem, frozen=True):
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


class LoggedEarlier(KeepsLogging, frozen=True):
    key = "log.earlier"
    severity = Severity.INFO
    title = N_("Node {node} repeated a critical message in the last hour")
    many = N_("{count} nodes repeated a critical message in the last hour, including {node}")
    effect = N_("It is no longer logged. Usual meaning: {means}")


class RepeatsError(Problem, frozen=True):
    key = "log.error"
    severity = Severity.INFO
    title = N_("{daemon} keeps logging an error")
    evidence = "{line}"
    advice = N_("Read its log: kubectl logs -n {namespace} {pod}")
    daemon: str
    namespace: str
    pod: str
    message: str
    line: str

    @property
    def group(self) -> Hashable:
        return type(self), self.daemon


class RequestDenied(Problem, frozen=True):
    key = "log.denied"
    title = N_("{daemon} was repeatedly denied permission to {verb} {resource}")
    evidence = N_('{user} cannot {verb} {resource} in API group "{api_group}"; last logged at {time} UTC')
    advice = N_(
        "Compare the roles and role bindings of this user with the manifests of the running Kube-OVN version."
    )
    daemon: str
    user: str
    verb: str
    resource: str
    api_group: str
    time: str

    @property
    def label(self) -> str:
        return f"{self.daemon} {self.verb} {self.resource}"

    @property
    def group(self) -> Hashable:
        return type(self), self.daemon, self.user, self.verb, self.api_group

    def merged_facts(self, group: Sequence[Self]) -> dict[str, object]:
        resources = sorted({other.resource for other in group})
        return {"resource": abbreviate(resources, MAX_RESOURCES), "time": max(other.time for other in group)}


def denied_requests(
    cluster: Cluster, subject: Subject, daemon: str, groups: Iterable[LogMessage]
) -> list[Problem]:
    """Return a problem for each request that the API server has denied for minutes."""
    return [
        RequestDenied(subject, daemon, *denial, group.last[11:])
        for group in groups
        if (denial := denial_in(group.text)) and _is_lasting(cluster, group)
    ]


def lasting_error(cluster: Cluster, groups: Iterable[LogMessage]) -> LogMessage | None:
    """Return the message with the most details among those that have repeated for minutes, and still do."""
    lasting = (group for group in groups if _is_lasting(cluster, group) and WRITE_CONFLICT not in group.text)
    return max(lasting, key=lambda group: len(group.text), default=None)


def _is_lasting(cluster: Cluster, group: LogMessage) -> bool:
    return (
        group.weight != "info" and group.bursts >= MIN_REPEATS and _continues(cluster, group, LASTING_SECONDS)
    )


@log_fact
def node_messages(cluster: Cluster, node: str) -> list[LogMessage]:
    """Return the kinds of messages a node logged within ``log_seconds``, the most serious first. Raises KoError."""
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
    lines = [line for line in lines if seconds and line.time >= starts[line.daemon]]
    messages: list[LogMessage] = []
    for daemon in sorted(starts):
        own = [line for line in lines if line.daemon == daemon]
        events = cni_messages(own) if daemon == CNI else filter(None, map(LogLine.message, own))
        messages += without_recovered(list(events))
    return group_messages(messages)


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
        messages = node_messages(model, node)
    except (NotInSnapshotError, ComponentNotFoundError, ForbiddenError):
        return []  # logs are optional, and a missing pod is a problem of its own
    problems: list[Problem] = []
    for message in (
        message for message in messages if not read_or(False, _is_repaired, model, node, message)
    ):
        if denied := denied_requests(model.cluster, NodeLogs(node, node), CNI, [message]):
            problems += denied
        elif message.key and message.weight == "bad" and message.count >= MIN_REPEATS:
            problems.append(_critical_message(model.cluster, node, message))
    if not problems and (error := lasting_error(model.cluster, filter(_is_unknown_error, messages))):
        pod = model.cluster.cni(node)
        problems.append(
            RepeatsError(NodeLogs(node, node), CNI, pod.namespace, pod.name, error.key, quoted(error.text))
        )
    return problems


def _is_repaired(model: Model, node: str, message: LogMessage) -> bool:
    """Return whether the pods of a message are gone, or a missing tunnel exists. That is named after its chassis."""
    if "pod" in message.values and 0 < len(message.objects) <= MAX_NAMED:  # a longer list is incomplete
        return all(_POD_KEY.fullmatch(key) and model.object(Pod, key) is None for key in message.objects)
    if not message.text.startswith("Failed to locate tunnel"):
        return False
    prefix = f"ovn-{message.values.get('chassis', '')[:6]}-"
    return any(port.works and port.name.startswith(prefix) for port in bridge(model, node).ports)


def _critical_message(cluster: Cluster, node: str, message: LogMessage) -> Problem:
    """One event in OVN or Open vSwitch can log a line for each port or flow. kube-ovn-cni's are already merged."""
    seen = tr(
        "{count} times, last at {time} UTC: {text}",
        count=message.count,
        time=message.last[11:],
        text=message.text[:MAX_QUOTED],
    )
    events = message.count if ".go" in message.module else message.bursts
    variant = KeepsLogging if events >= MIN_REPEATS and _continues(cluster, message) else LoggedEarlier
    return variant(NodeLogs(node, node), message.key, seen, message.meaning, _advice(node, message))


def _is_unknown_error(message: LogMessage) -> bool:
    """Return whether kube-ovn-cni logged a failure whose cause the catalogue lacks."""
    return ".go" in message.module and message.is_general and bool(message.key or message.weight == "bad")


def _continues(cluster: Cluster, message: LogMessage, span: float = MIN_SPAN_SECONDS) -> bool:
    """Return whether the silence after a message is shorter than twice the time for which it was repeated."""
    try:
        first, last = (seconds_since(cluster, f"{time[:19]}Z") for time in (message.first, message.last))
    except ValueError:
        return False
    return first - last >= span and last < min(RECENT_SECONDS, max(QUIET_SECONDS, 2 * (first - last)))


def _advice(node: str, message: LogMessage) -> str:
    """Return the advice of the catalogue, unless that leads back to the command that shows this problem."""
    if message.next_step.endswith("ko-tui status"):
        return tr("Test the node with real packets: ko-tui diagnose node {node}", node=node)
    return message.next_step
