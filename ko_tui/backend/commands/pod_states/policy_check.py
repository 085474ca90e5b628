"""Find the policies that block connections from other pods to each pod."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Set
from typing import TYPE_CHECKING, NamedTuple

from ko_tui.backend.access.cluster.background import background_work
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint, has_own_port
from ko_tui.backend.access.kinds.registry import KINDS
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.finding import Finding, Severity
from ko_tui.backend.model.names.lookup import allowed_ports, first_port
from ko_tui.backend.model.unread import UnreadError
from ko_tui.backend.network.policies.decoding import POLICY_KINDS
from ko_tui.backend.network.policies.unchecked import unchecked_policies
from ko_tui.backend.paths.reach.reachability import Reachability
from ko_tui.backend.paths.reach.tracer import TargetPort
from ko_tui.i18n import tr
from ko_tui.ovn.explain.priorities import acl_use
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.output.trace_model import Stage
from ko_tui.ovn.ovsdb.rows import many
from ko_tui.ovn.packet import Protocol
from ko_tui.ovn.row_names import port_group_of

if TYPE_CHECKING:
    from ko_tui.ovn.sets.endings import Ending
    from ko_tui.ovn.sets.labels import Labels


class CheckedPorts(NamedTuple):
    """The ports that were checked, and how the connections to them end in each IP family."""

    targets: Set[TargetPort]
    endings: Mapping[int, Labels[Ending]]


class PolicyCheck:
    """Finds the policies that block connections to each endpoint. The methods raise ClusterError.

    The packet goes to a port that the endpoint serves or a policy allows; without one it is a ping. A tracer that has
    only some endpoints must have all whose packets may be blocked.
    """

    @background_work()
    def __init__(self, cluster: Cluster, tracer: Reachability) -> None:
        self._cluster = cluster
        self._allowed = allowed_ports(cluster)
        self._is_whole = tracer.is_whole
        self.endpoints = list(filter(has_own_port, tracer.endpoints.values()))
        self._tracer = tracer
        self._policies: dict[str, ObjectRef] = {}  # by the names that ``blocked`` has returned
        tracer.expected = [TargetPort(endpoint, *self._port_of(endpoint)) for endpoint in self.endpoints]

    @background_work()
    def finding(self, endpoint: Endpoint) -> Finding | None:
        """Return a finding for the policy that blocks the most sources of one of the ``endpoints``."""
        blocked = self.blocked(endpoint)
        if not blocked:
            return _unchecked_policy(self._cluster, endpoint)
        policy = min(blocked, key=lambda name: (-blocked[name], name))
        protocol, port = self._port_of(endpoint)
        facts = {
            "pod": endpoint.key,
            "port": f"{port}/{protocol}" if port else str(protocol),
            "name": policy,
            "blocked": blocked[policy],
            "total": self._count() - 1,
        }
        title = tr("{name} blocks {blocked} of {total} sources", **facts)
        evidence = tr("This count includes nodes. ko-tui reach may list some of them as not checked.")
        advice = tr("See which sources, and by which rule: ko-tui reach {pod} {port}", **facts)
        return Finding(
            Severity.INFO,
            "connection.blocked",
            title,
            evidence,
            next_step=advice,
            facts=facts,
            cause=self._policies[policy],
        )

    @property
    def checked(self) -> CheckedPorts:
        surveys = self._tracer.surveys.items()
        return CheckedPorts(
            {*self._tracer.expected}, {family: each.endings for (family, only), each in surveys if only}
        )

    @background_work()
    def unchanged_since(self, earlier: CheckedPorts) -> set[str]:
        """Return the keys of the endpoints to which the same flows block the same sources as earlier."""
        same = [
            target.destination
            for target in self._tracer.expected
            if target in earlier.targets and earlier.endings
        ]
        for family, endings in earlier.endings.items():
            with self._tracer.nodes.applied():
                addresses = {"", *self._tracer.survey(family, _may_count).unchanged_since(endings)}
            same = [endpoint for endpoint in same if endpoint.ip(family) in addresses]
        return {endpoint.key for endpoint in same}

    def blocked(self, endpoint: Endpoint) -> Counter[str]:
        """Return how many sources each policy blocks. Their own egress policies and subnets do not count."""
        results = self._tracer.first_packets(TargetPort(endpoint, *self._port_of(endpoint)), _may_count)
        blocked = Counter[str]()
        for sources, example in results.parts():
            policy = example.reach.cause if example.reach.key in ("acl", "nic_sends") else None
            if policy and not _is_of_source(policy, endpoint, example.is_egress):
                self._policies[_name_of(policy)] = ObjectRef(
                    policy.kind, policy.name, policy.uuid, policy.namespace
                )
                blocked[_name_of(policy)] += sources.bit_count()
        return blocked

    def _port_of(self, endpoint: Endpoint) -> tuple[Protocol, int]:
        return first_port(endpoint, self._allowed) or (Protocol.ICMP, 0)

    def _count(self) -> int:
        """Return how many endpoints of the cluster have their own port."""
        if self._is_whole:
            return len(self.endpoints)
        return sum(map(has_own_port, self._cluster.inventory().endpoints))


@background_work()
def policies_by_port(cluster: Cluster) -> dict[str, list[ObjectRef]] | None:
    """Return the policies whose port group has each logical port; None if they are unread. Raises ClusterError."""
    model = current_model(cluster)
    try:
        items = [
            ObjectRef(kind, item.name, namespace=item.namespace)
            for kind in POLICY_KINDS
            for item in model.objects(KINDS[kind])
        ]
    except UnreadError:
        return None
    by_group = {port_group_of(item.kind, item.namespace, item.name): item for item in items}
    by_port: dict[str, list[ObjectRef]] = {}
    for row in cluster.rows("sb", "Port_Group", ("name", "ports")).value:
        # The name begins with the key of the datapath.
        if policy := by_group.get(str(row["name"]).partition("_")[2]):
            for port in many(row["ports"]):
                by_port.setdefault(port, []).append(policy)
    return by_port


def _may_count(ending: Ending) -> bool:
    """Return False for a request that no ACL drops, or the egress rules of a NetworkPolicy do."""
    if ending.acl is None:
        return bool(ending.unsupported)
    acl = ending.acl
    return (
        acl.table.is_egress
        or acl_use(Stage(acl.table.number, acl.stage, match=acl.match, priority=acl.priority))
        != "acl_np_drop"
    )


def _is_of_source(policy: ObjectRef, destination: Endpoint, is_egress: bool) -> bool:
    if policy.kind == "Subnet":
        return policy.name != destination.switch
    return is_egress and policy.kind in ("NetworkPolicy", "SecurityGroup")


def _name_of(cause: ObjectRef) -> str:
    """Return the path of a policy. A row of OVN, which is named by a priority or a UUID, also gets its kind."""
    is_row = cause.kind == "ACL" or cause.path.isdecimal()
    return f"{cause.kind} {cause.path}".strip() if is_row else cause.path or cause.kind


def _unchecked_policy(cluster: Cluster, endpoint: Endpoint) -> Finding | None:
    """Return a finding if a NetworkPolicy that OVN does not enforce selects an endpoint. Raises ClusterError."""
    ingress, egress = unchecked_policies(cluster, endpoint)
    if not (ingress or egress):
        return None
    name = (*ingress, *egress)[0]
    title = tr("NetworkPolicy {name} is not checked (--enable-np=false)", name=name)
    return Finding(Severity.UNKNOWN, "connection.unchecked", title, facts={"name": name})
