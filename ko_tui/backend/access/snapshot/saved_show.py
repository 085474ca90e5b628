"""``show`` of ovn-nbctl(8) and ovn-sbctl(8) for a saved database."""

import re
from collections.abc import Iterator, Mapping, Sequence
from ipaddress import IPv6Address
from typing import Any

from ko_tui.backend.access.snapshot.saved_values import quote_string
from ko_tui.ovn.ovsdb.database import Database
from ko_tui.ovn.ovsdb.rows import Row, many, referenced_rows
from ko_tui.ovn.packet import MAC, link_local, parse_mac


def show_northbound(database: Database, name: str = "") -> Iterator[str]:
    """Yield all switches and routers with their ports, or only those with this name or UUID."""
    yield from _show_switches(database, name)
    yield from _show_routers(database, name)


def _show_switches(database: Database, name: str) -> Iterator[str]:
    ports = _by_uuid(database, "Logical_Switch_Port")
    for switch in _named(database, "Logical_Switch", name):
        yield f"switch {switch['_uuid']} ({switch['name']}){_alias(switch, 'neutron:network_name')}"
        for port in _by_name(referenced_rows(ports, switch["ports"])):
            yield f"    port {port['name']}{_alias(port, 'neutron:port_name')}"
            yield from _field_lines(_switch_port_fields(port))


def _show_routers(database: Database, name: str) -> Iterator[str]:
    ports = _by_uuid(database, "Logical_Router_Port")
    gateways = _by_uuid(database, "Gateway_Chassis")
    nats = _by_uuid(database, "NAT")
    # ovn-nbctl prints link-local addresses since OVN 24.09, whose first schema is 7.4.
    has_link_local = [int(part) for part in re.findall(r"\d+", database.version)] >= [7, 4]
    for router in _named(database, "Logical_Router", name):
        yield f"router {router['_uuid']} ({router['name']}){_alias(router, 'neutron:router_name')}"
        for port in _by_name(referenced_rows(ports, router["ports"])):
            yield f"    port {port['name']}"
            yield from _field_lines(_router_port_fields(port, gateways, has_link_local))
        for nat in referenced_rows(nats, router.get("nat")):
            yield f"    nat {nat['_uuid']}"
            yield from _field_lines(_nat_fields(nat))


def _switch_port_fields(port: Row) -> dict[str, Any]:
    addresses = many(port["addresses"])
    return {
        "type": port["type"],
        "parent": port.get("parent_name"),
        "tag": port.get("tag"),
        "addresses": "" if addresses == ("router",) else _quoted_list(addresses),
        "router-port": port["options"].get("router-port"),
        "peer": port.get("peer"),
    }


def _router_port_fields(port: Row, gateways: Mapping[str, Row], has_link_local: bool) -> dict[str, Any]:
    mac = int(parse_mac(port["mac"]).replace(":", ""), 16) if MAC.fullmatch(port["mac"]) else 0
    chassis = referenced_rows(gateways, port.get("gateway_chassis"))
    chassis.sort(key=lambda row: (-row["priority"], str(row["name"])))
    return {
        "mac": f'"{port["mac"]}"',
        "ipv6-lla": f'"{IPv6Address(link_local(mac))}"' if has_link_local else "",
        "networks": _quoted_list(many(port["networks"])),
        "route-table": port["options"].get("route_table"),
        "gateway chassis": f"[{' '.join(str(row['chassis_name']) for row in chassis)}]" if chassis else "",
    }


def _nat_fields(nat: Row) -> dict[str, str]:
    fields = {
        "external ip": nat["external_ip"],
        "external port(s)": nat.get("external_port_range"),
        "logical ip": nat["logical_ip"],
        "type": nat["type"],
    }
    return {name: f'"{value}"' for name, value in fields.items() if value}


def show_southbound(database: Database) -> Iterator[str]:
    """Yield all chassis with their tunnels and ports."""
    encaps = _by_uuid(database, "Encap")
    ports_of: dict[str, list[str]] = {}
    for binding in database.find("Port_Binding"):
        for uuid in many(binding["chassis"]):
            ports_of.setdefault(uuid, []).append(str(binding["logical_port"]))
    for chassis in sorted(database.find("Chassis"), key=lambda row: (str(row["hostname"]), str(row["name"]))):
        yield f"Chassis {quote_string(chassis['name'])}"
        if chassis["hostname"]:
            yield f"    hostname: {quote_string(chassis['hostname'])}"
        for encap in referenced_rows(encaps, chassis["encaps"]):
            yield f"    Encap {quote_string(encap['type'])}"
            yield from _field_lines(_encap_fields(encap))
        for port in sorted(ports_of.get(chassis["_uuid"], ())):
            yield f"    Port_Binding {quote_string(port)}"


def _encap_fields(encap: Row) -> dict[str, str]:
    options = ", ".join(
        f"{quote_string(key)}={quote_string(value)}" for key, value in sorted(encap["options"].items())
    )
    return {"ip": quote_string(encap["ip"]), "options": f"{{{options}}}" if options else ""}


def _named(database: Database, table: str, name: str) -> list[Row]:
    """Return the rows with a name or UUID, or all rows for "", sorted by name."""
    return _by_name([row for row in database.find(table) if name in ("", row["name"], row["_uuid"])])


def _by_name(rows: Sequence[Row]) -> list[Row]:
    return sorted(rows, key=lambda row: str(row["name"]))


def _by_uuid(database: Database, table: str) -> dict[str, Row]:
    return {row["_uuid"]: row for row in database.find(table)}


def _field_lines(fields: Mapping[str, Any]) -> Iterator[str]:
    """Yield a line for each field that is not empty."""
    return (f"        {name}: {value}" for name, value in fields.items() if value not in (None, ""))


def _alias(row: Row, key: str) -> str:
    """Return the name that OpenStack gave a row, as the tools print it, or ""."""
    name = row["external_ids"].get(key)
    return f" (aka {name})" if name else ""


def _quoted_list(values: Sequence[Any]) -> str:
    return "[" + ", ".join(f'"{value}"' for value in values) + "]" if values else ""
