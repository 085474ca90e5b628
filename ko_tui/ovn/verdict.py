"""The verdict on a packet. It has a module of its own so that findings can use it without loading the trace model."""

from __future__ import annotations

from collections.abc import Iterable
from enum import StrEnum


class Verdict(StrEnum):
    """What happened to a packet, in one branch or in the whole trace."""

    DELIVERED = "delivered"  # output to a port
    LEFT = "left"  # handed to a node or a physical network, which may forward it anywhere
    PARTLY = "partly"  # some endpoints of a Service do not respond, or not to the first connection
    REPLIED = "replied"  # OVN itself replied (ARP, ND, ICMP echo of a router, DHCP, TCP reset, ICMP error)
    DROPPED = "dropped"
    CONTROLLER = "controller"  # handed to ovn-controller, where the trace ends
    UNKNOWN = "unknown"  # no conclusion: the output could not be parsed, or ovn-trace failed


def combined_verdict(verdicts: Iterable[Verdict]) -> Verdict:
    """Return the verdict on connections that take any of several paths. Unknown never adds up to a delivery."""
    distinct = set(verdicts)
    if len(distinct) == 1:
        return distinct.pop()
    if distinct & {Verdict.DROPPED, Verdict.PARTLY}:  # some fail for certain, and the others may work
        return Verdict.PARTLY
    if not distinct or distinct & {Verdict.UNKNOWN, Verdict.CONTROLLER}:
        return Verdict.UNKNOWN
    return Verdict.LEFT if Verdict.LEFT in distinct else Verdict.DELIVERED
