"""Compare what a node's kernel does with what the objects of the cluster ask of it. All functions raise PathEnds."""

from ko_tui.backend.access.cluster.endpoints import Endpoint, has_port
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.access.objects import DEFAULT_PROVIDER
from ko_tui.backend.network.services.proxy import ServiceProxy, installed_proxy, service_at_node_port
from ko_tui.backend.paths.connection import faults
from ko_tui.backend.paths.connection.kernel import Kernel, Routed
from ko_tui.backend.paths.connection.record import PathEnds
from ko_tui.backend.paths.diagnosis.exit_rules import has_nat_outgoing
from ko_tui.ovn.addresses import in_networks
from ko_tui.ovn.effects import Part
from ko_tui.texts.i18n import tr


def check_translated(kernel: Kernel, routed: Routed, destination: Endpoint) -> None:
    """End the path of a request that still has the address or the NodePort of a Service after a node's rules."""
    packet = routed.packet
    cluster = kernel.stack.model.cluster
    service = destination if destination.kind == "service" and packet.destination in destination.ips else None
    if service is None and routed.is_local and packet.port:
        if any(socket.port == packet.port for socket in kernel.stack.listeners()):
            return
        _require_all_rules(kernel)
        service, _ = service_at_node_port(cluster, packet.protocol, packet.port) or (None, 0)
    if service is not None and packet.port:
        _require_all_rules(kernel)
        _require_conntrack(kernel, faults.NotTracked)
        raise faults.NoProxyRule(kernel.place, packet.target, service.title).end()


def check_exit(kernel: Kernel, routed: Routed, client: Endpoint) -> None:
    """End the path of a packet that a node sends out, if it belongs in OVN or lacks its natOutgoing."""
    packet = routed.packet
    model = kernel.stack.model
    own = (subnet for subnet in model.objects(Subnet) if subnet.vpc == model.flags.cluster_router)
    subnets = [subnet for subnet in own if in_networks(packet.destination, subnet.spec.cidr_block)]
    if any(not subnet.spec.vlan and has_port(subnet.spec.provider or DEFAULT_PROVIDER) for subnet in subnets):
        raise faults.WrongRoute(
            kernel.place, packet.destination, routed.route.description, packet.family
        ).end()
    keeps_pod_address = client.kind != "node" and packet.source in client.ips
    if (
        keeps_pod_address
        and not subnets
        and has_nat_outgoing(model, client.switch, packet.source, packet.destination)
    ):
        _require_all_rules(kernel)
        _require_conntrack(kernel, faults.MasqueradeNotTracked)
        raise faults.NoMasquerade(kernel.place, packet.source, client.switch).end()


def _require_all_rules(kernel: Kernel) -> None:
    """Leave the verdict open if a translation may be in eBPF."""
    if installed_proxy(kernel.stack.model.cluster) is ServiceProxy.CILIUM:
        raise PathEnds.unread(Part.NAT, kernel.place, tr("the eBPF maps of Cilium were not read"))


def _require_conntrack(kernel: Kernel, fault: type[faults.NotTracked]) -> None:
    if rules := kernel.firewall.notrack_rules:
        raise kernel.firewall.loss_by(fault, rules[0])
