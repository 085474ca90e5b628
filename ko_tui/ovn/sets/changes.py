"""Find the flows in which two states of a network differ."""

from collections.abc import Collection, Iterable, Iterator, Mapping

from ko_tui.ovn.ovsdb.database import Table
from ko_tui.ovn.sets.flows import Flow, TableId
from ko_tui.ovn.sets.network import Network
from ko_tui.util.regex import regex

_SET_NAME = regex(r"[$@]([\w.]+)")
_TOPOLOGY = {  # the columns that decide a packet's path, besides the flows and their sets
    "Chassis": ("name",),
    "Datapath_Binding": ("tunnel_key", "external_ids"),
    "FDB": ("mac", "dp_key", "port_key"),
    "Load_Balancer": ("vips", "options"),
    "MAC_Binding": ("logical_port", "ip", "mac"),
    "Multicast_Group": ("name", "ports"),
    "Port_Binding": ("logical_port", "datapath", "type", "options", "mac", "port_security", "chassis"),
    "Static_MAC_Binding": ("logical_port", "ip", "mac", "override_dynamic_mac"),
}


def has_same_topology(old: Network, new: Network) -> bool:
    """Return whether two states differ only in flows, address sets and groups."""
    return old.names is new.names and all(
        _are_equal(old.database.table(name), new.database.table(name), columns)
        for name, columns in _TOPOLOGY.items()
    )


def _are_equal(old: Table, new: Table, columns: tuple[str, ...]) -> bool:
    changed = () if old is new else {*old.without(new), *new.without(old)}
    return all(old.get(uuid, columns) == new.get(uuid, columns) for uuid in changed)


def changed_flows(network: Network, other: Network, tables: Iterable[TableId]) -> Iterator[Flow]:
    """Yield the flows of a network that the other lacks, and those of some tables whose sets or datapaths differ."""
    for uuid in network.index.rows.without(other.index.rows):
        yield from network.flows_of_row(uuid)
    names = _changed(network.southbound.address_sets, other.southbound.address_sets)
    names |= _changed(network.port_groups, other.port_groups)
    owners = _changed(network.owners, other.owners) & other.owners.keys() & network.owners.keys()
    if not (names or owners):
        return
    for flow in (flow for table in tables for level in network.levels(table) for flow in level.all_flows()):
        has_sets = "$" in flow.match or "@" in flow.match
        if flow.owner in owners or (has_sets and not names.isdisjoint(_SET_NAME.findall(flow.match))):
            yield flow


def _changed(old: Mapping[str, Collection[object]], new: Mapping[str, Collection[object]]) -> set[str]:
    common = (name for name in old.keys() & new.keys() if old[name] != new[name])
    return (old.keys() ^ new.keys()) | {name for name in common if set(old[name]) != set(new[name])}


def keep_unchanged_tables(old: Network, new: Network) -> None:
    """Let a network use the loaded tables of an earlier state that have the same rows."""
    touched = {flow.table for pair in ((old, new), (new, old)) for flow in changed_flows(*pair, ())}
    new.levels_by_table |= {
        table: levels for table, levels in old.levels_by_table.items() if table not in touched
    }
