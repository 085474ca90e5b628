"""The address sets and ACLs that kube-ovn-controller v1.16 writes for the policies of a large cluster."""

from collections.abc import Iterator
from dataclasses import dataclass, field
from itertools import product
from typing import NamedTuple

from tests.support.lab.big.rules import AdminPolicy, NetworkPolicy, Rule
from tests.support.lab.big.shape import ip_version
from tests.support.lab.topology import dotted

# The direction of the ACLs, the field with the pod's port, and the peer's side.
_SIDES = {"ingress": ("to-lport", "outport", "src"), "egress": ("from-lport", "inport", "dst")}
_ANY = {4: "0.0.0.0/0", 6: "::/0"}
_ACTIONS = {"Allow": "allow-related", "Deny": "drop"}


class Acl(NamedTuple):
    direction: str
    priority: int
    match: str
    action: str = "allow-related"
    name: str = ""
    tier: int = 2
    after_lb: bool = False


@dataclass
class PolicyRows:
    """``id_key`` and ``id_value`` are the external ID of the port group."""

    group: str
    id_key: str
    id_value: str
    acls: list[Acl] = field(default_factory=list)
    address_sets: dict[str, list[str]] = field(default_factory=dict)


def network_policy_rows(policy: NetworkPolicy) -> PolicyRows:
    name = f"{policy.name}.{policy.namespace}"
    rows = PolicyRows(dotted(name), "np", f"{policy.namespace}/{policy.name}")
    direction, port_field, side = _SIDES[policy.direction]
    subject, after_lb = f"{port_field} == @{rows.group} && ip", policy.direction == "egress"
    rows.acls.append(Acl(direction, 2000, subject, "drop", rows.id_value, after_lb=after_lb))
    versions = list(map(ip_version, policy.subject.pods[0].ips))
    for version, (index, rule) in product(versions, enumerate(policy.rules)):
        allowed, excepted = (
            f"{rows.group}.{policy.direction}.{kind}.IPv{version}.{index}" for kind in ("allow", "except")
        )
        rows.address_sets |= {allowed: _addresses(rule, version), excepted: []}
        peer, title = f"ip{version}.{side}", f"np/{name}/{policy.direction}/IPv{version}/{index}"
        peers = (
            {title: f"{peer} == ${allowed} && {peer} != ${excepted}"} if rows.address_sets[allowed] else {}
        )
        for block in rule.blocks:
            if ip_version(block.cidr) == version:
                peers[f"{title}/ipBlock"] = f"({peer} == {block.cidr} && {peer} != {{{block.excepted}}})"
        rows.acls += (
            Acl(direction, 2001, f"{subject} && {match}{port}", name=acl_name, after_lb=after_lb)
            for acl_name, match in peers.items()
            for port in _port_matches(rule)
        )
    if 6 in versions:
        rows.acls.append(Acl("from-lport", 2001, "icmp6", "allow-stateless", after_lb=True))
        rows.acls.append(Acl("to-lport", 2001, "icmp6", "allow-stateless"))
    return rows


def admin_policy_rows(policy: AdminPolicy) -> PolicyRows:
    rows = PolicyRows(dotted(policy.name), "anp", policy.name)
    direction, port_field, side = _SIDES[policy.direction]
    for version, (index, rule) in product((4, 6), enumerate(policy.rules)):
        peers = f"{rows.group}.{policy.direction}.{index}.rule{index}.IPv{version}"
        rows.address_sets[peers] = _addresses(rule, version)
        match = f"{port_field} == @{rows.group} && ip && ip{version}.{side} == ${peers}"
        name = f"anp/{policy.name}/{policy.direction}/IPv{version}/{index}"
        priority = 30000 - 100 * policy.priority - index
        rows.acls += (
            Acl(direction, priority, match + port, _ACTIONS[rule.action], name, tier=1, after_lb=True)
            for port in _port_matches(rule)
        )
    return rows


def _addresses(rule: Rule, version: int) -> list[str]:
    if not rule.groups and not rule.blocks:
        return [_ANY[version]]
    addresses = dict.fromkeys(ip for group in rule.groups for pod in group.pods for ip in pod.ips)
    return [ip for ip in addresses if ip_version(ip) == version]


def _port_matches(rule: Rule) -> Iterator[str]:
    """Yield the end of the match of each ACL of a rule."""
    if not rule.ports:
        yield ""
    for port in rule.ports:
        name = f"{port.protocol.lower()}.dst"
        yield f" && {port.first} <= {name} <= {port.last}" if port.last else f" && {name} == {port.first}"
