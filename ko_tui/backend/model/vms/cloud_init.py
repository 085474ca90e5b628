"""Read the static addresses in the network data of a VM. Source: cloud-init's network formats, versions 1 and 2."""

from base64 import b64decode
from collections.abc import Sequence
from functools import lru_cache
from typing import Any, NamedTuple

from msgspec.structs import replace

from ko_tui.backend.access.kinds.vms import VirtualMachine
from ko_tui.backend.model.vms.settings import Origin, Settings, is_default_route
from ko_tui.errors import UsageError
from ko_tui.ovn.addresses import in_family, is_plain_address, split_addresses
lazy from ko_tui.util.yaml_reader import read_yaml


class Device(NamedTuple):
    """An Ethernet device. It is selected by its ``mac`` if that is set, and else by its name in the guest."""

    name: str
    mac: str
    addresses: tuple[str, ...]
    routers: tuple[str, ...]
    dns: tuple[str, ...]
    mtu: int
    dhcp_families: tuple[int, ...]

    def applied_to(self, offer: Settings) -> Settings:
        """Return the settings of a guest that has this configuration and gets an offer."""
        family = offer.family
        addresses = in_family(self.addresses, family)
        if family == 4 and not (addresses or family in self.dhcp_families):  # it does not request the offer
            return Settings(family, Origin.GUEST)
        if addresses and not (family in self.dhcp_families and offer.addresses):
            offer = Settings(family, Origin.CLOUD_INIT, addresses)
        router = next(iter(in_family(self.routers, family)), offer.router)
        dns = (*self.dns, *offer.dns)
        return replace(offer, router=router, dns=dns, mtu=self.mtu or offer.mtu)


def configured_devices(vm: VirtualMachine) -> Sequence[Device] | None:
    """Return the devices in the network data; None if that is in a Secret, or is not understood."""
    for volume in vm.spec.volumes:
        source = volume.cloud_init_no_cloud or volume.cloud_init_config_drive
        if source is None:
            continue
        if source.network_data_secret_ref is not None:
            return None
        if source.network_data or source.network_data_base64:
            return _parse(source.network_data, source.network_data_base64)
    return ()


@lru_cache(1024)
def _parse(text: str, encoded: str) -> Sequence[Device] | None:
    try:
        (document,) = read_yaml(text or b64decode(encoded), "networkData")
        network = document.get("network", document)
        if network["version"] == 1:
            return _version_1(network["config"])
        if network.keys() - {"version", "renderer", "ethernets"}:
            return None  # bonds, bridges or VLANs
        return [_version_2(name, fields) for name, fields in network["ethernets"].items() if name != "lo"]
    except UsageError, ValueError, TypeError, KeyError, AttributeError:
        return None


def _version_1(entries: Any) -> list[Device] | None:
    if any(entry["type"] not in ("physical", "nameserver") for entry in entries):
        return None
    servers = _addresses(*(entry.get("address") for entry in entries))
    return [_physical(entry, servers) for entry in entries if entry["type"] == "physical"]


def _physical(entry: Any, servers: tuple[str, ...]) -> Device:
    subnets = entry.get("subnets", ())
    routers = [subnet.get("gateway") for subnet in subnets]
    for route in (route for subnet in subnets for route in subnet.get("routes", ())):
        destination = route.get("network") or route["destination"]
        if not destination.strip("0.:/"):
            routers.append(route.get("gateway"))
    return Device(
        str(entry["name"]),
        entry.get("mac_address", "").lower(),
        _addresses(*(subnet.get("address") for subnet in subnets)),
        _addresses(*routers),
        _addresses(*(subnet.get("dns_nameservers") for subnet in subnets)) + servers,
        int(entry.get("mtu", 0)),
        tuple(6 if "6" in subnet["type"] else 4 for subnet in subnets if "dhcp" in subnet["type"]),
    )


def _version_2(name: str, fields: Any) -> Device:
    match = fields.get("match", {})
    routers = (route.get("via") for route in fields.get("routes", ()) if is_default_route(route["to"]))
    return Device(
        str(match.get("name", name)),
        match.get("macaddress", "").lower(),
        _addresses(fields.get("addresses")),
        _addresses(fields.get("gateway4"), fields.get("gateway6"), *routers),
        _addresses(fields.get("nameservers", {}).get("addresses")),
        int(fields.get("mtu", 0)),
        tuple(family for family in (4, 6) if fields.get(f"dhcp{family}")),
    )


def _addresses(*values: Any) -> tuple[str, ...]:
    """Return the addresses in some values, each a text, a list or None. Raises ValueError for any other text."""
    texts = (value if isinstance(value, str) else ",".join(value) for value in values if value)
    addresses = split_addresses(",".join(texts))
    if not all(map(is_plain_address, addresses)):
        raise ValueError(addresses)
    return addresses
