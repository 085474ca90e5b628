"""All connections of a network: each sender to every address, protocol, port and backend, with the first reply."""

from collections.abc import Callable, Iterable, Mapping
from copy import copy
from functools import cached_property
from ipaddress import IPv4Address, IPv4Network, IPv6Address, IPv6Network
from typing import NamedTuple

from ko_tui.errors import UsageError
from ko_tui.ovn.addresses import EXAMPLE_ADDRESS, is_plain_address, parse_networks
from ko_tui.ovn.packet import DEFAULT_SOURCE_PORT, MAX_PORT, Protocol
from ko_tui.ovn.sets.changes import changed_flows, has_same_topology, keep_unchanged_tables
from ko_tui.ovn.sets.evaluation import Evaluation, Extent
from ko_tui.ovn.sets.hosts import Hosts, address_number
from ko_tui.ovn.sets.labels import Labels, Numbering
from ko_tui.ovn.sets.network import Network
from ko_tui.ovn.sets.space import MAX_NODES, PacketSet, Space, Variable
from ko_tui.ovn.sets.stacks import PROTOCOLS, Stacks
from ko_tui.ovn.simulate.simulator import Simulator
from ko_tui.texts.i18n import tr

_NOT_UNICAST = {4: "0.0.0.0/8,127.0.0.0/8,224.0.0.0/3", 6: "::/8,fe80::/10,ff00::/8"}
_EXAMPLE_PORT = 80
_MAX_PARTS = 16  # of an evaluation, after which an update begins again, to free the memory of the old ones


class Connection(NamedTuple):
    """One member of a set. ``sender`` is a position among the hosts, and ``backend`` is "" unless it is balanced."""

    sender: int
    source: str
    destination: str
    protocol: Protocol
    port: int
    source_port: int
    backend: str
    values: Mapping[Variable, int]


class ConnectionSets:
    """Evaluates sets of connections on demand, as nodes with empty connection tables treat them.

    A connection that returns to its own sender is not covered: simulate it. ``checkpoint`` is called often,
    and may raise an error to cancel. Combine sets within ``space.bounded()``.
    The methods raise TooManyRulesError.
    """

    def __init__(
        self,
        simulator: Simulator,
        hosts: Hosts | None = None,
        *,
        checkpoint: Callable[[], None] = lambda: None,
        max_nodes: int = MAX_NODES,
    ) -> None:
        hosts = hosts or Hosts.of(simulator.southbound)
        self.space = space = Space(hosts.family, len(hosts.senders), len(hosts.destinations), max_nodes)
        self.network = Network(simulator, hosts.family)
        self._checkpoint = checkpoint
        none = space.none
        self._empty = Evaluation(
            none, Labels(space, Numbering(), none), Labels(space, Numbering(), none), none
        )
        self._set_hosts(hosts)

    def _set_hosts(self, hosts: Hosts) -> None:
        self.hosts = hosts
        vars(self).pop("valid", None)
        self._numbers = {address_number(text): number for number, text in enumerate(hosts.destinations)}
        self._evaluations = dict.fromkeys(Extent, self._empty)
        with self.space.bounded():
            self.stacks = Stacks(self.network, self.space, hosts)
            self.from_inside = ~self.from_senders(
                n for n, sender in enumerate(hosts.senders) if sender.is_outside
            )

    def evaluate(self, connections: PacketSet | None = None, extent: Extent = Extent.REPLIES) -> Evaluation:
        """Return an evaluation that covers at least these connections, or all."""
        with self.space.bounded():
            known = self._evaluations[extent]
            wanted = self.stacks.every if connections is None else self.stacks.every & connections
            if new := wanted - known.covered:
                self._evaluations[extent] = known.extended(
                    self.network, self.stacks, new, self._checkpoint, extent
                )
            return self._evaluations[extent]

    def updated(self, simulator: Simulator, hosts: Hosts | None = None) -> ConnectionSets:
        """Return the connections of another state in the same space. New ``hosts`` must be as many as before.

        If only flows and their sets differ, only the connections that match one of them are evaluated again.
        """
        other = copy(self)
        other.network = Network(simulator, self.hosts.family, self.network)
        keep_unchanged_tables(self.network, other.network)
        if hosts not in (None, self.hosts) or not has_same_topology(self.network, other.network):
            other._set_hosts(hosts or self.hosts)
            return other
        with self.space.bounded():
            other._evaluations = {
                key: self._unaffected(evaluation, other.network)
                for key, evaluation in self._evaluations.items()
            }
        return other

    def _unaffected(self, evaluation: Evaluation, new: Network) -> Evaluation:
        if not 0 < len(evaluation.arrivals) < _MAX_PARTS:
            return self._empty
        tables = {visit.table for visit in evaluation.visits}
        affected = self.space.none
        for network, other in ((self.network, new), (new, self.network)):
            matches = evaluation.matching(network, changed_flows(network, other, tables))
            affected |= self.space.union(packets for _, packets in matches)
        return evaluation.without(affected)

    def from_senders(self, numbers: Iterable[int]) -> PacketSet:
        """Return the connections of the senders at these positions."""
        return self.space.among(Variable.SENDER, numbers)

    def from_ports(self, *names: str) -> PacketSet:
        """Return the connections that enter by these logical ports. Raises UsageError for an unknown one."""
        if unknown := set(names).difference(sender.port for sender in self.hosts.senders):
            raise UsageError(
                tr("No sender has the logical port {name}.", name=min(unknown)),
                tr("The port of a pod is named POD.NAMESPACE."),
            )
        return self.from_senders(n for n, sender in enumerate(self.hosts.senders) if sender.port in names)

    def to(self, *addresses: str) -> PacketSet:
        """Return the connections to some addresses, listed or not. Raises UsageError for another IP family."""
        family = self.hosts.family
        for address in addresses:
            if not is_plain_address(address) or (":" in address) != (family == 6):
                raise UsageError(
                    tr("{address} is not an IPv{family} address.", address=address, family=family),
                    tr("Use single addresses in the IP family of the hosts."),
                )
        return self.space.union(self.space.point(self.destination(address)) for address in addresses)

    def on(self, protocol: Protocol, low: int | None = None, high: int | None = None) -> PacketSet:
        """Return the connections to all ports, to one, or to an inclusive range; for ICMP the pings."""
        packets = self.space.equal(Variable.PROTOCOL, PROTOCOLS.index(protocol))
        if protocol is Protocol.ICMP:
            return packets
        ports = (1, MAX_PORT) if low is None else (low, min(high or low, MAX_PORT))
        return packets & self.space.between(Variable.PORT, *ports)

    def values(
        self, address: str, protocol: Protocol, port: int, source_port: int = DEFAULT_SOURCE_PORT
    ) -> dict[Variable, int]:
        """Return the variables that the connections of all senders to one port have in common."""
        return self.destination(address) | {
            Variable.PROTOCOL: PROTOCOLS.index(protocol),
            Variable.PORT: port,
            Variable.SOURCE_PORT: source_port,
        }

    def destination(self, address: str) -> dict[Variable, int]:
        """Return the variables of a destination address."""
        value = address_number(address)
        if value in self._numbers:
            return {Variable.DESTINATION: self._numbers[value]}
        return {Variable.DESTINATION: len(self.hosts.destinations), Variable.OUTSIDE: value}

    @property
    def to_outside(self) -> PacketSet:
        """The connections to addresses that are not listed. Only those within :attr:`valid` count."""
        return self.space.equal(Variable.DESTINATION, len(self.hosts.destinations))

    def outside_in(self, networks: Iterable[IPv4Network | IPv6Network]) -> PacketSet:
        """Return the connections whose end outside is in one of some networks."""
        own = (network for network in networks if network.version == self.hosts.family)
        return self.space.union(
            self.space.equal(Variable.OUTSIDE, int(each[0]), int(each.netmask)) for each in own
        )

    @cached_property
    def valid(self) -> PacketSet:
        """The connections whose end outside, if they have one, has a unicast address that is not listed."""
        invalid = self.space.among(Variable.OUTSIDE, self._numbers)
        invalid |= self.outside_in(parse_networks(_NOT_UNICAST[self.hosts.family]))
        return self.stacks.every - (invalid & (~self.from_inside | self.to_outside))

    def example(self, connections: PacketSet, near: Mapping[Variable, int] = {}) -> Connection | None:
        """Return a valid member of a set, if possible with the bits of ``near`` or usual values; else None."""
        if not (connections := connections & self.valid):
            return None
        hosts = self.hosts
        usual = {
            Variable.OUTSIDE: address_number(EXAMPLE_ADDRESS[hosts.family]),
            Variable.PORT: _EXAMPLE_PORT,
            Variable.SOURCE_PORT: DEFAULT_SOURCE_PORT,
        }
        values = self.space.member(connections, {**usual, **near})
        del values[Variable.LABEL]
        point = self.space.point(values)
        outside = str((IPv4Address if hosts.family == 4 else IPv6Address)(values[Variable.OUTSIDE]))
        sender = hosts.senders[values[Variable.SENDER]]
        backends = next(iter(self.evaluate(point).backends.of(point)), ("",))
        return Connection(
            values[Variable.SENDER],
            outside if sender.is_outside else sender.addresses[0],
            outside if point <= self.to_outside else hosts.destinations[values[Variable.DESTINATION]],
            PROTOCOLS[values[Variable.PROTOCOL]],
            values[Variable.PORT],
            values[Variable.SOURCE_PORT],
            backends[min(values[Variable.BACKEND], len(backends) - 1)],
            values,
        )
