"""What finds the object behind a line: a flow, a datapath, an endpoint, or a name in a text."""

from __future__ import annotations

import re
from collections.abc import Callable
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from ko_tui.backend.cluster.endpoints import Endpoint
    from ko_tui.backend.session import Session
    from ko_tui.ovn.explain.model import ObjectRef

    # An object, or what finds it in a thread.
    ObjectLookup = ObjectRef | Callable[[Session], ObjectRef | None] | None


def datapath_of(session: Session, match: str, stage: str) -> str:
    """Return the datapath that an OpenFlow matches, else the first that has its ``stage``; "" when there is none."""
    from ko_tui.ovn.output.dump_flows import logical_keys

    key = logical_keys(match).get("metadata")
    kind = "router" if stage.startswith("lr_") else "switch"
    known = [d for d in session.datapaths().value if d.kind == kind]
    return next((d.name for d in known if d.tunnel_key == key), known[0].name if known else "")


def flow_object(session: Session, uuid: str) -> ObjectRef | None:
    """Return the northbound row behind a logical flow, with its owners; None when OVN names none."""
    return session.objects([uuid]).get(uuid)


def datapath_object(session: Session, name: str) -> ObjectRef | None:
    """Return the Subnet or Vpc behind a logical switch or router, else its northbound row; None: no such datapath."""
    from ko_tui.ovn.explain.model import ObjectRef

    datapath = next((each for each in session.datapaths().value if each.name == name), None)
    if datapath is None:
        return None
    kind, _, owner = datapath.kubernetes.partition(" ")
    table = "Logical_Router" if datapath.kind == "router" else "Logical_Switch"
    return ObjectRef(kind, owner) if owner else ObjectRef(table, name, name)


_OBJECT_KINDS = {"node": "Node", "service": "Service"}  # all others are pods, or NICs of pods


def object_of_endpoint(endpoint: Endpoint) -> ObjectRef:
    """Return the Kubernetes object of an endpoint."""
    from ko_tui.ovn.explain.model import ObjectRef

    return ObjectRef(_OBJECT_KINDS.get(endpoint.kind, "Pod"), endpoint.name, namespace=endpoint.namespace)


def object_named_in(session: Session, text: str) -> ObjectRef | None:
    """Return the first pod, node or Service that a text names; a pod also without its namespace."""
    ends = session.inventory().endpoints
    known = {end.name: end for end in ends if end.kind in ("pod", "node") and "-" in end.name}
    known |= {end.key: end for end in ends}
    named = next((known[word] for word in re.findall(r"[\w./@-]*\w", text) if word in known), None)
    return object_of_endpoint(named) if named is not None else None
