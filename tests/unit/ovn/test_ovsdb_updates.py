"""Changes of rows make a new database."""

from ko_tui.ovn.ovsdb.database import Database, Table
from ko_tui.ovn.ovsdb.schema import columns_of


def test_a_changed_database_leaves_the_old_one_alone() -> None:
    spec = {"columns": {"name": {"type": "string"}}}
    table = Table("T", columns_of(spec))
    table.put("a", {"name": "first"})
    table.put("b", {"name": "second"})
    old = Database("OVN_Southbound", "1", {"T": table, "U": Table("U", columns_of(spec))})
    new = old.changed(
        [("T", "a", None), ("T", "c", {"name": "third"}), ("T", "b", {"name": "2"}), ("V", "x", {})]
    )
    assert {row["_uuid"]: row["name"] for row in new.table("T").rows()} == {"b": "2", "c": "third"}
    assert {row["_uuid"]: row["name"] for row in old.table("T").rows()} == {"a": "first", "b": "second"}
    assert new.tables["U"] is old.tables["U"] and "V" not in new.tables
