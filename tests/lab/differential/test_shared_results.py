"""The results from sets of connections equal those of tracing each source singly, texts included."""

from collections.abc import Iterable, Iterator, Sequence
from contextlib import closing
from pathlib import Path
from unittest.mock import patch

import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import has_own_port
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from ko_tui.backend.model.names.lookup import find_destination, service_ports
from ko_tui.backend.paths.reach import reachability
from ko_tui.backend.paths.reach.reachability import Reachability
from ko_tui.backend.paths.reach.results import SourceSummary
from ko_tui.backend.paths.trace.request import parse_words
from ko_tui.ovn.simulate.simulator import Simulator
from tests.lab.differential.random_pods import OUTSIDE, RandomPods
from tests.support.folders import FIXTURES

SMALL = 12  # pods
LARGE = 24
RECORDED = (
    "real/causes",
    "real/installs/kube-proxy",
    "real/installs/cilium",
    "real/installs/second-cni",
    "saved/two-next-hops-1.14",
)
Answers = Iterator[tuple[tuple[str, str], object]]
"""Each answer after its destination and source."""


def _answers(cluster: Cluster, destinations: Sequence[str]) -> Answers:
    """Yield the result of each source for some destinations, for all pods and nodes, and for all Services."""
    ends = list(filter(has_own_port, cluster.inventory().endpoints))
    tracer = Reachability(cluster)
    services = (end for end in cluster.inventory().endpoints if end.kind == "service" and end.ips)
    ports = (f"{end.key} {port.protocol} {port.number}" for end in services for port in service_ports(end))
    for words in (*destinations, *(f"{end.key} tcp 80" for end in ends), *ports):
        request = parse_words(["all", *words.split()])
        destination = find_destination(cluster, request.destination, request.namespace)
        results = tracer.results(request, tracer.sources(destination), destination)
        yield from _by_source(words, results)


def _by_source(destination: str, results: Iterable[SourceSummary]) -> Answers:
    for source, result in results:
        verdict = (
            result.outcome,
            result.is_separate,
            result.key,
            str(result.why),
            result.cause and result.cause.path,
        )
        backends = result.tried, result.missed, result.is_partial
        yield (destination, source.key), (*verdict, *backends)


def check(snapshot: Path, destinations: Sequence[str]) -> None:
    """Assert that sets give the same answers from fewer simulations."""
    answers = []
    packets = []
    for least in (0, 1_000_000):
        with (
            patch.multiple(reachability, MIN_SOURCES_TO_GROUP=least, MIN_PAIRS_TO_GROUP=least),
            patch.object(Simulator, "send", autospec=True, side_effect=Simulator.send) as send,
            closing(open_session(SessionOptions(snapshot=str(snapshot)))) as cluster,
        ):
            answers.append(dict(_answers(cluster, destinations)))
        packets.append(send.call_count)
    shared, single = answers
    assert shared.keys() == single.keys()
    wrong = [
        f"{pair}\n  single {single[pair]}\n  shared {shared[pair]}"
        for pair in single
        if shared[pair] != single[pair]
    ]
    assert not wrong, "\n".join([f"{len(wrong)} of {len(single)}", *wrong[:: len(wrong) // 8 + 1]])
    assert packets[0] < packets[1], "no trace was shared"


@pytest.mark.parametrize(
    ("seed", "count"),
    [(0, SMALL), *(pytest.param(seed, LARGE, marks=pytest.mark.long) for seed in range(12))],
)
def test_random_clusters(seed: int, count: int, tmp_path: Path) -> None:
    cluster = RandomPods(seed, count)
    cluster.save(path := tmp_path / "random.kosnap")
    others = [words for words in cluster.destinations if "svc/" not in words or "backend=" in words]
    check(path, others)


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("name", RECORDED)
def test_recorded_clusters_with_faults_and_proxies(name: str) -> None:
    check(FIXTURES / f"{name}.kosnap", [f"{OUTSIDE} tcp 80"])
