"""A copy of a cluster's OVN databases with its own ovn-northd. Changes stay in the copy.

``ovn_copy.py`` runs it on this machine, and ``pod_copy.py`` in a pod.
"""

from __future__ import annotations

import json
import os
from abc import ABC, abstractmethod
from collections.abc import Iterable, Sequence
from functools import cached_property
from typing import IO, Any, Self

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.progress import step
from ko_tui.backend.access.replicas.databases import SCHEMA, DatabaseName
from ko_tui.backend.access.source import Cancel, ExecCancelledError
from ko_tui.backend.commands.what_if.route_ranking import has_stock_ranking, with_kube_ovn_ranking
from ko_tui.backend.network.writers.northbound import NorthboundTransaction
from ko_tui.errors import KoError, UsageError
from ko_tui.ovn.ovsdb.database import Database
from ko_tui.ovn.ovsdb.writer import standalone_file
from ko_tui.texts.i18n import N_, tr

DATABASES: tuple[DatabaseName, ...] = ("nb", "sb")
NORTHD_SECONDS = 120
_COMPUTING = N_("Computing the flows in the copy")
_STANDALONE_HEADER = b"OVSDB JSON "  # the file of a cluster member starts with "OVSDB CLUSTER "; see ovsdb(5)


class CopyFailedError(KoError):
    """A program that works on the copy failed."""

    title = N_("The change cannot be simulated")


class DatabaseCopy(ABC):
    """A context manager. Entering it copies the databases and starts the servers; leaving it removes everything.

    ``own_southbound`` has the cluster's own flows, if the copy runs another ovn-northd than the cluster.
    """

    def __init__(self, cluster: Cluster, *, cancel: Cancel | None = None) -> None:
        self._cluster = cluster
        self._cancel = cancel or Cancel()
        self.own_southbound: Database | None = None

    def __enter__(self) -> Self:
        """Raises MissingProgramsError, CopyFailedError and ClusterError kinds."""
        try:
            with step(N_("Starting a copy of the databases")):
                self._start()
            self.settle()
        except BaseException:
            self._stop()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        self._stop()

    @property
    def leftovers(self) -> Sequence[str]:
        """The objects that could not be removed from the cluster, each with the reason."""
        return ()

    @abstractmethod
    def database(self, name: DatabaseName) -> Database:
        """Return the current content of a database."""

    def databases(self) -> dict[str, Database]:
        """Return the current content of the northbound (``nb``) and southbound (``sb``) database.

        Source routes are ranked as by Kube-OVN's ovn-northd, unless the cluster's own flows show a stock one.
        """
        northbound, southbound = map(self.database, DATABASES)
        if self._needs_ranking(northbound):
            southbound = with_kube_ovn_ranking(southbound)
        return {"nb": northbound, "sb": southbound}

    def _needs_ranking(self, northbound: Database) -> bool:
        has_source_routes = any(northbound.table("Logical_Router_Static_Route").containing("src-ip"))
        return has_source_routes and self.own_southbound is not None and not self.cluster_has_stock_ranking

    @cached_property
    def cluster_has_stock_ranking(self) -> bool:
        """Whether the cluster's own flows rank source routes as a stock ovn-northd does."""
        return self.own_southbound is not None and has_stock_ranking(self.own_southbound)

    def nbctl(self, args: Sequence[str]) -> None:
        """Run commands of ovn-nbctl(8), and wait for the flows. Raises UsageError if they fail."""
        # Only commands can follow "--", so no option can select another database.
        with step(_COMPUTING):
            status, stderr = self._nbctl(("--wait=sb", "--", *args))
        if status:
            message = stderr.strip().removeprefix("ovn-nbctl: ")
            raise UsageError(tr("ovn-nbctl: {message}", message=message), tr("See ovn-nbctl(8)."))

    def settle(self) -> None:
        """Wait until ovn-northd has written the flows. Raises CopyFailedError."""
        with step(_COMPUTING):
            status, stderr = self._nbctl(("--wait=sb", "sync"))
        if status:
            raise CopyFailedError(
                tr("ovn-northd did not finish: {message}", message=stderr.strip() or tr("no message"))
            )

    def transact(self, operations: Iterable[dict[str, Any]]) -> None:
        """Commit operations to the northbound database (RFC 7047, section 4.1.3). Raises CopyFailedError."""
        for result in self._transact([SCHEMA["nb"], *operations]):
            if result and result.get("error"):
                raise CopyFailedError(
                    tr("The northbound database refused the change: {error}", error=json.dumps(result))
                )

    def restore(self, northbound: Database) -> None:
        """Undo all changes since the northbound database had this content."""
        transaction = NorthboundTransaction(self.database("nb"), release=(0, 0))
        transaction.restore(northbound)
        self.transact(transaction.operations)

    @abstractmethod
    def _start(self) -> None:
        """Copy the databases, and start ovsdb-server and ovn-northd."""

    @abstractmethod
    def _stop(self) -> None:
        """Undo :meth:`_start`, even if it did not finish."""

    @abstractmethod
    def _nbctl(self, args: Sequence[str]) -> tuple[int, str]:
        """Run ovn-nbctl. Return its exit status and standard error."""

    @abstractmethod
    def _transact(self, parameters: list[Any]) -> list[Any]:
        """Send a ``transact`` request. Return the result of each operation."""


def raise_if_cancelled(cancel: Cancel) -> None:
    """Raise ExecCancelledError if the comparison is no longer needed."""
    if cancel.cancelled:
        raise ExecCancelledError(tr("The comparison was cancelled."))


def copy_database(
    cluster: Cluster, name: DatabaseName, target: IO[bytes], *, cancel: Cancel | None = None
) -> Database:
    """Write a database of a live or saved cluster as a standalone file, and return it.

    Raises ClusterError kinds, and CopyFailedError for the file of a cluster member: its server would listen on the
    address in that file, and connect to the other members.
    """
    database = cluster.database(name, cancel=cancel)
    if cluster.live:
        target.writelines(standalone_file(database))
    else:
        cluster.source.copy_database(name, target)  # type: ignore[attr-defined]  # only saved clusters have it
    target.seek(0)
    if target.read(len(_STANDALONE_HEADER)) != _STANDALONE_HEADER:
        raise CopyFailedError(
            tr("The copy of {database} is the file of a cluster member.", database=SCHEMA[name]),
            tr("Save the cluster with ko-tui snapshot save FILE."),
            exit_code=2,
        )
    target.seek(0, os.SEEK_END)
    return database
