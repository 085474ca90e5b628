"""Run commands in pods. Every command passes the guard and is written to the audit log here."""

from __future__ import annotations

import shlex
import time
from collections.abc import Callable, Sequence
from typing import Unpack

from msgspec import Struct

from ko_tui.backend.guard.check import Guard, guard_for
from ko_tui.backend.guard.modes import ALLOW_WRITE, READ_ONLY, Mode
from ko_tui.backend.source import ExecError, ExecOptions, PodRef, Source, program_name
from ko_tui.errors import KoError, PolicyRefusal

MAX_OUTPUT = 256 << 20  # bytes of output that is kept in memory
MAX_FILE_OUTPUT = 16 << 30  # bytes of output that is streamed to a file


class RunOptions(ExecOptions, total=False):
    """``writes`` marks a confirmed command that is on no allow list. It has no effect without ``--allow-write``."""

    writes: bool


class CommandRun(Struct, frozen=True):
    """A command and its output, as text. ``exit_code`` is None if it did not end, and ``error`` is then the reason."""

    argv: tuple[str, ...]
    pod: PodRef
    stdout: str = ""
    stderr: str = ""
    exit_code: int | None = None
    duration_ms: float = 0.0
    error: str = ""
    context: str = ""  # set if it is not that of the open cluster

    @property
    def tool(self) -> str:
        """The name of the program, without wrappers such as ``timeout``."""
        return program_name(self.argv)

    def kubectl(self) -> str:
        """Return the command as a line for a shell."""
        line = kubectl_line(self.pod, self.argv)
        if self.context and self.pod.namespace:
            return line.replace("kubectl", f"kubectl --context {shlex.quote(self.context)}", 1)
        return line


RunInPod = Callable[[PodRef, Sequence[str]], CommandRun]
AuditSink = Callable[[CommandRun, bool, str], None]
"""Gets a run, whether it was allowed, and the reason for a refusal."""


def kubectl_line(pod: PodRef, argv: tuple[str, ...]) -> str:
    """Return ``kubectl exec -n NS POD -c CONTAINER -- ARGV`` for a shell; only ARGV for a saved database."""
    if not pod.namespace:
        return shlex.join(argv)
    container = ["-c", pod.container] if pod.container else []
    return shlex.join(["kubectl", "exec", "-n", pod.namespace, pod.name, *container, "--", *argv])


def _decode(output: bytes) -> str:
    return output.decode("utf-8", "replace")


class CommandRunner:
    """Runs commands through a guard, by default that of ``mode``. A saved cluster runs nothing and needs none."""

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

    def with_source(self, source: Source) -> CommandRunner:
        """Return a runner with the same guard and audit log, for another source of the same cluster."""
        return CommandRunner(source, self._guard, self._audit, self._mode)

    def read_only(self) -> CommandRunner:
        """Return a runner with the same audit log that cannot write, whatever the mode of this one."""
        return (
            CommandRunner(self._source, None, self._audit, READ_ONLY) if self._mode == ALLOW_WRITE else self
        )

    @property
    def audit_problem(self) -> str:
        """Why the audit log cannot be written, or ""."""
        return str(getattr(self._audit, "problem", ""))

    def run(
        self, pod: PodRef, argv: Sequence[str], *, writes: bool = False, **options: Unpack[ExecOptions]
    ) -> CommandRun:
        """Run a command in a pod and record it in the audit log; see RunOptions.

        A non-zero exit code is a result. Raises PolicyRefusal before anything is sent, and the errors of the source.
        """
        argv = tuple(argv)
        is_confirmed_write = writes and self._mode == ALLOW_WRITE
        if self._source.info.kind == "live" and not is_confirmed_write:
            self._check(pod, argv)
        options.setdefault("max_output", MAX_OUTPUT)
        started = time.monotonic()
        try:
            result = self._source.exec(pod, argv, **options)
        except KoError as error:
            stdout, stderr = (error.stdout, error.stderr) if isinstance(error, ExecError) else (b"", b"")
            duration_ms = (time.monotonic() - started) * 1000
            problem = f"{error.title}: {error.what}"
            self._record(CommandRun(argv, pod, _decode(stdout), _decode(stderr), None, duration_ms, problem))
            raise
        run = CommandRun(
            argv, pod, _decode(result.stdout), _decode(result.stderr), result.exit_code, result.duration_ms
        )
        self._record(run)
        return run

    def _check(self, pod: PodRef, argv: tuple[str, ...]) -> None:
        """Call the guard, and record a refusal."""
        try:
            self._guard(argv)
        except KoError as refusal:
            self._record(CommandRun(argv, pod, error=refusal.what), allowed=False, reason=refusal.what)
            if isinstance(refusal, PolicyRefusal):
                refusal.audited = True
            raise

    def _record(self, run: CommandRun, *, allowed: bool = True, reason: str = "") -> None:
        if self._audit is not None:
            self._audit(run, allowed, reason)
