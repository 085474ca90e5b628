"""The connection state that each conntrack lookup of a trace returns.

ovn-trace prints it only for ``ct_next``. Otherwise it follows from ``--ct`` and the matches up to the next lookup.
"""

import re
from collections.abc import Iterable, Iterator, Sequence
from itertools import islice

from ko_tui.ovn.explain.trace.branches import BranchStep
from ko_tui.ovn.explain.trace.symbolic_packet import RunningPacket, required_state
from ko_tui.ovn.language.match_parser import required_values
from ko_tui.ovn.output.trace_model import Block, Stage
from ko_tui.ovn.packet import CT_STATES
from ko_tui.ovn.versions import OvnVersion

_MAX_STEPS = 200  # that are searched after a lookup


def is_lookup(block: Block) -> bool:
    """Return whether a block continues the packet after conntrack."""
    return block.kind.startswith("ct_")


class Lookups:
    """Sets the state at each lookup of a trace, in printed order.

    ``given`` are the values of ``--ct``. With ``crosses_patch_ports``, a state is still valid in the next datapath.
    """

    def __init__(
        self,
        steps: Sequence[BranchStep],
        version: OvnVersion,
        given: Iterable[str],
        *,
        crosses_patch_ports: bool,
    ) -> None:
        self._steps = steps
        self._version = version
        self._given = iter(given)
        self._crosses_patch_ports = crosses_patch_ports

    def apply(self, index: int, block: Block, packet: RunningPacket, *, was_tracked: bool) -> None:
        """Complete the state of a packet after the lookup of step ``index``."""
        packet.has_carried_state = False
        # NAT of a tracked packet uses no value of --ct.
        takes_state = not was_tracked or block.kind.startswith(("ct_next", "ct_lb"))
        given = set(re.findall(r"\w+", next(self._given, "") if takes_state else "")) & set(CT_STATES)
        if "ct_state=" in block.header:
            return
        tests = list(self._later_tests(index))
        fits = all(flags - {"trk"} <= given and given.isdisjoint(without) for flags, without in tests)
        if given and fits and "default (use --ct" not in block.header:
            packet.add_state(given, set())
        for flags, without in tests:
            if flags or (without and "ct_state" in packet.fields):
                packet.add_state(flags, without)

    def _later_tests(self, index: int) -> Iterator[tuple[set[str], set[str]]]:
        """Yield the flags that each match requires and excludes, while the state of a lookup is valid."""
        indent = self._steps[index].branch.indent
        for step in islice(self._steps, index + 1, index + _MAX_STEPS):
            node = step.node
            if step.branch.indent < indent or (isinstance(node, Block) and self._ends_state(node)):
                return
            if isinstance(node, Stage):
                if "ct." in node.match:
                    yield required_state(required_values(node.match, self._version))
                if "ct_clear;" in node.actions:
                    return

    def _ends_state(self, block: Block) -> bool:
        return is_lookup(block) or (block.kind == "ingress" and not self._crosses_patch_ports)
