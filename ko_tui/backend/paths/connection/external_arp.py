"""Check that the router of a physical network can resolve the external address of a connection.

Kube-OVN's ovn-northd can add a flow that keeps ARP and ND requests from routers and pods (dist/images/patches,
northd-bcast-*). Its exceptions differ between releases, so the request is traced.
"""

from collections.abc import Collection, Iterator, Sequence

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint, pod_endpoints
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.model.facts.ports import known_bindings
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.paths.connection.crashed_checks import trace_check
from ko_tui.backend.paths.connection.model import Connection
from ko_tui.backend.paths.faults import PossibleLoss
from ko_tui.backend.paths.hops import Hop
from ko_tui.backend.paths.trace.address_resolution import Resolution, resolve_address
from ko_tui.backend.paths.trace.model import Leg
from ko_tui.ovn.addresses import in_family, in_networks, split_addresses
from ko_tui.ovn.effects import Part
from ko_tui.ovn.packet import IP_PROTOCOLS, is_address, split_port
from ko_tui.texts.i18n import N_
lazy from ko_tui.backend.network.difference import nbctl_command

_ROUTER_MAC = "0a:00:00:00:00:02"  # any that OVN does not have
_ROUTER_ADDRESSES = {4: "169.254.0.1", 6: "fe80::1"}  # likewise


class ArpNotFlooded(PossibleLoss, frozen=True):
    key = "arp_not_flooded"
    title = N_(
        "OVN does not deliver {protocol} requests for {address} from the physical network. The connection "
        "works only while the router there has its MAC address cached."
    )
    advice = N_("Flood these requests, unless a node has hundreds of ports in one underlay subnet: {command}")
    command: str
    protocol: str
    address: str
    option: str


@trace_check
def check_external_arp(cluster: Cluster, connection: Connection) -> Connection:
    """Return a connection with a hop for the ARP cache of a physical router, if it depends on that."""
    result = connection.leg
    if (
        connection.works is False
        or result.connections is None
        or result.plan.packet.protocol not in IP_PROTOCOLS
    ):
        return connection
    for port, address in _external_addresses(result):
        resolution = _request_from_outside(cluster, result, port, address)
        if (
            resolution
            and (option := _option_to_flood(resolution))
            and not _is_answered(resolution, (port, result.plan.packet.inport, *result.traced.outputs))
        ):
            command = nbctl_command("set", "NB_Global", ".", f"options:{option}=true")
            fault = ArpNotFlooded(command, "ND" if ":" in address else "ARP", address, option)
            return connection.depending_on(Hop.of(Part.NEIGHBOUR, address, fault))
    return connection


def _external_addresses(result: Leg) -> Iterator[tuple[str, str]]:
    """Yield each address that the cluster may have on a physical network, after a port of that switch."""
    plan = result.plan
    trace = plan.traced(result.flows.resumed or result.flows)
    if plan.source.kind == "address":
        yield plan.packet.inport, plan.packet.ip_dst
    if trace.goes_to_physical_network:
        yield trace.outputs[0], trace.last_address("src") or plan.packet.ip_src
    yield from plan.gateway_addresses
    gateway = result.observed.gateway
    if gateway and gateway.snat and gateway.snat.to and not gateway.dnat:
        yield from ((nic.lsp, split_port(gateway.snat.to[0])[0]) for nic in pod_endpoints(gateway.pod))


def _request_from_outside(cluster: Cluster, result: Leg, port: str, address: str) -> Resolution | None:
    """Trace a request on the switch of a port; None without a physical network, or if the address is routed."""
    localnet = known_bindings(result.model).localnet_of(port)
    if not localnet:
        return None
    switch = localnet.removeprefix("localnet.")
    subnets: Collection[Subnet] = read_or((), result.model.objects, Subnet)
    if any(subnet.name == switch and not in_networks(address, subnet.spec.cidr_block) for subnet in subnets):
        return None
    source = _ROUTER_ADDRESSES[result.plan.packet.family]
    gateways = (
        ip for subnet in subnets if subnet.name == switch for ip in split_addresses(subnet.spec.gateway)
    )
    source = next(iter(in_family(tuple(filter(is_address, gateways)), result.plan.packet.family)), source)
    router = Endpoint("address", source, ips=(source,), lsp=localnet, mac=_ROUTER_MAC)
    packet = replace(result.plan.packet, inport=localnet, datapath=switch, eth_src=_ROUTER_MAC, ip_src=source)
    return resolve_address(cluster, replace(result.plan, packet=packet, source=router), address)


def _option_to_flood(resolution: Resolution) -> str:
    """Return the option of NB_Global that removes the flow by which a request is not flooded; "" without that flow."""
    for _, stage in resolution.trace.flows.trace.stages():
        if (
            stage.name == "ls_in_l2_lkup"
            and "eth.bcast && arp.op == 1" in stage.match
            and stage.actions == ["next;"]
        ):
            return "bcast_arp_nd_req_flood" if "nd_ns" in stage.match else "bcast_arp_req_flood"
    return ""


def _is_answered(resolution: Resolution, owners: Sequence[str]) -> bool:
    return bool(resolution.mac or set(owners).intersection(resolution.trace.traced.outputs))
