"""One cluster, live or saved: its pods, the leaders of its databases, commands in pods, rows of OVN tables.

Every method blocks and may be called from several threads; errors are KoError kinds.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator, Sequence
from functools import cached_property, partial
from typing import TYPE_CHECKING, Any, Protocol, Unpack

from ko_tui.backend.cluster.cache import Cached, TtlCache
from ko_tui.backend.cluster.databases import DatabaseName
from ko_tui.backend.cluster.endpoints import Endpoint
from ko_tui.backend.cluster.heavy_reads import run_read, timed_out
from ko_tui.backend.cluster.inventory import Inventory, list_inventory
from ko_tui.backend.cluster.leader import DatabaseLeader, find_leader
from ko_tui.backend.cluster.options import SessionOptions
from ko_tui.backend.cluster.pods import (
    CENTRAL,
    CNI,
    OVS_LABELS,
    ComponentNotFoundError,
    find_namespace,
    is_ready,
    list_app,
    node_of,
    ovs_pod,
    tool_container,
)
from ko_tui.backend.cluster.row_query import TOOL_SECONDS, RowQuery
from ko_tui.backend.cluster.runner import AuditSink, CommandRun, CommandRunner, RunOptions
from ko_tui.backend.cluster.southbound_inventory import southbound_inventory
from ko_tui.backend.cluster.tool_errors import refused_by_follower, require_success
from ko_tui.backend.guard.check import Guard
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.source import (
    ApiUnavailableError,
    Cancel,
    ContainerNotFoundError,
    ExecInterruptedError,
    NotFoundError,
    NotInSnapshotError,
    PodRef,
    Source,
    SourceInfo,
)
from ko_tui.errors import KoError
from ko_tui.i18n import tr
from ko_tui.ovn.ovsdb.rows import Row, parse_table

if TYPE_CHECKING:
    from concurrent.futures import Future, ThreadPoolExecutor

    from ko_tui.backend.cluster.inventory_updates import InventoryEvent, InventoryWatcher
    from ko_tui.ovn.ovsdb.file import Database as SavedDatabase

LEADER_AGE = 10.0  # seconds for which a known leader is used again
PODS_AGE = 15.0
PARALLEL = 16
CLOSE_SECONDS = 3.0  # how long closing waits for commands that still run in a pod
LEADER_ATTEMPTS = 3
ELECTION_SECONDS = 10.0  # Kube-OVN's election timer is five seconds; an election may take twice that
ELECTION_POLL_SECONDS = 0.25
_POD_GONE = (ApiUnavailableError, ExecInterruptedError, ContainerNotFoundError, NotFoundError)


class SouthboundFollower(Protocol):
    """A stream of changes to the southbound database, for traces that are simulated here."""

    @property
    def follows(self) -> bool: ...

    def take(self) -> Any: ...

    def stop(self, wait: float = 0.0) -> None: ...


class Cluster:
    """A connection to one cluster, with a cache of its answers."""

    def __init__(
        self,
        source: Source,
        options: SessionOptions | None = None,
        *,
        guard: Guard | None = None,
        audit: AuditSink | None = None,
    ) -> None:
        self.source = source
        self.options = options or SessionOptions()
        self.cache = TtlCache()
        self.runner = CommandRunner(source, guard, audit, self.options.mode)
        self.southbound_follower: SouthboundFollower | None = None
        self.read_ahead: Future[SavedDatabase | None] | None = None  # the southbound contents, for one trace
        self.explains_stages = True  # what each stage of a trace does
        self.confirm_large_read: Callable[[int, str], bool] = lambda *_: (
            False
        )  # to read a log of this size, on this pod
        self.other: Cluster | None = None  # the cluster behind a transit switch (--continue-in)
        self.earlier_snapshots: Sequence[Cluster] = ()  # snapshots whose history comes before its own
        self.is_past = (
            False  # OVN's databases are those of an earlier time, of which nothing else is recorded
        )
        self._following: InventoryWatcher | None = None
        self._closed = Cancel()

    @cached_property
    def pool(self) -> ThreadPoolExecutor:
        """Threads for questions that are asked at once."""
        from concurrent.futures import ThreadPoolExecutor  # slow to import, and few commands need it

        return ThreadPoolExecutor(PARALLEL, thread_name_prefix="ko-session")

    @property
    def info(self) -> SourceInfo:
        return self.source.info

    @property
    def live(self) -> bool:
        """True on a live cluster; False on a saved one, where no command can run."""
        return self.source.info.kind == "live"

    @property
    def default_namespace(self) -> str:
        """The namespace of names that have none: that of ``-n``, else of the context, as in kubectl."""
        return self.options.namespace or self.info.namespace or "default"

    @property
    def namespace(self) -> str:
        """Kube-OVN's namespace: the given one, else found by pod labels.

        Raises ComponentNotFoundError without such pods.
        """
        return self._find_namespace()

    def _find_namespace(self, *apps: str) -> str:
        """Return :attr:`namespace`. Where pods tell it, those with these ``app`` labels are listed with them."""

        def ask() -> str:
            namespace, pods = find_namespace(self.source, *apps, given=self.options.kube_ovn_namespace)
            for labels in ((CENTRAL,), apps):
                if found := [pod for pod in pods if pod.labels["app"] in labels]:
                    self.cache.get(("pods", labels), partial(list, found))
            return namespace

        return self.cache.get("namespace", ask, max_age=3600).value

    def close(self) -> None:
        """End what still runs in pods, and the connection to the API server."""
        self._closed.cancel()
        if self.southbound_follower is not None:
            self.southbound_follower.stop(wait=CLOSE_SECONDS)
        if "pool" in vars(self):
            self.pool.shutdown(wait=False, cancel_futures=True)
        self.source.close()

    # -- pods ------------------------------------------------------------------------------------------------

    def app_pods(self, *apps: str, max_age: float = PODS_AGE) -> Sequence[KubeObject]:
        """Return every pod of Kube-OVN with one of these ``app`` labels, ready or not."""
        namespace = self._find_namespace(*apps)  # may list them
        return self.cache.get(
            ("pods", apps), lambda: list_app(self.source, namespace, *apps), max_age=max_age
        ).value

    def ovs(self, node: str, *, max_age: float = PODS_AGE) -> PodRef:
        """Return the Open vSwitch container of a node, DPDK or not. Raises ComponentNotFoundError."""
        pods = self.app_pods(*OVS_LABELS, max_age=max_age)
        return tool_container(ovs_pod(pods, node))

    def central(self, node: str) -> PodRef:
        """Return the ovn-central container (ovn-northd, the OVN databases) of a node. Raises ComponentNotFoundError."""
        ready = [p for p in self.app_pods(CENTRAL) if is_ready(p)]
        on_node = [p for p in ready if node_of(p) == node]
        if on_node:
            return tool_container(on_node[-1])
        others = ", ".join(sorted(map(node_of, ready))) or tr("no node")
        raise ComponentNotFoundError(
            tr("No ovn-central pod is ready on node {node}.", node=node),
            tr("ovn-northd runs on {others}.", others=others),
        )

    def cni(self, node: str) -> PodRef:
        """Return the kube-ovn-cni container of a node. Raises ComponentNotFoundError."""
        return tool_container(ovs_pod(self.app_pods(CNI), node), CNI)

    # -- commands --------------------------------------------------------------------------------------------

    def run(self, pod: PodRef, argv: Sequence[str], **options: Unpack[RunOptions]) -> CommandRun:
        """Run a command in a pod under the policy; see Runner.run."""
        return self.runner.run(pod, argv, **options)

    def leader(self, database: DatabaseName) -> DatabaseLeader:
        """Return the pod that leads a database, by its server's own status.

        Raises ComponentNotFoundError when none responds.
        """

        def ask() -> DatabaseLeader:
            from concurrent.futures import ThreadPoolExecutor

            central = self.app_pods(CENTRAL)
            pool = ThreadPoolExecutor(8, thread_name_prefix="ko-leader")
            try:
                return find_leader(database, central, lambda p, a: self.runner.run(p, a, timeout=8), pool)
            finally:
                pool.shutdown(wait=False, cancel_futures=True)

        return self.cache.get(("leader", database), ask, max_age=LEADER_AGE).value

    def forget_leader(self, database: DatabaseName) -> None:
        """Drop the known leader, so that the next call of :meth:`leader` asks the cluster."""
        self.cache.forget(("leader", database), ("pods", (CENTRAL,)))

    def is_still_leader(self, database: DatabaseName, leader: DatabaseLeader) -> bool:
        """Ask the cluster whether that pod leads the database now."""
        self.forget_leader(database)
        try:
            current = self.leader(database)
        except KoError:
            return False
        return current.certain and current.pod == leader.pod

    def run_on_leader(
        self,
        database: DatabaseName,
        argv_for: Callable[[DatabaseLeader], Sequence[str]],
        *,
        begin: Callable[[], None] | None = None,
        **options: Unpack[RunOptions],
    ) -> tuple[CommandRun, DatabaseLeader]:
        """Run ``argv_for(leader)`` in the pod that leads a database; only for commands that change nothing.

        When that pod no longer leads, or is gone, the new leader is found (an election is waited for, a few seconds)
        and the command runs there. ``begin`` is called before each run, to drop what ``on_stdout`` received from the
        one before; without it a command that has printed something is not repeated. ``timeout`` in seconds is for
        each run. A read that timed out is never repeated (see ``heavy_reads``). Raises the errors of the last run.
        """
        cancel = options.get("cancel")
        on_stdout = options.get("on_stdout")
        received = False

        def take(part: bytes) -> None:
            nonlocal received
            received = True
            if on_stdout is not None:
                on_stdout(part)

        if on_stdout is not None:
            options["on_stdout"] = take

        def may_repeat(attempt: int, argv: tuple[str, ...]) -> bool:
            cancelled = cancel is not None and cancel.cancelled
            if timed_out(self, argv):
                self.forget_leader(database)
                return False
            return attempt < LEADER_ATTEMPTS and not cancelled and (begin is not None or not received)

        for attempt in range(1, LEADER_ATTEMPTS + 1):
            leader = self.leader(database)
            argv = tuple(argv_for(leader))
            if begin is not None:
                begin()
            try:
                run = run_read(self, leader.pod, argv, **options)
            except _POD_GONE:
                self.forget_leader(database)
                if not may_repeat(attempt, argv):
                    raise
                continue
            if not refused_by_follower(run) or not may_repeat(attempt, argv) or leader.cut_off:
                break
            current = self._after_election(database, leader, cancel)
            if current is None or (
                current.pod == leader.pod and tuple(argv_for(current)) == argv and not current.certain
            ):
                break
        return run, leader

    def _after_election(
        self, database: DatabaseName, before: DatabaseLeader, cancel: Cancel | None
    ) -> DatabaseLeader | None:
        """Return the new leader, None when no server responds. If ``before`` led, an election is waited for."""
        deadline = time.monotonic() + (ELECTION_SECONDS if before.certain else 0.0)
        pause = cancel or self._closed
        while True:
            self.forget_leader(database)
            try:
                current = self.leader(database)
            except KoError:
                current = None
            elected = current is not None and current.certain
            if elected or time.monotonic() >= deadline or pause.wait(ELECTION_POLL_SECONDS):
                return current

    # -- databases -------------------------------------------------------------------------------------------

    def rows(
        self,
        database: DatabaseName,
        table: str,
        columns: Sequence[str] = (),
        *,
        where: Sequence[str] = (),
        record: str = "",
        max_age: float = 10.0,
    ) -> Cached[list[Row]]:
        """Return rows of an OVN table: ``list TABLE [RECORD]`` or ``find TABLE WHERE...``; on a snapshot from its file.

        ``where`` are conditions as ovn-nbctl(8) takes them (``name=web``). Raises ClusterError when the tool
        fails; a missing ``record`` gives no rows.
        """
        query = RowQuery(database, table, tuple(columns), tuple(where), record)
        lasting = max_age if self.live else float("inf")  # a saved cluster does not change
        return self.cache.get(query, lambda: self._fetch_rows(query), max_age=lasting)

    def _fetch_rows(self, query: RowQuery) -> list[Row]:
        saved = getattr(self.source, "database", None)
        if saved is not None:
            return list(saved(query.database).find(query.table, query.columns, query.where, query.record))
        if query.database == "sb" and self.read_ahead and (contents := self.read_ahead.result()):
            return contents.find(query.table, query.columns, query.where, query.record)
        leader = self.leader(query.database)
        if not leader.cut_off:
            run, leader = self.run_on_leader(
                query.database,
                lambda leader: query.argv(leader_only=leader.certain),
                timeout=TOOL_SECONDS + 5,
            )
            if leader.certain or not refused_by_follower(run) or timed_out(self, run.argv):
                return parse_table(require_success(run).stdout)
        # A member without its cluster refuses OVN's own tools; ovsdb-client still reads it.
        run = run_read(self, leader.pod, query.dump_argv(), timeout=TOOL_SECONDS + 5)
        return query.pick(parse_table(require_success(run).stdout))

    def saved_southbound(self) -> SavedDatabase:
        """Return the southbound database of a saved cluster. Raises NotInSnapshotError."""
        if self.live:
            raise NotInSnapshotError(tr("A live cluster has no saved database."))
        database: SavedDatabase = self.source.database("sb")  # type: ignore[attr-defined]  # only saved clusters have it
        return database

    # -- the inventory ---------------------------------------------------------------------------------------

    def inventory(
        self,
        *,
        refresh: bool = False,
        cancel: Cancel | None = None,
        on_progress: Callable[[Sequence[Endpoint]], None] | None = None,
    ) -> Inventory:
        """Return all pods, NICs, VMs, nodes and Services: the current ones while :meth:`follow` runs, else cached.

        ``on_progress`` gets the rows so far while they are listed.
        """
        following = self._following
        if following is not None and following.holds and not refresh:
            return following.inventory

        def ask() -> Inventory:
            try:
                return list_inventory(self.source, self.pool, cancel=cancel, on_progress=on_progress)
            except NotInSnapshotError as no_objects:
                try:
                    southbound = self.saved_southbound()
                except NotInSnapshotError:
                    raise no_objects from None
                return southbound_inventory(southbound)

        return self.cache.get("inventory", ask, max_age=0.0 if refresh else 60.0).value

    def follow(self, inventory: Inventory, *, cancel: Cancel) -> Iterator[InventoryEvent]:
        """Yield the changes to an inventory until cancelled, at most two batches a second. Raises nothing.

        Meanwhile :meth:`inventory` returns the current state.
        """
        from ko_tui.backend.cluster.inventory_updates import InventoryWatcher

        following = self._following = InventoryWatcher(self.source, inventory, cancel)
        try:
            yield from following
        finally:
            if self._following is following:
                self._following = None
