"""Show in a trace that one of its checks has crashed."""

from collections.abc import Callable, Iterable
from functools import wraps
from typing import Concatenate

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.model.crashes import Crash, collecting_crashes, run_check
from ko_tui.backend.paths.connection.model import Connection
from ko_tui.backend.paths.hops import Hop
from ko_tui.ovn.effects import Part

type TraceCheck[**P] = Callable[Concatenate[Cluster, Connection, P], Connection]


def crash_hops(crashes: Iterable[Crash]) -> tuple[Hop, ...]:
    """Return a hop for each crash, since its check has not read what it should."""
    return tuple(Hop.unread(Part.CHECK, "", crash) for crash in crashes)


def trace_check[**P](check: TraceCheck[P]) -> TraceCheck[P]:
    """Decorate a function that adds to a trace. If it crashes, the trace gets its :func:`crash_hops`."""

    @wraps(check)
    def checked(cluster: Cluster, result: Connection, /, *args: P.args, **kwargs: P.kwargs) -> Connection:
        with collecting_crashes() as crashes:
            outcome = run_check(check, cluster, result, *args, **kwargs)
        return (result if isinstance(outcome, Crash) else outcome).depending_on(*crash_hops(crashes))

    return checked
