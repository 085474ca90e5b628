"""Why a packet to a Service was dropped, when ``ovn-trace`` chose an endpoint that refuses it."""

from __future__ import annotations

from collections.abc import Iterator

import msgspec
import pytest
from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.model.model import Model
from ko_tui.backend.paths.connection.tracing import trace_request
from ko_tui.backend.paths.diagnosis.places import table_hops
from ko_tui.backend.paths.trace.model import Leg
from ko_tui.backend.paths.trace.plan import prepare_trace
from ko_tui.backend.paths.trace.replay import replay_trace
from ko_tui.backend.paths.trace.request import parse_line
from ko_tui.backend.paths.trace.simulator_cache import lock_simulator
from ko_tui.ovn.explain.trace.explain import explain_trace
from ko_tui.ovn.simulate.options import SimulationOptions
from ko_tui.ovn.verdict import Verdict
from ko_tui.render.lines import plain
from ko_tui.render.trace.why_not import stage_why_not_lines, why_not_lines
from tests.support.saved import open_model

VIP, ALLOWED, REFUSED = "10.96.0.100", "10.16.0.12:8080", "10.16.0.20:8080"


@pytest.fixture(scope="module")
def session() -> Iterator[Cluster]:
    """The snapshot, with a second endpoint of Service web whose NetworkPolicy refuses port 8080."""
    found = open_model()
    flows = found.source.database("sb").table("Logical_Flow")  # type: ignore[attr-defined]
    uuid = next(
        r["_uuid"] for r in flows.rows() if f"{VIP} && tcp" in r["match"] and "ct_lb_mark(b" in r["actions"]
    )
    actions = f"reg0[1] = 0; ct_lb_mark(backends={ALLOWED},{REFUSED});"
    flows.apply(msgspec.Raw(msgspec.json.encode({uuid: {"actions": actions}})), False)
    yield found
    found.close()


def traced(session: Cluster, choice: int) -> Leg:
    """The result of an ``ovn-trace`` that chose this endpoint of the Service."""
    plan = prepare_trace(session, parse_line("default/server svc/default/web tcp 80"))
    packet = plan.packet
    with lock_simulator(session) as simulator:
        made = simulator.run(
            packet.datapath, packet.microflow(), SimulationOptions(packet.ct, picks=(choice,))
        )
    return Leg.of(plan, explain_trace(made.trace()), Model(session))


def test_the_endpoint_that_was_traced_is_explained(session: Cluster) -> None:
    refused = traced(session, 1)
    assert refused.flows.verdict is Verdict.DROPPED
    with replay_trace(session, refused) as replay:
        said = "\n".join(map(plain, why_not_lines(replay.why_not())))
        assert "No rule of NetworkPolicy prod/np1 allows TCP 8080" in said
        assert replay.why_not().drops
    allowed = traced(session, 0)
    assert allowed.flows.verdict is Verdict.DELIVERED
    with replay_trace(session, allowed) as replay:
        assert [plain(line) for line in why_not_lines(replay.why_not())] == ["No flow drops this packet."]


def test_a_drop_that_has_gone_since_is_told(session: Cluster) -> None:
    allowed = traced(session, 0)
    allowed = replace(allowed, hops=tuple(table_hops(traced(session, 1).traced)))
    with replay_trace(session, allowed) as replay:
        (line,) = why_not_lines(replay.why_not())
    assert plain(line).startswith("The cluster has changed since the trace")


@pytest.mark.parametrize(
    ("line", "headline"),
    [
        (
            "vpc2/tenant-a vpc2/tenant-b icmp",
            "The port of vpc2/tenant-b is not bound: it has no working interface on kube-ovn-worker2.",
        ),
        # Whether the MAC address of the route's next hop is known makes no difference.
        (
            "default/web-0 svc/kube-system/kube-dns udp 53",
            "Dropped: routed to localnet.ovn-external (Subnet ovn-external) instead of the receiver's subnet.",
        ),
    ],
)
def test_a_packet_that_no_flow_drops(line: str, headline: str) -> None:
    model = open_model()
    result = trace_request(model, parse_line(line))
    assert result.explained.headline == headline
    with replay_trace(model, result.leg) as replay:
        assert [plain(each) for each in why_not_lines(replay.why_not())] == ["No flow drops this packet."]
        assert plain(stage_why_not_lines(replay, "ls_out_apply_port_sec")[0]).endswith(headline)
    model.close()


def test_a_lookup_changes_no_address() -> None:
    """``lookup_arp`` only looks whether the binding is known; ``get_arp`` writes the MAC address."""
    model = open_model()
    stages = trace_request(model, parse_line("default/server 10.16.0.1 arp-reply")).explained.stages
    model.close()
    (lookup,) = (step for step in stages if step.stage.name == "lr_in_lookup_neighbor")
    assert "eth.dst" not in lookup.changed and not lookup.assumptions
