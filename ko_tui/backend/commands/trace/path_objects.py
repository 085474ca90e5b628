"""Find the Kubernetes objects behind the hops of a connection."""

from collections.abc import Iterable, Iterator

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.registry import KINDS
from ko_tui.backend.access.kinds.services import Service
from ko_tui.backend.model.dependencies import dependencies, direct_dependencies
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.findings import is_of_problem
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.problem import ObjectKey
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.network.policies.decoding import POLICY_KINDS
from ko_tui.backend.paths.connection.model import Connection
from ko_tui.backend.paths.connection.settings import subnet_with_range
from ko_tui.ovn.effects import Basis, Part
from ko_tui.ovn.explain.model import ExplainedStage
from ko_tui.ovn.reason import BY_ACLS

_AT_A_POD = (Part.DEVICE, Part.FIREWALL, Part.ROUTE, Part.SOCKET, Part.OPENFLOW, Part.METER)


def path_objects(model: Model, result: Connection) -> Iterator[ObjectKey]:
    """Yield the objects that the shown path passes. The Subnets of its pods follow from those."""
    ends = list(end_objects(_ends(result)))
    yield from ends
    yield from _steering_objects(model, result)
    yield from _named_objects(reasons_of(result))
    known = [key for key in dependencies(model, ends) if key[0] == "Subnet"]
    for leg in result.path.all_legs:
        yield from (("Node", node) for node in leg.flows.nodes)
        yield from (key for key in dict.fromkeys(map(_datapath_object, leg.flows.stages)) if key not in known)


def end_objects(ends: Iterable[Endpoint]) -> Iterator[ObjectKey]:
    """Yield the pods and the nodes of some endpoints."""
    for end in ends:
        if end.namespace and end.kind != "service":
            yield Pod.kind, end.pod_key
        if end.node:
            yield "Node", end.node


def with_parts(model: Model, keys: Iterable[ObjectKey]) -> list[ObjectKey]:
    """Return objects with those that carry their packets, such as a pod's Subnet and its Vlan.

    That a packet passes a node or a Vpc does not follow from a reference.
    """
    parts = list(dict.fromkeys(keys))
    for key in parts:  # which grows meanwhile
        others = () if key[0] == "Vpc" else direct_dependencies(model, key)
        parts += [other for other in others if other[0] not in ("Node", "Vpc") and other not in parts]
    return parts


def reasons_of(result: Connection) -> list[Finding]:
    """Return the finding of the deciding hop, its causes, and the wrong rows that have changed the packet's way."""
    differences = filter(None, (leg.difference for leg in result.path.all_legs))
    return [result.diagnosis.of_packet, *result.diagnosis.causes, *differences]


def deciding_objects(model: Model, result: Connection) -> set[ObjectKey]:
    """Return the objects that keep a connection from working, or may."""
    hop = result.diagnosis.hop
    if result.works:
        return set()
    named = set(_named_objects(reasons_of(result)))
    if hop.basis is Basis.OBSERVED:
        # The place of the loss is unknown. The changes of a node or a Vpc mostly concern other pods.
        carriers = (
            key for key in with_parts(model, path_objects(model, result)) if key[0] not in ("Node", "Vpc")
        )
        return named.union(carriers, _steering_objects(model, result))
    if is_of_problem(hop.statement) or hop.part is Part.DNS:  # the lookup has a path of its own
        return named
    ends = set(end_objects(_ends(result)))
    if hop.part in _AT_A_POD:
        named |= {key for key in ends if key[1] == hop.place.removeprefix("node/").partition("@")[0]}
    elif is_filtered(result):  # a rule selects by addresses and labels
        named |= _selected_objects(ends, named)
    elif not (named or any(_named_objects(result.settings))):
        last = hop.stage or next(reversed(result.path.all_legs[-1].flows.stages), None)
        named |= set(with_parts(model, [_datapath_object(last)])) if last else ends
    return named | set(_steering_objects(model, result))


def _selected_objects(ends: Iterable[ObjectKey], owners: Iterable[ObjectKey]) -> set[ObjectKey]:
    """Return the pods among some ends, with their namespaces if one of the rule's ``owners`` can select by those."""
    pods = {key for key in ends if key[0] == Pod.kind}
    by_labels = any(kind in POLICY_KINDS and kind != "SecurityGroup" for kind, _ in owners)
    return {*pods, *(("Namespace", name.partition("/")[0]) for _, name in pods if by_labels)}


def stated_objects(model: Model, result: Connection) -> set[ObjectKey]:
    """Return the objects whose rule, route or range the trace names. Only these can be a cause just by existing."""
    return {*_named_objects(reasons_of(result)), *_routing_objects(model, result)}


def is_filtered(result: Connection) -> bool:
    """Return whether an ACL drops the request or the reply."""
    return any(leg.traced.reason in BY_ACLS for leg in result.path.all_legs)


def _steering_objects(model: Model, result: Connection) -> Iterator[ObjectKey]:
    if result.plan.service.kind == "service" and not result.works:
        yield Service.kind, result.plan.service.title
    yield from _routing_objects(model, result)


def _routing_objects(model: Model, result: Connection) -> Iterator[ObjectKey]:
    """Yield the owners of the routes and NAT rules that have sent the packet where it is, and the Subnet there."""
    yield from _named_objects(result.settings)
    subnets = (read_or(None, subnet_with_range, model, leg.traced) for leg in result.path.all_legs)
    yield from ((subnet.kind, subnet.name) for subnet in subnets if subnet)


def _named_objects(findings: Iterable[Finding]) -> Iterator[ObjectKey]:
    return (finding.cause.key for finding in findings if finding.cause and finding.cause.kind in KINDS)


def _ends(result: Connection) -> list[Endpoint]:
    plans = (leg.plan for leg in result.path.all_legs)
    return [end for plan in plans for end in (plan.client, plan.source, plan.destination)]


def _datapath_object(stage: ExplainedStage) -> ObjectKey:
    return "Vpc" if stage.stage.name.startswith("lr_") else "Subnet", stage.datapath
