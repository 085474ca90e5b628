"""Connections, as dpctl/dump-conntrack and conntrack(8) print them."""

import re
from collections.abc import Iterator

from msgspec import Struct

from ko_tui.ovn.ovs_flow import split_actions
from ko_tui.util.regex import regex


class ConntrackTuple(Struct, frozen=True):
    """Packets of one direction. Ports are None where the protocol has none."""

    source: str = ""
    destination: str = ""
    source_port: int | None = None
    destination_port: int | None = None


class ConntrackEntry(Struct, frozen=True):
    """One entry. ``reply`` is what a reply looks like on the wire, before its NAT is undone.

    ``state`` is the state of TCP or SCTP. ``flags``, and ``timeout`` in seconds, need ``dump-conntrack -m -s``.
    Only the kernel has ``flags``, such as SEEN_REPLY.
    """

    protocol: str
    original: ConntrackTuple
    reply: ConntrackTuple
    zone: int
    mark: int
    state: str
    flags: tuple[str, ...] = ()
    timeout: int = 0
    lacks_reply_options: bool = False  # only the client has offered window scaling


_FACT = regex(r"(\w+)=([^\s,()]+)")
_TRACKED = regex(  # conntrack(8)
    r"\b(?P<protocol>[a-z]\w+) +\d+ (?:\d+ )?(?:(?P<state>[A-Z_]+) )?(?P<ends>src=\S+ dst=.* src=.*)"
)


def parse_connections(text: str) -> Iterator[ConntrackEntry]:
    """Yield every connection of a dump; skip other lines."""
    for line in text.splitlines():
        if entry := _parse_conntrack_tool(line) or _parse_dpctl(line):
            yield entry


def _parse_conntrack_tool(line: str) -> ConntrackEntry | None:
    entry = _TRACKED.search(line)
    if entry is None:
        return None
    original, reply = (_direction(f"src={part}") for part in entry["ends"].split("src=")[1:3])
    state = entry["state"] or ("UNREPLIED" if "[UNREPLIED]" in line else "")
    facts = dict(_FACT.findall(line))
    zone = _number(facts.get("zone")) or 0
    return ConntrackEntry(entry["protocol"], original, reply, zone, _number(facts.get("mark")) or 0, state)


def _parse_dpctl(line: str) -> ConntrackEntry | None:
    protocol, *parts = split_actions(line.strip()) or [""]
    facts = dict(part.split("=", 1) for part in parts if "=" in part)
    if "orig" not in facts or "reply" not in facts:
        return None
    # With -m, each direction has its own state: state_orig and state_reply.
    states = re.findall(r"state(?:_orig|_reply)?=([A-Z0-9_]+)", facts.get("protoinfo", ""))
    return ConntrackEntry(
        protocol=protocol,
        original=_direction(facts["orig"]),
        reply=_direction(facts["reply"]),
        zone=_number(facts.get("zone")) or 0,
        mark=_number(facts.get("mark")) or 0,
        state="/".join(states),
        flags=tuple(re.findall(r"(?<!-)\b[A-Z_]+", facts.get("status", ""))),
        timeout=_number(facts.get("timeout")) or 0,
        lacks_reply_options="wscale_reply=0," in line and "flags_orig=WINDOW_SCALE" in line,
    )


def _direction(text: str) -> ConntrackTuple:
    facts = dict(_FACT.findall(text))
    ports = _number(facts.get("sport")), _number(facts.get("dport"))
    return ConntrackTuple(facts.get("src", ""), facts.get("dst", ""), *ports)


def _number(text: str | None) -> int | None:
    try:
        return int(text, 0) if text else None
    except ValueError:
        return None
