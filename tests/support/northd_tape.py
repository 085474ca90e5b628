"""What the real ovn-northd makes of changed northbound rows, recorded for the tests that start no process."""

import lzma
import os
from hashlib import sha256
from types import SimpleNamespace
from typing import Any

import msgspec

from ko_tui.ovn.ovsdb.database import Database
from tests.support.drift.northd import RowChange, differences
from tests.support.folders import ROOT
from tests.support.ovn_copy import OvnCopy

FOLDER = ROOT / "tests/fixtures/northd"
IS_RECORDING = bool(os.environ.get("KO_TUI_RECORD_FLOWS"))


def translated(original: Database, changed: Database, southbound: Database) -> Database:
    """Return the flows for ``changed`` northbound rows. ``southbound`` has those of the ``original`` ones.

    The ovn-northd that records is not the one that wrote the cluster. What differs for that reason is stored once.
    """
    changes = sorted(differences(original, changed), key=lambda change: change[:2])
    if not changes:
        return southbound
    cluster = sorted(original.table("Logical_Switch_Port"))
    return _replayed([cluster, changes], changed, _replayed(cluster, original, southbound))


def _replayed(key: object, northbound: Database, southbound: Database) -> Database:
    file = FOLDER / f"{sha256(msgspec.json.encode(key, order='sorted')).hexdigest()[:16]}.json.xz"
    if IS_RECORDING and not file.exists():
        source: Any = SimpleNamespace(database={"nb": northbound, "sb": southbound}.get)
        with OvnCopy(source) as copy:
            rows = list(differences(southbound, copy.databases()["sb"]))
        file.write_bytes(lzma.compress(msgspec.json.encode(rows)))
    assert file.exists(), "The flows for these rows are not recorded. Run make record-flows."
    return southbound.changed(msgspec.json.decode(lzma.decompress(file.read_bytes()), type=list[RowChange]))
