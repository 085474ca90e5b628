"""Decode the spec of each kind of policy to a Policy.

Sources: the Kubernetes API reference, the Network Policy API v1alpha1 and v1alpha2, and kube-ovn pkg/apis/kubeovn/v1.
"""

from collections.abc import (
    Sequence,
)
from typing import Literal

from msgspec import Struct, ValidationError, field

from ko_tui.backend.access.cluster.label_selectors import LabelSelector
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.model.unread import UnreadError
from ko_tui.backend.network.policies.peers import (
    Domains,
    GroupMembers,
    Network,
    Nodes,
    Pods,
    PolicyPeer,
)
from ko_tui.backend.network.policies.policy import Action, Policy, PolicyPort, Rule
from ko_tui.texts.i18n import tr
from ko_tui.util.decoders import convert_without_nulls

_ACTIONS = {"Allow": Action.ALLOW, "Accept": Action.ALLOW, "Deny": Action.DENY, "Pass": Action.PASS}
_GROUP_ACTIONS = {"allow": Action.ALLOW, "pass": Action.PASS}  # any other word drops


def decode_policy(kind: str, item: KubeObject) -> Policy:
    """Return an object of one of the ``POLICY_KINDS``. Raises UnreadError if its spec does not decode."""
    try:
        spec: _Spec = convert_without_nulls(item.spec, _SPECS[kind])
        return spec.decode(kind, item)
    except ValidationError as error:
        raise UnreadError(
            tr(
                "The spec of {kind} {name} cannot be decoded: {reason}.",
                kind=kind,
                name=item.key,
                reason=str(error),
            ),
            is_error=True,
        ) from None


class _Fields(Struct, frozen=True, rename="camel"):
    """A part of a spec."""


class _PodSelectors(_Fields, frozen=True):
    pod_selector: LabelSelector | None = None
    namespace_selector: LabelSelector | None = None


class _PeerFields(_PodSelectors, frozen=True):
    """A peer of any kind of network policy, or the subject of a cluster-wide one."""

    ip_block: Network | None = None
    namespaces: LabelSelector | None = None
    pods: _PodSelectors | None = None
    nodes: LabelSelector | None = None
    networks: tuple[str, ...] = ()
    domain_names: tuple[str, ...] = ()

    def decode(self, namespace: str) -> Sequence[PolicyPeer]:
        if self.ip_block is not None:
            return [self.ip_block]
        if self.networks:
            return [Network(cidr) for cidr in self.networks]
        if self.nodes is not None:
            return [Nodes(self.nodes)]
        if self.domain_names:
            return [Domains(self.domain_names)]
        return [self.decode_pods(namespace)]

    def decode_pods(self, namespace: str) -> Pods:
        if self.namespaces is not None:
            return Pods({}, self.namespaces)
        if self.pods is not None:
            return Pods(self.pods.pod_selector or {}, self.pods.namespace_selector or {})
        if self.namespace_selector is not None:
            return Pods(self.pod_selector or {}, self.namespace_selector)
        if self.pod_selector is not None:
            return Pods(self.pod_selector, namespace)
        raise ValidationError(tr("a peer or the subject is of an unknown type"))


class _RuleFields(_Fields, frozen=True, kw_only=True):
    sources: tuple[_PeerFields, ...] = field(default=(), name="from")
    destinations: tuple[_PeerFields, ...] = field(default=(), name="to")

    def peers(self, direction: str, namespace: str) -> list[PolicyPeer]:
        entries = self.sources if direction == "ingress" else self.destinations
        return [peer for entry in entries for peer in entry.decode(namespace)]


class _NamespacedRule(_RuleFields, frozen=True):
    ports: tuple[PolicyPort, ...] = ()


class _NetworkPolicySpec(_Fields, frozen=True):
    pod_selector: LabelSelector | None = None
    policy_types: tuple[str, ...] = ()
    ingress: tuple[_NamespacedRule, ...] = ()
    egress: tuple[_NamespacedRule, ...] = ()

    def decode(self, kind: str, item: KubeObject) -> Policy:
        rules = [
            Rule(direction, index, Action.ALLOW, rule.peers(direction, item.namespace), rule.ports)
            for direction, entries in (("ingress", self.ingress), ("egress", self.egress))
            for index, rule in enumerate(entries)
        ]
        default_types = ["ingress", "egress"] if self.egress else ["ingress"]
        policy_types = [name.lower() for name in self.policy_types] or default_types
        return Policy(kind, item, Pods(self.pod_selector or {}, item.namespace), rules, policy_types)


class _PortRange(_Fields, frozen=True):
    start: int
    end: int
    protocol: str = "TCP"


class _DestinationPort(_Fields, frozen=True):
    number: int | None = None
    range: _PortRange | None = None


class _Transport(_Fields, frozen=True):
    destination_port: _DestinationPort = _DestinationPort()

    def decode(self, protocol: str) -> PolicyPort:
        if ports := self.destination_port.range:
            return PolicyPort(protocol, ports.start, ports.end)
        return PolicyPort(protocol, self.destination_port.number)


class _ClusterPort(_Fields, frozen=True):
    """An entry of ``ports``, or of ``protocols``, which replaces it in v1alpha2."""

    port_number: PolicyPort | None = None
    port_range: _PortRange | None = None
    named_port: str = ""
    destination_named_port: str = ""
    tcp: _Transport | None = None
    udp: _Transport | None = None
    sctp: _Transport | None = None

    def decode(self) -> PolicyPort:
        if self.port_number is not None:
            return self.port_number
        if ports := self.port_range:
            return PolicyPort(ports.protocol, ports.start, ports.end)
        if name := self.named_port or self.destination_named_port:
            return PolicyPort("", name)
        for protocol, transport in (("TCP", self.tcp), ("UDP", self.udp), ("SCTP", self.sctp)):
            if transport is not None:
                return transport.decode(protocol)
        raise ValidationError(tr("a port is of an unknown type"))


class _ClusterRule(_RuleFields, frozen=True):
    action: Literal["Allow", "Accept", "Deny", "Pass"]
    name: str = ""
    ports: tuple[_ClusterPort, ...] = ()
    protocols: tuple[_ClusterPort, ...] = ()

    def decode(self, direction: str, index: int) -> Rule:
        peers = self.peers(direction, "")
        if not peers:
            raise ValidationError(tr("a rule has no peers"))
        ports = [port.decode() for port in (*self.ports, *self.protocols)]
        return Rule(direction, index, _ACTIONS[self.action], peers, ports, self.name, bool(self.protocols))


class _ClusterPolicySpec(_Fields, frozen=True):
    subject: _PeerFields
    priority: int | None = None
    tier: str = ""
    ingress: tuple[_ClusterRule, ...] = ()
    egress: tuple[_ClusterRule, ...] = ()

    def decode(self, kind: str, item: KubeObject) -> Policy:
        rules = _decode_rules(self.ingress, self.egress)
        is_baseline = kind == "BaselineAdminNetworkPolicy" or self.tier == "Baseline"
        return Policy(
            kind, item, self.subject.decode_pods(""), rules, priority=self.priority, is_baseline=is_baseline
        )


class _GroupRule(_Fields, frozen=True):
    policy: str = ""
    priority: int = 0
    ip_version: str = ""
    protocol: str = ""
    remote_type: str = ""
    remote_address: str = ""
    remote_security_group: str = ""
    local_address: str = ""
    port_range_min: int = 0
    port_range_max: int = 0
    source_port_range_min: int = 0
    source_port_range_max: int = 0

    def decode(self, direction: str, index: int) -> Rule:
        is_group = self.remote_type == "securityGroup"
        ports = self._ports()
        return Rule(
            direction,
            index,
            _GROUP_ACTIONS.get(self.policy, Action.DENY),
            [GroupMembers(self.remote_security_group) if is_group else Network(self.remote_address)],
            ports,
            priority=self.priority,
            ip_version=6 if self.ip_version == "ipv6" else 4,
            local_address=self.local_address,
            source_ports=(self.source_port_range_min, self.source_port_range_max),
        )

    def _ports(self) -> list[PolicyPort]:
        if self.protocol in ("tcp", "udp"):
            return [PolicyPort(self.protocol.upper(), self.port_range_min, self.port_range_max)]
        return [PolicyPort("ICMP")] if self.protocol == "icmp" else []


class _SecurityGroupSpec(_Fields, frozen=True):
    tier: int = 0
    allow_same_group_traffic: bool = False
    ingress_rules: tuple[_GroupRule, ...] = ()
    egress_rules: tuple[_GroupRule, ...] = ()

    def decode(self, kind: str, item: KubeObject) -> Policy:
        rules = _decode_rules(self.ingress_rules, self.egress_rules)
        return Policy(
            kind,
            item,
            GroupMembers(item.name),
            rules,
            group_tier=self.tier,
            allows_same_group=self.allow_same_group_traffic,
        )


def _decode_rules(
    ingress: Sequence[_ClusterRule | _GroupRule], egress: Sequence[_ClusterRule | _GroupRule]
) -> list[Rule]:
    return [
        *(rule.decode("ingress", index) for index, rule in enumerate(ingress)),
        *(rule.decode("egress", index) for index, rule in enumerate(egress)),
    ]


_Spec = _ClusterPolicySpec | _NetworkPolicySpec | _SecurityGroupSpec
_SPECS: dict[str, type[_Spec]] = {
    "ClusterNetworkPolicy": _ClusterPolicySpec,
    "AdminNetworkPolicy": _ClusterPolicySpec,
    "BaselineAdminNetworkPolicy": _ClusterPolicySpec,
    "NetworkPolicy": _NetworkPolicySpec,
    "SecurityGroup": _SecurityGroupSpec,
}
POLICY_KINDS = tuple(_SPECS)
"""The kinds that allow or deny traffic."""
