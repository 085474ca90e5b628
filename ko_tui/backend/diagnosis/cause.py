"""The cause of a lost packet in Kubernetes terms: the NetworkPolicy rule and the condition that fails, or the route.

Facts: Kubernetes API reference (NetworkPolicy, AdminNetworkPolicy), kube-ovn pkg/apis/kubeovn/v1, ovn-northd(8) (router
ingress tables for routes and policies).
"""

from __future__ import annotations

import shlex
from collections.abc import Callable, Iterator, Mapping, Sequence
from operator import itemgetter
from types import MappingProxyType
from typing import Any

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.cluster.connection import Connection
from ko_tui.backend.cluster.endpoints import Endpoint, within
from ko_tui.backend.cluster.label_selectors import selector_words
from ko_tui.backend.cluster.policies import (
    KINDS,
    WIDE,
    balanced_among,
    host_of,
    kubernetes_owner,
    namespace_labels,
    selects,
)
from ko_tui.backend.cluster.static_routes import unused_route
from ko_tui.backend.diagnosis.endpoints import meant_for_node
from ko_tui.backend.flows.logical import flow_objects
from ko_tui.backend.source import PODS, NotFound
from ko_tui.backend.trace.lookup import endpoint_of_port, known_names, owner_of_address
from ko_tui.backend.trace.model import TracePlan, TraceResult
from ko_tui.catalog import text_for
from ko_tui.errors import KoError
from ko_tui.i18n import join, tr
from ko_tui.ovn.explain.model import ExplainedTrace, ObjectRef
from ko_tui.ovn.explain.objects import ACL_OFFSET, ObjectNames
from ko_tui.ovn.explain.symbolic_packet import UNKNOWN
from ko_tui.ovn.explain.verdict import acl_use, egress_port, main_outcome, next_hop, packet_at, port_group
from ko_tui.ovn.output.trace_model import MISROUTED, Outcome, Stage, Verdict
from ko_tui.ovn.packet import Protocol
from ko_tui.util.regex import regex

Spec = Mapping[str, Any]  # an object of the API, or a part of it
_TIER = "reg8[30..31]"  # the match of an ACL in a tier of its own: a policy of the whole cluster
_RULE_NUMBER = regex(r"\.ingress\.allow\.IPv[46]\.(\d+)")  # in the name of an address set
_NEXT_HOP = regex(r"reg0 = ([0-9a-fA-F.:]+);")
# what ovn-northd adds to the match of an ACL
_HINTED = regex(r"reg0\[\d+\] == 1 && \((.*)\)|\(reg0\[\d+\] == 1\) && (.*)")
_ROUTE = regex(r"ip[46]\.(src|dst) == ([0-9a-fA-F.:/]+)")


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


class Cause(Struct, frozen=True):
    """What decided: a sentence (``text``, "" when unknown), and the object that a person would change.

    Of an object whose rules refuse the packet, ``peer`` is the other end, ``direction`` that of the rules, and
    ``target`` the packet's destination address there.
    """

    text: str = ""
    thing: ObjectRef | None = None
    peer: Peer = Peer()
    direction: str = ""
    target: str = ""


def cause(
    cluster: Connection, plan: TracePlan, explained: ExplainedTrace, with_end: bool | None = True
) -> Cause:
    """Return the rule or route that decided, and the condition that fails.

    Without ``with_end`` the sentence does not tell the sender apart: the same for all that fail by the same rule.
    With None nobody reads it, and no labels are asked for.
    """
    try:
        return _Case(cluster, plan, explained, with_end).cause()
    except KoError:
        return Cause()


class _Case(Struct, frozen=True):
    """A trace whose cause is looked for. The methods raise the source's errors."""

    cluster: Connection
    plan: TracePlan
    explained: ExplainedTrace
    with_end: bool | None

    def cause(self) -> Cause:
        outcome = main_outcome(self.explained.trace)
        end = self.plan.destination
        if outcome is None:
            return Cause()
        if outcome.reason == "resolve":
            hop = next_hop(outcome, self.explained.stages)
            return self._route(hop) if hop else Cause()
        if outcome.reason == MISROUTED:
            return self._route("")
        stage = outcome.decided
        vpc = ObjectRef("Vpc", outcome.datapath)
        if outcome.reason == "no_route" and (
            text := unused_route(self.cluster, outcome.datapath, self.plan.packet.ip_dst)
        ):
            return Cause(text, vpc)
        if outcome.verdict is not Verdict.DROPPED or stage is None or outcome.reason == "acl_default":
            return Cause()
        outport = egress_port(outcome, self.explained.stages)
        if outcome.reason == "port_security" and outport and end.lsp not in ("", outport):
            return self._route("")
        direction = "egress" if stage.name.startswith("ls_in") else "ingress"
        packet = _with_endpoint(packet_at(outcome, self.explained.stages), self.plan, self.explained)
        peer = self._peer(packet, direction)
        target = packet.get(f"ip{self.plan.packet.family}.dst", "")
        if stage.name == "lr_in_policy":
            text = policy_route(_spec(self.cluster, vpc), stage, vpc.name)
            found = Cause(text, self._route_object(stage, vpc.name) or vpc)
        elif "_acl" in stage.name:
            found = self._acl(stage, outcome, packet, peer, direction)
        else:
            return Cause()
        return replace(found, peer=peer, direction=direction, target=target)

    def _acl(
        self, stage: Stage, outcome: Outcome, packet: Mapping[str, str], peer: Peer, direction: str
    ) -> Cause:
        """Return the policy, security group or subnet behind an ACL that refused the packet."""
        use = acl_use(stage)
        group = port_group(stage.match)
        names = known_names(self.cluster, self.plan.source, self.plan.destination)
        thing = names.port_group(group[1]) if group else None
        if use in ("acl_sg_deny_all", "acl_sg_rule"):
            end = self.plan.destination if direction == "ingress" else self.plan.source
            if not end.lsp:  # of a Service or a floating IP, the pod behind it
                end = endpoint_of_port(self.cluster, egress_port(outcome, self.explained.stages)) or end
            groups = [ObjectRef("SecurityGroup", name) for name in end.security_groups]
            specs = {each.name: _spec(self.cluster, each) for each in groups}
            text = group_rules(specs, peer, direction, bool(self.with_end))
            return Cause(text, groups[0]) if groups else Cause()
        if use == "acl_np_drop" and thing is not None and thing.kind == "NetworkPolicy":
            try:
                rules = _spec(self.cluster, thing).get(direction) or []
            except NotFound:
                return Cause(text_for("cause.left_over", name=thing.path))
            text = failed_rule(rules, peer, thing.namespace, direction, bool(self.with_end))
            dns = f" {text_for('cause.dns')}" if text and direction == "egress" and peer.port == "53" else ""
            return Cause(text + dns, thing)
        subnet = ObjectRef("Subnet", outcome.datapath)
        if use == "acl_private_subnet":
            spec = _spec(self.cluster, subnet)
            there = packet.get(f"ip{self.plan.packet.family}.dst", "") if direction == "ingress" else ""
            return Cause(private_subnet(spec, subnet.name, peer, there, bool(self.with_end)), subnet)
        row = flow_objects(self.cluster, [stage.uuid], required="ACL").get(stage.uuid) if stage.uuid else None
        if row is None and stage.uuid:
            return Cause(text_for("cause.acl_gone", name=subnet.name), subnet)
        if _TIER not in stage.match and group is None:
            spec = _spec(self.cluster, subnet)
            by_hand = replace(row, owner=None) if row is not None and not spec.get("acls") else None
            return Cause(subnet_acl(spec, stage, subnet.name), by_hand or subnet)
        thing = kubernetes_owner(row) if row is not None else None
        if thing is None or thing.kind not in dict(WIDE):
            return Cause()
        return Cause(denying_rule(_spec(self.cluster, thing), peer, direction), thing)

    def _peer(self, packet: Mapping[str, str], direction: str) -> Peer:
        """Return the end that the policy's rules name."""
        plan = self.plan
        side = "src" if direction == "ingress" else "dst"
        address = packet.get(f"ip{plan.packet.family}.{side}", "")
        end: Endpoint | None = plan.source if direction == "ingress" else plan.destination
        if end is not None and (end.kind in ("service", "address") or address not in end.ips):
            end = owner_of_address(self.cluster, address)
        protocol = plan.packet.protocol
        source_port, port = (packet.get(f"{protocol}.{each}", "") for each in ("src", "dst"))
        name = end.key if end else address
        peer = Peer(name, address, protocol=protocol.upper(), port=port, source_port=source_port)
        if end is None or end.kind == "node" or end.host_network:
            return peer
        labels = self._labels_of(end)
        of_namespace = namespace_labels(self.cluster, end.namespace)
        return replace(peer, namespace=end.namespace, labels=labels, namespace_labels=of_namespace)

    def _labels_of(self, end: Endpoint) -> Mapping[str, str]:
        """Return the labels of a pod, at most a minute old. Without ``with_end`` many will be asked for."""
        answers = self.cluster.answers
        source = self.cluster.source
        if self.with_end is None:
            return {}
        if self.with_end:
            ask = lambda: source.get(PODS, end.namespace, end.name).labels  # noqa: E731
            return answers.get(("pod-labels", end.namespace, end.name), ask, max_age=60.0).value
        ask_all = lambda: {pod.metadata.uid: pod.labels for pod in source.list(PODS).items}  # noqa: E731
        return answers.get("pod-labels", ask_all, max_age=60.0).value.get(end.uid, {})

    def _route(self, hop: str) -> Cause:
        """Return which route chose ``hop``, which does not answer; "" stands for a node past the receiver's subnet."""
        past_subnet = not hop
        for step in reversed(self.explained.stages):
            stage = step.stage
            router = step.datapath
            if stage.name not in ("lr_in_ip_routing", "lr_in_policy"):
                continue
            chosen = next((found[1] for action in stage.actions if (found := _NEXT_HOP.search(action))), "")
            if not chosen or hop not in ("", chosen):
                continue
            if stage.name == "lr_in_policy":
                key = "cause.policy_route_inside" if past_subnet else "cause.policy_route"
                text = text_for(key, router=router, match=stage.match, hop=chosen)
                return Cause(text, self._route_object(stage, router))
            found = _ROUTE.search(stage.match)
            if found is None:
                return Cause()
            to_cluster = self.plan.destination.kind not in ("address", "node")
            inside = past_subnet or (found[1] == "src" and to_cluster)
            key = f"cause.{found[1]}_route_inside" if inside else f"cause.route_{found[1]}"
            text = text_for(key, prefix=found[2], hop=chosen, router=router)
            return Cause(text, self._route_object(stage, router))
        return Cause()

    def _route_object(self, stage: Stage, router: str) -> ObjectRef | None:
        """Return the Vpc whose spec has the route or policy, else its northbound row."""
        row = flow_objects(self.cluster, [stage.uuid]).get(stage.uuid) if stage.uuid else None
        if row is None:
            return None
        spec = _spec(self.cluster, ObjectRef("Vpc", router))
        listed = (*(spec.get("staticRoutes") or ()), *(spec.get("policyRoutes") or ()))
        if any(str(each.get("cidr") or each.get("match")) in (row.name, stage.match) for each in listed):
            return ObjectRef("Vpc", router)
        return replace(row, owner=None)


def _with_endpoint(
    packet: Mapping[str, str], plan: TracePlan, explained: ExplainedTrace
) -> Mapping[str, str]:
    """Return a packet to a Service as it goes to the first endpoint, when ovn-trace did not choose one."""
    field = f"ip{plan.packet.family}.dst"
    port = f"{plan.packet.protocol}.dst"
    ends = balanced_among(explained.trace) if packet.get(field) == UNKNOWN else ()
    return {**packet, field: host_of(ends[0]), port: ends[0].rpartition(":")[2]} if ends else packet


def allowing_rule(cluster: Connection, plan: TracePlan, explained: ExplainedTrace) -> Cause:
    """Return the NetworkPolicy rule that let a delivered packet in, or that no policy blocks it."""
    names = known_names(cluster, plan.source, plan.destination)
    for step in reversed(explained.stages):
        stage = step.stage
        group = port_group(step.stage.match)
        thing = names.port_group(group[1]) if group and stage.name.startswith("ls_out_acl") else None
        if thing is None or thing.kind != "NetworkPolicy" or acl_use(stage) != "acl_np_allow":
            continue
        rule = ""
        if found := _RULE_NUMBER.search(stage.match):
            listed = _spec(cluster, thing).get("ingress") or []
            rule = "".join(rules_in_words(listed, thing.namespace, "ingress")[int(found[1]) :][:1])
        return Cause(text_for("cause.allowed", name=thing.path, rule=rule).strip(), thing)
    return Cause(text_for("cause.not_blocked"))


def _spec(cluster: Connection, thing: ObjectRef) -> Spec:
    """Return the spec of an object, at most a minute old. Raises the source's errors."""
    resource = KINDS[thing.kind]
    ask = lambda: cluster.source.get(resource, thing.namespace, thing.name).spec  # noqa: E731
    return cluster.answers.get(("spec", thing.kind, thing.path), ask, max_age=60.0).value


# -- Which rule of a policy, security group, subnet or VPC stops a packet, in words --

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
        peer_fits = not peers or any(is_peer(each, peer, namespace) for each in peers)
        fits = [is_port(each, peer) for each in ports] or [True]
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


def rules_in_words(rules: Sequence[Spec], namespace: str, direction: str) -> list[str]:
    """Return a sentence for each rule of a NetworkPolicy: what it allows, and from or to whom."""
    if not rules:
        return [text_for(f"cause.no_{direction}_rules")]
    facts = (
        _facts(number, rule.get(SIDES[direction]) or [], rule.get("ports") or [], namespace)
        for number, rule in enumerate(rules, 1)
    )
    return [text_for(f"cause.{direction}_allows", **each) for each in facts]


def policy_words(kind: str, spec: Spec, namespace: str) -> tuple[str, list[str]]:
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
    labels = selector_words(spec.get("podSelector"))
    return text_for("cause.pods" if labels else "cause.all_pods", labels=labels, where=""), rules


def _facts(number: int, peers: Sequence[Spec], ports: Sequence[Spec], namespace: str) -> dict[str, object]:
    """Return what a sentence about a rule names."""
    named = tr(" or {text}", text="").join(_peer_words(each, namespace) for each in peers)
    return {
        "number": number,
        "ports": " / ".join(map(_port_words, ports)) or text_for("cause.all_ports"),
        "peers": named or text_for("cause.anywhere"),
    }


def is_peer(each: Spec, peer: Peer, namespace: str) -> bool:
    block = each.get("ipBlock")
    if block is not None:
        excepted = any(within(peer.address, str(cidr)) for cidr in block.get("except") or [])
        return within(peer.address, str(block.get("cidr"))) and not excepted
    if peer.labels is None:
        return False
    of_namespace = each.get("namespaceSelector")
    if of_namespace is None and peer.namespace != namespace:
        return False
    in_namespace = of_namespace is None or selects(of_namespace, peer.namespace_labels)
    return in_namespace and selects(each.get("podSelector") or {}, peer.labels)


def is_port(each: Spec, peer: Peer) -> bool | None:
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
    pods = selector_words(each.get("podSelector"))
    of_namespace = each.get("namespaceSelector")
    named = (of_namespace or {}).get("matchLabels") or {}
    if of_namespace is None:
        where = text_for("cause.in_namespace", namespace=namespace)
    elif set(named) == {NAMESPACE_NAME} and not of_namespace.get("matchExpressions"):
        where = text_for("cause.in_namespace", namespace=named[NAMESPACE_NAME])
    elif selected := selector_words(of_namespace):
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
        fits = of_namespace is None or selects(of_namespace, peer.namespace_labels)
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


# -- Policies of the whole cluster: AdminNetworkPolicy and its kind --


def denying_rule(spec: Spec, peer: Peer, direction: str) -> str:
    """Return the first rule that denies the packet; "" when none does."""
    for number, rule in enumerate(spec.get(direction) or [], 1):
        peers, ports = _as_rule(rule, direction)
        if not any(is_peer(each, peer, "") for each in peers):
            continue
        if ports and not any(is_port(each, peer) for each in ports):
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


# -- Security groups, subnets and VPCs of Kube-OVN --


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
            if only_allows and fits and "/" in remote and peer.address and within(peer.address, remote):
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
    if target and within(peer.address, cidr) and not within(target, cidr):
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


# -- What to do next: what to look at where a trace ends, and what it does not see --

Steps = Iterator[tuple[str, dict[str, object]]]  # key of the text, and what it names beside the common facts


def next_steps(
    plan: TracePlan,
    explained: ExplainedTrace,
    names: ObjectNames,
    masquerades: Callable[[str], bool | None] = lambda subnet: None,
) -> list[str]:
    """Return what to do next, as sentences in the catalogue's language, the most useful first.

    ``masquerades`` returns whether a subnet has natOutgoing, None when unknown; it is called only where that matters.
    """
    outcome = main_outcome(explained.trace)
    packet = plan.packet
    if outcome is None:
        return []
    facts = {
        "source": packet.ip_src,
        "target": packet.ip_dst,
        "subnet": plan.source.switch,
        "switch": outcome.datapath,
        "router": outcome.datapath,
        "port": outcome.port,
    }
    if outcome.verdict is Verdict.DELIVERED:
        steps = _delivered(plan, explained, outcome, names, masquerades)
    elif outcome.verdict is Verdict.DROPPED:
        steps = _dropped(plan, explained, outcome, names)
    else:
        steps = _resolve(plan, explained, outcome) if outcome.reason == "resolve" else iter(())
    return [text_for(f"next.{key}", **{**facts, **own}) for key, own in steps]


def _delivered(
    plan: TracePlan,
    explained: ExplainedTrace,
    outcome: Outcome,
    names: ObjectNames,
    masquerades: Callable[[str], bool | None],
) -> Steps:
    outputs = list(dict.fromkeys(explained.trace.outputs))
    source = plan.source
    destination = plan.destination
    port = outputs[0] if len(outputs) == 1 else ""
    receiver = names.port(port) if port else None
    if port.startswith("localnet.") or outcome.port_type == "localnet":
        yield "physical", {"node": gateway_node(plan, explained)}
    elif len(outputs) > 1 and plan.packet.protocol in (Protocol.ARP_REQUEST, Protocol.ND_NS):
        yield "nobody", {}
    elif receiver is not None and receiver.kind == "Node":
        named = (destination.kind == "node" or destination.host_network) and destination.node == receiver.name
        if named or meant_for_node(explained):
            yield "node_itself", {}
            return
        masqueraded = masquerades(source.switch) if source.kind != "node" else None
        key = {None: "node_decides", True: "node_masquerades", False: "node_routes"}[masqueraded]
        tool = "iptables" if plan.packet.family == 4 else "ip6tables"
        yield key, {"node": receiver.name, "iptables": tool}
    elif receiver is not None and receiver.kind in ("Pod", "VirtualMachine"):
        nic = f"@{receiver.detail}" if receiver.detail else ""
        pod = f"{receiver.namespace}/{receiver.name}{nic}"
        key = "answered" if "rpl" in "".join(plan.packet.ct[:1]) else "delivered"
        yield key, {"pod": pod, "ovs": tr("check the OpenFlow path (--ovs), ")}


def gateway_node(plan: TracePlan, explained: ExplainedTrace) -> str:
    """Return the node where a packet leaves OVN, or the request for the MAC address of its next hop."""
    return next(reversed(explained.nodes), plan.source.node or "NODE")


def _resolve(plan: TracePlan, explained: ExplainedTrace, outcome: Outcome) -> Steps:
    hop = next_hop(outcome, explained.stages)
    lines = (line for _, stage in explained.trace.stages() for line in stage.lines)
    if hop and not any(line.output is not None and line.output.type == "localnet" for line in lines):
        yield "nobody", {"target": hop}  # all that could answer is within OVN
    elif hop:
        yield "resolve", {"ip": hop, "node": gateway_node(plan, explained)}


def _dropped(plan: TracePlan, explained: ExplainedTrace, outcome: Outcome, names: ObjectNames) -> Steps:
    end = plan.source if outcome.pipeline != "egress" else plan.destination
    match outcome.reason:
        case "unbound":
            yield from _unbound(outcome, names)
        case "port_security" if end.ips:
            own = text_for("join.list").join((*end.ips, end.mac) if end.mac else end.ips)
            last = explained.last_packet
            side = "src" if end is plan.source else "dst"
            if end is plan.destination and end.lsp and end.lsp != egress_port(outcome, explained.stages):
                yield "route", {}
                return
            if last.get(f"ip{plan.packet.family}.{side}") in end.ips and last.get(f"eth.{side}") == end.mac:
                yield "port_differs", {"end": end.key, "own": own, "port": end.lsp}
                return
            yield f"port_security{'' if end is plan.source else '_out'}", {"port": end.key, "own": own}
            if end.kind in ("pod", "vm", "attachment"):
                yield "port_vips", {"annotation": f"{end.provider}.kubernetes.io/port_vips"}
        case "acl" | "acl_default" | "reject":
            yield from _acl(end, outcome, names)
        case "no_route" | "route" | "policy" | "unknown_mac":
            yield outcome.reason.removeprefix("no_"), {}
        case "no_backend" if plan.destination.kind == "service":
            yield "no_backend", {"namespace": plan.destination.namespace, "service": plan.destination.name}


def _unbound(outcome: Outcome, names: ObjectNames) -> Steps:
    """Yield the next step for a port that no node hosts."""
    port = outcome.port
    owner = names.port(outcome.port)
    if outcome.port_type in ("chassisredirect", "l3gateway"):
        yield "unbound_gateway", {"port": port.removeprefix("cr-")}
    elif owner is not None and owner.kind in ("Pod", "VirtualMachine"):
        yield "unbound_pod", {"pod": owner.path + (f"@{owner.detail}" if owner.detail else "")}
    elif owner is not None and owner.kind == "Node":
        yield "unbound_interface", {"node": owner.name}
    else:
        yield "unbound_port", {}


def _acl(end: Endpoint, outcome: Outcome, names: ObjectNames) -> Steps:
    """Yield the next steps for an ACL, by what Kube-OVN uses its priority for (kube-ovn pkg/util/const.go)."""
    stage = outcome.decided
    purpose, match = (acl_use(stage), stage.match) if stage is not None else (None, "")
    if purpose == "acl_np_drop" and end.namespace:
        side, name = port_group(match) or ("", "")
        policy = names.port_group(name) if name else None
        if policy is None or policy.kind != "NetworkPolicy" or policy.namespace != end.namespace:
            yield "network_policy", {"namespace": end.namespace}
        else:
            direction = "ingress" if side == "out" else "egress"
            yield "policy_named", {"namespace": policy.namespace, "name": policy.name, "direction": direction}
    elif purpose in ("acl_sg_deny_all", "acl_sg_rule") and "@ovn.sg." in match:
        if end.security_groups:
            listed = text_for("join.list").join(end.security_groups)
            typed = join(" ", map(shlex.quote, end.security_groups))
            yield "security_groups_named", {"end": end.key, "groups": listed, "typed": typed}
        else:
            yield "security_group", {}
    elif purpose == "acl_private_subnet":
        yield "private_subnet", {"subnet": outcome.datapath}
    else:
        yield "acl", {}
    yield "why_not", {}


def service_endpoints(result: TraceResult) -> Sequence[str]:
    """Return the endpoints that the Service's own flow chooses among."""
    return result.balanced or balanced_among(result.explained.trace)
