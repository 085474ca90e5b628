"""The pod counts of a workload."""

from msgspec import Struct

from ko_tui.backend.access.kinds.workloads import Workload
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.access.source import DAEMONSETS, Resource
from ko_tui.texts.i18n import tr


class Rollout(Struct, frozen=True):
    """The pod counts of a workload. ``observed`` is whether its controller has seen its latest generation."""

    name: str
    desired: int
    updated: int
    available: int
    observed: bool

    def is_done(self, down: int = 0) -> bool:
        """Return whether all pods are updated, and all except ``down`` of them are available."""
        return self.observed and self.updated >= self.desired and self.available >= self.desired - down

    @property
    def counts(self) -> str:
        """A text such as ``2 of 3 available, 3 updated``."""
        return tr(
            "{available} of {desired} available, {updated} updated",
            available=self.available,
            desired=self.desired,
            updated=self.updated,
        )

    def __str__(self) -> str:
        return tr("{name}: {text}", name=self.name, text=self.counts)


def rollout_of(workload: KubeObject, resource: Resource) -> Rollout:
    """Return the state of a workload, from its DeploymentStatus or DaemonSetStatus (Kubernetes API reference)."""

    decoded = Workload(workload)
    status = decoded.status
    observed = status.observed_generation >= workload.metadata.generation
    if resource == DAEMONSETS:
        desired = status.desired_number_scheduled
        return Rollout(
            workload.name, desired, status.updated_number_scheduled, status.number_available, observed
        )
    desired = 1 if decoded.spec.replicas is None else decoded.spec.replicas
    return Rollout(workload.name, desired, status.updated_replicas, status.available_replicas, observed)
