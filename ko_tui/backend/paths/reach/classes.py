"""Decide which endpoints can share a traced connection: by the flows, and by all else that a diagnosis reads."""

from __future__ import annotations

from collections.abc import Callable, Collection, Hashable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import cache, partial

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint, by_address
from ko_tui.backend.access.progress import check_cancelled, step
from ko_tui.backend.model.budget import Budget
from ko_tui.backend.model.checks import check_subjects, with_dependencies
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.nodes import chassis_of
from ko_tui.backend.model.unread import UnreadError
from ko_tui.backend.network.gateways.pods import treats_alike
from ko_tui.backend.network.nodes.subject import NodeSubject
from ko_tui.backend.network.policies.unchecked import unchecked_policies
from ko_tui.backend.network.ports.subject import Nic, needs_port
from ko_tui.backend.paths.diagnosis.cause import rules_selecting
from ko_tui.backend.paths.trace.connection_check import ConnectionCheck
from ko_tui.backend.paths.trace.request import TraceRequest
from ko_tui.backend.paths.trace.simulator_cache import SIMULATOR_LOCK
from ko_tui.errors import ClusterError
from ko_tui.i18n import N_
from ko_tui.ovn.simulate.equivalence import EquivalenceClasses
from ko_tui.ovn.simulate.footprint import Footprints, TraceFootprint
from ko_tui.ovn.simulate.port_masks import Member, mask_of, set_bits
from ko_tui.ovn.simulate.simulator import Simulator
from ko_tui.util.sharing import shared

_ABOUT_MEMBERSHIP = frozenset({"no_node_policy", "not_in_group", "no_pod_policy"})
"""The keys of findings that read an address set which no flow names."""


class EndpointClasses:
    """Numbers the ``endpoints`` that have their own port, and generalizes their traced connections.

    A set of endpoints is a bit mask. Use it from one thread. Building it raises RequestCancelledError when cancelled.
    """

    def __init__(self, cluster: Cluster, simulator: Simulator, inventory: Collection[Endpoint]) -> None:
        endpoints = [endpoint for endpoint in inventory if has_own_port(endpoint)]
        self.owners = by_address(inventory)
        self.simulator = simulator
        self.endpoints = endpoints
        self._cluster = cluster
        self.numbers = {endpoint.key: number for number, endpoint in enumerate(endpoints)}
        model = current_model(cluster)
        if model.budget is None:  # it would query every node
            model = Model(cluster, is_narrow=True, budget=Budget())
        with step(N_("comparing ports")) as reading:
            self._conditions = {model.budget: _conditions(model, endpoints)}
            members = _members(cluster, endpoints, self._conditions[model.budget])
            classes = EquivalenceClasses(simulator.index, port_addresses(endpoints), on_flow=reading.advance)
            self._footprints = Footprints(simulator.index, members, classes, reading.advance)
        self.all = self._footprints.masks.all
        self._on_node = self.partition(self.all, lambda endpoint: endpoint.node)
        self._by_rules: dict[Hashable, dict[Hashable, int]] = {}

    def conditions(self) -> Mapping[str, Hashable]:
        """Return a value for each endpoint that a problem sets apart in the current model, by its key."""
        model = current_model(self._cluster)
        if model.budget not in self._conditions:
            self._conditions = {model.budget: _conditions(model, self.endpoints)}
        return self._conditions[model.budget]

    def mask(self, endpoints: Iterable[Endpoint]) -> int:
        """Return the mask of some endpoints."""
        return mask_of(self.numbers[endpoint.key] for endpoint in endpoints)

    def members(self, mask: int) -> Iterator[Endpoint]:
        """Yield the endpoints of a mask, in their order."""
        return map(self.endpoints.__getitem__, set_bits(mask))

    def partition(self, mask: int, key: Callable[[Endpoint], Hashable]) -> dict[Hashable, int]:
        """Return the endpoints of a mask by a key."""
        numbers: dict[Hashable, list[int]] = {}
        for number in set_bits(mask):
            numbers.setdefault(key(self.endpoints[number]), []).append(number)
        return {value: mask_of(members) for value, members in numbers.items()}

    def footprint(
        self,
        source: Endpoint,
        destination: Endpoint | None,
        check: ConnectionCheck,
        request: TraceRequest,
        addresses: Sequence[str] = (),
    ) -> TraceFootprint:
        """Return the pairs for which a checked connection stands.

        ``destination`` is None if other destinations are of no interest; its ``addresses`` are then needed.
        """
        constants = filter(None, (*addresses, request.src_ip, request.src_mac, request.dst_mac))
        number = self.numbers[source.key]
        receiver = None if destination is None else self.numbers[destination.key]
        with SIMULATOR_LOCK:
            if receiver == number and check.last_lost is None and not check.causes:
                footprint = self._footprints.of_hairpin(number, check.steps, constants)
            else:
                footprint = self._footprints.of(number, receiver, check.steps, constants)
        sources = footprint.sources & self._named_alike(source, check)
        destinations = footprint.destinations
        if destination is not None:
            destinations &= (
                1 << self.numbers[destination.key]
                if check.gateways
                else self._named_alike(destination, check)
            )
        if check.gateways:
            sources = self.mask(
                other for other in self.members(sources) if self._nat_agrees(check, source, other)
            )
        return replace(footprint, sources=sources, destinations=destinations)

    def sources(self, footprint: TraceFootprint, destination: int | None = None) -> int:
        """Return the sources whose connections to a destination, given by its number, are in a footprint."""
        return self._footprints.sources(footprint, destination)

    def _named_alike(self, end: Endpoint, check: ConnectionCheck) -> int:
        """Return the endpoints for which the texts of a check hold, once they have their names in place of ``end``."""
        members = (
            self.all if check.steps else self._on_node[end.node]
        )  # the node may have failed to find a MAC
        for finding in check.verdicts:
            if finding.key in _ABOUT_MEMBERSHIP:
                return 1 << self.numbers[end.key]
            if end.node == finding.facts.get("node") or "nodes" in finding.facts:
                members &= self._on_node[end.node]
        if check.names_rules:
            for cause in check.causes:
                if cause.facts.get("peer", {}).get("name") == end.key:
                    members &= self._selected_alike(cause, end)
        return members

    def _selected_alike(self, cause: Finding, peer: Endpoint) -> int:
        """Return the endpoints that the same rules of a policy select as a peer. Its explanation depends on that."""
        family = 6 if ":" in cause.facts["peer"]["address"] else 4
        key = (cause.cause and (cause.cause.kind, cause.cause.path), cause.facts["direction"], family)
        try:
            selecting = rules_selecting(self._cluster, cause)
        except ClusterError:
            return 1 << self.numbers[peer.key]
        if selecting is None:
            return self.all
        if key not in self._by_rules:
            self._by_rules[key] = self.partition(self.all, selecting)
        return self._by_rules[key].get(selecting(peer), 0)

    def _nat_agrees(self, check: ConnectionCheck, traced: Endpoint, source: Endpoint) -> bool:
        """Return whether the NAT gateways on the traced path treat another source's address in the same way."""
        addresses = dict(zip(traced.ips, source.ips, strict=True))
        return all(
            treats_alike(self._cluster, gateway, addresses.get(gateway.flow.source, gateway.flow.source))
            for gateway in check.gateways
        )


def _members(
    cluster: Cluster, endpoints: Sequence[Endpoint], conditions: Mapping[str, Hashable]
) -> list[Member]:
    """Return the endpoints with what, besides the flows, the rules of a diagnosis read about them."""
    model = current_model(cluster)
    settings = cache(partial(_node_settings, model))
    members = []
    for endpoint in endpoints:
        check_cancelled()
        kind = (
            (endpoint.kind, endpoint.vpc, endpoint.switch, endpoint.gateway, endpoint.cidr, endpoint.vlan),
            (
                endpoint.security_groups,
                tuple((nic.cidr, nic.has_default_route) for nic in (endpoint, *endpoint.attached)),
            ),
            settings(endpoint.node),
            conditions.get(endpoint.key),
            _outside_policies(cluster, endpoint),
        )
        members.append(Member(endpoint.lsp, _addresses(endpoint), shared(kind), endpoint.uid))
    return members


def _node_settings(model: Model, node: str) -> Hashable:
    with suppress(UnreadError):  # each trace reports that
        chassis = chassis_of(model, node)
        return chassis and (chassis.tunnel_types, frozenset(chassis.bridges or ()), chassis.in_userspace)
    return None


def _outside_policies(cluster: Cluster, endpoint: Endpoint) -> Hashable:
    with suppress(ClusterError):  # each trace reports that
        return unchecked_policies(cluster, endpoint)
    return None


def _conditions(model: Model, endpoints: Sequence[Endpoint]) -> dict[str, Hashable]:
    """Return the subjects with a problem, or a failed read, that each endpoint depends on; no entry if it has none."""
    nics = list(map(Nic.of, filter(needs_port, endpoints)))
    result = check_subjects(model, nics)
    problems = [*result.problems, *result.expected, *result.passing]
    problems = [problem for problem in problems if problem.verdict is not None]
    nodes = {node for problem in problems if len(problem.nodes) > 1 for node in problem.nodes}
    nodes.update(error.node for error in result.errors if error.withholds_verdict and error.node)
    special = {*(problem.subject for problem in problems), *map(NodeSubject.named, nodes)}
    if not special:
        return {}
    affecting = ((nic.name, special.intersection(with_dependencies(model, [nic]))) for nic in nics)
    return {key: frozenset(subjects) for key, subjects in affecting if subjects}


def has_own_port(endpoint: Endpoint) -> bool:
    """Return whether a trace can start at an endpoint. A pod on the host network is its node."""
    return bool(endpoint.lsp) and not endpoint.why_untraceable and not endpoint.host_network


def port_addresses(endpoints: Iterable[Endpoint]) -> dict[str, tuple[str, ...]]:
    """Return the IP and MAC addresses of the endpoints by the names of their logical ports."""
    return {endpoint.lsp: _addresses(endpoint) for endpoint in endpoints if endpoint.lsp}


def _addresses(endpoint: Endpoint) -> tuple[str, ...]:
    return (*endpoint.ips, endpoint.mac) if endpoint.mac else endpoint.ips
