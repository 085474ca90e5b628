"""Take the verdict of ``paths/connection`` on the one kernel in which packets go missing."""

from collections.abc import Callable

from msgspec.structs import replace

from ko_tui.backend.commands.follow.stacks import Stacks
from ko_tui.backend.model.facts.stack import Stack
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.paths.connection import faults
from ko_tui.backend.paths.connection.kernel import Kernel, Routed
from ko_tui.backend.paths.connection.record import PathEnds, PathRecord
from ko_tui.backend.paths.connection.tunnels import check_neighbour
from ko_tui.ovn.effects import UNCERTAIN
from ko_tui.ovn.linux.packet import KernelPacket

Step = Callable[[Kernel], object]
"""Passes packets through a kernel, or through a part of it. Raises PathEnds and UnreadError."""


def kernel_of(stack: Stack, name: str, record: PathRecord) -> Kernel:
    """Return the kernel of a pod or node, named as in a trace."""
    return Kernel(stack, name if stack.netns else f"node/{name}", record)


def fault_in(stacks: Stacks, name: str, step: Step, stack: Stack | None = None) -> Finding | None:
    """Return the fault that a step finds in a pod or node, or in another ``stack`` of it."""
    with stacks.reading(name):
        try:
            step(kernel_of(stack or stacks[name], name, PathRecord()))
        except PathEnds as end:
            fault = end.hop.finding if end.hop else None
            # For a trace, a failed neighbour entry may be old. Here packets have just been lost.
            if fault and (fault.verdict not in UNCERTAIN or fault.key == faults.SilentHop.key):
                return replace(fault, verdict=None)
    return None


def check_next_hop(stacks: Stacks, name: str, packet: KernelPacket) -> Finding | None:
    """Return a finding if a packet has no route, or its next hop does not reply to ARP or NDP."""
    return fault_in(
        stacks, name, lambda kernel: check_neighbour(kernel, Routed(packet, kernel.route(packet)), None)
    )
