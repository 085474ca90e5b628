"""What the gateway pods of a VPC do with a packet that OVN has delivered to them, by their NAT rules.

A VpcNatGateway translates by iptables (kube-ovn dist/images/vpcnatgateway/nat-gateway.sh), a VpcEgressGateway
masquerades (dist/images/init-vpc-egress-gateway.sh). Their pods have the labels GATEWAYS.
"""

from __future__ import annotations

import ipaddress
from functools import partial

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.lookup import list_or_empty
from ko_tui.backend.cluster.pods import tool_container
from ko_tui.backend.cluster.routes import route_to
from ko_tui.backend.cluster.runner import CommandRun
from ko_tui.backend.cluster.tool_errors import require_success
from ko_tui.backend.diagnosis.bindings import read_bindings
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.source import PODS, Cancel, ProgramStartError, kube_ovn
from ko_tui.backend.trace.model import TraceResult
from ko_tui.backend.trace.request import TraceRequest
from ko_tui.catalog import text_for
from ko_tui.errors import KoError
from ko_tui.i18n import tr
from ko_tui.ovn.output.nat_rules import Flow, NatRule, read_rules, read_shared_rules, translating_rule
from ko_tui.ovn.output.trace_model import Verdict
from ko_tui.ovn.packet import IP_PROTOCOLS, PORT_PROTOCOLS, split_port

GATEWAYS = {
    "ovn.kubernetes.io/vpc-nat-gw": "VpcNatGateway",
    "ovn.kubernetes.io/vpc-egress-gateway": "VpcEgressGateway",
}
FROM_VPC = 0x1  # the mark of a packet that came in from the VPC
MAX_AGE = 10.0  # seconds for which the rules are used again


def gateway_behind(cluster: Cluster, port: str) -> tuple[str, KubeObject] | None:
    """Return kind and pod when a logical port belongs to a gateway of a VPC."""

    def ask() -> tuple[str, KubeObject] | None:
        name, _, namespace = port.rpartition(".")
        try:
            pod = cluster.source.get(PODS, namespace, name)
        except KoError:
            return None
        kind = next((GATEWAYS[label] for label in pod.labels if label in GATEWAYS), "")
        return (kind, pod) if kind else None

    return cluster.cache.get(("gateway", port), ask, max_age=MAX_AGE).value


def _run(cluster: Cluster, pod: KubeObject, cancel: Cancel | None, *argv: str) -> CommandRun:
    return cluster.run(tool_container(pod), argv, timeout=15, cancel=cancel)


def read_nat_rules(
    cluster: Cluster, pod: KubeObject, family: int = 4, cancel: Cancel | None = None
) -> list[NatRule]:
    """Return the NAT rules in a gateway's pod; of a saved cluster, those that its objects ask for.

    Raises ClusterError kinds.
    """

    def ask() -> list[NatRule]:
        if not cluster.live:
            return _rules_of_objects(cluster, pod)
        shared = cluster.pool.submit(_shared_rules, cluster, pod, cancel) if family == 4 else None
        read: list[NatRule] = []
        for tool in ("iptables-legacy-save", "iptables-save"):  # a gateway uses the first that has its chains
            tool = tool if family == 4 else tool.replace("ip", "ip6", 1)
            run = _run(cluster, pod, cancel, tool, "-c", "-t", "nat")
            read = read_rules(run.stdout)
            if read:
                break
        else:
            require_success(run)
        return [*(shared.result() if shared else ()), *read]  # nftables is asked first

    return cluster.cache.get(("nat rules", pod.key, family), ask, max_age=MAX_AGE).value


def _shared_rules(cluster: Cluster, pod: KubeObject, cancel: Cancel | None) -> list[NatRule]:
    """Return the DNAT rules with several backends; none where the gateway has no nft, or no such rule."""
    try:
        run = _run(cluster, pod, cancel, "nft", "-j", "list", "table", "ip", "kube-ovn")
    except ProgramStartError:
        return []
    return [] if "No such file or directory" in run.stderr else read_shared_rules(require_success(run).stdout)


def _rules_of_objects(cluster: Cluster, pod: KubeObject) -> list[NatRule]:
    """Return the rules that the ready objects of a VpcNatGateway stand for; a VpcEgressGateway masquerades."""
    gateway = pod.labels.get("app", "").removeprefix("vpc-nat-gw-")
    rules = []
    shared: dict[tuple[str, ...], list[str]] = {}
    for plural in ("iptables-fip-rules", "iptables-dnat-rules", "iptables-snat-rules"):
        for item in cluster.source.list(kube_ovn(plural)).items:
            address = str(item.status.get("v4ip") or "")
            spec = item.spec
            if not address or not item.status.get("ready") or item.status.get("natGwDp") != gateway:
                continue
            inside = str(spec.get("internalIp") or spec.get("internalCIDR") or "")
            if plural == "iptables-dnat-rules":
                key = (address, str(spec.get("protocol")).lower(), str(spec.get("externalPort")))
                shared.setdefault(key, []).append(f"{inside}:{spec.get('internalPort')}")
                continue
            if plural == "iptables-fip-rules":
                rules.append(NatRule("PREROUTING", {"-d": address}, "DNAT", (inside,)))
            rules.append(NatRule("POSTROUTING", {"-s": inside}, "SNAT", (address,)))
    rules += [
        NatRule("PREROUTING", {"-d": address, "-p": protocol, "--dport": port}, "DNAT", tuple(backends))
        for (address, protocol, port), backends in shared.items()
    ]
    if "ovn.kubernetes.io/vpc-egress-gateway" in pod.labels:
        rules.append(NatRule("POSTROUTING", {}, "MASQUERADE"))
    return rules


class GatewayPass(Struct, frozen=True):
    """A gateway that got a packet, and what it does with it, if its rules could be read.

    ``inward`` and ``outward`` are the DNAT and the SNAT rule that translate it, ``interface`` is the one by which it
    leaves (interface_to), ``back`` what the gateway sends back into the VPC: a packet to each of the backends.
    """

    pod: KubeObject
    flow: Flow
    is_known: bool = False
    inward: NatRule | None = None
    outward: NatRule | None = None
    interface: str | None = None
    forwards: bool = True
    back: tuple[TraceRequest, ...] = ()


def _pass(cluster: Cluster, pod: KubeObject, flow: Flow, cancel: Cancel | None) -> GatewayPass:
    """Return what a gateway does with a packet from its VPC. Raises ClusterError kinds."""
    family = 6 if ":" in flow.destination else 4
    cluster.pool.submit(interface_to, cluster, pod, flow.destination, cancel)  # while the rules are read
    forwards = cluster.pool.submit(_forwards, cluster, pod, family, cancel)
    rules = read_nat_rules(cluster, pod, family, cancel)
    inward = translating_rule(rules, "PREROUTING", flow)
    translated = flow
    if inward is not None:
        translated = replace(flow, destination=split_port(inward.to[0])[0], asked=flow.destination)
    interface = interface_to(cluster, pod, translated.destination, cancel)
    outward = translating_rule(rules, "POSTROUTING", replace(translated, interface=interface or ""))
    return GatewayPass(pod, flow, True, inward, outward, interface, forwards.result())


def treats_alike(cluster: Cluster, passed: GatewayPass, source: str) -> bool:
    """Return whether the same packet from another address passes the gateway, or is lost there, in the same way."""
    if not passed.is_known:
        return True
    other = _pass(cluster, passed.pod, replace(passed.flow, source=source), None)
    ends = [
        (way.inward and way.inward.to, way.outward and (way.outward.to if way.inward else True))
        for way in (passed, other)
    ]
    return ends[0] == ends[1]


def pass_gateway(
    cluster: Cluster, result: TraceResult, *, cancel: Cancel | None = None
) -> GatewayPass | None:
    """Go on through the gateway pod where a trace ended; return None when it ended elsewhere.

    The headline then tells how the packet leaves the cluster, or that no answer comes back.
    """
    explained = result.explained
    packet = result.plan.packet
    last = explained.last_packet
    target = last.get(f"ip{packet.family}.dst", packet.ip_dst)
    port = next((end.port for end in explained.outcomes if end.verdict is Verdict.DELIVERED), "")
    binding = read_bindings(cluster).ports.get(port)
    if packet.protocol not in IP_PROTOCOLS or binding is None or port == packet.inport:
        return None
    if target in binding.addresses or ipaddress.ip_address(target).is_multicast:
        return None
    if binding.type or (found := gateway_behind(cluster, port)) is None:
        return None
    kind, pod = found
    source = last.get(f"ip{packet.family}.src", packet.ip_src)
    number = packet.dst_port if packet.protocol in PORT_PROTOCOLS else 0
    flow = Flow(source, target, str(packet.protocol), number, mark=FROM_VPC)
    try:
        way = _pass(cluster, pod, flow, cancel)
        lost = _why_lost(cluster, kind, way)
    except KoError as error:
        explained.notes.append(
            tr("The NAT rules of gateway {gateway} could not be read: {why}", gateway=pod.key, why=error.what)
        )
        return GatewayPass(pod, flow)
    if lost is not None:
        explained.verdict = Verdict.DROPPED
        explained.headline = explained.reason = lost[0]
        explained.next_steps = [lost[1]]
    elif way.inward is not None:
        backends = ", ".join(way.inward.to)
        if len(way.inward.to) > 1:
            backends = tr("one of {count} backends ({backends})", count=len(way.inward.to), backends=backends)
        explained.headline = tr(
            "NAT gateway {gateway} translates {target} to {address} and sends the packet back into the VPC.",
            gateway=pod.key,
            target=target,
            address=backends,
        )
        sender = way.outward.to[0] if way.outward is not None and way.outward.to else target
        sent = TraceRequest(pod.key, "", packet.protocol, family=packet.family, src_ip=sender)
        ends = map(split_port, way.inward.to)
        back = (replace(sent, destination=end, dst_port=int(inner or number)) for end, inner in ends)
        return replace(way, back=tuple(back))
    elif way.interface == "lo":
        explained.headline = tr(
            "Delivered to NAT gateway {gateway}, which has the address {target}.",
            gateway=pod.key,
            target=target,
        )
    elif way.outward is None:
        explained.headline = tr(
            "Sent out by gateway {gateway} without NAT, from {source}.", gateway=pod.key, source=source
        )
        explained.notes.append(
            tr(
                "Replies arrive only if the external network has a route to {source} through this gateway.",
                source=source,
            )
        )
    else:
        address = way.outward.to[0] if way.outward.to else tr("of the gateway")
        explained.headline = tr(
            "Sent out by NAT gateway {gateway} from the address {address}.", gateway=pod.key, address=address
        )
        if cluster.live:
            explained.headline += " " + tr(
                "Its rule has counted {count} connections.", count=f"{way.outward.packets:,}"
            )
    return way


def _why_lost(cluster: Cluster, kind: str, way: GatewayPass) -> tuple[str, str] | None:
    """Return why a packet or its answer is lost at a gateway, and what to do; None when it passes."""
    flow = way.flow
    gateway = way.pod.key
    source = way.flow.source
    target = way.flow.destination
    if way.interface == "lo" and way.inward is None:
        if flow.protocol == "icmp":
            return None
        kind, name = object_of_dnat(cluster, flow) or ("", "")
        step = tr(
            "{kind} {name} covers it, but the gateway lacks its rule: recreate {name}."
            if name
            else "Add an IptablesFIPRule or IptablesDnatRule.",
            kind=kind,
            name=name,
        )
        return tr(
            "Dropped by NAT gateway {gateway}: it has no DNAT rule for {target} and this port.",
            gateway=gateway,
            target=target,
        ), step
    if not way.forwards:
        six = ":" in target
        step = "gateway.only_ipv4" if six and kind == "VpcNatGateway" else "gateway.recreate"
        why = tr(
            "Dropped by gateway {gateway}: forwarding of {family} is off there.",
            gateway=gateway,
            family="IPv6" if six else "IPv4",
        )
        return why, text_for(step, gateway=gateway)
    if way.interface is None:
        why = tr(
            "Dropped by NAT gateway {gateway}: it has no route to {target}.", gateway=gateway, target=target
        )
        return why, tr(
            "In {gateway}, see ip route, and whether its interface to the physical network is up.",
            gateway=gateway,
        )
    if way.outward is not None or ":" in target:
        return None
    if way.inward is not None:
        if not cluster.live:
            return None
        why = tr(
            "NAT gateway {gateway} translates {target} to {address} but keeps the source address, so "
            "the reply bypasses the gateway and the connection fails.",
            gateway=gateway,
            target=target,
            address=way.inward.to[0],
        )
        return why, tr("Inside the VPC, connect to {address} directly.", address=way.inward.to[0])
    if kind != "VpcNatGateway":  # its policies may leave addresses as they are
        return None
    why = tr(
        "Lost behind NAT gateway {gateway}: it has no SNAT rule for {source}, so no reply arrives.",
        gateway=gateway,
        source=source,
    )
    return why, _missing_rule(cluster, source)


def interface_to(cluster: Cluster, pod: KubeObject, target: str, cancel: Cancel | None = None) -> str | None:
    """Return the interface by which a gateway sends packets to an address.

    None without a route, "lo" for the gateway itself, "" when that is unknown.
    """

    def ask() -> str | None:
        route = route_to(cluster, tool_container(pod), target, cancel=cancel)
        return route.interface if route.hop else None

    if not cluster.live:
        return ""
    return cluster.cache.get(("route", pod.key, target), ask, max_age=MAX_AGE).value


def _forwards(cluster: Cluster, pod: KubeObject, family: int, cancel: Cancel | None) -> bool:
    """Return whether the kernel forwards packets in a gateway's pod.

    Of a saved cluster, what Kube-OVN sets: a VpcNatGateway forwards IPv4 only.
    """

    def ask() -> bool:
        setting = "ipv4/ip_forward" if family == 4 else "ipv6/conf/all/forwarding"
        return (
            require_success(_run(cluster, pod, cancel, "cat", f"/proc/sys/net/{setting}")).stdout.strip()
            != "0"
        )

    if not cluster.live:
        return family == 4 or "ovn.kubernetes.io/vpc-nat-gw" not in pod.labels
    return cluster.cache.get(("forwards", pod.key, family), ask, max_age=MAX_AGE).value


def object_of_dnat(cluster: Cluster, flow: Flow) -> tuple[str, str] | None:
    """Return kind and name of the object that asks for a DNAT rule for a packet; None when there is none."""
    eips = list_or_empty(cluster, kube_ovn("iptables-eips"))
    names = {eip.name for eip in eips if flow.destination in eip.values("ip v4ip")}
    port = (flow.protocol, str(flow.port))
    for kind, plural in (
        ("IptablesDnatRule", "iptables-dnat-rules"),
        ("IptablesFIPRule", "iptables-fip-rules"),
    ):
        for item in list_or_empty(cluster, kube_ovn(plural)):
            own = (str(item.spec.get("protocol")).lower(), str(item.spec.get("externalPort")))
            if item.spec.get("eip") in names and (kind == "IptablesFIPRule" or own == port):
                return kind, item.name
    return None


def _missing_rule(cluster: Cluster, source: str) -> str:
    """Return what to do about a missing SNAT rule: an object that has one already is repaired."""
    ask = partial(list_or_empty, cluster, kube_ovn("iptables-snat-rules"))
    for item in cluster.cache.get("snat objects", ask, max_age=MAX_AGE).value:
        cidr = str(item.spec.get("internalCIDR") or "")
        if cidr and ipaddress.ip_address(source) in ipaddress.ip_network(cidr, strict=False):
            return tr(
                "{kind} {name} covers it, but the gateway lacks its rule: recreate {name}.",
                kind="IptablesSnatRule",
                name=item.name,
            )
    return tr("Add an IptablesSnatRule for {source}.", source=source)
