"""Flows and connections of the datapath, as ``dpctl/dump-flows`` and ``dpctl/dump-conntrack`` print them.

A datapath flow is what packets really met in the last seconds: it is made from OpenFlow when the first of them comes.
"""

from __future__ import annotations

import re
from collections.abc import Iterator

from msgspec import Struct

from ko_tui.ovn.packet import split_actions
from ko_tui.util.regex import regex

_FLOW = regex(
    r"^(?:ufid:[0-9a-f-]{36}, ?)?(?P<match>\S.*?), packets:(?P<packets>\d+), bytes:(?P<bytes>\d+), "
    r"used:(?P<used>never|[\d.]+s)(?:, (?!actions:)[a-z_-]+:[^ ]*)*, actions:(?P<actions>.*?)"
    r"(?:, dp-extra-info:.*)?$"
)
# A word without brackets is a port (by number, or by name: Kube-OVN's veths are called 4d2a8dad4081_h), but these.
NO_PORT = regex(r".*[(=<]|(?:drop|ct_clear|ct|pop_vlan|pop_eth|pop_nsh)$")
_HOLD_ACTIONS = frozenset({"clone", "check_pkt_len", "gt", "le"})
_ALWAYS = regex(r"^sample\(sample=100(?:\.0+)?%,actions\((?P<actions>.*)\)\)$")
_MONITORS = ("flow_sample(", "sFlow(", "ipfix(")  # copies for a collector (ovs-actions(7), sample)
DEEPEST = 20  # actions within actions


class DatapathFlow(Struct, frozen=True):
    """One flow. ``used`` is seconds since the last packet, None for never.

    ``known`` is False for a line that could not be taken apart: then only ``raw`` is filled.
    """

    raw: str
    match: str = ""
    actions: str = ""
    packets: int = 0
    bytes: int = 0
    used: float | None = None
    known: bool = True

    @property
    def drops(self) -> bool:
        """Return whether its packets are dropped. Some datapaths print that as an empty list of actions."""
        return self.actions in ("drop", "")


def parse_flow(line: str) -> DatapathFlow:
    """Parse one line; never raises."""
    fields = _FLOW.match(line.strip())
    if fields is None:
        return DatapathFlow(line, known=False)
    return DatapathFlow(
        raw=line,
        match=fields["match"],
        actions=fields["actions"],
        packets=int(fields["packets"]),
        bytes=int(fields["bytes"]),
        used=None if fields["used"] == "never" else float(fields["used"][:-1]),
    )


def parse_dump(text: str) -> Iterator[DatapathFlow]:
    """Yield every flow of a dump; skip lines between them (``flow-dump from the main thread:``)."""
    for line in text.splitlines():
        if ", actions:" in line:
            yield parse_flow(line)


def carried_out(actions: str, depth: int = 0) -> Iterator[str]:
    """Yield actions in order, those within ``clone`` and ``check_pkt_len`` too.

    Those of a ``sample`` count only when it takes every packet: a rate limit before the controller is written so.
    """
    for word in split_actions(actions):
        name, bracket, rest = word.partition("(")
        if bracket and name in _HOLD_ACTIONS and depth < DEEPEST:
            yield from carried_out(rest.removesuffix(")"), depth + 1)
        elif (always := _ALWAYS.match(word)) and "controller(" in word and depth < DEEPEST:
            yield from carried_out(always["actions"], depth + 1)
        elif not any(monitor in word for monitor in _MONITORS):
            yield word


def output_ports(actions: str) -> list[str]:
    """Return the ports that datapath actions send to, each once, in order."""
    return list(dict.fromkeys(word for word in carried_out(actions) if not NO_PORT.match(word)))


# -- Connections, as dpctl/dump-conntrack prints them --


class Direction(Struct, frozen=True):
    """Packets of one direction. Ports are None where the protocol has none."""

    source: str = ""
    destination: str = ""
    source_port: int | None = None
    destination_port: int | None = None


class Connection(Struct, frozen=True):
    """One entry. ``reply`` is what an answer looks like on the wire before it is translated back.

    ``state`` is TCP's or SCTP's own.
    """

    protocol: str
    original: Direction
    reply: Direction
    zone: int
    mark: int
    state: str

    @property
    def destination_nat(self) -> tuple[str, int | None] | None:
        """Return the address and port that the destination was rewritten to; None when it was not."""
        answering = (self.reply.source, self.reply.source_port)
        return answering if answering != (self.original.destination, self.original.destination_port) else None

    @property
    def source_nat(self) -> tuple[str, int | None] | None:
        """Return the address and port that the source was rewritten to; None when it was not."""
        answered = (self.reply.destination, self.reply.destination_port)
        return answered if answered != (self.original.source, self.original.source_port) else None


_FACT = regex(r"(\w+)=([^\s,()]+)")
_TRACKED = regex(  # conntrack(8)
    r"\b(?P<protocol>[a-z]\w+) +\d+ (?:\d+ )?(?:(?P<state>[A-Z_]+) )?(?P<ends>src=\S+ dst=.* src=.*)"
)


def parse_connections(text: str) -> Iterator[Connection]:
    """Yield every connection of a dump; skip other lines."""
    for line in text.splitlines():
        if tracked := _TRACKED.search(line):
            original, reply = (_direction(f"src={part}") for part in tracked["ends"].split("src=")[1:3])
            state = tracked["state"] or ("UNREPLIED" if "[UNREPLIED]" in line else "")
            zone, mark = (_number(dict(_FACT.findall(line)).get(name)) or 0 for name in ("zone", "mark"))
            yield Connection(tracked["protocol"], original, reply, zone, mark, state)
            continue
        protocol, *parts = split_actions(line.strip()) or [""]
        facts = {name: rest for name, equals, rest in (part.partition("=") for part in parts) if equals}
        if "orig" not in facts or "reply" not in facts:
            continue
        # Each end may have a state of its own (-m): state_orig and state_reply.
        states = re.findall(r"state(?:_orig|_reply)?=([A-Z0-9_]+)", facts.get("protoinfo", ""))
        yield Connection(
            protocol=protocol,
            original=_direction(facts["orig"]),
            reply=_direction(facts["reply"]),
            zone=_number(facts.get("zone")) or 0,
            mark=_number(facts.get("mark")) or 0,
            state="/".join(states),
        )


def _direction(text: str) -> Direction:
    facts = dict(_FACT.findall(text))
    ports = _number(facts.get("sport")), _number(facts.get("dport"))
    return Direction(facts.get("src", ""), facts.get("dst", ""), *ports)


def _number(text: str | None) -> int | None:
    try:
        return int(text, 0) if text else None
    except ValueError:
        return None
