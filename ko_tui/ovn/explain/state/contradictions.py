"""Problems that show only when several outputs are read together."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterable, Iterator

from ko_tui.i18n import tr
from ko_tui.ovn.addresses import parse_network
from ko_tui.ovn.explain.state.conflicts import is_subnet
from ko_tui.ovn.explain.state.firewall import NAT_GATEWAY_CHAIN, parse_firewall
from ko_tui.ovn.explain.state.kernel import parse_devices
from ko_tui.ovn.output.sections import Section
from ko_tui.util.regex import regex

_ETH0_NETWORK = regex(r"(?m)inet ([\d./]+) .* eth0$|^([\d./]+) dev eth0 ")


def find_contradictions(outputs: Iterable[Section]) -> Iterator[str]:
    """Yield a sentence for each problem that no single output shows."""
    texts: dict[str, str] = defaultdict(str)
    for output in outputs:
        texts[output.kind] += f"{output.text}\n"
    yield from _wrong_ovn0_mac(texts["devices"], texts["nb_show"])
    yield from _networks_without_snat(texts["iptables"], texts["devices"] + texts["host_routes"])


def _wrong_ovn0_mac(devices: str, northbound: str) -> Iterator[str]:
    for device in parse_devices(devices):
        if device.name != "ovn0" or "link/ether" not in device.details:
            continue
        for mac, address in re.findall(r'"([\da-f:]{17}) ([\d.]+)', northbound.lower()):
            if f"inet {address}/" in device.details and mac not in device.details:
                yield tr(
                    "OVN sends packets for {address} to MAC {mac}, but ovn0 has a different one: the node drops"
                    " them. Restart kube-ovn-cni on that node ({interrupts_cni}).",
                    address=address,
                    mac=mac,
                )


def _networks_without_snat(firewall: str, devices_and_routes: str) -> Iterator[str]:
    """Yield each VPC network of a NAT gateway that its SNAT rules do not cover."""
    is_eth0_in_vpc = "net1" in devices_and_routes and "net2" not in devices_and_routes
    if NAT_GATEWAY_CHAIN not in firewall or not is_eth0_in_vpc:
        return
    sources = [
        rule.matches["-s"]
        for rule in parse_firewall(firewall)
        if rule.target == "SNAT" and "-s" in rule.matches
    ]
    for network in _eth0_networks(devices_and_routes):
        if not any(is_subnet(network, source) for source in sources):
            yield _describe_missing_snat(network, sources)


def _eth0_networks(devices_and_routes: str) -> list[str]:
    matches = _ETH0_NETWORK.findall(devices_and_routes)
    return list(dict.fromkeys(str(parse_network(address or prefix)) for address, prefix in matches))


def _describe_missing_snat(network: str, sources: list[str]) -> str:
    if parts := [source for source in sources if is_subnet(source, network)]:
        return tr(
            "No SNAT rule for {network}, only for {parts}: its other pods get no replies from outside.",
            network=network,
            parts=parts,
        )
    return tr(
        "No SNAT rule for {network}: its pods get no replies from outside. Create an IptablesSnatRule.",
        network=network,
    )
