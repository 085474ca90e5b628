"""Name the route or policy that sends a packet the wrong way, with its owner and what it overrides.

A router looks up its routes first. A policy can then replace the next hop (ovn-nb(5), Logical_Router_Policy).
"""

from ko_tui.backend.access.cluster.endpoints import NODE_PORT, Endpoint
from ko_tui.backend.model.flows.owners import flow_objects
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.paths.diagnosis.traced_packet import TracedPacket, chosen_hop, has_several_hops
from ko_tui.backend.paths.faults import Composed
from ko_tui.ovn.addresses import in_networks
from ko_tui.ovn.effects import Effect
from ko_tui.ovn.explain.objects import owner_label
from ko_tui.ovn.output.trace_model import Stage
from ko_tui.texts.i18n import N_, join, tr
from ko_tui.util.regex import regex

ROUTE_PREFIX = regex(r"ip[46]\.(src|dst) == ([\da-f.:]+/(\d+))")
_ALLOW = N_(
    "Add an entry to spec.policyRoutes with action allow, match {match} and a priority above {priority}: kubectl "
    "edit vpc {router}"
)
_ROUTE_AND_ALLOW = N_(
    "Add a route to spec.staticRoutes, and an entry to spec.policyRoutes with action allow, match {match} and a "
    "priority above {priority}: kubectl edit vpc {router}"
)


def rerouting_policy(trace: TracedPacket, router: str) -> Stage | None:
    """Return the stage in which a policy of a router gives the packet its next hop."""
    stages = (step.stage for step in trace.flows.stages if step.datapath == router)
    policies = (stage for stage in stages if stage.name == "lr_in_policy")
    return next((stage for stage in policies if chosen_hop(stage) or has_several_hops(stage)), None)


def is_specific_route(stage: Stage) -> bool:
    """Return whether a stage has a route by destination, other than a default route."""
    prefix = ROUTE_PREFIX.search(stage.match) if stage.name == "lr_in_ip_routing" else None
    return prefix is not None and prefix[1] == "dst" and prefix[3] != "0"


class Diverted(Composed, frozen=True):
    """A route or policy sends the packet to another port than that of its destination."""

    key = "diverted"
    title: str
    advice: str
    packet_effect: Effect
    router: str
    port: str


def diversion(
    trace: TracedPacket, model: Model, end: Endpoint, port: str, verdict: Effect
) -> Diverted | None:
    """Return what makes the last router send a packet for ``end`` to another port; None if it passes no router."""
    route = next(
        (step for step in reversed(trace.flows.stages) if step.stage.name == "lr_in_ip_routing"), None
    )
    if route is None:
        return None
    router = route.datapath
    place = (
        tr("node {name}", name=port.removeprefix(NODE_PORT))
        if trace.goes_to_nodes
        else f"{port} ({trace.last_hop})"
    )
    values = {"router": router, "port": place, "end": end.display_key}
    if policy := rerouting_policy(trace, router):
        title = tr(
            "Policy {priority} ({match}) on {router} sends it to {port}, not to {end}.",
            priority=policy.priority,
            match=policy.match,
            **values,
        )
        title = join(" ", (title, _describe_override(model, policy, route.stage)))
        match = f"ip{trace.packet.family}.dst == {_network_of(end, trace.last_address())}"
        template = _ALLOW if is_specific_route(route.stage) else _ROUTE_AND_ALLOW
        advice = tr(template, match=match, priority=policy.priority, router=router)
    else:
        title = tr(
            "Route {route} on {router} sends it to {port}, not to {end}.",
            route=route_name(route.stage),
            **values,
        )
        advice = tr(
            "Narrow the route, or add one to {address} that outranks it: kubectl edit vpc {router}",
            address=trace.last_address(),
            router=router,
        )
    if not trace.goes_to_nodes:
        advice = join(" ", (tr("Whether that pod forwards it was not checked."), advice))
    return Diverted(title, advice, verdict, router, port)


def _network_of(end: Endpoint, address: str) -> str:
    return next((cidr for cidr in end.cidr.split(",") if in_networks(address, cidr)), address)


def _describe_override(model: Model, policy: Stage, route: Stage) -> str:
    rows = read_or(None, flow_objects, model.cluster, [policy.uuid]) if policy.uuid else None
    row = rows.get(policy.uuid) if rows else None
    if row is None or row.owner is None or row.owner.kind == "Vpc":  # that may only be its router
        return tr("It overrides route {route}.", route=route_name(route))
    return tr(
        "It belongs to {owner}, and overrides route {route}.",
        owner=owner_label(row),
        route=route_name(route),
    )


def route_name(route: Stage) -> str:
    """Return the route of a flow as ``10.0.0.0/8 → 10.16.0.9``."""
    prefix = ROUTE_PREFIX.search(route.match)
    if prefix is None:
        return route.match
    name = prefix[2] if prefix[1] == "dst" else f"src-ip {prefix[2]}"
    return f"{name} → {hop}" if (hop := chosen_hop(route)) else name
