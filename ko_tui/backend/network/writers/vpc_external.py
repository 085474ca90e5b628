"""Write the ports of a Vpc's router to external networks, and its BFD. Source: Kube-OVN 1.14 to 1.16, vpc.go."""

from __future__ import annotations

from collections.abc import Iterable

from ko_tui.backend.access.cluster.label_selectors import selector_matches
from ko_tui.backend.access.kinds.nodes import Node
from ko_tui.backend.access.kinds.ovn_nat import OvnEip
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.access.kinds.vpcs import Vpc
from ko_tui.backend.network.writers.ipam import allocate, chosen_address_note
from ko_tui.backend.network.writers.manifest_fields import InvalidFieldError
from ko_tui.backend.network.writers.manifests import cannot_apply
from ko_tui.backend.network.writers.northbound import VENDOR_IDS
from ko_tui.backend.network.writers.reconciliation import Reconciliation
from ko_tui.backend.network.writers.topology_rows import (
    ROUTER,
    ROUTER_PORT,
    SWITCH,
    add_router_port,
    connect,
    disconnect,
    of_family,
    remove_port,
    with_prefix_lengths,
)
from ko_tui.ovn.addresses import split_addresses
from ko_tui.ovn.ovsdb.rows import Row
from ko_tui.texts.i18n import tr

GATEWAY_LABEL = "ovn.kubernetes.io/external-gw"
_HIGHEST_PRIORITY = 100
_BFD_TIMERS = {"min_rx": 100, "min_tx": 100, "detect_mult": 3}
_DEFAULT_BFD_NODES = 3


def put_external_ports(work: Reconciliation, vpc: Vpc) -> None:
    """Connect and disconnect a router by the difference between a Vpc's spec and status. Raises InvalidFieldError."""
    spec = vpc.spec
    status = vpc.status
    router = work.draft.named(ROUTER, vpc.name)
    if router is None or _is_configured_elsewhere(work, vpc):
        return
    if not spec.enable_external:
        if status.enable_external:
            remove_external_ports(work, vpc)
        return
    extra = spec.extra_external_subnets
    default = _default_external_subnet(work)
    if not extra and default is None:
        _wait_for(work, work.flags.external_gateway_switch)
    elif not extra and not status.enable_external:
        _attach(work, router, work.flags.external_gateway_switch)
    for name in extra:
        _attach(work, router, name)
    for name in set(status.extra_external_subnets) - set(extra):
        _detach(work, vpc.name, name)
    _put_bfd_session(work, vpc, default)


def put_wanted_ports(work: Reconciliation, vpc: Vpc, router: Row) -> None:
    """Write the external ports in a Vpc's spec, whatever its status. One without an OvnEip gets no addresses."""
    if not vpc.spec.enable_external:
        return
    if _is_configured_elsewhere(work, vpc):
        _put_configured_port(work, vpc, router)
        return
    extra = vpc.spec.extra_external_subnets
    for subnet in filter(None, map(work.subnet, extra) if extra else [_default_external_subnet(work)]):
        port_name = f"{vpc.name}-{subnet.name}"
        has_eip = work.object(OvnEip, port_name) is not None
        addresses, mac = _router_addresses(work, subnet, port_name) if has_eip else ([], "")
        work.draft.ensure(SWITCH, subnet.name)
        connect(work.draft, subnet.name, router, with_prefix_lengths(addresses, subnet.cidrs), mac)


def _put_configured_port(work: Reconciliation, vpc: Vpc, router: Row) -> None:
    """Write the port for the ConfigMap ovn-external-gw-config, without the addresses that only the ConfigMap has.

    When the controller has created it, it labels the gateway nodes and sets enableExternal (external_gw.go).
    """
    has_extra = vpc.spec.extra_external_subnets or vpc.status.extra_external_subnets
    if work.flags.enable_eip_snat and not has_extra and gateway_nodes(work.nodes):
        work.draft.ensure(SWITCH, work.flags.external_gateway_switch)
        connect(work.draft, work.flags.external_gateway_switch, router, [], "")


def _is_configured_elsewhere(work: Reconciliation, vpc: Vpc) -> bool:
    """Return whether the external port of a Vpc comes from the ConfigMap ovn-external-gw-config."""
    return work.flags.enable_eip_snat is not False and vpc.name == work.flags.cluster_router


def gateway_nodes(nodes: Iterable[Node]) -> list[Node]:
    """Return the nodes that can host the external ports of routers."""
    return [node for node in nodes if node.labels.get(GATEWAY_LABEL) == "true"]


def remove_external_ports(work: Reconciliation, vpc: Vpc) -> None:
    for name in (work.flags.external_gateway_switch, *vpc.status.extra_external_subnets):
        _detach(work, vpc.name, name)


def _default_external_subnet(work: Reconciliation) -> Subnet | None:
    subnet = (
        work.subnet(work.flags.external_gateway_switch) if work.flags.enable_eip_snat is not False else None
    )
    return None if subnet is None or subnet.spec.logical_gateway else subnet


def _wait_for(work: Reconciliation, subnet: str) -> None:
    """Raise InvalidFieldError, unless the external Subnet is written later in the same change."""
    if work.subnet(subnet) is None or work.draft.named(SWITCH, subnet):
        raise InvalidFieldError(tr("Subnet {name} is not available as an external network", name=subnet))


def _attach(work: Reconciliation, router: Row, name: str) -> None:
    subnet = work.subnet(name)
    port_name = f"{router['name']}-{name}"
    if subnet is None or not work.draft.named(SWITCH, name):
        _wait_for(work, name)
        return
    if work.draft.named(ROUTER_PORT, port_name):
        return
    nodes = gateway_nodes(work.nodes)
    if not nodes:
        raise InvalidFieldError(tr("no node has the label {label}", label=f"{GATEWAY_LABEL}=true"))
    addresses, mac = _router_addresses(work, subnet, port_name)
    port = connect(work.draft, name, router, with_prefix_lengths(addresses, subnet.cidrs), mac)
    for index, chassis in enumerate(map(_chassis, nodes)):
        columns = {
            "name": f"{port_name}-{chassis}",
            "chassis_name": chassis,
            "priority": _HIGHEST_PRIORITY - index,
        }
        work.draft.add_child(
            port, "gateway_chassis", "Gateway_Chassis", external_ids={"lrp": port_name}, **columns
        )


def _router_addresses(work: Reconciliation, subnet: Subnet, port_name: str) -> tuple[list[str], str]:
    """Return the addresses and the MAC of a router's external port. An OvnEip with its name can reserve them."""
    if eip := work.object(OvnEip, port_name):
        return eip.addresses, eip.status.mac_address
    ports = (row for row in work.draft.find(ROUTER_PORT) if row["name"].endswith(f"-{subnet.name}"))
    taken = [network.partition("/")[0] for row in ports for network in row["networks"]]
    addresses = allocate(work.cluster, subnet, reserved=taken)
    work.notes.append(chosen_address_note(f"OvnEip {port_name}", addresses))
    return addresses, ""


def _detach(work: Reconciliation, vpc: str, subnet: str) -> None:
    disconnect(work.draft, subnet, vpc)
    _remove_bfd_sessions(work, f"{vpc}-{subnet}")


def _remove_bfd_sessions(work: Reconciliation, port: str) -> None:
    for session in work.draft.find("BFD", logical_port=port):
        work.draft.delete(session)


def _put_bfd_session(work: Reconciliation, vpc: Vpc, external: Subnet | None) -> None:
    """Write the session with the external gateway. Raises UnsupportedChangeError for ECMP over several nodes."""
    port = f"{vpc.name}-{work.flags.external_gateway_switch}"
    if not vpc.spec.enable_bfd:
        if vpc.status.enable_bfd:
            _remove_bfd_sessions(work, port)
        return
    if not vpc.status.enable_bfd and any(subnet.spec.enable_ecmp for subnet in work.subnets_of(vpc.name)):
        raise cannot_apply(f"Vpc {vpc.name}: spec.enableBfd")
    if external is not None:
        session = {"logical_port": port, "dst_ip": of_family(external.spec.gateway.split(","), "0.0.0.0")}
        if not work.draft.find("BFD", None, **session):
            work.draft.add("BFD", **session, **_BFD_TIMERS)


def put_bfd_port(work: Reconciliation, vpc: Vpc, router: Row) -> None:
    """Write the router port that only answers BFD, on which egress gateways depend. Raises InvalidFieldError."""
    name = f"bfd@{vpc.name}"
    settings = vpc.spec.bfd_port
    if not settings.enabled:
        remove_port(work.draft, ROUTER_PORT, name)
        work.draft.delete(work.draft.named("HA_Chassis_Group", name))
        return
    selector = settings.node_selector
    nodes = [node for node in work.nodes if selector_matches(selector or {}, node.labels)]
    if not nodes:
        raise InvalidFieldError(tr("spec.bfdPort.nodeSelector selects no node"))
    port = add_router_port(work.draft, router, name)
    port["networks"] = split_addresses(settings.ip)
    port["options"]["bfd-only"] = "true"
    group = work.draft.ensure("HA_Chassis_Group", name, external_ids={**VENDOR_IDS, "lrp": name})
    port["ha_chassis_group"] = group["_uuid"]
    _put_group_members(work, group, nodes if selector is not None else nodes[:_DEFAULT_BFD_NODES])


def _put_group_members(work: Reconciliation, group: Row, nodes: list[Node]) -> None:
    wanted = list(map(_chassis, nodes))
    members = {row["chassis_name"]: row for row in work.draft.children(group, "ha_chassis", "HA_Chassis")}
    if members.keys() == set(wanted):
        return
    for row in members.values():
        work.draft.drop_child(group, "ha_chassis", row)
    for index, chassis in enumerate(wanted):
        columns = {"chassis_name": chassis, "priority": _HIGHEST_PRIORITY - index}
        work.draft.add_child(
            group, "ha_chassis", "HA_Chassis", external_ids={**VENDOR_IDS, "group": group["name"]}, **columns
        )


def _chassis(node: Node) -> str:
    return node.ovn_annotation("chassis")
