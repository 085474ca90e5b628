"""Find the errors that a daemon keeps logging, known or not, and the objects that they name."""

from __future__ import annotations

from collections.abc import Hashable, Sequence
from typing import Self

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.source import PodRef
from ko_tui.backend.model.facts.clock import seconds_since
from ko_tui.backend.model.facts.daemon_logs import LogLine
from ko_tui.backend.model.facts.logged_errors import WRITE_CONFLICT, quoted
from ko_tui.backend.model.finding import Severity
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.problem import LogProblem, Problem, Subject
from ko_tui.backend.network.messages.entries import LogEntry, count_repeats, log_entries
from ko_tui.backend.network.messages.mentions import named_object
from ko_tui.ovn.explain.logs.messages import denial_in, is_passing, kube_ovn_message
from ko_tui.texts.i18n import N_, abbreviate

RECENT_SECONDS = 600.0  # an error that was last logged before that is over
QUIET_SECONDS = 90.0  # the same for a short burst; OVN limits most messages to one a minute
LASTING_SECONDS = 120  # for which an error must repeat
MIN_REPEATS = 3  # occurrences of a log message before it is reported
MAX_ERRORS = 10  # of one log
MAX_RESOURCES = 3  # that a title names


class RepeatsError(LogProblem, frozen=True):
    key = "log.error"
    severity = Severity.INFO
    title = N_("{daemon} keeps logging an error")
    evidence = "{line}"
    advice = N_("Read its log: kubectl logs -n {namespace} {pod}")
    daemon: str
    namespace: str
    pod: str
    line: str

    @property
    def group(self) -> Hashable:
        return type(self), self.daemon


class RequestDenied(LogProblem, frozen=True):
    key = "log.denied"
    title = N_("{daemon} was repeatedly denied permission to {verb} {resource}")
    evidence = N_('{user} cannot {verb} {resource} in API group "{api_group}"; last logged at {time} UTC')
    advice = N_(
        "Compare the roles and role bindings of this user with the manifests of the running Kube-OVN version."
    )
    daemon: str
    user: str
    verb: str
    resource: str
    api_group: str
    time: str

    @property
    def label(self) -> str:
        return f"{self.daemon} {self.verb} {self.resource}"

    @property
    def group(self) -> Hashable:
        return type(self), self.daemon, self.user, self.verb, self.api_group

    def merged_facts(self, group: Sequence[Self]) -> dict[str, object]:
        resources = sorted({other.resource for other in group})
        return {"resource": abbreviate(resources, MAX_RESOURCES), "time": max(other.time for other in group)}


class ObjectError(LogProblem, frozen=True):
    key = "log.object"
    title = N_("{daemon} keeps logging an error about {kind} {path}")
    many = N_("{daemon} keeps logging errors about {count} objects of kind {kind}")
    evidence = "{line}"
    advice = N_("See its fields, events and log lines: ko-tui why {kind}/{path}")

    daemon: str
    kind: str
    path: str
    line: str

    @property
    def about(self) -> str:
        return self.path

    @property
    def label(self) -> str:
        return self.path

    @property
    def group(self) -> Hashable:
        return type(self), self.daemon, self.kind


def repeated_errors(
    model: Model, subject: Subject, daemon: str, pod: PodRef, lines: Sequence[LogLine]
) -> list[Problem]:
    """Return a problem for each denied request and each object with a lasting error, and a note for one other error."""
    problems: dict[Hashable, Problem] = {}
    for entry in lasting_errors(model.cluster, lines):
        line = quoted(" | ".join(entry.distinct))
        if denial := denial_in(entry.text):
            problems[denial] = RequestDenied(subject, daemon, *denial, entry.last[11:19])
        elif item := named_object(model, entry.text, subject.node or None):
            problems.setdefault(
                (item.kind, item.key), ObjectError(subject, daemon, item.kind, item.key, line)
            )
        else:
            problems.setdefault(None, RepeatsError(subject, daemon, pod.namespace, pod.name, line))
    return list(problems.values())


def lasting_errors(cluster: Cluster, lines: Sequence[LogLine]) -> list[LogEntry]:
    """Return the errors that have repeated for minutes and still do, those with the most details first."""
    errors = log_entries(line for line in lines if not line.text.startswith("W") or denial_in(line.text))
    lasting = [
        entry
        for entry in count_repeats(
            part for entry in errors if entry.is_error for part in _split_denials(entry)
        )
        if entry.count >= MIN_REPEATS
        and entry.span >= LASTING_SECONDS
        and continues(cluster, entry.last, entry.span)
        and not _is_harmless(entry)
    ]
    return sorted(lasting, key=lambda entry: -len(entry.text))[:MAX_ERRORS]


def _split_denials(entry: LogEntry) -> list[LogEntry]:
    """Return each denied request by itself: it repeats, whichever object it is for."""
    denials = [
        text[text.rfind("forbidden: ") :].partition(" in the namespace")[0]
        for text in entry.texts
        if denial_in(text)
    ]
    return [replace(entry, texts=(text,)) for text in dict.fromkeys(denials)] or [entry]


def _is_harmless(entry: LogEntry) -> bool:
    known = kube_ovn_message(entry.texts[-1])
    is_routine = known is not None and known.weight == "info" and not is_passing(known.key)
    return is_routine or WRITE_CONFLICT in entry.text


def continues(cluster: Cluster, last: str, span: float) -> bool:
    """Return whether the silence since the time ``last`` is short for a message that repeated for ``span`` seconds."""
    try:
        return seconds_since(cluster, f"{last[:19]}Z") < min(RECENT_SECONDS, max(QUIET_SECONDS, 2 * span))
    except ValueError:  # the line has no time
        return False
