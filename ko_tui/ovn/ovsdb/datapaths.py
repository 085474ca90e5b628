"""Find the datapaths of a logical flow, which refers to one datapath or to a group."""

from ko_tui.ovn.ovsdb.database import Database
from ko_tui.ovn.ovsdb.rows import many


def datapath_groups(database: Database) -> dict[str, tuple[str, ...]]:
    """Return the members of every datapath group (since OVN 20.12)."""
    rows = database.table("Logical_DP_Group").rows()
    return {str(row["_uuid"]): tuple(map(str, many(row["datapaths"]))) for row in rows}
