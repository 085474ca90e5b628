"""Find a snapshot, or the northbound and the southbound database, in what the user names."""

from collections.abc import Sequence
from math import inf
from pathlib import Path

from ko_tui.backend.access.replicas.databases import SCHEMA, DatabaseName
from ko_tui.backend.access.snapshot.archive import MANIFEST, is_snapshot
from ko_tui.backend.access.source import SnapshotError
from ko_tui.errors import reason_of
from ko_tui.ovn.ovsdb.file import schema_name
from ko_tui.texts.i18n import N_, tr
from ko_tui.util.input_files import InputFile, Selection, input_files
from ko_tui.util.input_limits import DATABASE_BYTES, InputError
from ko_tui.util.regex import regex

DatabaseFiles = dict[DatabaseName, InputFile]

_DATABASES: dict[str, DatabaseName] = {SCHEMA["nb"]: "nb", SCHEMA["sb"]: "sb"}
_CURRENT = regex(r"\.db(?:\.(?:gz|xz|bz2|zst))?$")  # in contrast to a backup
_SAVED_NAME = regex(r"[ns]b(?:_db|\.db)|\.kosnap|\.t(?:ar|gz)|\.zip")
_SPECIFY = N_("Specify a .kosnap file, a backup of the NB or SB database, or a clustered .db file.")


def find_saved(paths: Sequence[Path]) -> InputFile | DatabaseFiles:
    """Return a .kosnap file, or the file of each database, at least one. Raises SnapshotError and DatabaseFileError."""
    found: DatabaseFiles = {}
    for path in paths:
        for name, file in _saved_files(path):
            if name is None and len(paths) > 1:
                raise SnapshotError(
                    tr("{name} is a whole cluster, and cannot be combined with other files.", name=file.name),
                    tr("Use --snapshot once. To add an earlier snapshot, use --history."),
                )
            if name is None:
                return file
            if str(found.setdefault(name, file)) != str(file):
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


def _saved_files(path: Path) -> Sequence[tuple[DatabaseName | None, InputFile]]:
    """Return the databases of one input, or else its snapshot, with None for a name."""
    try:
        if path.is_fifo() or path.is_socket():  # opening a FIFO would block
            raise SnapshotError(
                tr("{path} is a pipe, but a snapshot must be read more than once.", path=path),
                tr("Write it to a file first."),
            )
        return _Search(path).run()
    except InputError as error:
        if not isinstance(error.__cause__, OSError) or error.next_step:
            raise SnapshotError(error.what, error.next_step or tr("Copy the file again.")) from None
        raise SnapshotError(
            tr("{path} cannot be opened: {reason}.", path=path, reason=reason_of(error.__cause__)),
            tr("Check its name."),
        ) from None


class _Search:
    """Searches one input. Only the highest level of folders that has a database or a snapshot counts."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._level: float = inf
        self._databases: list[tuple[DatabaseName, InputFile]] = []
        self._snapshots: list[InputFile] = []
        self._broken: list[InputFile] = []  # they may be what the user means
        self._error: InputError | None = None  # the first of any file

    def run(self) -> Sequence[tuple[DatabaseName | None, InputFile]]:
        selection = Selection(DATABASE_BYTES, lambda member: _level(member) <= self._level, is_snapshot)
        for file in input_files(self._path, selection):
            self._add(file)
        current = {name for name, file in self._databases if _CURRENT.search(file.name)}
        if len(current) < len(_DATABASES):
            self._refuse_broken()
        if self._databases:  # beside a .db file, the other files of its database are backups
            return [
                (name, file)
                for name, file in self._databases
                if name not in current or _CURRENT.search(file.name)
            ]
        if not self._snapshots:
            raise self._error or SnapshotError(
                tr("{path} contains no OVN database.", path=self._path), tr(_SPECIFY)
            )
        if len(self._snapshots) > 1:
            first, second, *_ = self._snapshots
            raise SnapshotError(
                tr("Both {first} and {second} are snapshots.", first=first, second=second),
                tr("Unpack it if necessary, and name one file."),
            )
        return [(None, self._snapshots[0])]

    def _add(self, file: InputFile) -> None:
        if file.error and not file.member:
            raise file.error
        self._error = self._error or file.error
        if file.error or (file.member and not file.size):
            if _SAVED_NAME.search(file.name) if file.error else file.name.endswith(".db"):
                self._broken.append(file)
        elif file.name == MANIFEST and b'"kosnap/' in file.head(100):  # only its databases would be used
            raise SnapshotError(
                tr("{path} is a snapshot that was unpacked.", path=self._path),
                tr("Open the .kosnap file itself."),
            )
        elif is_snapshot(file):
            self._rise_to(file)
            self._snapshots.append(file)
        elif name := _database_of(file):
            self._rise_to(file)
            self._databases.append((name, file))

    def _rise_to(self, file: InputFile) -> None:
        if _level(file.member) < self._level:
            self._level = _level(file.member)
            self._databases.clear()
            self._snapshots.clear()

    def _refuse_broken(self) -> None:
        for file in self._broken:
            if _level(file.member) <= self._level:
                raise file.error or SnapshotError(
                    tr("The database file {path} is empty.", path=file),
                    tr("Copy it again, or name the other files: --snapshot FILE"),
                )


def _level(member: str) -> int:
    return len(Path(member).parts)


def _database_of(file: InputFile) -> DatabaseName | None:
    """Return which database a file has. Raises SnapshotError for another file, if the user named it."""
    with file.open() as stream:
        schema = schema_name(stream, file.name)
    if schema in _DATABASES or file.member:
        return _DATABASES.get(schema)
    raise SnapshotError(
        tr("{name} contains {schema}, which is not an OVN database.", name=file.name, schema=schema)
        if schema
        else tr("{name} is neither a snapshot nor a database file.", name=file.name),
        tr(_SPECIFY),
    )
