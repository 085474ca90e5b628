"""Mark the results whose connections meet a policy that OVN does not enforce as specified."""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import cache

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.cluster.question import question
from ko_tui.backend.model.checks import check_subjects
from ko_tui.backend.model.current import whole_model
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.path import AclPassage
from ko_tui.backend.model.reviews import reviewed
from ko_tui.backend.model.row_subjects import uncompared
from ko_tui.backend.model.session_state import session_state
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.model.shared_facts import question_fact
from ko_tui.backend.network.policies.acls import EGRESS, INGRESS
from ko_tui.backend.network.policies.written_rows.differences import PolicyDifference
from ko_tui.backend.network.row_checks import filter_subjects
from ko_tui.backend.paths.connection.summary import ConnectionSummary
from ko_tui.backend.paths.faults import TextOnly
from ko_tui.backend.paths.reach.results import SourceSummary
from ko_tui.ovn.reason import Reason
from ko_tui.texts.i18n import N_, join

PolicyDifferences = Mapping[str, Sequence[PolicyDifference]]
"""By the key of a pod or the address of a peer that they concern; for a CIDR, by _ANY_PEER."""

_ANY_PEER = "*"


class PoliciesUncompared(TextOnly, frozen=True):
    key = "policies.uncompared"
    severity = Severity.UNKNOWN
    title = N_("Policies could not be compared with OVN: {why}")
    why: str


class _LastComparison(Struct):
    failure: str = ""


@question_fact
@question()
def read_policy_differences(cluster: Cluster) -> PolicyDifferences:
    """Return the differences of all policies, also those in progress. They are checked once for each question."""
    with whole_model(
        cluster, is_repeated=cluster.options.is_long_lived, update=Model.update_objects
    ) as model:
        result = check_subjects(model, filter_subjects(model), waits=False)
        in_progress = reviewed(model, result.passing).problems
    differences = defaultdict(list)
    for problem in (*result.problems, *in_progress):
        if isinstance(problem, PolicyDifference) and problem.is_fault:
            for end in _ends(problem):
                differences[end].append(problem)
    failure = next((item.reason for item in uncompared(result) if item.is_error), "")
    session_state(cluster, _LastComparison).failure = failure
    return differences


def _ends(difference: PolicyDifference) -> Sequence[str]:
    peer = difference.scope.peer
    if "/" in peer:
        return [_ANY_PEER]
    return [peer] if peer else difference.affected


def failed_comparison(cluster: Cluster) -> list[Finding]:
    """Return the finding that the last :func:`read_policy_differences` failed, if it did. No command runs."""
    why = session_state(cluster, _LastComparison).failure
    return [Finding.of(PoliciesUncompared(why))] if why else []


def with_policy_differences(
    differences: PolicyDifferences,
    results: Iterable[SourceSummary],
    receivers: Sequence[Endpoint],
    family: int,
) -> Iterator[SourceSummary]:
    """Yield the results with a warning for those that connect, and a further reason for those that an ACL blocks.

    The outcomes stay those of the flows.
    """
    finding_of = cache(PolicyDifference.connection_finding)
    concerns_all = _ANY_PEER in differences or any(_is_named(differences, end) for end in receivers)
    for source, result in results:
        ends = receivers if concerns_all or source.attached or _is_named(differences, source) else ()
        difference = next(_differences_of(differences, source, result, ends, family), None)
        yield source, _marked(result, difference, finding_of(difference)) if difference else result


def _is_named(differences: PolicyDifferences, end: Endpoint) -> bool:
    return any(name in differences for name in (end.pod_key, *end.ips))


def _differences_of(
    differences: PolicyDifferences,
    source: Endpoint,
    result: ConnectionSummary,
    receivers: Sequence[Endpoint],
    family: int,
) -> Iterator[PolicyDifference]:
    is_dropped = result.flow_reason is Reason.ACL
    if result.fault and not is_dropped:
        return
    for receiver in receivers:
        sender = source.nic_to(receiver.ips)
        version = family or (4 if sender.ip(4) and receiver.ip(4) else 6)
        for nic, direction, peer in ((sender, EGRESS, receiver), (receiver, INGRESS, sender)):
            for difference in _differences_at(
                differences, AclPassage(nic, direction.acl_direction, peer.ip(version), is_dropped)
            ):
                if not is_dropped or result.cause is None or result.cause.kind == difference.owner.kind:
                    yield difference


def _differences_at(differences: PolicyDifferences, passage: AclPassage) -> Iterator[PolicyDifference]:
    for end in (passage.nic.pod_key, passage.peer, _ANY_PEER):
        yield from (item for item in differences.get(end, ()) if item.may_change(passage))


def _marked(result: ConnectionSummary, difference: PolicyDifference, drift: Finding) -> ConnectionSummary:
    """Return a result with a difference. One in the policy's peers or members replaces the rule as the reason."""
    why = join(" ", (result.why, drift.title)) if result.why and difference.table == "ACL" else drift.title
    return replace(
        result,
        problem=difference,
        fault=result.fault or drift.fault,
        why=why,
        fix=drift.next_step,
        cause=result.cause or drift.cause,
    )
