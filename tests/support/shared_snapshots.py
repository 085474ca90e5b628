"""Unpack, check and compile each snapshot of the repository once, and not for each of its thousands of sessions.

Objects, facts and traces are not shared. Neither is a file that a test writes, or a database that it changes.

Tests must not change a shared database: change a copy, such as that of ``Database.changed``.
"""

from collections.abc import Iterator
from copy import copy
from functools import cache, lru_cache
from pathlib import Path

import pytest

from ko_tui.backend.access.replicas.databases import DatabaseName
from ko_tui.backend.access.snapshot.archive import Archive, SavedRun
from ko_tui.backend.access.snapshot.saved_outputs import read_output
from ko_tui.backend.access.snapshot.source import SnapshotSource
from ko_tui.ovn.ovsdb.database import Database
from ko_tui.ovn.simulate.simulator import Simulator
from tests.support.folders import ROOT

_read_database = SnapshotSource._read_database
_databases: dict[tuple[str, DatabaseName], Database] = {}
_compiled = lru_cache(maxsize=8)(Simulator)


def _shared_file(archive: Archive | None) -> str | None:
    """Return the path of an archive that is open and in the repository."""
    path = archive._zip.filename if archive and archive._zip.fp else None
    return path if isinstance(path, str) and path.startswith(f"{ROOT}/") else None


@cache
def _archive(path: str) -> Archive:
    return Archive(Path(path))


@lru_cache(maxsize=4096)
def _checked_output(path: str, run: SavedRun) -> bytes:
    return read_output(_archive(path), run)


def _output(archive: Archive, run: SavedRun) -> bytes:
    path = _shared_file(archive)
    return _checked_output(path, run) if path else read_output(archive, run)


def _database(source: SnapshotSource, name: DatabaseName) -> Database:
    path = _shared_file(source.archive)
    if path is None:
        return _read_database(source, name)
    if (path, name) not in _databases:
        _databases[path, name] = _read_database(source, name)
    return _databases[path, name]


def _simulator(database: Database) -> Simulator:
    """Return a new simulator, with the flows that earlier ones have compiled."""
    if database not in _databases.values():
        return Simulator(database)
    if _compiled(database).southbound.database is not database:  # Simulator.updated has taken it over
        _compiled.cache_clear()
    return copy(_compiled(database))


@pytest.fixture(scope="package", autouse=True)
def shared_snapshots() -> Iterator[None]:
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("ko_tui.backend.access.snapshot.source.read_output", _output)
        patch.setattr(SnapshotSource, "_read_database", _database)
        patch.setattr("ko_tui.backend.model.simulator.Simulator", _simulator)
        yield
