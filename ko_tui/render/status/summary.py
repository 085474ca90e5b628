"""Render the headline of the status, and the line with its figures."""

from collections.abc import Iterator
from typing import NamedTuple

from rich.cells import cell_len

from ko_tui.backend.commands.status.model import NODE_CONDITIONS, TUNNELS
from ko_tui.backend.network.control_plane.raft_state import is_unknown
from ko_tui.render.lines import Line, Piece
from ko_tui.render.status.databases import NARROW
from ko_tui.render.status.signs import is_problem, sign, worst
from ko_tui.texts.i18n import join, plural, tr
from ko_tui.util.escaping import visible
lazy from ko_tui.backend.access.replicas.databases import DatabaseName
lazy from ko_tui.backend.commands.status.model import Health

OLD_SECONDS = 60.0


class Figure(NamedTuple):
    """How many of something are healthy, and the state that follows from that."""

    label: str
    value: str
    state: str


def headline_line(health: Health, *, cluster: str = "") -> Line:
    """Return "Healthy" or the first finding, after the name of the ``cluster``."""
    state = health.severity if health.severity in ("critical", "warning") else "ok"
    if state == "ok" and not health.is_complete:
        state = "info"
    glyph, tone = sign("unknown" if health.is_unknown else str(state))
    text = visible(health.headline)
    text = tr("{name}: {text}", name=visible(cluster), text=text) if cluster else text[:1].upper() + text[1:]
    return [(f" {glyph} ", tone), (text, tone)]


def summary_line(health: Health, width: int) -> Line:
    """Return how many members, ovn-northd, components and nodes are healthy."""
    gap = "  " if width < NARROW else "   "
    pieces: list[Piece] = []
    for figure in figures(health):
        pieces.append((f"{gap if pieces else ' '}{figure.label} ", "dim"))
        pieces.append((figure.value, sign(figure.state)[1] if is_problem(figure.state) else ""))
    return pieces


def with_version(summary: Line, health: Health, width: int) -> Line:
    """Return a summary line with the versions of Kube-OVN at its end, if they are known and fit."""
    gap = "  " if width < NARROW else "   "
    line: Line = [*summary, (f"{gap}Kube-OVN {visible(', '.join(health.plane.versions))}", "dim")]
    return line if health.plane.versions and sum(cell_len(piece[0]) for piece in line) <= width else summary


def age_lines(health: Health) -> list[Line]:
    """Return a line for each reason why a repeated status has results that are not current."""
    return [[(f" {visible(text)}", "dim")] for text in age_notes(health)]


def age_notes(health: Health) -> list[str]:
    """Return why a database may be stale, and the age of the oldest result if that is more than a minute."""
    notes = [health.doubt] if health.doubt else []
    if health.oldest_seconds > OLD_SECONDS:
        minutes = health.oldest_seconds / 60
        notes.append(
            tr(
                "Members and nodes are queried in rotation; the oldest result is {minutes:.0f} min old.",
                minutes=minutes,
            )
        )
    return notes


def figures(health: Health) -> Iterator[Figure]:
    """Yield the figures of the databases, ovn-northd, the components and the nodes, as far as they were read."""
    for database in health.plane.members:
        yield _database_figure(health, database)
    if health.plane.northd:
        yield _northd_figure(health)
    if health.plane.components:
        yield _ratio(tr("components"), [not component.lacks_pods for component in health.plane.components])
    if health.chassis:
        yield _node_figure(health)


def _node_figure(health: Health) -> Figure:
    """Return how many of the nodes that were queried, or have a fault, are healthy, and the number of the others."""
    working = health.working_nodes()
    known = [
        chassis.node in working for chassis in health.chassis if chassis.was_queried or not chassis.is_healthy
    ]
    figure = _ratio(tr("nodes"), known)
    if figure.state == "ok":
        is_unread = not health.unread.keys().isdisjoint((TUNNELS, NODE_CONDITIONS))
        states = ["unknown" if is_unread else "ok", *(problem.severity for problem in health.node_problems)]
        figure = figure._replace(state=worst(states))
    elif all(chassis.node in working or chassis.unreached for chassis in health.chassis):
        figure = figure._replace(state="unknown")
    if partly := sum(not health.is_fully_checked(node) for node in working):
        note = tr("partly checked") if partly == len(known) else tr("{count:,} partly checked", count=partly)
        value = join(", ", (figure.value, note))
        figure = Figure(figure.label, value, worst((figure.state, "info")))
    if others := len(health.chassis) - len(known):
        note = tr("{count:,} not queried", count=others)
        value = join(", ", (figure.value, note)) if known else note
        return Figure(figure.label, value, worst((figure.state, "info")))
    return figure


def _ratio(label: str, healthy: list[bool]) -> Figure:
    return Figure(label, f"{sum(healthy)}/{len(healthy)}", "ok" if all(healthy) else "warning")


def _database_figure(health: Health, database: DatabaseName) -> Figure:
    members = health.plane.members[database]
    responding = sum(not member.problem for member in members)
    leaders = sum(member.status.is_leader for member in members)
    is_clustered = any(member.status.kind == "clustered" for member in members)
    lacks_single_leader = is_clustered and leaders != 1
    value = f"{responding}/{len(members)}"
    if not leaders and health.plane.has_leader(database):
        if is_clustered or not responding:  # the leader may be among those that were not reached
            value += tr(" reachable")
    elif lacks_single_leader:
        value += plural(leaders, ", {count} leader", ", {count} leaders", none=", no leader")
    if not members or is_unknown(members):
        return Figure(database.upper(), value, "unknown")
    if (leaders > 1 and is_clustered) or not health.plane.has_leader(database):
        return Figure(database.upper(), value, "critical")
    is_healthy = all(member.is_healthy for member in members) and not lacks_single_leader
    return Figure(database.upper(), value, "ok" if is_healthy else "warning")


def _northd_figure(health: Health) -> Figure:
    states = [northd.state for northd in health.plane.northd]
    active = states.count("active")
    paused = states.count("paused")
    if (
        not active
        and any(northd.unreached for northd in health.plane.northd)
        and health.plane.has_leader("sb")
    ):
        return Figure("northd", tr("not queried"), "unknown")
    value = tr("{active} active", active=active)
    if paused:
        value += tr(", {paused} paused", paused=paused)
    if not active:
        return Figure("northd", value, "critical")
    return Figure("northd", value, "ok" if active == 1 and not paused else "warning")
