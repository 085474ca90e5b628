"""Find the port groups and address sets of deleted policies, and those that were made by hand."""

from collections.abc import Iterator
from functools import cache

from ko_tui.backend.model.model import Index, Model
from ko_tui.backend.model.row_subjects import TableRow
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.network.difference import Difference, nbctl_command
from ko_tui.backend.network.policies.acls import DENY_ALL_GROUP
from ko_tui.backend.network.policies.security_groups import DEFAULT_GROUP
from ko_tui.backend.network.policies.written_rows.by_hand import ManualPolicyRow
from ko_tui.backend.network.policies.written_rows.groups import GROUPS, SETS
from ko_tui.backend.network.policies.written_rows.network_policies import policy_kind
from ko_tui.backend.network.policies.written_rows.targets import pod_keys
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.ovsdb.rows import Row
from ko_tui.ovn.row_names import POLICY_ID_KEYS, port_group_of, security_group_port_group
from ko_tui.texts.i18n import N_, tr

_BUILT_IN_GROUPS = (DENY_ALL_GROUP, security_group_port_group(DEFAULT_GROUP))
_COLLECTED_KINDS = ("NetworkPolicy", "SecurityGroup")  # Kube-OVN 1.15 keeps the groups of others at a restart


class DeletedPolicy(Difference, frozen=True):
    key = "drift.deleted_policy"
    severity = Severity.CRITICAL
    title = N_("{kind} {name} no longer exists, but still applies to {pods}")
    many = N_("{count} policies no longer exist, but still apply to {pods}")
    impact = N_("Its rules still block or allow their connections.")
    impact_of_many = N_("Their rules still block or allow connections.")
    advice = N_(
        "Restart kube-ovn-controller, which removes the port groups of deleted policies "
        "({interrupts_controller}): kubectl rollout restart -n {namespace} deployment kube-ovn-controller"
    )


class KeptPolicy(DeletedPolicy, frozen=True):
    advice = N_("Remove the port group ({interrupts_traffic}). For the first: {command}")


class DeletedPolicyRows(Difference, frozen=True):
    key = "drift.deleted_policy_rows"
    severity = Severity.INFO
    title = N_("OVN still has rows of {kind} {name}, which no longer exists")
    many = N_("OVN still has rows of {count} policies that no longer exist")
    impact = N_("They do not apply to any pod.")
    advice = ""


@cache
def _by_port_group(kind: str) -> Index[str]:
    return Index(kind, lambda item: ((port_group_of(kind, item.namespace, item.name), item.key),))


@TableRow.check_table(GROUPS, "name", "external_ids", owners=())
def check_port_group(model: Model, subject: TableRow, row: Row) -> Iterator[Difference]:
    """Yield a port group that was made by hand, or whose policy no longer exists."""
    if not row["external_ids"]:
        yield _made_by_hand(GROUPS, row)
    owner = _deleted_owner(model, row)
    group = model.row(GROUPS, row["_uuid"]) if owner else None
    if owner is None or group is None:
        return
    pods = pod_keys(model, group["ports"]) if group["acls"] else []
    fault = DeletedPolicy if owner.kind in _COLLECTED_KINDS else KeptPolicy
    yield (fault if pods else DeletedPolicyRows)(
        subject=subject,
        type="unowned",
        belongs_to=owner,
        table=GROUPS,
        row=row["name"],
        uuid=row["_uuid"],
        seen=tr("port group {name} still exists", name=row["name"]),
        affected=pods,
        command=nbctl_command("pg-del", row["_uuid"]),
    )


@TableRow.check_table(SETS, "name", "external_ids", owners=())
def check_address_set(model: Model, subject: TableRow, row: Row) -> Iterator[Difference]:
    """Yield an address set that was made by hand, or whose policy and port group no longer exist."""
    if not row["external_ids"]:
        yield _made_by_hand(SETS, row)
    owner = _deleted_owner(model, row)
    if owner is not None and not model.uuid_of(
        GROUPS, port_group_of(owner.kind, owner.namespace, owner.name)
    ):
        yield DeletedPolicyRows(
            subject=subject,
            type="unowned",
            belongs_to=owner,
            table=SETS,
            row=row["name"],
            uuid=row["_uuid"],
            seen=tr("address set {name} still exists", name=row["name"]),
        )


def _made_by_hand(table: str, row: Row) -> Difference:
    return ManualPolicyRow(
        subject=TableRow.of(table, row["_uuid"]),
        type="unowned",
        belongs_to=ObjectRef(table, row["name"], row["_uuid"]),
        table=table,
        row=row["name"],
        uuid=row["_uuid"],
        seen=table,
    )


def _deleted_owner(model: Model, row: Row) -> ObjectRef | None:
    """Return the policy or security group that the external IDs of a row name, if it does not exist."""
    ids = row["external_ids"]
    kind = "SecurityGroup" if "sg" in ids else policy_kind(row)
    if not kind:
        return None
    parts = ids[POLICY_ID_KEYS.get(kind, "sg")].split("/")
    namespace, name = parts[:2] if kind == "NetworkPolicy" and len(parts) > 1 else ("", parts[0])
    port_group = port_group_of(kind, namespace, name)
    if port_group in _BUILT_IN_GROUPS or model.lookup(_by_port_group(kind), port_group):
        return None
    return ObjectRef(kind, name, namespace=namespace)
