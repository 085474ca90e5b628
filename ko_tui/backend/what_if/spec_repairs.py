"""Propose changes to the spec of the object that drops a packet. Each function yields the smallest change first."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from difflib import get_close_matches
from typing import Any

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.kinds import list_optional
from ko_tui.backend.cluster.services import slice_addresses
from ko_tui.backend.cluster.static_routes import NODE_PRIORITY
from ko_tui.backend.diagnosis.cause import Blocker
from ko_tui.backend.diagnosis.network_policies import (
    NAMESPACE_NAME,
    SIDES,
    Peer,
    Spec,
    matches_peer,
    matches_port,
)
from ko_tui.backend.kinds.services import EndpointSlice, Service
from ko_tui.backend.kinds.subnets import Subnet
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.source import PODS, NotInSnapshotError
from ko_tui.backend.what_if.failed_connection import host_cidr
from ko_tui.backend.writers.northbound import ip_field
from ko_tui.backend.writers.policies.workloads import Workloads
from ko_tui.errors import KoError
from ko_tui.ovn.addresses import in_networks
from ko_tui.ovn.packet import DEFAULT_SOURCE_PORT

_Labels = Mapping[str, str]

_EGRESS_PRIORITY = 29300  # below Kube-OVN's policies for subnets and nodes, above those for gateways
_GENERATED_LABELS = frozenset(
    {
        "apps.kubernetes.io/pod-index",
        "batch.kubernetes.io/controller-uid",
        "batch.kubernetes.io/job-name",
        "controller-revision-hash",
        "controller-uid",
        "job-name",
        "pod-template-generation",
        "pod-template-hash",
        "statefulset.kubernetes.io/pod-name",
    }
)
"""Labels that differ between the pods of a workload, or between its rollouts."""
_WORKLOAD_LABELS = frozenset(
    {"app", "app.kubernetes.io/component", "app.kubernetes.io/instance", "app.kubernetes.io/name", "k8s-app"}
)


def _repair_network_policy(cluster: Cluster, policy: KubeObject, cause: Blocker) -> Iterator[Spec]:
    """Add the peer to a rule that has the port, or the port to a rule that has the peer. Then add a new rule."""
    peer = cause.peer
    rules = policy.spec.get(cause.direction) or []
    new_peer = _policy_peer(cluster, peer, policy.namespace)
    new_ports = [{"protocol": peer.protocol, "port": int(peer.port)}] if peer.port.isdecimal() else []
    for index, rule in enumerate(rules):
        if extended := _extend_rule(rule, cause, policy.namespace, new_peer, new_ports):
            yield {cause.direction: [*rules[:index], extended, *rules[index + 1 :]]}
    new_rule = {SIDES[cause.direction]: [new_peer]}
    if new_ports:
        new_rule["ports"] = list(new_ports)
    yield {cause.direction: [*rules, new_rule]}


def _extend_rule(
    rule: Spec, cause: Blocker, namespace: str, new_peer: Spec, new_ports: Sequence[Spec]
) -> Spec | None:
    """Return a rule with the peer or port that it lacks; None if it lacks both."""
    peers_key = SIDES[cause.direction]
    peers = rule.get(peers_key) or []
    if allows_port(rule, cause.peer):
        return {**rule, peers_key: [*peers, new_peer]}
    if new_ports and (not peers or any(matches_peer(entry, cause.peer, namespace) for entry in peers)):
        return {**rule, "ports": [*rule["ports"], *new_ports]}
    return None


def allows_port(rule: Spec, peer: Peer) -> bool:
    """Return whether a rule of a NetworkPolicy covers the protocol and port of a packet."""
    return not rule.get("ports") or any(matches_port(port, peer) for port in rule["ports"])


def _policy_peer(cluster: Cluster, peer: Peer, policy_namespace: str) -> Spec:
    """Return a peer for a NetworkPolicy. It selects the workload of a pod, or the address of anything else."""
    if peer.labels is None:
        return {"ipBlock": {"cidr": host_cidr(peer.address)}}
    pods = [pod.labels for pod in cluster.source.list(PODS, namespace=peer.namespace).items]
    selector = {"podSelector": {"matchLabels": _workload_labels(peer.labels, pods)}}
    if peer.namespace == policy_namespace:
        return selector
    return {"namespaceSelector": {"matchLabels": {NAMESPACE_NAME: peer.namespace}}, **selector}


def _workload_labels(labels: _Labels, pods: Sequence[_Labels]) -> _Labels:
    """Return the labels that name a pod's workload. If these also select other pods, return all its stable labels.

    Any other label alone, such as ``env=prod``, may be unique today and select another workload tomorrow.
    """
    stable = {key: value for key, value in labels.items() if key not in _GENERATED_LABELS}
    naming = {key: value for key, value in stable.items() if key in _WORKLOAD_LABELS}
    is_exact = all(stable.items() <= pod.items() for pod in pods if naming.items() <= pod.items())
    return naming if naming and is_exact else stable


def _repair_admin_policy(cluster: Cluster, policy: KubeObject, cause: Blocker) -> Iterator[Spec]:
    """Add a first rule that passes the packet on to NetworkPolicies, or one that allows it."""
    peer = cause.peer
    if peer.labels is None:
        new_peer: Spec = {"networks": [host_cidr(peer.address)]}
    else:
        new_peer = {"pods": _policy_peer(cluster, peer, "")}
    rule: dict[str, Any] = {SIDES[cause.direction]: [new_peer]}
    if peer.port.isdecimal():
        rule["ports"] = [{"portNumber": {"protocol": peer.protocol, "port": int(peer.port)}}]
    allow = "Accept" if "tier" in policy.spec else "Allow"  # only a ClusterNetworkPolicy has a tier
    for action in ("Pass", allow):
        yield {cause.direction: [{"action": action, **rule}, *(policy.spec.get(cause.direction) or [])]}


def _repair_security_group(_: Cluster, group: KubeObject, cause: Blocker) -> Iterator[Spec]:
    """Add a rule for the peer's address after the existing rules, or before them."""
    peer = cause.peer
    field = f"{cause.direction}Rules"
    rules = group.spec.get(field) or []
    priorities = _priorities(rules) or [0]
    port = int(peer.port) if peer.port.isdecimal() else 0
    ports = {"portRangeMin": port, "portRangeMax": port} if port else {}
    for priority in (max(priorities) + 1, min(priorities) - 1):
        rule = {
            "ipVersion": "ipv6" if ":" in peer.address else "ipv4",
            "protocol": peer.protocol.lower(),
            "priority": priority,
            "remoteType": "address",
            "remoteAddress": peer.address,
            "policy": "allow",
        }
        yield {field: [*rules, rule | ports]}


def _repair_subnet(_: Cluster, item: KubeObject, cause: Blocker) -> Iterator[Spec]:
    """Allow the other address into a private subnet, or add an ACL for the packet."""
    subnet = Subnet(item)
    if subnet.private:
        other = cause.target if in_networks(cause.peer.address, subnet.cidr_block) else cause.peer.address
        yield {"allowSubnets": [*subnet.allowed_subnets, host_cidr(other)]}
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
    pods = [pod.labels for pod in cluster.source.list(PODS, namespace=service.namespace).items]
    if service.selector:
        selectors = list(_corrected_selectors(service.selector, pods))
    else:
        selectors = [] if _may_have_endpoints(cluster, service) else _guessed_selectors(service.name, pods)
    for selector in selectors:
        yield {"selector": selector}
    ports = item.spec.get("ports") or []
    port_names = list(Workloads.of(cluster).named_ports(service.namespace))
    yield from _corrected_target_ports(ports, cause.peer, port_names)
    yield from _added_port(ports, cause.peer)


def _may_have_endpoints(cluster: Cluster, service: Service) -> bool:
    """Return whether a Service may have endpoints that are managed by hand, which a selector would replace."""
    try:
        slices = [item.raw for item in list_optional(cluster, EndpointSlice, service.namespace)]
        return bool(slice_addresses(slices, service.name))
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


def _corrected_target_ports(ports: Sequence[Spec], peer: Peer, port_names: Sequence[str]) -> Iterator[Spec]:
    for index, port in enumerate(ports):
        target = port.get("targetPort")
        if isinstance(target, str) and target not in port_names and matches_port(port, peer):
            for similar in get_close_matches(target, port_names, n=1):
                yield {"ports": [*ports[:index], {**port, "targetPort": similar}, *ports[index + 1 :]]}


def _added_port(ports: Sequence[Spec], peer: Peer) -> Iterator[Spec]:
    if not ports or not peer.port or any(matches_port(port, peer) for port in ports):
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
    "NetworkPolicy": _repair_network_policy,
    "AdminNetworkPolicy": _repair_admin_policy,
    "BaselineAdminNetworkPolicy": _repair_admin_policy,
    "ClusterNetworkPolicy": _repair_admin_policy,
    "SecurityGroup": _repair_security_group,
    "Service": _repair_service,
    "Subnet": _repair_subnet,
    "Vpc": _repair_vpc,
}
"""For each kind, a function that yields the fields of the spec to replace."""
