"""Database files that the real ovsdb-tool writes."""

import json
import subprocess
from pathlib import Path
from typing import Any

from ko_tui.ovn.ovsdb.file import load
from tests.support.ovsdb_schema import SCHEMA
from tests.support.prerequisites import needs_ovn


@needs_ovn
def test_the_real_tools_files_are_read(tmp_path: Path) -> None:
    schema, db = tmp_path / "s.json", tmp_path / "t.db"
    schema.write_text(json.dumps(SCHEMA))
    subprocess.run(["ovsdb-tool", "create", db, schema], check=True)

    def transact(*operations: Any) -> None:
        done = subprocess.run(
            ["ovsdb-tool", "transact", db, json.dumps(["Toy", *operations])],
            check=True, capture_output=True, text=True,
        )  # fmt: skip
        assert "error" not in done.stdout

    row = {"name": "x", "many": ["set", ["a", "b"]], "map": ["map", [["k", "1"]]]}
    transact({"op": "insert", "table": "T", "row": row})
    transact(
        {
            "op": "mutate",
            "table": "T",
            "where": [],
            "mutations": [["many", "delete", "a"], ["many", "insert", "c"]],
        },
        {"op": "update", "table": "T", "where": [], "row": {"map": ["map", [["k", "2"], ["l", "3"]]]}},
    )
    (found,) = load(db).table("T").rows()
    assert (set(found["many"]), found["map"]) == ({"b", "c"}, {"k": "2", "l": "3"})
    clustered = tmp_path / "c.db"
    subprocess.run(["ovsdb-tool", "create-cluster", clustered, db, "unix:x"], check=True)
    assert [r["name"] for r in load(clustered).table("T").rows()] == ["x"]
