"""Examine the path of a pinger's failure for which the checks have found no cause."""

from collections.abc import Sequence

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.progress import current_cancel
from ko_tui.backend.model.checks import CheckResult
from ko_tui.backend.model.crashes import Crash, run_check
from ko_tui.backend.model.current import using_model
from ko_tui.backend.model.fault import Category, Fault
from ko_tui.backend.model.finding import Detail, Finding, is_consequence
from ko_tui.backend.model.findings import unread_finding
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.session_state import TracedExplanations, state_since_refresh
from ko_tui.backend.model.unread import UnreadError, read_or
from ko_tui.backend.network.nodes.pinger import PingerProblem
from ko_tui.backend.paths.connection.round_trip import follow_connections
from ko_tui.backend.paths.faults import BetweenNodes
from ko_tui.backend.paths.trace.request import parse_words
from ko_tui.errors import KoError
from ko_tui.ovn.effects import LOSING, PASSING
from ko_tui.texts.i18n import N_, join, tr
lazy from ko_tui.backend.paths.connection.host_reads import loss_between_nodes


class _Traces(TracedExplanations[Finding]):
    """The trace of each connection on which a pinger fails."""


class PathExamined(Detail, frozen=True):
    """The path of a pinger was traced, and a fault of this ``category`` decides it."""

    category: Category

    def added_to(self, facts: dict[str, object]) -> dict[str, object]:
        return facts | {"traced": self.category.name}


def with_examined_path(cluster: Cluster, findings: Sequence[Finding], checked: CheckResult) -> list[Finding]:
    """Return the findings, with the result of a trace in the first unexplained failure of a pinger."""
    losses = {
        (problem.category, problem.about): problem
        for problem in reversed(checked.without_explained_losses)
        if isinstance(problem, PingerProblem)
    }
    causes = (item for item in findings if not is_consequence(item))
    first = next((item for item in causes if (item.fault.category, item.object) in losses), None)
    traces = state_since_refresh(cluster, _Traces)
    traces.keep_only(loss.connection for loss in losses.values())
    if first is None:
        return list(findings)
    connection = losses[first.fault.category, first.object].connection
    traced = run_check(traces.of, connection, lambda: _trace(cluster, first.fault, connection))
    if isinstance(traced, Crash):
        return [*findings, traced]
    return [_with_trace(item, traced) if item is first else item for item in findings]


def _trace(cluster: Cluster, problem: Fault, connection: Sequence[str]) -> Finding:
    """Return the verdict on a connection, apart from the pingers. Raises only when cancelled."""
    model = Model(cluster, is_narrow=True)
    model.uses_pingers = False
    with using_model(model):
        (result,) = follow_connections(cluster, [parse_words(connection)], current_cancel())
    if isinstance(result, KoError):
        return unread_finding(UnreadError.of(result, N_("The path")))
    return read_or(None, loss_between_nodes, problem, result) or result.diagnosis.deciding


def _with_trace(loss: Finding, verdict: Finding) -> Finding:
    if verdict.verdict in LOSING:
        seen = tr("Cause: {text}", text=verdict.title)
        loss = replace(loss, cause=verdict.cause or loss.cause)
    elif isinstance(verdict.fault, BetweenNodes):
        seen = verdict.title
        loss = replace(loss, next_step=verdict.next_step)
    elif verdict.verdict not in PASSING:
        seen = tr("No cause was found. {text}", text=verdict.title)
    else:
        seen = tr("No cause was found. Check the target and the physical network.")
    evidence = join(" ", filter(None, (seen, loss.evidence)))
    return replace(loss, evidence=evidence).having(PathExamined(verdict.fault.category))
