"""Check for pods of Kube-OVN that do not start or keep restarting: the cause, and what follows from it."""

from collections.abc import Hashable, Iterable, Iterator, Sequence
from typing import Self

from ko_tui.backend.access.cluster.pods import CNI
from ko_tui.backend.model.facts.logged_errors import MAX_QUOTED, describe_pod
from ko_tui.backend.model.facts.pod_failures import FailedPod, PodFailure
from ko_tui.backend.model.findings import join_first
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.problem import Capability, Layer, ObjectKey, Problem
from ko_tui.backend.network.control_plane.failed_pods import GATEWAY, all_failed_pods
from ko_tui.backend.network.control_plane.outage import (
    CAPABILITIES,
    ComponentProblem,
    has_outage,
)
from ko_tui.backend.network.control_plane.raft_quorum import NoQuorum, NoServer
from ko_tui.backend.network.control_plane.subject import Components
from ko_tui.backend.network.control_plane.workloads import PREVIOUS_LOG, component_named
from ko_tui.backend.network.difference import Difference
from ko_tui.backend.network.nodes.daemons import NEED_FLOWS
from ko_tui.ovn.explain.logs.keys import MessageKey
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.texts.i18n import N_, tr

_TITLES = {
    "unscheduled": N_("No node can run a pod of {name}"),
    "restarted": N_("{name} keeps restarting on {where}"),
    "not_ready": N_("{name} is not ready on {where}"),
}
# The messages after which a restore can be needed.
_BAD_FILES = (MessageKey.DAMAGED, MessageKey.DATABASE_FILE, MessageKey.LEFT_CLUSTER)


class PodFails(ComponentProblem, frozen=True):
    """``message`` is the key of the log message that is its cause, and ``needs`` the components that lead to that."""

    key = "component.failed"
    layer = Layer.COMPONENT_PODS
    title = "{headline}"
    evidence = "{seen}"
    advice = "{step}"
    pod: str
    node: str
    container: str
    failure: PodFailure
    message: str
    line: str
    needs: tuple[str, ...]
    is_down: bool
    has_cause: bool
    seen: str
    step: str

    @property
    def about(self) -> str:
        return self.pod

    @property
    def label(self) -> str:
        return self.pod

    @property
    def log_message(self) -> str:
        return self.message

    @property
    def nodes(self) -> Sequence[str]:
        return (self.node,) if self.message in NEED_FLOWS else ()

    @property
    def awaits_address(self) -> str:
        return self.node if self.message == MessageKey.NO_NODE_ADDRESS else f"{self.namespace}/{self.pod}"

    @property
    def group(self) -> Hashable:
        return type(self), self.name, self.failure, self.message

    @property
    def _is_ready_again(self) -> bool:
        return self.failure == "restarted" and self.available >= self.wanted

    def facts(self) -> dict[str, object]:
        return super().facts() | ({"impact": tr("It is ready now.")} if self._is_ready_again else {})

    def merged_facts(self, group: Sequence[Self]) -> dict[str, object]:
        title = _TITLES.get(self.failure, N_("{name} does not start on {where}"))
        if self.name == GATEWAY and self.failure == "unscheduled":
            title = N_("No node can run gateway pod {namespace}/{pod}")
        elif self.name == GATEWAY and self.is_down:
            title = N_("Gateway pod {namespace}/{pod} does not start")
        elif self._is_ready_again:
            title = N_("{name} restarted recently on {where}")
        where = join_first([other.node or other.pod for other in group], ", ")
        return {"headline": tr(title, name=self.name, namespace=self.namespace, pod=self.pod, where=where)}

    @property
    def owner(self) -> ObjectRef:
        return ObjectRef("Pod", self.pod, namespace=self.namespace)

    def objects(self, model: Model) -> Iterable[ObjectKey]:
        return self.objects_of([(self.pod, self.node)])

    @property
    def stops(self) -> Capability:
        if self.failure == "restarted" or not (self.is_down or self.has_cause):
            return super().stops if self.has_outage or self.name == CNI else Capability.NONE
        return super().stops | Capability.READY | (Capability.RUNNING if self.is_down else Capability.NONE)

    @property
    def requires(self) -> Capability:
        """The pods of ovn-central wait for each other, which :meth:`explains` resolves."""
        required = Capability.FLOWS if self.message in NEED_FLOWS else Capability.NONE
        for name in set(self.needs) - {self.name}:
            required |= CAPABILITIES.get(name, Capability.NONE)
        return required if self.has_cause else required | Capability.KUBELET

    def follows_from(self, cause: Problem) -> bool:
        return super().follows_from(cause) and cause.concerns([self.node])

    def explains(self, other: Problem) -> bool:
        is_awaited = isinstance(other, PodFails) and other.name == self.name and self.name in other.needs
        return is_awaited and self.has_outage and Capability.READY in self.stops and not self.needs

    def resolves(self, other: Problem) -> bool:
        if isinstance(other, (NoServer, NoQuorum)):
            return self.message not in _BAD_FILES
        return not isinstance(other, Difference) or super().resolves(other)


@Components.check
def check_pods(model: Model, subject: Components) -> Iterator[Problem]:
    """Check that the pods of the components and of gateways start, and keep running."""
    for pod in all_failed_pods(model):
        component = component_named(model, pod.component)
        logged = describe_pod(pod)
        yield PodFails(
            subject,
            name=pod.component,
            namespace=pod.namespace,
            available=component.available if component else 0,
            wanted=component.wanted if component else 1,
            has_outage=component is not None and has_outage(model, component),
            pod=pod.name,
            node=pod.node,
            container=pod.container,
            failure=pod.failure,
            message=pod.message_key,
            line=pod.ending.line[:MAX_QUOTED] if pod.ending else "",
            needs=pod.needs,
            is_down=pod.is_down,
            has_cause=pod.has_cause,
            seen=logged.evidence,
            step=logged.advice or _advice(pod),
        )


def _advice(pod: FailedPod) -> str:
    if pod.ending and pod.ending.message and pod.ending.message.next_step:
        return pod.ending.message.next_step
    if pod.failure == "image":
        return tr(
            "Check the name and tag of the image, the pull secret, and that {node} reaches the registry.",
            node=pod.node,
        )
    if pod.failure == "unscheduled" and pod.component != GATEWAY:
        return tr(
            "Compare its node selector, tolerations and replicas with the nodes: kubectl describe pod -n "
            "{namespace} {pod}",
            namespace=pod.namespace,
            pod=pod.name,
        )
    if pod.failure in ("unscheduled", "refused", "not_created"):
        return tr(
            "See its events: kubectl describe pod -n {namespace} {pod}", namespace=pod.namespace, pod=pod.name
        )
    return tr(
        "Read the whole log: kubectl logs -n {namespace} {pod} -c {container}{before}",
        namespace=pod.namespace,
        pod=pod.name,
        container=pod.container,
        before=PREVIOUS_LOG if pod.is_previous else "",
    )
