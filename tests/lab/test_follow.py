"""Real packets followed through the lab, healthy and with faults of users' reports rebuilt."""

import contextlib
import shlex
import signal
from collections.abc import Callable, Iterator
from functools import partial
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
from ko_tui.backend.commands.follow.query import NoOutcome, outcome_of
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.names.lookup import find_endpoint
from ko_tui.backend.model.outcome import Outcome
from ko_tui.backend.paths.connection.tracing import trace_request, untraced
from ko_tui.backend.paths.trace.request import parse_line
from ko_tui.render.follow import follow_lines
from ko_tui.render.lines import plain
from ko_tui.screens.frame.app.timing import Timing
from tests.integration.screens.conftest import Driven
from tests.lab.command_line import CommandLine
from tests.lab.sessions import opened_session
from tests.support.faults import making, table
from tests.support.holes import HOLE
from tests.support.lab.cluster import Lab
from tests.support.lab.places import until
from tests.support.lab.running import RunningLab
from tests.support.lab.topology import WORKER, WORKER2, mac, node

pytestmark = pytest.mark.lab
OUTSIDE = "203.0.113.1"
Maker = Callable[[RunningLab], contextlib.AbstractContextManager[None]]


@pytest.fixture
def session(running_lab: RunningLab, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Cluster]:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    with opened_session(running_lab, mode="allow-write") as opened:
        yield opened


def probe(session: Cluster, packet: str) -> tuple[PathCapture, ...]:
    return follow(session, trace_request(session, parse_line(packet)), probe=True)


def text(ways: tuple[PathCapture, ...]) -> str:
    return "\n".join(map(plain, follow_lines(ways)))


def commands(make: str, end: str) -> Maker:
    """Return a fault of two lines ``PLACE: COMMAND``."""
    return partial(making.made, fault=making.Fault("", "", make=[make], end=[end]))


def reported(name: str) -> Maker:
    """Return a fault of ``make faults``, which follows the packets of a real client instead of a probe."""
    return partial(making.made, fault=next(fault for fault in table.FAULTS if fault.name == name))


def nbctl(lab: Lab, *words: str) -> None:
    lab.nbctl(*words)
    lab.sync()


# -- Faults: each is made, and mended at the end --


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


TO_WEB, TO_OUTSIDE = "default/client default/web-0 tcp 8080", f"default/dhcp-pod {OUTSIDE} icmp"
TO_ROUTER, TO_PEER = "default/client 172.18.0.1 icmp", "default/client default/multi-peer icmp"
FORWARDING = f"{WORKER}: sysctl -w net.ipv4.ip_forward"
RULE = "FORWARD -d 172.18.0.1/32 -j DROP"
ROUTE = "default/multi-peer: ip route {} 10.16.0.10/32 via 10.20.0.1 dev net1"
STRICT = ROUTE + "; sysctl -w net.ipv4.conf.eth0.rp_filter={}"
ACL = """vpc2-net from-lport 3001 'inport == "tenant-b.vpc2" && ip4.dst == 10.16.0.10'"""
SERVER = "nb: set Logical_Switch_Port server.default addresses="
OWN, SHARED = "{mac:server.default} 10.16.0.11 fd00:10:16::b", "00:00:00:aa:bb:cc 10.16.0.12"
LOST_INTERFACE = reported("an interface has lost its iface-id")
FAULTS: dict[str, tuple[Maker, str, str]] = {  # the fault, a packet, and a part of the answer
    "tunnel": (reported("firewall between nodes"), TO_WEB, "UDP port 6081 (Geneve) from 172.18.0.3 to"),
    "MTU": (reported("small MTU"), TO_WEB, "loses packets of 1400 bytes but carries"),
    "SNAT": (reported("no SNAT"), TO_OUTSIDE, "with the pod's own address 10.17.0.5, but no reply arrives"),
    "receiver": (LOST_INTERFACE, TO_WEB, "no working interface"),
    "sender": (LOST_INTERFACE, "default/web-0 default/client icmp", "default/web-0 has no interface in br-int on"),
    "checksums": (reported("checksums left to the hardware"), TO_WEB, "in default/web-0: ethtool -K eth0 tx off"),
    "EIP": (unready_eip, f"default/web-0 {OUTSIDE} icmp", "OvnFip fip1 is not ready: OvnEip eip1 is not ready"),
    "gateway": (wrong_gateway, TO_OUTSIDE, "Interface eth1 of node kube-ovn-worker is down"),
    "stale MAC": (stale_mac, TO_OUTSIDE, "for the MAC address 0a:00:00:00:00:99, which no host"),
    "network": (missing_network, TO_OUTSIDE, "worker2 is not connected to physical network external"),
    "zone": (full_zone, "prod/api-6b9f7 default/client tcp 8080", "reached the connection limit of api-6b9f7.prod"),
    "next hop": (contextlib.nullcontext, "default/dhcp-pod 203.0.113.77 icmp", "worker2 is the gateway for this"),
    "shared address": (
        commands(*(SERVER + shlex.quote(f'"{addresses}"') for addresses in (SHARED, OWN))),
        TO_WEB, "10.16.0.12 is assigned to several ports",
    ),
    "ACL": (
        commands(f"nb: acl-add {ACL} drop", f"nb: acl-del {ACL}"),
        "vpc2/tenant-a vpc2/tenant-b icmp", "kube-ovn-worker2 drops them: dropped by an ACL",
    ),
    "route of replies": (
        commands("nb: lr-route-add ovn-cluster 10.17.0.5/32 100.64.0.4", "nb: lr-route-del ovn-cluster 10.17.0.5/32"),
        "default/dhcp-pod default/web-1 icmp", "takes precedence over the receiver's subnet",
    ),
    "second NIC": (commands(ROUTE.format("add"), ROUTE.format("del")), TO_PEER, "has a wrong route to 10.16.0.10"),
    "rp_filter": (commands(STRICT.format("add", 1), STRICT.format("del", 0)), TO_PEER, "(rp_filter): its route to"),
    "forwarding": (commands(f"{FORWARDING}=0", f"{FORWARDING}=0"), TO_ROUTER, "net.ipv4.conf.ovn0.forwarding is 0"),
    "firewall": (
        commands(f"{FORWARDING}=1; iptables -I {RULE}", f"{FORWARDING}=0; iptables -D {RULE}"),
        TO_ROUTER, f"iptables rule: -A {RULE}",
    ),
}  # fmt: skip


@pytest.mark.sample(cases=2)
@pytest.mark.parametrize("name", FAULTS)
def test_the_fault_is_located(running_lab: RunningLab, session: Cluster, name: str) -> None:
    fault, packet, expected = FAULTS[name]
    with fault(running_lab):
        assert expected in text(probe(session, packet))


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
            running_lab.cluster.run_in_pod("default/client", "ping", "-c", "32", "-i", "0.01", "10.16.0.12")

    with running_lab.faults.active("slow_frames", seconds=late, **slow):
        (way,) = follow(session, result, seconds=30, on_text=start)
    assert way.loss is None and [len(seen) for seen in way.requests] == [32] * 4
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
        assert ping(32 if known else 17, 10)

    until(lambda: ping(1, 1), "a reply")
    learned()
    (way,) = follow(session, result, seconds=30, on_text=start)
    assert way.loss is None and [place.kind for place in way.points] == ["outside", "pod"]
    assert [len(seen) for seen in way.requests] == [32, 32]
    left, replied = map(len, way.replies)
    assert 0 < left <= replied and (left == replied) is known
    with pytest.raises(packets.CannotFollowError, match="outside the cluster"):
        follow(session, result, probe=True)


@pytest.mark.usefixtures("marked_holes")
@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("case", ["sent", "silent", "untraced"])
def test_packets_from_outside_to_a_balancer_of_the_router(
    session: Cluster, running_lab: RunningLab, case: str
) -> None:
    """An OvnDnatRule makes such a load balancer. Its backend is not on the gateway node."""
    cluster, vip, done = running_lab.cluster, "203.0.113.21", Cancel()
    backend = find_endpoint(session, "kube-system/coredns-7d9c4-abcde", "")

    def ask() -> bool:
        return bool(cluster.ask("gateway", vip, 80, "UDP"))

    def start(_: str) -> None:
        if case == "sent" and not done.cancelled:
            done.cancel()
            assert all(ask() for _ in range(2 * ENOUGH))

    policy = ("ovn-cluster", "29050", f"ip4.src == {backend.ips[0]}")
    nbctl(cluster, "lb-add", "dnat", f"{vip}:80", f"{backend.ips[0]}:53", "udp")
    nbctl(cluster, "lr-lb-add", "ovn-cluster", "dnat", "--", "lr-policy-add", *policy, "allow")
    try:
        until(ask, "a reply")
        result = trace_request(session, parse_line(f"{OUTSIDE} {vip} udp 80"))
        if case == "untraced":
            result = untraced(session, result.plan, Finding.of(NoOutcome("No trace.")))
        ways = follow(session, result, seconds=30 if case == "sent" else 1, on_text=start)
    finally:
        nbctl(cluster, "lb-del", "dnat", "--", "lr-policy-del", *policy)
    assert HOLE not in text(ways) and not ways[0].unread
    if case != "untraced":
        assert (ways[0].points[0].node, ways[0].points[-1].name) == (WORKER2, backend.key)
    assert outcome_of(ways) is (Outcome.DELIVERED if case == "sent" else Outcome.NOT_CHECKED)


@pytest.mark.gate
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
    app = KoTuiApp(lambda: open_session(options), timing=Timing(status_refresh=3600.0))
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
