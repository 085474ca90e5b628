"""The nearest packet and the fork on recorded clusters, checked with the real ovn-trace."""

import re
import subprocess
from collections.abc import Iterator
from contextlib import closing, suppress
from itertools import islice, zip_longest
from random import Random
from typing import NamedTuple

import pytest
from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from ko_tui.backend.access.source import NotFoundError
from ko_tui.backend.model.simulator import load_simulator
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.paths.connection.model import Connection
from ko_tui.backend.paths.connection.tracing import trace_request
from ko_tui.backend.paths.debugger.nearest_packet import nearest_request
from ko_tui.backend.paths.debugger.rivals import find_visit, list_rivals
from ko_tui.backend.paths.trace.plan import make_plan
from ko_tui.backend.paths.trace.request import TraceRequest, parse_line
from ko_tui.errors import KoError
from ko_tui.ovn.explain.model import Weight
from ko_tui.ovn.explain.objects import ObjectNames
from ko_tui.ovn.explain.trace.comparison import compare
from ko_tui.ovn.ovsdb.writer import standalone_file
from ko_tui.ovn.packet import IP_PROTOCOLS
from ko_tui.ovn.simulate.rivals import Rival
from ko_tui.ovn.versions import nearest
from tests.lab.differential.ovn import ScratchOvn
from tests.support.saved import FIXTURES, MODEL_FILE

# Not sampled: an old ovn-trace skips every cluster but the model.
pytestmark = pytest.mark.parametrize("count", [5, pytest.param(50, marks=pytest.mark.long)])
CLUSTERS = [MODEL_FILE, *map(str, sorted((FIXTURES / "clusters").glob("*.kosnap")))]
STAGE = re.compile(
    r"^ *(\d+)\. (\w+) \(.*?\): (.*), priority (\d+), uuid \w+\n((?: +[^ \d].*\n)*)", re.MULTILINE
)


class Served(NamedTuple):
    cluster: Cluster
    ovn: ScratchOvn

    def real_trace(self, request: TraceRequest) -> str:
        """Return the output of ovn-trace. Without a select ID, it would choose an ECMP member at random."""
        request = replace(request, select_id=request.select_id or 1)
        return self.ovn.trace(make_plan(self.cluster, request).ovn_trace[1:]).stdout

    def random_traces(self, random: Random, kinds: tuple[str, ...]) -> Iterator[Connection]:
        endpoints = [each for each in self.cluster.inventory().endpoints if not each.host_network]
        sources = [each.key for each in endpoints if not each.why_untraceable]
        addresses = ["8.8.8.8", *(ip for each in endpoints if each.kind in kinds for ip in each.ips)]
        packets = ["icmp", "tcp 80", "tcp 8080", "udp 53"]
        while True:
            with suppress(KoError):
                yield trace_request(
                    self.cluster, parse_line(" ".join(map(random.choice, (sources, addresses, packets))))
                )


@pytest.fixture(scope="module", params=CLUSTERS, ids=lambda path: path.rpartition("/")[2])
def served(request: pytest.FixtureRequest) -> Iterator[Served]:
    with closing(open_session(SessionOptions(snapshot=request.param))) as cluster:
        if load_simulator(cluster).value.southbound.version > nearest(
            subprocess.check_output(["ovn-trace", "--version"], text=True)
        ):
            pytest.skip("the installed ovn-trace is older than the recording")
        with ScratchOvn() as ovn:
            ovn.serve(b"".join(standalone_file(cluster.database("sb"))))
            yield Served(cluster, ovn)


def proposals(served: Served, random: Random) -> Iterator[tuple[Rival, TraceRequest]]:
    """Yield rivals of random stages with their nearest packets."""
    for trace in islice(served.random_traces(random, ("pod", "node", "service")), 200):
        stages = [
            stage for stage in trace.leg.flows.stages if stage.effect.weight >= random.choice([*Weight])
        ]
        if stages and (visit := find_visit(trace, random.choice(stages))):
            rivals = [
                flow.rival
                for table in list_rivals(visit, ObjectNames())
                for flow in table.flows[:6]
                if flow.reasons
            ]
            for rival in random.sample(rivals, len(rivals[:1])):
                with suppress(NotFoundError):
                    yield rival, nearest_request(served.cluster, trace.leg, rival)


def test_nearest_packet_takes_the_flow(served: Served, count: int) -> None:
    # Debian's 25.03.0 is older than the recordings, and skips the flows that set flags.network_id.
    connections = (
        (rival, request)
        for rival, request in proposals(served, Random(count))
        if request.protocol in IP_PROTOCOLS and "flags.network_id" not in rival.flow.actions_text
    )
    found = list(islice(connections, count))
    assert len(found) == count
    missed = [
        (rival.flow.match, request.line())
        for rival, request in found
        if f"uuid {rival.flow.uuid[:8]}" not in served.real_trace(request)
    ]
    assert missed == []


def decisions(text: str, is_same_switch: bool) -> Iterator[tuple[int, str, str, list[str], str]]:
    """Yield the flows in the output of ovn-trace that do more than continue to the next table or tier."""
    for table, name, match, priority, lines in STAGE.findall(text):
        actions = [line.strip() for line in lines.splitlines() if line.endswith(";")]
        is_acl = re.search(r"acl(_after_lb)?(_eval)?$", name) and 1000 <= int(priority) < 34000
        if not (is_same_switch or is_acl or re.search("lkup|qos|_lb$(?<!pre_lb)|apply", name)):
            continue
        if is_acl or not (actions == ["next;"] or (name.endswith("_action") and "next(" in lines)):
            yield int(table), name, priority, actions, match if is_acl else ""


def test_fork_is_the_first_differing_decision(served: Served, count: int) -> None:
    random = Random(count)
    traces = served.random_traces(random, ("pod", "node"))
    compared = 0
    while compared < count:
        a = next(traces)
        other = next(traces).plan.request
        edit = random.choice([("source",), ("destination",), ("protocol", "dst_port")])
        b = read_or(
            None,
            trace_request,
            served.cluster,
            replace(a.plan.request, **{name: getattr(other, name) for name in edit}),
        )
        if b is None:
            continue
        real = zip_longest(
            *(
                decisions(served.real_trace(each.plan.request), a.plan.source.switch == b.plan.source.switch)
                for each in (a, b)
            )
        )
        expected = next((min(filter(None, pair))[1] for pair in real if pair[0] != pair[1]), None)
        fork = compare(a.leg.flows, b.leg.flows).fork
        assert (fork and fork.stage.stage.name) == expected, (a.plan.request.line(), b.plan.request.line())
        compared += 1
