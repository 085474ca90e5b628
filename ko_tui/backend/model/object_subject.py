"""Kubernetes objects as subjects. A new kind needs no subject type of its own.

Each subclass groups the checks that read the same things, and so have the same cost. One object is therefore a
subject of several types; ``network/objects/subject.py`` has the general ones.
"""

from bisect import insort
from collections import defaultdict
from collections.abc import Callable, Collection, Hashable, Iterable, Iterator, Sequence
from functools import partial
from math import inf
from typing import Any, NoReturn, Self

from ko_tui.backend.access.kinds.base import TypedObject
from ko_tui.backend.access.kinds.registry import KINDS
from ko_tui.backend.model.facts.clock import seconds_since
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.problem import Check, Cost, ObjectKey, Problem, Subject, load_checks, module_of
from ko_tui.backend.model.slow_reads import SlowRead
from ko_tui.backend.model.unread import UnreadError
from ko_tui.ovn.object_ref import ObjectRef

type ObjectCheck[ObjectT: TypedObject] = Callable[[Model, ObjectSubject, ObjectT], Iterable[Problem]]
Search = Callable[[Model], Iterable[ObjectKey]]
"""Returns at least the objects in which a check would find a problem. The name "" stands for an unread kind."""

_CHECKS: dict[tuple[type, str], list[Check[Any]]] = defaultdict(list)
_SEARCHES: dict[type, set[Search]] = defaultdict(set)
_LISTED: set[tuple[type, str]] = set()  # the types and kinds with a check that has no search


class ObjectSubject(Subject, frozen=True):
    """The object ``name`` of a ``kind``. The name of a namespaced object is ``namespace/name``."""

    kind: str

    @classmethod
    def named(cls, kind: type[TypedObject], key: str) -> Self:
        return cls(key, "", kind.kind)

    @classmethod
    def of(cls, item: TypedObject) -> Self:
        return cls(item.key, "", item.kind)

    @classmethod
    def check(cls, function: Check[Self]) -> NoReturn:
        """Raise TypeError, since such a check would never run."""
        raise TypeError(f"Register {function.__name__} with {cls.__name__}.check_kinds.")

    @classmethod
    def check_kinds[ObjectT: TypedObject](
        cls, *kinds: type[ObjectT], among: Search | None = None
    ) -> Callable[[ObjectCheck[ObjectT]], ObjectCheck[ObjectT]]:
        """Register a check for each existing object of some kinds; see :meth:`Subject.check`.

        Pods and IP objects are too many for ``status`` to check each. It checks only those that ``among`` returns.
        """

        def register(function: ObjectCheck[Any]) -> ObjectCheck[Any]:
            def check(model: Model, subject: ObjectSubject) -> Iterable[Problem]:
                item = subject.read(model)
                return () if item is None else function(model, subject, item)

            check.__module__ = function.__module__
            for kind in kinds:
                insort(_CHECKS[cls, kind.kind], check, key=module_of)
            if among:
                _SEARCHES[cls].add(among)
            else:
                _LISTED.update((cls, kind.kind) for kind in kinds)
            return function

        return register

    @classmethod
    def all(cls, model: Model) -> Iterator[Self]:
        """Yield the objects of the kinds that have checks, or only those that their searches find."""
        load_checks()
        yield from cls.listed(model, [kind for name, kind in KINDS.items() if (cls, name) in _LISTED])
        yield from (cls(key, "", kind) for kind, key in sorted(_found(model, _SEARCHES.get(cls, ()))))

    @classmethod
    def listed(cls, model: Model, kinds: Sequence[type[TypedObject]]) -> Iterator[Self]:
        """Yield all objects of some kinds. A kind that cannot be listed is one subject without a name."""
        if model.cluster.live:
            model.read_ahead(
                SlowRead(partial(model.objects, kind)) for kind in kinds if kind.kind not in model.kinds
            )
        for kind in kinds:
            try:
                yield from map(cls.of, model.objects(kind))
            except UnreadError:
                yield cls.named(kind, "")

    @classmethod
    def of_objects(cls, model: Model, keys: Collection[ObjectKey], cost: Cost) -> Iterable[Self]:
        return [cls(key, "", kind) for kind, key in keys if (cls, kind) in _CHECKS]

    def checks(self) -> Sequence[Check[Self]]:
        load_checks()
        return _CHECKS.get((type(self), self.kind), ())

    @property
    def group(self) -> Hashable:
        return type(self), self.kind, self.name.rpartition("/")[0]

    @property
    def identity(self) -> Hashable:
        return self.kind, self.name

    @property
    def owner(self) -> ObjectRef:
        namespace, _, name = self.name.rpartition("/")
        return ObjectRef(self.kind, name, namespace=namespace)

    def read(self, model: Model) -> TypedObject | None:
        """Return the object; None if it does not exist."""
        return model.object(KINDS[self.kind], self.name)

    def age(self, model: Model) -> float:
        item = self.read(model)
        created_at = item.metadata.creation_timestamp if item else ""
        return seconds_since(model.cluster, created_at) if created_at else inf


def _found(model: Model, searches: Iterable[Search]) -> set[ObjectKey]:
    keys = set[ObjectKey]()
    for search in sorted(searches, key=lambda search: search.__module__):
        try:
            keys.update(search(model))
        except UnreadError as error:
            keys.add((error.source, ""))
    return keys
