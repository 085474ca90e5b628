"""Describe the rules of policies, security groups, subnets and VPCs."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from operator import itemgetter
from types import MappingProxyType
from typing import Any

from msgspec import Struct

from ko_tui.backend.cluster.addresses import in_networks
from ko_tui.backend.cluster.label_selectors import format_selector, selector_matches
from ko_tui.catalog import text_for
from ko_tui.i18n import tr
from ko_tui.ovn.explain.priorities import ACL_OFFSET
from ko_tui.ovn.output.trace_model import Stage
from ko_tui.util.regex import regex

Spec = Mapping[str, Any]  # an object of the API, or a part of it


_HINTED = regex(r"reg0\[\d+\] == 1 && \((.*)\)|\(reg0\[\d+\] == 1\) && (.*)")


class Peer(Struct, frozen=True):
    """The other end of a connection, as a NetworkPolicy sees it. ``port`` is the one at the policy's pods or beyond."""

    name: str = ""
    address: str = ""
    namespace: str = ""
    labels: Mapping[str, str] | None = None  # None: no pod
    namespace_labels: Mapping[str, str] = MappingProxyType({})
    protocol: str = ""
    port: str = ""
    source_port: str = ""


SIDES = {"ingress": "from", "egress": "to"}  # the key of a rule's peers


NAMESPACE_NAME = "kubernetes.io/metadata.name"  # every namespace carries its name in this label


def failed_rule(
    rules: Sequence[Spec], peer: Peer, namespace: str, direction: str, with_end: bool = True
) -> str:
    """Return what fails in the rule that comes nearest: one whose peers match, else one whose ports do."""
    if not rules:
        return text_for(f"cause.no_{direction}_rules")
    found: list[tuple[int, str]] = []  # how near a rule comes, 0 is best
    for number, rule in enumerate(rules, 1):
        peers = rule.get(SIDES[direction]) or []
        ports = rule.get("ports") or []
        peer_fits = not peers or any(matches_peer(each, peer, namespace) for each in peers)
        fits = [matches_port(each, peer) for each in ports] or [True]
        port_fits = True in fits or (None if None in fits else False)
        if peer_fits and port_fits is None:
            return ""  # a named port may be another on each pod
        if peer_fits and port_fits:
            return text_for("cause.not_applied", direction=text_for(f"cause.{direction}"), number=number)
        facts = {**_facts(number, peers, ports, namespace), "end": peer.name}
        key = "port" if peer_fits else _other_peer_key(port_fits, with_end=with_end)
        if key == "peer":
            facts["has"] = text_for("join.list").join(dict.fromkeys(_has(peers, peer, namespace)))
        rank = 0 if peer_fits else 1 if port_fits else 2
        found.append((rank, text_for(f"cause.{direction}_{key}", **facts)))
    return min(found, key=itemgetter(0))[1]


def _other_peer_key(port_fits: bool | None, *, with_end: bool) -> str:
    """Return the key of the sentence about a rule whose peers do not match."""
    if not with_end:
        return "only"
    return "neither" if port_fits is False else "peer"


def describe_rules(rules: Sequence[Spec], namespace: str, direction: str) -> list[str]:
    """Return a sentence for each rule of a NetworkPolicy: what it allows, and from or to whom."""
    if not rules:
        return [text_for(f"cause.no_{direction}_rules")]
    facts = (
        _facts(number, rule.get(SIDES[direction]) or [], rule.get("ports") or [], namespace)
        for number, rule in enumerate(rules, 1)
    )
    return [text_for(f"cause.{direction}_allows", **each) for each in facts]


def describe_policy(kind: str, spec: Spec, namespace: str) -> tuple[str, list[str]]:
    """Return whom a policy of any kind selects, and what each of its rules allows or denies, in a few words.

    A SecurityGroup selects nobody: pods name it.
    """
    types = spec.get("policyTypes") or ["Ingress", *(["Egress"] if spec.get("egress") else [])]
    rules = list[str]()
    for direction, side in SIDES.items():
        for number, rule in enumerate(spec.get(direction) or spec.get(f"{direction}Rules") or (), 1):
            if kind == "SecurityGroup":
                words = _group_rule(rule, side)[1]
            else:
                words = text_for(
                    f"cause.rule_{side}", **_facts(number, *_as_rule(rule, direction), namespace)
                )
            action = str(rule.get("action") or rule.get("policy") or "allow").lower()
            rules.append(words if action in ("allow", "accept") else f"{action} {words}")
        if kind == "NetworkPolicy" and direction.capitalize() in types and not spec.get(direction):
            rules.append(text_for(f"cause.nobody_{side}"))
    if spec.get("allowSameGroupTraffic"):
        rules.append(text_for("cause.members"))
    if "priority" in spec:
        rules.insert(0, text_for("cause.priority", priority=spec["priority"]))
    if kind == "SecurityGroup":
        return "", rules
    if "subject" in spec:
        return _peer_words(_as_peers(spec["subject"])[0], ""), rules
    labels = format_selector(spec.get("podSelector"))
    return text_for("cause.pods" if labels else "cause.all_pods", labels=labels, where=""), rules


def _facts(number: int, peers: Sequence[Spec], ports: Sequence[Spec], namespace: str) -> dict[str, object]:
    """Return what a sentence about a rule names."""
    named = tr(" or {text}", text="").join(_peer_words(each, namespace) for each in peers)
    return {
        "number": number,
        "ports": " / ".join(map(_port_words, ports)) or text_for("cause.all_ports"),
        "peers": named or text_for("cause.anywhere"),
    }


def matches_peer(each: Spec, peer: Peer, namespace: str) -> bool:
    block = each.get("ipBlock")
    if block is not None:
        excepted = any(in_networks(peer.address, str(cidr)) for cidr in block.get("except") or [])
        return in_networks(peer.address, str(block.get("cidr"))) and not excepted
    if peer.labels is None:
        return False
    of_namespace = each.get("namespaceSelector")
    if of_namespace is None and peer.namespace != namespace:
        return False
    in_namespace = of_namespace is None or selector_matches(of_namespace, peer.namespace_labels)
    return in_namespace and selector_matches(each.get("podSelector") or {}, peer.labels)


def matches_port(each: Spec, peer: Peer) -> bool | None:
    """Return whether a rule's port is the packet's; None for a named one, which each pod may map differently."""
    if str(each.get("protocol") or "TCP") != peer.protocol:
        return False
    port = each.get("port")
    if port is None:
        return True
    if not str(port).isdigit() or not peer.port.isdigit():
        return None
    return int(port) <= int(peer.port) <= int(each.get("endPort") or port)


def _port_words(each: Spec) -> str:
    port = each.get("port")
    last = each.get("endPort")
    numbers = f"{port}-{last}" if last else str(port if port is not None else "")
    return f"{each.get('protocol') or 'TCP'} {numbers}".strip()


def _peer_words(each: Spec, namespace: str) -> str:
    block = each.get("ipBlock")
    if block is not None:
        cidr = str(block["cidr"])
        excepted = ", ".join(map(str, block.get("except") or []))
        return text_for("cause.except", cidr=cidr, excepted=excepted) if excepted else cidr
    pods = format_selector(each.get("podSelector"))
    of_namespace = each.get("namespaceSelector")
    named = (of_namespace or {}).get("matchLabels") or {}
    if of_namespace is None:
        where = text_for("cause.in_namespace", namespace=namespace)
    elif set(named) == {NAMESPACE_NAME} and not of_namespace.get("matchExpressions"):
        where = text_for("cause.in_namespace", namespace=named[NAMESPACE_NAME])
    elif selected := format_selector(of_namespace):
        where = text_for("cause.in_namespaces", labels=selected)
    else:
        where = tr(" in any namespace")
    return text_for("cause.pods" if pods else "cause.all_pods", labels=pods, where=where)


def _has(peers: Sequence[Spec], peer: Peer, namespace: str) -> Iterator[str]:
    """Yield what the end has instead of what the rule's peers ask for."""
    if peer.labels is None:
        yield tr("is not a pod", address=peer.address)
        return
    for each in peers:
        if each.get("ipBlock") is not None:
            if len(peers) == 1:
                yield text_for("cause.has_address", address=peer.address)
            continue
        of_namespace = each.get("namespaceSelector")
        fits = of_namespace is None or selector_matches(of_namespace, peer.namespace_labels)
        failed = {} if fits or of_namespace is None else of_namespace
        by_name = set(failed.get("matchLabels") or {}) == {NAMESPACE_NAME}
        if by_name or (of_namespace is None and peer.namespace != namespace):
            yield text_for("cause.has_namespace", namespace=peer.namespace)
        elif failed:
            labels = _labels(failed, peer.namespace_labels)
            yield text_for("cause.namespace_has", namespace=peer.namespace, labels=labels)
        else:
            yield _labels(each.get("podSelector") or {}, peer.labels)


def _labels(selector: Spec, labels: Mapping[str, str]) -> str:
    """Return the labels that a selector asks for as they are: ``has role=web``, or that they are missing."""
    expressions = selector.get("matchExpressions") or []
    asked = list(
        dict.fromkeys([*(selector.get("matchLabels") or {}), *(one.get("key") for one in expressions)])
    )
    if own := ", ".join(f"{name}={labels[name]}" for name in asked if name in labels):
        return text_for("cause.has", labels=own)
    return tr("has no label {names}", names=", ".join(asked))


def denying_rule(spec: Spec, peer: Peer, direction: str) -> str:
    """Return the first rule that denies the packet; "" when none does."""
    for number, rule in enumerate(spec.get(direction) or [], 1):
        peers, ports = _as_rule(rule, direction)
        if not any(matches_peer(each, peer, "") for each in peers):
            continue
        if ports and not any(matches_port(each, peer) for each in ports):
            continue
        if rule.get("action") != "Deny":
            return ""  # accepted or passed on: OVN's state and the policy differ
        return text_for(f"cause.{direction}_denies", **_facts(number, peers, ports, ""))
    return ""


def _as_rule(rule: Spec, direction: str) -> tuple[list[Spec], list[Spec]]:
    """Return peers and ports of a rule of such a policy as those of a NetworkPolicy, whose rules stay as they are."""
    peers = rule.get(SIDES[direction]) or []
    ports = [*(rule.get("ports") or ()), *(rule.get("protocols") or ())]
    if "action" not in rule:
        return peers, ports
    return [each for one in peers for each in _as_peers(one)], list(map(_as_port, ports))


def _as_peers(peer: Spec) -> list[Spec]:
    """Return a peer of such a policy as peers of a NetworkPolicy."""
    if "namespaces" in peer:
        return [{"namespaceSelector": peer["namespaces"]}]
    if "pods" in peer:
        return [peer["pods"]]
    return [{"ipBlock": {"cidr": cidr}} for cidr in peer.get("networks") or []]


def _as_port(port: Spec) -> Spec:
    """Return a port of such a policy as one of a NetworkPolicy; v1alpha2 has ``tcp: {destinationPort: ...}``."""
    for protocol, value in port.items():
        if protocol in ("tcp", "udp", "sctp"):
            wanted = (value or {}).get("destinationPort") or {}
            between = wanted.get("range") or {}
            first = wanted.get("number", between.get("start"))
            return {"protocol": protocol.upper(), "port": first, "endPort": between.get("end")}
    number = port.get("portNumber") or {}
    between = port.get("portRange") or {}
    if between:
        return {**between, "port": between.get("start"), "endPort": between.get("end")}
    return number or {"port": port.get("namedPort")}


def _group_rule(rule: Spec, side: str) -> tuple[str, str]:
    """Return the protocol of a security group's rule, IP for all, and the rule in words."""
    remote = rule.get("remoteAddress") or rule.get("remoteSecurityGroup") or ""
    low = rule.get("portRangeMin")
    high = rule.get("portRangeMax")
    port = "" if not low else f" {low}" if high in (None, low) else f" {low}-{high}"
    protocol = str(rule.get("protocol")).upper()
    if protocol == "ALL":
        protocol = str(rule.get("ipVersion") or "").replace("ip", "IP") or "IP"
    return protocol, f"{protocol}{port} {side} {remote}".strip()


def group_rules(specs: Mapping[str, Spec], peer: Peer, direction: str, with_end: bool) -> str:
    """Return what the security groups of a port allow, which is not this packet, or that OVN lacks a rule of theirs."""
    side = SIDES[direction]
    allowed = []
    for spec in specs.values():
        rules = spec.get(f"{direction}Rules") or []
        only_allows = all(rule.get("policy") == "allow" for rule in rules)
        for rule in rules:
            remote = str(rule.get("remoteAddress") or "")
            low = rule.get("portRangeMin")
            protocol, words = _group_rule(rule, side)
            fits = protocol == peer.protocol or protocol in ("IP", f"IPv{6 if ':' in peer.address else 4}")
            if low and fits:
                fits = peer.port.isdecimal() and int(low) <= int(peer.port) <= int(
                    rule.get("portRangeMax") or low
                )
            if only_allows and fits and "/" in remote and peer.address and in_networks(peer.address, remote):
                return tr(
                    "SecurityGroup {names} allows this {direction}, but OVN does not apply the rule to the "
                    "port yet. Check the log of kube-ovn-controller.",
                    names=", ".join(specs),
                    direction=direction,
                )
            if rule.get("policy") == "allow":
                allowed.append(words)
    packet = f"{peer.protocol} {peer.port}".strip()
    key = "cause.groups" if allowed else "cause.groups_nothing"
    text = text_for(key, names=", ".join(specs), direction=direction, rules="; ".join(allowed))
    return text + (text_for(f"cause.packet_{side}", packet=packet, address=peer.address) if with_end else "")


def private_subnet(spec: Spec, name: str, peer: Peer, target: str = "", with_end: bool = True) -> str:
    """Return whom a private subnet lets in, and that the sender is not among them; of its own pods, that ``target`` is
    not among those to which they may connect."""
    cidr = str(spec.get("cidrBlock") or "")
    allowed = ", ".join([cidr, *map(str, spec.get("allowSubnets") or [])])
    if target and in_networks(peer.address, cidr) and not in_networks(target, cidr):
        return text_for("cause.private_subnet_out", name=name, allowed=allowed)
    text = text_for("cause.private_subnet", name=name, allowed=allowed)
    return text + (text_for("cause.not_among", address=peer.address) if with_end else "")


def subnet_acl(spec: Spec, stage: Stage, name: str) -> str:
    """Return which ACL refused the packet: an entry of ``acls`` of its Subnet, or one that OVN alone has."""
    for number, acl in enumerate(spec.get("acls") or [], 1):
        if stage.priority == int(acl.get("priority") or 0) + 1000 and str(acl.get("match")) in stage.match:
            return text_for("cause.subnet_acl", number=number, name=name, match=acl.get("match"))
    priority = (stage.priority or ACL_OFFSET) - ACL_OFFSET
    return text_for("cause.switch_acl", name=name, priority=priority, match=acl_match(stage.match))


def acl_match(match: str) -> str:
    """Return the match of an ACL from that of its logical flow, which begins with hints."""
    hinted = _HINTED.fullmatch(match)
    return (hinted[1] or hinted[2]) if hinted else match


def policy_route(spec: Spec, stage: Stage, name: str) -> str:
    """Return the policy of a router that drops the packet, by its place in the Vpc where it is from there."""
    listed = spec.get("policyRoutes") or []
    number = next((n for n, each in enumerate(listed, 1) if each.get("match") == stage.match), 0)
    key = "cause.vpc_policy" if number else "cause.router_policy"
    return text_for(key, number=number, name=name, match=stage.match, priority=stage.priority)
