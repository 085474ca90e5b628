"""The rounds of execs that wait for each other, on the small lab with a cached copy of the databases. Best of three."""

from __future__ import annotations

import os
from contextlib import closing
from typing import Any

from bench._figures import at_most
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.kube.client import open_live
from ko_tui.backend.commands.query import Query
from ko_tui.backend.commands.status.query import Status
from ko_tui.backend.commands.trace.query import TraceQuery
from ko_tui.backend.commands.why.query import Why
from tests.support.lab.cluster import why_unavailable
from tests.support.lab.round_trips import PATIENT, DelayedSource
from tests.support.lab.running import RunningLab

GOALS: dict[str, tuple[Query[Any], int]] = {
    "trace_to_pod": (TraceQuery(("default/client default/web-1 tcp 8080",)), 4),
    "trace_to_service": (TraceQuery(("default/client svc/default/web tcp 80",)), 6),
    "why": (Why("default/client"), 7),
    "status": (Status(), 9),
}


def run_query(kubeconfig: str, query: Query[Any]) -> DelayedSource:
    """Run a query in a new session, and return the record of its requests."""
    source = DelayedSource(open_live(kubeconfig, "admin"), only_execs=True)
    with closing(Cluster(source, SessionOptions(timing=PATIENT))) as cluster:
        source.run(lambda: query.run(cluster))
    return source


def main() -> None:
    if reason := why_unavailable():
        print(f"# rounds: {reason}")
        return
    with RunningLab() as lab:
        os.environ["XDG_CACHE_HOME"] = str(lab.directory / "cache")
        for name, (query, goal) in GOALS.items():
            runs = [run_query(str(lab.kubeconfig), query) for _ in range(4)][1:]
            print(
                f"# rounds.{name}: {min(sum(call[1] == 'exec' for call in run.calls) for run in runs)} execs"
            )
            at_most(f"rounds.{name}", min(run.round_trips for run in runs), goal)


if __name__ == "__main__":
    main()
