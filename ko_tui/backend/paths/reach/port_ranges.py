"""Ranges of ports."""

from __future__ import annotations

from msgspec import Struct

from ko_tui.ovn.packet import Protocol


class PortRange(Struct, frozen=True, order=True):
    """The destination ports from ``low`` to ``high``, inclusive. Both are 0 for ICMP."""

    family: int
    protocol: Protocol
    low: int = 0
    high: int = 0
