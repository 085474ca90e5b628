"""Write a NetworkPolicy as a port group, address sets and ACLs.

Names, priorities and matches are those of Kube-OVN 1.12 to 1.17 (pkg/controller, pkg/ovs/ovn-nb-acl.go).
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.endpoints import Endpoint
from ko_tui.backend.cluster.label_selectors import format_selector
from ko_tui.backend.source import SUBNETS
from ko_tui.backend.views import Subnet
from ko_tui.backend.what_if.manifests import ObjectManifest, cannot_apply
from ko_tui.backend.what_if.northbound import (
    DENY_ALL_GROUP,
    DIRECTIONS,
    EGRESS,
    AclSpec,
    NorthboundTransaction,
    TrafficDirection,
    dhcp_matches,
    ip_field,
)
from ko_tui.backend.what_if.notes import MAX_NAMED_PODS, selection_note
from ko_tui.backend.what_if.policies import (
    FAMILIES,
    IPV6,
    PolicyFamily,
    PolicyNames,
    delete_policy,
    port_matches,
)
from ko_tui.backend.what_if.workloads import Workloads
from ko_tui.i18n import tr

_ALLOW_PRIORITY = 2001
_DROP_PRIORITY = 2000
_ENFORCEMENT_ANNOTATION = "ovn.kubernetes.io/network_policy_enforcement"
_NETWORKS_ANNOTATION = "ovn.kubernetes.io/network_policy_for"
_LAX_PROTOCOLS = "(tcp || udp || sctp)"
_FIRST_LAX_RELEASE = (1, 15)
"""This release also gives ipBlocks their own ACLs, and no longer allows the gateway."""

_IpBlock = Mapping[str, Any]


def put_network_policy(cluster: Cluster, policy: ObjectManifest, transaction: NorthboundTransaction) -> None:
    """Create or replace a NetworkPolicy. Raises UnsupportedChangeError."""
    if _NETWORKS_ANNOTATION in policy.annotations and transaction.release >= (1, 16):
        raise cannot_apply(f"{policy.title}: metadata.annotations.{_NETWORKS_ANNOTATION}")
    _PolicyWriter(cluster, policy, transaction).write()


class _PolicyWriter:
    """Writes one NetworkPolicy. The methods that yield ACLs also write the address sets that these refer to."""

    def __init__(self, cluster: Cluster, policy: ObjectManifest, transaction: NorthboundTransaction) -> None:
        self._cluster = cluster
        self._policy = policy
        self._transaction = transaction
        self._workloads = Workloads(cluster, transaction.notes)
        self._names = PolicyNames.of(policy)
        selected = self._workloads.pods(policy.spec.get("podSelector"), None, policy.namespace)
        self._pods = [pod for pod in selected if not pod.why_untraceable]
        addresses = [ip for pod in self._pods for ip in pod.ips]
        self._families = [family for family in FAMILIES if family.select(addresses)]
        self._is_lax = transaction.release >= _FIRST_LAX_RELEASE and _is_lax(policy, transaction)

    def write(self) -> None:
        transaction = self._transaction
        policy = self._policy
        delete_policy(policy, transaction)
        acls = list(self._acls()) if self._families else []
        ports = [pod.lsp for pod in self._pods]
        transaction.put_port_group(self._names.port_group, ports, acls, self._names.port_group_ids())
        transaction.notes.append(
            selection_note(policy, self._pods, format_selector(policy.spec.get("podSelector")))
        )
        if secured := transaction.group_members(DENY_ALL_GROUP, self._pods):
            names = [pod.key for pod in secured[:MAX_NAMED_PODS]]
            transaction.notes.append(
                tr("No effect on pods with a security group, which decides first: {names}.", names=names)
            )

    def _acls(self) -> Iterator[AclSpec]:
        for direction in DIRECTIONS:
            if _isolates(self._policy.spec, direction):
                yield from self._default_acls(direction)
                for index, rule in enumerate(self._policy.spec.get(direction.name) or []):
                    yield from self._rule_acls(direction, index, rule)
        if self._is_lax:
            return
        if self._transaction.release < _FIRST_LAX_RELEASE:
            yield from _gateway_acls(self._cluster, self._pods)
        elif IPV6 in self._families:
            yield AclSpec("from-lport", _ALLOW_PRIORITY, "icmp6", "allow-stateless", after_lb=True)
            yield AclSpec("to-lport", _ALLOW_PRIORITY, "icmp6", "allow-stateless")

    def _default_acls(self, direction: TrafficDirection) -> Iterator[AclSpec]:
        """Yield the ACL that drops what no rule allows, and the exceptions of lax enforcement."""
        name = self._policy.key
        yield self._acl(direction, _LAX_PROTOCOLS if self._is_lax else "ip", name, _DROP_PRIORITY, "drop")
        if self._is_lax:
            for match in dhcp_matches(direction):
                yield self._acl(direction, match, name)

    def _rule_acls(
        self, direction: TrafficDirection, index: int, rule: Mapping[str, Any]
    ) -> Iterator[AclSpec]:
        namespace = self._policy.namespace
        ports = port_matches(rule.get("ports") or [], self._workloads, namespace)
        for family in self._families:
            name = f"np/{self._names.name}.{namespace}/{direction.name}/{family.name}/{index}"
            for match, name_suffix in self._peer_matches(direction, index, rule, family):
                for port in ports:
                    yield self._acl(direction, f"ip && {match}{port}", f"{name}{name_suffix}")

    def _peer_matches(
        self, direction: TrafficDirection, index: int, rule: Mapping[str, Any], family: PolicyFamily
    ) -> Iterator[tuple[str, str]]:
        """Write the address sets of a rule. Yield each match for its peers, with the suffix for the ACL's name."""
        allowed, blocks = self._peers(rule.get(direction.peers_key), family)
        excepted: list[str] = []
        if self._transaction.release < _FIRST_LAX_RELEASE:
            for block in blocks:
                allowed.append(block["cidr"])
                excepted += block.get("except") or []
            blocks = []
        prefix = f"{self._names.port_group}.{direction.name}"
        allow_set = f"{prefix}.allow.{family.name}.{index}"
        except_set = f"{prefix}.except.{family.name}.{index}"
        self._transaction.put_address_set(allow_set, allowed, self._names.address_set_ids(direction))
        self._transaction.put_address_set(except_set, excepted, self._names.address_set_ids(direction))
        field = f"{family.field}.{direction.remote}"
        if allowed:
            yield f"{field} == ${allow_set} && {field} != ${except_set}", ""
        if blocks:
            yield _blocks_match(field, blocks), "/ipBlock"

    def _peers(
        self, peers: Sequence[Mapping[str, Any]] | None, family: PolicyFamily
    ) -> tuple[list[str], list[_IpBlock]]:
        """Return the addresses of the pods that the peers select, and their ipBlocks."""
        if not peers:
            return [family.any_cidr], []
        addresses: list[str] = []
        blocks: list[_IpBlock] = []
        for peer in peers:
            block = peer.get("ipBlock")
            if block and ip_field(block["cidr"]) == family.field:
                blocks.append(block)
            if "podSelector" in peer or "namespaceSelector" in peer:
                namespace = self._policy.namespace
                pods = self._workloads.peers(
                    peer.get("podSelector"), peer.get("namespaceSelector"), namespace
                )
                addresses += family.select(ip for pod in pods for ip in pod.ips)
        return addresses, blocks

    def _acl(
        self,
        direction: TrafficDirection,
        match: str,
        name: str,
        priority: int = _ALLOW_PRIORITY,
        action: str = "allow-related",
    ) -> AclSpec:
        """Return an ACL for the pods of the policy."""
        match = f"{direction.port_field} == @{self._names.port_group} && {match}"
        return AclSpec(direction.acl_direction, priority, match, action, name, after_lb=direction is EGRESS)


def _isolates(spec: Mapping[str, Any], direction: TrafficDirection) -> bool:
    """Return whether a policy applies to a direction. An empty list of rules does not count: the API drops it."""
    policy_types = spec.get("policyTypes") or ["Ingress"]
    return direction.name.capitalize() in policy_types or bool(spec.get(direction.name))


def _is_lax(policy: ObjectManifest, transaction: NorthboundTransaction) -> bool:
    """Return whether a policy blocks only TCP, UDP and SCTP. Without an annotation, follow the existing policies."""
    if _ENFORCEMENT_ANNOTATION in policy.annotations:
        return policy.annotations[_ENFORCEMENT_ANNOTATION] == "lax"
    drops = [
        acl
        for acl in transaction.rows("ACL")
        if acl["priority"] == _DROP_PRIORITY and acl["action"] == "drop"
    ]
    return bool(drops) and all(_LAX_PROTOCOLS in acl["match"] for acl in drops)


def _gateway_acls(cluster: Cluster, pods: Sequence[Endpoint]) -> Iterator[AclSpec]:
    """Yield the ACLs that let the pods reach their gateways, up to Kube-OVN 1.14."""
    gateways = {gateway for pod in pods for gateway in pod.gateway.split(",") if gateway}
    for switch in sorted({pod.switch for pod in pods}):
        gateways.update(Subnet(cluster.source.get(SUBNETS, "", switch)).u2o_interconnection_ips)
    for gateway in sorted(gateways):
        ip = ip_field(gateway)
        yield AclSpec("to-lport", _ALLOW_PRIORITY, f"{ip}.src == {gateway}", "allow-stateless")
        yield AclSpec(
            "from-lport", _ALLOW_PRIORITY, f"{ip}.dst == {gateway}", "allow-stateless", after_lb=True
        )
    if IPV6.select(gateways):
        yield AclSpec("from-lport", _ALLOW_PRIORITY, "nd || nd_ra || nd_rs", "allow-stateless", after_lb=True)


def _blocks_match(field: str, blocks: Sequence[_IpBlock]) -> str:
    matches = []
    for block in blocks:
        match = f"{field} == {block['cidr']}"
        if exceptions := block.get("except"):
            match += f" && {field} != {{{', '.join(exceptions)}}}"
        matches.append(f"({match})")
    return matches[0] if len(matches) == 1 else f"({' || '.join(matches)})"
