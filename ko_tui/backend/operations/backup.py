"""``kubectl ko nb|sb backup``: a database streamed to a local file, verified, and only then given its name.

``ovsdb-client backup`` (ovsdb-client(1)) writes a standalone database from a running server, clustered or not, without
a temporary file in the pod; kubectl-ko needs one there, tar to fetch it, and a clustered database.
"""

from __future__ import annotations

import hashlib
import time
from collections.abc import Callable
from pathlib import Path

from msgspec import Struct

from ko_tui.backend.cluster.connection import Connection
from ko_tui.backend.cluster.heavy_reads import is_heavy
from ko_tui.backend.cluster.pods import SCHEMA, Database
from ko_tui.backend.cluster.runner import TO_A_FILE
from ko_tui.backend.cluster.southbound import SOCKETS
from ko_tui.backend.source import Cancel
from ko_tui.errors import ClusterError
from ko_tui.i18n import N_, tr
from ko_tui.ovn.ovsdb.file import load
from ko_tui.util.files import NewFile, check_free, writable

SECONDS = 600.0
ATTEMPTS = 2  # another when the lead moved while the first was taken


class InvalidBackupError(ClusterError):
    """What came is not a whole database."""

    title = N_("The backup is not usable")


class Backup(Struct, frozen=True):
    """``rows`` by table, ``size`` in bytes. ``certain`` is False when it was taken from a follower."""

    path: Path
    size: int
    sha256: str
    rows: dict[str, int]
    pod: str
    certain: bool
    why: str


def default_path(database: Database) -> Path:
    """Return a name such as ``ovnnb_db.20261123-034108.backup`` in the present directory."""
    return Path(f"ovn{database}_db.{time.strftime('%Y%m%d-%H%M%S')}.backup")


def backup(
    cluster: Connection,
    database: Database,
    path: Path,
    *,
    on_progress: Callable[[int], None] = lambda _: None,
    cancel: Cancel | None = None,
    force: bool = False,
) -> Backup:
    """Stream, verify, rename. ``on_progress`` gets the bytes so far; ``force`` replaces a file that is there. Raises
    BadBackup, UsageError or exec errors; whatever happens, ``path`` is either the whole verified backup or was not
    touched."""
    check_free(path, force=force)
    cluster.leader(database)  # before a file is made
    with writable(path), NewFile(path) as new:
        out = new.out

        def begin() -> None:
            out.seek(0)
            out.truncate()

        def take(piece: bytes) -> None:
            with writable(path):  # the audit log has a line about it
                out.write(piece)
            on_progress(out.tell())

        for _ in range(ATTEMPTS):
            run, leader = cluster.run_on_leader(
                database,
                lambda leader: backup_argv(database, leader_only=leader.certain),
                timeout=SECONDS + 10,
                cancel=cancel,
                on_stdout=take,
                begin=begin,
                max_output=TO_A_FILE,
            )
            if run.exit_code != 0:
                stderr = run.stderr.strip().splitlines() or [tr("no message")]
                raise InvalidBackupError(
                    tr(
                        "ovsdb-client ended with status {status}: {stderr_}",
                        status=run.exit_code,
                        stderr_=stderr[-1],
                    )
                )
            # With one remote ovsdb-client does not look at the server's role: it may have lost the lead.
            moved = leader.certain and not cluster.leads_still(database, leader)
            if not moved or is_heavy(run):  # a heavy read may have caused the election
                break
        out.flush()
        rows = _verify(new.part, database)
        with new.part.open("rb") as content:
            digest = hashlib.file_digest(content, "sha256").hexdigest()
        new.finish()
    why = leader.why
    if moved:
        why = tr(
            "The lead of {database} moved while it was read: the latest changes may be missing.",
            database=SCHEMA[database],
        )
    return Backup(path, path.stat().st_size, digest, rows, str(leader.pod), leader.certain and not moved, why)


def backup_argv(database: Database, *, leader_only: bool = True) -> tuple[str, ...]:
    """Return the command that streams a database as a standalone file; from a follower unless ``leader_only``."""
    options = () if leader_only else ("--no-leader-only",)
    limit = ("timeout", "-k", "2", str(int(SECONDS)))
    return (*limit, "ovsdb-client", *options, "backup", SOCKETS[database], SCHEMA[database])


def _verify(part: Path, database: Database) -> dict[str, int]:
    """Open it as a database, checksums and all, and count its rows."""
    opened = load(part)
    if opened.name != SCHEMA[database]:
        raise InvalidBackupError(
            tr("It holds {name}, not {schema}.", name=opened.name, schema=SCHEMA[database])
        )
    rows = {name: len(table) for name, table in opened.tables.items() if len(table)}
    if not rows:
        raise InvalidBackupError(
            tr("It holds no rows at all."), tr("Is this database really empty? See ko-tui status.")
        )
    return rows
