"""Write the ACLs of a Subnet. Source: Kube-OVN 1.12 to 1.17, pkg/ovs/ovn-nb-acl.go."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Any

from ko_tui.backend.views import Subnet
from ko_tui.backend.what_if.northbound import (
    DIRECTIONS,
    FIRST_TIERED_RELEASE,
    AclSpec,
    ip_field,
)
from ko_tui.backend.what_if.northbound_draft import has_values
from ko_tui.backend.what_if.notes import invalid_match_notes
from ko_tui.backend.what_if.reconciliation import Reconciliation
from ko_tui.ovn.ovsdb.rows import Row

_PRIVATE_DROP_PRIORITY = 1000
_PRIVATE_ALLOW_PRIORITY = 1001
_EAST_WEST_PRIORITY = 1900
_NODE_PRIORITY = 3000
_MAX_NAME_LENGTH = 63


def put_subnet_acls(work: Reconciliation, subnet: Subnet, switch: Row) -> None:
    """Replace the ACLs that Kube-OVN has written for a switch. Those that were added by hand stay."""
    stale = [
        row
        for row in work.draft.children(switch, "acls", "ACL")
        if row["external_ids"].get("parent") == subnet.name
    ]
    for columns in _wanted_rows(work, subnet):
        if existing := next((row for row in stale if has_values(row, columns)), None):
            stale.remove(existing)
        else:
            work.draft.add_child(switch, "acls", "ACL", **columns)
    for row in stale:
        work.draft.drop_child(switch, "acls", row)


def _wanted_rows(work: Reconciliation, subnet: Subnet) -> Iterator[dict[str, Any]]:
    """Yield the columns of each ACL. One of ``spec.acls`` is skipped if ``private`` has the same priority and match."""
    join = work.subnet(work.flags.node_switch)
    private = list(_private_acls(subnet, join.cidrs if join else ())) if subnet.private else []
    for acl in private:
        logging = {"name": subnet.name[:_MAX_NAME_LENGTH], "log": True, "severity": "warning"}
        yield _columns(work, subnet, acl) | (logging if acl.action == "drop" else {})
    taken = {(acl.direction, acl.priority, acl.match) for acl in private}
    for acl in _custom_acls(work, subnet):
        if (acl.direction, acl.priority, acl.match) not in taken:
            columns = _columns(work, subnet, acl)
            columns["external_ids"]["subnet"] = subnet.name
            yield columns


def _columns(work: Reconciliation, subnet: Subnet, acl: AclSpec) -> dict[str, Any]:
    return {
        "direction": acl.direction,
        "priority": acl.priority,
        "match": acl.match,
        "action": acl.action,
        "tier": acl.tier if work.release >= FIRST_TIERED_RELEASE else 0,
        "external_ids": {**work.vendor_ids_since_1_15, "parent": subnet.name},
    }


def _private_acls(subnet: Subnet, node_cidrs: Sequence[str]) -> Iterator[AclSpec]:
    """Yield the ACLs that allow only the subnet itself, the nodes and ``allowSubnets``."""
    yield AclSpec("to-lport", _PRIVATE_DROP_PRIORITY, "ip", "drop")
    for cidr in subnet.cidrs:
        ip = ip_field(cidr)
        yield AclSpec("to-lport", _PRIVATE_ALLOW_PRIORITY, _between(cidr, cidr))
        for node_cidr in node_cidrs:
            if ip_field(node_cidr) == ip:
                yield AclSpec("to-lport", _NODE_PRIORITY, f"{ip}.src == {node_cidr}")
        for allowed in map(str.strip, subnet.allowed_subnets):
            if allowed and ip_field(allowed) == ip:
                match = f"({_between(cidr, allowed)}) || ({_between(allowed, cidr)})"
                yield AclSpec("to-lport", _PRIVATE_ALLOW_PRIORITY, match)


def _custom_acls(work: Reconciliation, subnet: Subnet) -> Iterator[AclSpec]:
    if subnet.acls and subnet.allows_east_west_traffic:
        for cidr in subnet.cidrs:
            for direction in DIRECTIONS:
                yield AclSpec(direction.acl_direction, _EAST_WEST_PRIORITY, _between(cidr, cidr), "allow")
    for index, acl in enumerate(subnet.acls):
        work.notes += invalid_match_notes(f"spec.acls[{index}]", acl.match)
        yield AclSpec(
            "to-lport" if acl.direction == "to-lport" else "from-lport", acl.priority, acl.match, acl.action
        )


def _between(source: str, destination: str) -> str:
    ip = ip_field(source)
    return f"{ip}.src == {source} && {ip}.dst == {destination}"
