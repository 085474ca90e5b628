"""OpenFlow has the names and values of logical flows. The recordings are of one node with OVN 25.03.0 and OVS 3.5.0."""

import lzma
from textwrap import indent

import pytest

from ko_tui.backend.commands.explain.openflow import ExplainedDump
from ko_tui.backend.commands.explain.text import explain_text
from ko_tui.ovn.explain.openflow.fields import OpenFlowContext, assigned_values, logical_terms
from ko_tui.ovn.ovs_flow import matched_protocol
from tests.support.folders import FIXTURES

FOLDER = FIXTURES / "openflow"


def explained(text: str) -> ExplainedDump:
    [section] = explain_text(text).sections
    assert isinstance(section.content, ExplainedDump)
    return section.content


@pytest.mark.parametrize(
    ("stage", "action", "assignment"),
    [
        ("ls_in_acl_eval", "set_field:0x1000000000000/0x1000000000000->xreg4", "reg8[16] = 1"),
        ("ls_in_lb", "load:0xa600001->NXM_NX_XXREG1[96..127]", "reg4 = 10.96.0.1"),
        ("lr_in_admission", "load:0xa0000000001->NXM_NX_XXREG0[64..111]", "xreg0[0..47] = 0a:00:00:00:00:01"),
        ("lr_in_policy", "load:0x1->NXM_NX_REG10[0]", "flags.loopback = 1"),
        ("log_to_phy", "set_field:4196->vlan_vid", "vlan.vid = 100"),
        ("ls_in_qos", "mod_nw_tos:192", "ip.dscp = 48"),
    ],
)
def test_an_action_sets_the_field_of_its_logical_flow(stage: str, action: str, assignment: str) -> None:
    [(field, value)] = assigned_values(action, OpenFlowContext(stages=(stage,))).items()
    assert f"{field} = {value}" == assignment


@pytest.mark.parametrize(
    ("stage", "match", "logical"),
    [
        ("ls_in_acl_eval", "reg0=0x80/0x180", "reg0[7] == 1 && reg0[8] == 0"),
        ("lr_in_arp_resolve", "reg0=0xfd000000,reg1=0,reg2=0,reg3=0x2", "xxreg0 == fd00::2"),
        ("lr_in_network_id", "reg0=0xa100000/0xffff0000", "reg0 == 10.16.0.0/16"),
        ("lb_hairpin", "ct_mark=0x2/0x2,reg4=0xa600001", "ct_mark.natted == 1 && reg4 == 10.96.0.1"),
        ("ls_in_lb", "ct_state=+new-rpl,udp6,tp_dst=53", "ct.new && !ct.rpl && udp && ip6 && udp.dst == 53"),
        ("ls_in_pre_lb", "icmp6,icmp_type=135", "icmp6 && icmp6.type == 135"),
    ],
)
def test_a_match_has_the_terms_of_its_logical_flow(stage: str, match: str, logical: str) -> None:
    context = OpenFlowContext(stages=(stage,), protocol=matched_protocol(match))
    assert " && ".join(str(term) for _, term in logical_terms(match, context)) == logical


def test_a_register_has_no_meaning_where_that_is_in_doubt() -> None:
    assert OpenFlowContext(stages=("log_to_phy",)).register("reg0") is None
    assert OpenFlowContext(stages=("ls_in_lb", "lr_in_ip_routing")).register("xxreg1") is None
    assert OpenFlowContext(is_ovn=False).register("reg14") is None


def test_load_and_set_field_have_the_same_words() -> None:
    old, new = (
        {
            (flow.table, flow.priority, flow.matches): [
                phrase for phrase in flow.does if phrase.startswith("set")
            ]
            for flow in explained(lzma.decompress((FOLDER / name).read_bytes()).decode()).flows
            if flow.stages
        }
        for name in ("dump-flows-25.03.0.xz", "bridge-dump-flows-25.03.0.xz")
    )
    assert len(old) > 300
    assert old == new


@pytest.mark.parametrize("margin", ["", "  ", "    "])
def test_detrace_has_one_rule_for_each_line(margin: str) -> None:
    flows = explained(indent((FOLDER / "detrace-3.5.0.txt").read_text(), margin)).flows
    assert [flow.table for flow in flows] == [0, 8, 254, 9, 10, 11, 12, 13, 14]
    assert (flows[0].priority, flows[0].matches) == (100, "the OpenFlow input port is 1")
    assert flows[2].known
    assert "drop" not in flows[2].does
    assert "set the Service IP (reg4) to 10.96.0.1" in flows[-1].does
