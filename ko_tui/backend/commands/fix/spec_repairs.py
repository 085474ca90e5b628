"""Propose changes to the spec of the object that drops a packet. Each function yields the smallest change first."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from difflib import get_close_matches

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.kinds.services import EndpointSlice, Service
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.access.objects import KubeObject, Spec
from ko_tui.backend.access.source import PODS, NotInSnapshotError
from ko_tui.backend.model.facts.static_routes import NODE_PRIORITY
from ko_tui.backend.model.names.kinds import list_optional
from ko_tui.backend.network.policies.peers import Peer
from ko_tui.backend.network.policies.workloads import port_numbers
from ko_tui.backend.network.services.backends import (
    backends_in,
    slices_of,
)
from ko_tui.backend.paths.diagnosis.cause import Blocker
from ko_tui.errors import KoError
from ko_tui.ovn.addresses import host_cidr, in_networks, ip_field
from ko_tui.ovn.packet import DEFAULT_SOURCE_PORT

_Labels = Mapping[str, str]

_EGRESS_PRIORITY = 29300  # below Kube-OVN's policies for subnets and nodes, above those for gateways


def _repair_subnet(_: Cluster, item: KubeObject, cause: Blocker) -> Iterator[Spec]:
    """Allow the other address into a private subnet, or add an ACL for the packet."""
    subnet = Subnet(item)
    if subnet.spec.private:
        other = (
            cause.target if in_networks(cause.peer.address, subnet.spec.cidr_block) else cause.peer.address
        )
        yield {"allowSubnets": [*subnet.spec.allow_subnets, host_cidr(other)]}
    if acls := item.spec.get("acls"):
        is_ingress = cause.direction == "ingress"
        acl = {
            "direction": "to-lport" if is_ingress else "from-lport",
            "priority": max(_priorities(acls)) + 1,
            "match": _packet_match(cause, with_source=is_ingress),
            "action": "allow-related",
        }
        yield {"acls": [*acls, acl]}


def _repair_vpc(_: Cluster, vpc: KubeObject, cause: Blocker) -> Iterator[Spec]:
    """Lower the policy route that diverts the packet, add one that allows only the packet, or remove one route."""
    policies = vpc.spec.get("policyRoutes") or []
    blamed = [policy for policy in policies if policy.get("match") == cause.route_match]
    for policy, priority in zip(blamed, _priorities(blamed), strict=True):
        if priority >= NODE_PRIORITY and policy.get("action") == "reroute":
            lowered = {**policy, "priority": _EGRESS_PRIORITY}
            yield {"policyRoutes": [lowered if other is policy else other for other in policies]}
    if cause.peer.address and policies:
        match = _packet_match(cause, with_source=True)
        yield {
            "policyRoutes": [
                *policies,
                {"priority": max(_priorities(policies)) + 1, "match": match, "action": "allow"},
            ]
        }
    for field in ("policyRoutes", "staticRoutes"):
        routes = vpc.spec.get(field) or []
        for index, route in enumerate(routes):
            if route.get("action") != "allow" and (route in blamed or not blamed):
                yield {field: [*routes[:index], *routes[index + 1 :]]}


def _priorities(rules: Sequence[Spec]) -> list[int]:
    return [int(rule.get("priority") or 0) for rule in rules]


def _packet_match(cause: Blocker, *, with_source: bool) -> str:
    """Return a match for the dropped packet. A reply is matched by its source port, since the client's port varies."""
    peer = cause.peer
    ip = ip_field(cause.target)
    protocol = peer.protocol.lower()
    terms = [f"{ip}.src == {peer.address}"] if with_source else []
    terms.append(f"{ip}.dst == {cause.target}")
    is_reply = peer.port == str(DEFAULT_SOURCE_PORT)
    side, port = ("src", peer.source_port) if is_reply else ("dst", peer.port)
    terms.append(f"{protocol}.{side} == {port}" if port.isdecimal() else f"{protocol}{ip[-1]}")
    return " && ".join(terms)


def _repair_service(cluster: Cluster, item: KubeObject, cause: Blocker) -> Iterator[Spec]:
    """Correct a selector or a target port that no pod has, or add the port of the packet."""
    service = Service(item)
    items = cluster.source.list(PODS, namespace=service.namespace).items
    pods = [pod.labels for pod in items]
    if service.selector:
        selectors = list(_corrected_selectors(service.selector, pods))
    else:
        selectors = [] if _may_have_endpoints(cluster, service) else _guessed_selectors(service.name, pods)
    for selector in selectors:
        yield {"selector": selector}
    ports = item.spec.get("ports") or []
    port_names = list(port_numbers(items))
    yield from _corrected_target_ports(ports, cause.peer, port_names)
    yield from _added_port(ports, cause.peer)


def _may_have_endpoints(cluster: Cluster, service: Service) -> bool:
    """Return whether a Service may have endpoints that are managed by hand, which a selector would replace."""
    try:
        slices = [item.raw for item in list_optional(cluster, EndpointSlice, service.namespace)]
        return any(backends_in(slices_of(slices, service.name)))
    except NotInSnapshotError:
        return False
    except KoError:
        return True


def _guessed_selectors(service_name: str, pods: Sequence[_Labels]) -> list[_Labels]:
    """Return up to two selectors for labels whose value is the name of the Service."""
    keys = {key for labels in pods for key, value in labels.items() if value == service_name}
    return [{key: service_name} for key in sorted(keys)[:2]]


def _corrected_selectors(selector: _Labels, pods: Sequence[_Labels]) -> Iterator[_Labels]:
    """For a selector that matches no pod, yield it with one label replaced by a similar one, or removed."""
    if any(selector.items() <= labels.items() for labels in pods):
        return
    for key, value in selector.items():
        rest = dict(selector)
        del rest[key]
        candidates = (labels for labels in pods if rest.items() <= labels.items())
        existing = {"=".join(label): label for labels in candidates for label in labels.items()}
        for similar in get_close_matches(f"{key}={value}", existing, n=1, cutoff=0.7):
            similar_key, similar_value = existing[similar]
            yield rest | {similar_key: similar_value}
        if rest:
            yield rest


def _is_port_of(port: Spec, peer: Peer) -> bool:
    return (port.get("protocol") or "TCP", str(port.get("port"))) == (peer.protocol, peer.port)


def _corrected_target_ports(ports: Sequence[Spec], peer: Peer, port_names: Sequence[str]) -> Iterator[Spec]:
    for index, port in enumerate(ports):
        target = port.get("targetPort")
        if isinstance(target, str) and target not in port_names and _is_port_of(port, peer):
            for similar in get_close_matches(target, port_names, n=1):
                yield {"ports": [*ports[:index], {**port, "targetPort": similar}, *ports[index + 1 :]]}


def _added_port(ports: Sequence[Spec], peer: Peer) -> Iterator[Spec]:
    if not ports or not peer.port or any(_is_port_of(port, peer) for port in ports):
        return
    named = [
        {"name": f"port-{port['port']}", **port} for port in ports
    ]  # with several ports, each needs a name
    new_port = {
        "name": f"port-{peer.port}",
        "protocol": peer.protocol,
        "port": int(peer.port),
        "targetPort": ports[0].get("targetPort", ports[0]["port"]),
    }
    yield {"ports": [*named, new_port]}


SPEC_REPAIRS: dict[str, Callable[[Cluster, KubeObject, Blocker], Iterator[Spec]]] = {
    "Service": _repair_service,
    "Subnet": _repair_subnet,
    "Vpc": _repair_vpc,
}
"""For each kind, a function that yields the fields of the spec to replace."""
