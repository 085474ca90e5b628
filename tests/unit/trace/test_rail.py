"""The rail of a trace: what each stage did, where it opens, and how registers flow."""

from functools import cache

import pytest
from msgspec.structs import replace
from rich.cells import cell_len

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.paths.connection.model import Connection
from ko_tui.backend.paths.connection.rows import WholePath
from ko_tui.backend.paths.connection.service import show_endpoint
from ko_tui.backend.paths.connection.tracing import trace_reply, trace_request
from ko_tui.backend.paths.hops import Hop
from ko_tui.backend.paths.trace.neighbour import UnresolvedNextHop
from ko_tui.backend.paths.trace.request import parse_line
from ko_tui.ovn.effects import Basis, Part
from ko_tui.ovn.explain.catalogue import meaning_of
from ko_tui.ovn.explain.dataflow import find_setter, find_uses, registers_read, registers_set
from ko_tui.ovn.explain.model import Remark, Weight
from ko_tui.ovn.explain.trace.explain import explain_trace
from ko_tui.ovn.explain.trace.rail import Rail, RailRow, make_rail
from ko_tui.ovn.layout.registers import all_fields
from ko_tui.ovn.layout.releases import releases
from ko_tui.ovn.output.ovn_trace import parse
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import plain
from ko_tui.render.trace.head import head_lines
from ko_tui.render.trace.packet import state_lines
from ko_tui.render.trace.rail import row_line, text_column
from ko_tui.render.trace.stage_card import applicable_notes, brief_card, stage_entries
from ko_tui.render.trace.strip import STRIP_ROWS
from ko_tui.render.trace.verdict import note_lines
from tests.unit.explain_fixtures import VERSIONS, traces

OLD, NEW = VERSIONS
WIDTH = 76  # inside a panel of 80 columns
CARD_ROWS = 5
RAIL_AND_HEAD_ROWS = 24 - 4 - STRIP_ROWS - 1 - CARD_ROWS  # less the bars, and the title of the path


@cache
def recorded(name: str, version: str = NEW) -> Rail:
    return make_rail(explain_trace(parse(traces(version)[f"trace-{name}"])))


def traced(session: Cluster, line: str) -> Connection:
    return trace_request(session, parse_line(line))


def index_of(rail: Rail, name: str) -> int:
    return next(index for index in rail.path if rail.stages[index].stage.name == name)


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    ("name", "version", "stage"),
    [
        ("acl-np-ingress-drop", OLD, "ls_out_acl"),
        ("acl-np-ingress-drop", NEW, "ls_out_acl_eval"),  # not the stage that applies its verdict
        ("spoof-ip", NEW, "ls_in_check_port_sec"),
        ("svc-empty-backend", NEW, "ls_in_lb"),
        ("pod-unknown-dst-ip-via-gw", NEW, "lr_in_ip_routing"),  # not the ARP request
        ("svc-dns-udp", NEW, "ls_in_lb"),
        ("pod-external-distributed-gw", NEW, "lr_in_policy"),  # not the route that it overrules
        ("acl-sg-allow", NEW, "ls_out_acl_eval"),
        ("pod-router-ip-ping", NEW, "lr_in_ip_input"),
        ("pod-pod-same-node-icmp", OLD, "ls_in_acl"),
    ],
)
def test_a_trace_opens_where_it_is_decided_or_first_rewritten(name: str, version: str, stage: str) -> None:
    rail = recorded(name, version)
    assert rail.stages[rail.deciding_stage()].stage.name == stage


@pytest.mark.sample(cases=2)
@pytest.mark.parametrize(
    ("name", "version", "effects"),
    [
        ("pod-pod-same-node-icmp", OLD, "no_rule no_rule"),
        ("pod-pod-same-node-icmp", NEW, "no_rule no_rule"),  # once, although there are three tiers
        ("svc-dns-udp", NEW, "no_rule new_destination connected no_rule"),
        ("acl-np-ingress-drop", NEW, "no_rule denied acl"),
        ("pod-external-snat", NEW, "no_rule routed rerouted new_source"),
        ("arp-request-pod", NEW, "reply"),
    ],
)
def test_the_folded_rail_has_the_decisions_and_rewrites(name: str, version: str, effects: str) -> None:
    rail = recorded(name, version)
    stages = [rail.stages[row.stage] for row in rail.rows(Weight.MAJOR) if row.kind == "stage"]
    assert [stage.effect.key for stage in stages] == effects.split()


def test_the_copies_of_a_flood_are_folded_into_one_row() -> None:
    rail = recorded("broadcast-ip")
    assert [row.kind for row in rail.rows(Weight.MAJOR)].count("copies") == 1
    assert all(rail.stages[index].effect.kind != "drop" for index in rail.path)
    assert sum(row.kind == "stage" for row in rail.rows(Weight.IDLE)) == sum(
        not stage.is_idle_tier for stage in rail.stages
    )


@pytest.mark.parametrize(
    ("match", "actions", "registers"),
    [
        ("reg0[9] == 1 && outport == @np1.prod", (), ("reg0[9]", "outport")),
        (
            "ip4",
            ("reg0 = ip4.dst;", "eth.src = xreg0[0..47];", "get_arp(outport, reg1);"),
            ("xreg0[0..47]", "outport", "reg1"),
        ),
        ('inport == "reg1" && ip4.src == $reg2 && outport == @web.reg3', (), ("outport",)),
        ("flags.loopback == 1", ("flags.loopback = 0;",), ("flags.loopback",)),
    ],
)
def test_what_a_flow_reads(match: str, actions: tuple[str, ...], registers: tuple[str, ...]) -> None:
    assert registers_read(match, actions) == registers


def test_a_verdict_leads_back_to_its_acl_and_that_to_its_hint() -> None:
    rail = recorded("acl-np-ingress-drop")
    acl = find_setter(rail.stages, rail.path[-1], "reg8[17]")
    assert acl == rail.deciding_stage()
    hint = find_setter(rail.stages, acl, "reg0[9]")
    assert hint == index_of(rail, "ls_out_acl_hint")
    assert find_uses(rail.stages, hint, "reg0[9]") == find_uses(rail.stages, acl, "reg0[9]") == [hint, acl]


def test_flags_reach_the_egress_pipeline_on_the_same_node() -> None:
    rail = recorded("svc-hairpin")
    stages, last = list(rail.stages), rail.path[-1]
    assert find_setter(stages, last, "flags.loopback") == index_of(rail, "ls_in_hairpin")
    stages[last] = replace(stages[last], node="other")
    assert find_setter(stages, last, "flags.loopback") is None


def test_outport_outlives_a_pipeline_but_no_register_does() -> None:
    rail = recorded("acl-np-ingress-drop", OLD)
    assert find_setter(rail.stages, rail.path[-1], "reg0[1]") is None
    hint = index_of(rail, "ls_in_acl_hint")
    assert find_uses(rail.stages, hint, "reg0[9]") == [hint]
    assert find_setter(rail.stages, rail.path[-1], "outport") == index_of(rail, "ls_in_l2_lkup")


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("version", VERSIONS)
def test_every_bit_that_a_real_flow_requires_has_that_value(version: str) -> None:
    """The value that a stage reads comes from the earlier stages; ovn-trace took the flow, so they must agree."""
    for name in ("acl-sg-drop", "acl-np-ingress-allow", "svc-hairpin", "pod-external-snat", "dhcp-discover"):
        for stage in recorded(name, version).stages:
            for register in stage.reads:
                if f"{register.name} == 1 " in f"{stage.stage.match} " and "||" not in stage.stage.match:
                    assert register.value == "1", (name, stage.stage.name, register.name)


def test_the_first_stage_marks_only_what_it_changes() -> None:
    rail = recorded("svc-dns-udp")
    marked = [plain(line) for line in state_lines(rail.stages, 0, WIDTH) if glyphs().changed in plain(line)]
    assert [line.split()[1] for line in marked] == ["reg0[15]"]


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    "name", ["svc-dns-udp6", "pod-external-snat", "acl-reject", "arp-request-pod", "ttl-1"]
)
def test_rows_and_cards_fit_a_small_terminal(name: str) -> None:
    rail = recorded(name)
    lines = [row_line(rail, row, WIDTH) for row in rail.rows(Weight.IDLE)]
    for index in rail.path:
        stage = rail.stages[index]
        card = brief_card(rail.stages, index, "", WIDTH)
        assert len(card) <= CARD_ROWS
        text = " ".join(map(plain, card))
        assert meaning_of("stages", stage.stage.name).summary in text
        assert all(f"{register.name}=" in text for register in registers_set(stage))
        lines += card
    assert max(cell_len(plain(line).rstrip()) for line in lines) <= WIDTH


def test_every_table_has_a_short_name_and_a_summary_that_fit() -> None:
    for name in {name for release in releases() for name in release.numbers}:
        meaning = meaning_of("stages", name)
        assert 0 < len(meaning.title) <= 15, name
        assert 0 < len(meaning.summary) <= WIDTH - 7, name


def test_every_bit_has_words_for_both_values() -> None:
    meanings = {
        field.key: meaning_of("registers", field.key) for field in all_fields() if field.kind == "bool"
    }
    assert [key for key, meaning in meanings.items() if not (meaning.yes and meaning.no)] == []


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    "line",
    ["default/server prod/api tcp 80", "default/client svc/web tcp 80", "default/client 8.8.8.8 udp 53"],
)
def test_the_stages_of_a_usual_path_fit_80x24(model: Cluster, line: str) -> None:
    result = traced(model, line)
    rows = make_rail(result.explained).rows(Weight.CRUCIAL)
    assert len(head_lines(result, 80, 0, {})) + len(rows) <= RAIL_AND_HEAD_ROWS


def test_a_wrong_route_opens_on_the_routing_stage(model: Cluster) -> None:
    rail = make_rail(traced(model, "default/web-0 svc/kube-system/kube-dns udp 53").explained)
    assert rail.stages[rail.deciding_stage()].stage.name == "lr_in_ip_routing"


def test_the_sender_is_the_last_endpoint_of_its_service(model: Cluster) -> None:
    result = traced(model, "default/client svc/web tcp 80")
    assert [path.endpoint.pod for path in result.paths] == [
        "default/web-0",
        "default/web-1",
        "default/client",
    ]
    assert result.shown == 0


def test_a_picked_endpoint_is_reached_through_the_load_balancer(model: Cluster) -> None:
    result = show_endpoint(model, traced(model, "default/client svc/web tcp 80"), "10.16.0.13:8080")
    rail = make_rail(result.explained)
    assert rail.stages[rail.deciding_stage()].stage.name == "ls_in_lb"
    assert result.explained.trace.outputs == ["web-1.default"]


def test_good_news_is_not_a_warning(model: Cluster) -> None:
    explained = traced(model, "default/client svc/web tcp 80").explained
    assert all(isinstance(note, Remark) for note in explained.notes)
    assert {tone for line in note_lines(explained, has_all_endpoints=True) for _, tone in line} == {"dim"}


def test_a_packet_that_waits_for_arp_is_followed_to_its_end(model: Cluster) -> None:
    result = traced(model, "default/dhcp-pod 8.8.8.8 tcp 80")
    rail = make_rail(result.explained)
    last = rail.stages[rail.path[-1]]
    assert (rail.outcome.port, last.packet["ip4.src"]) == ("localnet.ovn-external", "203.0.113.254")
    assert (last.assumed, last.packet["eth.dst"]) == (True, "?")
    assert result.works and result.diagnosis.find(UnresolvedNextHop)


def test_no_reply_is_assumed_of_an_address_that_no_pod_has(model: Cluster) -> None:
    assert traced(model, "default/client 10.17.9.9 icmp").explained.resumed is None


def test_an_admin_policy_is_not_taken_for_a_network_policy() -> None:
    text = traces(NEW)["trace-acl-np-ingress-drop"].replace(
        "reg8[30..31] == 2 && reg0[9]", "reg8[30..31] == 1 && reg0[9]"
    )
    rail = make_rail(explain_trace(parse(text)))
    acl = rail.stages[rail.deciding_stage()]
    assert acl.objects == []
    assert acl.effect.text == "blocked by an admin policy (tier 1)"


def test_an_acl_reads_its_hint_first() -> None:
    rail = recorded("acl-np-ingress-drop")
    card = " ".join(map(plain, brief_card(rail.stages, rail.deciding_stage(), "reg0[9]", WIDTH)))
    assert "Reads    reg0[9]=1 an ACL may drop it (set in table 5)" in card


def test_the_shortest_path_keeps_datapaths_and_acls_and_merges_the_checks(model: Cluster) -> None:
    result = traced(model, "default/server svc/default/web tcp 80")
    steps = [
        Hop(Part.ROUTE, "a", "eth0"),
        Hop(Part.WIRE, "", "untested", basis=Basis.ASSUMED),
        Hop(Part.SOCKET, "b", "80"),
    ]
    path = WholePath(result.showing(result.path.followed_by(*steps)))
    rows = path.rows(Weight.CRUCIAL)
    headings = [(path.stages[row.stage].datapath, row.has_egress) for row in rows if row.kind == "pipeline"]
    assert headings == [("ovn-default", True), ("ovn-cluster", True), *[("ovn-default", False)] * 2]
    assert sum("_acl" in path.stages[row.stage].stage.name for row in rows if row.kind == "stage") == 2
    assert [row.kind for row in rows if row.step] == ["step", "checks"]


def test_the_path_continues_with_a_lost_reply_and_opens_on_its_route(model: Cluster) -> None:
    result = trace_reply(model, traced(model, "default/dhcp-pod default/web-0 tcp 8080"))
    path = WholePath(result)
    rows = path.rows(Weight.CRUCIAL, {path.deciding_stage()})
    stage = path.stages[path.deciding_stage()]
    assert (result.outcome, stage.stage.name, stage.effect.kind) == ("fails", "lr_in_ip_routing", "drop")
    assert [row.kind for row in rows[:4]] == ["sender", "summary", "receiver", "reply"]
    assert len(head_lines(result, 80, 0, {})) + len(rows) <= RAIL_AND_HEAD_ROWS


def test_a_packet_from_outside_has_the_node_of_its_receiver(model: Cluster) -> None:
    rail = make_rail(traced(model, "203.0.113.1 203.0.113.10 tcp 8080").explained)
    assert rail.stages[rail.path[-1]].node == "kube-ovn-worker2"


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    "line",
    [
        "default/client prod/api tcp 80",
        "default/client default/server icmp",
        "203.0.113.1 203.0.113.10 tcp 8080",
    ],
)
@pytest.mark.parametrize("least", Weight)
def test_every_fold_keeps_both_ends_the_tunnels_and_the_deciding_stage(
    model: Cluster, line: str, least: Weight
) -> None:
    rail = make_rail(traced(model, line).explained)
    rows = rail.rows(least, {rail.deciding_stage()})
    assert (rows[0].kind, rows[-1].kind) == ("sender", "receiver")
    assert RailRow("stage", rail.deciding_stage()) in rows
    assert set(filter(rail.crosses_tunnel, rail.path)) <= {row.stage for row in rows}


@pytest.mark.parametrize("version", VERSIONS)
def test_only_the_stage_that_decides_a_drop_is_marked(version: str) -> None:
    rail = recorded("acl-np-ingress-drop", version)
    rows = {
        row.stage: plain(row_line(rail, row, WIDTH)) for row in rail.rows(Weight.IDLE) if row.kind == "stage"
    }
    assert [index for index, text in rows.items() if text[0] in "✖⊘"] == [rail.culprit]
    assert [index for index in rail.path if rail.is_decided_by_rule(index)] == [rail.culprit]
    assert recorded("acl-np-ingress-allow", version).culprit is None


@pytest.mark.parametrize("width", [60, WIDTH, 120])
def test_each_row_that_sets_registers_shows_one(width: int) -> None:
    for name in ("svc-dns-udp", "acl-np-ingress-drop", "pod-external-snat"):
        rail = recorded(name)
        for row in (row for row in rail.rows(Weight.IDLE) if row.kind == "stage"):
            line = plain(row_line(rail, row, width))
            names = [register.name for register in registers_set(rail.stages[row.stage])]
            assert cell_len(line) <= width
            assert not names or any(f" {name}" in line[text_column(width) :] for name in names), line


def test_a_value_gives_way_to_the_effect_of_its_stage() -> None:
    rail = recorded("svc-dns-udp")
    [row] = (
        row
        for row in rail.rows(Weight.IDLE)
        if row.kind == "stage"
        and rail.stages[row.stage].stage.name == "ls_in_lb"
        and rail.stages[row.stage].effect.kind == "rewrite"
    )
    effect = rail.stages[row.stage].effect.text
    room = text_column(WIDTH) + cell_len(effect)
    endings = [
        plain(row_line(rail, row, room + spare)).partition(effect)[2].strip() for spare in (14, 19, 25)
    ]
    assert endings == ["reg4=10.96.0.10", "sets reg4, 1 more", "reg4=10.96.0.10, 1 more"]


def test_spare_rows_go_first_to_stages_that_do_something() -> None:
    rail = recorded("svc-dns-udp")
    names = [rail.stages[index].stage.name for index in rail.by_weight()]
    assert names.index("ls_in_lb") < names.index("ls_in_pre_acl") < names.index("ls_in_pre_hairpin")


def test_a_pitfall_is_shown_unasked_only_where_the_packet_is_lost() -> None:
    rail = recorded("acl-np-ingress-drop")
    with_pitfall = {
        stage.stage.name
        for index, stage in enumerate(rail.stages)
        for note in applicable_notes(stage, stage_entries(rail.stages, index).notes)
        if note.label == "Pitfall" and note.items
    }
    assert with_pitfall == {"ls_out_acl_eval", "ls_out_acl_action"}
