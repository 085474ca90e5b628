"""The results of a comparison: differences, and what was not checked."""

from __future__ import annotations

from collections.abc import Hashable, Mapping, Sequence
from typing import Literal

from msgspec import Struct, field

from ko_tui.backend.objects import HasMetadata
from ko_tui.ovn.object_ref import ObjectRef

DifferenceType = Literal["missing", "stale", "different", "unowned"]
"""A row or member is ``missing``, is ``stale`` (its owner no longer needs it), has other values, or has no owner."""

USUAL_DELAY = 10.0  # seconds in which kube-ovn-controller writes the rows for a change


class Difference(Struct, frozen=True, kw_only=True):
    """One row, column or member of a set that does not match the objects.

    ``key`` and ``case`` select the severity and the texts in texts/checks.toml, including the effect on traffic.
    ``owner`` is the object that the row belongs to, or the row itself if it has none. ``row`` is the name of the row,
    or of the parent of a row that has none; ``uuid`` is "" if it does not exist. ``expected`` and ``actual`` are the
    value or member as OVN prints it. ``seen`` replaces the evidence that is made from these. ``affected`` has the
    keys of the pods, or the names of the ports, whose traffic changes. ``facts`` fill further placeholders.

    It counts as in progress for ``delay`` seconds after it is first seen, and after one of its ``inputs`` changed:
    the objects, such as the owner and a selected pod, whose change makes the controller write this row.
    """

    key: str
    type: DifferenceType
    owner: ObjectRef
    table: str
    row: str = ""
    uuid: str = ""
    column: str = ""
    expected: str = ""
    actual: str = ""
    seen: str = ""
    case: str = ""
    affected: Sequence[str] = ()
    facts: Mapping[str, object] = field(default_factory=dict)
    inputs: Sequence[HasMetadata] = ()
    delay: float = USUAL_DELAY

    @property
    def identity(self) -> Hashable:
        """A value that is equal in two comparisons for as long as this difference lasts."""
        owner = self.owner
        return self.key, owner.kind, owner.path, self.table, self.row, self.column, self.expected, self.actual


class Unchecked(Struct, frozen=True):
    """Objects or rows of a ``kind`` that were not compared. With ``is_error``, a read failed that normally works."""

    kind: str
    reason: str
    is_error: bool = False


class Drift(Struct, frozen=True):
    """The ``differences`` that have outlasted the controller's usual delay, and those that are ``in_progress``."""

    differences: Sequence[Difference] = ()
    in_progress: Sequence[Difference] = ()
    unchecked: Sequence[Unchecked] = ()


def owner_ref(kind: str, item: HasMetadata) -> ObjectRef:
    """Return the reference to an object, as the ``owner`` of a difference."""
    return ObjectRef(kind, item.name, namespace=item.namespace)
