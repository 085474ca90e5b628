"""What OVN offers a port by DHCP and router advertisements. Source: ovn-nb(5), DHCP_Options and ipv6_ra_configs."""

import re
from collections.abc import Mapping
from functools import lru_cache

from ko_tui.backend.access.cluster.connection import ROWS_AGE
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.replicas.row_query import RowQuery
from ko_tui.backend.model.fact import fact
from ko_tui.backend.model.model import NORTHBOUND, Model
from ko_tui.backend.model.vms.settings import Origin, Settings, is_default_route
from ko_tui.ovn.addresses import canonical_text, in_family, in_networks, split_addresses
from ko_tui.ovn.layout.register_layout import register_layout
from ko_tui.ovn.ovsdb.rows import Row, many
from ko_tui.ovn.versions import DEFAULT
lazy from ko_tui.ovn.language.action_parser import parse

_COLUMNS = {4: "dhcpv4_options", 6: "dhcpv6_options"}
_REQUIRED_OPTIONS = {4: {"server_id", "server_mac", "lease_time"}, 6: {"server_id"}}
_NOT_IN_ACTIONS = ("server_mac", "dhcpv6_stateless", "fqdn")
_ACTIONS = {
    4: "put_dhcp_opts(offerip = 0.0.0.0, {} = {});",
    6: "put_dhcpv6_opts({} = {});",
}
_QUERIES = (
    RowQuery("nb", "DHCP_Options", ("_uuid", "cidr", "options")),
    RowQuery("nb", "Logical_Router_Port", ("name", "networks", "ipv6_ra_configs")),
    *(
        RowQuery("nb", "Logical_Switch_Port", ("name", column), where=(f"{column}!=[]",))
        for column in _COLUMNS.values()
    ),
)


@fact(NORTHBOUND)
def _rows(model: Model) -> Mapping[tuple[str, int], Row]:
    """Return the DHCP options of each switch port by its name and IP family, and likewise the router ports."""
    options, router_ports, *ports = model.cluster.select(_QUERIES, max_age=model.max_age(ROWS_AGE))
    by_uuid = {row["_uuid"]: row for row in options.value}
    rows = {(port["name"], 6): port for port in router_ports.value}
    for (family, column), of_family in zip(_COLUMNS.items(), ports, strict=True):
        for port in of_family.value:
            for uuid in by_uuid.keys() & many(port[column]):
                rows[port["name"], family] = by_uuid[uuid]
    return rows


def ovn_offer(model: Model, port: Endpoint, family: int) -> Settings:
    """Return the offer for a port. Raises UnreadError."""
    row = _rows(model).get((port.lsp, family))
    options: Mapping[str, str] = row["options"] if row else {}
    if row and not in_networks(port.ip(family), row["cidr"]):
        return Settings(family, Origin.NONE, other_cidr=row["cidr"] or '""')
    if row and (missing := _REQUIRED_OPTIONS[family].difference(options)):
        return Settings(family, Origin.NONE, missing_options=", ".join(sorted(missing)))
    action = f"{register_layout(DEFAULT).dhcp_result} = {_ACTIONS[family]}"
    for name, value in options.items():
        if name not in _NOT_IN_ACTIONS and not _is_valid(action.format(name, value)):
            return Settings(family, Origin.NONE, invalid_option=f"{name}={value}")
    offer = _ipv4_offer(port, options) if family == 4 else _ipv6_offer(model, port, options)
    return offer or Settings(family, Origin.PHYSICAL if port.vlan else Origin.NONE)


@lru_cache(1024)
def _is_valid(action: str) -> bool:
    """ovn-northd copies the options into an action. If that does not parse, ovn-controller skips its flow."""
    try:
        parse(action)
    except ValueError:
        return False
    return True


def _ipv4_offer(port: Endpoint, options: Mapping[str, str]) -> Settings | None:
    """A client that gets classless routes ignores the option ``router`` (RFC 3442)."""
    if not options:
        return None
    words = _values(options.get("classless_static_route", ""))
    routes = dict(zip(words[::2], words[1::2], strict=False))
    routers = tuple(hop for destination, hop in routes.items() if is_default_route(destination))
    return Settings(
        4,
        Origin.OVN,
        (port.ip(4),),
        next(iter(routers if routes else _values(options.get("router", ""))), ""),
        _values(options.get("dns_server", "")),
        _mtu(options),
        tuple(destination for destination in routes if not is_default_route(destination)),
    )


def _ipv6_offer(model: Model, port: Endpoint, options: Mapping[str, str]) -> Settings | None:
    """Only advertisements have a route. In a mode other than dhcpv6_stateful, a guest requests no address."""
    router_port = _rows(model).get((f"{port.vpc}-{port.switch}", 6), {})
    advertised = router_port.get("ipv6_ra_configs", {})
    mode = advertised.get("address_mode", "")
    if not options and not mode:
        return None
    has_address = (
        bool(options) and options.get("dhcpv6_stateless") != "true" and mode in ("", "dhcpv6_stateful")
    )
    routers = in_family(split_addresses(",".join(many(router_port["networks"]))), 6) if mode else ()
    return Settings(
        6,
        Origin.OVN if has_address or not mode else Origin.ADVERTISEMENTS,
        (port.ip(6),) if has_address else (),
        next(iter(routers), ""),
        _values(options.get("dns_server", "")) + _values(advertised.get("rdnss", "")),
        _mtu(advertised),
    )


def _values(option: str) -> tuple[str, ...]:
    """Return the words of ``a`` or ``{a, b}``."""
    return tuple(re.findall(r"[\w.:/]+", canonical_text(option)))


def _mtu(options: Mapping[str, str]) -> int:
    text = options.get("mtu", "")
    return int(text) if text.isdecimal() else 0
