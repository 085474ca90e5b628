"""The command ``tcpdump``: packets are captured in the cluster, and decoded here."""

import threading
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Annotated, ClassVar, Literal

from msgspec import Struct

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.ko.tcpdump.merger import PacketMerger
from ko_tui.backend.commands.ko.tcpdump.options import TimeFormat, translate_options
from ko_tui.backend.commands.query import Frontend, Live, Need, Probe, Query, Result, argument, option
from ko_tui.backend.model.fault import Fault
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.names.logical_ports import adjacent_port, find_port, port_owner, provider_interface
from ko_tui.backend.model.names.lookup import find_nic
from ko_tui.backend.model.packets.capture import (
    DEFAULT_SECONDS,
    SNAPLEN,
    CaptureRequest,
    capture,
    check_filter,
)
from ko_tui.backend.model.packets.decode import EndpointPacket
from ko_tui.backend.model.packets.pcap import PcapWriter
from ko_tui.backend.model.packets.targets import check_interface
from ko_tui.backend.model.severity import Severity
from ko_tui.errors import UsageError
from ko_tui.texts.i18n import N_, tr
from ko_tui.util.arguments import OUTPUT
from ko_tui.util.files import check_free

_STDOUT = "-"
_FLUSH_SECONDS = 0.25

_CAPTURE = N_("what to capture")


class ListedPacket(Struct, frozen=True):
    """A packet in the output, with the timestamps of the first packet and of the one before it."""

    captured: EndpointPacket
    first_time: float
    previous_time: float


class CaptureFailed(Fault, frozen=True):
    """The capture at an endpoint has failed."""

    key = "capture.failed"
    severity = Severity.UNKNOWN
    title: str


class Tcpdump(Query[Result], frozen=True):
    """Capture the packets of a pod, VM, node or attachment NIC. Only headers are kept unless -s is given. Words after
    the endpoint are a pcap-filter(7). --also adds endpoints; packets are shown in chronological order. Options after
    the command work as in tcpdump: -nne -c5 -i net1 -w -; -n is not the namespace.
    """

    endpoint: Annotated[
        str, argument("[NAMESPACE/]POD[@NETWORK], deploy/NAME or node/NAME", metavar="ENDPOINT")
    ]
    filter: Annotated[tuple[str, ...], argument("such as: tcp port 80 and host 10.16.0.5")] = ()
    also: Annotated[
        tuple[str, ...], option("another endpoint; may be repeated", metavar="ENDPOINT", group=_CAPTURE)
    ] = ()
    count: Annotated[int, option("stop after this many packets per endpoint", "-c")] = 0
    seconds: Annotated[int, option("stop after this time", group=_CAPTURE)] = DEFAULT_SECONDS
    snaplen: Annotated[
        int,
        option(
            "bytes kept of each packet (default 262: the headers); 0 keeps all",
            "-s",
            "--snaplen",
            "--snapshot-length",
            group=_CAPTURE,
        ),
    ] = SNAPLEN
    interface: Annotated[
        str, option("interface, or any (default: that of the pod)", "-i", metavar="NAME")
    ] = ""
    direction: Annotated[
        Literal["", "in", "out", "inout"], option("capture only this direction", "-Q", group=_CAPTURE)
    ] = ""
    write: Annotated[str, option("write a pcap file; - writes to a pipe", "-w", metavar="FILE")] = ""
    force: Annotated[bool, option("overwrite FILE", group=OUTPUT)] = False
    macs: Annotated[bool, option("show MAC addresses", "-e", group=OUTPUT)] = False
    hex: Annotated[bool, option("show packet bytes", "-x", "-X", "-A", group=OUTPUT)] = False
    time: Annotated[
        TimeFormat,
        option(
            "none (-t), epoch (-tt), delta (-ttt: since the last), date (-tttt), since (-ttttt: the first)",
            group=OUTPUT,
        ),
    ] = "clock"

    cluster_options = ("--namespace",)
    output_formats = ()
    external_tool = "tcpdump"
    requires: ClassVar = {"--force": ("--write",)}

    @classmethod
    def rewrite_args(cls, args: list[str], frontend: Frontend) -> list[str]:
        translated, unsupported = translate_options(args)
        if unsupported:
            frontend.note(
                tr(
                    "{own_way}: ignored. For tcpdump's own format, use -w - | tcpdump -nn -v -r -",
                    own_way=" ".join(unsupported),
                )
            )
        return translated

    @property
    def streams(self) -> bool:
        return True

    def needs(self) -> Iterator[Need]:
        yield Live("tcpdump")
        yield Probe(tr("A capture reads the payload of packets"))

    def validate(self, options: SessionOptions) -> None:
        check_filter(self.filter)
        check_interface(self.interface)
        if self.write not in ("", _STDOUT):
            check_free(Path(self.write), force=self.force)

    def execute(self, cluster: Cluster, cancel: Cancel, frontend: Frontend) -> Result:
        if self.write == _STDOUT and frontend.is_terminal:
            raise UsageError(
                tr("-w - writes a pcap stream, but standard output is a terminal."), "| wireshark -k -i -"
            )
        request = self._request(cluster)
        if self.write and self.snaplen == SNAPLEN:
            frontend.note(
                tr("the first {snaplen} bytes of each packet are kept; -s 0 keeps all.", snaplen=SNAPLEN)
            )
        output = _OrderedOutput(frontend, len(request.endpoints), as_pcap=self.write == _STDOUT)
        with frontend.interruptible(tr("stopping")), _repeating(output.flush_due, _FLUSH_SECONDS):
            problems = capture(cluster, request, cancel=cancel, on_seen=output.put, on_note=frontend.note)
        output.close()
        for problem in problems:
            frontend.note(problem)
        findings = [Finding.of(CaptureFailed(problem)) for problem in problems]
        return Result(ok=None if problems else True, findings=findings)

    def _first_endpoint(self, cluster: Cluster) -> tuple[str, str]:
        """Return the name of the endpoint and the interface, with the pod or node in place of a logical port."""
        port = find_port(cluster, self.endpoint)
        if port is None:
            return self.endpoint, self.interface
        if port.binding.is_router_port:
            port = adjacent_port(cluster, port)
        if port.is_localnet:
            node, nic = provider_interface(cluster, port)
            if self.interface not in ("", nic):
                raise UsageError(tr("This network uses {nic} on {node}.", nic=nic, node=node), tr("Omit -i."))
            return f"node/{node}", nic
        owner = port_owner(cluster, port)
        if owner is None:
            raise UsageError(tr("No pod, VM or node has the port {port}.", port=port.binding.name))
        return owner.key, self.interface or ("ovn0" if owner.kind == "node" else "")

    def _request(self, cluster: Cluster) -> CaptureRequest:
        first, interface = self._first_endpoint(cluster)
        names = (first, *self.also)
        return CaptureRequest(
            tuple(find_nic(cluster, name, cluster.default_namespace) for name in names),
            check_filter(self.filter),
            count=self.count,
            seconds=self.seconds,
            snaplen=self.snaplen,
            file="" if self.write == _STDOUT else self.write,
            interface=interface,
            direction=self.direction,
        )


class _OrderedOutput:
    """Gives the packets of several captures to the front end in the order of time, as items or as a pcap stream."""

    def __init__(self, frontend: Frontend, captures: int, *, as_pcap: bool) -> None:
        self._frontend = frontend
        self._merger = PacketMerger(captures)
        self._needs_merging = captures > 1
        self._pcap = PcapWriter(frontend.write) if as_pcap else None
        self._first_time = 0.0
        self._previous_time = 0.0

    def put(self, captured: EndpointPacket) -> None:
        self._output(self._merger.put(captured) if self._needs_merging else [captured])

    def flush_due(self) -> None:
        self._output(self._merger.due())

    def close(self) -> None:
        self._output(self._merger.rest())
        if self._pcap is None:
            return
        self._pcap.close()
        if count := self._pcap.left_out:
            self._frontend.note(
                tr("{count} packets were omitted: their interfaces have a different link type.", count=count)
            )

    def _output(self, packets: Iterable[EndpointPacket]) -> None:
        for captured in packets:
            if self._pcap is not None:
                self._pcap.put(captured.packet)
                continue
            timestamp = captured.packet.time
            self._first_time = self._first_time or timestamp
            self._frontend.emit(ListedPacket(captured, self._first_time, self._previous_time or timestamp))
            self._previous_time = timestamp


@contextmanager
def _repeating(action: Callable[[], None], seconds: float) -> Iterator[None]:
    """Call ``action`` in a thread every so many seconds, while the context lasts."""
    done = threading.Event()

    def repeat() -> None:
        while not done.wait(seconds):
            action()

    thread = threading.Thread(target=repeat, daemon=True)
    thread.start()
    try:
        yield
    finally:
        done.set()
        thread.join()
