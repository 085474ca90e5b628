"""A source that records the output of commands in a snapshot."""

from __future__ import annotations

import threading
from collections.abc import Sequence
from typing import Any

from msgspec.structs import replace

from ko_tui.backend.snapshot.archive import LOGS, ArchiveWriter, SavedRun
from ko_tui.backend.source import ExecResult, OnBytes, PodRef, Source

MAX_SAVED_OUTPUT = 256 << 20  # bytes; a command with more output is not saved


class RecordingSource:
    """Passes all calls to ``source``, and writes logs and the first result of each command to ``writer``."""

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
        argv = tuple(argv)
        stdout = bytearray()
        stderr = bytearray()
        options.setdefault("max_output", MAX_SAVED_OUTPUT)
        result = self._source.exec(
            pod, argv, on_stdout=_tee(stdout, on_stdout), on_stderr=_tee(stderr, on_stderr), **options
        )
        result = replace(result, stdout=bytes(stdout), stderr=bytes(stderr))
        with self._lock:
            is_first = (pod, argv) not in self._seen
            self._seen.add((pod, argv))
        if (
            is_first
            and not options.get("stdin")
            and not _prints_rows(argv)
            and len(stdout) <= MAX_SAVED_OUTPUT
        ):
            self._save(pod, argv, result)
        return replace(
            result, stdout=b"" if on_stdout else result.stdout, stderr=b"" if on_stderr else result.stderr
        )

    def logs(self, pod: PodRef, **options: Any) -> bytes:
        log = self._source.logs(pod, **options)
        self._save(pod, LOGS, ExecResult(log, b"", 0, 0.0))
        return log

    def _save(self, pod: PodRef, argv: tuple[str, ...], result: ExecResult) -> None:
        number = next(self._writer.numbers)
        run = SavedRun(
            pod.namespace,
            pod.name,
            pod.container,
            argv,
            result.exit_code,
            out=self._writer.add(f"exec/{number}.out", result.stdout),
            err=self._writer.add(f"exec/{number}.err", result.stderr),
            duration_ms=round(result.duration_ms, 3),
        )
        self._writer.runs.append(run)


def _prints_rows(argv: tuple[str, ...]) -> bool:
    """Return whether a command prints rows that are already in the saved databases."""
    if argv[0] not in ("ovn-nbctl", "ovn-sbctl"):
        return False
    return any(argument in ("--format=json", "lflow-list", "count-flows", "dump-flows") for argument in argv)


def _tee(copy: bytearray, callback: OnBytes | None) -> OnBytes:
    def on_output(chunk: bytes) -> None:
        if len(copy) <= MAX_SAVED_OUTPUT:
            copy.extend(chunk)
        if callback is not None:
            callback(chunk)

    return on_output
