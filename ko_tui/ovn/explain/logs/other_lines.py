"""Read the lines of a pasted log that are not log messages: errors of tools, Go stacks, and rollout progress."""

from collections import Counter, deque
from collections.abc import Iterator

from ko_tui.ovn.explain.clues import MAX_LINES, Clue, line_clue, sentences, system_cause, topic_of
from ko_tui.ovn.output.sections import NOISE
from ko_tui.texts.i18n import tr
from ko_tui.util.regex import regex

MAX_TOPICS = 2
_ERROR = regex(
    r"(?i)^\W{0,3}(?:(?:failed|unable) to |can ?not |error\b(?! *:? *(?:$|\[\]))|fatal\b)"
    r"|\b(?:failed|error|err|unable to|can ?not|could not)\b.{0,300}?(?:\S: |=\")\S"
    r"|\b(?:failed|error|err): \S|level\W{1,3}(?:error|fatal)|^[EF]\d{4} |^ov[ns][\w-]+: |, requeuing"
    r"|^(?-i:not found|not support|no available|invalid|unsupported|unexpected|more than one) "
)
_FRAME = regex(r"(?:[\w.-]+/)+kube-ovn/(?:\w+/)*(\w+\.\S+?)\((?!\*)")
_LOCATION = regex(r"\S*?([\w.-]+\.(?:go|s):\d+)(?: \+0x.*)?$")
_STACK = regex(r"goroutine \d+ |created by |\[signal |[\w./*()\[\]-]+\((?:[{0.].*)?\)$")
_ROLLOUT = regex(r'(?:deployment|daemon set) "([\w.-]+)" (rollout to finish|successfully|exceeded)')
_ROUTINE = regex(
    r"\++ |\S+/\S+ (?:created|configured|unchanged|labeled)$|\[Step \d|, \"?exit status|[A-Z_]+ is set to "
    r"|ov[ns][\w-]+ is running with|setting sysctl |net\.\S+ = "
    r"|Kube-OVN:$|(?:Version|Build|Commit|Go Version|Arch): |Defaulted container "
)


def looks_like_error(line: str) -> bool:
    """Return whether a line has the form of a program's error message."""
    if line.startswith(("+", "#", ", ")) or _ROLLOUT.search(line):
        return False
    return bool(_ERROR.search(line) or ((": " in line or ";; " in line) and system_cause(line)))


class OtherLines:
    """Collects what such lines show, and counts those that were not understood."""

    def __init__(self) -> None:
        self._function = ""  # the innermost one of Kube-OVN in the first stack
        self._location = ""
        self._rollout = ""  # the workload that is being waited for
        self._unread = 0
        self._first_unread = ""
        self._clues: list[Clue] = []
        self._looked_up = 0
        self._routine: deque[tuple[str, str]] = deque(maxlen=MAX_LINES)

    def read_clue(self, line: str) -> bool:
        """Take a line if it has a meaning by itself, and return whether it has."""
        self._looked_up += 1
        clue = line_clue(line) if self._looked_up <= MAX_LINES else None
        if clue:
            self._clues.append(clue)
        return clue is not None

    def read_routine(self, module: str, text: str) -> None:
        """Take an informational message that the catalogue lacks."""
        self._routine.append((module, text))

    def facts(self) -> list[str]:
        """Return the steps and settings that the lines show."""
        logged = filter(None, (line_clue(text) for _, text in self._routine))
        return sentences([*self._clues, *logged], "facts")

    def failures(self) -> list[str]:
        """Return the failures that single lines show."""
        return sentences(self._clues, "problems")

    def topics(self) -> list[str]:
        """Return what most of the informational messages are about."""
        counts = Counter(filter(None, (topic_of(*message) for message in self._routine)))
        return [tr("Topic: {text}", text=topic) for topic, _ in counts.most_common(MAX_TOPICS)]

    def read(self, line: str) -> None:
        """Take the next line, without its indent."""
        if frame := _FRAME.match(line):
            self._function = self._function or frame[1]
        elif location := _LOCATION.match(line[-200:]):
            self._location = self._location or (self._function and location[1])
        elif rollout := _ROLLOUT.search(line):
            self._rollout = "" if rollout[2] == "successfully" else rollout[1]
        elif not any(pattern.match(line) for pattern in (_STACK, _ROUTINE, NOISE)):
            self._unread += 1
            self._first_unread = self._first_unread or line[:80]

    def problems(self) -> Iterator[str]:
        """Yield where a program crashed, and which rollout did not finish."""
        if self._function:
            yield tr(
                "The stack trace points to {place} in Kube-OVN.",
                place=f"{self._function} {self._location}".strip(),
            )
        if self._rollout:
            yield tr(
                "The rollout of {name} has not finished: its pods are not ready. Find the cause: ko-tui status",
                name=self._rollout,
            )

    def notes(self) -> Iterator[str]:
        """Yield a note if lines were not understood."""
        if self._unread:
            yield tr(
                "Lines not understood: {count}. The first: {line}",
                count=self._unread,
                line=self._first_unread,
            )
