"""Packets sent through Open vSwitch fare as ko-tui says, on a fixed handful of random clusters."""

from random import Random

from ko_tui.ovn.output.trace_model import recirculations
from ko_tui.ovn.ovsdb.file import loads
from ko_tui.ovn.simulate.conntrack import Tracker
from ko_tui.ovn.simulate.options import SimulationOptions
from ko_tui.ovn.simulate.simulator import Simulator, simulate_in_network
from tests.lab.differential.dataplane import DataPlane
from tests.lab.differential.layout import lay_out
from tests.lab.differential.packets import Request
from tests.lab.differential.real import ATTEMPTS, bindings_of, judge, send, told
from tests.support.prerequisites import needs_dataplane

SEED = 9
PACKETS = 120
SECONDS = 40  # a slow machine judges fewer packets, not for longer

pytestmark = needs_dataplane


def test_sent_packets_fare_as_the_verdict_says() -> None:
    judgement = judge(PACKETS, SEED, seconds=SECONDS)
    assert not judgement.wrong, "\n\n".join(map(str, judgement.wrong[:3]))
    assert judgement.kinds["delivered"] > 0


KNOWN = """
sb chassis-add ch1 geneve 127.0.0.1
ls-add in
ls-add out
lr-add gr
set Logical_Router gr options:chassis=ch1
lrp-add gr gr-in 0a:01:00:00:05:01 10.5.0.1/24 fd05::1/64
set Logical_Router_Port gr-in ipv6_ra_configs:address_mode=slaac
lrp-add gr gr-out 0a:01:00:00:05:02 172.20.0.1/24
attach in gr-in
attach out gr-out
ls-add far
lr-add dr
lrp-add dr dr-far 0a:01:00:00:05:03 10.6.0.1/24
attach far dr-far
lrp-add dr dr-gr 0a:01:00:00:05:04 100.65.5.2/24 peer=gr-dr
lrp-add gr gr-dr 0a:01:00:00:05:05 100.65.5.1/24 peer=dr-gr
lr-route-add gr 10.6.0.0/24 100.65.5.2
lsp-add far f -- lsp-set-addresses f "0a:00:00:00:06:0a 10.6.0.10"
lsp-add out wire -- lsp-set-type wire localnet -- lsp-set-addresses wire unknown
lsp-set-options wire network_name=phys
lsp-add in a -- lsp-set-addresses a "0a:00:00:00:05:0a 10.5.0.10"
lsp-set-port-security a "0a:00:00:00:05:0a 10.5.0.0/24"
lsp-add in b -- lsp-set-addresses b "0a:00:00:00:05:0b 10.5.0.11"
lr-nat-add gr snat 172.20.0.1 10.5.0.0/24
lr-nat-add gr dnat_and_snat 172.20.0.9 10.5.0.11
create Chassis_Template_Var chassis=ch1 variables={BAD=10.5.0.66}
acl-add in to-lport 1001 "ip4.src == ^BAD" drop
acl-add in to-lport 1002 "ip4.src == $typo" drop
acl-add in to-lport 1003 "tcp.dst == 23" reject
lb-add lb 10.96.5.1:80 10.5.0.10:8080
lb-add lb 10.96.5.1:81 10.5.0.10:8081
lb-add lb 10.96.5.1:82 10.5.0.10:8082
ls-lb-add in lb
lb-add sticky 10.96.5.2:80 10.5.0.10:8080
lb-add sticky-udp 10.96.5.2:81 10.5.0.10:8080 udp
set Load_Balancer sticky options:affinity_timeout=60
set Load_Balancer sticky-udp options:affinity_timeout=60
ls-lb-add in sticky
ls-lb-add in sticky-udp
ls-add bare
lsp-add bare s -- lsp-set-addresses s "0a:00:00:00:07:0a 10.7.0.10"
lsp-add bare t -- lsp-set-addresses t "0a:00:00:00:07:0b 10.7.0.11"
acl-add bare to-lport 1 ip allow-stateless
acl-add bare to-lport 2 "udp && ip4.src == 10.7.0.10" drop
lb-add own 10.96.7.1:80 10.7.0.10:8080 udp
ls-lb-add bare own
lr-add er
lrp-add er er-bare 0a:01:00:00:07:01 10.7.0.1/24
attach bare er-bare
lr-route-add er 0.0.0.0/0 10.7.0.20
lr-policy-add er 10 "ip4.dst == 10.8.0.0/16" reroute 10.7.0.20,10.7.0.21
"""
FROM_A = 'inport == "a" && eth.src == 0a:00:00:00:05:0a && ip.ttl == 64 && tcp.src == 40000 && tcp.flags == 2'
FROM_OUTSIDE = (
    'inport == "wire" && eth.src == 0a:00:00:00:00:99 && eth.dst == 0a:01:00:00:05:02 && ip4.src == 172.20.0.50 && '
    "ip.ttl == 64 && tcp.src == 40000 && tcp.flags == 2"
)
FROM_S = 'inport == "s" && eth.src == 0a:00:00:00:07:0a && ip4.src == 10.7.0.10 && ip.ttl == 64'
TO_B = "eth.dst == 0a:00:00:00:05:0b && ip4.dst == 10.5.0.11"
TO_SERVICE = "eth.dst == 0a:01:00:00:05:01 && ip4.src == 10.5.0.10 && ip4.dst == 10.96.5.1"
SENT = {
    f"{FROM_A} && {TO_B} && ip4.src == 10.5.0.77 && tcp.dst == 80": "delivered",  # port security by subnet
    f"{FROM_A} && {TO_B} && ip4.src == 10.5.0.66 && tcp.dst == 80": "dropped",  # a template variable
    f"{FROM_A} && {TO_B} && ip4.src == 10.5.0.10 && tcp.dst == 23": "rejected",  # its reset arrives
    **{f"{FROM_A} && {TO_SERVICE} && tcp.dst == {port}": "delivered" for port in (80, 81, 82)},  # to itself
    # Before OVN 25.03 nothing passes between a gateway router and a distributed one that are connected directly.
    f"{FROM_A} && eth.dst == 0a:01:00:00:05:01 && ip4.src == 10.5.0.10 && ip4.dst == 10.6.0.10 && tcp.dst == 80": "",
    'inport == "b" && eth.src == 0a:00:00:00:05:0b && eth.dst == 33:33:00:00:00:02 && ip6.src == fe80::b && '
    "ip6.dst == ff02::2 && ip.ttl == 255 && nd_rs": "replied",  # by the router's advertisement
    f"{FROM_OUTSIDE} && ip4.dst == 10.5.0.11 && tcp.dst == 80": "delivered",  # past a gateway router's source NAT
    f"{FROM_OUTSIDE} && ip4.dst == 172.20.0.9 && tcp.dst == 80": "delivered",
    # To itself by its Service: without conntrack on the way out, rules still see the pod's own address as the source.
    f"{FROM_S} && eth.dst == 0a:01:00:00:07:01 && ip4.dst == 10.96.7.1 && udp.src == 5000 && udp.dst == 80": "dropped",
    # The router's copy is hashed for one of two next hops, and the other copies are lost.
    f"{FROM_S} && eth.dst == 01:00:5e:01:02:03 && ip4.dst == 10.8.0.1 && ip.proto == 47": "resolve",
}


# From a Service of the switch to one of the router, and from there to a floating address.
LONG = """
sb chassis-add ch1 geneve 127.0.0.1
lb-add first 10.96.0.1:80 10.96.0.3:80
lb-add second 10.96.0.3:80 172.20.0.9:80
lb-add web 10.96.0.2:80 10.2.0.10:80,10.2.0.11:80
ls-add a -- ls-lb-add a first -- ls-lb-add a web
ls-add b -- ls-lb-add b web
ls-add out
lr-add r -- lr-lb-add r second
lrp-add r r-a 0a:01:00:00:01:01 10.1.0.1/24
lrp-add r r-b 0a:01:00:00:02:01 10.2.0.1/24
lrp-add r r-out 0a:01:00:00:03:01 172.20.0.1/24
lrp-set-gateway-chassis r-out ch1 100
lr-route-add r 0.0.0.0/0 172.20.0.2 r-out
attach a r-a
attach b r-b
attach out r-out
lsp-add a a1 -- lsp-set-addresses a1 "0a:00:00:00:01:0a 10.1.0.10"
lsp-add b b1 -- lsp-set-addresses b1 "0a:00:00:00:02:0a 10.2.0.10"
lsp-add b b2 -- lsp-set-addresses b2 "0a:00:00:00:02:0b 10.2.0.11"
lr-nat-add r snat 172.20.0.1 10.1.0.0/24
lr-nat-add r dnat_and_snat 172.20.0.9 10.2.0.10
"""


def test_the_datapath_drops_what_recirculates_too_often() -> None:
    """Open vSwitch allows 6 recirculations in userspace, since 3.3 8."""
    from_a1 = 'inport == "a1" && eth.src == 0a:00:00:00:01:0a && eth.dst == 0a:01:00:00:01:01 && ip.ttl == 64'
    with DataPlane() as ovn:
        assert not lay_out(ovn, LONG.strip().splitlines(), Random(1))
        ovn.plug(loads(ovn.southbound(), "southbound").table("Port_Binding").rows())
        simulator, lost = Simulator(loads(ovn.southbound(), "southbound")), {}
        for port, address in enumerate(("10.96.0.1", "10.96.0.2", "172.20.0.9", "10.2.0.10"), 40000):
            packet = f"{from_a1} && ip4.src == 10.1.0.10 && ip4.dst == {address} && tcp.src == {port} && "
            packet += "tcp.dst == 80 && tcp.flags == 2"
            dropped = ovn.gave_up()
            send(ovn, simulator, Request(None, packet), port)
            stages = simulator.run(None, packet, SimulationOptions(tracker=Tracker())).tree().stages()
            lost[recirculations(stage for _, stage in stages)] = ovn.gave_up() > dropped
        allowed = max(count for count, is_lost in lost.items() if not is_lost)
        assert lost == {count: count > allowed for count in lost} and any(lost.values()), lost


def test_known_faults_of_ovn_trace_are_none_of_the_verdict() -> None:
    with DataPlane() as ovn:
        refused = lay_out(ovn, KNOWN.strip().splitlines(), Random(1))
        assert not refused
        ovn.plug(loads(ovn.southbound(), "southbound").table("Port_Binding").rows())
        simulator = Simulator(loads(ovn.southbound(), "southbound"))
        for tag, (microflow, expected) in enumerate(SENT.items(), 1):
            real, wrong = send(ovn, simulator, Request(None, microflow), tag)
            assert not expected or real.kind == expected, microflow
            assert wrong is None, str(wrong)
            # People leave the flags out: then the packet is the first of its connection.
            packet = (None, microflow.replace(" && tcp.flags == 2", ""), SimulationOptions())
            traced = simulator.run(*packet)
            shown = simulate_in_network(simulator, traced) or traced
            verdict, _ = told(shown, microflow.split('"')[1], bindings_of(simulator))
            assert verdict.kind == real.kind, microflow
        # TCP and UDP of a sticky Service lead to one endpoint: before OVN 25.03 their flows are equal, and a client
        # that is the endpoint reaches itself by one of them only. The first packet just selects the endpoint.
        tcp = f"{FROM_A} && {TO_SERVICE} && tcp.dst == 80".replace("10.96.5.1", "10.96.5.2")
        udp = (
            tcp.replace(" && tcp.flags == 2", "")
            .replace("tcp.dst == 80", "udp.dst == 81")
            .replace("tcp", "udp")
        )
        for tag, packet in enumerate((tcp, udp), 10):
            sent = [
                send(ovn, simulator, Request(None, packet), 10 * tag + again) for again in range(ATTEMPTS)
            ]
            assert any(wrong is None for _, wrong in sent[1:]), str(sent[-1][1])
