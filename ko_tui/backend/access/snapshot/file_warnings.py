"""The warnings that go with every answer from a database file."""

from collections.abc import Iterator

from ko_tui.backend.access.snapshot.archive import SnapshotManifest
from ko_tui.backend.access.source import ALTERED_MATCH, FileWarning
from ko_tui.ovn.ovsdb.file import count_maybe_uncommitted
from ko_tui.ovn.ovsdb.records import DatabaseFileError, truncation_warning
from ko_tui.texts.i18n import plural, tr
from ko_tui.util.input_files import InputFile


def file_warnings(file: InputFile) -> Iterator[FileWarning]:
    """Yield why a database file may differ from what its cluster had. Raises OSError."""
    with file.open() as stream:
        text = truncation_warning(stream, file.name)
    if text:
        yield FileWarning("file.truncated", tr("incomplete file"), text)
    try:
        with file.open() as stream:
            count = count_maybe_uncommitted(stream, file.name)
    except DatabaseFileError:
        return  # Reading the database raises it again.
    if count:
        text = plural(
            count,
            "The file's last transaction is shown, but may never have been committed.",
            "The file's last {count:,} transactions are shown, but may never have been committed.",
        )
        yield FileWarning("file.maybe_uncommitted", tr("may be uncommitted"), text)


def redaction_warnings(manifest: SnapshotManifest) -> Iterator[FileWarning]:
    """Yield why a redacted snapshot may give other verdicts than its original."""
    if manifest.has_altered_match:
        text = tr(
            "Verdicts may be wrong: a match on some bits of an address is not recorded after redaction."
        )
        yield FileWarning(ALTERED_MATCH, tr("match not recorded"), text)
