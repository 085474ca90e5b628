"""The Raft members, the nodes and the components, for the room that a large terminal has beside the problems."""

from itertools import islice

from rich.cells import cell_len

from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.render.cells import short_hosts
from ko_tui.render.folding import fold
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import Line, Piece, cut, padded
from ko_tui.render.status.cluster_rows import component_note, node_facts, signed_nodes
from ko_tui.render.status.databases import NARROW, database_rows
from ko_tui.render.status.items import Block, StatusItem, heading_line
from ko_tui.render.status.signs import sign
from ko_tui.texts.i18n import join, plural, tr
from ko_tui.util.escaping import one_line
lazy from ko_tui.backend.commands.status.model import ChassisHealth, Health

LAG_FROM = 84  # cells in which the names of the members are whole beside their lag


def member_section(health: Health, width: int) -> list[Block]:
    """Return a heading and a row for each ovn-central pod; nothing if none was read."""
    title, rows = database_rows(health, width if width >= LAG_FROM else min(width, NARROW - 1), tr("POD"))
    if not rows:
        return []
    heading: list[Line] = [heading_line(tr("Raft members"), "", width), [(title, "dim")]]
    return [
        (StatusItem("members", part="nb"), heading),
        *((StatusItem("members", pod, member=pod), lines) for pod, lines in rows.items()),
    ]


def node_section(health: Health, width: int, height: int, *, has_ticks: bool) -> list[Block]:
    """Return a heading and the nodes in ``height`` lines, those with a fault first; nothing if none was read."""
    total = len(health.chassis)
    if not total:
        return []
    nodes = list(islice(signed_nodes(health), total if total < height else max(0, height - 2)))
    names = short_hosts([one_line(chassis.node) for chassis, _ in nodes], width * 2 // 5)
    name_width = min(width * 2 // 5, max(map(cell_len, names.values()), default=0))
    blocks: list[Block] = [
        (StatusItem("nodes", part="nodes"), [heading_line(tr("Nodes"), f"{total:,}", width)])
    ]
    for chassis, mark in nodes:
        name = cut(names.get(one_line(chassis.node), ""), name_width, middle=True)
        line: Line = [
            _mark(mark, has_ticks=has_ticks),
            (padded(name, name_width + 2), "name"),
            *_node_cells(chassis, width - name_width - 4),
        ]
        item = StatusItem(
            "nodes", chassis.node, object=ObjectRef("Node", chassis.node), note=node_facts(chassis)
        )
        blocks.append((item, [line]))
    if rest := total - len(nodes):
        text = plural(rest, "1 more node", "{count:,} more nodes")
        blocks.append(
            (StatusItem("nodes", "more", part="nodes"), [[(f"{glyphs().closed} ", "accent"), (text, "dim")]])
        )
    return blocks


def component_section(health: Health, width: int, *, has_ticks: bool) -> list[Block]:
    """Return a heading and a row for each component; nothing if none was read."""
    components = health.plane.components
    name_width = max((cell_len(one_line(each.name)) for each in components), default=0) + 2
    blocks: list[Block] = []
    for component in components:
        mark, note = component_note(component)
        line: Line = [
            _mark(mark, has_ticks=has_ticks),
            (padded(one_line(component.name), name_width), "name"),
            note,
        ]
        blocks.append((StatusItem("components", component.name, component=component), fold(line, width)))
    heading = StatusItem("components", part="components"), [heading_line(tr("Components"), "", width)]
    return [heading, *blocks] if blocks else []


def _mark(mark: Piece, *, has_ticks: bool) -> Piece:
    """Return a sign with its space. A result that is partial or old has no tick."""
    glyph, tone = sign("info")
    return (f"{glyph} ", tone) if mark[1] == "good" and not has_ticks else mark


def _node_cells(chassis: ChassisHealth, width: int) -> Line:
    """Return the tunnel address of a node, and those of its other facts that fit. Its card has them all."""
    address = padded(one_line(chassis.tunnel_ip) or tr("no chassis"), 15) + "  "
    state = tr("no response") if chassis.problem else one_line(chassis.controller) or tr("not queried")
    facts = [
        state,
        plural(chassis.lag, "{count:,} configuration behind", "{count:,} configurations behind")
        if chassis.lag
        else "",
        "" if chassis.flows is None else plural(chassis.flows, "{count:,} flow", "{count:,} flows"),
    ]
    texts = (join(", ", filter(None, facts[:count])) for count in (3, 2, 1))
    text = next((text for text in texts if cell_len(address + text) <= width), "")
    return [(address, ""), (text, "dim" if chassis.is_healthy else "warn")]
