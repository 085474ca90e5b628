"""``trace``, ``why`` and ``follow`` tell the same of a packet, and what a real connection does."""

import shlex
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass

import pytest

from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from ko_tui.backend.commands.follow.packets import follow
from ko_tui.backend.paths.connection.tracing import trace_reply, trace_request
from ko_tui.backend.paths.trace.request import parse_line
from ko_tui.ovn.effects import Effect
from ko_tui.render.follow import follow_lines
from ko_tui.render.lines import plain
from tests.support.lab.running import RunningLab
from tests.support.lab.topology import NODES
from tests.support.sources import reach_from

pytestmark = pytest.mark.lab

ROUTER, SWITCH = "ovn-cluster", "ovn-default"
EXTERNAL = f"{ROUTER}-ovn-external"
PEERS = [
    "lrp-add vpc2 to-main 00:00:00:11:11:01 169.254.0.1/30 peer=to-vpc2",
    f"lrp-add {ROUTER} to-vpc2 00:00:00:11:11:02 169.254.0.2/30 peer=to-main",
    "lr-route-add vpc2 10.17.0.0/16 169.254.0.2",
    f"lr-route-add {ROUTER} 10.16.0.10/32 169.254.0.1",
]
NOT_PEERS = [
    "lrp-del to-main",
    "lrp-del to-vpc2",
    "lr-route-del vpc2 10.17.0.0/16",
    f"lr-route-del {ROUTER} 10.16.0.10/32",
]
VIRTUAL = [
    f"lsp-add {SWITCH} vip1",
    "lsp-set-type vip1 virtual",
    "set Logical_Switch_Port vip1 options:virtual-ip=10.16.0.200 options:virtual-parents=web-0.default",
]


@dataclass(frozen=True)
class State:
    """Commands of ovn-nbctl that make a state and end it, a packet, and what becomes of it.

    ``arrives`` is None for what only the network outside can tell; ``reason`` is the key of a trace, ``followed`` a
    part of what ``follow`` says.
    """

    make: list[str]
    end: list[str]
    packet: str
    arrives: bool | None
    reason: str = ""
    followed: str = "Replies arrive."


STATES = {
    "a pod's own floating address": State([], [], "default/web-0 203.0.113.10 tcp 8080", True),
    "a ping that OVN answers": State([], [], "default/client 10.16.0.1 icmp", True),
    "a port that is disabled, behind a router": State(
        ["lsp-set-enabled web-1.default disabled"],
        ["lsp-set-enabled web-1.default enabled"],
        "default/dhcp-pod default/web-1 icmp",
        False,
        "port.disabled",
        "Port web-1.default of default/web-1 is disabled",
    ),
    "a policy against replies": State(
        [f"lr-policy-add {ROUTER} 32000 'ip4.src == 10.16.0.13 && ip4.dst == 10.17.0.5' drop"],
        [f"lr-policy-del {ROUTER} 32000"],
        "default/dhcp-pod default/web-1 icmp",
        False,
        "",
        "by a router policy",
    ),
    "a policy to a next hop that is not there": State(
        [f"lr-policy-add {ROUTER} 32000 'ip4.src == 10.16.0.10 && ip4.dst == 10.17.0.5' reroute 100.64.0.77"],
        [f"lr-policy-del {ROUTER} 32000"],
        "default/dhcp-pod default/client icmp",
        False,
        "",
        "OVN sends them elsewhere: No port has 100.64.0.77",
    ),
    "a small MTU of a router port": State(
        [f"set Logical_Router_Port {ROUTER}-dhcp-net options:gateway_mtu=600"],
        [f"remove Logical_Router_Port {ROUTER}-dhcp-net options gateway_mtu"],
        "default/client default/dhcp-pod icmp",
        True,
        "",
        "larger than the MTU of the router port",
    ),
    "peered VPCs with the same addresses": State(
        PEERS, NOT_PEERS, "default/dhcp-pod 10.16.0.10 icmp", True, "", "vpc2/tenant-a arrive"
    ),
    "a virtual address that no port has claimed": State(
        VIRTUAL, ["lsp-del vip1"], "default/dhcp-pod 10.16.0.200 icmp", False, "unclaimed", "No port has claimed"
    ),
    "an endpoint outside of the cluster": State(
        [f"lb-add odd 10.96.0.200:80 203.0.113.1:80 tcp -- ls-lb-add {SWITCH} odd"],
        ["lb-del odd"],
        "default/client 10.96.0.200 tcp 80",
        None,
        "leaves",
        "forwarding is off",
    ),
    "a NIC whose pod replies by another": State(
        [], [], "default/client 10.20.0.5 icmp", None, "nic_answers", "the pod probably replies"
    ),
    "a stateless sender to a Service": State(
        [f"acl-add {SWITCH} from-lport 2500 'inport == \"server.default\" && ip4' allow-stateless"],
        [f"acl-del {SWITCH} from-lport 2500 'inport == \"server.default\" && ip4'"],
        "default/server svc/default/web tcp 80",
        False,
        "stateless",
        "makes the packet skip the load balancers",
    ),
    "a load balancer of the router, called by a pod": State(
        [f"lb-add of-router 203.0.113.50:80 10.16.0.13:8080 tcp -- lr-lb-add {ROUTER} of-router"],
        ["lb-del of-router"],
        "default/client 203.0.113.50 tcp 80",
        False,
        "balanced_outside",
        "only for clients outside the VPC",
    ),
    "an external router port without gateway nodes": State(
        [f"clear Logical_Router_Port {EXTERNAL} gateway_chassis"],
        [f"lrp-set-gateway-chassis {EXTERNAL} {NODES[2].chassis} 100"],
        "default/dhcp-pod 203.0.113.1 icmp",
        False,
        "router.no_gateway",
        "has no gateway node",
    ),
    "an endpoint that is disabled": State(
        ["lsp-set-enabled web-1.default disabled"],
        ["lsp-set-enabled web-1.default enabled"],
        "default/dhcp-pod 10.96.0.100 tcp 80 backend=10.16.0.13:8080",
        False,
        "port.disabled",
        "Port web-1.default of default/web-1 is disabled",
    ),
    "a Service of which one endpoint's replies are lost": State(
        [], [], "default/dhcp-pod svc/default/web tcp 80", False, "reply_lost",
        "Packets to default/web-1 arrive",
    ),
}  # fmt: skip


@contextmanager
def made(lab: RunningLab, state: State) -> Iterator[None]:
    for line in state.make:
        lab.cluster.nbctl(*shlex.split(line))
    lab.cluster.sync()
    try:
        yield
    finally:
        for line in state.end:
            lab.cluster.nbctl(*shlex.split(line))
        lab.cluster.sync()


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("name", STATES)
def test_the_same_is_told(running_lab: RunningLab, name: str) -> None:
    state = STATES[name]
    source, *words = state.packet.split()
    options = SessionOptions(kubeconfig=str(running_lab.kubeconfig), context="admin", mode="allow-write")
    assert running_lab.cluster.ping("default/web-0", "203.0.113.1")  # so that OVN learns its MAC address
    with made(running_lab, state):
        session = open_session(options)
        try:
            result = trace_request(session, parse_line(state.packet))
            back = trace_reply(session, result)
            one = reach_from(session, source, *words)
            followed = "\n".join(map(plain, follow_lines(follow(session, result, probe=True))))
        finally:
            session.close()
        if state.arrives is not None and not words[0].startswith("svc/"):
            address, cluster = result.plan.packet.ip_dst, running_lab.cluster
            ping, port = words[1] == "icmp", int(words[-1]) if words[-1].isdigit() else 0
            if ping:
                assert (cluster.ping if state.arrives else cluster.unanswered)(source, address)
            else:
                assert cluster.confirms(source, address, port, works=state.arrives)
    verdict, key = result.explained.effect, result.diagnosis.reason_key
    traced = verdict is Effect.PASSES and not back.failed_reply
    told = None if verdict is Effect.LEAVES or key == "nic_answers" else traced
    assert told == state.arrives
    assert one.works == (result.works if verdict is Effect.LEAVES else state.arrives)
    assert key == state.reason and state.followed in followed
