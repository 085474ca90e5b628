"""Compare gateways with what they depend on: their pods, the pods that they select, and their nodes."""

from collections.abc import Iterator, Mapping
from typing import ClassVar

from ko_tui.backend.access.cluster.endpoints import Endpoint, pod_endpoints
from ko_tui.backend.access.cluster.label_selectors import selector_matches
from ko_tui.backend.access.kinds.base import TypedObject
from ko_tui.backend.access.kinds.nat_gateways import VpcNatGateway
from ko_tui.backend.access.kinds.nodes import Node
from ko_tui.backend.access.kinds.pods import Namespace, Pod
from ko_tui.backend.access.kinds.vpcs import VpcEgressGateway
from ko_tui.backend.model.advice import shell_command
from ko_tui.backend.model.facts.static_routes import LEARNED_ROUTE_ID
from ko_tui.backend.model.model import Index, Model
from ko_tui.backend.model.problem import Subject
from ko_tui.backend.model.releases import is_modelled
from ko_tui.backend.model.row_subjects import ObjectRows, TableRow
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.network.difference import Difference, last_change
from ko_tui.backend.network.subnets.rows.differences import EgressRows
from ko_tui.backend.network.subnets.rows.effects import rewrite_advice
from ko_tui.backend.network.subnets.rows.expected import expected_rows, is_managed_vpc
from ko_tui.backend.network.subnets.rows.keys import PORT_GROUP, router_of
from ko_tui.backend.network.subnets.rows.unowned import TRANSIT_SWITCH_KEY
from ko_tui.backend.network.writers.egress_gateways import egress_group_name
from ko_tui.backend.network.writers.stable_objects import stable_objects
from ko_tui.backend.network.writers.topology_rows import ROUTE, ROUTER_PORT, SWITCH, SWITCH_PORT
from ko_tui.ovn.addresses import canonical_text, split_addresses
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.ovsdb.rows import Row
from ko_tui.texts.i18n import N_, tr


class NoGatewayAddress(Difference, frozen=True):
    key = "drift.gateway_address"
    title = N_("{kind} {name} has no pod with its address")
    many = N_("{count} gateways have no pod with their address")
    impact = N_("Packets that are routed to this address are dropped.")
    advice = "{fix}"
    is_predicted = False
    delay = 60.0  # in which a gateway's pod is replaced


class GatewayGone(Difference, frozen=True):
    key = "drift.gateway_gone"
    title = N_("A gateway node of Vpc {name} is gone")
    many = N_("Gateway nodes of {count} Vpcs are gone")
    advice = N_(
        "Replace the chassis with that of a node. The gateway may then move there ({interrupts_gateway}): "
        "ko-tui --allow-write nbctl lrp-del-gateway-chassis {row} {actual} -- lrp-set-gateway-chassis {row} CHASSIS"
    )
    impacts: ClassVar[Mapping[str, str]] = {
        "": N_("No traffic passes this port."),
        "transit": N_("The interconnection has no gateway here, so pods cannot reach the other clusters."),
    }
    is_central = False
    is_predicted = False


class SpareGatewayGone(GatewayGone, frozen=True):
    severity = Severity.INFO
    impact = N_("Another node carries the traffic, but there is one less standby.")


class RemoteGatewayGone(Difference, frozen=True):
    key = "drift.remote_gateway"
    title = N_("Vpc {name} has routes to an interconnection gateway that is gone")
    many = N_("{count} Vpcs have routes to an interconnection gateway that is gone")
    impact = N_("Packets that take these routes to the other cluster are dropped.")
    advice = N_(
        "Check that the other cluster still exists, and that ovn-ic is running in both. To list the routes: "
        "ko-tui nbctl lr-route-list {name}"
    )
    is_central = False
    is_predicted = False


def _nat_gateway_entries(item: Pod) -> Iterator[tuple[str, str]]:
    """Yield the key of a gateway's pod under the name of its VpcNatGateway."""
    if "ovn.kubernetes.io/vpc-nat-gw" in item.labels:
        yield item.ovn_annotation("vpc_nat_gw"), item.key


_NAT_GATEWAY_PODS: Index[str] = Index("Pod", _nat_gateway_entries)


def _addresses(pod: Pod) -> set[str]:
    return {address for nic in pod_endpoints(pod.raw) for address in nic.ips}


@ObjectRows.check_kinds(VpcNatGateway)
def check_nat_gateway(model: Model, _: Subject, gateway: VpcNatGateway) -> Iterator[Difference]:
    """Yield a running pod of a VpcNatGateway that lacks the address to which the Vpc's routes lead."""
    address = canonical_text(gateway.spec.lan_ip)
    if not address:
        return
    for key in model.lookup(_NAT_GATEWAY_PODS, gateway.name):
        item = model.object(Pod, key)
        if item and item.is_running and address not in (actual := _addresses(item)):
            seen = tr(
                "pod {pod} has {actual}, not {address}", pod=key, actual=sorted(actual), address=address
            )
            yield _lost_address(gateway, address, seen, [item], fix=_recreate_advice(item))


def _recreate_advice(pod: Pod) -> str:
    command = shell_command(["kubectl", "delete", "pod", "-n", pod.namespace, pod.name])
    return tr("Recreate its pod ({interrupts_gateway}): {command}", command=command)


def _lost_address(gateway: TypedObject, address: str, seen: str, pods: list[Pod], fix: str) -> Difference:
    return NoGatewayAddress(
        subject=ObjectRows.of(gateway),
        type="missing",
        table=SWITCH_PORT,
        expected=address,
        seen=seen,
        fix=fix,
        changed_at=last_change(gateway, *pods),
    )


@ObjectRows.check_kinds(VpcEgressGateway)
def check_egress_pods(model: Model, _: Subject, gateway: VpcEgressGateway) -> Iterator[Difference]:
    """Yield the next hops of a ready egress gateway that no pod has, and the selected pods that its group lacks."""
    expected = expected_rows(model, "VpcEgressGateway", gateway.key)
    if expected is None:
        return
    fix = rewrite_advice(model, gateway)
    neighbors = model.objects(Pod, gateway.namespace)
    pods = [pod for pod in neighbors if pod.labels.get("app") == "vpc-egress-gateway" and not pod.has_ended]
    held = {address for pod in pods for address in _addresses(pod)}
    for address in split_addresses(",".join(gateway.status.internal_ips)):
        if address not in held:
            seen = tr("no pod of the gateway has {address}", address=address)
            yield _lost_address(gateway, address, seen, pods, fix)
    if is_modelled(model.image_release):
        yield from _missing_members(model, gateway, expected.router, fix)


def _missing_members(model: Model, gateway: VpcEgressGateway, vpc: str, fix: str) -> Iterator[Difference]:
    name = egress_group_name(gateway)
    members = set((model.named(PORT_GROUP, name, ("ports",)) or {}).get("ports", ()))
    for pod, nic in selected_pods(model, gateway, vpc):
        if (uuid := model.uuid_of(SWITCH_PORT, nic.lsp)) and uuid not in members:
            yield EgressRows(
                subject=ObjectRows.of(gateway),
                type="missing",
                table=PORT_GROUP,
                row=name,
                column="ports",
                expected=nic.lsp,
                affected=[pod.key],
                fix=fix,
                router=vpc,
                changed_at=last_change(gateway, pod),
            )


def selected_pods(model: Model, gateway: VpcEgressGateway, vpc: str) -> Iterator[tuple[Pod, Endpoint]]:
    """Yield the running pods of a VPC that a gateway selects, each with its first NIC."""
    for selector in gateway.spec.selectors:
        for namespace in model.objects(Namespace):
            if not selector_matches(selector.namespace_selector, namespace.labels):
                continue
            for pod in model.objects(Pod, namespace.name):
                is_selected = selector_matches(selector.pod_selector, pod.labels)
                if is_selected and pod.is_running and pod.ovn_annotation("logical_router") == vpc:
                    yield from ((pod, nic) for nic in pod_endpoints(pod.raw)[:1])


def _node_chassis(model: Model) -> frozenset[str]:
    return frozenset(item.ovn_annotation("chassis") for item in stable_objects(model, Node)) - {""}


@TableRow.check_table(ROUTER_PORT, "name", "gateway_chassis")
def check_gateway_nodes(model: Model, subject: TableRow, port: Row) -> Iterator[Difference]:
    """Yield the gateway chassis of a Vpc's router port that are no node's. The controller never replaces them."""
    router = router_of(model, port["_uuid"]) if port["gateway_chassis"] else ""
    if not router or not is_managed_vpc(model, router) or not model.shared(_node_chassis):
        return
    rows = (model.row("Gateway_Chassis", uuid, ("chassis_name",)) for uuid in port["gateway_chassis"])
    names = {row["chassis_name"] for row in rows if row}
    gone = names - model.shared(_node_chassis)
    is_transit = any(port["name"].endswith(f"-{switch}") for switch in model.lookup(_TRANSIT_SWITCHES, ""))
    problem = SpareGatewayGone if gone < names else GatewayGone
    for chassis in sorted(gone):
        yield problem(
            subject=subject,
            case="transit" if is_transit else "",
            type="stale",
            belongs_to=ObjectRef("Vpc", router),
            table=ROUTER_PORT,
            row=port["name"],
            uuid=port["_uuid"],
            column="gateway_chassis",
            actual=chassis,
            seen=tr(
                "no node has chassis {chassis}, a gateway of port {port}", chassis=chassis, port=port["name"]
            ),
        )


def _transit_entries(switch: Row) -> Iterator[tuple[str, str]]:
    if TRANSIT_SWITCH_KEY in switch["other_config"]:
        yield "", switch["name"]


_TRANSIT_SWITCHES: Index[str] = Index(SWITCH, _transit_entries, ("name", "other_config"))


def _remote_networks(model: Model) -> list[str]:
    """Return ``ADDRESS/LENGTH`` of the other zones' gateways, which ovn-ic copies to the transit switches."""
    switches = (model.named(SWITCH, name, ("ports",)) for name in model.lookup(_TRANSIT_SWITCHES, ""))
    ports = (model.row(SWITCH_PORT, uuid, ("addresses",)) for row in switches if row for uuid in row["ports"])
    return [word for port in ports if port for entry in port["addresses"] for word in entry.split()[1:]]


@TableRow.check_table(ROUTE)
def check_learned_route(model: Model, subject: TableRow, route: Row) -> Iterator[Difference]:
    """Yield a route from another zone whose next hop is on no transit switch, although these exist."""
    if LEARNED_ROUTE_ID not in route["external_ids"] or not model.lookup(_TRANSIT_SWITCHES, ""):
        return
    router = router_of(model, route["_uuid"])
    hops = {network.partition("/")[0] for network in model.shared(_remote_networks)}
    is_link_local = route["nexthop"].startswith("fe80:")  # derived from a MAC address
    if router and route["nexthop"] not in hops and not is_link_local:
        yield RemoteGatewayGone(
            subject=subject,
            type="stale",
            belongs_to=ObjectRef("Vpc", router),
            table=ROUTE,
            row=route["ip_prefix"],
            uuid=route["_uuid"],
            actual=route["nexthop"],
            seen=tr(
                "{prefix} → {hop}: no port of a transit switch has this address",
                prefix=route["ip_prefix"],
                hop=route["nexthop"],
            ),
        )
