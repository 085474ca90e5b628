"""One state of a cluster, read on demand. Each read is recorded, so that a change repeats only its readers."""

from collections import defaultdict
from collections.abc import Callable, Collection, Hashable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, nullcontext, suppress
from functools import cached_property, partial
from itertools import product
from math import inf
from sys import intern
from typing import Any, cast

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import ROWS_AGE, Cluster
from ko_tui.backend.access.cluster.missed_reads import MissedReads, note_missed
from ko_tui.backend.access.cluster.pods import DEFAULT_NAMESPACE
from ko_tui.backend.access.cluster.question import THIS_QUESTION, fresh_facts
from ko_tui.backend.access.guard.modes import STRICT
from ko_tui.backend.access.kinds.base import TypedObject
from ko_tui.backend.access.kinds.containers import image_release, image_version
from ko_tui.backend.access.kinds.registry import KINDS
from ko_tui.backend.access.progress import current_cancel
from ko_tui.backend.access.source import NotFoundError
from ko_tui.backend.model.budget import Budget
from ko_tui.backend.model.changes import Change, ObjectStore, changed_keys, decode_all, list_kind, row_changes
from ko_tui.backend.model.facts.controller import controller_flags, controller_image
from ko_tui.backend.model.facts.controller_flags import ControllerFlags
from ko_tui.backend.model.readers import Readers, Reads
from ko_tui.backend.model.releases import NEWEST_RELEASE, OLDEST_RELEASE, expected_version
from ko_tui.backend.model.settling import Reading
from ko_tui.backend.model.slow_reads import SlowRead, list_in_parallel, read_in_parallel
from ko_tui.backend.model.unread import SkippedError, UnreadError, noted
from ko_tui.errors import KoError
from ko_tui.ovn.canonical_rows import canonical_row
from ko_tui.ovn.ovsdb.database import Database, Table
from ko_tui.ovn.ovsdb.rows import Row
from ko_tui.texts.i18n import tr
from ko_tui.util.clock import now

MAX_GETS = 40  # single objects of a kind that a narrow model requests, before it lists the kind
NORTHBOUND = "OVN_Northbound"
STRICT_AGE = 120.0  # seconds between the updates of that database in strict mode, where each is a download

_Call = tuple[Any, ...]  # a function, followed by its arguments after the model


class Index[V: Hashable]:
    """Values by key, from the objects of a kind or the rows of a table. Define it once, at module level.

    ``entries`` gets a typed object, or a Row with ``columns``, and returns its pairs of key and value. It must read
    nothing else. A comparison that looks up a key is repeated only if the values of that key change.
    """

    def __init__(
        self, source: str, entries: Callable[[Any], Iterable[tuple[Hashable, V]]], columns: Sequence[str] = ()
    ) -> None:
        self.source = source
        self.entries = entries
        self.columns = columns


class _IndexContents:
    """The values of each key, with the number of objects or rows that have that entry.

    Most keys have one entry. That is kept as a tuple, which takes a fifth of the memory.
    """

    def __init__(self, index: Index[Any], items: Iterable[Any]) -> None:
        self.index = index
        self.values: dict[Hashable, tuple[Any] | dict[Any, int]] = {}
        for item in items:
            if entries := index.entries(item):
                for key, value in dict.fromkeys(entries):
                    self._count(key, value, 1)

    def _count(self, key: Hashable, value: Any, change: int) -> None:
        if type(value) is str:
            value = intern(value)  # mostly the key of a pod, which is in many entries
        counts = self.values.get(key)
        if counts is None:
            self.values[key] = (value,)
            return
        if isinstance(counts, tuple):
            counts = self.values[key] = dict.fromkeys(counts, 1)
        if count := counts.get(value, 0) + change:
            counts[value] = count
            return
        del counts[value]
        if not counts:
            del self.values[key]

    def replace(self, old: Any, new: Any) -> Iterator[Hashable]:
        """Replace an object or row, either of which may be None, and yield the keys whose entries change."""
        if (
            old
            and new
            and self.index.columns
            and all(old.get(name) == new.get(name) for name in self.index.columns)
        ):
            return
        before = set() if old is None else set(self.index.entries(old))
        after = set() if new is None else set(self.index.entries(new))
        for key, value in before ^ after:
            self._count(key, value, 1 if (key, value) in after else -1)
            yield key


class _RecordingDatabase(Database):
    """A database that records each table that is asked for as a read of all its rows."""

    def __init__(self, database: Database, record: Callable[[str], None]) -> None:
        super().__init__(database.name, database.version, database.tables, database.schema)
        self._record = record

    def table(self, name: str) -> Table:
        self._record(name)
        return super().table(name)


class Model:
    """One state of a cluster: live or saved. Callers must not change what it returns.

    A failed read raises UnreadError; a kind that is not installed has no objects. Reads through ``cluster`` are not
    recorded: put them into a fact (``fact.py``). A model that ``is_narrow`` requests single objects and namespaces in
    place of whole kinds, and lasts for one question. One that ``is_fresh`` uses no fact from before its question.
    Commands run only within the ``budget``; without one, wherever a check needs them. Threads may share a model that
    is never updated.
    """

    def __init__(
        self,
        cluster: Cluster | None,
        database: Database | None = None,
        *,
        is_narrow: bool = False,
        budget: Budget | None = None,
        is_fresh: bool = False,
    ) -> None:
        self._cluster = cluster
        self.budget = budget
        self.uses_pingers = True  # False while the cause of their failures is sought
        self.read_at: dict[str, float] = {}  # of the oldest fact of each node, by ``clock.now``
        self.settled: dict[
            Hashable, bool | UnreadError
        ] = {}  # whether a difference has lasted, by its identity
        self.updated_at = now()
        self.is_updated = False
        self.reading = Reading()  # of the last check of all subjects
        self.rows_age = 0.0  # seconds by which the northbound rows are older than the update
        self._northbound: Database | UnreadError | None = database
        self._is_fresh = is_fresh
        self._facts: dict[_Call, Any] = {}
        self._missed: dict[_Call, tuple[KoError, ...]] = {}  # the reads that a fact or a shared value lacks
        self._requested: dict[str, set[str]] = defaultdict(set)  # the keys of single objects, by kind
        self.is_narrow = is_narrow
        self._stores: dict[str, ObjectStore[Any]] = {}
        self._indexes: dict[Index[Any], _IndexContents] = {}
        self._read_columns: dict[str, set[tuple[str, ...]]] = defaultdict(set)  # by table
        self._shared: dict[_Call, Any] = {}
        self._shared_readers = Readers[_Call]()
        self._reads: Reads = set()

    @property
    def cluster(self) -> Cluster:
        """What the facts are read from. Without one, as for a preview, every read raises SkippedError."""
        if self._cluster is None:
            raise SkippedError
        return self._cluster

    @cluster.setter
    def cluster(self, cluster: Cluster) -> None:
        self._cluster = cluster

    @cached_property
    def flags(self) -> ControllerFlags:
        """The flags of kube-ovn-controller."""
        return controller_flags(self.cluster)

    @cached_property
    def image(self) -> str:
        """The image of kube-ovn-controller, or ""."""
        return controller_image(self.cluster)

    @cached_property
    def image_release(self) -> tuple[int, int] | None:
        """The release in the tag of that image."""
        return image_release(self.image)

    @property
    def image_version(self) -> tuple[int, int, int] | None:
        """The release with its patch number."""
        return image_version(self.image)

    @cached_property
    def namespace(self) -> str:
        """The namespace of Kube-OVN, for advice; its default if that is unknown."""
        with suppress(KoError):
            return self.cluster.namespace
        return DEFAULT_NAMESPACE

    @property
    def _database(self) -> Database:
        if self._northbound is None:
            self._northbound = self._read_northbound(self.max_age(ROWS_AGE))
        if isinstance(self._northbound, UnreadError):
            raise noted(self._northbound)
        return self._northbound

    def _read_northbound(self, max_age: float) -> Database | UnreadError:
        try:
            replica = self.cluster.replica("nb", cancel=current_cancel(), max_age=max_age)
        except KoError as error:
            return UnreadError.of(error, NORTHBOUND)
        if max_age > ROWS_AGE:
            self.rows_age = now() - replica.taken_at
        return replica.value.database

    def max_age(self, usual: float) -> float:
        """Return how many seconds old a cached value may be that a fact is made from."""
        return THIS_QUESTION if self._is_fresh else usual

    def node_max_age(self, node: str, usual: float) -> float:
        """Return :meth:`max_age` for the output of a command on a node. A model of the whole cluster reads it again."""
        if self.budget is not None and node in self.budget.kept:
            return inf
        return self.max_age(usual) if self.is_narrow else THIS_QUESTION

    def central_max_age(self, read: str, usual: float) -> float:
        """Return :meth:`max_age` for a read in ovn-central; see ``Budget.due``."""
        return self.max_age(usual) if self.budget is None or read in self.budget.due else inf

    def may_query(self, node: str, *, basic: bool = False) -> bool:
        """Return whether the model has the output of all commands on a node, or at least that of the ``basic`` ones."""
        self._reads.add(hash((Budget, node)))
        if not node or not self.cluster.has_node_outputs:
            return False
        budget = self.budget
        return (
            budget is None or node in budget.nodes or node in budget.kept or (basic and node in budget.basic)
        )

    def may_enter(self, pod: str) -> bool:
        """Return whether commands may run in the network namespace of ``NAMESPACE/POD``."""
        self._reads.add(hash(Budget))
        return (self.budget is None or pod in self.budget.pods) and self.cluster.has_node_outputs

    def read[T](self, fact: Callable[..., T], *arguments: Any) -> T:
        """Return ``fact(model, *arguments)``, which is called once, and again by each :meth:`update`.

        The caller is repeated only if the result then differs.
        """
        call = (fact, *arguments)
        self._reads.add(hash(call))
        value: T | UnreadError = self._facts[call] if call in self._facts else self._fetch(call)
        if isinstance(value, UnreadError):
            raise noted(value)
        if self._missed:
            note_missed(*self._missed.get(call, ()))
        return value

    def entry[T](self, fact: Callable[[Model], Mapping[str, T]], key: str) -> T | None:
        """Return one entry of a fact, or None. Changes of the other entries do not repeat the caller."""
        call = (fact,)
        self._reads.add(hash((call, key)))
        self._reads.add(hash((call, None)))
        entries: Mapping[str, T] | UnreadError = (
            self._facts[call] if call in self._facts else self._fetch(call)
        )
        if isinstance(entries, UnreadError):
            raise noted(entries)
        if self._missed:
            note_missed(*self._missed.get(call, ()))
        return entries.get(key)

    def _fetch(self, call: _Call) -> Any:
        try:
            with self.recording():  # only its result decides about the caller
                value = self._call(call)
        except UnreadError as error:
            value = error.detached()
        return self._facts.setdefault(call, value)

    def _call(self, call: _Call) -> Any:
        """Return the result of a call, and keep the reads that it went on without."""
        with MissedReads() as missed:
            value = call[0](self, *call[1:])
        if missed:
            self._missed[call] = tuple(missed.values())
        elif self._missed:
            self._missed.pop(call, None)
        return value

    def read_ahead(self, reads: Iterable[SlowRead]) -> None:
        """Read facts in parallel, with shared execs on each node. Errors are left to the code that needs the facts."""
        with self.recording(), MissedReads():
            read_in_parallel(self.cluster, reads)

    @property
    def release(self) -> tuple[int, int]:
        """The release whose rows are expected: the newest for an unknown one. Raises UnreadError if it is too old."""
        release = min(self.image_release or NEWEST_RELEASE, NEWEST_RELEASE)
        if release < OLDEST_RELEASE:
            name = "{}.{}".format(*release)
            raise UnreadError(tr("The rows of Kube-OVN {release} are not known.", release=name))
        return release

    @property
    def version(self) -> tuple[int, int, int]:
        """:attr:`release` with a patch number. Raises UnreadError if it is too old."""
        return expected_version(self.release, self.image_version)

    def has_all(self, kind: str) -> bool:
        """Return whether the whole kind is listed anyway, so that an index of it costs no request."""
        return not self.is_narrow or kind in self._stores or len(self._requested[kind]) > MAX_GETS

    def object[ObjectT: TypedObject](self, kind: type[ObjectT], key: str) -> ObjectT | None:
        """Return the object ``namespace/name`` or ``name``, or None."""
        self._reads.add(hash((kind.kind, key)))
        if self.has_all(kind.kind):
            return self._store(kind.kind).by_key.get(key)
        namespace, _, name = key.rpartition("/")
        if self._is_fresh or not self.cluster.source.has_listed(kind.resource, namespace):
            self._requested[kind.kind].add(key)
        try:
            with fresh_facts() if self._is_fresh else nullcontext():  # a watch may be behind
                return kind(self.cluster.source.get(kind.resource, namespace, name)) if name else None
        except NotFoundError:
            return None
        except KoError as error:
            raise noted(UnreadError.of(error, kind.kind)) from None

    def objects[ObjectT: TypedObject](self, kind: type[ObjectT], namespace: str = "") -> Collection[ObjectT]:
        """Return the objects of a kind, or those in a namespace. Any change of one of them repeats the caller."""
        self._reads.add(hash((kind.kind, namespace, None)))
        if not namespace:
            return self._store(kind.kind).by_key.values()
        if not self.has_all(kind.kind):
            return decode_all(kind, list_kind(self.cluster, kind, namespace))
        return self._store(kind.kind).by_namespace.get(namespace, {}).values()

    def row(self, table: str, uuid: str, columns: Sequence[str] = ()) -> Row | None:
        """Return a row, or None. Sets are tuples. ``columns`` limits what is decoded, and what repeats the caller."""
        columns = tuple(columns)
        self._read_columns[table].add(columns)
        self._reads.add(hash((table, uuid, columns)))
        row = self._database.table(table).get(uuid, columns)
        return row and canonical_row(table, row)

    def uuid_of(self, table: str, name: str) -> str:
        """Return the UUID of the row with a name, or "". Changes of its other columns do not repeat the caller."""
        return next(iter(self.lookup(_name_index(table), name)), "")

    def named(self, table: str, name: str, columns: Sequence[str] = ()) -> Row | None:
        """Return the row with a name, or None."""
        uuid = self.uuid_of(table, name)
        return self.row(table, uuid, columns) if uuid else None

    @property
    def database(self) -> Database:
        """The northbound database as written. Any change in a table that is read through it repeats the caller."""
        return _RecordingDatabase(self._database, lambda table: self._reads.add(hash((table, "", None))))

    def lookup[V: Hashable](self, index: Index[V], key: Hashable) -> Collection[V]:
        """Return the values that an index has for a key."""
        self._reads.add(hash((index, key)))
        if index.source in KINDS:
            self._store(index.source)  # raises if the kind could not be listed
        contents = self._indexes.get(index)
        if contents is None:
            contents = self._indexes[index] = _IndexContents(index, self.items(index.source, index.columns))
        return contents.values.get(key, ())

    def shared[T](self, function: Callable[..., T], *arguments: Any) -> T:
        """Return ``function(model, *arguments)``, which is called again only after something that it read changes."""
        key = (function, *arguments)
        self._reads.add(hash(key))
        if key not in self._shared:
            outer = self._reads
            reads = self._reads = set()  # as recording() does, which costs too much for each pod
            try:
                self._shared[key] = self._call(key)
            except UnreadError:
                outer |= reads
                raise
            finally:
                self._reads = outer
            self._shared_readers.put(key, reads)
        if self._missed:
            note_missed(*self._missed.get(key, ()))
        return cast(T, self._shared[key])

    def has_shared(self, function: Callable[..., Any], *arguments: Hashable) -> bool:
        """Return whether :meth:`shared` has its result already."""
        return (function, *arguments) in self._shared

    def discard_unused(self, function: Callable[..., Any]) -> None:
        """Forget those results of a function that no other shared value has read, if the model has been updated."""
        if not self._shared_readers.is_indexed:
            return
        for call in [call for call in self._shared if call[0] is function]:
            if not any(self._shared_readers.of([hash(call)])):
                del self._shared[call]
                self._shared_readers.put(call, ())

    def items(self, source: str, columns: Sequence[str] = ()) -> Iterable[Any]:
        """Return the objects of a kind or the rows of a table, without recording the read."""
        if source in KINDS:
            return self._store(source).by_key.values()
        table = self._database.table(source)
        if columns == ("_uuid",):
            return ({"_uuid": uuid} for uuid in table)
        return map(partial(canonical_row, source), table.rows(columns))

    @contextmanager
    def recording(self) -> Iterator[Reads]:
        """Collect what the block reads."""
        outer = self._reads
        self._reads = set()
        try:
            yield self._reads
        finally:
            self._reads = outer

    @property
    def kinds(self) -> Collection[str]:
        """The kinds that have been listed."""
        return self._stores.keys()

    def set_budget(self, budget: Budget) -> None:
        """Replace the budget, and read the facts again. Within a question, only those of new nodes cost a command."""
        old = self.budget or Budget()
        self.budget = budget
        outdated = {hash((Budget, node)) for node in (old.nodes | old.kept) ^ (budget.nodes | budget.kept)}
        outdated.update(hash((Budget, node)) for node in old.basic ^ budget.basic)
        if old.pods != budget.pods:
            outdated.add(hash(Budget))
        self._forget_shared(outdated)
        self._forget_shared(self._update_facts())

    def _update_facts(self) -> Reads:
        """Read the facts again that a shared value depends on, and return the outdated reads."""
        readers = self._shared_readers
        used = {
            call: old
            for call, old in self._facts.items()
            if any(readers.of([hash(call), hash((call, None))]))
        }
        incomplete = self._missed.keys() & used.keys()
        self._facts = {}
        self._missed = {call: errors for call, errors in self._missed.items() if call in self._shared}
        self.read_at = {}
        due = self.budget.nodes if self.budget else ()
        # The facts of nodes come first, since others are made from them.
        self.read_ahead(
            SlowRead(partial(self.read, *call), call[1]) for call in used if call[1:] and call[1] in due
        )
        self.read_ahead(SlowRead(partial(self.read, *call)) for call in used if call not in self._facts)
        outdated: Reads = set()
        for call, old in used.items():
            new = self._facts.get(call, SkippedError())
            has_same_gaps = (call in incomplete) == (call in self._missed)
            if has_same_gaps and (new is old or new == old):
                continue
            outdated.add(hash(call))
            if has_same_gaps and isinstance(old, Mapping) and isinstance(new, Mapping):
                outdated.update(hash((call, key)) for key in changed_keys(old, new))
            else:
                outdated.add(hash((call, None)))
        return outdated

    def update(self) -> None:
        """Take the current objects, rows and facts. The results of nodes are kept until :meth:`set_budget`."""
        if self.budget is not None:
            self.budget = replace(
                self.budget, nodes=frozenset(), kept=self.budget.nodes | self.budget.kept, due=()
            )
        self.is_updated = True
        self.update_objects()
        self._forget_shared(self._update_facts())

    def update_objects(self) -> None:
        """Take the current objects and northbound rows. Raises ClusterError."""
        self.settled = {}
        self.updated_at = now()
        rows = self._update_northbound()
        list_in_parallel(self.cluster, self._stores)
        outdated: Reads = set()
        changed: dict[str, set[str]] = {}
        for kind, store in self._stores.items():
            was_listed = store.failure is None
            changes = store.update(self.cluster)
            if was_listed != (store.failure is None):
                outdated.add(hash(kind))
            changed[kind] = {change.key for change in changes}
            outdated.update(hash((kind, key.rpartition("/")[0], None)) for key in changed[kind])
            outdated.update(self._update_indexes(kind, changes))
        for table, changes in rows.items():
            changed[table] = {change.key for change in changes}
            outdated.update(self._update_indexes(table, changes))
            outdated.update(self._outdated_rows(table, changes))
        for source, keys in changed.items():
            outdated.update(hash((source, key)) for key in keys)
            outdated.update([hash((source, "", None))] if keys else ())
        self._forget_shared(outdated)

    def _update_northbound(self) -> dict[str, list[Change]]:
        """Return the changes by table. Start again if they are not known, or the controller has other settings."""
        settings = self.flags, self.image_release, self.image
        del self.flags, self.image_release, self.image
        if settings != (self.flags, self.image_release, self.image):
            self.close()
        old = self._northbound
        if old is None:
            return {}
        new = self._northbound = self._read_northbound(
            STRICT_AGE if self.cluster.options.mode == STRICT else ROWS_AGE
        )
        if isinstance(old, Database) and isinstance(new, Database) and old.version == new.version:
            return {table: row_changes(old.table(table), new.table(table)) for table in new.tables}
        self.close()
        return {}

    def close(self) -> None:
        """Forget the objects and all results. That frees their memory at once: they refer back to the model."""
        self._shared.clear()
        self._facts.clear()
        self._missed.clear()
        self._stores.clear()
        self._indexes.clear()
        self._shared_readers = Readers[_Call]()

    def _outdated_rows(self, table: str, changes: Sequence[Change]) -> Iterator[int]:
        for (uuid, old, new), columns in product(changes, self._read_columns[table]):
            if not (old and new and columns) or any(old.get(name) != new.get(name) for name in columns):
                yield hash((table, uuid, columns))

    def _forget_shared(self, outdated: Reads) -> None:
        """Remove the shared values that depend on outdated reads, and add the reads of these values."""
        reads = outdated
        while keys := set(self._shared_readers.of(reads)):
            for key in keys:
                del self._shared[key]
                self._shared_readers.put(key, ())
            reads = set(map(hash, keys))
            outdated |= reads

    def _update_indexes(self, source: str, changes: Sequence[Change]) -> Iterator[int]:
        for index, contents in self._indexes.items():
            if index.source == source:
                for change in changes:
                    yield from (hash((index, key)) for key in contents.replace(change.old, change.new))

    def _store(self, kind: str) -> ObjectStore[Any]:
        self._reads.add(hash(kind))
        store = self._stores.get(kind)
        if store is None:
            store = ObjectStore(KINDS[kind])
            store.update(self.cluster)
            store = self._stores.setdefault(kind, store)
        if store.failure is not None:
            raise noted(store.failure)
        return store


_NAME_INDEXES: dict[str, Index[str]] = {}


def _name_index(table: str) -> Index[str]:
    if table not in _NAME_INDEXES:
        _NAME_INDEXES[table] = Index(table, lambda row: ((row["name"], row["_uuid"]),), ("name",))
    return _NAME_INDEXES[table]
