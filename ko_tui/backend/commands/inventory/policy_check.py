"""Find the policies that block connections from other pods to each pod."""

from __future__ import annotations

from ko_tui.backend.access.cluster.background import background_work
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.model.finding import Finding, Severity
from ko_tui.backend.model.names.lookup import allowed_ports, first_port
from ko_tui.backend.network.policies.unchecked import unchecked_policies
from ko_tui.backend.paths.reach.blockers import ProtocolPort, count_blocked
from ko_tui.backend.paths.reach.classes import has_own_port
from ko_tui.backend.paths.reach.reachability import MIN_SOURCES_TO_GROUP, Reachability
from ko_tui.i18n import tr
from ko_tui.ovn.packet import Protocol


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
        is_grouped = tracer.is_whole or len(self.endpoints) >= MIN_SOURCES_TO_GROUP
        self._blockers = tracer.blockers(self._port_of) if is_grouped else None

    @background_work()
    def finding(self, endpoint: Endpoint) -> Finding | None:
        """Return a finding for the policy that blocks the most sources of one of the ``endpoints``."""
        if self._blockers is None:
            blocked = count_blocked(self._cluster, self.endpoints, endpoint, self._port_of(endpoint))
        else:
            blocked = self._blockers.of(endpoint)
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
        evidence = tr("This count includes nodes. ko-tui reach may list some of them as unknown.")
        advice = tr("See which sources, and by which rule: ko-tui reach {pod} {port}", **facts)
        return Finding(Severity.INFO, "connection.blocked", title, evidence, next_step=advice, facts=facts)

    def _port_of(self, endpoint: Endpoint) -> ProtocolPort:
        return first_port(endpoint, self._allowed) or (Protocol.ICMP, 0)

    def _count(self) -> int:
        """Return how many endpoints of the cluster have their own port."""
        if self._is_whole:
            return len(self.endpoints)
        return sum(map(has_own_port, self._cluster.inventory().endpoints))


def _unchecked_policy(cluster: Cluster, endpoint: Endpoint) -> Finding | None:
    """Return a finding if a NetworkPolicy that OVN does not enforce selects an endpoint. Raises ClusterError."""
    ingress, egress = unchecked_policies(cluster, endpoint)
    if not (ingress or egress):
        return None
    name = (*ingress, *egress)[0]
    title = tr("NetworkPolicy {name} is not checked (--enable-np=false)", name=name)
    return Finding(Severity.UNKNOWN, "connection.unchecked", title, facts={"name": name})
