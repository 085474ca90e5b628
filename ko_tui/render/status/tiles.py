"""The four tiles of Status. Each has three rows that sum it up, then details for a tall terminal.

A tick stands only for what was checked.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from itertools import groupby
from typing import TYPE_CHECKING, NamedTuple

from rich.cells import cell_len

from ko_tui.backend.status.findings import NB_CFG_LAG
from ko_tui.backend.status.findings_databases import has_leader, is_unknown, leads
from ko_tui.i18n import plural, tr
from ko_tui.render.lines import BLANK, Line, Piece, cut, glyphs, padded
from ko_tui.render.sparkline import sparkline
from ko_tui.render.status.health import DAY, counts, short_name, since
from ko_tui.render.status.problems import DNS, EMPTY, TESTS, Assessment, clock, dns_state, empty_services
from ko_tui.render.status.signs import RANKS, fitted, sign, signed, worst
from ko_tui.util.escaping import one_line

if TYPE_CHECKING:
    from ko_tui.backend.cluster.databases import DatabaseName
    from ko_tui.backend.operations.members import RaftMember
    from ko_tui.backend.status.model import ChassisHealth, Health, NorthdHealth

SUMMARY_ROWS = 3
DATABASES: tuple[DatabaseName, ...] = ("nb", "sb")
# Tile -> how the keys of its checks begin.
_KEYS = {
    "databases": ("raft.", "database.", "storage.", "label.", "endpoint.", "central.", "restore.", "growth."),
    "control": ("northd.", "controller.", "component.", "version.", "clock."),
    "nodes": ("node.", "chassis.", "bfd.", "log.", "mtu."),
    "pods": ("port.", "service.", "subnet.", "nat.", "object.", "route.", DNS, TESTS),
}


class Tile(NamedTuple):
    """The lines of a tile, its worst problem, and the number of problems in words."""

    lines: list[Line]
    state: str
    footer: str


def tile(name: str, assessment: Assessment, width: int, height: int, *, old: bool = False) -> Tile:
    """Return the tile "databases", "control", "nodes" or "pods". An ``old`` one has no ticks and no colours."""
    states = [
        str(entry.check.severity)
        for entry in assessment.entries
        if entry.check.key.startswith(_KEYS[name]) and RANKS[entry.check.severity] < RANKS["info"]
    ]
    lines = [fitted(line, width) for line in _lines(name, assessment, width, height)[:height]]
    if old:
        return Tile([_faded(line) for line in lines], "unknown", "")
    footer = plural(len(states), "{count} problem", "{count} problems") if states else ""
    return Tile(lines, worst(states), footer)


def _lines(name: str, assessment: Assessment, width: int, height: int) -> list[Line]:
    health = assessment.overview.health
    if name == "pods":
        return _pods(assessment)
    if health is None:
        return [signed("info", tr("not recorded"))]
    if name == "nodes":
        return _nodes(health, width, height)
    return (
        _databases(health, assessment.overview.time, width)
        if name == "databases"
        else _control(health, width)
    )


def _faded(line: Line) -> Line:
    tick = sign("ok")
    return [(glyphs().dot if piece == tick else piece[0], "dim") for piece in line]


def _databases(health: Health, now: float, width: int) -> list[Line]:
    lines = [*(_database(health, database) for database in DATABASES), _last_election(health, now)]
    for database in DATABASES:
        lines += [BLANK, *(_member(database, member, width) for member in health.members.get(database, ()))]
    return lines


def _last_election(health: Health, now: float) -> Line:
    leaders = [member for members in health.members.values() for member in members if leads(member)]
    ages = [leader.status.election_won_ms for leader in leaders]
    last = min((age for age in ages if age is not None), default=None)
    if last is None:
        return BLANK
    when = clock(now - last / 1000) if last < DAY * 1000 else since(last)
    return [(tr("elected {when}", when=when), "dim")]


def _database(health: Health, database: DatabaseName) -> Line:
    members = health.members.get(database, [])
    name = database.upper()
    if not members or is_unknown(members):
        return signed("unknown", tr("{name} unknown", name=name))
    if not has_leader(health, database):
        return signed("critical", tr("{name} no leader", name=name))
    leaders = [short_name(member.pod) for member in members if leads(member)]
    if len(leaders) > 1:
        return signed("critical", tr("{name} {count} leaders", name=name, count=len(leaders)))
    well = sum(member.is_healthy for member in members)
    return signed("ok" if well == len(members) else "warning", f"{name} {well}/{len(members)}", *leaders)


def _member(database: DatabaseName, member: RaftMember, width: int) -> Line:
    name = f"{database.upper()} {short_name(member.pod)}"
    if member.unreached:
        return _row("unknown", name, tr("unknown"), width)
    if member.problem:
        return _row("critical", name, tr("no reply"), width)
    role = member.status.role or member.status.kind
    return _row("ok" if member.is_healthy and role != "candidate" else "warning", name, role, width)


def _row(state: str, name: str, value: str, width: int) -> Line:
    """Return a name, and a value at the right."""
    words = one_line(value)
    room = max(4, width - cell_len(words) - 3)
    glyph, tone = sign(state)
    label = padded(cut(one_line(name), room - 1, middle=True), room)
    return [(glyph, tone), (f" {label}", ""), (words, "dim" if state == "ok" else tone)]


def _control(health: Health, width: int) -> list[Line]:
    components = health.components
    if not components:
        return [_northd(health.northd), signed("unknown", tr("{name} unknown", name=tr("workloads")))]
    ready = sum(not component.short for component in components)
    restarts = sum(component.restarts for component in components)
    summary = tr("{ready}/{count} components", ready=ready, count=len(components))
    rows = [
        _row("warning" if part.short else "ok", part.name, f"{part.available}/{part.wanted}", width)
        for part in components
    ]
    return [
        _northd(health.northd),
        signed("ok" if ready == len(components) else "warning", summary),
        [(tr(plural(restarts, "{count:,} restart", "{count:,} restarts")), "dim")],
        BLANK,
        *rows,
    ]


def _northd(daemons: Sequence[NorthdHealth]) -> Line:
    states = Counter("unknown" if daemon.unreached else daemon.state for daemon in daemons)
    if states["active"] == 1:
        return signed("ok", tr("northd active"))
    if states["active"]:
        return signed("warning", tr("{count} northd active", count=states["active"]))
    if states["unknown"] or not daemons:
        return signed("unknown", tr("{name} unknown", name="northd"))
    return signed("critical", tr("northd paused" if states["paused"] else "northd inactive"))


def _nodes(health: Health, width: int, height: int) -> list[Line]:
    if not health.chassis:
        return [signed("unknown", tr("unknown"))]
    faulty = _faulty_nodes(health)
    nodes = [(*_node_state(node, health, faulty=node.node in faulty), node.node) for node in health.chassis]
    states = [state for state, _, _ in nodes]
    lines = [_node_count(health, states), *node_map(states, width, 1), _lag(health)]
    if height <= SUMMARY_ROWS:
        return lines
    ordered = sorted(nodes, key=lambda node: RANKS[node[0]])
    room = height - SUMMARY_ROWS - 1
    if len(nodes) > room:  # the healthy ones are only in the map
        ordered = [node for node in ordered if node[0] != "ok"][: room // 2]
        lines[1:] = [_lag(health), *node_map(states, width, room + 1 - len(ordered))]
    return [*lines, BLANK, *(_row(state, _host(name), words, width) for state, words, name in ordered)]


def _host(name: str) -> str:
    """Return the name of a node without its domain; an address stays whole."""
    host = name.partition(".")[0]
    return name if host.isdecimal() else host


def _faulty_nodes(health: Health) -> set[str]:
    """Return the nodes with a fault of their own, or under pressure."""
    faults = [fault for fault in health.faults if fault.key.startswith(_KEYS["nodes"])]
    names = {fault.facts.get("node", fault.name) for fault in faults if fault.key != "log.earlier"}
    return names.union(*health.node_pressure.values())


def _node_state(node: ChassisHealth, health: Health, *, faulty: bool) -> tuple[str, str]:
    """Return the state of a node, and a word for it."""
    if node.node in health.not_ready:
        return "critical", tr("not ready")
    if node.unreached:
        return "unknown", tr("unknown")
    if not node.registered:
        return "critical", tr("no chassis")
    if not node.well or node.flows == 0:
        return "critical", tr("down")
    if (node.lag or 0) > NB_CFG_LAG:
        return "warning", tr("lag {count:,}", count=node.lag)
    if faulty:
        return "warning", tr("fault")
    return "ok", tr("connected" if node.controller else "ready")


def _node_count(health: Health, states: Sequence[str]) -> Line:
    """Return how many nodes are connected; where they were not queried, how many are ready and have a chassis."""
    tally = Counter(states)
    if tally["unknown"] == len(states) or "nodes" in health.unread:
        return signed("unknown", tr("{name} unknown", name=f"{len(states):,}"))
    up = tally["ok"] + tally["warning"]
    count = f"{up:,}" if up == len(states) > 9 else f"{up:,}/{len(states):,}"
    is_asked = any(node.controller for node in health.chassis)
    state = "warning" if tally["critical"] else worst(states)
    return signed(state, tr("{count} connected" if is_asked else "{count} ready", count=count))


def _lag(health: Health) -> Line:
    lag = max((node.lag for node in health.chassis if node.lag is not None), default=None)
    if lag is None:
        return BLANK
    text = tr("lag {count:,}", count=lag)
    return signed("warning", text) if lag > NB_CFG_LAG else [(text, "dim")]


def node_map(states: Sequence[str], width: int, height: int) -> list[Line]:
    """Return a cell for each node; of more nodes than cells, for each group of them its worst state."""
    width = max(1, width - 1)
    cells = min(len(states), width * height)
    groups = [
        states[cell * len(states) // cells : (cell + 1) * len(states) // cells] for cell in range(cells)
    ]
    gap = " " * (2 * cells <= width)
    marks = [_mark(worst(group)) for group in groups]
    return [
        [
            (f"{glyph}{gap}" * len([*run]), tone)
            for (glyph, tone), run in groupby(marks[start : start + width])
        ]
        for start in range(0, cells, width)
    ]


def _mark(state: str) -> Piece:
    return (glyphs().square, "good") if state == "ok" else sign(state)


def _pods(assessment: Assessment) -> list[Line]:
    health = assessment.overview.health
    if health is None:
        return [_dns(assessment)]
    return [_dns(assessment), _ports(health), _services(health, assessment), BLANK, *_pod_details(assessment)]


def _dns(assessment: Assessment) -> Line:
    answer = assessment.overview.dns
    if answer is None or not answer.value.traced:
        return signed("info", tr("DNS not checked"))
    if assessment.dns_age:
        return signed("info", f"DNS {tr(assessment.dns_age)}")
    if failures := len(answer.value.failures):
        return signed(dns_state(answer.value), tr("{count:,} without DNS", count=failures))
    return signed("ok", tr("DNS reachable"))


def _broken(health: Health, test: Callable[[str], bool]) -> list[str]:
    """Return the names of the objects with a fault whose key passes ``test``."""
    return list(dict.fromkeys(fault.name for fault in health.faults if test(fault.key)))


def _broken_ports(health: Health) -> list[str]:
    return _broken(health, lambda key: key.startswith("port."))


def _stale_services(health: Health) -> list[str]:
    return _broken(health, lambda key: key.startswith("service.") and key != EMPTY)


def _ports(health: Health) -> Line:
    if count := len(_broken_ports(health)):
        return signed("warning", tr(plural(count, "{count:,} port fault", "{count:,} port faults")))
    if "ports" in health.unread:
        return signed("unknown", tr("{name} unknown", name=tr("ports")))
    if any(finding.key == "controller.pods_wait" for finding in health.findings):
        return signed("warning", tr("{count:,} without IP", count=len(health.waiting)))
    return signed("ok", tr("all ports bound"))


def _services(health: Health, assessment: Assessment) -> Line:
    if count := len(_stale_services(health)):
        return signed("warning", tr(plural(count, "{count:,} stale Service", "{count:,} stale Svcs")))
    if tr("load balancers") in health.unread:
        return signed("unknown", tr("Services unread"))
    if count := len(empty_services(health)):
        state = worst(entry.check.severity for entry in assessment.entries if entry.check.key == EMPTY)
        return signed(state, tr(plural(count, "{count:,} empty Service", "{count:,} empty Svcs")))
    return signed("ok", tr("Services OK"))


def _pod_details(assessment: Assessment) -> Iterator[Line]:
    """Yield the first pods and Services behind the rows of the tile."""
    overview = assessment.overview
    if overview.health is None:
        return
    without_dns = list(overview.dns.value.failures) if overview.dns is not None else []
    for state, note, names in (
        ("warning", "DNS", [] if assessment.dns_age else without_dns),
        ("warning", tr("port"), _broken_ports(overview.health)),
        ("warning", tr("stale"), _stale_services(overview.health)),
        ("info", tr("empty"), empty_services(overview.health)),
    ):
        yield from ([sign(state), (f" {padded(note, 6)}", "dim"), (one_line(name), "")] for name in names[:3])


def trend_lines(health: Health, width: int) -> list[Line]:
    """Return each count with its values at the last queries below it."""
    lines: list[Line] = []
    for name, label, number, values in counts(health):
        if name == "findings":  # the time line shows them
            continue
        lines.append([(padded(label, width - len(number) - 1), "dim"), (number, "strong")])
        lines += [[(sparkline(values, width - 1), "accent")], BLANK]
    return lines
