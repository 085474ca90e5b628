"""The operations that the Operations screen offers."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from typing import TYPE_CHECKING, Literal

from msgspec import Struct

from ko_tui.backend.commands.diagnose.query import Diagnose
from ko_tui.backend.commands.operations.database_query import NorthboundQuery, SouthboundQuery
from ko_tui.backend.commands.operations.env_check import EnvCheck
from ko_tui.backend.commands.operations.log_query import Log
from ko_tui.backend.commands.operations.perf.query import Perf
from ko_tui.backend.commands.operations.reload_query import Reload
from ko_tui.backend.commands.operations.restore.plan import (
    is_in_progress,
)
from ko_tui.backend.commands.operations.temporary.query import Cleanup
from ko_tui.backend.commands.operations.tuning import Tuning
from ko_tui.backend.commands.query import Query, Result
from ko_tui.backend.commands.snapshot.query import SnapshotQuery
from ko_tui.i18n import N_, tr
from ko_tui.screens.file_names import expand_home
from ko_tui.util.files import check_free

if TYPE_CHECKING:
    from ko_tui.backend.access.cluster.connection import Cluster

ArgumentKind = Literal["", "node", "subnet", "targets", "file", "member", "image"]


class Operation(Struct, frozen=True):
    """A use of a ``command`` of ko-tui. ``query`` gets the cluster and the argument, and may raise UsageError.

    One that ``changes`` the cluster needs --allow-write, and its query asks for confirmation. ``needs`` is the kind
    of the argument, and ``hint`` describes it.
    """

    name: str
    summary: str
    command: str
    query: Callable[[Cluster, str], Query[Result]]
    changes: bool = False
    needs: ArgumentKind = ""
    hint: str = ""
    default: str = ""  # the proposed argument


def _new_file(name: str) -> str:
    path = Path(expand_home(name))
    check_free(path, advice=tr("Choose another name."))
    return str(path.absolute())


def _restore(session: Cluster, file: str) -> NorthboundQuery:
    """Return the query for a new restore; if one is in progress, to resume it."""
    if is_in_progress(session):
        return NorthboundQuery("restore", resume=True)
    return NorthboundQuery("restore", expand_home(file))


OPERATIONS: tuple[Operation, ...] = (
    Operation(
        "diagnose",
        N_("Check the health of Kube-OVN"),
        "diagnose",
        lambda _, target: Diagnose("all", target, read_only=True),
    ),
    Operation(
        "diagnose node",
        N_("Check one node"),
        "diagnose",
        lambda _, target: Diagnose("node", target, read_only=True),
        needs="node",
        hint=N_("a node"),
    ),
    Operation(
        "diagnose subnet",
        N_("Check subnet configuration"),
        "diagnose",
        lambda _, target: Diagnose("subnet", target, read_only=True),
        needs="subnet",
        hint=N_("a subnet"),
    ),
    Operation(
        "diagnose IPPorts",
        N_("Test connectivity from nodes"),
        "diagnose",
        lambda _, target: Diagnose("IPPorts", target, read_only=True),
        needs="targets",
        hint="tcp-10.96.0.1-443,udp-10.96.0.10-53",
    ),
    Operation(
        "probe", N_("diagnose with a test NodePort Service"), "diagnose", lambda *_: Diagnose(), changes=True
    ),
    Operation(
        "probe node",
        N_("diagnose node with a test NodePort Service"),
        "diagnose",
        lambda _, target: Diagnose("node", target),
        changes=True,
        needs="node",
        hint=N_("a node"),
    ),
    Operation(
        "probe subnet",
        N_("diagnose subnet with test server pods"),
        "diagnose",
        lambda _, target: Diagnose("subnet", target),
        changes=True,
        needs="subnet",
        hint=N_("a subnet"),
    ),
    Operation("env-check", N_("Find node settings that cause problems"), "env-check", lambda *_: EnvCheck()),
    Operation("tuning", N_("Check performance settings of all nodes"), "tuning", lambda *_: Tuning("check")),
    Operation(
        "logs",
        N_("Collect the logs of all nodes"),
        "log",
        lambda _, file: Log("all", _new_file(file)),
        needs="file",
        hint="ko-logs.tar.gz",
        default="ko-logs.tar.gz",
    ),
    Operation(
        "snapshot",
        N_("Save the whole cluster to a file"),
        "snapshot",
        lambda _, file: SnapshotQuery("save", _new_file(file)),
        needs="file",
        hint="cluster.kosnap",
        default="cluster.kosnap",
    ),
    Operation(
        "backup nb",
        N_("Back up NB database (verified)"),
        "nb",
        lambda _, file: NorthboundQuery("backup", expand_home(file)),
        needs="file",
        hint=N_("empty: default name"),
    ),
    Operation(
        "backup sb",
        N_("Back up SB database (verified)"),
        "sb",
        lambda _, file: SouthboundQuery("backup", expand_home(file)),
        needs="file",
        hint=N_("empty: default name"),
    ),
    Operation(
        "kick nb",
        N_("Remove a dead NB database member"),
        "nb",
        lambda _, server: NorthboundQuery("kick", server),
        changes=True,
        needs="member",
        hint=N_("server ID (4 digits)"),
    ),
    Operation(
        "kick sb",
        N_("Remove a dead SB database member"),
        "sb",
        lambda _, server: SouthboundQuery("kick", server),
        changes=True,
        needs="member",
        hint=N_("server ID (4 digits)"),
    ),
    Operation(
        "restore nb",
        N_("Restore the NB database"),
        "nb",
        _restore,
        changes=True,
        needs="file",
        hint=N_("empty: from the most recent member"),
    ),
    Operation(
        "restore undo",
        N_("Undo an interrupted restore"),
        "nb",
        lambda *_: NorthboundQuery("restore", abort=True),
        changes=True,
    ),
    Operation(
        "perf",
        N_("Measure latency and throughput between nodes"),
        "perf",
        lambda _, image: Perf(image),
        changes=True,
        needs="image",
        hint=N_("empty: same image as kubectl ko"),
    ),
    Operation(
        "perf leaders",
        N_("DELETE leader pods, measure recovery"),
        "perf",
        lambda *_: Perf(parts="none", kill_leaders=True),
        changes=True,
    ),
    Operation(
        "cleanup", N_("Remove leftovers of interrupted runs"), "cleanup", lambda *_: Cleanup(), changes=True
    ),
    Operation(
        "reload", N_("Restart Kube-OVN components in order"), "reload", lambda *_: Reload(), changes=True
    ),
)
