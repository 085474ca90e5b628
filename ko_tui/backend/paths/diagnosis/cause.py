"""The cause of a lost packet in Kubernetes terms: the policy rule and the condition that fails, or the route.

Sources: the Kubernetes API reference (NetworkPolicy, AdminNetworkPolicy), kube-ovn pkg/apis/kubeovn/v1, and
ovn-northd(8) for the router tables of routes and policies.
"""

from collections.abc import Callable, Hashable, Mapping, Sequence
from enum import Enum, auto
from functools import partial

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.kinds.policies import SecurityGroup
from ko_tui.backend.access.kinds.registry import CLUSTER_POLICY_KINDS, KINDS
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.access.kinds.vpcs import Vpc
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.access.source import NODES, NotFoundError
from ko_tui.backend.model.facts.pod_labels import pod_labels
from ko_tui.backend.model.facts.policies import namespace_labels
from ko_tui.backend.model.facts.services import load_balancer_backends
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.flows.owners import flow_objects
from ko_tui.backend.model.flows.shared import shared_flows
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.names.kinds import kubernetes_owner
from ko_tui.backend.model.names.lookup import endpoint_of_port, known_names, owner_of_address
from ko_tui.backend.model.rows import address_set, northbound_rows
from ko_tui.backend.model.shared_facts import object_fact
from ko_tui.backend.model.simulator import southbound_is_cached
from ko_tui.backend.network.policies.acls import DENY_ALL_GROUP
from ko_tui.backend.network.policies.decoding import decode_policy
from ko_tui.backend.network.policies.explanations import (
    denying_rule,
    describe_overriding_exception,
    explain_security_groups,
    failed_rule,
    overriding_exceptions,
)
from ko_tui.backend.network.policies.peers import Peer
from ko_tui.backend.network.policies.policy import Policy
from ko_tui.backend.paths.diagnosis.deciding_route import ROUTE_PREFIX, route_name
from ko_tui.backend.paths.diagnosis.deciding_rules import (
    ClusterPolicyRule,
    DecidingRoute,
    DeletedPolicy,
    DiscardRoute,
    NetworkPolicyRule,
    OtherPlatformAcl,
    PrivateSubnet,
    Refused,
    RemovedAcl,
    RouteNotUsed,
    RouterPolicy,
    SecurityGroupRule,
    SeveralPolicies,
    SubnetAcl,
)
from ko_tui.backend.paths.diagnosis.kube_ovn_policies import (
    acl_match,
    explain_policy_route,
    explain_private_subnet,
    explain_subnet_acl,
    is_flow_of,
    subnet_acl_number,
)
from ko_tui.backend.paths.diagnosis.route_rules import router_with_own_next_hop
from ko_tui.backend.paths.diagnosis.traced_packet import TracedPacket, chosen_hop
from ko_tui.backend.paths.diagnosis.unused_rows import unused_route
from ko_tui.ovn.addresses import in_networks
from ko_tui.ovn.explain.objects import ObjectNames, owner_label
from ko_tui.ovn.explain.other_platforms import is_of_other_platform
from ko_tui.ovn.explain.priorities import acl_use, port_group
from ko_tui.ovn.explain.trace.symbolic_packet import UNKNOWN
from ko_tui.ovn.explain.trace.verdict import packet_at
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.output.trace_model import Outcome, Stage
from ko_tui.ovn.packet import host_of
from ko_tui.ovn.reason import Reason
from ko_tui.ovn.row_names import PolicyNames, port_group_of
from ko_tui.ovn.verdict import Verdict
from ko_tui.texts.i18n import N_, join, tr
from ko_tui.util.regex import regex

_WHOLE_GROUP = regex(r"port == @([\w.]+) && (?:ip|\(ip4 \|\| ip6\)|\(tcp \|\| udp \|\| sctp\))\)?$")


class CauseDetail(Enum):
    """How much the title of a cause has to show."""

    PEER = auto()  # why this very peer does not match
    RULE = auto()  # only the rule, so that all peers that fail by it get the same title
    OBJECT = auto()  # the title is not shown, so no labels are read


def find_cause(trace: TracedPacket, model: Model, detail: CauseDetail = CauseDetail.PEER) -> Finding | None:
    """Return the rule or route that stops a packet; None if there is none. Raises KoError.

    ``cause`` of the finding is the object that a person would change. The title is "" if only that object is known.
    """
    outcome = trace.outcome
    if outcome is None:
        return None
    return _CauseSearch(model, trace, outcome, detail).find()


def route_past_nodes(trace: TracedPacket, model: Model) -> Finding | None:
    """Return the route of the default VPC that keeps a cluster IP from the nodes, or None. Raises KoError."""
    is_diverted = trace.stays_untranslated and trace.goes_to_physical_network and trace.last_hop
    if not is_diverted or trace.outcome is None or trace.source.vpc != model.flags.cluster_router:
        return None
    return _CauseSearch(model, trace, trace.outcome, CauseDetail.PEER).route_to(trace.last_hop)


class _CauseSearch(Struct, frozen=True):
    """The search for the cause of one outcome. The methods raise the errors of the source."""

    model: Model
    trace: TracedPacket
    outcome: Outcome
    detail: CauseDetail

    @property
    def cluster(self) -> Cluster:
        return self.model.cluster

    def find(self) -> Finding | None:
        trace = self.trace
        outcome = self.outcome
        if outcome.reason is Reason.RESOLVE:
            return self.route_to(trace.unresolved_hop) if trace.unresolved_hop else None
        if outcome.reason is Reason.MISROUTED or self._is_dropped_at_other_port():
            return self.route_to("")
        if outcome.reason is Reason.ROUTE and outcome.decided is not None:
            return self._discard_route(outcome.decided)
        if outcome.reason is Reason.NO_ROUTE and (unused := self._unused_route()):
            return unused
        if (
            outcome.verdict is not Verdict.DROPPED
            or outcome.decided is None
            or outcome.reason is Reason.ACL_DEFAULT
        ):
            return None
        return self._refusing_rule(outcome.decided)

    def _is_dropped_at_other_port(self) -> bool:
        """Return whether port security drops the packet because a route took it to the wrong port."""
        port = self.trace.egress_port
        return (
            self.outcome.reason is Reason.PORT_SECURITY
            and bool(port)
            and self.trace.destination.lsp not in ("", port)
        )

    def _discard_route(self, stage: Stage) -> Finding | None:
        if not ROUTE_PREFIX.search(stage.match):
            return None
        router = self.outcome.datapath
        text = tr(
            "Static route {prefix} on {router} discards the packet.", prefix=route_name(stage), router=router
        )
        return Finding.of(DiscardRoute(text, self._route_object(stage, router)))

    def _unused_route(self) -> Finding | None:
        router = self.outcome.datapath
        text = unused_route(self.trace, self.model)
        return Finding.of(RouteNotUsed(text, ObjectRef("Vpc", router))) if text else None

    def _refusing_rule(self, stage: Stage) -> Finding | None:
        """Return the router policy or ACL that drops the packet, with the detail :class:`Refused`."""
        if stage.name != "lr_in_policy" and "_acl" not in stage.name:
            return None
        direction = "egress" if stage.name.startswith("ls_in") else "ingress"
        packet = with_first_backend(packet_at(self.outcome, self.trace.flows.stages), self.trace)
        target = packet.get(f"ip{self.trace.packet.family}.dst", "")
        refused = Refused(self._peer(packet, direction), direction, target)
        cause = self._router_policy(stage) if stage.name == "lr_in_policy" else self._acl(stage, refused)
        return cause and cause.having(refused)

    def _router_policy(self, stage: Stage) -> Finding:
        vpc = ObjectRef("Vpc", self.outcome.datapath)
        text = explain_policy_route(Vpc(_get(self.cluster, vpc)), stage)
        return Finding.of(RouterPolicy(text, self._route_object(stage, vpc.name) or vpc))

    def _acl(self, stage: Stage, refused: Refused) -> Finding | None:
        """Return the policy, security group or subnet behind an ACL."""
        use = acl_use(stage)
        if use not in ("acl_np_drop", "acl_sg_deny_all"):
            use = self._moved_default_drop(stage, refused) or use
        if use in ("acl_sg_deny_all", "acl_sg_rule"):
            return self._security_groups(stage, refused)
        if use == "acl_private_subnet" and (private := self._private_subnet(refused)):
            return private
        group = port_group(stage.match)
        if use == "acl_np_drop" and group is not None:
            names = known_names(self.cluster, self.trace.source, self.trace.destination)
            policy = names.known_port_group(group[1])
            if policy is not None and policy.kind == "NetworkPolicy":
                if not self._mentions_peer and (first := self._network_policy(policy, refused)).cause:
                    return first
                return self._network_policies([policy, *self._other_policies(stage, refused, names)], refused)
        return self._other_acl(stage, refused, is_of_switch=group is None)

    def _moved_default_drop(self, stage: Stage, refused: Refused) -> str | None:
        """Return the purpose of a drop for all traffic of a port group. Another release may change its priority."""
        group = _WHOLE_GROUP.search(stage.match)
        if group is None:
            return None
        if group[1] == DENY_ALL_GROUP:
            return "acl_sg_deny_all"
        owner = known_names(self.cluster, self.trace.source, self.trace.destination).known_port_group(
            group[1]
        )
        is_policy = owner is not None and owner.kind == "NetworkPolicy"
        return "acl_np_drop" if owner and is_policy and self._network_policy(owner, refused).title else None

    def _security_groups(self, stage: Stage, refused: Refused) -> Finding | None:
        pod = self.trace.destination if refused.direction == "ingress" else self.trace.source
        if not pod.lsp:  # a Service or a floating IP
            pod = endpoint_of_port(self.cluster, self.trace.egress_port) or pod
        groups = [ObjectRef("SecurityGroup", name) for name in pod.security_groups]
        if not groups:
            return None
        _, deciding = port_group(stage.match) or ("", "")
        for group in groups:
            if port_group_of(group.kind, "", group.name) == deciding:
                text = tr(
                    "A rule of SecurityGroup {name} drops it: {match}.",
                    name=group.name,
                    match=acl_match(stage.match),
                )
                return Finding.of(SecurityGroupRule(text, group))
        policies = [_policy(self.cluster, group) for group in groups]
        text = explain_security_groups(
            policies, refused.peer, refused.direction, mention_peer=self._mentions_peer
        )
        return Finding.of(SecurityGroupRule(text, groups[0]))

    def _private_subnet(self, refused: Refused) -> Finding | None:
        reference = ObjectRef("Subnet", self.outcome.datapath)
        subnet = Subnet(_get(self.cluster, reference))
        if not subnet.spec.private:
            return None
        target = refused.target if refused.direction == "ingress" else ""
        text = explain_private_subnet(subnet, refused.peer, target, mention_peer=self._mentions_peer)
        return Finding.of(PrivateSubnet(text, reference))

    def _other_policies(self, stage: Stage, refused: Refused, names: ObjectNames) -> list[ObjectRef]:
        """Return the other NetworkPolicies that isolate the same pod. This alone does not load the database."""
        if not southbound_is_cached(self.cluster):
            return []
        port = self.trace.egress_port if refused.direction == "ingress" else self.trace.packet.inport
        shared = shared_flows(self.cluster)
        owners = map(names.known_port_group, shared.port_groups(shared.of_port(stage.uuid, port, {})))
        return [owner for owner in owners if owner and owner.kind == "NetworkPolicy"]

    def _network_policies(self, policies: Sequence[ObjectRef], refused: Refused) -> Finding:
        """Return why none of the policies allows the packet."""
        causes = {policy.path: self._network_policy(policy, refused) for policy in policies}
        first = min(causes.values(), key=lambda cause: cause.cause is None)  # one that still exists
        if len(causes) == 1:
            return first
        titles = (
            f"{name}: {cause.title}" if cause.cause else cause.title
            for name, cause in sorted(causes.items())
            if cause.title
        )
        return replace(first, title=join(" ", titles)).having(SeveralPolicies(sorted(causes)))

    def _network_policy(self, policy: ObjectRef, refused: Refused) -> Finding:
        direction = refused.direction
        try:
            decoded = _policy(self.cluster, policy)
        except NotFoundError:
            return Finding.of(DeletedPolicy(policy.path))
        for number, cidr in overriding_exceptions(decoded, refused.peer, direction):
            if cidr in self._except_set(policy, direction, number):
                return Finding.of(
                    NetworkPolicyRule(describe_overriding_exception(number, cidr, direction), policy)
                )
        text = failed_rule(decoded, refused.peer, direction, mention_peer=self._mentions_peer)
        if text and direction == "egress" and refused.peer.port == "53":
            text = join(" ", (text, tr("DNS needs an egress rule for UDP and TCP 53.")))
        return Finding.of(NetworkPolicyRule(text, policy))

    def _except_set(self, policy: ObjectRef, direction: str, number: int) -> Sequence[str]:
        """Return the networks that OVN excludes from all peers of a rule. From Kube-OVN 1.15 on, there are none."""
        group = PolicyNames.of("NetworkPolicy", policy.namespace, policy.name).port_group
        name = f"{group}.{direction}.except.IPv{self.trace.packet.family}.{number - 1}"
        return address_set(self.model, name) or ()

    def _other_acl(self, stage: Stage, refused: Refused, *, is_of_switch: bool) -> Finding | None:
        """Return the ACL of a subnet, or the cluster-wide policy, by the northbound row behind a flow."""
        reference = ObjectRef("Subnet", self.outcome.datapath)
        row = flow_objects(self.cluster, [stage.uuid], required="ACL").get(stage.uuid) if stage.uuid else None
        if row is None and stage.uuid and not self._has_acl_for(stage):
            return Finding.of(RemovedAcl(reference))
        if row is not None and is_of_other_platform(row):
            text = tr("The ACL belongs to {owner}.", owner=owner_label(row))
            return Finding.of(OtherPlatformAcl(text, replace(row, owner=None)))
        policy = self._cluster_policy(row, refused) if row is not None else None
        if policy is not None or not is_of_switch:
            return policy
        subnet = Subnet(_get(self.cluster, reference))
        if row is not None and not subnet_acl_number(subnet, stage):  # it was added by hand
            reference = replace(row, owner=None)
        return Finding.of(SubnetAcl(explain_subnet_acl(subnet, stage), reference))

    def _has_acl_for(self, stage: Stage) -> bool:
        """Return whether an ACL gives this flow. Equal ACLs of several switches share a flow, which has no owner."""
        acls = northbound_rows(self.model, "ACL", "priority", "match")
        return any(is_flow_of(stage, acl["priority"], acl["match"]) for acl in acls)

    def _cluster_policy(self, row: ObjectRef, refused: Refused) -> Finding | None:
        policy = kubernetes_owner(row)
        if policy is None or policy.kind not in CLUSTER_POLICY_KINDS:
            return None
        text = denying_rule(
            _policy(self.cluster, policy),
            refused.peer,
            refused.direction,
            partial(self.cluster.objects, NODES),
        )
        return Finding.of(ClusterPolicyRule(text, policy))

    @property
    def _mentions_peer(self) -> bool:
        return self.detail is CauseDetail.PEER

    def _peer(self, packet: Mapping[str, str], direction: str) -> Peer:
        """Return the end of the connection that the rules of ``direction`` select."""
        protocol = self.trace.packet.protocol
        side = "src" if direction == "ingress" else "dst"
        address = packet.get(f"ip{self.trace.packet.family}.{side}", "")
        owner = self._owner(self.trace.source if direction == "ingress" else self.trace.destination, address)
        peer = Peer(
            owner.key if owner else address,
            address,
            protocol=protocol.upper(),
            port=packet.get(f"{protocol}.dst", ""),
        )
        return peer if owner is None else _with_labels(self.cluster, peer, owner, self.detail)

    def _owner(self, expected: Endpoint, address: str) -> Endpoint | None:
        if expected.kind not in ("service", "address") and address in expected.ips:
            return expected
        return owner_of_address(self.cluster, address)

    def route_to(self, hop: str) -> Finding | None:
        """Return the route or policy that chose ``hop``. "" is any next hop that leads past the receiver's subnet."""
        for step in reversed(self.trace.flows.stages):
            stage = step.stage
            chosen = chosen_hop(stage)
            if not chosen or hop not in ("", chosen):
                continue
            if stage.name == "lr_in_policy":
                text = self._describe_policy_route(stage, step.datapath, chosen, is_misrouted=not hop)
            else:
                text = self._describe_route(stage, step.datapath, chosen, is_misrouted=not hop)
            if not text:
                return None
            return Finding.of(DecidingRoute(text, self._route_object(stage, step.datapath)))
        return None

    @property
    def _traffic(self) -> str:
        return tr("DNS queries") if self.trace.packet.dst_port == 53 else tr("in-cluster traffic")

    def _describe_policy_route(self, stage: Stage, router: str, hop: str, *, is_misrouted: bool) -> str:
        text = (
            N_("Policy route {priority} on {router} diverts {traffic} to {hop}. It matches {match}.")
            if is_misrouted
            else N_("Policy route {priority} on {router} leads to next hop {hop}. It matches {match}.")
        )
        return tr(
            text, priority=stage.priority, router=router, traffic=self._traffic, hop=hop, match=stage.match
        )

    def _describe_route(self, stage: Stage, router: str, hop: str, *, is_misrouted: bool) -> str:
        route = ROUTE_PREFIX.search(stage.match)
        if route is None:
            return ""
        side, prefix = route.group(1, 2)
        if side == "dst" and is_misrouted:
            return tr(
                "Static route {prefix} → {hop} on {router} takes precedence over the receiver's subnet.",
                prefix=prefix,
                hop=hop,
                router=router,
            )
        if side == "dst":
            return tr(
                "Route {prefix} on {router} leads to next hop {hop}.", prefix=prefix, hop=hop, router=router
            )
        if not is_misrouted and router_with_own_next_hop(self.trace, self.model):
            return unused_route(self.trace, self.model) or tr(
                "Router {router} has no route to {address}.", router=router, address=self.trace.last_address()
            )
        if is_misrouted or self.trace.destination.kind not in ("address", "node"):
            return tr(
                "Static route src-ip {prefix} on {router} diverts {traffic} to {hop}.",
                traffic=self._traffic,
                prefix=prefix,
                hop=hop,
                router=router,
            )
        return tr(
            "Static route src-ip {prefix} on {router} leads to next hop {hop}.",
            prefix=prefix,
            hop=hop,
            router=router,
        )

    def _route_object(self, stage: Stage, router: str) -> ObjectRef | None:
        """Return the Vpc if its spec has the route or policy of a flow, and otherwise the northbound row."""
        row = flow_objects(self.cluster, [stage.uuid]).get(stage.uuid) if stage.uuid else None
        if row is None:
            return None
        reference = ObjectRef("Vpc", router)
        vpc = Vpc(_get(self.cluster, reference))
        in_spec = {route.cidr for route in vpc.spec.static_routes} | {
            route.match for route in vpc.spec.policy_routes
        }
        return reference if in_spec & {row.name, stage.match} else replace(row, owner=None)


def rules_selecting(cluster: Cluster, cause: Finding) -> Callable[[Endpoint], Hashable] | None:
    """Return a function for which rules of a cause's policy select an endpoint as their peer. Raises KoError.

    Peers with equal values get the same title, apart from their names. Returns None if all peers do.
    """
    refused = cause.detail(Refused)
    is_of_policy = isinstance(cause.fault, NetworkPolicyRule | ClusterPolicyRule | SecurityGroupRule)
    if cause.cause is None or refused is None or not is_of_policy:
        return None
    direction = refused.direction
    family = 6 if ":" in refused.peer.address else 4
    if isinstance(cause.fault, SecurityGroupRule):
        items = cluster.source.list(SecurityGroup.resource).items
        rules = [rule for item in items for rule in decode_policy("SecurityGroup", item).rules(direction)]
        remotes = sorted({network.cidr for rule in rules for network in rule.networks})
        return lambda endpoint: tuple(in_networks(endpoint.ip(family), remote) for remote in remotes)
    policy_rules = _policy(cluster, cause.cause).rules(direction)

    def selecting(endpoint: Endpoint) -> Hashable:
        peer = _with_labels(cluster, Peer(address=endpoint.ip(family)), endpoint, CauseDetail.RULE)
        return tuple(rule.selects_peer(peer, partial(cluster.objects, NODES)) for rule in policy_rules)

    return selecting


def _with_labels(cluster: Cluster, peer: Peer, owner: Endpoint, detail: CauseDetail) -> Peer:
    """Return a peer with the namespace and the labels of its pod, if it has one."""
    if owner.host_network or not owner.namespace:  # a node, or a port of another platform
        return peer
    return replace(
        peer,
        namespace=owner.namespace,
        labels=_labels(cluster, owner, detail),
        namespace_labels=namespace_labels(cluster, owner.namespace),
    )


def _labels(cluster: Cluster, pod: Endpoint, detail: CauseDetail) -> Mapping[str, str]:
    if detail is CauseDetail.OBJECT:
        return {}
    # With the inventory, many peers are traced for the same rule, so one list is cheaper.
    if detail is not CauseDetail.PEER and cluster.known_inventory() is not None:
        labels = pod_labels(cluster).get((pod.namespace, pod.name, pod.uid))
        if labels is not None:
            return labels
    return _object(cluster, "Pod", pod.namespace, pod.name).labels


def with_first_backend(packet: Mapping[str, str], trace: TracedPacket) -> Mapping[str, str]:
    """Return the fields of a packet to a Service as they are for its first endpoint, if ovn-trace chose none."""
    address_field = f"ip{trace.packet.family}.dst"
    backends = load_balancer_backends(trace.flows.trace) if packet.get(address_field) == UNKNOWN else ()
    if not backends:
        return packet
    port = backends[0].rpartition(":")[2]
    return {**packet, address_field: host_of(backends[0]), f"{trace.packet.protocol}.dst": port}


def _get(cluster: Cluster, reference: ObjectRef) -> KubeObject:
    return _object(cluster, reference.kind, reference.namespace, reference.name)


@object_fact
def _object(cluster: Cluster, kind: str, namespace: str, name: str) -> KubeObject:
    return cluster.source.get(KINDS[kind].resource, namespace, name)


def _policy(cluster: Cluster, reference: ObjectRef) -> Policy:
    return decode_policy(reference.kind, _get(cluster, reference))
