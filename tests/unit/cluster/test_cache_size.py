"""A long session does not keep what it read about objects that are gone."""

import weakref
from contextlib import closing
from math import inf

import pytest

from ko_tui.backend.access.cluster import cache
from ko_tui.backend.access.cluster.runner import CommandRun
from ko_tui.backend.access.source import PodRef
from ko_tui.backend.model.budget import Budget
from ko_tui.backend.model.facts.nodes import node_fact, release_old_facts
from ko_tui.backend.model.facts.stack import Stack
from ko_tui.backend.model.model import Model
from ko_tui.backend.paths.reach.roster import Roster
from ko_tui.backend.paths.reach.tracer import DestinationTracer
from ko_tui.backend.paths.trace.next_hop import ProbeNotAllowedError
from ko_tui.backend.paths.trace.request import TraceRequest
from ko_tui.ovn.linux.netfilter import Table
from ko_tui.util.garbage import gc_paused
from tests.support.moved_clock import MovedClock
from tests.support.saved import open_model


def test_only_values_that_expired_long_ago_are_dropped(monkeypatch: pytest.MonkeyPatch) -> None:
    values = cache.TtlCache()
    values.get("pod", int, max_age=10)
    values.get("schedule", int, max_age=inf)
    values.drop_unused()
    assert values.peek("pod")
    later = cache.now() + cache.UNUSED_SECONDS + 11
    monkeypatch.setattr(cache, "now", lambda: later)
    values.drop_unused()
    assert values.peek("pod") is None
    assert values.peek("schedule")


def test_the_output_of_a_deleted_pod_is_dropped_after_the_next_query_of_its_node(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    read = node_fact(lambda _cluster, _node, netns: {netns})
    with closing(open_model()) as cluster:
        model = Model(cluster, budget=Budget(kept=frozenset({"queried", "waiting"})))
        outputs = {node: weakref.ref(read(model, node, "cni-1")) for node in ("queried", "waiting")}
        model.set_budget(Budget(nodes=frozenset({"queried"}), kept=frozenset({"waiting"})))
        release_old_facts(model)
        MovedClock(monkeypatch).advance(cache.UNUSED_SECONDS + 1)
        cluster.cache.drop_unused()
        assert [node for node, output in outputs.items() if output()] == ["waiting"]


@pytest.mark.parametrize(
    ("is_selective", "output"),
    [(False, "*nat\n:OUTPUT ACCEPT [{}:0]\nCOMMIT\n"), (True, "-P OUTPUT ACCEPT -c {} 0\n\n\n")],
)
def test_only_the_last_iptables_rules_of_a_node_are_held(
    monkeypatch: pytest.MonkeyPatch, is_selective: bool, output: str
) -> None:
    monkeypatch.setattr(Stack, "is_selective", is_selective)

    def read_table(node: str, packets: int) -> weakref.ref[Table]:
        text = output.format(packets)
        monkeypatch.setattr(Stack, "run", lambda _, *argv: CommandRun(argv, PodRef("", ""), text))
        return weakref.ref(Stack(Model(None), node, "", 4).tables("nat")[0])

    old, other, new = read_table("a", 1), read_table("b", 2), read_table("a", 3)
    assert old() is None
    assert other() is not None
    assert new() is read_table("a", 3)() is not None


def test_a_tracer_that_lacks_a_gateway_mac_is_freed_without_the_garbage_collector(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    def refuse(*_arguments: object) -> None:
        raise ProbeNotAllowedError("as in background work on a live cluster")

    monkeypatch.setattr("ko_tui.backend.paths.reach.tracer.plan_between", refuse)
    request = TraceRequest("default/underlay", "default/client")
    with closing(open_model()) as cluster, gc_paused():
        roster = Roster(cluster.inventory().endpoints)
        tracer = DestinationTracer(cluster, request, roster.endpoints[request.destination], roster)
        assert tracer.trace(roster.endpoints[request.source])[0].summary.key == "no_mac"
        reference = weakref.ref(tracer)
        del tracer
        assert reference() is None
