"""Render the map of the network as a tree: a line for each entry, with its problems below it."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, NamedTuple

from rich.cells import cell_len

from ko_tui.backend.commands.map.entry import MapEntry, distinct_problems, is_serious
from ko_tui.backend.model.finding import Severity
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import BLANK, Line, Piece, cut, padded
from ko_tui.render.status.signs import sign
from ko_tui.texts.i18n import N_, join, plural, tr
from ko_tui.util.escaping import visible

if TYPE_CHECKING:
    from ko_tui.backend.commands.map.query import MapResult, NetworkMap
    from ko_tui.render.page import Page

MAX_NAME_WIDTH = 30
DUAL_STACK_WIDTH = 110  # from this width on, both networks of a dual-stack subnet are shown
_MANY_ADDRESSES = 1_000_000
_TITLES = {
    "vpc": N_("VPC {name}"),
    "gateway": N_("gateway {name}"),
    "peering": N_("peering {name}"),
    "provider": N_("physical network {name}"),
}


class _TreeNode(NamedTuple):
    """An entry with the branches that are drawn before it ("" on the first level), and before its problems."""

    entry: MapEntry
    branch: str
    problem_indent: str


class _SubnetColumns(NamedTuple):
    name: int
    address: int
    ports: int
    free: int


def render_map(result: MapResult, query: NetworkMap, page: Page) -> list[Line]:
    """Render ``ko-tui map``."""
    return map_lines(result.entries, page.width)


def map_lines(entries: Sequence[MapEntry], width: int) -> list[Line]:
    """Return the number of problems with the first of them, and then the whole map."""
    summary: Piece = (tr("No problems found in VPCs, subnets or gateways"), "good")
    if problems := distinct_problems(entries):
        first = next(filter(is_serious, problems), problems[0])
        count = plural(
            len(problems), "{count} problem is marked below.", "{count} problems are marked below."
        )
        example = visible(join(": ", filter(None, (first.object, first.title))))
        summary = (f"{count} {example}", "bad" if is_serious(first) else "warn")
    return [[summary], *_tree_lines(entries, width)]


def _tree_lines(entries: Sequence[MapEntry], width: int) -> Iterator[Line]:
    nodes = [node for entry in entries for node in (_TreeNode(entry, "", "  "), *_subtree(entry, ""))]
    columns = _subnet_columns([node for node in nodes if node.entry.kind == "subnet"], width)
    for node in nodes:
        if node is not nodes[0] and not node.branch:
            yield BLANK
        yield _subnet_line(node, columns, width) if node.entry.kind == "subnet" else _entry_line(node)
        yield from _problem_lines(node)


def _subtree(parent: MapEntry, indent: str) -> Iterator[_TreeNode]:
    signs = glyphs()
    for entry in parent.entries:
        is_last = entry is parent.entries[-1]
        branch = f"{indent}{signs.corner if is_last else signs.tee} "
        child_indent = f"{indent}{' ' if is_last else signs.down} "
        yield _TreeNode(entry, branch, f"{child_indent}{signs.down if entry.entries else ' '} ")
        yield from _subtree(entry, child_indent)


def _title(entry: MapEntry) -> str:
    return visible(tr(_TITLES[entry.kind], name=entry.name) if entry.kind in _TITLES else entry.name)


def _address(entry: MapEntry, width: int) -> str:
    first, _, second = entry.address.partition(",")
    return f"{first} +IPv6" if second and width < DUAL_STACK_WIDTH else entry.address.replace(",", " ")


def _ports(entry: MapEntry) -> str:
    return "" if entry.ports is None else plural(entry.ports, "{count:,} port", "{count:,} ports")


def _free(entry: MapEntry) -> str:
    if entry.free_ips is None:
        return ""
    if entry.free_ips > _MANY_ADDRESSES:
        return tr(">1M free")
    return tr("{count:,} free", count=entry.free_ips)


def _details(entry: MapEntry) -> str:
    return ", ".join(map(visible, entry.details))


def _subnet_columns(subnets: Sequence[_TreeNode], width: int) -> _SubnetColumns:
    name_width = max((cell_len(node.branch + _title(node.entry)) for node in subnets), default=0)
    return _SubnetColumns(
        name=min(MAX_NAME_WIDTH, name_width),
        address=max((cell_len(_address(node.entry, width)) for node in subnets), default=0),
        ports=max((cell_len(_ports(node.entry)) for node in subnets), default=0),
        free=max((cell_len(_free(node.entry)) for node in subnets), default=0),
    )


def _subnet_line(node: _TreeNode, columns: _SubnetColumns, width: int) -> Line:
    entry = node.entry
    free = _free(entry)
    name_width = columns.name - cell_len(node.branch)
    return [
        (node.branch, "dim"),
        (padded(cut(_title(entry), name_width, middle=True), name_width), "name"),
        (f"  {padded(visible(_address(entry, width)), columns.address)}", ""),
        (f"  {_ports(entry):>{columns.ports}}", "" if entry.ports else "dim"),
        (" " * (2 + columns.free - cell_len(free)) + free if columns.free else "", ""),
        (f"  {_details(entry)}" if entry.details else "", ""),
    ]


def _entry_line(node: _TreeNode) -> Line:
    entry = node.entry
    if entry.kind == "nat":
        return [(node.branch, "dim"), (visible(entry.address), "name"), (f"  {_details(entry)}", "")]
    facts = ", ".join(filter(None, (visible(entry.address), _ports(entry), _details(entry))))
    title: Piece = (_title(entry), "name" if node.branch else "head")
    return [(node.branch, "dim"), title, (f"  {facts}" if facts else "", "")]


def _problem_lines(node: _TreeNode) -> Iterator[Line]:
    for problem in node.entry.problems:
        glyph, tone = sign(Severity.CRITICAL if is_serious(problem) else problem.severity)
        yield [(node.problem_indent, "dim"), (f"{glyph} {visible(problem.title)}", tone)]
