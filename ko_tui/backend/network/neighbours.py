"""The objects that one object depends on, and those that depend on it."""

from collections.abc import Iterator, Sequence

from msgspec import Struct

from ko_tui.backend.access.kinds.base import TypedObject
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.registry import KINDS
from ko_tui.backend.model.dependencies import dependencies, dependents, direct_dependencies, recent_edit
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.problem import ObjectKey, Problem
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.model.unread import UnreadError
from ko_tui.texts.i18n import format_duration, join, tr


class Neighbour(Struct, frozen=True):
    """An object, with the ``severity`` of its problem, and its ``state`` in a few words."""

    kind: str
    name: str
    is_dependent: bool
    state: str
    severity: Severity = Severity.INFO


def neighbours(model: Model, item: TypedObject, problems: Sequence[Problem]) -> Iterator[Neighbour]:
    """Yield the dependencies of an object, then its dependents. Raises KoError if those cannot be listed.

    An indirect dependency is listed only if it has a problem, or has changed recently.
    """
    own = item.kind, item.key
    faults = {
        key: (tr("has a problem"), problem.severity)
        for problem in reversed(problems)
        for key in problem.objects(model)
    }
    direct = dict.fromkeys(direct_dependencies(model, own, max_pods=None))
    for key in sorted({*direct, *dependencies(model, [own])} - {own}):
        state, severity = faults.get(key) or _state_of(model, key)
        if edit := recent_edit(model, key):
            change = tr("{text} {age} ago", text=edit[1], age=format_duration(edit[0]))
            state = join("; ", filter(None, (state, change)))
        if key in direct or key in faults or edit:
            yield Neighbour(*key, False, state, severity)
    for other in dependents(model, item):
        key = other.kind, other.key
        yield Neighbour(*key, True, *(faults.get(key) or _reported_state(other)))


def _state_of(model: Model, key: ObjectKey) -> tuple[str, Severity]:
    try:
        item = model.object(KINDS[key[0]], key[1])
    except UnreadError:
        return tr("not read"), Severity.UNKNOWN
    return _reported_state(item) if item else (tr("does not exist"), Severity.WARNING)


def _reported_state(item: TypedObject) -> tuple[str, Severity]:
    if item.is_terminating:
        return tr("being deleted"), Severity.WARNING
    if isinstance(item, Pod) and item.has_ended:
        return item.status.phase, Severity.INFO
    return (
        ("", Severity.INFO)
        if item.is_ready and not item.failed_condition
        else (tr("not ready"), Severity.WARNING)
    )
