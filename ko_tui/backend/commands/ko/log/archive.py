"""Collect the logs of Kube-OVN, OVN and Open vSwitch and the state of the nodes in one archive (``kubectl ko log``).

Log directories are streamed with tar(1), and the output of each command becomes a file. ``FAILED.txt`` in the archive
lists what is missing.
"""

import contextlib
import io
import tarfile
import tempfile
import threading
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import IO, Literal

from msgspec import Struct

from ko_tui.backend.access.cluster.all_nodes import UnresponsiveNodes, map_parallel
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.pods import CENTRAL, CNI, OVS_LABELS, runs_commands, tool_container
from ko_tui.backend.access.cluster.runner import MAX_FILE_OUTPUT, MAX_OUTPUT
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.source import (
    Cancel,
    ExecCancelledError,
    ExecTimeoutError,
    PodRef,
    ProgramStartError,
)
from ko_tui.backend.model.finding import OnText, quiet
from ko_tui.backend.model.unread import read_or
from ko_tui.errors import KoError, UsageError
from ko_tui.texts.i18n import N_, tr
from ko_tui.util.clock import system_time
from ko_tui.util.data_files import load_toml
from ko_tui.util.files import NewFile, writable

LogPart = Literal["kube-ovn", "ovn", "ovs", "linux", "all"]
DIRECTORIES = {"kube-ovn": "kube-ovn", "ovn": "ovn", "ovs": "openvswitch"}
"""The directory of each part below /var/log."""
FILE_SECONDS = 300.0
COMMAND_SECONDS = 20.0
_REFUSALS = ("Operation not permitted", "Permission denied")
_NOT_PERMITTED = N_("{program} is not permitted in this pod")
_NOT_IN_IMAGE = N_("{program} is not in this image")
MAX_FILE_BYTES = 2 * 1024**3
LINUX = {
    name: [tuple(command.split()) for command in commands]
    for name, commands in load_toml(Path(__file__).with_name("linux.toml")).items()
}
"""The commands of the part ``linux``, by the name of their file."""


class MissingLog(Struct, frozen=True):
    """Something that could not be collected from a node. ``path`` is below the node's folder; "" means all of it."""

    node: str
    path: str
    reason: str

    def __str__(self) -> str:
        return f"{self.node}/{self.path}: {self.reason}" if self.path else f"{self.node}: {self.reason}"


class CollectedLogs(Struct, frozen=True):
    """An archive, with its number of ``files``, its ``size`` in bytes, and what is missing from it."""

    path: Path
    files: int
    size: int
    failed: tuple[MissingLog, ...]


class LogLimits(Struct, frozen=True):
    """The limits of a collection. ``seconds`` and ``size`` are for one directory or command; 0 is the usual limit."""

    parallel: int = 8
    seconds: float = 0.0
    size: int = 0  # bytes


def collect_logs(
    cluster: Cluster,
    part: LogPart,
    path: Path,
    *,
    limits: LogLimits | None = None,
    on_text: OnText = quiet,
    cancel: Cancel | None = None,
) -> CollectedLogs:
    """Collect the logs of all nodes in ``path`` (.tar.gz), which appears only when it is complete.

    Nodes that do not respond are listed in the result. Raises UsageError if the file cannot be written, and
    ExecCancelledError.
    """
    archive = LogArchive(path)
    collector = _Collector(cluster, archive, limits or LogLimits())
    if cancel is not None:
        cancel.on_cancel(collector.cancel.cancel)
    with archive:
        failed = collector.collect([*DIRECTORIES, "linux"] if part == "all" else [part], on_text)
        if cancel is not None and cancel.cancelled:
            raise ExecCancelledError(tr("Stopped; no archive was written."))
        if failed:
            archive.add("FAILED.txt", "".join(f"{missing}\n" for missing in failed).encode())
        archive.finish()
    return CollectedLogs(path, archive.files, path.stat().st_size, tuple(failed))


class _Collector:
    """Copies parts of the logs from the nodes into an archive. Its methods return what is missing."""

    def __init__(self, cluster: Cluster, archive: LogArchive, limits: LogLimits) -> None:
        self.cancel = Cancel()
        self._limits = limits
        self._cluster = cluster
        self._archive = archive
        self._silent_nodes = UnresponsiveNodes()
        cni_pods = [Pod(item) for item in cluster.app_pods(CNI)]
        ovs_pods = [Pod(item) for item in cluster.app_pods(*OVS_LABELS)]
        self._cni = {pod.node: tool_container(pod.raw, CNI) for pod in cni_pods if runs_commands(pod)}
        self._ovs = {pod.node: tool_container(pod.raw) for pod in ovs_pods if runs_commands(pod)}
        # A hosted ovn-central has its logs in its pods, and not in the directory of a node.
        is_hosted = cluster.options.central_context or cluster.central_namespace != cluster.namespace
        hosted = [pod for pod in map(Pod, cluster.app_pods(CENTRAL) if is_hosted else ()) if pod.is_running]
        self._hosted = {pod.name: tool_container(pod.raw) for pod in hosted}
        self._unready_nodes = sorted({pod.node for pod in cni_pods + ovs_pods if not runs_commands(pod)})

    def collect(self, parts: Sequence[str], on_text: OnText) -> list[MissingLog]:
        failed = [MissingLog(node, "", tr("its pods are not ready")) for node in self._unready_nodes]
        # One part of all nodes at a time, so that a silent node is known before its second part.
        jobs = [(node, part) for part in parts for node in sorted(self._cni | self._ovs)]
        jobs += [(pod, "ovn") for pod in sorted(self._hosted) if "ovn" in parts]
        outcomes = map_parallel(
            jobs, lambda job: self._collect_part(*job), parallel=self._limits.parallel, cancel=self.cancel
        )
        with contextlib.closing(outcomes):
            for done, ((node, part), outcome) in enumerate(outcomes, 1):
                if isinstance(outcome, UsageError):  # The archive cannot be written.
                    self.cancel.cancel()
                    raise outcome
                missing = [MissingLog(node, part, outcome.what)] if isinstance(outcome, KoError) else outcome
                failed += missing
                progress = f"{done}/{len(jobs)} {node} {part}"
                on_text(f"{progress}: {missing[0]}" if missing else progress)
        return failed

    def _collect_part(self, node: str, part: str) -> list[MissingLog]:
        if part == "linux":
            return self._silent_nodes.call(node, lambda: self._run_commands(node))
        pod = (self._cni if part == "kube-ovn" else self._ovs | self._hosted).get(node)
        if pod is None:
            return [MissingLog(node, part, tr("no ready pod there"))]
        return self._silent_nodes.call(node, lambda: self._copy_directory(pod, node, part))

    def _copy_directory(self, pod: PodRef, node: str, part: str) -> list[MissingLog]:
        """Stream a log directory into a temporary file, and then its files into the archive."""
        argv = ("tar", "-C", "/var/log", "-cf", "-", DIRECTORIES[part])
        with self._archive.spool() as spool:

            def write(chunk: bytes) -> None:
                with writable(self._archive.path):
                    spool.write(chunk)

            run = self._cluster.run(
                pod,
                argv,
                timeout=self._limits.seconds or FILE_SECONDS,
                cancel=self.cancel,
                on_stdout=write,
                max_output=self._limits.size or MAX_FILE_OUTPUT,
            )
            missing = []
            if run.exit_code not in (0, 1):  # With status 1, a file grew while it was read (tar(1)).
                message = " ".join(run.stderr.split())[-200:]
                reason = tr(
                    "tar exited with status {status}: {message}", status=run.exit_code, message=message
                )
                missing.append(MissingLog(node, part, reason))
            spool.seek(0)
            return [*missing, *self._copy_members(spool, node, part)]

    def _copy_members(self, stream: IO[bytes], node: str, part: str) -> Iterator[MissingLog]:
        try:
            with tarfile.open(fileobj=stream, mode="r:") as received:
                for member in filter(tarfile.TarInfo.isfile, _whole_members(received, stream)):
                    if member.size > MAX_FILE_BYTES:
                        yield MissingLog(
                            node, _safe_name(member.name), tr("skipped, {size} bytes", size=member.size)
                        )
                    elif (content := received.extractfile(member)) is not None:
                        self._archive.add_stream(f"{node}/{member.name}", content, member.size, member.mtime)
        except tarfile.TarError as error:
            yield MissingLog(node, part, tr("the received archive is incomplete: {error}", error=error))

    def _run_commands(self, node: str) -> list[MissingLog]:
        fallback = self._cni.get(node) or self._ovs[node]
        missing: list[MissingLog] = []
        for name, commands in LINUX.items():
            pod = read_or(fallback, self._cluster.node_container, node, commands[0])
            output, reasons = self._transcript(pod, commands)
            missing += [MissingLog(node, f"linux/{name}", reason) for reason in reasons]
            if self.cancel.cancelled:
                break
            self._archive.add(f"{node}/linux/{name}.log", output.encode())
        return missing

    def _transcript(self, pod: PodRef, commands: Sequence[tuple[str, ...]]) -> tuple[str, list[str]]:
        """Run commands, and return them with their output, and the reason for each one that could not run."""
        output = ""
        reasons = []
        for argv in commands:
            if self.cancel.cancelled:
                break
            output += f"$ {' '.join(argv)}\n"
            try:
                run = self._cluster.run(
                    pod,
                    argv,
                    timeout=self._limits.seconds or COMMAND_SECONDS,
                    max_output=self._limits.size or MAX_OUTPUT,
                    cancel=self.cancel,
                )
            except ProgramStartError as error:
                is_refused = "not permitted" in error.what  # its file has a capability that the pod lacks
                reasons.append(tr(_NOT_PERMITTED if is_refused else _NOT_IN_IMAGE, program=argv[0]))
                output += f"[{reasons[-1]}]\n"
                break
            except KoError as error:
                if isinstance(error, ExecTimeoutError) and not error.begun:  # The node does not respond.
                    raise
                reasons.append(error.what)
                output += f"[{error.title}: {error.what}]\n"
                continue
            output += run.stdout + run.stderr
            if run.exit_code != 0:
                output += f"[status {run.exit_code}]\n"
                if any(message in run.stderr for message in _REFUSALS):
                    reasons.append(tr(_NOT_PERMITTED, program=argv[0]))
        return output, reasons


def _safe_name(name: str) -> str:
    """Return the name of an archive member without the parts that lead out of the archive."""
    return "/".join(part for part in name.split("/") if part not in ("", ".", ".."))


def group_by_reason(failed: Sequence[MissingLog]) -> list[str]:
    """Return each failure once, with its nodes: ``linux/ipset: ipset is not in this image (3 nodes)``."""
    nodes_by_failure: dict[str, list[str]] = {}
    for missing in failed:
        if missing.path:
            nodes_by_failure.setdefault(f"{missing.path}: {missing.reason}", []).append(missing.node)
    lines = [str(missing) for missing in failed if not missing.path]
    for failure, nodes in nodes_by_failure.items():
        where = nodes[0] if len(nodes) == 1 else tr("{count} nodes", count=len(nodes))
        lines.append(f"{failure} ({where})")
    return lines


class LogArchive:
    """A .tar.gz file that several threads write to. It appears under its name when it is finished.

    Its methods raise UsageError if the file cannot be written.
    """

    def __init__(self, path: Path) -> None:
        self.path = path
        self._lock = threading.Lock()
        self.files = 0

    def __enter__(self) -> LogArchive:
        with writable(self.path):
            self._file = NewFile(self.path)
        self._tar = tarfile.open(fileobj=self._file.out, mode="w|gz")
        return self

    def __exit__(self, *_: object) -> None:
        # If the garbage collector closed it, a write error would be printed as a traceback.
        with self._lock, contextlib.suppress(OSError):
            self._tar.close()
        self._file.__exit__()

    @contextlib.contextmanager
    def spool(self) -> Iterator[IO[bytes]]:
        """Yield a temporary file next to the archive, since /tmp may be in memory."""
        with writable(self.path), tempfile.TemporaryFile(dir=self.path.parent) as file:
            yield file

    def add(self, name: str, content: bytes) -> None:
        self.add_stream(name, io.BytesIO(content), len(content), int(system_time()))

    def add_stream(self, name: str, content: IO[bytes], size: int, mtime: float) -> None:
        member = tarfile.TarInfo(_safe_name(name))
        member.size = size
        member.mtime = int(mtime)
        member.mode = 0o600
        with self._lock, writable(self.path):
            self._tar.addfile(member, content)
            self.files += 1

    def finish(self) -> None:
        """Close the archive and give it its name."""
        with writable(self.path):
            self._tar.close()
            self._file.finish()


def _whole_members(received: tarfile.TarFile, stream: IO[bytes]) -> list[tarfile.TarInfo]:
    """Return the members of an archive. Raises TarError if it is cut short."""
    members = received.getmembers()
    stream.seek(received.offset)
    if stream.read(tarfile.BLOCKSIZE) != bytes(tarfile.BLOCKSIZE):
        raise tarfile.ReadError("unexpected end of data")
    return members
