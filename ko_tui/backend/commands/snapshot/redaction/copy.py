"""Write a redacted copy of a snapshot."""

import gzip
import zlib
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from random import Random, SystemRandom
from typing import IO, BinaryIO, NamedTuple, cast

import msgspec
from msgspec.structs import replace

from ko_tui.backend.access.guard.tables import FAULT_COUNTERS, LIST_CONNTRACK, LIST_NFT_TABLES, LIST_SOCKETS
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.access.progress import check_cancelled, counted
from ko_tui.backend.access.replicas.databases import DatabaseName, database_path
from ko_tui.backend.access.snapshot.archive import (
    CHUNK,
    NO_SUCH_KIND,
    Archive,
    ArchiveWriter,
    SavedObjects,
    SavedRun,
    SaveFailure,
    SnapshotManifest,
    write_archive,
)
from ko_tui.backend.access.source import CRDS, EVENTS, SnapshotError
from ko_tui.backend.commands.snapshot.redaction.connections import redact_connection
from ko_tui.backend.commands.snapshot.redaction.databases import redact_database
from ko_tui.backend.commands.snapshot.redaction.hashed_names import renamed_hashes
from ko_tui.backend.commands.snapshot.redaction.objects import (
    DEFAULT_SERVICE_RANGE,
    redact_object,
)
from ko_tui.backend.commands.snapshot.redaction.outputs import (
    LineRedactor,
    has_multiline_texts,
    is_log,
    line_redactor,
    raft_ids,
    redact_message,
)
from ko_tui.backend.commands.snapshot.redaction.text import TextRedactor
from ko_tui.backend.model.database_log.files import content_argv, size_argv
from ko_tui.backend.model.facts.pods import OUTSIDE_LOOKUPS
from ko_tui.errors import reason_of
from ko_tui.ovn.ovsdb.database import DECODE_ERRORS
from ko_tui.texts.i18n import N_, tr
from ko_tui.util.decoders import convert, json_decoder

NOT_RECORDED = "the reason is not recorded in a redacted snapshot"
_DATABASES: tuple[DatabaseName, ...] = ("nb", "sb")
_SCRIPT_WORDS = frozenset({*FAULT_COUNTERS, *LIST_NFT_TABLES, *LIST_SOCKETS, *LIST_CONNTRACK})
_FIXED_LOOKUPS = [("get", address) for address in OUTSIDE_LOOKUPS.values()]  # the same in every cluster
_raw_objects = json_decoder(list[msgspec.Raw])
_objects = json_decoder(list[KubeObject])


class Redacted(NamedTuple):
    """The manifest of a redacted copy, and the replacement of each object's name and of each address."""

    manifest: SnapshotManifest
    replacements: Mapping[str, str]


def redact_snapshot(archive: Archive, path: Path, random: Random | None = None) -> Redacted:
    """Write a redacted copy of a snapshot to ``path``. Without ``random``, the replacements cannot be repeated.

    Raises SnapshotError, DatabaseFileError or RequestCancelledError, and then writes no file.
    """
    with write_archive(path) as writer:
        return _Copier(archive, writer, TextRedactor(random or SystemRandom())).run()


class _Part(NamedTuple):
    """A member of the archive, and the function that yields its redacted content."""

    name: str
    redact: Callable[[BinaryIO], Iterator[bytes]]
    is_compressed: bool = False
    has_networks: bool = True


class _Copier:
    def __init__(self, archive: Archive, writer: ArchiveWriter, redactor: TextRedactor) -> None:
        self._archive = archive
        self._writer = writer
        self._redactor = redactor
        self._runs = [run for run in archive.manifest.runs if not _prints_part_of_database(run)]
        self._names: dict[str, str] = {}

    def run(self) -> Redacted:
        parts = [part for part in self._parts() if part.name in self._archive.manifest.members]
        self._survey_manifest()
        for part in counted(parts, N_("{done:,} of {count:,} parts searched for addresses")):
            self._survey(part)
        self._rename_hashes()
        for part in counted(parts, N_("{done:,} of {count:,} parts redacted")):
            with self._open(part) as content, self._create(part) as target:
                target.writelines(part.redact(content))
        return Redacted(self._finish(), {**self._names, **self._redactor.addresses.replaced})

    def _parts(self) -> Iterator[_Part]:
        """Yield the members to copy. Those with names come first, which shows which long numbers are not counters."""
        for kind in self._archive.manifest.objects:
            yield _Part(kind.member, partial(self._redact_objects, kind))
        redact_rows = partial(redact_database, self._redactor, name=self._archive.name)
        for database in _DATABASES:
            yield _Part(f"db/{database}.db", redact_rows)
            histories = (run for run in self._runs if run.argv == content_argv(database))
            yield from (_Part(run.out, redact_rows, is_compressed=True) for run in histories)
        for run in sorted(self._runs, key=lambda run: is_log(run.argv)):
            if run.argv not in map(content_argv, _DATABASES):
                redact = partial(
                    self._redact_lines, line_redactor(run.argv), is_one_line=has_multiline_texts(run.argv)
                )
                # A megaflow has prefixes of any length. To keep them all as networks would leave addresses unchanged.
                yield _Part(run.out, redact, has_networks="ofproto/trace" not in run.argv)
            yield _Part(run.err, partial(self._redact_lines, redact_message))

    @contextmanager
    def _open(self, part: _Part) -> Iterator[BinaryIO]:
        try:
            with self._archive.open(part.name) as content:
                yield cast(BinaryIO, gzip.GzipFile(fileobj=content)) if part.is_compressed else content
        except (*DECODE_ERRORS, gzip.BadGzipFile, EOFError, zlib.error) as error:
            problem = tr(
                "{name}: {member} is invalid: {error}.",
                name=self._archive.name,
                member=part.name,
                error=reason_of(error),
            )
            raise SnapshotError(problem, tr("Save or copy it again.")) from None

    @contextmanager
    def _create(self, part: _Part) -> Iterator[IO[bytes] | gzip.GzipFile]:
        with self._writer.member(part.name) as target:
            if part.is_compressed:
                with gzip.GzipFile("", "wb", compresslevel=6, fileobj=target) as compressed:
                    yield compressed
            else:
                yield target

    def _survey_manifest(self) -> None:
        self._redactor.survey(DEFAULT_SERVICE_RANGE)
        self._redactor.survey(msgspec.json.encode(self._archive.manifest.connections).decode())
        for run in self._runs:
            if "cluster/status" in run.argv:
                self._redactor.words.keep(raft_ids(self._archive.read(run.out).decode(errors="replace")))

    def _survey(self, part: _Part) -> None:
        survey = partial(self._redactor.survey, has_networks=part.has_networks)
        with self._open(part) as content:
            rest = b""
            while block := content.read(CHUNK):
                check_cancelled()
                complete, _, rest = (rest + block).rpartition(b",")  # a database is one long line
                survey(complete.decode(errors="replace"))
            survey(rest.decode(errors="replace"))

    def _rename_hashes(self) -> None:
        def objects(plural: str) -> list[KubeObject]:
            kinds = (kind for kind in self._archive.manifest.objects if kind.member and kind.plural == plural)
            return [item for kind in kinds for item in _objects.decode(self._archive.read(kind.member))]

        for old, new in renamed_hashes(objects, self._redactor.text):
            self._redactor.words.assign(old, new)

    def _redact_objects(self, kind: SavedObjects, content: BinaryIO) -> Iterator[bytes]:
        yield b"["
        for number, encoded in enumerate(_raw_objects.decode(content.read())):
            check_cancelled()
            item = msgspec.json.decode(encoded)
            if kind.plural == CRDS.plural:  # a snapshot of ko-tui 0.4 also has their schemas
                item.pop("spec", None)
            yield (b",\n" if number else b"") + msgspec.json.encode(redact_object(self._redactor, item))
            if kind.plural not in (CRDS.plural, EVENTS.plural):
                key = convert(item, KubeObject).key
                self._names[key] = self._redactor.text(key)
        yield b"]"

    def _redact_lines(
        self, redact: LineRedactor, content: BinaryIO, is_one_line: bool = False
    ) -> Iterator[bytes]:
        lines = [content.read()] if is_one_line else content
        for line in lines:
            check_cancelled()
            text = line.removesuffix(b"\n")
            yield redact(self._redactor, text.decode(errors="replace")).encode() + line[len(text) :]

    def _finish(self) -> SnapshotManifest:
        text = self._redactor.text
        original = self._archive.manifest
        self._writer.runs = [self._redact_run(run) for run in self._runs]
        self._writer.objects = [_without_reason(kind) for kind in original.objects]
        self._writer.failed = [SaveFailure(text(failure.what), NOT_RECORDED) for failure in original.failed]
        manifest = SnapshotManifest(
            original.format,
            original.taken_at,
            program=original.program,
            cluster="redacted",
            namespace=text(original.namespace),
            redacted=True,
            has_altered_match=self._redactor.has_altered_match,
            connections=tuple(redact_connection(self._redactor, item) for item in original.connections),
            has_only_recorded_traffic=original.has_only_recorded_traffic,
        )
        return self._writer.finish(manifest)

    def _redact_run(self, run: SavedRun) -> SavedRun:
        text = self._redactor.text
        argv = tuple(word if word in _SCRIPT_WORDS else text(word) for word in run.argv)
        if run.argv[-2:] in _FIXED_LOOKUPS:
            argv = (*argv[:-1], run.argv[-1])
        return replace(
            run, namespace=text(run.namespace), pod=text(run.pod), container=text(run.container), argv=argv
        )


def _prints_part_of_database(run: SavedRun) -> bool:
    """Return whether a command prints bytes of a database file that cannot be split into records."""
    return any(
        database_path(database) in run.argv and run.argv not in (size_argv(database), content_argv(database))
        for database in _DATABASES
    )


def _without_reason(kind: SavedObjects) -> SavedObjects:
    return kind if kind.reason in ("", NO_SUCH_KIND) else replace(kind, reason=NOT_RECORDED)
