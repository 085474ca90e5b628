"""The ACLs of a SecurityGroup, and of the port group that drops what no group allows.

Names, priorities and matches are those of Kube-OVN 1.12 to 1.17 (pkg/controller, pkg/ovs).
"""

from collections.abc import Iterable, Iterator, Sequence

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.network.policies.acls import (
    DENY_ALL_GROUP,
    DIRECTIONS,
    INGRESS,
    AclSpec,
    TrafficDirection,
    dhcp_matches,
)
from ko_tui.backend.network.policies.peers import (
    GroupMembers,
)
from ko_tui.backend.network.policies.policy import Policy, Rule
from ko_tui.backend.network.policies.rows import ACL_ACTIONS, FAMILIES, AddressSetSpec, PolicyRows
from ko_tui.ovn.addresses import split_addresses
from ko_tui.ovn.explain.priorities import GROUP_BASE_PRIORITIES
from ko_tui.ovn.ovsdb.rows import Row, many
from ko_tui.ovn.row_names import SECURITY_GROUP_PREFIX, security_group_port_group

MEMBER_PREFIX = "associated_sg_"
"""With the name of a group, the external ID of a port that is "true" for its members."""

DEFAULT_GROUP = "default-securitygroup"
_DENY_PRIORITY = 2003
_SAME_GROUP_PRIORITY = 2004
_LOW_BASE_PRIORITY = 2005
_FIRST_WITH_BASE_ON_TOP = {(1, 16): (1, 16, 22), (1, 17): (1, 17, 3)}  # by release
_HIGHEST_PRIORITY = 18484
_HIGHEST_PRIORITY_BEFORE_1_16 = 2300
FIRST_TIER = 2
FIRST_RELEASE_WITH_TWO_TIERS = (1, 16)
IP_FIELDS = ("ip4", "ip6")


def security_group_rows(
    group: Policy,
    members: Sequence[Endpoint],
    addresses: Sequence[str],
    version: tuple[int, int, int],
    existing: Sequence[Row] = (),
) -> PolicyRows:
    """Return the rows of a SecurityGroup. After an edit, its rules keep the tier of its ``existing`` ACLs."""
    release = version[:2]
    highest = highest_priority(release, existing)
    may_keep_tier = release >= FIRST_RELEASE_WITH_TWO_TIERS and group.item.metadata.generation != 1
    acls: list[AclSpec] = []
    for direction in DIRECTIONS:
        tier = current_tier(existing, direction) if may_keep_tier else None
        acls += _base_acls(group, direction, release, _base_priority(version, existing))
        acls += _rule_acls(
            group, direction, tier if tier in _tiers(release) and tier else wanted_tier(group), highest
        )
    port_group = security_group_port_group(group.item.name)
    return PolicyRows(
        port_group, port_group_ids(group.item.name), members, acls, member_sets(group.item.name, addresses)
    )


def port_group_ids(group: str) -> dict[str, str]:
    """Return the external IDs of a group's port group."""
    return {"type": "security_group", "sg": group}


def member_sets(group: str, addresses: Sequence[str]) -> list[AddressSetSpec]:
    """Return the address sets of a group whose members have these addresses."""
    return [
        AddressSetSpec(member_set(group, family.field), family.select(addresses), {"sg": group})
        for family in FAMILIES
    ]


def port_addresses(port: Row) -> Iterator[str]:
    """Yield the addresses that a port adds to the address sets of its groups.

    Without port security, its VIPs are only in its external IDs. They count since 1.16.18.
    """
    yield from split_addresses(port["external_ids"].get("vips", ""))
    for mac_and_ips in many(port["port_security"]) or many(port["addresses"]):
        yield from mac_and_ips.split()[1:]


def _base_acls(
    group: Policy, direction: TrafficDirection, release: tuple[int, int], priority: int
) -> Iterator[AclSpec]:
    for match in _base_matches(direction):
        for tier in _tiers(release):
            of_members = f"{_at_member(group, direction)} && {match}"
            yield AclSpec(direction.acl_direction, priority, of_members, tier=tier, is_basic=True)


def _base_priority(version: tuple[int, int, int], acls: Iterable[Row]) -> int:
    """Return the priority of the base ACLs: that of most existing ones, else that of the version."""
    in_use = [acl["priority"] for acl in acls if acl["priority"] in GROUP_BASE_PRIORITIES]
    first = _FIRST_WITH_BASE_ON_TOP.get(version[:2], max(_FIRST_WITH_BASE_ON_TOP.values()))
    return max(
        in_use, key=in_use.count, default=_HIGHEST_PRIORITY if version >= first else _LOW_BASE_PRIORITY
    )


def _at_member(group: Policy, direction: TrafficDirection) -> str:
    return f"{direction.port_field} == @{security_group_port_group(group.item.name)}"


def _rule_acls(group: Policy, direction: TrafficDirection, tier: int, highest: int) -> Iterator[AclSpec]:
    """Yield the ACLs of a group's rules for one direction. They are in ``tier``, and below the priority ``highest``."""
    at_member = _at_member(group, direction)
    if group.allows_same_group:
        for ip in IP_FIELDS:
            match = f"{at_member} && {ip} && {ip}.{direction.remote} == ${member_set(group.item.name, ip)}"
            yield AclSpec(direction.acl_direction, _SAME_GROUP_PRIORITY, match, tier=tier)
    for rule in group.rules(direction.name):
        priority = highest - rule.priority
        match = f"{at_member} && {_rule_match(rule, direction)}"
        action = ACL_ACTIONS[rule.action]
        if action == "pass" and highest != _HIGHEST_PRIORITY:  # it came with the tiers
            action = "drop"
        yield AclSpec(direction.acl_direction, priority, match, action, tier=tier)


def deny_all_acls(release: tuple[int, int]) -> Iterator[AclSpec]:
    """Yield the ACLs that drop what no security group allows."""
    for direction in DIRECTIONS:
        match = f"{direction.port_field} == @{DENY_ALL_GROUP} && ip"
        for tier in _tiers(release):
            yield AclSpec(direction.acl_direction, _DENY_PRIORITY, match, "drop", tier=tier)


def member_set(group: str, ip: str) -> str:
    """Return the name of the set with the "ip4" or "ip6" addresses of a group's members."""
    return f"{security_group_port_group(group)}.associated.v{ip[-1]}"


def wanted_tier(group: Policy) -> int:
    """Return the ACL tier that a group's spec gives its rules."""
    return FIRST_TIER + group.group_tier


def current_tier(acls: Iterable[Row], direction: TrafficDirection) -> int | None:
    """Return the tier in which the ACLs of a group have the rules of a direction; None if they have no rule."""
    rules = (
        acl
        for acl in acls
        if acl["direction"] == direction.acl_direction and acl["priority"] not in GROUP_BASE_PRIORITIES
    )
    return next((acl.get("tier") for acl in rules), None)


def highest_priority(release: tuple[int, int], acls: Iterable[Row]) -> int:
    """Return the ACL priority from which a rule's priority is subtracted. Existing ``acls`` can show the newer one."""
    if release >= FIRST_RELEASE_WITH_TWO_TIERS:
        return _HIGHEST_PRIORITY
    for acl in acls:
        is_of_group = acl["external_ids"].get("parent", "").startswith(SECURITY_GROUP_PREFIX)
        if is_of_group and acl["priority"] > _HIGHEST_PRIORITY_BEFORE_1_16:
            return _HIGHEST_PRIORITY
    return _HIGHEST_PRIORITY_BEFORE_1_16


def _tiers(release: tuple[int, int]) -> tuple[int, ...]:
    return (FIRST_TIER, FIRST_TIER + 1) if release >= FIRST_RELEASE_WITH_TWO_TIERS else (FIRST_TIER,)


def _base_matches(direction: TrafficDirection) -> Iterator[str]:
    """Yield the matches that every security group allows: ARP, neighbor discovery, DHCP and VRRP."""
    router_message = 134 if direction is INGRESS else 133  # advertisement or solicitation
    yield "arp"
    yield f"icmp6.type == {{130, {router_message}, 135, 136}} && icmp6.code == 0 && ip.ttl == 255"
    yield from dhcp_matches(direction)
    yield "ip.proto == 112"


def _rule_match(rule: Rule, direction: TrafficDirection) -> str:
    ip = f"ip{rule.ip_version}"
    (peer,) = rule.peers
    remote = f"${member_set(peer.group, ip)}" if isinstance(peer, GroupMembers) else rule.networks[0].cidr
    terms = [ip, f"{ip}.{direction.remote} == {remote}"]
    if rule.local_address:
        terms.append(f"{ip}.{direction.local} == {rule.local_address}")
    for port in rule.ports:
        protocol = port.protocol.lower()
        if protocol == "icmp":
            terms.append(f"icmp{rule.ip_version}")
            continue
        terms.append(f"{port.port} <= {protocol}.dst <= {port.end_port}")
        if rule.local_address:
            first, last = rule.source_ports
            terms.append(f"{first} <= {protocol}.src <= {last}")
    return " && ".join(terms)
