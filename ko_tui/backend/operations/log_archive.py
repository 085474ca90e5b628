"""``kubectl ko log``: the logs of Kube-OVN, OVN and Open vSwitch and the state of the nodes in one archive.

Files are streamed by tar(1) from the pods' log directories; each command's output becomes a file. What failed is listed
in ``FAILED.txt`` within the archive.
"""

from __future__ import annotations

import contextlib
import io
import tarfile
import tempfile
import threading
import time
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import IO, Literal

from msgspec import Struct

from ko_tui.backend.cluster.all_nodes import SilentNodes, ask_all
from ko_tui.backend.cluster.connection import Connection
from ko_tui.backend.cluster.pods import CNI, OVS_LABELS, is_ready, node_of, ref
from ko_tui.backend.cluster.runner import TO_A_FILE
from ko_tui.backend.finding import OnText, quiet
from ko_tui.backend.source import Cancel, CouldNotStart, ExecCancelled, ExecTimeout, PodRef
from ko_tui.errors import KoError, UsageError
from ko_tui.i18n import tr
from ko_tui.util.data_files import load_toml
from ko_tui.util.files import NewFile, writable

LogPart = Literal["kube-ovn", "ovn", "ovs", "linux", "all"]
DIRECTORIES: dict[str, tuple[str, str]] = {
    # part -> (which pod of the node, directory in it)
    "kube-ovn": (CNI, "kube-ovn"),
    "ovn": ("ovs", "ovn"),
    "ovs": ("ovs", "openvswitch"),
}
FILE_SECONDS = 300.0
COMMAND_SECONDS = 20.0
MAX_MEMBER = 2 * 1024**3  # bytes: a log file larger than this is left out and named
LINUX = {
    name: [tuple(command.split()) for command in commands]
    for name, commands in load_toml(Path(__file__).with_name("linux.toml")).items()
}


class CollectedLogs(Struct, frozen=True):
    """``path`` of the archive, the number of files in it, its size in bytes, and what could not be had."""

    path: Path
    files: int
    size: int
    failed: tuple[str, ...]


def collect_logs(
    cluster: Connection, what: LogPart, path: Path, *, on_text: OnText = quiet, cancel: Cancel | None = None
) -> CollectedLogs:
    """Collect logs into ``path`` (.tar.gz), which appears only when it is complete.

    Nodes that do not respond are listed in the result. Raises UsageError when the file cannot be written, and
    ExecCancelled.
    """
    parts = [*DIRECTORIES, "linux"] if what == "all" else [what]
    cni = {node_of(p): ref(p, CNI) for p in cluster.app_pods(CNI) if is_ready(p)}
    ovs = {node_of(p): ref(p) for p in cluster.app_pods(*OVS_LABELS) if is_ready(p)}
    silent = {node_of(p) for p in (*cluster.app_pods(CNI), *cluster.app_pods(*OVS_LABELS)) if not is_ready(p)}
    nodes = sorted(set(cni) | set(ovs))
    # One part of all nodes after the other, so that a silent node is known before its second part.
    jobs = [(node, part) for part in parts for node in nodes]
    known = SilentNodes()
    failed: list[str] = [tr("{node}: its pods are not ready", node=node) for node in sorted(silent)]
    stop = Cancel()  # a full disk ends the collecting as the person would
    if cancel is not None:
        cancel.on_cancel(stop.cancel)

    def one(job: tuple[str, str]) -> list[str]:
        node, part = job
        if part == "linux":
            return known.ask(node, lambda: _linux(cluster, cni.get(node) or ovs[node], node, archive, stop))
        app, directory = DIRECTORIES[part]
        pod = (cni if app == CNI else ovs).get(node)
        if pod is None:
            return [tr("{node}/{part}: no ready pod there", node=node, part=part)]
        return known.ask(node, lambda: _directory(cluster, pod, node, part, directory, archive, stop))

    with (
        LogArchive(path) as archive,
        contextlib.closing(ask_all(jobs, one, parallel=8, cancel=stop)) as answers,
    ):
        for done, ((node, part), answer) in enumerate(answers, 1):
            if isinstance(answer, UsageError):  # what the disk did not take makes the archive worthless
                stop.cancel()
                raise answer
            problems = [f"{node}/{part}: {answer.what}"] if isinstance(answer, KoError) else answer
            failed += problems
            on_text(
                tr("{done}/{count} {node} {part}", done=done, count=len(jobs), node=node, part=part)
                + (tr(": {problems}", problems=problems[0]) if problems else "")
            )
        if cancel is not None and cancel.cancelled:
            raise ExecCancelled(tr("Stopped; no archive was written."))
        if failed:
            archive.add("FAILED.txt", "\n".join(failed).encode() + b"\n")
        archive.finish()
    return CollectedLogs(path, archive.files, path.stat().st_size, tuple(failed))


def _directory(
    cluster: Connection,
    pod: PodRef,
    node: str,
    part: str,
    directory: str,
    archive: LogArchive,
    cancel: Cancel,
) -> list[str]:
    """Stream one log directory into a temporary file, then its members into the archive."""
    with archive.spool() as spool:

        def take(piece: bytes) -> None:
            with writable(archive.path):
                spool.write(piece)

        run = cluster.run(
            pod,
            ("tar", "-C", "/var/log", "-cf", "-", directory),
            timeout=FILE_SECONDS,
            cancel=cancel,
            on_stdout=take,
            max_output=TO_A_FILE,
        )
        spool.seek(0)
        problems: list[str] = []
        # Status 1 of tar(1): a file grew while it was read, as logs do.
        if run.exit_code not in (0, 1):
            problems.append(
                tr(
                    "{node}/{part}: tar ended with status {exit_code}: {names}",
                    node=node,
                    part=part,
                    exit_code=run.exit_code,
                    names=" ".join(run.stderr.split())[-200:],
                )
            )
        try:
            with tarfile.open(fileobj=spool, mode="r|") as incoming:
                for member in incoming:
                    if member.isfile() and member.size <= MAX_MEMBER:
                        content = incoming.extractfile(member)
                        if content is not None:
                            archive.add_stream(f"{node}/{member.name}", content, member.size, member.mtime)
                    elif member.isfile():
                        problems.append(
                            tr(
                                "{node}/{file}: left out, {size} bytes",
                                node=node,
                                file=_safe(member.name),
                                size=member.size,
                            )
                        )
        except tarfile.TarError as error:
            problems.append(
                tr(
                    "{node}/{part}: the received archive is incomplete: {error}",
                    node=node,
                    part=part,
                    error=error,
                )
            )
    return problems


def _linux(cluster: Connection, pod: PodRef, node: str, archive: LogArchive, cancel: Cancel) -> list[str]:
    problems: list[str] = []
    for name, commands in LINUX.items():
        output = io.StringIO()
        for argv in commands:
            if cancel.cancelled:
                return problems
            output.write(f"$ {' '.join(argv)}\n")
            try:
                run = cluster.run(pod, argv, timeout=COMMAND_SECONDS, cancel=cancel)
            except CouldNotStart:
                output.write(tr("[{argv} is not in this image]\n", argv=argv[0]))
                problems.append(
                    tr("{node}/linux/{name}: {argv} is not in this image", node=node, name=name, argv=argv[0])
                )
                break
            except KoError as error:
                if isinstance(error, ExecTimeout) and not error.begun:
                    raise
                output.write(f"[{error.title}: {error.what}]\n")
                problems.append(f"{node}/linux/{name}: {error.what}")
                continue
            output.write(run.stdout + run.stderr)
            if run.exit_code != 0:
                output.write(f"[status {run.exit_code}]\n")
        archive.add(f"{node}/linux/{name}.log", output.getvalue().encode())
    return problems


def _safe(name: str) -> str:
    """Return a member's name without parts that lead out of the archive."""
    return "/".join(part for part in name.split("/") if part not in ("", ".", ".."))


def group_by_reason(failed: Sequence[str]) -> list[str]:
    """Return each failure once with its nodes: ``linux/ipset: ipset is not in this image (3 nodes)``."""
    nodes: dict[str, list[str]] = {}
    for line in failed:
        node, cut, rest = line.partition("/")
        nodes.setdefault(rest if cut else line, []).append(node if cut else "")
    return [
        f"{what} ({each[0] if len(each) == 1 else tr('{count} nodes', count=len(each))})" if each[0] else what
        for what, each in nodes.items()
    ]


class LogArchive:
    """A .tar.gz that several threads add to; it appears under its name only when it was finished.

    Its methods raise UsageError for what the disk does not take.
    """

    def __init__(self, path: Path) -> None:
        self.path = path
        self._lock = threading.Lock()
        self.files = 0

    def __enter__(self) -> LogArchive:
        with writable(self.path):
            self._new = NewFile(self.path)
        self._tar = tarfile.open(fileobj=self._new.out, mode="w|gz")
        return self

    def __exit__(self, *_: object) -> None:
        # Closed here, since Python would close it later, and print that it can no longer write.
        with self._lock, contextlib.suppress(OSError):
            self._tar.close()
        self._new.__exit__()

    @contextlib.contextmanager
    def spool(self) -> Iterator[IO[bytes]]:
        """Return a temporary file beside the archive, since /tmp may be memory."""
        with writable(self.path), tempfile.TemporaryFile(dir=self.path.parent) as file:
            yield file

    def add(self, name: str, content: bytes) -> None:
        self.add_stream(name, io.BytesIO(content), len(content), int(time.time()))

    def add_stream(self, name: str, content: IO[bytes], size: int, mtime: float) -> None:
        member = tarfile.TarInfo(_safe(name))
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
            self._new.finish()
