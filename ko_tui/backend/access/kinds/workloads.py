"""Deployments, StatefulSets and DaemonSets, and the leases of their leaders."""

from msgspec import field

from ko_tui.backend.access.kinds.base import Part, TypedObject
from ko_tui.backend.access.kinds.containers import Container
from ko_tui.backend.access.source import DAEMONSETS, DEPLOYMENTS, LEASES, STATEFULSETS, JsonObject


class Toleration(Part, frozen=True):
    key: str = ""
    operator: str = ""
    value: str = ""
    effect: str = ""


class NodeSelector(Part, frozen=True):
    node_selector_terms: list[JsonObject] = []


class NodeAffinity(Part, frozen=True):
    required: NodeSelector = field(
        default=NodeSelector(), name="requiredDuringSchedulingIgnoredDuringExecution"
    )


class Affinity(Part, frozen=True):
    node_affinity: NodeAffinity | None = None


class TemplateSpec(Part, frozen=True):
    containers: list[Container] = []
    node_selector: dict[str, str] = {}
    affinity: Affinity = Affinity()
    tolerations: list[Toleration] = []


class PodTemplate(Part, frozen=True):
    spec: TemplateSpec = TemplateSpec()


class WorkloadSelector(Part, frozen=True):
    match_labels: dict[str, str] = {}


class UpdateStrategy(Part, frozen=True):
    type: str = ""


class WorkloadSpec(Part, frozen=True):
    replicas: int | None = None
    selector: WorkloadSelector = WorkloadSelector()
    template: PodTemplate = PodTemplate()
    update_strategy: UpdateStrategy = UpdateStrategy()


class WorkloadStatus(Part, frozen=True):
    """The counts of pods. The last three are those of a DaemonSet."""

    observed_generation: int = 0
    updated_replicas: int = 0
    available_replicas: int = 0
    desired_number_scheduled: int = 0
    updated_number_scheduled: int = 0
    number_available: int = 0


class Workload(TypedObject, frozen=True):
    """A Deployment, StatefulSet or DaemonSet."""

    spec: WorkloadSpec = WorkloadSpec()
    status: WorkloadStatus = WorkloadStatus()

    @property
    def pod_spec(self) -> TemplateSpec:
        return self.spec.template.spec


class Deployment(Workload, frozen=True):
    resource = DEPLOYMENTS


class StatefulSet(Workload, frozen=True):
    resource = STATEFULSETS


class DaemonSet(Workload, frozen=True):
    resource = DAEMONSETS


class LeaseSpec(Part, frozen=True):
    holder_identity: str = ""
    lease_duration_seconds: int = 0
    renew_time: str = ""


class Lease(TypedObject, frozen=True):
    resource = LEASES

    spec: LeaseSpec = LeaseSpec()
