"""Render ``ko-tui snapshot``."""

from collections import defaultdict
from collections.abc import Iterator

from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.snapshot.archive import SnapshotManifest
from ko_tui.backend.commands.snapshot.query import (
    DatabaseContents,
    SavedSnapshot,
    SnapshotContents,
    SnapshotQuery,
    SnapshotResult,
)
from ko_tui.render.page import Block, Note, Page, text_block
from ko_tui.texts.i18n import plural, tr

MAX_NAMED = 5  # parts for each reason why some were not saved; a hundred nodes may have one reason


def render_snapshot(result: SnapshotResult, query: SnapshotQuery, page: Page) -> Iterator[Block]:
    match result:
        case SavedSnapshot(path, size, manifest, replacements_file):
            count = len(manifest.members)
            yield text_block(
                [tr("Saved {path}: {size:.1f} MB, {count} parts.", path=path, size=size / 1e6, count=count)]
            )
            command = SessionOptions(snapshot=str(path)).invocation
            yield text_block([tr("To open it: {command}", command=command)])
            if replacements_file:
                yield text_block(_redaction_texts(replacements_file))
            if not manifest.redacted:
                redact = f"{command} snapshot save public.kosnap --redact"
                yield text_block([tr("It is not redacted. For a copy to share: {command}", command=redact)])
            yield from (Note(text, bare=True) for text in _failure_texts(manifest))
        case SnapshotContents(label, manifest):
            yield text_block(
                [*_manifest_texts(label, manifest), *_connection_texts(manifest), *_failure_texts(manifest)]
            )
        case DatabaseContents(label, name, version, rows):
            tables = (f"  {table:<24} {count:>9}" for table, count in rows.items())
            yield text_block([f"{label}: {name} {version}", *tables])


def _redaction_texts(replacements_file: str) -> list[str]:
    return [
        tr("Names and addresses were replaced. Common words and short numbers were kept."),
        tr("Look up the replacements in this file, and keep it private:"),
        f"  {replacements_file}",
    ]


def _manifest_texts(label: str, manifest: SnapshotManifest) -> Iterator[str]:
    yield tr(
        "{label}: cluster {cluster}, taken {taken_at}",
        label=label,
        cluster=manifest.cluster,
        taken_at=manifest.taken_at,
    )
    if manifest.redacted:
        yield tr("  saved by {program}, redacted", program=manifest.program)
    else:
        yield tr("  saved by {program}", program=manifest.program)
    sizes = defaultdict(list)
    for name, member in manifest.members.items():
        folder, slash, _ = name.partition("/")
        sizes[name if folder == "db" else folder + slash].append(member.size)
    for name, parts in sizes.items():
        count = plural(len(parts), "{count:,} part", "{count:,} parts")
        yield f"  {name:<12} {sum(parts) / 1e6:>8.2f} MB  {count}"


def _connection_texts(manifest: SnapshotManifest) -> Iterator[str]:
    """Yield the recorded connections, as ``trace`` takes them."""
    if manifest.connections:
        yield tr("  recorded connections:")
    for connection in sorted(manifest.connections, key=lambda item: not item.has_failed):
        has_packets = connection.packets.probe or connection.packets.capture
        line = f"    {connection.key.line()}{' --probe' if has_packets else ''}"
        yield f"{line}  # {tr('failed')}" if connection.has_failed else line


def _failure_texts(manifest: SnapshotManifest) -> Iterator[str]:
    """Yield a line for each reason why parts were not saved, with the first few of these parts."""
    parts_by_reason = defaultdict(list)
    for failure in manifest.failed:
        parts_by_reason[failure.reason].append(failure.what)
    for reason, parts in parts_by_reason.items():
        names = ", ".join(parts[:MAX_NAMED])
        if len(parts) > MAX_NAMED:
            names = tr("{first} (and {count} more)", first=names, count=len(parts) - MAX_NAMED)
        yield tr("  not saved: {problem}: {why}", problem=names, why=reason)
