"""Read what the gateway pod of a VPC does with a packet: its NAT rules, its routes, and whether it forwards.

A VpcNatGateway translates with iptables (kube-ovn dist/images/vpcnatgateway/nat-gateway.sh). A VpcEgressGateway
masquerades (dist/images/init-vpc-egress-gateway.sh). The functions raise ClusterError unless noted otherwise.
"""

from collections.abc import Iterator
from contextlib import suppress
from functools import partial

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.access.cluster.all_nodes import map_parallel
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.missed_reads import note_missed, noting_missed
from ko_tui.backend.access.cluster.tool_errors import ToolFailedError, require_success
from ko_tui.backend.access.kinds.base import TypedObject
from ko_tui.backend.access.kinds.nat_gateways import (
    IptablesDnatRule,
    IptablesEIP,
    IptablesFIPRule,
    IptablesRule,
    IptablesSnatRule,
    VpcNatGateway,
)
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.access.source import PODS, Cancel, NotFoundError, NotInSnapshotError, ProgramStartError
from ko_tui.backend.model.facts.iptables import read_iptables
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.problem import ObjectKey
from ko_tui.backend.model.shared_facts import object_fact, pod_fact
from ko_tui.backend.model.unread import UnreadError, read_or
from ko_tui.backend.network.gateways.stack import GatewayStack, run_in_gateway
from ko_tui.errors import KoError
from ko_tui.ovn.addresses import in_networks, parse_networks
from ko_tui.ovn.linux.netfilter import translating_rule
from ko_tui.ovn.linux.packet import KernelPacket
from ko_tui.ovn.output.nat_rules import NatRule, read_rules, read_shared_rules
from ko_tui.ovn.packet import split_port
from ko_tui.texts.i18n import tr

NAT_GATEWAY = "VpcNatGateway"
FROM_VPC = 0x1  # the mark of a packet that came from the VPC
MAX_SAVED = 20  # gateways in a snapshot; each takes about ten execs
_NAT_LABEL = "ovn.kubernetes.io/vpc-nat-gw"
_EGRESS_LABEL = "ovn.kubernetes.io/vpc-egress-gateway"
_KIND_BY_LABEL = {_NAT_LABEL: NAT_GATEWAY, _EGRESS_LABEL: "VpcEgressGateway"}


class GatewayPass(Struct, frozen=True):
    """What a gateway pod does with the packet ``flow``. If ``error`` is set, its rules could not be read.

    ``dnat`` and ``snat`` are the rules that translate the packet. For ``interface`` see :func:`interface_to`.
    ``missing_address`` is that
    of the SNAT rule, if the pod lacks it. Without ``is_read``, the rules are only those that its objects request;
    with ``is_unsaved``, the pod may have had others.
    """

    kind: str
    pod: KubeObject
    flow: KernelPacket
    error: str = ""
    dnat: NatRule | None = None
    snat: NatRule | None = None
    interface: str | None = None
    forwards: bool = True
    is_read: bool = False
    is_unsaved: bool = False
    missing_address: str = ""

    @property
    def name(self) -> str:
        return self.pod.key

    @property
    def is_known(self) -> bool:
        return not self.error


@object_fact
def gateway_behind(cluster: Cluster, port: str) -> tuple[str, KubeObject] | None:
    """Return kind and pod if a logical port belongs to a gateway of a VPC. Raises ClusterError."""
    name, _, namespace = port.rpartition(".")
    if not name:  # the port of a node
        return None
    # Most ports are not those of a gateway, and some are not those of a pod at all.
    with noting_missed(NotFoundError, NotInSnapshotError):
        pod = cluster.source.get(PODS, namespace, name)
        return next(((_KIND_BY_LABEL[label], pod) for label in pod.labels if label in _KIND_BY_LABEL), None)
    return None


def read_gateway_pass(cluster: Cluster, kind: str, pod: KubeObject, flow: KernelPacket) -> GatewayPass:
    """Return what a gateway does with a packet from its VPC."""
    family = 6 if ":" in flow.destination else 4
    cluster.pool.submit(interface_to, cluster, pod, flow.destination)  # while the rules are read
    forwards = cluster.pool.submit(_forwards, cluster, pod, family)
    rules = read_nat_rules(cluster, pod, family)
    dnat = translating_rule(rules, "PREROUTING", flow)
    translated = flow
    if dnat is not None:
        translated = replace(flow, destination=split_port(dnat.to[0])[0], asked=flow.destination)
    interface = interface_to(cluster, pod, translated.destination)
    snat = translating_rule(rules, "POSTROUTING", replace(translated, interface=interface or ""))
    return GatewayPass(
        kind,
        pod,
        flow,
        dnat=dnat,
        snat=snat,
        interface=interface,
        forwards=forwards.result(),
        is_read=is_readable(cluster, pod),
        is_unsaved=not cluster.live and not is_readable(cluster, pod),
        missing_address=missing_address(cluster, pod, snat.to[0]) if snat and snat.to else "",
    )


@pod_fact
def is_readable(cluster: Cluster, pod: KubeObject) -> bool:
    """Return whether the state of a gateway's pod can be read: the cluster is live, or its snapshot has it."""
    if cluster.live:
        return True
    try:
        read_addresses(cluster, pod)
        pod_rules(cluster, pod, 4)
    except NotInSnapshotError as error:
        note_missed(error)
        return False
    return True


def unsaved_gateway(cluster: Cluster, port: str) -> str:
    """Return the key of the gateway pod behind a port if its state cannot be read; otherwise ""."""
    gateway = None if cluster.live else gateway_behind(cluster, port)
    return gateway[1].key if gateway and not is_readable(cluster, gateway[1]) else ""


def gateway_pods(cluster: Cluster, kind: str) -> list[KubeObject]:
    """Return the running pods of a kind of gateway, the last started first."""
    label = _NAT_LABEL if kind == NAT_GATEWAY else _EGRESS_LABEL
    pods = map(Pod, cluster.source.list(PODS, label_selector=label).items)
    running = [pod.raw for pod in pods if pod.is_running and not pod.metadata.deletion_timestamp]
    return sorted(running, key=started_at, reverse=True)


def running_gateway_pods(model: Model, name: str) -> list[KubeObject]:
    """Return the running pods of a VpcNatGateway."""
    return [pod for pod in gateway_pods(model.cluster, NAT_GATEWAY) if gateway_name(pod) == name]


def pods_of_gateway(cluster: Cluster, item: TypedObject) -> list[KubeObject]:
    """Return the pods of a NAT or egress gateway in any phase; none for an object of another kind."""
    if item.kind == NAT_GATEWAY:
        pods = cluster.source.list(PODS, label_selector=_NAT_LABEL).items
        return [pod for pod in pods if gateway_name(pod) == item.name]
    if item.kind != _KIND_BY_LABEL[_EGRESS_LABEL]:
        return []
    pods = cluster.source.list(PODS, namespace=item.namespace, label_selector=_EGRESS_LABEL).items
    # A long name is not valid in a selector.
    return [pod for pod in pods if pod.labels[_EGRESS_LABEL] == item.name]


def gateway_of(model: Model, pod: Pod) -> VpcNatGateway | None:
    """Return the VpcNatGateway that a pod belongs to, or None."""
    return model.object(VpcNatGateway, gateway_name(pod.raw)) if _NAT_LABEL in pod.labels else None


def named_gateways(pod: Pod) -> Iterator[ObjectKey]:
    """Yield the gateway that a pod works for. That depends on the pod, so it is not among the pod's references."""
    if _NAT_LABEL in pod.labels:
        yield NAT_GATEWAY, gateway_name(pod.raw)
    if name := pod.labels.get(_EGRESS_LABEL):
        yield _KIND_BY_LABEL[_EGRESS_LABEL], f"{pod.namespace}/{name}"


def started_at(pod: KubeObject) -> str:
    """Return when a container of a pod last started. After a reboot of its node, the pod has no NAT rules."""
    starts = (status.started_at for status in Pod(pod).container_statuses if status.state == "running")
    return max([pod.metadata.creation_timestamp, *starts])


def record_gateways(cluster: Cluster, cancel: Cancel | None = None) -> None:
    """Run the commands that a trace through a gateway needs, so that a snapshot has their output."""
    pods = [pod for kind in _KIND_BY_LABEL.values() for pod in gateway_pods(cluster, kind)]
    outcomes = list(map_parallel(pods[:MAX_SAVED], partial(_read_pod, cluster), cancel=cancel))
    for _, outcome in outcomes:
        if isinstance(outcome, KoError):
            raise outcome


def _read_pod(cluster: Cluster, pod: KubeObject) -> None:
    """Read the addresses, routes, settings and rules of a gateway's pod. A VpcNatGateway has no IPv6 rules."""
    read_addresses(cluster, pod)
    _read_family(cluster, pod, 4)
    with suppress(ToolFailedError):  # the kernel may have no IPv6; a trace that needs it reports that
        _read_family(cluster, pod, 6)


def _read_family(cluster: Cluster, pod: KubeObject, family: int) -> None:
    stack = GatewayStack.of(cluster, pod, family)
    stack.device_settings()
    stack.routing_rules()
    stack.routes()
    if family == 4 or _EGRESS_LABEL in pod.labels:
        pod_rules(cluster, pod, family)


def read_addresses(cluster: Cluster, pod: KubeObject) -> set[str]:
    """Return the addresses of the interfaces that are up in a gateway's pod."""
    links = GatewayStack.of(cluster, pod).links()
    return {address for link in links for address in link.addresses}


def missing_address(cluster: Cluster, pod: KubeObject, address: str) -> str:
    """Return an EIP if the pod of its VpcNatGateway is known to lack it; otherwise ""."""
    is_known = _NAT_LABEL in pod.labels and is_readable(cluster, pod)
    return address if is_known and address not in read_addresses(cluster, pod) else ""


def treats_alike(cluster: Cluster, gateway: GatewayPass, source: str) -> bool:
    """Return whether a gateway treats the same packet from another source address in the same way."""
    if not gateway.is_known:
        return True
    other = read_gateway_pass(cluster, gateway.kind, gateway.pod, replace(gateway.flow, source=source))
    return _treatment(gateway) == _treatment(other)


def _treatment(gateway: GatewayPass) -> tuple[object, object]:
    """Return what matters of the translations. The SNAT address does so only for a packet that goes back in."""
    if gateway.dnat is None:
        return gateway.missing_address, gateway.snat is not None
    return gateway.dnat.to, gateway.snat.to if gateway.snat is not None else None


def read_nat_rules(cluster: Cluster, pod: KubeObject, family: int = 4) -> list[NatRule]:
    """Return the NAT rules in a gateway's pod. If a snapshot lacks them, return those that its objects request."""
    if is_readable(cluster, pod):
        return pod_rules(cluster, pod, family)
    return _requested_rules(cluster, pod)


@pod_fact
def pod_rules(cluster: Cluster, pod: KubeObject, family: int) -> list[NatRule]:
    """Return the NAT rules in a gateway's pod."""
    if family == 6:
        is_left_out = not cluster.live and _NAT_LABEL in pod.labels
        return [] if is_left_out else _iptables_rules(cluster, pod, family)
    nftables = cluster.pool.submit(_nftables_rules, cluster, pod)
    iptables = _iptables_rules(cluster, pod, family)
    return [*nftables.result(), *iptables]  # the kernel evaluates nftables first


def _iptables_rules(cluster: Cluster, pod: KubeObject, family: int) -> list[NatRule]:
    run = GatewayStack.of(cluster, pod, family).run
    return read_rules(read_iptables(run, family, ("nat",), is_root=False))  # not every gateway runs as root


def _nftables_rules(cluster: Cluster, pod: KubeObject) -> list[NatRule]:
    """Return the DNAT rules with several backends; none if the gateway has no nft, or no such table."""
    try:
        run = run_in_gateway(cluster, pod, "nft", "-j", "list", "table", "ip", "kube-ovn")
    except (ProgramStartError, NotInSnapshotError) as error:  # a snapshot has no output of a missing program
        note_missed(error)
        return []
    return [] if "No such file or directory" in run.stderr else read_shared_rules(require_success(run).stdout)


@pod_fact
def _requested_rules(cluster: Cluster, pod: KubeObject) -> list[NatRule]:
    """Return the rules that the ready objects of a VpcNatGateway stand for. A VpcEgressGateway masquerades."""
    if _EGRESS_LABEL in pod.labels:
        return [NatRule("POSTROUTING", {}, "MASQUERADE")]
    rules: dict[tuple[str, ...], NatRule] = {}
    for _, rule in object_rules(cluster, gateway_name(pod)):
        key = (rule.chain, *rule.matches.values())
        is_shared = key in rules and "--dport" in rule.matches
        rules[key] = replace(rule, to=(*rules[key].to, *rule.to)) if is_shared else rules.get(key, rule)
    return list(rules.values())


def gateway_name(pod: KubeObject) -> str:
    """Return the name of the VpcNatGateway of a pod."""
    return Pod(pod).ovn_annotation("vpc_nat_gw") or pod.labels.get("app", "").removeprefix("vpc-nat-gw-")


def object_rules(cluster: Cluster, gateway: str) -> Iterator[tuple[IptablesRule, NatRule]]:
    """Yield each rule that a ready object of a VpcNatGateway stands for, after that object."""
    for kind in (IptablesFIPRule, IptablesDnatRule, IptablesSnatRule):
        for item in _listed(cluster, kind):
            if item.status.v4_ip and item.is_ready and item.status.gateway == gateway:
                yield from ((item, rule) for rule in rules_of(item))


def _listed[ObjectT: TypedObject](cluster: Cluster, kind: type[ObjectT]) -> list[ObjectT]:
    return [kind(item) for item in cluster.source.list(kind.resource).items]


def rules_of(item: IptablesRule) -> Iterator[NatRule]:
    """Yield the rules of iptables that an object stands for."""
    address = item.status.v4_ip
    internal = item.internal_side
    if isinstance(item, IptablesDnatRule):
        protocol, port = _external_port(item)
        matches = {"-d": address, "-p": protocol, "--dport": port}
        yield NatRule("PREROUTING", matches, "DNAT", (f"{internal}:{item.spec.internal_port}",))
        return
    if isinstance(item, IptablesFIPRule):
        yield NatRule("PREROUTING", {"-d": address}, "DNAT", (internal,))
    for network in [network for network in parse_networks(internal) if network.version == 4][:1]:
        yield NatRule("POSTROUTING", {"-s": str(network)}, "SNAT", (address,))


def _external_port(dnat_rule: IptablesDnatRule) -> tuple[str, str]:
    """Return protocol and external port of an IptablesDnatRule."""
    return dnat_rule.spec.protocol.lower(), str(dnat_rule.spec.external_port)


@pod_fact
def interface_to(cluster: Cluster, pod: KubeObject, target: str) -> str | None:
    """Return the interface by which a gateway sends packets to an address.

    It is None without a route, "lo" for an address of the gateway itself, and "" if a snapshot lacks the pod.
    """
    if not is_readable(cluster, pod):
        return ""
    packet = KernelPacket("", target, "", 0)
    route = GatewayStack.of(cluster, pod, packet.family).route(packet)
    if route.type == "unknown":
        raise UnreadError(tr("not evaluated: {rule}", rule=route.description))
    if route.type == "local":
        return "lo"
    return route.device if route.is_usable else None


def _forwards(cluster: Cluster, pod: KubeObject, family: int) -> bool:
    """Return whether the kernel forwards packets in a gateway's pod.

    If a snapshot lacks the pod, return what Kube-OVN sets: a VpcNatGateway forwards only IPv4.
    """
    if not is_readable(cluster, pod):
        return family == 4 or _NAT_LABEL not in pod.labels
    return GatewayStack.of(cluster, pod, family).forwards("eth0")


def find_dnat_object(cluster: Cluster, flow: KernelPacket) -> tuple[str, str] | None:
    """Return kind and name of the object that requests a DNAT rule for a packet."""
    eips = {
        eip.name
        for eip in read_or((), _listed, cluster, IptablesEIP)
        if flow.destination in (eip.status.ip, eip.spec.v4_ip)
    }
    for dnat in read_or((), _listed, cluster, IptablesDnatRule):
        if dnat.eip in eips and _external_port(dnat) == (flow.protocol, str(flow.port)):
            return dnat.kind, dnat.name
    for fip in read_or((), _listed, cluster, IptablesFIPRule):
        if fip.eip in eips:
            return fip.kind, fip.name
    return None


def find_source_object(model: Model, gateway: GatewayPass) -> tuple[str, str] | None:
    """Return kind and name of the EIP whose address a gateway lacks, or else of its rule for a packet's source."""
    eips = {
        eip.name: eip for eip in model.objects(IptablesEIP) if eip.spec.gateway == gateway_name(gateway.pod)
    }
    if gateway.missing_address:
        return next(
            ((eip.kind, name) for name, eip in eips.items() if gateway.missing_address in eip.addresses), None
        )
    for rule in (*model.objects(IptablesFIPRule), *model.objects(IptablesSnatRule)):
        is_own = rule.eip in eips or model.object(IptablesEIP, rule.eip) is None
        if is_own and in_networks(gateway.flow.source, rule.internal_side):
            return rule.kind, rule.name
    return None
