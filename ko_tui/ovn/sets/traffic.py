"""The state of all packets on their way: their fields, what they have met, and how they have ended."""

from collections import defaultdict
from collections.abc import Iterator, Sequence

from msgspec.structs import replace

from ko_tui.ovn.sets.classifier import Batch
from ko_tui.ovn.sets.endings import Ending, Fate, Route
from ko_tui.ovn.sets.fields import DATAPATH, DST_PORT, IP_DST, IP_SRC, OUTPORT, SRC_PORT, Bits, Fields
from ko_tui.ovn.sets.flows import Flow
from ko_tui.ovn.sets.labels import Labels, Numbering
from ko_tui.ovn.sets.network import Network
from ko_tui.ovn.sets.space import PacketSet, Variable
from ko_tui.ovn.sets.values import UnsupportedError, source_of

Backends = tuple[str, ...]
"""``ADDRESS:PORT`` for each value of the variable BACKEND. The last one has all further values."""
_DECIDER = Bits("deciding flow")
_ROUTE = Bits("route")
SNAT_ADDRESS = Bits("SNAT address", 0, 128)


class Traffic:
    """Packets that an ACL has dropped stay in the tables, but are no longer ``alive``.

    To take them out would put every egress rule into all later sets, which makes those many times larger.
    """

    def __init__(
        self, network: Network, fields: Fields, endings: Labels[Ending], backends: Labels[Backends]
    ) -> None:
        self.network = network
        self.fields = fields
        self.first = fields.copy()
        self.space = space = fields.space
        self.endings = endings
        self.backends = backends
        self.source = IP_SRC[network.family]
        self.destination = IP_DST[network.family]
        key = (self.source, SRC_PORT, DST_PORT, self.destination)
        self.same_way = list(zip(key, key, strict=True))
        self.way_back = list(zip(key, reversed(key), strict=True))
        self.alive = space.all
        self.replies = space.none
        self.at_client = space.none  # the replies whose output port is that of their client
        self.indirect = space.none
        self.chosen = defaultdict[Variable, PacketSet](lambda: space.none)
        self._choices: dict[tuple[Variable, int], list[PacketSet]] = {}
        self._flows = Numbering[Flow | None](None)
        self._routes = Numbering(Route())

    def begin_choice(self, variable: Variable, packets: PacketSet) -> None:
        """Raise UnsupportedError if a variable has already chosen for some of these packets."""
        if packets & self.chosen[variable]:
            raise UnsupportedError(variable.name.lower())
        self.chosen[variable] |= packets

    def choose[T](self, variable: Variable, options: Sequence[T]) -> Iterator[tuple[T, PacketSet]]:
        """Give each option one value of a variable, and the last one all that are left. Raises UnsupportedError."""
        last = len(options) - 1
        top = (1 << self.space.widths[variable]) - 1
        if not 0 <= last <= top:
            raise UnsupportedError(variable.name.lower())
        if (variable, last) not in self._choices:
            single = [self.space.equal(variable, number) for number in range(last)]
            self._choices[variable, last] = [*single, self.space.between(variable, last, top)]
        return zip(options, self._choices[variable, last], strict=True)

    def note_route(self, batch: Batch) -> None:
        """Record which routes or policies have chosen the next hop."""
        routes = (
            (Route("" if "$" in flow.match else flow.match, flow.next_hop), hit) for flow, hit in batch.hits
        )
        self.fields.write(
            _ROUTE, batch.packets, source_of((self._routes.number(r), hit) for r, hit in routes)
        )

    def note_decision(self, batch: Batch, fields: Fields) -> None:
        """Record that these flows decide about their packets, unless an earlier ACL has."""
        undecided = fields.having(_DECIDER, batch.packets, 0)
        fields.write(_DECIDER, undecided, source_of((self._flows.number(f), hit) for f, hit in batch.hits))

    def note_denials(self, batch: Batch, fields: Fields) -> None:
        """Record the decisions of those rules that drop or reject their packets."""
        if denying := [hit for hit in batch.hits if hit[0].denies]:
            denied = batch.packets & self.space.union(selector for _, selector in denying)
            self.note_decision(Batch(denied, denying), fields)

    def end(self, fate: Fate, packets: PacketSet, unsupported: str = "") -> None:
        """Record the fate of those packets that are alive."""
        for is_reply, part in ((False, packets - self.replies), (True, packets & self.replies)):
            self.end_as(Ending(fate, is_reply, unsupported=unsupported), part, self.fields)
        self.fields.write(_DECIDER, packets, 0)

    def end_as(self, ending: Ending, packets: PacketSet, fields: Fields) -> None:
        """Record an ending with the details that ``fields`` have."""
        for snat, part in fields.value(SNAT_ADDRESS, packets).split().items():
            self._end_by_flow(replace(ending, snat=snat), part, fields)

    def _end_by_flow(self, ending: Ending, packets: PacketSet, fields: Fields) -> None:
        deciders = fields.value(_DECIDER, packets)
        for layer in deciders.layers:
            cases: list[tuple[Ending, PacketSet]] = []
            for number, selector in deciders.cases(layer):
                decided = replace(ending, flow=self._flows.values[number])
                if self._explains_itself(decided):
                    cases.append((decided, selector))
                elif part := selector & layer.packets:
                    cases += self._by_path(decided, part, fields)
            self.endings.add(layer.packets & self.alive, cases)

    def _explains_itself(self, ending: Ending) -> bool:
        acl = ending.acl
        return acl is not None and ("@" in acl.match or len(self.network.owners[acl.owner]) == 1)

    def _by_path(
        self, ending: Ending, packets: PacketSet, fields: Fields
    ) -> Iterator[tuple[Ending, PacketSet]]:
        direct = packets - self.indirect
        if ending.fate is Fate.DELIVERED:
            yield ending, direct
        elif direct:
            yield from self._by_place(ending, direct, fields)
        if direct != packets:
            yield from self._by_place(replace(ending, is_indirect=True), packets - direct, fields)

    def _by_place(
        self, ending: Ending, packets: PacketSet, fields: Fields
    ) -> Iterator[tuple[Ending, PacketSet]]:
        for route, routed in fields.value(_ROUTE, packets).split().items():
            ending = replace(ending, route=self._routes.values[route])
            if ending.fate is Fate.FORWARDED or (ending.fate is Fate.UNRESOLVED and ending.flow):
                for port, part in fields.value(OUTPORT, routed).split().items():
                    yield replace(ending, port=self.network.names.values[port]), part
            else:
                for key, part in fields.value(DATAPATH, routed).split().items():
                    yield replace(ending, datapath=self.network.datapaths[key].name), part
