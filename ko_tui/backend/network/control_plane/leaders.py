"""Check the labels and the Services that point to the leaders in ovn-central."""

from collections.abc import Hashable, Iterable, Iterator, Mapping, Sequence
from typing import Self

from msgspec import Struct

from ko_tui.backend.access.cluster.pods import LEADER_SERVICES
from ko_tui.backend.access.replicas.databases import DatabaseName
from ko_tui.backend.access.source import ENDPOINT_SLICES
from ko_tui.backend.model.fact import fact
from ko_tui.backend.model.facts.members import RaftMember
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.problem import Capability, DaemonProblem, Layer, Problem
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.network.control_plane.central import (
    central_namespace,
    central_pods,
    known_members,
    northd_states,
    raft_members,
)
from ko_tui.backend.network.control_plane.raft_state import are_all_down, clustered, leads
from ko_tui.backend.network.control_plane.subject import Central
from ko_tui.backend.network.control_plane.workloads import is_central_stopped
from ko_tui.backend.network.daemon_errors import with_log
from ko_tui.backend.network.services.backends import Backend, backends_in, slices_of
from ko_tui.ovn.addresses import in_family
from ko_tui.texts.i18n import N_, join, plural

_DATABASE_SERVICES: dict[str, DatabaseName] = {"ovn-nb": "nb", "ovn-sb": "sb"}
_LABEL_DELAY = 10.0  # a leader steps down before it compacts its log, and the labels are written every 5 s
_CHECKER = "kube-ovn-leader-checker"
_LABEL_SUFFIX = "-leader"  # the Service ovn-nb selects the label ovn-nb-leader


class LeaderEndpoint(Struct, frozen=True):
    """One address of each ready endpoint of ovn-nb, ovn-sb or ovn-northd: the Services that point to a leader."""

    service: str
    addresses: tuple[str, ...]


class LabelOnDeadPod(Problem, frozen=True):
    key = "label.dead_pod"
    layer = Layer.LEADER_LABELS
    requires = Capability.READY
    title = N_("The leader label of ovn-central is on a pod that is not ready")
    many = N_("Leader labels of ovn-central are on a pod that is not ready")
    evidence = "{pod}: {labels}"
    advice = N_(
        "It is removed when that pod runs again. If the pod is lost: kubectl label pod -n {namespace} {pod} {removed}"
    )
    impact = "{impact}"
    namespace: str
    pod: str
    service: str
    has_successor: bool  # a ready pod has the label too

    @property
    def severity(self) -> Severity:
        return Severity.WARNING if self.has_successor else Severity.CRITICAL

    @property
    def group(self) -> Hashable:
        return type(self), self.pod, self.has_successor

    @property
    def label(self) -> str:
        return self.service + _LABEL_SUFFIX

    def merged_facts(self, group: Sequence[Self]) -> dict[str, object]:
        services = [problem.service for problem in group if not problem.has_successor]
        impact = plural(
            len(services),
            "Service {services} has no endpoint; kubectl ko uses the dead pod and fails.",
            "Services {services} have no endpoints; kubectl ko uses the dead pod and fails.",
            none="The Services point to the new leader, but kubectl ko may still use the dead pod and fail.",
            services=services,
        )
        labels = [problem.label for problem in group]
        return {"labels": labels, "removed": join(" ", [f"{label}-" for label in labels]), "impact": impact}


class LabelOnFollower(DaemonProblem, frozen=True):
    key = "label.stale"
    layer = Layer.LEADER_LABELS
    delay = _LABEL_DELAY
    title = N_("The label {label} is not on the leader")
    evidence = N_("on {marked}, while {leading} is the leader")
    impact = N_("Clients of the Service reach a follower.")
    advice = N_("kube-ovn-leader-checker normally corrects it within seconds. If it persists, check its log.")
    service: str
    marked: tuple[str, ...]
    leading: tuple[str, ...]

    @property
    def group(self) -> Hashable:
        return self

    def facts(self) -> dict[str, object]:
        return super().facts() | {"label": self.service + _LABEL_SUFFIX}


class SeveralEndpoints(DaemonProblem, frozen=True):
    key = "endpoint.count"
    layer = Layer.SIDE_EFFECTS
    requires = Capability.READY
    delay = _LABEL_DELAY
    title = N_("Service {services} has {addresses} endpoints")
    evidence = "{evidence}"
    impact = N_("Clients cannot reach the leader.")
    advice = N_(
        "kubectl get pods -n {namespace} -l app=ovn-central {columns} shows which pod has the label; "
        "kube-ovn-leader-checker in those pods sets it."
    )
    namespace: str
    service: str
    ready: tuple[str, ...]

    @property
    def group(self) -> Hashable:
        return type(self), self.ready and self.service

    @property
    def label(self) -> str:
        return self.service + _LABEL_SUFFIX

    def merged_facts(self, group: Sequence[Self]) -> dict[str, object]:
        return {
            "services": [problem.service for problem in group],
            "addresses": len(self.ready),
            "evidence": self.ready or [problem.label for problem in group],
            "columns": join(" ", [f"-L {problem.label}" for problem in group]),
        }


class NoEndpoint(SeveralEndpoints, frozen=True):
    severity = Severity.CRITICAL
    title = N_("Service {services} has no endpoints")
    evidence = N_("no ready pod has the label {evidence}")
    impact = N_("Clients of the leader's Service cannot connect.")
    many = N_("Services {services} have no endpoints")


@fact("components")
def leader_labels(model: Model) -> Mapping[str, Sequence[tuple[str, bool]]]:
    """Return the pods that have each leader label, and whether they are ready."""
    pods = central_pods(model)
    labels = (service + _LABEL_SUFFIX for service in LEADER_SERVICES)
    return {
        label: [(pod.name, pod.is_ready) for pod in pods if pod.labels.get(label) == "true"]
        for label in labels
    }


@fact(N_("leader endpoints"))
def leader_endpoints(model: Model) -> Sequence[LeaderEndpoint]:
    """Return the leader Services that have EndpointSlices."""
    items = model.cluster.source.list(ENDPOINT_SLICES, namespace=model.cluster.central_namespace).items
    endpoints = []
    for service in LEADER_SERVICES:
        if slices := slices_of(items, service):
            endpoints.append(LeaderEndpoint(service, _ready_addresses(backends_in(slices))))
    return endpoints


def _ready_addresses(backends: Iterable[Backend]) -> tuple[str, ...]:
    """Return one address of each ready pod. A dual-stack Service lists a pod in both IP families, perhaps unnamed."""
    pod_of = {
        backend.address: backend.pod for backend in backends if backend.ready and backend.is_first_address
    }
    ready = sorted(pod_of)
    by_pod = {pod_of[address]: address for address in ready if pod_of[address]}
    return max(in_family(ready, 4), in_family(ready, 6), tuple(by_pod.values()), key=len)


@Central.check
def check_labels(model: Model, central: Central) -> Iterator[Problem]:
    """Check that no leader label is on a pod that is not ready, or on a follower."""
    if are_all_down(known_members(model)):
        return
    for label, pods in leader_labels(model).items():
        service = label.removesuffix(_LABEL_SUFFIX)
        ready = tuple(sorted(pod for pod, is_ready in pods if is_ready))
        for pod in sorted(dict(pods).keys() - ready):
            yield LabelOnDeadPod(central, central_namespace(model), pod, service, bool(ready))
        leaders = tuple(member.pod for member in _members_behind(model, service) if member.status.is_leader)
        if leaders and ready and set(ready).isdisjoint(leaders):
            yield with_log(
                model, LabelOnFollower(central, service, ready, leaders), _CHECKER, "connection", "work"
            )


def _members_behind(model: Model, service: str) -> Sequence[RaftMember]:
    database = _DATABASE_SERVICES.get(service)
    return read_or((), raft_members, model, database) if database else ()


@Central.check
def check_services(model: Model, central: Central) -> Iterator[Problem]:
    """Check that each leader Service has one endpoint, if there is a leader and its label is not on a dead pod."""
    wrong = [endpoint for endpoint in leader_endpoints(model) if len(endpoint.addresses) != 1]
    if not wrong or is_central_stopped(model) or are_all_down(known_members(model)):
        return
    for endpoint in wrong:
        if _lacks_leader(model, endpoint.service):
            continue
        labeled = dict(leader_labels(model).get(endpoint.service + _LABEL_SUFFIX, ()))
        if endpoint.addresses:
            yield SeveralEndpoints(central, central_namespace(model), endpoint.service, endpoint.addresses)
        elif not labeled or any(labeled.values()):
            yield with_log(
                model,
                NoEndpoint(central, central_namespace(model), endpoint.service, ()),
                _CHECKER,
                "connection",
                "work",
            )


def _lacks_leader(model: Model, service: str) -> bool:
    if service == "ovn-northd":
        states = {northd.state for northd in read_or((), northd_states, model)}
        return bool(states) and "active" not in states
    members = _members_behind(model, service)
    return bool(clustered(members)) and not any(map(leads, members))
