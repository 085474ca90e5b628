"""Explain the files of a folder or archive, such as that of ``ko-tui log``, with the first failure on top."""

from collections.abc import Callable, Iterable, Iterator, Sequence
from pathlib import Path

from msgspec.structs import replace

from ko_tui.backend.access.source import Cancel, ExecCancelledError
from ko_tui.backend.commands.explain.result import ExplainResult
from ko_tui.backend.commands.explain.text import LONG_LOG, Skipped, split_outputs
from ko_tui.backend.model.fault import Fault
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.severity import Severity
from ko_tui.errors import UsageError
from ko_tui.ovn.explain.logs.messages import LogMessage, parse_messages, seconds_of
from ko_tui.ovn.explain.logs.summary import explain_messages
from ko_tui.ovn.explain.logs.waits import StartupWaits, Wait
from ko_tui.ovn.explain.outputs.model import ExplainedState
from ko_tui.ovn.explain.wording import first_names
from ko_tui.ovn.output.ovn_trace import is_trace
from ko_tui.ovn.output.sections import LOG_LINE
from ko_tui.texts.i18n import N_, join, tr
from ko_tui.util.input_files import InputFile
from ko_tui.util.input_limits import TEXT_BYTES, InputError, check_size
from ko_tui.util.regex import regex

MAX_PROBLEMS = 20  # that are kept of one file
_YEAR = 12 * 31 * 24 * 3600  # as seconds_of counts
_SAMPLE = 100_000  # characters that show whether a text is a log
_LOG_SHARE = 0.7  # of its lines
_TEXT_NAME = regex(
    r"(?i)(?:log|trace|flow|dump|dmesg|messages|\.(?:txt|out|json|[gx]z|bz2|zst|tar|tgz|zip|info|warning|error))[^/]*$"
)
_NODE_STATE = regex(r"(?:^|/)linux/(?!dmesg)[^/]*$")
_DATED = regex(r"\d{4}-")
_REPORTED = ("bad", "warn")  # the weights whose first message is kept

_Located = tuple[str, LogMessage]  # with the name of its file
_Firsts = dict[tuple[str, Wait], LogMessage]  # by weight; each pending startup wait is kept separately
ExplainText = Callable[[str], ExplainResult]


class FirstFailure(Fault, frozen=True):
    key = "explain.first_failure"
    severity = Severity.CRITICAL
    title = N_("First failure: {where}")
    file: str
    time: str
    message: str
    impact: str
    advice: str

    @property
    def where(self) -> str:
        return f"{self.time} {self.file}".strip()


class FirstWarning(FirstFailure, frozen=True):
    severity = Severity.WARNING
    title = N_("First warning: {where}")


class SkippedFiles(Skipped, frozen=True):
    """Files could not be read, or their order is in doubt."""

    title: str


def read_parts(file: InputFile, cancel: Cancel) -> Iterator[str]:
    """Yield the text of a file, without the zeros that a rotation leaves in a log. Raises ExecCancelledError."""
    for part in file.parts():
        if cancel.cancelled:
            raise ExecCancelledError(tr("Cancelled."))
        yield part.replace("\0", "")


def _has_output(text: str) -> bool:
    """Return whether a text has an output that is explained. In a log, only a trace counts."""
    sample = text[:_SAMPLE]
    lines = sample.splitlines()
    if sum(1 for _ in filter(LOG_LINE.match, lines)) > _LOG_SHARE * len(lines):
        return len(text) < LONG_LOG and is_trace(text)
    return any(
        kind not in (None, "state") or section.kind == "events" for kind, section in split_outputs(sample)
    )


class Bundle:
    """Keeps the problems of each log with its first failure and warning, and the explanation of each other text."""

    def __init__(self, explain: ExplainText, cancel: Cancel) -> None:
        self._explain = explain
        self._cancel = cancel
        self._notes: list[str] = []
        self._logs: dict[str, ExplainedState] = {}
        self._texts: dict[str, ExplainResult] = {}
        self._text_bytes = 0
        self._firsts: list[_Located] = []
        self._skipped: list[str] = []
        self._has_log = False

    def wants(self, name: str) -> bool:
        """Return whether a file is to be read, by its name. The others are reported as skipped."""
        if Path(name).name == "FAILED.txt":
            self._notes.append(tr("Some logs were not collected. {name} lists them.", name=name))
            return False
        is_wanted = bool(_TEXT_NAME.search(name)) and not _NODE_STATE.search(name)
        if not is_wanted:
            self._skipped.append(name)
        return is_wanted

    def explain(self, files: Iterable[InputFile]) -> ExplainResult:
        """Return the result for all files. One that cannot be read is a finding."""
        try:
            for file in files:
                self._add(file)
        except InputError as error:
            self._notes.append(error.what)
        return self._result()

    def _add(self, file: InputFile) -> None:
        name = file.member or file.name
        try:
            is_explained = self._add_file(file, name)
            file.whole()
        except UsageError as error:
            self._notes.append(error.what if isinstance(error, InputError) else f"{name}: {error.what}")
        else:
            self._skipped += [] if is_explained else [name]

    def _add_file(self, file: InputFile, name: str) -> bool:
        """Explain a file, and return whether it has a known format. A trace can have log lines too."""
        has_output = _has_output(next(read_parts(file, self._cancel), ""))
        if has_output:
            self._add_text(file, name)
        firsts: _Firsts = {}
        state = explain_messages(self._messages(file, firsts))
        self._firsts += [(name, message) for message in firsts.values() if message.weight in _REPORTED]
        if has_output:
            return True
        if state.problems:
            more = len(state.problems) - MAX_PROBLEMS
            rows = [tr("Problems not shown: {count}.", count=more)] if more > 0 else []
            self._logs[name] = replace(state, problems=state.problems[:MAX_PROBLEMS], rows=rows)
        self._has_log |= bool(firsts)
        return bool(firsts) or (file.size <= _SAMPLE and self._add_text(file, name))

    def _add_text(self, file: InputFile, name: str) -> bool:
        check_size(file.origin, self._text_bytes + file.size, TEXT_BYTES)
        result = self._explain(file.text())
        if result.ok:
            self._texts[name] = result
            self._text_bytes += file.size
        return bool(result.ok)

    def _messages(self, file: InputFile, firsts: _Firsts) -> Iterator[LogMessage]:
        time = ""  # a line without a time, such as a panic, gets that of the line before it
        waits = StartupWaits()
        for message in parse_messages(read_parts(file, self._cancel)):
            time = message.first or time
            if message.is_fatal:
                message.weight = "bad"
            pending = set(waits.pending)
            slot = message.weight, waits.read(message.key, message.text)
            for ended in pending.difference(waits.pending):
                for weight in _REPORTED:
                    firsts.pop((weight, ended), None)
            if slot not in firsts or (time and not firsts[slot].first):
                firsts[slot] = replace(message, first=time, objects={})
            yield message

    def _result(self) -> ExplainResult:
        notes = dict.fromkeys((*self._notes, *self._limits()))
        skipped = [Finding.of(SkippedFiles(note)) for note in notes]
        texts = self._joined_texts()
        if self._texts and not self._has_log:
            return replace(texts, findings=[*texts.findings, *skipped])
        firsts = _by_time(self._firsts)
        failures = [first for first in firsts if first[1].weight == "bad"]
        on_top = failures[:1] + [first for first in firsts[:1] if first[1].weight != "bad"]
        logs = {name: self._logs[name] for name, _ in (*failures, *firsts) if name in self._logs} | self._logs
        findings = [*map(_finding, on_top), *texts.findings, *skipped]
        return replace(texts, ok=self._has_log, findings=findings, logs=logs)

    def _joined_texts(self) -> ExplainResult:
        """Return the explanations of the texts as one. Beside other files, each section names its own."""
        results = self._texts.values()
        if len(results) == 1 and not self._has_log:
            return next(iter(results))
        return ExplainResult(
            ok=True,
            findings=[finding for result in results for finding in result.findings],
            sections=[
                replace(section, file=name)
                for name, result in self._texts.items()
                for section in result.sections
            ],
            objects={token: item for result in results for token, item in result.objects.items()},
        )

    def _limits(self) -> Iterator[str]:
        if self._skipped:
            files = tr(
                "Files not explained, as their format is not known: {count} ({names})",
                count=len(self._skipped),
                names=first_names(self._skipped),
            )
            yield join(". ", (files, tr("To check nodes and objects, run ko-tui status or ko-tui why POD.")))
        if len({bool(_DATED.match(message.first)) for _, message in self._firsts if message.first}) > 1:
            yield tr("Kube-OVN logs in local time and OVN in UTC. The order assumes that the nodes use UTC.")


def _by_time(messages: Sequence[_Located]) -> list[_Located]:
    """Sort messages by time, those without one last. klog prints no year, so the nearest year is assumed."""
    times = [message.first for _, message in messages if message.first]
    reference = max(map(_seconds, times), default=0)

    def position(located: _Located) -> float:
        time = located[1].first
        if not time:
            return float("inf")
        offset = _seconds(time) - reference
        return offset if _DATED.match(time) else (offset + _YEAR // 2) % _YEAR - _YEAR // 2

    return sorted(messages, key=position)


def _seconds(time: str) -> int:
    return seconds_of(time) + (int(time[:4]) * _YEAR if _DATED.match(time) else 0)


def _finding(located: _Located) -> Finding:
    name, message = located
    fault = FirstFailure if message.weight == "bad" else FirstWarning
    return Finding.of(fault(name, message.first, message.key, message.meaning, message.next_step))
