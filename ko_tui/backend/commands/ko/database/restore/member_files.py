"""Examine the database files of ovn-central members, and choose the most recent one."""

import io
from collections.abc import Sequence
from typing import Literal

import msgspec
from msgspec import Struct, field
from msgspec.structs import replace

from ko_tui.ovn.ovsdb.database import Database
from ko_tui.ovn.ovsdb.file import loads, read_log
from ko_tui.ovn.ovsdb.records import DatabaseFileError, records
from ko_tui.texts.i18n import plural, tr
from ko_tui.util.decoders import json_decoder

FileKind = Literal["clustered", "standalone", "unusable"]
NB_FILE = "ovnnb_db.db"
SB_FILE = "ovnsb_db.db"
DATABASE_FILES = (NB_FILE, SB_FILE, "ovnnb_db.hdr", "ovnsb_db.hdr")
NB_SCHEMA = "OVN_Northbound"


class MemberFile(Struct, frozen=True):
    """A database file of ``size`` bytes. The first ``good`` bytes are valid, and hold ``rows`` rows by table.

    ``term`` and ``index`` are those of its last Raft entry: a higher pair means more recent data. ``problem`` is why
    the rest of the file, or all of it, cannot be read. ``maybe_uncommitted`` has the index of each transaction
    after its last commit. The file does not show whether the client of such a transaction saw it succeed or fail.
    """

    node: str
    kind: FileKind
    size: int = 0
    good: int = 0
    term: int = 0
    index: int = 0
    rows: dict[str, int] = field(default_factory=dict)
    problem: str = ""
    maybe_uncommitted: tuple[int, ...] = ()
    commit_index: int = 0
    cluster_id: str = ""
    version: str = ""  # of its schema

    @property
    def whole(self) -> bool:
        return not self.problem

    def __str__(self) -> str:
        if self.kind == "unusable":
            return f"{self.node}: {self.problem}"
        position = damage = ""
        if self.kind == "clustered":
            position = tr("term {term}, index {index}, ", term=self.term, index=self.index)
        if self.problem:
            damage = tr(
                "; only {good} of {size} bytes can be read ({problem})",
                good=self.good,
                size=self.size,
                problem=self.problem,
            )
        total = sum(self.rows.values())
        return tr(
            "{node}: {where}{total} rows{lost}", node=self.node, where=position, total=total, lost=damage
        )

    @property
    def doubt(self) -> str:
        """A sentence on the transactions after the last commit; "" if there are none."""
        if not self.maybe_uncommitted:
            return ""
        return plural(
            len(self.maybe_uncommitted),
            "The file's last transaction may never have been committed.",
            "The file's last {count:,} transactions may never have been committed.",
        )


class _RaftRecord(Struct):
    """The position of a record in the Raft log. The first record has that of the snapshot before it (ovsdb(5))."""

    index: int | None = None
    term: int | None = None
    prev_index: int | None = None
    prev_term: int | None = None
    commit_index: int = 0
    cluster_id: str = ""


def examine(node: str, content: bytes, database: str) -> MemberFile:
    """Return how much of ``content`` is a valid file of the schema ``database``. Damage is reported, not raised."""
    file = _scan_records(node, content)
    try:
        rows = _count_rows(file, content, database)
    except DatabaseFileError as error:
        return MemberFile(node, "unusable", len(content), problem=error.what)
    empty, entries = read_log(io.BytesIO(content[: file.good]), node)
    return replace(
        file,
        rows=rows,
        version=empty.version,
        maybe_uncommitted=tuple(entry.number for entry in entries if entry.maybe_uncommitted),
    )


def restorable_data(file: MemberFile, content: bytes, *, with_uncommitted: bool = False) -> Database:
    """Return the database in the valid part of an examined file. Raises DatabaseFileError.

    ``ovsdb-tool cluster-to-standalone`` cannot do this: it also applies the entries that a later leader replaced
    (Open vSwitch 3.1 to 4.0).
    """
    omitted = () if with_uncommitted else file.maybe_uncommitted
    empty, entries = read_log(io.BytesIO(content[: file.good]), file.node)
    return empty.after(entry.data for entry in entries if entry.number not in omitted)


def _scan_records(node: str, content: bytes) -> MemberFile:
    """Return the kind, the valid length and the Raft position of a file, without its rows."""
    kind: FileKind = "standalone"
    good = term = index = commit_index = 0
    problem = cluster_id = ""
    stream = io.BytesIO(content)
    try:
        for magic, body in records(stream, tr("the file")):
            if magic == "CLUSTER":
                kind = "clustered"
                record = json_decoder(_RaftRecord).decode(body)
                term, index = _advance(term, index, record)
                commit_index = max(commit_index, record.commit_index, record.prev_index or 0)
                cluster_id = cluster_id or record.cluster_id
            good = stream.tell()
    except DatabaseFileError as error:
        problem = error.what
    except msgspec.DecodeError as error:
        problem = tr("invalid record: {error}", error=error)
    if good < len(content) and not problem:
        problem = tr("its last record is truncated")
    return MemberFile(
        node,
        kind,
        len(content),
        good,
        term,
        index,
        problem=problem,
        commit_index=commit_index,
        cluster_id=cluster_id,
    )


def _advance(term: int, index: int, record: _RaftRecord) -> tuple[int, int]:
    """Return the term and the index after a record."""
    if record.index is not None:
        return record.term or term, record.index
    if record.prev_index is not None:
        return record.prev_term or 0, record.prev_index
    return term, index


def _count_rows(file: MemberFile, content: bytes, database: str) -> dict[str, int]:
    """Return the number of rows by table in the valid part of a file. Raises DatabaseFileError if it is unusable."""
    if not file.good:
        raise DatabaseFileError(file.problem or tr("it is empty"))
    loaded = loads(content[: file.good], tr("the file"))
    if loaded.name != database:
        raise DatabaseFileError(tr("it contains {name}, not {database}", name=loaded.name, database=database))
    rows = {name: len(table) for name, table in loaded.tables.items() if len(table)}
    if not rows:
        raise DatabaseFileError(file.problem or tr("it contains no rows"))
    return rows


def most_recent(files: Sequence[MemberFile], members: int) -> MemberFile | None:
    """Return the file with the latest data that can have been committed, or None.

    A standalone file has no position in a log, so it only counts as that of a single member.
    A committed entry is in the files of a quorum of the ``members``. So an entry that the whole files of a quorum
    lack was never committed, and the latest of these files is taken. Of two equal files, an undamaged one wins.
    """
    kinds = ("clustered", "standalone") if members == 1 else ("clustered",)
    usable = [file for file in files if file.kind in kinds]
    latest = max(usable, key=_recency, default=None)
    if latest is None or not latest.maybe_uncommitted:
        return latest
    peers = sorted(
        (file for file in usable if file.whole and file.cluster_id == latest.cluster_id), key=_recency
    )
    of_quorum = peers[members // 2 :]
    committed = max(file.commit_index for file in usable)
    if of_quorum and committed <= of_quorum[0].index < latest.index and of_quorum[0].term == latest.term:
        return of_quorum[0]
    return latest


def with_known_commits(file: MemberFile, files: Sequence[MemberFile], members: int) -> MemberFile:
    """Return one of the ``files`` without the doubts that the others resolve.

    Logs that end in the same term agree up to the end of the shorter. An entry is committed if one of these logs
    records that, or if a quorum of the ``members`` has it (Raft, sections 5.3 and 5.4).
    """
    peers = [
        peer
        for peer in files
        if (peer.kind, peer.cluster_id, peer.term) == (file.kind, file.cluster_id, file.term)
    ]
    of_quorum = sorted((peer.index for peer in peers), reverse=True)[members // 2 :]
    committed = max([*of_quorum, *(peer.commit_index for peer in peers)])
    return replace(
        file, maybe_uncommitted=tuple(index for index in file.maybe_uncommitted if index > committed)
    )


def _recency(file: MemberFile) -> tuple[int, ...]:
    return file.term, file.index, file.whole, -len(file.maybe_uncommitted)
