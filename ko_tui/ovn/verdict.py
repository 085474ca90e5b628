"""The result of one pass through the logical flows."""

from enum import StrEnum

from ko_tui.ovn.effects import Effect


class Verdict(StrEnum):
    """What happened to a packet, in one branch or in the whole trace."""

    DELIVERED = "delivered"  # output to a port
    REPLIED = "replied"  # OVN itself replied (ARP, ND, ICMP echo of a router, DHCP, TCP reset, ICMP error)
    DROPPED = "dropped"
    CONTROLLER = "controller"  # handed to ovn-controller, where the trace ends
    UNKNOWN = "unknown"  # no conclusion: the output could not be parsed, or ovn-trace failed

    @property
    def effect(self) -> Effect:
        """What the pass does as a part of a path."""
        if self in (Verdict.DELIVERED, Verdict.REPLIED):
            return Effect.PASSES
        return Effect.STOPS if self is Verdict.DROPPED else Effect.MAY_STOP
