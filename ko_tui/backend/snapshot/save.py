"""Saving a live cluster: databases, Kubernetes objects and the state of the nodes' Open vSwitch.

Secrets, ConfigMap contents and container environments are never saved.
"""

from __future__ import annotations

import gzip
import io
import threading
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from math import inf
from pathlib import Path
from typing import Any, cast

import msgspec
from msgspec import Struct, field
from msgspec.structs import replace
from msgspec.structs import replace as replace_struct

from ko_tui import __version__
from ko_tui.backend.cluster.all_nodes import UnresponsiveNodes
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.databases import SCHEMA, DatabaseName
from ko_tui.backend.cluster.kinds import CLUSTER_POLICY_KINDS
from ko_tui.backend.cluster.pods import OVS_LABELS, is_ready, node_of
from ko_tui.backend.cluster.southbound import back_up
from ko_tui.backend.cluster.switch_ports import LIST_INTERFACES
from ko_tui.backend.cluster.tool_calls import prepare_call
from ko_tui.backend.cluster.tools import run_tool
from ko_tui.backend.database_log.files import database_path, fetch_log
from ko_tui.backend.flows.openflow import dump_flows
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.operations.daemon_logs import read_daemon_logs
from ko_tui.backend.operations.members import describe_unreached
from ko_tui.backend.snapshot.archive import (
    FORMAT,
    LOGS,
    NO_SUCH_KIND,
    ArchiveWriter,
    SavedObjects,
    SavedRun,
    SaveFailure,
    SnapshotManifest,
    write_archive,
)
from ko_tui.backend.snapshot.redaction import Redactor
from ko_tui.backend.snapshot.row_names import live_names
from ko_tui.backend.source import (
    EVENTS,
    KUBE_OVN_KINDS,
    KUBERNETES_KINDS,
    LEASES,
    PODS,
    Cancel,
    ExecResult,
    NotFoundError,
    OnBytes,
    PodRef,
    Resource,
    Source,
)
from ko_tui.backend.status.collect import collect_health
from ko_tui.errors import KoError, UsageError
from ko_tui.i18n import tr
from ko_tui.util.escaping import utc_time

LARGEST = 256 << 20
"""A command's output beyond this is not saved."""
PARALLEL = 6
"""Requests to the cluster at a time."""
KINDS: tuple[Resource, ...] = (
    *KUBERNETES_KINDS,
    *(kind for _, kind in CLUSTER_POLICY_KINDS),
    *KUBE_OVN_KINDS.values(),
)
LAST_APPLIED = "kubectl.kubernetes.io/last-applied-configuration"
_TOOLS = (("nbctl", "show"), ("sbctl", "show"))
_NODE_TOOLS: tuple[tuple[str, tuple[str, ...]], ...] = (
    ("vsctl", ("show",)),
    ("vsctl", ("list", "Open_vSwitch")),
    ("vsctl", ("list", "Interface")),
    ("ofctl", ("show", "br-int")),
    ("appctl", ("-t", "ovn-controller", "connection-status")),
    ("appctl", ("dpif/show",)),
)
"""Calls of the tools that people look at first; the words are those of ``ko-tui vsctl NODE ...``."""
_Job = tuple[str, Callable[[], object]]  # what is saved, and how
Progress = Callable[[str, int, int], None]  # what was done last, how many of how many
DATABASES: tuple[DatabaseName, ...] = ("sb", "nb")
_SECRET_KEYS = frozenset({"env", "envFrom", "args", "command", "userData", "userDataBase64"})


def save_snapshot(
    cluster: Cluster, path: Path, *, redact: bool = False, on_progress: Progress | None = None
) -> SnapshotManifest:
    """Save what ``cluster`` can see to ``path``; gives the manifest, which says what could not be had.

    Raises UsageError on a saved cluster, SnapshotError when the file cannot be written, and the error of the pods'
    list when not even that can be had.
    """
    if not cluster.live:
        raise UsageError(tr("This is already a snapshot."), tr("Copy its file."))
    began = time.time()
    redactor = None
    unread = None
    if redact:
        redactor = Redactor(_named(cluster))
        try:
            _learn_logs(cluster, redactor)
        except KoError as error:
            unread = error  # without the names of what is gone the logs are not saved
        redactor.learn(live_names(cluster))
    with write_archive(path, redactor.rewrite if redactor else None) as writer:
        recording = RecordingSource(cluster.source, writer)
        inner = Cluster(cast(Any, recording), cluster.options)
        inner.runner = cluster.runner.over(cast(Any, recording))
        try:
            stop = Cancel()
            saver = _Saver(cluster, inner, writer, stop, with_logs=redactor is None, unread=unread)
            _run(saver.jobs(), writer, stop, on_progress)
        finally:
            inner.pool.shutdown(wait=False, cancel_futures=True)
        info = cluster.info
        manifest = SnapshotManifest(
            FORMAT,
            utc_time(began + cluster.source.clock_ahead),
            program=f"ko-tui {__version__}",
            cluster=info.cluster if not redact else "redacted",
            server=info.server if not redact else "",
            user=info.user if not redact else "",
            namespace=cluster.namespace,
            redacted=redact,
        )
        if redactor:
            writer.runs = [redactor.run(saved) for saved in writer.runs]
            writer.failed = [
                SaveFailure(redactor.text(f.what), redactor.text(f.reason)) for f in writer.failed
            ]
            writer.objects = [replace_struct(o, reason=redactor.text(o.reason)) for o in writer.objects]
        return writer.finish(manifest)


def _learn_logs(cluster: Cluster, redactor: Redactor) -> None:
    """Teach a redactor the names in the logs of OVN's databases, also of what is gone. Raises as ``fetch_log`` does."""
    for database in ("nb", "sb"):  # the northbound one tells which parts of a name are objects
        packed = fetch_log(cluster, database, limit=inf)[1]
        redactor.learn_file(database_path(database), io.BytesIO(gzip.decompress(packed)))


def _named(cluster: Cluster) -> list[KubeObject]:
    """Return the objects whose names are to be replaced. Pods must be readable, other kinds are optional."""
    objects = list(cluster.source.list(PODS).items)
    for kind in KINDS:
        if kind not in (PODS, EVENTS, LEASES):
            try:
                objects += cluster.source.list(kind).items
            except KoError:
                continue
    return objects


def _run(jobs: Sequence[_Job], writer: ArchiveWriter, stop: Cancel, on_progress: Progress | None) -> None:
    with ThreadPoolExecutor(PARALLEL, thread_name_prefix="ko-save") as pool:
        waiting = [(what, pool.submit(run)) for what, run in jobs]
        try:
            for done, (what, future) in enumerate(waiting, 1):
                try:
                    future.result()
                except KoError as error:
                    writer.failed.append(SaveFailure(what, f"{error.title}: {error.what}"))
                if on_progress:
                    on_progress(what, done, len(waiting))
        except BaseException:
            stop.cancel()  # the disk is full, or somebody has had enough: what is under way is of no use
            pool.shutdown(wait=False, cancel_futures=True)
            raise


class _Saver(Struct):
    cluster: Cluster
    inner: Cluster
    writer: ArchiveWriter
    cancel: Cancel
    with_logs: bool  # a log names pods that no longer exist, which redaction cannot know
    unread: KoError | None = None  # why the databases' logs are not saved
    silent: UnresponsiveNodes = field(default_factory=UnresponsiveNodes)

    def jobs(self) -> list[_Job]:
        """Return everything to save, databases first since they take longest."""
        inner = self.inner
        cancel = self.cancel
        jobs: list[_Job] = [(f"db/{name}.db", partial(self._save_database, name)) for name in DATABASES]
        jobs += [(f"log of {name}", partial(self._save_log, name)) for name in DATABASES]
        jobs += [(kind.plural, partial(self._save_objects, kind)) for kind in KINDS]
        jobs += [(f"leader of {name}", partial(inner.leader, name)) for name in DATABASES]
        jobs.append(("health", self._save_health))
        jobs += [self._tool_job(words) for words in _TOOLS]
        jobs.append(("OVN version", partial(self._ask_version, "ovn-nbctl")))
        # One question to all nodes after the other, so that a silent node is known before the second.
        pods = inner.app_pods(*OVS_LABELS)
        nodes = sorted({node_of(p) for p in pods if is_ready(p)})
        for node in sorted({node_of(p) for p in pods} - {"", *nodes}):
            # It fails with the reason, so that the snapshot is not taken for complete.
            jobs.append((f"Open vSwitch of {node}", partial(inner.ovs, node)))
        jobs += [self._of(n, f"version of {n}", partial(self._ask_version, "ovs-vsctl", n)) for n in nodes]
        for tool, words in _NODE_TOOLS:
            for node in nodes:
                jobs.append(self._of(node, *self._tool_job((tool, node, *words))))
        jobs += [self._of(n, f"interfaces of {n}", partial(self._ask_interfaces, n)) for n in nodes]
        if self.with_logs:
            jobs += [self._of(n, f"logs of {n}", partial(read_daemon_logs, inner, n)) for n in nodes]
        jobs += [self._of(n, f"OpenFlow of {n}", partial(dump_flows, inner, n, cancel=cancel)) for n in nodes]
        return jobs

    def _save_health(self) -> None:
        health = collect_health(self.inner, logs=self.with_logs, cancel=self.cancel)
        for database, members in health.members.items():
            if silent := describe_unreached(members):
                self.writer.failed.append(SaveFailure(f"status of {SCHEMA[database]}", silent))

    def _of(self, node: str, what: str, run: Callable[[], object]) -> _Job:
        return what, lambda: self.silent.ask(node, run)

    def _tool_job(self, words: Sequence[str]) -> _Job:
        return " ".join(words), lambda: run_tool(
            self.inner, prepare_call(words), timeout=60, cancel=self.cancel
        )

    def _ask_version(self, program: str, node: str = "") -> None:
        pod = self.inner.ovs(node) if node else self.inner.leader("nb").pod
        self.inner.run(pod, (program, "--version"), cancel=self.cancel)

    def _ask_interfaces(self, node: str) -> None:
        self.inner.run(self.inner.ovs(node), LIST_INTERFACES, cancel=self.cancel)

    def _save_database(self, name: DatabaseName) -> None:
        with self.writer.member(f"db/{name}.db") as stream:
            back_up(self.cluster, name, stream, cancel=self.cancel)

    def _save_log(self, name: DatabaseName) -> None:
        if self.unread is not None:
            raise self.unread
        fetch_log(self.inner, name, limit=inf, cancel=self.cancel)

    def _save_objects(self, kind: Resource) -> None:
        entry = SavedObjects(kind.group, kind.version, kind.plural, kind.namespaced)
        try:
            # Of leases only Kube-OVN's own say something; the printed RBAC grants no more.
            where = self.cluster.namespace if kind is LEASES else None
            listing = self.cluster.source.list(kind, namespace=where, cancel=self.cancel)
        except NotFoundError:
            self.writer.objects.append(replace_struct(entry, reason=NO_SUCH_KIND))
            return
        except KoError as error:
            self.writer.objects.append(replace_struct(entry, complete=False, reason=error.what))
            raise
        name = f"objects/{next(self.writer.numbers)}.json"
        with self.writer.member(name) as stream:
            stream.write(b"[")
            for number, item in enumerate(listing.items):
                stream.write((b",\n" if number else b"") + msgspec.json.encode(without_secrets(item)))
            stream.write(b"]")
        saved = replace_struct(entry, member=name, complete=listing.complete, reason=listing.reason)
        self.writer.objects.append(saved)


def without_secrets(item: KubeObject) -> KubeObject:
    """Return the object without environments, arguments, kubectl's last applied configuration and texts of events."""
    annotations = {k: v for k, v in item.metadata.annotations.items() if k != LAST_APPLIED}
    metadata = replace_struct(item.metadata, annotations=annotations)
    return replace_struct(item, metadata=metadata, spec=_pruned(item.spec), data=None, message="")


def _pruned(value: Any) -> Any:
    if isinstance(value, dict):
        return {k: _pruned(v) for k, v in value.items() if k not in _SECRET_KEYS}
    if isinstance(value, list):
        return [_pruned(v) for v in value]
    return value


class RecordingSource:
    """Everything as ``source`` does it; commands that end are written to ``writer``, each question once."""

    def __init__(self, source: Source, writer: ArchiveWriter) -> None:
        self._source = source
        self._writer = writer
        self._seen: set[tuple[PodRef, tuple[str, ...]]] = set()
        self._lock = threading.Lock()

    def __getattr__(self, name: str) -> Any:
        return getattr(self._source, name)

    def exec(
        self,
        pod: PodRef,
        argv: Sequence[str],
        *,
        on_stdout: OnBytes | None = None,
        on_stderr: OnBytes | None = None,
        **options: Any,
    ) -> ExecResult:
        """See Source.exec."""
        words = tuple(argv)
        out = bytearray()
        err = bytearray()
        options = {"max_output": LARGEST, **options}
        result = self._source.exec(
            pod, words, on_stdout=_tee(out, on_stdout), on_stderr=_tee(err, on_stderr), **options
        )
        whole = replace(result, stdout=bytes(out), stderr=bytes(err))
        with self._lock:
            new = (pod, words) not in self._seen and not options.get("stdin") and not in_the_databases(words)
            self._seen.add((pod, words))
        if new and len(out) <= LARGEST:
            self._save(pod, words, whole)
        return replace(
            whole, stdout=b"" if on_stdout else whole.stdout, stderr=b"" if on_stderr else whole.stderr
        )

    def logs(self, pod: PodRef, **options: Any) -> bytes:
        """See Source.logs."""
        printed = self._source.logs(pod, **options)
        self._save(pod, LOGS, ExecResult(printed, b"", 0, 0.0))
        return printed

    def _save(self, pod: PodRef, argv: tuple[str, ...], result: ExecResult) -> None:
        number = next(self._writer.numbers)
        seconds = round(result.duration_ms, 3)
        out = self._writer.add(f"exec/{number}.out", result.stdout)
        err = self._writer.add(f"exec/{number}.err", result.stderr)
        where = (pod.namespace, pod.name, pod.container)
        self._writer.runs.append(SavedRun(*where, argv, result.exit_code, out, err, seconds))


def in_the_databases(argv: tuple[str, ...]) -> bool:
    """Return whether a command prints rows that the saved databases hold anyway."""
    if argv[0] not in ("ovn-nbctl", "ovn-sbctl"):
        return False
    return any(word in ("--format=json", "lflow-list", "count-flows", "dump-flows") for word in argv)


def _tee(kept: bytearray, callback: OnBytes | None) -> OnBytes:
    def take(part: bytes) -> None:
        if len(kept) <= LARGEST:
            kept.extend(part)
        if callback is not None:
            callback(part)

    return take
