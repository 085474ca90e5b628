"""What changed in the history of the northbound database, for each Kubernetes object."""

import re
from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from functools import cached_property, lru_cache
from itertools import chain
from math import inf
from sys import intern
from typing import NamedTuple

import msgspec
from msgspec import Struct, field

from ko_tui.ovn.explain.changes.deltas import NBCTL, Delta, merge
from ko_tui.ovn.explain.changes.history_rows import HistoryRows, RuleLookup, no_rules
from ko_tui.ovn.explain.changes.row_details import DetailReader
from ko_tui.ovn.explain.changes.row_facts import STATUS_COLUMNS, FactReader, RowFact, existence
from ko_tui.ovn.explain.changes.row_filter import RowFilter
from ko_tui.ovn.explain.northbound import HINT_LENGTH, NbRow
from ko_tui.ovn.explain.objects import balancer_owner, describe_object
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.ovsdb.database import Database
from ko_tui.ovn.ovsdb.history import History, Transaction
from ko_tui.ovn.ovsdb.rows import Row, many
from ko_tui.ovn.packet import host_of
from ko_tui.texts.i18n import english, tr
from ko_tui.util.decoders import json_decoder
from ko_tui.util.regex import regex
from ko_tui.util.sharing import interned, shared

_PORT_SECONDS = 10.0  # in which Kube-OVN adds a new port to its groups and sets, or removes a deleted one
_FOLLOWING_SECONDS = {  # where that takes longer, by the form of the fact and whether it is new
    ("endpoint", True): 120.0,  # the pod must become ready
    ("endpoint", False): 120.0,  # it terminates before its port is deleted
    ("placement", True): inf,  # it must be scheduled
}
# The ACLs of every node follow the first and the last NetworkPolicy. The set of overlay networks follows any Subnet.
# The guards of NodePorts follow Subnets, nodes and Services.
_DERIVED_FORMS = ("node_acl", "overlay", "guard")
_CONNECTION_OPTION = regex(r" --(?:db|timeout|wait|(?:no-)?leader-only)(?:=\S+)?")
_ADDRESS_OR_NAME = regex(r"[\da-f:]*:[\da-f]*:[\da-f]+|\w[\w.-]*")
_UP = re.compile(rb'"up": ?true')
_COLUMNS_DECODER = json_decoder(dict[str, msgspec.Raw] | None)


class ObjectChange(Struct):
    """A change of one object, by the northbound transactions ``first`` to ``number``. Both are 0 if southbound."""

    first: int
    number: int
    time: float  # of the last transaction, in seconds since the epoch
    object: ObjectRef
    commands: list[str]  # of ovn-nbctl, if it was changed by hand
    rows: frozenset[str] = frozenset()  # the stage hints and names of the changed rows, and the VIPs
    parts: list[str] = field(default_factory=list)  # one phrase for each difference
    writer: str = ""  # the program that changed the object in Kubernetes
    started: float = 0.0  # the time of the first transaction
    existence: int = 0  # positive if the object was created, negative if deleted; that is then its first part
    maybe_uncommitted: bool = False  # see Transaction

    @property
    def by(self) -> list[str]:
        """The commands that changed it by hand, else the program that did; empty if that is unknown."""
        if self.commands or not self.writer:
            return self.commands
        return [self.writer]

    @property
    def caveats(self) -> list[str]:
        """The phrases to show with the change if it may not have taken effect."""
        return [tr("may be uncommitted")] if self.maybe_uncommitted else []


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


class _Log:
    """The row updates of a northbound history, and their effect on objects."""

    def __init__(self, history: History, services: Mapping[str, ObjectRef], rules: RuleLookup) -> None:
        self.steps = list(_replay(history))
        self.updates = [update for _, updates in self.steps for update in updates]
        self.rows = HistoryRows(_all_versions(history.begin, self.updates), services, rules)
        self.reader = FactReader(self.rows)
        self.port_edits = set(_ports_edited_by_hand(self.steps))
        self._schema = history.begin
        # The times at which ports were created (True) or deleted, by each identifier of a port.
        self._port_events: dict[bool, dict[str, tuple[float, ...]]] = {True: {}, False: {}}
        for transaction, updates in self.steps:
            time = (transaction.time,)
            for old, new in updates:
                port = old or new
                if port and None in (old, new) and port.table == "Logical_Switch_Port":
                    times = self._port_events[old is None]
                    for identifier in _identifiers([port]):
                        times[identifier] = times.get(identifier, ()) + time

    @cached_property
    def possible_vips(self) -> set[str]:
        """The pods with a deleted port that was never up. A Vip of type kube_host_vm_vip has such a row too."""
        deleted = _added_and_removed_pods(self.updates)[1]
        if not deleted:
            return set()
        were_up = {
            uuid
            for transaction, _ in self.steps
            for _, uuid, written in transaction.rows(only=("Logical_Switch_Port",))
            if _UP.search(bytes(written))
        }
        return {
            port.mapping("external_ids").get("pod", "")
            for port in deleted
            if port.uuid not in were_up
            and not any(
                version.text("up") == "True" for version in self.rows.by_prefix(port.table, port.uuid)
            )
        }

    def deltas(
        self, is_kept: Callable[[RowFact], bool], is_read: Callable[[NbRow], bool] = bool
    ) -> Iterator[Delta]:
        """Yield the effect of each transaction on each object. Routine facts are left out, unless they are kept.

        An update counts only if a version of its row ``is_read``.
        """
        for transaction, updates in self.steps:
            for delta in self._all_deltas(transaction, updates, is_read):
                changed = {fact: count for fact, count in delta.balance.items() if count}
                delta.balance.clear()
                for fact, count in changed.items():
                    if is_kept(fact) or not self._is_routine(fact, count, transaction):
                        delta.balance[fact] = count
                if edits := self._port_edits(changed, transaction):
                    delta.balance = edits
                if delta.balance or (not changed and any(delta.details.values())):
                    yield delta

    def _port_edits(self, changed: Mapping[RowFact, int], transaction: Transaction) -> Counter[RowFact]:
        """Return the fact that a pod lost or got its port, if the pod itself was neither deleted nor created."""
        return Counter(
            {
                RowFact("port", "", fact.port, fact.port): count
                for fact, count in changed.items()
                if fact.form == "object" and (transaction.number, fact.port) in self.port_edits
            }
        )

    def _all_deltas(
        self, transaction: Transaction, updates: Sequence[_RowUpdate], is_read: Callable[[NbRow], bool]
    ) -> Iterable[Delta]:
        """Return the effect of a transaction on each object whose rows it writes."""
        deltas: dict[tuple[str, str], Delta] = {}

        def delta_of(owner: ObjectRef) -> Delta:
            key = (owner.kind, owner.path)
            if key not in deltas:
                deltas[key] = Delta(owner, transactions=[transaction])
            return deltas[key]

        created_or_deleted = {row.uuid for row, other, _ in _versions(updates) if other is None}
        reader = DetailReader(self.rows, self._schema, created_or_deleted, bool(_nbctl_command(transaction)))
        with_service = _attachments_with_service(updates)
        for row, other, sign in _versions(each for each in updates if any(map(is_read, filter(None, each)))):
            service = reader.moved_service(row, other)
            facts = () if service else self.reader.facts(row, other)
            for owner, fact in (each for each in facts if each[1] not in with_service):
                delta_of(owner).balance[fact] += sign
                delta_of(owner).rows.update(_row_keys(row, fact))
            for port in reader.moved_ports(row, other):
                fact = RowFact("column", "switch", row.text("name"))
                delta = delta_of(self.rows.subject_of(port))
                delta.balance[fact] += sign
                delta.rows.update(_row_keys(port, fact))
            if details := list(reader.details(row, other)):
                delta = delta_of(service or self.rows.subject_of(row))
                delta.details.update(dict.fromkeys(map(shared, details), sign))
                delta.detail_rows.update(_row_keys(row, details[0]))
        return deltas.values()

    def _is_routine(self, fact: RowFact, count: int, transaction: Transaction) -> bool:
        """Return whether a fact only follows from another change, above all from a port that came or went."""
        if fact.form in _DERIVED_FORMS:
            return not _nbctl_command(transaction)
        is_new = count > 0
        seconds = _FOLLOWING_SECONDS.get((fact.form, is_new), _PORT_SECONDS)
        if _nbctl_command(transaction):  # a manual edit follows only from its own transaction
            seconds = 0.0
        times = self._port_events[is_new].get(fact.port, ())
        return any(abs(transaction.time - time) <= seconds for time in times)


def _attachments_with_service(updates: Iterable[_RowUpdate]) -> set[RowFact]:
    """Return the facts that a switch gains or loses only because a Service's own load balancer comes or goes."""
    return {
        RowFact("balancer", "", row.text("name"))
        for row, other, _ in _versions(updates)
        if other is None and row.table == "Load_Balancer" and balancer_owner(row.mapping("external_ids"))
    }


def find_changes(
    history: History,
    services: Mapping[str, ObjectRef],
    rules: RuleLookup = no_rules,
    *,
    everything: bool = False,
    port: str = "",
) -> ChangeSet:
    """Return the changes in a northbound history: the transactions for one change of an object are merged.

    ``services`` are by address. Pods that are created or deleted are only counted, unless ``everything`` is set.
    ``port`` keeps only the changes of that logical port, of its policies and groups, and those that name it or
    its addresses.
    """
    log = _Log(history, services, rules)
    port_rows = log.rows.by_text("Logical_Switch_Port", "name", port) if port else ()
    kept = _identifiers(port_rows)
    # That a new pod joins the groups of its node is part of its creation.
    deltas = merge(log.deltas(lambda fact: fact.form != "placement" and (everything or fact.port in kept)))
    if port:
        deltas = _about_port(deltas, port_rows, log)
    added, removed = _added_and_removed_pods(
        update
        for transaction, updates in log.steps
        for update in updates
        if (transaction.number, _pod_port_name(update)) not in log.port_edits
    )
    quiet = sum(not updates for _, updates in log.steps)
    return ChangeSet(
        _newest_first(_to_change(delta, log) for delta in deltas), len(added), len(removed), quiet
    )


def find_changes_of(
    history: History,
    services: Mapping[str, ObjectRef],
    rules: RuleLookup,
    keys: Collection[tuple[str, str]],
    ports: Mapping[str, Callable[[ObjectRef], bool]],
) -> list[ObjectChange]:
    """Return the changes of the objects with some ``keys``, newest first, as :func:`find_changes` does.

    ``ports`` has a filter for each of some logical ports. An object that passes it counts if its change is about that
    port. Only the returned changes are explained.
    """
    log = _Log(history, services, rules)
    rows = {port: log.rows.by_text("Logical_Switch_Port", "name", port) for port in ports}
    kept = _identifiers(chain.from_iterable(rows.values()))
    is_read = RowFilter(log.rows, keys, kept, ports.values()).may_concern
    deltas = list(merge(log.deltas(lambda fact: fact.form != "placement" and fact.port in kept, is_read)))
    selected = {id(delta): delta for delta in deltas if delta.object.key in keys}
    for port, is_wanted in ports.items():
        about = _about_port((delta for delta in deltas if is_wanted(delta.object)), rows[port], log)
        selected |= {id(delta): delta for delta in about}
    return _newest_first(_to_change(delta, log) for delta in selected.values())


def _newest_first[ChangeT: ObjectChange](changes: Iterable[ChangeT]) -> list[ChangeT]:
    listed = (change for change in changes if change.parts)
    return sorted(listed, key=lambda change: (-change.number, change.object.kind, change.object.path))


def _to_change(delta: Delta, log: _Log) -> ObjectChange:
    first = delta.transactions[0]
    last = delta.transactions[-1]
    commands = dict.fromkeys(filter(None, map(_nbctl_command, delta.transactions)))
    return ObjectChange(
        first.number,
        last.number,
        last.time,
        delta.object,
        list(commands),
        frozenset(delta.rows if delta.balance else delta.detail_rows),
        [
            *(change.describe() for change in delta.fact_changes()),
            *_deletion_note(delta),
            *_vip_note(delta, log),
        ],
        started=first.time,
        existence=existence(delta.balance),
        maybe_uncommitted=delta.maybe_uncommitted,
    )


def _vip_note(delta: Delta, log: _Log) -> Iterator[str]:
    if delta.object.kind == "Pod" and existence(delta.balance) and delta.object.path in log.possible_vips:
        yield tr("may have been a Vip: its port was never up")


def _deletion_note(delta: Delta) -> Iterator[str]:
    """Yield a phrase if an object that is only known by its address lost VIPs and gained none."""
    counts = [
        count
        for fact, count in delta.balance.items()
        if fact.form == "service" and host_of(fact.about.partition(" ")[0]) == delta.object.name
    ]
    if counts and max(counts) < 0:
        yield tr("probably deleted: no {kind} with this address was found", kind=delta.object.kind)


def _replay(history: History) -> Iterator[tuple[Transaction, list[_RowUpdate]]]:
    """Yield each transaction with the rows whose configuration it changes."""
    before = history.begin
    for transaction in history.transactions:
        after = before.after([transaction.data])
        writes_ports = any(transaction.rows(only=("Logical_Switch_Port",)))
        updates = [
            _RowUpdate(_row(before, table, uuid), _row(after, table, uuid))
            for table, uuid, written in transaction.rows()
            if _changes_configuration(table, written, writes_ports)
        ]
        yield transaction, updates
        before = after


def _changes_configuration(table: str, written: msgspec.Raw, writes_ports: bool) -> bool:
    """Return whether a write matters. A switch may have thousands of ports, so their own rows stand for its list."""
    columns = _COLUMNS_DECODER.decode(written)
    if not columns:  # the row is deleted, or created with default values
        return True
    if table == "Logical_Switch_Port" and b'"security_groups"' in bytes(written):
        return True
    changed = columns.keys() - STATUS_COLUMNS
    return bool(changed - {"ports"} if table == "Logical_Switch" and writes_ports else changed)


def _row(database: Database, table: str, uuid: str) -> NbRow | None:
    columns = database.table(table).get(uuid)
    return None if columns is None else NbRow(table, interned(columns))


def _all_versions(start: Database, updates: Iterable[_RowUpdate]) -> Callable[[str], list[Row]]:
    """Return a function for every version of every row of a table."""
    versions = defaultdict(list)
    for update in updates:
        for row in filter(None, update):
            versions[row.table].append(row.columns)
    return lambda table: [*start.table(table).rows(), *versions[table]]


def _added_and_removed_pods(updates: Iterable[_RowUpdate]) -> tuple[list[NbRow], list[NbRow]]:
    added = []
    removed = []
    for old, new in updates:
        if old is None and new is not None and _is_pod_port(new):
            added.append(new)
        elif new is None and old is not None and _is_pod_port(old):
            removed.append(old)
    return added, removed


def _ports_edited_by_hand(
    steps: Iterable[tuple[Transaction, Sequence[_RowUpdate]]],
) -> Iterator[tuple[int, str]]:
    """Yield each transaction and pod's port that ovn-nbctl creates or deletes, or that replaces one it deleted."""
    deleted = set()
    for transaction, updates in steps:
        for update in updates:
            name = _pod_port_name(update)
            if name and (name in deleted or _nbctl_command(transaction)):
                yield transaction.number, name
                if update.new is None:
                    deleted.add(name)
                else:
                    deleted.discard(name)


def _pod_port_name(update: _RowUpdate) -> str:
    """Return the name of the pod's port that an update creates or deletes, or ""."""
    row = update.old or update.new
    return row.text("name") if row and None in update and _is_pod_port(row) else ""


def _is_pod_port(row: NbRow) -> bool:
    return row.table == "Logical_Switch_Port" and bool(row.mapping("external_ids").get("pod"))


def _identifiers(ports: Iterable[NbRow]) -> frozenset[str]:
    """Return the UUIDs, names and addresses of ports."""
    identifiers: set[str] = set()
    for port in ports:
        identifiers |= {port.uuid, port.text("name"), *" ".join(many(port.columns["addresses"])).split()}
    return frozenset(identifiers)


def _versions(updates: Iterable[_RowUpdate]) -> Iterator[tuple[NbRow, NbRow | None, int]]:
    """Yield each version of the updated rows with the other one, and -1 for the old or 1 for the new."""
    for old, new in updates:
        if old is not None:
            yield old, new, -1
        if new is not None:
            yield new, old, 1


def _row_keys(row: NbRow, fact: RowFact) -> list[str]:
    """Return what flows call the row of a fact. A load balancer is shared, so there it is only the VIP."""
    if fact.form in ("service", "endpoint"):
        return [host_of(fact.about.partition(" ")[0])]
    if row.table == "Load_Balancer_Health_Check":
        return [host_of(row.text("vip"))]
    return list(filter(None, (intern(row.uuid[:HINT_LENGTH]), row.text("name"))))


def _about_port(deltas: Iterable[Delta], port_rows: Sequence[NbRow], log: _Log) -> list[Delta]:
    groups = [group for row in port_rows for group in log.rows.referring("Port_Group", "ports", row.uuid)]
    objects = {describe_object(log.rows.subject_of(row)) for row in (*port_rows, *groups)}
    identifiers = _identifiers(port_rows)
    return [
        delta for delta in deltas if describe_object(delta.object) in objects or _mentions(delta, identifiers)
    ]


def _mentions(delta: Delta, identifiers: frozenset[str]) -> bool:
    values = (value for change in delta.fact_changes() for value in (change.about, *change.old, *change.new))
    words = {word for value in values for word in _ADDRESS_OR_NAME.findall(english(value))}
    return not identifiers.isdisjoint(words | {fact.port for fact in delta.balance})


def _nbctl_command(transaction: Transaction) -> str:
    """Return the ovn-nbctl command that made a transaction; "" if another program made it."""
    return _command_in(transaction.comment) if transaction.comment.startswith(NBCTL) else ""


@lru_cache(maxsize=256)  # one long command can change thousands of objects
def _command_in(comment: str) -> str:
    return _CONNECTION_OPTION.sub("", comment.partition(": ")[2]) or NBCTL
