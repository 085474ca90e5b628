"""The columns of a pod's logical switch port, and the port groups that route its packets.

Source: Kube-OVN 1.12 to 1.17, pkg/controller/pod.go and pkg/ovs/ovn-nb-logical_switch_port.go.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from ko_tui.backend.cluster.addresses import split_addresses
from ko_tui.backend.cluster.endpoints import Endpoint
from ko_tui.backend.controller_flags import ControllerFlags
from ko_tui.backend.views import Pod, Subnet

ANY_MAC = "unknown"  # in a port's addresses: it also gets the frames for MACs that no port has


class SubnetPorts(NamedTuple):
    """What a Subnet decides for the ports of its pods. ``dhcp_options`` has columns, each with a UUID."""

    in_node_group: bool
    in_gateway_group: bool
    dhcp_options: Sequence[tuple[str, str]]


def subnet_ports(subnet: Subnet, flags: ControllerFlags) -> SubnetPorts:
    """Return the settings for the ports of a Subnet. Only the default VPC routes by port groups."""
    spec = subnet.raw.spec
    status = subnet.raw.status
    uuids = ((f"dhcpv{family}_options", status.get(f"dhcpV{family}OptionsUUID")) for family in (4, 6))
    dhcp_options = tuple((column, str(uuid)) for column, uuid in uuids if uuid and spec.get("enableDHCP"))
    if subnet.vpc != flags.cluster_router:
        return SubnetPorts(False, False, dhcp_options)
    if not subnet.vlan or subnet.logical_gateway:
        return SubnetPorts(True, subnet.gateway_type != "centralized", dhcp_options)
    has_load_balancers = flags.enable_lb is not False and spec.get("enableLb")
    return SubnetPorts(False, subnet.u2o_interconnection and not has_load_balancers, dhcp_options)


def port_addresses(pod: Pod, nic: Endpoint) -> list[str]:
    """Return the column ``addresses`` of a NIC's port."""
    addresses = " ".join((nic.mac, *nic.ips))
    return (
        [addresses, ANY_MAC] if pod.ovn_annotation("layer2_forward", nic.provider) == "true" else [addresses]
    )


def virtual_ips(pod: Pod, nic: Endpoint) -> Sequence[str]:
    """Return the further addresses that a NIC may use, by its annotation port_vips."""
    return split_addresses(pod.ovn_annotation("port_vips", nic.provider))


def port_security(pod: Pod, nic: Endpoint) -> list[str]:
    """Return the column ``port_security`` of a NIC's port, without the addresses of Vips."""
    if pod.ovn_annotation("port_security", nic.provider) != "true":
        return []
    return [" ".join((nic.mac, *nic.ips, *virtual_ips(pod, nic)))]
