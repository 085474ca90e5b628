"""What real packets add to a trace."""

from __future__ import annotations

from collections.abc import Sequence

from msgspec import Struct


class Attempt(Struct, frozen=True):
    """``count`` real connections from the source's network namespace, of which some have ``succeeded``.

    ``error`` is the name of the first errno. ``limits`` are sentences on what the attempt does not prove.
    """

    count: int = 0
    succeeded: int = 0
    milliseconds: float | None = None  # of the fastest
    error: str = ""
    limits: Sequence[str] = ()
