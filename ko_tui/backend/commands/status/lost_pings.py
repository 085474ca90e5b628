"""Examine the path of a pinger's failure for which the checks have found no cause."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import closing

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.progress import current_cancel
from ko_tui.backend.model.checks import CheckResult
from ko_tui.backend.model.current import using_model
from ko_tui.backend.model.finding import Finding, is_consequence
from ko_tui.backend.model.findings import unread_finding
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.unread import UnreadError
from ko_tui.backend.network.nodes.pinger import PingerProblem
from ko_tui.backend.paths.trace.request import parse_words
from ko_tui.backend.paths.trace.whole import trace_request, with_return_path
from ko_tui.errors import KoError
from ko_tui.i18n import N_, join, tr
from ko_tui.ovn.verdict import Verdict

EXAMINED_SECONDS = 120.0  # for which an open screen keeps the trace of a failure that lasts
_KEY = "examined ping"


def with_examined_path(cluster: Cluster, findings: Sequence[Finding], checked: CheckResult) -> list[Finding]:
    """Return the findings, with the result of a trace in the first unexplained failure of a pinger."""
    losses = {
        (problem.key, problem.about): problem
        for problem in reversed(checked.without_explained_losses)
        if isinstance(problem, PingerProblem)
    }
    first = next(
        (item for item in findings if (item.key, item.object) in losses and not is_consequence(item)), None
    )
    if first is None:
        cluster.cache.put(_KEY, {})
        return list(findings)
    connection = losses[first.key, first.object].connection
    traces: dict[Sequence[str], Finding] = cluster.cache.get(_KEY, dict, max_age=EXAMINED_SECONDS).value
    if connection not in traces:
        traces[connection] = _trace(cluster, connection)
    return [_with_trace(item, traces[connection]) if item is first else item for item in findings]


def _trace(cluster: Cluster, connection: Sequence[str]) -> Finding:
    """Return the verdict on a connection, apart from the pingers. Raises only when cancelled."""
    with closing(Model(cluster, is_narrow=True)) as model, using_model(model):
        model.uses_pingers = False
        try:
            result = trace_request(cluster, parse_words(connection), cancel=current_cancel())
            return with_return_path(cluster, result).diagnosis.findings[-1]
        except KoError as error:
            return unread_finding(UnreadError.of(error, N_("The path")))


def _with_trace(loss: Finding, verdict: Finding) -> Finding:
    if verdict.verdict in (Verdict.DROPPED, Verdict.PARTLY):
        seen = tr("Cause: {text}", text=verdict.title)
        loss = replace(loss, cause=verdict.cause or loss.cause)
    elif verdict.verdict in (Verdict.UNKNOWN, None):
        seen = tr("No cause was found. {text}", text=verdict.title)
    else:
        seen = tr("No cause was found on this path. Check the target, and the network between the nodes.")
    evidence = join(" ", filter(None, (seen, loss.evidence)))
    return replace(loss, evidence=evidence, facts={**loss.facts, "traced": verdict.key})
