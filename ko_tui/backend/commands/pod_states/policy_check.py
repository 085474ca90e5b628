"""Name the policies that limit the traffic of each endpoint. ``why POD:PORT`` finds out whom they block."""

from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress

from msgspec import Struct

from ko_tui.backend.access.cluster.background import background_work
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint, has_own_port
from ko_tui.backend.access.kinds.registry import KINDS
from ko_tui.backend.access.progress import check_cancelled
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.model.simulator import load_simulator
from ko_tui.backend.model.unread import UnreadError
from ko_tui.backend.model.untyped import untyped_finding
from ko_tui.backend.network.policies.acls import DENY_ALL_GROUP
from ko_tui.backend.network.policies.decoding import POLICY_KINDS
from ko_tui.backend.network.policies.port_acls import AttachedAcl, PortAcls
from ko_tui.backend.network.policies.unchecked import unchecked_policies
from ko_tui.backend.network.policies.written_rows.network_policies import is_node_group
from ko_tui.ovn.explain.objects import external_id_object
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.ovsdb.database import Database
from ko_tui.ovn.row_names import POLICY_ID_KEYS, main_port_group, port_group_of
from ko_tui.texts.i18n import N_, abbreviate, tr

BLOCKED = "connection.blocked"
UNCHECKED_POLICY = "connection.unchecked"
MAX_NAMED = 3  # policies in a title
_TITLES = {
    "ingress": N_("ingress restricted by {name}"),
    "egress": N_("egress restricted by {name}"),
    "both": N_("traffic restricted by {name}"),
}


class PortPolicies(Struct, frozen=True):
    """The ``policies`` of a port, first those that limit its traffic. Only for those does it have a ``note``."""

    note: Finding | None = None
    policies: tuple[ObjectRef, ...] = ()


PoliciesByPort = Mapping[tuple[str, str], PortPolicies]
"""By the logical port and the UID of an endpoint."""
NO_POLICIES = PortPolicies()


@background_work()
def read_policies(cluster: Cluster, endpoints: Iterable[Endpoint]) -> PoliciesByPort:
    """Return the policies of the endpoints that have their own port. Raises ClusterError."""
    northbound = cluster.database("nb")
    acls = PortAcls(northbound, load_simulator(cluster).value.index)
    owners = _group_owners(cluster, northbound)
    return {
        (nic.lsp, nic.uid): _policies_of(cluster, nic, acls, owners)
        for nic in filter(has_own_port, endpoints)
    }


def _group_owners(cluster: Cluster, northbound: Database) -> dict[str, ObjectRef]:
    """Return the policy of each port group that has one."""
    owners = {}
    for row in northbound.table("Port_Group").rows(("name", "external_ids")):
        owner = external_id_object(row["external_ids"], "sg", *POLICY_ID_KEYS.values())
        is_main = main_port_group(row["name"]) == row["name"] != DENY_ALL_GROUP
        if owner and is_main and not is_node_group(row):
            owners[row["name"]] = owner
    for kind in POLICY_KINDS:
        with suppress(UnreadError):  # the rows have the same names, except for a prefix or dots for hyphens
            for item in current_model(cluster).objects(KINDS[kind]):
                group = port_group_of(kind, item.namespace, item.name)
                owners[group] = ObjectRef(kind, item.name, namespace=item.namespace)
    return owners


def _policies_of(
    cluster: Cluster, nic: Endpoint, acls: PortAcls, owners: Mapping[str, ObjectRef]
) -> PortPolicies:
    check_cancelled()
    selecting = [owners[group] for group in sorted(acls.groups(nic)) if group in owners]
    unchecked = _unchecked_policy(cluster, nic)
    drops = dict.fromkeys(acls.drops(nic))
    if not drops:
        return PortPolicies(unchecked, tuple(selecting)) if unchecked or selecting else NO_POLICIES
    limiting = _distinct(policy for _, acl in drops for policy in _behind(acl, nic, owners, selecting))
    directions = {direction.name for direction, _ in drops}
    note = unchecked or _note(nic, limiting, directions.pop() if len(directions) == 1 else "both")
    return PortPolicies(note, _distinct((*limiting, *selecting)))


def _behind(
    acl: AttachedAcl, nic: Endpoint, owners: Mapping[str, ObjectRef], selecting: Sequence[ObjectRef]
) -> Sequence[ObjectRef]:
    """Return the objects for which an ACL drops the packets of a NIC; the ACL itself if there are none."""
    row = ObjectRef("ACL", acl.uuid[:8], acl.uuid)
    if acl.is_by_hand:
        return [row]
    if acl.group == DENY_ALL_GROUP:
        joined = [policy for policy in selecting if policy.kind == "SecurityGroup"]
        return joined or [ObjectRef("SecurityGroup", name) for name in nic.security_groups] or [row]
    return [owners.get(acl.group, row) if acl.group else ObjectRef("Subnet", nic.switch)]


def _distinct(policies: Iterable[ObjectRef]) -> tuple[ObjectRef, ...]:
    return tuple({(policy.kind, policy.path): policy for policy in policies}.values())


def _note(nic: Endpoint, policies: Sequence[ObjectRef], direction: str) -> Finding:
    names = [item.path if item.kind in POLICY_KINDS else f"{item.kind} {item.path}" for item in policies]
    with_kinds = [f"{item.kind} {item.path}" for item in policies]
    advice = N_("See which sources can connect: ko-tui why {pod}:PORT")
    if direction == "egress":
        advice = N_("Check a connection: ko-tui trace {pod} DESTINATION:PORT")
    return untyped_finding(
        Severity.INFO,
        BLOCKED,
        tr(_TITLES[direction], name=abbreviate(with_kinds, MAX_NAMED)),
        next_step=tr(advice, pod=nic.key),
        facts={"pod": nic.key, "name": names[0], "policies": names, "direction": direction},
        cause=policies[0],
    )


def _unchecked_policy(cluster: Cluster, endpoint: Endpoint) -> Finding | None:
    """Return a finding if a NetworkPolicy that OVN does not enforce selects an endpoint. Raises ClusterError."""
    ingress, egress = unchecked_policies(cluster, endpoint)
    if not (ingress or egress):
        return None
    name = (*ingress, *egress)[0]
    title = tr("NetworkPolicy {name} is not checked (--enable-np=false)", name=name)
    return untyped_finding(Severity.UNKNOWN, UNCHECKED_POLICY, title, facts={"name": name})
