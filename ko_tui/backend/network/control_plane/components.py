"""Check that the workloads of Kube-OVN have their pods, and one version."""

from collections.abc import Hashable, Iterable, Iterator

from ko_tui.backend.access.cluster.pods import CENTRAL
from ko_tui.backend.model.facts.nodes import unready_nodes
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.problem import Capability, Layer, ObjectKey, Problem
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.network.control_plane.central import central_namespace, known_members
from ko_tui.backend.network.control_plane.failed_pods import all_failed_pods
from ko_tui.backend.network.control_plane.outage import ComponentProblem, has_outage
from ko_tui.backend.network.control_plane.placement import omitted_nodes
from ko_tui.backend.network.control_plane.raft_state import are_all_down
from ko_tui.backend.network.control_plane.subject import Components
from ko_tui.backend.network.control_plane.workloads import (
    ComponentHealth,
    all_components,
    component_pods,
    versions_of,
)
from ko_tui.texts.i18n import N_


class Unavailable(ComponentProblem, frozen=True):
    key = "component.unavailable"
    layer = Layer.COMPONENTS
    title = N_("{name}: {available} of {wanted} ready")
    evidence = N_("{updated} updated, {restarts} restarts")
    advice = N_("kubectl get pods -n {namespace} -o wide | grep {name}")
    kind: str
    updated: int
    restarts: int
    pod: str
    why: str

    @property
    def requires(self) -> Capability:
        """The pods of ovn-central are not ready without a quorum."""
        return Capability.KUBELET | (Capability.DATABASES if self.name == CENTRAL else Capability.NONE)

    @property
    def about(self) -> str:
        return self.name

    @property
    def group(self) -> Hashable:
        return self

    def objects(self, model: Model) -> Iterable[ObjectKey]:
        pods = read_or([], component_pods, model.cluster, self.name)
        yield from self.objects_of((pod.name, pod.node) for pod in pods if not pod.is_ready)
        yield self.kind, f"{self.namespace}/{self.name}"


class PodDown(Unavailable, frozen=True):
    evidence = N_("{updated} updated, {restarts} restarts; {pod}: {why}")
    advice = N_("kubectl logs -n {namespace} {pod} --previous may show why.")


class PodDownWithoutRestart(PodDown, frozen=True):
    advice = N_("kubectl describe pod -n {namespace} {pod} may show why.")


class NoDesiredPods(Unavailable, frozen=True):
    title = N_("{name} is scaled to 0")
    evidence = N_("its {kind} has 0 desired pods")


class ScaledToZero(NoDesiredPods, frozen=True):
    advice = N_(
        "If that is not intended, start it again: kubectl scale -n {namespace} deployment {name} --replicas=1"
    )


class Absent(Unavailable, frozen=True):
    title = N_("{name} does not exist")
    evidence = N_("no workload of this name in {namespace}")


class VersionSkew(Problem, frozen=True):
    key = "version.skew"
    layer = Layer.SIDE_EFFECTS
    title = N_("Kube-OVN components run {versions} versions")
    evidence = "{components}"
    impact = N_("ovn-controller may reject flows from another version until the upgrade is complete.")
    advice = N_("Finish the upgrade; see which pods were not replaced.")
    versions: int
    components: str


@Components.check
def check_available(model: Model, subject: Components) -> Iterator[Problem]:
    """Check that each workload has its pods, unless another check has the reason."""
    for component in all_components(model):
        if component.lacks_pods and not _has_known_reason(model, component):
            pod, why = component.down or ("", "")
            yield _variant(component)(
                subject,
                name=component.name,
                namespace=central_namespace(model) if component.name == CENTRAL else model.namespace,
                available=component.available,
                wanted=component.wanted,
                has_outage=has_outage(model, component),
                kind=component.kind,
                updated=component.updated,
                restarts=component.restarts,
                pod=pod,
                why=why,
            )


def _variant(component: ComponentHealth) -> type[Unavailable]:
    if not component.kind:
        return Absent
    if not component.wanted:
        return ScaledToZero if component.kind == "Deployment" else NoDesiredPods
    if not component.down:
        return Unavailable
    return PodDown if component.restarts else PodDownWithoutRestart


def _has_known_reason(model: Model, component: ComponentHealth) -> bool:
    if any(pod.component == component.name for pod in read_or((), all_failed_pods, model)):
        return True
    if not component.wanted:
        return component.name == CENTRAL or bool(omitted_nodes(model, component.name))
    if component.name == CENTRAL and are_all_down(known_members(model)):
        return True
    missing = component.wanted - component.available
    return component.available > 0 and missing <= len(read_or((), unready_nodes, model))


@Components.check
def check_versions(model: Model, subject: Components) -> Iterator[Problem]:
    """Check that all workloads run the same version."""
    running = [component for component in all_components(model) if component.versions]
    if (count := len(versions_of(running))) > 1:
        seen = ", ".join(f"{component.name} {'/'.join(component.versions)}" for component in running)
        yield VersionSkew(subject, count, seen)
