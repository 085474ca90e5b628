"""Find all that OVN allows to or from one pod, VM or node, on all ports."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import cache
from typing import get_args

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.model.names.lookup import service_ports
from ko_tui.backend.model.slow_reads import list_in_parallel
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.network.services.endpoints import lacks_ready_endpoint
from ko_tui.backend.paths.reach.all_ports import (
    EPHEMERAL_PORTS,
    AllPorts,
    each_family,
    port_ranges,
    undecided,
)
from ko_tui.backend.paths.reach.grid import FEW_SERVICES
from ko_tui.backend.paths.reach.openings import Opening, OpeningState, OpenPorts
from ko_tui.backend.paths.reach.peer_names import PeerNames
from ko_tui.backend.paths.reach.port_ranges import PortRange
from ko_tui.backend.paths.reach.roster import Roster
from ko_tui.backend.paths.trace.request import TraceRequest
from ko_tui.errors import UsageError
from ko_tui.ovn.addresses import ANY_NETWORK, is_plain_address, parse_networks
from ko_tui.ovn.sets.endings import Fate
from ko_tui.ovn.sets.evaluation import Evaluation, Extent
from ko_tui.ovn.sets.space import PacketSet, Variable
from ko_tui.texts.i18n import N_, tr

_Ports = tuple[PortRange, ...]
_States = Mapping[OpeningState, PacketSet]
_EXAMPLE_PORT = 80
_EXTERNAL = N_("external {network}")
_TRANSLATED = N_("pods behind {network}")


def open_to(
    cluster: Cluster, subject: Endpoint, is_source: Callable[[Endpoint], bool] | None, family: int = 0
) -> OpenPorts:
    """Return who can connect to the addresses of an endpoint; without a filter also from outside. Raises KoError."""
    roster = Roster([*cluster.inventory().endpoints, subject])
    own = roster.bit(subject)
    sources = roster.mask(
        each for each in filter(is_source, roster.senders) if each.pod_key != subject.pod_key
    )
    if is_source and not sources:
        raise UsageError(tr("No source matches."), tr("Choose other sources, or omit them to use all."))
    table = _Table(roster, subject, is_egress=False)
    for ports in each_family(cluster, roster, own, family):
        with ports.space.bounded():
            addressed = ports.addressed_to([subject])
            for state, connections in _inbound(
                ports, own, addressed & ports.sent_by(sources), Extent.REPLIES
            ).items():
                for ranges, peers in ports.by_ports(connections, Variable.SENDER):
                    table.add(ports, state, ranges, list(roster.members(ports.senders(peers))))
            if is_source is None and subject.kind != "node":
                outside = addressed - ports.sets.from_inside
                table.add_outside(ports, _inbound(ports, own, outside, Extent.REQUESTS), outside, _EXTERNAL)
            table.add_portless(ports, sources)
    return OpenPorts(subject.key, "ingress", table.openings(PeerNames(cluster, roster, subject)))


def open_from(cluster: Cluster, subject: Endpoint) -> OpenPorts:
    """Return the pods, nodes, Services and addresses outside that a pod or VM can connect to. Raises KoError."""
    roster = Roster([*cluster.inventory().endpoints, subject])
    own = roster.bit(subject)
    table = _Table(roster, subject, is_egress=True)
    for ports in each_family(cluster, roster, own):
        with ports.space.bounded():
            states = _outbound(ports, own)
            for receivers, addressed in _receivers(ports, own):
                owners = {address: each for each in receivers for address in each.ips}
                for state, connections in states.items():
                    for ranges, peers in ports.by_ports(connections & addressed, Variable.DESTINATION):
                        table.add(
                            ports, state, ranges, [owners[address] for address in ports.addresses(peers)]
                        )
            translated = ports.sets.accepted(ports.sent_by(own))
            for label, part in ((_TRANSLATED, translated), (_EXTERNAL, ~translated)):
                table.add_outside(ports, _within(states, part), ports.sets.to_outside, label)
            table.add_portless(ports, roster.all & ~own)
    return OpenPorts(subject.key, "egress", table.openings(PeerNames(cluster, roster, subject)))


def _inbound(ports: AllPorts, own: int, connections: PacketSet, extent: Extent) -> _States:
    evaluation = ports.evaluate(connections, extent)
    arrived = ports.reaching(own, connections, extent)
    unenforced = ports.sent_by(ports.unenforced(ports.roster.all, "egress"))
    states: _States = {
        "undecided": undecided(evaluation),
        "unbound": arrived if own & ports.unbound else arrived & ports.sent_by(ports.unbound),
        "unenforced": arrived if ports.unenforced(own, "ingress") else arrived & unenforced,
        "allowed": arrived & evaluation.with_fate(Fate.DELIVERED),
        "leaves": ports.leaving(evaluation) & ports.routed_to(own)
        | arrived & ports.leaving(evaluation, is_reply=True),
        "no_reply": arrived,
    }
    return _with_partly(ports, _first_states(states, connections & ports.usual))


def _outbound(ports: AllPorts, own: int) -> _States:
    sent = ports.sent_by(own)
    evaluation = ports.evaluate(sent)
    returning = ports.sets.returning(sent)
    lasting = sent & ports.usual - ports.sets.stalled(evaluation)
    states = _first_states(_sent_states(ports, own, evaluation), lasting - returning)
    if hairpins := returning & evaluation.backends.packets & lasting:
        to_itself = _sent_states(ports, own, ports.evaluate(hairpins, Extent.HAIRPINS))
        for state, connections in _first_states(to_itself, hairpins).items():
            states[state] |= connections
    states["leaves"] -= _to_empty_services(ports, states["leaves"])
    return _with_partly(ports, states)


def _sent_states(ports: AllPorts, own: int, evaluation: Evaluation) -> _States:
    sent = ports.sent_by(own)
    answered = evaluation.with_fate(Fate.DELIVERED, Fate.ANSWERED)
    unanswered = evaluation.endings.where(lambda ending: ending.is_reply).packets & ports.reaching(
        ports.roster.all, sent
    )
    left = ports.leaving(evaluation) | ports.leaving(evaluation, is_reply=True)
    external = ports.sets.to_outside - ports.sets.accepted(sent)
    passed = answered | unanswered | left
    unenforced = ports.reaching(ports.unenforced(ports.roster.all, "ingress"), sent)
    return {
        "undecided": undecided(evaluation),
        "unbound": passed if own & ports.unbound else ports.reaching(ports.unbound, sent),
        "unenforced": passed if ports.unenforced(own, "egress") else unenforced,
        "allowed": answered | (left & external),
        "leaves": left,
        "no_reply": unanswered,
    }


def _first_states(states: _States, connections: PacketSet) -> dict[OpeningState, PacketSet]:
    """Give each connection the first state that has it."""
    disjoint = {}
    for state, members in states.items():
        disjoint[state] = connections & members
        connections -= members
    return disjoint


def _with_partly(ports: AllPorts, states: _States) -> _States:
    """Return the states in which a port is allowed only if it is for all ephemeral source ports and next hops."""
    space = ports.space
    allowed = states["allowed"]
    failing = space.between(Variable.SOURCE_PORT, *EPHEMERAL_PORTS) - allowed
    unreliable = space.without(failing, Variable.SOURCE_PORT, Variable.NEXT_HOP)
    return {**_within(states, unreliable), "allowed": allowed - unreliable, "partly": allowed & unreliable}


def _within(states: _States, connections: PacketSet) -> _States:
    return {state: members & connections for state, members in states.items()}


def _served(ports: AllPorts) -> Iterator[tuple[Endpoint, str, PacketSet]]:
    """Yield each Service with the name of each port, and the connections to that."""
    on = cache(ports.sets.on)
    for service in ports.roster.endpoints.values():
        if service.kind == "service" and is_plain_address(address := service.ip(ports.family)):
            for port in service_ports(service):
                yield service, port.name, ports.sets.to(address) & on(port.protocol, port.number)


def _to_empty_services(ports: AllPorts, connections: PacketSet) -> PacketSet:
    """Return those of some connections whose Service has no ready endpoint, so that no proxy serves it either."""
    served = [(service, port, packets) for service, port, packets in _served(ports) if packets & connections]
    if len(served) > FEW_SERVICES:
        list_in_parallel(ports.cluster, ["EndpointSlice"])
    return ports.space.union(
        packets
        for service, port, packets in served
        if read_or(False, lacks_ready_endpoint, ports.cluster, service, port, ports.family)
    )


def _receivers(ports: AllPorts, own: int) -> Iterator[tuple[Sequence[Endpoint], PacketSet]]:
    """Yield endpoints with distinct addresses, and the connections of one sender that are meant for them."""
    roster = ports.roster
    sent = ports.sent_by(own)
    unknown = undecided(ports.evaluate(sent))
    for vpc in ports.vpcs:
        others = vpc & ~own
        members = list(roster.members(others))
        yield (
            members,
            ports.addressed_to(members) & (ports.reaching(others, sent) | ports.routed_to(others) | unknown),
        )
    served = list(_served(ports))
    yield [service for service, _, _ in served], ports.space.union(packets for _, _, packets in served)


class _Table:
    """Collects the ports of each peer, and groups the peers that have the same."""

    def __init__(self, roster: Roster, subject: Endpoint, *, is_egress: bool) -> None:
        self._roster = roster
        self._subject = subject
        self._is_egress = is_egress
        self._by_family = defaultdict[tuple[OpeningState, str], dict[int, _Ports]](dict)
        self._outside: list[Opening] = []

    def add(self, ports: AllPorts, state: OpeningState, ranges: _Ports, peers: Sequence[Endpoint]) -> None:
        for peer in peers:
            self._by_family[state, peer.key][ports.family] = ranges

    def add_portless(self, ports: AllPorts, peers: int) -> None:
        """Add the peers for which there are no flows, because either end has no logical port."""
        roster = self._roster
        peers &= (
            roster.with_family[ports.family] if roster.bit(self._subject) & ports.portless else ports.portless
        )
        self.add(ports, "unbound", port_ranges(ports.sets, ports.any_port), list(roster.members(peers)))

    def add_outside(self, ports: AllPorts, states: _States, outside: PacketSet, label: str) -> None:
        """Add the addresses that are in no overlay subnet of the subject's VPC."""
        subnets = {
            each.cidr for each in self._roster.senders if each.vpc == self._subject.vpc and not each.vlan
        }
        outside &= ports.usual - ports.sets.outside_in(parse_networks(",".join(subnets)))
        every = ports.space.project(outside, Variable.OUTSIDE)
        for state, connections in states.items():
            for ranges, peers in ports.by_ports(connections & outside, Variable.OUTSIDE):
                networks = ports.networks(peers, every - peers)
                excluded = ports.networks(every - peers, peers)
                if len(excluded) < len(networks):
                    networks = [ANY_NETWORK[ports.family]]
                else:
                    excluded = []
                example = ports.example(
                    connections & outside & peers, Extent.REPLIES if self._is_egress else Extent.REQUESTS
                )
                names = _outside_names(label, networks, excluded)
                request = ports.request(example) if example else None
                self._outside.append(Opening(state, ranges, names, (), networks, excluded, request))

    def openings(self, names: PeerNames) -> list[Opening]:
        groups = defaultdict[tuple[OpeningState, _Ports, int], list[Endpoint]](list)
        for (state, key), by_family in self._by_family.items():
            peer = self._roster.endpoints[key]
            shared = (family for family in (4, 6) if peer.ip(family) and self._subject.ip(family))
            for family, ranges in _common_first(dict.fromkeys(shared, ()) | by_family):
                groups[state, ranges, family].append(peer)
        inside = [
            self._opening(state, [replace(each, family=family) for each in ranges], peers, names)
            for (state, ranges, family), peers in groups.items()
        ]
        return sorted(
            [*inside, *self._outside],
            key=lambda each: (
                get_args(OpeningState).index(each.state),
                not each.endpoints,
                each.ports[0].family,
                -len(each.endpoints),
            ),
        )

    def _opening(
        self, state: OpeningState, ranges: Sequence[PortRange], peers: Sequence[Endpoint], names: PeerNames
    ) -> Opening:
        services = sorted(peer.key for peer in peers if peer.kind == "service")
        mask = self._roster.mask(peer for peer in peers if peer.kind != "service")
        peer = min(peers, key=lambda each: (each.kind != "pod", bool(each.attached)))
        source, destination = (self._subject, peer) if self._is_egress else (peer, self._subject)
        first = ranges[0]
        port = min(max(first.low, _EXAMPLE_PORT), first.high)
        example = TraceRequest(source.key, destination.key, first.protocol, port, family=first.family)
        return Opening(
            state, ranges, [*names.of(mask), *services], sorted(each.key for each in peers), example=example
        )


def _common_first(by_family: Mapping[int, _Ports]) -> Iterator[tuple[int, _Ports]]:
    """Yield the ranges of each IP family. If the other has all those of one, these come first, as family 0."""
    common = min(by_family.values(), key=len)
    if common and all(set(common) <= set(ranges) for ranges in by_family.values()):
        yield 0, common
    else:
        common = ()
    for family, ranges in by_family.items():
        if rest := tuple(each for each in ranges if each not in common):
            yield family, rest


def _outside_names(label: str, networks: Sequence[str], excluded: Sequence[str]) -> list[str]:
    names = [tr(label, network=network) for network in networks]
    return [tr("{group} (except {names})", group=names[0], names=", ".join(excluded))] if excluded else names
