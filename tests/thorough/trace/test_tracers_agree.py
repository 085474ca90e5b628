"""The quick tracer and the detailed one give a packet hops with the same effect and basis."""

from contextlib import closing
from functools import partial
from itertools import product
from pathlib import Path
from random import Random

import pytest
from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.cluster.question import question
from ko_tui.backend.access.session import open_session
from ko_tui.backend.access.snapshot.source import demo_path
from ko_tui.backend.paths.connection.logical_walk import walk_request
from ko_tui.backend.paths.connection.reply import walk_reply
from ko_tui.backend.paths.trace.model import TraceLeg, TracePlan
from ko_tui.backend.paths.trace.plan import make_plan
from ko_tui.backend.paths.trace.quick import QuickTracer
from ko_tui.backend.paths.trace.request import parse_line
from ko_tui.backend.paths.trace.run import trace_leg
from ko_tui.errors import KoError
from ko_tui.ovn.effects import Part
from tests.support.changed_rows import ChangedCluster
from tests.support.cluster_results import read_results
from tests.support.folders import FIXTURES
from tests.support.problem_examples import Example, all_examples

PAIRS = 40  # of each cluster, and half as many for each of the TARGETS
TARGETS = ("8.8.8.8 tcp 443", "svc/kube-system/kube-dns udp 53")


def decisions(plan: TracePlan, trace: TraceLeg) -> list[str]:
    """Return the hops of a request and its reply, without the tables that pass."""
    path = walk_reply(walk_request(plan, trace), trace)
    hops = (hop for hop in path.hops if hop.part is not Part.TABLE or not hop.passes)
    return [f"{hop.part} {hop.effect} {hop.basis}" for hop in hops]


def compare(cluster: Cluster, line: str) -> str | None:
    """Return how the tracers differ; "" if they agree, and None if no packet is sent."""
    with question():
        try:
            plan = make_plan(cluster, parse_line(line))
            endpoints = QuickTracer(cluster).trace(plan).service_endpoints
        except KoError:
            return None
        if endpoints and not plan.proxied:
            plan = replace(plan, lb_dst=min(endpoints), through_balancer=True)
        detailed = decisions(plan, partial(trace_leg, cluster))
        quick = [decisions(plan, QuickTracer(cluster, names_rules=named).trace) for named in (True, False)]
    return "" if quick == [detailed, detailed] else f"{line}: quick {quick}, detailed {detailed}"


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("path", sorted(FIXTURES.rglob("*.kosnap")), ids=lambda path: path.stem)
def test_in_recorded_clusters(path: Path) -> None:
    with closing(open_session(SessionOptions(snapshot=str(path)))) as cluster:
        ends = sorted(end.key for end in cluster.inventory().endpoints if end.lsp)
        choose = partial(Random(0).choices, ends)
        lines = {f"{source} {target} tcp 80" for source, target in (choose(k=2) for _ in range(PAIRS))}
        lines.update(map(" ".join, product(choose(k=PAIRS // 2), TARGETS)))
        if path.parent.name == "clusters":
            lines.update(result.line for result in read_results(path))
        results = [compare(cluster, line) for line in sorted(lines)]
    assert set(results) - {None} == {""}


@pytest.mark.sample(cases=30)
@pytest.mark.parametrize("example", [example for example in all_examples() if example.connection], ids=str)
def test_with_each_problem(example: Example) -> None:
    cluster = ChangedCluster(str(demo_path()))
    with closing(cluster.session):
        example.change(cluster)
        assert not compare(cluster.session, example.connection)


@pytest.mark.parametrize(
    ("snapshot", "line", "hop"),
    [
        ("real/real-v1.16.2", "pay-ments/api shop/web-1 tcp 81", "table blocks read"),
        ("features/features", "tenant/tcli svc/kube-system/kube-dns udp 53", "service stops read"),
    ],
    ids=["policy with a named port", "load balancer on the external switch"],
)
def test_the_deciding_hop(snapshot: str, line: str, hop: str) -> None:
    with closing(open_session(SessionOptions(snapshot=f"{FIXTURES / snapshot}.kosnap"))) as cluster:
        assert compare(cluster, line) == ""
        assert decisions(make_plan(cluster, parse_line(line)), partial(trace_leg, cluster)) == [hop]


def test_a_packet_that_leaves_without_the_route_of_its_vpc_is_in_doubt() -> None:
    cluster, line = ChangedCluster(), "default/client 8.8.8.8 tcp 443"
    policy = {"priority": 32000, "match": "ip4.dst == 8.8.8.8", "action": "drop"}
    with closing(cluster.session) as session:
        cluster.patch_object("Vpc", "ovn-cluster", spec={"policyRoutes": [policy]})
        assert compare(session, line) == ""
        assert "exit may_stop assumed" in decisions(
            make_plan(session, parse_line(line)), QuickTracer(session).trace
        )
