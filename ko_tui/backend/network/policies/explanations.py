"""Explain which rule of a policy or security group blocks a connection, or comes closest to allowing it."""

from collections.abc import Iterator, Sequence
from operator import itemgetter

from ko_tui.backend.network.policies.peers import (
    ListNodes,
    Network,
    Peer,
    describe_difference,
    describe_peer,
)
from ko_tui.backend.network.policies.policy import SIDES, Action, Policy, Rule
from ko_tui.ovn.addresses import in_networks
from ko_tui.texts.catalog import text_for
from ko_tui.texts.i18n import N_, join, tr

_MISMATCHES = {
    ("ingress", "port"): N_("Ingress rule {number} allows {end} to connect only on {ports}."),
    ("egress", "port"): N_("Egress rule {number} allows connections to {end} only on {ports}."),
    ("ingress", "peer"): N_("Ingress rule {number} allows {ports} only from {peers}; {end} {has}."),
    ("egress", "peer"): N_("Egress rule {number} allows {ports} only to {peers}; {end} {has}."),
    ("ingress", "both"): N_(
        "Ingress rule {number} allows only {ports}, and only from {peers}. Neither the port nor "
        "the sender matches."
    ),
    ("egress", "both"): N_(
        "Egress rule {number} allows only {ports}, and only to {peers}. Neither the port nor the "
        "receiver matches."
    ),
    ("ingress", "unnamed peer"): N_("Ingress rule {number} allows {ports} only from {peers}."),
    ("egress", "unnamed peer"): N_("Egress rule {number} allows {ports} only to {peers}."),
}
_DENIES = {
    "ingress": N_("Ingress rule {number} denies {ports} from {peers}."),
    "egress": N_("Egress rule {number} denies {ports} to {peers}."),
}
_ANY_END = {"ingress": N_("this source"), "egress": N_("this destination")}
_NO_RULES = {
    "ingress": N_("It has no ingress rules, so no traffic can reach its pods."),
    "egress": N_("It has no egress rules, so its pods cannot send any traffic."),
}


def failed_rule(policy: Policy, peer: Peer, direction: str, *, mention_peer: bool = True) -> str:
    """Return what fails in the rule of a NetworkPolicy that comes closest to allowing a connection.

    A rule whose peers match is closer than one whose ports do. Without ``mention_peer``, the text omits the peer.
    """
    if not policy.rules(direction):
        return tr(_NO_RULES[direction])
    end = peer.name if mention_peer else tr(_ANY_END[direction])
    misses = []
    for rule in policy.rules(direction):
        peer_matches = rule.selects_peer(peer)
        port_matches = rule.covers_port(peer)
        if not peer_matches:
            text = _describe_other_peer(rule, peer, direction, port_matches, mention_peer=mention_peer)
            misses.append((1 if port_matches else 2, text))
        elif port_matches is False:
            misses.append((0, rule.describe(_MISMATCHES[direction, "port"], end=end)))
        elif port_matches is None:
            ports = rule.describe(_MISMATCHES[direction, "port"], end=end)
            return join(" ", (ports, tr("Each pod sets the number of a named port.")))
        else:
            return _describe_not_applied(rule, direction)
    return min(misses, key=itemgetter(0))[1]


def _describe_other_peer(
    rule: Rule, peer: Peer, direction: str, port_matches: bool | None, *, mention_peer: bool
) -> str:
    if not mention_peer:
        return rule.describe(_MISMATCHES[direction, "unnamed peer"])
    if port_matches is False:
        return rule.describe(_MISMATCHES[direction, "both"])
    differences = text_for("join.list").join(dict.fromkeys(_peer_differences(rule, peer)))
    return rule.describe(_MISMATCHES[direction, "peer"], end=peer.name, has=differences)


def _describe_not_applied(rule: Rule, direction: str) -> str:
    name = tr("Ingress") if direction == "ingress" else tr("Egress")
    return tr(
        "{direction} rule {number} allows it, but the logical flows drop it. See ko-tui status.",
        direction=name,
        number=rule.number,
    )


def overriding_exceptions(policy: Policy, peer: Peer, direction: str) -> Iterator[tuple[int, str]]:
    """Yield the number of each rule that allows a connection, with each ``except`` in it that contains the peer."""
    for rule in policy.rules(direction):
        if rule.selects_peer(peer) and rule.covers_port(peer) is not False:
            cidrs = [cidr for network in rule.networks for cidr in network.excepted]
            yield from ((rule.number, cidr) for cidr in cidrs if in_networks(peer.address, cidr))


def describe_overriding_exception(number: int, cidr: str, direction: str) -> str:
    """Return that an ``except`` blocks a peer which another entry of its rule allows."""
    return tr(
        "{direction} rule {number} allows this peer, but Kube-OVN applies the except {cidr} of an ipBlock to all "
        "peers of the rule. Move that ipBlock to a rule of its own.",
        direction=tr("Ingress") if direction == "ingress" else tr("Egress"),
        number=number,
        cidr=cidr,
    )


def denying_rule(policy: Policy, peer: Peer, direction: str, list_nodes: ListNodes) -> str:
    """Return the rule of a cluster-wide policy that denies a connection; "" if its first matching rule does not."""
    for rule in policy.rules(direction):
        if rule.selects_peer(peer, list_nodes) and rule.covers_port(peer):
            return rule.describe(_DENIES[direction]) if rule.action is Action.DENY else ""
    return ""


def _peer_differences(rule: Rule, peer: Peer) -> list[str]:
    """Return what the peer has in place of what each entry of a rule requires. Labels come before addresses."""
    if peer.labels is None:
        return [tr("is not a pod")]
    entries = [entry for entry in rule.peers if not isinstance(entry, Network)] or rule.peers
    return [describe_difference(entry, peer) for entry in entries]


def explain_security_groups(
    groups: Sequence[Policy], peer: Peer, direction: str, *, mention_peer: bool = True
) -> str:
    """Return why the security groups of a port block a packet.

    The text lists the traffic that they allow. If a rule allows this packet, it reports that the flows differ.
    ``mention_peer`` appends the packet's protocol, port and address.
    """
    names = ", ".join(group.item.name for group in groups)
    if any(_certainly_allows(group.rules(direction), peer) for group in groups):
        return tr(
            "SecurityGroup {names} allows this {direction}, but the logical flows drop it. See ko-tui status.",
            names=names,
            direction=direction,
        )
    allowed = [
        describe_group_rule(rule)
        for group in groups
        for rule in group.rules(direction)
        if rule.action is Action.ALLOW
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


def _certainly_allows(rules: Sequence[Rule], peer: Peer) -> bool:
    """Return whether a rule of a group matches, and the group has no other rule that could override it."""
    if any(rule.action is not Action.ALLOW for rule in rules):
        return False
    return any(
        rule.selects_peer(peer) and rule.covers_port(peer) and not rule.local_address for rule in rules
    )


def describe_group_rule(rule: Rule) -> str:
    """Return a rule of a security group in a few words: ``TCP 80-90 from 10.16.0.0/16``."""
    traffic = rule.ports[0] if rule.ports else f"IPv{rule.ip_version}"
    return f"{traffic} {SIDES[rule.direction]} {describe_peer(rule.peers[0])}".strip()
