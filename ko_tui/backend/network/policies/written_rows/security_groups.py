"""Compare SecurityGroups with their rows, and with the port group that drops what none of them allows."""

from collections.abc import Iterator, Sequence

from msgspec.structs import asdict, replace

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.policies import SecurityGroup
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.problem import Subject
from ko_tui.backend.model.releases import RECORDED_VERSIONS
from ko_tui.backend.model.row_subjects import ObjectRows, TableRow
from ko_tui.backend.network.difference import Difference
from ko_tui.backend.network.policies.acls import DENY_ALL_GROUP, DIRECTIONS
from ko_tui.backend.network.policies.decoding import decode_policy
from ko_tui.backend.network.policies.policy import Policy
from ko_tui.backend.network.policies.rows import PolicyRows
from ko_tui.backend.network.policies.security_groups import (
    MEMBER_PREFIX,
    deny_all_acls,
    port_addresses,
    security_group_rows,
)
from ko_tui.backend.network.policies.workloads import Workloads
from ko_tui.backend.network.policies.written_rows.acls import acl_rows
from ko_tui.backend.network.policies.written_rows.differences import (
    DenyAllMember,
    FilterScope,
    NotInForce,
    TooClosed,
)
from ko_tui.backend.network.policies.written_rows.groups import GROUPS, GroupComparison
from ko_tui.backend.network.policies.written_rows.targets import PORTS, running_nic
from ko_tui.ovn.ovsdb.rows import Row
from ko_tui.ovn.row_names import security_group_port_group
from ko_tui.texts.i18n import tr

KIND = "SecurityGroup"


@ObjectRows.check_kinds(SecurityGroup)
def check_security_group(model: Model, _: Subject, item: SecurityGroup) -> Iterator[Difference]:
    """Yield the differences of a SecurityGroup. Its ACLs may still have the form of the release before an upgrade."""
    group = item.raw
    if group.metadata.deletion_timestamp:
        return
    policy = decode_policy(KIND, group)
    nics = Workloads(model).nics(policy.subject)
    running = Workloads(model, running_only=True).nics(policy.subject)
    comparisons = (
        _comparison(model, policy, version, running, nics) for version in (model.version, *RECORDED_VERSIONS)
    )
    own = next(comparisons)
    if own.acl_changes:
        own = next((other for other in comparisons if not other.acl_changes), own)
    of_deny_all = list(_deny_all_differences(model, group, running)) if running else []
    drops_the_rest = not of_deny_all and all(len(nic.security_groups) == 1 for nic in running)
    for difference in own.differences():
        is_cut_off = drops_the_rest and isinstance(difference, NotInForce) and _lacks_all_rules(difference)
        yield TooClosed(**asdict(difference)) if is_cut_off else difference
    if own.group:
        yield from of_deny_all


def _lacks_all_rules(difference: Difference) -> bool:
    """Return whether no ACL of a group applies to a pod, which leaves the port group that drops all its traffic."""
    return difference.table == GROUPS or (difference.table == "ACL" and not difference.expected)


@TableRow.check_table(GROUPS, "name", owners=())
def check_deny_all(model: Model, subject: TableRow, row: Row) -> Iterator[Difference]:
    """Yield the pods that have no security group, but are in the port group that drops all their traffic."""
    group = model.row(GROUPS, row["_uuid"]) if row["name"] == DENY_ALL_GROUP else None
    if not group or not group["acls"]:
        return
    for uuid in group["ports"]:
        nic = running_nic(model, uuid)
        pod = model.object(Pod, nic.pod_key) if nic and not nic.security_groups else None
        if nic is not None and pod is not None:
            member = DenyAllMember.of(
                model,
                "Pod",
                pod,
                type="stale",
                scope=FilterScope(frozenset(direction.acl_direction for direction in DIRECTIONS)),
                table=GROUPS,
                row=DENY_ALL_GROUP,
                column="ports",
                actual=nic.lsp,
                seen=tr("port group {name} still has {port}", name=DENY_ALL_GROUP, port=nic.lsp),
                affected=[pod.key],
            )
            yield replace(member, subject=subject, belongs_to=member.owner)


def _comparison(
    model: Model,
    group: Policy,
    version: tuple[int, int, int],
    running: Sequence[Endpoint],
    nics: Sequence[Endpoint],
) -> GroupComparison:
    row = model.named(GROUPS, security_group_port_group(group.item.name))
    acls = acl_rows(model, row)
    needed = security_group_rows(group, running, [ip for nic in running for ip in nic.ips], version, acls)

    def permitted() -> PolicyRows:
        return security_group_rows(
            group, nics, _possible_addresses(model, group.item.name, nics, row), version, acls
        )

    return GroupComparison(model, KIND, group.item, needed, permitted)


def _possible_addresses(model: Model, group: str, nics: Sequence[Endpoint], row: Row | None) -> list[str]:
    """Return the addresses of the pods, and all that the ports of the group may use: also VIPs, and stopped VMs."""
    ports = filter(None, (model.row(PORTS, uuid) for uuid in (row["ports"] if row else ())))
    members = (port for port in ports if port["external_ids"].get(f"{MEMBER_PREFIX}{group}") == "true")
    return [*(ip for nic in nics for ip in nic.ips), *(ip for port in members for ip in port_addresses(port))]


def _deny_all_differences(
    model: Model, group: KubeObject, running: Sequence[Endpoint]
) -> Iterator[Difference]:
    """Yield what keeps the traffic that a group does not allow from being dropped."""
    rows = PolicyRows(DENY_ALL_GROUP, {}, running, list(deny_all_acls(model.release)))
    yield from GroupComparison(model, KIND, group, rows, lambda: rows).differences(is_shared=True)
