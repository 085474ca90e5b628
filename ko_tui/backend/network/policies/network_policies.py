"""The port group, address sets and ACLs of a NetworkPolicy.

Names, priorities and matches are those of Kube-OVN 1.12 to 1.17 (pkg/controller, pkg/ovs/ovn-nb-acl.go).
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import filterfalse
from typing import NamedTuple

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.objects import DEFAULT_PROVIDER
from ko_tui.backend.network.policies.acls import (
    DIRECTIONS,
    EGRESS,
    INGRESS,
    AclSpec,
    TrafficDirection,
    dhcp_matches,
)
from ko_tui.backend.network.policies.peers import (
    Network,
    Pods,
)
from ko_tui.backend.network.policies.policy import Policy, PolicyPort, Rule
from ko_tui.backend.network.policies.rows import (
    FAMILIES,
    IPV6,
    LOGGED_ACTIONS_ANNOTATION,
    AddressSetSpec,
    PolicyFamily,
    PolicyRows,
    port_match,
)
from ko_tui.backend.network.policies.workloads import Workloads, pod_addresses
from ko_tui.ovn.addresses import ip_field, split_addresses
from ko_tui.ovn.ovsdb.rows import Row
from ko_tui.ovn.row_names import for_named_port

FIRST_RELEASE_WITHOUT_CLUSTER_IPS = (1, 16)
"""Before this release, a peer also stands for the cluster IPs of the Services that select its pods."""

_ALLOW_PRIORITY = 2001
_DROP_PRIORITY = 2000
ENFORCEMENT_ANNOTATION = "ovn.kubernetes.io/network_policy_enforcement"
_NETWORKS_ANNOTATION = "ovn.kubernetes.io/network_policy_for"
_LOG_ANNOTATION = "ovn.kubernetes.io/enable_log"
_LOG_RATE_ANNOTATION = "ovn.kubernetes.io/acl_log_meter_rate"
LAX_PROTOCOLS = "(tcp || udp || sctp)"
_FIRST_RELEASE_WITH_NETWORKS = (1, 16)
_FIRST_LAX_RELEASE = (1, 15)
"""This release also gives ipBlocks their own ACLs, limits the rate of logs, and no longer allows the gateway."""
_FIRST_RELEASE_WITH_NAMES_PER_POD = (1, 17)
"""From this release on, each pod has its own number for a named port."""
NO_RULE = "all"  # in place of a rule's index, for a direction without rules


class PolicySettings(Struct, frozen=True):
    """What decides the rows of a NetworkPolicy besides the objects.

    ``is_lax`` is the controller's default. ``port_number`` returns the number for a port name, or 0.
    With ``has_blocks_in_sets``, ipBlocks are in the address sets also in a release that gives them their own ACLs.
    Without ``with_cluster_ips``, the cluster IPs that older releases add to a peer are left out.
    """

    release: tuple[int, int]
    is_lax: bool
    port_number: Callable[[str], int]
    has_blocks_in_sets: bool = False
    with_cluster_ips: bool = True


def network_policy_rows(policy: Policy, workloads: Workloads, settings: PolicySettings) -> PolicyRows:
    """Return the rows of a NetworkPolicy. Raises ClusterError."""
    return _RowBuilder(policy, workloads, settings).rows()


def number_in_use(numbers: Sequence[int], acls: Iterable[Row]) -> int:
    """Return which of the numbers of a port name a policy's ACLs have, else the first; 0 if there is none.

    Before 1.17, Kube-OVN has one number for each name in a namespace. Of several, it keeps the first that it sees,
    and after a restart it sees the pods in any order.
    """
    in_use = {acl["match"].rpartition(".dst == ")[2] for acl in acls}
    return next((number for number in numbers if str(number) in in_use), next(iter(numbers), 0))


def log_rate(policy: Policy, release: tuple[int, int]) -> int:
    """Return to how many packets a second the log of a policy is limited; 0 if it has no Meter."""
    rate = policy.item.annotations.get(_LOG_RATE_ANNOTATION, "").strip()
    logs = policy.item.annotations.get(_LOG_ANNOTATION) == "true"
    return int(rate) if rate.isdecimal() and logs and release >= _FIRST_LAX_RELEASE else 0


class _Peers(NamedTuple):
    """The ``match`` for some peers of a rule. It ``is_idle`` if its address set is empty."""

    match: str
    acl_name: str
    is_idle: bool = False


class _RowBuilder:
    """Builds the rows of one NetworkPolicy. The methods that yield ACLs also collect their address sets."""

    def __init__(self, policy: Policy, workloads: Workloads, settings: PolicySettings) -> None:
        self._policy = policy
        self._workloads = workloads
        self._settings = settings
        self._names = policy.row_names
        self._providers = policy_providers(policy, settings.release)
        nics = workloads.nics(policy.subject)
        self._nics = [nic for nic in nics if self._providers is None or nic.provider in self._providers]
        cidrs = {nic.cidr or ",".join(nic.ips) for nic in self._nics}
        networks = [network for cidr in cidrs for network in split_addresses(cidr)]
        self._families = [family for family in FAMILIES if family.select(networks)]
        self._is_legacy = settings.release < _FIRST_LAX_RELEASE
        enforcement = policy.item.annotations.get(ENFORCEMENT_ANNOTATION)
        self._is_lax = not self._is_legacy and (
            settings.is_lax if enforcement is None else enforcement == "lax"
        )
        self._logs = policy.item.annotations.get(_LOG_ANNOTATION) == "true"
        self._log_rate = log_rate(policy, settings.release)
        self._address_sets: list[AddressSetSpec] = []
        self._idle_acls: list[AclSpec] = []
        self._has_names_per_pod = settings.release >= _FIRST_RELEASE_WITH_NAMES_PER_POD
        self._subgroups: dict[str, PolicyRows] = {}

    def rows(self) -> PolicyRows:
        acls = [acl for direction in DIRECTIONS for acl in self._direction_acls(direction)]
        acls += (replace(acl, is_basic=True) for acl in self._gateway_acls())
        names = self._names
        return PolicyRows(
            names.port_group,
            names.port_group_ids(),
            self._nics,
            acls,
            self._address_sets,
            self._idle_acls,
            list(self._subgroups.values()),
        )

    def _direction_acls(self, direction: TrafficDirection) -> Iterator[AclSpec]:
        if not self._policy.isolates(direction.name) or not self._families:
            return
        rules = self._policy.rules(direction.name)
        yield from self._default_acls(direction)
        for family in self._families:
            for rule in rules:
                yield from self._rule_acls(direction, family, rule)
            if not rules:
                match = self._add_address_sets(direction, family, NO_RULE, (), ())
                yield self._allow(direction, match, self._acl_name(direction, family, NO_RULE))

    def _default_acls(self, direction: TrafficDirection) -> Iterator[AclSpec]:
        """Yield the ACL that drops what no rule allows, and the exceptions of lax enforcement."""
        name = self._policy.item.key
        match = LAX_PROTOCOLS if self._is_lax else "ip"
        yield self._acl(direction, match, name, drops=True, logs=self._logs)
        if self._is_lax:
            yield from (
                replace(self._acl(direction, match, name), is_basic=True) for match in dhcp_matches(direction)
            )

    def _rule_acls(self, direction: TrafficDirection, family: PolicyFamily, rule: Rule) -> Iterator[AclSpec]:
        index = str(rule.index)
        allowed = family.select(self._selected_addresses(rule)) if rule.peers else [family.any_cidr]
        blocks = [block for block in rule.networks if ip_field(block.cidr) == family.field]
        excepted: list[str] = []
        has_blocks_in_sets = self._is_legacy or self._settings.has_blocks_in_sets
        if has_blocks_in_sets:
            allowed += [block.cidr for block in blocks]
            excepted = [cidr for block in blocks for cidr in block.excepted]
        name = self._acl_name(direction, family, index)
        match = self._add_address_sets(direction, family, index, allowed, excepted)
        ports = self._port_matches(rule)
        acls = [self._allow(direction, f"{match}{port}", name) for port in ports]
        if allowed:
            yield from acls
        else:
            self._idle_acls += acls
            if self._is_legacy:
                yield self._allow(direction, match, name)
        peers = [_Peers(match, name, is_idle=not allowed)]
        if blocks and not has_blocks_in_sets:
            match = _blocks_match(f"{family.field}.{direction.remote}", blocks)
            peers.append(_Peers(match, f"{name}/ipBlock"))
            yield from (self._allow(direction, f"{match}{port}", f"{name}/ipBlock") for port in ports)
        for port in filter(self._is_per_pod, rule.ports):
            if direction is EGRESS:
                yield from self._named_egress_acls(family, rule, port)
            else:
                self._add_subgroups(port, peers)

    def _is_per_pod(self, port: PolicyPort) -> bool:
        return self._has_names_per_pod and isinstance(port.port, str)

    def _add_subgroups(self, port: PolicyPort, peers: Sequence[_Peers]) -> None:
        """Allow a named port for ingress: each of its numbers has a port group, with the pods that use that number."""
        subject = self._policy.subject
        assert isinstance(subject, Pods)
        for number, pods in self._workloads.by_port_number(subject, str(port.port), port.protocol).items():
            keys = {pod.key for pod in pods}
            members = [nic for nic in self._nics if nic.pod_key in keys]
            name = for_named_port(self._names.port_group, port.port, port.protocol, number)
            group = self._subgroups.get(name) or PolicyRows(name, self._names.port_group_ids(), members, ())
            acls = list(group.acls)
            idle_acls = list(group.idle_acls)
            for each in peers:
                match = each.match + port_match(replace(port, port=number))
                acl = self._allow(INGRESS, match, f"{each.acl_name}/named/{port.port}/{number}", name)
                (idle_acls if each.is_idle else acls).append(acl)
            self._subgroups[name] = replace(group, acls=acls, idle_acls=idle_acls)

    def _named_egress_acls(self, family: PolicyFamily, rule: Rule, port: PolicyPort) -> Iterator[AclSpec]:
        """Yield the ACLs for a named port: each of its numbers has an address set, with the peers that use it."""
        addresses: dict[int, list[str]] = {}
        for peer in rule.peers or [Pods({}, {})]:
            if isinstance(peer, Pods):
                for number, pods in self._workloads.by_port_number(
                    peer, str(port.port), port.protocol
                ).items():
                    ips = (ip for pod in pods for ip in pod_addresses(pod, self._providers))
                    addresses.setdefault(number, []).extend(family.select(ips))
        allow_set, except_set = self._set_names(EGRESS, family, str(rule.index))
        for number, peers in addresses.items():
            if peers:
                name = for_named_port(allow_set, port.port, port.protocol, number, rule.index)
                self._address_sets.append(
                    AddressSetSpec(name, peers, self._names.address_set_ids(EGRESS.name))
                )
                match = _sets_match(EGRESS, family, name, except_set) + port_match(replace(port, port=number))
                acl_name = f"{self._acl_name(EGRESS, family, str(rule.index))}/named/{port.port}/{number}"
                yield self._allow(EGRESS, match, acl_name)

    def _set_names(self, direction: TrafficDirection, family: PolicyFamily, index: str) -> tuple[str, str]:
        prefix = f"{self._names.port_group}.{direction.name}"
        return f"{prefix}.allow.{family.name}.{index}", f"{prefix}.except.{family.name}.{index}"

    def _add_address_sets(
        self,
        direction: TrafficDirection,
        family: PolicyFamily,
        index: str,
        allowed: Sequence[str],
        excepted: Sequence[str],
    ) -> str:
        """Add the two address sets of a rule, and return the match for them."""
        allow_set, except_set = self._set_names(direction, family, index)
        ids = self._names.address_set_ids(direction.name)
        self._address_sets += (
            AddressSetSpec(allow_set, allowed, ids),
            AddressSetSpec(except_set, excepted, ids),
        )
        return _sets_match(direction, family, allow_set, except_set)

    def _selected_addresses(self, rule: Rule) -> list[str]:
        """Return the addresses of the peers of a rule, without its ipBlocks."""
        addresses: list[str] = []
        for peer in rule.peers:
            if isinstance(peer, Pods):
                addresses += self._pod_addresses(peer)
            elif not isinstance(peer, Network):
                addresses += self._workloads.addresses(peer)
        return addresses

    def _pod_addresses(self, pods: Pods) -> list[str]:
        addresses = self._workloads.provider_addresses(pods, self._providers)
        if self._settings.with_cluster_ips and self._settings.release < FIRST_RELEASE_WITHOUT_CLUSTER_IPS:
            addresses += self._workloads.cluster_ips(pods, with_selectorless=not self._is_legacy)
        return addresses

    def _port_matches(self, rule: Rule) -> list[str]:
        """Return the end of the match of each ACL of a rule. A rule without ports has one ACL."""
        matches = []
        for port in filterfalse(self._is_per_pod, rule.ports):
            number = self._settings.port_number(port.port) if isinstance(port.port, str) else port.port
            if number != 0 or self._is_legacy:
                matches.append(port_match(replace(port, port=number)))
        return matches if rule.ports else [""]

    def _gateway_acls(self) -> Iterator[AclSpec]:
        """Yield the ACLs that let the pods reach their gateways."""
        if self._is_legacy:
            yield from _legacy_gateway_acls(self._workloads, self._nics)
        elif IPV6 in self._families and not self._is_lax:
            yield AclSpec("from-lport", _ALLOW_PRIORITY, "icmp6", "allow-stateless", after_lb=True)
            yield AclSpec("to-lport", _ALLOW_PRIORITY, "icmp6", "allow-stateless")

    def _acl_name(self, direction: TrafficDirection, family: PolicyFamily, index: str) -> str:
        return f"np/{self._names.name}.{self._policy.item.namespace}/{direction.name}/{family.name}/{index}"

    def _allow(self, direction: TrafficDirection, match: str, name: str, group: str = "") -> AclSpec:
        logs = self._logs and "allow" in self._policy.item.annotations.get(
            LOGGED_ACTIONS_ANNOTATION, ""
        ).split(",")
        return self._acl(direction, f"ip && {match}", name, logs=logs, group=group)

    def _acl(
        self,
        direction: TrafficDirection,
        match: str,
        name: str,
        *,
        drops: bool = False,
        logs: bool = False,
        group: str = "",
    ) -> AclSpec:
        """Return an ACL for the pods of the policy, or for those in one of its subgroups."""
        group = group or self._names.port_group
        return AclSpec(
            direction.acl_direction,
            _DROP_PRIORITY if drops else _ALLOW_PRIORITY,
            f"{direction.port_field} == @{group} && {match}",
            "drop" if drops else "allow-related",
            name,
            after_lb=direction is EGRESS,
            logs=logs,
            meter=meter_name(group, direction) if logs and self._log_rate else "",
        )


def _sets_match(direction: TrafficDirection, family: PolicyFamily, allow_set: str, except_set: str) -> str:
    field = f"{family.field}.{direction.remote}"
    return f"{field} == ${allow_set} && {field} != ${except_set}"


def meter_name(port_group: str, direction: TrafficDirection) -> str:
    """Return the name of the Meter that limits the log of one direction."""
    return f"{port_group}_{direction.acl_direction}_meter"


def policy_providers(policy: Policy, release: tuple[int, int]) -> set[str] | None:
    """Return the providers of the NICs to which a policy is limited; None for all."""
    annotation = policy.item.annotations.get(_NETWORKS_ANNOTATION, "").strip()
    if not annotation or release < _FIRST_RELEASE_WITH_NETWORKS:
        return None
    providers = set()
    for network in map(str.strip, annotation.split(",")):
        namespace, _, name = network.partition("/")
        providers.add(DEFAULT_PROVIDER if network.lower() == DEFAULT_PROVIDER else f"{name}.{namespace}.ovn")
    return providers


def _legacy_gateway_acls(workloads: Workloads, pods: Sequence[Endpoint]) -> Iterator[AclSpec]:
    gateways = {gateway for pod in pods for gateway in pod.gateway.split(",") if gateway}
    for switch in sorted({pod.switch for pod in pods}):
        gateways.update(workloads.interconnection_ips(switch))
    for gateway in sorted(gateways):
        ip = ip_field(gateway)
        yield AclSpec("to-lport", _ALLOW_PRIORITY, f"{ip}.src == {gateway}", "allow-stateless")
        yield AclSpec(
            "from-lport", _ALLOW_PRIORITY, f"{ip}.dst == {gateway}", "allow-stateless", after_lb=True
        )
    if IPV6.select(gateways):
        yield AclSpec("from-lport", _ALLOW_PRIORITY, "nd || nd_ra || nd_rs", "allow-stateless", after_lb=True)


def _blocks_match(field: str, blocks: Sequence[Network]) -> str:
    matches = []
    for block in blocks:
        match = f"{field} == {block.cidr}"
        if exceptions := block.excepted:
            match += f" && {field} != {{{', '.join(exceptions)}}}"
        matches.append(f"({match})" if exceptions and len(blocks) > 1 else match)
    return f"({' || '.join(matches)})"
