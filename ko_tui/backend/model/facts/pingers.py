"""The current results of kube-ovn-pinger on each node, from the end of its log. No command runs for them."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.missed_reads import noting_missed
from ko_tui.backend.access.cluster.pods import PINGER, ComponentNotFoundError, tool_container
from ko_tui.backend.access.cluster.question import THIS_QUESTION
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.source import ForbiddenError, NotFoundError, NotInSnapshotError
from ko_tui.backend.model.fact import fact
from ko_tui.backend.model.facts.clock import seconds_since
from ko_tui.backend.model.facts.nodes import MAX_AGE, TIMEOUT
from ko_tui.backend.model.facts.pinger_output import Probe, ProbeKind, parse_probes
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.unread import SkippedError, UnreadError
from ko_tui.errors import KoError

TAIL = 400  # lines of a log in one read
CURRENT_SECONDS = 180.0  # for which a test counts; a round waits 30 s for each node that is down
MIN_FAILURES = 2  # a busy pinger can miss all replies to one test, since it waits only a second
IN_CLUSTER: tuple[ProbeKind, ...] = ("pod", "node", "dns", "api")  # many clusters have no way to the others


class PingTarget(NamedTuple):
    """What a pinger tests. ``node`` is where that is, and ``pod`` the key of another pinger; each may be ""."""

    kind: ProbeKind
    node: str = ""
    address: str = ""
    pod: str = ""


class PingTest(NamedTuple):
    """The last test of a target: its ``age`` in seconds, and the number of ``failures`` in a row."""

    age: float
    target: PingTarget
    failures: int


class PingerResults(NamedTuple):
    """The targets whose last test by the ``pod`` has ``passed`` or ``failed``. A single failure is only ``suspect``."""

    pod: str = ""
    passed: frozenset[PingTarget] = frozenset()
    failed: frozenset[PingTarget] = frozenset()
    suspect: frozenset[PingTarget] = frozenset()


class _Pingers(NamedTuple):
    by_name: Mapping[str, Pod]
    by_node: Mapping[str, Pod]


def pinger_results(model: Model, node: str) -> PingerResults:
    """Return :func:`read_pinger` for a node within the budget. Raises UnreadError."""
    if not (model.uses_pingers and model.may_query(node)):
        raise SkippedError
    return _results(model, node)


@fact(PINGER)
def _results(model: Model, node: str) -> PingerResults:
    return read_pinger(model.cluster, node, model.node_max_age(node, MAX_AGE))


@fact(PINGER)
def last_tests(model: Model, node: str) -> Sequence[PingTest]:
    """Return the tests behind :func:`pinger_results`. They change with each round. Raises UnreadError."""
    return (
        _read_tests(model.cluster, node, model.node_max_age(node, MAX_AGE))[1]
        if pinger_results(model, node).pod
        else ()
    )


def read_pinger(cluster: Cluster, node: str, max_age: float = THIS_QUESTION) -> PingerResults:
    """Return the results on a node; none if it has no pinger. Raises KoError."""
    pod, tests = _read_tests(cluster, node, max_age)
    failed = frozenset(test.target for test in tests if test.failures)
    passed = frozenset(test.target for test in tests) - failed
    if sum(test.failures for test in tests) < MIN_FAILURES:
        return PingerResults(pod, passed, suspect=failed)
    return PingerResults(pod, passed, failed)


def _read_tests(cluster: Cluster, node: str, max_age: float) -> tuple[str, list[PingTest]]:
    """Return the key of the pinger on a node, and its recent tests."""
    pingers = cluster.cache.get(_Pingers, lambda: _ready_pingers(cluster), max_age=THIS_QUESTION).value
    pod = pingers.by_node.get(node)
    if pod is None:
        return "", []
    tests = cluster.cache.get((PINGER, node), lambda: _last_tests(cluster, pod), max_age=max_age).value
    if isinstance(tests, UnreadError):
        raise tests.detached()
    return pod.key, list(_current(cluster, tests, pod, pingers.by_name))


def _ready_pingers(cluster: Cluster) -> _Pingers:
    pods = []
    with noting_missed(ComponentNotFoundError, ForbiddenError, NotInSnapshotError):
        pods = [pod for pod in map(Pod, cluster.app_pods(PINGER)) if pod.is_ready and not pod.is_terminating]
    return _Pingers({pod.name: pod for pod in pods}, {pod.node: pod for pod in pods})


def _last_tests(cluster: Cluster, pod: Pod) -> Sequence[tuple[Probe, int]] | UnreadError:
    """Return the last test of each target, with its failures in a row. An error is returned, so that it is cached."""
    try:
        log = cluster.source.logs(tool_container(pod.raw), tail=TAIL, timestamps=True, timeout=TIMEOUT)
    except NotFoundError:
        return ()
    except KoError as error:
        return UnreadError.of(error, PINGER, pod.node)
    tests: dict[tuple[str, str, str], tuple[Probe, int]] = {}
    for probe in parse_probes(log.decode("utf-8", "replace")):
        if probe.kind == "unsent":  # as when it cannot list its peers: earlier replies no longer count
            tests = {key: test for key, test in tests.items() if test[0].has_failed or not test[0].address}
        elif probe.time and probe.kind in IN_CLUSTER:
            key = probe.kind, probe.name, probe.address
            _, failures = tests.get(key, (probe, 0))
            tests[key] = probe, failures + 1 if probe.has_failed else 0
    return list(tests.values())


def _current(
    cluster: Cluster, tests: Iterable[tuple[Probe, int]], own: Pod, pingers: Mapping[str, Pod]
) -> Iterator[PingTest]:
    """Yield each recent test, except those of itself and of pingers that are gone."""
    for probe, failures in tests:
        if (age := seconds_since(cluster, probe.time)) > CURRENT_SECONDS:
            continue
        if probe.kind != "pod":
            yield PingTest(
                age,
                PingTarget(probe.kind, probe.name if probe.kind == "node" else "", probe.address),
                failures,
            )
        elif (peer := pingers.get(probe.name)) and peer is not own and probe.address in (peer.ip, *peer.ips):
            yield PingTest(age, PingTarget("pod", peer.node, probe.address, peer.key), failures)
