"""The query ``trace``. It imports the code that traces only when it runs, so that ``--help`` loads little."""

from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.query import Frontend
from ko_tui.backend.commands.trace.options import TraceOptions
from ko_tui.backend.commands.trace.reports import AnyTraceReport
from ko_tui.util.lazy_imports import preload
lazy from ko_tui.backend.access.cluster.connection import Cluster
lazy from ko_tui.backend.access.cluster.opening import FOR_PATHS, start_opening
lazy from ko_tui.backend.commands.trace.command import run_command
lazy from ko_tui.backend.commands.trace.offline import trace_offline
lazy from ko_tui.backend.commands.trace.port_sources import from_port


class TraceQuery(TraceOptions, frozen=True):
    __doc__ = TraceOptions.__doc__  # the text of --help

    def execute(self, cluster: Cluster, cancel: Cancel, frontend: Frontend) -> AnyTraceReport:
        if self.starts_at_port:
            return from_port(self, cluster, frontend)._trace(cluster, cancel, frontend)
        return self._trace(cluster, cancel, frontend)

    def _trace(self, cluster: Cluster, cancel: Cancel, frontend: Frontend) -> AnyTraceReport:
        if self.is_offline:
            return trace_offline(self, cluster, cancel, frontend)
        if cluster.live and not self.plan:
            _start_reading(cluster, cancel)
        return run_command(self, cluster, cancel, frontend)


def _start_reading(cluster: Cluster, cancel: Cancel) -> None:
    """Begin the opening round, and load the code that traces while the cluster responds."""
    preload("ko_tui.backend.access.kube.lists")  # the first request would otherwise wait behind the others
    start_opening(cluster, FOR_PATHS, cancel)
    preload("ko_tui.backend.commands.trace.command")
