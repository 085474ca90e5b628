"""Real packets followed through the lab, healthy and with faults of users' reports rebuilt."""

from __future__ import annotations

import contextlib
import signal
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from itertools import pairwise
from pathlib import Path
from typing import Any

import pytest
from textual.message import Message

from ko_tui.app import KoTuiApp
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.follow import capture_round, packets
from ko_tui.backend.commands.follow.model import ENOUGH, Gap, PathCapture
from ko_tui.backend.commands.follow.packets import follow
from ko_tui.backend.commands.follow.probe import first_probe_port
from ko_tui.backend.paths.connection.tracing import trace_request
from ko_tui.backend.paths.trace.request import parse_line
from ko_tui.render.follow import follow_lines
from ko_tui.render.lines import plain
from tests.integration.screens.conftest import Driven
from tests.lab.command_line import CommandLine
from tests.support.faults import making
from tests.support.lab.cluster import Lab
from tests.support.lab.places import run, until
from tests.support.lab.running import RunningLab
from tests.support.lab.topology import WORKER, WORKER2, mac, node

pytestmark = pytest.mark.lab
OUTSIDE = "203.0.113.1"
WIRE = "add table bridge t; add chain bridge t c {{ type filter hook forward priority 0; }}; add rule bridge t c {}"


@pytest.fixture
def session(running_lab: RunningLab, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Cluster]:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    options = SessionOptions(kubeconfig=str(running_lab.kubeconfig), context="admin", mode="allow-write")
    opened = open_session(options)
    yield opened
    opened.close()


def probe(session: Cluster, packet: str) -> tuple[PathCapture, ...]:
    return follow(session, trace_request(session, parse_line(packet)), probe=True)


def text(ways: tuple[PathCapture, ...]) -> str:
    return "\n".join(map(plain, follow_lines(ways)))


def nbctl(lab: Lab, *words: str) -> None:
    lab.nbctl(*words)
    lab.sync()


# -- Faults: each is made, and mended at the end --


@contextlib.contextmanager
def blocked_tunnel(lab: RunningLab) -> Iterator[None]:
    wire = ("ip", "netns", "exec", lab.cluster.netns("wire"), "nft")
    run(*wire, WIRE.format("ip saddr 172.18.0.3 ip daddr 172.18.0.4 udp dport 6081 drop"))
    yield
    run(*wire, "delete table bridge t")


@contextlib.contextmanager
def small_mtu(lab: RunningLab) -> Iterator[None]:
    device = ("ip", "-n", lab.cluster.netns("wire"), "link", "set", "x-eth0", "mtu")
    run(*device, "1300")
    yield
    run(*device, "1500")


@contextlib.contextmanager
def no_snat(lab: RunningLab) -> Iterator[None]:
    nbctl(lab.cluster, "lr-nat-del", "ovn-cluster", "snat", "10.17.0.0/16")
    yield
    nbctl(lab.cluster, "lr-nat-add", "ovn-cluster", "snat", "203.0.113.254", "10.17.0.0/16")


@contextlib.contextmanager
def unready_eip(lab: RunningLab) -> Iterator[None]:
    def ready(value: bool) -> None:
        def change(item: dict[str, Any]) -> None:
            item["status"]["ready"] = value
            item["metadata"]["creationTimestamp"] = (
                "2026-01-01T00:00:00Z"  # a new object may still become ready
            )

        for kind, name in (("OvnFip", "fip1"), ("OvnEip", "eip1")):
            lab.patch(kind, name, "", change)

    nbctl(lab.cluster, "lr-nat-del", "ovn-cluster", "dnat_and_snat", "203.0.113.10")
    ready(False)
    yield
    ready(True)
    port = ("web-0.default", mac("web-0.default"))
    nbctl(lab.cluster, "lr-nat-add", "ovn-cluster", "dnat_and_snat", "203.0.113.10", "10.16.0.12", *port)


@contextlib.contextmanager
def wrong_gateway(lab: RunningLab) -> Iterator[None]:
    """A node whose link to the physical network is down becomes the gateway."""
    port, place = "ovn-cluster-ovn-external", lab.cluster.node_place(WORKER)

    def move(old: str, new: str) -> None:
        """With both as gateways, each would claim the port whenever BFD between them is down."""
        remove = ("lrp-del-gateway-chassis", port, node(old).chassis)
        nbctl(lab.cluster, *remove, "--", "lrp-set-gateway-chassis", port, node(new).chassis, "100")
        bound = ("--bare", "--columns=chassis", "find", "Port_Binding", f"logical_port=cr-{port}")
        chassis = lab.cluster.sbctl("get", "Chassis", node(new).chassis, "_uuid")
        until(lambda: lab.cluster.sbctl(*bound) == chassis, "the gateway to move")
        lab.cluster.sync()

    place.script("ip link set eth1 down; ovs-vsctl --timeout=30 wait-until Interface eth1 link_state=down")
    move(WORKER2, WORKER)
    forget_neighbours(lab.cluster)
    lab.cluster.sync()
    yield
    place.run("ip", "link", "set", "eth1", "up")
    move(WORKER, WORKER2)


def forget_neighbours(lab: Lab) -> None:
    for row in lab.sbctl("--bare", "--columns=_uuid", "find", "MAC_Binding").split():
        lab.sbctl("destroy", "MAC_Binding", row)


@contextlib.contextmanager
def stale_mac(lab: RunningLab) -> Iterator[None]:
    # The host outside asks for no address again, from which the router would learn the right one.
    probes = "for file in /proc/sys/net/ipv4/neigh/*/delay_first_probe_time; do echo {} >$file; done"
    lab.cluster.run_outside("sh", "-c", probes.format(3600))
    assert lab.cluster.ping("default/web-0", OUTSIDE)  # its MAC address is learned
    row = lab.cluster.sbctl("--bare", "--columns=_uuid", "find", "MAC_Binding", f'ip="{OUTSIDE}"').split()[0]
    lab.cluster.sbctl("set", "MAC_Binding", row, 'mac="0a:00:00:00:00:99"')
    lab.cluster.sync()
    yield
    forget_neighbours(lab.cluster)
    lab.cluster.run_outside("sh", "-c", probes.format(5))


@contextlib.contextmanager
def shared_address(lab: RunningLab) -> Iterator[None]:
    column = ("logical_switch_port", "server.default", "addresses")
    before = lab.cluster.nbctl("get", *column).strip()
    nbctl(lab.cluster, "set", *column[:2], 'addresses="00:00:00:aa:bb:cc 10.16.0.12"')
    yield
    nbctl(lab.cluster, "set", *column[:2], f"addresses={before}")


@contextlib.contextmanager
def unbound_port(lab: RunningLab) -> Iterator[None]:
    """The interface of a pod loses its logical port, as after a failed migration."""
    place = lab.cluster.node_place("kube-ovn-worker2")
    find = (
        "ovs-vsctl",
        "--bare",
        "--columns=name",
        "find",
        "Interface",
        "external_ids:iface-id=web-0.default",
    )
    name = place.run(*find).stdout.strip()
    place.run("ovs-vsctl", "set", "Interface", name, "external_ids:iface-id=nobody")
    lab.cluster.sync()
    yield
    place.run("ovs-vsctl", "set", "Interface", name, "external_ids:iface-id=web-0.default")
    lab.cluster.sync()


@contextlib.contextmanager
def no_forwarding(lab: RunningLab) -> Iterator[None]:
    setting = ("sysctl", "-q", "-w")
    place = lab.cluster.node_place("kube-ovn-worker")
    before = place.run("cat", "/proc/sys/net/ipv4/ip_forward").stdout.strip()
    place.run(*setting, "net.ipv4.ip_forward=0")
    yield
    place.run(*setting, f"net.ipv4.ip_forward={before}")


@contextlib.contextmanager
def rule_against_answers(lab: RunningLab) -> Iterator[None]:
    match = 'inport == "tenant-b.vpc2" && ip4.dst == 10.16.0.10'
    nbctl(lab.cluster, "acl-add", "vpc2-net", "from-lport", "3001", match, "drop")
    yield
    nbctl(lab.cluster, "acl-del", "vpc2-net", "from-lport", "3001", match)


@contextlib.contextmanager
def route_of_replies(lab: RunningLab) -> Iterator[None]:
    nbctl(lab.cluster, "lr-route-add", "ovn-cluster", "10.17.0.5/32", "100.64.0.4")
    yield
    nbctl(lab.cluster, "lr-route-del", "ovn-cluster", "10.17.0.5/32")


@contextlib.contextmanager
def silent_next_hop(lab: RunningLab) -> Iterator[None]:
    """No host has the address 203.0.113.77."""
    yield


@contextlib.contextmanager
def missing_network(lab: RunningLab) -> Iterator[None]:
    place = lab.cluster.node_place("kube-ovn-worker2")
    key = "external_ids:ovn-bridge-mappings"
    before = place.run("ovs-vsctl", "get", "open", ".", key).stdout.strip()
    mappings = lambda: lab.cluster.sbctl("get", "Chassis", chassis, "other_config:ovn-bridge-mappings")  # noqa: E731
    chassis = place.run("ovs-vsctl", "get", "open", ".", "external_ids:system-id").stdout.strip().strip('"')
    place.run("ovs-vsctl", "set", "open", ".", f"{key}=provider:br-provider")
    until(lambda: "external" not in mappings(), "the chassis to tell its mappings")
    yield
    place.run("ovs-vsctl", "set", "open", ".", f"{key}={before}")
    until(lambda: "external" in mappings(), "the chassis to tell its mappings")
    lab.cluster.sync()


@contextlib.contextmanager
def full_zone(lab: RunningLab) -> Iterator[None]:
    place = lab.cluster.node_place("kube-ovn-worker2")
    assert lab.cluster.ping("prod/api-6b9f7", "10.16.0.10")  # a connection that takes the only place
    zones = place.run("ovn-appctl", "-t", "ovn-controller", "ct-zone-list").stdout.splitlines()
    zone = next(line.split()[1] for line in zones if line.startswith("api-6b9f7.prod "))
    place.run("ovs-appctl", "dpctl/ct-set-limits", f"zone={zone},limit=1")
    yield
    place.run("ovs-appctl", "dpctl/ct-del-limits", f"zone={zone}")


@contextlib.contextmanager
def route_by_second_nic(lab: RunningLab) -> Iterator[None]:
    route = ("10.16.0.10/32", "via", "10.20.0.1", "dev", "net1")
    lab.cluster.run_in_pod("default/multi-peer", "ip", "route", "add", *route)
    yield
    lab.cluster.run_in_pod("default/multi-peer", "ip", "route", "del", *route)


@contextlib.contextmanager
def strict_reverse_path(lab: RunningLab) -> Iterator[None]:
    """The kernel of a pod drops packets whose route back is its other interface."""
    setting = ("sysctl", "-q", "-w")
    with route_by_second_nic(lab):
        lab.cluster.run_in_pod("default/multi-peer", *setting, "net.ipv4.conf.eth0.rp_filter=1")
        yield
        lab.cluster.run_in_pod("default/multi-peer", *setting, "net.ipv4.conf.eth0.rp_filter=0")


@contextlib.contextmanager
def checksum_offload(lab: RunningLab) -> Iterator[None]:
    """A pod leaves the checksums of TCP to hardware that does not fill them in."""
    offload = ("ethtool", "-K", "eth0", "tx")
    lab.cluster.run_in_pod("default/web-0", *offload, "on")
    yield
    lab.cluster.run_in_pod("default/web-0", *offload, "off")


@contextlib.contextmanager
def firewall_of_node(lab: RunningLab) -> Iterator[None]:
    place, rule = lab.cluster.node_place("kube-ovn-worker"), ("FORWARD", "-d", "172.18.0.1", "-j", "DROP")
    before = place.run("sysctl", "-n", "net.ipv4.ip_forward").stdout.strip()
    place.run("sysctl", "-q", "-w", "net.ipv4.ip_forward=1")
    place.run("iptables", "-I", *rule)
    yield
    place.run("iptables", "-D", *rule)
    place.run("sysctl", "-q", "-w", f"net.ipv4.ip_forward={before}")


@dataclass(frozen=True)
class Fault:
    """What is wrong, the packet of the person who reports it, and what must be said."""

    made: Callable[[RunningLab], contextlib.AbstractContextManager[None]]
    packet: str
    said: str


FAULTS = (
    Fault(blocked_tunnel, "default/client default/web-0 tcp 8080", "UDP port 6081 (Geneve) from 172.18.0.3 to"),
    Fault(small_mtu, "default/client default/web-0 tcp 8080", "loses packets of 1400 bytes but carries"),
    Fault(no_snat, f"default/dhcp-pod {OUTSIDE} icmp", "with the pod's own address 10.17.0.5, but no reply arrives"),
    Fault(unready_eip, f"default/web-0 {OUTSIDE} icmp", "OvnFip fip1 is not ready: OvnEip eip1 is not ready"),
    Fault(wrong_gateway, f"default/dhcp-pod {OUTSIDE} icmp", "Interface eth1 of node kube-ovn-worker is down"),
    Fault(stale_mac, f"default/dhcp-pod {OUTSIDE} icmp", "for the MAC address 0a:00:00:00:00:99, which no host"),
    Fault(shared_address, "default/client default/web-0 tcp 8080", "10.16.0.12 is assigned to several ports"),
    Fault(unbound_port, "default/client default/web-0 tcp 8080", "no working interface"),
    Fault(unbound_port, "default/web-0 default/client icmp", "default/web-0 has no interface in br-int on"),
    Fault(no_forwarding, "default/client 172.18.0.1 icmp", "forwarding is off: net.ipv4.conf.ovn0.forwarding is 0"),
    Fault(rule_against_answers, "vpc2/tenant-a vpc2/tenant-b icmp", "kube-ovn-worker2 drops them: blocked by an ACL"),
    Fault(route_of_replies, "default/dhcp-pod default/web-1 icmp", "takes precedence over the receiver's subnet"),
    Fault(silent_next_hop, "default/dhcp-pod 203.0.113.77 icmp", "kube-ovn-worker2 is the gateway for this packet"),
    Fault(missing_network, f"default/dhcp-pod {OUTSIDE} icmp", "worker2 is not connected to physical network external"),
    Fault(full_zone, "prod/api-6b9f7 default/client tcp 8080", "reached the connection limit of api-6b9f7.prod"),
    Fault(route_by_second_nic, "default/client default/multi-peer icmp", "has a wrong route to 10.16.0.10"),
    Fault(strict_reverse_path, "default/client default/multi-peer icmp", "(rp_filter): its route to"),
    Fault(checksum_offload, "default/client default/web-0 tcp 8080", "in default/web-0: ethtool -K eth0 tx off"),
    Fault(firewall_of_node, "default/client 172.18.0.1 icmp", "iptables rule: -A FORWARD -d 172.18.0.1/32 -j DROP"),
)  # fmt: skip


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("fault", FAULTS, ids=lambda fault: fault.made.__name__)
def test_the_fault_is_located(running_lab: RunningLab, session: Cluster, fault: Fault) -> None:
    with fault.made(running_lab):
        said = text(probe(session, fault.packet))
    assert fault.said in said


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    "packet", ["default/client default/web-0 tcp 8080", "default/client fd00:10:16::c udp 53"]
)
def test_a_healthy_connection_is_seen_at_every_place(
    running_lab: RunningLab, session: Cluster, packet: str
) -> None:
    (way,) = probe(session, packet)
    assert way.loss is None and bool(way.refused) is packet.endswith("udp 53")  # nobody listens there
    assert [(place.kind, place.node) for place in way.points] == [
        ("pod", "kube-ovn-worker"),
        ("tunnel", "kube-ovn-worker"),
        ("tunnel", "kube-ovn-worker2"),
        ("pod", "kube-ovn-worker2"),
    ]
    assert [len(seen) for seen in way.requests] == [30] * 4
    assert len({len(seen) for seen in way.replies}) == 1 and way.replies[0]  # kernels limit their ICMP errors


def test_probes_of_five_minutes_have_different_ports() -> None:
    """A switch may keep a closed connection for minutes, and would take a new packet for one of it."""
    firsts = sorted(first_probe_port(1_800_000_000 + step * 0.4) for step in range(750))
    assert all(later - earlier >= ENOUGH for earlier, later in pairwise(firsts))
    assert firsts[0] >= 32768 and firsts[-1] + ENOUGH <= 61000


def test_a_switch_that_does_not_respond(
    session: Cluster, running_lab: RunningLab, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(capture_round, "LATE_SECONDS", 0.2)  # nothing comes
    switch = running_lab.cluster.node_place("kube-ovn-worker2").daemon("ovs-vswitchd")
    running_lab.cluster.freeze(switch)
    try:
        said = text(probe(session, "default/client default/web-0 icmp"))
    finally:
        running_lab.cluster.thaw(switch)
        running_lab.wait_for_raft()
    assert "30 of 30 packets" in said and "ovs-vswitchd on kube-ovn-worker2 does not respond" in said


def test_a_node_where_no_command_may_run(session: Cluster, running_lab: RunningLab) -> None:
    pod = session.ovs("kube-ovn-worker2").name
    with running_lab.faults.active("http_status", path=f"{pod}/exec", code=403, message="No exec there"):
        (way,) = probe(session, "default/client default/web-0 icmp")
    assert way.loss is None and way.watched == [0, 1]
    assert "Packets to default/web-0 arrive: 30 of 30. Replies arrive." in text((way,))
    assert "kube-ovn-worker2 was not watched: No exec there" in text((way,))


def test_a_capture_that_does_not_start_is_no_loss(
    session: Cluster, running_lab: RunningLab, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(capture_round, "READY_SECONDS", 0.5)
    monkeypatch.setattr(capture_round, "LATE_SECONDS", 0.1)
    slow = {"pod": session.ovs(WORKER2).name, "command": "tcpdump"}
    with running_lab.faults.active("slow_frames", seconds=60, **slow):
        (way,) = probe(session, "default/client default/web-0 icmp")
    assert way.loss is None or Gap.of(way.loss).direction == "no_reply"
    assert "kube-ovn-worker2 was not watched: tcpdump did not respond" in text((way,))


def test_a_closed_port_is_refused(running_lab: RunningLab, line: CommandLine) -> None:
    words = ("--probe", "--yes", "default/client", "default/client", "default/server", "tcp", "8099")
    said = line(running_lab, "--allow-write", "follow", *words)
    assert said.status == 1 and "default/server receives the packets and refuses the connection." in said.out


def test_each_endpoint_of_a_service_is_followed(session: Cluster, running_lab: RunningLab) -> None:
    ways = probe(session, "default/server svc/default/web tcp 80")
    assert {way.points[-1].name for way in ways} <= {"default/client", "default/web-0", "default/web-1"}
    assert all(way.loss is None and way.requests[-1] for way in ways), text(ways)


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("late", [0.0, 1.2], ids=["at once", "late"])
def test_packets_of_the_pod_itself(session: Cluster, running_lab: RunningLab, late: float) -> None:
    """A busy cluster may pass on late what a capture has seen: that is no loss."""
    result = trace_request(session, parse_line("default/client default/web-0 icmp"))
    pings, slow = Cancel(), {"pod": session.ovs("kube-ovn-worker2").name, "command": "tcpdump"}

    def start(_: str) -> None:
        """Once the captures run, so that each packet passes all of them."""
        if not pings.cancelled:
            pings.cancel()
            running_lab.cluster.run_in_pod("default/client", "ping", "-c", "30", "-i", "0.01", "10.16.0.12")

    with running_lab.faults.active("slow_frames", seconds=late, **slow):
        (way,) = follow(session, result, seconds=30, on_text=start)
    assert way.loss is None and [len(seen) for seen in way.requests] == [30] * 4
    assert way.replies[0] and all(seen == way.replies[0] for seen in way.replies)


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("known", [True, False], ids=["known", "unknown"])
def test_packets_from_outside(session: Cluster, running_lab: RunningLab, known: bool) -> None:
    """Until the gateway knows the MAC address of the next hop, OVN keeps a few replies and drops the others."""
    result = trace_request(session, parse_line(f"{OUTSIDE} 203.0.113.10 icmp"))
    cluster, pings = running_lab.cluster, Cancel()
    controller = cluster.node_place("kube-ovn-worker2").daemon("ovn-controller")

    def ping(count: int, seconds: float) -> bool:
        words = ("ping", "-i", "0.02", "-c", str(count), "-W", str(seconds), "203.0.113.10")
        return cluster.run_outside(*words, check=False).returncode == 0

    def learned() -> None:
        until(lambda: cluster.sbctl("--bare", "find", "MAC_Binding", f"ip={OUTSIDE}"), "the MAC binding")
        cluster.sync()

    def start(_: str) -> None:
        if pings.cancelled:
            return
        pings.cancel()
        if not known:
            forget_neighbours(cluster)
            cluster.sync()
            cluster.freeze(controller)
            ping(15, 0.1)
            cluster.thaw(controller)
            learned()
        assert ping(30 if known else 15, 10)

    until(lambda: ping(1, 1), "a reply")
    learned()
    (way,) = follow(session, result, seconds=30, on_text=start)
    assert way.loss is None and [place.kind for place in way.points] == ["outside", "pod"]
    assert [len(seen) for seen in way.requests] == [30, 30]
    left, replied = map(len, way.replies)
    assert 0 < left <= replied and (left == replied) is known
    with pytest.raises(packets.CannotFollowError, match="outside the cluster"):
        follow(session, result, probe=True)


def test_on_the_command_line(running_lab: RunningLab, line: CommandLine) -> None:
    quiet = line(running_lab, "follow", "--for", "1", "vpc2/tenant-a", "vpc2/tenant-b", "tcp", "80")
    assert quiet.status == 3 and "No packets from vpc2/tenant-a to vpc2/tenant-b" in quiet.out
    refused = line(running_lab, "follow", "--probe", "default/client", "default/web-0", "icmp")
    assert refused.status == 2 and "--allow-write" in refused.err


async def test_on_the_trace_screen(
    running_lab: RunningLab, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("KO_TUI_STATE", str(tmp_path))
    options = SessionOptions(kubeconfig=str(running_lab.kubeconfig), context="admin", mode="allow-write")
    messages: list[Message] = []
    app = KoTuiApp(lambda: open_session(options))
    async with app.run_test(size=(80, 24), message_hook=messages.append) as pilot:
        driven = Driven(app, pilot, messages)
        await driven.settled()
        screen = await driven.traced("default/client default/web-0 tcp 8080")
        await driven.command("follow")
        await driven.until(
            lambda: "watching 2 nodes" in driven.text() and "requests, replies" in driven.text()
        )
        await driven.press("ctrl+c")  # nobody waits for packets that do not come
        await driven.until(lambda: "No packets were seen" in driven.text())
        await driven.press("p")
        await driven.until(lambda: screen.result.attempt is not None)
        assert app.screen is screen and "Delivered: connected in" in driven.text()


def test_ctrl_c_ends_it_with_what_was_counted(running_lab: RunningLab, line: CommandLine) -> None:
    """A second one ends it at once, while a slow API server holds up the end of the captures."""
    for slow in (False, True):
        process = line.start(
            running_lab, "follow", "default/client", "default/server", "icmp", "--for", "200"
        )
        assert process.stderr is not None
        while "watching" not in process.stderr.readline():
            assert process.poll() is None
        assert running_lab.cluster.ping("default/client", "10.16.0.11", 2)
        with running_lab.faults.active("latency", seconds=1000) if slow else contextlib.nullcontext():
            process.send_signal(signal.SIGINT)
            if slow:
                while "stopping" not in process.stderr.readline():  # a slow server may be told first
                    assert process.poll() is None
                process.send_signal(signal.SIGINT)
            out, err = process.communicate()
        if slow:
            assert (process.returncode, out) == (130, ""), err
        else:
            assert process.returncode in (0, 3) and "default/client" in out, err


BY_SERVICE = "default/server svc/default/web tcp 80"
DIRECTLY = "default/server default/web-1 tcp 8080"


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(("followed", "other"), [(BY_SERVICE, DIRECTLY), (DIRECTLY, BY_SERVICE)])
def test_another_way_to_the_same_server_is_not_counted(
    running_lab: RunningLab, session: Cluster, followed: str, other: str
) -> None:
    trace = trace_request(session, parse_line(followed))
    with making.sending(running_lab, making.Fault("", other)):
        (idle,) = follow(session, trace, seconds=3)
        with making.sending(running_lab, making.Fault("", followed)):
            busy = follow(session, trace, seconds=5)
    assert not any(idle.requests) and not any(idle.replies)
    assert all(path.sent and path.loss is None for path in busy), text(busy)
