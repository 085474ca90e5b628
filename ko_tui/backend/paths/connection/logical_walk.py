"""Walk a connection on the databases and objects alone. Each host is taken to do what its objects request."""

from msgspec.structs import replace

from ko_tui.backend.model.fault import Fault
from ko_tui.backend.paths.connection.data import Path
from ko_tui.backend.paths.connection.unsent import unsent_fault
from ko_tui.backend.paths.hops import Hop, obstacle
from ko_tui.backend.paths.trace.address_resolution import usual_resolutions
from ko_tui.backend.paths.trace.gateway import trace_past_gateway
from ko_tui.backend.paths.trace.model import Leg, TraceLeg, TracePlan
from ko_tui.backend.paths.trace.next_hop import NoDestinationMacError
from ko_tui.backend.paths.trace.proxy import plan_to_endpoint, trace_past_proxy
from ko_tui.ovn.effects import Effect, Part
from ko_tui.texts.i18n import join


class NoGatewayBackend(Fault, frozen=True):
    """A gateway sends the packet to an address whose MAC address is not known."""

    key = "gateway_no_backend"
    title: str
    packet_effect: Effect


def walk_request(plan: TracePlan, trace: TraceLeg) -> Path:
    """Return the hops of a request, also past the proxy of a node and a NAT gateway. Raises KoError."""
    path = Path.of(trace(plan))
    if not path.end.stops and (leg := trace_past_proxy(path.legs[0], trace)):
        path = replace(_continued(path, leg), legs=(leg,), entry=len(path.request))
    try:
        leg = None if path.end.stops else trace_past_gateway(path.legs[0], trace)
    except NoDestinationMacError as error:
        title = join(" ", (path.end.statement.title, error.what))
        return path.followed_by(Hop.of(Part.NEIGHBOUR, "", NoGatewayBackend(title, error.verdict)))
    return _continued(path, leg) if leg else path


def _continued(path: Path, leg: Leg) -> Path:
    return replace(
        path.followed_by(*leg.hops), legs=(*path.legs, leg), simulations=path.simulations + leg.steps
    )


def walk_to_endpoint(plan: TracePlan, endpoint: str, trace: TraceLeg, first: Path) -> Path:
    """Return the request to the ``ADDRESS:PORT`` of a Service. ``first`` is that to any endpoint. Raises KoError."""
    try:
        if plan.proxied:
            return walk_request(
                plan_to_endpoint(first.legs[0].model.cluster, plan, plan.proxied, endpoint), trace
            )
        return walk_request(replace(plan, lb_dst=endpoint), trace)
    except NoDestinationMacError as error:  # a proxy has chosen an address that no port has
        fault = replace(unsent_fault(error), advice="", packet_effect=error.verdict)
        return Path(first.legs, (Hop.of(Part.NEIGHBOUR, "", fault),))


def walk_neighbours(path: Path) -> Path:
    """Return a path with a first hop that stops it, if OVN blocks the ARP or ND of either end. Raises KoError."""
    if obstacle(path.request) or len(path.legs) > 1:
        return path
    for resolution in usual_resolutions(path.legs[0], path.reply_leg):
        path = replace(path, simulations=path.simulations + resolution.trace.steps)
        if loss := resolution.loss:
            hop = Hop.of(Part.NEIGHBOUR, resolution.trace.plan.source.display_key, loss)
            return replace(path, request=(hop,), reply=(), reply_leg=None)
    return path
