"""The graph of what depends on what. Its edges are the ``references``, ``creates`` and ``pod_labels`` of the kinds.

Every object also depends on the components of Kube-OVN as a whole. The daemons of one node count as a part of that
node. An object that cannot be read has no edges.
"""

from collections.abc import Iterable, Iterator

from ko_tui.backend.access.cluster.components import OVS
from ko_tui.backend.access.cluster.pods import CENTRAL, CNI, CONTROLLER
from ko_tui.backend.access.kinds.base import TypedObject
from ko_tui.backend.access.kinds.ips import IP
from ko_tui.backend.access.kinds.ovn_nat import OvnNatRule
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.registry import KINDS
from ko_tui.backend.model.ages import last_edit
from ko_tui.backend.model.facts.clock import cluster_now
from ko_tui.backend.model.links import links_of, referrers
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.problem import COMPONENT, ObjectKey
from ko_tui.backend.model.unread import read_or

SHARED_COMPONENTS = tuple((COMPONENT, name) for name in (CONTROLLER, CENTRAL, CNI, OVS))
RECENT_SECONDS = 3600
MAX_PODS = 5  # that stand for all pods of a Service or gateway


def object_of(model: Model, key: ObjectKey) -> TypedObject | None:
    """Return the object with a key; None if there is none, or if it cannot be read."""
    return read_or(None, model.object, KINDS[key[0]], key[1]) if key[0] in KINDS else None


def recent_edit(model: Model, key: ObjectKey) -> tuple[float, str] | None:
    """Return the age in seconds and the kind of an object's last change, if that is recent. Pods come and go."""
    item = object_of(model, key) if key[0] != Pod.kind else None
    time, text = last_edit(item) if item else (0.0, "")
    age = cluster_now(model.cluster) - time
    return (max(age, 0), text) if age < RECENT_SECONDS else None


def dependencies(model: Model, keys: Iterable[ObjectKey]) -> list[ObjectKey]:
    """Return some objects and all that they depend on, the nearest first.

    A node counts only as a direct dependency: a pod does not stop with one gateway node of its Subnet. If the Subnet
    does, it has a problem of its own. The same holds for a peered Vpc, and for the Vpc of an external Subnet.
    """
    own = dict.fromkeys(keys)
    ordered = list(own)
    external: set[ObjectKey] = set()
    for key in ordered:  # which grows meanwhile
        skipped = ("Node", "Vpc") if key[0] == "Vpc" or key in external else ("Node",)
        new = [
            other
            for other in direct_dependencies(model, key)
            if other not in ordered and (key in own or other[0] not in skipped)
        ]
        external |= _external_networks(model, key).intersection(new)
        ordered += new
    return ordered


def _external_networks(model: Model, key: ObjectKey) -> set[ObjectKey]:
    links = links_of(item) if (item := object_of(model, key)) else ()
    return {(link.kind, link.name) for link in links if link.reference.is_external}


def direct_dependencies(model: Model, key: ObjectKey, max_pods: int | None = MAX_PODS) -> list[ObjectKey]:
    """Return what an object refers to or creates, and its pods with their nodes. These need not exist."""
    item = object_of(model, key)
    keys = [(link.kind, link.name) for link in links_of(item)] + list(item.creates()) if item else []
    if isinstance(item, Pod) and not (item.host_network or item.ovn_annotation("logical_switch")):
        keys.append(("Namespace", item.namespace))  # its Subnet is still to be chosen
    for pod in read_or([], _pods_of, model, key, item)[:max_pods]:
        keys += ((Pod.kind, pod.key), ("Node", pod.node))
    return [other for other in dict.fromkeys(keys) if other[1]]


def _pods_of(model: Model, key: ObjectKey, item: TypedObject | None) -> list[Pod]:
    """Return the pods of an object, those that are not ready first. Of a component, return only those."""
    if key in SHARED_COMPONENTS:
        return [pod for pod in map(Pod, model.cluster.current_pods(key[1])) if not pod.is_ready]
    if isinstance(item, OvnNatRule) and item.spec.ip_name:
        address = object_of(model, (IP.kind, item.spec.ip_name))
        pod = model.object(Pod, address.pod) if isinstance(address, IP) and address.pod else None
        return [pod] if pod else []
    if item is None or not item.pod_labels:
        return []
    pods = (pod for pod in model.objects(Pod, item.namespace or model.namespace) if item.selects(pod))
    return sorted(pods, key=lambda pod: (pod.has_ended, pod.is_ready, pod.name))


def created_by(model: Model, item: TypedObject) -> Iterator[TypedObject]:
    """Yield the existing objects that the controller has made of one, and what it has made of those."""
    for created in filter(None, (object_of(model, key) for key in item.creates())):
        yield created
        yield from created_by(model, created)


def dependents(model: Model, item: TypedObject) -> Iterator[TypedObject]:
    """Yield the objects that depend directly on one. Raises KoError."""
    for kind in KINDS.values():
        if isinstance(item, Pod) and kind.kind == "Service":
            yield from (service for service in model.objects(kind, item.namespace) if service.selects(item))
        elif item.kind == "Node" and kind is Pod:  # without a list of all pods
            selector = f"spec.nodeName={item.name}"
            yield from map(Pod, model.cluster.source.list(Pod.resource, field_selector=selector).items)
        elif any(reference.target == item.kind for reference in kind.references):
            keys = sorted(referrers(model, kind, item.kind, item.key))
            yield from filter(None, (model.object(kind, key) for key in keys))
