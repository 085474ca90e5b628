"""Write a NetworkPolicy as a port group, address sets and ACLs.

Names, priorities and matches are those of Kube-OVN 1.12 to 1.17 (pkg/controller, pkg/ovs/ovn-nb-acl.go).
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from ko_tui.backend.cluster.addresses import split_addresses
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.controller import controller_flags
from ko_tui.backend.cluster.endpoints import Endpoint
from ko_tui.backend.cluster.label_selectors import format_selector
from ko_tui.backend.finding import Finding, Severity
from ko_tui.backend.source import NETWORK_POLICIES, SUBNETS
from ko_tui.backend.views import DEFAULT_PROVIDER, Subnet
from ko_tui.backend.what_if.manifests import ObjectManifest
from ko_tui.backend.what_if.node_acls import delete_node_acls, put_node_acls
from ko_tui.backend.what_if.northbound import (
    DENY_ALL_GROUP,
    DIRECTIONS,
    EGRESS,
    VENDOR_IDS,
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
    LOGGED_ACTIONS_ANNOTATION,
    PolicyFamily,
    delete_policy,
    if_enforced,
    names_of,
    port_match,
)
from ko_tui.backend.what_if.workloads import Workloads, pod_addresses
from ko_tui.i18n import tr

FIRST_RELEASE_WITHOUT_CLUSTER_IPS = (1, 16)
"""Before this release, a peer also stands for the cluster IPs of the Services that select its pods."""

_ALLOW_PRIORITY = 2001
_DROP_PRIORITY = 2000
_ENFORCEMENT_ANNOTATION = "ovn.kubernetes.io/network_policy_enforcement"
_NETWORKS_ANNOTATION = "ovn.kubernetes.io/network_policy_for"
_LOG_ANNOTATION = "ovn.kubernetes.io/enable_log"
_LOG_RATE_ANNOTATION = "ovn.kubernetes.io/acl_log_meter_rate"
_LAX_PROTOCOLS = "(tcp || udp || sctp)"
_FIRST_RELEASE_WITH_NETWORKS = (1, 16)
_FIRST_LAX_RELEASE = (1, 15)
"""This release also gives ipBlocks their own ACLs, limits the rate of logs, and no longer allows the gateway."""
_NO_RULE = "all"  # in place of a rule's index, for a direction without rules

_Fields = Mapping[str, Any]


@if_enforced
def put_network_policy(cluster: Cluster, policy: ObjectManifest, transaction: NorthboundTransaction) -> None:
    """Create or replace a NetworkPolicy."""
    _PolicyWriter(cluster, policy, transaction).write()
    if not policy.old.name:
        put_node_acls(cluster, transaction)


@if_enforced
def delete_network_policy(
    cluster: Cluster, policy: ObjectManifest, transaction: NorthboundTransaction
) -> None:
    """Delete the rows of a NetworkPolicy."""
    delete_policy(cluster, policy, transaction)
    for direction in DIRECTIONS:
        transaction.delete("Meter", {"name": _meter_name(policy, direction)})
    if not cluster.source.list(NETWORK_POLICIES).items:
        delete_node_acls(cluster, transaction)


class _PolicyWriter:
    """Writes one NetworkPolicy. The methods that yield ACLs also write the address sets that these refer to."""

    def __init__(self, cluster: Cluster, policy: ObjectManifest, transaction: NorthboundTransaction) -> None:
        self._cluster = cluster
        self._policy = policy
        self._transaction = transaction
        self._workloads = Workloads(cluster, transaction.notes)
        self._names = names_of(policy)
        self._providers = _providers(policy, transaction.release)
        nics = self._workloads.pods(policy.spec.get("podSelector"), None, policy.namespace)
        self._nics = [nic for nic in nics if self._providers is None or nic.provider in self._providers]
        networks = [network for nic in self._nics for network in split_addresses(nic.cidr) or nic.ips]
        self._families = [family for family in FAMILIES if family.select(networks)]
        self._is_legacy = transaction.release < _FIRST_LAX_RELEASE
        self._is_lax = not self._is_legacy and _is_lax(cluster, policy, transaction)
        self._logs = policy.annotations.get(_LOG_ANNOTATION) == "true"
        rate = policy.annotations.get(_LOG_RATE_ANNOTATION, "").strip()
        self._log_rate = int(rate) if rate.isdecimal() and self._logs and not self._is_legacy else 0

    def write(self) -> None:
        transaction = self._transaction
        acls = [acl for direction in DIRECTIONS for acl in self._direction_acls(direction)]
        acls += self._gateway_acls()
        ports = [nic.lsp for nic in self._nics]
        transaction.put_port_group(self._names.port_group, ports, acls, self._names.port_group_ids())
        running = [nic for nic in self._nics if not nic.why_untraceable]
        selector = format_selector(self._policy.spec.get("podSelector"))
        transaction.notes.append(selection_note(self._policy, running, selector))
        if secured := transaction.group_members(DENY_ALL_GROUP, running):
            names = [pod.key for pod in secured[:MAX_NAMED_PODS]]
            transaction.notes.append(
                tr("No effect on pods with a security group, which decides first: {names}.", names=names)
            )

    def _direction_acls(self, direction: TrafficDirection) -> Iterator[AclSpec]:
        rules = self._policy.spec.get(direction.name) or []
        isolates = _isolates(self._policy.spec, direction)
        kept = {_NO_RULE, *map(str, range(len(rules)))} if isolates else set()
        for name in self._transaction.address_sets(self._names.address_set_ids(direction.name)):
            if name.rpartition(".")[2] not in kept:
                self._transaction.delete("Address_Set", {"name": name})
        if not isolates or not self._families:
            return
        self._put_meter(direction)
        yield from self._default_acls(direction)
        for family in self._families:
            for index, rule in enumerate(rules):
                yield from self._rule_acls(direction, family, str(index), rule)
            if not rules:
                match = self._put_address_sets(direction, family, _NO_RULE, (), ())
                yield self._allow(direction, match, self._acl_name(direction, family, _NO_RULE))

    def _put_meter(self, direction: TrafficDirection) -> None:
        transaction = self._transaction
        name = _meter_name(self._policy, direction)
        transaction.delete("Meter", {"name": name})
        if self._log_rate:
            band = {"action": "drop", "rate": self._log_rate, "burst_size": 1, "external_ids": VENDOR_IDS}
            bands = [transaction.insert("Meter_Band", band)]
            transaction.insert(
                "Meter", {"name": name, "unit": "pktps", "bands": bands, "external_ids": VENDOR_IDS}
            )

    def _default_acls(self, direction: TrafficDirection) -> Iterator[AclSpec]:
        """Yield the ACL that drops what no rule allows, and the exceptions of lax enforcement."""
        name = self._policy.key
        match = _LAX_PROTOCOLS if self._is_lax else "ip"
        yield self._acl(direction, match, name, drops=True, logs=self._logs)
        if self._is_lax:
            yield from (self._acl(direction, match, name) for match in dhcp_matches(direction))

    def _rule_acls(
        self, direction: TrafficDirection, family: PolicyFamily, index: str, rule: _Fields
    ) -> Iterator[AclSpec]:
        peers = rule.get(direction.peers_key)
        allowed = family.select(self._selected_addresses(peers)) if peers else [family.any_cidr]
        blocks = [peer["ipBlock"] for peer in peers or () if peer.get("ipBlock")]
        blocks = [block for block in blocks if ip_field(block["cidr"]) == family.field]
        excepted: list[str] = []
        if self._is_legacy:
            allowed += [block["cidr"] for block in blocks]
            excepted = [cidr for block in blocks for cidr in block.get("except") or ()]
        name = self._acl_name(direction, family, index)
        match = self._put_address_sets(direction, family, index, allowed, excepted)
        ports = self._port_matches(rule)
        if allowed:
            yield from (self._allow(direction, f"{match}{port}", name) for port in ports)
        elif self._is_legacy:
            yield self._allow(direction, match, name)
        if blocks and not self._is_legacy:
            match = _blocks_match(f"{family.field}.{direction.remote}", blocks)
            yield from (self._allow(direction, f"{match}{port}", f"{name}/ipBlock") for port in ports)

    def _put_address_sets(
        self,
        direction: TrafficDirection,
        family: PolicyFamily,
        index: str,
        allowed: Sequence[str],
        excepted: Sequence[str],
    ) -> str:
        """Write the two address sets of a rule, and return the match for them."""
        prefix = f"{self._names.port_group}.{direction.name}"
        allow_set = f"{prefix}.allow.{family.name}.{index}"
        except_set = f"{prefix}.except.{family.name}.{index}"
        self._transaction.put_address_set(allow_set, allowed, self._names.address_set_ids(direction.name))
        self._transaction.put_address_set(except_set, excepted, self._names.address_set_ids(direction.name))
        field = f"{family.field}.{direction.remote}"
        return f"{field} == ${allow_set} && {field} != ${except_set}"

    def _selected_addresses(self, peers: Sequence[_Fields]) -> Iterator[str]:
        """Yield the addresses of the pods that the peers select."""
        for peer in peers:
            selectors = peer.get("podSelector"), peer.get("namespaceSelector")
            if selectors == (None, None):
                continue
            for pod in self._workloads.peers(*selectors, self._policy.namespace):
                yield from pod_addresses(pod, self._providers)
                if self._transaction.release < FIRST_RELEASE_WITHOUT_CLUSTER_IPS:
                    yield from self._workloads.cluster_ips(pod, with_selectorless=not self._is_legacy)

    def _port_matches(self, rule: _Fields) -> list[str]:
        """Return the end of the match of each ACL of a rule. A rule without ports has one ACL."""
        matches = []
        for port in rule.get("ports") or ():
            number = port.get("port")
            if isinstance(number, str):
                number = self._named_port(number)
            if number != 0 or self._is_legacy:
                matches.append(port_match(port.get("protocol"), number, port.get("endPort")))
        return matches if rule.get("ports") else [""]

    def _named_port(self, name: str) -> int:
        """Return the number for a port name, or 0. Kube-OVN has one for each name in the policy's own namespace.

        Of several, it keeps the first that it sees, and after a restart it sees the pods in any order.
        """
        namespace = self._policy.namespace
        numbers = self._workloads.named_ports(namespace).get(name) or []
        if not numbers:
            self._transaction.notes.append(
                tr("No pod in namespace {namespace} has a port named {name}.", namespace=namespace, name=name)
            )
        if len(numbers) < 2:
            return next(iter(numbers), 0)
        acls = self._transaction.database.table("ACL").containing(f"@{self._names.port_group} ")
        in_use = {acl["match"].rpartition(".dst == ")[2] for acl in acls}
        number = next((number for number in numbers if str(number) in in_use), numbers[0])
        title = tr(
            "The port name {name} has several numbers ({numbers}). Kube-OVN uses the first that it saw "
            "for all pods; what-if assumes {number}.",
            name=name,
            numbers=list(map(str, numbers)),
            number=number,
        )
        self._transaction.findings.append(
            Finding(Severity.UNKNOWN, "what_if.ambiguous_port", title, object=self._policy.title)
        )
        return number

    def _gateway_acls(self) -> Iterator[AclSpec]:
        """Yield the ACLs that let the pods reach their gateways."""
        if self._is_legacy:
            yield from _legacy_gateway_acls(self._cluster, self._nics)
        elif IPV6 in self._families and not self._is_lax:
            yield AclSpec("from-lport", _ALLOW_PRIORITY, "icmp6", "allow-stateless", after_lb=True)
            yield AclSpec("to-lport", _ALLOW_PRIORITY, "icmp6", "allow-stateless")

    def _acl_name(self, direction: TrafficDirection, family: PolicyFamily, index: str) -> str:
        return f"np/{self._names.name}.{self._policy.namespace}/{direction.name}/{family.name}/{index}"

    def _allow(self, direction: TrafficDirection, match: str, name: str) -> AclSpec:
        logs = self._logs and "allow" in self._policy.annotations.get(LOGGED_ACTIONS_ANNOTATION, "").split(
            ","
        )
        return self._acl(direction, f"ip && {match}", name, logs=logs)

    def _acl(
        self, direction: TrafficDirection, match: str, name: str, *, drops: bool = False, logs: bool = False
    ) -> AclSpec:
        """Return an ACL for the pods of the policy."""
        return AclSpec(
            direction.acl_direction,
            _DROP_PRIORITY if drops else _ALLOW_PRIORITY,
            f"{direction.port_field} == @{self._names.port_group} && {match}",
            "drop" if drops else "allow-related",
            name,
            after_lb=direction is EGRESS,
            logs=logs,
            meter=_meter_name(self._policy, direction) if logs and self._log_rate else "",
        )


def _meter_name(policy: ObjectManifest, direction: TrafficDirection) -> str:
    return f"{names_of(policy).port_group}_{direction.acl_direction}_meter"


def _isolates(spec: _Fields, direction: TrafficDirection) -> bool:
    """Return whether a policy applies to a direction. An empty list of rules does not count: the API drops it."""
    policy_types = spec.get("policyTypes") or ["Ingress"]
    return direction.name.capitalize() in policy_types or bool(spec.get(direction.name))


def _providers(policy: ObjectManifest, release: tuple[int, int]) -> set[str] | None:
    """Return the providers of the NICs to which a policy is limited; None for all."""
    annotation = policy.annotations.get(_NETWORKS_ANNOTATION, "").strip()
    if not annotation or release < _FIRST_RELEASE_WITH_NETWORKS:
        return None
    providers = set()
    for network in map(str.strip, annotation.split(",")):
        namespace, _, name = network.partition("/")
        providers.add(DEFAULT_PROVIDER if network.lower() == DEFAULT_PROVIDER else f"{name}.{namespace}.ovn")
    return providers


def _is_lax(cluster: Cluster, policy: ObjectManifest, transaction: NorthboundTransaction) -> bool:
    """Return whether a policy blocks only TCP, UDP and SCTP: by its annotation, else by the controller's flag.

    If the flag is unknown, the ACLs of the policies without the annotation show it.
    """
    enforcement = policy.annotations.get(_ENFORCEMENT_ANNOTATION, controller_flags(cluster).np_enforcement)
    if enforcement is not None:
        return enforcement == "lax"
    policies = [
        policy.old if other.key == policy.key else other
        for other in cluster.source.list(NETWORK_POLICIES).items
    ]
    keys = {other.key for other in policies if _ENFORCEMENT_ANNOTATION not in other.annotations}
    return any(acl["name"] in keys and _LAX_PROTOCOLS in acl["match"] for acl in transaction.rows("ACL"))


def _legacy_gateway_acls(cluster: Cluster, pods: Sequence[Endpoint]) -> Iterator[AclSpec]:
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


def _blocks_match(field: str, blocks: Sequence[_Fields]) -> str:
    matches = []
    for block in blocks:
        match = f"{field} == {block['cidr']}"
        if exceptions := block.get("except"):
            match += f" && {field} != {{{', '.join(exceptions)}}}"
        matches.append(f"({match})" if exceptions and len(blocks) > 1 else match)
    return f"({' || '.join(matches)})"
