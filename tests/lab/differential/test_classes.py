"""Sharing traces changes no answer: on random clusters, every pair is also traced by itself."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from functools import cache
from pathlib import Path
from typing import Any

import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from ko_tui.backend.paths.reach import reachability
from ko_tui.backend.paths.reach.blockers import blocker_name
from ko_tui.backend.paths.reach.classes import EndpointClasses, has_own_port
from ko_tui.backend.paths.reach.reachability import Reachability
from ko_tui.backend.paths.reach.result import Reach
from ko_tui.backend.paths.trace.request import parse_words
from ko_tui.ovn.packet import Protocol
from ko_tui.ovn.simulate import vip_classes
from ko_tui.ovn.simulate.equivalence import EquivalenceClasses
from ko_tui.ovn.simulate.footprint import Footprints
from ko_tui.ovn.simulate.prefixes import PrefixSet
from ko_tui.ovn.simulate.set_flows import SetFlows
from ko_tui.ovn.simulate.simulator import Simulator
from tests.lab.differential.random_pods import RandomPods

SMALL = 12  # pods
MEDIUM = 16
LARGE = 30
Answers = dict[tuple[str, str], object]
"""By destination and source; what the policies block has the source "*"."""


class Case:
    """A saved random cluster, and the answers from tracing all of its pairs."""

    def __init__(self, seed: int, count: int, directory: Path) -> None:
        cluster = RandomPods(seed, count)
        self._path = directory / f"{seed}-{count}.kosnap"
        self.packets: Counter[bool] = Counter()  # that were simulated, by whether traces were shared
        cluster.save(self._path)
        with closing(self._open()) as session:
            self._ends = [end.key for end in session.inventory().endpoints if has_own_port(end)]
            self._destinations = [*cluster.destinations, *(f"{key} tcp 80" for key in self._ends)]
            results = self._reach(session, grouped=False)
        self.expected = _answers(results)
        for key in self._ends:
            blocked = (result for result in results[f"{key} tcp 80"] if result.key == "acl")
            self.expected[key, "*"] = Counter(
                blocker_name(result.cause) for result in blocked if result.cause
            )

    def _open(self) -> Cluster:
        return open_session(SessionOptions(snapshot=str(self._path)))

    def _reach(self, session: Cluster, *, grouped: bool) -> dict[str, list[Reach]]:
        tracer = Reachability(session, services=_services(session))
        self.packets[grouped] = 0
        with self._counting(grouped=grouped):
            return {words: tracer.to(parse_words(["all", *words.split()])) for words in self._destinations}

    @contextmanager
    def _counting(self, *, grouped: bool) -> Iterator[None]:
        send = Simulator.send

        def counting_send(*args: Any) -> Any:
            self.packets[grouped] += 1
            return send(*args)

        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(reachability, "MIN_SOURCES_TO_GROUP", 0 if grouped else 1_000_000)
            patch.setattr(Simulator, "send", counting_send)
            yield

    def packets_to_twin(self, *, shares: bool) -> int:
        """Return how many packets are simulated to a Service, after those to another with the same backends."""
        with closing(self._open()) as session, self._counting(grouped=True):
            tracer = Reachability(session, services=_services(session) if shares else ())
            tracer.to(parse_words(["all", "svc/shop/s1", "tcp", "80"]))
            before = self.packets[True]
            tracer.to(parse_words(["all", "svc/shop/s2", "tcp", "80"]))
        return self.packets[True] - before

    def differences(self) -> dict[tuple[str, str], tuple[object, object]]:
        """Return the answers from shared traces that are wrong, each after the right one."""
        with closing(self._open()) as session:
            answers = _answers(self._reach(session, grouped=True))
            blockers = Reachability(session).blockers(lambda _: (Protocol.TCP, 80))
            answers |= {(end.key, "*"): blockers.of(end, with_egress=True) for end in blockers.endpoints}
        assert answers.keys() == self.expected.keys()
        return {
            pair: (right, answers[pair]) for pair, right in self.expected.items() if answers[pair] != right
        }


def _services(session: Cluster) -> list[Endpoint]:
    return [end for end in session.inventory().endpoints if end.kind == "service"]


def _answers(results: dict[str, list[Reach]]) -> Answers:
    return {
        (words, result.source.key): (
            *(result.reached, result.key, str(result.why), result.cause and result.cause.path),
            *(result.tried, result.missed, tuple(map(str, result.reasons)), result.unknown),
        )
        for words, of_destination in results.items()
        for result in of_destination
    }


@pytest.fixture(scope="module")
def case(tmp_path_factory: pytest.TempPathFactory) -> Callable[[int, int], Case]:
    directory = tmp_path_factory.mktemp("clusters")
    return cache(lambda seed, count: Case(seed, count, directory))


@pytest.mark.parametrize(
    ("seed", "count"),
    [(0, SMALL), *(pytest.param(seed, LARGE, marks=pytest.mark.slow) for seed in range(12))],
)
def test_shared_traces_give_the_answers_of_all_pairs(
    case: Callable[[int, int], Case], seed: int, count: int
) -> None:
    cluster = case(seed, count)
    assert cluster.differences() == {}
    assert cluster.packets[True] < cluster.packets[False], "no trace was shared"


def test_equivalent_services_share_traces(case: Callable[[int, int], Case]) -> None:
    cluster = case(0, SMALL)
    assert cluster.packets_to_twin(shares=True) < cluster.packets_to_twin(shares=False)


def _without_sets_in(kind: str) -> Callable[..., None]:
    read = SetFlows.__init__

    def weakened(self: SetFlows, stage: Any, masks: Any) -> None:
        read(self, stage, masks)
        if stage.datapath.kind == kind:
            self.highest = -2

    return weakened


def _on_any_node(self: Footprints, destination: int) -> tuple[int, int]:
    return self.masks.all, self.masks.all


def _only_the_request(original: Callable[..., Iterator[Any]]) -> Callable[..., Iterator[Any]]:
    return lambda self, roles, traces: original(self, roles, traces[:1])


def _only_the_pools(original: Callable[..., tuple[Any, Any]]) -> Callable[..., tuple[Any, Any]]:
    return lambda vip, flows: (None, original(vip, flows)[1])


WEAKER_RULES = {
    "sets never separate Services": (vip_classes, "_ADDRESS_COLUMNS", {"Load_Balancer": ("vips",)}),
    "flows never separate Services": (vip_classes, "_generalize", _only_the_pools(vip_classes._generalize)),
    "prefixes never matter": (PrefixSet, "containing_ip", lambda *_: ()),
    "source routes never matter": (SetFlows, "__init__", _without_sets_in("router")),
    "ACLs never matter": (SetFlows, "__init__", _without_sets_in("switch")),
    "only the request matters": (Footprints, "_consulted", _only_the_request(Footprints._consulted)),
    "no third port takes part": (Footprints, "_third_parties", lambda *_: (set(), set())),
    "a source can be its own backend": (Footprints, "_find_surroundings", _on_any_node),
    "labels never change a text": (EndpointClasses, "_selected_alike", lambda self, *_: self.all),
    "flows without sets never matter": (EquivalenceClasses, "class_of", lambda *_: 0),
}


@pytest.mark.slow
@pytest.mark.parametrize("rule", WEAKER_RULES)
def test_a_weaker_rule_gives_wrong_answers(
    case: Callable[[int, int], Case], rule: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(*WEAKER_RULES[rule])
    assert any(case(seed, MEDIUM).differences() for seed in range(12))
