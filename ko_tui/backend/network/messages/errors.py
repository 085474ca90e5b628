"""Turn the errors in a log into problems. One with a known effect is named after that; any other is a note."""

from collections.abc import Hashable, Iterable, Sequence
from typing import Self

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.kinds.base import TypedObject
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.source import PodRef
from ko_tui.backend.model.ages import is_being_applied, is_within, last_edit
from ko_tui.backend.model.facts.clock import seconds_since, unix_time
from ko_tui.backend.model.facts.daemon_logs import LogLine
from ko_tui.backend.model.facts.logged_errors import WRITE_CONFLICT, quoted
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.problem import Capability, LogProblem, ObjectKey, Problem, Subject
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.network.difference import Difference, last_change
from ko_tui.backend.network.messages.entries import LogEntry, count_repeats, log_entries
from ko_tui.backend.network.messages.mentions import is_failed_sync, named_object
from ko_tui.backend.network.nodes.daemons import NEED_FLOWS, NEEDS_FLOWS
from ko_tui.ovn.explain.logs.keys import MessageKey
from ko_tui.ovn.explain.logs.messages import LogMessage, denial_in, is_passing, kube_ovn_message
from ko_tui.texts.i18n import N_, abbreviate

RECENT_SECONDS = 600.0  # an error that was last logged before that is over
QUIET_SECONDS = 90.0  # the same for a short burst; OVN limits most messages to one a minute
LASTING_SECONDS = 120  # for which an error must repeat
SYNC_SECONDS = 10  # the same for a work queue, whose first attempts often fail on a late object
MIN_REPEATS = 3  # occurrences of a log message before it is reported
MAX_ERRORS = 10  # of one log
MAX_RESOURCES = 3  # that a title names


class KnownError(LogProblem, frozen=True):
    """The ``message`` of the catalogue, in the log of a daemon or of a node. It may name the object ``named``."""

    key = "log.known"
    title = N_("{where}: {means}")
    evidence = "{seen}"
    advice = "{step}"
    source: str
    message: str
    seen: str
    means: str
    step: str
    named: ObjectKey | None = None

    @property
    def log_message(self) -> str:
        return self.message

    @property
    def stops(self) -> Capability:
        return Capability.FLOWS if self.message == MessageKey.VERSIONS else Capability.NONE

    @property
    def requires(self) -> Capability:
        return super().requires | (NEEDS_FLOWS if self.message in NEED_FLOWS else Capability.NONE)

    @property
    def severity(self) -> Severity:
        return Severity.CRITICAL if self.stops else Severity.WARNING

    @property
    def group(self) -> Hashable:
        return type(self), self.message, self.named

    def objects(self, model: Model) -> Iterable[ObjectKey]:
        return [self.named or self.subject.object]

    def merged_facts(self, group: Sequence[Self]) -> dict[str, object]:
        where = abbreviate([problem.source for problem in group], MAX_RESOURCES)
        return {"where": " ".join(self.named) if self.named else where}

    def follows_from(self, cause: Problem) -> bool:
        """It is only evidence if another problem quotes it, or states more exactly what its object lacks."""
        is_of_object = self.named and cause.owner and cause.owner.key == self.named
        is_stated = is_of_object or cause.log_message == self.message
        is_exact = not (isinstance(cause, LogProblem | Difference) or cause.severity is Severity.INFO)
        return super().follows_from(cause) or bool(is_stated and is_exact and not self.stops)

    def explains(self, other: Problem) -> bool:
        return isinstance(other, Difference) and other.is_central and other.owner.key == self.named


class RequestDenied(LogProblem, frozen=True):
    key = "log.denied"
    title = N_("{daemon} lacks the permission to {verb} {resource}")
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
    """An error whose effect is not known. One that names no object is shown with the node or pod that logs it."""

    key = "log.object"
    severity = Severity.INFO
    title = N_("{kind} {path}: an error in the log of {daemon}")
    many = N_("{count} objects of kind {kind}: errors in the log of {daemon}")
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

    def objects(self, model: Model) -> Iterable[ObjectKey]:
        return [(self.kind, self.path)]

    def follows_from(self, cause: Problem) -> bool:
        named = cause.named if isinstance(cause, KnownError) else cause.owner and cause.owner.key
        return named == (self.kind, self.path) and cause.severity is not Severity.INFO


class FailedSync(ObjectError, frozen=True):
    """A work queue fails again at each retry."""

    severity = Severity.WARNING
    title = N_("{daemon} keeps failing to apply {kind} {path}")
    many = N_("{daemon} keeps failing to apply {count} objects of kind {kind}")

    def follows_from(self, cause: Problem) -> bool:
        return not isinstance(cause, Difference) and super().follows_from(cause)

    def explains(self, other: Problem) -> bool:
        return (
            isinstance(other, Difference) and other.is_central and other.owner.key == (self.kind, self.path)
        )


def logged_problems(
    model: Model, subject: Subject, daemon: str, pod: PodRef, lines: Sequence[LogLine]
) -> list[Problem]:
    """Return a problem for each denied request and each known error, and notes for other errors that last.

    A known error about an existing object counts until that recovers; at once unless it is ready. For the known
    errors of a node, see ``nodes/logs.py``.
    """
    problems: dict[Hashable, Problem] = {}
    for entry in _current_errors(model.cluster, lines):
        line = quoted(" | ".join(entry.distinct))
        item = named_object(model, entry.text, subject.node or None)
        named = (item.kind, item.key) if item else None
        message = None if subject.node else _known_message(entry)
        is_failing = _keeps_failing(model, entry, item)
        is_current = is_failing or _counts_at_once(message, item) or _is_lasting(entry)
        if is_current and (denial := denial_in(entry.text)):
            problems[denial] = RequestDenied(subject, daemon, *denial, entry.last[11:19])
        elif not is_current or (item and has_recovered(model, item, entry.last)):
            continue
        elif message:
            known = KnownError(subject, daemon, message.key, line, message.cause, message.next_step, named)
            problems[named or message.key] = known
        elif named and is_failing:
            problems[named] = FailedSync(subject, daemon, *named, line)
        else:
            named = named or (subject.object if subject.node else (Pod.kind, f"{pod.namespace}/{pod.name}"))
            problems.setdefault(named, ObjectError(subject, daemon, *named, line))
    return list(problems.values())


def _current_errors(cluster: Cluster, lines: Sequence[LogLine]) -> list[LogEntry]:
    """Return the errors with a known effect, and those that have repeated for minutes, these first."""
    errors = log_entries(line for line in lines if not line.text.startswith("W") or denial_in(line.text))
    parts = (part for entry in errors if entry.is_error for part in _split_denials(entry))
    current = [
        entry
        for entry in count_repeats(parts)
        if continues(cluster, entry.last, entry.span) and not _is_harmless(entry)
        if _is_lasting(entry) or _known_message(entry) or _is_retried(cluster, entry)
    ]
    return sorted(current, key=lambda entry: (not _is_lasting(entry), -len(entry.text)))[:MAX_ERRORS]


def _known_message(entry: LogEntry) -> LogMessage | None:
    """Return the first line of a failure whose effect the catalogue has."""
    messages = filter(None, map(kube_ovn_message, entry.texts))
    return next((message for message in messages if message.weight == "bad" and not message.is_general), None)


def _is_lasting(entry: LogEntry) -> bool:
    return entry.count >= MIN_REPEATS and entry.span >= LASTING_SECONDS


def _is_retried(cluster: Cluster, entry: LogEntry) -> bool:
    """Return whether a work queue still repeats an error. Its delay doubles, so a longer silence means success."""
    is_repeated = entry.count >= MIN_REPEATS and entry.span >= SYNC_SECONDS and is_failed_sync(entry.text)
    return is_repeated and seconds_since(cluster, f"{entry.last[:19]}Z") < 2 * entry.span


def _keeps_failing(model: Model, entry: LogEntry, item: TypedObject | None) -> bool:
    """A new object needs time. Pods that wait and objects that are being deleted have checks of their own."""
    if item is None or isinstance(item, Pod) or item.is_terminating:
        return False
    return _is_retried(model.cluster, entry) and not is_being_applied(model, last_change(item))


def _counts_at_once(message: LogMessage | None, item: TypedObject | None) -> bool:
    """Return whether an error has a known effect on an object, which does not report that it is ready."""
    if message is None or item is None or is_passing(message.key):
        return False
    ready = item.condition("Ready")
    return not (ready and ready.is_true)


def has_recovered(model: Model, item: TypedObject, last: str) -> bool:
    """Return whether an object works, or was corrected, after an error at the time ``last``. A new one may yet."""
    if isinstance(item, Pod) and (item.is_ready or is_within(model, item.metadata.creation_timestamp)):
        return True
    conditions = filter(None, map(item.condition, ("Ready", "PodReadyToStartContainers")))
    since = (unix_time(condition.since) for condition in conditions if condition.is_true)
    return max(last_edit(item)[0], *since, 0) > unix_time(f"{last[:19]}Z")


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
