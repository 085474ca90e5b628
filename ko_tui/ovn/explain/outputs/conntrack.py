"""Explain tracked connections, and a single value of ``ct_state``."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence

from ko_tui.ovn.explain.catalogue import meaning_of
from ko_tui.ovn.explain.outputs.model import ExplainedState, ToolOutput
from ko_tui.ovn.explain.values import describe_ct_state, parse_ct_state
from ko_tui.ovn.output.conntrack import ConntrackEntry, parse_connections
from ko_tui.ovn.packet import with_port
from ko_tui.texts.i18n import tr
from ko_tui.util.regex import regex

BLOCKED_MARK = 1
"""``ct_mark.blocked``: an ACL refuses the rest of the connection (OVN, northd.c)."""
CT_STATE = regex(r"\A\s*(?:ct_state\s*[=(:]\s*)(\S+?)\)?\s*\Z|\A\s*((?:[+-][a-z]{3,4}){1,8})\s*\Z")
"""A text that is only ``ct_state=VALUE``, or only flags such as ``+new-est``."""
_EXCLUSIVE_FLAGS = (("new", "est"), ("inv", "est"), ("inv", "new"))


def explain_connections(output: ToolOutput) -> ExplainedState | None:
    """Explain ``dpctl/dump-conntrack`` or ``conntrack -L``. Return None if it has no rows."""
    connections = list(parse_connections(output.text))
    if not connections:
        return None
    problems = [
        tr("An ACL blocks the connection {connection}.", connection=_describe_connection(connection))
        for connection in connections
        if connection.zone and connection.mark & BLOCKED_MARK
    ]
    problems += _older_than_nat_rule(connections)
    if unanswered := sum(connection.state == "SYN_SENT" for connection in connections):
        problems.append(tr("TCP connections without a reply (SYN_SENT): {count}.", count=unanswered))
    rows = [_connection_row(connection) for connection in connections]
    return ExplainedState(tr("Tracked connections: {count}.", count=len(connections)), problems, rows)


def _older_than_nat_rule(connections: Sequence[ConntrackEntry]) -> Iterator[str]:
    """Yield each unanswered connection without SNAT, if another one between the same hosts has SNAT."""
    translated = {_hosts(connection) for connection in connections if connection.source_nat}
    for connection in connections:
        is_unanswered = connection.state in ("UNREPLIED", "SYN_SENT")
        if is_unanswered and not connection.source_nat and _hosts(connection) in translated:
            yield tr(
                "{connection} is not translated and gets no reply: it began before the NAT rule and keeps its "
                "old entry. Start it again, or delete the entry ({interrupts_connections}): conntrack -D -s "
                "{source} -d {destination} --reply-dst {source}",
                connection=_describe_connection(connection),
                source=connection.original.source,
                destination=connection.original.destination,
            )


def _hosts(connection: ConntrackEntry) -> tuple[str, int, str, str]:
    return connection.protocol, connection.zone, connection.original.source, connection.original.destination


def _connection_row(connection: ConntrackEntry) -> str:
    parts = [
        tr("{connection} (zone {zone})", connection=_describe_connection(connection), zone=connection.zone)
    ]
    if (destination := connection.destination_nat) and destination[0]:
        parts.append(tr("destination translated to {address}", address=with_port(*destination)))
    if (source := connection.source_nat) and source[0]:
        parts.append(tr("source translated to {address}", address=with_port(*source)))
    if connection.state:
        parts.append(tr("state {state}", state=connection.state))
    return "; ".join(parts)


def _describe_connection(connection: ConntrackEntry) -> str:
    original = connection.original
    source = with_port(original.source, original.source_port)
    destination = with_port(original.destination, original.destination_port)
    return f"{connection.protocol} {source} -> {destination}"


def explain_ct_state(output: ToolOutput) -> ExplainedState | None:
    """Explain one value of ``ct_state``. Return None if the text has no valid flags."""
    match = CT_STATE.match(output.text)
    if match is None:
        return None
    value = match[1] or match[2]
    flags = parse_ct_state(value)
    if not flags:
        return None
    rows = []
    for name, is_set in flags.items():
        if meaning := meaning_of("fields", f"ct.{name}"):
            rows.append(f"{name}: {meaning.yes if is_set else meaning.no}")
    summary = tr("ct_state {value}: {text}.", value=value, text=describe_ct_state(flags))
    return ExplainedState(summary, list(_impossible_flags(flags)), rows)


def _impossible_flags(flags: Mapping[str, bool]) -> Iterator[str]:
    for first, second in _EXCLUSIVE_FLAGS:
        if flags.get(first) and flags.get(second):
            yield tr("{first} and {second} are never set together.", first=first, second=second)
    if flags.get("trk") is False and any(flags.values()):
        yield tr(
            "Without trk, no other flag is set: the packet has not passed through the connection tracker."
        )
