"""The cause of a lost packet in Kubernetes terms: the NetworkPolicy rule and the condition that fails, or the route.

Facts: Kubernetes API reference (NetworkPolicy, AdminNetworkPolicy), kube-ovn pkg/apis/kubeovn/v1, ovn-northd(8) (router
ingress tables for routes and policies).
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.endpoints import Endpoint
from ko_tui.backend.cluster.kinds import CLUSTER_POLICY_KINDS, KINDS, kubernetes_owner
from ko_tui.backend.cluster.lookup import endpoint_of_port, known_names, owner_of_address
from ko_tui.backend.cluster.policies import namespace_labels
from ko_tui.backend.cluster.services import host_of, load_balancer_backends
from ko_tui.backend.cluster.static_routes import why_route_unused
from ko_tui.backend.diagnosis.policy_rules import (
    Peer,
    Spec,
    denying_rule,
    describe_rules,
    failed_rule,
    group_rules,
    policy_route,
    private_subnet,
    subnet_acl,
)
from ko_tui.backend.flows.owners import flow_objects
from ko_tui.backend.source import PODS, NotFoundError
from ko_tui.backend.trace.model import TracePlan, TraceResult
from ko_tui.catalog import text_for
from ko_tui.errors import KoError
from ko_tui.ovn.explain.model import ExplainedTrace, ObjectRef
from ko_tui.ovn.explain.symbolic_packet import UNKNOWN
from ko_tui.ovn.explain.verdict import acl_use, egress_port, main_outcome, next_hop, packet_at, port_group
from ko_tui.ovn.output.trace_model import MISROUTED, Outcome, Stage, Verdict
from ko_tui.util.regex import regex

_TIER = "reg8[30..31]"  # the match of an ACL in a tier of its own: a policy of the whole cluster
_RULE_NUMBER = regex(r"\.ingress\.allow\.IPv[46]\.(\d+)")  # in the name of an address set
_NEXT_HOP = regex(r"reg0 = ([0-9a-fA-F.:]+);")
# what ovn-northd adds to the match of an ACL
_ROUTE = regex(r"ip[46]\.(src|dst) == ([0-9a-fA-F.:/]+)")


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
    cluster: Cluster, plan: TracePlan, explained: ExplainedTrace, with_end: bool | None = True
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

    cluster: Cluster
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
            text := why_route_unused(self.cluster, outcome.datapath, self.plan.packet.ip_dst)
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
            except NotFoundError:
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
        if thing is None or thing.kind not in dict(CLUSTER_POLICY_KINDS):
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
        answers = self.cluster.cache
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
    ends = load_balancer_backends(explained.trace) if packet.get(field) == UNKNOWN else ()
    return {**packet, field: host_of(ends[0]), port: ends[0].rpartition(":")[2]} if ends else packet


def allowing_rule(cluster: Cluster, plan: TracePlan, explained: ExplainedTrace) -> Cause:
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
            rule = "".join(describe_rules(listed, thing.namespace, "ingress")[int(found[1]) :][:1])
        return Cause(text_for("cause.allowed", name=thing.path, rule=rule).strip(), thing)
    return Cause(text_for("cause.not_blocked"))


def _spec(cluster: Cluster, thing: ObjectRef) -> Spec:
    """Return the spec of an object, at most a minute old. Raises the source's errors."""
    resource = KINDS[thing.kind]
    ask = lambda: cluster.source.get(resource, thing.namespace, thing.name).spec  # noqa: E731
    return cluster.cache.get(("spec", thing.kind, thing.path), ask, max_age=60.0).value


# -- Which rule of a policy, security group, subnet or VPC stops a packet, in words --


# -- Policies of the whole cluster: AdminNetworkPolicy and its kind --


# -- Security groups, subnets and VPCs of Kube-OVN --


# -- What to do next: what to look at where a trace ends, and what it does not see --


def service_endpoints(result: TraceResult) -> Sequence[str]:
    """Return the endpoints that the Service's own flow chooses among."""
    return result.balanced or load_balancer_backends(result.explained.trace)
