"""``ls-list``, ``acl-list`` and the other list commands of ovn-nbctl(8) for a saved database."""

import re
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from ipaddress import IPv4Network, IPv6Network, ip_network
from itertools import groupby
from operator import itemgetter
from typing import Any, NamedTuple

from ko_tui.backend.access.snapshot.saved_tables import ToolOptions, matching_rows, only_row
from ko_tui.ovn.addresses import parse_network
from ko_tui.ovn.ovsdb.database import Database
from ko_tui.ovn.ovsdb.rows import Row, many

_OWNER_TYPES = {"switch": "Logical_Switch", "port-group": "Port_Group"}


class _ListCommand(NamedTuple):
    """A command that prints rows of ``table``: all of them, or those in ``column`` of a row of ``owner_tables``."""

    table: str
    format_rows: Callable[[Sequence[Row]], Iterator[str]]
    owner_tables: Sequence[str] = ()
    column: str = ""


def list_lines(
    database: Database, name: str, operands: Sequence[str], options: ToolOptions
) -> Iterator[str] | None:
    """Return the lines of one of LIST_COMMANDS; None if its operands are not supported. Raises UsageError."""
    command = LIST_COMMANDS[name]
    rows = matching_rows(database, command.table, {}, ())
    if command.column:
        if len(operands) != 1:
            return None
        uuids = set(many(_find_owner(database, command.owner_tables, operands[0], options)[command.column]))
        rows = [row for row in rows if row["_uuid"] in uuids]
    elif name == "lb-list" and len(operands) == 1:
        rows = _named(rows, operands[0])
    elif operands:
        return None
    if name == "lr-route-list":
        rows = _in_route_table(rows, options.get("--route-table"))
    return command.format_rows(rows)


def _named(rows: Iterable[Row], name: str) -> list[Row]:
    return [row for row in rows if name in (row["name"], row["_uuid"])]


def _in_route_table(routes: list[Row], table: str | None) -> list[Row]:
    return routes if table is None else [route for route in routes if route["route_table"] == table]


def _find_owner(database: Database, tables: Sequence[str], name: str, options: ToolOptions) -> Row:
    """Return the row with a name or UUID in the first table that has one. ``--type`` selects a table."""
    selected = _OWNER_TYPES.get(options.get("--type") or "", "")
    if selected in tables:
        tables = [selected]
    candidates = (_named(database.table(table).rows(), name) for table in tables)
    return only_row(next(filter(None, candidates), []), name, tables[0])


def _by_name(rows: Sequence[Row]) -> list[Row]:
    last_first = rows[::-1]  # the tool prints rows of the same name in reverse
    return sorted(last_first, key=itemgetter("name"))


def _format_names(rows: Sequence[Row]) -> Iterator[str]:
    for row in _by_name(rows):
        yield f"{row['_uuid']} ({row['name']})"


def _format_rule(rule: Row) -> str:
    return f"{rule['direction']:>10} {rule['priority']:5} ({rule['match']})"


def _is_after_lb(acl: Row) -> bool:
    return bool(acl["options"].get("apply-after-lb") == "true")


def _format_acls(acls: Sequence[Row]) -> Iterator[str]:
    for acl in sorted(
        acls, key=lambda acl: (acl["direction"], _is_after_lb(acl), -acl["priority"], acl["match"])
    ):
        line = f"{_format_rule(acl)} {acl['action']}"
        if acl["log"]:
            settings = [f"{name}={acl[name]}" for name in ("name", "severity") if acl[name]]
            if acl["meter"]:
                settings.append(f'meter="{acl["meter"]}"')
            line += f" log({','.join(settings)})"
        if acl.get("label"):
            line += f" label={acl['label']}"
        yield f"{line} [after-lb]" if _is_after_lb(acl) else line


def _format_qos(rules: Sequence[Row]) -> Iterator[str]:
    for rule in sorted(rules, key=lambda rule: (rule["direction"], -rule["priority"], rule["match"])):
        values = {**rule["bandwidth"], **rule["action"]}
        settings = [f"{name}={values[name]}" for name in ("rate", "burst", "dscp", "mark") if name in values]
        yield " ".join([_format_rule(rule), *settings])


def _format_load_balancers(balancers: Sequence[Row]) -> Iterator[str]:
    longest_vip = max((len(vip) for balancer in balancers for vip in balancer["vips"]), default=0)
    width = longest_vip + 4
    if longest_vip:
        yield f"{'UUID':40}{'LB':20}{'PROTO':11}{'VIP':{width}}IPs"
    for balancer in _by_name(balancers):
        label = f"{balancer['_uuid']:40}{balancer['name'][:16]:20}"
        for vip, backends in sorted(balancer["vips"].items()):
            has_port = re.search(r"\]:|^[^:]*:[^:]*$", vip) is not None
            protocol = (balancer["protocol"] or "(null)") if has_port else ""
            yield f"{label}{protocol:11}{vip:{width}}{backends}"
            label = " " * 60


class _Destination(NamedTuple):
    """What a static route applies to. Routes with the same destination use ECMP."""

    table: str
    prefix: IPv4Network | IPv6Network
    policy: str


def _destination(route: Row) -> _Destination:
    prefix = ip_network(route["ip_prefix"], strict=False)
    return _Destination(route["route_table"], prefix, route["policy"] or "dst-ip")


def _route_order(route: Row) -> tuple[Any, ...]:
    table, prefix, policy = _destination(route)
    specificity = (-prefix.prefixlen, policy == "src-ip", int(prefix.network_address))
    return prefix.version, table, *specificity, route["nexthop"], route["output_port"] or ""


def _format_routes(routes: Sequence[Row]) -> Iterator[str]:
    """Yield the routes by family and table, the longest prefix first. Those with an invalid prefix come before all."""
    invalid = [route for route in routes if not parse_network(route["ip_prefix"])]
    yield from (f"prefix not understood: {route['ip_prefix']!r}" for route in invalid)
    routes = [route for route in routes if route not in invalid]
    route_counts = Counter(map(_destination, routes))
    previous_family = None
    for (family, table), group in groupby(
        sorted(routes, key=_route_order), lambda route: _route_order(route)[:2]
    ):
        if previous_family is not None:
            yield ""
        if family != previous_family:
            yield f"IPv{family} Routes"
        previous_family = family
        yield f"Route Table {table or '<main>'}:"
        for route in group:
            yield _format_route(route, is_ecmp=route_counts[_destination(route)] > 1)


def _format_route(route: Row, *, is_ecmp: bool) -> str:
    _, prefix, policy = _destination(route)
    target = prefix.network_address if prefix.prefixlen == prefix.max_prefixlen else prefix
    words = [f"{target!s:>25} {route['nexthop']:>25} {policy}"]
    if route["output_port"]:
        words.append(route["output_port"])
    if is_ecmp:
        words.append("ecmp")
    if route["options"].get("ecmp_symmetric_reply") == "true":
        words.append("ecmp-symmetric-reply")
    if route.get("bfd"):
        words.append("bfd")
    return " ".join(words)


def _format_nats(rules: Sequence[Row]) -> Iterator[str]:
    """Yield the rules below their headings. Later releases have more columns."""
    if not rules:
        return
    all_columns = (
        ("TYPE", "type", 17),
        ("GATEWAY_PORT", "gateway_port", 22),
        ("MATCH", "match", 22),
        ("EXTERNAL_IP", "external_ip", 19),
        ("EXTERNAL_PORT", "external_port_range", 17),
        ("LOGICAL_IP", "logical_ip", 20 if "gateway_port" in rules[0] else 22),
        ("EXTERNAL_MAC", "external_mac", 21),
        ("LOGICAL_PORT", "logical_port", 0),
    )
    columns = [(heading, name, width) for heading, name, width in all_columns if name in rules[0]]
    yield "".join(heading.ljust(width) for heading, _, width in columns)
    for rule in sorted(rules, key=itemgetter("type", "external_ip", "logical_ip")):
        yield "".join(_nat_cell(rule[name], width) for _, name, width in columns).rstrip(" ")


def _nat_cell(value: object, width: int) -> str:
    text = str(value or "")
    return text[: width - 4].ljust(width) if width else text


def _format_policies(policies: Sequence[Row]) -> Iterator[str]:
    if policies:
        yield "Routing Policies"
    for policy in sorted(policies, key=lambda policy: (-policy["priority"], policy["match"])):
        line = f"{policy['priority']:10} {policy['match']:>50} {policy['action']:>15}"
        if hops := many(policy["nexthops"]):
            line += ", ".join([f" {hops[0]:>25}", *hops[1:]])
        if policy["options"]:
            line += " " * 15 + ",".join(f"{name}={value}" for name, value in policy["options"].items())
        yield line


_SWITCH = ("Logical_Switch",)
_ROUTER = ("Logical_Router",)
LIST_COMMANDS = {
    "ls-list": _ListCommand("Logical_Switch", _format_names),
    "lr-list": _ListCommand("Logical_Router", _format_names),
    "lb-list": _ListCommand("Load_Balancer", _format_load_balancers),
    "lsp-list": _ListCommand("Logical_Switch_Port", _format_names, _SWITCH, "ports"),
    "lrp-list": _ListCommand("Logical_Router_Port", _format_names, _ROUTER, "ports"),
    "ls-lb-list": _ListCommand("Load_Balancer", _format_load_balancers, _SWITCH, "load_balancer"),
    "lr-lb-list": _ListCommand("Load_Balancer", _format_load_balancers, _ROUTER, "load_balancer"),
    "acl-list": _ListCommand("ACL", _format_acls, (*_SWITCH, "Port_Group"), "acls"),
    "qos-list": _ListCommand("QoS", _format_qos, _SWITCH, "qos_rules"),
    "lr-route-list": _ListCommand("Logical_Router_Static_Route", _format_routes, _ROUTER, "static_routes"),
    "lr-nat-list": _ListCommand("NAT", _format_nats, _ROUTER, "nat"),
    "lr-policy-list": _ListCommand("Logical_Router_Policy", _format_policies, _ROUTER, "policies"),
}
