"""Count failures in the log of kube-ovn-cni, not lines.

Each function that passes an error on logs it again, and the last one names the pod (Kube-OVN 1.16, pkg/daemon).
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator
from typing import NamedTuple

from ko_tui.backend.model.state.daemon_logs import LogLine
from ko_tui.ovn.explain.logs import LogMessage, seconds_of
from ko_tui.util.regex import regex

_FAILURE_SECONDS = 2  # within which all lines of one failure are logged
_USUAL_PINGS = 30  # one a second, while a new pod waits for its flows
_POD = regex(r"\bpod ([\w.-]+/[\w.-]+)")
_WAITING = regex(r"network not ready after (\d{1,9}) ping")
_TIME = regex(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d")


class _Failure(NamedTuple):
    """Lines with one meaning that were logged together: the first of them, and the pods that they name."""

    message: LogMessage
    pods: set[str]


def cni_messages(lines: Iterable[LogLine]) -> Iterator[LogMessage]:
    """Yield one message for each critical failure, and those of all other lines.

    A pod that has failed only once is left out: the kubelet retries, so it has started since, or was deleted.
    """
    critical = []
    for message in filter(None, map(LogLine.message, lines)):
        if not (message.key and message.weight == "bad" and _TIME.match(message.last)):
            yield message
        elif not _is_short_wait(message):
            critical.append(message)
    failures = _failures(critical)
    attempts = Counter((message.key, pod) for message, pods in failures for pod in pods)
    for message, pods in failures:
        if not pods or any(attempts[message.key, pod] > 1 for pod in pods):
            yield message


def _is_short_wait(message: LogMessage) -> bool:
    """Return whether a line only reports the progress of a gateway check that has just begun."""
    waiting = _WAITING.search(message.text)
    return waiting is not None and int(waiting[1]) < _USUAL_PINGS


def _failures(messages: Iterable[LogMessage]) -> list[_Failure]:
    failures = []
    latest: dict[str, _Failure] = {}
    for message in messages:
        failure = latest.get(message.key)
        if failure is None or seconds_of(message.last) - seconds_of(failure.message.last) > _FAILURE_SECONDS:
            failure = latest[message.key] = _Failure(message, set())
            failures.append(failure)
        failure.pods.update(_POD.findall(message.text))
    return failures
