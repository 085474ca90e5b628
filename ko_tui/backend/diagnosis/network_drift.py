"""Find whether a traced packet depends on a row of a Subnet, Vpc, gateway, NAT rule or Service that differs in OVN.

The northbound database is read only if the packet's way gives a reason to suspect one of these objects.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from msgspec.structs import replace

from ko_tui.backend.cluster.listing import list_objects
from ko_tui.backend.diagnosis.model import Diagnosis
from ko_tui.backend.diagnosis.service_rules import has_unused_endpoints
from ko_tui.backend.diagnosis.traced_packet import WORKLOAD_KINDS, TracedPacket
from ko_tui.backend.network.difference import Difference, owner_ref
from ko_tui.backend.drift.findings import difference_findings
from ko_tui.backend.finding import Finding, Severity
from ko_tui.backend.kinds.registry import OVN_NAT_KINDS
from ko_tui.backend.kinds.vpcs import Vpc
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.rows import address_set
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.writers.load_balancers import BALANCER
from ko_tui.backend.writers.topology_rows import POLICY, ROUTE, SWITCH
from ko_tui.i18n import join, tr
from ko_tui.ovn.language.match_parser import ExpressionError, parse
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.simulate.clauses import state_of
from ko_tui.ovn.simulate.matching import Scope, UnknownName, compile_match
from ko_tui.ovn.versions import DEFAULT

_EXPLAINED = frozenset({"acl", "no_ready_endpoint", "ended_pod", "port_not_served", "to_itself"})
"""The reasons for a loss that no row of a switch or router can be behind."""
_DECIDING_STAGES = {POLICY: "lr_in_policy", ROUTE: "lr_in_ip_routing"}
_PATH_CASES = frozenset({"switch", "router", "router_port", "peering", "external", "localnet"})


def find_network_drift(trace: TracedPacket, model: Model, decision: Diagnosis) -> Finding | None:
    """Return the first difference that changes the way of a packet, as a warning with one line of text; or None."""
    if model.cluster.is_past or decision.of_packet.key in _EXPLAINED or not trace.flows.stages:
        return None
    if decision.of_packet.key == "other_vpc" and not _are_peers(trace, model):
        return None
    way = _Way(trace, model, is_lost=not decision.arrives and not _reaches_destination(trace))
    return way.find()


def _are_peers(trace: TracedPacket, model: Model) -> bool:
    """Return whether the sender's Vpc has a peering with the receiver's."""
    vpcs = (vpc for vpc in list_objects(model.cluster, "Vpc", []) or () if vpc.name == trace.source.vpc)
    return any(peering.remote_vpc == trace.destination.vpc for vpc in vpcs for peering in Vpc(vpc).peerings)


def _reaches_destination(trace: TracedPacket) -> bool:
    """Return whether the flows deliver a packet to the port that it is for. Only a node can then lose it."""
    return trace.destination.lsp in trace.outputs


class _Way:
    """The way of a packet through the switches and routers."""

    def __init__(self, trace: TracedPacket, model: Model, *, is_lost: bool) -> None:
        self._trace = trace
        self._model = model
        self._cluster = model.cluster
        self._is_lost = is_lost
        self._leaves = trace.goes_to_nodes or trace.goes_to_physical_network
        stages = trace.flows.stages
        self._routers = list(
            dict.fromkeys(step.datapath for step in stages if step.stage.name.startswith("lr_"))
        )

    def find(self) -> Finding | None:
        suspects = list(self._suspects())
        if not suspects:
            return None
        from ko_tui.backend.drift.compare import drift_of  # loads all comparisons

        differences = drift_of(self._cluster, suspects).differences
        for finding in difference_findings(filter(self._concerns, differences), self._cluster.namespace):
            title = tr("{name}: {text}.", name=finding.title, text=finding.evidence)
            return replace(finding, severity=Severity.WARNING, title=join(" ", (title, finding.effect)))
        return None

    def _suspects(self) -> Iterator[ObjectRef]:
        trace = self._trace
        lacks_balancer = trace.misses_load_balancer and self._model.flags.enable_lb is not False
        if trace.is_service_request and (
            lacks_balancer or self._is_lost or has_unused_endpoints(trace, self._model)
        ):
            yield ObjectRef("Service", trace.destination.name, namespace=trace.destination.namespace)
        is_detour = (
            self._leaves and trace.destination.kind in WORKLOAD_KINDS and not trace.destination.host_network
        )
        if self._is_lost or lacks_balancer or is_detour:
            yield from (
                ObjectRef("Vpc", name) for name in (trace.source.vpc, trace.destination.vpc, *self._routers)
            )
            yield from (ObjectRef("Subnet", name) for name in (trace.source.switch, trace.destination.switch))
            yield ObjectRef("Node", trace.destination.node)
        else:
            yield from (ObjectRef("Vpc", name) for name in self._routers if self._ignores_spec(name))
        if self._routers and trace.destination.kind == "address":
            yield from self._gateways()

    def _gateways(self) -> Iterator[ObjectRef]:
        """Yield the egress gateways and, if the packet is not translated, the NAT rules."""
        is_translated = self._trace.last_address("src") not in ("", self._trace.packet.ip_src)
        has_external_port = self._trace.goes_to_physical_network or self._is_lost

        for kind in ("VpcEgressGateway", *(OVN_NAT_KINDS if has_external_port and not is_translated else ())):
            yield from (owner_ref(kind, item) for item in list_objects(self._cluster, kind, []) or ())

    def _ignores_spec(self, router: str) -> bool:
        """Return whether a route or policy in a Vpc's spec matches the packet, and outranks the one that it took."""
        items = list_objects(self._cluster, "Vpc", []) or ()
        vpc = Vpc(next((item for item in items if item.name == router), KubeObject()))
        rules = [(POLICY, policy.priority, policy.match) for policy in vpc.policy_routes]
        from ko_tui.backend.network.subnets.rows.effects import route_match  # loads all writers
        from ko_tui.backend.writers.vpcs import own_routes  # loads all writers

        rules += [(ROUTE, *route_match(route.prefix, route.policy)) for route in own_routes(vpc)]
        return any(
            rank > self._rank(router, table) and self._matches(match, {}) for table, rank, match in rules
        )

    def _rank(self, router: str, table: str) -> int:
        """Return the priority of the policy, or the prefix length of the route, that the packet took; -1 for none."""
        stages = (step.stage for step in self._trace.flows.stages if step.datapath == router)
        stage = next((stage for stage in stages if stage.name == _DECIDING_STAGES[table]), None)
        if stage is not None and table == POLICY:
            return stage.priority or -1
        length = re.search(r"dst == \S+/(\d+)", stage.match) if stage else None
        return int(length[1]) if length else -1

    def _concerns(self, difference: Difference) -> bool:
        trace = self._trace
        facts: Mapping[str, Any] = difference.facts
        if difference.key == "drift.service":
            return (facts.get("protocol"), facts.get("port")) == (
                trace.packet.protocol,
                trace.packet.dst_port,
            )
        if difference.case == "balancer":
            on_way = difference.table == BALANCER or (difference.table, difference.row) == (
                SWITCH,
                trace.source.switch,
            )
            return on_way and trace.misses_load_balancer and facts.get("protocol") == trace.packet.protocol
        if difference.case in _PATH_CASES:
            return self._is_lost or self._leaves
        if facts.get("router") not in self._routers:
            return False
        if "match" not in facts:  # a member of an egress gateway's port group
            return difference.key == "drift.egress_gateway" and trace.source.key in difference.affected
        has_rank = difference.table in _DECIDING_STAGES
        if has_rank and facts["rank"] < self._rank(facts["router"], difference.table):
            return False
        return self._matches(facts["match"], facts["sets"])

    def _matches(self, match: str, sets: Mapping[str, Sequence[str]]) -> bool:
        """Return whether the packet matches. ``sets`` replace the address sets of OVN that have their names."""

        def members(name: str) -> tuple[str, ...]:
            return tuple(sets[name] if name in sets else address_set(self._model, name) or ())

        scope = Scope(DEFAULT, members, lambda _: (), lambda _: None, bool)
        try:
            return bool(compile_match(parse(match), scope)(state_of(self._trace.packet)))
        except (ExpressionError, UnknownName):
            return False
