"""Kubernetes objects as subjects. A kind needs no subject type of its own."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Hashable, Iterable, Iterator, Sequence
from functools import partial
from math import inf
from typing import Any, Self

from ko_tui.backend.access.kinds.base import ObjectT, TypedObject
from ko_tui.backend.access.kinds.registry import KINDS
from ko_tui.backend.model.facts.clock import seconds_since
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.problem import Check, Problem, Subject
from ko_tui.backend.model.slow_reads import SlowRead
from ko_tui.backend.model.unread import UnreadError
from ko_tui.ovn.object_ref import ObjectRef

ObjectCheck = Callable[[Model, "ObjectSubject", ObjectT], Iterable[Problem]]

_CHECKS: dict[tuple[type, str], list[Check[Any]]] = defaultdict(list)


class ObjectSubject(Subject, frozen=True):
    """The object ``name`` of a ``kind``. A trace runs the checks of those on its path, so these read little."""

    kind: str

    @classmethod
    def named(cls, kind: type[TypedObject], key: str) -> Self:
        return cls(key, "", kind.kind)

    @classmethod
    def of(cls, item: TypedObject) -> Self:
        return cls(item.key, "", item.kind)

    @classmethod
    def check_kinds(cls, *kinds: type[ObjectT]) -> Callable[[ObjectCheck[ObjectT]], ObjectCheck[ObjectT]]:
        """Register a check for each existing object of some kinds; see :meth:`Subject.check`."""

        def register(function: ObjectCheck[Any]) -> ObjectCheck[Any]:
            def check(model: Model, subject: ObjectSubject) -> Iterable[Problem]:
                item = subject.read(model)
                return () if item is None else function(model, subject, item)

            for kind in kinds:
                _CHECKS[cls, kind.kind].append(check)
            return function

        return register

    @classmethod
    def all(cls, model: Model) -> Iterator[Self]:
        """Yield the objects of the kinds that have checks. An unlisted kind is one subject without a name."""
        kinds = [kind for name, kind in KINDS.items() if (cls, name) in _CHECKS]
        if model.cluster.live:
            model.read_ahead(
                SlowRead(partial(model.objects, kind)) for kind in kinds if kind.kind not in model.kinds
            )
        for kind in kinds:
            try:
                yield from map(cls.of, model.objects(kind))
            except UnreadError:
                yield cls.named(kind, "")

    def checks(self) -> Sequence[Check[Self]]:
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


class ObjectAudit(ObjectSubject, frozen=True):
    """An object, for the checks that read whole kinds, logs or events. They decide no trace."""

    def depends_on(self, model: Model) -> Iterator[Subject]:
        if (ObjectSubject, self.kind) in _CHECKS:
            yield ObjectSubject(self.name, self.node, self.kind)
