"""Read why pods of Kube-OVN do not start or keep restarting: their states, logs and events.

A healthy pod costs no request. What was read about a container that has ended is kept until it starts again.
"""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Literal, NamedTuple

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.access.cluster.all_nodes import map_parallel
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.pods import describe_container
from ko_tui.backend.access.kinds.containers import ContainerStatus
from ko_tui.backend.access.kinds.events import Event
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.progress import current_cancel
from ko_tui.backend.access.source import EVENTS, ForbiddenError, PodRef
from ko_tui.backend.model.fact import fact
from ko_tui.backend.model.facts.clock import STARTUP_SECONDS, scheduled_seconds, seconds_since
from ko_tui.backend.model.facts.daemon_logs import TAIL
from ko_tui.backend.model.facts.nodes import unready_nodes
from ko_tui.backend.model.facts.pod_events import pending_pods
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.session_state import session_state
from ko_tui.backend.network.control_plane.workloads import all_components, component_pods
from ko_tui.errors import KoError
from ko_tui.i18n import tr
from ko_tui.ovn.explain.logs.ending import LogEnding, log_ending
from ko_tui.util.clock import now
from ko_tui.util.regex import regex

GATEWAY = "gateway"
"""The component of the pods of VPC egress and NAT gateways."""
MAX_PODS = 3  # of each component
RECENT_SECONDS = 600.0  # a container that ended before that has recovered
MIN_RESTARTS = 3
RETRY_SECONDS = 60.0  # until the log of a running container, or one that could not be read, is read again
POD_EVENT_REASONS = ("Unhealthy", "FailedMount", "FailedCreatePodSandBox", "FailedPostStartHook")
"""The warnings of the kubelet that the status of a pod does not repeat."""
_CREATING = ("", "ContainerCreating", "PodInitializing")
_TIMESTAMP = regex(r"(?m)^\d{4}-\d\d-\d\dT[\d:.]+(?:Z|[+-][\d:]+) ")
_LOG_IS_GONE = (
    "unable to retrieve container logs"  # the kubelet sends this in place of a log, with status 200
)


PodFailure = Literal["unscheduled", "image", "refused", "not_created", "ended", "restarted", "not_ready"]
"""How far a pod gets. The kubelet has ``refused`` to start a container, or has ``not_created`` it yet."""


class FailedPod(Struct, frozen=True):
    """A pod of Kube-OVN that does not start or keeps restarting, with the first container that fails."""

    component: str
    namespace: str
    name: str
    node: str
    created_at: str
    failure: PodFailure = "ended"
    container: str = ""
    state: str = ""
    is_previous: bool = False  # the failure is in the log of the previous run
    is_out_of_memory: bool = False
    event: str = ""  # what the kubelet or the scheduler reported
    ending: LogEnding | None = None
    unread: str = ""  # why its log could not be read

    @property
    def is_down(self) -> bool:
        """Whether its container is not running."""
        return self.failure not in ("restarted", "not_ready")

    @property
    def message_key(self) -> str:
        """The key of the log message that is its cause, or ""."""
        message = self.ending.message if self.ending and not self.is_out_of_memory else None
        return message.key if message else ""

    @property
    def has_cause(self) -> bool:
        return self.is_out_of_memory or bool(self.message_key)

    @property
    def needs(self) -> tuple[str, ...]:
        """The components whose failure would explain its own."""
        return self.ending.needs if self.ending and self.message_key else ()


class _Details(NamedTuple):
    """A pod with its log and events, and the time of ``clock.now`` until which these are kept."""

    expires_at: float
    pod: FailedPod


class _KnownFailures(Struct):
    details: Mapping[FailedPod, _Details] = {}


@fact("components")
def all_failed_pods(model: Model) -> Sequence[FailedPod]:
    """Return up to MAX_PODS pods of each component that fail, those on the nodes of the budget first."""
    cluster = model.cluster
    pods = {
        component.name: component_pods(cluster, component.name)
        for component in all_components(model)
        if component.kind
    }
    with suppress(ForbiddenError):  # the part of the status that lists them reports this
        pods[GATEWAY] = list(filter(_is_gateway, pending_pods(cluster)))
    failed = [pod for name in pods for pod in _failed_of_component(model, name, pods[name])]
    known = session_state(cluster, _KnownFailures)

    def read(pod: FailedPod) -> _Details:
        details = known.details.get(pod)
        return details if details and now() < details.expires_at else _read_details(cluster, pod)

    outcomes = map_parallel(failed, read, cancel=current_cancel())
    details = {pod: outcome for pod, outcome in outcomes if isinstance(outcome, _Details)}
    known.details = details
    return [details[pod].pod if pod in details else pod for pod in failed]


def _is_gateway(pod: Pod) -> bool:
    """Return whether kube-ovn-controller made a pod for a gateway (kube-ovn 1.16, pkg/util/const.go)."""
    return pod.labels.get("app") == "vpc-egress-gateway" or "ovn.kubernetes.io/vpc-nat-gw" in pod.labels


def _failed_of_component(model: Model, component: str, pods: Sequence[Pod]) -> list[FailedPod]:
    """Where the kubelet does not report, the states of pods are old, and their logs hang."""
    candidates = (_failed_pod(model.cluster, component, pod) for pod in pods)
    failed = [pod for pod in candidates if pod and unready_nodes(model).get(pod.node) != "Unknown"]
    failed.sort(key=lambda pod: (not model.may_query(pod.node), not pod.is_down, pod.name))
    return failed[:MAX_PODS]


def _failed_pod(cluster: Cluster, component: str, pod: Pod) -> FailedPod | None:
    """Return what the status of a pod shows of its failure; None if it works, is still starting or is gone."""
    if pod.is_terminating or pod.has_ended:
        return None
    failed = FailedPod(component, pod.namespace, pod.name, pod.node, pod.metadata.creation_timestamp)
    is_late = scheduled_seconds(cluster, pod) > STARTUP_SECONDS
    scheduled = pod.condition("PodScheduled")
    if scheduled and not scheduled.is_true:
        unscheduled = replace(failed, failure="unscheduled", state=scheduled.reason, event=scheduled.message)
        return unscheduled if is_late else None
    unfinished = (container for container in pod.init_container_statuses if not container.has_succeeded)
    for container in (*unfinished, *pod.container_statuses):
        if failure := _failure(cluster, container):
            is_certain = failure not in ("not_created", "not_ready")
            return _with_container(failed, container, failure) if is_certain or is_late else None
    return None


def _failure(cluster: Cluster, container: ContainerStatus) -> PodFailure | None:
    if container.state == "running":
        return _failure_while_running(cluster, container)
    if container.state == "terminated" or container.reason == "CrashLoopBackOff":
        return "ended"
    if container.reason in _CREATING:
        return "not_created"
    return "image" if "Image" in container.reason else "refused"


def _failure_while_running(cluster: Cluster, container: ContainerStatus) -> PodFailure | None:
    """A ready container counts as restarting until it has run twice as long as the last time."""
    last = container.last_exit
    age = seconds_since(cluster, last.finished_at) if last and last.finished_at else math.inf
    if last and age < RECENT_SECONDS:
        last_run = seconds_since(cluster, last.started_at) - age if last.started_at else math.inf
        is_short = last_run < RECENT_SECONDS and age < max(2 * last_run, STARTUP_SECONDS)
        if last.reason == "OOMKilled" or (is_short and container.restarts >= MIN_RESTARTS):
            return "restarted"
    if container.ready or (
        container.started_at and seconds_since(cluster, container.started_at) <= STARTUP_SECONDS
    ):
        return None
    return "not_ready"


def _with_container(pod: FailedPod, container: ContainerStatus, failure: PodFailure) -> FailedPod:
    ending = (container.exit or container.last_exit) if failure in ("ended", "restarted") else None
    return replace(
        pod,
        failure=failure,
        container=container.name,
        state=describe_container(container),
        is_previous=ending is not None and container.exit is None,
        is_out_of_memory=ending is not None and ending.reason == "OOMKilled",
        event=ending.message if ending else container.message,
    )


def _read_details(cluster: Cluster, pod: FailedPod) -> _Details:
    """Add the log of a pod that has run, and its events unless that ends with the cause."""
    has_log = pod.failure in ("ended", "restarted", "not_ready")
    if has_log:
        pod = _with_log(cluster, pod)
    is_explained = pod.is_out_of_memory or (pod.has_cause and pod.ending is not None and pod.ending.is_last)
    if (has_log or pod.failure == "not_created") and not is_explained:
        pod = _with_event(cluster, pod)
    is_final = pod.failure not in ("not_ready", "not_created") and not pod.unread
    return _Details(math.inf if is_final else now() + RETRY_SECONDS, pod)


def _with_log(cluster: Cluster, pod: FailedPod) -> FailedPod:
    container = PodRef(pod.namespace, pod.name, pod.container)
    try:
        # A snapshot has one copy of a log, so this asks for the same lines as daemon_logs.py.
        log = cluster.source.logs(container, tail=TAIL, timestamps=True, previous=pod.is_previous)
    except KoError as error:
        return replace(pod, unread=error.what)
    text = _TIMESTAMP.sub("", log.decode("utf-8", "replace"))
    if text.startswith(_LOG_IS_GONE):
        return replace(pod, unread=tr("The node has deleted it."))
    return replace(pod, ending=log_ending(text))


def _with_event(cluster: Cluster, pod: FailedPod) -> FailedPod:
    """Add the last warning of the kubelet. A failed readiness probe does not end a container.

    The output of a probe can have a cause that the log lacks.
    """
    selector = f"involvedObject.name={pod.name},type=Warning"
    try:
        events = cluster.source.list(EVENTS, namespace=pod.namespace, field_selector=selector).items
    except KoError:
        return pod  # the finding has the state and the log
    messages = [
        (event.last_seen, event.message.strip())
        for event in map(Event, events)
        if event.reason in POD_EVENT_REASONS
        and (pod.failure == "not_ready" or not event.message.startswith("Readiness"))
    ]
    time, message = max(messages, default=("", ""))
    if not message or time < pod.created_at or seconds_since(cluster, time) > RECENT_SECONDS:
        return pod
    if pod.failure == "not_created":
        return replace(pod, event=message, ending=log_ending(message))
    probed = log_ending(message.partition("probe failed: ")[2])
    is_cause = not pod.has_cause and probed is not None and probed.message is not None and not probed.needs
    return replace(pod, event=message, ending=probed if is_cause else pod.ending)
