"""Corrections for the name of a pod, Service, node or namespace that does not exist."""

from collections.abc import Iterable, Iterator, Mapping

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import workload_of
from ko_tui.backend.access.kinds.workloads import Workload
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.access.source import (
    DAEMONSETS,
    DEPLOYMENTS,
    NAMESPACES,
    NODES,
    PODS,
    SERVICES,
    STATEFULSETS,
    NotFoundError,
    UnknownNameError,
)
from ko_tui.backend.model.advice import own_command
from ko_tui.backend.model.names.syntax import KINDS_BY_ALIAS, describing_command, kind_of
from ko_tui.backend.model.unread import read_or
from ko_tui.errors import KoError
from ko_tui.texts.i18n import N_, tr
from ko_tui.util.suggestions import did_you_mean, most_similar

LOOK_UP_IN_POD = N_(
    "Use the IP address, or look up the name in the source pod: ko-tui trace POD NAME --probe"
)
_WORKLOADS = {"deploy": DEPLOYMENTS, "sts": STATEFULSETS, "ds": DAEMONSETS}


def suggest_pod(cluster: Cluster, namespace: str, name: str) -> str:
    """Return advice for a name that no pod or workload has."""
    # In subnet/NAME, the kind was taken for a namespace.
    if kind_of(namespace) not in ("", *KINDS_BY_ALIAS.values()):
        return did_you_mean(own_command(*describing_command(namespace, name)))
    if suggestion := next(filter(None, _alternatives(cluster, namespace, name)), ""):
        return did_you_mean(suggestion)
    if "." in name:
        return tr(LOOK_UP_IN_POD)
    return tr("Use NAMESPACE/POD, deploy/NAME, svc/NAME or node/NAME. To list the pods: ko-tui pods")


def suggest_service(cluster: Cluster, namespace: str, name: str) -> str:
    """Return advice for a name that no Service has."""
    return did_you_mean(_similar_service(cluster, namespace, name)) or tr(
        "To list the Services: kubectl get services -A"
    )


def node_not_found(cluster: Cluster, name: str, prefix: str = "") -> UnknownNameError:
    """Return the error for a name that no node has. The suggested name starts with ``prefix``."""
    nodes = [node.name for node in read_or((), cluster.objects, NODES)]
    similar = next((node for node in nodes if name in node), "") or most_similar(name, nodes)
    advice = did_you_mean(similar and prefix + similar) or tr("To list the nodes: kubectl get nodes")
    return UnknownNameError(tr("Node {name!r} not found.", name=name), advice)


def require_node(cluster: Cluster, name: str) -> None:
    """Raise UnknownNameError if the API server reports that a node does not exist."""
    try:
        cluster.source.get(NODES, "", name)
    except NotFoundError as error:
        raise node_not_found(cluster, name) from error
    except KoError:
        return  # the caller reports its own failure to reach the node


def similar_namespace(cluster: Cluster, name: str) -> str:
    """Return the namespace with the most similar name, which may be ``name`` itself; "" if none is similar."""
    return most_similar(name, [item.name for item in read_or((), cluster.objects, NAMESPACES)])


def _alternatives(cluster: Cluster, namespace: str, name: str) -> Iterator[str]:
    """Yield what a name may have meant, the most likely first. A live cluster's pods are never all listed."""
    if "." in name:
        labels = name.partition(".svc")[0].split(".")
        name = labels[0]
        namespace = similar_namespace(cluster, labels[-1])
        if not namespace:  # a host outside the cluster
            return
        if len(labels) == 2:
            yield f"{namespace}/{name}" if read_or(None, cluster.source.get, PODS, namespace, name) else ""
            yield _similar_service(cluster, namespace, name)
    same_name = f"metadata.name={name}"
    yield from (pod.key for pod in read_or((), cluster.objects, PODS, field_selector=same_name))
    for alias, resource in _WORKLOADS.items():
        workloads = read_or((), cluster.objects, resource, field_selector=same_name)
        yield from (f"{alias}/{item.key}" for item in workloads if Workload(item).spec.replicas != 0)
    yield from (
        f"svc/{item.key}" for item in read_or((), cluster.objects, SERVICES, field_selector=same_name)
    )
    if not read_or(None, cluster.source.get, NAMESPACES, "", namespace):
        namespace = similar_namespace(cluster, namespace) or namespace
    yield _similar_key(name, _pod_keys(read_or((), cluster.objects, PODS, namespace=namespace)))
    yield _similar_key(name, _service_keys(read_or((), cluster.objects, SERVICES, namespace=namespace)))
    if not cluster.live:
        yield _similar_key(name, _pod_keys(read_or((), cluster.objects, PODS)))


def _similar_service(cluster: Cluster, namespace: str, name: str) -> str:
    services = read_or((), cluster.objects, SERVICES, field_selector=f"metadata.name={name}")
    return _similar_key(
        name, _service_keys(services or read_or((), cluster.objects, SERVICES, namespace=namespace))
    )


def _service_keys(services: Iterable[KubeObject]) -> dict[str, str]:
    return {service.name: f"svc/{service.key}" for service in services}


def _pod_keys(pods: Iterable[KubeObject]) -> dict[str, str]:
    """Return the key of each pod by its name, and by its name without the generated suffix."""
    return {
        name: pod.key
        for pod in pods
        for name in (workload_of(pod), pod.name.rpartition("-")[0], pod.name)
        if name
    }


def _similar_key(name: str, keys: Mapping[str, str]) -> str:
    return keys.get(most_similar(name, keys), "")
