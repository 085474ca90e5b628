"""Render the map of the network as a tree: a line for each entry, with its problems below it."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Sequence
from typing import TYPE_CHECKING, NamedTuple

from rich.cells import cell_len

from ko_tui.backend.commands.map.entry import MapEntry, distinct_problems, is_serious
from ko_tui.i18n import N_, join, plural, tr
from ko_tui.render.folding import MIN_TEXT_WIDTH, fold
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import BLANK, Line, Piece, cut, padded
from ko_tui.render.status.signs import sign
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

_Filter = Callable[[str], object] | None


class MapRow(NamedTuple):
    """A line of the map and the entry that it belongs to; None for an empty line."""

    line: Line
    entry: MapEntry | None


class _TreeNode(NamedTuple):
    """An entry with the branches that are drawn before it ("" on the first level), and before its problems."""

    entry: MapEntry
    branch: str
    problem_indent: str
    is_closed: bool = False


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
    return [[summary], *(row.line for row in map_rows(entries, width))]


def map_rows(
    entries: Sequence[MapEntry], width: int, *, closed: Collection[str] = (), test: _Filter = None
) -> list[MapRow]:
    """Return the map for ``width`` cells.

    ``closed`` has the :func:`entry_key` of each first-level entry that hides those below it. ``test`` is a filter
    that gets the text of an entry; a match is shown with the entries above and below it, even if they are closed.
    """
    nodes = list(_tree(entries, closed, test))
    columns = _subnet_columns([node for node in nodes if node.entry.kind == "subnet"], width)
    rows: list[MapRow] = []
    for node in nodes:
        if rows and not node.branch and not node.is_closed:
            rows.append(MapRow(BLANK, None))
        line = _subnet_line(node, columns, width) if node.entry.kind == "subnet" else _entry_line(node)
        rows.append(MapRow(line, node.entry))
        rows += _problem_rows(node)
    return rows


def wrapped_rows(rows: Sequence[MapRow], width: int) -> list[MapRow]:
    """Return the rows with long lines wrapped to ``width`` cells. The branches of the tree continue beside them."""
    signs = glyphs()
    continued = str.maketrans({signs.tee: signs.down, signs.corner: " "})
    wrapped = []
    for (branch, *content), entry in rows:
        first, *others = fold(content, max(MIN_TEXT_WIDTH, width - cell_len(branch[0])))
        wrapped.append(MapRow([branch, *first], entry))
        wrapped += [MapRow([(branch[0].translate(continued), "dim"), *line], entry) for line in others]
    return wrapped


def entry_key(entry: MapEntry) -> str:
    """Return what identifies an entry of the first level."""
    return f"{entry.kind} {entry.name}"


def _tree(entries: Sequence[MapEntry], closed: Collection[str], test: _Filter) -> Iterator[_TreeNode]:
    for entry in _matching(entries, test):
        is_closed = test is None and entry_key(entry) in closed
        yield _TreeNode(entry, "", "  ", is_closed)
        if not is_closed:
            yield from _subtree(entry, "", test)


def _subtree(parent: MapEntry, indent: str, test: _Filter) -> Iterator[_TreeNode]:
    if test is not None and test(_search_text(parent)):
        test = None  # everything below a match is shown
    signs = glyphs()
    children = _matching(parent.entries, test)
    for entry in children:
        is_last = entry is children[-1]
        branch = f"{indent}{signs.corner if is_last else signs.tee} "
        child_indent = f"{indent}{' ' if is_last else signs.down} "
        yield _TreeNode(entry, branch, f"{child_indent}{signs.down if entry.entries else ' '} ")
        yield from _subtree(entry, child_indent, test)


def _matching(entries: Sequence[MapEntry], test: _Filter) -> Sequence[MapEntry]:
    """Return the entries that match, or have a match below them."""
    if test is None:
        return entries
    return [entry for entry in entries if any(test(_search_text(below)) for below in entry.walk())]


def _search_text(entry: MapEntry) -> str:
    problems = (problem.title for problem in entry.problems)
    return " ".join((_title(entry), entry.name, entry.address, *entry.details, *problems))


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
    line: list[Piece] = [(node.branch, "dim"), title, (f"  {facts}" if facts else "", "")]
    return [*line, _closed_mark(entry)] if node.is_closed else line


def _closed_mark(entry: MapEntry) -> Piece:
    """Return the sign of a closed entry, with the number of serious problems that it hides."""
    signs = glyphs()
    if hidden := sum(map(is_serious, distinct_problems(entry.entries))):
        return f"  {signs.closed} {signs.bad} {hidden}", "bad"
    return f"  {signs.closed}", "dim"


def _problem_rows(node: _TreeNode) -> Iterator[MapRow]:
    for problem in node.entry.problems:
        text = visible(problem.title)
        if is_serious(problem):
            yield MapRow([(node.problem_indent, "dim"), (f"{glyphs().bad} {text}", "bad")], node.entry)
        elif not node.is_closed:
            glyph, tone = sign(problem.severity)
            yield MapRow([(node.problem_indent, "dim"), (f"{glyph} {text}", tone)], node.entry)
