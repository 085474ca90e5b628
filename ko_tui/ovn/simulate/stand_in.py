"""Find out whether any flow distinguishes another sender from one that was simulated.

The other sender's port, node and addresses are put into the packet at each table that the simulations reached. If the
winning flow has the same actions everywhere, its packets take the same way. No action has to run for that.
"""

from collections.abc import Iterator, Sequence
from functools import cache
from ipaddress import ip_address
from itertools import product
from typing import NamedTuple, cast

from ko_tui.ovn.language.actions import Pipeline
from ko_tui.ovn.simulate.flow_index import FlowIndex, FlowTable, Step
from ko_tui.ovn.simulate.packet_state import LATE_SOURCE, REGISTER_KEYS, State
from ko_tui.ovn.simulate.southbound import Port, Southbound
from ko_tui.ovn.simulate.visited_tables import steps_by_table
from ko_tui.util.regex import regex

_ADDRESS_FIELDS = (
    *("eth.src", "eth.dst", "arp_sha", "arp_tha", "nd_target", LATE_SOURCE, *REGISTER_KEYS[:2]),
    *(
        f"{prefix}{family}_{side}"
        for prefix in ("", "ct_")
        for family in ("nw", "ipv6")
        for side in ("src", "dst")
    ),
)
_REGISTERS = tuple(product(REGISTER_KEYS, range(0, 128, 32)))  # each of 32 bits, by key and shift
_PORT_FIELDS = ("inport", "outport")
_READS_ROWS = regex(
    r"\bget_(?:arp|nd|fdb)|\^"
)  # learned addresses and template variables are not in the flow
_WORD = regex(r"[\w.:-]+")
_PORT = 0  # indexes of ``SendingPort.numbers``
_NODE = 1
_FIRST_ADDRESS = 2


class SendingPort(NamedTuple):
    """A port with the number of its node, and its MAC and IP ``addresses``."""

    port: Port
    chassis: int
    addresses: Sequence[str]

    @property
    def numbers(self) -> list[int]:
        mac, *ips = self.addresses
        return [
            self.port.tunnel_key,
            self.chassis,
            int(mac.replace(":", ""), 16),
            *(int(ip_address(ip)) for ip in ips),
        ]

    def anonymous(self, text: str) -> str:
        """Return a text with placeholders for the name and the addresses of the port."""
        own = [self.port.name, *self.addresses]
        if not any(map(text.__contains__, own)):
            return text
        return _WORD.sub(lambda word: f"<{own.index(word[0])}>" if word[0] in own else word[0], text)


class _Visit(NamedTuple):
    """A packet in a table. Each of the ``places`` has a key, a shift, and the index of the sender's number there."""

    table: FlowTable
    state: State
    places: Sequence[tuple[str, int, int]]
    actions: Sequence[str]


class StandIn:
    """The simulations ``runs`` of all packets between a ``sender`` and its peers."""

    def __init__(
        self, southbound: Southbound, index: FlowIndex, sender: SendingPort, runs: Sequence[Sequence[Step]]
    ) -> None:
        self._sender = sender
        self._numbers = sender.numbers
        steps = [step for run in runs for step in run]
        ports = {step.datapath.ports.get(step.state[key]) for step in steps for key in _PORT_FIELDS}
        self._peers = {port.name for port in ports if port and port is not sender.port}
        self._peer_nodes = set(map(southbound.chassis_of, self._peers))
        self._is_general = not any(
            step.flow and (step.flow.written or _READS_ROWS.search(step.flow.actions_text)) for step in steps
        )
        self._visits = list(self._find_visits(index, runs))

    def _find_visits(self, index: FlowIndex, runs: Sequence[Sequence[Step]]) -> Iterator[_Visit]:
        places = cache(self._places)
        for (pipeline, number), steps in steps_by_table(runs).items():
            for step in steps:
                table = index.stage(step.datapath, cast(Pipeline, pipeline), number)
                if not table.is_trivial:
                    actions = [
                        self._sender.anonymous(flow.actions_text) for flow in table.matching(step.state)
                    ]
                    yield _Visit(table, step.state, places(step), actions)

    def _places(self, step: Step) -> list[tuple[str, int, int]]:
        state = step.state
        ports = _PORT_FIELDS if step.datapath is self._sender.port.datapath else ()
        places = {(key, 0, _PORT) for key in ports if state[key] == self._numbers[_PORT]}
        if state["chassis"] == self._numbers[_NODE]:
            places.add(("chassis", 0, _NODE))
        for index, address in enumerate(self._numbers[_FIRST_ADDRESS:], _FIRST_ADDRESS):
            places.update((key, 0, index) for key in _ADDRESS_FIELDS if state.get(key) == address)
            places.update(
                (key, shift, index)
                for key, shift in _REGISTERS
                if state[key] >> shift & 0xFFFFFFFF == address
            )
        return list(places)

    def stands_for(self, other: SendingPort) -> bool:
        """Return whether the flows treat the packets of another port of the same switch and IP families alike."""
        if not self._is_comparable(other):
            return False
        changes = [own ^ new for own, new in zip(self._numbers, other.numbers, strict=True)]
        for table, state, places, actions in self._visits:
            packet = dict(state)
            for key, shift, index in places:
                packet[key] ^= changes[index] << shift
            if [other.anonymous(flow.actions_text) for flow in table.matching(packet)] != actions:
                return False
        return True

    def _is_comparable(self, other: SendingPort) -> bool:
        """Actions decide about port security, hairpins and tunnels, so no lookup shows a difference in these."""
        own = self._sender
        has_same_security = own.anonymous(str(own.port.allowed)) == other.anonymous(str(other.port.allowed))
        has_same_tunnels = own.chassis == other.chassis or self._peer_nodes.isdisjoint(
            (own.chassis, other.chassis)
        )
        return (
            self._is_general and has_same_security and has_same_tunnels and other.port.name not in self._peers
        )
