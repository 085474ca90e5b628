"""The real packets of a connection, counted at every place of their way, and the first place that misses them.

A capture on each node of the way sees them at all its interfaces: at the pod's, and inside of the tunnel (RFC 8926).
A packet is known again by its IP identification and its TCP or echo sequence, which no address translation changes.
"""

from __future__ import annotations

import threading
import time
from collections import Counter
from collections.abc import Callable, Collection, Sequence
from concurrent.futures import ThreadPoolExecutor
from math import inf

from msgspec.structs import replace

from ko_tui.backend.capture.decode import NEIGHBOUR, decode
from ko_tui.backend.capture.pcap import LINKTYPE_ETHERNET, LINKTYPE_LINUX_SLL2, CapturedPacket
from ko_tui.backend.capture.tcpdump import CaptureRequest, CaptureTarget, listen
from ko_tui.backend.cluster.all_nodes import map_parallel
from ko_tui.backend.cluster.chassis import node_of_tunnel
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.long_running import LongCommand, end_long
from ko_tui.backend.cluster.node_state import prefetch_node_state, vswitchd_problem
from ko_tui.backend.cluster.routes import parse_links
from ko_tui.backend.cluster.switch_ports import BRIDGE, switch_ports
from ko_tui.backend.cluster.tool_errors import require_success
from ko_tui.backend.drops.counters import read_drop_counters
from ko_tui.backend.follow.counts import addresses_of, count, misses_some, server_ports
from ko_tui.backend.follow.kernel import MOST_REPEATED, KernelDrops, explain_silence, receivers
from ko_tui.backend.follow.loss import (
    ENOUGH,
    STATUS,
    explain_difference,
    find_loss,
    from_status,
    predicted,
    shared_port,
    status_of,
    unknown_hop,
)
from ko_tui.backend.follow.model import (
    ANY_MAC,
    CapturePoint,
    Loss,
    ObservedPacket,
    PacketId,
    PathCapture,
    cause,
    sighting,
)
from ko_tui.backend.follow.places import nodes_to_watch, ways_of
from ko_tui.backend.follow.sampling import Share, share_of
from ko_tui.backend.follow.segments import is_fast, is_stalled
from ko_tui.backend.operations.temporary.run import require_write_access
from ko_tui.backend.source import Cancel, PodRef
from ko_tui.backend.trace.model import TraceResult
from ko_tui.backend.trace.plan import make_plan
from ko_tui.backend.trace.run import run_trace
from ko_tui.errors import ClusterError, KoError
from ko_tui.i18n import N_, join, plural, tr
from ko_tui.ovn.frame import frame
from ko_tui.ovn.output.trace_model import Verdict
from ko_tui.ovn.packet import PORT_PROTOCOLS

MOST_NODES = 30  # that are watched
SECONDS = 60.0  # for which packets are awaited,
QUIET_SECONDS = 10.0  # and for how long when none comes
PACKETS = 2000  # that are captured on a node
LARGE = 5  # packets of full size among the ENOUGH of a probe
UNASKED = "[RST]"  # how the kernel of a probe's sender ends a connection that it does not know
OUTGOING = 4  # packet type of LINKTYPE_LINUX_SLL2, its byte 10
ARP = "who has"  # how the words for a request begin
ERRORS = "icmp[0] = 3 or (icmp6 and ip6[40] < 128)"  # about a packet: RFC 792, RFC 4443
SNAPLEN = 200  # bytes: two IP headers, the tunnel's options and the transport header
REPEATED = 2.5  # seconds in which a client has repeated the first packet of a connection
LATE = 0.5  # seconds in which late news of packets may come; of busy nodes four times that
SETTLE = 0.4  # seconds after a packet within which it must be seen at the next place
READY_SECONDS = 15.0  # within which the captures must have begun, or ended
# Interfaces of the kernel's datapath, which have the inside of tunnels again.
OF_TUNNELS = ("genev_sys", "vxlan_sys")


class CannotFollowError(ClusterError):
    """There are no real packets, or no way that they take."""

    title = N_("No packets to follow")


Spot = tuple[str, str, str]  # node, network namespace to enter, interface


def require_live_cluster(cluster: Cluster) -> None:
    """Raise NothingToFollow for a saved cluster."""
    if not cluster.live:
        raise CannotFollowError(tr("A saved cluster has no packets."), tr("Open the live cluster."))


def require_sender_in_cluster(result: TraceResult) -> None:
    """Raise NothingToFollow when a probe cannot be sent, since the source is outside of the cluster."""
    if not result.plan.source.node:
        raise CannotFollowError(
            tr(
                "{source} is outside of the cluster: no packets can be sent from there.",
                source=result.plan.packet.ip_src,
            ),
            tr("Start the connection there, then follow it without a probe."),
        )


def first_probe_port(now: float) -> int:
    """Return the first source port of a probe at a Unix time: probes within five minutes have different ports."""
    return 32768 + int(now * 3) % 930 * ENOUGH


OnText = Callable[[str], None]
OnCounts = Callable[[Sequence[PathCapture]], None]


def follow(
    cluster: Cluster,
    result: TraceResult,
    *,
    probe: bool = False,
    seconds: float | None = None,
    cancel: Cancel | None = None,
    on_text: OnText = lambda _: None,
    on_counts: OnCounts = lambda _: None,
) -> tuple[PathCapture, ...]:
    """Count the packets of a connection wherever they can be, whatever its trace tells; with ``probe``, send some.

    ``seconds``: the longest time, None for as long as it takes to see ENOUGH. ``on_counts`` gets what was counted so
    far, whenever that changes.

    Returns an entry for each endpoint of a Service that got packets, else one. Raises ClusterError kinds.
    """
    require_live_cluster(cluster)
    if probe:
        require_write_access(cluster, tr("A probe sends packets as the pod"))
        require_sender_in_cluster(result)
    cancel = cancel or Cancel()
    if result.balanced:  # the trace is that of a later packet, to an endpoint
        result = replace(result, plan=make_plan(cluster, result.plan.request))
    ways = ways_of(cluster, result)
    watch = _Watch(cluster, ways, cancel, on_text, on_counts)
    first = ways[0].places[0]
    why = cause("ovs_silent", node=first.node) if probe and first.node in watch.silent else None
    if first.kind != "outside" and not first.interface and first.node in watch.own:
        why = why or cause("no_interface", name=result.plan.source.key, node=first.node)
    if why:
        return (PathCapture(result, [first], loss=Loss(0, False, 0, 0, *why)),)
    if probe and first.node in watch.failed:
        raise CannotFollowError(watch.failed[first.node])
    if probe and unknown_hop(result):  # the first packets only make the gateway ask for it
        watch.run(3, seconds)
        result = run_trace(cluster, result.plan, cancel=cancel)
        for way in ways:
            way.result = result
            way.loss = None
    used = watch.run(ENOUGH if probe else 0, seconds)
    while not probe and watch.calmer is not None and not cancel.cancelled:
        used = watch.run(0, seconds, share=watch.calmer)
    if cancel.cancelled:
        return tuple(used)
    late = {*ways[0].receivers.values()} - {way.endpoint for way in ways} - {*result.service_endpoints}
    if late and not (probe or seconds or result.plan.request.backend):  # of connections newer than the watch
        return follow(cluster, result, cancel=cancel, on_text=on_text, on_counts=on_counts)
    health = status_of(cluster, [*watch.interfaces])
    paused: list[str] = [join(". ", (f.title, f.effect)) for f in health.findings if f.key == "northd.paused"]
    for way in used:
        diagnosis = way.result.diagnosis
        is_open = not diagnosis.is_by_flows and diagnosis.of_packet.verdict is Verdict.UNKNOWN
        open_end = diagnosis.of_packet.title if is_open else ""
        way.notes = [open_end] if open_end and not (way.loss and open_end in way.loss.why) else []
        way.notes += [] if any(one.state == "active" for one in health.northd) else paused
        if watch.share is not None and way.sent:
            way.notes.append(watch.share.note)
        if way.fast and way.loss is None and misses_some(way):
            way.notes.append(
                tr("The connection sends at full speed: TCP then loses some packets, and sends them again.")
            )
        silent = (probe or not way.sent) and not (way.crowded or way.itself or way.loss)
        if silent and (found := explain_silence(way, watch.kernels)):
            known = from_status(cluster, way, result.plan.source.node)
            known = known or (predicted(cluster, way) if result.plan.request.dst_mac == ANY_MAC else None)
            way.loss = Loss(0, False, 0, 0, *(known or found))
        if way.loss is None and way.sent:
            mtu = dict(watch.interfaces.get(first.node, {}).values()).get(first.interface, 0)
            refused = watch.kernels.refused(first.name, mtu)
            way.loss = Loss(0, False, 0, 0, *refused) if refused else None
        if way.loss is None:
            way.differs = explain_difference(cluster, way)
            shared = (shared_port(cluster, place) for place in way.places if place.kind == "pod")
            way.notes += [found[0] for found in shared if found]
            way.notes += [cause("ovs_silent", node=one)[0] for one in watch.silent if one not in way.failed]
    return tuple(used)


class _Watch:
    """Captures on several nodes at once, and what they see."""

    def __init__(
        self,
        cluster: Cluster,
        ways: Sequence[PathCapture],
        cancel: Cancel,
        on_text: OnText,
        on_counts: OnCounts,
    ) -> None:
        self.cluster = cluster
        self.cancel = cancel
        self.on_text = on_text
        self.on_counts = on_counts
        self.ways = ways
        nodes = nodes_to_watch(cluster, ways[0].result, ways)
        left_out = tr("at most {most} nodes are watched", most=MOST_NODES)
        self.failed: dict[str, str] = dict.fromkeys(nodes[MOST_NODES:], left_out)
        nodes = nodes[:MOST_NODES]
        prefetch_node_state(cluster, nodes)
        self.silent = [node for node in nodes if vswitchd_problem(cluster, node)]
        places = {place for way in ways for place in way.places} | {
            CapturePoint("node", node, "") for node in nodes
        }
        before = cluster.pool.submit(
            read_drop_counters, cluster, only={*nodes} - {*self.silent}, cancel=cancel
        )
        self.read_at = time.monotonic()
        self.kernels = KernelDrops.read(cluster, places, ways[0].result.plan.packet.family)
        self.interfaces: dict[str, dict[int, tuple[str, int]]] = {}
        self.own: dict[str, dict[str, CapturePoint | None]] = {}
        read = lambda node: (_places(cluster, node), _interfaces(cluster, node))  # noqa: E731
        for node, answer in map_parallel(nodes, read, cancel=cancel):
            if not isinstance(answer, KoError):
                self.own[node], self.interfaces[node] = answer
                names = (name for name, _ in answer[1].values() if name.startswith(OF_TUNNELS))
                self.own[node] |= dict.fromkeys(names)
                continue
            self.failed[node] = answer.what
            if self.failed.keys() >= {*nodes}:
                raise answer
        self.before = before.result()
        inside = {place for place in places if place.netns and place.node in self.interfaces}
        for place in inside:
            self.own[place.node][place.interface] = place
        # Node, network to enter and interface of each capture.
        self.spots = [(node, "", "any") for node in self.interfaces]
        self.spots += [(place.node, place.netns, place.interface) for place in inside]
        self.changed = threading.Condition()
        self.sightings: list[ObservedPacket] = []
        self.share: Share | None = None  # of the packets that are watched
        self.calmer: Share | None = None  # to watch next, since too many packets passed

    def run(self, probe: int, seconds: float | None, *, share: Share | None = None) -> list[PathCapture]:
        """Capture until there are ENOUGH packets, or replies to ``probe`` of them; return the ways that had some."""
        self.sightings = []
        self.share = share
        self.probed = probe
        self.began = inf
        self.clocks: dict[str, float] = {}  # node -> how far its clock is behind the local one, at most
        self.listening: set[Spot] = set()
        self.running: list[tuple[PodRef, LongCommand]] = []
        self.ended: set[Spot] = set()
        self.first_port = first_probe_port(time.time())
        self.filter = capture_filter(self.ways, self.first_port if probe else 0, share)
        over = Cancel()
        most = seconds or SECONDS
        self.cancel.on_cancel(over.cancel)
        with ThreadPoolExecutor(len(self.spots) * 2, thread_name_prefix="ko-follow") as pool:
            captures = [pool.submit(self._capture, spot, int(most) + 20, over) for spot in self.spots]
            try:
                # Nodes that start a capture late are busy, and pass packets late too.
                busy = min(max(self._wait_for_all(self.listening) - LATE, 0), LATE * 6)
                self._wait(lambda: bool(probe), SETTLE)
                began = self.began = time.monotonic()
                self.cluster.cache.forget(STATUS)
                self.cluster.pool.submit(status_of, self.cluster, [*self.interfaces])
                if probe:
                    source = self.ways[0].places[0].name
                    self.on_text(tr("sending packets as {source}", source=source))
                    self._probe()
                    self._wait(self._is_answered, SETTLE * 3 + busy)
                else:
                    nodes = plural(len(self.interfaces), "1 node", "{count} nodes")
                    self.on_text(tr("watching {nodes} for {seconds:g} s", nodes=nodes, seconds=most))
                    quiet = began + (seconds or QUIET_SECONDS)
                    self._wait(lambda: bool(self.ended) or self._is_enough(began, quiet), most)
                until = time.monotonic()
                self._wait(lambda: not any(map(misses_some, self.ways)), LATE * (4 if share else 1) + busy)
                full = {node for node, _, _ in self.ended} - self.failed.keys()
                # A busy node may have seen more than it has told.
                if any(misses_some(way) or not way.answers[0] for way in self.ways):
                    for pod, command in self.running:
                        pool.submit(end_long, self.cluster, pod, command, over)
                    self._wait_for_all(self.ended)
            finally:
                over.cancel()
            for capture in captures:
                capture.result()
        crowded = bool(full) and not self.cancel.cancelled  # more packets passed than the captures may hold
        self.calmer = share_of(self.sightings, share) if crowded else None
        chosen = receivers(self.cluster, self.ways[0].result.plan)
        for way in self.ways:
            way.receivers = chosen
        self._count(until)
        used = [way for way in self.ways if way.sent] or [self.ways[0]]
        if not probe:  # the counters go on while the packets are not watched
            self.kernels.repeated = MOST_REPEATED * (time.monotonic() - self.read_at) / (until - began)
        for way in used:
            way.others = sum(len(other.sent) for other in used if other is not way)
            # Of a share it is known that more packets passed, even when none was of the share.
            way.crowded = crowded or share is not None
            way.seconds = until - began
            way.probed = self.probed
            way.failed = self.failed
            way.fast = is_fast(way, self.sightings)
            way.loss = (
                None if self.cancel.cancelled else find_loss(self.cluster, way, self.before, self.kernels)
            )
        return used

    def _is_enough(self, began: float, quiet: float) -> bool:
        """Return whether each endpoint has had ENOUGH packets or one is stalled; later any, or none has come."""
        counts = [max(len(way.sent), len(way.answers[0])) for way in self.ways]
        now = time.monotonic()
        if (now > quiet and not any(counts)) or any(map(is_stalled, self.ways)):
            return True
        new = any(
            way.sent and not (way.answers[0] and (way.acknowledged or way.refusal)) for way in self.ways
        )
        if new and now < began + REPEATED:
            return False
        return (sum if now > began + QUIET_SECONDS / 2 else min)(counts) >= ENOUGH

    def _is_answered(self) -> bool:
        return sum(len(way.answers[0]) for way in self.ways) >= self.probed

    def _count(self, until: float) -> None:
        """Count the packets that began their way during the watch, and before ``until``."""
        started: dict[PacketId, float] = {}
        alike = Counter[tuple[object, ...]]()
        sightings: list[ObservedPacket] = []
        for one in self.sightings:
            # UDP packets may have no identification of their own: those that are alike are told by their order.
            key = (one.node, one.interface, one.tunnel, one.source, one.target, one.mark)
            if number := alike[key]:
                one = replace(one, mark=(one.mark[0] + (number << 32), one.mark[1]))
            # A busy node tells late what it has seen: its clock says when that was.
            at = one.time + self.clocks[one.node] if one.time else one.at
            alike[key] += at >= self.began
            started[one.mark] = min(at, started.get(one.mark, inf))
            sightings.append(one)
        fresh = [
            one
            for one in sightings
            if self.began <= started[one.mark] <= until and not (self.probed and one.info.startswith(UNASKED))
        ]
        for way in self.ways:
            count(way, fresh, self.own, strays=way is self.ways[0])

    def _wait(self, done: Callable[[], bool], seconds: float) -> None:
        """Wait until something is so, the time is up or the person has cancelled; tell what was counted so far."""
        deadline = time.monotonic() + seconds
        told = -1
        with self.changed:
            while True:
                if told != len(self.sightings):
                    told = len(self.sightings)
                    self._count(inf)
                    self.on_counts([replace(way) for way in self.ways if way.sent or way is self.ways[0]])
                if done() or self.cancel.cancelled or (left := deadline - time.monotonic()) <= 0:
                    return
                self.changed.wait(min(left, 0.1))

    def _wait_for_all(self, spots: set[Spot]) -> float:
        """Wait until all captures are among these or over; return the seconds. The others' nodes are not watched."""
        asked = time.monotonic()
        self._wait(lambda: spots | self.ended >= {*self.spots}, READY_SECONDS)
        for node, _, _ in () if self.cancel.cancelled else {*self.spots} - spots - self.ended:
            self.failed[node] = tr("tcpdump did not respond within {seconds:g} s", seconds=READY_SECONDS)
        return time.monotonic() - asked

    def _capture(self, spot: Spot, seconds: int, over: Cancel) -> None:
        node, netns, interface = spot

        def take(packets: Sequence[CapturedPacket]) -> None:
            with self.changed:
                self.listening.add(spot)
                found = [self._sighting(node, interface, packet) for packet in packets]
                self.sightings += [one for one in found if not one.info.startswith((*NEIGHBOUR, ARP))]
                for one, packet in zip(found, packets, strict=True):
                    left = one.interface not in self.own[node] and packet.content[10] == OUTGOING
                    if left and one.info.startswith(ARP):
                        self.ways[0].asking = node
                self.changed.notify_all()

        try:
            pod = self.cluster.cni(node) if netns else self.cluster.ovs(node)
            request = CaptureRequest((), self.filter, PACKETS, seconds, SNAPLEN)
            command = CaptureTarget(pod, interface, netns, "").command(request)
            self.running.append((pod, command))
            listen(self.cluster, pod, command, cancel=over, on_packets=take)
        except KoError as error:
            self.failed[node] = error.what
        finally:
            with self.changed:
                self.ended.add(spot)
                self.changed.notify_all()

    def _sighting(self, node: str, interface: str, packet: CapturedPacket) -> ObservedPacket:
        decoded = decode(packet)
        if packet.linktype == LINKTYPE_LINUX_SLL2:
            number = int.from_bytes(packet.content[4:8])
            interface = self.interfaces[node].get(number, ("", 0))[0]
        origin, _, address = decoded.tunnel.split()[-3:] or ("", "", "")
        tunnel = node_of_tunnel(self.cluster, address) or address
        for way in self.ways if tunnel == node and not node_of_tunnel(self.cluster, origin) else ():
            way.strangers[node] = origin
        self.clocks[node] = min(time.monotonic() - packet.time, self.clocks.get(node, inf))
        return sighting(node, interface, decoded, time.monotonic(), packet.time, tunnel)

    def _probe(self) -> None:
        """Send packets into the switch of the source's node as if its pod had sent them, the last of full size."""
        packet = self.ways[0].result.plan.packet
        place = self.ways[0].places[0]
        port = next(p for p in switch_ports(self.cluster, place.node).ports if p.name == place.interface)
        full = max(mtu for name, mtu in self.interfaces[place.node].values() if name == place.interface)
        # A port of its own for each: some switches keep a closed connection for minutes.
        ports = [self.first_port + number for number in range(self.probed)]
        sizes = [full if number >= ENOUGH - LARGE else 0 for number in range(self.probed)]
        frames = [
            frame(replace(packet, src_port=one), size=size, number=one)
            for one, size in zip(ports, sizes, strict=True)
        ]
        small = frames[: ENOUGH - LARGE]
        large = frames[ENOUGH - LARGE :]

        def send(group: Sequence[bytes]) -> None:
            argv = ("ovs-ofctl", "--timeout=10", "packet-out", BRIDGE, str(port.number), "resubmit(,0)")
            run = self.cluster.run(
                self.cluster.ovs(place.node), (*argv, *map(bytes.hex, group)), timeout=15, writes=True
            )
            require_success(run)
            with self.changed:
                for content in group:
                    sent = decode(CapturedPacket(0.0, len(content), content, LINKTYPE_ETHERNET))
                    self.sightings.append(sighting(place.node, place.interface, sent, time.monotonic()))

        with ThreadPoolExecutor(8, thread_name_prefix="ko-probe") as pool:
            [*pool.map(send, [small, *([one] for one in large)])]  # a request of the API may not be long


def _is_inside(ways: Sequence[PathCapture]) -> bool:
    """Return whether packets do not leave the cluster: nothing in it changes a client's address and port."""
    return all(way.places[-1].kind != "outside" or len(way.places) == 1 for way in ways)


def capture_filter(
    ways: Sequence[PathCapture], first_port: int = 0, share: Share | None = None
) -> tuple[str, ...]:
    """Return a pcap-filter(7) for the connection, plain and within a Geneve tunnel. ``geneve`` must come last.

    Packets of other clients would fill the captures. Only outside of the cluster may the client's address be another.
    ``first_port``: the first of the source ports of a probe, so that other connections of the client are left out.
    ``share``: the connections to watch, where there are too many.
    """
    packet = ways[0].result.plan.packet
    sources, targets = (set[str]().union(*ends) for ends in zip(*map(addresses_of, ways), strict=True))
    words = _hosts(targets)
    inside = _is_inside(ways)
    if inside:
        words = f"{_hosts(sources)} and {words}"
    if packet.protocol in PORT_PROTOCOLS:
        either = " or ".join(
            share.condition(packet, port) if share else f"{packet.protocol} port {port}"
            for port in sorted(set[int]().union(*map(server_ports, ways)))
        )
        if first_port and inside:
            either = f"({either}) and {packet.protocol} portrange {first_port}-{first_port + ENOUGH - 1}"
        words += f" and ({either} or {ERRORS})"
    elif share:
        words += f" and {share.condition(packet)}"
    else:
        words += " and (icmp or icmp6)"
    hop = unknown_hop(ways[0].result)
    asks = f"(arp and host {hop}) or " if hop and ":" not in hop else ""
    return tuple(f"({words}) or {asks}(geneve and {words})".split())


def _hosts(addresses: Collection[str]) -> str:
    return f"({' or '.join(f'host {address}' for address in sorted(addresses))})"


def _places(cluster: Cluster, node: str) -> dict[str, CapturePoint | None]:
    """Return interface -> place of a node's br-int; None for those that only lead elsewhere."""
    ends = {end.lsp: end for end in cluster.inventory().endpoints if end.lsp}
    places: dict[str, CapturePoint | None] = {}
    for port in switch_ports(cluster, node).ports:
        end = ends.get(port.lsp)
        places[port.name] = (
            CapturePoint("pod", node, end.key if end else port.lsp, port.name) if port.lsp else None
        )
        if end is not None and end.kind == "node":
            places[port.name] = CapturePoint("node", node, port.name, port.name)
    return places


def _interfaces(cluster: Cluster, node: str) -> dict[int, tuple[str, int]]:
    """Return number -> (name, MTU) of a node's network interfaces."""
    run = require_success(cluster.run(cluster.ovs(node), ("ip", "link", "show"), timeout=10))
    return {link.number: (link.name, link.mtu) for link in parse_links(run.stdout)}
