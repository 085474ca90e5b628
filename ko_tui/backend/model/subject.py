"""A subject: something that is checked, such as a NIC or a node."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from math import inf
from typing import TYPE_CHECKING, Any, Self, TypeVar

from msgspec import Struct

from ko_tui.backend.model.model import Model
from ko_tui.backend.model.slow_reads import SlowRead
from ko_tui.ovn.object_ref import ObjectRef

if TYPE_CHECKING:
    from ko_tui.backend.model.problem import Problem

S = TypeVar("S", bound="Subject")
Check = Callable[[Model, S], Iterable["Problem"]]

_CHECKS: list[tuple[type[Subject], Check[Any]]] = []


class Subject(Struct, frozen=True):
    """Each type of subject is a subclass. ``name`` is what a user types, and ``node`` is where it is, or "".

    The methods that take a model raise UnreadError.
    """

    name: str
    node: str

    @classmethod
    def check(cls, function: Check[Self]) -> Check[Self]:
        """Register a check of this type and its subclasses. It yields problems, and lets an UnreadError pass."""
        _CHECKS.append((cls, function))
        return function

    @classmethod
    def checks(cls) -> Sequence[Check[Self]]:
        """Return the checks of this type. The package of a subject imports all of its checks."""
        return [function for owner, function in _CHECKS if issubclass(cls, owner)]

    @classmethod
    def all(cls, model: Model) -> Iterable[Self]:
        """Return every subject of this type."""
        raise NotImplementedError

    @property
    def owner(self) -> ObjectRef | None:
        """Its Kubernetes object."""
        return None

    def depends_on(self, model: Model) -> Iterable[Subject]:
        """Return the subjects whose problems can be the cause of its own. This never raises."""
        return ()

    def slow_reads(self, model: Model) -> Iterable[SlowRead]:
        """Return reads of its checks that are worth running in parallel. The answer does not depend on them."""
        return ()

    def in_model(self, model: Model) -> Self | None:
        """Return the subject as a newer model has it; None if it is gone."""
        return self

    def is_in_transition(self, model: Model) -> bool:
        """Return whether it is being set up or removed, so that its problems are expected."""
        return False

    def age(self, model: Model) -> float:
        """Return the seconds since it was set up or last changed; infinity if that is unknown."""
        return inf
