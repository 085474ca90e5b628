"""Check that kube-ovn-controller renews its lease, and gives pods their addresses."""

from collections.abc import Iterable, Sequence
from threading import Lock
from typing import Self

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.object_cache import whole_object
from ko_tui.backend.access.cluster.pods import CONTROLLER
from ko_tui.backend.access.kinds.workloads import Lease
from ko_tui.backend.access.progress import check_cancelled
from ko_tui.backend.access.source import LEASES, NotFoundError
from ko_tui.backend.model.fact import fact
from ko_tui.backend.model.facts.clock import (
    STARTUP_SECONDS,
    scheduled_seconds,
    seconds_since,
)
from ko_tui.backend.model.facts.pod_events import last_network_event, needs_address, pending_pods
from ko_tui.backend.model.findings import join_first
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.problem import Capability, DaemonProblem, Layer, ObjectKey, Problem
from ko_tui.backend.model.session_state import session_state
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.network.control_plane.central import known_members
from ko_tui.backend.network.control_plane.raft_state import are_unknown
from ko_tui.backend.network.control_plane.subject import Components, RaftCluster
from ko_tui.backend.network.control_plane.workloads import component_named
from ko_tui.backend.network.daemon_errors import with_log
from ko_tui.texts.i18n import N_, format_duration, tr
from ko_tui.util.clock import now, pause

SUSPECT_AGE = 30.0  # seconds; an older lease may still be renewed, by a pod whose clock is behind
RENEWAL_SECONDS = 10.0  # a running controller renews its lease within this time
POLL_SECONDS = 0.5
STALE_LEASE_SECONDS = 60.0  # kube-ovn-controller renews its lease every few seconds


class LeaseHealth(Struct, frozen=True):
    """The leader election of a controller. ``age`` is the seconds since the lease was renewed, or None if unknown."""

    name: str
    holder: str
    age: float | None
    duration: int = 15
    behind: float = 0.0  # seconds by which the holder's clock is behind the API server's


class WaitingPod(Struct, frozen=True):
    """A pod that has been on a node for ``seconds`` and has no address yet. ``cause`` is from its events."""

    pod: str
    node: str
    seconds: float
    cause: str = ""


class StaleLease(DaemonProblem, frozen=True):
    key = "controller.blind"
    layer = Layer.CONTROLLER
    stops = Capability.CONTROLLER
    requires = Capability.CONTROLLER | Capability.DATABASES
    severity = Severity.CRITICAL
    title = N_("{name} has not renewed its lease for {age:.0f} s")
    evidence = N_("held by {holder}")
    impact = N_("New pods get no address, and changes to Services and policies have no effect.")
    advice = N_(
        "Look for errors of the API server or of NB in its log: kubectl logs -n {namespace} -l app={name} "
        "--tail=200"
    )
    name: str
    holder: str
    age: float


class StaleLeaseAlone(StaleLease, frozen=True):
    evidence = N_("held by {holder}; the databases are healthy")


class ClockSkew(Problem, frozen=True):
    key = "clock.skew"
    title = N_("A node's clock is {behind} behind the API server's")
    evidence = N_("{holder} renews the lease {name} with that time")
    impact = N_("Certificates and tokens may be rejected there, and log timestamps are wrong.")
    advice = N_(
        "Find its node with kubectl get pods -n {namespace} -o wide, then check the time service there "
        "(chronyc tracking, timedatectl)."
    )
    name: str
    holder: str
    behind: str


class PodWaits(DaemonProblem, frozen=True):
    """The ``pod`` has no address; it is ``NAMESPACE/NAME``. The one that has waited longest comes first."""

    key = "controller.pods_wait"
    layer = Layer.CONTROLLER
    requires = StaleLease.requires
    title = N_("1 pod has had no address for {seconds}")
    many = N_("{count} pods without an address, one for {seconds}")
    evidence = "{pods}"
    impact = N_("A pod does not start without one.")
    advice = "{step}"
    pod: str
    node: str
    waited: float
    cause: str
    has_healthy_plane: bool  # so kube-ovn-controller may have lost its connection to the databases

    @property
    def about(self) -> str:
        return self.pod

    @property
    def label(self) -> str:
        return self.pod

    def objects(self, model: Model) -> Iterable[ObjectKey]:
        return [("Pod", self.pod)]

    @property
    def awaits_address(self) -> str:
        return self.pod

    def merged_facts(self, group: Sequence[Self]) -> dict[str, object]:
        pods = join_first([problem.pod for problem in group], ", ")
        advice = N_("Find where their network setup stopped: ko-tui why {namespace}/{pod}")
        if self.cause:
            advice = N_(
                "kube-ovn-controller retries automatically. To see the setup steps: ko-tui why {namespace}/{pod}"
            )
            pods = (f"{pods}; " if len(group) > 1 else "") + f"{self.pod}: {self.cause}"
        elif self.has_healthy_plane:
            pods = tr("{pods}; kube-ovn-controller renews its lease, the databases are healthy", pods=pods)
        namespace, _, name = self.pod.partition("/")
        return {
            "pods": pods,
            "seconds": format_duration(self.waited),
            "step": tr(advice, namespace=namespace, pod=name),
        }


@fact("leases")
def controller_leases(model: Model) -> Sequence[LeaseHealth]:
    """Return the lease of kube-ovn-controller, if it has one. An old lease takes up to RENEWAL_SECONDS to check."""
    cluster = model.cluster
    try:
        spec = Lease(cluster.source.get(LEASES, cluster.namespace, CONTROLLER)).spec
        if cluster.live and spec.renew_time and seconds_since(cluster, spec.renew_time) > SUSPECT_AGE:
            # That copy is from the start of the question, which a login or a slow node may have delayed.
            spec = Lease(whole_object(cluster.source, LEASES, cluster.namespace, CONTROLLER)).spec
    except NotFoundError:
        return []
    age = seconds_since(cluster, spec.renew_time) if spec.renew_time else None
    lease = LeaseHealth(CONTROLLER, spec.holder_identity, age, spec.lease_duration_seconds or 15)
    watch = session_state(cluster, _LeaseWatch)
    if cluster.live and age and age > SUSPECT_AGE and watch.is_renewed(cluster, spec.renew_time):
        return [replace(lease, age=0.0, behind=age)]
    return [lease]


class _LeaseWatch:
    """Waits only once for each renewal time."""

    def __init__(self) -> None:
        self._lock = Lock()
        self._renew_time = ""
        self._is_renewed = False

    def is_renewed(self, cluster: Cluster, renew_time: str) -> bool:
        with self._lock:
            if renew_time != self._renew_time:
                self._is_renewed = _wait_for_renewal(cluster, renew_time)
                self._renew_time = renew_time
            return self._is_renewed


def _wait_for_renewal(cluster: Cluster, renew_time: str) -> bool:
    """Return whether the lease changes within RENEWAL_SECONDS."""
    deadline = now() + RENEWAL_SECONDS
    while now() < deadline:
        pause(POLL_SECONDS)
        check_cancelled()
        lease = Lease(whole_object(cluster.source, LEASES, cluster.namespace, CONTROLLER))
        if lease.spec.renew_time != renew_time:
            return True
    return False


@fact(N_("waiting pods"))
def waiting_pods(model: Model) -> Sequence[WaitingPod]:
    """Return the scheduled pods without an address, the longest wait first. Only the first gets a ``cause``."""
    waiting = [
        WaitingPod(pod.key, pod.node, scheduled_seconds(model.cluster, pod))
        for pod in pending_pods(model.cluster)
        if needs_address(pod)
    ]
    waiting.sort(key=lambda pod: -pod.seconds)
    if waiting and waiting[0].seconds > STARTUP_SECONDS:
        waiting[0] = replace(waiting[0], cause=last_network_event(model.cluster, waiting[0].pod))
    return waiting


@Components.check
@fact("leases")  # the age changes with each reading, and the result does not
def check_lease(model: Model, subject: Components) -> Sequence[Problem]:
    """Check that a running kube-ovn-controller renews its lease, with the right time."""
    problems: list[Problem] = []
    for lease in controller_leases(model):
        holder = lease.holder or tr("no pod")
        if lease.behind:
            problems.append(ClockSkew(subject, lease.name, holder, format_duration(lease.behind)))
        elif lease.age and lease.age > max(STALE_LEASE_SECONDS, 4 * lease.duration) and _may_run(model):
            variant = StaleLeaseAlone if _are_databases_healthy(model) else StaleLease
            problems.append(
                with_log(
                    model, variant(subject, lease.name, holder, lease.age), CONTROLLER, "connection", "work"
                )
            )
    return problems


def _may_run(model: Model) -> bool:
    controller = read_or(None, component_named, model, CONTROLLER)
    return controller is None or controller.available > 0


def _are_databases_healthy(model: Model) -> bool:
    if are_unknown(known_members(model)):
        return False
    problems = (
        problem
        for raft in RaftCluster.all(model)
        for check in raft.checks()
        for problem in check(model, raft)
    )
    return read_or(False, all, (problem.severity is not Severity.CRITICAL for problem in problems))


@Components.check
@fact("waiting pods")
def check_waiting_pods(model: Model, subject: Components) -> Sequence[Problem]:
    """Check that no pod has waited too long for an address."""
    late = [pod for pod in waiting_pods(model) if pod.seconds > STARTUP_SECONDS]
    leases = read_or((), controller_leases, model) if late else ()
    is_renewed = any(lease.age is not None and lease.age <= STALE_LEASE_SECONDS for lease in leases)
    is_healthy = is_renewed and _may_run(model) and _are_databases_healthy(model)
    problems = [PodWaits(subject, pod.pod, pod.node, pod.seconds, pod.cause, is_healthy) for pod in late]
    if problems and not problems[0].cause:
        first = with_log(model, problems[0], CONTROLLER, "connection")
        if first.logged and first.logged.cause:  # its other errors are about single objects
            problems[0] = first
    return problems
