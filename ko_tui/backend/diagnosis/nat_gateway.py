"""Read what the gateway pod of a VPC does with a packet: its NAT rules, its routes, and whether it forwards.

A VpcNatGateway translates with iptables (kube-ovn dist/images/vpcnatgateway/nat-gateway.sh). A VpcEgressGateway
masquerades (dist/images/init-vpc-egress-gateway.sh). The functions raise ClusterError unless noted otherwise.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.cluster.addresses import in_networks
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.pods import tool_container
from ko_tui.backend.cluster.routes import route_to
from ko_tui.backend.cluster.runner import CommandRun
from ko_tui.backend.cluster.tool_errors import require_success
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.source import PODS, Cancel, ProgramStartError, kube_ovn
from ko_tui.errors import KoError
from ko_tui.ovn.output.nat_rules import NatPacket, NatRule, read_rules, read_shared_rules, translating_rule
from ko_tui.ovn.packet import split_port

NAT_GATEWAY = "VpcNatGateway"
FROM_VPC = 0x1  # the mark of a packet that came from the VPC
MAX_AGE = 10.0  # seconds for which rules and routes are cached
_NAT_LABEL = "ovn.kubernetes.io/vpc-nat-gw"
_EGRESS_LABEL = "ovn.kubernetes.io/vpc-egress-gateway"
_KIND_BY_LABEL = {_NAT_LABEL: NAT_GATEWAY, _EGRESS_LABEL: "VpcEgressGateway"}


class GatewayPass(Struct, frozen=True):
    """What a gateway pod does with the packet ``flow``. If ``error`` is set, its rules could not be read.

    ``dnat`` and ``snat`` are the rules that translate the packet. For ``interface`` see :func:`interface_to`.
    ``backend_problem`` is why the packet cannot be sent to the address of the DNAT rule.
    """

    kind: str
    pod: KubeObject
    flow: NatPacket
    error: str = ""
    dnat: NatRule | None = None
    snat: NatRule | None = None
    interface: str | None = None
    forwards: bool = True
    is_live: bool = False
    backend_problem: str = ""

    @property
    def name(self) -> str:
        return self.pod.key

    @property
    def is_known(self) -> bool:
        return not self.error


def gateway_behind(cluster: Cluster, port: str) -> tuple[str, KubeObject] | None:
    """Return kind and pod if a logical port belongs to a gateway of a VPC. Never raises."""

    def find() -> tuple[str, KubeObject] | None:
        name, _, namespace = port.rpartition(".")
        if not name:  # the port of a node
            return None
        # Most ports are not those of a gateway, and some are not those of a pod at all.
        with suppress(KoError):
            pod = cluster.source.get(PODS, namespace, name)
            return next(
                ((_KIND_BY_LABEL[label], pod) for label in pod.labels if label in _KIND_BY_LABEL), None
            )
        return None

    return cluster.cache.get(("gateway", port), find, max_age=MAX_AGE).value


def read_gateway_pass(
    cluster: Cluster, kind: str, pod: KubeObject, flow: NatPacket, cancel: Cancel | None = None
) -> GatewayPass:
    """Return what a gateway does with a packet from its VPC."""
    family = 6 if ":" in flow.destination else 4
    cluster.pool.submit(interface_to, cluster, pod, flow.destination, cancel)  # while the rules are read
    forwards = cluster.pool.submit(_forwards, cluster, pod, family, cancel)
    rules = read_nat_rules(cluster, pod, family, cancel)
    dnat = translating_rule(rules, "PREROUTING", flow)
    translated = flow
    if dnat is not None:
        translated = replace(flow, destination=split_port(dnat.to[0])[0], asked=flow.destination)
    interface = interface_to(cluster, pod, translated.destination, cancel)
    snat = translating_rule(rules, "POSTROUTING", replace(translated, interface=interface or ""))
    return GatewayPass(
        kind,
        pod,
        flow,
        dnat=dnat,
        snat=snat,
        interface=interface,
        forwards=forwards.result(),
        is_live=cluster.live,
    )


def treats_alike(cluster: Cluster, gateway: GatewayPass, source: str) -> bool:
    """Return whether a gateway treats the same packet from another source address in the same way."""
    if not gateway.is_known:
        return True
    other = read_gateway_pass(cluster, gateway.kind, gateway.pod, replace(gateway.flow, source=source))
    return _treatment(gateway) == _treatment(other)


def _treatment(gateway: GatewayPass) -> tuple[object, object]:
    """Return what matters of the translations. The SNAT address does so only for a packet that goes back in."""
    if gateway.dnat is None:
        return None, gateway.snat is not None
    return gateway.dnat.to, gateway.snat.to if gateway.snat is not None else None


def read_nat_rules(
    cluster: Cluster, pod: KubeObject, family: int = 4, cancel: Cancel | None = None
) -> list[NatRule]:
    """Return the NAT rules in a gateway's pod. For a snapshot, return those that its objects request."""

    def read() -> list[NatRule]:
        if not cluster.live:
            return _requested_rules(cluster, pod)
        if family == 6:
            return _iptables_rules(cluster, pod, "ip6tables", cancel)
        nftables = cluster.pool.submit(_nftables_rules, cluster, pod, cancel)
        iptables = _iptables_rules(cluster, pod, "iptables", cancel)
        return [*nftables.result(), *iptables]  # the kernel evaluates nftables first

    return cluster.cache.get(("nat rules", pod.key, family), read, max_age=MAX_AGE).value


def _iptables_rules(cluster: Cluster, pod: KubeObject, tool: str, cancel: Cancel | None) -> list[NatRule]:
    """Return the rules of the legacy backend, or else of the default one: a gateway uses the first with its chains."""
    for program in (f"{tool}-legacy-save", f"{tool}-save"):
        run = _run(cluster, pod, cancel, program, "-c", "-t", "nat")
        if rules := read_rules(run.stdout):
            return rules
    require_success(run)
    return []


def _nftables_rules(cluster: Cluster, pod: KubeObject, cancel: Cancel | None) -> list[NatRule]:
    """Return the DNAT rules with several backends; none if the gateway has no nft, or no such table."""
    try:
        run = _run(cluster, pod, cancel, "nft", "-j", "list", "table", "ip", "kube-ovn")
    except ProgramStartError:
        return []
    return [] if "No such file or directory" in run.stderr else read_shared_rules(require_success(run).stdout)


def _requested_rules(cluster: Cluster, pod: KubeObject) -> list[NatRule]:
    """Return the rules that the ready objects of a VpcNatGateway stand for. A VpcEgressGateway masquerades."""
    rules = []
    for address, internal, _ in _ready_objects(cluster, pod, "iptables-fip-rules"):
        rules.append(NatRule("PREROUTING", {"-d": address}, "DNAT", (internal,)))
        rules.append(NatRule("POSTROUTING", {"-s": internal}, "SNAT", (address,)))
    backends: dict[tuple[str, str, str], list[str]] = {}
    for address, internal, item in _ready_objects(cluster, pod, "iptables-dnat-rules"):
        frontend = (address, *_external_port(item))
        backends.setdefault(frontend, []).append(f"{internal}:{item.spec.get('internalPort')}")
    for address, internal, _ in _ready_objects(cluster, pod, "iptables-snat-rules"):
        rules.append(NatRule("POSTROUTING", {"-s": internal}, "SNAT", (address,)))
    for (address, protocol, port), targets in backends.items():
        rules.append(
            NatRule("PREROUTING", {"-d": address, "-p": protocol, "--dport": port}, "DNAT", tuple(targets))
        )
    if _EGRESS_LABEL in pod.labels:
        rules.append(NatRule("POSTROUTING", {}, "MASQUERADE"))
    return rules


def _ready_objects(cluster: Cluster, pod: KubeObject, plural: str) -> Iterator[tuple[str, str, KubeObject]]:
    """Yield the ready NAT objects of a gateway, each after its external and its internal address or network."""
    gateway = pod.labels.get("app", "").removeprefix("vpc-nat-gw-")
    for item in cluster.source.list(kube_ovn(plural)).items:
        address = item.status.get("v4ip")
        if address and item.status.get("ready") and item.status.get("natGwDp") == gateway:
            yield str(address), str(item.spec.get("internalIp") or item.spec.get("internalCIDR") or ""), item


def _external_port(dnat_rule: KubeObject) -> tuple[str, str]:
    """Return protocol and external port of an IptablesDnatRule."""
    return str(dnat_rule.spec.get("protocol")).lower(), str(dnat_rule.spec.get("externalPort"))


def interface_to(cluster: Cluster, pod: KubeObject, target: str, cancel: Cancel | None = None) -> str | None:
    """Return the interface by which a gateway sends packets to an address.

    It is None without a route, "lo" for an address of the gateway itself, and "" in a snapshot.
    """

    def read() -> str | None:
        route = route_to(cluster, tool_container(pod), target, cancel=cancel)
        return route.interface if route.hop else None

    if not cluster.live:
        return ""
    return cluster.cache.get(("route", pod.key, target), read, max_age=MAX_AGE).value


def _forwards(cluster: Cluster, pod: KubeObject, family: int, cancel: Cancel | None) -> bool:
    """Return whether the kernel forwards packets in a gateway's pod.

    For a snapshot, return what Kube-OVN sets: a VpcNatGateway forwards only IPv4.
    """

    def read() -> bool:
        setting = "ipv4/ip_forward" if family == 4 else "ipv6/conf/all/forwarding"
        run = require_success(_run(cluster, pod, cancel, "cat", f"/proc/sys/net/{setting}"))
        return run.stdout.strip() != "0"

    if not cluster.live:
        return family == 4 or _NAT_LABEL not in pod.labels
    return cluster.cache.get(("forwards", pod.key, family), read, max_age=MAX_AGE).value


def _run(cluster: Cluster, pod: KubeObject, cancel: Cancel | None, *argv: str) -> CommandRun:
    return cluster.run(tool_container(pod), argv, timeout=15, cancel=cancel)


def find_dnat_object(cluster: Cluster, flow: NatPacket) -> tuple[str, str] | None:
    """Return kind and name of the object that requests a DNAT rule for a packet."""
    eips = cluster.source.list(kube_ovn("iptables-eips")).items
    eip_names = {eip.name for eip in eips if flow.destination in eip.values("ip v4ip")}
    for rule in cluster.source.list(kube_ovn("iptables-dnat-rules")).items:
        if rule.spec.get("eip") in eip_names and _external_port(rule) == (flow.protocol, str(flow.port)):
            return "IptablesDnatRule", rule.name
    for rule in cluster.source.list(kube_ovn("iptables-fip-rules")).items:
        if rule.spec.get("eip") in eip_names:
            return "IptablesFIPRule", rule.name
    return None


def find_snat_object(cluster: Cluster, source: str) -> str | None:
    """Return the name of the IptablesSnatRule that covers a source address."""
    resource = kube_ovn("iptables-snat-rules")
    rules = cluster.cache.get(
        "snat objects", lambda: cluster.source.list(resource).items, max_age=MAX_AGE
    ).value
    return next(
        (rule.name for rule in rules if in_networks(source, str(rule.spec.get("internalCIDR") or ""))), None
    )
