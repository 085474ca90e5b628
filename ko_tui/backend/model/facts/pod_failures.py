"""Read why a pod of Kube-OVN does not start or keeps restarting: its state, logs and events."""

import math
from collections.abc import Sequence
from contextlib import suppress
from itertools import dropwhile
from typing import Literal

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.access.cluster.components import OVS
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.missed_reads import note_missed, noting_missed
from ko_tui.backend.access.cluster.pods import CENTRAL, CNI, CONTROLLER, PINGER, describe_container
from ko_tui.backend.access.kinds.containers import ContainerStatus
from ko_tui.backend.access.kinds.events import Event
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.source import EVENTS, PodRef
from ko_tui.backend.model.facts.clock import STARTUP_SECONDS, scheduled_seconds, seconds_since
from ko_tui.backend.model.facts.daemon_logs import TAIL, LogLine, read_log, read_log_file
from ko_tui.errors import KoError
from ko_tui.ovn.explain.logs.ending import Failure, LogEnding, daemon_error, is_only_stacks, log_ending
from ko_tui.texts.i18n import tr
from ko_tui.util.regex import regex

RECENT_SECONDS = 600.0  # a container that ended before that has recovered
MIN_RESTARTS = 3
STACK_LINES = 20_000  # after a fatal error, Go prints the stack of every goroutine
POD_EVENT_REASONS = ("Unhealthy", "FailedMount", "FailedCreatePodSandBox", "FailedPostStartHook")
"""The warnings of the kubelet that the status of a pod does not repeat."""
DAEMONS_WITH_FILES = {
    CENTRAL: ("ovsdb-server-nb", "ovsdb-server-sb", "ovn-northd"),
    OVS: ("ovs-vswitchd", "ovsdb-server"),
}
_KILLED = (137, 143)  # the exit codes after SIGKILL and SIGTERM
# What a program logs once it serves its probes, in lower case (Kube-OVN 1.16, cmd/daemon and cmd/controller).
_STARTED = {
    CNI: ("start daemon controller", "started workers"),
    CONTROLLER: ("leader lease", "starting workers"),
}
_NO_DATABASE = regex(r"[]:] not connected|while awaiting reconnection")  # libovsdb, client/client.go
_CREATING = ("", "ContainerCreating", "PodInitializing")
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
    has_previous: bool = False  # an earlier run has ended recently
    is_out_of_memory: bool = False
    was_killed: bool = False
    is_starting: bool = False  # its whole log was read, and ends before the start-up does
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
    def hangs(self) -> bool:
        """Whether it was killed for a probe whose port it had not opened yet, without an error of its own."""
        is_probe = self.event.startswith(("Liveness", "Startup")) and "connection refused" in self.event
        is_quiet = self.ending is not None and not self.ending.has_error
        return self.was_killed and self.is_starting and is_probe and is_quiet

    @property
    def has_cause(self) -> bool:
        return self.is_out_of_memory or self.hangs or bool(self.message_key)

    @property
    def needs(self) -> tuple[str, ...]:
        """The components whose failure would explain its own. The controller cannot work without the databases."""
        if self.component == CONTROLLER and self.ending and not self.has_cause:
            has_own_error = self.ending.has_error and not _NO_DATABASE.search(self.ending.line)
            return () if has_own_error else (CENTRAL,)
        return self.ending.needs if self.ending and self.message_key else ()


def failed_pod(cluster: Cluster, component: str, pod: Pod) -> FailedPod | None:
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
            return _with_container(cluster, failed, container, failure) if is_certain or is_late else None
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


def _with_container(
    cluster: Cluster, pod: FailedPod, container: ContainerStatus, failure: PodFailure
) -> FailedPod:
    ending = (container.exit or container.last_exit) if failure in ("ended", "restarted") else None
    ended_at = container.last_exit.finished_at if container.last_exit else ""
    return replace(
        pod,
        failure=failure,
        container=container.name,
        state=describe_container(container),
        is_previous=ending is not None and container.exit is None,
        has_previous=bool(ended_at) and seconds_since(cluster, ended_at) < RECENT_SECONDS,
        is_out_of_memory=ending is not None and ending.reason == "OOMKilled",
        was_killed=ending is not None and ending.exit_code in _KILLED,
        event=ending.message if ending else container.message,
    )


def with_details(cluster: Cluster, pod: FailedPod) -> FailedPod:
    """Add the log of a pod that has run, and its events unless that ends with the cause."""
    has_log = pod.failure in ("ended", "restarted", "not_ready")
    if has_log:
        pod = _with_log(cluster, pod)
    is_explained = pod.is_out_of_memory or (pod.has_cause and pod.ending is not None and pod.ending.is_last)
    if (has_log or pod.failure == "not_created") and not is_explained:
        pod = _with_event(cluster, pod)
    return _with_log_files(cluster, pod) if has_log and (pod.needs or not pod.has_cause) else pod


def _with_log(cluster: Cluster, pod: FailedPod) -> FailedPod:
    """Add the log of the run that failed. If that has no cause, try the termination message and the other run."""
    pod = _with_run(cluster, pod)
    if not pod.has_cause and (ending := log_ending(pod.event)) and ending.message:
        return replace(pod, ending=ending, unread="")
    if pod.has_cause or not pod.has_previous or (pod.is_previous and pod.ending):
        return pod
    other = _with_run(cluster, replace(pod, is_previous=not pod.is_previous, ending=None, unread=""))
    return other if other.has_cause or (other.ending and not pod.ending) else pod


def _with_run(cluster: Cluster, pod: FailedPod) -> FailedPod:
    def read(tail: int) -> str:
        container = PodRef(pod.namespace, pod.name, pod.container)
        return "\n".join(
            line.text for line in read_log(cluster, container, previous=pod.is_previous, tail=tail)
        )

    try:
        text = read(TAIL)
        if is_only_stacks(text):
            text = read(STACK_LINES)
    except KoError as error:
        return replace(pod, unread=error.what)
    if text.startswith(_LOG_IS_GONE):
        return replace(pod, unread=tr("The node has deleted it."))
    if pod.component == PINGER:  # a healthy one logs these too, unless it has hostPID
        text = "\n".join(line for line in text.splitlines() if "-appctl " not in line)
    pod = replace(pod, ending=log_ending(text), is_starting=_is_starting(pod.component, text))
    return _with_controller_error(pod, text) if pod.component == OVS and not pod.has_cause else pod


def _is_starting(component: str, log: str) -> bool:
    is_whole = len(log.splitlines()) < TAIL
    return is_whole and component in _STARTED and not any(sign in log.lower() for sign in _STARTED[component])


def _with_controller_error(pod: FailedPod, log: str) -> FailedPod:
    """Add why ovn-controller has no southbound database. Its local connections fail whenever the pod stops."""
    lines = [line for line in log.splitlines() if "|unix:" not in line]
    error = daemon_error(lines, len(lines), ("connection",))
    if error is None or error.message is None or (pod.ending and pod.ending.has_error):
        return pod
    return replace(pod, ending=replace(error, needs=(CENTRAL,), is_last=False))


def _with_log_files(cluster: Cluster, pod: FailedPod) -> FailedPod:
    """Add an error from the files of its daemons. The node keeps them, and other pods there mount them too."""
    with noting_missed(KoError):  # the finding has the log of the container
        for daemon in DAEMONS_WITH_FILES.get(pod.component, ()):
            container = PodRef(pod.namespace, pod.name, pod.container)
            if pod.is_down:
                container = cluster.ovs(pod.node) if pod.component == CENTRAL else cluster.cni(pod.node)
            error = recent_error(cluster, read_log_file(cluster, container, daemon), ("process",))
            if error and error.message:
                return replace(pod, ending=error, unread="")
            if error and pod.ending and error.line != pod.ending.line:
                pod = replace(pod, ending=replace(pod.ending, context=(*pod.ending.context, error.line)))
    return pod


def recent_error(cluster: Cluster, log: Sequence[LogLine], failures: Sequence[Failure]) -> LogEnding | None:
    """Return the line of a daemon's log that explains one of the ``failures`` now; see :func:`daemon_error`."""
    recent = dropwhile(lambda line: not _is_recent(cluster, line), log)
    return daemon_error([line.text for line in log], len(list(recent)), failures)


def _is_recent(cluster: Cluster, line: LogLine) -> bool:
    with suppress(ValueError):  # it has no time
        return seconds_since(cluster, line.time) < RECENT_SECONDS
    return False


def _with_event(cluster: Cluster, pod: FailedPod) -> FailedPod:
    """Add the last warning of the kubelet. A failed readiness probe does not end a container.

    The output of a probe can have a cause that the log lacks.
    """
    selector = f"involvedObject.name={pod.name},type=Warning"
    try:
        events = cluster.source.list(EVENTS, namespace=pod.namespace, field_selector=selector).items
    except KoError as error:
        note_missed(error)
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
