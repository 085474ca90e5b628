"""Describe which rule of a Subnet or Vpc stops a packet (kube-ovn pkg/apis/kubeovn/v1)."""

from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.access.kinds.vpcs import Vpc
from ko_tui.backend.network.policies.peers import Peer
from ko_tui.ovn.addresses import in_networks
from ko_tui.ovn.explain.priorities import ACL_OFFSET
from ko_tui.ovn.output.trace_model import Stage
from ko_tui.texts.i18n import tr
from ko_tui.util.regex import regex

# ovn-northd puts a hint before the match of an ACL, and before that its tier, if any ACL has one.
_HINTED = regex(
    r"(?:reg\d\[\d+\.\.\d+\] == \d && )?(?:reg\d\[\d+\] == 1 && \((.*)\)|\(reg\d\[\d+\] == 1\) && (.*))"
)


def explain_private_subnet(subnet: Subnet, peer: Peer, target: str = "", *, mention_peer: bool = True) -> str:
    """Return why a private subnet blocks a packet from ``peer`` to the address ``target``.

    For a packet that leaves the subnet, the text lists the allowed destinations. Otherwise it lists the allowed
    sources, and ``mention_peer`` appends that the peer is not one of them.
    """
    cidr = subnet.spec.cidr_block
    allowed = ", ".join([cidr, *subnet.spec.allow_subnets])
    is_leaving = bool(target) and in_networks(peer.address, cidr) and not in_networks(target, cidr)
    if in_networks(target if is_leaving else peer.address, allowed.replace(" ", "")):
        return tr(
            "Subnet {name} is private. Its spec allows {allowed}, but its ACLs drop this packet.",
            name=subnet.name,
            allowed=allowed,
        )
    if is_leaving:
        return tr(
            "Subnet {name} is private: its pods can connect only to {allowed}.",
            name=subnet.name,
            allowed=allowed,
        )
    text = tr("Subnet {name} is private: only {allowed} may connect.", name=subnet.name, allowed=allowed)
    return text + tr(" {address} is not among them.", address=peer.address) if mention_peer else text


def subnet_acl_number(subnet: Subnet, stage: Stage) -> int:
    """Return which entry of a Subnet's ``acls`` a flow is made from, counted from 1; 0 if only OVN has that ACL."""
    lengths = {
        number: len(acl.match)
        for number, acl in enumerate(subnet.spec.acls, 1)
        if not acl.action.startswith("allow") and is_flow_of(stage, acl.priority, acl.match)
    }
    return max(lengths, key=lambda number: lengths[number], default=0)


def is_flow_of(stage: Stage, priority: int, match: str) -> bool:
    """Return whether a flow has the priority of an ACL, and ends with its match."""
    is_in_flow = bool(match) and stage.match.rstrip(") \n").endswith(match.rstrip(") \n"))
    return stage.priority == priority + ACL_OFFSET and is_in_flow


def explain_subnet_acl(subnet: Subnet, stage: Stage) -> str:
    """Return which ACL refused the packet: an entry of the Subnet's ``acls``, or one that only OVN has."""
    if number := subnet_acl_number(subnet, stage):
        return tr(
            "ACL {number} of Subnet {name} drops it: {match}.",
            number=number,
            name=subnet.name,
            match=subnet.spec.acls[number - 1].match,
        )
    priority = (stage.priority or ACL_OFFSET) - ACL_OFFSET
    return tr(
        "An ACL of subnet {name} with priority {priority} drops it: {match}.",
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
    for number, route in enumerate(vpc.spec.policy_routes, 1):
        if (route.priority, route.match) == (stage.priority, stage.match):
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
