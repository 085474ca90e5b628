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
from ko_tui.backend.model.fault import Fault, Note
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.model.simulator import load_simulator
from ko_tui.backend.model.unread import UnreadError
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

MAX_NAMED = 3  # policies in a title
_TITLES = {
    "ingress": N_("ingress restricted by {name}"),
    "egress": N_("egress restricted by {name}"),
    "both": N_("traffic restricted by {name}"),
}


class Restricted(Note, frozen=True):
    """The ``policies`` limit the traffic of a pod in a ``direction``: ingress, egress or both."""

    key = "connection.blocked"
    pod: str
    policies: Sequence[ObjectRef]
    direction: str

    @property
    def title(self) -> str:
        names = [f"{item.kind} {item.path}" for item in self.policies]
        return tr(_TITLES[self.direction], name=abbreviate(names, MAX_NAMED))

    @property
    def advice(self) -> str:
        if self.direction == "egress":
            return tr("Check a connection: ko-tui trace {pod} DESTINATION:PORT", pod=self.pod)
        return tr("See which sources can connect: ko-tui why {pod}:PORT", pod=self.pod)

    @property
    def owner(self) -> ObjectRef:
        return self.policies[0]

    def facts(self) -> dict[str, object]:
        names = [
            item.path if item.kind in POLICY_KINDS else f"{item.kind} {item.path}" for item in self.policies
        ]
        return {"pod": self.pod, "name": names[0], "policies": names, "direction": self.direction}


class PolicyUnchecked(Fault, frozen=True):
    key = "connection.unchecked"
    severity = Severity.UNKNOWN
    title = N_("NetworkPolicy {name} is not checked (--enable-np=false)")
    name: str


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
    way = directions.pop() if len(directions) == 1 else "both"
    note = unchecked or Finding.of(Restricted(nic.key, limiting, way))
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


def _unchecked_policy(cluster: Cluster, endpoint: Endpoint) -> Finding | None:
    """Return a finding if a NetworkPolicy that OVN does not enforce selects an endpoint. Raises ClusterError."""
    ingress, egress = unchecked_policies(cluster, endpoint)
    return Finding.of(PolicyUnchecked((*ingress, *egress)[0])) if ingress or egress else None
