"""Match and describe the rules of NetworkPolicies, and of cluster-wide policies such as AdminNetworkPolicy.

Source: the Kubernetes API reference. The rules of a cluster-wide policy are converted to those of a NetworkPolicy.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from operator import itemgetter
from typing import Any

from msgspec import Struct, field

from ko_tui.backend.cluster.label_selectors import format_selector, selector_matches
from ko_tui.catalog import text_for
from ko_tui.i18n import N_, tr
from ko_tui.ovn.addresses import in_networks

Spec = Mapping[str, Any]  # the spec of an API object, or a part of it
SIDES = {"ingress": "from", "egress": "to"}  # the key of a rule's peers, by direction
NAMESPACE_NAME = "kubernetes.io/metadata.name"  # every namespace has its name in this label

_MISMATCHES = {
    ("ingress", "port"): N_("Ingress rule {number} allows {end} to connect only on {ports}."),
    ("egress", "port"): N_("Egress rule {number} allows connections to {end} only on {ports}."),
    ("ingress", "peer"): N_("Ingress rule {number} allows {ports} only from {peers}; {end} {has}."),
    ("egress", "peer"): N_("Egress rule {number} allows {ports} only to {peers}; {end} {has}."),
    ("ingress", "both"): N_(
        "Ingress rule {number} allows only {ports}, and only from {peers}. Both the port and the "
        "sender differ."
    ),
    ("egress", "both"): N_(
        "Egress rule {number} allows only {ports}, and only to {peers}. Both the port and the "
        "receiver differ."
    ),
    ("ingress", "unnamed peer"): N_("Ingress rule {number} allows {ports} only from {peers}."),
    ("egress", "unnamed peer"): N_("Egress rule {number} allows {ports} only to {peers}."),
}
_ALLOWS = {
    "ingress": N_("Ingress rule {number} allows {ports} from {peers}."),
    "egress": N_("Egress rule {number} allows {ports} to {peers}."),
}
_DENIES = {
    "ingress": N_("Ingress rule {number} denies {ports} from {peers}."),
    "egress": N_("Egress rule {number} denies {ports} to {peers}."),
}
_NO_RULES = {
    "ingress": N_("It has no ingress rules, so no traffic can reach its pods."),
    "egress": N_("It has no egress rules, so its pods cannot send any traffic."),
}


class Peer(Struct, frozen=True):
    """The other end of a connection, as a policy sees it. ``port`` is the connection's destination port."""

    name: str = ""
    address: str = ""
    namespace: str = ""
    labels: Mapping[str, str] | None = None  # None if the peer is not a pod
    namespace_labels: Mapping[str, str] = field(default_factory=dict)
    protocol: str = ""
    port: str = ""
    source_port: str = ""


class PolicyRule(Struct, frozen=True):
    """A rule in the form of a NetworkPolicy. ``number`` counts from 1. No peers or no ports means all."""

    number: int
    peers: Sequence[Spec]
    ports: Sequence[Spec]
    namespace: str

    @classmethod
    def of(cls, number: int, rule: Spec, direction: str, namespace: str) -> PolicyRule:
        """Return a rule of a NetworkPolicy, or of a cluster-wide policy, which has an ``action``."""
        peers = rule.get(SIDES[direction]) or []
        ports = [*(rule.get("ports") or ()), *(rule.get("protocols") or ())]
        if "action" in rule:
            peers = [converted for peer in peers for converted in as_policy_peers(peer)]
            ports = [_as_policy_port(port) for port in ports]
        return cls(number, peers, ports, namespace)

    def selects_peer(self, peer: Peer) -> bool:
        """Return whether one of its peers matches."""
        return any(matches_peer(entry, peer, self.namespace) for entry in self.peers)

    def covers_port(self, peer: Peer) -> bool | None:
        """Return whether it covers the connection's port; None if that depends on a named port."""
        matches = {matches_port(entry, peer) for entry in self.ports}
        if not matches or True in matches:
            return True
        return None if None in matches else False

    def describe(self, template: str, **values: object) -> str:
        """Return a text with ``{number}``, ``{ports}`` and ``{peers}`` filled in."""
        peers = tr(" or {text}", text="").join(describe_peer(entry, self.namespace) for entry in self.peers)
        ports = " / ".join(map(_describe_port, self.ports))
        return tr(
            template,
            number=self.number,
            ports=ports or tr("traffic"),
            peers=peers or tr("anywhere"),
            **values,
        )


def failed_rule(
    rules: Sequence[Spec], peer: Peer, namespace: str, direction: str, *, mention_peer: bool = True
) -> str:
    """Return what fails in the rule of a NetworkPolicy that comes closest to allowing a connection.

    A rule whose peers match is closer than one whose ports do. Returns "" if a named port decides, since each pod may
    give it another number. Without ``mention_peer``, the text is the same for all peers that do not match.
    """
    if not rules:
        return tr(_NO_RULES[direction])
    misses = []
    for rule in _read_rules(rules, direction, namespace):
        peer_matches = not rule.peers or rule.selects_peer(peer)
        port_matches = rule.covers_port(peer)
        if not peer_matches:
            text = _describe_other_peer(rule, peer, direction, port_matches, mention_peer=mention_peer)
            misses.append((1 if port_matches else 2, text))
        elif port_matches is False:
            misses.append((0, rule.describe(_MISMATCHES[direction, "port"], end=peer.name)))
        else:
            return _describe_not_applied(rule, direction) if port_matches else ""
    return min(misses, key=itemgetter(0))[1]


def _describe_other_peer(
    rule: PolicyRule, peer: Peer, direction: str, port_matches: bool | None, *, mention_peer: bool
) -> str:
    if not mention_peer:
        return rule.describe(_MISMATCHES[direction, "unnamed peer"])
    if port_matches is False:
        return rule.describe(_MISMATCHES[direction, "both"])
    differences = text_for("join.list").join(dict.fromkeys(_peer_differences(rule, peer)))
    return rule.describe(_MISMATCHES[direction, "peer"], end=peer.name, has=differences)


def _describe_not_applied(rule: PolicyRule, direction: str) -> str:
    name = tr("Ingress") if direction == "ingress" else tr("Egress")
    return tr(
        "{direction} rule {number} allows it, but OVN does not have that rule yet. Check the kube-ovn-controller log.",
        direction=name,
        number=rule.number,
    )


def overriding_exceptions(
    rules: Sequence[Spec], peer: Peer, namespace: str, direction: str
) -> Iterator[tuple[int, str]]:
    """Yield the number of each rule that allows a connection, with each ``except`` in it that contains the peer."""
    for rule in _read_rules(rules, direction, namespace):
        if rule.selects_peer(peer) and rule.covers_port(peer) is not False:
            blocks = (entry.get("ipBlock") or {} for entry in rule.peers)
            cidrs = (str(cidr) for block in blocks for cidr in block.get("except") or ())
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


def describe_rules(rules: Sequence[Spec], namespace: str, direction: str) -> list[str]:
    """Return a sentence for each rule of a NetworkPolicy: which ports it allows, and for which peers."""
    if not rules:
        return [tr(_NO_RULES[direction])]
    return [rule.describe(_ALLOWS[direction]) for rule in _read_rules(rules, direction, namespace)]


def denying_rule(spec: Spec, peer: Peer, direction: str) -> str:
    """Return the rule of a cluster-wide policy that denies a connection; "" if its first matching rule does not."""
    for number, entry in enumerate(spec.get(direction) or [], 1):
        rule = PolicyRule.of(number, entry, direction, "")
        if rule.selects_peer(peer) and rule.covers_port(peer):
            return rule.describe(_DENIES[direction]) if entry.get("action") == "Deny" else ""
    return ""


def _read_rules(rules: Sequence[Spec], direction: str, namespace: str) -> Iterator[PolicyRule]:
    return (PolicyRule.of(number, rule, direction, namespace) for number, rule in enumerate(rules, 1))


def matches_peer(entry: Spec, peer: Peer, namespace: str) -> bool:
    """Return whether an entry of ``from`` or ``to`` matches a peer. ``namespace`` is that of the policy."""
    block = entry.get("ipBlock")
    if block is not None:
        is_excepted = any(in_networks(peer.address, str(cidr)) for cidr in block.get("except") or [])
        return in_networks(peer.address, str(block.get("cidr"))) and not is_excepted
    if peer.labels is None or not _matches_namespace(entry, peer, namespace):
        return False
    return selector_matches(entry.get("podSelector") or {}, peer.labels)


def _matches_namespace(entry: Spec, peer: Peer, namespace: str) -> bool:
    selector = entry.get("namespaceSelector")
    return (
        peer.namespace == namespace if selector is None else selector_matches(selector, peer.namespace_labels)
    )


def matches_port(entry: Spec, peer: Peer) -> bool | None:
    """Return whether an entry of ``ports`` matches; None for a named port, which each pod may map differently."""
    if str(entry.get("protocol") or "TCP") != peer.protocol:
        return False
    port = entry.get("port")
    if port is None:
        return True
    if not str(port).isdecimal() or not peer.port.isdecimal():
        return None
    return int(port) <= int(peer.port) <= int(entry.get("endPort") or port)


def _describe_port(entry: Spec) -> str:
    protocol = entry.get("protocol") or "TCP"
    port = entry.get("port")
    if last := entry.get("endPort"):
        return f"{protocol} {port}-{last}"
    return str(protocol) if port is None else f"{protocol} {port}"


def describe_peer(entry: Spec, namespace: str) -> str:
    """Return which addresses or pods an entry of ``from`` or ``to`` selects."""
    block = entry.get("ipBlock")
    if block is None:
        return describe_pods(entry.get("podSelector"), _describe_namespaces(entry, namespace))
    cidr = str(block["cidr"])
    excepted = ", ".join(map(str, block.get("except") or []))
    return tr("{cidr} except {excepted}", cidr=cidr, excepted=excepted) if excepted else cidr


def describe_pods(selector: Spec | None, where: str = "") -> str:
    """Return which pods a selector selects. ``where`` follows, and begins with a space."""
    if labels := format_selector(selector):
        return tr("pods with {labels}{where}", labels=labels, where=where)
    return tr("pods{where}", where=where)


def _describe_namespaces(entry: Spec, namespace: str) -> str:
    selector = entry.get("namespaceSelector")
    if selector is None:
        return tr(" in namespace {namespace}", namespace=namespace)
    if _selects_by_name(selector) and not selector.get("matchExpressions"):
        return tr(" in namespace {namespace}", namespace=selector["matchLabels"][NAMESPACE_NAME])
    if labels := format_selector(selector):
        return tr(" in namespaces with {labels}", labels=labels)
    return tr(" in any namespace")


def _selects_by_name(selector: Spec) -> bool:
    return set(selector.get("matchLabels") or {}) == {NAMESPACE_NAME}


def _peer_differences(rule: PolicyRule, peer: Peer) -> Iterator[str]:
    """Yield what the peer has in place of what each entry of a rule requires."""
    if peer.labels is None:
        yield tr("is not a pod")
        return
    for entry in rule.peers:
        if entry.get("ipBlock") is None:
            yield _pod_difference(entry, peer, rule.namespace)
        elif len(rule.peers) == 1:
            yield tr("has the address {address}", address=peer.address)


def _pod_difference(entry: Spec, peer: Peer, namespace: str) -> str:
    if _matches_namespace(entry, peer, namespace):
        return _describe_labels(entry.get("podSelector") or {}, peer.labels or {})
    selector = entry.get("namespaceSelector")
    if selector is None or _selects_by_name(selector):
        return tr("is in namespace {namespace}", namespace=peer.namespace)
    labels = _describe_labels(selector, peer.namespace_labels)
    return tr("is in namespace {namespace}, which {labels}", namespace=peer.namespace, labels=labels)


def _describe_labels(selector: Spec, labels: Mapping[str, str]) -> str:
    """Return the actual values of the labels that a selector tests, such as ``has role=web``."""
    in_expressions = (expression.get("key") for expression in selector.get("matchExpressions") or [])
    names = list(dict.fromkeys([*(selector.get("matchLabels") or {}), *in_expressions]))
    if actual := ", ".join(f"{name}={labels[name]}" for name in names if name in labels):
        return tr("has {labels}", labels=actual)
    return tr("has no label {names}", names=", ".join(names))


def as_policy_peers(peer: Spec) -> list[Spec]:
    """Return a peer or the subject of a cluster-wide policy as peers of a NetworkPolicy."""
    if "namespaces" in peer:
        return [{"namespaceSelector": peer["namespaces"]}]
    if "pods" in peer:
        return [peer["pods"]]
    return [{"ipBlock": {"cidr": cidr}} for cidr in peer.get("networks") or []]


def _as_policy_port(port: Spec) -> Spec:
    """Return a port of a cluster-wide policy as one of a NetworkPolicy."""
    for protocol in ("tcp", "udp", "sctp"):
        if protocol in port:  # v1alpha2: ``tcp: {destinationPort: ...}``
            destination = (port[protocol] or {}).get("destinationPort") or {}
            port_range = destination.get("range") or {}
            first = destination.get("number", port_range.get("start"))
            return {"protocol": protocol.upper(), "port": first, "endPort": port_range.get("end")}
    if port_range := port.get("portRange"):
        return {**port_range, "port": port_range.get("start"), "endPort": port_range.get("end")}
    return port.get("portNumber") or {"port": port.get("namedPort")}
