"""What changed in the history of the northbound and southbound databases, for each Kubernetes object."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

import msgspec
from msgspec import Struct, field

from ko_tui.i18n import english, tr
from ko_tui.ovn.explain.northbound import HINT_LENGTH, NbRow, NbRows
from ko_tui.ovn.explain.objects import describe_object, port_object
from ko_tui.ovn.explain.row_facts import STATUS_COLUMNS, FactChange, FactReader, RowFact, summarize
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.ovsdb.database import Database
from ko_tui.ovn.ovsdb.history import History, Transaction
from ko_tui.ovn.ovsdb.rows import many
from ko_tui.util.regex import regex

MERGE_SECONDS = 2.0
"""Kube-OVN deletes and rewrites the rows of an object within this time, so that counts as one change."""
_NBCTL = "ovn-nbctl"  # it starts the comment of its transactions with its name
_CONNECTION_OPTION = regex(r" --(?:db|timeout|wait|(?:no-)?leader-only)(?:=\S+)?")
_ADDRESS_OR_NAME = regex(r"[\da-f:]*:[\da-f]*:[\da-f]+|\w[\w.-]*")
_COLUMNS_DECODER = msgspec.json.Decoder(dict[str, msgspec.Raw] | None)
_BINDING_TABLES = ("Chassis", "Port_Binding")


class ObjectChange(Struct):
    """A change of one object, by the northbound transactions ``first`` to ``number``. Both are 0 if southbound."""

    first: int
    number: int
    time: float  # of the last transaction, in seconds since the epoch
    object: ObjectRef
    commands: list[str]  # of ovn-nbctl, if it was changed by hand
    rows: frozenset[str] = frozenset()  # the stage hints of the changed rows
    parts: list[str] = field(default_factory=list)  # one phrase for each difference
    writer: str = ""  # the program that changed the object in Kubernetes

    @property
    def by(self) -> list[str]:
        """The commands that changed it by hand, else the program that did; empty if that is unknown."""
        if self.commands or not self.writer:
            return self.commands
        return [self.writer]


class ChangeSet(Struct):
    """The changes of a history, newest first, and counts of what is not listed."""

    listed: list[ObjectChange] = field(default_factory=list)
    pods_added: int = 0
    pods_removed: int = 0
    quiet: int = 0  # transactions that wrote only counters and status
    learned: int = 0  # MAC addresses of neighbours
    without_moves: bool = False  # the southbound log was not read


class _RowUpdate(NamedTuple):
    """A row before and after a transaction; None where it did not exist."""

    old: NbRow | None
    new: NbRow | None


class _Delta(Struct):
    """The net effect of one or more transactions on an object."""

    object: ObjectRef
    balance: Counter[RowFact] = field(default_factory=Counter)  # how many more rows have each fact
    rows: set[str] = field(default_factory=set)
    transactions: list[Transaction] = field(default_factory=list)

    def add(self, later: _Delta) -> None:
        self.balance.update(later.balance)
        self.rows |= later.rows
        self.transactions += later.transactions

    def fact_changes(self) -> list[FactChange]:
        return summarize({fact: count for fact, count in self.balance.items() if count})

    def to_change(self) -> ObjectChange:
        first = self.transactions[0]
        last = self.transactions[-1]
        commands = dict.fromkeys(filter(None, map(_nbctl_command, self.transactions)))
        parts = [change.describe() for change in self.fact_changes()]
        return ObjectChange(
            first.number, last.number, last.time, self.object, list(commands), frozenset(self.rows), parts
        )


def find_changes(
    history: History,
    services: Mapping[str, ObjectRef],
    *,
    everything: bool = False,
    together: float = MERGE_SECONDS,
    port: str = "",
) -> ChangeSet:
    """Return the changes in a northbound history. Those of one object within ``together`` seconds are merged.

    ``services`` are by address. Pods that are created or deleted are only counted, unless ``everything`` is set.
    ``port`` keeps only the changes of that logical port, of its policies and groups, and those that name it or
    its addresses.
    """
    log = list(_replay(history))
    updates = [update for _, updates in log for update in updates]
    rows = _all_versions(history.begin, updates)
    added, removed = _added_and_removed_pods(updates)
    port_rows = rows.by_text("Logical_Switch_Port", "name", port) if port else ()
    ignored = frozenset() if everything else _identifiers([*added, *removed]) - _identifiers(port_rows)
    reader = FactReader(rows, services, ignored)
    deltas = _merge((delta for step in log for delta in _deltas(*step, reader)), together)
    if port:
        deltas = _about_port(deltas, port_rows, reader)
    changes = sorted(
        map(_Delta.to_change, deltas),
        key=lambda change: (-change.number, change.object.kind, change.object.path),
    )
    return ChangeSet(changes, len(added), len(removed), quiet=sum(not updates for _, updates in log))


def _replay(history: History) -> Iterator[tuple[Transaction, list[_RowUpdate]]]:
    """Yield each transaction with the rows whose configuration it changes."""
    before = history.begin
    for transaction in history.transactions:
        after = before.after([transaction.data])
        updates = [
            _RowUpdate(_row(before, table, uuid), _row(after, table, uuid))
            for table, uuid, written in transaction.rows()
            if _changes_configuration(table, written)
        ]
        yield transaction, updates
        before = after


def _changes_configuration(table: str, written: msgspec.Raw) -> bool:
    """Return whether a write matters. The ports of a switch do not: it may have thousands, each with its own row."""
    columns = _COLUMNS_DECODER.decode(written)
    if not columns:  # the row is deleted, or created with default values
        return True
    return any(
        column not in STATUS_COLUMNS and (table, column) != ("Logical_Switch", "ports") for column in columns
    )


def _row(database: Database, table: str, uuid: str) -> NbRow | None:
    columns = database.table(table).get(uuid)
    return None if columns is None else NbRow(table, columns)


def _all_versions(start: Database, updates: Iterable[_RowUpdate]) -> NbRows:
    """Return every version of every row, so that the owners of deleted rows can be found too."""
    versions = defaultdict(list)
    for update in updates:
        for row in filter(None, update):
            versions[row.table].append(row.columns)
    return NbRows(lambda table: [*start.table(table).rows(), *versions[table]])


def _added_and_removed_pods(updates: Iterable[_RowUpdate]) -> tuple[list[NbRow], list[NbRow]]:
    added = []
    removed = []
    for old, new in updates:
        if old is None and new is not None and _is_pod_port(new):
            added.append(new)
        elif new is None and old is not None and _is_pod_port(old):
            removed.append(old)
    return added, removed


def _is_pod_port(row: NbRow) -> bool:
    return row.table == "Logical_Switch_Port" and bool(row.mapping("external_ids").get("pod"))


def _identifiers(ports: Iterable[NbRow]) -> frozenset[str]:
    """Return the UUIDs, names and addresses of ports."""
    identifiers: set[str] = set()
    for port in ports:
        identifiers |= {port.uuid, port.text("name"), *" ".join(many(port.columns["addresses"])).split()}
    return frozenset(identifiers)


def _deltas(transaction: Transaction, updates: Iterable[_RowUpdate], reader: FactReader) -> list[_Delta]:
    """Return the effect of a transaction on each object whose facts it changes."""
    deltas: dict[tuple[str, str], _Delta] = {}
    for update in updates:
        for row, sign in ((update.old, -1), (update.new, 1)):
            if row is None:
                continue
            for owner, fact in reader.facts(row):
                delta = deltas.setdefault((owner.kind, owner.path), _Delta(owner, transactions=[transaction]))
                delta.balance[fact] += sign
                delta.rows.add(row.uuid[:HINT_LENGTH])
    return [delta for delta in deltas.values() if any(delta.balance.values())]


def _merge(deltas: Iterable[_Delta], seconds: float) -> list[_Delta]:
    """Merge the deltas of an object that follow within ``seconds``, and drop those that cancel out."""
    merged = []
    latest: dict[tuple[str, str], _Delta] = {}
    for delta in deltas:
        key = (delta.object.kind, delta.object.path)
        earlier = latest.get(key)
        if earlier is not None and abs(delta.transactions[0].time - earlier.transactions[-1].time) <= seconds:
            earlier.add(delta)
        else:
            latest[key] = delta
            merged.append(delta)
    return [delta for delta in merged if any(delta.balance.values())]


def _about_port(deltas: Iterable[_Delta], port_rows: Sequence[NbRow], reader: FactReader) -> list[_Delta]:
    groups = [group for row in port_rows for group in reader.rows.referring("Port_Group", "ports", row.uuid)]
    objects = {describe_object(owner) for row in (*port_rows, *groups) for owner, _ in reader.facts(row)}
    identifiers = _identifiers(port_rows)
    return [
        delta for delta in deltas if describe_object(delta.object) in objects or _mentions(delta, identifiers)
    ]


def _mentions(delta: _Delta, identifiers: frozenset[str]) -> bool:
    values = (value for change in delta.fact_changes() for value in (change.about, *change.old, *change.new))
    return any(not identifiers.isdisjoint(_ADDRESS_OR_NAME.findall(english(value))) for value in values)


def _nbctl_command(transaction: Transaction) -> str:
    """Return the ovn-nbctl command that made a transaction; "" if another program made it."""
    if not transaction.comment.startswith(_NBCTL):
        return ""
    return _CONNECTION_OPTION.sub("", transaction.comment.partition(": ")[2]) or _NBCTL


def find_moves(south: History, port: str = "") -> list[ObjectChange]:
    """Return the moves of ports and gateways between nodes, newest first. ``port`` keeps only that one."""
    return [
        ObjectChange(
            first=0,
            number=0,
            time=move.time,
            object=port_object(move.port) or ObjectRef("Port_Binding", move.port),
            commands=[],
            parts=[tr("moved from {old} to {new}", old=move.old_node, new=move.new_node)],
        )
        for move in reversed(list(_bindings(south)))
        if move.old_node and move.new_node and move.old_node != move.new_node and port in ("", move.port)
    ]


class _Binding(NamedTuple):
    time: float
    port: str
    old_node: str  # the last node that the port was bound to; "" if unknown
    new_node: str


def _bindings(south: History) -> Iterator[_Binding]:
    """Yield each write of a port binding that has a chassis, oldest first."""
    database = south.begin
    nodes = {row["_uuid"]: row["hostname"] for row in database.table("Chassis").rows()}
    last_chassis = {row["_uuid"]: row["chassis"] for row in database.table("Port_Binding").rows(("chassis",))}
    for transaction in south.transactions:
        database = database.after([transaction.data], only=_BINDING_TABLES)
        for table, uuid, _ in transaction.rows(only=_BINDING_TABLES):
            row = database.table(table).get(uuid) or {}
            if "hostname" in row:
                nodes[uuid] = row["hostname"]
            elif chassis := row.get("chassis"):
                yield _Binding(
                    transaction.time,
                    row["logical_port"],
                    nodes.get(last_chassis.get(uuid), ""),
                    nodes.get(chassis, ""),
                )
                last_chassis[uuid] = chassis


def find_learned_macs(south: History) -> list[ObjectChange]:
    """Return the MAC addresses that routers learned for their neighbours, newest first."""
    changes = []
    before = south.begin
    for transaction in south.transactions:
        after = before.after([transaction.data], only=("MAC_Binding",))
        for table, uuid, _ in transaction.rows(only=("MAC_Binding",)):
            old_mac = (before.table(table).get(uuid) or {}).get("mac", "")
            row = after.table(table).get(uuid)
            if row and row["mac"] not in ("", old_mac):
                parts = [_describe_learned(row["logical_port"], old_mac, row["mac"])]
                changes.append(
                    ObjectChange(0, 0, transaction.time, ObjectRef(table, row["ip"]), [], parts=parts)
                )
        before = after
    return changes[::-1]


def _describe_learned(port: str, old_mac: str, new_mac: str) -> str:
    if old_mac:
        return tr("{port} learned {new}, before {old}", port=port, old=old_mac, new=new_mac)
    return tr("{port} learned {new}", port=port, new=new_mac)
