"""The query ``trace``. It imports the code that traces only when it runs, so that ``--help`` loads little."""

from __future__ import annotations

from importlib import import_module
from typing import TYPE_CHECKING

from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.query import Frontend
from ko_tui.backend.commands.trace.options import TraceOptions
from ko_tui.backend.commands.trace.reports import AnyTraceReport

if TYPE_CHECKING:
    from ko_tui.backend.access.cluster.connection import Cluster


class TraceQuery(TraceOptions, frozen=True):
    __doc__ = TraceOptions.__doc__  # the text of --help

    def execute(self, cluster: Cluster, cancel: Cancel, frontend: Frontend) -> AnyTraceReport:
        if self.starts_at_port:
            from ko_tui.backend.commands.trace.port_sources import from_port  # few traces need it

            return from_port(self, cluster, frontend)._trace(cluster, cancel, frontend)
        return self._trace(cluster, cancel, frontend)

    def _trace(self, cluster: Cluster, cancel: Cancel, frontend: Frontend) -> AnyTraceReport:
        if self.is_offline:
            from ko_tui.backend.commands.trace.offline import trace_offline  # loads the simulator

            return trace_offline(self, cluster, cancel, frontend)
        if cluster.live and not self.plan:
            _start_reading(cluster, cancel)
        from ko_tui.backend.commands.trace.command import run_command  # loads while the cluster responds

        return run_command(self, cluster, cancel, frontend)


def _start_reading(cluster: Cluster, cancel: Cancel) -> None:
    """Begin the opening round."""
    import_module(
        "ko_tui.backend.access.kube.lists"
    )  # the first request would otherwise wait behind the other imports
    from ko_tui.backend.access.cluster.opening import FOR_PATHS, start_opening

    start_opening(cluster, FOR_PATHS, cancel)
