"""Stream a database to a local file and verify it (``kubectl ko nb|sb backup``).

``ovsdb-client backup`` (ovsdb-client(1)) writes a standalone database from a running server, clustered or not. Unlike
the method of kubectl-ko, it needs no temporary file in the pod. Without a leader, ovsdb-client can wait indefinitely
(Open vSwitch 3.1), so the backup is made from the committed entries of a member's file.
"""

import hashlib
import time
from collections.abc import Callable
from pathlib import Path

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.runner import MAX_FILE_OUTPUT
from ko_tui.backend.access.replicas.database_size import is_too_large_for_backup
from ko_tui.backend.access.replicas.databases import SCHEMA, SOCKETS, DatabaseName
from ko_tui.backend.access.replicas.heavy_reads import is_heavy
from ko_tui.backend.access.replicas.leader import DatabaseLeader
from ko_tui.backend.access.replicas.member_file import download
from ko_tui.backend.access.source import Cancel
from ko_tui.errors import ClusterError
from ko_tui.ovn.ovsdb.file import load
from ko_tui.ovn.ovsdb.growing_log import read_start
from ko_tui.ovn.ovsdb.writer import standalone_file
from ko_tui.texts.i18n import N_, tr
from ko_tui.util.files import NewFile, check_free, writable

SECONDS = 600.0
ATTEMPTS = 2  # The second is for a change of leader during the first.


class InvalidBackupError(ClusterError):
    """The received data is not a complete database."""

    title = N_("The backup is not usable")


class Backup(Struct, frozen=True):
    """A verified backup, with its ``size`` in bytes and the number of ``rows`` by table.

    ``certain`` is False if its source may not have been the leader; ``why`` then has the reason.
    """

    path: Path
    size: int
    sha256: str
    rows: dict[str, int]
    certain: bool
    why: str


def default_path(database: DatabaseName) -> Path:
    """Return a name such as ``ovnnb_db.20261123-034108.backup`` in the working directory."""
    return Path(f"ovn{database}_db.{time.strftime('%Y%m%d-%H%M%S')}.backup")


def backup(
    cluster: Cluster,
    database: DatabaseName,
    path: Path,
    *,
    on_progress: Callable[[int], None] = lambda _: None,
    cancel: Cancel | None = None,
    force: bool = False,
) -> Backup:
    """Save a database to ``path``, which is only written if the backup is complete and valid.

    ``on_progress`` receives the number of bytes so far. ``force`` replaces an existing file.
    Raises InvalidBackupError, UsageError and other ClusterErrors.
    """
    check_free(path, force=force)
    cluster.leader(database)  # Fail before a file is created.
    with writable(path), NewFile(path) as file:

        def write(chunk: bytes) -> None:
            with writable(path):  # Raise a KoError here, so that the audit log records it.
                file.out.write(chunk)
            on_progress(file.out.tell())

        def rewind() -> None:
            file.out.seek(0)
            file.out.truncate()

        leader, leader_changed = _stream(cluster, database, write, rewind, cancel)
        file.out.flush()
        rows = _verify(file.part, database)
        with file.part.open("rb") as content:
            digest = hashlib.file_digest(content, "sha256").hexdigest()
        file.finish()
    result = Backup(path, path.stat().st_size, digest, rows, leader.certain, leader.why)
    if not leader_changed:
        return result
    warning = tr(
        "The leader of {database} changed during the backup: the latest changes may be missing.",
        database=SCHEMA[database],
    )
    return replace(result, certain=False, why=warning)


def _stream(
    cluster: Cluster,
    database: DatabaseName,
    write: Callable[[bytes], None],
    rewind: Callable[[], None],
    cancel: Cancel | None,
) -> tuple[DatabaseLeader, bool]:
    """Stream a database. Return the member that sent it, and whether that member lost the leadership meanwhile."""
    leader = cluster.leader(database)
    if not leader.certain:
        _, content = download(cluster, database, leader.pod, cancel)
        committed, _ = read_start(content, SCHEMA[database])
        write(b"".join(standalone_file(committed)))
        return leader, False
    if is_too_large_for_backup(cluster, database):
        cluster.refresh()
        replica = cluster.replica(database, cancel=cancel).value
        for part in standalone_file(replica.database):
            write(part)
        return replace(leader, certain=False, why=replica.doubt) if replica.doubt else leader, False
    for _ in range(ATTEMPTS):
        run, leader = cluster.run_on_leader(
            database,
            lambda leader: backup_argv(database, leader_only=leader.certain),
            timeout=SECONDS + 10,
            cancel=cancel,
            on_stdout=write,
            begin=rewind,
            max_output=MAX_FILE_OUTPUT,
        )
        if run.exit_code != 0:
            lines = run.stderr.strip().splitlines() or [tr("no message")]
            raise InvalidBackupError(
                tr(
                    "ovsdb-client exited with status {status}: {message}",
                    status=run.exit_code,
                    message=lines[-1],
                )
            )
        # With a single remote, ovsdb-client does not check the role of the server.
        leader_changed = leader.certain and not _is_still_leader(cluster, database, leader)
        if not leader_changed or is_heavy(run):  # A heavy read may have caused the election.
            break
    return leader, leader_changed


def _is_still_leader(cluster: Cluster, database: DatabaseName, leader: DatabaseLeader) -> bool:
    """Query the servers, and return whether they confirm that the same pod leads the database."""
    current = cluster.fresh_leader(database)
    return current is not None and current.certain and current.pod == leader.pod


def backup_argv(database: DatabaseName, *, leader_only: bool = True) -> tuple[str, ...]:
    """Return the command that prints a database as a standalone file. Without ``leader_only``, a follower can."""
    options = () if leader_only else ("--no-leader-only",)
    limit = ("timeout", "-k", "2", str(int(SECONDS)))
    return (*limit, "ovsdb-client", *options, "backup", SOCKETS[database], SCHEMA[database])


def _verify(file: Path, database: DatabaseName) -> dict[str, int]:
    """Read a database file, which checks its checksums, and return the number of rows by table."""
    content = load(file)
    if content.name != SCHEMA[database]:
        raise InvalidBackupError(
            tr("It contains {name}, not {schema}.", name=content.name, schema=SCHEMA[database])
        )
    rows = {name: len(table) for name, table in content.tables.items() if len(table)}
    if not rows:
        raise InvalidBackupError(
            tr("It contains no rows."), tr("Check whether the database is really empty: ko-tui status")
        )
    return rows
