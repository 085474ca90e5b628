"""Capture packets at one or several endpoints at once."""

from __future__ import annotations

import contextlib
import os
import threading
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.capture.decode import EndpointPacket, decode
from ko_tui.backend.capture.pcap import MAX_PACKET, CapturedPacket, NotPcap, PcapStream, PcapWriter
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.endpoints import Endpoint
from ko_tui.backend.cluster.long_running import LongCommand, describe_failure, long_command, run_long
from ko_tui.backend.cluster.routes import in_netns
from ko_tui.backend.cluster.runner import kubectl_line
from ko_tui.backend.cluster.switch_ports import interface_of
from ko_tui.backend.guard.tables import INTERFACE as TYPED
from ko_tui.backend.source import Cancel, PodRef
from ko_tui.errors import ClusterError, KoError, UsageError
from ko_tui.i18n import N_, tr
from ko_tui.util.files import NewFile, writable
from ko_tui.util.regex import regex

NETNS = regex(r"^/(?:var/)?run/netns/[A-Za-z0-9._-]+$")
INTERFACE = regex(r"^[A-Za-z0-9_.@-]{1,15}$")
NAMED = regex(rf"^{TYPED}$")  # by a person
SNAPLEN = 262  # bytes of each packet: every header of a tunnelled packet, and not the payload
AT_ONCE = 2048  # bytes up to which packets are handed over singly: larger slots would leave room for few
DEFAULT_SECONDS = 300
MAX_SECONDS = 3600
MAX_COUNT = 9_999_999
# Words of a pcap-filter(7) expression; anything that looks like an option is refused.
_WORD = regex(r"^[A-Za-z0-9_.:/\[\]()!=<>&|+*%^~-]+$")
OnSeen = Callable[[EndpointPacket], None]


class CaptureFailed(ClusterError):
    """tcpdump in the pod did not do what was asked."""

    title = N_("The capture failed")


class NoInterface(ClusterError):
    """The endpoint has no interface that can be captured on."""

    title = N_("No interface to capture on")


class CaptureRequest(Struct, frozen=True):
    """``filter`` are the words of a pcap-filter(7); ``count`` 0 means until the time is up (seconds).

    ``interface`` is another one than the endpoint's own, in the same network; ``direction`` in, out or "" for both.
    """

    endpoints: tuple[Endpoint, ...]
    filter: tuple[str, ...] = ()
    count: int = 0
    seconds: int = DEFAULT_SECONDS
    snaplen: int = SNAPLEN
    file: str = ""
    interface: str = ""
    direction: str = ""


def capture(
    cluster: Cluster,
    request: CaptureRequest,
    *,
    cancel: Cancel,
    on_seen: OnSeen,
    on_note: Callable[[str], None] = lambda _: None,
    on_command: Callable[[str], None] = lambda _: None,
) -> list[str]:
    """Capture until the count, the time or ``cancel``; gives what went wrong at single endpoints.

    ``on_seen`` and ``on_note`` are called from several threads, each by one at a time; ``on_command`` gets what runs,
    as lines for a shell. Raises UsageError, NoInterface, or CaptureFailed when no endpoint could be captured. The file,
    when one is named, holds whole packets whatever happens; where it is not the whole capture, ``on_note`` and the
    error say how many.
    """
    check_filter(request.filter)
    for least, value, most, limit in (
        (0, request.count, MAX_COUNT, tr("A count is 1 to {most:,} packets, or 0 for no limit.")),
        (0, request.snaplen, MAX_PACKET, tr("A packet has {most:,} bytes at most; 0 keeps all.")),
        (1, request.seconds, MAX_SECONDS, tr("A capture lasts 1 to {most} seconds.")),
    ):
        if not least <= value <= most:
            raise UsageError(tr(limit, most=most), tr("{value} was given.", value=value))
    places = [(e, find_capture_target(cluster, e, request.interface)) for e in request.endpoints]
    for endpoint, place in places:
        on_note(tr("{key}: {why}", key=endpoint.key, why=place.why))
    file = PcapFile(Path(request.file)) if request.file else None
    speaking = threading.Lock()  # each place speaks from a thread of its own

    def one(endpoint: Endpoint, place: CaptureTarget, command: LongCommand) -> None:
        heard = False

        def take(packets: Sequence[CapturedPacket]) -> None:
            nonlocal heard
            with speaking:
                for packet in packets:
                    if file is not None:
                        file.pcap.put(packet)
                    on_seen(EndpointPacket(endpoint, packet, decode(packet)))
                if not heard:
                    on_note(tr("{key}: listening.", key=endpoint.key))
            heard = True

        def lost(words: str) -> None:
            with speaking:
                on_note(tr("{key}: {words}", key=endpoint.key, words=words))

        listen(cluster, place.pod, command, cancel=cancel, on_packets=take, on_lost=lost)

    problems: list[str] = []
    try:
        with ThreadPoolExecutor(max(1, len(places)), thread_name_prefix="ko-capture") as pool:
            flights = []
            for endpoint, place in places:
                command = place.command(request)
                on_command(kubectl_line(place.pod, command.argv))
                flights.append(pool.submit(one, endpoint, place, command))
            try:
                for flight, (endpoint, _) in zip(flights, places, strict=True):
                    try:
                        flight.result()
                    except KoError as error:
                        problems.append(f"{endpoint.key}: {error.what}")
            except BaseException:
                cancel.cancel()  # an interrupt must not wait for the capture's time to be up
                raise
    finally:
        if file is not None:
            file.close()
    if file is not None:
        on_note(file_words(request.file, file.pcap.written, partial=bool(problems)))
    if problems and len(problems) == len(places):
        raise CaptureFailed(" ".join(problems), tr("See the commands that ran for the exact words."))
    return problems


def check_filter(words: Sequence[str]) -> tuple[str, ...]:
    """Return the words of the filter. Raises UsageError for anything else, options above all."""
    split = [w for word in words for w in word.split()]
    for word in split:
        if word.startswith("-") or not _WORD.match(word):
            raise UsageError(
                tr("{word!r} is not allowed in a capture filter: ko-tui is read-only.", word=word),
                tr("Only a pcap-filter(7) expression may follow, such as: tcp port 80 and host 10.16.0.5."),
            )
    return tuple(split)


def tcpdump_argv(interface: str, request: CaptureRequest) -> tuple[str, ...]:
    """Return the tcpdump(8) command: pcap to standard output, unbuffered, without name lookups."""
    words = ["tcpdump", "-nn", "-U", "-s", str(request.snaplen), "-i", interface, "-w", "-"]
    if 0 < request.snaplen <= AT_ONCE:
        words += ["--immediate-mode"]  # else packets come in groups, once a second
    if request.direction:
        words += ["-Q", request.direction]
    if request.count:
        words += ["-c", str(request.count)]
    return (*words, *check_filter(request.filter))


def file_words(file: str, packets: int, *, partial: bool) -> str:
    """Return what the capture file holds, in words."""
    if not partial:
        return tr("written to {file}", file=file)
    if not packets:
        return tr("{file}: no packets were captured before that", file=file)
    count = tr("1 packet") if packets == 1 else tr("{packets:,} packets", packets=packets)
    return tr("{file} is partial: it holds {count}, each whole", file=file, count=count)


def listen(
    cluster: Cluster,
    pod: PodRef,
    command: LongCommand,
    *,
    cancel: Cancel,
    on_packets: Callable[[Sequence[CapturedPacket]], None],
    on_lost: Callable[[str], None] | None = None,
) -> None:
    """Run tcpdump until its count or time is over. Raises CaptureFailed, and the errors of the source.

    ``on_packets`` gets the packets as they come; its first call, which may have none, says that tcpdump listens.
    """
    stream = PcapStream()

    def take(part: bytes) -> None:
        try:
            packets = list(stream.feed(part))
        except NotPcap as error:
            raise CaptureFailed(tr("Unexpected output of tcpdump: {error}", error=error)) from error
        if stream.header:  # tcpdump writes it when its filter is set
            on_packets(packets)

    run = run_long(cluster, pod, command, cancel=cancel, on_stdout=take, on_lost=on_lost)
    if why := describe_failure(run):
        raise CaptureFailed(why)


class PcapFile:
    """A file that takes its name with the first packet, and holds whole packets whatever happens."""

    def __init__(self, path: Path) -> None:
        with writable(path):
            self._new = NewFile(path)
        self._path = path
        self._full = ""  # why it cannot be written any more
        self.pcap = PcapWriter(self._append)

    def _append(self, content: bytes) -> None:
        """Write all of ``content``, or restore the file's previous end. Raises CaptureFailed, then and ever after."""
        if self._full:
            raise CaptureFailed(self._full)
        out = self._new.out.fileno()  # a buffer would try again to write what the disk did not take
        before = os.lseek(out, 0, os.SEEK_CUR)
        try:
            rest = memoryview(content)
            while rest:  # a nearly full disk takes a part at a time
                rest = rest[os.write(out, rest) :]
            if not before:
                self._new.finish(lasting=False)
        except OSError as error:
            with contextlib.suppress(OSError):
                os.lseek(out, before, os.SEEK_SET)
                os.ftruncate(out, before)
            self._full = tr(
                "{path} cannot be written any more: {strerror}.", path=self._path, strerror=error.strerror
            )
            raise CaptureFailed(self._full, tr("Free disk space or choose another path.")) from error

    def close(self) -> None:
        """Close the file; without a packet it has a header only. Raises CaptureFailed when it cannot be written."""
        with self._new:
            if not self._full:
                self.pcap.close()


class CaptureTarget(Struct, frozen=True):
    """A container, the network namespace to enter ("" for its own), and the interface. ``why`` is a sentence."""

    pod: PodRef
    interface: str
    netns: str
    why: str

    def command(self, request: CaptureRequest) -> LongCommand:
        """Return tcpdump(8) as it runs at this place."""
        argv = tcpdump_argv(self.interface, request)
        return long_command(in_netns(self.netns, *argv), request.seconds)


def find_capture_target(cluster: Cluster, endpoint: Endpoint, interface: str = "") -> CaptureTarget:
    """Return where to capture an endpoint; ``interface`` selects another one in the same network namespace.

    Raises NoInterface when the port has no interface on its node, UsageError for an ``interface`` that cannot be meant.
    """
    own = _own_place(cluster, endpoint)
    if not interface:
        return own
    check_interface(interface)
    if not own.netns and not (endpoint.host_network or endpoint.kind == "node"):
        raise UsageError(
            tr(
                "{key} is captured on the node's side of its port, where {interface} would be another's.",
                key=endpoint.key,
                interface=interface,
            ),
            tr("Leave -i out; an attachment is named NAMESPACE/POD@ATTACHMENT."),
        )
    where = (
        tr("inside the pod's network namespace") if own.netns else tr("of node {node}", node=endpoint.node)
    )
    return replace(own, interface=interface, why=f"{interface} {where}.")


def _own_place(cluster: Cluster, endpoint: Endpoint) -> CaptureTarget:
    if not endpoint.node:
        raise NoInterface(
            tr("{key} is not on any node.", key=endpoint.key),
            tr("Only running pods, VMs and nodes can be captured."),
        )
    ovs = cluster.ovs(endpoint.node)
    if endpoint.host_network or endpoint.kind == "node":
        why = tr("{key} uses the network of node {node}.", key=endpoint.key, node=endpoint.node)
        return CaptureTarget(ovs, "any", "", why)
    rows = interface_of(cluster, endpoint)
    if not rows:
        raise NoInterface(
            tr("No interface on node {node} carries the port {lsp}.", node=endpoint.node, lsp=endpoint.lsp),
            tr("The pod's network was not set up on that node; see the kube-ovn-cni log there."),
        )
    name = str(rows[0]["name"])
    kind = str(rows[0]["type"] or "")
    ids = rows[0]["external_ids"] or {}
    if not INTERFACE.match(name):
        raise NoInterface(tr("Unsafe interface name: {name!r}.", name=name))
    if kind in ("dpdkvhostuser", "dpdkvhostuserclient", "dpdk"):
        raise NoInterface(
            tr(
                "{key} has a DPDK port ({name}): the kernel never sees its packets.",
                key=endpoint.key,
                name=name,
            ),
            tr("Capture on the other end, or mirror the port."),
        )
    netns = str(ids.get("pod_netns", ""))
    if kind == "internal":
        if not NETNS.match(netns):
            raise NoInterface(
                tr(
                    "The network namespace of {key} is not recorded on its interface {name}.",
                    key=endpoint.key,
                    name=name,
                )
            )
        why = tr("An internal port: {name} inside the pod's network namespace.", name=name)
        return CaptureTarget(cluster.cni(endpoint.node), name, netns, why)
    if endpoint.kind == "pod" and NETNS.match(netns):
        why = tr("eth0 inside the pod's network namespace.")
        return CaptureTarget(cluster.cni(endpoint.node), "eth0", netns, why)
    why = tr("{name}, the node's side of the port {lsp}.", name=name, lsp=endpoint.lsp)
    return CaptureTarget(ovs, name, "", why)


def check_interface(name: str) -> None:
    """Raises UsageError for what cannot be an interface's name; "" is the endpoint's own."""
    if name and not NAMED.match(name):
        raise UsageError(tr("{name!r} is not a valid interface name, and ko-tui is read-only.", name=name))
