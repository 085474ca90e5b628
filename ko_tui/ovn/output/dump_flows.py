"""Parse the flows that ``ovs-ofctl dump-flows``, ``bridge/dump-flows`` and ``ofproto/detrace`` print."""

from collections.abc import Iterator, Sequence

from msgspec import Struct

from ko_tui.util.regex import regex

DEFAULT_PRIORITY = 32768  # not printed (ovs-ofctl(8))
# Each part before the match is optional. Only ovs-ofctl with statistics prints table 0.
_HEAD = regex(
    r"\s*(?:(?:cookie=0x(?P<cookie>[0-9a-f]+)|duration=(?P<duration>\d+(?:\.\d+)?)s|table(?:_id)?=(?P<table>[\w-]+)"
    r"|n_packets=(?P<packets>\d+)|n_bytes=(?P<bytes>\d+)|idle_age=(?P<idle>\d+)|priority=(?P<priority>\d+)"
    r"|(?:n_offload_\w+|hard_age|idle_timeout|hard_timeout|importance)=\d+"
    r"|send_flow_rem|reset_counts|check_overlap|no_packet_counts|no_byte_counts)[, ]+)*"
)
_KEY = regex(r"\b(metadata|reg1[45])=(0x[0-9a-f]+|\d+)\b(?!/)")


class OpenFlow(Struct, frozen=True):
    """One flow. ``cookie`` has eight digits (the first of an SB row's UUID; zeros are not printed by the tool);
    ``packets`` and ``bytes`` are None when the line carries no counters."""

    raw: str
    cookie: str
    table: int | None
    priority: int
    match: str
    actions: str
    packets: int | None = None
    bytes: int | None = None
    duration: float | None = None  # seconds
    known: bool = True
    idle: int | None = None  # seconds since the last packet

    @property
    def key(self) -> tuple[int | None, int, str]:
        """What identifies a flow on a switch: table, priority and match."""
        return self.table, self.priority, self.match

    def was_reset(self, earlier: OpenFlow, seconds: float) -> bool:
        """Return whether its counter has restarted since a reading ``seconds`` ago, as when a flow is replaced."""
        is_younger = self.duration is not None and self.duration < max(earlier.duration or 0.0, seconds)
        return is_younger or (self.packets or 0) < (earlier.packets or 0)

    def packets_since(self, earlier: OpenFlow, seconds: float) -> int:
        """Return its packets since a reading ``seconds`` ago; after a reset, those since the reset."""
        return (self.packets or 0) - (0 if self.was_reset(earlier, seconds) else earlier.packets or 0)


def logical_keys(match: str) -> dict[str, int]:
    """Return the tunnel keys that a match names: ``metadata`` the datapath's, ``reg14`` and ``reg15`` the ports'."""
    return {name: int(key, 0) for name, key in _KEY.findall(match)}


def parse_line(line: str) -> OpenFlow:
    """Return the flow on a line. Never raises: ``known`` is False if the line is not a flow."""
    before, separator, actions = line.partition("actions=")
    head = _HEAD.match(before)
    if not separator or head is None:
        return OpenFlow(line, "", None, 0, "", "", known=False)
    table = head["table"] or "0"
    return OpenFlow(
        raw=line,
        cookie=(head["cookie"] or "").zfill(8),
        table=int(table) if table.isdecimal() else None,  # it can be printed by its name
        priority=int(head["priority"] or DEFAULT_PRIORITY),
        match=before[head.end() :].rstrip(" ,"),
        actions=actions,
        packets=int(head["packets"]) if head["packets"] else None,
        bytes=int(head["bytes"]) if head["bytes"] else None,
        duration=float(head["duration"]) if head["duration"] else None,
        idle=int(head["idle"]) if head["idle"] else None,
    )


def parse_dump(text: str) -> Iterator[OpenFlow]:
    """Yield every flow of a dump. Headers (``NXST_FLOW reply``) and blank lines are skipped."""
    for line in text.splitlines():
        if "actions=" in line:
            yield parse_line(line)


class Rate(Struct, frozen=True):
    """A flow with its packets per second since the previous dump; None if it was not in that dump."""

    flow: OpenFlow
    per_second: float | None


class Traffic(Struct, frozen=True):
    """The packets of several flows together, and their rate; None if no flow has one yet.

    ``is_shared``: another rule has the same counter, so the packets of both must not be added.
    """

    packets: int
    per_second: float | None
    is_shared: bool = False


def total_traffic(flows: Sequence[Rate]) -> Traffic | None:
    """Return the sum of these flows; None if none has a counter."""
    packets = [rate.flow.packets for rate in flows if rate.flow.packets is not None]
    known = [rate.per_second for rate in flows if rate.per_second is not None]
    return Traffic(sum(packets), sum(known) if known else None) if packets else None


def rates(before: Sequence[OpenFlow], now: Sequence[OpenFlow], seconds: float) -> list[Rate]:
    """Return the rates between two dumps that were taken ``seconds`` apart, the highest first."""
    old = {flow.key: flow for flow in before if flow.packets is not None}
    result = []
    for flow in now:
        last = old.get(flow.key)
        rate = None
        if last is not None and flow.packets is not None and seconds > 0:
            rate = flow.packets_since(last, seconds) / seconds
        result.append(Rate(flow, rate))
    return sorted(result, key=lambda rate: (-(rate.per_second or 0.0), -(rate.flow.packets or 0)))
