"""Parse the output of ``ovs-ofctl dump-flows`` (ovs-ofctl(8)).

Every line is split cheaply. A single flow is decoded in full on demand, by the ``ovs`` package.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Any

from msgspec import Struct

from ko_tui.util.regex import regex

_HEAD = regex(
    r"^\s*cookie=(?P<cookie>0x[0-9a-f]+), (?:duration=(?P<duration>[\d.]+)s, )?table=(?P<table>[\w-]+), "
    r"(?:n_packets=(?P<packets>\d+), n_bytes=(?P<bytes>\d+), )?(?P<rest>.*)$"
)
# Every other form: ``bridge/dump-flows``, which writes ``table_id`` and leaves out that of table 0, and cut ones.
_OTHER_HEAD = regex(
    r"^\s*(?:(?:cookie=0x[0-9a-f]+|duration=\d+(?:\.\d+)?s|table(?:_id)?=[\w-]+|n_(?:packets|bytes)=\d+), ?)*"
)
DEFAULT_PRIORITY = 32768  # not printed (ovs-ofctl(8))
_HEAD_NAMES = {"table_id": "table", "n_packets": "packets", "n_bytes": "bytes"}
_PAIR = regex(r"(\w+)=([^,\s]+?)s?,")
_AGES = regex(
    r"^(?:(?:idle_age|hard_age|idle_timeout|hard_timeout|importance|send_flow_rem|reset_counts)(?:=\d+)?, ?)*"
)
_PRIORITY = regex(r"^priority=(\d+),?")
_PROTOCOL = regex(r"(?:^|,)(tcp|udp|sctp|icmp)6?(?:,|$)")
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

    @property
    def key(self) -> tuple[int | None, int, str]:
        """What identifies a flow on a switch: table, priority and match."""
        return self.table, self.priority, self.match


def logical_keys(match: str) -> dict[str, int]:
    """Return the tunnel keys that a match names: ``metadata`` the datapath's, ``reg14`` and ``reg15`` the ports'."""
    return {name: int(key, 0) for name, key in _KEY.findall(match)}


def matched_protocol(match: str) -> str:
    """Return "tcp", "udp", "sctp" or "icmp" if a match requires that protocol in either IP family; otherwise ""."""
    protocol = _PROTOCOL.search(match)
    return protocol[1] if protocol else ""


def parse_line(line: str) -> OpenFlow:
    """Return the flow on a line. Never raises: ``known`` is False if the line is not a flow."""
    if "actions=" not in line:
        return OpenFlow(line, "", None, 0, "", "", known=False)
    head, rest = _split_head(line)
    match, _, actions = _AGES.sub("", rest).partition("actions=")
    match = match.rstrip(" ,")
    priority = _PRIORITY.match(match)
    return OpenFlow(
        raw=line,
        cookie=head.get("cookie", "0x0")[2:].zfill(8),
        table=_table_number(head.get("table", "0")),
        priority=int(priority[1]) if priority else DEFAULT_PRIORITY,
        match=match[priority.end() :] if priority else match,
        actions=actions,
        packets=int(head["packets"]) if "packets" in head else None,
        bytes=int(head["bytes"]) if "bytes" in head else None,
        duration=float(head["duration"]) if "duration" in head else None,
    )


def _split_head(line: str) -> tuple[dict[str, str], str]:
    """Return the cookie, table and counters that a line has, and the rest of the line."""
    if (usual := _HEAD.match(line)) is not None:
        return {name: value for name, value in usual.groupdict().items() if value}, usual["rest"]
    rest = _OTHER_HEAD.sub("", line)
    pairs = _PAIR.findall(line[: len(line) - len(rest)])
    return {_HEAD_NAMES.get(name, name): value for name, value in pairs}, rest


def _table_number(table: str) -> int | None:
    """Return None for a table that is printed by its name."""
    return int(table) if table.isdecimal() else None


def parse_dump(text: str) -> Iterator[OpenFlow]:
    """Yield every flow of a dump. Headers (``NXST_FLOW reply``) and blank lines are skipped."""
    for line in text.splitlines():
        if "actions=" in line:
            yield parse_line(line)


def decode(flow: OpenFlow) -> dict[str, Any]:
    """Return the decoded flow: ``match`` (name -> text) and ``actions`` (name, text) in order.

    Raises ValueError if the line cannot be decoded.
    """
    from ovs.flow.ofp import OFPFlow  # It takes longer to import than most commands run.

    try:
        decoded: Any = OFPFlow(flow.raw.strip())  # type: ignore[no-untyped-call]
        return {
            "match": {kv.key: str(kv.value) for kv in decoded.match_kv},
            "actions": [(kv.key, str(kv.value)) for kv in decoded.actions_kv],
        }
    except Exception as error:  # the decoder raises many kinds
        raise ValueError(f"not decoded: {error}") from error


class Rate(Struct, frozen=True):
    """A flow with its packets per second since the previous dump; None if it was not in that dump."""

    flow: OpenFlow
    per_second: float | None


def rates(before: Sequence[OpenFlow], now: Sequence[OpenFlow], seconds: float) -> list[Rate]:
    """Return the rates between two dumps that were taken ``seconds`` apart, the highest first."""
    old = {flow.key: flow.packets for flow in before}
    result = []
    for flow in now:
        last = old.get(flow.key)
        rate = None
        if last is not None and flow.packets is not None and seconds > 0:
            rate = max(0, flow.packets - last) / seconds
        result.append(Rate(flow, rate))
    return sorted(result, key=lambda rate: (-(rate.per_second or 0.0), -(rate.flow.packets or 0)))
