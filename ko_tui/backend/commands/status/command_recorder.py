"""Record the commands behind a status, so that a user can repeat them with kubectl."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from math import inf
from typing import Any, cast

from ko_tui.backend.access.cluster.cache import Cached
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.runner import CommandRun, kubectl_line
from ko_tui.backend.access.replicas.databases import DatabaseName
from ko_tui.backend.access.replicas.followers import find_reader
from ko_tui.backend.access.replicas.row_query import RowQuery, query_argv
from ko_tui.backend.access.source import PodRef
from ko_tui.errors import KoError
from ko_tui.ovn.ovsdb.rows import Row


class CommandRecorder:
    """A proxy for a :class:`Cluster` that records each command in ``lines``, including those that fail."""

    def __init__(self, cluster: Cluster, lines: set[str]) -> None:
        self._cluster = cluster
        self._lines = lines

    def __getattr__(self, name: str) -> Any:
        return getattr(self._cluster, name)

    def run(self, pod: PodRef, argv: Sequence[str], **options: Any) -> CommandRun:
        """Record a command, and call ``Cluster.run``."""
        self._lines.add(kubectl_line(pod, tuple(argv)))
        return self._cluster.run(pod, argv, **options)

    def run_on_leader(self, *arguments: Any, **options: Any) -> Any:
        """Call ``Cluster.run_on_leader`` on this proxy, so that its commands are recorded."""
        return Cluster.run_on_leader(cast(Cluster, self), *arguments, **options)

    def rows(
        self, database: DatabaseName, table: str, columns: Sequence[str] = (), **options: Any
    ) -> Cached[list[Row]]:
        """Call ``Cluster.rows`` on this proxy, so that its query is recorded."""
        return Cluster.rows(cast(Cluster, self), database, table, columns, **options)

    def select(self, queries: Sequence[RowQuery], **options: Any) -> list[Cached[list[Row]]]:
        """Call ``Cluster.select``, and then record a command for each query: only then is the pod known."""
        rows = self._cluster.select(queries, **options)
        if self._cluster.live:
            with suppress(KoError):  # the members were lost after the read, so the pod is not known
                pods = {
                    name: find_reader(self._cluster, name, inf)
                    for name in {query.database for query in queries}
                }
                self._lines.update(
                    kubectl_line(pods[query.database], query_argv([query])) for query in queries
                )
        return rows

    def commands(self) -> list[str]:
        """Return the commands that read the API, then those that ran in pods, sorted by pod; none for a snapshot."""
        if not self._cluster.live:
            return []
        namespace = self._cluster.namespace
        central = {self._cluster.central_namespace} - {namespace}
        return [
            f"kubectl get -n {namespace} pods,deployments,daemonsets,leases,endpointslices -o yaml",
            *(f"kubectl get -n {name} pods,statefulsets,endpointslices -o yaml" for name in central),
            "kubectl get nodes -o yaml",
            "kubectl get subnets.kubeovn.io,ovn-eips.kubeovn.io,iptables-eips.kubeovn.io -o yaml",
            "kubectl get pods -A --field-selector status.phase=Pending",
            *sorted(self._lines.copy()),
        ]
