"""Find the routes that ovn-ic has learned from another zone for addresses of a local subnet.

Kube-OVN builds ovn-ic's denylist from the Subnets (pkg/ovn_ic_controller, setAutoRoute), and would overwrite an entry
that was added by hand. tests/lab/test_interconnection.py has the real packets.
"""

from collections.abc import Iterator, Sequence
from typing import ClassVar

from ko_tui.backend.model.fact import derived, fact
from ko_tui.backend.model.facts.ports import BINDINGS, all_bindings, binding
from ko_tui.backend.model.facts.static_routes import OverlappingRoute, overlapping_routes
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.path import PacketPath
from ko_tui.backend.model.problem import Problem
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.network.gateways.routes import ROUTES, LogicalRouter
from ko_tui.ovn.addresses import in_networks
from ko_tui.ovn.effects import Effect
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.texts.i18n import N_


class LearnedLocal(Problem, frozen=True):
    """The flows of both routes have the same match and priority."""

    key = "route.learned_local"
    packet_effect: ClassVar[Effect] = Effect.MAY_STOP
    title = N_("Another zone advertises {prefix}, the network of local subnet {subnet}")
    many = N_("Other zones advertise {count} networks of local subnets")
    evidence = N_("learned by router {name}, next hop {hop}")
    impact = N_(
        "Each node may use either route. Routed traffic that works now can fail when ovn-controller restarts."
    )
    advice = N_(
        "Give the zones different networks, or set disableInterConnection: true in each such Subnet. Other zones then "
        "lose their route to it: kubectl edit subnet {subnet}"
    )
    subnet: str
    prefix: str
    hop: str

    @property
    def label(self) -> str:
        return f"{self.subnet} {self.prefix}"

    def affects(self, path: PacketPath) -> bool:
        return path.route[0] == self.prefix


class Diverted(LearnedLocal, frozen=True):
    key = "route.diverted"
    severity = Severity.CRITICAL
    packet_effect = Effect.STOPS
    title = N_("A route from another zone diverts {prefix}, a part of local subnet {subnet}")
    many = N_("{count} routes from other zones divert parts of local subnets")
    impact = N_("Routed packets for these local addresses go to the other zone.")
    port: str  # of the router

    @property
    def owner(self) -> ObjectRef:
        return ObjectRef("Subnet", self.subnet)

    def affects(self, path: PacketPath) -> bool:
        return super().affects(path) and path.route[1] in _addresses_in_use(
            path.model, self.port, self.prefix
        )


@LogicalRouter.check
def check_learned_routes(model: Model, router: LogicalRouter) -> Iterator[Problem]:
    """Check that no learned route competes with a subnet. An unused part may be left to the other zone on purpose."""
    for route in (route for route in competing_routes(model) if route.router == router.name):
        subnet = route.port.removeprefix(f"{router.name}-")
        if route.is_tie:
            yield LearnedLocal(router, subnet, route.prefix, route.hop)
        elif _addresses_in_use(model, route.port, route.prefix):
            yield Diverted(router, subnet, route.prefix, route.hop, route.port)


def competing_routes(model: Model) -> Sequence[OverlappingRoute]:
    """Return the learned routes into local subnets. Routes are read only if there is another zone."""
    return _overlapping_routes(model) if _has_other_zone(model) else ()


@fact(BINDINGS)
def _has_other_zone(model: Model) -> bool:
    return all_bindings(model).has_other_zone


@fact(ROUTES)
def _overlapping_routes(model: Model) -> Sequence[OverlappingRoute]:
    return list(overlapping_routes(model.cluster))


@derived
def _addresses_in_use(model: Model, router_port: str, prefix: str) -> frozenset[str]:
    """Return the addresses within a prefix on the switch of a router port."""
    own = binding(model, router_port)
    peer = binding(model, own.peer) if own else None
    ports = (port for port in all_bindings(model).ports.values() if peer and port.datapath == peer.datapath)
    return frozenset(address for port in ports for address in port.addresses if in_networks(address, prefix))
