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


class PointCounts(Struct, frozen=True):
    """The packets at one point of a path. The counts are None if its node could not be watched."""

    kind: str
    node: str
    name: str | None
    interface: str | None
    requests: int | None
    replies: int | None
