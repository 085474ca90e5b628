"""The facts about the workloads of Kube-OVN."""

from collections.abc import Iterable, Sequence
from functools import partial
from typing import ClassVar

from msgspec import Struct

from ko_tui.backend.access.cluster.all_nodes import map_parallel
from ko_tui.backend.access.cluster.components import ALL_COMPONENTS, SPEAKER, ComponentWorkload
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.pods import CENTRAL, OVS_LABELS, node_ips, why_not_running
from ko_tui.backend.access.kinds.containers import EnvironmentVariable, image_tag
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.registry import WORKLOAD_KINDS
from ko_tui.backend.access.kinds.workloads import Workload
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.access.source import (
    PODS,
    STATEFULSETS,
    NotFoundError,
    Resource,
)
from ko_tui.backend.model.fact import fact
from ko_tui.backend.model.facts.rollout_state import rollout_of
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.unread import read_or
from ko_tui.texts.i18n import join, tr

PREVIOUS_LOG = join(" ", ["", "--previous"])  # as finished text, so that it is not quoted in a command
_ALWAYS_NEEDED = ("ovn-central", "kube-ovn-controller", "kube-ovn-cni")


class ComponentHealth(Struct, frozen=True):
    """A workload of Kube-OVN. ``kind`` is Deployment or DaemonSet, or "" if the workload does not exist."""

    name: str
    kind: str
    wanted: int
    available: int
    updated: int
    restarts: int
    images: tuple[str, ...] = ()
    down: tuple[str, str] | None = None  # a pod whose container is not running, and why
    node_ips: tuple[str, ...] = ()  # of ovn-central: the addresses that should have a member
    has_tls: bool = False
    has_offload: bool = False

    not_in_json: ClassVar = ("node_ips", "has_tls", "has_offload")

    @property
    def lacks_pods(self) -> bool:
        """Whether pods are missing. Some components need one even if they are scaled to 0 or match no node."""
        return self.available < (self.wanted or int(self.name in _ALWAYS_NEEDED))

    @property
    def versions(self) -> list[str]:
        """The distinct tags of its images. An image that is pinned only by its digest has none."""
        return list(dict.fromkeys(filter(None, map(image_tag, self.images))))


_KINDS = {kind.resource: name for name, kind in WORKLOAD_KINDS.items()}


@fact("components")
def all_components(model: Model) -> Sequence[ComponentHealth]:
    """Return the workloads of Kube-OVN in a fixed order, without optional ones that do not exist."""
    components: dict[ComponentWorkload, ComponentHealth | None] = {}
    for workload, outcome in map_parallel(ALL_COMPONENTS, partial(_read_component, model.cluster)):
        if isinstance(outcome, ComponentHealth):
            components[workload] = outcome
        elif not isinstance(outcome, NotFoundError):
            raise outcome
    ordered = list(filter(None, map(components.get, ALL_COMPONENTS)))
    # If none of them exists, Kube-OVN is in another namespace.
    return ordered if any(component.kind for component in ordered) else []


def component_named(model: Model, name: str) -> ComponentHealth | None:
    """Return one of :func:`all_components`, or None."""
    return next((component for component in all_components(model) if component.name == name), None)


def is_central_stopped(model: Model) -> bool:
    """Return whether ovn-central is known to be scaled to zero."""
    component = read_or(None, component_named, model, CENTRAL)
    return component is not None and not component.wanted


def versions_of(components: Iterable[ComponentHealth]) -> list[str]:
    """Return the distinct versions of components."""
    return list(dict.fromkeys(version for component in components for version in component.versions))


def _read_component(cluster: Cluster, workload: ComponentWorkload) -> ComponentHealth:
    """Raises NotFoundError if the workload is optional, or if its pods belong to a workload with another name."""
    try:
        resource, item = _get_workload(cluster, workload)
    except NotFoundError:
        labels = OVS_LABELS if workload.app == "ovs" else (workload.app,)
        if not workload.is_required or cluster.app_pods(*labels):
            raise
        return ComponentHealth(workload.name, kind="", wanted=1, available=0, updated=0, restarts=0)
    rollout = rollout_of(item, resource)
    pods = component_pods(cluster, workload.name)
    environment = [variable for container in Workload(item).pod_spec.containers for variable in container.env]
    return ComponentHealth(
        workload.name,
        kind=_KINDS[resource],
        wanted=rollout.desired,
        available=rollout.available,
        updated=rollout.updated,
        restarts=sum(pod.restarts for pod in pods),
        images=tuple(sorted({image for pod in pods for image in pod.images})),
        down=_first_down(pods),
        node_ips=tuple(node_ips(item)) if workload.name == CENTRAL else (),
        has_tls=EnvironmentVariable("ENABLE_SSL", "true") in environment,
        has_offload=EnvironmentVariable("HW_OFFLOAD", "true") in environment,
    )


def component_pods(cluster: Cluster, name: str) -> list[Pod]:
    """Return the pods of a component. Raises KoError."""
    app = next(workload.app for workload in ALL_COMPONENTS if workload.name == name)
    pods = cluster.current_pods(app)
    if not pods and name == SPEAKER:  # the chart kube-ovn-v2 gives it no label "app"
        selector = f"app.kubernetes.io/name={name}"
        pods = cluster.source.list(PODS, namespace=cluster.namespace, label_selector=selector).items
    return list(map(Pod, pods))


def _get_workload(cluster: Cluster, workload: ComponentWorkload) -> tuple[Resource, KubeObject]:
    """Return the kind and the object of a workload. ovn-central can be a StatefulSet. Raises NotFoundError."""
    namespace = cluster.namespace_of(workload.name)
    try:
        return workload.resource, cluster.source.get(workload.resource, namespace, workload.name)
    except NotFoundError:
        if workload.name != CENTRAL:
            raise
    return STATEFULSETS, cluster.source.get(STATEFULSETS, namespace, workload.name)


def _first_down(pods: list[Pod]) -> tuple[str, str] | None:
    for pod in pods:
        if why := why_not_running(pod.raw):
            return pod.name, tr("{why}, on {node}", why=why, node=pod.node)
    return None
