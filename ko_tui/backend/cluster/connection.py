"""One cluster, live or saved: its pods, the leaders of its databases, commands in pods, rows of OVN tables.

Every method blocks and may be called from several threads; errors are KoError kinds.
"""

from __future__ import annotations

import re
import time
from collections.abc import Callable, Iterator, Sequence
from functools import cached_property, partial
from typing import TYPE_CHECKING, Any, Protocol, Unpack

from msgspec import Struct

from ko_tui.backend.cluster.cache import Answer as Answer
from ko_tui.backend.cluster.cache import Answers as Answers
from ko_tui.backend.cluster.endpoints import Endpoint, Inventory, bound_inventory, take_inventory
from ko_tui.backend.cluster.heavy_reads import run_read, timed_out
from ko_tui.backend.cluster.options import SessionOptions
from ko_tui.backend.cluster.pods import (
    CENTRAL,
    CNI,
    OVS_LABELS,
    SCHEMA,
    Database,
    Leader,
    NoSuchPart,
    find_leader,
    find_namespace,
    is_ready,
    list_app,
    node_of,
    ovs_pod,
    ref,
)
from ko_tui.backend.cluster.runner import AuditSink, CommandRun, Runner, RunOptions
from ko_tui.backend.guard.check import Guard
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.source import (
    ApiUnavailable,
    Cancel,
    ExecInterrupted,
    NoSuchContainer,
    NotFound,
    NotInSnapshot,
    PodRef,
    Source,
    SourceInfo,
)
from ko_tui.errors import ClusterError, KoError
from ko_tui.i18n import N_, tr
from ko_tui.ovn.output.cluster_status import STUCK, daemon_of, gave_up
from ko_tui.ovn.ovsdb.rows import Row, parse_table
from ko_tui.util.regex import regex

if TYPE_CHECKING:
    from concurrent.futures import Future, ThreadPoolExecutor

    from ko_tui.backend.cluster.inventory_updates import Following, InventoryNews
    from ko_tui.ovn.ovsdb.file import Database as SavedDatabase

LEADER_AGE = 10.0  # seconds for which a known leader is used again
PODS_AGE = 15.0
PARALLEL = 16
CLOSE_SECONDS = 3.0  # how long closing waits for commands that still run in a pod
TOOL_SECONDS = 30  # a tool's own time limit; the exec gets a little more
LEADER_ATTEMPTS = 3
ELECTION_SECONDS = 10.0  # Kube-OVN's election timer is five seconds; an election may take twice that
ELECTION_POLL_SECONDS = 0.25
_NOT_LEADER = regex(r"database connection failed|not cluster leader|connection to database lost")
_POD_GONE = (ApiUnavailable, ExecInterrupted, NoSuchContainer, NotFound)


class ToolFailed(ClusterError):
    """An OVN or OVS tool ended with an error."""

    title = N_("The command failed in the pod")


class SouthboundFollower(Protocol):
    """A stream of changes to the southbound database, for traces that are simulated here."""

    @property
    def follows(self) -> bool: ...

    def take(self) -> Any: ...

    def stop(self, wait: float = 0.0) -> None: ...


class Connection:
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
        self.answers = Answers()
        self.runner = Runner(source, guard, audit, self.options.mode)
        self.southbound_follower: SouthboundFollower | None = None
        self.read_ahead: Future[SavedDatabase | None] | None = None  # the southbound contents, for one trace
        self.explains = True  # what each stage of a trace does
        self.agree: Callable[[int, str], bool] = lambda *_: False  # to read a log of this size, on this pod
        self.other: Connection | None = None  # the cluster behind a transit switch (--continue-in)
        self.earlier: Sequence[Connection] = ()  # snapshots whose history comes before its own
        self.is_past = (
            False  # OVN's databases are those of an earlier time, of which nothing else is recorded
        )
        self._following: Following | None = None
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
        """Kube-OVN's namespace: the given one, else found by pod labels. Raises NoSuchPart without such pods."""
        return self._find_namespace()

    def _find_namespace(self, *apps: str) -> str:
        """Return :attr:`namespace`. Where pods tell it, those with these ``app`` labels are listed with them."""

        def ask() -> str:
            namespace, pods = find_namespace(self.source, *apps, given=self.options.kube_ovn_namespace)
            for labels in ((CENTRAL,), apps):
                if found := [pod for pod in pods if pod.labels["app"] in labels]:
                    self.answers.get(("pods", labels), partial(list, found))
            return namespace

        return self.answers.get("namespace", ask, max_age=3600).value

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
        return self.answers.get(
            ("pods", apps), lambda: list_app(self.source, namespace, *apps), max_age=max_age
        ).value

    def ovs(self, node: str, *, max_age: float = PODS_AGE) -> PodRef:
        """Return the Open vSwitch container of a node, DPDK or not. Raises NoSuchPart."""
        pods = self.app_pods(*OVS_LABELS, max_age=max_age)
        return ref(ovs_pod(pods, node))

    def central(self, node: str) -> PodRef:
        """Return the ovn-central container (ovn-northd, the OVN databases) of a node. Raises NoSuchPart."""
        ready = [p for p in self.app_pods(CENTRAL) if is_ready(p)]
        on_node = [p for p in ready if node_of(p) == node]
        if on_node:
            return ref(on_node[-1])
        others = ", ".join(sorted(map(node_of, ready))) or tr("no node")
        raise NoSuchPart(
            tr("No ovn-central pod is ready on node {node}.", node=node),
            tr("ovn-northd runs on {others}.", others=others),
        )

    def cni(self, node: str) -> PodRef:
        """Return the kube-ovn-cni container of a node. Raises NoSuchPart."""
        return ref(ovs_pod(self.app_pods(CNI), node), CNI)

    # -- commands --------------------------------------------------------------------------------------------

    def run(self, pod: PodRef, argv: Sequence[str], **options: Unpack[RunOptions]) -> CommandRun:
        """Run a command in a pod under the policy; see Runner.run."""
        return self.runner.run(pod, argv, **options)

    def leader(self, database: Database) -> Leader:
        """Return the pod that leads a database, by its server's own status. Raises NoSuchPart when none responds."""

        def ask() -> Leader:
            from concurrent.futures import ThreadPoolExecutor

            central = self.app_pods(CENTRAL)
            pool = ThreadPoolExecutor(8, thread_name_prefix="ko-leader")
            try:
                return find_leader(database, central, lambda p, a: self.runner.run(p, a, timeout=8), pool)
            finally:
                pool.shutdown(wait=False, cancel_futures=True)

        return self.answers.get(("leader", database), ask, max_age=LEADER_AGE).value

    def forget_leader(self, database: Database) -> None:
        """Drop the known leader, so that the next call of :meth:`leader` asks the cluster."""
        self.answers.forget(("leader", database), ("pods", (CENTRAL,)))

    def leads_still(self, database: Database, leader: Leader) -> bool:
        """Ask the cluster whether that pod leads the database now."""
        self.forget_leader(database)
        try:
            current = self.leader(database)
        except KoError:
            return False
        return current.certain and current.pod == leader.pod

    def run_on_leader(
        self,
        database: Database,
        argv_for: Callable[[Leader], Sequence[str]],
        *,
        begin: Callable[[], None] | None = None,
        **options: Unpack[RunOptions],
    ) -> tuple[CommandRun, Leader]:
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

    def _after_election(self, database: Database, before: Leader, cancel: Cancel | None) -> Leader | None:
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
        database: Database,
        table: str,
        columns: Sequence[str] = (),
        *,
        where: Sequence[str] = (),
        record: str = "",
        max_age: float = 10.0,
    ) -> Answer[list[Row]]:
        """Return rows of an OVN table: ``list TABLE [RECORD]`` or ``find TABLE WHERE...``; on a snapshot from its file.

        ``where`` are conditions as ovn-nbctl(8) takes them (``name=web``). Raises ClusterError when the tool
        fails; a missing ``record`` gives no rows.
        """
        query = RowQuery(database, table, tuple(columns), tuple(where), record)
        lasting = max_age if self.live else float("inf")  # a saved cluster does not change
        return self.answers.get(query, lambda: self._fetch_rows(query), max_age=lasting)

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
                return parse_table(check(run).stdout)
        # A member without its cluster refuses OVN's own tools; ovsdb-client still reads it.
        run = run_read(self, leader.pod, query.dump_argv(), timeout=TOOL_SECONDS + 5)
        return query.pick(parse_table(check(run).stdout))

    def saved_southbound(self) -> SavedDatabase:
        """Return the southbound database of a saved cluster. Raises NotInSnapshot."""
        if self.live:
            raise NotInSnapshot(tr("A live cluster has no saved database."))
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
                return take_inventory(self.source, self.pool, cancel=cancel, on_progress=on_progress)
            except NotInSnapshot as no_objects:
                try:
                    southbound = self.saved_southbound()
                except NotInSnapshot:
                    raise no_objects from None
                return bound_inventory(southbound)

        return self.answers.get("inventory", ask, max_age=0.0 if refresh else 60.0).value

    def follow(self, inventory: Inventory, *, cancel: Cancel) -> Iterator[InventoryNews]:
        """Yield the changes to an inventory until cancelled, at most two batches a second. Raises nothing.

        Meanwhile :meth:`inventory` returns the current state.
        """
        from ko_tui.backend.cluster.inventory_updates import Following

        following = self._following = Following(self.source, inventory, cancel)
        try:
            yield from following
        finally:
            if self._following is following:
                self._following = None


class RowQuery(Struct, frozen=True):
    """Which rows of an OVN table are read; see Connection.rows."""

    database: Database
    table: str
    columns: tuple[str, ...] = ()
    where: tuple[str, ...] = ()
    record: str = ""

    def argv(self, *, leader_only: bool = True) -> tuple[str, ...]:
        """Return the command of ovn-nbctl(8) or ovn-sbctl(8) that prints the rows as JSON."""
        words = [f"ovn-{self.database}ctl", f"--timeout={TOOL_SECONDS}"]
        words += [] if leader_only else ["--no-leader-only"]
        words.append("--format=json")
        words += [f"--columns={','.join(self.columns)}"] if self.columns else []
        if self.where:
            return (*words, "find", self.table, *self.where)
        if self.record:
            return (*words, "--if-exists", "list", self.table, self.record)
        return (*words, "list", self.table)

    def dump_argv(self) -> tuple[str, ...]:
        """Return the command of ovsdb-client(1) that prints the table, with all columns that :meth:`pick` needs."""
        columns = sorted(self._read_columns()) if self.columns and not self.record else []
        remote = f"unix:/var/run/ovn/ovn{self.database}_db.sock"
        words = ("ovsdb-client", f"--timeout={TOOL_SECONDS}", "--format=json", "dump", remote)
        return (*words, SCHEMA[self.database], self.table, *columns)

    def pick(self, rows: list[Row]) -> list[Row]:
        """Return the rows of a dumped table that the query asks for."""
        from ko_tui.ovn.ovsdb.query import find_rows, guess_types  # seldom needed, and slow to import

        known = set(rows[0]) if rows else {"_uuid", *self._read_columns()}
        return find_rows(rows, guess_types(rows, known), self.table, self.columns, self.where, self.record)

    def _read_columns(self) -> set[str]:
        return {*self.columns, *(re.split(r"\W", condition, maxsplit=1)[0] for condition in self.where)}


def refused_by_follower(run: CommandRun) -> bool:
    """Return whether an OVN tool failed because its server does not lead, or went away."""
    return run.exit_code not in (0, None) and _NOT_LEADER.search(run.stderr) is not None


def check(run: CommandRun) -> CommandRun:
    """Return the run if its command succeeded. Raises ToolFailed with the tool's last line."""
    if run.exit_code == 0:
        return run
    if gave_up(run.stderr):
        tool = "ovs-ofctl" if run.tool == "sh" else run.tool  # the only script runs that one (DROPPING)
        raise ToolFailed(
            tr(
                "{daemon} did not respond to {tool} in {pod}: {stuck}.",
                daemon=daemon_of(tool),
                tool=tool,
                pod=run.pod,
                stuck=STUCK,
            ),
            tr("See ko-tui status and the log of that pod. To retry by hand: {run}", run=run.kubectl()),
            title=tr("No response in time"),
        )
    lines = (run.stderr.strip() or run.stdout.strip()).splitlines()
    raise ToolFailed(
        tr(
            "{tool} in {pod} ended with status {status}: {lines}",
            tool=run.tool,
            pod=run.pod,
            status=run.exit_code,
            lines=lines[-1] if lines else tr("no message"),
        ),
        tr("Try it by hand: {run}", run=run.kubectl()),
    )
