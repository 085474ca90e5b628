"""Count failures in the log of kube-ovn-cni, not lines.

Each function that passes an error on logs it again, some with a prefix of their own (Kube-OVN 1.16, pkg/daemon).
"""

from collections.abc import Iterable, Iterator

from ko_tui.backend.model.facts.daemon_logs import LogLine
from ko_tui.ovn.explain.logs.messages import LogMessage, seconds_of
from ko_tui.util.regex import regex

_FAILURE_SECONDS = 5  # within which all lines of one failure are logged
_USUAL_CHECKS = 30  # one a second, while a new pod waits for its flows
_UNFINISHED_CHECK = regex(r"\bafter (\d{1,9}) (?:ping to gateway|checks: operation canceled)")
_TIME = regex(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d")


def cni_messages(lines: Iterable[LogLine]) -> Iterator[LogMessage]:
    """Yield one message for each critical failure, and those of all other lines."""
    recent: dict[str, float] = {}  # the time of each failure, by its first text
    for message in filter(None, map(LogLine.message, lines)):
        if not (message.key and message.weight == "bad" and _TIME.match(message.last)):
            yield message
            continue
        time = seconds_of(message.last)
        recent = {text: first for text, first in recent.items() if time - first <= _FAILURE_SECONDS}
        if not _is_short_wait(message) and not message.text.endswith(tuple(recent)):
            recent[message.text] = time
            yield message


def _is_short_wait(message: LogMessage) -> bool:
    """Return whether a gateway check had only just begun: it continues, or was cancelled, as for a deleted pod."""
    check = _UNFINISHED_CHECK.search(message.text)
    return check is not None and int(check[1]) < _USUAL_CHECKS
