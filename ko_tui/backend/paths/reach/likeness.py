"""Group the endpoints that can share one diagnosis.

A diagnosis reads the path of a packet, and some facts about its two ends. This module lists those facts. If a new rule
reads another one, add it here: ``test_grouping_the_sources_changes_no_answer`` fails for the rule's example until then.
"""

from collections.abc import Container, Hashable, Sequence
from functools import cache, partial
from typing import NamedTuple

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.progress import check_cancelled
from ko_tui.backend.model.checks import check_subjects, with_dependencies
from ko_tui.backend.model.facts.nodes import chassis_of
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.problem import Problem
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.network.gateways.learned_routes import competing_routes
from ko_tui.backend.network.nodes.overload import ZoneFull
from ko_tui.backend.network.nodes.subject import NodeSubject
from ko_tui.backend.network.policies.unchecked import unchecked_policies
from ko_tui.backend.network.ports.subject import Nic, needs_port
from ko_tui.util.bit_masks import masks_by_key


class Kinds(NamedTuple):
    """Masks of endpoints that are alike: for packets that an ACL drops, and for those that travel on."""

    when_dropped: Sequence[int]
    when_passed: Sequence[int]


def kinds_of(model: Model, endpoints: Sequence[Endpoint], unusual: Container[str]) -> Kinds:
    """Return which endpoints are alike. One with an ``unusual`` address is like no other."""
    conditions = _conditions(model, endpoints)
    settings = cache(partial(_node_settings, model))
    contested = {route.router for route in read_or((), competing_routes, model)}
    when_dropped = []
    when_passed = []
    for endpoint in endpoints:
        check_cancelled()
        has_own_routes = endpoint.vlan or endpoint.kind in ("node", "attachment")
        routes = has_own_routes and (
            endpoint.kind,
            endpoint.switch,
            endpoint.has_default_route,
            settings(endpoint.node),
        )
        state = (
            conditions.get(endpoint.key),
            endpoint.in_guest == "absent",
            *(address for address in endpoint.ips if address in unusual),
        )
        other_vpcs = tuple(nic.vpc for nic in endpoint.attached if nic.vpc != endpoint.vpc)
        when_dropped.append((endpoint.vpc, other_vpcs, routes, state))
        switch = endpoint.vpc in contested and endpoint.switch  # only routed packets meet a learned route
        when_passed.append(
            (
                when_dropped[-1],
                switch,
                settings(endpoint.node),
                read_or(None, unchecked_policies, model.cluster, endpoint),
            )
        )
    return Kinds(list(masks_by_key(when_dropped).values()), list(masks_by_key(when_passed).values()))


def _node_settings(model: Model, node: str) -> Hashable:
    chassis = read_or(None, chassis_of, model, node)  # each trace reports a failure
    return chassis and (chassis.tunnel_types, frozenset(chassis.bridges or ()), chassis.in_userspace)


def _conditions(model: Model, endpoints: Sequence[Endpoint]) -> dict[str, Hashable]:
    """Return, by the key of an endpoint, the faulty or unread subjects that it depends on. Healthy ones have no key."""
    nics = list(map(Nic.of, filter(needs_port, endpoints)))
    result = check_subjects(model, nics)
    problems = [*result.problems, *result.expected, *result.passing]
    problems = [problem for problem in problems if problem.packet_effect is not None]
    nodes = {node for problem in problems if len(problem.nodes) > 1 for node in problem.nodes}
    node_ports = {
        nic for nic in nics if nic.endpoint.kind == "node"
    }  # their pods leave the cluster through them
    nodes.update(problem.subject.node for problem in problems if problem.subject in node_ports)
    nodes.update(error.node for error in result.errors if error.withholds_verdict and error.node)
    special = {*(problem.subject for problem in problems), *map(NodeSubject.named, nodes)}
    special.update(_with_full_zones(nics, problems))
    if not special:
        return {}
    affecting = ((nic.name, special.intersection(with_dependencies(model, [nic]))) for nic in nics)
    return {key: frozenset(subjects) for key, subjects in affecting if subjects}


def _with_full_zones(nics: Sequence[Nic], problems: Sequence[Problem]) -> list[Nic]:
    ports = {problem.port for problem in problems if isinstance(problem, ZoneFull)}
    return [nic for nic in nics if nic.endpoint.lsp in ports]
