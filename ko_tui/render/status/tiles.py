"""Render the four tiles of Status. Each has up to three rows.

Only what was checked gets a tick.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Sequence
from itertools import groupby
from typing import TYPE_CHECKING, NamedTuple

from ko_tui.backend.commands.status.connections import TargetCheck
from ko_tui.backend.commands.status.consequences import UNREACHABLE
from ko_tui.backend.commands.status.model import LOAD_BALANCERS, NODE_CONDITIONS, PORTS, TUNNELS
from ko_tui.backend.model.finding import Severity, is_consequence
from ko_tui.backend.model.outcome import Outcome
from ko_tui.backend.model.problem import Problem
from ko_tui.backend.network.control_plane.central import NorthdHealth
from ko_tui.backend.network.control_plane.controller import PodWaits
from ko_tui.backend.network.control_plane.kube_proxy import NoKubeProxy
from ko_tui.backend.network.control_plane.raft_state import is_unknown, leads
from ko_tui.backend.network.nodes.daemons import MAX_NB_CFG_LAG
from ko_tui.backend.network.nodes.pinger import DnsFails
from ko_tui.backend.network.nodes.tunnels import TunnelProblem
from ko_tui.backend.network.ports.row_differences import PortDifference
from ko_tui.backend.network.ports.subject import PortProblem
from ko_tui.backend.network.services.rows import ServiceRows
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import BLANK, Line, Piece, cut_line
from ko_tui.render.outcome import outcome_sign
from ko_tui.render.status.connections import check_state
from ko_tui.render.status.problems import Assessment
from ko_tui.render.status.signs import RANKS, is_problem, sign, signed, worst
from ko_tui.render.status.times import age_text
from ko_tui.texts.i18n import N_, plural, tr
from ko_tui.util.escaping import one_line

if TYPE_CHECKING:
    from ko_tui.backend.access.replicas.databases import DatabaseName
    from ko_tui.backend.commands.status.model import ChassisHealth, Health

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


def tile(name: str, assessment: Assessment, width: int, height: int, *, old: bool = False) -> Tile:
    """Return the tile "databases", "control", "nodes" or "pods". An ``old`` one has no ticks and no colours."""
    problems = [
        entry.check
        for entry in assessment.entries
        if entry.check.key.startswith(_KEY_PREFIXES[name]) and is_problem(entry.check.severity)
    ]
    count = sum(not is_consequence(problem) for problem in problems) or len(problems)
    lines = _tile_lines(name, assessment, width)
    is_unchecked = any(line[0] == sign("unknown") for line in lines)
    if height < SUMMARY_ROWS:
        lines = [_single_row(name, lines)]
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


def _tile_lines(name: str, assessment: Assessment, width: int) -> list[Line]:
    health = assessment.overview.health
    if name == "pods":
        return _pods_tile(assessment)
    if name == "nodes":
        return _nodes_tile(health, width)
    if name == "databases":
        return [_database_line(health, database) for database in DATABASES]
    return _control_tile(health)


def _faded(line: Line) -> Line:
    tick = sign("ok")
    return [(glyphs().dot if piece == tick else piece[0], "dim") for piece in line]


def _database_line(health: Health, database: DatabaseName) -> Line:
    members = health.plane.members.get(database, [])
    name = database.upper()
    if not members or is_unknown(members):
        return signed("unknown", name)
    if not health.plane.has_leader(database):
        return signed("critical", tr("{name} no leader", name=name))
    leaders = [_pod_suffix(member.pod) for member in members if leads(member)]
    if len(leaders) > 1:
        return signed("critical", tr("{name} {count} leaders", name=name, count=len(leaders)))
    healthy = sum(member.is_healthy for member in members)
    return signed(
        "ok" if healthy == len(members) else "warning", f"{name} {healthy}/{len(members)}", *leaders
    )


def _control_tile(health: Health) -> list[Line]:
    components = health.plane.components
    if not components:
        return [
            _northd_line(health.plane.northd),
            signed("unknown", tr("components")),
        ]
    ready = sum(not component.lacks_pods for component in components)
    restarts = sum(component.restarts for component in components)
    summary = tr("{ready}/{count} components", ready=ready, count=len(components))
    return [
        _northd_line(health.plane.northd),
        signed("ok" if ready == len(components) else "warning", summary),
        [(plural(restarts, "{count:,} restart", "{count:,} restarts"), "dim")],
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


def _nodes_tile(health: Health, width: int) -> list[Line]:
    faults = _node_faults(health)
    states = [worst((_node_state(node, health), faults.get(node.node, "ok"))) for node in health.chassis]
    return [_node_count(health, states), node_map(states, width) or BLANK, _age_line(health)]


def _node_faults(health: Health) -> dict[str, str]:
    """Return the severity of the worst problem of each node that has one."""
    faults = [(item.node, item.severity) for item in health.checked.problems if isinstance(item, NoKubeProxy)]
    faults += ((item.subject.name, item.severity) for item in health.node_problems)
    return dict(sorted(faults, key=lambda fault: -RANKS[fault[1]]))


def _node_state(node: ChassisHealth, health: Health) -> str:
    if not (node.is_healthy or node.unreached):
        return "critical"
    if node.unreached or TUNNELS in health.unread:
        return "unknown"
    return "ok" if node.was_queried else "info"


def _node_count(health: Health, states: Sequence[str]) -> Line:
    """Return how many nodes have a fault, or else are connected; if some were not queried, how many are ready."""
    tally = Counter(states)
    if tally["unknown"] == len(states) or NODE_CONDITIONS in health.unread:
        return signed("unknown", tr("not checked"))
    if faulty := tally["critical"] + tally["warning"]:
        without_tunnel = {
            item.subject.name for item in health.node_problems if isinstance(item, TunnelProblem)
        }
        text = N_("{count} no tunnel") if len(without_tunnel) == faulty else N_("{count} faulty")
        return signed(worst(states), tr(text, count=f"{faulty:,}/{len(states):,}"))
    up = tally["ok"] + tally["info"]
    count = f"{up:,}" if up == len(states) > 9 else f"{up:,}/{len(states):,}"
    is_queried = all(node.was_queried for node in health.chassis)
    return signed(worst(states), tr("{count} connected" if is_queried else "{count} ready", count=count))


def _age_line(health: Health) -> Line:
    """Return the age of the oldest result of a node; the largest lag if that is high, or if results do not age."""
    lag = max((node.lag for node in health.chassis if node.lag is not None), default=None)
    if lag is not None and lag > MAX_NB_CFG_LAG:
        return signed("warning", tr("lag {count:,}", count=lag))
    if health.oldest_node_seconds is not None:
        return [(tr("oldest {age}", age=age_text(round(health.oldest_node_seconds * 1000))), "dim")]
    return BLANK if lag is None else [(tr("lag {count:,}", count=lag), "dim")]


def node_map(states: Sequence[str], width: int) -> Line:
    """Return a cell for each node. With more nodes than cells, each cell has the worst state of a group."""
    width = max(1, width - 1)
    cells = min(len(states), width)
    groups = [
        states[cell * len(states) // cells : (cell + 1) * len(states) // cells] for cell in range(cells)
    ]
    gap = " " if 2 * cells <= width else ""
    marks = [_mark(worst(group)) for group in groups]
    return [(f"{glyph}{gap}" * len(list(run)), tone) for (glyph, tone), run in groupby(marks)]


def _mark(state: str) -> Piece:
    return (glyphs().square, "good") if state == "ok" else sign(state)


def _pods_tile(assessment: Assessment) -> list[Line]:
    health = assessment.overview.health
    return [
        _dns_line(assessment),
        _ports_line(health),
        _services_line(health),
    ]


def _dns_line(assessment: Assessment) -> Line:
    connections = assessment.overview.connections
    if connections is None:
        return signed("info", tr("checking DNS"))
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
    return _dns_without_loss(assessment, dns)


def _dns_without_loss(assessment: Assessment, dns: TargetCheck) -> Line:
    """Return how far DNS was checked. It gets no tick, since most pods are traced only in the logical flows."""
    if errors := [entry.check for entry in assessment.entries if entry.check.key == DnsFails.key]:
        return signed(errors[0].severity, tr("DNS errors"))
    if assessment.overview.is_checking:
        return signed("info", tr("checking DNS"))
    if dns.unknown or not dns.reached:
        return signed("info", f"DNS {dns.reached:,}/{dns.traced:,}" if dns.reached else tr("DNS not checked"))
    return [outcome_sign(Outcome.ALLOWED), (f" {tr('DNS allowed')}", "")]


def _count_line(problems: Sequence[Problem], text: Callable[[int], str]) -> Line:
    """Return the number of objects that have some problems, with the sign of the worst."""
    objects = {problem.owner.path if problem.owner else problem.label for problem in problems}
    return signed(worst(problem.severity for problem in problems), text(len(objects)))


def _ports_line(health: Health) -> Line:
    faults: list[Problem] = [
        item
        for item in health.checked.problems
        if isinstance(item, PortProblem) and item.severity is not Severity.INFO
    ]
    faults += (
        item
        for item in health.differences
        if isinstance(item, PortDifference) and item.owner.kind == "Pod" and item.is_fault
    )
    if faults:
        return _count_line(
            faults, lambda count: plural(count, "{count:,} port fault", "{count:,} port faults")
        )
    if PORTS in health.unread:
        return signed("unknown", tr("ports"))
    if any(finding.key == PodWaits.key for finding in health.findings):
        return signed("critical", tr("{count:,} without IP", count=len(health.plane.waiting)))
    return signed("ok", tr("all ports bound"))


def _services_line(health: Health) -> Line:
    if stale := [item for item in health.differences if item.key == ServiceRows.key]:
        return _count_line(
            stale, lambda count: plural(count, "{count:,} stale Service", "{count:,} stale Svcs")
        )
    if down := [
        item
        for item in health.checked.problems
        if item.key.startswith("service.") and is_problem(item.severity)
    ]:
        return _count_line(
            down, lambda count: plural(count, "{count:,} Service fault", "{count:,} Svc faults")
        )
    if any(item.case == "balancer" for item in health.differences):
        return signed("warning", tr("LB missing"))
    if LOAD_BALANCERS in health.unread:
        return signed("unknown", tr("Services"))
    if count := len(health.empty_services):
        return signed("info", plural(count, "{count:,} empty Service", "{count:,} empty Svcs"))
    return signed("ok", tr("endpoints ready"))


def _pod_suffix(pod: str) -> str:
    """Return the unique part of a leader's pod name, such as ``2kx7p``; "no leader" for ""."""
    return one_line(pod).rpartition("-")[2] or tr("no leader")
