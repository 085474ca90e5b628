"""What the flows of one logical table read, set and run.

The flows are scanned as text and not parsed, since a table can have one for each pod.
"""

from collections.abc import Iterable
from itertools import batched
from typing import ClassVar

from msgspec import Struct

from ko_tui.util.regex import regex

_BATCH = 5000  # flows that are scanned at once
# Strings, comments and the names of sets give an empty token. So does a reset of all registers for a new pass.
_TOKEN = regex(
    r'"(?:[^"\\\n]|\\.)*"|/\*.*?\*/|[$@][\w.]+|(?:reg\d+ = 0; ){3,}'
    r"|(<-> )?(?<![\w.:])([a-z][\w.]*+(?:\[[\d.]+\])?)(?!:)(?=( = 0;| = | <-> |--|\(pipeline=\w+)?)"
)


class TableRef(Struct, frozen=True, order=True):
    """A logical table. ``pipeline`` is ``ingress`` or ``egress``."""

    pipeline: str
    number: int
    stage: str = ""

    not_in_json: ClassVar[tuple[str, ...]] = ("pipeline",)


class TableUse(Struct, frozen=True):
    """The names in the flows of a table: registers, fields, predicates and actions.

    ``zeroes`` are set to 0, and ``sets`` to any other value. All other names are in ``reads``.
    ``jumps_to`` has the pipelines that a flow names in ``next``.
    """

    table: TableRef
    reads: frozenset[str]
    sets: frozenset[str]
    zeroes: frozenset[str]
    jumps_to: frozenset[str]


def scan_table(table: TableRef, flows: Iterable[str]) -> TableUse:
    """Return the names that a table uses. Each of the ``flows`` is a text with a match and its actions."""
    tokens: set[tuple[str, str, str]] = set()
    for batch in batched(flows, _BATCH, strict=False):
        tokens.update(_TOKEN.findall("\n".join(batch)))
    tokens.discard(("", "", ""))
    return TableUse(
        table,
        reads=frozenset(name for _, name, after in tokens if not after.startswith(" = ")),
        sets=frozenset(name for before, name, after in tokens if before or after in (" = ", " <-> ", "--")),
        zeroes=frozenset(name for _, name, after in tokens if after == " = 0;"),
        jumps_to=frozenset(after.partition("=")[2] for _, _, after in tokens if after.startswith("(")),
    )
