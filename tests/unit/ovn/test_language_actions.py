"""What the action language takes and refuses, with the place of the error, release by release."""

# ruff: noqa: E501

import pytest

from ko_tui.ovn.language.action_parser import parse
from ko_tui.ovn.language.actions import (
    DROP,
    Action,
    ActionCall,
    Assign,
    Exchange,
    Next,
    Pipeline,
    ResultCall,
    UnknownAction,
    to_text,
    to_trace_text,
    walk,
)
from ko_tui.ovn.language.arguments import ActionError, LbBackend, Members, Ports
from ko_tui.ovn.language.lexer import Format
from ko_tui.ovn.language.match import Constant, FieldRef, StringConstant
from ko_tui.ovn.versions import OvnVersion

ACTIONS: list[tuple[OvnVersion, str, str]] = [
    ("22.03", "drop;", "drop;"),
    ("22.03", "", "drop;"),
    ("22.03", "output;", "output;"),
    ("22.03", "next;", "next;"),
    ("22.03", "next(11);", "next(11);"),
    ("22.03", "next(table=3,pipeline=egress);", "next(pipeline=egress, table=3);"),
    ("22.03", "next(pipeline=egress);", "next(pipeline=egress);"),
    ("22.03", "tcp.dst=80;", "tcp.dst = 80;"),
    ("22.03", 'outport = "a b";', 'outport = "a b";'),
    ("22.03", "reg0[10] = vlan.pcp[1];", "reg0[10] = vlan.pcp[1];"),
    ("22.03", "outport <-> inport;", "outport <-> inport;"),
    ("22.03", "ip.ttl--;", "ip.ttl--;"),
    ("22.03", "icmp4.frag_mtu = 1500;", "icmp4.frag_mtu = 1500;"),
    ("22.03", "push(xxreg0);", "push(xxreg0);"),
    ("22.03", "pop(eth.dst);", "pop(eth.dst);"),
    ("22.03", "ct_next;", "ct_next;"),
    ("24.03", "ct_next(snat);", "ct_next(snat);"),
    ("22.03", "ct_commit { };", "ct_commit;"),
    ("22.03", "ct_commit { ct_mark.blocked = 1; };", "ct_commit { ct_mark.blocked = 1; };"),
    ("24.03", "ct_commit(ct_mark=0x1 ct_label=0/0x1);", "ct_commit(ct_mark=0x1, ct_label=0/0x1);"),
    ("22.03", "ct_commit_nat;", "ct_commit_nat;"),
    ("25.03", "ct_commit_nat(dnat);", "ct_commit_nat(dnat);"),
    ("24.03", "ct_commit_to_zone(snat);", "ct_commit_to_zone(snat);"),
    ("22.03", "ct_dnat(1.2.3.4);", "ct_dnat(1.2.3.4);"),
    ("22.03", "ct_snat_in_czone(fd00::1, 1 - 3000);", "ct_snat_in_czone(fd00::1,1-3000);"),
    ("22.03", "ct_snat;", "ct_snat;"),
    ("22.03", "ct_lb();", "ct_lb;"),
    ("22.03", "ct_lb_mark(backends=1.2.3.4:80 [fd00::1]:80,fd00::1,);", "ct_lb_mark(backends=1.2.3.4:80,[fd00::1]:80,fd00::1);"),
    ("22.03", 'ct_lb(backends=1.2.3.4; hash_fields="ip_src,ip_dst"; skip_snat);', 'ct_lb(backends=1.2.3.4; hash_fields="ip_src,ip_dst"; skip_snat);'),
    ("26.03", 'ct_lb_mark_local(backends="lsp":1.2.3.4:80; force_snat);', 'ct_lb_mark_local(backends="lsp":1.2.3.4:80; force_snat);'),
    ("22.03", "reg9[16..31] = select(1=50, 2=100, 3, );", "reg9[16..31] = select(1=50, 2=100, 3=100);"),
    ("25.03", 'reg0 = select(values=(1, 2); hash_fields="ip_src");', 'reg0 = select(values=(1=100, 2=100); hash_fields="ip_src");'),
    ("22.03", "clone { ip.ttl--; output; };", "clone { ip.ttl--; output; };"),
    ("22.03", "arp { };", "arp { drop; };"),
    ("22.03", "get_arp(outport, ip4.dst);", "get_arp(outport, ip4.dst);"),
    ("22.03", "put_nd(inport, nd.target, nd.tll);", "put_nd(inport, nd.target, nd.tll);"),
    ("22.03", "reg0[0] = lookup_arp_ip(inport, arp.spa);", "reg0[0] = lookup_arp_ip(inport, arp.spa);"),
    ("22.03", "outport = get_fdb(eth.dst);", "outport = get_fdb(eth.dst);"),
    ("22.12", "reg0[0] = check_in_port_sec();", "reg0[0] = check_in_port_sec();"),
    ("24.03", "reg1 = ct_nw_dst();", "reg1 = ct_nw_dst();"),
    ("26.03", "reg0[0..7] = ct_proto();", "reg0[0..7] = ct_proto();"),
    ("22.03", "reg0[0] = check_pkt_larger(1500);", "reg0[0] = check_pkt_larger(1500);"),
    ("22.03", 'reg0[0] = put_dhcp_opts(offerip = 1.2.3.4,dns_server={1.2.3.4} hostname="h");', 'reg0[0] = put_dhcp_opts(offerip = 1.2.3.4, dns_server = {1.2.3.4}, hostname = "h");'),
    ("22.03", "reg0[0] = put_dhcpv6_opts();", "reg0[0] = put_dhcpv6_opts();"),
    ("22.03", 'reg0[0] = put_nd_ra_opts(addr_mode = "dhcpv6_stateful", slla = ae:01:02:03:04:05);', 'reg0[0] = put_nd_ra_opts(addr_mode = "dhcpv6_stateful", slla = ae:01:02:03:04:05);'),
    ("25.03", "reg0[0] = dhcp_relay_req_chk(1.2.3.4, 1.2.3.4);", "reg0[0] = dhcp_relay_req_chk(1.2.3.4, 1.2.3.4);"),
    ("22.03", 'trigger_event(event = "empty_lb_backends", vip = "1.2.3.4:80", protocol = "tcp");', 'trigger_event(event = "empty_lb_backends", vip = "1.2.3.4:80", protocol = "tcp");'),
    ("22.03", 'log(severity=alert verdict=drop, name="a");', 'log(name="a", verdict=drop, severity=alert);'),
    ("24.03", 'log(verdict=pass, meter="m");', 'log(verdict=pass, severity=info, meter="m");'),
    ("22.12", "sample(probability=100,collector_set=2,obs_domain=3,obs_point=$cookie);", "sample(probability=100,collector_set=2,obs_domain=3,obs_point=$cookie);"),
    ("25.03", "sample(probability=65535,obs_point=ct_label.obs_point_id);", "sample(probability=65535,collector_set=0,obs_domain=0,obs_point=ct_label.obs_point_id);"),
    ("22.03", "set_queue(61440);", "set_queue(61440);"),
    ("22.03", "set_meter(100, 10);", "set_meter(100, 10);"),
    ("22.03", 'fwd_group(liveness="true", childports="a" "b");', 'fwd_group(liveness="true", childports="a", "b");'),
    ("22.12", "commit_ecmp_nh(ipv6=true, proto=sctp);", "commit_ecmp_nh(ipv6 = true, proto = sctp);"),
    ("22.12", 'commit_lb_aff(vip = "[fd00::1]:80", backend = "[fd00::1]", proto = tcp, timeout = 30);', 'commit_lb_aff(vip = "[fd00::1]:80", backend = "[fd00::1]", proto = tcp, timeout = 30);'),
    ("22.03", 'bind_vport("v", inport);', 'bind_vport("v", inport);'),
    ("22.03", "handle_bfd_msg();", "handle_bfd_msg();"),
    ("22.03", "ct_clear;", "ct_clear;"),
    ("25.03", "flood_remote;", "flood_remote;"),
    ("26.03", 'mirror("m");', 'mirror("m");'),
]  # fmt: skip


@pytest.mark.parametrize(("version", "text", "canonical"), ACTIONS, ids=[a[1] for a in ACTIONS])
def test_action_and_text(version: OvnVersion, text: str, canonical: str) -> None:
    made = parse(text, version=version)
    assert to_text(made) == canonical
    assert parse(canonical, version=version) == made
    assert parse(text, version=version, strict=False) == made


IP4 = Constant(0x01020304, Format.IPV4)
IP6 = Constant(0xFD << 120 | 1, Format.IPV6)
TREES: list[tuple[str, Action]] = [
    ("", DROP),
    ("next(table=3, pipeline=egress);", Next("egress", 3)),
    ("tcp.dst = 80;", Assign(FieldRef("tcp.dst"), Constant(80))),
    ("outport <-> inport;", Exchange(FieldRef("outport"), FieldRef("inport"))),
    ("ip.ttl--;", ActionCall("ip.ttl--")),
    ("ct_next(snat);", ActionCall("ct_next", {"zone": "snat"})),
    ("ct_commit { };", ActionCall("ct_commit")),
    ("arp { };", ActionCall("arp", actions=(DROP,))),
    ("ct_snat(fd00::1, 1 - 3000);", ActionCall("ct_snat", {"address": IP6, "ports": Ports(1, 3000)})),
    (
        "ct_lb_mark(backends=1.2.3.4:80 [fd00::1]:80,fd00::1,; skip_snat);",
        ActionCall(
            "ct_lb_mark",
            {"backends": (LbBackend(IP4, 80), LbBackend(IP6, 80), LbBackend(IP6)), "skip_snat": True},
        ),
    ),
    (
        "reg0 = select(1=50, 3);",
        ResultCall("select", {"members": Members(((1, 50), (3, 100)))}, field=FieldRef("reg0")),
    ),
    (
        'log(severity=alert verdict=drop, name="a");',
        ActionCall("log", {"name": StringConstant("a"), "verdict": "drop", "severity": "alert"}),
    ),
    (
        "reg0[0] = lookup_arp_ip(inport, arp.spa);",
        ResultCall(
            "lookup_arp_ip",
            {"port": FieldRef("inport"), "address": FieldRef("arp.spa")},
            field=FieldRef("reg0", 0, 0),
        ),
    ),
]


@pytest.mark.parametrize(("text", "action"), TREES)
def test_action_and_tree(text: str, action: Action) -> None:
    assert parse(text) == [action]


REFUSED: list[tuple[OvnVersion, str, int]] = [
    ("25.03", "drop; next;", 0),
    ("25.03", "next; drop;", 6),
    ("25.03", "next(10;", 7),
    ("25.03", "next(30);", 0),
    ("25.03", "next(pipeline=both);", 14),
    ("25.03", "output", 6),
    ("25.03", "inport[1] = 1;", 0),
    ("25.03", "ip.proto[1] = 1;", 0),
    ("25.03", "eth.dst[40] == 1;", 12),
    ("25.03", "ip = 1;", 0),
    ("25.03", "ip.proto = 6;", 0),
    ("25.03", 'inport = {"a", "b"};', 9),
    ("25.03", "reg0[0] = vlan.present;", 10),
    ("25.03", "reg0 = reg1[0..10];", 7),
    ("25.03", "inport = reg0;", 9),
    ("25.03", "reg0[0..7] <-> ip.proto;", 15),
    ("25.03", "ip.ttl", 0),
    ("25.03", "pkt.mark = foo;", 11),
    ("25.03", 'pkt.mark = "foo";', 11),
    ("25.03", "reg0 = $set;", 7),
    ("25.03", "ct_mark = 1;", 0),
    ("25.03", "ct_commit { reg0 = 1; };", 12),
    ("25.03", "ct_commit { clone { ct_mark = 1; }; };", 20),
    ("25.03", "ct_commit(ct_mark=1);", 9),
    ("23.03", "ct_next(dnat);", 7),
    ("25.03", "ct_next(both);", 8),
    ("25.03", "ct_lb(192.168.1.2:80);", 6),
    ("25.03", "ct_lb(backends=192.168.1.2:123456);", 27),
    ("25.03", "ct_lb(backends=fd00::1/64);", 15),
    ("25.03", "ct_lb(backends=1.2.3.4; hash_fields=ip_src);", 36),
    ("25.03", "ct_dnat(1.2.3.0/24);", 8),
    ("25.03", "ct_dnat(1.2.3.4, 0);", 17),
    ("25.03", "ct_dnat(1.2.3.4, 9-9);", 19),
    ("25.03", "reg0 = select(1);", 15),
    ("25.03", "reg0 = select(1=0, 2);", 16),
    ("25.03", "reg0[0..14] = select(1, 2);", 0),
    ("24.03", 'reg0 = select(values=(1, 2); hash_fields="a");', 14),
    ("25.03", "clone { drop; next; };", 8),
    ("25.03", "clone { next; ", 14),
    ("25.03", "get_arp(reg0, ip4.dst);", 8),
    ("25.03", "get_arp(inport, eth.dst);", 16),
    ("25.03", "reg0 = lookup_arp(inport, arp.spa, arp.sha);", 0),
    ("25.03", "reg0[0] = dns_lookup(5);", 21),
    ("25.03", "reg0[0] = put_dhcp_opts(router = 1.2.3.4);", 40),
    ("25.03", "reg0[0] = put_dhcp_opts(offerip = 1.2.3.4, bogus = 1);", 43),
    ("25.03", 'reg0[0] = put_dhcp_opts(offerip = "x");', 34),
    ("23.03", 'reg0[0] = put_dhcpv6_opts(fqdn = "x");', 26),
    ("25.03", 'trigger_event(event = "other");', 22),
    ("25.03", "log(severity=info);", 17),
    ("25.03", "log(verdict=maybe);", 12),
    ("23.03", "log(verdict=pass);", 12),
    ("25.03", "sample(probability=0);", 19),
    ("25.03", "sample(probability=1,obs_domain=256);", 32),
    ("24.03", "sample(probability=1,obs_point=reg0);", 31),
    ("25.03", "set_queue(61441);", 10),
    ("25.03", "set_meter(0);", 10),
    ("25.03", "commit_ecmp_nh(ipv6=maybe, proto=tcp);", 20),
    ("25.03", "ct_lb_mark_local;", 0),
    ("22.03", "mac_cache_use;", 0),
    ("25.03", "nonsense;", 0),
    ("25.03", "outport = ^var;", 10),
    ("25.03", "^var;", 0),
    ("25.03", "set_queue(;", 10),
]


@pytest.mark.parametrize(("version", "text", "offset"), REFUSED, ids=[r[1] for r in REFUSED])
def test_refused_with_its_place(version: OvnVersion, text: str, offset: int) -> None:
    with pytest.raises(ActionError) as caught:
        parse(text, version=version)
    assert caught.value.offset == offset
    assert caught.value.message
    assert any(isinstance(a, UnknownAction) for a in walk(parse(text, version="25.03", strict=False))) or (
        # Not strict: another release's actions are read, and lengths of pipelines do not matter.
        version != "25.03" or text in ("next(30);", "ct_commit(ct_mark=1);", "ct_lb_mark_local;")
    )


PRINTED: list[tuple[OvnVersion, Pipeline, int, str, str]] = [
    ("23.03", "ingress", 0, "next(1); next(2);", "next; next(2);"),
    ("23.03", "ingress", 6, "next(pipeline=ingress, table=7);", "next;"),
    ("23.03", "egress", 6, "next(pipeline=ingress);", "next(pipeline=ingress, table=7);"),
    (
        "23.03",
        "egress",
        6,
        "clone { arp { next(pipeline=egress, table=9); }; };",
        "clone { arp { next(9); }; };",
    ),
    ("23.03", "ingress", 0, "ct_next; ct_commit_nat;", "ct_next; ct_commit_nat;"),
    ("25.03", "ingress", 0, "clone { ct_next(snat); };", "clone { ct_next(snat); };"),
]


@pytest.mark.parametrize(("version", "pipeline", "table", "text", "wanted"), PRINTED)
def test_printed_as_ovn_does(
    version: OvnVersion, pipeline: Pipeline, table: int, text: str, wanted: str
) -> None:
    made = parse(text, version=version, pipeline=pipeline, table=table)
    assert to_trace_text(made, pipeline, table) == wanted
    again = parse(wanted, version=version, pipeline=pipeline, table=table)
    assert to_trace_text(again, pipeline, table) == wanted


def test_the_pipelines_length_bounds_next() -> None:
    parse("next;", table=28)
    with pytest.raises(ActionError):
        parse("next;", table=29)
    parse("next(pipeline=ingress, table=33);", version="26.03", pipeline="egress")
    with pytest.raises(ActionError):
        parse("next(pipeline=egress, table=16);", version="26.03")
    assert Next().target("egress", 4) == ("egress", 5)
    assert Next("ingress", 9).target("egress", 4) == ("ingress", 9)


def test_nesting_has_a_limit() -> None:
    deepest = "clone { " * 31 + "}; " * 31
    assert to_text(parse(deepest)).count("clone") == 31
    with pytest.raises(ActionError):
        parse("clone { " * 32 + "}; " * 32)
    assert parse("clone { " * 5000 + "}; " * 5000, strict=False)


def test_unknown_actions_are_kept() -> None:
    text = 'next; fly_away(to = "the; moon"); clone { ct_sparkle { a; }; output; }; drop'
    made = parse(text, strict=False)
    unknown = [a for a in walk(made) if isinstance(a, UnknownAction)]
    assert [a.text for a in unknown] == ['fly_away(to = "the; moon");', "ct_sparkle { a; };", "drop"]
    assert unknown[0].offset == 6 and unknown[0].message
    assert made[0] == Next()
    assert isinstance(made[2], ActionCall) and made[2].actions[1] == ActionCall("output")
    assert to_text(made) == text.replace("{ ct", "{ ct")


def test_a_broken_token_ends_what_can_be_read() -> None:
    made = parse('output; clone { next; "oh', strict=False)
    assert made[0] == ActionCall("output")
    assert [a.text for a in walk(made) if isinstance(a, UnknownAction)] == ['clone { next; "oh']
