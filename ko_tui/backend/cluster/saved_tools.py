"""What ovn-nbctl(8) and ovn-sbctl(8) print from a saved database: ``list``, ``find``, ``get``, ``show``, ``lflow-list``
and the lists of one switch or router, such as ``acl-list``."""

from __future__ import annotations

import json
import re
from collections import Counter
from collections.abc import Callable, Container, Iterator, Mapping, Sequence
from functools import partial
from ipaddress import IPv6Address, ip_network
from operator import itemgetter
from typing import Any

from ko_tui.backend.cluster.saved_lflows import lflow_list
from ko_tui.backend.guard.arguments import options_first
from ko_tui.backend.guard.tables import OPTIONS
from ko_tui.errors import UsageError
from ko_tui.i18n import tr
from ko_tui.ovn.ovsdb import query
from ko_tui.ovn.ovsdb.file import Database
from ko_tui.ovn.ovsdb.order import row_order
from ko_tui.ovn.ovsdb.rows import Column, Row, many
from ko_tui.ovn.packet import MAC, link_local, parse_mac
from ko_tui.util.regex import regex

_IDENTIFIER = regex(r"(?!(?:true|false)$)[A-Za-z_][A-Za-z0-9_.-]*")
_OPTIONS = {**OPTIONS["ctl-write"], **OPTIONS["ctl"]}
_KNOWN_OPTIONS = {*OPTIONS["ctl"], "--columns", "--if-exists", "--uuid", "--type", "--route-table"} - {
    "--pretty"
}
_LONG = {"-f": "--format", "-d": "--data", "--no-heading": "--no-headings"}
_FORMS = ("list", "table", "csv", "json")
Given = Mapping[str, str | None]
"""Options by name, with their values."""


def tool_output(database: Database, arguments: Sequence[str]) -> str | None:
    """Return what the tool of a database prints for these arguments; None for other commands.

    Raises UsageError for a table, row or column that does not exist, and for an invalid condition.
    """
    commands: list[list[str]] = [[]]
    for word in arguments:
        if word != "--":
            commands[-1].append(word)
        elif options_first(commands[-1], _OPTIONS)[1]:  # else it only ends the tool's own options
            commands.append([])
    style: dict[str, str | None] = {}
    output = ""
    is_first = True
    for words in commands:
        options, rest = options_first(words, _OPTIONS)
        for name, value in options:
            bare = {"--format": "list", "--data": "bare", "--no-headings": None}
            style |= bare if name == "--bare" else {_LONG.get(name, name): value}
        given = dict(options)
        form = style.get("--format") or "list"
        if not rest or not given.keys() <= _KNOWN_OPTIONS or form not in _FORMS:
            return None
        if rest[0] in ("list", "find") and len(rest) > 1:
            output += "" if is_first or form == "json" else "\n"
            output += _formatted(*_selected(database, rest, given), form, style)
            is_first = False
            continue
        text = _printed(database, rest, given)
        if text is None:
            return None
        if "--oneline" in given:
            text = text.removesuffix("\n").replace("\\", "\\\\").replace("\n", "\\n") + "\n"
        output += text
    return output


def _printed(database: Database, words: Sequence[str], given: Given) -> str | None:
    """Return what a command other than ``list`` and ``find`` prints; None where it is not known."""
    northbound = database.name == "OVN_Northbound"
    if words[0] == "get" and len(words) > 2:
        lines = _values(database, words[1:], given)
    elif words[0] == "show" and len(words) <= 1 + northbound:
        lines = _show_northbound(database, *words[1:]) if northbound else _show_southbound(database)
    elif words[0] in _LISTS and northbound:
        return _rows_of(database, words, given)
    elif words[0] in ("lflow-list", "dump-flows") and database.name == "OVN_Southbound":
        return "".join(lflow_list(database, words[1:], uuids="--uuid" in given))
    else:
        return None
    return "".join(f"{line}\n" for line in lines)


def _table_named(database: Database, name: str) -> tuple[str, dict[str, Column]]:
    found = query.match_name(name, database.tables)
    if len(found) != 1:
        raise UsageError(
            tr("This database has no table {name!r}.", name=name),
            tr("It has {tables}.", tables=", ".join(found or sorted(database.tables))),
        )
    types = {"_uuid": query.UUID_COLUMN, **dict(sorted(database.table(found[0]).columns.items()))}
    if found[0] == "Logical_Flow":  # ovn-sbctl prints a column there that no database has
        types["hash"] = Column(name="hash", shape="scalar", key="integer")
    return found[0], types


def _only(rows: list[Row], name: str, table: str, given: Container[str] = ()) -> list[Row]:
    """Return the one row that ``name`` selected; none when it may be missing. Raises UsageError."""
    if len(rows) > 1:
        text = tr("{name!r} matches {count} rows of table {table}.")
        raise UsageError(text, tr("Give a UUID."), name=name, count=len(rows), table=table)
    if not rows and "--if-exists" not in given:
        raise UsageError(tr("Table {table} has no row {rest!r}.", table=table, rest=name))
    return rows


def _records(
    database: Database, table: str, types: Mapping[str, Column], name: str, given: Given
) -> list[Row]:
    """Return the row with a name or UUID; see _only."""
    return _only([*query.select(database.table(table).rows(), types, table, (), name)], name, table, given)


# -- list and find: cells in one of the forms of ovs-vsctl(8), "Table Formatting Options" --


def _selected(
    database: Database, words: Sequence[str], given: Given
) -> tuple[list[Column], list[list[query.Datum]]]:
    """Return columns, and the cells of each row."""
    command, name, *rest = words
    table, types = _table_named(database, name)
    names = (given.get("--columns") or "").replace(",", " ").split()
    columns = [query.column_named(name, types, table) for name in names or types]
    everything = database.table(table)
    if command == "list" and rest:
        rows = [row for record in rest for row in _records(database, table, types, record, given)]
    else:
        selected = {row["_uuid"]: row for row in query.select(everything.rows(), types, table, rest)}
        rows = [selected[uuid] for uuid in row_order(sorted(everything)) if uuid in selected]
    return columns, [[query.datum(column, row.get(column.name, 0)) for column in columns] for row in rows]


def _formatted(
    columns: Sequence[Column], rows: Sequence[Sequence[query.Datum]], form: str, style: Given
) -> str:
    heads = [column.name for column in columns]
    has_heads = "--no-headings" not in style
    if form == "json":
        data = [[_json(column, cell) for column, cell in zip(columns, row, strict=True)] for row in rows]
        return _compact({"data": data, "headings": heads}) + "\n"
    write = {"string": _written, "bare": _bare, "json": _as_json}[style.get("--data") or "string"]
    lines = [[write(column, cell) for column, cell in zip(columns, row, strict=True)] for row in rows]
    if form == "list":
        shown = [f"{head:<20}: " if has_heads else "" for head in heads]
        return "\n".join(
            "".join(f"{h}{text}\n" for h, text in zip(shown, line, strict=True)) for line in lines
        )
    if form == "csv":
        quoted = lambda text: '"' + text.replace('"', '""') + '"' if re.search('[\n",]', text) else text  # noqa: E731
        return "".join(",".join(map(quoted, line)) + "\n" for line in ([heads] if has_heads else []) + lines)
    most = int(style.get("--max-column-width") or 0)
    widths = [max([len(line[i].encode()) for line in lines], default=0) for i in range(len(columns))]
    widths = [min(width, most or width) for width in widths]
    if has_heads:
        widths = [max(width, len(head)) for width, head in zip(widths, heads, strict=True)]
        lines = [heads, ["-" * width for width in widths], *lines]
    # The tools count bytes, not characters.
    cut = lambda text, width: text.encode()[:width].ljust(width).decode(errors="replace")  # noqa: E731
    return "".join(" ".join(map(cut, line, widths)).rstrip(" ") + "\n" for line in lines)


def _values(database: Database, words: Sequence[str], given: Given) -> Iterator[str]:
    """Yield what ``get`` prints for each COLUMN[:KEY] of a record. Raises UsageError."""
    name, record, *wanted = words
    table, types = _table_named(database, name)
    for row in _records(database, table, types, record, given):
        for text in wanted:
            column, key = query.split_key(text, types, table)
            value = row[column.name]
            if key is None:
                yield _written(column, query.datum(column, value))
            elif key in value or "--if-exists" in given:
                yield _atom(value[key], column.value) if key in value else ""
            else:
                raise UsageError(
                    tr(
                        "Column {column} of {record!r} has no key {key!r}.",
                        column=column.name,
                        record=record,
                        key=key,
                    ),
                    tr("It has {keys}.", keys=", ".join(map(str, sorted(value))) or "-"),
                )


# -- values --


def _written(column: Column, cell: query.Datum) -> str:
    """Return a value as ``list`` prints it: a set in brackets, even when it has one member."""
    size, keys, values = cell
    atoms = [_atom(key, column.key) for key in keys]
    if column.shape == "map":
        pairs = zip(atoms, values, strict=True)
        return "{" + ", ".join(f"{key}={_atom(value, column.value)}" for key, value in pairs) + "}"
    return "[" + ", ".join(atoms) + "]" if column.shape == "set" or not size else atoms[0]


def _bare(column: Column, cell: query.Datum) -> str:
    """Return a value without brackets and quotes."""
    keys = [_plain(key) for key in cell[1]]
    if column.shape == "map":
        keys = [f"{key}={_plain(value)}" for key, value in zip(keys, cell[2], strict=True)]
    return " ".join(keys)


def _as_json(column: Column, cell: query.Datum) -> str:
    return _compact(_json(column, cell))


def _json(column: Column, cell: query.Datum) -> Any:
    """Return a value as JSON of RFC 7047, section 5.1."""
    size, keys, values = cell
    atoms = [["uuid", key] if column.key == "uuid" else key for key in keys]
    if column.shape == "map":
        items = [["uuid", value] if column.value == "uuid" else value for value in values]
        return ["map", [list(pair) for pair in zip(atoms, items, strict=True)]]
    return atoms[0] if size == 1 else ["set", atoms]


def _compact(value: Any) -> str:
    return json.dumps(value, ensure_ascii=False, separators=(",", ":"))


def _atom(value: Any, kind: str) -> str:
    return _quoted(value) if kind == "string" else _plain(value)


def _plain(value: Any) -> str:
    if isinstance(value, bool):
        return "true" if value else "false"
    return f"{value:.15g}" if isinstance(value, float) else str(value)


def _quoted(text: str) -> str:
    """Return a string without quotes when it is an identifier that reads as nothing else (ovs-vsctl(8))."""
    plain = _IDENTIFIER.fullmatch(text) and not query.UUID.fullmatch(text)
    return text if plain else json.dumps(text, ensure_ascii=False)


# -- show --


def _show_northbound(database: Database, name: str = "") -> Iterator[str]:
    """Yield all switches and routers with their ports, or those with this name or UUID."""
    gateways = {row["_uuid"]: row for row in database.find("Gateway_Chassis")}
    nats = {row["_uuid"]: row for row in database.find("NAT")}
    # ovn-nbctl shows link-local addresses since OVN 24.09, whose schema began at 7.4.
    link_locals = [int(part) for part in re.findall(r"\d+", database.version)] >= [7, 4]
    for table, word, alias, port_alias, port_fields in (
        ("Logical_Switch", "switch", "neutron:network_name", "neutron:port_name", _switch_port),
        ("Logical_Router", "router", "neutron:router_name", "", partial(_router_port, gateways, link_locals)),
    ):
        ports = {row["_uuid"]: row for row in database.find(f"{table}_Port")}
        for row in sorted(database.find(table), key=lambda row: str(row["name"])):
            if name and name not in (row["name"], row["_uuid"]):
                continue
            yield f"{word} {row['_uuid']} ({row['name']}){_alias(row, alias)}"
            own_ports = [ports[uuid] for uuid in many(row["ports"]) if uuid in ports]
            for port in sorted(own_ports, key=lambda port: str(port["name"])):
                yield f"    port {port['name']}{_alias(port, port_alias)}"
                yield from _fields(port_fields(port))
            for nat in (nats[uuid] for uuid in many(row.get("nat")) if uuid in nats):
                yield f"    nat {nat['_uuid']}"
                shown = {
                    "external ip": nat["external_ip"],
                    "external port(s)": nat.get("external_port_range"),
                }
                shown |= {"logical ip": nat["logical_ip"], "type": nat["type"]}
                yield from _fields({name: f'"{value}"' for name, value in shown.items() if value})


def _fields(fields: Mapping[str, Any]) -> Iterator[str]:
    """Yield the lines below a port or rule, without those that are empty."""
    return (f"        {name}: {value}" for name, value in fields.items() if value not in (None, ""))


def _switch_port(port: Row) -> dict[str, Any]:
    addresses = many(port["addresses"])
    options = port["options"]
    return {
        "type": port["type"],
        "parent": port.get("parent_name"),
        "tag": port.get("tag"),
        "addresses": _listed(addresses) if addresses != ("router",) else "",
        "router-port": options.get("router-port"),
        "peer": port.get("peer"),
    }


def _router_port(gateways: Mapping[str, Row], link_locals: bool, port: Row) -> dict[str, Any]:
    mac = int(parse_mac(port["mac"]).replace(":", ""), 16) if MAC.fullmatch(port["mac"]) else 0
    chassis = [gateways[uuid] for uuid in many(port.get("gateway_chassis")) if uuid in gateways]
    chassis.sort(key=lambda row: (-row["priority"], str(row["name"])))
    return {
        "mac": f'"{port["mac"]}"',
        "ipv6-lla": f'"{IPv6Address(link_local(mac))}"' if link_locals else "",
        "networks": _listed(many(port["networks"])),
        "route-table": port["options"].get("route_table"),
        "gateway chassis": f"[{' '.join(str(row['chassis_name']) for row in chassis)}]" if chassis else "",
    }


def _show_southbound(database: Database) -> Iterator[str]:
    encaps = {row["_uuid"]: row for row in database.find("Encap")}
    bound: dict[str, list[str]] = {}
    for binding in database.find("Port_Binding"):
        for uuid in many(binding["chassis"]):
            bound.setdefault(uuid, []).append(str(binding["logical_port"]))
    for chassis in sorted(database.find("Chassis"), key=lambda row: (str(row["hostname"]), str(row["name"]))):
        yield f"Chassis {_quoted(chassis['name'])}"
        if chassis["hostname"]:
            yield f"    hostname: {_quoted(chassis['hostname'])}"
        for encap in (encaps[uuid] for uuid in many(chassis["encaps"]) if uuid in encaps):
            yield f"    Encap {_quoted(encap['type'])}"
            options = ", ".join(f"{_quoted(k)}={_quoted(v)}" for k, v in sorted(encap["options"].items()))
            yield from _fields({"ip": _quoted(encap["ip"]), "options": f"{{{options}}}" if options else ""})
        yield from (f"    Port_Binding {_quoted(port)}" for port in sorted(bound.get(chassis["_uuid"], [])))


def _alias(row: Row, key: str) -> str:
    """Return the name that OpenStack gave a row, as the tools print it; "" for none."""
    name = row["external_ids"].get(key)
    return f" (aka {name})" if name else ""


def _listed(values: Sequence[Any]) -> str:
    return "[" + ", ".join(f'"{value}"' for value in values) + "]" if values else ""


# -- ls-list, acl-list and the other lists of a switch, a router or a port group --


def _rows_of(database: Database, words: Sequence[str], given: Given) -> str | None:
    """Return the rows that a list command prints; None where it takes other words. Raises UsageError."""
    owners, column, table, write = _LISTS[words[0]]
    table_rows = database.table(table)
    rows = {row["_uuid"]: row for row in table_rows.rows()}
    chosen = [rows[uuid] for uuid in row_order(sorted(table_rows))]
    if column:
        if len(words) != 2:
            return None
        own = many(_owner(database, owners, words[1], given)[column])
        chosen = [row for row in chosen if row["_uuid"] in own]
    elif words[1:]:
        if words[0] != "lb-list" or len(words) > 2:
            return None
        chosen = [row for row in chosen if words[1] in (row["name"], row["_uuid"])]
    return "".join(f"{line}\n" for line in write(chosen, given))


def _owner(database: Database, tables: Sequence[str], name: str, given: Given) -> Row:
    """Return the row that has the list, in the first of some tables that knows the name. Raises UsageError."""
    kind = {"switch": "Logical_Switch", "port-group": "Port_Group"}.get(given.get("--type") or "")
    named: list[Row] = []
    for table in (tables := [table for table in tables if table == kind] or tables):
        named = named or [row for row in database.table(table).rows() if name in (row["name"], row["_uuid"])]
    return _only(named, name, tables[0])[0]


def _by_name(rows: Sequence[Row]) -> list[Row]:
    last_first = list(reversed(rows))  # so the tool has those of one name
    return sorted(last_first, key=itemgetter("name"))


def _names(rows: Sequence[Row], _given: object) -> Iterator[str]:
    for row in _by_name(rows):
        yield f"{row['_uuid']} ({row['name']})"


def _rule(row: Row) -> str:
    return f"{row['direction']:>10} {row['priority']:5} ({row['match']})"


def _acls(rows: Sequence[Row], _given: object) -> Iterator[str]:
    def late(row: Row) -> bool:
        return bool(row["options"].get("apply-after-lb") == "true")

    for row in sorted(rows, key=lambda row: (row["direction"], late(row), -row["priority"], row["match"])):
        line = f"{_rule(row)} {row['action']}"
        if row["log"]:
            parts = [f"{name}={row[name]}" for name in ("name", "severity") if row[name]]
            parts += [f'meter="{row["meter"]}"'] if row["meter"] else []
            line += f" log({','.join(parts)})"
        line += f" label={row['label']}" if row.get("label") else ""
        yield line + (" [after-lb]" if late(row) else "")


def _qos(rows: Sequence[Row], _given: object) -> Iterator[str]:
    for row in sorted(rows, key=lambda row: (row["direction"], -row["priority"], row["match"])):
        sets = {**row["bandwidth"], **row["action"]}
        parts = [f"{name}={sets[name]}" for name in ("rate", "burst", "dscp", "mark") if name in sets]
        yield " ".join([_rule(row), *parts])


def _balancers(rows: Sequence[Row], _given: object) -> Iterator[str]:
    width = max((len(vip) for row in rows for vip in row["vips"]), default=0) + 4
    if width > 4:
        yield f"{'UUID':40}{'LB':20}{'PROTO':11}{'VIP':{width}}IPs"
    for row in _by_name(rows):
        head = f"{row['_uuid']:40}{row['name'][:16]:20}"
        for vip in sorted(row["vips"]):
            has_port = re.search(r"\]:|^[^:]*:[^:]*$", vip) is not None
            protocol = (row["protocol"] or "(null)") if has_port else ""
            yield f"{head}{protocol:11}{vip:{width}}{row['vips'][vip]}"
            head = " " * 60


def _routes(rows: Sequence[Row], given: Given) -> Iterator[str]:
    """Yield the routes by family and table, the longest prefix first."""
    prefixes = {row["_uuid"]: ip_network(row["ip_prefix"], strict=False) for row in rows}
    same = Counter((row["route_table"], prefixes[row["_uuid"]], row["policy"] or "dst-ip") for row in rows)

    def order(row: Row) -> tuple[Any, ...]:
        prefix = prefixes[row["_uuid"]]
        place = (-prefix.prefixlen, row["policy"] == "src-ip", int(prefix.network_address))
        return prefix.version, row["route_table"], *place, row["nexthop"], row["output_port"] or ""

    shown = (0, "")
    for row in sorted(rows, key=order):
        version, table = order(row)[:2]
        if given.get("--route-table") not in (None, table):
            continue
        if (version, table) != shown:
            yield from [""] if shown[0] else []
            yield from [f"IPv{version} Routes"] if shown[0] != version else []
            yield f"Route Table {table or '<main>'}:"
            shown = (version, table)
        prefix = prefixes[row["_uuid"]]
        policy = row["policy"] or "dst-ip"
        text = str(prefix.network_address) if prefix.prefixlen == prefix.max_prefixlen else str(prefix)
        parts = [row["output_port"] or ""]
        parts += ["ecmp"] if same[table, prefix, policy] > 1 else []
        parts += ["ecmp-symmetric-reply"] if row["options"].get("ecmp_symmetric_reply") == "true" else []
        parts += ["bfd"] if row.get("bfd") else []
        yield " ".join([f"{text:>25} {row['nexthop']:>25} {policy}", *filter(None, parts)])


def _nats(rows: Sequence[Row], _given: object) -> Iterator[str]:
    """Yield the rules below their headings, of which later releases have more."""
    columns = [("TYPE", "type", 17), ("GATEWAY_PORT", "gateway_port", 22), ("MATCH", "match", 22),
               ("EXTERNAL_IP", "external_ip", 19), ("EXTERNAL_PORT", "external_port_range", 17),
               ("LOGICAL_IP", "logical_ip", 20 if rows and "gateway_port" in rows[0] else 22),
               ("EXTERNAL_MAC", "external_mac", 21), ("LOGICAL_PORT", "logical_port", 0)]  # fmt: skip
    columns = [column for column in columns if rows and column[1] in rows[0]]
    yield from ["".join(f"{title:{width}}" for title, _, width in columns)] if rows else []
    for row in sorted(rows, key=lambda row: (row["type"], row["external_ip"], row["logical_ip"])):
        cells = [(str(row[name] or "")[: width - 4 if width else None], width) for _, name, width in columns]
        yield "".join(f"{text:{width}}" for text, width in cells).rstrip(" ")


def _policies(rows: Sequence[Row], _given: object) -> Iterator[str]:
    yield from ["Routing Policies"] if rows else []
    for row in sorted(rows, key=lambda row: (-row["priority"], row["match"])):
        line = f"{row['priority']:10} {row['match']:>50} {row['action']:>15}"
        hops = ", ".join(many(row["nexthops"]))
        line += f" {hops.partition(', ')[0]:>25}{hops[len(hops.partition(', ')[0]) :]}" if hops else ""
        options = ",".join(f"{name}={value}" for name, value in row["options"].items())
        yield line + (f"{'':15}{options}" if options else "")


_LISTS: dict[str, tuple[Sequence[str], str, str, Callable[[Sequence[Row], Given], Iterator[str]]]] = {
    "ls-list": ((), "", "Logical_Switch", _names),
    "lr-list": ((), "", "Logical_Router", _names),
    "lb-list": ((), "", "Load_Balancer", _balancers),
    "lsp-list": (("Logical_Switch",), "ports", "Logical_Switch_Port", _names),
    "lrp-list": (("Logical_Router",), "ports", "Logical_Router_Port", _names),
    "ls-lb-list": (("Logical_Switch",), "load_balancer", "Load_Balancer", _balancers),
    "lr-lb-list": (("Logical_Router",), "load_balancer", "Load_Balancer", _balancers),
    "acl-list": (("Logical_Switch", "Port_Group"), "acls", "ACL", _acls),
    "qos-list": (("Logical_Switch",), "qos_rules", "QoS", _qos),
    "lr-route-list": (("Logical_Router",), "static_routes", "Logical_Router_Static_Route", _routes),
    "lr-nat-list": (("Logical_Router",), "nat", "NAT", _nats),
    "lr-policy-list": (("Logical_Router",), "policies", "Logical_Router_Policy", _policies),
}
"""Command -> the tables of what may have such a list, its column there, the table of the rows, and how they look."""
