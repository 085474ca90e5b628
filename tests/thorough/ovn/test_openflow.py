"""Recorded OpenFlow: every line of a dump, every ofproto/trace."""

import json
import lzma
import re
from collections.abc import Callable

import pytest
from hypothesis import given
from hypothesis import strategies as st

from ko_tui.backend.model.flows.openflow import NodeFlows
from ko_tui.backend.model.flows.openflow_tables import stage_of
from ko_tui.ovn.explain.openflow.explain import explain_openflow
from ko_tui.ovn.explain.openflow.fields import OpenFlowContext
from ko_tui.ovn.explain.openflow.release import (
    guess_release,
    release_by_exits,
    release_by_tables,
    release_of_stages,
)
from ko_tui.ovn.explain.openflow.syntax import describe_actions
from ko_tui.ovn.explain.openflow.tables import openflow_table
from ko_tui.ovn.layout.openflow_tables import table_keys
from ko_tui.ovn.layout.releases import infer_version, releases
from ko_tui.ovn.output.dump_flows import OpenFlow, parse_dump, parse_line, rates
from ko_tui.ovn.output.lflow_list import parse_flows
from ko_tui.ovn.output.ofproto_trace import OfVerdict, parse
from ko_tui.ovn.ovs_flow import split_actions
from tests.support.folders import FIXTURES
from tests.support.rendered import holds_lookups

FOLDER = FIXTURES / "openflow"


def traces() -> list[dict[str, str]]:
    with lzma.open(FOLDER / "ofproto-trace.jsonl.xz", "rt") as lines:
        return [json.loads(line) for line in lines]


@pytest.mark.parametrize("version", ["22.03.8", "25.03.3"])
def test_every_line_of_a_dump(version: str) -> None:
    text = lzma.decompress((FOLDER / f"dump-flows-{version}.xz").read_bytes()).decode()
    flows = list(parse_dump(text))
    assert len(flows) == sum("actions=" in line for line in text.splitlines()) > 300
    assert all(f.known and f.actions and len(f.cookie) == 8 for f in flows)
    assert all(f.packets is not None and f.table is not None for f in flows)


def test_parts_of_a_line() -> None:
    flow = parse_line(
        " cookie=0x1befa5a9, duration=26.9s, table=21, n_packets=3, n_bytes=294, idle_age=26, "
        "priority=120,ct_state=+new+trk,udp,metadata=0x3,tp_dst=53 actions=group:4"
    )
    assert (flow.cookie, flow.table, flow.priority, flow.packets, flow.bytes) == ("1befa5a9", 21, 120, 3, 294)
    assert (flow.match, flow.actions) == ("ct_state=+new+trk,udp,metadata=0x3,tp_dst=53", "group:4")
    assert parse_line(" cookie=0x0, table=0, actions=NORMAL").priority == 32768
    assert not parse_line("OFPST_FLOW reply (OF1.5) (xid=0x2):").known


def renumbered(text: str, number: Callable[[int], int]) -> str:
    """A dump as another release would lay it out."""
    return re.sub(r"(\btable=|\bresubmit\(,)(\d+)", lambda at: f"{at[1]}{number(int(at[2]))}", text)


def as_26_09(table: int) -> int:
    """Return the table of OVN 26.09 with the use that ``table`` has in 25.03."""
    key = table_keys("25.03").get(table)
    if key is not None and key not in ("ingress", "egress"):
        return next(number for number, name in table_keys("26.09").items() if name == key)
    stages = openflow_table(table, "25.03").stages
    for number in range(8, 88):
        if stages[0] in openflow_table(number, "26.09").stages:
            return number
    raise AssertionError(stages)


def test_the_release_of_a_dump_is_recognized_or_said_to_be_unknown() -> None:
    text = lzma.decompress((FOLDER / "dump-flows-25.03.3.xz").read_bytes()).decode()
    assert release_by_exits(parse_dump(text)) == "25.03"
    newer = renumbered(text, as_26_09)
    assert release_by_exits(parse_dump(newer)) == "26.09"
    titles = {flow.table: flow.title for flow in explain_openflow(parse_dump(newer), "26.09")}
    assert [titles[56], titles[89]] == [openflow_table(number, "25.03").title for number in (43, 65)]
    unknown = renumbered(text, lambda table: table + 3 if table > 20 else table)
    assert guess_release(parse_dump(unknown)) is None
    assert {flow.known for flow in explain_openflow(parse_dump(unknown), None)} == {False}


def test_a_few_flows_are_explained_by_a_release_that_has_their_tables() -> None:
    assert [release_by_tables(tables) for tables in ([10, 65], [10, 113], [200])] == ["25.03", "26.09", None]


def test_the_tables_of_a_node_are_known_by_the_stages_in_them() -> None:
    stages = [(66, "ls_out_acl_eval"), (68, "ls_out_acl_action"), (9, "ls_in_apply_port_sec")]
    newest = [(62 + number, name) for number, name in enumerate(releases()[-1].tables["switch_egress"])]
    assert release_of_stages(newest, "25.03") == "26.09"
    assert release_of_stages([(table + 30, name) for table, name in stages], "25.03") is None


def test_tables_are_named_by_their_cookies() -> None:
    printed = lzma.decompress((FOLDER.parent / "flows" / "25.03.3-uuid.xz").read_bytes()).decode()
    logical = list(parse_flows(printed))
    version = infer_version((flow.stage, flow.table) for flow in logical)
    assert version == "25.03"
    flows = list(parse_dump(lzma.decompress((FOLDER / "dump-flows-25.03.3.xz").read_bytes()).decode()))
    dump = NodeFlows(tuple(flows), 0, {flow.uuid: (flow.stage, flow.match) for flow in logical}, version)
    named = {stage_of(dump, flow): flow.table for flow in flows}
    assert (named["lr_in_admission"], named["ls_in_check_port_sec"], named["ls_out_lookup_fdb"]) == (8, 8, 45)
    assert (named["phy_to_log"], named["remote_output"], named["log_to_phy"]) == (0, 42, 65)


def test_the_hot_come_first() -> None:
    def flow(match: str, packets: int) -> OpenFlow:
        return OpenFlow("", "0", 0, 1, match, "drop", packets)

    found = rates([flow("a", 10), flow("b", 10)], [flow("a", 10), flow("b", 30), flow("c", 5)], 2.0)
    assert [(r.flow.match, r.per_second) for r in found] == [("b", 10.0), ("a", 0.0), ("c", None)]


@pytest.mark.parametrize(
    ("name", "verdict"),
    [
        ("ofproto-trace-ctnew-pod-pod-same-node-icmp", OfVerdict.OUTPUT),
        ("ofproto-trace-ctnew-pod-pod-other-node-icmp", OfVerdict.TUNNEL),
        ("ofproto-trace-ctnew-acl-sg-drop", OfVerdict.DROPPED),
        ("ofproto-trace-ctnew-spoof-mac", OfVerdict.DROPPED),
        ("ofproto-trace-ctnew-svc-dns-udp", OfVerdict.UNFINISHED),
        ("ofproto-trace-ctnew-ttl-1", OfVerdict.CONTROLLER),
        ("ofproto-trace-ctnew-underlay", OfVerdict.OUTPUT),
    ],
)
def test_verdicts(name: str, verdict: OfVerdict) -> None:
    row = next(r for r in traces() if r["id"] == name and r["version"] == "25.03.3")
    trace = parse(row["stdout"])
    assert trace.verdict is verdict
    assert all(rule.no_match or rule.priority is not None for block in trace.blocks for rule in block.rules)


def passed_through(*datapath_actions: str, after: str = "") -> str:
    """An ofproto/trace that ends in these datapath actions, a block each."""
    blocks = (
        f'Flow: icmp,in_port=1\n\nbridge("br-int")\n----------------\n 0. priority 0\n    drop\n\n'
        f"Final flow: unchanged\nMegaflow: recirc_id=0,eth\nDatapath actions: {actions}\n{after}"
        for actions in datapath_actions
    )
    return "\n====\nrecirc(0x1) - resume conntrack with default ct_state=trk|new\n====\n\n".join(blocks)


@pytest.mark.parametrize(
    ("actions", "verdict", "outputs"),
    [
        (("4d2a8dad4081_h",), OfVerdict.OUTPUT, ["4d2a8dad4081_h"]),
        (("pop_vlan,ct_clear,ovn0",), OfVerdict.OUTPUT, ["ovn0"]),
        (("clone(ct(commit,zone=3),7),8",), OfVerdict.OUTPUT, ["7", "8"]),
        (
            ("check_pkt_len(size=1518,gt(userspace(pid=0,controller(reason=1))),le(9))",),
            OfVerdict.OUTPUT,
            ["9"],
        ),
        (("ct(zone=1),recirc(0x1)", "drop"), OfVerdict.DROPPED, []),
        (("7,ct(zone=1),recirc(0x1)", "drop"), OfVerdict.OUTPUT, ["7"]),
        (("set(tunnel(tun_id=0x3,dst=172.18.0.3)),2",), OfVerdict.TUNNEL, ["2"]),
        (("sample(sample=1%,actions(7)),drop",), OfVerdict.DROPPED, []),
        (("userspace(pid=0,controller(reason=1))",), OfVerdict.CONTROLLER, []),
        (("ct(zone=1),recirc(0x1)",), OfVerdict.UNFINISHED, []),
    ],
)
def test_datapath_actions_decide(actions: tuple[str, ...], verdict: OfVerdict, outputs: list[str]) -> None:
    text = passed_through(*actions)
    trace = parse(text)
    assert holds_lookups(trace, text)
    assert (trace.verdict, trace.outputs, len(trace.blocks)) == (verdict, outputs, len(actions))


def test_a_failed_translation_is_a_drop() -> None:
    failed = "\nTranslation failed (Recursion too deep), packet is dropped.\n"
    trace = parse(passed_through("7", after=failed))
    assert trace.verdict is OfVerdict.DROPPED and trace.problem == failed.strip() and not trace.outputs


@given(st.text(max_size=300))
def test_any_text_is_accepted(text: str) -> None:
    parse(text)
    parse_line(text)


def test_the_tables_tell_a_switch_from_a_router() -> None:
    """A switch has tables behind those of a router; what ends before either can be both."""
    lines = [
        "table=8, priority=0,metadata=0x1 actions=resubmit(,9)",
        "table=35, priority=0,metadata=0x1 actions=resubmit(,36)",
        "table=36, priority=0,metadata=0x1 actions=drop",
        "table=8, priority=0,metadata=0x2 actions=resubmit(,9)",
        "table=35, priority=0,metadata=0x2 actions=resubmit(,42)",
        "table=8, priority=0,metadata=0x3 actions=drop",
        "table=65, priority=100,reg15=0x1,metadata=0x2 actions=output:1",
    ]
    told = [flow.stages for flow in explain_openflow(parse_dump("\n".join(lines)), "25.03")]
    assert told == [
        ("ls_in_check_port_sec",),
        ("ls_in_external_port",),
        ("ls_in_l2_lkup",),
        ("lr_in_admission",),
        ("lr_in_ecmp_stateful_egr",),
        ("ls_in_check_port_sec", "lr_in_admission"),
        (),
    ]


@pytest.mark.parametrize("version", ["22.03.8", "25.03.3"])
def test_a_dump_tells_its_release(version: str) -> None:
    text = lzma.decompress((FOLDER / f"dump-flows-{version}.xz").read_bytes()).decode()
    assert release_by_exits(parse_dump(text)) == version[:5]


@pytest.mark.parametrize(
    ("flows", "release"),
    [
        ("table=33, metadata=0x1 actions=resubmit(,37)\ntable=73, metadata=0x1 actions=drop", "22.12"),
        ("table=33, metadata=0x1 actions=resubmit(,37)", "22.03"),
        ("table=35, metadata=0x1 actions=resubmit(,37)\ntable=73, metadata=0x1 actions=drop", "24.03"),
        ("table=36, metadata=0x1 actions=resubmit(,42)", "26.03"),
        ("table=12, metadata=0x1 actions=resubmit(,13)", None),
        ("", None),
    ],
)
def test_where_packets_leave_a_pipeline_tells_the_release(flows: str, release: str | None) -> None:
    lines = [f" cookie=0x1234abcd, {line}" for line in flows.splitlines()]
    assert release_by_exits(parse_dump("\n".join(lines))) == release


def test_a_trace_tells_its_release() -> None:
    """Unless it ends within a pipeline."""
    told: dict[str, set[str | None]] = {}
    for row in traces():
        rules = [rule for block in parse(row["stdout"]).blocks for rule in block.rules]
        told.setdefault(row["version"], set()).add(release_by_exits(rules))
    assert told == {"22.03.8": {"22.03", None}, "25.03.3": {"25.03", None}}


@pytest.mark.parametrize(
    ("actions", "said"),
    [
        (
            "ct(commit,table=16,zone=NXM_NX_REG11[0..15],nat(dst=10.0.0.2))",
            [
                "commit the connection to conntrack",
                "rewrite the destination to 10.0.0.2",
                "continue in table 16",
            ],
        ),
        (
            "ct(table=45,zone=NXM_NX_REG13[0..15],nat)",
            [
                "look up the connection in conntrack",
                "apply the connection's NAT",
                "continue in table 45",
            ],
        ),
    ],
)
def test_translations_by_conntrack_are_told(actions: str, said: list[str]) -> None:
    assert list(describe_actions(actions, OpenFlowContext())) == said


@pytest.mark.parametrize("version", ["22.03.8", "25.03.3"])
def test_every_recorded_action_has_words(version: str) -> None:
    text = lzma.decompress((FOLDER / f"dump-flows-{version}.xz").read_bytes()).decode()
    for flow in parse_dump(text):
        raw = set(split_actions(flow.actions)) - {"drop"}
        assert raw.isdisjoint(describe_actions(flow.actions, OpenFlowContext())), flow.actions


@pytest.mark.parametrize(
    ("actions", "said"),
    [
        ("set_field:46/0x3f->ip_dscp", "set the DSCP to 46 (EF)"),
        ("set_field:0/0xffff0000->reg13", "set the register reg13[16..31] to 0"),
        (
            "load:0xfe80000000000000->NXM_NX_IPV6_SRC[64..127]",
            "set the source IP[64..127] to 0xfe80000000000000",
        ),
        ("group:4", "choose one bucket of group 4"),
        ("conjunction(5,1/2)", "condition 1 of 2 of conjunction 5, whose flow applies when all are met"),
        ("clone(ct_clear,resubmit(,8))", "on a copy: clear the conntrack state, continue in table 8"),
        ("learn(table=68,idle_timeout=30,cookie=0x1)", "add a flow for such packets to table 68, for 30 s"),
        ("move:NXM_OF_ETH_SRC[]->NXM_OF_ETH_DST[]", "copy the source MAC into the destination MAC"),
        ("check_pkt_larger(1400)->NXM_NX_REG0[0]", "set reg0[0] if the packet has more than 1400 bytes"),
    ],
)
def test_actions_in_words(actions: str, said: str) -> None:
    assert list(describe_actions(actions, OpenFlowContext())) == [said]


def test_a_rule_is_not_explained_as_a_table_of_ovn_controller() -> None:
    """In 25.03 table 44 is ovn-controller's own, whose flows have low priorities."""
    flow = " cookie=0x94d16af2, table=44, priority=3000,tcp,reg15=0x5,metadata=0x3,tp_dst=80 actions=drop"
    assert guess_release(parse_dump(flow)) is None
    assert release_by_tables([44]) == "25.03"
    assert release_by_tables([44], [44]) is None, "22.03 to 24.03 have other stages there"
