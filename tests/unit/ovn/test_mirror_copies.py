"""A mirror's copy is not the packet."""

import gzip

import pytest

from ko_tui.ovn.explain.trace.explain import explain_trace
from ko_tui.ovn.output import ofproto_trace, ovn_trace
from ko_tui.ovn.output.mirror_copies import own_actions
from ko_tui.ovn.output.sent_packets import sent_packets
from ko_tui.ovn.ovsdb.file import loads
from ko_tui.ovn.simulate.simulator import Simulator
from ko_tui.ovn.verdict import Verdict
from tests.support.folders import FIXTURES

PRINTED = (FIXTURES / "mirrors/ovn-trace.txt").read_text()


def test_the_verdict_and_the_stages_are_those_of_the_packet() -> None:
    explained = explain_trace(ovn_trace.parse(PRINTED))
    assert [(end.verdict, end.reason) for end in explained.outcomes] == [(Verdict.DROPPED, "acl")]
    assert [stage.effect.key for stage in explained.stages[1:]] == ["mirror", "denied", "acl"]
    assert explained.notes == ["A copy goes to the mirror port mp-a-m."]


def test_the_simulator_only_prints_the_copy() -> None:
    database = loads(gzip.decompress((FIXTURES / "southbound/mirror-26.09.db.gz").read_bytes()), "sb")
    simulation = Simulator(database).run(
        "a",
        'inport=="client" && eth.src==00:00:00:00:01:02 && eth.dst==00:00:00:00:01:03 && ip4.src==10.0.1.2 '
        "&& ip4.dst==10.0.1.3 && ip.ttl==64 && tcp.src==40000 && tcp.dst==8080",
    )
    assert simulation.text == PRINTED
    assert [each.stage for each in simulation.stages()] == [
        stage for _, stage in ovn_trace.parse(PRINTED).stages()
    ]


@pytest.mark.parametrize(
    ("verdict", "tunnels"), [("tunnel", ["172.18.0.2"]), ("output", [None]), ("dropped", [])]
)
def test_a_switch_sends_only_the_packet(verdict: str, tunnels: list[str | None]) -> None:
    trace = ofproto_trace.parse(
        gzip.decompress((FIXTURES / f"mirrors/{verdict}.txt.gz").read_bytes()).decode()
    )
    assert trace.verdict == verdict
    assert [
        sent.tunnel and sent.tunnel.dst for block in trace.blocks for sent in sent_packets(block)
    ] == tunnels


def test_the_kernel_datapath_loses_its_gre_tunnel_and_its_mirror_port() -> None:
    gre = "set(tunnel(tun_id=0x1,dst=192.0.2.9,ttl=64,flags(df|key))),4"
    geneve = "set(tunnel(tun_id=0x2,dst=192.0.2.2,ttl=64,tp_dst=6081,flags(df|key))),2"
    passes = [("ct(table=16)", f"3,{gre},recirc(0x1)"), ("output:1", f"3,{gre},{geneve},3")]
    assert list(own_actions(passes)) == ["recirc(0x1)", geneve]
