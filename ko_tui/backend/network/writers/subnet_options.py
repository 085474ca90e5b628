"""Write what a Subnet offers its ports: DHCP, router advertisements, multicast snooping and virtual addresses.

Source: Kube-OVN 1.14 to 1.16, pkg/controller/subnet.go and pkg/ovs/ovn-nb-dhcp_options.go.
"""

from collections.abc import Sequence

from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.network.writers.reconciliation import VENDOR_IDS, Reconciliation, stand_in_mac
from ko_tui.backend.network.writers.topology_rows import (
    add_switch_port,
    family_of,
    of_family,
)
from ko_tui.ovn.ovsdb.rows import Row

DHCP = "DHCP_Options"
_ETHERNET_MTU = 1500
_TUNNEL_HEADERS = {"vxlan": 50, "stt": 72}
_GENEVE_HEADER = 100
_DEFAULT_RA_CONFIGS = "address_mode=dhcpv6_stateful,max_interval=30,min_interval=5,send_periodic=true"


def put_dhcp_options(work: Reconciliation, subnet: Subnet, gateways: Sequence[str]) -> None:
    """Write the DHCP options of a Subnet."""
    if not subnet.spec.enable_dhcp:
        return
    for cidr in subnet.cidrs:
        ids = {**VENDOR_IDS, "ls": subnet.name, "protocol": family_of(cidr)}
        options = {"server_id" if ":" in cidr else "server_mac": stand_in_mac(f"dhcp.{cidr}")}
        if ":" not in cidr:
            options |= {
                "lease_time": "3600",
                "server_id": "169.254.0.254",
                "router": of_family(gateways, cidr),
            }
            options["mtu"] = str(_mtu(work, subnet))
        options |= _parse_options(subnet.spec.dhcp_v6_options if ":" in cidr else subnet.spec.dhcp_v4_options)
        if "dns_server" in options:
            options["dns_server"] = options["dns_server"].replace(";", ",")
        work.draft.add(DHCP, cidr=cidr, options=options, external_ids=ids)


def _mtu(work: Reconciliation, subnet: Subnet) -> int:
    header = 0 if subnet.spec.vlan else _TUNNEL_HEADERS.get(work.flags.network_type, _GENEVE_HEADER)
    return subnet.spec.mtu or _ETHERNET_MTU - header


def _parse_options(text: str) -> dict[str, str]:
    """Return the options in ``a=1,b=2``. Malformed ones are skipped."""
    pairs = (option.split("=") for option in text.replace(" ", "").split(","))
    return {pair[0]: pair[1] for pair in pairs if len(pair) == 2 and all(pair)}


def put_router_advertisements(subnet: Subnet, port: Row) -> None:
    """Write the IPv6 router advertisements of a Subnet's router port."""
    lengths = tuple(network.partition("/")[2] for network in port["networks"] if ":" in network)
    configs = _parse_options(subnet.spec.ipv6_ra_configs or _DEFAULT_RA_CONFIGS)
    if subnet.spec.enable_ipv6_ra and lengths and configs:
        port.update(ipv6_prefix=lengths, ipv6_ra_configs=configs)


def put_multicast_querier(work: Reconciliation, subnet: Subnet, switch: Row) -> None:
    """Turn multicast snooping on, with the port that holds the querier's address."""
    name = f"mcast-querier.{subnet.name}"
    addresses = subnet.status.mcast_querier_ip
    mac = subnet.status.mcast_querier_mac
    if addresses:
        columns = {
            "addresses": (" ".join([mac, *addresses.split(",")]),),
            "external_ids": {"pod": f"default/{name}"},
        }
        add_switch_port(work.draft, subnet.name, name, **columns)
        switch["other_config"] = {
            "mcast_snoop": "true",
            "mcast_querier": "true",
            "mcast_ip4_src": addresses,
            "mcast_eth_src": mac,
        }


def put_virtual_ports(work: Reconciliation, subnet: Subnet) -> None:
    """Write a virtual port for each address in ``spec.vips``."""
    for address in subnet.spec.vips:
        name = f"{subnet.name}-vip-{address}"
        add_switch_port(work.draft, subnet.name, name, type="virtual", options={"virtual-ip": address})
