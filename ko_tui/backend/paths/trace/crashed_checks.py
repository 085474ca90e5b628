"""Show in a trace that one of its checks has crashed."""

from __future__ import annotations

from collections.abc import Callable
from functools import wraps
from typing import Concatenate, ParamSpec

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.model.crashes import CRASHED, Crash, collecting_crashes, run_check
from ko_tui.backend.paths.trace.model import TraceResult
from ko_tui.ovn.verdict import Verdict

P = ParamSpec("P")
TraceCheck = Callable[Concatenate[Cluster, TraceResult, P], TraceResult]


def with_crashes(result: TraceResult, crashes: list[Crash]) -> TraceResult:
    """Return a trace with an unknown verdict if there are crashes. A loss stays a loss, and gets them as notes."""
    if not crashes or result.parts[-1].diagnosis.deciding.key == CRASHED:
        return result
    if result.parts[-1].diagnosis.verdict not in (Verdict.DROPPED, Verdict.PARTLY):
        first, *crashes = crashes
        result = result.with_verdict(replace(first, verdict=Verdict.UNKNOWN))
    diagnosis = result.packet_diagnosis.without_notes({CRASHED}).followed_by(*crashes)
    return replace(result, packet_diagnosis=diagnosis)


def trace_check(check: TraceCheck[P]) -> TraceCheck[P]:
    """Decorate a function that adds to a trace. If it crashes, the trace is returned :func:`with_crashes`."""

    @wraps(check)
    def checked(cluster: Cluster, result: TraceResult, /, *args: P.args, **kwargs: P.kwargs) -> TraceResult:
        with collecting_crashes() as crashes:
            outcome = run_check(check, cluster, result, *args, **kwargs)
        return with_crashes(result if isinstance(outcome, Crash) else outcome, crashes)

    return checked
