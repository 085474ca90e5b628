"""Finding the Kubernetes object or northbound row behind a line."""

import re
from collections.abc import Callable

lazy from ko_tui.backend.access.cluster.connection import Cluster
lazy from ko_tui.backend.access.cluster.endpoints import Endpoint
lazy from ko_tui.backend.model.flows.owners import flow_objects
lazy from ko_tui.ovn.object_ref import ObjectRef

# An object, or a function that finds it. The function runs in a thread.
type ObjectLookup = ObjectRef | Callable[[Cluster], ObjectRef | None] | None

_OBJECT_KINDS = {"node": "Node", "service": "Service"}  # every other endpoint is a pod, or a NIC of one


def flow_object(session: Cluster, uuid: str) -> ObjectRef | None:
    """Return the northbound row behind a logical flow, with its owners; None if the flow has none."""
    return flow_objects(session, [uuid]).get(uuid)


def object_of_endpoint(endpoint: Endpoint) -> ObjectRef:
    """Return the Kubernetes object of an endpoint."""
    return ObjectRef(_OBJECT_KINDS.get(endpoint.kind, "Pod"), endpoint.name, namespace=endpoint.namespace)


def object_named_in(session: Cluster, text: str) -> ObjectRef | None:
    """Return the first pod, node or Service in a text. A name with a dash also counts without its namespace."""
    endpoints = session.inventory().endpoints
    by_name = {
        endpoint.name: endpoint
        for endpoint in endpoints
        if endpoint.kind in ("pod", "node") and "-" in endpoint.name
    }
    by_name |= {endpoint.key: endpoint for endpoint in endpoints}
    name = next((word for word in re.findall(r"[\w./@-]*\w", text) if word in by_name), None)
    return object_of_endpoint(by_name[name]) if name is not None else None


def object_at(kind: str, path: str) -> ObjectRef:
    """Return the object of a kind that has the name ``[NAMESPACE/]NAME``."""
    namespace, _, name = path.rpartition("/")
    return ObjectRef(kind, name, namespace=namespace)
