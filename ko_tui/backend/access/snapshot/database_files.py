"""Find the northbound and the southbound database among the files and folders that the user names."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

from ko_tui.backend.access.replicas.databases import SCHEMA, DatabaseName
from ko_tui.backend.access.source import SnapshotError
from ko_tui.ovn.ovsdb.file import schema_name
from ko_tui.texts.i18n import tr

_DATABASES: dict[str, DatabaseName] = {SCHEMA["nb"]: "nb", SCHEMA["sb"]: "sb"}


def find_database_files(paths: Sequence[Path]) -> dict[DatabaseName, Path]:
    """Return the file of each database, at least one. Raises SnapshotError, DatabaseFileError and OSError."""
    found: dict[DatabaseName, Path] = {}
    for path in paths:
        files = _in_folder(path) if path.is_dir() else [(_database_of(path), path)]
        for name, file in files:
            if found.setdefault(name, file) != file:
                raise SnapshotError(
                    tr(
                        "Both {first} and {second} contain {schema}.",
                        first=found[name],
                        second=file,
                        schema=SCHEMA[name],
                    ),
                    tr("Name one file of each database: --snapshot NB_FILE --snapshot SB_FILE"),
                )
    return found


def _in_folder(folder: Path) -> list[tuple[DatabaseName, Path]]:
    """Return the OVN databases in a folder. Beside a .db file, the other files of its database count as backups."""
    schemas = {file: schema_name(file) for file in sorted(folder.iterdir()) if file.is_file()}
    current = {schema for file, schema in schemas.items() if file.suffix == ".db"}
    found = [
        (_DATABASES[schema], file)
        for file, schema in schemas.items()
        if schema in _DATABASES and (file.suffix == ".db" or schema not in current)
    ]
    empty = [file for file in schemas if file.suffix == ".db" and not file.stat().st_size]
    if empty and not current.issuperset(_DATABASES):
        raise SnapshotError(
            tr("The database file {path} is empty.", path=empty[0]),
            tr("Copy it again, or name the other files: --snapshot FILE"),
        )
    if not found:
        raise SnapshotError(
            tr("The folder {path} contains no OVN database.", path=folder),
            tr("Specify a .kosnap file, a backup of the NB or SB database, or a clustered .db file."),
        )
    return found


def _database_of(file: Path) -> DatabaseName:
    schema = schema_name(file)
    if schema in _DATABASES:
        return _DATABASES[schema]
    raise SnapshotError(
        tr("{name} contains {schema}, which is not an OVN database.", name=file.name, schema=schema)
        if schema
        else tr("{name} is neither a snapshot nor a database file.", name=file.name),
        tr("Specify a .kosnap file, a backup of the NB or SB database, or a clustered .db file."),
    )
