"""Read the datapaths and logical flows of the southbound database."""

import re
from bisect import bisect
from collections import Counter
from collections.abc import Sequence
from functools import partial
from itertools import chain, islice
from math import inf
from operator import is_
from typing import Literal

from msgspec import Struct

from ko_tui.backend.access.cluster.cache import Cached
from ko_tui.backend.access.cluster.connection import ROWS_AGE, Cluster
from ko_tui.backend.access.progress import step
from ko_tui.backend.access.snapshot.saved_lflows import lflow_list
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.model.simulator import TRACE_AGE
from ko_tui.ovn.output.lflow_list import FlowStore
from ko_tui.ovn.ovsdb.database import Database, Table
from ko_tui.ovn.ovsdb.query import find_rows
from ko_tui.ovn.ovsdb.rows import Row
from ko_tui.ovn.simulate.flow_locations import flows_by_datapath
from ko_tui.texts.i18n import N_

_BATCH_LINES = 5000
_FLOWS_AGE = 300.0  # seconds for which listed flows are kept, if they do not change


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


def datapaths(cluster: Cluster, *, refresh: bool = False) -> Cached[list[DatapathInfo]]:
    """Return all datapaths, switches first. Raises ClusterError."""

    def read() -> list[DatapathInfo]:
        rows = cluster.rows(
            "sb", "Datapath_Binding", ("_uuid", "external_ids", "tunnel_key"), max_age=30.0
        ).value
        return sorted(
            map(_datapath, rows),
            key=lambda datapath: (datapath.kind == "router", _natural_key(datapath.name)),
        )

    return cluster.cache.get("datapaths", read, max_age=0.0 if refresh else 60.0)


def has_all_flows(cluster: Cluster) -> bool:
    """Return whether all flows can be searched without a request, for at least another minute."""
    cached = cluster.cache.recent(("flows", ""), _FLOWS_AGE - 60.0)
    return not cluster.live or (cached is not None and not has_newer_flows(cluster, cached.taken_at))


def has_newer_flows(cluster: Cluster, taken_at: float) -> bool:
    """Return whether the copy of the database has got other flows since a time. This makes no request."""
    replica = cluster.cache.peek(("replica", "sb"))
    if replica is None:
        return False
    tables = [replica.value.database.tables.get(name) for name in ("Logical_Flow", "Logical_DP_Group")]
    seen = cluster.cache.peek("flow tables")
    known, changed_at = seen.value if seen else (tables, -inf)
    changed_at = changed_at if all(map(is_, known, tables, strict=True)) else replica.taken_at
    cluster.cache.put("flow tables", (tables, changed_at))
    return changed_at > taken_at


def flow_counts(cluster: Cluster) -> Cached[dict[str, int]]:
    """Return the number of logical flows by datapath UUID. Raises ClusterError."""
    return cluster.cache.get("flow-counts", partial(_count_flows, cluster), max_age=120.0)


def logical_flows(
    cluster: Cluster, datapath: str, *, refresh: bool = False, cancel: Cancel | None = None
) -> Cached[FlowStore]:
    """Return the logical flows of a datapath, given by name or UUID, or of all for "". Raises ClusterError.

    They are never older than those of an earlier trace, and those of one datapath are as new as a trace would get.
    """
    max_age = TRACE_AGE if datapath else _FLOWS_AGE
    replica = cluster.replica("sb", cancel=cancel, max_age=0.0 if refresh else max_age)
    last = cluster.cache.peek(("flows", datapath))
    is_old = has_newer_flows(cluster, last.taken_at if last else -inf)
    read = partial(_read_flows, replica.value.database, datapath)
    flows = cluster.cache.get(("flows", datapath), read, max_age=0.0 if is_old else _FLOWS_AGE)
    return Cached(flows.value, max(flows.taken_at, replica.taken_at)) if datapath else flows


def _read_flows(database: Database, datapath: str) -> FlowStore:
    store = FlowStore()
    lines = lflow_list(database, [datapath] if datapath else [], uuids=True)
    with step(N_("{done:,} flows listed")) as listing:
        while batch := list(islice(lines, _BATCH_LINES)):
            store.feed("".join(batch).encode())
            listing.advance(len(batch))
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

    A server cannot search for the start of a UUID, so this needs the copy of the database.
    """
    if not cookies:
        return []
    contents = cluster.database("sb", cancel=cancel).table(table)
    uuids = _sorted_uuids(cluster, table, contents)
    ranges = (
        uuids[bisect(uuids, f"{cookie}-") : bisect(uuids, f"{cookie}.")] for cookie in dict.fromkeys(cookies)
    )
    rows = filter(None, map(contents.get, chain.from_iterable(ranges)))
    return find_rows(rows, contents.columns, table, columns, (), "")


def _sorted_uuids(cluster: Cluster, name: str, table: Table) -> list[str]:
    """Return the UUIDs of a table, from the cache unless the table has changed."""
    key = "sorted UUIDs", name
    last = cluster.cache.peek(key)
    max_age = ROWS_AGE if last and last.value[0] is table else 0.0
    return cluster.cache.get(key, lambda: (table, sorted(table)), max_age=max_age).value[1]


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
    counts = Counter[str]()
    for datapath, _, uuids in flows_by_datapath(cluster.database("sb")):
        counts[datapath] += len(uuids)
    return dict(counts)
