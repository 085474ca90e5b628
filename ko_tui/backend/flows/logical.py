"""Read the datapaths and logical flows of the southbound database."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable, Sequence
from functools import partial
from typing import Literal

from msgspec import Struct

from ko_tui.backend.cluster.cache import Cached
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.database_size import is_large
from ko_tui.backend.cluster.leader import DatabaseLeader
from ko_tui.backend.cluster.saved_lflows import lflow_list
from ko_tui.backend.cluster.southbound import fetch_southbound
from ko_tui.backend.cluster.tool_errors import require_success
from ko_tui.backend.source import Cancel
from ko_tui.errors import ClusterError
from ko_tui.i18n import tr
from ko_tui.ovn.output.lflow_list import FlowStore
from ko_tui.ovn.ovsdb.database import Database
from ko_tui.ovn.ovsdb.datapaths import datapath_groups, datapaths_of
from ko_tui.ovn.ovsdb.query import find_rows
from ko_tui.ovn.ovsdb.rows import Row, parse_table
from ko_tui.util.regex import regex

UUIDS_PER_COMMAND = 200
_LIST_SECONDS = 120
_ROWS_SECONDS = 60
# In the output of ovn-sbctl count-flows:
_DATAPATH_HEADER = regex(r'^Datapath: ".*" \((?P<uuid>[0-9a-f-]{36})\)  Pipeline: \w+$')
_TABLE_COUNT = regex(r"^\s+table=\d+ *\([^)]*\) lflows=(?P<count>\d+)$")


class DatapathInfo(Struct, frozen=True):
    """A logical switch or router, from its Datapath_Binding."""

    name: str
    uuid: str
    kind: Literal["switch", "router"]
    tunnel_key: int
    kubernetes: str = ""  # its object: "Subnet ovn-default" or "Vpc ovn-cluster"


def cookie_of(row: Row) -> str:
    """Return the first eight digits of a southbound row's UUID, which are the cookie of its OpenFlow flows."""
    return str(row["_uuid"])[:8]


def stage_name(flow: Row) -> str:
    """Return the stage of a Logical_Flow row, such as ``ls_in_acl``."""
    return str((flow["external_ids"] or {}).get("stage-name", ""))


def stage_hint(flow: Row) -> str:
    """Return the first digits of the UUID of the northbound row behind a Logical_Flow row (ovn-sb(5)), or ""."""
    return str((flow["external_ids"] or {}).get("stage-hint", ""))


def datapaths(cluster: Cluster, max_age: float = 60.0) -> Cached[list[DatapathInfo]]:
    """Return all datapaths, switches first, cached for ``max_age`` seconds. Raises ClusterError."""

    def read() -> list[DatapathInfo]:
        rows = cluster.rows(
            "sb", "Datapath_Binding", ("_uuid", "external_ids", "tunnel_key"), max_age=30.0
        ).value
        return sorted(
            map(_datapath, rows),
            key=lambda datapath: (datapath.kind == "router", _natural_key(datapath.name)),
        )

    return cluster.cache.get("datapaths", read, max_age=max_age)


def flow_counts(cluster: Cluster, max_age: float = 120.0) -> Cached[dict[str, int]]:
    """Return the number of logical flows by datapath UUID, cached for ``max_age`` seconds.

    Raises ClusterError, also for a large cluster, whose flows are not counted.
    """
    return cluster.cache.get("flow-counts", partial(_count_flows, cluster), max_age=max_age)


def load_flows(
    cluster: Cluster,
    datapath: str,
    *,
    cancel: Cancel | None = None,
    on_progress: Callable[[int], None] = lambda _: None,
) -> FlowStore:
    """Return the logical flows of a datapath, given by name or UUID, or of all datapaths for "".

    ``on_progress`` gets the number of bytes received so far. Raises ClusterError.
    """
    selection = [datapath] if datapath else []
    store = FlowStore()
    received = 0

    def restart() -> None:
        nonlocal store, received
        store = FlowStore()
        received = 0

    def on_stdout(chunk: bytes) -> None:
        nonlocal received
        received += len(chunk)
        store.feed(chunk)
        on_progress(received)

    if (database := _database_without_leader(cluster, cancel)) is not None:
        store.feed("".join(lflow_list(database, selection, uuids=True)).encode())
    else:
        run, _ = cluster.run_on_leader(
            "sb",
            _sbctl(_LIST_SECONDS, "--uuid", "lflow-list", *selection),
            timeout=_LIST_SECONDS + 5,
            cancel=cancel,
            on_stdout=on_stdout,
            begin=restart,
        )
        require_success(run)
    store.finish()
    return store


def flow_rows(
    cluster: Cluster,
    cookies: Sequence[str],
    columns: Sequence[str],
    table: str = "Logical_Flow",
    *,
    cancel: Cancel | None = None,
) -> list[Row]:
    """Return the southbound rows whose UUIDs start with one of the ``cookies``. Raises ClusterError.

    ``columns`` must include ``_uuid``. If cancelled, it returns the rows that were read so far.
    """
    if not cookies:
        return []
    if not cluster.live:
        return _saved_rows(cluster, set(cookies), columns, table)
    rows: list[Row] = []
    list_rows = ("--format=json", f"--columns={','.join(columns)}", "--if-exists", "list", table)
    for start in range(0, len(cookies), UUIDS_PER_COMMAND):
        if cancel is not None and cancel.cancelled:
            break
        command = _sbctl(_ROWS_SECONDS, *list_rows, *cookies[start : start + UUIDS_PER_COMMAND])
        run, _ = cluster.run_on_leader("sb", command, timeout=_ROWS_SECONDS + 5)
        rows += parse_table(require_success(run).stdout)
    wanted = set(cookies)
    return [row for row in rows if cookie_of(row) in wanted]


def _saved_rows(cluster: Cluster, cookies: set[str], columns: Sequence[str], table: str) -> list[Row]:
    saved = cluster.saved_southbound().table(table)
    rows = (row for uuid in saved if uuid[:8] in cookies and (row := saved.get(uuid)))
    return find_rows(rows, saved.columns, table, columns, (), "")


def _datapath(row: Row) -> DatapathInfo:
    external_ids = row["external_ids"] or {}
    uuid = str(row["_uuid"])
    name = str(external_ids.get("name", uuid))
    tunnel_key = int(row["tunnel_key"] or 0)
    if "logical-router" in external_ids:
        return DatapathInfo(name, uuid, "router", tunnel_key, f"Vpc {name}")
    return DatapathInfo(name, uuid, "switch", tunnel_key, f"Subnet {name}")


def _natural_key(name: str) -> list[str | int]:
    """Return a sort key that puts subnet-10 after subnet-9."""
    return [int(part) if part.isdecimal() else part for part in re.split(r"(\d+)", name)]


def _count_flows(cluster: Cluster) -> dict[str, int]:
    if is_large(cluster):
        raise ClusterError(
            tr("Flows are not counted: that would block the SB leader of a large cluster."),
            tr("To count them anyway, run ko-tui sbctl count-flows."),
            title=tr("Flows not counted"),
        )
    if (database := _database_without_leader(cluster)) is not None:
        groups = datapath_groups(database)
        rows = database.table("Logical_Flow").rows()
        return dict(Counter(uuid for row in rows for uuid in datapaths_of(row, groups)))
    run, _ = cluster.run_on_leader("sb", _sbctl(_LIST_SECONDS, "count-flows"), timeout=_LIST_SECONDS)
    counts = Counter[str]()
    datapath = ""
    for line in require_success(run).stdout.splitlines():
        if header := _DATAPATH_HEADER.match(line):
            datapath = header["uuid"]
        elif datapath and (table := _TABLE_COUNT.match(line)):
            counts[datapath] += int(table["count"])
    return dict(counts)


def _sbctl(seconds: int, *args: str) -> Callable[[DatabaseLeader], tuple[str, ...]]:
    """Return a function that builds an ovn-sbctl command for the member that it runs on."""

    def command(leader: DatabaseLeader) -> tuple[str, ...]:
        any_member = () if leader.certain else ("--no-leader-only",)
        return ("ovn-sbctl", f"--timeout={seconds}", *any_member, *args)

    return command


def _database_without_leader(cluster: Cluster, cancel: Cancel | None = None) -> Database | None:
    """Return the whole southbound database where ovn-sbctl cannot run; otherwise None.

    That is a saved cluster, or a member that has lost contact with its cluster.
    """
    if not cluster.live:
        return cluster.saved_southbound()
    if not cluster.leader("sb").cut_off:
        return None
    return cluster.cache.get("cut-off", lambda: fetch_southbound(cluster, cancel=cancel), max_age=60.0).value
