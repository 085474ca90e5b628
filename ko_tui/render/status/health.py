"""Render the state of the control plane: the findings first, then the tables that they are drawn from."""

import time
from collections.abc import Iterator, Sequence

from msgspec.structs import replace
from rich.cells import cell_len

from ko_tui.backend.commands.status.model import TUNNELS
from ko_tui.backend.model.advice import own_command
from ko_tui.backend.model.finding import Finding, New, is_consequence
from ko_tui.backend.model.findings import MAX_NAMES
from ko_tui.backend.model.severity import Severity
from ko_tui.render.finding import detail_lines, finding_lines, not_checked_lines, note_lines
from ko_tui.render.folding import wrapped
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import BLANK, Line, Piece, Tone, cut, named, padded, section, spaced, text_lines
from ko_tui.render.status.connections import connection_lines, connection_summary, ping_summary
from ko_tui.render.status.databases import database_table, leader_table
from ko_tui.render.status.summary import age_lines, headline_line, summary_line, with_version
from ko_tui.render.status.table import FixedColumn, headings, problem_lines, row_cells
from ko_tui.texts.i18n import N_, abbreviate, join, tr
from ko_tui.util.escaping import one_line
lazy from ko_tui.backend.commands.status.model import ChassisHealth, Health
lazy from ko_tui.backend.commands.status.query import Status, StatusResult
lazy from ko_tui.render.page import Page

MAX_RECORDED = 5
MAX_OMITTED = 3  # parts that are named without -o wide
_LEGEND = (
    ("LAG", N_("members: log entries not committed or applied yet")),
    ("", N_("nodes: configuration changes (nb_cfg) not applied yet")),
    ("TERM", N_("Raft term: the number of the last election")),
    (N_("CONTROLLER"), N_("ovn-controller's connection to the southbound database")),
    (N_("FLOWS"), N_("OpenFlow flows in the node's br-int")),
)


def render_status(result: StatusResult, query: Status, page: Page) -> list[Line]:
    """Render ``ko-tui status``; with ``-o wide``, also its tables. With ``--watch``, it starts with the time."""
    cluster = f"{time.strftime('%H:%M:%S')}  {result.cluster_label}" if query.watch else result.cluster_label
    render = health_lines if query.output_format == "wide" else _brief_lines
    lines = render(result.health, page.text_width, cluster=cluster)
    return [*lines, *_recorded_failures(result.recorded_failures)]


def _recorded_failures(failures: Sequence[str]) -> list[Line]:
    commands = [own_command("trace", *line.split()) for line in failures[:MAX_RECORDED]]
    if rest := failures[MAX_RECORDED:]:
        more = tr("+{count} more", count=len(rest))
        commands.append(join(": ", (more, own_command("snapshot", "show"))))
    return section(f" {tr('Recorded connections that failed')}", text_lines(*commands, indent="   "))


def _brief_lines(health: Health, width: int, *, cluster: str) -> list[Line]:
    folded = [
        replace(each, evidence="", effect="", next_step="") if is_consequence(each) else each
        for each in health.findings
    ]
    sections = health_sections(replace(health, findings=folded), width, cluster=cluster)
    in_progress = (note for note in health.comparison_notes if note.severity is Severity.INFO)
    return [
        *sections["findings"],
        *sections["summary"],
        *connection_summary(health.connections),
        *ping_summary(health.pings),
        *sections["unread"],
        *(line for note in in_progress for line in note_lines(note.title, width)),
        *not_checked_lines(list(_not_checked(health)), width),
        [(f" {tr('Tables and details: -o wide')}", "dim")],
    ]


def _not_checked(health: Health) -> Iterator[str]:
    if health.not_checked:
        yield tr("OVN rows of {kinds}", kinds=join(", ", (kinds for kinds, _ in health.not_checked)))
    if health.omitted:
        named = MAX_OMITTED if len(health.omitted) <= MAX_OMITTED else 1  # to fit on one line
        yield abbreviate([*map(tr, health.omitted)], named)
    connections = health.connections
    if connections is not None and connections.not_checked and not connections.is_error:
        yield join(": ", (tr("Connections from pods"), connections.not_checked))


def health_lines(health: Health, width: int, *, cluster: str = "") -> list[Line]:
    """Return all sections. ``cluster`` is the name for the first line."""
    sections = health_sections(health, width, cluster=cluster)
    return [line for lines in sections.values() for line in lines]


def health_sections(health: Health, width: int, *, cluster: str = "") -> dict[str, list[Line]]:
    """Return the lines of each section by its name, in order."""
    legend: list[Line] = [
        [(f" {padded(tr(column), 12)}", ""), (tr(meaning), "dim")] for column, meaning in _LEGEND
    ]
    return {
        "findings": list(_finding_lines(health, width, cluster)),
        "summary": [with_version(summary_line(health, width), health, width), *age_lines(health)],
        "unread": [line for text in health.partial for line in _unread_lines(text, width)],
        "notes": spaced(line for note in _notes(health) for line in note_lines(note, width)),
        "connections": [
            *connection_lines(health.connections, width),
            *ping_summary(health.pings),
        ],
        "databases": database_table(health, width),
        "control": _component_table(health),
        "nodes": _node_table(health, width),
        "leaders": _leader_lines(health),
        "counts": _count_lines(health),
        "agreement": leader_table(health, width),
        "legend": section(tr(" COLUMNS"), legend),
    }


def _finding_lines(health: Health, width: int, cluster: str) -> Iterator[Line]:
    """Yield the headline and the findings. The title of the first problem is the headline, and is not repeated."""
    has_headline = health.severity is not None and not health.is_unknown
    first = health.findings[0] if has_headline else None
    yield [
        *headline_line(health, cluster=cluster),
        *([(_new_mark(first), "warn")] if first else ()),
    ]
    for finding in health.findings:
        yield from (
            detail_lines(finding, width)
            if finding is first
            else finding_lines(finding, width, _new_mark(finding))
        )
    if health.findings:
        yield BLANK


def _new_mark(finding: Finding) -> str:
    return f" ({tr('new')})" if finding.detail(New) is not None else ""


def _unread_lines(text: str, width: int) -> list[Line]:
    rows = wrapped(one_line(tr("not queried: {words}", words=text)), max(20, width - 5))
    return [[(f" {' ' if index else glyphs().unknown} {row}", "warn")] for index, row in enumerate(rows)]


def _notes(health: Health) -> Iterator[str]:
    yield from (join(". ", (note.title, note.evidence)) for note in health.notes)
    if names := [problem.label for problem in health.empty_services]:
        yield tr("Services without endpoints: {names}", names=named(names, MAX_NAMES))


def _health_sign(is_healthy: bool) -> Piece:
    return (f" {glyphs().ok} ", "good") if is_healthy else (f" {glyphs().bad} ", "bad")


def node_sign(chassis: ChassisHealth, health: Health, *, works: bool) -> Piece:
    """Return the sign of a node, between spaces. One that was not read completely has no tick."""
    if works and TUNNELS in health.unread:
        return f" {glyphs().unknown} ", "warn"
    if (chassis.is_healthy and not chassis.was_queried) or (
        works and not health.is_fully_checked(chassis.node)
    ):
        return f" {glyphs().dot} ", "dim"
    return _health_sign(works)


def _signed_headings(first: FixedColumn, *others: FixedColumn) -> str:
    """Return the headings of a table whose rows start with a sign. The first heading also covers the signs."""
    return f" {headings(FixedColumn(first.heading, first.width + 2), *others)}"


def _component_table(health: Health) -> list[Line]:
    columns = (
        FixedColumn(N_("COMPONENTS"), 22),
        FixedColumn(N_("READY"), 9),
        FixedColumn(N_("RESTARTS"), 10),
        FixedColumn(N_("VERSION"), 0),
    )
    lines: list[Line] = []
    for component in health.plane.components:
        cells = row_cells(
            columns,
            (one_line(component.name), ""),
            (f"{component.available}/{component.wanted}", "bad" if component.lacks_pods else ""),
            (str(component.restarts), "warn" if component.restarts else "dim"),
            (one_line(", ".join(component.versions)), "dim"),
        )
        lines.append([_health_sign(not component.lacks_pods), *cells])
    return section(_signed_headings(*columns), lines)


def _node_table(health: Health, width: int) -> list[Line]:
    name_width = min(max((len(chassis.node) for chassis in health.chassis), default=0) + 2, 32)
    columns = (
        FixedColumn(N_("NODES"), name_width),
        FixedColumn(N_("TUNNEL"), 17),
        FixedColumn("LAG", 6),
        FixedColumn(N_("CONTROLLER"), 13),
    )
    lines: list[Line] = []
    working = health.working_nodes()
    for chassis in health.chassis:
        flows = "" if chassis.flows is None else f"{chassis.flows:>9,}"
        cells = row_cells(columns, *_node_cells(chassis, name_width))
        sign = node_sign(chassis, health, works=chassis.node in working)
        lines.append([sign, *cells, (flows, "dim")])
        if chassis.problem:
            lines += problem_lines(chassis.problem, 5, width)
    flows_heading = " " * (9 - cell_len(tr("FLOWS"))) + tr("FLOWS")
    return section(f"{_signed_headings(*columns)}{flows_heading}", lines)


def _node_cells(chassis: ChassisHealth, name_width: int) -> list[Piece]:
    controller = chassis.controller or ("?" if chassis.was_queried else tr("not queried"))
    tone: Tone = "" if chassis.was_queried else "dim"
    return [
        (cut(one_line(chassis.node), name_width - 1, middle=True), ""),
        (one_line(chassis.tunnel_ip) or tr("no chassis"), "" if chassis.registered else "bad"),
        ("" if chassis.lag is None else str(chassis.lag), "warn" if (chassis.lag or 0) > 1 else "dim"),
        (cut(one_line(controller), 12), "bad" if chassis.is_disconnected else tone),
    ]


def _leader_lines(health: Health) -> list[Line]:
    lines: list[Line] = [
        [(f" {database.upper():<24}", ""), (one_line(f"{member.pod}  {member.node}"), "dim")]
        for database, members in health.plane.members.items()
        for member in members
        if member.status.is_leader
    ]
    for lease in health.plane.leases:
        age = tr("age unknown") if lease.age is None else tr("renewed {age:.0f} s ago", age=lease.age)
        is_late = (lease.age or 0) > lease.duration * 2
        holder: Piece = (f"{one_line(lease.holder)}  ", "dim")
        lines.append([(f" {one_line(lease.name):<24}", ""), holder, (age, "bad" if is_late else "dim")])
    for endpoint in health.plane.endpoints:
        addresses = ", ".join(map(one_line, endpoint.addresses))
        target: Piece = (addresses, "dim") if addresses else (tr("no endpoint"), "bad")
        lines.append([(f" Service {one_line(endpoint.service):<16}", ""), target])
    return section(tr(" LEADERS"), lines)


def _count_lines(health: Health) -> list[Line]:
    plane = health.plane
    counts = (
        (tr("logical flows"), None if plane.flows_estimated else plane.logical_flows),
        (tr("MAC bindings"), plane.mac_bindings),
    )
    lines: list[Line] = [
        [(f" {padded(label, 15)}", ""), (f"{count:>9,}", "strong")]
        for label, count in counts
        if count is not None
    ]
    return section(tr(" COUNTS"), lines)
