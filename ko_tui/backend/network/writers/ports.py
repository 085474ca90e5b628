"""The columns of a pod's logical switch port, and the port groups that route its packets.

Source: Kube-OVN 1.12 to 1.17, pkg/controller/pod.go and pkg/ovs/ovn-nb-logical_switch_port.go.
"""

from collections.abc import Sequence
from typing import NamedTuple

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.model.facts.controller_flags import ControllerFlags
from ko_tui.ovn.addresses import split_addresses

ANY_MAC = "unknown"  # in a port's addresses: it also gets the frames for MACs that no port has


class SubnetPorts(NamedTuple):
    """What a Subnet decides for the ports of its pods. ``dhcp_options`` has columns, each with a UUID."""

    in_node_group: bool
    in_gateway_group: bool
    dhcp_options: Sequence[tuple[str, str]]


def subnet_ports(subnet: Subnet, flags: ControllerFlags) -> SubnetPorts:
    """Return the settings for the ports of a Subnet. Only the default VPC routes by port groups."""
    spec = subnet.spec
    status = subnet.status
    uuids = (("dhcpv4_options", status.dhcp_v4_options_uuid), ("dhcpv6_options", status.dhcp_v6_options_uuid))
    dhcp_options = tuple((column, uuid) for column, uuid in uuids if uuid and spec.enable_dhcp)
    if subnet.vpc != flags.cluster_router:
        return SubnetPorts(False, False, dhcp_options)
    if not subnet.spec.vlan or subnet.spec.logical_gateway:
        return SubnetPorts(True, subnet.spec.gateway_type != "centralized", dhcp_options)
    has_load_balancers = flags.enable_lb is not False and spec.enable_lb
    return SubnetPorts(False, subnet.spec.u2o_interconnection and not has_load_balancers, dhcp_options)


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
