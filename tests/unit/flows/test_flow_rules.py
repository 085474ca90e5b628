"""Logical flows as rules: twins, effects, rows and details of the pipeline browser."""

from __future__ import annotations

import pytest
from rich.cells import cell_len

from ko_tui.backend.flows.owners import FlowOwners
from ko_tui.backend.flows.pipeline import Pipelines, RuleTable, build_pipelines, cached_endpoints
from ko_tui.backend.flows.subjects import find_subjects
from ko_tui.backend.session import Session
from ko_tui.ovn.explain.objects import ObjectNames
from ko_tui.ovn.explain.rules import effect_of, merge_twins
from ko_tui.ovn.versions import DEFAULT
from ko_tui.render.flows.pipeline import flows_of, rule_columns, rule_details, rule_row
from ko_tui.render.lines import plain
from ko_tui.screens.flows.logical_filter import field_filter, flow_test, matching_tables
from tests.saved import open_model


@pytest.fixture(scope="module")
def model() -> Session:
    return open_model()


@pytest.fixture(scope="module")
def switch(model: Session) -> Pipelines:
    return build_pipelines(model.flows("ovn-default").value.stages("ovn-default"), cached_endpoints(model))


def table_of(pipelines: Pipelines, stage: str) -> RuleTable:
    return next(table for table in pipelines.tables if table.stage == stage)


def line(match: str, actions: str, priority: int = 3001) -> bytes:
    return f"  table=4 (ls_out_acl_eval), priority={priority}, match=({match}), action=({actions})".encode()


@pytest.mark.parametrize(
    ("stage", "actions", "kind"),
    [
        ("ls_out_acl", "/* drop */", "drop"),
        ("ls_out_acl", "ct_commit { ct_mark.blocked = 1; }; /* drop */", "drop"),
        ("ls_out_acl", "reg0[1] = 1; next;", "allow"),
        ("ls_out_acl_eval", "reg8[17] = 1; ct_commit { ct_mark.blocked = 1; }; next;", "drop"),
        ("ls_out_acl_eval", "reg8[18] = 1; next;", "reject"),
        ("ls_out_acl_eval", "reg8[16] = 1; next;", "allow"),
        ("ls_out_acl_eval", "next;", "next"),
        ("ls_out_acl_action", "reg8[16] = 0; reg8[17] = 0; /* drop */", "drop"),
        ("ls_in_lb", "ct_lb_mark(backends=10.16.0.4:53);", "balance"),
        ("ls_in_pre_stateful", "ct_next;", "track"),
        ("ls_in_l2_lkup", 'outport = "web-0.default"; output;', "output"),
        ("ls_in_hairpin", "outport = inport; output;", "reply"),
        ("lr_out_snat", "ct_snat(203.0.113.10);", "snat"),
        ("lr_in_arp_resolve", "eth.dst = 00:00:00:00:00:01; next;", "rewrite"),
        ("ls_out_acl", "a_later_action(1);", "unknown"),
    ],
)
def test_the_effect_of_a_flow(stage: str, actions: str, kind: str) -> None:
    assert effect_of(stage, actions, DEFAULT).kind == kind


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
    [table] = matching_tables([table_of(switch, "ls_out_acl")], flow_test("@np1.prod"))
    rows = [rule_row(twins, switch, FlowOwners()) for twins in table.rules]
    assert [len(twins) for twins in table.rules] == [4, 2]
    assert [(row.priority, row.tone) for row in rows] == [("3001", "good"), ("3000", "bad")]
    assert {row.owner.path for row in rows if row.owner} == {"prod/np1"}


def test_the_details_have_the_whole_match(switch: Pipelines) -> None:
    for twins in table_of(switch, "ls_out_acl").rules:
        box = " ".join(map(plain, rule_details(twins, switch, FlowOwners(), 76)[:6]))
        assert " ".join(flows_of(twins)[0].match.split()) in " ".join(box.split())


@pytest.mark.parametrize("width", [40, 54, 105])
def test_rows_fit_their_panel(switch: Pipelines, width: int) -> None:
    for table in switch.tables:
        rows = [rule_row(twins, switch, FlowOwners()) for twins in table.rules]
        columns = rule_columns(rows, width)
        lines = [part for row in rows for part in columns.lines(row, wrap=True)]
        assert max(cell_len(plain(part).rstrip()) for part in lines) <= width, table.stage


@pytest.mark.parametrize("text", ["api", "prod/api", "api-6b9f7", "prod/api-6b9f7"])
def test_a_part_of_its_name_finds_the_flows_of_a_pod(model: Session, switch: Pipelines, text: str) -> None:
    test = flow_test(field_filter(text, find_subjects(model, text).names))
    counts = {table.stage: table.count for table in matching_tables(switch.tables, test)}
    assert counts == {"ls_in_acl_after_lb": 2, "ls_in_arp_rsp": 4, "ls_in_l2_lkup": 1, "ls_out_acl": 8}
