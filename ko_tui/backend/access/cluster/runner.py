"""Run commands in pods. Every command passes the guard and is written to the audit log here."""

from __future__ import annotations

import shlex
from collections.abc import Callable, Sequence
from typing import Unpack

from msgspec import Struct

from ko_tui.backend.access.cluster.batch_output import BatchOutput
from ko_tui.backend.access.cluster.context_pool import ContextPool
from ko_tui.backend.access.cluster.gathering import Gatherer, SmallRead
from ko_tui.backend.access.cluster.responsiveness import Responsiveness
from ko_tui.backend.access.guard.batch import MAX_COMMANDS, batch_argv, fits_in_url, is_small_read
from ko_tui.backend.access.guard.check import Guard, guard_for
from ko_tui.backend.access.guard.modes import ALLOW_WRITE, READ_ONLY, STRICT, Mode
from ko_tui.backend.access.ipsec_keys import exec_without_keys
from ko_tui.backend.access.source import (
    ExecError,
    ExecOptions,
    ExecResult,
    PodRef,
    Source,
    program_name,
)
from ko_tui.errors import KoError, PolicyRefusal
from ko_tui.util.clock import now

PARALLEL = 16  # execs of one round of small reads
MAX_OUTPUT = 256 << 20  # bytes of output that is kept in memory
MAX_FILE_OUTPUT = 16 << 30  # bytes of output that is streamed to a file


class RunOptions(ExecOptions, total=False):
    """``writes`` marks a confirmed command that is on no allow list. It has no effect without ``--allow-write``."""

    writes: bool


class CommandRun(Struct, frozen=True):
    """A command and its output, as text. ``exit_code`` is None if it did not end, and ``error`` is then the reason."""

    not_in_json = ("pod", "stdout", "stderr", "error")
    also_in_json = {"tool": "tool", "pod.key": "pod", "pod.container": "container", "kubectl": "kubectl"}

    argv: tuple[str, ...]
    pod: PodRef
    stdout: str = ""
    stderr: str = ""
    exit_code: int | None = None
    duration_ms: float = 0.0
    error: str = ""

    @property
    def tool(self) -> str:
        """The name of the program, without wrappers such as ``timeout``."""
        return program_name(self.argv)

    def kubectl(self) -> str:
        """Return the command as a line for a shell."""
        return kubectl_line(self.pod, self.argv)


_Outcomes = dict[SmallRead, CommandRun | KoError]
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


def _batches(reads: Sequence[SmallRead], size: int) -> list[list[SmallRead]]:
    by_pod: dict[PodRef, list[list[SmallRead]]] = {}
    for read in reads:
        batches = by_pod.setdefault(read.pod, [])
        if batches and len(batches[-1]) < size and fits_in_url(other.argv for other in (*batches[-1], read)):
            batches[-1].append(read)
        else:
            batches.append([read])
    return [batch for batches in by_pod.values() for batch in batches]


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
        self._gatherer: Gatherer[CommandRun] = Gatherer()
        self.responsiveness = Responsiveness()
        self.allows_batches = mode != STRICT and bool(getattr(source, "runs_batches", False))
        # False from the first batch that the cluster refuses, as the admission policy of an older ko-tui does.
        self.runs_batches = self.allows_batches
        # False where outputs are saved or replayed: those must be complete, to answer any later question.
        self.reads_selectively = self.allows_batches

    def with_source(self, source: Source) -> CommandRunner:
        """Return a runner with the same guard and audit log, for another source of the same cluster."""
        return CommandRunner(source, self._guard, self._audit, self._mode)

    def with_listener(self, on_run: Callable[[CommandRun], None]) -> CommandRunner:
        """Return a runner for a recording, which gets each command that has ended, including those of a batch."""

        def audit(run: CommandRun, allowed: bool, reason: str) -> None:
            self._record(run, allowed=allowed, reason=reason)
            if run.exit_code is not None:
                on_run(run)

        runner = CommandRunner(self._source, self._guard, audit, self._mode)
        runner.reads_selectively = False
        return runner

    def read_only(self) -> CommandRunner:
        """Return a runner with the same audit log that cannot write, whatever the mode of this one."""
        if self._mode != ALLOW_WRITE:
            return self
        runner = CommandRunner(self._source, None, self._audit, READ_ONLY)
        runner.responsiveness = self.responsiveness
        return runner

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
            has_only_timeout = [name for name, value in options.items() if value is not None] == ["timeout"]
            if self._gatherer.is_active and has_only_timeout and is_small_read(argv):
                return self._gatherer.result(SmallRead(pod, argv, options["timeout"]))
        outcome = self._run_single(pod, argv, **options)
        if isinstance(outcome, KoError):
            raise outcome
        return outcome

    def gather[T](self, functions: Sequence[Callable[[], T]]) -> list[T | KoError]:
        """Return the result or error of each function. Their small reads in the same container share an exec.

        The functions run in this thread, and repeatedly (see ``gathering.py``), so they must only read, and not gather.
        """
        return self._gatherer.gather(functions, self._run_reads)

    def _run_reads(self, reads: Sequence[SmallRead]) -> _Outcomes:
        """Run reads in batches, and one by one those that get no result that way."""
        outcomes: _Outcomes = {}
        pool = ContextPool(PARALLEL, thread_name_prefix="ko-batch")
        try:
            for part in pool.map(self._run_batch, _batches(reads, MAX_COMMANDS if self.runs_batches else 1)):
                outcomes |= part
            for part in pool.map(self._run_batch, [[read] for read in reads if read not in outcomes]):
                outcomes |= part
        finally:
            pool.shutdown(wait=False, cancel_futures=True)
        return outcomes

    def _run_batch(self, reads: Sequence[SmallRead]) -> _Outcomes:
        """Run reads of one container with one exec. Leave out those that the script could not run."""
        pod = reads[0].pod
        timeout = max(read.timeout for read in reads)
        if len(reads) == 1:
            return {reads[0]: self._run_single(pod, reads[0].argv, timeout=timeout)}
        argv = batch_argv(read.argv for read in reads)
        output = BatchOutput(reads)
        started = now()
        ending = self._exec(pod, argv, timeout=timeout, on_stdout=output.feed)
        results = output.results(ending)
        if not results:
            self.runs_batches = False
            self._finish(pod, argv, ending, started)
        return {read: self._finish(pod, read.argv, result, started) for read, result in results.items()}

    def _run_single(
        self, pod: PodRef, argv: tuple[str, ...], **options: Unpack[ExecOptions]
    ) -> CommandRun | KoError:
        started = now()
        return self._finish(pod, argv, self._exec(pod, argv, **options), started)

    def _exec(
        self, pod: PodRef, argv: tuple[str, ...], **options: Unpack[ExecOptions]
    ) -> ExecResult | KoError:
        options.setdefault("max_output", MAX_OUTPUT)
        try:
            return exec_without_keys(self._source, pod, argv, **options)
        except KoError as error:
            return error

    def _finish(
        self, pod: PodRef, argv: tuple[str, ...], result: ExecResult | KoError, started: float
    ) -> CommandRun | KoError:
        """Record how a command ended, and return its run or its error."""
        if isinstance(result, KoError):
            stdout, stderr = (result.stdout, result.stderr) if isinstance(result, ExecError) else (b"", b"")
            duration_ms = (now() - started) * 1000
            problem = f"{result.title}: {result.what}"
            self._record(CommandRun(argv, pod, _decode(stdout), _decode(stderr), None, duration_ms, problem))
            self.responsiveness.observe(pod, argv, result, duration_ms / 1000)
            return result
        run = CommandRun(
            argv, pod, _decode(result.stdout), _decode(result.stderr), result.exit_code, result.duration_ms
        )
        self._record(run)
        self.responsiveness.observe(pod, argv, run.stderr if run.exit_code else "", run.duration_ms / 1000)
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
