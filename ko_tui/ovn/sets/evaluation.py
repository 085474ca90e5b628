"""Send the requests of a set of connections through the flows, and then their replies."""

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from enum import Enum, auto
from typing import NamedTuple

from msgspec import Struct

from ko_tui.ovn.sets.endings import Ending, Fate
from ko_tui.ovn.sets.fields import Fields
from ko_tui.ovn.sets.flows import Flow, TableId
from ko_tui.ovn.sets.labels import Labels
from ko_tui.ovn.sets.matcher import Matcher
from ko_tui.ovn.sets.network import Network
from ko_tui.ovn.sets.pipelines import Pipelines, Visit
from ko_tui.ovn.sets.second_packets import note_second_packets
from ko_tui.ovn.sets.space import PacketSet, Variable
from ko_tui.ovn.sets.stacks import Stacks
from ko_tui.ovn.sets.traffic import Backends, Traffic
from ko_tui.util.garbage import gc_paused


class Extent(Enum):
    """What is evaluated of a connection."""

    REPLIES = auto()  # its request and the reply
    REQUESTS = auto()


class Arrival(NamedTuple):
    """Requests that leave by a port, with their fields at that point. Only those ``alive`` count."""

    fields: Fields
    packets: PacketSet
    alive: PacketSet


class Evaluation(Struct, frozen=True):
    """What happens to the ``covered`` connections. Each has one of the ``endings``; a balanced one has ``backends``.

    ``contested`` ones match rules of equal priority that disagree: their ending is that of ovn-trace, but a node may
    choose otherwise.
    """

    covered: PacketSet
    endings: Labels[Ending]
    backends: Labels[Backends]
    contested: PacketSet
    arrivals: Sequence[Arrival] = ()
    visits: Sequence[Visit] = ()

    def with_fate(self, *fates: Fate) -> PacketSet:
        """Return the connections whose request or reply has one of these fates."""
        return self.endings.where(lambda ending: ending.fate in fates).packets

    def without(self, packets: PacketSet) -> Evaluation:
        """Return the evaluation of the other connections."""
        return Evaluation(
            self.covered - packets,
            self.endings.within(~packets),
            self.backends.within(~packets),
            self.contested - packets,
            [arrival._replace(packets=arrival.packets - packets) for arrival in self.arrivals],
            [visit._replace(alive=visit.alive - packets) for visit in self.visits],
        )

    def matching(self, network: Network, flows: Iterable[Flow]) -> Iterator[tuple[Visit, PacketSet]]:
        """Yield each visit to the tables of some flows with the packets that match one, whatever its priority."""
        by_table = defaultdict[TableId, list[Flow]](list)
        for flow in flows:
            by_table[flow.table].append(flow)
        for visit in self.visits:
            if visit.table in by_table:
                matcher = Matcher(network, visit.fields, visit.packets)
                yield (
                    visit,
                    visit.packets & self.endings.space.union(map(matcher.flow, by_table[visit.table])),
                )

    @gc_paused()  # it makes many objects, and no cycles
    def extended(
        self,
        network: Network,
        stacks: Stacks,
        packets: PacketSet,
        checkpoint: Callable[[], None],
        extent: Extent,
    ) -> Evaluation:
        """Return the evaluation with further connections."""
        space = self.endings.space
        endings = Labels(space, self.endings.numbering, space.none)
        backends = Labels(space, self.backends.numbering, space.none)
        traffic = Traffic(network, stacks.first.copy(), endings, backends)
        pipelines = Pipelines(traffic, checkpoint)
        arrival = _exchange(traffic, pipelines, stacks, packets, extent)
        endings.relation |= self.endings.relation
        backends.relation |= self.backends.relation
        return Evaluation(
            self.covered | packets,
            endings,
            backends,
            self.contested | pipelines.contested,
            [*self.arrivals, arrival],
            [*self.visits, *pipelines.visits],
        )


def _exchange(
    traffic: Traffic, pipelines: Pipelines, stacks: Stacks, packets: PacketSet, extent: Extent
) -> Arrival:
    """Give each connection its ending, and return where the requests arrive."""
    traffic.end(Fate.UNRESOLVED, packets & stacks.unresolved)
    left = pipelines.run(packets - stacks.unresolved)
    requests = left - traffic.replies
    arrived = traffic.fields.copy()
    traffic.end_as(Ending(Fate.ANSWERED), _returned(traffic, left - requests), arrived)
    received = stacks.received(arrived, requests)
    accepted = stacks.accepted(arrived, received)
    arrival = Arrival(arrived, requests, traffic.alive)
    complete = requests
    if extent is Extent.REPLIES:
        balanced = received & traffic.chosen[Variable.BACKEND]
        pipelines.visits += note_second_packets(
            traffic, pipelines.visits, arrived, balanced, pipelines.checkpoint
        )
        unresolved = stacks.reply(traffic, received)
        traffic.end(Fate.UNRESOLVED, unresolved)
        complete = (requests - received) | _returned(traffic, pipelines.run(received - unresolved))
    traffic.end_as(Ending(Fate.DELIVERED), complete & accepted, arrived)
    traffic.end_as(Ending(Fate.FORWARDED), complete - accepted, arrived)
    return arrival


def _returned(traffic: Traffic, replies: PacketSet) -> PacketSet:
    """Return the replies that their clients accept, and end the others."""
    at_client = replies & traffic.at_client
    accepted = traffic.fields.same(traffic.first, traffic.way_back, at_client)
    traffic.end(Fate.FORWARDED, replies - at_client)
    traffic.end(Fate.IGNORED, at_client - accepted)
    return accepted
