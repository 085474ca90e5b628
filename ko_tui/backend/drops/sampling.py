"""Dropped packets one by one, as OVN's drop sampling reports them: who sent what to whom, and which rule dropped it.

Open vSwitch sends each as an IPFIX record (RFC 7011). Its observation point is the cookie of the flow that dropped it:
the beginning of the UUID of a logical flow, or the number of a table when ovn-controller made the flow by itself.
"""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from queue import Empty, SimpleQueue
from typing import Any

from msgspec import Struct, field

from ko_tui.backend.cluster.all_nodes import PARALLEL
from ko_tui.backend.cluster.connection import Connection, ToolFailed
from ko_tui.backend.cluster.endpoints import Endpoint, Inventory
from ko_tui.backend.cluster.long_running import failure, long_command, run_long
from ko_tui.backend.cluster.pods import CNI
from ko_tui.backend.cluster.unasked import unasked
from ko_tui.backend.drops.counters import (
    CARRIED_OUT,
    DENY_ALL,
    LOG_TO_PHY,
    OWN,
    ROUTINE,
    Drop,
    Rule,
    Rules,
    look,
)
from ko_tui.backend.finding import OnText, quiet
from ko_tui.backend.flows.logical import NorthboundRows, datapaths
from ko_tui.backend.operations.temporary.drop_sampling import SamplingPlan, enable_sampling, wait_for_flows
from ko_tui.backend.operations.temporary.run import TemporaryObjects
from ko_tui.backend.source import DAEMONSETS, Cancel
from ko_tui.backend.trace.plan import make_plan
from ko_tui.backend.trace.request import TraceRequest
from ko_tui.backend.trace.run import run_trace
from ko_tui.errors import ClusterError, KoError, UsageError
from ko_tui.i18n import plural, tr
from ko_tui.ovn.explain.model import ObjectRef, fields_of
from ko_tui.ovn.explain.objects import find_owner, object_json, owner_label, port_object
from ko_tui.ovn.explain.verdict import main_outcome
from ko_tui.ovn.output.dump_flows import OpenFlow
from ko_tui.ovn.output.ipfix import Message, Reader
from ko_tui.ovn.ovsdb.rows import Row
from ko_tui.ovn.packet import IP_PROTOCOLS, Protocol
from ko_tui.util.escaping import utc_time

# In the node's Open vSwitch container, whose network is the node's. It has a socket, so that no record meets a closed
# port. First the port is printed, then each datagram behind its length, for any process there may send some: those of
# 20 ms together, since each write is a frame that the kubelet and the API server pass on.
LISTENER = (
    "python3",
    "-c",
    """import socket, sys, time
s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
s.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 22)
s.bind(("127.0.0.1", 0))
out = sys.stdout.buffer
out.write(b"%d\\n" % s.getsockname()[1])
def put(data): out.write(len(data).to_bytes(2, "big") + data)
while True:
    out.flush()
    put(s.recv(65535))
    time.sleep(0.02)
    try:
        while True:
            put(s.recv(65535, socket.MSG_DONTWAIT))
    except BlockingIOError:
        pass""",
)
MAX_SECONDS = 3600
LISTEN_SECONDS = 30.0  # within which a listener must have its port
MORE_SECONDS = 5.0  # at least, for a few that are later than the others
TICK = 0.2
RETRY_SECONDS = 1.0
TRACE_SECONDS = 1.5  # for the traces of packets that arrived together
_PROTOCOLS = {1: "icmp", 2: "igmp", 6: "tcp", 17: "udp", 58: "icmp6", 132: "sctp"}
_ETHERTYPES = {0x0806: "arp", 0x88CC: "lldp", 0x86DD: "ipv6", 0x0800: "ip"}
_LENGTH = 2  # bytes before each datagram
_MOST_TABLES = 256  # an observation point below is a table's number


class Sample(Struct, frozen=True):
    """One record. ``fields`` are named in ``ovn.output.ipfix``; ``time`` in seconds since the epoch."""

    node: str
    time: float
    datapath: int
    fields: Mapping[str, Any]

    @property
    def rule(self) -> int:
        """The cookie of the flow that dropped it."""
        return int(self.fields.get("observation_point_id") or 0)


class SampleStream:
    """The output of a node's listener: feed bytes, get records. ``lost`` counts those that did not arrive, ``ignored``
    the datagrams that are no IPFIX."""

    def __init__(self, node: str) -> None:
        self.node = node
        self.port = 0
        self.received = self.lost = self.ignored = 0
        self._rest = b""
        self._next: int | None = None
        self._reader = Reader()  # Open vSwitch 3.1 sends the templates for one observation domain only

    def feed(self, part: bytes) -> Iterator[Sample]:
        """Yield the records completed by ``part``."""
        self._rest += part
        if not self.port:
            line, end, rest = self._rest.partition(b"\n")
            if not end:
                return
            self.port = int(line)
            self._rest = rest
        while len(self._rest) >= (size := _LENGTH + int.from_bytes(self._rest[:_LENGTH])):
            datagram = self._rest[_LENGTH:size]
            self._rest = self._rest[size:]
            try:
                message = self._reader.read(datagram)
            except ValueError:
                self.ignored += 1
                continue
            yield from self._samples(message)

    def _samples(self, message: Message) -> Iterator[Sample]:
        if message.has_data:  # only such messages have a number, those of all domains together
            if self._next is not None and message.sequence > self._next:
                self.lost += message.sequence - self._next
            self._next = message.sequence + 1
            self.received += len(message.records)
        for record in message.records:
            started = message.exported - record.get("started_ago", 0) / 1_000_000
            yield Sample(self.node, started, message.domain & 0xFFFFFF, record)


class DroppedPacket(Struct, frozen=True):
    """``source`` and ``destination``: a pod, VM, node or Service with its port where there is one, else an address."""

    time: float
    node: str
    source: str
    destination: str
    protocol: str
    where: str
    stage: str
    reason: str
    rule: str
    owner: ObjectRef | None
    cookie: str
    datapath: int = 0  # its tunnel key
    addresses: tuple[str, str] = ("", "")
    question: str = ""  # the packet for the trace form: ``edit default/client 10.16.0.5 tcp 80``

    @property
    def routine(self) -> bool:
        """Whether every network drops such packets."""
        return self.reason in ROUTINE

    @property
    def dropped_by(self) -> str:
        """Return the rule, with its object when the rule does not name it."""
        behind = owner_label(self.owner)
        if not behind or behind.rpartition(" ")[2] in self.rule:
            return self.rule
        return tr("{rule} ({object})", rule=self.rule, object=behind)

    def to_json(self) -> dict[str, Any]:
        return {
            "time": utc_time(self.time),
            "node": self.node,
            "from": self.source,
            "to": self.destination,
            "protocol": self.protocol,
            "source_address": self.addresses[0],
            "destination_address": self.addresses[1],
            **fields_of(self, "where stage reason rule"),
            "object": object_json(self.owner),
            "uuid": self.cookie,
        }


class PacketNames:
    """Gives samples their names: the ends from the inventory, the rules as the drop counters have them."""

    def __init__(self, cluster: Connection) -> None:
        self._cluster = cluster
        self._rules = Rules(cluster)
        self._known: dict[tuple[str, int, int], Rule] = {}
        self._traced: dict[Hashable, Rule | None] = {}
        self._until = 0.0  # no trace begins after this
        self._inventory: Inventory | None = None
        self._by_mac: dict[str, Endpoint] = {}
        self._by_ip: dict[str, list[Endpoint]] = {}

    def name(self, samples: Sequence[Sample]) -> list[DroppedPacket]:
        """Return the packets of these samples. Raises the errors of the source."""
        if not samples:
            return []
        new = {
            (s.node, s.datapath, s.rule): s
            for s in samples
            if (s.node, s.datapath, s.rule) not in self._known
        }
        if new:
            flows = {key: _flow_of(sample) for key, sample in new.items()}
            self._rules.learn(flows.values())
            self._known |= {key: self._rules.of(flow, key[0]) for key, flow in flows.items()}
        self._read_inventory()
        self._until = time.monotonic() + TRACE_SECONDS
        return [self._packet(sample) for sample in samples]

    def _read_inventory(self) -> None:
        try:
            inventory = self._cluster.inventory()
        except KoError:
            return  # addresses will do
        if inventory is self._inventory:
            return
        self._inventory = inventory
        self._by_mac = {}
        self._by_ip = {}
        for end in inventory.endpoints:
            if end.mac:
                self._by_mac[end.mac] = end
            for ip in end.ips:
                self._by_ip.setdefault(ip, []).append(end)

    def _packet(self, sample: Sample) -> DroppedPacket:
        record = sample.fields
        rule = self._known[sample.node, sample.datapath, sample.rule]
        addresses = (str(record.get("src_addr", "")), str(record.get("dst_addr", "")))
        sender = self._by_mac.get(str(record.get("src_mac"))) or self._at(addresses[0], rule.where)
        receiver = self._at(addresses[1], rule.where) or self._by_mac.get(str(record.get("dst_mac")))
        if "_acl" in rule.stage and CARRIED_OUT.search(rule.stage):
            rule = self._decided(sample, rule.stage, sender, receiver) or rule
        owner = rule.owner
        if rule.reason == "port_security" or DENY_ALL in rule.match:  # one rule for all ports
            port = receiver if rule.stage.startswith("ls_out") else sender
            owner = port_object(port.lsp) if port is not None and port.lsp else owner
        return DroppedPacket(
            sample.time,
            sample.node,
            _end(sender, addresses[0], record.get("src_mac"), 0),
            _end(receiver, addresses[1], record.get("dst_mac"), int(record.get("dst_port") or 0)),
            _protocol(record),
            rule.where,
            rule.stage,
            rule.reason,
            rule.text,
            owner,
            _flow_of(sample).cookie,
            sample.datapath,
            addresses,
            _question(sender, addresses[1], record),
        )

    def _decided(
        self, sample: Sample, stage: str, sender: Endpoint | None, receiver: Endpoint | None
    ) -> Rule | None:
        """Return the ACL behind a drop: since OVN 23.06 one flow drops for all of them. A trace of the packet tells.

        A packet from outside is traced from the node. None when the trace ends elsewhere, or there was no time for it.
        """
        record = sample.fields
        source = str(record.get("src_addr", ""))
        address = str(record.get("dst_addr", ""))
        protocol = _protocol(record).replace("icmp6", "icmp")
        port = int(record.get("dst_port") or 0)
        start = sender.key if sender is not None else f"node//{sample.node}"
        key = (sample.datapath, sample.rule, start, source, address, protocol, port)
        if key not in self._traced:
            if protocol not in IP_PROTOCOLS or time.monotonic() > self._until:
                return None
            request = TraceRequest(
                start,
                receiver.key if receiver is not None else address,
                Protocol(protocol),
                dst_port=port,
                family=6 if ":" in address else 4,
                src_ip=source if sender is None or source not in sender.ips else "",
                engine="local",
            )
            self._traced[key] = None
            with suppress(KoError), unasked():
                self._traced[key] = self._trace(request, sample, stage)
        return self._traced[key]

    def _trace(self, request: TraceRequest, sample: Sample, dropped_in: str) -> Rule | None:
        explained = run_trace(self._cluster, make_plan(self._cluster, request)).explained
        outcome = main_outcome(explained.trace)
        if outcome is None or outcome.stage is None or outcome.stage.name != dropped_in:
            return None
        stage = outcome.decided
        if stage is None or stage is outcome.stage:
            return None
        flow = OpenFlow("", stage.uuid[:8], 0, 0, f"metadata={sample.datapath:#x}", "drop")
        self._rules.learn([flow])
        return self._rules.of(flow, sample.node)

    def _at(self, address: str, where: str) -> Endpoint | None:
        """Return who has an address in the switch or router that dropped the packet; VPCs may use the same ones."""
        found = self._by_ip.get(address, [])
        place = where.partition(" ")[0]
        near = [end for end in found if place in (end.switch, end.vpc)]
        return near[0] if near else found[0] if len(found) == 1 else None


def _flow_of(sample: Sample) -> OpenFlow:
    """Return the flow that dropped a packet, as far as its sample tells."""
    if sample.rule < _MOST_TABLES:
        # Within the pipeline, and with the last flow behind the tunnels kept out, only copies to the sender are left.
        match = "reg14=0x0,reg15=0x0" if 0 < sample.rule < LOG_TO_PHY else ""
        return OpenFlow("", OWN, sample.rule, 0, match, "drop")
    return OpenFlow("", f"{sample.rule:08x}", 0, 0, f"metadata={sample.datapath:#x}", "drop")


def _end(end: Endpoint | None, address: str, mac: object, port: int) -> str:
    name = end.short_key if end is not None else address or str(mac or "")
    if end is not None and address and address not in end.ips:
        name = f"{name} ({address})"
    if not port:
        return name
    return f"[{name}]:{port}" if end is None and ":" in address else f"{name}:{port}"


def _question(sender: Endpoint | None, address: str, record: Mapping[str, Any]) -> str:
    protocol = _protocol(record).removesuffix("6")
    port = int(record.get("dst_port") or 0)
    served = f" {protocol} {port or ''}".rstrip() if protocol in IP_PROTOCOLS else ""
    return f"edit {sender.key} {address}{served}" if sender is not None else f"only to {address}{served}"


def _protocol(record: Mapping[str, Any]) -> str:
    if (number := record.get("proto")) is not None:
        return _PROTOCOLS.get(number, f"ip proto {number}")
    kind = int(record.get("ethertype") or 0)
    return _ETHERTYPES.get(kind, f"{kind:#06x}")


class Watched(Struct):
    """What became of it. ``failed``: node -> why its packets are missing; ``left``: what could not be put back.

    ``unsampled``: what was dropped meanwhile and is not sampled, such as packets that OVN answers with an ICMP error.
    """

    nodes: int
    packets: int = 0
    lost: int = 0
    unsampled: list[Drop] = field(default_factory=list)
    failed: dict[str, str] = field(default_factory=dict)
    left: list[str] = field(default_factory=list)


class _Listeners:
    """One listener a node, each in a thread of its own."""

    def __init__(self, cluster: Connection, nodes: Sequence[str], seconds: int) -> None:
        self._cluster = cluster
        self._seconds = seconds
        self._over = Cancel()
        self._pool = ThreadPoolExecutor(len(nodes), thread_name_prefix="ko-drops")
        # Held until there is a port: not all execs begin at once.
        self._starting = threading.Semaphore(PARALLEL)
        self.samples: SimpleQueue[Sample] = SimpleQueue()
        self.streams = {node: SampleStream(node) for node in nodes}
        self.failed: dict[str, str] = {}

    def __enter__(self) -> _Listeners:
        for stream in self.streams.values():
            self._pool.submit(self._listen, stream)
        return self

    def __exit__(self, *_: object) -> None:
        self._over.cancel()
        self._pool.shutdown()

    def _listen(self, stream: SampleStream) -> None:
        def take(part: bytes) -> None:
            before = stream.port
            for sample in stream.feed(part):
                self.samples.put(sample)
            if not before and stream.port:
                self._starting.release()

        why = ""
        self._starting.acquire()
        try:
            pod = self._cluster.ovs(stream.node)
            command = long_command(LISTENER, self._seconds)
            why = failure(
                run_long(self._cluster, pod, command, cancel=self._over, on_stdout=take, writes=True)
            )
        except KoError as error:
            why = error.what
        if not stream.port:
            self._starting.release()
        if why:
            self.failed[stream.node] = why

    def ports(self) -> dict[str, int]:
        """Wait for the port of each node; once most have one, for the others as long again. Raises ClusterError."""
        began = time.monotonic()
        limit = LISTEN_SECONDS
        most = False
        while any(not stream.port and node not in self.failed for node, stream in self.streams.items()):
            passed = time.monotonic() - began
            if not most and 2 * len(self._ports()) > len(self.streams):
                most = True
                limit = min(limit, passed + max(MORE_SECONDS, passed))
            if passed >= limit:
                break
            time.sleep(TICK / 4)
        ports = self._ports()
        for node in self.streams.keys() - ports.keys():
            self.failed.setdefault(node, tr("no listener within {seconds:.0f} s", seconds=limit))
        if not ports:
            raise ClusterError(
                tr("No node could be listened on: {why}", why=next(iter(self.failed.values()))),
                tr("ko-tui drops counts packets without a listener."),
                title=tr("Dropped packets cannot be received"),
            )
        return ports

    def _ports(self) -> dict[str, int]:
        return {node: stream.port for node, stream in self.streams.items() if stream.port}

    def lost(self) -> int:
        """Return how many records did not arrive."""
        return sum(stream.lost for stream in self.streams.values())

    def take(self) -> list[Sample]:
        """Return the samples that have arrived; wait a moment for the first."""
        try:
            samples = [self.samples.get(timeout=TICK)]
        except Empty:
            return []
        while True:
            try:
                samples.append(self.samples.get_nowait())
            except Empty:
                return samples


def watch_packets(
    cluster: Connection,
    plan: SamplingPlan,
    *,
    cancel: Cancel,
    on_packets: Callable[[Iterable[DroppedPacket]], None],
    on_lost: Callable[[int], None] = quiet,
    on_text: OnText = quiet,
    seconds: int = MAX_SECONDS,
) -> Watched:
    """Turn sampling on, give dropped packets to ``on_packets`` for ``seconds`` or until cancelled, put all back.

    ``on_lost`` gets the number of packets whose records were lost so far, whenever it grows.
    Raises ClusterError kinds; also then all is put back.
    """
    watched = Watched(len(plan.nodes))
    names = PacketNames(cluster)
    with _Listeners(cluster, plan.nodes, seconds + 60) as listeners:
        with TemporaryObjects(cluster, "drops --packets", seconds=seconds + 60, on_text=on_text) as run:
            ports = listeners.ports()
            failed = enable_sampling(run, plan, ports)
            ready = [node for node in ports if node not in failed]
            late = wait_for_flows(cluster, ready, plan.number, cancel)
            listeners.failed |= failed
            before = look(cluster, only=ready) if ready else None
            sampled: set[tuple[str, str]] = set()  # node and reason
            count = len(ready) - len(late)
            if not cancel.cancelled:
                on_text(tr("receiving from {count} of {all} nodes", count=count, all=len(plan.nodes)))
            over = threading.Timer(seconds, cancel.cancel)
            over.daemon = True
            over.start()
            told = set(listeners.failed)
            waiting: list[Sample] = []
            try:
                while not cancel.cancelled:
                    for node in listeners.failed.keys() - told:
                        on_text(tr("{node}: no packets: {why}", node=node, why=listeners.failed[node]))
                        told.add(node)
                    waiting += listeners.take()
                    if (lost := listeners.lost()) > watched.lost:
                        watched.lost = lost
                        on_lost(lost)
                    try:
                        packets = names.name(waiting)
                    except KoError as error:  # an election, or the API server is away
                        count = len(waiting)
                        on_text(
                            tr("{count} packets wait for their names: {why}", count=count, why=error.what)
                        )
                        cancel.wait(RETRY_SECONDS)
                        continue
                    watched.packets += len(packets)
                    sampled |= {(packet.node, packet.reason) for packet in packets}
                    waiting = []
                    if packets:
                        on_packets(packets)
            finally:
                over.cancel()
            for drop in look(cluster, before, only=ready).rows if before else ():
                if drop.new and not drop.routine and (drop.node, drop.reason) not in sampled:
                    watched.unsampled.append(drop)
                    about = f"{drop.where}, {drop.node}"
                    on_text(
                        plural(
                            drop.new,
                            "{count:,} more packet, not sampled by OVN: {rule} ({about})",
                            "{count:,} more packets, not sampled by OVN: {rule} ({about})",
                            rule=drop.rule,
                            about=about,
                        )
                    )
        if ignored := sum(stream.ignored for stream in listeners.streams.values()):
            on_text(plural(ignored, "{count:,} other datagram ignored", "{count:,} other datagrams ignored"))
        watched.left = run.left
        watched.lost = len(waiting) + listeners.lost()
        why_late = tr("its flows did not sample in time")
        if ready and len(late) == len(ready):
            why_late = tr("ovn-northd did not turn drop sampling on in time; see ko-tui status")
        silent = dict.fromkeys(late, why_late)
        silent = {node: why for node, why in silent.items() if not listeners.streams[node].received}
        watched.failed = dict(sorted({**silent, **listeners.failed}.items()))
    return watched


# -- Samples of ACLs, by the numbers that collectors print: newer Kube-OVN lets OVN sample NetworkPolicies --

ACL_LISTENER = "/kube-ovn/kube-ovn-acl-sample"  # in Kube-OVN's image; it prints the cookie of each sample
ENABLED = "--enable-acl-sampling="
GROUP = "--acl-sampling-local-group-id="


class AclSample(Struct, frozen=True):
    """What a sample's cookie says (ovn-nb(5), Sample_Collector): application, datapath and metadata.

    ``application`` is acl-new, acl-est or drop; "" for metadata alone, or when no Sampling_App has the number. ``acl``
    is None when no ACL has this metadata; ``rule`` is then the one that dropped the packet, for a sample of a drop.
    """

    metadata: int
    application_id: int
    application: str
    datapath: str
    acl: ObjectRef | None = None
    rule: Rule | None = None

    @property
    def owner(self) -> ObjectRef | None:
        """The ACL, else what the rule belongs to."""
        return self.acl or (self.rule.owner if self.rule is not None else None)

    def to_json(self) -> dict[str, Any]:
        return {
            "metadata": self.metadata,
            "application_id": self.application_id or None,
            "application": self.application or None,
            "datapath": self.datapath or None,
            "object": object_json(self.owner),
            "acl": {"uuid": self.acl.uuid, "name": self.acl.name, "rule": self.acl.detail}
            if self.acl
            else None,
            "dropped_by": {"where": self.rule.where, "reason": self.rule.reason, "rule": self.rule.text}
            if self.rule
            else None,
        }


def decode_acl_sample(cluster: Connection, text: str) -> AclSample:
    """Return what a sample's cookie or metadata stands for, given as decimal or 0x number. Raises UsageError.

    A cookie holds, from its highest bits: 8 of the application, 24 of the datapath's key, 32 of metadata.
    """
    try:
        number = int(text, 16 if text.lower().startswith("0x") else 10)
    except ValueError:
        number = 0
    if not 0 < number < 1 << 64 or not number & 0xFFFFFFFF:
        raise UsageError(
            tr("{text!r} is not the cookie or metadata of a sample.", text=text),
            tr("Write a decimal number, or a hexadecimal one as 0x640abcde000000c8."),
        )
    metadata = number & 0xFFFFFFFF
    key = number >> 32 & 0xFFFFFF
    application = number >> 56
    places = {each.tunnel_key: each.name for each in datapaths(cluster).value} if key else {}
    acl = None
    apps = list[Row]()
    with suppress(ToolFailed, UsageError):  # OVN before 24.09 has no such tables
        apps = cluster.rows("nb", "Sampling_App", ("id", "type")).value
        acl = _sampled_acl(cluster, metadata)
    named = next((str(app["type"]) for app in apps if int(app["id"]) == application), "")
    rule = None
    if acl is None:
        rules = Rules(cluster)
        flow = OpenFlow("", f"{metadata:08x}", 0, 0, f"metadata={key:#x}", "drop")
        rules.learn([flow])
        rule = rules.of(flow, "") if rules.has_logical_flow(flow) else None
    return AclSample(metadata, application, named, places.get(key, ""), acl, rule)


def _sampled_acl(cluster: Connection, metadata: int) -> ObjectRef | None:
    northbound = NorthboundRows(cluster)
    for row in cluster.rows("nb", "Sample", ("_uuid",), where=(f"metadata={metadata}",)).value:
        for column in ("sample_new", "sample_est"):
            condition = f"{column}={row['_uuid']}"
            for found in cluster.rows("nb", "ACL", ("_uuid",), where=(condition,)).value:
                return find_owner(str(found["_uuid"]), northbound)
    return None


def listen_to_acls(
    cluster: Connection, node: str, *, cancel: Cancel, on_cookie: Callable[[str], None]
) -> None:
    """Give the cookie of each sample of a node's ACLs to ``on_cookie``. Raises ClusterError kinds."""
    daemons = cluster.source.get(DAEMONSETS, cluster.namespace, CNI)
    containers = ((daemons.spec.get("template") or {}).get("spec") or {}).get("containers") or []
    words = [str(word) for each in containers for word in each.get("args") or ()]
    group = next((word.removeprefix(GROUP) for word in words if word.startswith(GROUP)), "")
    if f"{ENABLED}true" not in words or not group.isdecimal():
        raise ClusterError(
            tr("ACL sampling is off: kube-ovn-cni runs without {option}true.", option=ENABLED),
            tr(
                "It needs OVN 24.09, Open vSwitch 3.4 and a kernel with psample. ko-tui drops --packets "
                "does not."
            ),
            title=tr("No ACL samples"),
        )
    rest = b""

    def take(part: bytes) -> None:
        nonlocal rest
        *lines, rest = (rest + part).split(b"\n")
        for line in filter(None, lines):
            on_cookie(line.decode("ascii", "replace").strip())

    argv = (ACL_LISTENER, "listen", f"--group-id={group}")
    run = run_long(cluster, cluster.cni(node), long_command(argv, MAX_SECONDS), cancel=cancel, on_stdout=take)
    if why := failure(run):
        raise ClusterError(
            tr("No samples from node {node}: {why}", node=node, why=why),
            tr("They need Open vSwitch 3.4 and a kernel with psample. ko-tui drops --packets does not."),
            title=tr("No ACL samples"),
        )
