"""Write a SecurityGroup as a port group, address sets and ACLs."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from typing import Any

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.commands.what_if.policies import policy_to_write
from ko_tui.backend.network.policies.acls import DENY_ALL_GROUP, DIRECTIONS, AclSpec, TrafficDirection
from ko_tui.backend.network.policies.policy import Policy, Rule
from ko_tui.backend.network.policies.security_groups import (
    DEFAULT_GROUP,
    FIRST_RELEASE_WITH_TWO_TIERS,
    FIRST_TIER,
    IP_FIELDS,
    MEMBER_PREFIX,
    current_tier,
    deny_all_acls,
    group_acls,
    highest_priority,
    member_set,
    member_sets,
    port_addresses,
    port_group_ids,
    wanted_tier,
)
from ko_tui.backend.network.writers.manifests import ObjectManifest
from ko_tui.backend.network.writers.northbound import NorthboundTransaction
from ko_tui.backend.network.writers.notes import MAX_NAMED_PODS
from ko_tui.ovn.ovsdb.rows import Row
from ko_tui.ovn.row_names import security_group_port_group
from ko_tui.texts.i18n import tr


def put_security_group(_: Cluster, group: ObjectManifest, transaction: NorthboundTransaction) -> None:
    """Create or replace a SecurityGroup."""
    port_group = security_group_port_group(group.name)
    policy = policy_to_write(group.kind, group.as_object())
    acls = [acl for direction in DIRECTIONS for acl in _acls(group, policy, direction, transaction)]
    ports = _put_address_sets(group.name, transaction)
    if not ports:
        transaction.notes.append(tr("No pod has SecurityGroup {name}.", name=group.name))
    transaction.put_port_group(port_group, ports, acls, port_group_ids(group.name))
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
    for ip in IP_FIELDS:
        transaction.delete("Address_Set", {"name": member_set(group.name, ip)})
    ports = _member_ports(group.name, transaction)
    if ports:
        pods = [port["external_ids"].get("pod", port["name"]) for port in ports[:MAX_NAMED_PODS]]
        transaction.notes.append(
            tr(
                "Deleting SecurityGroup {name} does not lift the restrictions on its pods ({pods}): all "
                "traffic that no other group allows is dropped. Remove it from their security_groups "
                "annotation first.",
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
    addresses = [address for port in ports for address in port_addresses(port)]
    for address_set in member_sets(group, addresses):
        transaction.put_address_set(address_set.name, address_set.addresses, address_set.external_ids)
    return [port["name"] for port in ports]


def _existing_port_groups(transaction: NorthboundTransaction) -> set[str]:
    return {row["name"] for row in transaction.database.table("Port_Group").rows(("name",))}


def _acls(
    group: ObjectManifest, policy: Policy, direction: TrafficDirection, transaction: NorthboundTransaction
) -> Iterator[AclSpec]:
    """Yield the ACLs of a group for one direction."""
    tier = _rule_tier(group, wanted_tier(policy), direction, transaction)
    for rule in policy.rules(direction.name):
        transaction.notes += _unknown_protocol_notes(rule)
    highest = highest_priority(transaction.release, transaction.rows("ACL"))
    yield from group_acls(policy, direction, transaction.release, tier, highest)


def _rule_tier(
    group: ObjectManifest, wanted: int, direction: TrafficDirection, transaction: NorthboundTransaction
) -> int:
    """Return the ACL tier of a direction's rules. Kube-OVN 1.16 writes them again only if the rules have changed."""
    is_unchanged = _rules(group.old.spec, direction) == _rules(group.spec, direction)
    if not is_unchanged or transaction.release < FIRST_RELEASE_WITH_TWO_TIERS:
        return wanted
    parent = security_group_port_group(group.name)
    acls = transaction.database.table("ACL").containing(parent)
    current = (
        current_tier((acl for acl in acls if acl["external_ids"].get("parent") == parent), direction)
        or wanted
    )
    if current != wanted:
        transaction.notes.append(
            tr(
                "The {direction} rules of {name} stay in tier {tier} until one of them changes.",
                direction=direction.name,
                name=group.title,
                tier=current - FIRST_TIER,
            )
        )
    return current


def _rules(spec: Mapping[str, Any], direction: TrafficDirection) -> tuple[bool, list[dict[str, Any]]]:
    """Return whether members may reach each other, and the rules of a direction without their empty fields."""
    rules = spec.get(f"{direction.name}Rules") or ()
    return bool(spec.get("allowSameGroupTraffic")), [
        {name: value for name, value in rule.items() if value} for rule in rules
    ]


def _unknown_protocol_notes(rule: Rule) -> Iterator[str]:
    if rule.unknown_protocol:
        yield tr(
            "{path} has the protocol {protocol}, not tcp, udp or icmp: the rule applies to all protocols and ports.",
            path=f"spec.{rule.direction}Rules[{rule.index}]",
            protocol=rule.unknown_protocol,
        )


def _put_deny_all(transaction: NorthboundTransaction, port_groups: set[str]) -> None:
    """Write the port group that drops what no rule allows, for the ports with one of these ``port_groups``."""
    ports = []
    for port in transaction.database.table("Logical_Switch_Port").containing("security_groups"):
        groups = port["external_ids"].get("security_groups", "").split("/")
        if any(security_group_port_group(group) in port_groups for group in groups if group):
            ports.append(port["name"])
    acls = deny_all_acls(transaction.release)
    transaction.put_port_group(DENY_ALL_GROUP, ports, acls, port_group_ids("kubeovn_deny_all"))
