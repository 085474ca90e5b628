"""Find routes and router policies that cannot work, although OVN matches the objects."""

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from typing import Self

from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.access.kinds.vpcs import Vpc
from ko_tui.backend.model.fact import fact
from ko_tui.backend.model.facts.controller import controller_release
from ko_tui.backend.model.facts.nat import Translation, translations
from ko_tui.backend.model.facts.ports import binding
from ko_tui.backend.model.facts.static_routes import (
    POD_GATEWAY_PRIORITY,
    LoopingPolicy,
    LoopingRoute,
    UnusedRoute,
    looping_routes,
    router_rows,
    unused_routes,
)
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.path import PacketPath
from ko_tui.backend.model.problem import ROW, Cost, ObjectKey, Problem, Subject
from ko_tui.backend.model.releases import is_modelled
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.network.objects.subject import OBJECT_DELAY
from ko_tui.ovn.addresses import in_networks
from ko_tui.ovn.effects import Effect
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.ovsdb.rows import many
from ko_tui.texts.i18n import N_, tr

ROUTES = N_("routes")
_UNUSED_ROUTE_TEXTS = {
    "network": N_("{prefix} → {hop}: no network of the router contains the next hop"),
    "policy": N_("policy {prefix} → {hop}: no network of the router contains the next hop"),
    "switch": N_("{prefix} → {hop}: the router's port to the next hop is not attached to a switch"),
    "transit": N_("{prefix} → {hop}: learned by ovn-ic, and its transit switch is gone"),
}


class LogicalRouter(Subject, frozen=True):
    """The router of the Vpc with the same name."""

    cost = Cost.EXTRA_READS
    object_kinds = ("Vpc",)

    @classmethod
    def all(cls, model: Model) -> Iterable[Self]:
        return [cls(name, "") for name in _row_counts(model)]

    @classmethod
    def of_objects(cls, model: Model, keys: Collection[ObjectKey], cost: Cost) -> Iterable[Self]:
        return [cls(name, "") for _, name in keys]

    @property
    def owner(self) -> ObjectRef:
        return ObjectRef("Vpc", self.name)


class DeadRoute(Problem, frozen=True):
    key = "route.unused"
    title = N_("Router {name} does not use a route")
    many = N_("{count} routes are not used")
    evidence = "{seen}"
    impact = N_("Packets take another route, or are dropped.")
    advice = N_(
        "Correct its next hop, or connect the router to that network by a subnet, a peering or enableExternal: "
        "kubectl edit vpc {name}"
    )
    prefix: str
    hop: str
    seen: str

    @property
    def label(self) -> str:
        return f"{self.subject.name} {self.prefix}"

    @property
    def waits_for(self) -> Sequence[ObjectKey]:
        return [(ROW, self.subject.name)]


class DeadTransitRoute(DeadRoute, frozen=True):
    advice = N_(
        "Check that ovn-ic is running, and that the interconnection still exists. To list its routes: ko-tui "
        "nbctl lr-route-list {name}"
    )


class NoExternalPort(DeadRoute, frozen=True):
    packet_effect = Effect.STOPS
    title = N_("Router {name} has no port to subnet {subnet}, which has its next hop {hop}")
    advice = N_(
        "The Vpc has enableExternal, so kube-ovn-controller creates the port to its external subnet. Check its log, "
        "and which subnet that is: kubectl describe vpc {name}"
    )
    subnet: str

    def affects(self, path: PacketPath) -> bool:
        return self.hop in path.next_hops


class OwnHop(Problem, frozen=True):
    key = "route.own_hop"
    packet_effect = Effect.STOPS
    title = N_("A policy of router {name} has the router's own address as its next hop")
    many = N_("{count} router policies have their router's own address as the next hop")
    evidence = N_("policy {match} → {hop}")
    impact = N_("The packets that match it are lost.")
    advice = N_(
        "Correct its next hop: in OVN if it was added by hand, otherwise with kubectl edit vpc {name}"
    )
    match: str
    hop: str
    priority: int

    @property
    def label(self) -> str:
        return f"{self.subject.name} {self.match}"

    def affects(self, path: PacketPath) -> bool:
        return path.reroute == (self.priority, self.match)


class OwnHopOfPod(OwnHop, frozen=True):
    advice = N_(
        "Set external-gw-addr in ConfigMap ovn-external-gw-config, or the pod's annotation north_gateway, to "
        "the physical gateway. Then recreate the pod ({interrupts_pod})."
    )


class OwnHopOfRoute(OwnHop, frozen=True):
    """Only for a gateway port: elsewhere, such a route is a usual placeholder that policies override."""

    title = N_("A route of router {name} has the router's own address {hop} as its next hop")
    many = N_("{count} routes have their router's own address as the next hop")
    evidence = "{match} → {hop}"
    advice = N_(
        "Use the address of the physical gateway, in the staticRoutes of Vpc {name} or as external-gw-addr in "
        "ConfigMap ovn-external-gw-config."
    )

    def affects(self, path: PacketPath) -> bool:
        return self.hop in path.next_hops


class EmptyRouter(Problem, frozen=True):
    key = "router.policies"
    title = N_("Router {name} lacks policies or routes")
    evidence = N_("{policies} policies, {routes} routes")
    impact = N_("Pods cannot reach nodes or external addresses.")
    advice = N_(
        "kube-ovn-controller writes them. Read its log: kubectl logs -n {namespace} -l app=kube-ovn-controller "
        "--tail=200"
    )
    policies: int
    routes: int


class NatWithoutGateway(Problem, frozen=True):
    """The router then has no flows for its NAT rules (ovn-nb(5), Logical_Router, nat)."""

    key = "router.no_gateway"
    packet_effect = Effect.STOPS
    delay = OBJECT_DELAY
    title = N_("Router {name} does not translate addresses: its port {port} has no gateway node")
    many = N_("The external ports of {count} routers have no gateway node")
    impact = N_("External connections through it fail.")
    advice = N_(
        "List the gateway nodes (label ovn.kubernetes.io/external-gw=true): ko-tui nbctl "
        "lrp-get-gateway-chassis {port}"
    )
    port: str
    rules: Sequence[Translation]

    def affects(self, path: PacketPath) -> bool:
        port, source = path.untranslated
        return port == self.port and any(
            path.destination == rule.external or in_networks(source, rule.logical) for rule in self.rules
        )


@fact(ROUTES)
def _row_counts(model: Model) -> Mapping[str, tuple[int, int]]:
    """Return the numbers of policies and of routes, by router."""
    rows = router_rows(model.cluster)
    return {row["name"]: (len(many(row["policies"])), len(many(row["static_routes"]))) for row in rows}


@fact(ROUTES)
def _faulty_routes(model: Model) -> Sequence[UnusedRoute | LoopingPolicy | LoopingRoute]:
    return [*unused_routes(model.cluster), *looping_routes(model.cluster)]


@fact(ROUTES)
def _release(model: Model) -> tuple[int, int] | None:
    return controller_release(model.cluster)


@LogicalRouter.check
def check_next_hops(model: Model, router: LogicalRouter) -> Iterator[Problem]:
    """Check that the router can reach the next hop of each route and policy."""
    for route in (route for route in _faulty_routes(model) if route.router == router.name):
        if isinstance(route, LoopingPolicy):
            loop = OwnHopOfPod if route.priority == POD_GATEWAY_PRIORITY else OwnHop
            yield loop(router, route.match, route.hop, route.priority)
        elif isinstance(route, LoopingRoute):
            if binding(model, f"cr-{route.port}"):
                yield OwnHopOfRoute(router, route.prefix, route.hop, priority=0)
        elif route.has_valid_hop and route.why != "bfd":
            yield _dead_route(model, router, route)


def _dead_route(model: Model, router: LogicalRouter, route: UnusedRoute) -> Problem:
    seen = tr(_UNUSED_ROUTE_TEXTS[route.why], prefix=route.prefix, hop=route.hop)
    if subnet := read_or("", _detached_subnet, model, route):
        return NoExternalPort(router, route.prefix, route.hop, seen, subnet)
    variant = DeadTransitRoute if route.why == "transit" else DeadRoute
    return variant(router, route.prefix, route.hop, seen)


def _detached_subnet(model: Model, route: UnusedRoute) -> str:
    """Return the underlay subnet with the next hop, if the Vpc has enableExternal but no port there; otherwise ""."""
    vpc = model.object(Vpc, route.router)
    if vpc is None or not vpc.spec.enable_external:
        return ""
    for subnet in model.objects(Subnet):
        if subnet.spec.vlan and in_networks(route.hop, subnet.spec.cidr_block):
            return "" if binding(model, f"{vpc.name}-{subnet.name}") else subnet.name
    return ""


@LogicalRouter.check
def check_default_router(model: Model, router: LogicalRouter) -> Iterator[Problem]:
    """Check that the default router has policies and routes. For a recorded release, each row is compared."""
    counts = _row_counts(model).get(router.name)
    if (
        counts
        and 0 in counts
        and router.name == model.flags.cluster_router
        and not is_modelled(_release(model))
    ):
        yield EmptyRouter(router, *counts)


@LogicalRouter.check
def check_external_ports(model: Model, router: LogicalRouter) -> Iterator[Problem]:
    """Check that a port has a gateway node if NAT rules use addresses of its network."""
    for name, rules in translations(model).items():
        port = binding(model, name) if rules[0].router == router.name else None
        if port and port.type == "patch" and not binding(model, f"cr-{name}"):
            yield NatWithoutGateway(router, name, rules)
