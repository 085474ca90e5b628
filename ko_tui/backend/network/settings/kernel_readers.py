"""Read the MTUs and routes that fields should give. A trace has read these already. All functions raise KoError."""

import json
from collections.abc import Mapping, Sequence

from ko_tui.backend.access.cluster.endpoints import Endpoint, nics_of_pod
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.model.facts.pods import pod_links, pod_netns, uses_host_kernel
from ko_tui.backend.model.facts.routes import Link
from ko_tui.backend.model.facts.stack import Stack
from ko_tui.backend.model.model import Model
from ko_tui.backend.network.gateways.pods import running_gateway_pods
from ko_tui.backend.network.gateways.stack import GatewayStack
from ko_tui.backend.network.settings.fields import FieldEffect, Found, Reader, SetField, combined, words_of
from ko_tui.ovn.addresses import parse_network
from ko_tui.texts.i18n import tr


def mtu_in_pod(field: SetField, nic: Endpoint) -> Found | None:
    """Compare the MTU of a Subnet with the interface of one of its pods."""
    link = _link_of_nic(field.model, nic)
    if link is None:
        return None
    text = tr("{name} has {value}", name=f"{nic.pod_key} {link.name}", value=link.mtu)
    return Found.read(link.mtu == field.value, text)


def _link_of_nic(model: Model, nic: Endpoint) -> Link | None:
    """Return the interface of a NIC inside its pod, or None."""
    links = pod_links(model, nic)
    own = (link for link in links if link.mac == nic.mac or set(nic.ips) & set(link.addresses))
    return next(own, None) if uses_host_kernel(model, nic) else None


def _compare_route(stack: Stack, pod: str, network: str, hop: str) -> Found:
    routes = [route for route in stack.routes() if parse_network(route.network) == parse_network(network)]
    if not routes:
        return Found(FieldEffect.DIFFERS, tr("{pod} lacks the route to {network}", pod=pod, network=network))
    agrees = not hop or any(words_of(hop) & words_of(route.text) for route in routes)
    return Found.read(agrees, tr("{name} has {value}", name=pod, value=routes[0].text))


def _default_routes(field: SetField) -> Found | None:
    networks = json.loads(field.value) if "default-route" in field.value else ()
    return _routes_in_pod(field, [{"gw": hop} for each in networks for hop in each.get("default-route", ())])


def _pod_routes(field: SetField) -> Found | None:
    return _routes_in_pod(field, json.loads(field.value))


def _routes_in_pod(field: SetField, routes: Sequence[Mapping[str, str]]) -> Found | None:
    model = field.model
    nic = nics_of_pod(Pod(field.item.raw))[0]
    results = []
    for route in routes:
        hop = route.get("gw", "")
        network = route.get("dst") or ("::/0" if ":" in hop else "0.0.0.0/0")
        stack = Stack(model, nic.node, pod_netns(model, nic), 6 if ":" in network else 4)
        results.append(_compare_route(stack, nic.pod_key, network, hop))
    return combined(results) if uses_host_kernel(model, nic) else None


def _gateway_route(field: SetField) -> Found | None:
    """The next hop "gateway" stands for that of the Subnet."""
    subnet = field.model.object(Subnet, field.item.raw.spec.get("subnet", ""))
    results = []
    routes = field.value if field.index is None else [field.value]
    for pod in running_gateway_pods(field.model, field.item.name):
        for route in routes:
            stack = GatewayStack.of(field.model.cluster, pod, 6 if ":" in route["cidr"] else 4)
            hop = route.get("nextHopIP", "").replace("gateway", subnet.spec.gateway if subnet else "")
            results.append(_compare_route(stack, pod.key, route["cidr"], hop))
    return combined(results)


KERNEL_READERS: Mapping[tuple[str, str], Reader] = {
    ("Pod", "/networks"): _default_routes,
    ("Pod", "/routes"): _pod_routes,
    ("VpcNatGateway", "routes"): _gateway_route,
}
