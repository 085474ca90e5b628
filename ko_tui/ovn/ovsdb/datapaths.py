"""Find the datapaths of a logical flow, which refers to one datapath or to a group."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from ko_tui.ovn.ovsdb.database import Database
from ko_tui.ovn.ovsdb.rows import Row, many


def datapath_groups(database: Database) -> dict[str, tuple[str, ...]]:
    """Return the members of every datapath group (since OVN 20.12)."""
    if "Logical_DP_Group" not in database.tables:
        return {}
    rows = database.table("Logical_DP_Group").rows()
    return {str(row["_uuid"]): tuple(map(str, many(row["datapaths"]))) for row in rows}


def datapaths_of(flow: Row, groups: Mapping[str, tuple[str, ...]]) -> Iterator[str]:
    """Yield the UUIDs of the datapaths that a row of Logical_Flow belongs to."""
    yield from map(str, many(flow["logical_datapath"]))
    for group in many(flow.get("logical_dp_group")):
        yield from groups.get(str(group), ())
