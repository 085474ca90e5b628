"""Write what a Subnet offers its ports: DHCP, router advertisements, multicast snooping and virtual addresses.

Source: Kube-OVN 1.14 to 1.16, pkg/controller/subnet.go and pkg/ovs/ovn-nb-dhcp_options.go.
"""

from __future__ import annotations

from collections.abc import Sequence

from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.network.writers.northbound import VENDOR_IDS
from ko_tui.backend.network.writers.reconciliation import Reconciliation, stand_in_mac
from ko_tui.backend.network.writers.topology_rows import (
    SWITCH_PORT,
    add_address_port,
    add_switch_port,
    family_of,
    of_family,
    remove_port,
)
from ko_tui.ovn.ovsdb.rows import Row

DHCP = "DHCP_Options"
_ETHERNET_MTU = 1500
_TUNNEL_HEADERS = {"vxlan": 50, "stt": 72}
_GENEVE_HEADER = 100
_DEFAULT_RA_CONFIGS = "address_mode=dhcpv6_stateful,max_interval=30,min_interval=5,send_periodic=true"
_MULTICAST_KEYS = ("mcast_snoop", "mcast_querier", "mcast_ip4_src", "mcast_eth_src")


def put_dhcp_options(work: Reconciliation, subnet: Subnet, gateways: Sequence[str]) -> None:
    """Write the DHCP options of a Subnet. The ports that exist do not start to use new ones."""
    if not subnet.spec.enable_dhcp:
        remove_dhcp_options(work, subnet)
        return
    for cidr in subnet.cidrs:
        ids = {**VENDOR_IDS, "ls": subnet.name, "protocol": family_of(cidr)}
        rows = [row for row in work.draft.find(DHCP, ids) if "port" not in row["external_ids"]]
        row = rows[0] if rows else work.draft.add(DHCP, external_ids=ids)
        mac_option = "server_id" if ":" in cidr else "server_mac"
        options = {mac_option: row["options"].get(mac_option) or stand_in_mac(f"dhcp.{cidr}")}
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
        row.update(cidr=cidr, options=options)


def remove_dhcp_options(work: Reconciliation, subnet: Subnet) -> None:
    for row in work.draft.find(DHCP, {"ls": subnet.name, **VENDOR_IDS}):
        work.draft.delete(row)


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
    if not subnet.spec.enable_ipv6_ra:
        port.update(ipv6_prefix=(), ipv6_ra_configs={})
    elif lengths and configs:
        port.update(ipv6_prefix=lengths, ipv6_ra_configs=configs)


def put_multicast_querier(work: Reconciliation, subnet: Subnet, switch: Row) -> None:
    """Turn multicast snooping on or off, with the port that holds the querier's address."""
    name = f"mcast-querier.{subnet.name}"
    addresses = subnet.status.mcast_querier_ip
    mac = subnet.status.mcast_querier_mac
    if addresses:
        add_address_port(work.draft, subnet.name, name, [mac, *addresses.split(",")], f"default/{name}")
        settings = dict(zip(_MULTICAST_KEYS, ("true", "true", addresses, mac), strict=True))
        switch["other_config"] = settings | switch["other_config"]
    elif work.draft.named(SWITCH_PORT, name):
        remove_port(work.draft, SWITCH_PORT, name)
        for key in _MULTICAST_KEYS:
            switch["other_config"].pop(key, None)


def put_virtual_ports(work: Reconciliation, subnet: Subnet) -> None:
    """Write a virtual port for each address in ``spec.vips``, and remove other virtual ports with one address."""
    wanted = subnet.spec.vips
    existing = set()
    for port in work.draft.find(SWITCH_PORT, {"ls": subnet.name, **VENDOR_IDS}, type="virtual"):
        address = port["options"].get("virtual-ip", ",")
        existing.add(address)
        if address not in wanted and "," not in address:
            remove_port(work.draft, SWITCH_PORT, port["name"])
    parents = (
        work.draft.find(SWITCH_PORT, {"attach-vips": "true", "ls": subnet.name}, type="") if wanted else []
    )
    for address in wanted:
        name = f"{subnet.name}-vip-{address}"
        if address not in existing:
            add_switch_port(work.draft, subnet.name, name, type="virtual", options={"virtual-ip": address})
        names = [
            port["name"] for port in parents if address in port["external_ids"].get("vips", "").split(",")
        ]
        if names and (virtual := work.draft.named(SWITCH_PORT, name)):
            set_virtual_parents(virtual, names)


def set_virtual_parents(port: Row, names: Sequence[str]) -> None:
    """Set the ports that may claim the address of a virtual port."""
    if set(port["options"].get("virtual-parents", "").split(",")) != set(names):
        port["options"].pop("virtual-parents", None)
        port["options"] |= {"virtual-parents": ",".join(sorted(names))} if names else {}
