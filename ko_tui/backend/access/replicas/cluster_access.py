"""The part of a Cluster that the readers of its databases use."""

from collections.abc import Sequence
from typing import Protocol

from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.cluster.runner import CommandRunner
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.access.replicas.databases import DatabaseName
from ko_tui.backend.access.replicas.heavy_reads import CachingRunner
from ko_tui.backend.access.replicas.leader import DatabaseLeader
from ko_tui.backend.access.source import SourceInfo


class ClusterAccess(CachingRunner, Protocol):
    """Finds the pods and leaders of a cluster, and runs commands in them; see ``connection.Cluster``."""

    options: SessionOptions
    runner: CommandRunner
    seed: float

    @property
    def info(self) -> SourceInfo: ...

    def app_pods(self, *apps: str) -> Sequence[KubeObject]: ...

    def leader(self, database: DatabaseName, *, max_age: float = ...) -> DatabaseLeader: ...

    def known_leader(self, database: DatabaseName) -> DatabaseLeader | None: ...

    def forget_leader(self, database: DatabaseName) -> None: ...
