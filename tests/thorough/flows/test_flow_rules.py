"""Logical flows as rules: twins, effects, rows and details of the pipeline browser."""

import lzma
import re
from collections import Counter
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest
from rich.cells import cell_len

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from ko_tui.backend.access.snapshot.source import demo_path
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.model.flows.counts import CountedFlows, count_packets
from ko_tui.backend.model.flows.logical import datapaths, logical_flows
from ko_tui.backend.model.flows.openflow import dump_flows
from ko_tui.backend.model.flows.openflow_tables import openflow_tables
from ko_tui.backend.model.flows.pipeline import (
    Pipelines,
    TracedFlows,
    build_pipelines,
    cached_endpoints,
)
from ko_tui.backend.model.flows.subjects import find_subjects, nodes_of_match
from ko_tui.ovn.explain.flow_effect import flow_as_stage
from ko_tui.ovn.explain.match import MatchContext
from ko_tui.ovn.explain.objects import ObjectNames
from ko_tui.ovn.explain.openflow.fields import OpenFlowContext, assigned_values, whole_actions
from ko_tui.ovn.explain.rules import merge_twins
from ko_tui.ovn.output.dump_flows import Traffic, rates
from ko_tui.ovn.output.lflow_list import Flow, FlowStore, StageFlows, parse_flows
from ko_tui.ovn.versions import DEFAULT
from ko_tui.render.flows.layout import rule_layout
from ko_tui.render.flows.openflow_rules import OpenFlowRules
from ko_tui.render.flows.pipeline import LogicalRules, flows_of
from ko_tui.render.flows.rows import Condition, Position, RuleRow, TableRows
from ko_tui.render.lines import plain
from ko_tui.screens.flows.loaded_flows import load_flows
from ko_tui.screens.flows.logical_filter import FlowSearch, flow_test
from tests.support.folders import FIXTURES
from tests.support.stored_flows import stored_flows

SNAPSHOTS = [Path(demo_path()), *sorted(FIXTURES.rglob("*.kosnap"))]
WIDTHS = (57, 77, 93)  # cells of a row: in 60, 80 and 160 columns


@pytest.fixture(scope="module")
def switch(model: Cluster) -> Pipelines:
    return build_pipelines(
        logical_flows(model, "ovn-default").value.stages("ovn-default"), cached_endpoints(model)
    )


def line(match: str, actions: str, priority: int = 3001) -> bytes:
    return f"  table=4 (ls_out_acl_eval), priority={priority}, match=({match}), action=({actions})".encode()


@pytest.mark.parametrize(
    ("stage", "actions", "kind"),
    [
        ("ls_out_acl", "/* drop */", "denied"),
        ("ls_out_acl", "ct_commit { ct_mark.blocked = 1; }; /* drop */", "denied"),
        ("ls_out_acl", "reg0[1] = 1; next;", "allowed"),
        ("ls_out_acl_eval", "reg8[17] = 1; ct_commit { ct_mark.blocked = 1; }; next;", "denied"),
        ("ls_out_acl_eval", "reg8[18] = 1; next;", "rejected"),
        ("ls_out_acl_eval", "reg8[16] = 1; next;", "allowed"),
        ("ls_out_acl_eval", "next;", "passed"),
        ("ls_out_acl_action", "reg8[16] = 0; reg8[17] = 0; /* drop */", "drop"),
        ("ls_in_lb", "ct_lb_mark(backends=10.16.0.4:53);", "backend"),
        ("ls_in_pre_stateful", "ct_next;", "tracked.unknown"),
        ("ls_in_l2_lkup", 'outport = "web-0.default"; output;', "to_port"),
        ("ls_in_hairpin", "outport = inport; output;", "returned"),
        ("lr_out_snat", "ct_snat(203.0.113.10);", "snat"),
        ("lr_in_arp_resolve", "eth.dst = 00:00:00:00:00:01; next;", "mac_of"),
        ("ls_out_acl", "a_later_action(1);", "unknown_action"),
    ],
)
def test_the_effect_of_a_flow(stage: str, actions: str, kind: str) -> None:
    flow = Flow("", "", 0, stage, 3001, "ip", actions)
    assert flow_as_stage(flow, MatchContext(DEFAULT, stage)).effect.key == kind


TIER = "reg8[30..31] == 2 && "
ALLOW = "reg8[16] = 1; next;"


@pytest.mark.parametrize(
    ("other", "rules"),
    [
        (line(f"{TIER}reg0[8] == 1 && (ip4.src == $a_ip4 && tcp.dst == 80)", ALLOW), 1),
        (line(f"{TIER}reg0[7] == 1 && (ip6.src == $a_ip6 && tcp.dst == 80)", ALLOW), 1),
        (line(f"{TIER}reg0[8] == 1 && (ip4.src == $a_ip4 && tcp.dst == 80)", ALLOW, 3002), 2),
        (line(f"{TIER}reg0[8] == 1 && (ip4.src == $a_ip4 && tcp.dst == 81)", ALLOW), 2),
        (line(f"{TIER}reg0[9] == 1 && (ip4.src == $a_ip4 && tcp.dst == 80)", "reg8[17] = 1; next;"), 2),
        (line("reg8[30..31] == 1 && reg0[8] == 1 && (ip4.src == $a_ip4 && tcp.dst == 80)", ALLOW), 2),
    ],
)
def test_only_twins_are_merged(other: bytes, rules: int) -> None:
    first = line(f"{TIER}reg0[7] == 1 && (ip4.src == $a_ip4 && tcp.dst == 80)", f"reg0[1] = 1; {ALLOW}")
    assert len(merge_twins("ls_out_acl_eval", [first, other], DEFAULT, ObjectNames())) == rules


def test_no_flow_is_lost(switch: Pipelines) -> None:
    assert sum(len(twins) for table in switch.tables for twins in table.rules) == 268


def test_a_policy_has_one_row_for_each_rule(switch: Pipelines) -> None:
    [table] = switch.matching(flow_test("@np1.prod"))
    rows = map(LogicalRules(switch).row, table.rules)
    assert [len(twins) for twins in table.rules] == [4, 2]
    assert [(row.priority, row.action) for row in rows] == [(3001, "allowed"), (3000, "⊘ blocked")]


def test_5000_similar_flows_are_one_row_that_hides_no_difference() -> None:
    ports = ["a.default"] * 5000
    ports[1234] = "b.default"
    lines = [
        line(f"ip4.dst == 10.0.{index // 250}.{index % 250}", f'outport = "{port}"; output;')
        for index, port in enumerate(ports)
    ]
    lines = [text.replace(b"ls_out_acl_eval", b"ls_in_l2_lkup") for text in lines]
    pipelines = build_pipelines([StageFlows("ingress", 4, "ls_in_l2_lkup", lines)])
    [group] = pipelines.tables[0].groups
    row = TableRows([group], LogicalRules(pipelines).row).row(Position(0))
    assert (row.when, row.action) == ("to 5,000 addresses", "each to its port")


def repeated_rows(rows: TableRows[Any]) -> list[str]:
    """Return the rows that are drawn like another row of the table, or of their group, in one of the ``WIDTHS``."""
    described = {
        position: rows.row(position)
        for index, group in enumerate(rows.groups)
        for member in (None, *range(len(group.rules) if group.examples else 0))
        for position in [Position(index, member)]
    }
    texts = Counter[tuple[int, int | None, str]]()
    for width in WIDTHS:
        listed = list(described.values())
        layout = rule_layout(listed, width, has_rates=True)
        for (index, member), row in described.items():
            first, *others = map(plain, layout.lines(row))
            text = first + plain(layout.counts(Traffic(999_999, 0.01)))
            assert cell_len(text) == cell_len(plain(layout.heading())) == width
            assert "…" not in "".join([first, *others])
            assert all(cell_len(other.rstrip()) <= cell_len(first) for other in others)
            texts[width, None if member is None else index, "\n".join([text, *others])] += 1
    return [text for (*_, text), count in texts.items() if count > 1]


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("snapshot", SNAPSHOTS, ids=lambda path: path.stem)
def test_rows_are_distinct_and_have_their_values(snapshot: Path) -> None:
    with closing(open_session(SessionOptions(snapshot=str(snapshot)))) as session:
        store = logical_flows(session, "").value
        endpoints = cached_endpoints(session)
        listed = datapaths(session).value
    assert_readable([build_pipelines(store.stages(datapath.uuid), endpoints) for datapath in listed])


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("file", sorted((FIXTURES / "flows").glob("*.xz")), ids=lambda path: path.stem)
def test_rows_of_other_releases_are_distinct_and_have_their_values(file: Path) -> None:
    printed = lzma.decompress(file.read_bytes())
    store = FlowStore()
    store.feed(printed)
    listed = {flow.datapath for flow in parse_flows(printed.decode())}
    assert_readable([build_pipelines(store.stages(datapath)) for datapath in listed])


def assert_readable(listed: list[Pipelines]) -> None:
    assert any(pipelines.count for pipelines in listed)
    repeated = set()
    for rules in map(LogicalRules, listed):
        for table in rules.pipelines.tables:
            repeated.update(repeated_rows(TableRows(table.groups, rules.row)))
            for twins in table.rules:
                assert_has_value(flows_of(twins)[0], rules.row(twins).action)
    assert not repeated


def assert_has_value(flow: Flow, action: str) -> None:
    assert action.strip(" :") not in ("", "set", "route")
    assert not action.endswith((" ", "?")), flow.raw
    if flow.stage.startswith(("lr_in_ip_routing", "lr_in_policy")):
        hop = re.search(r"reg0 = ([\da-f.:]+);", flow.actions)
        assert hop is None or hop[1] in action


def test_without_drops_a_datapath_opens_on_its_first_table() -> None:
    opened = {}
    with closing(open_session(SessionOptions(demo=True))) as session:
        for datapath in datapaths(session).value:
            flows = logical_flows(session, datapath.name)
            rules = load_flows(session, flows, datapath, TracedFlows(), Cancel()).rules
            rules.counts = count_packets(session, CountedFlows(datapath.uuid))
            table = rules.hit_table(rules.pipelines.tables, uses_counts=True, is_filtered=False)
            if table is not rules.pipelines.tables[0]:
                opened[datapath.name] = table.stage
    assert opened == {"ovn-default": "ls_out_acl_eval"}


def test_openflow_rows_are_distinct_and_name_their_pods() -> None:
    with closing(open_session(SessionOptions(demo=True))) as session:
        dump = dump_flows(session, "kube-ovn-worker2")
        rules = OpenFlowRules(dump, cached_endpoints(session))
    tables = openflow_tables(dump, rates((), dump.flows, 0))
    assert sum(table.count for table in tables) == len(dump.flows)
    assert "from default/web-0" in [rules.row(rate).when for rate in tables[0].rules]
    assert not [text for table in tables for text in repeated_rows(TableRows(table.groups, rules.row))]


def test_openflow_registers_have_the_names_and_values_of_their_logical_flows() -> None:
    """ovn-controller made these flows from the logical ones."""
    with closing(open_session(SessionOptions(demo=True))) as session:
        dump = dump_flows(session, "kube-ovn-worker2")
        logical = {
            flow.uuid: flow
            for flow in stored_flows(logical_flows(session, "").value, "ovn-cluster", "lr_in_policy")
        }
    context = OpenFlowContext(dump.version or DEFAULT, stages=("lr_in_policy",))
    names = set()
    for flow in (flow for flow in dump.flows if flow.cookie in logical):
        for action in whole_actions(flow.actions):
            for field, value in assigned_values(action, context).items():
                assert field.name == "reg15" or f"{field} = {value};" in logical[flow.cookie].actions
                names.add(str(field))
    assert {"reg0", "xxreg0", "reg8[0..15]", "reg9[9]", "flags.loopback"} <= names


@pytest.mark.parametrize(
    ("text", "stages"),
    [
        ("reg0[2]", ["ls_in_pre_lb", "ls_in_pre_stateful", "ls_out_pre_lb", "ls_out_pre_stateful"]),
        ("reg0[2] = 1", ["ls_in_pre_lb", "ls_out_pre_lb"]),
    ],
)
def test_the_flows_that_use_a_register(switch: Pipelines, text: str, stages: list[str]) -> None:
    assert [table.stage for table in switch.matching(flow_test(text))] == stages


@pytest.mark.parametrize("text", ["api", "prod/api", "api-6b9f7", "prod/api-6b9f7"])
def test_a_part_of_its_name_finds_the_flows_of_a_pod(model: Cluster, switch: Pipelines, text: str) -> None:
    test = flow_test(text, find_subjects(model, text).names)
    counts = {table.stage: table.count for table in switch.matching(test)}
    assert counts == {"ls_in_acl_after_lb": 2, "ls_in_arp_rsp": 4, "ls_in_l2_lkup": 1, "ls_out_acl": 8}


def test_an_affinity_flow_reads_the_backend_where_it_sets_the_service() -> None:
    line = (
        b"  table=13(ls_in_lb), priority=150, match=(reg4 == 10.16.0.12), "
        b"action=(reg4 = 10.96.0.103; ct_lb_mark(backends=10.16.0.12:8080);)"
    )
    (flow,) = flows_of((line,))
    stage = flow_as_stage(flow, MatchContext("25.03", flow.stage))
    assert stage.reads[0].title == "remembered backend"
    assert stage.registers[0].title == "Service IP"


@pytest.mark.parametrize(("actions", "key"), [(ALLOW, "no_rule"), ("next;", "no_rule_in_tier")])
def test_a_default_acl_flow_that_allows_is_worded_as_such(actions: str, key: str) -> None:
    flow = Flow("", "", 0, "ls_out_acl_eval", 1, "ip", actions)
    assert flow_as_stage(flow, MatchContext(DEFAULT, flow.stage)).effect.key == key


def test_an_address_does_not_find_longer_ones() -> None:
    assert flow_test("10.16.0.1")(line("ip4.dst == 10.16.0.1", ALLOW))
    assert not flow_test("10.16.0.1")(line("ip4.dst == 10.16.0.12", ALLOW))


def test_the_search_of_all_flows_finds_what_each_datapath_finds(model: Cluster) -> None:
    listed = [datapath for datapath in datapaths(model).value if datapath.name == "ovn-default"]
    loaded = load_flows(model, logical_flows(model, ""), listed[0], TracedFlows(), Cancel())
    assert loaded.rules.pipelines.names.addresses["10.16.0.10"].name == "client", "vpc2 has this address too"
    search = FlowSearch()
    for text in ("ARP reply", "np1", "svc/web", "server arp", "db-0 icmp"):
        tables = loaded.rules.pipelines.matching(
            flow_test(text, find_subjects(model, text).names, loaded.row_texts)
        )
        assert search.count_matching(model, text, listed, Cancel()) == {
            listed[0].uuid: sum(table.count for table in tables)
        }


def test_the_nodes_of_a_match_are_those_of_its_ports(model: Cluster) -> None:
    (switch,) = (datapath for datapath in datapaths(model).value if datapath.name == "ovn-default")
    assert nodes_of_match(model, "outport == @np1.prod && ip", switch) == ["kube-ovn-worker2"]
    assert len(nodes_of_match(model, "ip", switch)) == 3


def test_every_word_of_a_filter_must_match() -> None:
    test = flow_test("80 tcp")
    assert test(line("tcp.dst == 80", ALLOW))
    assert not test(line("tcp.dst == 8080", ALLOW))
    assert not test(line("udp.dst == 80", ALLOW))


def test_a_register_finds_the_flows_that_use_any_of_its_bits() -> None:
    test = flow_test("reg8[17]")
    assert test(line("ip", "reg8[16..18] = 0; next;"))
    assert not test(line("ip", ALLOW))


def test_a_long_row_breaks_between_its_clauses() -> None:
    clauses = ("TCP 80", "from default/client", "to the pods of prod/np1")
    row = RuleRow(100, list(map(Condition, clauses)), "rerouted via 2001:db8::1")
    lines = rule_layout([row], WIDTHS[0], has_rates=False).lines(row)
    assert [" ".join(plain(line).replace("->", "→").split()) for line in lines] == [
        "100 TCP 80, from default/client,",
        "to the pods of prod/np1",
        "→ rerouted via 2001:db8::1",
    ]
