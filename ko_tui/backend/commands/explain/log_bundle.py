"""Explain the logs that ``kubectl ko log`` or ``ko-tui log`` collected, with the first failure on top."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from pathlib import Path

from msgspec.structs import replace

from ko_tui.backend.access.source import Cancel, ExecCancelledError
from ko_tui.backend.commands.explain.log_files import READ_ERRORS, BundledFile, list_files
from ko_tui.backend.commands.explain.result import ExplainResult
from ko_tui.backend.commands.explain.text import SKIPPED
from ko_tui.backend.model.finding import Finding, Severity
from ko_tui.errors import UsageError
from ko_tui.ovn.explain.logs.messages import LogMessage, parse_messages, seconds_of
from ko_tui.ovn.explain.logs.summary import explain_messages
from ko_tui.ovn.explain.logs.waits import StartupWaits, Wait
from ko_tui.ovn.explain.outputs.model import ExplainedState
from ko_tui.ovn.explain.wording import first_names
from ko_tui.texts.i18n import N_, join, tr
from ko_tui.util.regex import regex

FIRST_FAILURE = "explain.first_failure"
MAX_FILES = 20_000
MAX_PROBLEMS = 20  # that are kept of one file
_YEAR = 12 * 31 * 24 * 3600  # as seconds_of counts
_LOG_NAME = regex(r"(?:log|\.txt|\.out|\.[gx]z|\.bz2|dmesg|messages|\.INFO|\.WARNING|\.ERROR)[^/]*$")
_NO_LOG = regex(r"(?:^|/)linux/(?!dmesg)[^/]*$|\.tar\.\w+$")  # the state of a node, or a nested archive
_DATED = regex(r"\d{4}-")
_TITLES = {"bad": N_("First failure: {where}"), "warn": N_("First warning: {where}")}

_Located = tuple[str, LogMessage]  # with the name of its file
_Firsts = dict[tuple[str, Wait], LogMessage]  # by weight; each pending startup wait is kept separately


def explain_log_bundle(path: Path, cancel: Cancel | None = None) -> ExplainResult:
    """Explain a folder, archive or compressed log. Raises UsageError if it is unreadable, and ExecCancelledError."""
    bundle = _Bundle(cancel or Cancel())
    count = 0
    try:
        for count, file in enumerate(list_files(path), 1):
            if count > MAX_FILES:
                bundle.notes.append(tr("Only the first {count} files were read.", count=MAX_FILES))
                break
            bundle.add(file)
    except READ_ERRORS as error:
        if not count:
            raise UsageError(
                _read_error(str(path), error), tr("Give a log file, a folder, or a tar or zip archive.")
            ) from error
        bundle.notes.append(_read_error(str(path), error))
    return bundle.result()


def _read_error(name: str, error: Exception) -> str:
    reason = getattr(error, "strerror", None) or str(error).partition("\n")[0].rstrip(":")
    return tr("Cannot read all of {name}: {reason}.", name=name, reason=reason)


class _Bundle:
    """Keeps the problems of each file, and its first failure and warning."""

    def __init__(self, cancel: Cancel) -> None:
        self.notes: list[str] = []
        self._cancel = cancel
        self._logs: dict[str, ExplainedState] = {}
        self._firsts: list[_Located] = []
        self._skipped: list[str] = []
        self._has_log = False

    def add(self, file: BundledFile) -> None:
        firsts: _Firsts = {}
        if Path(file.name).name == "FAILED.txt":
            self.notes.append(tr("Some logs were not collected. {name} lists them.", name=file.name))
            return
        notes_before = len(self.notes)
        if _LOG_NAME.search(file.name) and not _NO_LOG.search(file.name):
            state = explain_messages(self._messages(file, firsts))
            if state.problems:
                more = len(state.problems) - MAX_PROBLEMS
                rows = [tr("Problems not shown: {count}.", count=more)] if more > 0 else []
                self._logs[file.name] = replace(state, problems=state.problems[:MAX_PROBLEMS], rows=rows)
        self._firsts += [(file.name, message) for message in firsts.values() if message.weight in _TITLES]
        self._has_log |= bool(firsts)
        if not firsts and len(self.notes) == notes_before:  # an unreadable file has its own note
            self._skipped.append(file.name)

    def _messages(self, file: BundledFile, firsts: _Firsts) -> Iterator[LogMessage]:
        time = ""  # a line without a time, such as a panic, gets that of the line before it
        waits = StartupWaits()
        for message in parse_messages(self._parts(file)):
            time = message.first or time
            if message.is_fatal:
                message.weight = "bad"
            pending = set(waits.pending)
            slot = message.weight, waits.read(message.key, message.text)
            for ended in pending.difference(waits.pending):
                for weight in _TITLES:
                    firsts.pop((weight, ended), None)
            if slot not in firsts or (time and not firsts[slot].first):
                firsts[slot] = replace(message, first=time, objects={})
            yield message

    def _parts(self, file: BundledFile) -> Iterator[str]:
        try:
            for part in file.parts():
                if self._cancel.cancelled:
                    raise ExecCancelledError(tr("It was cancelled."))
                yield part
        except READ_ERRORS as error:
            self.notes.append(_read_error(file.name, error))

    def result(self) -> ExplainResult:
        firsts = _by_time(self._firsts)
        failures = [first for first in firsts if first[1].weight == "bad"]
        on_top = failures[:1] + [first for first in firsts[:1] if first[1].weight != "bad"]
        skipped = [Finding(Severity.UNKNOWN, SKIPPED, note) for note in (*self.notes, *self._limits())]
        logs = {name: self._logs[name] for name, _ in (*failures, *firsts) if name in self._logs} | self._logs
        return ExplainResult(ok=self._has_log, findings=[*map(_finding, on_top), *skipped], logs=logs)

    def _limits(self) -> Iterator[str]:
        if self._skipped:
            files = tr(
                "Files not explained, as they are not logs of a known format: {count} ({names})",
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
    return Finding(
        Severity.CRITICAL if message.weight == "bad" else Severity.WARNING,
        FIRST_FAILURE,
        tr(_TITLES[message.weight], where=f"{message.first} {name}".strip()),
        effect=message.meaning,
        next_step=message.next_step,
        facts={"file": name, "time": message.first, "message": message.key},
    )
