"""Rules for packets that leave to a physical network although their destination exists only in the cluster."""

from msgspec.structs import replace

from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.model.facts.stack import Stack
from ko_tui.backend.model.facts.static_routes import POD_GATEWAY_PRIORITY
from ko_tui.backend.model.fault import Fault
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.paths.diagnosis.bindings import exit_port
from ko_tui.backend.paths.diagnosis.deciding_route import route_name
from ko_tui.backend.paths.diagnosis.exit_rules import BehindNodes
from ko_tui.backend.paths.diagnosis.traced_packet import WORKLOAD_KINDS, TracedPacket
from ko_tui.backend.paths.faults import SEE_STATUS, Exit
from ko_tui.ovn.addresses import in_networks
from ko_tui.ovn.effects import Effect
from ko_tui.texts.i18n import N_, join, tr

_LINK_LOCAL = (
    "169.254.0.0/16"  # routers do not forward it (RFC 3927, section 2.7), but a gateway may serve it
)


class ClusterIpLeaves(Exit, frozen=True):
    key = "leaves_untranslated"
    title = N_(
        "Subnet {switch} does not translate {address} of {end}, and sends it to the physical gateway. It is lost "
        "unless that gateway routes cluster IPs to a node."
    )
    advice = SEE_STATUS
    switch: str
    address: str
    end: str


class _ClusterWithoutLb(ClusterIpLeaves, frozen=True):
    advice = BehindNodes.advice


class _SubnetWithoutLb(ClusterIpLeaves, frozen=True):
    advice = N_("Set enableLb to true: kubectl edit subnet {switch}")
    not_in_facts = ("address", "end")


def cluster_ip_leaves(trace: TracedPacket, model: Model) -> Fault | Finding | None:
    """Report a request for a Service that an underlay subnet hands to its physical gateway untranslated."""
    if (
        not trace.needs_load_balancer
        or trace.is_load_balanced
        or trace.packet.ip_dst not in trace.destination.ips
    ):
        return None
    if not trace.goes_to_physical_network or not trace.stays_on_switch:
        return None
    values = (trace.source.switch, trace.packet.ip_dst, trace.destination.key)
    subnet = model.object(Subnet, trace.source.switch)
    if model.flags.enable_lb is False:
        return _ClusterWithoutLb(*values)
    if subnet and subnet.spec.enable_lb is False:
        finding = Finding.of(_SubnetWithoutLb(*values))
        return replace(finding, title=join(" ", (finding.title, tr("The subnet has enableLb: false."))))
    return ClusterIpLeaves(*values)


class LinkLocalLeaves(Fault, frozen=True):
    """A request for a link-local address goes to a physical gateway, and not to the node."""

    key = "link_local_leaves"
    title: str
    advice: str
    packet_effect: Effect
    address: str


def link_local_leaves(trace: TracedPacket, model: Model) -> Fault | None:
    """Report a request for a link-local address, as of a node's DNS cache, that goes to a physical gateway."""
    source = trace.source
    address = trace.packet.ip_dst
    if source.kind not in WORKLOAD_KINDS or trace.is_reply or not in_networks(address, _LINK_LOCAL):
        return None
    if trace.last_address() not in ("", address) or not _goes_to_physical_gateway(trace, model):
        return None
    if read_or(False, Stack(model, source.node, "", 4).is_local, address):
        verdict = Effect.STOPS
        fact = tr("{address} is a local address of node {node}.", address=address, node=source.node)
    else:
        verdict = Effect.MAY_STOP
        fact = tr("Routers do not forward the link-local address {address}.", address=address)
    advice = ""
    if model.flags.cluster_router in trace.datapaths and not model.flags.node_local_dns_ip:
        advice = tr(
            "For a DNS cache on each node, start kube-ovn-controller with --node-local-dns-ip={address}.",
            address=address,
        )
    return LinkLocalLeaves(join(" ", (_describe_exit(trace, model), fact)), advice, verdict, address)


def _goes_to_physical_gateway(trace: TracedPacket, model: Model) -> bool:
    if trace.stays_on_switch:
        return trace.goes_to_physical_network and not in_networks(trace.packet.ip_dst, trace.source.cidr)
    return trace.last_hop not in ("", trace.packet.ip_dst) and bool(exit_port(trace, model))


def _describe_exit(trace: TracedPacket, model: Model) -> str:
    if trace.last_route is None:
        return tr(
            "Subnet {switch} sends it to the physical gateway, not to the node.", switch=trace.source.switch
        )
    stage = trace.last_route.stage
    if stage.name != "lr_in_policy":
        return tr("Route {route} sends it to an external gateway, not to the node.", route=route_name(stage))
    pod = model.object(Pod, trace.source.pod_key) if stage.priority == POD_GATEWAY_PRIORITY else None
    name = next(filter(pod.ovn_annotation, ("eip", "snat", "north_gateway")), "") if pod else ""
    return tr(
        "Policy route {priority} ({origin}) sends the packet to external gateway {hop}, not to the node.",
        priority=stage.priority,
        origin=tr("from the pod's annotation ovn.kubernetes.io/{name}", name=name) if name else stage.match,
        hop=trace.last_hop,
    )
