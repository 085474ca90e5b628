"""Write the ACLs of a Subnet."""

from collections.abc import Iterator
from typing import Any

from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.network.policies.acls import FIRST_TIERED_RELEASE, AclSpec
from ko_tui.backend.network.policies.subnets import custom_acls, private_acls
from ko_tui.backend.network.writers.reconciliation import Reconciliation
from ko_tui.ovn.ovsdb.rows import Row

_MAX_NAME_LENGTH = 63


def put_subnet_acls(work: Reconciliation, subnet: Subnet, switch: Row) -> None:
    """Write the ACLs of ``spec.private`` and ``spec.acls``."""
    for columns in _wanted_rows(work, subnet):
        work.draft.add_child(switch, "acls", "ACL", **columns)


def _wanted_rows(work: Reconciliation, subnet: Subnet) -> Iterator[dict[str, Any]]:
    """Yield the columns of each ACL."""
    join = work.subnet(work.flags.node_switch)
    private = list(private_acls(subnet, join.cidrs if join else ()))
    for acl in private:
        logging = {"name": subnet.name[:_MAX_NAME_LENGTH], "log": True, "severity": "warning"}
        yield _columns(work, subnet, acl) | (logging if acl.action == "drop" else {})
    for acl in custom_acls(subnet, private):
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
