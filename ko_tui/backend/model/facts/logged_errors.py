"""Find and describe what a failing daemon or pod of Kube-OVN has logged."""

from collections.abc import Iterator, Mapping, Sequence
from functools import partial

from msgspec.structs import replace

from ko_tui.backend.access.cluster.components import OVS
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.missed_reads import note_missed
from ko_tui.backend.access.cluster.pods import CENTRAL, OVS_LABELS, tool_container
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.source import NotInSnapshotError, PodRef
from ko_tui.backend.model.fact import fact
from ko_tui.backend.model.facts.certificates import RENEW, overdue_certificates
from ko_tui.backend.model.facts.clock import cluster_now
from ko_tui.backend.model.facts.daemon_logs import LOG_FILES, LogLine, read_log, read_log_file
from ko_tui.backend.model.facts.nodes import unready_nodes
from ko_tui.backend.model.facts.pod_failures import (
    DAEMONS_WITH_FILES,
    FailedPod,
    failed_pod,
    recent_error,
    with_details,
)
from ko_tui.backend.model.facts.pod_messages import controller_errors
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.problem import LoggedError
from ko_tui.backend.model.shared_facts import log_fact
from ko_tui.backend.model.unread import UnreadError, read_or
from ko_tui.errors import KoError
from ko_tui.ovn.explain.logs.ending import Failure, LogEnding
from ko_tui.ovn.explain.logs.keys import MessageKey
from ko_tui.texts.i18n import N_, english, join, tr
from ko_tui.util.regex import regex

MAX_QUOTED = 300  # characters of a log line or an event
WRITE_CONFLICT = "the object has been modified"
MAX_PODS = 3  # whose logs are read for one problem
_GATEWAY_REPLIED = regex(
    r"network ready after \d\d? ping"
)  # older releases also log this after 200 lost pings
# Kube-OVN 1.16, pkg/controller/controller.go: a verb, the kind in words, the key, and the error.
_FAILED_SYNC = regex(r'error syncing \S+ ([\w ]+) "([^"]+)": (.*?)(?:, requeuing.*)?$')
_COMPONENTS = {daemon: name for name, daemons in DAEMONS_WITH_FILES.items() for daemon in daemons} | {
    "ovn-controller": OVS,
    "kube-ovn-leader-checker": CENTRAL,
}


@fact("logs")
def logged_error(model: Model, daemon: str, place: str, failures: tuple[Failure, ...]) -> LoggedError | None:
    """Return the best explanation in the logs of a daemon in a ``place``: a pod, a node, or "" for any.

    Where the kubelet does not report, a request for a log would hang.
    """
    component = _COMPONENTS.get(daemon, daemon)
    items = model.cluster.current_pods(*(OVS_LABELS if component == OVS else (component,)))
    pods = [pod for pod in map(Pod, items) if place in ("", pod.name, pod.node) and pod.node]
    pods = [pod for pod in pods if not pod.has_ended and unready_nodes(model).get(pod.node) != "Unknown"]
    errors = []
    for pod in pods[:MAX_PODS]:
        if error := _error_in_pod(model, pod, daemon, failures):
            if error.cause:
                return error
            errors.append(error)
    return max(errors, key=lambda error: bool(error.line), default=None)


@fact("logs")
def failed_syncs(model: Model) -> Mapping[tuple[str, str], str]:
    """Return the last error of kube-ovn-controller for each :func:`queue_name` and key, except write conflicts."""
    lines = (
        line.replace('\\"', '"') for line in controller_errors(model.cluster) if WRITE_CONFLICT not in line
    )
    return {
        (queue_name(sync[1]), sync[2]): quoted(sync[3])
        for sync in filter(None, map(_FAILED_SYNC.search, lines))
    }


def queue_name(kind: str) -> str:
    """Return what a kind such as IptablesFIPRule shares with its name in the log, "iptables fip"."""
    return kind.lower().replace(" ", "").removesuffix("rule")


def _error_in_pod(model: Model, pod: Pod, daemon: str, failures: Sequence[Failure]) -> LoggedError | None:
    failed = failed_pod(model.cluster, _COMPONENTS.get(daemon, daemon), pod)
    error = None if failed and failed.is_down else _running_error(model, pod, daemon, failures)
    if failed and not (error and error.cause):
        return describe_pod(_details(model, pod.node, failed))
    return error


def _running_error(model: Model, pod: Pod, daemon: str, failures: Sequence[Failure]) -> LoggedError | None:
    container = tool_container(pod.raw)
    try:
        ending = _find_error(model, pod, daemon, failures)
    except NotInSnapshotError as error:
        note_missed(error)
        return None
    except KoError as error:
        return LoggedError(tr("Its log could not be read: {why}", why=UnreadError.of(error, "logs").reason))
    if ending is None:
        return None
    logged = _meaning(ending)
    if logged.message == MessageKey.CERTIFICATE and (
        expiry := read_or("", _expiry, model, pod.node, container)
    ):
        logged = replace(logged, cause=expiry, advice=tr(RENEW))
    label = (
        N_("Log of {daemon} on {node}: {line}")
        if logged.cause
        else N_("Last error of {daemon} on {node}: {line}")
    )
    quote = tr(label, daemon=daemon, node=pod.node, line=logged.line)
    return replace(logged, evidence=join(" ", filter(None, (logged.cause, quote, *_context(ending)))))


def _find_error(model: Model, pod: Pod, daemon: str, failures: Sequence[Failure]) -> LogEnding | None:
    """A daemon that cannot start may print the reason only to the log of its container (seen with ovsdb-server)."""
    read = partial(_log, model, pod.node, tool_container(pod.raw))
    error = recent_error(model.cluster, read(daemon), failures)
    if error is None and daemon in LOG_FILES and "process" in failures:
        program = daemon.removesuffix("-nb").removesuffix("-sb")
        printed = [line for line in read("") if line.text.startswith(f"{program}: ")]
        return recent_error(model.cluster, printed, failures)
    return error


@log_fact
def _log(cluster: Cluster, node: str, container: PodRef, daemon: str) -> list[LogLine]:
    return read_log_file(cluster, container, daemon) if daemon in LOG_FILES else read_log(cluster, container)


@log_fact
def _details(cluster: Cluster, node: str, pod: FailedPod) -> FailedPod:
    return with_details(cluster, pod)


@log_fact
def _expiry(cluster: Cluster, node: str, container: PodRef) -> str:
    """Return a sentence if a certificate in a container has expired. A client's log does not show that."""
    for certificate in overdue_certificates(cluster, container):
        if certificate.ends_at < cluster_now(cluster):
            return tr("{what} expired on {date}.", what=certificate.title, date=certificate.end_date)
    return ""


def _meaning(ending: LogEnding) -> LoggedError:
    """Return an error without its evidence. Advice that leads back to the status is left out."""
    message = ending.message
    if message is None:
        return LoggedError("", quoted(ending.line))
    advice = "" if english(message.next_step).endswith("ko-tui status") else message.next_step
    return LoggedError("", quoted(ending.line), message.key, message.cause, advice)


def describe_pod(pod: FailedPod) -> LoggedError:
    """Return why a pod fails, from its details."""
    logged = _meaning(pod.ending) if pod.ending else LoggedError("")
    if pod.is_out_of_memory:
        advice = tr(
            "Raise the memory limit of container {container}, and check the free memory of {node}.",
            container=pod.container,
            node=pod.node,
        )
        logged = LoggedError("", logged.line, cause=tr("It ran out of memory."), advice=advice)
    elif pod.hangs:
        logged = _hang(pod, logged.line)
    return replace(logged, evidence=join(" ", filter(None, (logged.cause, *_pod_evidence(pod)))))


def _hang(pod: FailedPod, line: str) -> LoggedError:
    """Source of the order of the steps: Kube-OVN 1.16, cmd/daemon/cniserver.go and pkg/daemon/controller_linux.go."""
    cause = tr(
        "It hangs during start-up: its log stops without an error, and the kubelet kills it when its probe fails."
    )
    if not _GATEWAY_REPLIED.search(line):
        return LoggedError("", line, cause=cause)
    advice = tr(
        "Its next steps use the API server, iptables, ipset, and NetworkManager over D-Bus. "
        "Check which of them blocks on {node}.",
        node=pod.node,
    )
    return LoggedError(
        "", line, cause=join(" ", (cause, tr("Its last step, the gateway check, passed."))), advice=advice
    )


def _pod_evidence(pod: FailedPod) -> Iterator[str]:
    """Yield the state of the container, and what the kubelet and the log show."""
    ending = pod.ending
    if ending and pod.message_key:
        yield ending.crash
        if ending.unreached:
            yield tr("No response from {addresses}.", addresses=", ".join(ending.unreached))
    name = f"{pod.name}[{pod.container}]" if pod.container else pod.name
    yield tr("{pod}: {state}.", pod=name, state=pod.state)
    if pod.event:
        yield tr("Kubernetes: {text}", text=quoted(pod.event))
    if pod.unread:
        yield tr("Its log could not be read: {why}", why=pod.unread)
    elif (
        ending and pod.failure != "not_created" and not (ending.message and ending.line in quoted(pod.event))
    ):
        label = N_("Log: {line}") if ending.has_error else N_("Last log line: {line}")
        yield tr(label, line=quoted(ending.line))
        yield from _context(ending)


def _context(ending: LogEnding) -> Iterator[str]:
    if ending.context:
        yield tr("(Also logged: {lines})", lines=" | ".join(map(quoted, ending.context)))


def quoted(text: str) -> str:
    """Return a text on one line. Of a long one, the start and the end are kept: an error ends with its cause."""
    text = " ".join(text.split())
    half = MAX_QUOTED // 2
    return text if len(text) <= MAX_QUOTED else f"{text[:half]} ... {text[-half:]}"
