"""Mark the results whose connections meet a policy that OVN does not enforce as specified."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence

from msgspec.structs import replace

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.endpoints import Endpoint
from ko_tui.backend.cluster.question import THIS_QUESTION
from ko_tui.backend.network.difference import Difference
from ko_tui.backend.network.policies.written_rows.connections import (
    PolicyDifferences,
    connection_finding,
    policy_differences,
)
from ko_tui.backend.finding import Finding, make_finding
from ko_tui.backend.network.policies.acls import EGRESS, INGRESS
from ko_tui.backend.network.services.endpoints import backend_pods
from ko_tui.backend.reach.result import Reach
from ko_tui.backend.source import NotInSnapshotError
from ko_tui.backend.trace.request import TraceRequest
from ko_tui.errors import KoError
from ko_tui.i18n import join

_CACHE_KEY = "policy drift of reach"


def read_policy_drift(cluster: Cluster) -> PolicyDifferences | None:
    """Return the differences of all policies, once for each question; None if there are no objects to compare."""

    def read() -> PolicyDifferences | None:
        try:
            return None if cluster.is_past else policy_differences(cluster)
        except NotInSnapshotError:
            return None
        except KoError as error:
            return PolicyDifferences((), error.what)

    return cluster.cache.get(_CACHE_KEY, read, max_age=THIS_QUESTION).value


def failed_comparison(cluster: Cluster) -> list[Finding]:
    """Return the finding that the last :func:`read_policy_drift` failed, if it did. No command runs."""
    cached = cluster.cache.peek(_CACHE_KEY)
    why = cached.value.failure if cached is not None and cached.value is not None else ""
    return [make_finding("policies.uncompared", why=why)] if why else []


def with_policy_drift(
    cluster: Cluster,
    differences: PolicyDifferences,
    results: list[Reach],
    request: TraceRequest,
    destination: Endpoint,
    endpoints: Mapping[str, Endpoint],
) -> list[Reach]:
    """Return the results with a warning for those that connect, and a further reason for those that an ACL blocks.

    The verdicts stay those of the flows.
    """
    pods = dict.fromkeys(backend_pods(cluster, destination).values())
    receivers = [endpoints[key] for key in pods if key in endpoints] or [destination]
    findings: dict[int, Finding] = {}
    marked = []
    for result in results:
        difference = next(_differences_of(differences, result, receivers, request.family or 0), None)
        if difference is not None and id(difference) not in findings:
            findings[id(difference)] = connection_finding(cluster, difference)
        marked.append(result if difference is None else _marked(result, findings[id(difference)]))
    return marked


def _differences_of(
    differences: PolicyDifferences, result: Reach, receivers: Sequence[Endpoint], family: int
) -> Iterator[Difference]:
    is_dropped = result.key == "acl"
    if not is_dropped and not (result.reached and result.finding is None):
        return
    for receiver in receivers:
        sender = result.source.nic_to(receiver.ips)
        version = family or (4 if sender.ip(4) and receiver.ip(4) else 6)
        for nic, direction, peer in ((sender, EGRESS, receiver), (receiver, INGRESS, sender)):
            for difference in differences.at(nic, direction, peer.ip(version), is_dropped=is_dropped):
                if not is_dropped or result.cause is None or result.cause.kind == difference.owner.kind:
                    yield difference


def _marked(result: Reach, drift: Finding) -> Reach:
    """Return a result with a difference. One in the policy's peers or members replaces the rule as the reason."""
    if result.finding is None:
        return replace(result, finding=drift)
    title = drift.title if drift.facts["table"] != "ACL" else join(" ", (result.why, drift.title))
    finding = replace(
        result.finding, title=title, next_step=drift.next_step, cause=result.cause or drift.cause
    )
    return replace(result, finding=finding, reasons=tuple(title for _ in result.reasons), intended=None)
