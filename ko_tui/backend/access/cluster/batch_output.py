"""Split the output of the script in ``guard/batch.py`` into the results of its commands."""

from collections import defaultdict
from collections.abc import Sequence

from ko_tui.backend.access.cluster.gathering import SmallRead
from ko_tui.backend.access.source import (
    ApiUnavailableError,
    ExecError,
    ExecResult,
    ExecTimeoutError,
    ProgramStartError,
    ProxyRefusalError,
    RequestCancelledError,
    UnauthorizedError,
    command_timeout,
    wrapper_error,
)
from ko_tui.errors import KoError
from ko_tui.util.clock import now
from ko_tui.util.regex import regex

_LINE = regex(r"(?s)(\d{1,3}) (out|err|end) ([:+])(.*)")
_STREAM = regex(r"(?s)(.*)\nexit (\d{1,3})\n")
_BYTES = "latin-1"  # one character for each byte, since a line can be cut within a UTF-8 sequence


class BatchOutput:
    """The output of one batch, as it arrives."""

    def __init__(self, reads: Sequence[SmallRead]) -> None:
        self._reads = reads
        self._partial_line = ""
        self._streams: dict[tuple[int, str], list[str]] = defaultdict(list)
        self._ended_at: dict[int, float] = {}

    def feed(self, chunk: bytes) -> None:
        """Take the next part of the script's standard output."""
        *lines, self._partial_line = (self._partial_line + chunk.decode(_BYTES)).split("\n")
        for line in filter(None, map(_LINE.fullmatch, lines)):
            number, stream, mark, text = line.groups()
            if stream == "end":
                self._ended_at[int(number)] = now()
            else:
                self._streams[int(number), stream].append(text if mark == "+" else f"{text}\n")

    def results(self, ending: ExecResult | KoError) -> dict[SmallRead, ExecResult | KoError]:
        """Return what each command would have got in an exec of its own, as soon as the exec has ended.

        A command is missing if the script was refused or did not work. A timeout fails only those that had not ended.
        """
        if isinstance(ending, ExecResult):
            return self._completed(ending.duration_ms / 1000)
        if isinstance(ending, ExecTimeoutError) and ending.begun:
            seconds = ending.seconds or max(read.timeout for read in self._reads)
            completed = self._completed(seconds)
            return {
                read: completed.get(read) or command_timeout(read.pod, read.argv, seconds)
                for read in self._reads
            }
        return dict.fromkeys(self._reads, ending) if _fails_any_command(ending) else {}

    def _completed(self, seconds: float) -> dict[SmallRead, ExecResult | KoError]:
        """Return the results of the commands that have ended, in an exec that began ``seconds`` ago."""
        started = now() - seconds
        results = {}
        for number, read in enumerate(self._reads):
            out, err = (_STREAM.fullmatch("".join(self._streams[number, name])) for name in ("out", "err"))
            if out and err and number in self._ended_at:
                duration_ms = max(0.0, self._ended_at[number] - started) * 1000
                result = ExecResult(out[1].encode(_BYTES), err[1].encode(_BYTES), int(out[2]), duration_ms)
                results[read] = _start_error(result) or result
        return results


def _fails_any_command(error: KoError) -> bool:
    """Return whether an error is unrelated to the script, unlike a refusal by a policy or a proxy."""
    if isinstance(error, (ProgramStartError, ProxyRefusalError)):
        return False
    return isinstance(error, (ApiUnavailableError, ExecError, UnauthorizedError, RequestCancelledError))


def _start_error(result: ExecResult) -> KoError | None:
    """Return the error if the exit status is that of the shell or of nsenter(1), and not the program's."""
    if not (result.exit_code and result.stderr.startswith((b"batch: ", b"nsenter: "))):
        return None
    message = result.stderr.decode("utf-8", "replace").strip()
    return wrapper_error(result.exit_code, message.rpartition(" exec: ")[2])
