"""What OVN and OVS show of their state, in words: one line of summary, what looks wrong, then each row.

Raft status, ``show`` of the three databases, routes, policies, NAT, ACLs, load balancers, tracked connections and
``acl_log`` lines, as people paste them. Texts: ``catalogue/LANGUAGE/states.toml``.
"""

from __future__ import annotations

import re
from collections import Counter, defaultdict
from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping, Sequence
from functools import lru_cache
from ipaddress import IPv4Network, IPv6Network, ip_network
from itertools import combinations
from textwrap import dedent
from typing import TypeVar

from msgspec.structs import replace

from ko_tui.catalog import text_for
from ko_tui.i18n import tr
from ko_tui.ovn.explain.catalogue import meaning_of, read_data, section_text
from ko_tui.ovn.explain.flow_records import parse_records
from ko_tui.ovn.explain.logs import explain_log
from ko_tui.ovn.explain.model import ExplainedState
from ko_tui.ovn.explain.openflow_syntax import describe_actions
from ko_tui.ovn.explain.priorities import acl_purpose, group_rule_priority, policy_purpose
from ko_tui.ovn.explain.values import describe_ct_state, parse_ct_state
from ko_tui.ovn.output import listings
from ko_tui.ovn.output.cluster_status import RaftServer, RaftStatus, parse_status, quorum
from ko_tui.ovn.output.datapath_flows import Connection, Direction, parse_connections
from ko_tui.ovn.output.nat_rules import MAX_JUMPS, NatRule, read_listed_rules, read_rules
from ko_tui.ovn.output.sections import Section, sections
from ko_tui.ovn.packet import flow_words, with_port
from ko_tui.util.regex import regex

Network = IPv4Network | IPv6Network
SILENT_ELECTION_TIMERS = 2
"""A Raft member that sent nothing for this many election timers counts as silent: the leader sends more often."""
RECENT_ELECTION_MS = 10 * 60_000
BLOCKED_MARK = 1
"""``ct_mark.blocked``: an ACL refuses the rest of the connection (OVN, northd.c)."""


def kind_of_state(text: str) -> str:
    """Return which key of ``KINDS`` a text is that has no form of its own in ``sections``, or "" for none."""
    return "sandbox" if _SANDBOX.search(text) else "ct_state" if _CT_STATE.match(text) else ""


_PARTLY = regex(r"\||-t +(?!nat)|\b(?:table|dev|get|to) |-6 ")  # such a command shows a part
_ABSENT = ("route.no_default", "host.no_default", "host.no_snat", "ovs.no_br_int", "ovs.no_tunnel")


def explain_state(text: str, kind: str = "", command: str = "") -> ExplainedState | None:
    """Explain one output of a kind in ``KINDS``; None when the text is of none, or has no row of it.

    What is absent is no problem where the ``command`` shows only a part.
    """
    if kind not in KINDS:
        kind = next((one.kind for one in sections(text) if one.kind in KINDS), "") or kind_of_state(text)
    explained = KINDS[kind](text if kind == "log" else dedent(text)) if kind else None
    if explained is not None:
        explained.kind = explained.kind or kind
        unknown = set(map(text_for, _ABSENT)) if _PARTLY.search(command) else ()
        explained.problems = [problem for problem in explained.problems if problem not in unknown]
    return explained


def _told(
    kind: str, things: Sequence[object], problems: list[str], rows: list[str], **values: object
) -> ExplainedState | None:
    """Return the state with its ``summary`` phrase, which counts the things; None when there are none."""
    summary = text_for(f"{kind}.summary", count=len(things), **values)
    return ExplainedState("", summary, problems, rows) if things else None


K = TypeVar("K", bound=Hashable)
V = TypeVar("V", bound=Hashable)


def _shared(pairs: Iterable[tuple[K, V]]) -> Iterator[tuple[K, list[V]]]:
    """Yield each key that several values have, with these."""
    found: dict[K, dict[V, None]] = defaultdict(dict)
    for key, value in pairs:
        found[key][value] = None
    return ((key, list(values)) for key, values in found.items() if len(values) > 1)


def _purpose(key: str | None) -> str:
    """Return what Kube-OVN uses a priority for, to be put behind a row; "" when it has no fixed use."""
    return text_for("purpose", text=section_text("purposes", key)) if key else ""


# -- Raft ---------------------------------------------------------------------------------------------------


def _cluster_status(text: str) -> ExplainedState | None:
    status = parse_status(text[text.index("Name: ") :])
    if status.kind != "clustered":
        return None
    members = len(status.servers)
    role = "leader" if status.is_leader else "follower" if status.leader_nick else "no_leader"
    summary = text_for(f"raft.{role}", status, count=members, leader=status.leader_nick)
    silent = [server for server in status.peers if _is_silent(server, status)]
    problems = []
    if status.status not in ("cluster member", ""):
        problems.append(text_for("raft.status", status))
    nicks = [(server.address, status.nick if server.is_self else server.nick) for server in status.servers]
    problems += [
        tr(
            "Members {nicks} have one address, {address}: only one of them exists. The others are "
            "stale and still count for quorum; remove them (cluster/kick).",
            nicks=same,
            address=address,
        )
        for address, same in _shared(nicks)
    ]
    for server in silent:
        key = "raft.never" if server.last_message_ms is None else "raft.silent"
        problems.append(text_for(key, server, age=_age(server.last_message_ms or 0)))
    alive = members - len(silent)
    if silent and alive < quorum(members):
        problems.append(tr("Quorum is lost: {alive} of {count} members respond.", alive=alive, count=members))
    elif silent and alive == quorum(members):
        problems.append(tr("If one more member fails, quorum is lost."))
    if status.not_applied or status.not_committed:
        problems.append(text_for("raft.waiting", status))
    election = status.election_won_ms if status.is_leader else status.election_started_ms
    if election is not None and election < RECENT_ELECTION_MS:
        reason = f" ({status.election_reason})" if status.election_reason else ""
        problems.append(text_for("raft.election", age=_age(election), reason=reason))
    rows = [_raft_row(server, status) for server in status.servers]
    return ExplainedState("", summary, problems, rows)


def _is_silent(server: RaftServer, status: RaftStatus) -> bool:
    """Return whether a member is silent. Only the leader has message times; a follower has its connections."""
    if not status.is_leader:
        return bool(status.connections) and not status.connected(server.nick)
    if server.last_message_ms is None:
        return not server.match_index
    return server.last_message_ms > SILENT_ELECTION_TIMERS * (status.election_timer_ms or 1000)


def _raft_row(server: RaftServer, status: RaftStatus) -> str:
    nick = status.nick if server.is_self else server.nick
    role = "leader" if nick == status.leader_nick else "member"
    behind = (status.log_next - 1) - server.match_index if server.match_index is not None else 0
    if not status.leader_nick:  # candidates, and members whose role is unknown
        row = f"{nick}: {server.address}"
    else:
        row = text_for(f"raft.row_{role}", nick=nick, address=server.address)
    return row + (text_for("raft.behind", count=behind) if behind > 0 and not server.is_self else "")


def _age(milliseconds: int) -> str:
    seconds = milliseconds / 1000
    for unit, size in (("days", 86400), ("hours", 3600), ("minutes", 60)):
        if seconds >= 2 * size:
            return text_for(f"age.{unit}", count=round(seconds / size))
    return text_for("age.seconds", count=round(seconds))


# -- show ---------------------------------------------------------------------------------------------------


def _nb_show(text: str) -> ExplainedState:
    top = listings.parse_show(text)
    switches = [one for one in top if one.kind == "switch"]
    routers = [one for one in top if one.kind == "router"]
    ports = [(one, port) for one in top for port in one.of("port")]
    summary = text_for("nb.summary", switches=len(switches), routers=len(routers), ports=len(ports))
    problems: list[str] = []
    macs = {port.name: port.strings("mac") for one, port in ports if one.kind == "router"}
    for switch in switches:  # of two ports with one address, whichever answers ARP first gets the packets
        texts = ((port, text) for port in switch.of("port") for text in port.strings("addresses"))
        words_of = [(port, word) for port, text in texts for word in text.lower().split()]
        words_of += [
            (p, mac) for p in switch.of("port") for mac in macs.get(p.fields.get("router-port", ""), ())
        ]
        owners = (
            (word, port.name) for port, word in words_of if word not in ("unknown", "dynamic", "router")
        )
        problems += [
            text_for("nb.shared", address=a, ports=p, switch=switch.name) for a, p in _shared(owners)
        ]
    router_ports = {port.name for one, port in ports if one.kind == "router"}
    peers = [(switch, port, port.fields.get("router-port", "")) for switch, port in ports if routers]
    problems += [
        tr(
            "Port {port} of switch {switch} has no peer: router port {peer} does not exist.",
            port=port.name,
            switch=switch.name,
            peer=peer,
        )
        for switch, port, peer in peers
        if peer and peer not in router_ports
    ]
    for router in routers:
        nats = [nat for nat in router.of("nat") if "dnat" in nat.fields.get("type", "")]
        external = Counter(address for nat in nats for address in nat.strings("external ip")[:1])
        problems += [
            tr(
                "External address {address} is used by {count} rules for inbound traffic. Only one of "
                "them applies.",
                address=address,
                count=n,
            )
            for address, n in external.items()
            if n > 1
        ]
        problems += _overlapping_ports(router)
    rows = [text_for(f"nb.{one.kind}", one, count=len(one.of("port"))) for one in top if one.kind != "port"]
    return ExplainedState("", summary, problems, rows)


def _overlapping_ports(router: listings.Entity) -> Iterator[str]:
    texts = ((port.name, text) for port in router.of("port") for text in port.strings("networks"))
    networks = [(name, network) for name, text in texts if (network := _network(text)) is not None]
    for (name, network), (other, second) in combinations(networks, 2):
        if name != other and network.version == second.version and network.overlaps(second):
            yield tr(
                "Router {router}: the networks of {first} and {second} overlap ({network}).",
                router=router.name,
                first=name,
                second=other,
                network=network,
            )


@lru_cache(4096)
def _network(text: str) -> Network | None:
    try:
        return ip_network(text, strict=False)
    except ValueError:
        return None


def _sb_show(text: str) -> ExplainedState:
    chassis = [one for one in listings.parse_show(text) if one.kind == "Chassis"]
    ports = sum(len(one.of("Port_Binding")) for one in chassis)
    tunnels = [(one, [ip for encap in one.of("Encap") for ip in encap.strings("ip")]) for one in chassis]
    hosts = ((host, one.name) for one in chassis if (host := one.fields.get("hostname", "").strip('"')))
    problems = [
        tr("Host {host} has more than one chassis: {chassis}. One of them is stale.", host=host, chassis=same)
        for host, same in _shared(hosts)
    ]
    ends = ((address, one.name) for one, addresses in tunnels for address in addresses)
    problems += [
        tr(
            "Tunnel address {address} belongs to more than one chassis: {chassis}.",
            address=address,
            chassis=same,
        )
        for address, same in _shared(ends)
    ]
    problems += [
        tr("Chassis {chassis} has no tunnel address.", chassis=_host(one))
        for one in chassis
        if not one.of("Encap")
    ]
    rows = [
        tr(
            "{host} ({addresses}): ports {count}",
            host=_host(one),
            count=len(one.of("Port_Binding")),
            addresses=addresses,
        )
        for one, addresses in tunnels
    ]
    return ExplainedState("", text_for("sb.summary", count=len(chassis), ports=ports), problems, rows)


def _host(chassis: listings.Entity) -> str:
    return chassis.fields.get("hostname", "").strip('"') or chassis.name


def _ovs_show(text: str) -> ExplainedState:
    top = listings.parse_show(text)
    bridges = [one for one in top if one.kind == "Bridge"]
    cut = listings.Entity("Bridge", "?", children=top)  # for ports that were copied without their bridge
    ports = [(bridge, port) for bridge in (cut, *bridges) for port in bridge.of("Port")]
    interfaces = [(bridge, one) for bridge, port in ports for one in port.of("Interface")]
    tunnels = [(one.name, one, address) for _, one in interfaces if (address := one.option("remote_ip"))]
    summary = text_for("ovs.summary", bridges=len(bridges), ports=len(interfaces), tunnels=len(tunnels))
    problems = [
        tr(
            "Interface {port} of {bridge} failed: {error}",
            port=one.name,
            bridge=bridge.name,
            error=error.strip('"'),
        )
        for bridge, one in interfaces
        if (error := one.fields.get("error"))
    ]
    problems += [
        tr(
            "Tunnel {port} to {address} is down (BFD: {reason}).",
            port=name,
            address=address,
            reason=one.option("diagnostic"),
        )
        for name, one, address in tunnels
        if one.option("state") == "down"
    ]
    same = Counter(address for _, _, address in tunnels if address != "flow")
    problems += [
        tr("{count} tunnels lead to the same address, {address}.", address=address, count=n)
        for address, n in same.items()
        if n > 1
    ]
    if bridges and not any(bridge.name == "br-int" for bridge in bridges):
        problems.append(text_for("ovs.no_br_int"))
    elif "ovs_version" in text and "Port ovn0" in text.replace('"', "") and not tunnels:
        problems.append(text_for("ovs.no_tunnel"))
    targets = [
        one for owner in top for one in ([owner] if owner.kind == "Manager" else owner.of("Controller"))
    ]
    problems += [
        tr("{kind} {target} is not connected.", kind=one.kind, target=one.name)
        for one in targets
        if "is_connected" not in one.fields and not one.name.startswith("p")
    ]
    rows = [
        tr("bridge {name}: ports {count}", name=bridge.name, count=len(bridge.of("Port")))
        for bridge in bridges
    ]
    rows += [tr("tunnel {port} to {address}", port=name, address=address) for name, _, address in tunnels]
    return ExplainedState("", summary, problems, rows)


# -- Tables of rules ----------------------------------------------------------------------------------------

_ONE_ADDRESS = regex(r"(?P<field>ip[46]\.(?:src|dst)) == (?P<value>[0-9a-fA-F.:]+(?:/\d+)?)")


def _covers(wide: str, narrow: str) -> bool:
    """Return whether ``wide`` matches every packet that ``narrow`` does. Only decided for equal texts and addresses."""
    inner = _terms(narrow)
    return all(one in inner or any(_holds(one, other) for other in inner) for one in _terms(wide))


@lru_cache(4096)
def _terms(match: str) -> list[str]:
    return match.split(" && ") if {*"|!("}.isdisjoint(match) else [match]


def _holds(wide: str, narrow: str) -> bool:
    first = _ONE_ADDRESS.fullmatch(wide)
    second = _ONE_ADDRESS.fullmatch(narrow)
    if first is None or second is None or first["field"] != second["field"]:
        return narrow.startswith(f"{wide}.") or (wide == "ip" and narrow.startswith(("ip4", "ip6")))
    return _within(second["value"], first["value"])


def _within(narrow: str, wide: str) -> bool:
    inner = _network(narrow)
    outer = _network(wide)
    return bool(inner and outer and inner.prefixlen >= outer.prefixlen and inner.network_address in outer)


_Rule = TypeVar("_Rule", listings.Policy, listings.Acl, listings.Qos)


def _shadowed(
    kind: str, rules: Sequence[_Rule], group: Callable[[_Rule], object], effect: Callable[[_Rule], object]
) -> Iterator[str]:
    """Yield that a rule never decides, for each with one of its group before it that does something else instead."""
    for at, rule in enumerate(rules):
        for above in rules[:at]:
            same = group(above) == group(rule) and _covers(above.match, rule.match)
            if same and effect(above) != effect(rule):
                key = f"{kind}.same_priority" if above.priority == rule.priority else f"{kind}.hidden"
                yield text_for(key, rule, other=above.match, above=above.priority)
                break


def _policies(text: str) -> ExplainedState | None:
    policies = sorted(listings.parse_policies(text), key=lambda policy: -policy.priority)
    problems = _shadowed("policy", policies, lambda _: None, lambda p: (p.action, {*p.next_hops}, p.mark))
    purposes = [policy_purpose(policy.priority, policy.match) for policy in policies]
    of_kube_ovn = {"policy_subnet", "policy_node"} <= set(purposes)  # every default VPC has both
    rows = []
    for policy, purpose in zip(policies, purposes, strict=True):
        row = text_for(f"policy.{policy.action}", policy, next_hops=policy.next_hops)
        row += text_for("policy.mark", policy) if policy.mark else ""
        rows.append(row + (_purpose(purpose) if of_kube_ovn else ""))
    return _told("policy", policies, list(problems), rows)


def _routes(text: str) -> ExplainedState | None:
    routes = listings.parse_routes(text)
    same: dict[tuple[str, str, str], list[listings.Route]] = defaultdict(list)
    for route in routes:
        same[route.table, route.prefix, route.by].append(route)
    problems = [
        tr(
            "Route {prefix} has next hops {hops} without ECMP. Which one applies is undefined.",
            prefix=prefix,
            hops=[route.next_hop for route in hops],
        )
        for (_, prefix, _), hops in same.items()
        if len({route.next_hop for route in hops}) > 1 and not all(route.ecmp for route in hops)
    ]
    is_whole = " Routes\n" in text and all(route.by == "dst-ip" for route in routes)
    if is_whole and not any(route.prefix in ("0.0.0.0/0", "::/0") for route in routes):
        problems.append(text_for("route.no_default"))
    rows = []
    for route in routes:
        table = text_for("route.table", name=route.table) if route.table else ""
        row = text_for(f"route.{'discard' if route.next_hop == 'discard' else route.by}", route, table=table)
        rows.append(
            row + "".join(text_for(f"route.{key}", route) for key in _ROUTE_PARTS if getattr(route, key))
        )
    return _told("route", routes, problems, rows)


_ROUTE_PARTS = ("port", "learned", "ecmp", "bfd")


def _nat(text: str) -> ExplainedState:
    rules = listings.parse_nat(text)
    inward = (rule for rule in rules if rule.type != "snat")
    taken = Counter((rule.external_ip, rule.external_port, rule.only) for rule in inward)
    problems = [
        tr(
            "External address {address} is used by {count} rules for inbound traffic. Only one of "
            "them applies.",
            address=ip,
            count=n,
        )
        for (ip, _, _), n in taken.items()
        if n > 1
    ]
    outward = ((rule.logical_ip, rule.external_ip) for rule in rules if rule.type != "dnat" and not rule.only)
    problems += [
        tr(
            "{address} has more than one address for outbound traffic: {external}. Which one applies "
            "is undefined.",
            address=ip,
            external=sorted(ips),
        )
        for ip, ips in _shared(outward)
    ]
    rows = [
        text_for(f"nat.{rule.type}", rule, port=f":{rule.external_port}" if rule.external_port else "")
        + (text_for("nat.distributed", rule) if rule.logical_port else "")
        + (text_for("purpose", text=" ".join(rule.only.split())) if rule.only else "")
        for rule in rules
    ]
    return ExplainedState("", text_for("nat.summary", count=len(rules)), problems, rows)


def _acls(text: str) -> ExplainedState | None:
    acls = listings.parse_acls(text)
    ordered = sorted(acls, key=lambda acl: (acl.direction, acl.after_lb, acl.tier, -acl.priority))
    problems = [*_shadowed("acl", ordered, lambda acl: (acl.direction, acl.after_lb, acl.tier), _allows)]
    allowing = [acl for acl in acls if _allows(acl)]
    highest = {acl.direction: acl.priority for acl in sorted(allowing, key=lambda acl: acl.priority)}
    for acl in (acl for acl in acls if not _allows(acl) and acl.priority > highest.get(acl.direction, -1)):
        others = (one for one in allowing if one.direction != acl.direction and _covers(one.match, acl.match))
        problems += [text_for(f"acl.only.{one.direction}", acl, other=one.priority) for one in others][:1]
    rows = [*map(_acl_row, acls), *([text_for("acl.both")] if allowing else ())]
    return _told("acl", acls, problems, rows, allow=len(allowing), refuse=len(acls) - len(allowing))


def _allows(acl: listings.Acl) -> bool:
    return acl.action not in ("drop", "reject")


def _acl_row(acl: listings.Acl) -> str:
    row = text_for("acl.row", acl, direction=text_for(f"acl.{acl.direction}"))
    row += text_for("acl.after_lb") if acl.after_lb else ""
    row += text_for("acl.tier", acl) if acl.tier else ""
    if acl.logged:
        row += text_for("acl.logged" if acl.log_name else "acl.logged_unnamed", name=acl.log_name)
    if "@ovn.sg." not in acl.match:
        return row
    if (number := group_rule_priority(acl.priority)) is not None:
        return row + text_for("purpose", text=tr("security group rule with priority {number}", number=number))
    return row + _purpose(acl_purpose(acl.priority))


_LIMITS = frozenset(("rate", "burst"))


def _qos(text: str) -> ExplainedState | None:
    rules = sorted(listings.parse_qos(text), key=lambda rule: (rule.direction, -rule.priority))
    parts = [  # marks and limits are set in tables of their own
        replace(rule, sets={name: value for name, value in rule.sets.items() if (name in _LIMITS) is limits})
        for limits in (False, True)
        for rule in rules
    ]
    problems = _shadowed(
        "qos",
        [part for part in parts if part.sets],
        lambda rule: (rule.direction, not _LIMITS.isdisjoint(rule.sets)),
        lambda rule: rule.sets,
    )
    rows = []
    for rule in rules:
        does = [text_for(f"qos.{name}", value=value) for name, value in rule.sets.items()]
        rows.append(text_for("qos.row", rule, direction=text_for(f"acl.{rule.direction}"), does=does))
    return _told("qos", rules, list(problems), rows)


def _vips(text: str) -> ExplainedState | None:
    vips = listings.parse_vips(text)
    problems = [
        tr(
            "{protocol} {vip} has no backend: the Service has no ready endpoints.",
            protocol=vip.protocol,
            vip=vip.vip,
        ).strip()
        for vip in vips
        if not vip.backends
    ]
    owners = _shared(((vip.protocol, vip.vip), vip.balancer) for vip in vips)
    problems += [
        tr(
            "{protocol} {vip} is in more than one load balancer: {balancers}.",
            vip=vip,
            protocol=protocol,
            balancers=sorted(balancers),
        ).strip()
        for (protocol, vip), balancers in owners
    ]
    rows = [
        tr(
            "{protocol} {vip} -> {backends}", protocol=vip.protocol, vip=vip.vip, backends=vip.backends
        ).strip()
        for vip in vips
        if vip.backends
    ]
    return _told("vip", vips, problems, rows, balancers=len({vip.balancer for vip in vips}))


_BACKEND = regex(r"\bnat\(dst=([^,)]+)\)")


def _groups(text: str) -> ExplainedState | None:
    groups = listings.parse_groups(text)
    problems = [text_for("group.empty", group) for group in groups if not group.buckets]
    rows = []
    for group in sorted((group for group in groups if group.buckets), key=lambda group: group.id):
        backends = [found[1] for bucket in group.buckets if (found := _BACKEND.search(bucket))]
        if len(backends) == len(group.buckets):
            rows.append(text_for("group.balanced", group, backends=backends))
            continue
        does = (text_for("join.list").join(describe_actions(bucket)) for bucket in group.buckets)
        rows.append(text_for("group.row", group, buckets=text_for("group.or").join(does)))
    return _told("group", groups, problems, rows)


# -- Connections and logged packets -------------------------------------------------------------------------


def _connections(text: str) -> ExplainedState | None:
    connections = list(parse_connections(text))
    blocked = (one for one in connections if one.zone and one.mark & BLOCKED_MARK)
    problems = [text_for("ct.blocked", way=_way(one.original, one.protocol)) for one in blocked]
    ends = [(one.protocol, one.zone, one.original.source, one.original.destination) for one in connections]
    translated = {end for end, one in zip(ends, connections, strict=True) if one.source_nat}
    problems += [
        text_for("ct.kept", one.original, way=_way(one.original, one.protocol))
        for end, one in zip(ends, connections, strict=True)
        if end in translated and not one.source_nat and one.state in ("UNREPLIED", "SYN_SENT")
    ]
    if unanswered := sum(one.state == "SYN_SENT" for one in connections):
        problems.append(tr("TCP connections without a reply (SYN_SENT): {count}.", count=unanswered))
    return _told("ct", connections, problems, [_connection_row(one) for one in connections])


def _connection_row(one: Connection) -> str:
    parts = [text_for("ct.row", one, way=_way(one.original, one.protocol))]
    for key, end in (("ct.dnat", one.destination_nat), ("ct.snat", one.source_nat)):
        if end is not None and end[0]:
            parts.append(text_for(key, address=with_port(*end)))
    if one.state:
        parts.append(text_for("ct.state", one))
    return "; ".join(parts)


def _way(direction: Direction, protocol: str) -> str:
    source = with_port(direction.source, direction.source_port)
    return f"{protocol} {source} -> {with_port(direction.destination, direction.destination_port)}"


_LOGGED = regex(
    r'acl_log\([^)]*\)\|\w+\|name="(?P<name>[^"]*)", verdict=(?P<verdict>\w+), severity=(?P<severity>\w+)'
    r"(?:, direction=(?P<direction>[\w-]+))?: (?P<flow>.*)"
)


def _acl_log(text: str) -> ExplainedState:
    logged = _LOGGED.finditer(text)
    counts = Counter(
        (entry["verdict"], entry["name"], flow_words(entry["flow"], source_port=False)) for entry in logged
    )
    refused = sum(n for (verdict, _, _), n in counts.items() if verdict in ("drop", "reject"))
    summary = text_for("log.summary", count=sum(counts.values()), refused=refused)
    rows = [
        tr("{count} x {verdict} by {name}: {way}", count=n, verdict=verdict, name=name, way=way)
        for (verdict, name, way), n in counts.most_common()
    ]
    return ExplainedState("acl_log", summary, [], rows)


def _log(text: str) -> ExplainedState:
    """Explain a log; packets that ACLs logged stand behind the other messages."""
    lines = text.splitlines()
    packets = [line for line in lines if "|acl_log(" in line]
    if len(packets) == len(lines):
        return _acl_log(text)
    explained = explain_log(text)
    return explained if not packets else replace(explained, rows=[*explained.rows, *_acl_log(text).rows])


# -- Events of the kubelet on pods without a network --

_SANDBOX = regex(r"failed to set ?up .*\bnetwork\b|request ip return \d+", re.IGNORECASE)
_OF_POD = regex(r"\bpod ([\w.-]+/[\w.-]+)")
# kube-ovn pkg/daemon/handler.go, and ovs_linux.go for the gateway.
_CNI_ERROR = regex(r"no address allocated|route is not ready|not ready after|resolve MAC address")


def _sandbox(text: str) -> ExplainedState:
    errors: dict[tuple[str, str], None] = {}
    for line in filter(_SANDBOX.search, text.splitlines()):
        error = _CNI_ERROR.search(line)
        pod = _OF_POD.search(line)
        errors[error[0] if error else "other", pod[1] if pod else "NAMESPACE/POD"] = None
    rows = [text_for(f"sandbox.{error.replace(' ', '_')}", pod=pod) for error, pod in errors]
    return ExplainedState("", text_for("sandbox.summary", count=len(errors)), [], rows)


# -- ct_state -------------------------------------------------------------------------------------------------


_CT_STATE = regex(r"\A\s*(?:ct_state\s*[=(:]\s*)(\S+?)\)?\s*\Z|\A\s*((?:[+-][a-z]{3,4}){1,8})\s*\Z")
_CONTRADICTIONS = (("new", "est"), ("inv", "est"), ("inv", "new"))


def _ct_state(text: str) -> ExplainedState | None:
    given = _CT_STATE.match(text)
    flags = parse_ct_state(given[1] or given[2]) if given else None
    if given is None or not flags:
        return None
    problems = [
        tr("{one} and {other} are never set together.", one=one, other=other)
        for one, other in _CONTRADICTIONS
        if flags.get(one) and flags.get(other)
    ]
    if flags.get("trk") is False and any(flags.values()):
        problems.append(
            tr("Without trk no other flag is set: the packet has not passed the connection tracker.")
        )
    summary = text_for("ct_state.summary", value=given[1] or given[2], text=describe_ct_state(flags))
    fields = [(name, meaning_of("fields", f"ct.{name}"), is_set) for name, is_set in flags.items()]
    rows = [f"{name}: {field.yes if is_set else field.no}" for name, field, is_set in fields if field]
    return ExplainedState("", summary, problems, rows)


# -- Records, as ``list`` and ``find`` print them ---------------------------------------------------------------


def _records(text: str) -> ExplainedState | None:
    """Explain known tables as their lists, and tell the columns that are set of any other."""
    rows = [
        {name: _unset(name, cell) for name, cell in row.items()} for row in parse_records(text, whole=True)
    ]
    for kind, (columns, form) in read_data("records")["lists"].items():
        if rows and all(row.keys() >= {*columns.split()} for row in rows):
            return explain_state("\n".join(_as_listed(form, defaultdict(str, row)) for row in rows), kind)
    problems = [
        text_for(f"records.{key}", **row)
        for row in rows
        for key, cells in read_data("records")["problems"].items()
        if all(name in row and re.fullmatch(form, row[name]) for name, form in cells.items())
    ]
    told = [
        ", ".join(f"{name} {cell}" for name, cell in row.items() if cell and name != "_uuid") for row in rows
    ]
    return _told("records", rows, problems, told)


def _unset(name: str, cell: object) -> str:
    """Return a cell as text, "" when it is empty."""
    text = str(cell or "")
    return text if name == "match" else " ".join(re.sub(r'^[\[{]|[\]}]$|"', "", text).split())


def _as_listed(form: str, row: dict[str, str]) -> str:
    """Return a record as the lines of its list; ``row`` has "" for a column that was not printed."""
    if not form:
        vips = re.findall(r"(\S+)=(\S*?)(?:, (?=\S+=)|$)", row["vips"])
        return "\n".join(f"{row['_uuid']} {row['name']} {row['protocol'] or 'tcp'} {v} {e}" for v, e in vips)
    row["policy"], row["route_table"] = row["policy"] or "dst-ip", row["route_table"] or "<main>"
    row["ic"] = "(learned)" * ("ic-learned-route" in row["external_ids"]) + " bfd" * bool(row["bfd"])
    row["after"] = "[after-lb]" * ("apply-after-lb=true" in row["options"])
    row["bandwidth"] = row["bandwidth"].replace(",", "")
    return " ".join(filter(None, form.format_map(row).split(" ")))


# -- Tools of a node: iptables-save(8), nft(8), ip-route(8), ip-rule(8), ip-neighbour(8) and ip-address(8) --

_NO_ANSWER = frozenset(("FAILED", "INCOMPLETE"))
_DEVICE = regex(r"\d+: (\S+): <(\S+)> mtu (\d+)(.*(?:\n(?! *\d+: ).*)*)")
_ALWAYS_DOWN = ("ovs-system", "br-int", "kube-ipvs0", "nodelocaldns", "tunl0@NONE", "sit0@NONE")
_POLICY_DROPS = regex(r"(?:^:|^-P |^Chain |hook )(\w+) (?:\(policy |.*policy )?(?:DROP|drop)\b", re.MULTILINE)


def iptables(text: str) -> ExplainedState:
    """Explain the rules of iptables or nft that translate addresses or refuse packets; others are left out."""
    rules = read_rules(text) or list(read_listed_rules(text))
    callers = {rule.target: rule for rule in reversed(rules)}
    translating = [rule for rule in rules if rule.target in ("SNAT", "DNAT", "MASQUERADE")]
    refusing = [rule for rule in rules if rule.target in ("DROP", "REJECT")]
    outward = [rule for rule in translating if rule.target != "DNAT"]
    problems = (
        [
            tr(
                "iptables-legacy has rules too, which this output does not show. List them: "
                "iptables-legacy-save"
            )
        ]
        if "-legacy tables present" in text
        else []
    )
    if "POSTROUTING" in text and not outward and ("*nat" in text or "*mangle" not in text):
        problems.append(text_for("host.no_snat"))
    problems += [_rule(rule, callers) for rule in refusing if rule.packets]
    rows = [_rule(rule, callers) for rule in (*translating, *(one for one in refusing if not one.packets))]
    rows += [
        tr("chain {chain}: packets that no rule accepts are dropped", chain=chain)
        for chain in _POLICY_DROPS.findall(text)
    ]
    rows += (
        [tr("Other sources are not translated: they get no replies from outside.")]
        if outward and "SHARED_SNAT" in text
        else []
    )
    summary = tr(
        "Firewall rules: {translating} translate addresses, {refusing} refuse packets.",
        refusing=len(refusing),
        translating=len(translating),
    )
    return ExplainedState("", summary, problems, list(dict.fromkeys(rows)))


def _rule(rule: NatRule, callers: Mapping[str, NatRule]) -> str:
    """Return a rule in words, with the conditions of the jumps to it; those without words stay as they are written."""
    match = dict(rule.matches)
    chain = rule.chain
    for _ in range(MAX_JUMPS):
        if caller := callers.get(chain):
            match = {**caller.matches, **match}
            chain = caller.chain
    protocol = match.pop("-p", "")
    port = match.pop("--dport", "")
    source, target = (
        match.pop(option, "").removesuffix("/32") or text_for("host.any") for option in ("-s", "-d")
    )
    packets = f"{protocol} port {port}" if port else protocol
    text = text_for(f"host.rule.{rule.target}", rule, what=packets, source=source, destination=target)
    more = " ".join(" ".join(f"{name} {value}" for name, value in match.items()).split())
    count = tr("; packets: {packets}", packets=rule.packets) if rule.packets else ""
    return text.strip() + (text_for("purpose", text=more) if more else "") + count


_OLD_ROUTE = regex(r"^(\S+) +(\S+) +([\d.]+) +(\S+)(?: +[\d-]+){3} +(\S+).*", re.MULTILINE)  # route(8)
_ROUTE = regex(r"(?m)^(?:(unreachable|blackhole|prohibit) )?(default|[\da-f]*[.:]\S+)(.*(?:\n +nexthop .*)*)")


def _as_ip_route(row: re.Match[str]) -> str:
    prefix = str(_network(f"{row[1]}/{row[3]}") or row[1]).replace("0.0.0.0/0", "default")
    return f"{'unreachable ' * ('!' in row[4])}{prefix} {f'via {row[2]} ' * ('G' in row[4])}dev {row[5]}"


def routes(text: str) -> ExplainedState | None:
    """Explain ``ip route`` or ``route -n``; the kernel's own table ``local`` is left out."""
    found = _ROUTE.findall(_OLD_ROUTE.sub(_as_ip_route, text))
    problems = [] if any(prefix == "default" for _, prefix, _ in found) else [text_for("host.no_default")]
    rows = []
    for refused, prefix, rest in found:
        hops, devices, tables = (re.findall(rf" {word} (\S+)", rest) for word in ("via", "dev", "table"))
        key = "host.no_way" if refused else "host.route" if hops else "host.direct"
        table = text_for("route.table", name=tables) if tables else ""
        rows.append(text_for(key, prefix=prefix, hop=hops, device=devices) + table)
        problems += [tr("Device {name} is down.", name=name) for name in devices if " linkdown" in rest]
    return _told("host.routes", rows, list(dict.fromkeys(problems)), rows)


def rules(text: str) -> ExplainedState | None:
    """Explain ``ip rule``."""
    found = re.findall(r"^(\d+):\s+(.*?)(?: lookup (\S+)(.*))?$", text, re.MULTILINE)
    rows = [
        tr("{priority}: {match}: table {table}", priority=at, match=match, table=table) + rest
        if table
        else f"{at}: {match}"
        for at, match, table, rest in found
    ]
    return _told("host.rules", rows, [], rows)


def neighbours(text: str) -> ExplainedState | None:
    """Explain ``ip neigh``: who did not reply to ARP or neighbour discovery comes first."""
    found = re.findall(r"^(\S+) dev (\S+) +(?:lladdr (\S+) )?.*?([A-Z]+)$", text, re.MULTILINE)
    problems = [
        tr("{address} does not reply to ARP or neighbour discovery on {device}.", address=ip, device=at)
        for ip, at, _, state in found
        if state in _NO_ANSWER
    ]
    rows = [
        tr("{address} has {mac} on {device}", address=ip, device=at, mac=mac)
        for ip, at, mac, _ in found
        if mac
    ]
    return _told("host.neighbours", found, problems, rows)


def devices(text: str) -> ExplainedState | None:
    """Explain ``ip address`` or ``ip link``."""
    problems = []
    rows = []
    for name, flags, mtu, rest in _DEVICE.findall(text):
        addresses = re.findall(r"\binet6? (\S+)", rest)
        if ("UP" not in flags.split(",") or "NO-CARRIER" in flags) and name not in _ALWAYS_DOWN:
            problems.append(tr("Device {name} is down.", name=name))
        rows.append(tr("{name}: MTU {mtu}, {addresses}", name=name, mtu=mtu, addresses=addresses or ["-"]))
    return _told("host.devices", rows, problems, rows)


# -- What several outputs tell together --

_INNER = regex(r"inet ([\d./]+) .* eth0$|^([\d./]+) dev eth0 ", re.MULTILINE)


def contradictions(outputs: Iterable[Section]) -> Iterator[str]:
    """Yield that a device has another MAC address than its port, and the networks that a NAT gateway leaves out."""
    texts: dict[str, str] = defaultdict(str)
    for output in outputs:
        texts[output.kind] += f"{output.text}\n"
    for _, _, _, rest in (one for one in _DEVICE.findall(texts["devices"]) if one[0] == "ovn0"):
        for mac, address in re.findall(r'"([\da-f:]{17}) ([\d.]+)', texts["nb_show"].lower()):
            if f"inet {address}/" in rest and "link/ether" in rest and mac not in rest:
                yield tr(
                    "OVN sends packets for {address} to MAC {mac}, but ovn0 has another: the node drops "
                    "them. Restart kube-ovn-cni on that node.",
                    address=address,
                    mac=mac,
                )
    nat = texts["iptables"]
    node = texts["devices"] + texts["host_routes"]
    if "SHARED_SNAT" in nat and "net1" in node and "net2" not in node:  # then eth0 is in the VPC
        rules = read_rules(nat) or read_listed_rules(nat)
        sources = [one.matches["-s"] for one in rules if one.target == "SNAT" and "-s" in one.matches]
        for network in dict.fromkeys(str(_network(a or b)) for a, b in _INNER.findall(node)):
            if not any(_within(network, source) for source in sources):
                inside = [source for source in sources if _within(source, network)]
                yield tr(
                    "No SNAT rule for {network}, only for {parts}: its other pods get no replies from outside."
                    if inside
                    else "No SNAT rule for {network}: its pods get no replies from outside. Create an "
                    "IptablesSnatRule.",
                    network=network,
                    parts=inside,
                )


KINDS: dict[str, Callable[[str], ExplainedState | None]] = {
    "iptables": iptables,
    "nft": iptables,
    "host_routes": routes,
    "host_rules": rules,
    "neighbours": neighbours,
    "devices": devices,
    "records": _records,
    "cluster_status": _cluster_status,
    "sandbox": _sandbox,
    "log": _log,
    "connections": _connections,
    "policies": _policies,
    "routes": _routes,
    "nat": _nat,
    "load_balancers": _vips,
    "qos": _qos,
    "groups": _groups,
    "acls": _acls,
    "nb_show": _nb_show,
    "sb_show": _sb_show,
    "ct_state": _ct_state,
    "ovs_show": _ovs_show,
}
