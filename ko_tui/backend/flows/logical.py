"""Datapaths and logical flows of a cluster, and the objects behind the flows."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, Literal

from msgspec import Struct

from ko_tui.backend.cluster.connection import Answer, Connection, check
from ko_tui.backend.cluster.database_size import is_large
from ko_tui.backend.cluster.endpoints import names_of
from ko_tui.backend.cluster.pods import Leader
from ko_tui.backend.source import Cancel
from ko_tui.errors import ClusterError, KoError
from ko_tui.i18n import tr
from ko_tui.ovn.explain.model import ObjectRef
from ko_tui.ovn.explain.objects import NbRows, ObjectNames, find_owner, object_tokens, owner_label
from ko_tui.ovn.ovsdb.file import Database, datapath_groups, datapaths_of
from ko_tui.ovn.ovsdb.query import find_rows
from ko_tui.ovn.ovsdb.rows import Row, parse_table
from ko_tui.ovn.versions import OvnVersion, known_release
from ko_tui.util.regex import regex

if TYPE_CHECKING:
    from ko_tui.ovn.output.lflow_list import FlowStore

LIST_SECONDS = 120
ROWS_SECONDS = 60
NAMES_SECONDS = 10
_UUID = regex(r"[\da-f]{8}(?:-[\da-f-]{27})?")  # whole, or as a cookie has it
_COUNT = regex(r"^\s+table=(?P<table>\d+) *\((?P<stage>[^)]*?) *\) lflows=(?P<count>\d+)$")
_HEADER = regex(r'^Datapath: "(?P<name>.*)" \((?P<uuid>[0-9a-f-]{36})\)  Pipeline: (?P<pipeline>\w+)$')


class Datapath(Struct, frozen=True):
    """A logical switch or router as the southbound database has it."""

    name: str
    uuid: str
    kind: Literal["switch", "router"]
    tunnel_key: int
    kubernetes: str = ""  # "Subnet ovn-default", "Vpc ovn-cluster"


def datapaths(cluster: Connection, max_age: float = 60.0) -> Answer[list[Datapath]]:
    """Return every datapath, switches first; an answer younger than ``max_age`` seconds is used again."""

    def ask() -> list[Datapath]:
        columns = ("_uuid", "external_ids", "tunnel_key")
        datapaths = []
        for row in cluster.rows("sb", "Datapath_Binding", columns, max_age=30.0).value:
            ids = row["external_ids"] or {}
            name = str(ids.get("name", row["_uuid"]))
            kind: Literal["switch", "router"] = "router" if "logical-router" in ids else "switch"
            kubernetes = f"{'Vpc' if kind == 'router' else 'Subnet'} {name}"
            datapaths.append(Datapath(name, str(row["_uuid"]), kind, int(row["tunnel_key"] or 0), kubernetes))
        return sorted(datapaths, key=lambda d: (d.kind == "router", _natural(d.name)))

    return cluster.answers.get("datapaths", ask, max_age=max_age)


def _natural(name: str) -> list[str | int]:
    """Return a sort key that puts subnet-10 behind subnet-9."""
    return [int(part) if part.isdecimal() else part for part in re.split(r"(\d+)", name)]


Known = tuple[OvnVersion | None, ObjectNames | None, dict[str, ObjectRef]]


def known_of(cluster: Connection, text: str) -> Known:
    """Return the cluster's OVN release, its names, and the objects that words of a text stand for, as far as known."""
    with suppress(TimeoutError):  # a text is also explained while the cluster does not respond
        return cluster.pool.submit(_known, cluster, text).result(NAMES_SECONDS if cluster.live else None)
    return None, None, {}


def _known(cluster: Connection, text: str) -> Known:
    version = None
    names = None
    found = dict[str, ObjectRef | None]()
    words = dict.fromkeys(object_tokens(text))
    with suppress(KoError):
        for row in cluster.rows("sb", "SB_Global", ("options",), max_age=OWNER_AGE).value:
            version = known_release((row["options"] or {}).get("northd_internal_version", ""))
    with suppress(KoError):
        names = names_of(cluster.inventory().endpoints)
        rows = NorthboundRows(cluster)
        found |= {word: names.addresses.get(word) or names.ports.get(word) for word in words}
        uuids = [word for word in words if _UUID.fullmatch(word)][:UUIDS_AT_ONCE]
        prefixes = [uuid[:8] for uuid in uuids]
        south = dict[str, ObjectRef | None](flow_objects(cluster, prefixes))
        for row in flow_rows(cluster, prefixes, ("_uuid", "logical_port"), "Port_Binding"):
            south[row["_uuid"][:8]] = names.port(row["logical_port"])
        for row in flow_rows(cluster, prefixes, ("_uuid", "hostname"), "Chassis"):
            south[row["_uuid"][:8]] = ObjectRef("Node", row["hostname"])
        south |= {one.uuid[:8]: names.datapaths.get(one.name) for one in datapaths(cluster).value}
        for uuid in uuids:
            found[uuid] = south.get(uuid[:8]) or (find_owner(uuid, rows) if uuid[8:] else None)
        chassis = cluster.rows("sb", "Chassis", ("name", "hostname"), max_age=OWNER_AGE).value
        found |= {row["name"]: ObjectRef("Node", row["hostname"]) for row in chassis if row["name"] in words}
    return version, names, {word: one for word, one in found.items() if one and owner_label(one)}


def flow_counts(cluster: Connection, max_age: float = 120.0) -> Answer[dict[str, int]]:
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
        for line in check(run).stdout.splitlines():
            if (header := _HEADER.match(line)) is not None:
                datapath = header["uuid"]
            elif (count := _COUNT.match(line)) is not None and datapath:
                counts[datapath] += int(count["count"])
        return dict(counts)

    return cluster.answers.get("flow-counts", ask, max_age=max_age)


def load_flows(
    cluster: Connection,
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
        from ko_tui.backend.cluster.saved_tools import lflow_list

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
    check(run)
    store.finish()
    return store


def flow_rows(
    cluster: Connection,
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
        rows += parse_table(check(run).stdout)
    return [row for row in rows if str(row["_uuid"])[:8] in prefixes]


def _sbctl(leader: Leader, seconds: int, *words: str) -> tuple[str, ...]:
    return ("ovn-sbctl", f"--timeout={seconds}", *(() if leader.certain else ("--no-leader-only",)), *words)


# -- where ovn-sbctl cannot be asked: the flows from the contents of the database, in the form of lflow-list --


def _whole_database(cluster: Connection, cancel: Cancel | None = None) -> Database | None:
    """Return the southbound contents of a saved cluster, or of a member that has lost its cluster; else None."""
    if not cluster.live:
        return cluster.saved_southbound()
    if not cluster.leader("sb").cut_off:
        return None
    from ko_tui.backend.cluster.southbound import fetch_southbound

    return cluster.answers.get(
        "cut-off", lambda: fetch_southbound(cluster, cancel=cancel), max_age=60.0
    ).value


# -- The objects behind logical flows: flow -> northbound row -> what Kube-OVN made it from --

OWNER_AGE = 60.0  # seconds for which a northbound table is used again
UUIDS_AT_ONCE = 200


class NorthboundRows(NbRows):
    """The northbound rows of a cluster, live or saved; tables read within ``max_age`` seconds are used again.

    A table that cannot be read counts as empty, since a release may lack it; for the table ``required`` the error is
    raised.
    """

    def __init__(self, cluster: Connection, max_age: float = OWNER_AGE, *, required: str = "") -> None:
        super().__init__(self._table)
        self._cluster = cluster
        self._max_age = max_age
        self._required = required

    def _table(self, table: str) -> Iterable[Row]:
        try:
            return self._cluster.rows("nb", table, max_age=self._max_age).value
        except KoError:
            if table == self._required:
                raise
            return ()


def flow_objects(
    cluster: Connection, uuids: Sequence[str], *, cancel: Cancel | None = None, required: str = ""
) -> dict[str, ObjectRef]:
    """Return the object behind each logical flow that has one, by the flow's UUID (first eight digits).

    Flows name it in ``stage-hint`` (ovn-sb(5), Logical_Flow, external_ids). Equal flows of several datapaths are one,
    with the hint of only one of them: what belongs to a single datapath is left out there. Cancelled, so is the rest.
    Raises ClusterError kinds if the northbound table ``required`` cannot be read.
    """
    hints: dict[str, tuple[str, str, int]] = {}
    shared = set[str]()
    columns = ("_uuid", "external_ids", "logical_datapath", "match", "priority")
    for row in flow_rows(cluster, uuids, columns, cancel=cancel):
        if hint := (row["external_ids"] or {}).get("stage-hint", ""):
            hints[str(row["_uuid"])[:8]] = (str(hint), str(row["match"]), int(row["priority"]))
        if not row["logical_datapath"]:
            shared.add(str(row["_uuid"])[:8])
    rows = NorthboundRows(cluster, required=required)
    objects = {hint: find_owner(hint[0], rows, *hint[1:]) for hint in set(hints.values())}
    return {
        uuid: owner
        for uuid, hint in hints.items()
        if (owner := objects[hint]) is not None and not (uuid in shared and _of_one_datapath(owner))
    }


def _of_one_datapath(owner: ObjectRef) -> bool:
    """Return whether a northbound row belongs to one switch or router, as an ACL without a port group does."""
    if owner.kind == "ACL":
        return owner.owner is not None and owner.owner.kind == "Subnet"
    return owner.kind not in ("Load_Balancer", "Port_Group", "DHCP_Options")
