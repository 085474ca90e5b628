"""Describe which rule of a SecurityGroup, Subnet or Vpc stops a packet (kube-ovn pkg/apis/kubeovn/v1)."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from ko_tui.backend.diagnosis.network_policies import SIDES, Peer, Spec
from ko_tui.backend.kinds.subnets import Subnet
from ko_tui.backend.kinds.vpcs import Vpc
from ko_tui.i18n import tr
from ko_tui.ovn.addresses import in_networks
from ko_tui.ovn.explain.priorities import ACL_OFFSET
from ko_tui.ovn.output.trace_model import Stage
from ko_tui.util.regex import regex

# ovn-northd puts a hint before the match of an ACL.
_HINTED = regex(r"reg0\[\d+\] == 1 && \((.*)\)|\(reg0\[\d+\] == 1\) && (.*)")


def explain_security_groups(
    specs: Mapping[str, Spec], peer: Peer, direction: str, *, mention_peer: bool = True
) -> str:
    """Return why the security groups of a port block a packet.

    The text lists the traffic that they allow. If a rule allows this packet, it reports that OVN lacks the rule.
    ``specs`` has the spec of each group, by name. ``mention_peer`` appends the packet's protocol, port and address.
    """
    names = ", ".join(specs)
    groups = [spec.get(f"{direction}Rules") or [] for spec in specs.values()]
    if any(_certainly_allows(rules, peer) for rules in groups):
        return tr(
            "SecurityGroup {names} allows this {direction}, but OVN does not apply the rule to the port "
            "yet. Check the kube-ovn-controller log.",
            names=names,
            direction=direction,
        )
    allowed = [
        describe_group_rule(rule, direction) for rules in groups for rule in rules if _is_allowing(rule)
    ]
    if allowed:
        text = tr(
            "SecurityGroup {names} allows {direction} only for {rules}.",
            names=names,
            direction=direction,
            rules="; ".join(allowed),
        )
    else:
        text = tr(
            "SecurityGroup {names} has no {direction} rule that allows traffic.",
            names=names,
            direction=direction,
        )
    return text + _describe_packet(peer, direction) if mention_peer else text


def _describe_packet(peer: Peer, direction: str) -> str:
    packet = f"{peer.protocol} {peer.port}".strip()
    if direction == "ingress":
        return tr(" This packet is {packet} from {address}.", packet=packet, address=peer.address)
    return tr(" This packet is {packet} to {address}.", packet=packet, address=peer.address)


def _is_allowing(rule: Spec) -> bool:
    return rule.get("policy") == "allow"


def _certainly_allows(rules: Sequence[Spec], peer: Peer) -> bool:
    """Return whether a rule of a group matches, and the group has no deny rule that could override it."""
    return all(map(_is_allowing, rules)) and any(_matches(rule, peer) for rule in rules)


def _matches(rule: Spec, peer: Peer) -> bool:
    remote = str(rule.get("remoteAddress") or "")
    if "/" not in remote or not peer.address or not in_networks(peer.address, remote):
        return False
    if _protocol(rule) not in (peer.protocol, "IP", "IPv6" if ":" in peer.address else "IPv4"):
        return False
    low = rule.get("portRangeMin")
    if not low:
        return True
    return peer.port.isdecimal() and int(low) <= int(peer.port) <= int(rule.get("portRangeMax") or low)


def _protocol(rule: Spec) -> str:
    """Return the protocol of a security group's rule; for all protocols, IP, IPv4 or IPv6."""
    protocol = str(rule.get("protocol")).upper()
    if protocol != "ALL":
        return protocol
    return str(rule.get("ipVersion") or "ip").replace("ip", "IP")


def describe_group_rule(rule: Spec, direction: str) -> str:
    """Return a rule of a security group in a few words: ``TCP 80-90 from 10.16.0.0/16``."""
    low = rule.get("portRangeMin")
    high = rule.get("portRangeMax")
    ports = low if high in (None, low) else f"{low}-{high}"
    traffic = f"{_protocol(rule)} {ports}" if low else _protocol(rule)
    remote = rule.get("remoteAddress") or rule.get("remoteSecurityGroup") or ""
    return f"{traffic} {SIDES[direction]} {remote}".strip()


def explain_private_subnet(subnet: Subnet, peer: Peer, target: str = "", *, mention_peer: bool = True) -> str:
    """Return why a private subnet blocks a packet from ``peer`` to the address ``target``.

    For a packet that leaves the subnet, the text lists the allowed destinations. Otherwise it lists the allowed
    sources, and ``mention_peer`` appends that the peer is not one of them.
    """
    cidr = subnet.cidr_block
    allowed = ", ".join([cidr, *subnet.allowed_subnets])
    if target and in_networks(peer.address, cidr) and not in_networks(target, cidr):
        return tr(
            "Subnet {name} is private: its pods can connect only to {allowed}.",
            name=subnet.name,
            allowed=allowed,
        )
    text = tr("Subnet {name} is private: only {allowed} may connect.", name=subnet.name, allowed=allowed)
    return text + tr(" {address} is not among them.", address=peer.address) if mention_peer else text


def subnet_acl_number(subnet: Subnet, stage: Stage) -> int:
    """Return which entry of a Subnet's ``acls`` a flow is made from, counted from 1; 0 if only OVN has that ACL."""
    for number, acl in enumerate(subnet.acls, 1):
        if stage.priority == acl.priority + ACL_OFFSET and acl.match and acl.match in stage.match:
            return number
    return 0


def explain_subnet_acl(subnet: Subnet, stage: Stage) -> str:
    """Return which ACL refused the packet: an entry of the Subnet's ``acls``, or one that only OVN has."""
    if number := subnet_acl_number(subnet, stage):
        return tr(
            "ACL {number} of Subnet {name} drops it: {match}.",
            number=number,
            name=subnet.name,
            match=subnet.acls[number - 1].match,
        )
    priority = (stage.priority or ACL_OFFSET) - ACL_OFFSET
    return tr(
        "An ACL of subnet {name} with priority {priority} denies it: {match}.",
        name=subnet.name,
        priority=priority,
        match=acl_match(stage.match),
    )


def acl_match(match: str) -> str:
    """Return the match of an ACL, given that of its logical flow."""
    hinted = _HINTED.fullmatch(match)
    return (hinted[1] or hinted[2]) if hinted else match


def explain_policy_route(vpc: Vpc, stage: Stage) -> str:
    """Return which router policy drops the packet: an entry of the Vpc's ``policyRoutes``, or one that only OVN has."""
    for number, route in enumerate(vpc.policy_routes, 1):
        if route.match == stage.match:
            return tr(
                "Policy route {number} of Vpc {name} drops it: {match}.",
                number=number,
                name=vpc.name,
                match=stage.match,
            )
    return tr(
        "A policy of router {name} with priority {priority} drops it: {match}.",
        name=vpc.name,
        match=stage.match,
        priority=stage.priority,
    )
