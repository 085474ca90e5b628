"""Finding the Kubernetes object or northbound row behind a line."""

from __future__ import annotations

import re
from collections.abc import Callable
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from ko_tui.backend.access.cluster.connection import Cluster
    from ko_tui.backend.access.cluster.endpoints import Endpoint
    from ko_tui.ovn.object_ref import ObjectRef

    # An object, or a function that finds it. The function runs in a thread.
    ObjectLookup = ObjectRef | Callable[[Cluster], ObjectRef | None] | None

_OBJECT_KINDS = {"node": "Node", "service": "Service"}  # every other endpoint is a pod, or a NIC of one


def flow_object(session: Cluster, uuid: str) -> ObjectRef | None:
    """Return the northbound row behind a logical flow, with its owners; None if the flow has none."""
    from ko_tui.backend.model.flows.owners import flow_objects  # the first paint must not wait for it

    return flow_objects(session, [uuid]).get(uuid)


def object_of_endpoint(endpoint: Endpoint) -> ObjectRef:
    """Return the Kubernetes object of an endpoint."""
    from ko_tui.ovn.object_ref import ObjectRef  # the first paint must not wait for msgspec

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
    from ko_tui.ovn.object_ref import ObjectRef  # the first paint must not wait for msgspec

    namespace, _, name = path.rpartition("/")
    return ObjectRef(kind, name, namespace=namespace)
