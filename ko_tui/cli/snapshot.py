"""``ko-tui snapshot save|show FILE``: a whole cluster in one file, and what such a file holds."""

from __future__ import annotations

import argparse
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import TYPE_CHECKING

from ko_tui.cli.messages import progress
from ko_tui.cli.options import opened, warn_of_file
from ko_tui.i18n import N_, tr
from ko_tui.util.escaping import visible
from ko_tui.util.files import check_free

if TYPE_CHECKING:
    from ko_tui.backend.snapshot.archive import SnapshotManifest

NAMED = 5  # parts that are named for each reason why some were not saved
SUMMARY = """Save the cluster's OVN databases, objects and Open vSwitch state to a file, or show what a file holds.
Open it with ko-tui --snapshot FILE; Secrets are never read."""
OPTIONS = {
    "action {save,show}": "",
    "file FILE.kosnap": "",
    "--redact": "replace names and addresses consistently",
    "--force": "overwrite an existing file",
}


def run(args: argparse.Namespace) -> int:
    return save(args) if args.action == "save" else show(args)


def save(args: argparse.Namespace) -> int:
    """Save; gives 0 when everything could be saved, 3 when some of it could not."""
    from ko_tui.backend.snapshot.save import save_snapshot

    path = Path(args.file)
    check_free(path, force=args.force)

    def written(what: str, done: int, total: int) -> None:
        progress(f"{done}/{total} {what[:60]}")

    with opened(args) as session:
        manifest = save_snapshot(session, path, redact=args.redact, on_progress=written)
    progress()
    size = path.stat().st_size / 1e6
    count = len(manifest.members)
    print(tr("Saved {path}: {size:.1f} MB, {count} parts.", path=visible(str(path)), size=size, count=count))
    for line in _not_saved(manifest):
        print(line, file=sys.stderr)
    return 3 if manifest.failed else 0


def show(args: argparse.Namespace) -> int:
    """Check a file whole and print what it holds."""
    from ko_tui.backend.snapshot.source import open_snapshot

    source = open_snapshot(args.file)
    warn_of_file(source)
    try:
        info = source.info
        archive = source.archive
        if archive is None:
            database = source.database(source.sole_database())
            print(f"{visible(info.label)}: {database.name} {database.version}")
            for title, rows in sorted(database.tables.items()):
                if len(rows):
                    print(f"  {title:<24} {len(rows):>9}")
            return 0
        manifest = archive.manifest
        taken = {"label": info.label, "cluster": manifest.cluster, "taken_at": manifest.taken_at}
        print(visible(tr("{label}: cluster {cluster}, taken {taken_at}", **taken)))
        by = N_("  saved by {program}, redacted") if manifest.redacted else N_("  saved by {program}")
        print(visible(tr(by, program=manifest.program)))
        for name, member in manifest.members.items():
            archive.read(name)
            print(f"  {name:<24} {member.size:>12}")
        for line in _not_saved(manifest):
            print(line)
        return 0
    finally:
        source.close()


def _not_saved(manifest: SnapshotManifest) -> Iterator[str]:
    """Yield a line for each reason, with the first few parts that it stopped: a hundred nodes may have one reason."""
    parts: dict[str, list[str]] = {}
    for failure in manifest.failed:
        parts.setdefault(visible(failure.reason), []).append(visible(failure.what))
    for why, names in parts.items():
        problem = ", ".join(names[:NAMED])
        if len(names) > NAMED:
            problem = tr("{first} (and {count} more)", first=problem, count=len(names) - NAMED)
        yield tr("  not saved: {problem}: {why}", problem=problem, why=why)
