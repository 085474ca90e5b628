"""The release and the flags of a cluster's kube-ovn-controller, live or saved."""

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.missed_reads import before_fallback
from ko_tui.backend.access.cluster.pods import CONTROLLER
from ko_tui.backend.access.kinds.base import TypedObject
from ko_tui.backend.access.kinds.containers import Container, image_release
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.services import ServiceCIDR, ready_cidrs
from ko_tui.backend.access.kinds.workloads import Deployment, Workload
from ko_tui.backend.access.source import DEPLOYMENTS, ForbiddenError, NotFoundError, NotInSnapshotError
from ko_tui.backend.model.facts.controller_flags import UNKNOWN_FLAGS, ControllerFlags, parse_flags
from ko_tui.errors import ClusterError

FLAGS_AGE = 60.0  # seconds


def controller_flags(cluster: Cluster) -> ControllerFlags:
    """Return the flags in the controller's Deployment; UNKNOWN_FLAGS if it cannot be read or was saved without them."""

    def parse() -> ControllerFlags:
        container = _deployed_container(cluster)
        return UNKNOWN_FLAGS if container is None else parse_flags(container)

    return cluster.cache.get("controller flags", parse, max_age=FLAGS_AGE).value


def service_ranges(cluster: Cluster) -> str:
    """Return the CIDRs of cluster IPs, with commas: those of the ServiceCIDRs, else of the controller's flag, or "".

    The flag is for a cluster, role or snapshot that is older than ServiceCIDRs. Raises ClusterError if a read fails.
    """

    def read() -> str:
        with before_fallback(NotFoundError, ForbiddenError, NotInSnapshotError):
            if cidrs := ready_cidrs(map(ServiceCIDR, cluster.source.list(ServiceCIDR.resource).items)):
                return ",".join(cidrs)
        return controller_flags(cluster).service_cluster_ip_range or ""

    return cluster.cache.get("service ranges", read, max_age=FLAGS_AGE).value


def _deployed_container(cluster: Cluster) -> Container | None:
    """Return the controller's container in its Deployment; None if that cannot be read."""
    with before_fallback(ClusterError):  # each check handles UNKNOWN_FLAGS
        return controller_container(
            Deployment(cluster.source.get(DEPLOYMENTS, cluster.namespace, CONTROLLER))
        )
    return None


def controller_container(workload: Workload) -> Container:
    """Return the container that runs the controller: the one with its name, else the first, else an empty one."""
    containers = workload.pod_spec.containers or [Container()]
    return next((container for container in containers if container.name == CONTROLLER), containers[0])


def controller_image(cluster: Cluster) -> str:
    """Return the image of the controller, if possible one with a release in its tag; "" if it is unknown."""
    pods = cluster.app_pods(CONTROLLER)
    if not pods:
        deployed = cluster.cache.get(
            "controller container", lambda: _deployed_container(cluster), max_age=FLAGS_AGE
        )
        return deployed.value.image if deployed.value else ""
    images = []
    for pod in map(Pod, pods):
        main = [container for container in pod.containers if container.name == CONTROLLER]
        images += [container.image for container in main or pod.containers[:1]]
    return next(filter(image_release, images), images[0] if images else "")


def controller_release(cluster: Cluster) -> tuple[int, int] | None:
    """Return the release in the tag of the controller's image, such as (1, 15); None if the tag has none."""
    return image_release(controller_image(cluster))


def predates(cluster: Cluster, kind: type[TypedObject]) -> bool:
    """Return whether the controller is known to be older than a kind."""
    with before_fallback(ClusterError):  # the kind is then listed
        if kind.first_release and (release := controller_release(cluster)):
            return release < kind.first_release
    return False
