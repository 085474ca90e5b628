"""Find the flows that select some endpoints in one field, without testing each of thousands."""

from __future__ import annotations

from collections.abc import Sequence

from ko_tui.backend.paths.reach.endpoint_sets import EndpointSets
from ko_tui.ovn.simulate.flow_index import CompiledFlow
from ko_tui.ovn.simulate.matching import Test
from ko_tui.ovn.simulate.packet_state import FieldLocation, State
from ko_tui.ovn.simulate.port_masks import set_bits
from ko_tui.ovn.simulate.southbound import Datapath

PORT_KEYS = ("inport", "outport")
_FEW = 16  # members of a set that are looked up one by one


class SelectorIndex:
    """Flows that each require a ``field`` to have one of some ports or addresses."""

    def __init__(self, field: FieldLocation, sets: EndpointSets) -> None:
        self._field = field
        self._sets = sets
        self._entries: list[tuple[int, Test, CompiledFlow]] = []
        self._by_member: dict[int, list[CompiledFlow]] = {}
        self._wide: list[tuple[int, CompiledFlow]] = []
        self._by_value: dict[tuple[int, int], list[CompiledFlow]] = {}

    def add(self, flow: CompiledFlow, members: int, test: Test) -> None:
        """Add a flow with the set of the endpoints that it selects, and with the test of that condition."""
        self._entries.append((members, test, flow))
        if members.bit_count() > _FEW**2:
            self._wide.append((members, flow))
        else:
            for number in set_bits(members):
                self._by_member.setdefault(number, []).append(flow)

    def selecting(self, members: int) -> Sequence[CompiledFlow]:
        """Return the flows that select any endpoint of a set."""
        if members.bit_count() > _FEW:
            return [flow for selected, _, flow in self._entries if selected & members]
        flows = dict.fromkeys(
            flow for number in set_bits(members) for flow in self._by_member.get(number, ())
        )
        return [*flows, *(flow for selected, flow in self._wide if selected & members)]

    def matching(self, datapath: Datapath, state: State) -> Sequence[CompiledFlow]:
        """Return at least the flows whose condition holds for a packet."""
        value = self._field.read(state)
        if self._field.key in PORT_KEYS:
            port = datapath.ports.get(value & 0xFFFF)
            number = self._sets.port_numbers.get(port.name) if port else None
        else:
            number = self._sets.sender_of((self._field.width, value))
        if number is not None:
            return [
                *self._by_member.get(number, ()),
                *(flow for selected, flow in self._wide if selected >> number & 1),
            ]
        key = (value, state["eth.type"])  # such as a router's port or address
        if key not in self._by_value:
            self._by_value[key] = [flow for _, test, flow in self._entries if test(state)]
        return self._by_value[key]
