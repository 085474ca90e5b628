"""Write the ports of a Vpc's router to external networks, and its BFD. Source: Kube-OVN 1.14 to 1.16, vpc.go."""

from collections.abc import Iterable

from ko_tui.backend.access.cluster.label_selectors import selector_matches
from ko_tui.backend.access.kinds.nodes import Node
from ko_tui.backend.access.kinds.ovn_nat import OvnEip
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.access.kinds.vpcs import Vpc
from ko_tui.backend.network.writers.reconciliation import VENDOR_IDS, Reconciliation, ReconciliationError
from ko_tui.backend.network.writers.topology_rows import (
    SWITCH,
    add_router_port,
    connect,
    with_prefix_lengths,
)
from ko_tui.ovn.addresses import split_addresses
from ko_tui.ovn.ovsdb.rows import Row

GATEWAY_LABEL = "ovn.kubernetes.io/external-gw"


def put_wanted_ports(work: Reconciliation, vpc: Vpc, router: Row) -> None:
    """Write the external ports in a Vpc's spec, whatever its status. One without an OvnEip gets no addresses."""
    if not vpc.spec.enable_external:
        return
    if _is_configured_elsewhere(work, vpc):
        _put_configured_port(work, vpc, router)
        return
    extra = vpc.spec.extra_external_subnets
    for subnet in filter(None, map(work.subnet, extra) if extra else [_default_external_subnet(work)]):
        eip = work.object(OvnEip, f"{vpc.name}-{subnet.name}")
        addresses, mac = (eip.addresses, eip.status.mac_address) if eip else ([], "")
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


def _default_external_subnet(work: Reconciliation) -> Subnet | None:
    subnet = (
        work.subnet(work.flags.external_gateway_switch) if work.flags.enable_eip_snat is not False else None
    )
    return None if subnet is None or subnet.spec.logical_gateway else subnet


def put_bfd_port(work: Reconciliation, vpc: Vpc, router: Row) -> None:
    """Write the router port that only answers BFD, on which egress gateways depend. Raises ReconciliationError."""
    name = f"bfd@{vpc.name}"
    settings = vpc.spec.bfd_port
    if not settings.enabled:
        return
    if not any(selector_matches(settings.node_selector or {}, node.labels) for node in work.nodes):
        raise ReconciliationError("spec.bfdPort.nodeSelector selects no node")
    port = add_router_port(work.draft, router, name)
    port["networks"] = split_addresses(settings.ip)
    port["options"]["bfd-only"] = "true"
    group = work.draft.ensure("HA_Chassis_Group", name, external_ids={**VENDOR_IDS, "lrp": name})
    port["ha_chassis_group"] = group["_uuid"]
