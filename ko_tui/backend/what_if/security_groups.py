"""Write a SecurityGroup as a port group, address sets and ACLs.

Names, priorities and matches are those of Kube-OVN 1.12 to 1.17 (pkg/controller, pkg/ovs).
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from typing import Any

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.what_if.manifests import ObjectManifest
from ko_tui.backend.what_if.northbound import (
    DENY_ALL_GROUP,
    DIRECTIONS,
    INGRESS,
    AclSpec,
    NorthboundTransaction,
    TrafficDirection,
    dhcp_matches,
    ip_field,
)
from ko_tui.backend.what_if.notes import MAX_NAMED_PODS
from ko_tui.i18n import tr
from ko_tui.ovn.ovsdb.rows import Row, many
from ko_tui.ovn.row_names import security_group_port_group

MEMBER_PREFIX = "associated_sg_"
"""With the name of a group, the external ID of a port that is "true" for its members."""

DEFAULT_GROUP = "default-securitygroup"
_DENY_PRIORITY = 2003
_SAME_GROUP_PRIORITY = 2004
_BASE_PRIORITY = 2005
_HIGHEST_PRIORITY = 18484
_HIGHEST_PRIORITY_BEFORE_1_16 = 2300
_FIRST_TIER = 2
_FIRST_RELEASE_WITH_TWO_TIERS = (1, 16)
_ACL_ACTIONS = {"allow": "allow-related", "pass": "pass"}
_IP_FIELDS = ("ip4", "ip6")


def put_security_group(_: Cluster, group: ObjectManifest, transaction: NorthboundTransaction) -> None:
    """Create or replace a SecurityGroup."""
    port_group = security_group_port_group(group.name)
    acls = [acl for direction in DIRECTIONS for acl in _acls(group, direction, transaction)]
    ports = _put_address_sets(group.name, transaction)
    if not ports:
        transaction.notes.append(tr("No pod has SecurityGroup {name}.", name=group.name))
    transaction.put_port_group(port_group, ports, acls, {"type": "security_group", "sg": group.name})
    _put_deny_all(transaction, _existing_port_groups(transaction) | {port_group})


def put_members(groups: Iterable[str], transaction: NorthboundTransaction) -> None:
    """Write the ports and addresses of security groups after their pods have changed."""
    port_groups = _existing_port_groups(transaction)
    for group in groups:
        port_group = security_group_port_group(group)
        if port_group in port_groups:
            ports = transaction.port_references(_put_address_sets(group, transaction))
            transaction.change("Port_Group", {"name": port_group}, {"ports": ports})
    _put_deny_all(transaction, port_groups)


def delete_security_group(_: Cluster, group: ObjectManifest, transaction: NorthboundTransaction) -> None:
    """Delete the port group and address sets of a SecurityGroup. Its pods stay in the group that drops all."""
    transaction.delete("Port_Group", {"name": security_group_port_group(group.name)})
    for ip in _IP_FIELDS:
        transaction.delete("Address_Set", {"name": _address_set(group.name, ip)})
    ports = _member_ports(group.name, transaction)
    if ports:
        pods = [port["external_ids"].get("pod", port["name"]) for port in ports[:MAX_NAMED_PODS]]
        transaction.notes.append(
            tr(
                "Deleting SecurityGroup {name} does not free its pods ({pods}): all traffic that no other group "
                "allows is dropped. Remove it from their security_groups annotation first.",
                name=group.name,
                pods=pods,
            )
        )
    if group.name == DEFAULT_GROUP:
        _leave_group(group, ports, transaction)


def _leave_group(group: ObjectManifest, ports: Iterable[Row], transaction: NorthboundTransaction) -> None:
    for port in ports:
        others = [
            name for name in port["external_ids"].get("security_groups", "").split("/") if name != group.name
        ]
        ids = port["external_ids"] | {
            f"{MEMBER_PREFIX}{group.name}": "false",
            "security_groups": "/".join(others),
        }
        external_ids = {key: value for key, value in ids.items() if value}
        transaction.change("Logical_Switch_Port", {"name": port["name"]}, {"external_ids": external_ids})


def _member_ports(group: str, transaction: NorthboundTransaction) -> list[Row]:
    member_id = f"{MEMBER_PREFIX}{group}"
    ports = transaction.database.table("Logical_Switch_Port").containing(member_id)
    return [port for port in ports if port["external_ids"].get(member_id) == "true"]


def _put_address_sets(group: str, transaction: NorthboundTransaction) -> list[str]:
    """Write the addresses of a group's members, and return the names of their ports."""
    ports = _member_ports(group, transaction)
    addresses = [address for port in ports for address in _port_addresses(port)]
    for ip in _IP_FIELDS:
        members = [address for address in addresses if ip_field(address) == ip]
        transaction.put_address_set(_address_set(group, ip), members, {"sg": group})
    return [port["name"] for port in ports]


def _address_set(group: str, ip: str) -> str:
    """Return the name of the set with the "ip4" or "ip6" addresses of a group's members."""
    return f"{security_group_port_group(group)}.associated.v{ip[-1]}"


def _existing_port_groups(transaction: NorthboundTransaction) -> set[str]:
    return {row["name"] for row in transaction.database.table("Port_Group").rows(("name",))}


def _port_addresses(port: Row) -> Iterator[str]:
    for mac_and_ips in many(port["port_security"]) or many(port["addresses"]):
        yield from mac_and_ips.split()[1:]


def _tiers(release: tuple[int, int]) -> tuple[int, ...]:
    return (_FIRST_TIER, _FIRST_TIER + 1) if release >= _FIRST_RELEASE_WITH_TWO_TIERS else (_FIRST_TIER,)


def _acls(
    group: ObjectManifest, direction: TrafficDirection, transaction: NorthboundTransaction
) -> Iterator[AclSpec]:
    """Yield the ACLs of a group for one direction."""
    at_member = f"{direction.port_field} == @{security_group_port_group(group.name)}"
    for match in _base_matches(direction):
        for tier in _tiers(transaction.release):
            yield AclSpec(direction.acl_direction, _BASE_PRIORITY, f"{at_member} && {match}", tier=tier)
    tier = _rule_tier(group, direction, transaction)
    if group.spec.get("allowSameGroupTraffic"):
        for ip in _IP_FIELDS:
            match = f"{at_member} && {ip} && {ip}.{direction.remote} == ${_address_set(group.name, ip)}"
            yield AclSpec(direction.acl_direction, _SAME_GROUP_PRIORITY, match, tier=tier)
    highest_priority = _highest_priority(transaction)
    field = f"{direction.name}Rules"
    for index, rule in enumerate(group.spec.get(field) or []):
        transaction.notes += _unknown_protocol_notes(f"spec.{field}[{index}]", rule)
        priority = highest_priority - int(rule.get("priority") or 0)
        match = f"{at_member} && {_rule_match(rule, direction)}"
        action = _ACL_ACTIONS.get(rule.get("policy"), "drop")
        if action == "pass" and highest_priority != _HIGHEST_PRIORITY:  # it came with the tiers
            action = "drop"
        yield AclSpec(direction.acl_direction, priority, match, action, tier=tier)


def _rule_tier(group: ObjectManifest, direction: TrafficDirection, transaction: NorthboundTransaction) -> int:
    """Return the ACL tier of a direction's rules. Kube-OVN 1.16 writes them again only if the rules have changed."""
    wanted = _FIRST_TIER + int(group.spec.get("tier") or 0)
    is_unchanged = _rules(group.old.spec, direction) == _rules(group.spec, direction)
    if not is_unchanged or transaction.release < _FIRST_RELEASE_WITH_TWO_TIERS:
        return wanted
    parent = security_group_port_group(group.name)
    tiers = (
        int(acl.get("tier", wanted))
        for acl in transaction.database.table("ACL").containing(parent)
        if acl["external_ids"].get("parent") == parent
        and acl["direction"] == direction.acl_direction
        and acl["priority"] != _BASE_PRIORITY
    )
    current = next(tiers, wanted)
    if current != wanted:
        transaction.notes.append(
            tr(
                "The {direction} rules of {name} stay in tier {tier} until one of them changes.",
                direction=direction.name,
                name=group.title,
                tier=current - _FIRST_TIER,
            )
        )
    return current


def _rules(spec: Mapping[str, Any], direction: TrafficDirection) -> tuple[bool, list[dict[str, Any]]]:
    """Return whether members may reach each other, and the rules of a direction without their empty fields."""
    rules = spec.get(f"{direction.name}Rules") or ()
    return bool(spec.get("allowSameGroupTraffic")), [
        {name: value for name, value in rule.items() if value} for rule in rules
    ]


def _unknown_protocol_notes(path: str, rule: Mapping[str, Any]) -> Iterator[str]:
    protocol = rule.get("protocol") or "all"
    if protocol not in ("all", "tcp", "udp", "icmp"):
        yield tr(
            "{path} has the protocol {protocol}, not tcp, udp or icmp: the rule applies to all protocols and ports.",
            path=path,
            protocol=protocol,
        )


def _highest_priority(transaction: NorthboundTransaction) -> int:
    """Return the ACL priority from which a rule's priority is subtracted. Existing ACLs can show the newer one."""
    if transaction.release >= _FIRST_RELEASE_WITH_TWO_TIERS:
        return _HIGHEST_PRIORITY
    for acl in transaction.rows("ACL"):
        is_of_group = acl["external_ids"].get("parent", "").startswith("ovn.sg.")
        if is_of_group and acl["priority"] > _HIGHEST_PRIORITY_BEFORE_1_16:
            return _HIGHEST_PRIORITY
    return _HIGHEST_PRIORITY_BEFORE_1_16


def _base_matches(direction: TrafficDirection) -> Iterator[str]:
    """Yield the matches that every security group allows: ARP, neighbor discovery, DHCP and VRRP."""
    router_message = 134 if direction is INGRESS else 133  # advertisement or solicitation
    yield "arp"
    yield f"icmp6.type == {{130, {router_message}, 135, 136}} && icmp6.code == 0 && ip.ttl == 255"
    yield from dhcp_matches(direction)
    yield "ip.proto == 112"


def _rule_match(rule: Mapping[str, Any], direction: TrafficDirection) -> str:
    ip = "ip6" if rule.get("ipVersion") == "ipv6" else "ip4"
    peer = rule.get("remoteAddress")
    if rule.get("remoteType") == "securityGroup":
        peer = f"${_address_set(str(rule.get('remoteSecurityGroup')), ip)}"
    terms = [ip, f"{ip}.{direction.remote} == {peer}"]
    local_address = rule.get("localAddress")
    if local_address:
        terms.append(f"{ip}.{direction.local} == {local_address}")
    protocol = rule.get("protocol")
    if protocol == "icmp":
        terms.append(f"icmp{ip[-1]}")
    elif protocol in ("tcp", "udp"):
        terms.append(f"{rule.get('portRangeMin')} <= {protocol}.dst <= {rule.get('portRangeMax')}")
        if local_address:
            terms.append(
                f"{rule.get('sourcePortRangeMin')} <= {protocol}.src <= {rule.get('sourcePortRangeMax')}"
            )
    return " && ".join(terms)


def _put_deny_all(transaction: NorthboundTransaction, port_groups: set[str]) -> None:
    """Write the port group that drops what no rule allows, for the ports with one of these ``port_groups``."""
    ports = []
    for port in transaction.database.table("Logical_Switch_Port").containing("security_groups"):
        groups = port["external_ids"].get("security_groups", "").split("/")
        if any(security_group_port_group(group) in port_groups for group in groups if group):
            ports.append(port["name"])
    acls = []
    for direction in DIRECTIONS:
        match = f"{direction.port_field} == @{DENY_ALL_GROUP} && ip"
        for tier in _tiers(transaction.release):
            acls.append(AclSpec(direction.acl_direction, _DENY_PRIORITY, match, "drop", tier=tier))
    transaction.put_port_group(
        DENY_ALL_GROUP, ports, acls, {"type": "security_group", "sg": "kubeovn_deny_all"}
    )
