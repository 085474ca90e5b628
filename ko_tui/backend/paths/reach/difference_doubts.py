"""Find what a comparison by destination port does not show."""

from __future__ import annotations

from collections.abc import Iterator

from ko_tui.backend.model.finding import Finding, Severity
from ko_tui.backend.paths.reach.all_ports import CLIENT_PORTS, EPHEMERAL_PORTS
from ko_tui.ovn.packet import Protocol, with_port
from ko_tui.ovn.sets.connections import Connection, ConnectionSets
from ko_tui.ovn.sets.evaluation import Extent
from ko_tui.ovn.sets.space import PacketSet, Space, Variable
from ko_tui.ovn.sets.stacks import PROTOCOLS
from ko_tui.texts.i18n import N_, tr

_EQUAL_PRIORITY = N_("Rules of equal priority disagree, so the result may differ on each node: {connection}")
_SOURCE_PORT = N_("Some changes depend on the source port, and may not be listed: {connection}")


def doubts_about(
    before: ConnectionSets, after: ConnectionSets, compared: PacketSet, changed: PacketSet, extent: Extent
) -> Iterator[Finding]:
    """Yield a finding, with one of the ``compared`` connections, for each reason why the effects are not exact."""
    space = after.space
    old, new = (sets.evaluate(compared, extent).contested for sets in (before, after))
    clients = space.between(Variable.SOURCE_PORT, *CLIENT_PORTS)
    requests = before.dropped(changed, extent) ^ after.dropped(changed, extent)
    # Every stateless rule for a destination port also matches the replies to that source port.
    likely = space.between(Variable.SOURCE_PORT, *EPHEMERAL_PORTS)
    for key, title, connections in (
        ("what_if.equal_priority", _EQUAL_PRIORITY, (old ^ new) | (new & changed)),
        (
            "what_if.source_port",
            _SOURCE_PORT,
            _only_some(space, requests, clients) | _only_some(space, changed, likely),
        ),
    ):
        connections &= compared & clients & space.union(map(after.on, PROTOCOLS))
        if connections and (
            example := after.example(connections - after.returning(connections, extent), extent=extent)
        ):
            yield Finding(Severity.UNKNOWN, key, tr(title, connection=_describe(example)))


def _only_some(space: Space, connections: PacketSet, source_ports: PacketSet) -> PacketSet:
    """Return the members of a set that would not be in it with another of some source ports."""
    return connections & source_ports & space.without(source_ports - connections, Variable.SOURCE_PORT)


def _describe(connection: Connection) -> str:
    has_ports = connection.protocol is not Protocol.ICMP
    source = with_port(connection.source, connection.source_port if has_ports else None)
    destination = with_port(connection.destination, connection.port if has_ports else None)
    return f"{connection.protocol.upper()} {source} → {destination}"
