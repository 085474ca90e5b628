"""Run commands in pods, and send writes. Each passes the guard and is written to the audit log here."""

import shlex
from collections.abc import Callable, Sequence
from textwrap import shorten
from typing import NoReturn, Unpack

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.access.cluster.batch_output import BatchOutput
from ko_tui.backend.access.cluster.context_pool import ContextPool
from ko_tui.backend.access.cluster.gathering import Gatherer, SmallRead
from ko_tui.backend.access.cluster.responsiveness import Responsiveness
from ko_tui.backend.access.cluster.sent_writes import SentWrite, result_of_error, result_of_exit
from ko_tui.backend.access.guard.batch import MAX_COMMANDS, batch_argv, fits_in_url, is_small_read
from ko_tui.backend.access.guard.check import Guard, guard_for
from ko_tui.backend.access.guard.modes import ALLOW_WRITE, READ_ONLY, STRICT, Mode
from ko_tui.backend.access.ipsec_keys import exec_without_keys, hide_typed_key
from ko_tui.backend.access.source import (
    ExecError,
    ExecOptions,
    ExecResult,
    PodRef,
    Source,
    program_name,
)
from ko_tui.errors import KoError, PolicyRefusal, UsageError
from ko_tui.texts.i18n import for_shell, tr
from ko_tui.util.clock import now

PARALLEL = 16  # execs of one round of small reads
MAX_OUTPUT = 256 << 20  # bytes of output that is kept in memory
MAX_FILE_OUTPUT = 16 << 30  # bytes of output that is streamed to a file
MAX_DESCRIPTION = 200  # characters of a write in a message
_INTERRUPTED = "Interrupted"  # the error of a command in the audit log


class RunOptions(ExecOptions, total=False):
    """``writes`` marks a confirmed command that is on no allow list. It has no effect without ``--allow-write``."""

    writes: bool


class CommandRun(Struct, frozen=True):
    """A command and its output, as text. ``exit_code`` is None if it did not end, and ``error`` is then the reason.

    A write has a ``write_id``. One through the API has the words of its request, and a ``pod`` with only a namespace.
    """

    not_in_json = ("pod", "stdout", "stderr", "error", "write_id")
    also_in_json = {"tool": "tool", "pod.key": "pod", "pod.container": "container", "kubectl": "kubectl"}

    argv: tuple[str, ...]
    pod: PodRef
    stdout: str = ""
    stderr: str = ""
    exit_code: int | None = None
    duration_ms: float = 0.0
    error: str = ""
    write_id: str = ""

    @property
    def is_unsent(self) -> bool:
        """Whether this is a write that is about to be sent."""
        return bool(self.write_id) and self.exit_code is None and not self.error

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
"""Gets a run, whether it was allowed, and the reason for a refusal. It gets a write before and after it is sent."""


def kubectl_line(pod: PodRef, argv: tuple[str, ...]) -> str:
    """Return ``kubectl exec -n NS POD -c CONTAINER -- ARGV`` for a shell; only ARGV for a saved database."""
    if not pod.namespace:
        return shlex.join(argv)
    container = ["-c", pod.container] if pod.container else []
    return for_shell(shlex.join(["kubectl", "exec", "-n", pod.namespace, pod.name, *container, "--", *argv]))


def _decode(output: bytes) -> str:
    return output.decode("utf-8", "replace")


def _ended(pod: PodRef, argv: tuple[str, ...], result: ExecResult) -> CommandRun:
    return CommandRun(
        argv, pod, _decode(result.stdout), _decode(result.stderr), result.exit_code, result.duration_ms
    )


def _failed(pod: PodRef, argv: tuple[str, ...], error: BaseException, started: float) -> CommandRun:
    stdout, stderr = (error.stdout, error.stderr) if isinstance(error, ExecError) else (b"", b"")
    problem = f"{error.title}: {error.what}" if isinstance(error, KoError) else _INTERRUPTED
    return CommandRun(argv, pod, _decode(stdout), _decode(stderr), None, (now() - started) * 1000, problem)


def _describe_write(pod: PodRef, argv: Sequence[str]) -> str:
    words = shorten(" ".join(map(hide_typed_key, argv)), MAX_DESCRIPTION, placeholder=" ...")
    return tr("{words} (in {place})", words=words, place=pod.name or pod.namespace)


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
        self.sent_writes: list[SentWrite] = []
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
        if writes and self._mode == ALLOW_WRITE:
            options.setdefault("max_output", MAX_OUTPUT)
            result = self._write(pod, argv, lambda: exec_without_keys(self._source, pod, argv, **options))
            return _ended(pod, argv, result)
        if self._source.info.kind == "live":
            self._check(pod, argv)
            has_only_timeout = [name for name, value in options.items() if value is not None] == ["timeout"]
            if self._gatherer.is_active and has_only_timeout and is_small_read(argv):
                return self._gatherer.result(SmallRead(pod, argv, options["timeout"]))
        outcome = self._run_single(pod, argv, **options)
        if isinstance(outcome, KoError):
            raise outcome
        return outcome

    def write_object[T](self, namespace: str, words: Sequence[str], send: Callable[[], T]) -> T:
        """Return the result of ``send``, which changes an object through the API. ``words`` describe that request.

        Raises PolicyRefusal without ``--allow-write``, and the errors of ``send``.
        """
        place = PodRef(namespace, "")
        if self._mode != ALLOW_WRITE:
            reason = tr("{problem}, but ko-tui is read-only.", problem=_describe_write(place, words))
            self._refuse(place, tuple(words), PolicyRefusal(reason, tr("Start it with --allow-write.")))
        return self._write(place, tuple(words), send)

    def _write[T](self, pod: PodRef, argv: tuple[str, ...], send: Callable[[], T]) -> T:
        """Log a write, send it, and log how it ended.

        Raises UsageError if the first write cannot be logged. A later one is sent, since it may undo the first.
        """
        write = SentWrite(_describe_write(pod, argv))
        self._record(CommandRun(argv, pod, write_id=write.id))
        if self.audit_problem and not self.sent_writes:
            raise UsageError(self.audit_problem, title=tr("No changes were made"))
        self.sent_writes.append(write)
        started = now()
        try:
            result = send()
        except BaseException as error:
            write.result = result_of_error(error)
            self._record(replace(_failed(pod, argv, error, started), write_id=write.id))
            raise
        exit_code = result.exit_code if isinstance(result, ExecResult) else 0
        write.result = result_of_exit(exit_code)
        duration_ms = (now() - started) * 1000
        self._record(CommandRun(argv, pod, exit_code=exit_code, duration_ms=duration_ms, write_id=write.id))
        return result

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
        started = now()
        try:
            return exec_without_keys(self._source, pod, argv, **options)
        except KoError as error:
            return error
        except KeyboardInterrupt as interrupt:
            self._record(_failed(pod, argv, interrupt, started))
            raise

    def _finish(
        self, pod: PodRef, argv: tuple[str, ...], result: ExecResult | KoError, started: float
    ) -> CommandRun | KoError:
        """Record how a command ended, and return its run or its error."""
        if isinstance(result, KoError):
            failed = _failed(pod, argv, result, started)
            self._record(failed)
            self.responsiveness.observe(pod, argv, result, failed.duration_ms / 1000)
            return result
        run = _ended(pod, argv, result)
        self._record(run)
        self.responsiveness.observe(pod, argv, run.stderr if run.exit_code else "", run.duration_ms / 1000)
        return run

    def _check(self, pod: PodRef, argv: tuple[str, ...]) -> None:
        """Call the guard, and record a refusal."""
        try:
            self._guard(argv)
        except KoError as refusal:
            self._refuse(pod, argv, refusal)

    def _refuse(self, pod: PodRef, argv: tuple[str, ...], refusal: KoError) -> NoReturn:
        self._record(CommandRun(argv, pod, error=refusal.what), allowed=False, reason=refusal.what)
        if isinstance(refusal, PolicyRefusal):
            refusal.audited = True
        raise refusal

    def _record(self, run: CommandRun, *, allowed: bool = True, reason: str = "") -> None:
        if self._audit is not None:
            self._audit(run, allowed, reason)
