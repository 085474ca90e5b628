"""The size of a database, from counters that cost its server nothing to read."""

from ko_tui.backend.access.cluster.tool_errors import require_success
from ko_tui.backend.access.guard.modes import STRICT
from ko_tui.backend.access.replicas.cluster_access import ClusterAccess
from ko_tui.backend.access.replicas.databases import SCHEMA, DatabaseName
from ko_tui.errors import ClusterError
from ko_tui.texts.i18n import N_, tr
from ko_tui.util.regex import regex

SIZE_AGE = 60.0  # seconds
# About 7,000 pods, or a file of 20 MB. Reading that many flows takes the server more than a second.
LARGE_FLOWS = 50_000
SMALL_MB = 20  # a file that takes about a second to download
CELLS_PER_FLOW = 12  # the columns of Logical_Flow, with _uuid and _version (ovn-sb(5))
SECONDS_PER_CELL = 2.5e-6
"""The CPU time of ovsdb-server 3.1 for a client that reads a whole database. Measured at 500 to 50,000 pods."""
MAX_BACKUP_SECONDS = 2.5
"""Half of Kube-OVN's election timer. A backup that takes this long also needs about 0.7 GB in the pod."""
_CELLS = regex(r"\bcells:(\d+)")


class DatabaseTooLargeError(ClusterError):
    """A backup through the server could cause an election, or exceed the memory limit of ovn-central."""

    title = N_("The database is too large for this read")


def cell_count(cluster: ClusterAccess, database: DatabaseName, max_age: float = SIZE_AGE) -> int | None:
    """Return the rows times the columns of a live database; None if its server prints no size. Raises ClusterError."""

    def fetch() -> int | None:
        argv = ("ovn-appctl", "-T", "5", "-t", f"/var/run/ovn/ovn{database}_db.ctl", "memory/show")
        run = require_success(cluster.run(cluster.leader(database).pod, argv, timeout=8))
        cells = _CELLS.search(run.stdout)
        return int(cells[1]) if cells else None

    return cluster.cache.get(("cells", database), fetch, max_age=max_age).value


def max_flows(cluster: ClusterAccess, max_age: float = SIZE_AGE) -> int | None:
    """Return an upper bound for the logical flows; see :func:`cell_count`."""
    cells = cell_count(cluster, "sb", max_age)
    return None if cells is None else cells // CELLS_PER_FLOW


def _backup_seconds(cluster: ClusterAccess, database: DatabaseName) -> float:
    return (cell_count(cluster, database) or 0) * SECONDS_PER_CELL


def is_too_large_for_backup(cluster: ClusterAccess, database: DatabaseName) -> bool:
    """Return whether ``ovsdb-client backup`` would endanger a server. Raises ClusterError."""
    return _backup_seconds(cluster, database) > MAX_BACKUP_SECONDS


def check_backup_size(cluster: ClusterAccess, database: DatabaseName) -> None:
    """Raise DatabaseTooLargeError if :func:`is_too_large_for_backup`, or the errors of that function."""
    if not is_too_large_for_backup(cluster, database):
        return
    risk = tr(
        "A backup of {schema} would block its server for about {seconds:.0f} s, which can cause an election.",
        schema=SCHEMA[database],
        seconds=_backup_seconds(cluster, database),
    )
    if cluster.options.mode == STRICT:  # a list of failed reads shows no next step
        raise DatabaseTooLargeError(
            tr("Omit --read-only-strict, which reads backups. {risk}", risk=risk),
            tr("Without that option, ko-tui copies the database file, which does not load the server."),
        )
    raise DatabaseTooLargeError(
        risk, tr("ko-tui could not copy the database file instead. Check your permissions: ko-tui preflight")
    )
