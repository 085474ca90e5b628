"""Every small change to the northbound rows of a cluster: each row deleted or altered, each member removed."""

import ipaddress
import re
from collections.abc import Callable, Iterator, Sequence
from typing import Any, NamedTuple

from ko_tui.ovn.ovsdb.database import Database
from ko_tui.ovn.ovsdb.rows import Row, many
from tests.support.recordings import Object
from tests.support.replay.transactions import reference_columns

STRANGER = "client.default"
"""The port that is added to groups, and whose addresses are added to sets."""
_ADDRESS = re.compile(r"(?<![\w.:$])(?:\d+(?:\.\d+){3}|[0-9a-f]+(?::[0-9a-f]+)*::[0-9a-f]*)(?:/\d+)?")
_MAC = re.compile(r"\b(?:[0-9a-f]{2}:){5}[0-9a-f]{2}\b")
_NOT_FOR_PACKETS = ("external_ids", "_uuid")


class Mutation(NamedTuple):
    """``kind`` is the table, the column and what is done. ``member`` is what is removed, added or altered in a set."""

    kind: str
    table: str
    row: Row
    member: str
    operations: Sequence[Object]


def other_address(text: str) -> str:
    """Return a text whose first IP address is an unused one nearby, or whose first network is another one."""

    def moved(match: re.Match[str]) -> str:
        address, slash, length = match[0].partition("/")
        interface = ipaddress.ip_interface(match[0])
        is_network = slash and interface.ip == interface.network.network_address
        if is_network and not int(length):
            return "192.0.2.0/24" if interface.version == 4 else "2001:db8:1::/64"
        step = interface.network.num_addresses * 4 if is_network else 100
        return f"{ipaddress.ip_address(address) + step}{slash}{length}"

    return _ADDRESS.sub(moved, text, count=1)


def other_mac(text: str) -> str:
    return _MAC.sub("02:00:00:00:be:ef", text, count=1)


def _other_port(match: str) -> str:
    return re.sub(r"((?:tcp|udp)\.dst (?:==|<=) )\d+", r"\g<1>1", match)


def _opposite(action: str) -> str:
    return "allow" if action in ("drop", "reject") else "drop"


def _unmatched(match: str) -> str:
    return f"({match}) && ip.ttl == 7"


_ALTERATIONS: Sequence[tuple[str, str, str, Callable[[Any], Any]]] = (
    ("ACL", "action", "opposite", _opposite),
    ("ACL", "priority", "lowest", lambda _: 1),
    ("ACL", "priority", "highest", lambda _: 32767),
    ("ACL", "match", "narrower", _unmatched),
    ("ACL", "match", "other port", _other_port),
    ("ACL", "tier", "other", lambda tier: 3 if tier == 1 else 1),
    ("DHCP_Options", "cidr", "other", other_address),
    ("Gateway_Chassis", "chassis_name", "other", lambda _: "gone"),
    ("Load_Balancer", "protocol", "other", lambda protocol: "udp" if protocol == "tcp" else "tcp"),
    ("Logical_Router", "enabled", "false", lambda _: False),
    ("Logical_Router_Policy", "action", "opposite", _opposite),
    ("Logical_Router_Policy", "priority", "lowest", lambda _: 1),
    ("Logical_Router_Policy", "match", "narrower", _unmatched),
    ("Logical_Router_Port", "enabled", "false", lambda _: False),
    ("Logical_Router_Port", "mac", "other", other_mac),
    ("Logical_Router_Port", "peer", "other", lambda peer: peer and "gone"),
    ("Logical_Router_Static_Route", "ip_prefix", "other", other_address),
    ("Logical_Router_Static_Route", "nexthop", "other", other_address),
    ("Logical_Router_Static_Route", "policy", "other", lambda old: "src-ip" if old == "dst-ip" else "dst-ip"),
    ("Logical_Router_Static_Route", "route_table", "other", lambda _: "other"),
    ("Logical_Switch_Port", "enabled", "false", lambda _: False),
    ("Logical_Switch_Port", "port_security", "other", lambda _: "02:00:00:00:be:ef"),
    ("Logical_Switch_Port", "tag", "other", lambda tag: tag and tag + 1),
    ("Logical_Switch_Port", "type", "other", lambda kind: kind and "virtual"),
    ("NAT", "external_ip", "other", other_address),
    ("NAT", "logical_ip", "other", other_address),
    ("NAT", "logical_port", "other", lambda port: port and "gone"),
)


def all_mutations(northbound: Database) -> Iterator[Mutation]:
    """Yield the mutations of a database, in the same order each time."""
    for table in sorted(northbound.tables.keys() - {"NB_Global"}):
        for row in northbound.table(table).rows():
            yield Mutation(f"{table} deleted", table, row, "", _deletion(northbound, table, row["_uuid"]))
            yield from _altered_columns(table, row)
            yield from _added_members(northbound, table, row)
            for column, value in row.items():
                if isinstance(value, dict) and column not in _NOT_FOR_PACKETS:
                    yield from _changed_pairs(table, row, column)
                elif isinstance(value, tuple):
                    yield from _changed_members(northbound, table, row, column)


def _deletion(northbound: Database, table: str, uuid: str) -> list[Object]:
    operations: list[Object] = [{"op": "delete", "table": table, "where": _where(uuid)}]
    for parent in northbound.tables:
        for column, key in reference_columns(northbound, parent).items():
            if key["refTable"] == table and key.get("refType") != "weak":
                mutations = [[column, "delete", ["uuid", uuid]]]
                operations.append({"op": "mutate", "table": parent, "where": [], "mutations": mutations})
    return operations


def _altered_columns(table: str, row: Row) -> Iterator[Mutation]:
    for altered_table, column, name, alter in _ALTERATIONS:
        if altered_table == table and (value := alter(row[column])) != row[column]:
            yield _update(name, table, row, column, value)


def _added_members(northbound: Database, table: str, row: Row) -> Iterator[Mutation]:
    (port,) = northbound.find("Logical_Switch_Port", record=STRANGER)
    if table == "Port_Group" and port["_uuid"] not in row["ports"]:
        members = [["uuid", uuid] for uuid in (*row["ports"], port["_uuid"])]
        yield _update("member added", table, row, "ports", ["set", members], port["_uuid"])
    elif table == "Address_Set":
        address = many(port["addresses"])[0].split()[2 if re.search(r"(ip|v)6", row["name"]) else 1]
        yield _update("member added", table, row, "addresses", ["set", [*row["addresses"], address]], address)


def _changed_members(northbound: Database, table: str, row: Row, column: str) -> Iterator[Mutation]:
    reference = reference_columns(northbound, table).get(column)
    if reference and reference.get("refType") != "weak":
        return  # to remove such a member is to delete its row
    for member in many(row[column]):
        others = [["uuid", other] if reference else other for other in row[column] if other != member]
        if others or column != "networks":  # the schema requires one
            yield _update("member removed", table, row, column, ["set", others], member)
        for name, alter in (("other address", other_address), ("other MAC", other_mac)):
            if table != "Address_Set" and alter(member) not in row[column]:
                yield _update(name, table, row, column, ["set", [*others, alter(member)]], member)


def _changed_pairs(table: str, row: Row, column: str) -> Iterator[Mutation]:
    for key, value in row[column].items():
        others = [[other, text] for other, text in row[column].items() if other != key]
        yield _update("key removed", table, row, column, ["map", others], key)
        altered = {"other address": other_address(value)}
        if column == "vips":
            altered["backend removed"] = value.partition(",")[2]
        for name, text in altered.items():
            if text != value:
                yield _update(name, table, row, column, ["map", [*others, [key, text]]], key)


def _update(name: str, table: str, row: Row, column: str, value: object, member: str = "") -> Mutation:
    operation = {"op": "update", "table": table, "where": _where(row["_uuid"]), "row": {column: value}}
    return Mutation(f"{table}.{column} {name}", table, row, member, [operation])


def _where(uuid: str) -> list[Any]:
    return [["_uuid", "==", ["uuid", uuid]]]
