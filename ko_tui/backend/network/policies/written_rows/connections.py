"""Find the differences of policies that can change one connection."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from contextlib import closing

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.endpoints import Endpoint
from ko_tui.backend.cluster.packet_findings import POLICY_DRIFT
from ko_tui.backend.cluster.question import THIS_QUESTION, question
from ko_tui.backend.drift.compare import cluster_drift
from ko_tui.backend.network.difference import Difference, Unchecked
from ko_tui.backend.drift.findings import describe, difference_findings
from ko_tui.backend.drift.incremental import IncrementalComparison
from ko_tui.backend.network.policies.written_rows.acls import INCOMPLETE, NOT_IN_FORCE, TOO_CLOSED, TOO_OPEN
from ko_tui.backend.network.policies.written_rows.groups import FilterScope
from ko_tui.backend.network.policies.written_rows.registry import POLICY_COMPARISONS
from ko_tui.backend.finding import Finding, Severity
from ko_tui.backend.network.policies.acls import TrafficDirection
from ko_tui.i18n import tr
from ko_tui.ovn.addresses import in_networks


class PolicyDifferences:
    """Differences by the pods whose connections they can change. ``failure`` is why some may be missing, or ""."""

    def __init__(self, differences: Iterable[Difference], failure: str = "") -> None:
        self.failure = failure
        self._of_pod: dict[str, list[tuple[Difference, FilterScope]]] = {}
        self._of_peer: dict[
            str, list[tuple[Difference, FilterScope]]
        ] = {}  # by address; "" has those with a CIDR
        for difference in differences:
            scope = difference.facts.get("scope")
            if not isinstance(scope, FilterScope) or difference.key == INCOMPLETE:
                continue
            if scope.peer:
                self._of_peer.setdefault("" if "/" in scope.peer else scope.peer, []).append(
                    (difference, scope)
                )
            if not scope.peer:
                for key in difference.affected:
                    self._of_pod.setdefault(key, []).append((difference, scope))

    def __bool__(self) -> bool:
        return bool(self._of_pod or self._of_peer)

    def at(
        self, nic: Endpoint, direction: TrafficDirection, peer: str, *, is_dropped: bool
    ) -> Iterator[Difference]:
        """Yield the differences that can explain why the ACLs of a NIC drop, or pass, a connection with an address."""
        key = nic.pod_key
        candidates = [*self._of_pod.get(key, ())]
        if peer:
            for difference, scope in (*self._of_peer.get(peer, ()), *self._of_peer.get("", ())):
                is_member = bool(nic.security_groups) if scope.members is None else key in scope.members
                if is_member and in_networks(peer, scope.peer):
                    candidates.append((difference, scope))
        for difference, scope in candidates:
            if direction.acl_direction in scope.directions and difference.key != (
                TOO_OPEN if is_dropped else TOO_CLOSED
            ):
                yield difference


@question()
def policy_differences(cluster: Cluster) -> PolicyDifferences:
    """Return the differences of all policies, also those in progress. Raises ClusterError."""

    def compare() -> PolicyDifferences:
        if cluster.options.is_long_lived:
            drift = cluster_drift(cluster)
            return PolicyDifferences([*drift.differences, *drift.in_progress], _failure(drift.unchecked))
        with closing(IncrementalComparison(POLICY_COMPARISONS)) as comparison:
            outcomes = comparison.update(cluster, cluster.database("nb"))
        return PolicyDifferences(
            (item for item in outcomes if isinstance(item, Difference)), _failure(outcomes)
        )

    return cluster.cache.get("policy differences", compare, max_age=THIS_QUESTION).value


def _failure(outcomes: Iterable[Difference | Unchecked]) -> str:
    return next((item.reason for item in outcomes if isinstance(item, Unchecked) and item.is_error), "")


def connection_finding(cluster: Cluster, difference: Difference) -> Finding:
    """Return the finding that a connection meets a policy whose rows differ."""
    values = {"kind": difference.owner.kind, "name": difference.owner.path, "seen": describe(difference)}
    title = (
        tr("{kind} {name} is not in effect: {seen}.", **values)
        if difference.key == NOT_IN_FORCE
        else tr("OVN is out of sync with {kind} {name}: {seen}.", **values)
    )
    (status,) = difference_findings([difference], cluster.namespace)
    facts = {"difference": difference.key, "table": difference.table}
    return Finding(
        Severity.WARNING, POLICY_DRIFT, title, next_step=status.next_step, facts=facts, cause=difference.owner
    )
