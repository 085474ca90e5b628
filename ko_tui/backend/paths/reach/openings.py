"""The result of ``reach`` without a port."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Literal

from msgspec import Struct

from ko_tui.backend.paths.reach.port_ranges import PortRange
from ko_tui.backend.paths.trace.request import TraceRequest

OpeningState = Literal["allowed", "partly", "no_reply", "leaves", "unbound", "unenforced", "undecided"]
UNKNOWN_STATES = frozenset({"leaves", "unbound", "unenforced", "undecided"})


class Opening(Struct, frozen=True):
    """Ports that OVN does not close for some peers. Their family is 0 if it is each one that both ends have.

    ``peers`` describes the ``endpoints``, or the addresses outside: ``networks`` without ``excluded``.
    """

    not_in_json = ("example",)

    state: OpeningState
    ports: Sequence[PortRange]
    peers: Sequence[str]
    endpoints: Sequence[str] = ()
    networks: Sequence[str] = ()
    excluded: Sequence[str] = ()
    example: TraceRequest | None = None


class OpenPorts(Struct, frozen=True):
    """All that is open to or from one pod, VM or node."""

    endpoint: str
    direction: Literal["ingress", "egress"]
    openings: Sequence[Opening]

    @property
    def is_known(self) -> bool:
        return all(opening.state not in UNKNOWN_STATES for opening in self.openings)
