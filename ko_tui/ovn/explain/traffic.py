"""Describe the traffic that the match of an ACL selects, in words."""

from collections.abc import Callable, Sequence

from ko_tui.ovn.language.match import Expression, Or, terms
from ko_tui.ovn.language.match_parser import parse_or_none
from ko_tui.ovn.versions import KNOWN
from ko_tui.texts.i18n import N_, join, tr
from ko_tui.util.regex import regex

_OWN_PODS = regex(r"(?:in|out)port == @\S+|ip[46]?|ip[46]\.(?:src|dst) == (?:0\.0\.0\.0/0|::/0)")
_ADDRESSES = regex(r"ip[46]\.(src|dst) ([=!]=) (\{[^}]*\}|[\da-f.:/]+|\$\S+)")
_PORT = regex(r"(tcp|udp|sctp)\.dst == ({[^}]*}|\d+)")
_PORT_RANGE = regex(r"(\d+) <= (tcp|udp|sctp)\.dst <= (\d+)")
_PROTOCOLS = {
    "tcp": "TCP",
    "udp": "UDP",
    "sctp": "SCTP",
    "icmp": "ICMP",
    "icmp4": "ICMP",
    "icmp6": "ICMPv6",
    "arp": "ARP",
}
_PEERS = {
    ("src", "=="): N_("from {address}"),
    ("dst", "=="): N_("to {address}"),
    ("src", "!="): N_("not from {address}"),
    ("dst", "!="): N_("not to {address}"),
}

SetNamer = Callable[[str], str]
"""Returns what to call an address set; "" to leave it out."""


def describe_traffic(match: str, name_set: SetNamer) -> str:
    """Return what a match selects besides the pods of its policy: ``TCP 80 from 10.0.0.0/8``; "" for everything."""
    tree = parse_or_none(match, KNOWN[-1])
    if tree is None:
        return join(" ", (tr("traffic"), tr("where {match}", match=match)))
    alternatives = _alternatives(tree)
    if pair := _both_directions(alternatives):
        if pair[0] == pair[1]:
            return tr("traffic within {network}", network=pair[0])
        return tr("traffic between {first} and {second}", first=pair[0], second=pair[1])
    phrases = [_describe_terms(alternative, name_set) for alternative in alternatives]
    return join(tr(" or "), phrases) if all(phrases) else ""


def _alternatives(match: Expression) -> Sequence[Expression]:
    return match.terms if isinstance(match, Or) else (match,)


def _both_directions(alternatives: Sequence[Expression]) -> tuple[str, str] | None:
    """Return two networks if the alternatives are exactly the traffic between them, in both directions."""
    pairs = []
    for required in map(terms, alternatives):
        peers = {
            peer[1]: peer[3]
            for term in required
            if (peer := _ADDRESSES.fullmatch(str(term))) and peer[2] == "=="
        }
        if len(required) != 2 or len(peers) != 2 or any(peer.startswith("$") for peer in peers.values()):
            return None
        pairs.append((peers["src"], peers["dst"]))
    return pairs[0] if {*pairs} == {pairs[0], pairs[0][::-1]} else None


def _describe_terms(match: Expression, name_set: SetNamer) -> str:
    services = []
    peers = []
    others = []
    for term in terms(match):
        if _OWN_PODS.fullmatch(str(term)):
            continue
        if service := _describe_services(term):
            services.append(service)
        elif peer := _ADDRESSES.fullmatch(str(term)):
            peers.append(_describe_peer(peer[1], peer[2], peer[3], name_set))
        else:
            others.append(f"({term})" if isinstance(term, Or) else str(term))
    if others:
        peers.append(tr("where {match}", match=" && ".join(others)))
    ports = [service for service in services if " " in service]  # "tcp && tcp.dst == 80" is TCP 80
    conditions = list(filter(None, peers))
    return join(" ", [*(ports or services or [tr("traffic")]), *conditions]) if services or conditions else ""


def _describe_peer(side: str, relation: str, addresses: str, name_set: SetNamer) -> str:
    name = name_set(addresses[1:]) if addresses.startswith("$") else addresses.strip("{}")
    return tr(_PEERS[side, relation], address=name) if name else ""


def _describe_services(term: Expression) -> str:
    """Return the protocols and ports of a term; "" if it also selects by something else."""
    services = [_describe_service(str(alternative)) for alternative in _alternatives(term)]
    return join(tr(" or "), services) if all(services) else ""


def _describe_service(term: str) -> str:
    if port := _PORT.fullmatch(term):
        return f"{port[1].upper()} {port[2].strip('{}')}"
    if port_range := _PORT_RANGE.fullmatch(term):
        low, protocol, high = port_range.groups()
        return f"{protocol.upper()} {low}" if low == high else f"{protocol.upper()} {low}-{high}"
    return _PROTOCOLS.get(term, "")
