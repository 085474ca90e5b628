"""Save a live cluster: its databases, Kubernetes objects and the nodes' Open vSwitch and network stacks.

Secrets, ConfigMap contents and container environments, except NODE_IPS of ovn-central, are never saved.
Of an object's last applied configuration,
only Services, policies and Kube-OVN's kinds keep their spec and labels. Of all command lines, only the feature flags of
kube-ovn-controller are.
"""

import io
from base64 import b64decode
from collections.abc import Callable, Collection, Iterator, Sequence
from concurrent.futures import Future, ThreadPoolExecutor, wait
from contextlib import closing, contextmanager, suppress
from copy import copy
from functools import partial
from math import inf
from pathlib import Path
from tempfile import TemporaryFile
from typing import Any, cast

import msgspec
from msgspec import Struct, field
from msgspec.structs import replace

from ko_tui import __version__
from ko_tui.backend.access.cluster.all_nodes import UnresponsiveNodes
from ko_tui.backend.access.cluster.components import ADD_ONS, COMPONENT_NAMES
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.pods import CENTRAL, CNI, CONTROLLER, OVS_LABELS, node_ips, runs_commands
from ko_tui.backend.access.cluster.tool_calls import prepare_call
from ko_tui.backend.access.cluster.tool_errors import require_success
from ko_tui.backend.access.guard.modes import STRICT
from ko_tui.backend.access.kinds.base import UndecodableError
from ko_tui.backend.access.kinds.events import Event
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.registry import KINDS
from ko_tui.backend.access.kinds.workloads import Workload
from ko_tui.backend.access.objects import KubeObject, Metadata
from ko_tui.backend.access.progress import TICK_SECONDS, ProgressStep, step
from ko_tui.backend.access.recorded import ConnectionKey, RecordedConnection
from ko_tui.backend.access.replicas.databases import SCHEMA, DatabaseName
from ko_tui.backend.access.snapshot.archive import (
    FORMAT,
    LATEST_CHANGES,
    NO_SUCH_KIND,
    Archive,
    ArchiveWriter,
    SavedObjects,
    SaveFailure,
    SnapshotManifest,
    reporting_write_errors,
    write_archive,
)
from ko_tui.backend.access.source import (
    CRDS,
    DAEMONSETS,
    DEPLOYMENTS,
    EVENTS,
    LEASES,
    NETWORK_POLICIES,
    PODS,
    SERVICES,
    Cancel,
    ExecResult,
    JsonObject,
    Listing,
    NotFoundError,
    Resource,
    Source,
)
from ko_tui.backend.commands.ko.tools.run import run_tool
from ko_tui.backend.commands.snapshot.connections import (
    NamedConnection,
    record_connection,
    require_recordable,
)
from ko_tui.backend.commands.snapshot.own_traffic import Ends
from ko_tui.backend.commands.snapshot.recording import RecordingSource, save_run
from ko_tui.backend.commands.snapshot.stacks import read_node_stack
from ko_tui.backend.commands.status.collect import collect_health
from ko_tui.backend.commands.status.subjects import StatusScope
from ko_tui.backend.model.budget import has_own_netns
from ko_tui.backend.model.crashes import (
    collecting_crashes,
    run_check,
)
from ko_tui.backend.model.database_log.files import content_argv, fetch_log, prefer_longest_log, size_argv
from ko_tui.backend.model.facts.controller import controller_container
from ko_tui.backend.model.facts.controller_flags import arguments_to_save, tproxy_flag
from ko_tui.backend.model.facts.daemon_logs import read_daemon_logs
from ko_tui.backend.model.facts.drop_counters import EARLIER_DROPS, NodeCounters, read_node
from ko_tui.backend.model.facts.manifests import applied_manifest
from ko_tui.backend.model.facts.members import describe_unreached
from ko_tui.backend.model.facts.pod_failures import POD_EVENT_REASONS
from ko_tui.backend.model.facts.switch_ports import LIST_INTERFACES
from ko_tui.backend.model.flows.openflow import DUMP_FLOWS, DUMP_GROUPS, DUMP_SECONDS
from ko_tui.backend.model.names.kinds import CUSTOM_GROUPS, LAST_APPLIED
from ko_tui.backend.model.node_limit import NodeLimit
from ko_tui.backend.model.unread import UnreadError, read_or
from ko_tui.backend.network.gateways.pods import record_gateways
from ko_tui.errors import ClusterError, KoError, UsageError
from ko_tui.ovn.ovsdb.writer import standalone_file
from ko_tui.texts.i18n import N_, tr
from ko_tui.util.clock import now, system_time
from ko_tui.util.decoders import json_decoder
from ko_tui.util.escaping import utc_time
from ko_tui.util.regex import regex

PARALLEL = 6  # requests to the cluster
MAX_NODES = 20  # whose Open vSwitch is saved; each takes about ten execs, one of which prints all its flows
SAVED_KINDS = (*(kind.resource for kind in KINDS.values()), EVENTS, LEASES)
DATABASES: tuple[DatabaseName, ...] = ("sb", "nb")
# The calls that people try first on a node, as they are typed after "ko-tui".
_NODE_TOOLS: tuple[tuple[str, tuple[str, ...]], ...] = (
    ("vsctl", ("show",)),
    ("vsctl", ("list", "Open_vSwitch")),
    ("vsctl", ("list", "Interface")),
    ("ofctl", ("show", "br-int")),
    ("appctl", ("-t", "ovn-controller", "connection-status")),
    ("appctl", ("dpif/show",)),
)
_SECRET_KEYS = frozenset(
    {
        "env",
        "envFrom",
        "args",
        "command",
        "userData",
        "userDataBase64",
        "password",
        "extraArgs",
        "dataVolumeTemplates",
    }
)
_NETWORK_SECRET = regex(r"(?i)key|password|passphrase|secret|auth|psk|token")  # in the network data of a VM
_CONTAINER_STATUSES = ("containerStatuses", "initContainerStatuses", "ephemeralContainerStatuses")

_OnPage = Callable[[Sequence[KubeObject]], None]
_Job = tuple[str, Callable[[], object]]  # its name in progress and failures, and its function


def save_snapshot(
    cluster: Cluster, path: Path, *, nodes: Collection[str] = (), connections: Sequence[NamedConnection] = ()
) -> SnapshotManifest:
    """Save a cluster to ``path``. Return the manifest, whose ``failed`` lists what was not read.

    The ``nodes`` and those of the ``connections`` are saved, and others up to MAX_NODES.

    Raises UsageError for a saved cluster, SnapshotError if the file cannot be written, and ClusterError if the pods
    cannot be listed.
    """
    with write_archive(path) as writer:
        return _write_snapshot(cluster, writer, nodes, connections)


@contextmanager
def temporary_snapshot(
    cluster: Cluster,
    beside: Path,
    *,
    nodes: Collection[str] = (),
    connections: Sequence[NamedConnection] = (),
) -> Iterator[Archive]:
    """Yield a snapshot like that of :func:`save_snapshot`. Its file has no name, so even a crash leaves no copy."""
    folder = str(beside.parent)
    with reporting_write_errors(beside), TemporaryFile(dir=folder) as file:
        with closing(ArchiveWriter(file, folder)) as writer:
            _write_snapshot(cluster, writer, nodes, connections)
        with closing(Archive(beside, file)) as archive:
            yield archive


def _write_snapshot(
    cluster: Cluster, writer: ArchiveWriter, nodes: Collection[str], connections: Sequence[NamedConnection]
) -> SnapshotManifest:
    if not cluster.live:
        raise UsageError(tr("This is already a snapshot."), tr("Copy its file, or add --redact."))
    for node in nodes:
        cluster.ovs(node)  # fails for a wrong name, before anything is saved
    for connection in connections:
        require_recordable(cluster, connection.plan)
    started = system_time()
    for database in DATABASES:
        with suppress(KoError):  # the jobs of this database record the failure
            prefer_longest_log(cluster, database)
    recorded = _recording_cluster(cluster, writer)
    saver = _Saver(cluster, recorded, writer)
    try:
        saver.run(nodes, connections)
    finally:
        recorded.pool.shutdown(wait=False, cancel_futures=True)
    manifest = SnapshotManifest(
        FORMAT,
        utc_time(started + cluster.source.clock_ahead),
        program=f"ko-tui {__version__}",
        cluster=cluster.info.cluster,
        server=cluster.info.server,
        user=cluster.info.user,
        namespace=cluster.namespace,
        connections=tuple(saver.connections.values()),
        has_only_recorded_traffic=True,
    )
    return writer.finish(manifest)


def _recording_cluster(cluster: Cluster, writer: ArchiveWriter) -> Cluster:
    """Return a view of a cluster with its own cache, whose commands are also written to the archive."""
    source = cast(Source, RecordingSource(cluster.source, writer))
    recorded = Cluster(source, cluster.options)
    recorded.runner = cluster.runner.with_source(source)
    return recorded


class _Nodes(Struct, frozen=True):
    """The nodes whose Open vSwitch is saved, and whether they are all that can be read."""

    chosen: Sequence[str]
    are_all: bool


class _Saver(Struct):
    """The jobs of one snapshot. Most only run commands on ``recorded``, which saves their output."""

    cluster: Cluster
    recorded: Cluster
    writer: ArchiveWriter
    cancel: Cancel = field(default_factory=Cancel)
    unresponsive: UnresponsiveNodes = field(default_factory=UnresponsiveNodes)
    connections: dict[ConnectionKey, RecordedConnection] = {}
    traffic: set[Ends] = set()  # of the connections
    drops: dict[str, NodeCounters | None] = {}  # the first reading of each node

    def run(self, named_nodes: Collection[str], connections: Sequence[NamedConnection]) -> None:
        """Run all jobs, and record those that fail. Raises RequestCancelledError."""
        databases = list(self._database_jobs())
        ends = (end.node for named in connections for end in (named.plan.client, named.plan.destination))
        nodes = self._choose_nodes({*named_nodes, *ends})
        counters = [(f"drops of {node}", partial(self._read_drops, node)) for node in nodes.chosen]
        others = [*self._cluster_jobs(nodes), *self._node_jobs(nodes.chosen)]
        count = len(counters) + len(databases) + len(connections) + len(others)
        with step(N_("{done:,} of {count:,} parts saved"), count) as progress:
            self._run_jobs(databases, 1, progress)  # one at a time, since each takes much memory
            self._save_connections(connections, progress)
            self._run_jobs(counters, PARALLEL, progress)
            self._run_jobs(others, PARALLEL, progress)
        cast(RecordingSource, self.recorded.source).save_traffic(self.traffic)

    def _run_jobs(self, jobs: Sequence[_Job], threads: int, progress: ProgressStep) -> None:
        with ThreadPoolExecutor(threads, thread_name_prefix="ko-save") as pool:
            futures = [(name, pool.submit(function)) for name, function in jobs]
            try:
                for name, future in futures:
                    self._finish(name, future, progress)
            except BaseException:  # such as a full disk or Ctrl-C
                self.cancel.cancel()
                pool.shutdown(wait=False, cancel_futures=True)
                raise

    def _finish(self, name: str, job: Future[object], progress: ProgressStep) -> None:
        while not wait([job], TICK_SECONDS).done:
            progress.advance(0)
        try:
            job.result()
        except KoError as error:
            self.writer.failed.append(SaveFailure(name, f"{error.title}: {error.what}"))
        progress.advance()

    def _database_jobs(self) -> Iterator[_Job]:
        for name in DATABASES:
            yield f"db/{name}.db", partial(self._save_database, name)
            yield f"log of {name}", partial(self._save_log, name)
            if not self.cluster.options.is_long_lived:
                yield f"copy of {name}", partial(self.cluster.release_database, name)

    def _cluster_jobs(self, nodes: _Nodes) -> Iterator[_Job]:
        """Yield the other jobs that concern no single node."""
        yield from ((kind.plural, partial(self._save_objects, kind)) for kind in SAVED_KINDS)
        yield CRDS.plural, self._save_definitions
        yield from ((f"leader of {name}", partial(self.recorded.leader, name)) for name in DATABASES)
        yield "health", partial(self._record_check, "health", partial(self._save_health, nodes))
        yield (
            "gateways",
            partial(self._record_check, "gateways", partial(record_gateways, self.recorded, self.cancel)),
        )
        yield "OVN version", self._save_ovn_version

    def _node_jobs(self, nodes: Sequence[str]) -> Iterator[_Job]:
        """Yield each job for all nodes before the next one, so that an unresponsive node is noticed early."""
        pods = [Pod(pod) for pod in self.recorded.app_pods(*OVS_LABELS)]
        readable_nodes = sorted({pod.node for pod in pods if runs_commands(pod)})
        for node in sorted({pod.node for pod in pods} - {"", *readable_nodes}):
            # This job fails with the reason, so that the snapshot does not appear complete.
            yield f"Open vSwitch of {node}", partial(self.recorded.ovs, node)
        for jobs in zip(*map(self._jobs_of_node, nodes), strict=True):
            for node, (name, function) in zip(nodes, jobs, strict=True):
                yield name, partial(self.unresponsive.call, node, function)

    def _choose_nodes(self, named: Collection[str]) -> _Nodes:
        """Return the nodes to read, and record the others as not saved."""
        limit = NodeLimit(self.cluster, MAX_NODES)
        limit.require(named)
        pods = map(Pod, self.recorded.app_pods(*OVS_LABELS))
        chosen = limit.admit(sorted({pod.node for pod in pods if runs_commands(pod)}))
        reason = tr("Only {count:,} nodes are read. Choose them with --nodes.", count=len(chosen))
        self.writer.failed += [SaveFailure(f"Open vSwitch of {node}", reason) for node in limit.left_out]
        return _Nodes(chosen, are_all=not limit.left_out)

    def _jobs_of_node(self, node: str) -> Iterator[_Job]:
        yield f"version of {node}", partial(self._run_on_node, node, ("ovs-vsctl", "--version"))
        for tool, arguments in _NODE_TOOLS:
            yield self._tool_job((tool, node, *arguments))
        yield f"interfaces of {node}", partial(self._run_on_node, node, LIST_INTERFACES)
        yield f"logs of {node}", partial(read_daemon_logs, self.recorded, node)
        yield f"groups of {node}", partial(self._run_on_node, node, DUMP_GROUPS)
        if self.cluster.options.mode != STRICT:
            yield f"network stack of {node}", partial(self._save_stack, node)
        yield f"OpenFlow of {node}", partial(self._save_flows, node)

    def _tool_job(self, words: Sequence[str]) -> _Job:
        return " ".join(words), lambda: run_tool(
            self.recorded, prepare_call(words), timeout=60, cancel=self.cancel
        )

    def _run_on_node(self, node: str, argv: Sequence[str]) -> None:
        self.recorded.run(self.recorded.ovs(node), argv, cancel=self.cancel)

    def _save_flows(self, node: str) -> None:
        """Save the OpenFlow tables of a node without holding them in memory."""
        pod = self.recorded.ovs(node)
        require_success(
            self.recorded.run(
                pod, DUMP_FLOWS, timeout=DUMP_SECONDS, cancel=self.cancel, on_stdout=lambda _: None
            )
        )
        if earlier := self.drops.get(node):
            flows = "".join(f"{flow.raw}\n" for flow in earlier.flows.values() if flow.raw)
            interval = ExecResult(b"", b"", 0, (now() - earlier.read_at) * 1000)
            save_run(self.writer, pod, EARLIER_DROPS, io.BytesIO(flows.encode()), interval)

    def _read_drops(self, node: str) -> None:
        """Take the first reading for the rates. The later jobs of a node report why it cannot be read."""
        if self.cluster.options.mode != STRICT:  # which would download all flows twice
            read = partial(read_node, self.cluster, node, None, self.cancel)
            self.drops[node] = read_or(None, self.unresponsive.call, node, read)

    def _save_stack(self, node: str) -> None:
        """Read a stack in batches, which ``recorded`` cannot do."""
        view = copy(self.recorded)
        view.runner = self.cluster.runner.with_listener(cast(RecordingSource, self.recorded.source).save)
        read_node_stack(view, node)

    def _save_connections(self, connections: Sequence[NamedConnection], progress: ProgressStep) -> None:
        """Trace all connections in one question. Each command then has one output, as in a replay."""
        with self.recorded.question():
            for named in connections:
                try:
                    self._save_connection(named)
                except KoError as error:
                    name = named.plan.request.line()
                    self.writer.failed.append(SaveFailure(name, UnreadError.of(error, name).what))
                progress.advance()

    def _save_connection(self, named: NamedConnection) -> None:
        for connection in record_connection(self.recorded, named, self.traffic, self.cancel):
            if connection.key not in self.connections or connection.packets.probe:
                self.connections[connection.key] = connection

    def _save_ovn_version(self) -> None:
        self.recorded.run(self.recorded.leader("nb").pod, ("ovn-nbctl", "--version"), cancel=self.cancel)

    def _record_check(self, name: str, check: Callable[[], object]) -> None:
        """Run a check for the output of its commands. After a crash, some of that may be missing."""
        with collecting_crashes() as crashes:
            run_check(check)
        self.writer.failed += [SaveFailure(name, crash.evidence) for crash in crashes]

    def _save_health(self, nodes: _Nodes) -> None:
        only = () if nodes.are_all else nodes.chosen
        scope = StatusScope(nodes=only, queried="all" if nodes.are_all else "some", inside_pods=has_own_netns)
        health = collect_health(self.recorded, scope, self.cancel)
        for database, members in health.plane.members.items():
            if unreached := describe_unreached(members):
                self.writer.failed.append(SaveFailure(f"status of {SCHEMA[database]}", unreached))

    def _save_database(self, name: DatabaseName) -> None:
        replica = self.cluster.replica(name, cancel=self.cancel).value
        with self.writer.member(f"db/{name}.db") as stream:
            stream.writelines(standalone_file(replica.database))
        if replica.doubt:
            self.writer.failed.append(SaveFailure(LATEST_CHANGES[name], replica.doubt))

    def _save_log(self, name: DatabaseName) -> None:
        file = fetch_log(self.cluster, name, limit=inf, cancel=self.cancel)
        save_run(self.writer, file.pod, size_argv(name), io.BytesIO(b"%d\n" % file.size))
        save_run(self.writer, file.pod, content_argv(name), io.BytesIO(file.packed))

    def _save_objects(self, kind: Resource) -> None:
        entry = SavedObjects(kind.group, kind.version, kind.plural, kind.namespaced)
        try:
            # Only the leases of Kube-OVN matter, and the roles of "ko-tui rbac" allow no others.
            namespace = self.cluster.namespace if kind is LEASES else None
            self._write_objects(kind, partial(self._list_pages, kind, namespace))
        except NotFoundError:
            self.writer.objects.append(replace(entry, reason=NO_SUCH_KIND))
            return
        except KoError as error:
            self.writer.objects.append(replace(entry, complete=False, reason=error.what))
            raise

    def _list_pages(self, kind: Resource, namespace: str | None, on_page: _OnPage) -> Listing:
        return self.cluster.source.list(
            kind, namespace=namespace, cancel=self.cancel, on_page=on_page, only_pages=True
        )

    def _save_definitions(self) -> None:
        """Save the names of the CRDs, which ``diagnose`` checks. A snapshot is complete without them."""
        with suppress(ClusterError):
            listing = self.cluster.source.list(CRDS, cancel=self.cancel)
            names = (item.name for item in listing.items)
            items = [KubeObject(Metadata(name)) for name in names if name.partition(".")[2] in CUSTOM_GROUPS]
            self._write_objects(CRDS, lambda _: replace(listing, items=items))

    def _event_to_save(self, event: KubeObject) -> KubeObject:
        """Return an event without its message, unless that is from Kube-OVN, or is why a pod of it does not start."""
        message = self._message_to_save(event, event.message) if event.reason in POD_EVENT_REASONS else ""
        if Event(event).component.startswith("kube-ovn"):
            message = event.message
        message = message or Event(event).webhook_error or Event(event).plugin_error
        return replace(without_secrets(event), message=message)

    def _pod_to_save(self, pod: KubeObject) -> KubeObject:
        """Return a pod without its containers' messages, which can be the end of a log, unless it is Kube-OVN's."""
        containers = {
            key: _with_messages(value, partial(self._message_to_save, pod))
            for key, value in pod.status.items()
            if key in _CONTAINER_STATUSES
        }
        saved = replace(_to_save(PODS, pod), status={**pod.status, **containers})
        applied = applied_manifest(pod).annotations
        if subnets := {key: value for key, value in applied.items() if key.endswith("/logical_switch")}:
            return _with_applied_record(saved, {"metadata": {"annotations": subnets}})
        return saved

    def _message_to_save(self, item: KubeObject, message: str) -> str:
        if item.namespace != self.cluster.namespace or not item.name.startswith(COMPONENT_NAMES + ADD_ONS):
            return ""
        return message

    def _write_objects(self, kind: Resource, read: Callable[[_OnPage], Listing]) -> None:
        """Save a list page by page, since a large one would fill the memory."""
        entry = SavedObjects(kind.group, kind.version, kind.plural, kind.namespaced)
        member = f"objects/{next(self.writer.numbers)}.json"
        to_save = {EVENTS: self._event_to_save, PODS: self._pod_to_save}.get(kind) or partial(_to_save, kind)
        with self.writer.member(member) as stream:

            def write_page(page: Sequence[KubeObject]) -> None:
                if not page:  # the list restarts
                    stream.truncate(stream.seek(1))
                for item in page:
                    stream.write((b",\n" if stream.tell() > 1 else b"") + msgspec.json.encode(to_save(item)))

            stream.write(b"[")
            listing = read(write_page)
            if stream.tell() == 1:  # a source need not deliver pages
                write_page(listing.items)
            stream.write(b"]")
        self.writer.objects.append(
            replace(entry, member=member, complete=listing.complete, reason=listing.reason)
        )


def _to_save(kind: Resource, item: KubeObject) -> KubeObject:
    """Return an object without secrets. kube-ovn-controller and kube-ovn-cni keep the flags that ko-tui reads."""
    saved = without_secrets(item)
    if kind in (SERVICES, NETWORK_POLICIES) or kind.group in CUSTOM_GROUPS:
        return _with_applied_fields(saved, item.annotations.get(LAST_APPLIED, ""))
    with suppress(UndecodableError):  # it is then saved without these settings
        if (kind, item.name) == (DEPLOYMENTS, CONTROLLER):
            arguments = arguments_to_save(controller_container(Workload(item)))
            if arguments is not None:
                _main_container(saved)["args"] = arguments
        is_cni = (kind, item.name) == (DAEMONSETS, CNI)
        if is_cni and (is_on := tproxy_flag(controller_container(Workload(item)))) is not None:
            _main_container(saved)["args"] = [f"--enable-tproxy={str(is_on).lower()}"]
        if item.name == CENTRAL and (addresses := node_ips(item)):
            _main_container(saved)["env"] = [{"name": "NODE_IPS", "value": ",".join(addresses)}]
    return saved


def _main_container(workload: KubeObject) -> JsonObject:
    """Return the JSON of the container that :func:`controller_container` chooses."""
    name = controller_container(Workload(workload)).name
    containers: list[JsonObject] = workload.spec["template"]["spec"]["containers"]
    return next(entry for entry in containers if entry is not None and (entry.get("name") or "") == name)


def _with_applied_fields(item: KubeObject, last_applied: str) -> KubeObject:
    """Return an object with a record of what ``kubectl apply`` has set."""
    try:
        applied = json_decoder(KubeObject).decode(last_applied)
    except msgspec.MsgspecError:
        return item
    metadata = {"labels": applied.labels, "annotations": dict.fromkeys(applied.annotations, "")}
    return _with_applied_record(item, {"metadata": metadata, "spec": _without_secret_keys(applied.spec)})


def _with_applied_record(item: KubeObject, record: JsonObject) -> KubeObject:
    annotations = {**item.annotations, LAST_APPLIED: msgspec.json.encode(record).decode()}
    return replace(item, metadata=replace(item.metadata, annotations=annotations))


def _with_messages(value: Any, rewrite: Callable[[str], str]) -> Any:
    if isinstance(value, dict):
        return {
            key: rewrite(str(child)) if key == "message" else _with_messages(child, rewrite)
            for key, child in value.items()
        }
    return [_with_messages(child, rewrite) for child in value] if isinstance(value, list) else value


def without_secrets(item: KubeObject) -> KubeObject:
    """Return an object without environments, arguments, its last applied configuration, data or event message."""
    annotations = {key: value for key, value in item.annotations.items() if key != LAST_APPLIED}
    fields = {
        name: getattr(item.metadata, name) for name in Metadata.__struct_fields__
    }  # without its writers
    metadata = replace(Metadata(**fields), annotations=annotations)
    source = item.source and {"component": item.source.get("component")}  # of an event, without its host
    spec = _without_secret_keys(item.spec)
    return replace(item, metadata=metadata, spec=spec, data=None, message="", source=source)


def _without_secret_value(key: str, value: Any) -> Any:
    """Replace network data that may have credentials. It then counts as not understood."""
    if key not in ("networkData", "networkDataBase64") or not isinstance(value, str):
        return _without_secret_keys(value)
    with suppress(ValueError):
        if not _NETWORK_SECRET.search(value if key == "networkData" else b64decode(value).decode()):
            return value
    return "omitted"


def _without_secret_keys(value: Any) -> Any:
    if isinstance(value, dict):
        return {
            key: _without_secret_value(key, child) for key, child in value.items() if key not in _SECRET_KEYS
        }
    if isinstance(value, list):
        return [_without_secret_keys(child) for child in value]
    return value
