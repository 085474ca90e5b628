"""A source that records the output of commands in a snapshot."""

import io
import threading
from collections.abc import Container, Sequence
from typing import IO, Any

from msgspec.structs import replace

from ko_tui.backend.access.cluster.runner import CommandRun
from ko_tui.backend.access.ipsec_keys import exec_without_keys
from ko_tui.backend.access.snapshot.archive import LOGS, PREVIOUS_LOGS, ArchiveWriter, SavedRun
from ko_tui.backend.access.snapshot.source import normalize_argv
from ko_tui.backend.access.source import ExecResult, OnBytes, PodRef, Source
from ko_tui.backend.commands.snapshot.own_traffic import Ends, lists_traffic, only_own_traffic
from ko_tui.ovn.output.ofproto_trace import parse

MAX_SAVED_OUTPUT = 256 << 20  # bytes; a command with more output fails
_SUCCESS = ExecResult(b"", b"", 0, 0.0)


class RecordingSource:
    """Passes all calls to ``source``, and writes logs and the first result of each command to ``writer``.

    Sockets and conntrack entries wait for :meth:`save_traffic`.
    """

    runs_batches = False  # a replay looks up single commands

    def __init__(self, source: Source, writer: ArchiveWriter) -> None:
        self._source = source
        self._writer = writer
        self._seen: set[tuple[PodRef, tuple[str, ...]]] = set()
        self._traffic: list[tuple[PodRef, tuple[str, ...], ExecResult]] = []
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
        argv = tuple(argv)
        options.setdefault("max_output", MAX_SAVED_OUTPUT)
        stderr = io.BytesIO()
        with self._writer.spool() as stdout:
            result = exec_without_keys(
                self._source,
                pod,
                argv,
                on_stdout=_tee(stdout, on_stdout),
                on_stderr=_tee(stderr, on_stderr),
                **options,
            )
            result = replace(result, stderr=stderr.getvalue())
            if not options.get("stdin") and not _prints_rows(argv):
                self._save_once(pod, argv, stdout, result)
            stdout.seek(0)
            return replace(
                result, stdout=b"" if on_stdout else stdout.read(), stderr=b"" if on_stderr else result.stderr
            )

    def save(self, run: CommandRun) -> None:
        """Save a command that has run on another source of the same cluster."""
        result = ExecResult(b"", run.stderr.encode(), run.exit_code or 0, run.duration_ms)
        self._save_once(run.pod, run.argv, io.BytesIO(run.stdout.encode()), result)

    def _save_once(self, pod: PodRef, argv: tuple[str, ...], stdout: IO[bytes], result: ExecResult) -> None:
        is_final = True
        if "ofproto/trace" in argv:  # it is repeated until the switch has resolved the tunnel's next hop
            argv = normalize_argv(argv)
            stdout.seek(0)
            is_final = not parse(stdout.read().decode(errors="replace")).no_neighbour
        with self._lock:
            if (pod, argv) in self._seen:
                return
            if is_final:
                self._seen.add((pod, argv))
        if lists_traffic(argv):
            stdout.seek(0)
            self._traffic.append((pod, argv, replace(result, stdout=stdout.read())))
        else:
            save_run(self._writer, pod, argv, stdout, result)

    def save_traffic(self, own: Container[Ends]) -> None:
        """Save the sockets and conntrack entries that were read, without other connections than the ``own``."""
        for pod, argv, result in self._traffic:
            save_run(self._writer, pod, argv, io.BytesIO(only_own_traffic(argv, result.stdout, own)), result)

    def logs(self, pod: PodRef, **options: Any) -> bytes:
        log = self._source.logs(pod, **options)
        save_run(self._writer, pod, PREVIOUS_LOGS if options.get("previous") else LOGS, io.BytesIO(log))
        return log


def save_run(
    writer: ArchiveWriter,
    pod: PodRef,
    argv: tuple[str, ...],
    stdout: IO[bytes],
    result: ExecResult = _SUCCESS,
) -> None:
    """Save a command with its output. Of ``result``, the standard output is not used."""
    number = next(writer.numbers)
    out = f"exec/{number}.out" if stdout.seek(0, io.SEEK_END) else ""
    if out:
        writer.add_file(out, stdout)
    err = writer.add(f"exec/{number}.err", result.stderr)
    duration_ms = round(result.duration_ms, 3)
    writer.runs.append(
        SavedRun(pod.namespace, pod.name, pod.container, argv, result.exit_code, out, err, duration_ms)
    )


def _prints_rows(argv: tuple[str, ...]) -> bool:
    """Return whether a command prints rows that are already in the saved databases."""
    return argv[0] == "ovsdb-client" and ("query" in argv or "backup" in argv)


def _tee(copy: IO[bytes], callback: OnBytes | None) -> OnBytes:
    def on_output(chunk: bytes) -> None:
        copy.write(chunk)
        if callback is not None:
            callback(chunk)

    return on_output
