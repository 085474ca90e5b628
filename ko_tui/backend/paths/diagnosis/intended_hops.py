"""Find the object that should have the address of a next hop, or whose address a route should use.

All functions raise KoError.
"""

from collections.abc import Iterator

from msgspec.structs import replace

from ko_tui.backend.access.kinds.base import TypedObject
from ko_tui.backend.access.kinds.ips import Vip
from ko_tui.backend.access.kinds.nat_gateways import VpcNatGateway
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.access.kinds.vpcs import Vpc, VpcEgressGateway
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.unread import read_if_available
from ko_tui.backend.network.objects.addresses import former_owner
from ko_tui.ovn.addresses import in_networks, split_addresses
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.texts.i18n import join, tr


def with_intended_owner(model: Model, loss: Finding, router: str, hop: str) -> Finding:
    """Return the loss at a next hop without a port with the object that should have it, or with the likely hop."""
    subnets = (item for item in model.objects(Subnet) if item.vpc == router)
    subnet = next((item for item in subnets if in_networks(hop, item.spec.cidr_block)), None)
    owner = next(_owners(model, subnet, hop), None) if subnet else None
    if owner is None and subnet and (former := former_owner(model, subnet.name, hop)):
        advice = tr("Correct the next hop, or give that pod a fixed address.")
        return replace(loss, title=join(" ", (loss.title, tr("{text}.", text=former))), next_step=advice)
    if owner is None:
        return replace(loss, title=join(" ", (loss.title, *_other_hops(model, router, hop))))
    text = tr("That address belongs to {kind} {name}.", kind=owner.kind, name=owner.key)
    advice = tr(
        "See its fields, events and log lines: ko-tui why {kind}/{path}", kind=owner.kind, path=owner.key
    )
    cause = ObjectRef(owner.kind, owner.name, namespace=owner.namespace)
    return replace(loss, title=join(" ", (loss.title, text)), next_step=advice, cause=cause)


def _owners(model: Model, subnet: Subnet, hop: str) -> Iterator[TypedObject]:
    for gateway in read_if_available((), model.objects, VpcNatGateway):
        if gateway.vpc == subnet.vpc and hop in split_addresses(gateway.spec.lan_ip):
            yield gateway
    for egress in read_if_available((), model.objects, VpcEgressGateway):
        addresses = split_addresses(",".join(egress.status.internal_ips))
        if (egress.vpc or model.flags.cluster_router) == subnet.vpc and hop in addresses:
            yield egress
    vips = read_if_available((), model.objects, Vip)
    yield from (vip for vip in vips if vip.subnet == subnet.name and hop in vip.addresses)


def _other_hops(model: Model, router: str, hop: str) -> Iterator[str]:
    """Yield a sentence for the peer in the network of a next hop, or else for each NAT gateway of the VPC."""
    vpc = model.object(Vpc, router)
    if vpc is None:
        return
    for peering in vpc.spec.vpc_peerings:
        if in_networks(hop, peering.local_address):
            if address := peer_address(model, router, peering.remote_vpc, hop):
                yield tr(
                    "Peer Vpc {name} has localConnectIP {address}.", name=peering.remote_vpc, address=address
                )
            return
    for gateway in read_if_available((), model.objects, VpcNatGateway):
        if gateway.vpc == router and gateway.spec.lan_ip:
            yield tr(
                "VpcNatGateway {name} has lanIp {address}.", name=gateway.name, address=gateway.spec.lan_ip
            )


def peer_address(model: Model, router: str, peer: str, like: str) -> str:
    """Return the address, in the family of ``like``, that ``peer`` has in its peering with a router; or ""."""
    vpc = model.object(Vpc, peer)
    own = [item.local_address for item in vpc.spec.vpc_peerings if item.remote_vpc == router] if vpc else []
    return next(
        (address for address in split_addresses(",".join(own)) if (":" in address) == (":" in like)), ""
    )
