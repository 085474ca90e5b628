"""Find the policies that block connections from other pods to each pod."""

from __future__ import annotations

from ko_tui.backend.cluster.background import background_work
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.endpoints import Endpoint
from ko_tui.backend.cluster.lookup import allowed_ports, first_port
from ko_tui.backend.cluster.unchecked_policies import unchecked_policies
from ko_tui.backend.finding import Finding, make_finding
from ko_tui.backend.reach.reachability import Reachability
from ko_tui.ovn.packet import Protocol


class PolicyCheck:
    """Finds the policies that block connections to each endpoint. The methods raise ClusterError.

    The packet goes to a port that the endpoint serves or a policy allows; without one it is a ping.
    """

    @background_work()
    def __init__(self, cluster: Cluster, tracer: Reachability) -> None:
        allowed = allowed_ports(cluster)
        self._cluster = cluster
        self._blockers = tracer.blockers(lambda endpoint: first_port(endpoint, allowed) or (Protocol.ICMP, 0))
        self.endpoints = self._blockers.endpoints

    @background_work()
    def finding(self, endpoint: Endpoint) -> Finding | None:
        """Return a finding for the policy that blocks the most sources of one of the ``endpoints``."""
        blocked = self._blockers.of(endpoint)
        if not blocked:
            return _unchecked_policy(self._cluster, endpoint)
        policy = min(blocked, key=lambda name: (-blocked[name], name))
        return make_finding(
            "connection.blocked", name=policy, blocked=blocked[policy], total=len(self.endpoints) - 1
        )


def _unchecked_policy(cluster: Cluster, endpoint: Endpoint) -> Finding | None:
    """Return a finding if a NetworkPolicy that OVN does not enforce selects an endpoint. Raises ClusterError."""
    ingress, egress = unchecked_policies(cluster, endpoint)
    return make_finding("connection.unchecked", name=(*ingress, *egress)[0]) if ingress or egress else None
