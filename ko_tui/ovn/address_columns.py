"""The northbound columns that hold addresses, and the values that ovn-northd rejects in them.

The schema allows any string. Source: the logical flows of ovn-northd 23.03, 25.03 and 26.09, which
tests/lab/ovn_tools/test_invalid_values.py compares with this table.
"""

from collections.abc import Callable, Iterator
from typing import NamedTuple

from ko_tui.ovn.addresses import is_plain_address
from ko_tui.ovn.ovsdb.rows import Row, many
from ko_tui.util.regex import regex

_IPV4 = regex(
    r"[0-9]+(\.[0-9]+){3}"
)  # in a network, Open vSwitch accepts leading zeros and numbers above 255
_MAC = regex(r"\s*[0-9a-fA-F]+(:[0-9a-fA-F]+){5}")
_NETWORK = regex(r"\s*([^/]+)(?:/([0-9]{1,3})|/([^/]+))?")
_ENDPOINT = regex(r"(?:\[(.*)\]|([^:]*))(?::([0-9]{0,5}))?")


def _is_network(text: str) -> bool:
    """Return whether a text is an address with an optional prefix length or mask."""
    match = _NETWORK.fullmatch(text)
    if match is None:
        return False
    address, length, mask = match.groups()
    if int(length or 0) > (128 if ":" in address else 32):
        return False
    return all(_IPV4.fullmatch(part) or is_plain_address(part) for part in (address, mask) if part)


def _is_host(text: str) -> bool:
    address = text.removesuffix("/128" if ":" in text else "/32")
    return "/" not in address and _is_network(address)


def is_route_hop(text: str) -> bool:
    """Return whether a text is valid as the next hop of a static route. A route with an output port needs none."""
    return text in ("", "discard") or _is_host(text)


def _is_mac(text: str) -> bool:
    return bool(_MAC.fullmatch(text))


def _is_port_address(text: str) -> bool:
    first, *others = text.split() or [""]
    if first in ("unknown", "router", "dynamic"):
        return True
    return _is_mac(first) and (others == ["dynamic"] or all(map(_is_network, others)))


def _is_endpoint(text: str) -> bool:
    if match := _ENDPOINT.fullmatch(text):
        return is_plain_address(match[1] or match[2] or "") and int(match[3] or 0) <= 65535
    return is_plain_address(text)


class AddressColumn(NamedTuple):
    """A column. ``case`` names the texts of ``row.invalid`` for it: the valid form, and what ovn-northd does."""

    table: str
    name: str
    is_valid: Callable[[str], bool]
    case: str

    def invalid_values(self, row: Row) -> Iterator[str]:
        """Yield the invalid values of a row. A map is that of a load balancer: each VIP with a list of backends."""
        values = row[self.name]
        if isinstance(values, dict):
            values = (*values, *filter(None, ",".join(values.values()).split(",")))
        return (value for value in many(values) if not self.is_valid(value))


ADDRESS_COLUMNS = (
    AddressColumn("Logical_Router_Policy", "nexthops", is_plain_address, "policy_hop"),
    AddressColumn("Logical_Router_Static_Route", "nexthop", is_route_hop, "route_hop"),
    AddressColumn("Logical_Router_Static_Route", "ip_prefix", _is_network, "route_prefix"),
    AddressColumn("NAT", "external_ip", _is_host, "nat_external"),
    AddressColumn("NAT", "logical_ip", _is_network, "nat_logical"),
    AddressColumn("Logical_Router_Port", "networks", _is_network, "port_network"),
    AddressColumn("Logical_Router_Port", "mac", _is_mac, "port_mac"),
    AddressColumn("Logical_Switch_Port", "addresses", _is_port_address, "port_address"),
    AddressColumn("Load_Balancer", "vips", _is_endpoint, "vip"),
)
