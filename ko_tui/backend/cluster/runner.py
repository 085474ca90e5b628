"""Runs commands in pods: the one place where policy, time limits and the audit log meet the source."""

from __future__ import annotations

import errno
import json
import os
import shlex
import threading
import time
from collections.abc import Callable, Sequence
from datetime import UTC, datetime
from pathlib import Path
from typing import ClassVar, Unpack

from msgspec import Struct, field

from ko_tui.backend.guard.check import ALLOW_WRITE, READ_ONLY, Guard, Mode, guard_for
from ko_tui.backend.source import ExecFailed, ExecOptions, PodRef, Source, SourceInfo, program
from ko_tui.errors import KoError, PolicyRefusal
from ko_tui.i18n import tr
from ko_tui.util.files import locked, state_path

MAX_OUTPUT = 256 << 20  # bytes of a command's output that is held in memory
TO_A_FILE = 16 << 30  # and of one that is written to the disk as it arrives


class RunOptions(ExecOptions, total=False):
    """``writes`` marks a confirmed command that is on no allow list. It has no effect without ``--allow-write``."""

    writes: bool


class CommandRun(Struct, frozen=True):
    """One exec with its evidence. ``exit_code`` is None when it never ended; ``error`` then says why.

    ``stdout`` and ``stderr`` are text (undecodable bytes shown as U+FFFD); ``duration_ms`` in milliseconds.
    """

    argv: tuple[str, ...]
    pod: PodRef
    stdout: str = ""
    stderr: str = ""
    exit_code: int | None = None
    duration_ms: float = 0.0
    error: str = ""
    context: str = ""  # named where it is not that of the open cluster

    @property
    def tool(self) -> str:
        """The program: the first word of the command, or the one behind ``timeout``."""
        return program(self.argv)

    def kubectl(self) -> str:
        """Return the command as a line for a shell."""
        line = kubectl_line(self.pod, self.argv)
        return f"kubectl --context {shlex.quote(self.context)}{line[7:]}" if self.context else line


def kubectl_line(pod: PodRef, argv: tuple[str, ...]) -> str:
    """Return ``kubectl exec -n NS POD -c CONTAINER -- argv``, quoted for a shell; of a saved cluster ``argv`` alone."""
    if not pod.namespace:
        return shlex.join(argv)
    words = ["kubectl", "exec", "-n", pod.namespace, pod.name]
    if pod.container:
        words += ["-c", pod.container]
    return shlex.join([*words, "--", *argv])


AuditSink = Callable[[CommandRun, bool, str], None]  # run, allowed, reason


def decode(output: bytes) -> str:
    """Return a command's output as text; what is not UTF-8 becomes U+FFFD."""
    return output.decode("utf-8", "replace")


class Runner:
    """Runs commands in pods under the policy, and writes each to the audit log.

    A live source always has a guard: by default that of ``mode``. A saved one runs no command, and needs none.
    """

    def __init__(
        self,
        source: Source,
        guard: Guard | None = None,
        audit: AuditSink | None = None,
        mode: Mode = READ_ONLY,
    ) -> None:
        self._source = source
        self._guard = guard or guard_for(mode)
        self._mode = mode
        self._audit = audit

    def over(self, source: Source) -> Runner:
        """Return a runner with the same guard and audit log, for another source of the same cluster."""
        return Runner(source, self._guard, self._audit, self._mode)

    @property
    def audit_problem(self) -> str:
        """Why the audit log cannot be written, "" when it can."""
        return str(getattr(self._audit, "problem", ""))

    def run(
        self, pod: PodRef, argv: Sequence[str], *, writes: bool = False, **options: Unpack[ExecOptions]
    ) -> CommandRun:
        """Run ``argv`` in ``pod``, and note it in the audit log; see RunOptions.

        Raises PolicyRefusal before anything is sent, and the typed errors of the source.
        """
        words = tuple(argv)
        permitted = writes and self._mode == ALLOW_WRITE
        if self._source.info.kind == "live" and not permitted:
            try:
                self._guard(words)
            except KoError as refusal:
                self._note(CommandRun(words, pod, error=refusal.what), allowed=False, reason=refusal.what)
                if isinstance(refusal, PolicyRefusal):
                    refusal.audited = True
                raise
        options.setdefault("max_output", MAX_OUTPUT)
        started = time.monotonic()
        try:
            result = self._source.exec(pod, words, **options)
        except KoError as error:
            out, err = (error.stdout, error.stderr) if isinstance(error, ExecFailed) else (b"", b"")
            seconds = time.monotonic() - started
            why = f"{error.title}: {error.what}"
            self._note(CommandRun(words, pod, decode(out), decode(err), None, seconds * 1000, why))
            raise
        run = CommandRun(
            words, pod, decode(result.stdout), decode(result.stderr), result.exit_code, result.duration_ms
        )
        self._note(run)
        return run

    def _note(self, run: CommandRun, *, allowed: bool = True, reason: str = "") -> None:
        if self._audit is not None:
            self._audit(run, allowed, reason)


# -- The audit log: one JSON line for every command that was asked for, run or refused --
# The file is for its owner alone (0600) and stays in the state directory of this machine. It rotates by size.

AUDIT_FILE = "audit.jsonl"
MAX_BYTES = 5 * 1024 * 1024
KEPT = 4


def audit_path() -> Path:
    """Return the log's path, such as ``~/.local/state/ko-tui/audit.jsonl``."""
    return state_path() / AUDIT_FILE


class AuditLog(Struct, eq=False):
    """Appends to the log; it fits ``Runner``. Several programs may write to one file.

    A log that cannot be written does not stop the work: ``problem`` then says why, for the screen to show, and
    ``told`` is called with it, once, on the command line.
    """

    told: ClassVar[Callable[[str], None]] = staticmethod(lambda _: None)

    info: SourceInfo
    path: Path = field(default_factory=audit_path)
    max_bytes: int = MAX_BYTES
    kept: int = KEPT
    clock: Callable[[], datetime] = lambda: datetime.now(UTC)
    problem: str = ""
    _lock: threading.Lock = field(default_factory=threading.Lock)

    def __call__(self, run: CommandRun, allowed: bool, reason: str) -> None:
        """One line for ``run``; ``reason`` says why it was refused."""
        entry = {
            "time": self.clock().isoformat(timespec="milliseconds"),
            "context": self.info.label,
            "server": self.info.server,
            "user": self.info.user,
            "namespace": run.pod.namespace,
            "pod": run.pod.name,
            "container": run.pod.container,
            "argv": list(run.argv),
            "exit_code": run.exit_code,
            "duration_ms": round(run.duration_ms, 1),
            "decision": "allowed" if allowed else "refused",
        }
        if reason:
            entry["reason"] = reason
        elif run.error:
            entry["error"] = run.error
        # ASCII only: a hostile name stays visible as escapes when the log is read in a terminal.
        line = (json.dumps(entry, ensure_ascii=True) + "\n").encode()
        with self._lock:
            try:
                self._append(line)
                self.problem = ""
                return
            except OSError as error:
                new = tr(
                    "The audit log {path} cannot be written: {strerror}. XDG_STATE_HOME names another place "
                    "for it.",
                    path=self.path,
                    strerror=error.strerror,
                )
            told = self.problem
            self.problem = new
        if new != told:
            AuditLog.told(new)

    def _append(self, line: bytes) -> None:
        with locked(self.path, wait=True) as free:
            if free:  # else another process may be rotating it
                self._rotate(len(line))
            self._write(line)

    def _write(self, line: bytes) -> None:
        descriptor = os.open(self.path, os.O_WRONLY | os.O_APPEND | os.O_CREAT | os.O_NOFOLLOW, 0o600)
        try:
            os.fchmod(descriptor, 0o600)
            written = os.write(descriptor, line)
            if written < len(line):
                # Half a line would swallow the next one too, once there is room again.
                os.ftruncate(descriptor, os.fstat(descriptor).st_size - written)
                raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
        finally:
            os.close(descriptor)

    def _rotate(self, coming: int) -> None:
        if self.path.exists() and self.path.stat().st_size + coming > self.max_bytes:
            from logging.handlers import RotatingFileHandler  # seldom needed

            RotatingFileHandler(self.path, backupCount=self.kept, delay=True).doRollover()
