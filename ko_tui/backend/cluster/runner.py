"""Runs commands in pods: the one place where policy, time limits and the audit log meet the source."""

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

MAX_OUTPUT = 256 << 20  # bytes of a command's output that is held in memory
MAX_FILE_OUTPUT = 16 << 30  # and of one that is written to the disk as it arrives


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
        return program_name(self.argv)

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


class CommandRunner:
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

    def over(self, source: Source) -> CommandRunner:
        """Return a runner with the same guard and audit log, for another source of the same cluster."""
        return CommandRunner(source, self._guard, self._audit, self._mode)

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
            out, err = (error.stdout, error.stderr) if isinstance(error, ExecError) else (b"", b"")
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
