"""``trace`` reads a connection from socket to socket. Each verdict is compared with a real connection."""

import re
from collections.abc import Iterator
from typing import NamedTuple

import pytest
from textual.message import Message

from ko_tui.app import KoTuiApp
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from ko_tui.config import Settings
from ko_tui.ovn.effects import Effect
from tests.integration.screens.conftest import Driven
from tests.support.faults.making import at
from tests.support.generated_faults.network import ConnectedLab, nat_command
from tests.support.generated_faults.states import run_json
from tests.support.lab.running import HAS_PODS_OF_1_17, RunningLab
from tests.support.lab.sockets import ask
from tests.support.lab_connections import (
    CLIENT,
    DNS,
    NODE,
    POD,
    SERVER,
    UNDO_ACLS,
    WEB,
    changed,
    connects,
    read_outcome,
)
from tests.support.round_trip import json_hops

pytestmark = pytest.mark.lab
NODE_PORT, OUTSIDE = "172.18.0.3 tcp 30080", "198.51.100.7 tcp 7070"
BLOCK_ARP = """nb: acl-add ovn-default from-lport 1000 'inport == "server.default" && arp' drop"""
STATELESS = "nb: acl-add ovn-default to-lport 1500 'udp.src == 53' allow-stateless"


class Case(NamedTuple):
    reason: str
    target: str
    change: str
    undo: str = ""  # by default, the change with "del" for "add"
    status: int = 1
    names: str = ""  # a part of the explanation or of the advice
    node_problem: str = ""  # the key under which the checks of the node report it


CASES = (
    Case("kernel.no_listener", "10.16.0.13 tcp 81", f"{NODE}: true"),
    Case("kernel.rejecting_route", POD, f"{CLIENT}: ip rule add dport 8080 prohibit"),
    Case("kernel.silent_hop", POD, f"{SERVER}: ip route add 10.16.0.11 via 10.16.0.222"),
    Case("kernel.own_address", POD, f"{CLIENT}: ip address add 10.16.0.13 dev lo"),
    Case(
        "kernel.wrong_neighbour", POD, f"{CLIENT}: ip neigh add 10.16.0.13 dev eth0 lladdr 02:00:00:00:00:07"
    ),
    Case(
        "kernel.firewall",
        POD,
        f"{SERVER}: iptables -A OUTPUT -p tcp --sport 8080 -j DROP",
        f"{SERVER}: iptables -F",
    ),
    Case(
        "kernel.firewall",
        POD,
        f"{SERVER}: iptables-legacy -P INPUT DROP",
        f"{SERVER}: iptables-legacy -P INPUT ACCEPT",
    ),
    Case("kernel.firewall", OUTSIDE, f"{NODE}: iptables -A FORWARD -o ovn0 -j DROP", f"{NODE}: iptables -F"),
    Case("kernel.qdisc", POD, f"{CLIENT}: tc qdisc add dev eth0 root pfifo limit 0"),
    Case(
        "kernel.no_forwarding",
        OUTSIDE,
        f"{NODE}: sysctl -w net.ipv4.ip_forward=0",
        f"{NODE}: sysctl -w net.ipv4.ip_forward=1",
        node_problem="kernel.no_forwarding",
    ),
    Case(
        "kernel.no_proxy_rule",
        NODE_PORT,
        f"{NODE}: iptables -t nat -F KUBE-NODEPORTS",
        f"{NODE}: {nat_command()}",
        node_problem="node.no_proxy_rules",
    ),
    Case(
        "kernel.no_masquerade",
        OUTSIDE,
        f"{NODE}: iptables -t nat -F OVN-POSTROUTING",
        f"{NODE}: {nat_command()}",
        status=3,
        node_problem="node.no_nat_rules",
    ),
    Case(
        "node_differs",
        POD,
        f"{NODE}: ovs-ofctl add-flow br-int priority=500,tcp,tp_src=8080,actions=drop",
        f"{NODE}: ovs-ofctl del-flows br-int table=0,tcp",
    ),
    Case(
        "kernel.firewall",
        POD,
        f"{SERVER}: iptables -A INPUT -m conntrack --ctstate NEW -j ACCEPT; iptables -A INPUT -j DROP",
        f"{SERVER}: iptables -F",
    ),
    Case(
        "kernel.firewall",
        "fd00:10:16::d tcp 8080",
        f"{SERVER}: ip6tables -A INPUT -p ipv6-icmp -j DROP; ip neigh flush all",
        f"{SERVER}: ip6tables -F",
    ),
    Case(
        "kernel.xfrm",
        POD,
        f"{CLIENT}: ip xfrm policy add dst 10.16.0.13/32 dir out action block",
        f"{CLIENT}: ip xfrm policy flush",
    ),
    Case(
        "kernel.low_ttl",
        "10.17.0.5 tcp 7070",
        f"{CLIENT}: sysctl -w net.ipv4.ip_default_ttl=1",
        f"{CLIENT}: sysctl -w net.ipv4.ip_default_ttl=64",
    ),
    Case(
        "kernel.not_tracked",
        OUTSIDE,
        f"{NODE}: iptables -t raw -A PREROUTING -s 10.16.0.0/16 -j NOTRACK",
        f"{NODE}: iptables -t raw -F",
        status=3,
    ),
    Case(
        "kernel.foreign_source",
        OUTSIDE,
        f"{NODE}: iptables -t nat -I POSTROUTING -s 10.16.0.0/16 -j SNAT --to 172.18.0.99",
        f"{NODE}: {nat_command()}",
        status=3,
    ),
    Case(
        "node_differs",
        POD,
        f"{NODE}: ovs-ofctl add-flow br-int priority=500,tcp,tcp_flags=-syn,actions=drop",
        f"{NODE}: ovs-ofctl del-flows br-int table=0,tcp",
        names="tcp_flags=-syn",
    ),
    Case(
        "node_differs",
        POD,
        f"{NODE}: ovs-ofctl add-flow br-phys priority=500,udp,tp_dst=6081,actions=drop",
        f"{NODE}: ovs-ofctl del-flows br-phys udp",
        names="dump-flows br-phys table=0",
    ),
    Case(
        "acl",
        POD,
        "nb: acl-add ovn-default to-lport 1500 'tcp.dst == 8080 && tcp.flags == 0/2' drop",
        UNDO_ACLS,
    ),
    Case(
        "node_differs",
        WEB,
        f"{NODE}: ovs-ofctl add-flow br-int table=65,priority=500,ip,nw_src=10.96.0.100,actions=drop",
        f"{NODE}: ovs-ofctl del-flows br-int table=65,ip,nw_src=10.96.0.100",
        names="nw_src=10.96.0.100",
    ),
    Case(
        "kernel.silent_hop",
        "fd00:10:16::d tcp 8080",
        f"{SERVER}: ip route add fd00:10:16::b via fd00:10:16::84",
        status=3,
    ),
    Case(
        "kernel.unknown_rule",
        POD,
        f"{SERVER}: iptables -A INPUT -p tcp -m u32 --u32 0=0:0xffffffff -j DROP",
        f"{SERVER}: iptables -F",
        status=3,
        names="--probe",
    ),
    Case("arp_blocked", POD, BLOCK_ARP, UNDO_ACLS),
    Case("reply_lost", DNS, STATELESS, UNDO_ACLS, names="udp.src == 53"),
)


@pytest.fixture(scope="module")
def lab() -> Iterator[RunningLab]:
    with ConnectedLab() as running:
        yield running


@pytest.mark.taped
@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("target", [POD, DNS, WEB, NODE_PORT, "fd00:10:16::d tcp 8080"])
def test_working_connection_is_delivered_within_30_execs(lab: RunningLab, target: str) -> None:
    assert connects(lab, target, attempts=20)
    before = len(lab.audit)
    answer = run_json(lab, "trace", CLIENT, *target.split())
    assert (answer.status, read_outcome(answer.document)) == (0, "passes")
    assert {step["part"] for step in json_hops(answer.document)} >= {"route", "socket"}
    assert sum(request.path.endswith("/exec") for request in lab.audit[before:]) <= 30


@pytest.mark.taped
@pytest.mark.parametrize("case", CASES, ids=lambda case: case.reason)
def test_loss_is_named_and_its_advice_runs(lab: RunningLab, case: Case) -> None:
    with changed(lab, case.change, case.undo):
        assert not connects(lab, case.target)
        answer = run_json(lab, "trace", CLIENT, *case.target.split())
        assert (answer.status, answer.document["reason"]) == (case.status, case.reason), answer.explanation
        assert case.names in " ".join((answer.explanation, *answer.document["next_steps"]))
        if case.node_problem:
            assert repr(case.node_problem) in str(run_json(lab, "why", f"node/{NODE}").document)
        for command in re.findall(r" in (?:node/)?(\S+: .*)", "\n".join(answer.document["next_steps"])):
            assert at(lab, command)


@pytest.mark.taped
def test_nftables_of_a_pod_are_read_only_if_the_image_has_nft(lab: RunningLab) -> None:
    table = "table inet own { chain c { type filter hook input priority 0; tcp dport 8080 drop; }; }"
    with changed(lab, f"{SERVER}: nft '{table}'", f"{SERVER}: nft delete table inet own"):
        assert not connects(lab, POD)
        document = run_json(lab, "trace", CLIENT, *POD.split()).document
    if HAS_PODS_OF_1_17:
        assert document["reason"] == "kernel.firewall"
    else:
        assert document["outcome"] == "not_checked"
        assert [step["place"] for step in json_hops(document) if step["effect"] == "not_read"] == [SERVER]
        assert "has nft" in str(json_hops(document))


@pytest.mark.taped
@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(("port", "status"), [(8080, 1), (22, 0)])
def test_nftables_of_a_node_are_read_in_kube_proxy(lab: RunningLab, port: int, status: int) -> None:
    table = f"table inet own {{ chain c {{ type filter hook forward priority 0; tcp dport {port} drop; }}; }}"
    with changed(lab, f"{NODE}: nft '{table}'", f"{NODE}: nft delete table inet own"):
        assert connects(lab, NODE_PORT, attempts=1 if status else 20) is (status == 0)
        before = len(lab.audit)
        answer = run_json(lab, "trace", CLIENT, *NODE_PORT.split())
    assert answer.status == status, answer.explanation
    assert ("tcp dport 8080 drop" in answer.explanation) is bool(status)
    in_kube_proxy = sum("/kube-proxy-" in request.path for request in lab.audit[before:])
    assert in_kube_proxy == (0 if HAS_PODS_OF_1_17 else 1)


@pytest.mark.taped
@pytest.mark.parametrize(
    ("position", "port", "status", "names"),
    [(1, 15001, 1, "listens on TCP 15001"), (1, 7070, 3, "local proxy"), (0, 15001, 3, "--uid-owner")],
    ids=["dead proxy", "proxy listens", "either container may be the client"],
)
def test_sidecar_is_known_by_its_user(
    lab: RunningLab, position: int, port: int, status: int, names: str
) -> None:
    proxy = {"name": "mesh", "image": "mesh", "securityContext": {"runAsUser": 1337}}
    redirect = f"iptables -t nat -A OUTPUT -p tcp -m owner ! --uid-owner 1337 -j REDIRECT --to-ports {port}"
    lab.patch("Pod", "server", "default", lambda pod: pod["spec"]["containers"].insert(position, proxy))
    try:
        with changed(lab, f"{CLIENT}: {redirect}", f"{CLIENT}: iptables -t nat -F"):
            answer = run_json(lab, "trace", CLIENT, *POD.split())
    finally:
        lab.patch("Pod", "server", "default", lambda pod: pod["spec"]["containers"].remove(proxy))
    assert (answer.status, names in answer.explanation) == (status, True), answer.explanation


@pytest.mark.taped
@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("option", ["--ovn-only", "--read-only-strict"])
def test_ovn_alone_allows_a_closed_port(lab: RunningLab, option: str) -> None:
    answer = run_json(lab, "trace", CLIENT, SERVER, "tcp", "81", option)
    assert (answer.status, answer.document["outcome"], json_hops(answer.document)) == (0, "allowed", [])


@pytest.mark.taped
@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(("change", "target"), [(BLOCK_ARP, POD), (STATELESS, DNS)], ids=["arp", "reply"])
def test_commands_on_the_databases_see_the_whole_exchange(lab: RunningLab, change: str, target: str) -> None:
    with changed(lab, change, UNDO_ACLS):
        assert run_json(lab, "trace", CLIENT, *target.split(), "--ovn-only").status == 1
        sources = run_json(lab, "why", *target.split()).document["sources"]
    reached = {source["source"]: source["reached"] for source in sources}
    assert reached[CLIENT] is False
    assert reached["default/client"] is (change == BLOCK_ARP)


@pytest.mark.taped
def test_reply_to_a_masqueraded_node_goes_to_its_join_address(lab: RunningLab) -> None:
    with changed(lab, "nb: acl-add ovn-default to-lport 1400 'ip4.dst == 172.18.0.0/24' drop", UNDO_ACLS):
        assert any(ask(lab.cluster, NODE, "10.96.0.10", 53, "UDP", 0.5) for _ in range(20))
        assert run_json(lab, "trace", f"node/{NODE}", *DNS.split()).status == 0


@pytest.mark.gate
async def test_screen_selects_the_row_that_loses_the_packet(lab: RunningLab) -> None:
    messages: list[Message] = []
    options = SessionOptions(kubeconfig=str(lab.kubeconfig), context="admin")
    app = KoTuiApp(lambda: open_session(options), settings=Settings(start="trace"))
    async with app.run_test(size=(80, 24), message_hook=messages.append) as pilot:
        driven = Driven(app, pilot, messages)
        await driven.settled()
        await driven.press("escape")
        screen = await driven.traced(f"{CLIENT} {SERVER} tcp 81")
        await driven.until(lambda: screen.stages.current_step, "the selection of a row outside OVN")
        step = screen.stages.current_step
        assert (step.part, step.place, step.effect) == ("socket", SERVER, Effect.STOPS)
        await driven.until(lambda: "ss -lntup" in driven.text(), "the advice")


@pytest.mark.taped
@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    ("client", "nic"),
    [(CLIENT, SERVER), ("default/multi@net1", "default/multi-peer@net1.default.ovn")],
)
def test_suggested_capture_names_the_nic(lab: RunningLab, client: str, nic: str) -> None:
    document = run_json(lab, "trace", client, nic, "tcp", "80", "--ovn-only").document
    assert f" tcpdump {nic})" in document["next_steps"][0]


@pytest.mark.taped
def test_openflow_drops_a_reply_from_the_physical_network(lab: RunningLab) -> None:
    client, address = "default/dhcp-pod", "203.0.113.1"
    assert any(ask(lab.cluster, client, address, 7070, "TCP", 0.5) for _ in range(20))
    change = f"{NODE}: ovs-ofctl add-flow br-int priority=500,tcp,tp_src=7070,actions=drop"
    with changed(lab, change, f"{NODE}: ovs-ofctl del-flows br-int table=0,tcp"):
        assert not ask(lab.cluster, client, address, 7070, "TCP", 0.5)
        answer = run_json(lab, "trace", client, address, "tcp", "7070")
    assert (answer.status, answer.document["reason"]) == (1, "node_differs")


@pytest.mark.taped
def test_reply_that_the_client_ignores_is_lost(lab: RunningLab) -> None:
    with changed(lab, STATELESS, UNDO_ACLS):
        answer = run_json(lab, "trace", CLIENT, *DNS.split(), "--reply")
    assert (answer.status, answer.document["reason"]) == (1, "reply_lost")


@pytest.mark.taped
def test_paused_controller_explains_its_stale_flow(lab: RunningLab) -> None:
    with changed(
        lab,
        "nb: acl-add ovn-default from-lport 1500 'tcp.dst == 8080' drop",
        f"{NODE}: ovn-appctl -t ovn-controller debug/resume",
    ):
        at(lab, f"{NODE}: ovn-appctl -t ovn-controller debug/pause")
        at(lab, UNDO_ACLS.replace("nb:", "nb: --wait=sb"))
        assert not connects(lab, POD)
        answer = run_json(lab, "trace", CLIENT, *POD.split())
    assert answer.status == 1
    assert answer.document["next_steps"][0].endswith("debug/resume")


@pytest.mark.taped
@pytest.mark.parametrize(
    ("server", "outcome"),
    [("10.16.0.222", "not_checked"), ("198.51.100.7", "allowed"), ("10.96.0.10", "allowed")],
)
def test_host_name_passes_only_with_its_lookup(lab: RunningLab, server: str, outcome: str) -> None:
    spec = {"dnsPolicy": "None", "dnsConfig": {"nameservers": [server]}}
    before = lab.get("Pod", "server", "default")["spec"]
    lab.patch("Pod", "server", "default", lambda pod: pod.update(spec=before | spec))
    try:
        assert connects(lab, f"{server} udp 53", attempts=2) is (server == "10.96.0.10")
        assert run_json(lab, "trace", CLIENT, "web.default:80").document["outcome"] == outcome
    finally:
        lab.patch("Pod", "server", "default", lambda pod: pod.update(spec=before))


@pytest.mark.taped
def test_wrong_neighbour_of_a_userspace_tunnel_is_named(lab: RunningLab) -> None:
    mac, command = "02:00:00:00:00:09", f"{NODE}: ovs-appctl tnl/neigh"
    arp = "br-phys priority=500,arp,arp_spa=172.18.0.2"  # any of these packets would repair the entry
    with (
        changed(
            lab,
            f"{NODE}: ovs-ofctl add-flow {arp},actions=drop",
            f"{NODE}: ovs-ofctl --strict del-flows {arp}",
        ),
        changed(lab, f"{command}/set br-phys 172.18.0.2 {mac}", f"{command}/flush"),
    ):
        works = connects(lab, POD)
        answer = run_json(lab, "trace", CLIENT, *POD.split())
    assert (works, answer.status, answer.document["reason"]) == (False, 3, "tunnel_neighbour")


@pytest.mark.taped
@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("command", [("status",), ("why", f"node/{NODE}")], ids=["status", "why"])
def test_refused_nat_rules_are_reported_as_not_read(lab: RunningLab, command: tuple[str, ...]) -> None:
    with lab.faults.active("http_status", command="iptables", code=403, message="No iptables here") as fault:
        document = run_json(lab, *command).document
    assert fault.hits
    assert "No iptables here" in str(document)
