"""``ko-tui map``: VPCs with their subnets, gateways, NAT rules and peerings, and the physical networks below them.

Sources: Kube-OVN's API reference (kubeovn.io/v1). The active gateway node is the chassis of the chassisredirect port
(ovn-sb(5), Port_Binding).
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.kinds.base import AddressHolder, NatRuleObject
from ko_tui.backend.access.kinds.nat_gateways import IptablesEIP, VpcNatGateway
from ko_tui.backend.access.kinds.ovn_nat import OvnEip, OvnNatRule
from ko_tui.backend.access.kinds.registry import kinds_of
from ko_tui.backend.access.kinds.subnets import ProviderNetwork, Subnet, Vlan
from ko_tui.backend.access.kinds.vpcs import Vpc
from ko_tui.backend.access.objects import DEFAULT_PROVIDER
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.map.entry import MapEntry, all_problems, is_serious
from ko_tui.backend.commands.map.problems import (
    GATEWAY_PORT,
    check_map,
    map_problem,
    objects_by_name,
)
from ko_tui.backend.commands.query import Frontend, Query, Result
from ko_tui.backend.model.budget import Budget
from ko_tui.backend.model.fact import derived
from ko_tui.backend.model.facts.chassis import node_names
from ko_tui.backend.model.facts.ports import all_endpoints
from ko_tui.backend.model.finding import Finding, Severity
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.slow_reads import list_in_parallel
from ko_tui.backend.network.objects.subject import CHECKED_KINDS
from ko_tui.backend.network.settings.conditions import why_not_by_nodes
from ko_tui.backend.network.subnets.vpcs import MAX_OVERLAPS_NAMED, overlapping_vpcs
from ko_tui.ovn.ovsdb.rows import Row, many
from ko_tui.texts.i18n import abbreviate, plural, tr


class MapResult(Result, frozen=True):
    """The entries of the first level. ``findings`` are the problems of all entries."""

    entries: Sequence[MapEntry]


class NetworkMap(Query[MapResult], frozen=True):
    """Show the network as a tree: VPCs with their subnets, gateways, EIPs and NAT rules, peerings, and the
    physical networks with their VLANs. Overlapping subnets and everything that is not ready are marked. Exit status 0:
    no problem; 1: something is marked as failed; 3: not everything could be read."""

    def execute(self, cluster: Cluster, cancel: Cancel, frontend: Frontend) -> MapResult:
        with frontend.interruptible(tr("stopping")):
            entries = network_map(cluster, cancel=cancel)
        problems = all_problems(entries)
        if any(map(is_serious, problems)):
            return MapResult(entries, ok=False, findings=problems)
        is_partial = any(problem.severity is Severity.UNKNOWN for problem in problems)
        return MapResult(entries, ok=None if is_partial else True, findings=problems)


def network_map(cluster: Cluster, *, cancel: Cancel | None = None) -> list[MapEntry]:
    """Return the VPCs, the default one first, and then the physical networks. Raises ClusterError.

    What could not be checked is a problem of the first entry.
    """
    cluster.inventory(cancel=cancel)  # the slowest read
    model = Model(cluster, budget=Budget())
    list_in_parallel(cluster, CHECKED_KINDS)
    providers = [
        _provider_entry(model, provider) for provider in objects_by_name(model, ProviderNetwork).values()
    ]
    entries = [*_vpc_entries(model), *providers]
    if entries:
        entries[0].problems += check_map(model).unknown
    return entries


def _entry(
    model: Model, entry_kind: str, kind: str, name: str, address: str = "", details: Sequence[str] = ()
) -> MapEntry:
    """Return the entry for the Kubernetes object ``kind``/``name``, with its problems."""
    problems = list(check_map(model).problems[kind, name])
    return MapEntry(entry_kind, name, address, details=tuple(details), problems=problems)


def _vpc_entries(model: Model) -> list[MapEntry]:
    vpcs = {name: _entry(model, "vpc", "Vpc", name) for name in objects_by_name(model, Vpc)}
    subnets = [
        (subnet.vpc, _subnet_entry(model, subnet)) for subnet in objects_by_name(model, Subnet).values()
    ]
    for name, entry in (*subnets, *_router_gateways(model)):
        vpcs.setdefault(name, MapEntry("vpc", name)).entries.append(entry)
    default_vpc = model.flags.cluster_router
    for vpc in vpcs.values():
        vpc.entries += _nat_gateways(model, vpc.name)
        vpc.entries += _peerings(model, vpc.name)
        _sum_up(vpc, default_vpc)
        vpc.problems += _overlap_notes(model, vpc)
    return sorted(vpcs.values(), key=lambda vpc: (vpc.name != default_vpc, vpc.name))


def _sum_up(vpc: MapEntry, default_vpc: str) -> None:
    """Set the ports and the details of a VPC from the entries below it."""
    subnets = vpc.children("subnet")
    vpc.ports = sum(subnet.ports or 0 for subnet in subnets)
    vpc.details = (plural(len(subnets), "{count} subnet", "{count} subnets"),)
    if vpc.name != default_vpc and not vpc.children("gateway"):
        vpc.details += (tr("no external gateway"),)


def _subnet_entry(model: Model, subnet: Subnet) -> MapEntry:
    entry = _entry(
        model, "subnet", "Subnet", subnet.name, subnet.spec.cidr_block, list(_subnet_details(model, subnet))
    )
    endpoints = _endpoints_by_subnet(model).get(subnet.name, [])
    entry.ports = len(endpoints)
    entry.free_ips = subnet.free_ips
    return entry


def _gateway_node(subnet: Subnet) -> str:
    return subnet.status.activate_gateway or subnet.spec.gateway_node


def _subnet_details(model: Model, subnet: Subnet) -> Iterator[str]:
    if vlan := objects_by_name(model, Vlan).get(subnet.spec.vlan):
        provider = vlan.spec.provider
        if vlan_id := vlan.spec.id:
            yield tr("VLAN {id} on {provider}", id=vlan_id, provider=provider)
        else:
            yield tr("untagged on {provider}", provider=provider)
    if subnet.provider != DEFAULT_PROVIDER:
        yield tr("attachment {name}", name=subnet.provider.partition(".")[0])
    if subnet.spec.private:
        yield tr("private")
    if why_not_by_nodes(model, subnet):
        return
    if subnet.spec.gateway_type == "centralized":
        node = _gateway_node(subnet)
        yield tr("gateway on {node}", node=node) if node else tr("no gateway node")
    elif subnet.spec.nat_outgoing:
        yield tr("SNAT on each node")


@derived
def _endpoints_by_subnet(model: Model) -> Mapping[str, Sequence[Endpoint]]:
    """Return the endpoints from which a packet can be traced."""
    by_subnet: dict[str, list[Endpoint]] = {}
    for endpoint in all_endpoints(model):
        if endpoint.lsp and endpoint.ips and not endpoint.why_untraceable:
            by_subnet.setdefault(endpoint.switch, []).append(endpoint)
    return by_subnet


def _gateway_problems(model: Model, port: str, node: str) -> Iterator[Finding]:
    yield from check_map(model).problems[GATEWAY_PORT, port]
    yield from check_map(model).problems["Node", node]


def _router_gateways(model: Model) -> Iterator[tuple[str, MapEntry]]:
    """Yield each gateway port with the name of its router."""
    columns = ("logical_port", "chassis", "mac", "options")
    cluster = model.cluster
    bindings = cluster.rows("sb", "Port_Binding", columns, where=("type=chassisredirect",)).value
    if not bindings:
        return
    nodes = node_names(cluster)
    routers = _routers_by_port(cluster)
    for binding in sorted(bindings, key=lambda row: str(row["logical_port"])):
        port = str(
            (binding["options"] or {}).get("distributed-port") or binding["logical_port"]
        ).removeprefix("cr-")
        router = routers.get(port, "")
        node = next((nodes.get(str(chassis), "") for chassis in many(binding["chassis"])), "")
        yield (
            router,
            _gateway_entry(model, router, port, _port_address(binding), node),
        )


def _routers_by_port(cluster: Cluster) -> dict[str | None, str]:
    ports = cluster.rows("nb", "Logical_Router_Port", ("_uuid", "name")).value
    names = {str(port["_uuid"]): str(port["name"]) for port in ports}
    routers = cluster.rows("nb", "Logical_Router", ("name", "ports")).value
    return {names.get(str(uuid)): str(router["name"]) for router in routers for uuid in many(router["ports"])}


def _port_address(binding: Row) -> str:
    """Return the first IP address of a router port. Its column ``mac`` has the MAC address and then the networks."""
    values = " ".join(map(str, many(binding["mac"]))).split()
    return next((value.partition("/")[0] for value in values if "/" in value), "")


def _gateway_entry(model: Model, vpc: str, port: str, address: str, node: str) -> MapEntry:
    external_subnet = port.removeprefix(f"{vpc}-")
    eips = [
        eip for eip in objects_by_name(model, OvnEip).values() if eip.spec.external_subnet == external_subnet
    ]
    return MapEntry(
        "gateway",
        external_subnet,
        address,
        details=(tr("active on {node}", node=node) if node else tr("not active on any node"),),
        problems=list(_gateway_problems(model, f"cr-{port}", node)),
        entries=_nat_entries(model, OvnEip, eips, vpc),
    )


def _nat_gateways(model: Model, vpc: str) -> Iterator[MapEntry]:
    """Yield the gateway pods of a VPC, with their NAT rules."""
    for name, gateway in objects_by_name(model, VpcNatGateway).items():
        if gateway.spec.vpc == vpc:
            address = gateway.spec.lan_ip
            entry = _entry(model, "gateway", "VpcNatGateway", name, address, [tr("gateway pod")])
            eips = [eip for eip in objects_by_name(model, IptablesEIP).values() if eip.spec.gateway == name]
            entry.entries = _nat_entries(model, IptablesEIP, eips)
            yield entry


def _nat_entries(
    model: Model, eip_kind: type[AddressHolder], eips: Sequence[AddressHolder], vpc: str = ""
) -> list[MapEntry]:
    """Return the NAT rules that use these EIPs, only those of ``vpc`` if it is given, and then the unused EIPs."""
    addresses = {eip.name: next(iter(eip.addresses), "") for eip in eips}
    entries = []
    used = set()
    for rule in _nat_rules(model, eip_kind, vpc):
        if rule.eip in addresses:
            used.add(rule.eip)
            entries.append(_nat_rule_entry(model, rule, addresses[rule.eip]))
    for eip in eips:
        is_for_nat = not isinstance(eip, OvnEip) or eip.spec.type in ("", "nat")
        if eip.name not in used and is_for_nat:
            entries.append(
                _entry(model, "nat", eip.kind, eip.name, addresses[eip.name], [tr("EIP without a rule")])
            )
    return entries


def _nat_rules(model: Model, eip_kind: type[AddressHolder], vpc: str) -> Iterator[NatRuleObject]:
    """Yield the NAT rules for a kind of EIP, except those of a VPC other than ``vpc``."""
    for kind in kinds_of(NatRuleObject).values():
        if kind.eip_kind is eip_kind:
            yield from (
                rule for rule in objects_by_name(model, kind).values() if not vpc or rule.vpc in ("", vpc)
            )


def _nat_rule_entry(model: Model, rule: NatRuleObject, address: str) -> MapEntry:
    internal = next(iter(rule.inner_addresses), "?")
    pod = next(
        (nic.key for nics in _endpoints_by_subnet(model).values() for nic in nics if internal in nic.ips), ""
    )
    name = (rule.spec.vpc_subnet if isinstance(rule, OvnNatRule) else "") or pod
    target = f"{name} ({internal})" if name else internal
    return _entry(model, "nat", rule.kind, rule.name, address, [_nat_rule_text(rule, target)])


def _nat_rule_text(rule: NatRuleObject, target: str) -> str:
    match rule.role:
        case "dnat":
            return tr(
                "DNAT {protocol} {port} to {target} port {internal}",
                protocol=(rule.spec.protocol or "tcp").upper(),
                port=rule.spec.external_port,
                target=target,
                internal=rule.spec.internal_port,
            )
        case "snat":
            return tr("SNAT for {target}", target=target)
    return tr("floating IP of {target}", target=target)


def _peerings(model: Model, name: str) -> Iterator[MapEntry]:
    vpcs = objects_by_name(model, Vpc)
    if name not in vpcs:
        return
    for peering in vpcs[name].spec.vpc_peerings:
        yield MapEntry("peering", peering.remote_vpc, peering.local_address)


def _provider_entry(model: Model, provider: ProviderNetwork) -> MapEntry:
    interface = tr("interface {name}", name=provider.spec.default_interface)
    nodes = plural(len(provider.status.ready_nodes), "{count} node", "{count} nodes")
    entry = _entry(model, "provider", "ProviderNetwork", provider.name, details=(interface, nodes))
    vlans = (vlan for vlan in objects_by_name(model, Vlan).values() if vlan.spec.provider == provider.name)
    entry.entries = [_vlan_entry(model, vlan) for vlan in vlans]
    return entry


def _vlan_entry(model: Model, vlan: Vlan) -> MapEntry:
    vlan_id = vlan.spec.id
    details = [tr("VLAN {id}", id=vlan_id) if vlan_id else tr("untagged")]
    for subnet in objects_by_name(model, Subnet).values():
        if subnet.spec.vlan == vlan.name:
            details.append(tr("subnet {name}", name=subnet.name))
    return _entry(model, "vlan", "Vlan", vlan.name, details=details)


def _overlap_notes(model: Model, vpc: MapEntry) -> Iterator[Finding]:
    peers = {peering.name for peering in vpc.children("peering")}
    if vpc.children("subnet") and (names := sorted(overlapping_vpcs(model)[vpc.name] - peers)):
        text = tr("Overlaps VPC {names}: they cannot be peered", names=abbreviate(names, MAX_OVERLAPS_NAMED))
        yield map_problem("overlap.vpc", vpc.name, text, Severity.INFO)
