"""Matches and actions in words: the common shapes literally, the rest without loss."""

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from ko_tui.ovn.explain.actions import action_sentences
from ko_tui.ovn.explain.flow import explain_flow, explain_lines
from ko_tui.ovn.explain.match import MatchContext, match_sentence
from ko_tui.ovn.explain.model import Sentence
from ko_tui.ovn.explain.objects import ObjectNames
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.texts.catalog import text_for
from ko_tui.texts.i18n import set_language
from tests.support.folders import FIXTURES
from tests.unit.explain_fixtures import lflow_lists

MATCHES = [
    ("", "tcp.flags == 0x12", "Exactly syn|ack is set in the TCP flags"),
    ("", "tcp.flags == 2/18", "Syn is set in the TCP flags and ack is not set in the TCP flags"),
    ("", "ip4.src[24..31] == 10", "The source IP[24..31] is 10"),
    ("", "!reg0[30]", "The register reg0[30] is 0"),
    ("ls_in_l2_unknown", 'outport == "none"', "The output port is none"),
    ("ls_in_l2_lkup", "eth.dst == $svc_monitor_mac", "The destination MAC belongs to OVN's health checks"),
    (
        "lr_in_ip_input",
        "arp.tpa == $_rtr_lb_7_ip4",
        "The ARP target IP belongs to the Service addresses of the router",
    ),
    ("", "1", "Any packet"),
    ("", "0", "No packet"),
    ("", "ip4", "It is IPv4"),
    ("", "!ct.est", "It does not belong to an established connection"),
    ("", "eth.src[40]", "The source MAC is a multicast address"),
    ("", "nd_ra", "It is a router advertisement"),
    ("", "ct.new && !ct.est", "It starts a new connection"),
    ("", "ip && ct.trk", "It is an IP packet and it has passed through the connection tracker"),
    ("", "ip4.dst == 0.0.0.0/0", "Any destination IP"),
    ("", "ip4 && ip4.src == 10.16.0.0/16", "The source IP is in 10.16.0.0/16"),
    (
        "ls_in_lb",
        "ct.new && ip4.dst == 10.96.0.10 && udp.dst == 53",
        "It starts a new connection and the destination is 10.96.0.10:53 (UDP)",
    ),
    (
        "ls_in_lb",
        "ct.new && ip6.dst == fd00:10:96::a && tcp.dst == 53",
        "It starts a new connection and the destination is [fd00:10:96::a]:53 (TCP)",
    ),
    ("", "tcp.dst == {80, 443}", "The TCP destination port is one of 80 (HTTP), 443 (HTTPS)"),
    ("", "0 < tcp.dst <= 1024", "The TCP destination port is between 1 and 1024"),
    ("", "tcp.dst != 22", "The TCP destination port is not 22 (SSH)"),
    ("", "!(tcp.dst == 22)", "The TCP destination port is not 22 (SSH)"),
    ("", "icmp4.type == 8 && icmp4.code == 0", "The ICMP type is 8 (echo request) and the ICMP code is 0"),
    (
        "",
        "arp.tpa == 10.16.0.1 && arp.op == 1",
        "The ARP target IP is 10.16.0.1 and the ARP operation is 1 (request)",
    ),
    ("", 'inport == "web-0.default"', "The input port is web-0.default (Pod default/web-0)"),
    ("", 'outport == "node-worker"', "The output port is node-worker (Node worker)"),
    (
        "ls_out_acl",
        "outport == @np1.prod && ip4",
        "The output port belongs to port group np1.prod (NetworkPolicy prod/np1) and it is IPv4",
    ),
    (
        "ls_in_acl",
        "ip4.dst == $ovn.sg.sg.web.associated.v4",
        "The destination IP belongs to address set ovn.sg.sg.web.associated.v4 (SecurityGroup sg-web)",
    ),
    ("ls_in_pre_stateful", "reg0[2] == 1", "Services need conntrack"),
    ("ls_in_stateful", "reg0[13] == 0", "The ACL has no label"),
    (
        "ls_in_hairpin",
        "(reg0[6] == 1 || reg0[12] == 1)",
        "The sender is its own endpoint or the packet is a hairpin reply",
    ),
    (
        "lr_in_arp_resolve",
        'outport == "ovn-cluster-join" && reg0 == 100.64.0.2',
        "The output port is ovn-cluster-join and the next hop (reg0) is 100.64.0.2",
    ),
    ("ls_in_acl_action", "reg8[30..31] == 1", "The ACL tier (reg8[30..31]) is 1 (AdminNetworkPolicy)"),
    ("lr_out_snat", 'is_chassis_resident("cr-x")', "This is the node that hosts cr-x (GatewayPort x)"),
    ("", "ct_mark.blocked == 1", "The connection was blocked by an ACL"),
    ("", "no such thing", "no such thing (not recognised)"),
]
ACTIONS = [
    (
        "",
        "ct_commit(ct_mark=7/15);",
        "Commit the connection to conntrack, with:",
    ),
    (
        "",
        "igmp; handle_bfd_msg();",
        "Hand the IGMP or MLD message to ovn-controller. Hand the BFD message to ovn-controller",
    ),
    ("lr_out_egr_loop", 'outport = ""; reg1 = 0; reg5 = 0;', "Clear the output port. Clear reg1. Clear reg5"),
    ("lr_in_ip_routing_pre", "reg7 = 0;", "Set the route table (reg7) to 0 (main table)"),
    (
        "ls_in_lb",
        "reg4 = ct_nw_dst();",
        "Set the Service IP (reg4) to the original destination IP of the connection",
    ),
    (
        "ls_in_l2_lkup",
        "outport = get_fdb(eth.dst);",
        "Set the output port to the port where the destination MAC was learned",
    ),
    ("ls_in_l2_lkup", "handle_svc_check(inport);", "Hand the health check reply to ovn-controller"),
    ("", "next;", "Continue to the next table"),
    ("ls_out_acl_action", "next(6);", "Continue to table 6 (ls_out_acl_eval)"),
    (
        "ls_in_acl",
        "next(pipeline=egress, table=5);",
        "Continue in the egress pipeline, at table 5 (ls_out_acl_hint)",
    ),
    ("", "output;", "Send it out of the output port"),
    ("", "drop;", "Drop it"),
    ("", "ip.ttl--;", "Decrement TTL"),
    ("", "eth.dst <-> eth.src;", "Swap the destination MAC and the source MAC"),
    ("ls_in_pre_lb", "reg0[2] = 1;", "Set reg0[2]: Services need conntrack"),
    ("ls_in_acl_action", "reg8[17] = 0;", "Clear reg8[17]: no drop verdict is pending"),
    ("lr_in_ip_routing", "reg0 = ip4.dst;", "Copy the destination IP into the next hop (reg0)"),
    ("", "flags.loopback = 1;", "Note: it may leave via its input port"),
    ("", "outport = inport;", "Choose the input port as output port: the packet goes back"),
    ("", 'outport = "_MC_flood";', "Choose the group _MC_flood as output: all ports of the switch"),
    (
        "",
        "ct_lb_mark(backends=10.16.0.4:53,10.16.0.5:53);",
        "Pick one of 2 endpoints (10.16.0.4:53, 10.16.0.5:53) and rewrite the destination",
    ),
    ("", "ct_lb_mark(backends=10.16.0.4:53);", "Rewrite the destination to the only endpoint 10.16.0.4:53"),
    (
        "",
        'ct_lb(backends=10.0.0.1:80,10.0.0.2:80; hash_fields="ip_dst,ip_src"; force_snat);',
        "Pick one of 2 endpoints (10.0.0.1:80, 10.0.0.2:80) and rewrite the destination; packets with the same "
        "destination IP, source IP always get the same one; replies must come back through here (force SNAT)",
    ),
    ("", "ct_lb_mark;", "Look up the connection in conntrack; a known Service connection is translated"),
    ("", "ct_snat(172.19.0.11);", "Rewrite the source to 172.19.0.11"),
    ("", "ct_dnat(10.16.0.9);", "Rewrite the destination to 10.16.0.9"),
    ("", "ct_snat;", "Translate the source back if the connection is known"),
    ("", "ct_next;", "Look up the connection in conntrack"),
    (
        "",
        "ct_commit { ct_mark.blocked = 0; };",
        "Commit the connection to conntrack, with:",
    ),
    (
        "ls_in_pre_hairpin",
        "reg0[6] = chk_lb_hairpin();",
        "reg0[6] = hairpin traffic",
    ),
    (
        "lr_in_learn_neighbor",
        "put_arp(inport, arp.spa, arp.sha);",
        "Learn that the ARP sender IP belongs to the ARP sender MAC",
    ),
    (
        "ls_out_acl_eval",
        'log(name="prod/np1", verdict=drop, severity=warning);',
        "Write an ACL log line: name prod/np1, verdict drop, severity warning",
    ),
    (
        "lr_in_ip_routing",
        "reg8[16..31] = select(1=100, 2=100);",
        "Choose the ECMP member (reg8[16..31]) among 2 by weight (1=100, 2=100)",
    ),
    ("", "teleport(now);", "teleport(now); (not recognised)"),
]


@pytest.mark.parametrize(("stage", "match", "wanted"), MATCHES)
def test_common_matches_are_said_shortly(stage, match, wanted):
    assert match_sentence(match, MatchContext("25.03", stage)).text == wanted


@pytest.mark.parametrize(("stage", "action", "wanted"), ACTIONS)
def test_actions_are_said_with_their_arguments(stage, action, wanted):
    said = action_sentences(action, MatchContext("25.03", stage))
    assert ". ".join(sentence.text for sentence in said) == wanted


def test_a_nested_match_is_a_nested_list():
    said = match_sentence(
        "ip && (!ct.est || (ct.est && ct_mark.blocked == 1)) && "
        '(inport == {"a", "b"} || (ip4.src == 10.0.0.0/8 && tcp.dst == {1, 2, 3}))',
        MatchContext("23.03", "ls_in_acl"),
    )
    assert said.text == "All of these are true"
    assert [child.text for child in said.children][:2] == [
        "it is an IP packet",
        "at least one of these is true",
    ]
    assert said.children[1].children[1].source == "ct.est && ct_mark.blocked == 1"


def test_known_addresses_and_ports_are_named():
    pod = ObjectRef("Pod", "coredns", namespace="kube-system")
    names = ObjectNames(addresses={"10.16.0.4": pod}, ports={"weird": pod})
    context = MatchContext("25.03", "ls_in_lb", names)
    assert (
        "10.16.0.4:53 (Pod kube-system/coredns)"
        in action_sentences("ct_lb_mark(backends=10.16.0.4:53);", context)[0].text
    )
    assert (
        match_sentence('inport == "weird"', context).text
        == "The input port is weird (Pod kube-system/coredns)"
    )


def test_chinese_sentences():
    set_language("zh")
    context = MatchContext("25.03", "ls_in_lb")
    assert match_sentence("ct.new && ip4.dst == 10.96.0.10 && udp.dst == 53", context).text == (
        "是新连接的第一个报文，并且目的为 10.96.0.10:53（UDP）"
    )
    said = action_sentences("ct_lb_mark(backends=10.16.0.4:53,10.16.0.5:53);", context)[0]
    assert said.text == "从 2 个端点（10.16.0.4:53、10.16.0.5:53）中选一个并改写目的"


@pytest.mark.parametrize(
    ("match", "wanted"),
    [
        ("inport == @pods && arp.op == 1", "输入端口属于端口组 pods，并且 ARP 操作为 1（请求）"),
        ("ip.ttl == 2 && tcp.dst == 80", "TTL 为 2，并且 TCP 目的端口为 80（HTTP）"),
        ("reg0 == 10.16.0.1 || reg7 == 0", "下一跳（reg0）为 10.16.0.1，或者路由表（reg7）为 0（主表）"),
    ],
)
def test_chinese_has_spaces_only_beside_latin_words(match, wanted):
    set_language("zh")
    assert match_sentence(match, MatchContext("25.03", "lr_in_ip_routing")).text == wanted


def test_what_a_blank_holds_keeps_its_own_spaces():
    set_language("zh")
    name = 'log(name="禁止 访问 （外网） ", verdict=drop);'
    said = action_sentences(name, MatchContext("25.03", "ls_in_acl"))[0]
    assert said.text == "写 ACL 日志：名字禁止 访问 （外网） ，结论 drop，级别 info"


@pytest.mark.parametrize("lang", ["en", "zh"])
@pytest.mark.parametrize("version", ["22.03", "25.03"])
def test_every_recorded_flow_is_said_whole(lang, version):
    raw = text_for("raw", text="")
    count = 0
    for line in (FIXTURES / "language" / f"flows-{version}.tsv").read_text().splitlines():
        pipeline, _, match, actions = line.split("\t")
        flow = explain_flow(f"ls_{pipeline[:2]}_acl", match, actions, version=version)
        assert raw not in flow.match.text, match
        for sentence in flow.actions:
            assert sentence.text and raw not in sentence.text, (actions, sentence.text)
        count += 1
    assert count > 100


@pytest.mark.parametrize("name", sorted(lflow_lists()))
def test_lflow_lists_are_explained(name):
    flows = list(explain_lines(lflow_lists()[name]))
    assert len(flows) > 50
    assert all(flow.known and flow.title and flow.match.text and flow.actions for flow in flows)
    assert all(flow.datapath and flow.pipeline in ("ingress", "egress") for flow in flows)
    allowed = [flow for flow in flows if flow.use.startswith("NetworkPolicy")]
    assert "-ovs" in name or allowed


def _texts(sentence: Sentence):
    yield sentence.text
    for child in sentence.children:
        yield from _texts(child)


@settings(max_examples=200, deadline=None)
@given(st.text(max_size=80))
def test_no_text_is_refused(text):
    context = MatchContext("25.03", "ls_in_acl")
    assert all(_texts(match_sentence(text, context)))
    for sentence in action_sentences(text, context):
        assert all(_texts(sentence))


def test_braces_of_a_cluster_are_only_text():
    said = match_sentence('inport == "{words.__class__} {0}"', MatchContext())
    assert said.text == "The input port is {words.__class__} {0}"
