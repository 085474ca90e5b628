"""The saved model with some rows of its databases changed: one fault at a time."""

from __future__ import annotations

from typing import Any, Literal

import msgspec

from ko_tui.backend.cluster.object_cache import ObjectCache
from ko_tui.backend.cluster.options import SessionOptions
from ko_tui.backend.session import Session, open_session
from ko_tui.backend.snapshot.source import SnapshotSource
from tests.saved import MODEL_FILE

Change = tuple[Literal["nb", "sb"], str, str, dict[str, Any]]
NO_NODE = {"chassis": ["set", []], "up": False}  # of a Port_Binding


def changed_model(*rows: Change, options: SessionOptions | None = None) -> Session:
    """Open it with ``(database, table, name or UUID, columns as a file spells them)`` changed.

    Its own port on no node gets one first.
    """
    session = open_session(options or SessionOptions(snapshot=MODEL_FILE))
    assert isinstance(session.source, ObjectCache)
    source = session.source.uncached
    assert isinstance(source, SnapshotSource)
    (neighbour,) = source.database("sb").find("Port_Binding", ("chassis",), record="web-0.default")
    healed = {"chassis": ["uuid", str(neighbour["chassis"])], "up": True}
    for name, table, record, columns in (("sb", "Port_Binding", "tenant-b.vpc2", healed), *rows):
        database = source.database(name)
        (row,) = database.find(table, ("_uuid",), record=record)
        uuid = str(row["_uuid"])
        stored = database.tables[table]._rows[uuid]
        whole = stored if isinstance(stored, dict) else msgspec.json.decode(stored)
        source._databases[name] = database.changed([(table, uuid, {**whole, **columns})])
    return session


def model_in_kernel(*rows: Change) -> Session:
    """Open it with nodes whose kernels forward the packets; its own do so in userspace."""
    chassis = changed_model().rows("sb", "Chassis", ("_uuid",)).value
    settings = {"other_config": ["map", [["datapath-type", "system"]]]}
    return changed_model(*(("sb", "Chassis", str(row["_uuid"]), settings) for row in chassis), *rows)
