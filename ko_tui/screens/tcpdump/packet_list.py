"""The list of captured packets, filled from the thread of a capture."""

from collections import deque
from collections.abc import Sequence

from msgspec.structs import replace

from ko_tui.backend.commands.ko.tcpdump.merger import PacketMerger
from ko_tui.backend.model.packets.decode import EndpointPacket
from ko_tui.ovn.explain.labels import address_label
from ko_tui.ovn.explain.objects import ObjectNames
from ko_tui.ovn.packet import split_port, with_port
from ko_tui.render.folding import folded
from ko_tui.render.ko.tcpdump import time_of_day
from ko_tui.render.lines import Line, plain
from ko_tui.texts.i18n import tr
from ko_tui.util.regex import regex
from ko_tui.widgets.text_view import TextView

MAX_LINES = 100_000  # on the screen; a pcap file gets all packets
NOTE_PREFIX = "# "  # of a line that is not a packet
_PACKET_LINE = regex(
    r"(?P<time>[\d:.]+ )(?P<endpoint>\S+/\S+: )?(?P<protocol>(?:geneve .*?\| )?(?:vlan \d+ )?\S+ )"
    r"(?P<addresses>\S* > \S* ?)(?P<rest>.*)"
)
_FAILURE = regex(r"\bRST\b|unreachable|time exceeded|too big|cut short")


class PacketList:
    """The packets of one capture at ``endpoint_count`` endpoints, which is saved to ``file`` if that is set.

    The thread appends packets and notes to ``queue``, and :meth:`flush` moves them to the view.
    """

    def __init__(self, view: TextView, endpoint_count: int, file: str) -> None:
        self._view = view
        self._merger = PacketMerger(endpoint_count)
        self._names_endpoints = endpoint_count > 1
        self.file = file
        self.queue: deque[EndpointPacket | str] = deque()
        self.count = 0
        self.names = ObjectNames()
        self.by_line: dict[int, EndpointPacket] = {}

    def flush(self, *, final: bool) -> None:
        """Show what has arrived, in the order of time. Until ``final``, the merger may hold back recent packets."""
        packets: list[EndpointPacket] = []
        for _ in range(len(self.queue)):
            item = self.queue.popleft()
            if isinstance(item, str):
                self._add_packets(packets)
                packets = []
                self.add_note(item)
            else:
                packets += self._merger.put(item)
        packets += self._merger.rest() if final else self._merger.due()
        self._add_packets(packets)

    def add_note(self, text: str) -> None:
        """Add a remark between the packets, folded to the width of the view."""
        view = self._view
        width = view.outer_size.width - view.styles.scrollbar_size_vertical - len(NOTE_PREFIX)
        view.add_texts([NOTE_PREFIX + plain(row) for row in folded([[(tr(text), "")]], width)])

    def _add_packets(self, packets: Sequence[EndpointPacket]) -> None:
        self.count += len(packets)
        first_line = len(self._view.texts)
        shown = packets[: max(0, MAX_LINES - first_line)]
        if not shown:
            return
        self.by_line.update(enumerate(shown, first_line))
        self._view.add_texts([self._format(packet) for packet in shown])
        if first_line + len(shown) == MAX_LINES:
            rest = tr("further packets are only counted; use a pcap file to keep them")
            if self.file:
                rest = tr("the rest is in {file}", file=self.file)
            self.add_note(tr("Only {kept:,} lines are shown: {rest}.", kept=MAX_LINES, rest=rest))

    def _format(self, packet: EndpointPacket) -> str:
        """Return the line of a packet with names. Their addresses come last, where a search finds them."""
        endpoint = f"{packet.endpoint.key}: " if self._names_endpoints else ""
        decoded = packet.decoded
        named = replace(
            decoded, source=self._named(decoded.source), destination=self._named(decoded.destination)
        )
        addresses = f" ({decoded.source} > {decoded.destination})" if named != decoded else ""
        return f"{time_of_day(packet.packet.time)} {endpoint}{named.line()}{addresses}"

    def _named(self, end: str) -> str:
        address, port = split_port(end)
        return with_port(address_label(address, self.names), port)


def highlight_packet(text: str) -> Line:
    """Return a line of the list with tones. Packets that refuse a connection stand out."""
    if text.startswith(NOTE_PREFIX):
        return [(text, "dim")]
    parts = _PACKET_LINE.match(text)
    if parts is None:
        return [(text, "")]
    return [
        (parts["time"], "dim"),
        (parts["endpoint"] or "", "name"),
        (parts["protocol"], "strong"),
        (parts["addresses"], "code"),
        (parts["rest"], "bad" if _FAILURE.search(parts["rest"]) else ""),
    ]
