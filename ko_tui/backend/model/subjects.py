"""Find the subjects of a question. No command has a list of subject types."""

from collections.abc import Collection, Iterable, Iterator
from typing import Self

from ko_tui.backend.access.kinds.registry import KINDS
from ko_tui.backend.model.crashes import Crash, report_crashes, run_check
from ko_tui.backend.model.dependencies import object_of
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.problem import Cost, ObjectKey, Problem, Subject, load_checks
from ko_tui.backend.model.unread import UnreadError
from ko_tui.errors import KoError


def subject_types() -> list[type[Subject]]:
    """Return every type of subject that ``model/`` and ``network/`` define, sorted by module."""
    load_checks()
    own = (each for each in _subclasses(Subject) if each.__module__.startswith("ko_tui."))
    return sorted(own, key=lambda each: each.__module__)


def _subclasses(base: type[Subject]) -> Iterator[type[Subject]]:
    for subclass in base.__subclasses__():
        yield subclass
        yield from _subclasses(subclass)


def subjects_of(model: Model, keys: Iterable[ObjectKey], cost: Cost) -> Iterator[Subject]:
    """Yield the subjects of some objects whose checks stay within a cost. An object that does not exist has none.

    This raises no UnreadError. If a type cannot read its subjects, the result of the checks has that error. A crash
    is reported as that of a check is.
    """
    existing = [key for key in dict.fromkeys(keys) if key[0] not in KINDS or object_of(model, key)]
    for each in subject_types():
        own = [key for key in existing if each.object_kinds is None or key[0] in each.object_kinds]
        if own and each.cost <= cost:
            try:
                subjects = run_check(_find, each, model, own, cost)
            except KoError as error:
                subjects = [_UnreadSubjects(each.__name__, "", own[0], UnreadError.of(error, each.__name__))]
            if isinstance(subjects, Crash):
                report_crashes([subjects])
            else:
                yield from subjects


def _find(kind: type[Subject], model: Model, keys: Collection[ObjectKey], cost: Cost) -> list[Subject]:
    return list(kind.of_objects(model, keys, cost))


class _UnreadSubjects(Subject, frozen=True, eq=False):
    """The subjects of the type ``name`` that an ``error`` hides from a question about an object."""

    key: ObjectKey
    error: UnreadError

    object_kinds = ()

    @classmethod
    def all(cls, model: Model) -> Iterable[Self]:
        return ()

    @property
    def object(self) -> ObjectKey:
        return self.key


@_UnreadSubjects.check
def _report_error(model: Model, subject: _UnreadSubjects) -> Iterable[Problem]:
    raise subject.error.detached()
