"""Rules about a path whose conditions seldom differ in a whole trace. Each gets only the facts that it reads."""

from types import SimpleNamespace as Facts

import pytest

from ko_tui.backend.commands.follow import points
from ko_tui.backend.model.facts.port_bindings import _with_migration
from ko_tui.backend.model.outcome import Outcome
from ko_tui.backend.paths.connection import reply, summary, traffic
from ko_tui.backend.paths.connection.model import Connection
from ko_tui.backend.paths.connection.rows import WholePath
from ko_tui.backend.paths.diagnosis import details, routing_subjects
from ko_tui.backend.paths.diagnosis.flow_notes import TunnelNotShown
from ko_tui.backend.paths.diagnosis.traced_packet import translates_destination
from ko_tui.backend.paths.faults import FlowEnd
from ko_tui.backend.paths.hops import Basis, Hop, Part, obstacle
from ko_tui.backend.paths.reach import examples
from ko_tui.backend.paths.trace import outdated
from ko_tui.ovn.effects import Effect
from ko_tui.ovn.reason import Reason


@pytest.mark.parametrize(
    ("name", "action", "expected"),
    [
        ("lr_in_dnat", "ct_dnat(10.16.0.12);", True),
        ("lr_in_dnat", "next;", False),
        ("ls_in_lb", "ct_lb;", False),
    ],
)
def test_only_a_routers_dnat_translates_the_destination(name: str, action: str, expected: bool) -> None:
    assert translates_destination(Facts(name=name, actions=[action])) is expected


def test_a_total_loss_outranks_an_earlier_partial_one() -> None:
    partial, total = (
        Hop(Part.TABLE, "", "", effect, Basis.READ) for effect in (Effect.STOPS_SOME, Effect.STOPS)
    )
    assert obstacle([partial, total]) is total


@pytest.mark.parametrize(("has_proxy", "has_twin"), [(False, False), (True, False), (False, True)])
def test_a_sidecar_or_another_host_may_have_accepted_a_connection(has_proxy: bool, has_twin: bool) -> None:
    hops = [Facts(part=Part.PROXY, effect=Effect.NOT_READ)] * has_proxy
    result = Facts(path=Facts(hops=hops), diagnosis=Facts(reaches_other_host=has_twin))
    assert traffic._may_be_other_server(result) is (has_proxy or has_twin)


@pytest.mark.parametrize(("leaves_by", "expected"), [("node-b", True), ("node-a", False)])
def test_a_reply_by_another_node_depends_on_masquerading(leaves_by: str, expected: bool) -> None:
    source = Facts(kind="node", cidr="100.64.0.0/16", lsp="node-a")
    plan = Facts(
        source=source, dialled="172.18.0.3:30080", packet=Facts(ip_src="192.0.2.7", ip_dst="10.16.0.12")
    )
    assert (
        reply._depends_on_masquerade(Facts(traced=Facts(outputs=[leaves_by])), Facts(plan=plan)) is expected
    )


@pytest.mark.parametrize(
    ("end", "agrees", "has_changed"), [("drop", False, False), ("tunnel", False, True), ("drop", True, True)]
)
def test_a_node_has_changed_if_its_trace_ends_elsewhere_or_now_agrees(
    monkeypatch: pytest.MonkeyPatch, end: str, agrees: bool, has_changed: bool
) -> None:
    def traced(end: str, agrees: bool) -> Facts:
        return Facts(passes=[Facts(node="a", end=end, outputs=())], agrees=agrees, ended_at=0.0)

    monkeypatch.setattr(outdated, "trace_datapath", lambda *_, **__: traced(end, agrees))
    leg = Facts(model=Facts(cluster=None))
    assert bool(outdated._why_not_repeated(leg, traced("drop", agrees=False))) is has_changed


@pytest.mark.parametrize(("node", "is_shown"), [("worker", True), ("", False)])
def test_a_packet_from_outside_has_no_note_on_the_tunnel_to_its_gateway(node: str, is_shown: bool) -> None:
    trace = Facts(unresolved_hop="", flows=Facts(nodes=()), source=Facts(node=node))
    assert bool(details._shown_notes(trace, [Facts(fault=TunnelNotShown(""))])) is is_shown


def test_a_lost_request_opens_on_its_step_and_a_reply_or_a_success_on_a_stage() -> None:
    def row_kind(*, reply: bool, works: bool) -> str:
        request = Facts(deciding_step=lambda: "socket")
        path = Facts(reply=reply, result=Facts(works=works), request=request, deciding_stage=lambda: 0)
        return WholePath.deciding_row(path).kind

    assert row_kind(reply=False, works=False) == "step"
    assert row_kind(reply=True, works=False) == row_kind(reply=False, works=True) == "stage"


@pytest.mark.parametrize(
    ("in_reply", "works", "expected"), [(True, False, "leg"), (False, False, None), (True, None, None)]
)
def test_a_failed_reply_is_a_certain_loss_on_the_way_back(
    in_reply: bool, works: bool | None, expected: str | None
) -> None:
    path = Facts(ends_in_reply=in_reply, end=Facts(is_loss=True), reply_leg="leg")
    assert Connection.failed_reply.fget(Facts(path=path, works=works)) == expected


@pytest.mark.parametrize(
    ("outcome", "start"), [(Outcome.BLOCKED, "Blocked by np1."), (Outcome.FAILS, "Dropped.")]
)
def test_only_a_block_is_described_by_the_headline_of_its_connection(outcome: Outcome, start: str) -> None:
    diagnosis = Facts(summary=None, headline="Dropped.", causes=[Facts(title="The cause.")])
    result = Facts(diagnosis=diagnosis, works=False, outcome=outcome, headline="Blocked by np1.")
    assert (
        summary._describe(result, Facts(fault=FlowEnd(Reason.ACL, "", Effect.STOPS))) == f"{start} The cause."
    )


def test_a_packet_from_outside_enters_on_the_node_of_the_routers_port(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(points, "current_model", lambda _: None)
    monkeypatch.setattr(points, "known_bindings", lambda _: Facts(ports={"cr-gateway": Facts(chassis="b")}))
    monkeypatch.setattr(points, "known_chassis", lambda _: {"a": "worker", "b": "worker2"})
    stage = Facts(name="lr_in_admission", match='is_chassis_resident("cr-gateway")')
    trace = Facts(stages=lambda: [(Facts(inport="gateway"), stage)])
    assert points._entry_node(None, Facts(explained=Facts(trace=trace))) == "worker2"


def test_a_port_that_does_not_migrate_needs_no_further_read() -> None:
    row = {"logical_port": "vm1.default", "options": {"requested-chassis": "worker"}}
    assert _with_migration(None, row) is row


@pytest.mark.parametrize(("last_source", "has_nat_rules"), [("10.16.0.11", True), ("203.0.113.10", False)])
def test_nat_rules_are_suspects_only_for_a_packet_that_was_not_translated(
    last_source: str, has_nat_rules: bool
) -> None:
    trace = Facts(
        last_address=lambda _: last_source, packet=Facts(ip_src="10.16.0.11"), goes_to_physical_network=True
    )
    model = Facts(objects=lambda _: [Facts(name="one", namespace="")])
    kinds = {item.kind for item in routing_subjects._gateways(trace, model, None)}
    assert ("OvnSnatRule" in kinds) is has_nat_rules


def test_the_sources_of_a_delivered_packet_are_split_by_the_need_for_a_tunnel() -> None:
    owner = Facts(_roster=Facts(on_node={"worker": 0b001}))
    delivered = (Facts(flow=None, port="server.default"),)
    classes = examples.Examples._by_node(owner, Facts(receiver=Facts(node="worker")), [(delivered, 0b111)])
    assert [sources for *_, sources in classes] == [0b001, 0b110]
