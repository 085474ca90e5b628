"""x"""

from __future__ import annotations

import io
from collections.abc import Sequence
from typing import Literal

import msgspec
from msgspec import Struct, field

from ko_tui.i18n import tr
from ko_tui.ovn.ovsdb.file import DatabaseFileError, loads, records

FileKind = Literal["clustered", "standalone", "unusable"]
NB_FILE = "ovnnb_db.db"
SB_FILE = "ovnsb_db.db"
DATABASE_FILES = (NB_FILE, SB_FILE, "ovnnb_db.hdr", "ovnsb_db.hdr")
NB_SCHEMA = "OVN_Northbound"


class MemberFile(Struct, frozen=True):
    """``good`` bytes from the start can be read, of ``size``; ``rows`` by table are what they hold.

    ``term`` and ``index`` are those of the last entry: of two members the one with the higher pair knows more.
    ``problem`` says why the rest, or all of it, cannot be read.
    """

    node: str
    kind: FileKind
    size: int = 0
    good: int = 0
    term: int = 0
    index: int = 0
    rows: dict[str, int] = field(default_factory=dict)
    problem: str = ""

    @property
    def whole(self) -> bool:
        return not self.problem

    def __str__(self) -> str:
        if self.kind == "unusable":
            return f"{self.node}: {self.problem}"
        where = (
            tr("term {term}, index {index}, ", term=self.term, index=self.index)
            if self.kind == "clustered"
            else ""
        )
        lost = (
            tr(
                "; only {good} of {size} bytes can be read ({problem})",
                good=self.good,
                size=self.size,
                problem=self.problem,
            )
            if self.problem
            else ""
        )
        return tr(
            "{node}: {where}{total} rows{lost}",
            node=self.node,
            where=where,
            total=sum(self.rows.values()),
            lost=lost,
        )


def examine(node: str, content: bytes, database: str) -> MemberFile:
    """Return how far ``content`` can be read as a file of ``database``. Raises nothing."""
    good = term = index = 0
    clustered = False
    problem = ""
    stream = io.BytesIO(content)
    try:
        for magic, body in records(stream, tr("the file")):
            if magic == "CLUSTER":
                clustered = True
                at = msgspec.json.decode(body, type=_Position)
                if at.index is not None:
                    term = at.term or term
                    index = at.index
                elif at.prev_index is not None:
                    term = at.prev_term or 0
                    index = at.prev_index
            good = stream.tell()
    except DatabaseFileError as error:
        problem = error.what
    except msgspec.DecodeError as error:
        problem = tr("invalid record: {error}", error=error)
    if good < len(content) and not problem:
        problem = tr("its last record was not written to the end")
    try:
        if not good:
            raise DatabaseFileError(problem or tr("it is empty"))
        opened = loads(content[:good], tr("the file"))
        if opened.name != database:
            raise DatabaseFileError(
                tr("it holds {name}, not {database}", name=opened.name, database=database)
            )
    except DatabaseFileError as error:
        return MemberFile(node, "unusable", len(content), problem=error.what)
    rows = {name: len(table) for name, table in opened.tables.items() if len(table)}
    kind: FileKind = "clustered" if clustered else "standalone"
    if not rows:
        return MemberFile(node, "unusable", len(content), problem=tr("it holds no rows at all"))
    return MemberFile(node, kind, len(content), good, term, index, rows, problem)


class _Position(msgspec.Struct):
    """Where a raft record stands in the log; the first record tells it for the snapshot before it."""

    index: int | None = None
    term: int | None = None
    prev_index: int | None = None
    prev_term: int | None = None


def most_recent(files: Sequence[MemberFile]) -> MemberFile | None:
    """Return the most recent usable file, whole ones before damaged ones; None for none."""
    usable = [f for f in files if f.kind == "clustered"]
    return max(usable, key=lambda f: (f.term, f.index, f.whole), default=None)
