"""A small Raft log."""

import hashlib
import json
from typing import Any

from ko_tui.ovn.ovsdb.database import Database

SCHEMA = {"name": "DB", "version": "1", "tables": {"T": {"columns": {"name": {"type": "string"}}}}}


def record(magic: str = "CLUSTER", **fields: Any) -> bytes:
    body = json.dumps(fields).encode() + b"\n"
    return f"OVSDB {magic} {len(body)} {hashlib.sha1(body).hexdigest()}\n".encode() + body


def entry(index: int, name: str) -> bytes:
    return record(term=1, index=index, data=[None, {"T": {name: {"name": name}}}])


def names(database: Database) -> list[str]:
    return list(database.table("T"))


START = record(cluster_id="c", prev_index=4, prev_data=[SCHEMA, {"T": {"a": {"name": "a"}}}])
LOG = b"".join(
    (
        entry(5, "b"),
        entry(6, "replaced"),
        entry(7, "dropped"),
        record(commit_index=5),
        record(term=2, vote="x"),
        entry(6, "c"),
        record(term=2, index=7),
        entry(8, "uncommitted"),
        record(commit_index=7),
    )
)
