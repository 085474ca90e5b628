"""Choose members of sets of connections: of each ending, of single flows, and at the borders of both."""

from collections.abc import Mapping
from functools import cache
from random import Random

from ko_tui.ovn.packet import split_port
from ko_tui.ovn.sets.connections import Connection, ConnectionSets
from ko_tui.ovn.sets.endings import Ending, Fate
from ko_tui.ovn.sets.hosts import Hosts, Link, Sender, port_addresses
from ko_tui.ovn.sets.space import PacketSet, Variable
from ko_tui.ovn.simulate.options import ASSUMED_MAC
from ko_tui.ovn.simulate.southbound import Southbound

_BORDERS = (
    Variable.DESTINATION,
    Variable.OUTSIDE,
    Variable.PROTOCOL,
    Variable.PORT,
    Variable.SOURCE_PORT,
    Variable.SENDER,
)


def hosts_with_outside(southbound: Southbound, family: int) -> Hosts:
    """Return the usual hosts, and clients outside behind one of them and before each router on a physical network."""
    hosts = Hosts.of(southbound, family)
    outside = [sender._replace(addresses=(), is_outside=True) for sender in hosts.senders[-1:]]
    for name, mac, _ in port_addresses(southbound, family):
        peer = southbound.ports[name].peer
        for port in peer.datapath.ports.values() if peer else ():
            if port.type == "localnet":
                outside.append(Sender(port.name, ASSUMED_MAC, (), Link("", mac), is_outside=True))
    translated = (
        word
        for row in southbound.database.table("Logical_Flow").containing("ct_dnat")
        for word in row["match"].partition(f"ip{family}.dst == ")[2].split()[:1]
        if word[0].isalnum() and "/" not in word
    )
    destinations = dict.fromkeys((*hosts.destinations, *sorted(translated)))
    return Hosts(family, [*hosts.senders, *outside], list(destinations))


def to_others(sets: ConnectionSets) -> PacketSet:
    """Return the valid connections to other addresses than the sender's."""
    own = (sets.from_senders([n]) & sets.to(*sender.addresses) for n, sender in enumerate(sets.hosts.senders))
    return sets.valid - sets.space.union(own)


class Members:
    """Chooses among some connections, so that rare paths are tried about as often as usual ones."""

    def __init__(self, sets: ConnectionSets, random: Random, among: PacketSet | None = None) -> None:
        self._sets = sets
        self._space = sets.space
        self._random = random
        self._among = to_others(sets) if among is None else among
        self._evaluation = sets.evaluate()
        self._endings = self._evaluation.endings.of(self._among)
        self._with_ending = cache(self._find_ending)
        self._arriving = self._evaluation.with_fate(Fate.DELIVERED, Fate.FORWARDED)
        self._balanced = self._evaluation.backends.packets

    def choose(self) -> Connection:
        """Return one of the connections. There must be some."""
        random = self._random
        while True:
            packets = self._some_set() & self._among
            near = {variable: random.getrandbits(width) for variable, width in self._space.widths.items()}
            near |= {Variable.BACKEND: random.randrange(4), Variable.NEXT_HOP: random.randrange(3)}
            member = self._sets.example(packets, near)
            if member and random.random() < 0.4:
                member = self._at_border(packets, member.values)
            if member and not is_hairpin(member):
                return member

    def _some_set(self) -> PacketSet:
        kind = self._random.random()
        if kind < 0.4:
            return self._with_ending(self._random.choice(self._endings))
        if kind < 0.6:
            return self._arriving
        if kind < 0.75:
            return self._balanced
        network = self._sets.network
        visit = self._random.choice(self._evaluation.visits)
        levels = network.levels(visit.table)[:-1]
        flows = [self._random.choice(list(self._random.choice(levels).all_flows()))] if levels else []
        return self._space.union(hit & at.alive for at, hit in self._evaluation.matching(network, flows))

    def _find_ending(self, ending: Ending) -> PacketSet:
        return self._evaluation.endings.where(ending.__eq__).packets

    def _at_border(self, packets: PacketSet, values: Mapping[Variable, int]) -> Connection | None:
        """Return the last connection within a set, or the first beyond it, as one variable of a member changes."""
        space = self._space
        for variable in self._random.sample(_BORDERS, len(_BORDERS)):
            others = {other: value for other, value in values.items() if other is not variable}
            if (line := space.given(packets, others)) != space.all:
                run = self._random.choice(space.ranges(line, variable))
                edge = self._random.choice((run.start - 1, run.start, run.stop - 1, run.stop))
                return self._sets.example(space.point({**others, variable: edge}) & self._among)
        return None


def is_hairpin(member: Connection) -> bool:
    """Return whether a load balancer chooses the sender itself, which the sets do not cover."""
    return bool(member.backend) and split_port(member.backend)[0] == member.source
