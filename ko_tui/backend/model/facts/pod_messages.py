"""Read what kube-ovn-controller and kube-ovn-cni last reported about a pod, in their logs and in events."""

import re
from collections.abc import Sequence
from functools import cached_property, partial
from itertools import islice
from operator import itemgetter

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.missed_reads import note_missed
from ko_tui.backend.access.cluster.pods import CNI, CONTROLLER, tool_container
from ko_tui.backend.access.cluster.question import THIS_QUESTION
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.source import PodRef
from ko_tui.backend.model.facts.daemon_logs import LogLine, read_log
from ko_tui.backend.model.facts.pod_events import last_network_event
from ko_tui.backend.model.unread import read_or
from ko_tui.errors import KoError
from ko_tui.util.regex import regex

LOG_LINES = 2000  # of each log that is searched for the pod
MAX_CONTEXT = 4  # lines of one attempt
_ERROR_LINE = regex(r"[EF]\d{4} ")  # klog: severity, then month and day
_ERROR_MESSAGE = regex(r"[EF]\d{4} [^\]]*\] (.*)")
# The line with which a work queue ends a failed attempt (Kube-OVN pkg/controller/controller.go).
_FAILED_ATTEMPT = regex(
    r"""error syncing (?:add(?:/update)? (\w+) )?\\?["']([^"'\\]+)\\?["']: (.*?)(?:, requeuing.*)?$"""
)
_ADDRESS_REQUESTS = ("/ip_address", "/mac_address", "/ip_pool")
_WORDS = regex(r"[\w.:-]*\w")
_SECONDS_LENGTH = len("2026-01-01T00:00:00")


class ComponentMessages:
    """What one component reported about a pod. Its log is read once, on first use."""

    def __init__(self, cluster: Cluster, component: str, pod: Pod) -> None:
        self._cluster = cluster
        self._component = component
        self._pod = pod

    @cached_property
    def replicas(self) -> Sequence[Pod]:
        """The pods of the component that are responsible for the pod. Raises KoError."""
        replicas = [Pod(item) for item in self._cluster.app_pods(self._component)]
        return [replica for replica in replicas if self._component != CNI or replica.node == self._pod.node]

    @property
    def last_line(self) -> str:
        """The last error about the pod in the logs, else the last line about it, else ""."""
        errors = [line for line in self._lines if _ERROR_LINE.match(line)]
        return (errors or self._lines or [""])[-1]

    @property
    def last_error(self) -> str:
        """The message of the last error about the pod in the logs, or ""."""
        message = _ERROR_MESSAGE.match(self.last_line)
        return message[1] if message else ""

    @property
    def failure(self) -> str:
        """The error that ended the controller's last attempt, from its log or else from an event; "" if none."""
        return failed_attempt(self._lines, "pod", self._pod.key) or self.event

    @property
    def errors(self) -> tuple[str, ...]:
        """The :attr:`failure`, and the last errors about the addresses that the pod requests, which lack its name."""
        pod = self._pod
        requests = (value for key, value in pod.annotations.items() if key.endswith(_ADDRESS_REQUESTS))
        addresses = {word for value in requests for word in _WORDS.findall(value.lower())}
        created = pod.metadata.creation_timestamp[:_SECONDS_LENGTH]
        errors = (
            _ERROR_MESSAGE.match(text) for time, text in reversed(self._log) if (time or created) >= created
        )
        own = (error[1] for error in errors if error and addresses.intersection(_WORDS.findall(error[1])))
        return self.failure, *dict.fromkeys(islice(own, MAX_CONTEXT))

    @cached_property
    def event(self) -> str:
        """The last warning event about the network of the pod, or ""."""
        return last_network_event(self._cluster, self._pod.key, since=self._pod.metadata.creation_timestamp)

    @cached_property
    def _log(self) -> list[tuple[str, str]]:
        """The time and text of each line of all replicas, oldest first."""
        try:
            containers = [tool_container(replica.raw, self._component) for replica in self.replicas]
        except KoError as error:
            note_missed(error)
            return []
        read = partial(self._read_log, containers)  # once for all pods of a question
        return self._cluster.cache.get(("timed log", *containers), read, max_age=THIS_QUESTION).value

    def _read_log(self, containers: Sequence[PodRef]) -> list[tuple[str, str]]:
        lines = (line for container in containers for line in log_tail(self._cluster, container))
        return sorted(((line.time, line.text) for line in lines), key=itemgetter(0))

    @cached_property
    def _lines(self) -> list[str]:
        """The lines about the pod, oldest first. Those about an earlier pod with its name are left out."""
        pod = self._pod
        names = "|".join(map(re.escape, (pod.key, f"{pod.name}.{pod.namespace}")))
        mentions_pod = re.compile(rf"(?<![\w-])({names})(?![\w-])")
        created = pod.metadata.creation_timestamp[:_SECONDS_LENGTH]
        lines = (text for time, text in self._log if (time or created) >= created and pod.name in text)
        return list(filter(mentions_pod.search, lines))


def failed_attempt(lines: Sequence[str], kind: str, key: str) -> str:
    """Return the error of the last attempt to set up a "pod" or "subnet" in the controller's log lines, or ""."""
    attempts = filter(None, map(_FAILED_ATTEMPT.search, reversed(lines)))
    errors = (attempt[3] for attempt in attempts if attempt[1] in (kind, None) and attempt[2] == key)
    return next(errors, "").replace('\\"', '"')


def is_failed_attempt(line: str) -> bool:
    """Return whether a log line of the controller ends an attempt that it will repeat, except for a write conflict."""
    return _FAILED_ATTEMPT.search(line) is not None and "the object has been modified" not in line


def controller_errors(cluster: Cluster) -> Sequence[str]:
    """Return the messages of the controller's recent errors, oldest first; none if its logs cannot be read."""

    def read() -> list[str]:
        containers = [tool_container(pod, CONTROLLER) for pod in read_or((), cluster.app_pods, CONTROLLER)]
        lines = (line.text for container in containers for line in log_tail(cluster, container))
        return [match[1] for line in sorted(lines) if (match := _ERROR_MESSAGE.match(line))]

    return cluster.cache.get("controller errors", read, max_age=60.0).value


def log_tail(cluster: Cluster, pod: PodRef) -> Sequence[LogLine]:
    """Return the last lines of a container's log; none if it cannot be read."""
    return read_or((), read_log, cluster, pod, tail=LOG_LINES)
