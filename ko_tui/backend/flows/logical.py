"""Datapaths and logical flows of a cluster, and the objects behind the flows."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Literal

from msgspec import Struct

from ko_tui.backend.cluster.cache import Cached
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.database_size import is_large
from ko_tui.backend.cluster.leader import DatabaseLeader
from ko_tui.backend.cluster.tool_errors import require_success
from ko_tui.backend.source import Cancel
from ko_tui.errors import ClusterError
from ko_tui.i18n import tr
from ko_tui.ovn.ovsdb.file import Database, datapath_groups, datapaths_of
from ko_tui.ovn.ovsdb.query import find_rows
from ko_tui.ovn.ovsdb.rows import Row, parse_table
from ko_tui.util.regex import regex

if TYPE_CHECKING:
    from ko_tui.ovn.output.lflow_list import FlowStore

LIST_SECONDS = 120
ROWS_SECONDS = 60
_COUNT = regex(r"^\s+table=(?P<table>\d+) *\((?P<stage>[^)]*?) *\) lflows=(?P<count>\d+)$")
_HEADER = regex(r'^Datapath: "(?P<name>.*)" \((?P<uuid>[0-9a-f-]{36})\)  Pipeline: (?P<pipeline>\w+)$')


class DatapathInfo(Struct, frozen=True):
    """A logical switch or router as the southbound database has it."""

    name: str
    uuid: str
    kind: Literal["switch", "router"]
    tunnel_key: int
    kubernetes: str = ""  # "Subnet ovn-default", "Vpc ovn-cluster"


def datapaths(cluster: Cluster, max_age: float = 60.0) -> Cached[list[DatapathInfo]]:
    """Return every datapath, switches first; an answer younger than ``max_age`` seconds is used again."""

    def ask() -> list[DatapathInfo]:
        columns = ("_uuid", "external_ids", "tunnel_key")
        datapaths = []
        for row in cluster.rows("sb", "Datapath_Binding", columns, max_age=30.0).value:
            ids = row["external_ids"] or {}
            name = str(ids.get("name", row["_uuid"]))
            kind: Literal["switch", "router"] = "router" if "logical-router" in ids else "switch"
            kubernetes = f"{'Vpc' if kind == 'router' else 'Subnet'} {name}"
            datapaths.append(
                DatapathInfo(name, str(row["_uuid"]), kind, int(row["tunnel_key"] or 0), kubernetes)
            )
        return sorted(datapaths, key=lambda d: (d.kind == "router", _natural(d.name)))

    return cluster.cache.get("datapaths", ask, max_age=max_age)


def _natural(name: str) -> list[str | int]:
    """Return a sort key that puts subnet-10 behind subnet-9."""
    return [int(part) if part.isdecimal() else part for part in re.split(r"(\d+)", name)]


def flow_counts(cluster: Cluster, max_age: float = 120.0) -> Cached[dict[str, int]]:
    """Return datapath UUID -> number of logical flows; an answer younger than ``max_age`` seconds is used again.

    Raises ClusterError kinds, also for a large cluster: its flows are not counted.
    """

    def ask() -> dict[str, int]:
        if is_large(cluster):
            raise ClusterError(
                tr("Flows are not counted: that would block the SB leader of a large cluster."),
                tr("To count them anyway, run ko-tui sbctl count-flows."),
                title=tr("Flows not counted"),
            )
        database = _whole_database(cluster)
        if database is not None:
            groups = datapath_groups(database)
            rows = database.table("Logical_Flow").rows()
            return dict(Counter(uuid for row in rows for uuid in datapaths_of(row, groups)))
        run, _ = cluster.run_on_leader(
            "sb", lambda leader: _sbctl(leader, LIST_SECONDS, "count-flows"), timeout=LIST_SECONDS
        )
        counts: Counter[str] = Counter()
        datapath = ""
        for line in require_success(run).stdout.splitlines():
            if (header := _HEADER.match(line)) is not None:
                datapath = header["uuid"]
            elif (count := _COUNT.match(line)) is not None and datapath:
                counts[datapath] += int(count["count"])
        return dict(counts)

    return cluster.cache.get("flow-counts", ask, max_age=max_age)


def load_flows(
    cluster: Cluster,
    datapath: str,
    *,
    cancel: Cancel | None = None,
    on_progress: Callable[[int], None] = lambda _: None,
) -> FlowStore:
    """Return all flows of one datapath (name or UUID), of all for ; ``on_progress`` gets the bytes received so far."""
    from ko_tui.ovn.output.lflow_list import FlowStore

    store = FlowStore()
    size = 0
    database = _whole_database(cluster, cancel)
    if database is not None:
        from ko_tui.backend.cluster.saved_lflows import lflow_list

        store.feed("".join(lflow_list(database, [*filter(None, [datapath])], uuids=True)).encode())
        store.finish()
        return store

    def begin() -> None:
        nonlocal store, size
        store = FlowStore()
        size = 0

    def take(part: bytes) -> None:
        nonlocal size
        size += len(part)
        store.feed(part)
        on_progress(size)

    run, _ = cluster.run_on_leader(
        "sb",
        lambda leader: _sbctl(leader, LIST_SECONDS, "--uuid", "lflow-list", *filter(None, [datapath])),
        timeout=LIST_SECONDS + 5,
        cancel=cancel,
        on_stdout=take,
        begin=begin,
    )
    require_success(run)
    store.finish()
    return store


def flow_rows(
    cluster: Cluster,
    uuids: Sequence[str],
    columns: Sequence[str],
    table: str = "Logical_Flow",
    *,
    cancel: Cancel | None = None,
) -> list[Row]:
    """Return the southbound rows whose UUIDs begin with one of ``uuids`` (eight digits); unknown ones are left out.

    ``columns`` must have ``_uuid``. Cancelled, it returns those that it has.
    """
    if not uuids:
        return []
    prefixes = set(uuids)
    rows = list[Row]()
    if not cluster.live:
        saved = cluster.saved_southbound().table(table)
        chosen = (row for uuid in saved if uuid[:8] in prefixes and (row := saved.get(uuid)))
        return find_rows(chosen, saved.columns, table, columns, (), "")
    words = ("--format=json", f"--columns={','.join(columns)}", "--if-exists", "list", table)
    for start in range(0, len(uuids), UUIDS_AT_ONCE):
        if cancel is not None and cancel.cancelled:
            break
        argv = (*words, *uuids[start : start + UUIDS_AT_ONCE])
        argv_for = lambda leader, words=argv: _sbctl(leader, ROWS_SECONDS, *words)  # noqa: E731
        run, _ = cluster.run_on_leader("sb", argv_for, timeout=ROWS_SECONDS + 5)
        rows += parse_table(require_success(run).stdout)
    return [row for row in rows if str(row["_uuid"])[:8] in prefixes]


def _sbctl(leader: DatabaseLeader, seconds: int, *words: str) -> tuple[str, ...]:
    return ("ovn-sbctl", f"--timeout={seconds}", *(() if leader.certain else ("--no-leader-only",)), *words)


def _whole_database(cluster: Cluster, cancel: Cancel | None = None) -> Database | None:
    """Return the southbound contents of a saved cluster, or of a member that has lost its cluster; else None."""
    if not cluster.live:
        return cluster.saved_southbound()
    if not cluster.leader("sb").cut_off:
        return None
    from ko_tui.backend.cluster.southbound import fetch_southbound

    return cluster.cache.get("cut-off", lambda: fetch_southbound(cluster, cancel=cancel), max_age=60.0).value


UUIDS_AT_ONCE = 200
