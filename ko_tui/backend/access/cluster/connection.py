"""One cluster, live or saved: its pods, the leaders of its databases, commands in pods, and rows of OVN tables."""

import json
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import contextmanager
from functools import cached_property, partial
from math import inf
from random import random
from typing import Any, Unpack

from msgspec.structs import replace

from ko_tui.backend.access.cluster.cache import Cached, TtlCache
from ko_tui.backend.access.cluster.context_pool import ContextPool
from ko_tui.backend.access.cluster.discovery import discover
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.cluster.inventory import ENDPOINTS_OF, Inventory, list_inventory
from ko_tui.backend.access.cluster.inventory_updates import InventoryEvent, InventoryWatcher
from ko_tui.backend.access.cluster.node_containers import node_containers
from ko_tui.backend.access.cluster.object_cache import with_object_cache
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.cluster.pods import (
    CENTRAL,
    CNI,
    CONTROLLER,
    OVS_LABELS,
    find_central_namespace,
    find_namespace,
    list_app,
    rbac_command,
    running_pod,
    tool_container,
)
from ko_tui.backend.access.cluster.question import current_question, question
from ko_tui.backend.access.cluster.runner import AuditSink, CommandRun, CommandRunner, RunOptions
from ko_tui.backend.access.cluster.southbound_inventory import southbound_inventory
from ko_tui.backend.access.cluster.tool_errors import refused_by_follower
from ko_tui.backend.access.cluster.trends import Trends
from ko_tui.backend.access.guard.check import Guard
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.access.replicas.databases import DatabaseName
from ko_tui.backend.access.replicas.heavy_reads import run_read, timed_out, unless_just_failed
from ko_tui.backend.access.replicas.leader import (
    LEADER_AGE,
    LEADER_ATTEMPTS,
    POD_GONE,
    DatabaseLeader,
    find_leader,
)
from ko_tui.backend.access.replicas.replica import Replica
from ko_tui.backend.access.replicas.replicator import Replicator
from ko_tui.backend.access.replicas.row_query import RowQuery
from ko_tui.backend.access.replicas.row_reader import select
from ko_tui.backend.access.replicas.write_watch import WriteWatch, stop_watches
from ko_tui.backend.access.source import (
    Cancel,
    ForbiddenError,
    JsonObject,
    ListOptions,
    NotInSnapshotError,
    OnBytes,
    PodRef,
    Resource,
    Source,
    SourceInfo,
    UnauthorizedError,
    check_login,
)
from ko_tui.errors import ClusterError, KoError
from ko_tui.ovn.ovsdb.database import Database
from ko_tui.ovn.ovsdb.rows import Row
from ko_tui.texts.i18n import tr
from ko_tui.util.clock import now

# Maximum ages in the cache, in seconds.
ROWS_AGE = 10.0
PODS_AGE = 15.0
POD_STATE_AGE = 2.0
FOLLOWED_AGE = 5.0  # less than the time between two refreshes
LIVENESS_AGE = 15.0  # so with every second refresh; a hung server then fails after 5 s
INVENTORY_AGE = 60.0
NAMESPACE_AGE = 3600.0

PARALLEL = 16
ELECTION_SECONDS = 10.0  # Kube-OVN's election timer is five seconds, and an election can take twice that
ELECTION_POLL_SECONDS = 0.25


class Cluster:
    """A cluster with a cache of what was read from it.

    All methods block, are thread-safe, and raise only subclasses of KoError.
    """

    def __init__(
        self,
        source: Source,
        options: SessionOptions | None = None,
        *,
        guard: Guard | None = None,
        audit: AuditSink | None = None,
    ) -> None:
        self.source = with_object_cache(source)
        self.options = options or SessionOptions()
        if self.options.is_long_lived:
            self.source.keep_current()
        self.cache = TtlCache()
        self.seed = random() if self.live else 0.0  # for choices that should differ between users
        self.trends = Trends()
        self.runner = CommandRunner(source, guard, audit, self.options.mode)
        self.runner.responsiveness.slow_seconds = self.options.timing.slow if self.live else inf
        self.has_saved_databases = hasattr(source, "database")
        # A database file has none.
        self.has_node_outputs = not self.has_saved_databases or getattr(source, "archive", None) is not None
        self.replicators = {"nb": Replicator("nb"), "sb": Replicator("sb")}
        self.writes = {"nb": WriteWatch("nb"), "sb": WriteWatch("sb")}
        # Gets the size of a database log in bytes and the name of its pod, and returns whether to read it.
        self.confirm_large_read: Callable[[int, str], bool] = lambda *_: False
        # Snapshots that extend the history of this cluster (--history).
        self.earlier_snapshots: Sequence[Cluster] = ()
        self._watcher: InventoryWatcher | None = None
        self._closed = Cancel()

    @cached_property
    def pool(self) -> ThreadPoolExecutor:
        """Threads for concurrent reads."""
        return ContextPool(PARALLEL, thread_name_prefix="ko-session")

    @property
    def info(self) -> SourceInfo:
        return self.source.info

    @property
    def pinned_options(self) -> SessionOptions:
        """The options with the name of the context, for a text that is used after the current one has changed."""
        return (
            replace(self.options, context=self.options.context or self.info.label)
            if self.live
            else self.options
        )

    @property
    def live(self) -> bool:
        """False for a saved cluster, where no command can run."""
        return self.source.info.kind == "live"

    @property
    def busy_for(self) -> float:
        """Seconds for which automatic refreshes should pause, because the API server has responded with 429."""
        return getattr(self.source, "busy_for", 0.0)

    @property
    def paused_for(self) -> float:
        """Seconds for which automatic refreshes should pause: :attr:`busy_for`, or because a database was slow."""
        return max(self.busy_for, self.runner.responsiveness.paused_for)

    @property
    def default_namespace(self) -> str:
        """The namespace of names without one: that of ``-n``, else that of the context, as in kubectl."""
        return self.options.namespace or self.info.namespace or "default"

    @property
    def namespace(self) -> str:
        """The namespace of Kube-OVN, from the options or the labels of its pods. Raises ComponentNotFoundError."""
        return self._find_namespace()

    @property
    def central_namespace(self) -> str:
        """The namespace of ovn-central: that of Kube-OVN, unless it has its own. Raises ComponentNotFoundError."""

        def fetch() -> str:
            home = self.namespace
            if self.options.central_context:
                return home  # RemoteCentralSource redirects the requests for it
            pods = self.cache.peek(("pods", (CENTRAL,)))
            return (
                pods.value[0].namespace if pods and pods.value else find_central_namespace(self.source, home)
            )

        given = self.options.central_namespace
        return given or self.cache.get("central namespace", fetch, max_age=NAMESPACE_AGE).value

    def namespace_of(self, component: str) -> str:
        """Return the namespace of a workload or an app of Kube-OVN."""
        return self.central_namespace if component == CENTRAL else self.namespace

    def _find_namespace(self, *apps: str) -> str:
        """Return :attr:`namespace`. If that needs a request, also list and cache the pods of ``apps`` with it."""

        def fetch() -> str:
            namespace, pods = find_namespace(self.source, *apps, given=self.options.kube_ovn_namespace)
            for labels in ((CENTRAL,), (CONTROLLER,), apps):
                if labels == (CENTRAL,) and self.options.central_namespace not in ("", namespace):
                    continue
                if matching := [pod for pod in pods if pod.labels["app"] in labels]:
                    self.cache.get(("pods", labels), partial(list, matching))
            return namespace

        return self.cache.get("namespace", fetch, max_age=NAMESPACE_AGE).value

    def close(self) -> None:
        """End the commands that still run in pods, and close the connections and the earlier snapshots."""
        self._closed.cancel()
        stop_watches([*self.writes.values()])
        if "pool" in vars(self):
            self.pool.shutdown(wait=False, cancel_futures=True)
        self.source.close()
        for snapshot in self.earlier_snapshots:
            snapshot.close()

    @contextmanager
    def requiring_login(self) -> Iterator[None]:
        """Raise UnauthorizedError if the login fails before or in a block, whose failed reads would blame the nodes."""
        try:
            check_login(self.source)
            try:
                yield
            except KoError:
                check_login(self.source)
                raise
            check_login(self.source)
        except UnauthorizedError:
            self.cache.renew()  # it holds those failures
            self.source.forget()
            raise

    question = staticmethod(question)

    def refresh(self) -> None:
        """Make the next question read again, as a user requests. Only expensive reads are kept."""
        self.cache.renew()

    @property
    def refreshed_at(self) -> float:
        """When :meth:`refresh` was last called, by ``clock.now``; 0 if never."""
        return self.cache.renewed_at

    def forget(self) -> None:
        """Discard all that was read and derived, such as after a change to the cluster."""
        self.cache.forget()

    def objects(self, resource: Resource, **options: Unpack[ListOptions]) -> Sequence[KubeObject]:
        """Return the objects of a kind: one list for each question, which a long session keeps current by a watch.

        Raises NotFoundError if the cluster does not have that kind.
        """
        return self.source.list(resource, **options).items

    def all_objects(self, resource: Resource, **options: Unpack[ListOptions]) -> Sequence[KubeObject]:
        """Return :meth:`objects` to prove that one is absent. Raises ClusterError if the list is incomplete."""
        listing = self.source.list(resource, **options)
        if not listing.complete:
            raise ClusterError(listing.reason)
        return listing.items

    def app_pods(self, *apps: str, max_age: float = PODS_AGE) -> Sequence[KubeObject]:
        """Return every pod of Kube-OVN with one of these ``app`` labels, ready or not."""
        namespace = self._find_namespace(*apps)
        if CENTRAL in apps and self.central_namespace != namespace:
            if others := [app for app in apps if app != CENTRAL]:
                return [*self.app_pods(CENTRAL, max_age=max_age), *self.app_pods(*others, max_age=max_age)]
            namespace = self.central_namespace
        fetch = partial(list_app, self.source, namespace, *apps)
        return self.cache.get(("pods", apps), fetch, max_age=max_age).value

    def current_pods(self, *apps: str) -> Sequence[KubeObject]:
        """Return :meth:`app_pods` for a check of their state."""
        return self.app_pods(*apps, max_age=POD_STATE_AGE)

    def fresh_pods(self, *apps: str) -> Sequence[KubeObject]:
        """Return :meth:`app_pods` from the API server, for code that makes or awaits a change."""
        return self.app_pods(*apps, max_age=0.0)

    def ovs(self, node: str, *, max_age: float = PODS_AGE) -> PodRef:
        """Return the Open vSwitch container of a node, with or without DPDK. Raises ComponentNotFoundError."""

        def find(age: float) -> PodRef:
            return tool_container(running_pod(self.app_pods(*OVS_LABELS, max_age=age), node))

        return discover(self.options.discovery_timeout, find, max_age)

    def cni(self, node: str) -> PodRef:
        """Return the kube-ovn-cni container of a node. Raises ComponentNotFoundError."""
        return tool_container(running_pod(self.app_pods(CNI), node, CNI), CNI)

    def node_container(self, node: str, argv: Sequence[str] = ()) -> PodRef:
        """Return the container for a command in the kernel of a node; see :func:`node_containers`."""
        return next(node_containers(self.app_pods, node, argv))

    def run_on_node(self, node: str, argv: Sequence[str], **options: Unpack[RunOptions]) -> CommandRun:
        """Run a command in :meth:`node_container`."""
        return self.run(self.node_container(node, argv), argv, **options)

    def run(self, pod: PodRef, argv: Sequence[str], **options: Unpack[RunOptions]) -> CommandRun:
        """Run a command in a pod; see :meth:`CommandRunner.run`."""
        return self.runner.run(pod, argv, **options)

    def create(self, resource: Resource, namespace: str, body: JsonObject) -> KubeObject:
        """Create an object; see :meth:`CommandRunner.write_object`."""
        words = ("create", resource.plural, body["metadata"]["name"])
        return self.runner.write_object(
            namespace, words, lambda: self.source.create(resource, namespace, body)
        )

    def patch(
        self, resource: Resource, namespace: str, name: str, body: JsonObject, *, subresource: str = ""
    ) -> None:
        """Merge ``body`` into an object; see :meth:`CommandRunner.write_object`."""
        words = ("patch", f"{resource.plural}/{subresource}".rstrip("/"), name, json.dumps(body))
        self.runner.write_object(
            namespace,
            words,
            lambda: self.source.patch(resource, namespace, name, body, subresource=subresource),
        )

    def delete(self, resource: Resource, namespace: str, name: str) -> None:
        """Delete an object; see :meth:`CommandRunner.write_object`."""
        words = ("delete", resource.plural, name)
        self.runner.write_object(namespace, words, lambda: self.source.delete(resource, namespace, name))

    def leader(self, database: DatabaseName, *, max_age: float = LEADER_AGE) -> DatabaseLeader:
        """Return the pod that leads a database. Raises ComponentNotFoundError if no server responds."""

        def find(age: float) -> DatabaseLeader:
            central = self.app_pods(CENTRAL, max_age=age)
            pool = ContextPool(8, thread_name_prefix="ko-leader")
            try:
                run = partial(self.runner.run, timeout=8)
                return find_leader(database, central, run, pool, self.options.timing.head_start)
            except ForbiddenError as error:
                if self.central_namespace == self.namespace:
                    raise
                advice = tr(
                    "{command} prints the required permissions.",
                    command=rbac_command("read-only", self.namespace, self.central_namespace),
                )
                raise ForbiddenError(error.what, advice) from None
            finally:
                pool.shutdown(wait=False, cancel_futures=True)

        fetch = partial(discover, self.options.discovery_timeout, find, PODS_AGE, lambda found: found.certain)
        search = partial(
            unless_just_failed, self.cache, self.runner.responsiveness, ("no leader", database), fetch
        )
        leader = self.writes[database].get(self, ("leader", database), search, max_age).value
        if not leader.certain:
            self.writes[database].keep_polling(("leader", database))
        return leader

    def known_leader(self, database: DatabaseName) -> DatabaseLeader | None:
        """Return the last result of :meth:`leader`, or None. Nothing is read."""
        cached = self.cache.peek(("leader", database))
        return cached.value if cached else None

    def forget_leader(self, database: DatabaseName) -> None:
        """Remove the leader from the cache, so that :meth:`leader` queries the servers again."""
        self.cache.forget(("leader", database), ("pods", (CENTRAL,)))

    def fresh_leader(self, database: DatabaseName) -> DatabaseLeader | None:
        """Return the leader without using the cache; None if no server responds."""
        self.forget_leader(database)
        try:
            return self.leader(database)
        except KoError:
            return None

    def run_on_leader(
        self,
        database: DatabaseName,
        argv_for: Callable[[DatabaseLeader], Sequence[str]],
        *,
        begin: Callable[[], None] | None = None,
        **options: Unpack[RunOptions],
    ) -> tuple[CommandRun, DatabaseLeader]:
        """Run ``argv_for(leader)`` in the pod that leads a database. The command must not change anything.

        If that pod is gone or no longer leads, this waits for an election and repeats the command on the new leader.
        ``begin`` is called before each run, to discard what ``on_stdout`` got from the previous one. Without it, a
        command that has printed output is not repeated. Neither is one that timed out (see ``heavy_reads.py``).
        ``timeout`` applies to each run. Raises the errors of the last run.
        """
        cancel = options.get("cancel")
        stdout = _OutputTracker(options.get("on_stdout"))
        options["on_stdout"] = stdout.callback
        attempts = 0

        def may_repeat(argv: tuple[str, ...]) -> bool:
            if timed_out(self, argv):
                self.forget_leader(database)
                return False
            is_cancelled = cancel is not None and cancel.cancelled
            return (
                attempts < LEADER_ATTEMPTS
                and not is_cancelled
                and (begin is not None or not stdout.has_output)
            )

        while True:
            attempts += 1
            leader = self.leader(database)
            argv = tuple(argv_for(leader))
            if begin is not None:
                begin()
            try:
                run = run_read(self, leader.pod, argv, **options)
            except POD_GONE:
                self.forget_leader(database)
                if not may_repeat(argv):
                    raise
                continue
            if not refused_by_follower(run) or not may_repeat(argv) or leader.cut_off:
                return run, leader
            successor = self._wait_for_election(database, leader, cancel or self._closed)
            if successor is None:
                return run, leader
            if not successor.certain and (successor.pod, tuple(argv_for(successor))) == (leader.pod, argv):
                return run, leader  # the same command would fail on the same follower

    def _wait_for_election(
        self, database: DatabaseName, previous: DatabaseLeader, cancel: Cancel
    ) -> DatabaseLeader | None:
        """Return the new leader; None if no server responds. This waits only if ``previous`` was certain to lead."""
        deadline = now() + (ELECTION_SECONDS if previous.certain else 0.0)
        while True:
            leader = self.fresh_leader(database)
            is_elected = leader is not None and leader.certain
            if is_elected or now() >= deadline or cancel.wait(ELECTION_POLL_SECONDS):
                return leader

    def rows(
        self,
        database: DatabaseName,
        table: str,
        columns: Sequence[str] = (),
        *,
        where: Sequence[str] = (),
        record: str = "",
        max_age: float = ROWS_AGE,
    ) -> Cached[list[Row]]:
        """Return rows of an OVN table, which the caller must not change; see RowQuery and :meth:`select`."""
        query = RowQuery(database, table, tuple(columns), tuple(where), record)
        return self.select([query], max_age=max_age)[0]

    def fresh_rows(self, database: DatabaseName, table: str, columns: Sequence[str]) -> list[Row]:
        """Return :meth:`rows` with every earlier write, for code that makes or awaits a change."""
        return self.rows(database, table, columns, max_age=0.0).value

    def select(self, queries: Sequence[RowQuery], *, max_age: float = ROWS_AGE) -> list[Cached[list[Row]]]:
        """Return the rows of each query: from the copy if it is in memory, else by one exec for each database.

        Raises ClusterError if any query fails.
        """
        return select(self, queries, max_age)

    def database(
        self, name: DatabaseName, *, cancel: Cancel | None = None, max_age: float = ROWS_AGE
    ) -> Database:
        """Return a whole database, live or saved. It is the same object until it changes. Raises ClusterError."""
        return self.replica(name, cancel=cancel, max_age=max_age).value.database

    def replica(
        self, name: DatabaseName, *, cancel: Cancel | None = None, max_age: float = ROWS_AGE
    ) -> Cached[Replica]:
        """Return :meth:`database` with its age, its file, and why it may be stale."""
        if self.has_saved_databases:
            saved: Any = self.source
            return self.cache.get(("replica", name), lambda: Replica(saved.database(name)), max_age=inf)
        max_age = self.writes[name].shortened(self, ("replica", name), max_age)
        update = partial(self.replicators[name].update, self, max_age, cancel)
        replica = self.writes[name].get(self, ("replica", name), update, max_age)
        if replica.value.doubt:
            self.writes[name].keep_polling(("replica", name))
        return replica

    def known_replica(self, name: DatabaseName) -> Cached[Replica] | None:
        """Return the last result of :meth:`replica`, or None. Nothing is read."""
        return self.cache.peek(("replica", name))

    def follow_replica(self, name: DatabaseName) -> Replica | None:
        """Return the copy for one refresh of a screen. After a failure, return None: the next reader gets the error.

        The file of a hung server is as silent as that of an idle one, so the leader is queried at least every
        LIVENESS_AGE seconds. Its status also shows a follower that hangs.
        """
        try:
            replica = self.replica(name, max_age=FOLLOWED_AGE).value
            if (known := self.cache.peek(("leader", name))) and known.age > LIVENESS_AGE:
                self.cache.forget(("leader", name))
                self.leader(name)
            return replica
        except KoError:
            self.cache.forget(("replica", name), ("leader", name))
            return None

    def release_database(self, name: DatabaseName) -> None:
        """Free the memory of a live database's copy. The next :meth:`database` starts from the disk cache."""
        self.replicators[name].replica = None
        self.cache.forget(("replica", name))

    def has_database(self, name: DatabaseName) -> bool:
        """Return whether :meth:`database` is likely to need no download: it is saved, in memory or in the cache."""
        return self.has_saved_databases or self.replicators[name].is_at_hand(self)

    def prefetch_database(self, name: DatabaseName, *, cancel: Cancel | None = None) -> Future[Database]:
        """Begin to read :meth:`database`. From now on, :meth:`rows` waits for it in place of a query."""
        replicator = self.replicators[name]
        replicator.is_expected = replicator.replica is None
        return self.pool.submit(self.database, name, cancel=cancel)

    def inventory(
        self,
        *,
        refresh: bool = False,
        cancel: Cancel | None = None,
        on_progress: Callable[[Sequence[Endpoint]], None] | None = None,
    ) -> Inventory:
        """Return all pods, NICs, VMs, nodes and Services: the current ones while :meth:`follow` runs, else cached ones.

        ``on_progress`` gets the endpoints so far while they are listed.
        """
        watcher = self._watcher
        if refresh:
            self.source.forget(*ENDPOINTS_OF)
        elif watcher is not None and watcher.is_current:
            asked = current_question()
            held: Inventory = (asked.facts if asked else {}).setdefault((watcher, ""), watcher.inventory)
            return held

        def fetch() -> Inventory:
            previous = cached.value if (cached := self.known_inventory()) else None
            try:
                with question():  # so that a long session watches what a refresh has listed
                    return list_inventory(
                        self.source, self.pool, previous=previous, cancel=cancel, on_progress=on_progress
                    )
            except NotInSnapshotError as no_objects:
                if self.live:
                    raise
                try:
                    return southbound_inventory(self.database("sb"))
                except NotInSnapshotError:
                    raise no_objects from None

        return self.cache.get("inventory", fetch, max_age=0.0 if refresh else INVENTORY_AGE).value

    def known_inventory(self) -> Cached[Inventory] | None:
        """Return the inventory that was last listed, or None. Nothing is read."""
        return self.cache.peek("inventory")

    def forget_inventory(self) -> None:
        """Make :meth:`inventory` take the current objects."""
        self.cache.forget("inventory")

    def follow(self, inventory: Inventory, *, cancel: Cancel) -> Iterator[InventoryEvent]:
        """Yield the changes to an inventory until cancelled, in at most two batches a second. Errors become events."""
        watcher = self._watcher = InventoryWatcher(self.source, inventory, cancel)
        try:
            yield from watcher
        finally:
            if self._watcher is watcher:
                self._watcher = None


class _OutputTracker:
    """Records whether an optional output callback has been called. Use ``callback`` in its place."""

    def __init__(self, on_output: OnBytes | None) -> None:
        self.has_output = False
        self.callback = None if on_output is None else partial(self._pass_on, on_output)

    def _pass_on(self, on_output: OnBytes, output: bytes) -> None:
        self.has_output = True
        on_output(output)
