"""Find the errors in the logs of a node's daemons. A trace reads them only if its connection is in doubt."""

from collections.abc import Collection, Iterable, Sequence
from functools import partial
from typing import Self

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.gathering import in_one_round
from ko_tui.backend.access.cluster.missed_reads import noting_missed
from ko_tui.backend.access.cluster.pods import CNI, OVS_LABELS, ComponentNotFoundError, running_pod
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.source import (
    ForbiddenError,
    NotInSnapshotError,
)
from ko_tui.backend.model.fact import fact
from ko_tui.backend.model.facts.clock import cluster_now
from ko_tui.backend.model.facts.cni_log import cni_messages
from ko_tui.backend.model.facts.daemon_logs import LogLine, read_daemon_logs, read_log, read_log_file
from ko_tui.backend.model.facts.nodes import LOGS, all_node_names, bridge, controller_status, unready_nodes
from ko_tui.backend.model.facts.northd import northd_options
from ko_tui.backend.model.facts.rejected_flows import releases
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.problem import Cost, ObjectKey, Problem
from ko_tui.backend.model.shared_facts import log_fact
from ko_tui.backend.model.slow_reads import SlowRead
from ko_tui.backend.model.unread import UnreadError, read_or, reading
from ko_tui.backend.network.messages.errors import (
    MIN_REPEATS,
    KnownError,
    RequestDenied,
    continues,
    has_recovered,
    logged_problems,
)
from ko_tui.backend.network.nodes.daemons import NEED_FLOWS
from ko_tui.backend.network.nodes.subject import NodePart
from ko_tui.backend.network.objects.subject import CHECKED_KINDS
from ko_tui.errors import PolicyRefusal
from ko_tui.ovn.explain.logs.context import without_recovered
from ko_tui.ovn.explain.logs.keys import MessageKey
from ko_tui.ovn.explain.logs.messages import (
    MAX_QUOTED,
    LogMessage,
    denial_in,
    group_messages,
    is_passing,
    seconds_of,
)
from ko_tui.ovn.explain.wording import MAX_NAMED
from ko_tui.texts.i18n import english, tr
from ko_tui.util.escaping import utc_time
from ko_tui.util.regex import regex

MAX_CNI_LOGS = 10  # that are read for a question about an object
CNI_LOG_SECONDS = 3.0
MIN_SPAN_SECONDS = 1.5  # lines that are closer are one event
# Other checks read these states from the node, so they also see them end. The message is only their evidence.
_READ_DIRECTLY = (
    MessageKey.ADDRESS_TAKEN,
    MessageKey.CONTROLLER_PAUSED,
    MessageKey.ENCAP_TWICE,
    MessageKey.NO_ENCAP,
    MessageKey.NO_QUORUM,
    MessageKey.NO_SYSTEM_ID,
    MessageKey.OVN0_DOWN,
    MessageKey.SWITCH_DATABASE_DOWN,
)
_POD_KEY = regex(r"[a-z\d-]+/[a-z\d.-]+")


class NodeLogs(NodePart, frozen=True):
    """The logs of ovs-vswitchd, ovn-controller and kube-ovn-cni on a node."""

    def slow_reads(self, model: Model) -> Iterable[SlowRead]:
        return [SlowRead(partial(_logged, model, self.node), self.node)] if model.may_query(self.node) else ()


class CniLog(NodePart, frozen=True):
    """The log of kube-ovn-cni on a node, for a question about an object that each node applies."""

    cost = Cost.WHOLE_KIND
    object_kinds = (*CHECKED_KINDS, "Service")

    @classmethod
    def all(cls, model: Model) -> Iterable[Self]:
        return ()  # NodeLogs has the same problems

    @classmethod
    def of_objects(cls, model: Model, keys: Collection[ObjectKey], cost: Cost) -> Iterable[Self]:
        nodes = [node for node in all_node_names(model) if node not in unready_nodes(model)]
        return map(cls.named, nodes[:MAX_CNI_LOGS] if model.cluster.options.log_seconds else ())

    def slow_reads(self, model: Model) -> Iterable[SlowRead]:
        return [SlowRead(partial(read_or, (), _cni_errors, model, self.node))]


@log_fact
def _cni_errors(cluster: Cluster, node: str) -> list[LogLine]:
    lines = read_log(cluster, cluster.cni(node), CNI, timeout=CNI_LOG_SECONDS)
    return [line for line in lines if not line.text.startswith("I")]


@CniLog.check
def check_cni_log(model: Model, log: CniLog) -> Sequence[Problem]:
    """Check what kube-ovn-cni logs about objects. This runs no command on the node."""
    with reading(LOGS, log.node):
        errors = read_or((), _cni_errors, model, log.node)
    subject = NodeLogs.named(log.node)
    problems = logged_problems(model, subject, CNI, model.cluster.cni(log.node), errors) if errors else ()
    return [problem for problem in problems if subject.object not in problem.objects(model)]


def _recent_lines(cluster: Cluster, node: str) -> list[LogLine]:
    """Return what the daemons of a node logged within ``log_seconds``. Raises KoError."""
    seconds = cluster.options.log_seconds
    since = utc_time(cluster_now(cluster) - seconds)
    lines: list[LogLine] = []
    # This comes first because its time limit ends the wait for a node that does not respond.
    with noting_missed(NotInSnapshotError, PolicyRefusal):
        lines += read_log_file(cluster, cluster.ovs(node), "ovs-vswitchd")
    # Otherwise an open screen would repeat the command above with every status.
    with noting_missed(ForbiddenError, NotInSnapshotError):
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
    ready = Pod(running_pod(pods, node)).condition("Ready")
    return ready.since if ready else ""


@NodeLogs.check
def check_logs(model: Model, logs: NodeLogs) -> Sequence[Problem]:
    """Check that no daemon has logged an error with a known effect since its pod became ready."""
    return _logged(model, logs.node) if model.may_query(logs.node) else ()


@fact(LOGS)
def _logged(model: Model, node: str) -> Sequence[Problem]:
    status = partial(controller_status, model, node)  # raises if no command runs there, which saves a timeout
    if model.cluster.runner.runs_batches:
        in_one_round(status, partial(read_or, None, _grouped, model, node))
    status()
    try:
        with reading(LOGS, node):
            messages, errors = _grouped(model, node)
    except UnreadError as error:
        if isinstance(error.cause, ComponentNotFoundError):
            return []  # that is a problem of its own
        raise
    critical = [
        _known_error(model, node, message) for message in messages if _is_current(model, node, message)
    ]
    others = (
        logged_problems(model, NodeLogs(node, node), CNI, model.cluster.cni(node), errors) if errors else []
    )
    return [*critical, *(problem for problem in others if not critical or isinstance(problem, RequestDenied))]


def _is_current(model: Model, node: str, message: LogMessage) -> bool:
    """Return whether a message has a known effect that lasts. Only if no object shows that, its age decides."""
    if not (message.key and message.weight == "bad" and message.first) or denial_in(message.text):
        return False
    span = seconds_of(message.last) - seconds_of(message.first)
    # One event in OVN or Open vSwitch can log a line for each port or flow. kube-ovn-cni's are already merged.
    events = message.count if ".go" in message.module else message.bursts
    may_pass = is_passing(message.key) or message.key in NEED_FLOWS  # one pod that fails has its own problem
    if may_pass and (events < MIN_REPEATS or span < MIN_SPAN_SECONDS):
        return False
    lasts = read_or(None, _fault_lasts, model, node, message)
    return continues(model.cluster, message.last, span) if lasts is None else lasts


def _fault_lasts(model: Model, node: str, message: LogMessage) -> bool | None:
    """Return whether the cluster still has what a message reports; None if that cannot be read from it."""
    if _names_pods(message):
        return bool(_affected_pod(model, message))
    if message.key in _READ_DIRECTLY:
        return False
    if message.key == MessageKey.VERSIONS:
        if northd_options(model.cluster).get("northd_internal_version") == message.values["own"]:
            return False
        return True if releases(model.cluster, node)[1] else None  # one tag can stand for two builds
    if message.key != MessageKey.NO_TUNNEL:
        return None
    prefix = f"ovn-{message.values.get('chassis', '')[:6]}-"  # a tunnel is named after its chassis
    return (
        False
        if any(port.works and port.name.startswith(prefix) for port in bridge(model, node).ports)
        else None
    )


def _names_pods(message: LogMessage) -> bool:
    """A list that is longer than MAX_NAMED is incomplete."""
    is_whole = "pod" in message.values and 0 < len(message.objects) <= MAX_NAMED
    return is_whole and all(map(_POD_KEY.fullmatch, message.objects))


def _affected_pod(model: Model, message: LogMessage) -> Pod | None:
    pods = (model.object(Pod, key) for key in (message.values["pod"], *message.objects))
    return next(
        (pod for pod in pods if pod and not (pod.ip or has_recovered(model, pod, message.last))), None
    )


def _known_error(model: Model, node: str, message: LogMessage) -> Problem:
    seen = tr("logged at {time} UTC: {text}", time=message.last[11:], text=message.text[:MAX_QUOTED])
    pod = read_or(None, _affected_pod, model, message) if _names_pods(message) else None
    named = (pod.kind, pod.key) if pod else None
    return KnownError(
        NodeLogs(node, node), node, message.key, seen, message.cause, _advice(node, message), named
    )


def _advice(node: str, message: LogMessage) -> str:
    """Return the advice of the catalogue, unless that leads back to the command that shows this problem."""
    if english(message.next_step).endswith("ko-tui status"):
        return tr("Test the node with real packets: ko-tui diagnose node {node}", node=node)
    return message.next_step
