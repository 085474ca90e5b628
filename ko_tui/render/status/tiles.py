"""Render the four tiles of Status. Each has three rows of summary, followed by details for a tall terminal.

Only what was checked gets a tick.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from itertools import groupby
from typing import TYPE_CHECKING, NamedTuple

from rich.cells import cell_len

from ko_tui.backend.commands.status.connections import TargetCheck
from ko_tui.backend.commands.status.consequences import UNREACHABLE
from ko_tui.backend.commands.status.model import LOAD_BALANCERS, NODE_CONDITIONS, PORTS, TUNNELS
from ko_tui.backend.commands.status.timeline import extend_timeline
from ko_tui.backend.model.finding import Severity, is_consequence
from ko_tui.backend.model.outcome import Outcome
from ko_tui.backend.network.control_plane.central import NorthdHealth
from ko_tui.backend.network.control_plane.controller import PodWaits
from ko_tui.backend.network.control_plane.kube_proxy import NoKubeProxy
from ko_tui.backend.network.control_plane.raft_state import is_unknown, leads
from ko_tui.backend.network.nodes.daemons import MAX_NB_CFG_LAG
from ko_tui.backend.network.nodes.pinger import DnsFails
from ko_tui.backend.network.ports.row_differences import PortDifference
from ko_tui.backend.network.ports.subject import PortProblem
from ko_tui.backend.network.services.endpoints import NoEndpoints
from ko_tui.backend.network.services.lost_endpoints import LostEndpoints
from ko_tui.backend.network.services.rows import ServiceRows
from ko_tui.i18n import plural, tr
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import BLANK, Line, Piece, cut, cut_line, padded
from ko_tui.render.outcome import outcome_sign
from ko_tui.render.sparkline import sparkline
from ko_tui.render.status.connections import check_state
from ko_tui.render.status.health import status_counts
from ko_tui.render.status.problems import Assessment
from ko_tui.render.status.signs import RANKS, is_problem, sign, signed, worst
from ko_tui.render.status.timeline import pod_suffix
from ko_tui.render.status.times import DAY, age_text, clock_time
from ko_tui.util.escaping import one_line

if TYPE_CHECKING:
    from ko_tui.backend.access.replicas.databases import DatabaseName
    from ko_tui.backend.commands.status.model import ChassisHealth, Health
    from ko_tui.backend.model.facts.members import RaftMember

SUMMARY_ROWS = 3
DATABASES: tuple[DatabaseName, ...] = ("nb", "sb")
# The findings that belong to each tile.
_KEY_PREFIXES = {
    "databases": ("raft.", "database.", "storage.", "label.", "endpoint.", "central.", "restore.", "growth."),
    "control": ("northd.", "controller.", "component.", "version.", "clock."),
    "nodes": ("node.", "chassis.", "bfd.", "log.", "mtu.", "pinger."),
    "pods": (
        "port.",
        "pod.",
        "service.",
        "subnet.",
        "nat.",
        "object.",
        "route.",
        "drift.",
        UNREACHABLE,
    ),
}


class Tile(NamedTuple):
    """The lines of a tile, its worst problem, and a footer with the number of problems."""

    lines: list[Line]
    state: str
    footer: str


class _NodeRow(NamedTuple):
    name: str
    state: str
    label: str


def tile(name: str, assessment: Assessment, width: int, height: int, *, old: bool = False) -> Tile:
    """Return the tile "databases", "control", "nodes" or "pods". An ``old`` one has no ticks and no colours."""
    problems = [
        entry.check
        for entry in assessment.entries
        if entry.check.key.startswith(_KEY_PREFIXES[name]) and is_problem(entry.check.severity)
    ]
    count = sum(not is_consequence(problem) for problem in problems) or len(problems)
    lines = _tile_lines(name, assessment, width, height)
    is_unchecked = any(line[0] == sign("unknown") for line in lines)
    if height < SUMMARY_ROWS:
        lines = [_single_row(name, lines[:SUMMARY_ROWS])]
    lines = [cut_line(line, width) for line in lines[:height]]
    if old:
        return Tile([_faded(line) for line in lines], "unknown", "")
    if not count:
        return Tile(lines, "ok", tr("not checked") if is_unchecked else "")
    footer = plural(count, "{count} problem", "{count} problems")
    state = worst(str(problem.severity) for problem in problems)
    # The rows do not count every kind of problem, so they may all have ticks.
    return Tile(lines, state, f"{sign(state)[0]} {footer}" if state == "critical" else footer)


def _single_row(name: str, lines: Sequence[Line]) -> Line:
    """Return the worst row of a tile; for healthy databases, both."""
    if name == "databases" and [line[0] for line in lines[:2]] == [sign("ok")] * 2:
        north, south = (line[1] for line in lines[:2])
        return [sign("ok"), north, (" ", ""), south]
    return min(lines, key=_urgency)


def _urgency(line: Line) -> int:
    """Return the rank of the problem in a row, by its sign. All other rows have the same rank."""
    return next((RANKS[state] for state in RANKS if is_problem(state) and line[0] == sign(state)), len(RANKS))


def _tile_lines(name: str, assessment: Assessment, width: int, height: int) -> list[Line]:
    health = assessment.overview.health
    if name == "pods":
        return _pods_tile(assessment)
    if health is None:
        return [signed("info", tr("not recorded"))]
    if name == "nodes":
        return _nodes_tile(health, width, height)
    if name == "databases":
        return _databases_tile(health, assessment.overview.time, width)
    return _control_tile(health, width)


def _faded(line: Line) -> Line:
    tick = sign("ok")
    return [(glyphs().dot if piece == tick else piece[0], "dim") for piece in line]


def _databases_tile(health: Health, now: float, width: int) -> list[Line]:
    lines = [*(_database_line(health, database) for database in DATABASES), _last_election(health, now)]
    for database in DATABASES:
        lines += [
            BLANK,
            *(_member_row(database, member, width) for member in health.plane.members.get(database, ())),
        ]
    return lines


def _last_election(health: Health, now: float) -> Line:
    """Return the time of the last election. The timeline has it: the age that a member reported may be old."""
    leaders = [member for member in health.plane.all_members if leads(member)]
    if all(leader.status.election_won_ms is None for leader in leaders):
        return BLANK
    timeline = extend_timeline(health.timeline, health)
    age = health.taken_at - max(terms[-1].since for terms in timeline.leaders.values() if terms)
    when = clock_time(now - age) if age < DAY else age_text(round(age * 1000))
    return [(tr("elected {when}", when=when), "dim")]


def _database_line(health: Health, database: DatabaseName) -> Line:
    members = health.plane.members.get(database, [])
    name = database.upper()
    if not members or is_unknown(members):
        return signed("unknown", name)
    if not health.plane.has_leader(database):
        return signed("critical", tr("{name} no leader", name=name))
    leaders = [pod_suffix(member.pod) for member in members if leads(member)]
    if len(leaders) > 1:
        return signed("critical", tr("{name} {count} leaders", name=name, count=len(leaders)))
    healthy = sum(member.is_healthy for member in members)
    return signed(
        "ok" if healthy == len(members) else "warning", f"{name} {healthy}/{len(members)}", *leaders
    )


def _member_row(database: DatabaseName, member: RaftMember, width: int) -> Line:
    name = f"{database.upper()} {pod_suffix(member.pod)}"
    if member.unreached:
        return _row("unknown", name, tr("not checked"), width)
    if member.problem:
        return _row("critical", name, tr("no reply"), width)
    role = member.status.role or member.status.kind
    return _row("ok" if member.is_healthy and role != "candidate" else "warning", name, role, width)


def _row(state: str, name: str, value: str, width: int) -> Line:
    """Return a sign and a name, with a value at the right edge."""
    text = one_line(value)
    room = max(4, width - cell_len(text) - 3)
    glyph, tone = sign(state)
    label = padded(cut(one_line(name), room - 1, middle=True), room)
    return [(glyph, tone), (f" {label}", ""), (text, "dim" if state == "ok" else tone)]


def _control_tile(health: Health, width: int) -> list[Line]:
    components = health.plane.components
    if not components:
        return [
            _northd_line(health.plane.northd),
            signed("unknown", tr("components")),
        ]
    ready = sum(not component.lacks_pods for component in components)
    restarts = sum(component.restarts for component in components)
    summary = tr("{ready}/{count} components", ready=ready, count=len(components))
    rows = [
        _row(
            "warning" if component.lacks_pods else "ok",
            component.name,
            f"{component.available}/{component.wanted}",
            width,
        )
        for component in components
    ]
    return [
        _northd_line(health.plane.northd),
        signed("ok" if ready == len(components) else "warning", summary),
        [(plural(restarts, "{count:,} restart", "{count:,} restarts"), "dim")],
        BLANK,
        *rows,
    ]


def _northd_line(daemons: Sequence[NorthdHealth]) -> Line:
    states = Counter("unknown" if daemon.unreached else daemon.state for daemon in daemons)
    if states["active"] == 1:
        return signed("ok", tr("northd active"))
    if states["active"]:
        return signed("warning", tr("{count} northd active", count=states["active"]))
    if states["unknown"] or not daemons:
        return signed("unknown", "northd")
    return signed("critical", tr("northd paused" if states["paused"] else "northd inactive"))


def _nodes_tile(health: Health, width: int, height: int) -> list[Line]:
    if not health.chassis:
        return [signed("unknown", tr("not checked"))]
    faulty = _faulty_nodes(health)
    nodes = [
        _NodeRow(node.node, *_node_state(node, health, faulty=node.node in faulty)) for node in health.chassis
    ]
    states = [node.state for node in nodes]
    lines = [_node_count(health, states), *node_map(states, width, 1), _age_line(health)]
    if height <= SUMMARY_ROWS:
        return lines
    ordered = sorted(nodes, key=lambda node: RANKS[node.state])
    room = height - SUMMARY_ROWS - 1
    if len(nodes) > room:  # the healthy ones are only in the map
        ordered = [node for node in ordered if is_problem(node.state)][: room // 2]
        lines[1:] = [_age_line(health), *node_map(states, width, room + 1 - len(ordered))]
    return [*lines, BLANK, *(_row(node.state, _host(node.name), node.label, width) for node in ordered)]


def _host(name: str) -> str:
    """Return the name of a node without its domain; an address stays whole."""
    host = name.partition(".")[0]
    return name if host.isdecimal() else host


def _faulty_nodes(health: Health) -> set[str]:
    """Return the nodes with a fault of their own, or under pressure."""
    without_proxy = (problem.node for problem in health.checked.problems if isinstance(problem, NoKubeProxy))
    return {*without_proxy, *(problem.subject.name for problem in health.node_problems)}


def _node_state(node: ChassisHealth, health: Health, *, faulty: bool) -> tuple[str, str]:
    """Return the state of a node, and its label."""
    if node.node in health.not_ready:
        return "critical", tr("not ready")
    if node.unreached:
        return "unknown", tr("not checked")
    if not node.registered:
        return "critical", tr("no chassis")
    if not node.is_healthy or node.flows == 0:
        return "critical", tr("down")
    if (node.lag or 0) > MAX_NB_CFG_LAG:
        return "warning", tr("lag {count:,}", count=node.lag)
    if faulty:
        return "warning", tr("fault")
    if TUNNELS in health.unread:
        return "unknown", tr("not checked")
    return ("ok", tr("connected")) if node.was_queried else ("info", tr("not queried"))


def _node_count(health: Health, states: Sequence[str]) -> Line:
    """Return how many nodes are connected; if some were not queried, how many are ready and have a chassis."""
    tally = Counter(states)
    if tally["unknown"] == len(states) or NODE_CONDITIONS in health.unread:
        return signed("unknown", tr("not checked"))
    up = tally["ok"] + tally["warning"] + tally["info"]
    count = f"{up:,}" if up == len(states) > 9 else f"{up:,}/{len(states):,}"
    is_queried = all(node.was_queried for node in health.chassis)
    state = "warning" if tally["critical"] else worst(states)
    return signed(state, tr("{count} connected" if is_queried else "{count} ready", count=count))


def _age_line(health: Health) -> Line:
    """Return the age of the oldest result of a node; the largest lag if that is high, or if results do not age."""
    lag = max((node.lag for node in health.chassis if node.lag is not None), default=None)
    if lag is not None and lag > MAX_NB_CFG_LAG:
        return signed("warning", tr("lag {count:,}", count=lag))
    if health.oldest_node_seconds is not None:
        return [(tr("oldest {age}", age=age_text(round(health.oldest_node_seconds * 1000))), "dim")]
    return BLANK if lag is None else [(tr("lag {count:,}", count=lag), "dim")]


def node_map(states: Sequence[str], width: int, height: int) -> list[Line]:
    """Return a cell for each node. With more nodes than cells, each cell has the worst state of a group."""
    width = max(1, width - 1)
    cells = min(len(states), width * height)
    groups = [
        states[cell * len(states) // cells : (cell + 1) * len(states) // cells] for cell in range(cells)
    ]
    gap = " " if 2 * cells <= width else ""
    marks = [_mark(worst(group)) for group in groups]
    return [
        [
            (f"{glyph}{gap}" * len(list(run)), tone)
            for (glyph, tone), run in groupby(marks[start : start + width])
        ]
        for start in range(0, cells, width)
    ]


def _mark(state: str) -> Piece:
    return (glyphs().square, "good") if state == "ok" else sign(state)


def _pods_tile(assessment: Assessment) -> list[Line]:
    health = assessment.overview.health
    if health is None:
        return [_dns_line(assessment)]
    return [
        _dns_line(assessment),
        _ports_line(health),
        _services_line(health),
        BLANK,
        *_pod_details(assessment),
    ]


def _dns_line(assessment: Assessment) -> Line:
    connections = assessment.overview.connections
    if connections is None or not connections.value.checks:
        return signed("info", tr("DNS not checked"))
    if assessment.dns_age:
        return signed("info", f"DNS {assessment.dns_age}")
    dns = connections.value.check("dns")
    api = connections.value.check("api")
    if dns.failed:
        return signed(check_state(dns), tr("{count:,} without DNS", count=dns.failed))
    if api.failed:
        return signed(check_state(api), tr("{count:,} without API", count=api.failed))
    if dns.partly:
        return signed("warning", tr("DNS partly down"))
    return _confirmed_dns_line(assessment.overview.health, dns)


def _confirmed_dns_line(health: Health | None, dns: TargetCheck) -> Line:
    """Return what the pingers show, or else that the result is from the databases alone."""
    lookups = health.pings.get("dns") if health else None
    if health and any(isinstance(problem, DnsFails) for problem in health.checked.problems):
        return signed("warning", tr("DNS errors"))
    if lookups and lookups.reached == lookups.tested:
        return signed("ok", tr("DNS reachable"))
    if dns.reached:
        return [outcome_sign(Outcome.ALLOWED), (f" {tr('DNS allowed')}", "")]
    return signed("info", tr("DNS not checked"))


def _faulty_objects(health: Health, test: Callable[[str], bool]) -> list[str]:
    """Return the names of the objects with a fault whose key passes ``test``."""
    return list(dict.fromkeys(problem.label for problem in health.checked.problems if test(problem.key)))


def _faulty_ports(health: Health) -> list[str]:
    """Return the pods whose ports have a fault; for a port without a pod, its own name."""
    faults = (
        problem.label
        for problem in health.checked.problems
        if isinstance(problem, PortProblem) and problem.severity is not Severity.INFO
    )
    differences = (item for item in health.differences if item.owner.kind == "Pod" and item.is_fault)
    return list(
        dict.fromkeys(
            [*faults, *(item.owner.path for item in differences if isinstance(item, PortDifference))]
        )
    )


def _stale_services(health: Health) -> list[str]:
    differences = health.differences
    return list(dict.fromkeys(item.owner.path for item in differences if item.key == ServiceRows.key))


def _lacking_balancers(health: Health) -> list[str]:
    """Return the Subnets and Vpcs that lack a load balancer."""
    differences = health.differences
    return list(dict.fromkeys(item.owner.path for item in differences if item.case == "balancer"))


def _ports_line(health: Health) -> Line:
    if count := len(_faulty_ports(health)):
        return signed("warning", plural(count, "{count:,} port fault", "{count:,} port faults"))
    if PORTS in health.unread:
        return signed("unknown", tr("ports"))
    if any(finding.key == PodWaits.key for finding in health.findings):
        return signed("warning", tr("{count:,} without IP", count=len(health.plane.waiting)))
    return signed("ok", tr("all ports bound"))


def _services_line(health: Health) -> Line:
    if count := len(_stale_services(health)):
        return signed("warning", plural(count, "{count:,} stale Service", "{count:,} stale Svcs"))
    if count := len(_faulty_objects(health, LostEndpoints.key.__eq__)):
        return signed("warning", plural(count, "{count:,} Service down", "{count:,} Svcs down"))
    if _lacking_balancers(health):
        return signed("warning", tr("LB missing"))
    if LOAD_BALANCERS in health.unread:
        return signed("unknown", tr("Services"))
    if count := len(_faulty_objects(health, NoEndpoints.key.__eq__)):
        return signed("info", plural(count, "{count:,} empty Service", "{count:,} empty Svcs"))
    return signed("ok", tr("Services OK"))


def _pod_details(assessment: Assessment) -> Iterator[Line]:
    """Yield the first few pods and Services that the rows of the tile count."""
    overview = assessment.overview
    if overview.health is None:
        return
    without_dns = overview.connections.value.check("dns").cut_off if overview.connections else []
    for state, note, names in (
        ("warning", "DNS", [] if assessment.dns_age else without_dns),
        ("warning", tr("port"), _faulty_ports(overview.health)),
        ("warning", tr("stale"), _stale_services(overview.health)),
        ("warning", tr("no LB"), _lacking_balancers(overview.health)),
        ("info", tr("empty"), _faulty_objects(overview.health, NoEndpoints.key.__eq__)),
    ):
        yield from ([sign(state), (f" {padded(note, 6)}", "dim"), (one_line(name), "")] for name in names[:3])


def trend_lines(health: Health, width: int) -> list[Line]:
    """Return each count, with a sparkline of the last queries below it."""
    lines: list[Line] = []
    for count in status_counts(health):
        if count.name == "findings":  # the timeline shows them
            continue
        lines.append([(padded(count.label, width - len(count.value) - 1), "dim"), (count.value, "strong")])
        lines += [[(sparkline(count.series, width - 1), "accent")], BLANK]
    return lines
