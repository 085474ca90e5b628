"""The map of the network as a tree: a line for each thing, and below it what is wrong with it."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Sequence
from typing import TYPE_CHECKING, NamedTuple

from rich.cells import cell_len

from ko_tui.i18n import plural, tr
from ko_tui.render.lines import BLANK, LEAST, Line, Piece, cut, fold, glyphs, padded
from ko_tui.util.escaping import visible

if TYPE_CHECKING:
    from ko_tui.backend.inventory.network_map import MapEntry

MOST_NAME = 30
WIDE = 110  # columns from which on both addresses of a dual-stack subnet are shown


class MapRow(NamedTuple):
    """A line of the map and the entry that it is about; None for an empty line."""

    line: Line
    entry: MapEntry | None


def map_rows(
    entries: Sequence[MapEntry],
    width: int,
    *,
    closed: Collection[str] = (),
    test: Callable[[str], object] | None = None,
) -> list[MapRow]:
    """Return the map for ``width`` cells.

    ``closed`` are keys (``entry_key``) of first-level entries that show one line. ``test`` selects by the words of an
    entry; what is around it stays, and everything below it.
    """
    shown = [entry for entry in entries if test is None or _fits(entry, test)]
    every: list[tuple[str, MapEntry, str]] = []
    for entry in shown:
        inside = [] if test is None and entry_key(entry) in closed else entry.entries
        every += [("", entry, "  "), *_branches(inside, "", _for_entries(entry, test))]
    subnets = [(prefix, entry) for prefix, entry, _ in every if entry.kind == "subnet"]
    widths = (
        min(MOST_NAME, max((cell_len(f"{prefix}{_title(entry)}") for prefix, entry in subnets), default=0)),
        max((cell_len(_address(entry, width)) for _, entry in subnets), default=0),
        max((cell_len(_ports(entry)) for _, entry in subnets), default=0),
    )
    rows: list[MapRow] = []
    for prefix, entry, below in every:
        is_closed = not prefix and test is None and entry_key(entry) in closed
        if not prefix and rows and not is_closed:
            rows.append(MapRow(BLANK, None))
        line = _subnet(prefix, entry, widths, width) if entry.kind == "subnet" else _line(prefix, entry)
        if is_closed:
            line.append(_hidden(entry))
        rows.append(MapRow(line, entry))
        for problem in entry.problems:
            if is_closed and not problem.serious:
                continue
            sign, tone = (glyphs().bad, "bad") if problem.serious else (glyphs().warn, "warn")
            pieces: list[Piece] = [(below, "dim"), (f"{sign} {visible(tr(problem.text))}", tone)]  # type: ignore[list-item]
            rows.append(MapRow(pieces, entry))
    return rows


def wrapped_rows(rows: Sequence[MapRow], width: int) -> list[MapRow]:
    """Return the rows with long lines wrapped to ``width`` cells; the branches of the tree go on beside them."""
    g = glyphs()
    below = str.maketrans({g.tee: g.down, g.corner: " "})
    wrapped = []
    for (branches, *rest), entry in rows:
        first, *more = fold(rest, max(LEAST, width - cell_len(branches[0])))
        wrapped.append(MapRow([branches, *first], entry))
        wrapped += [MapRow([(branches[0].translate(below), "dim"), *line], entry) for line in more]
    return wrapped


def map_lines(entries: Sequence[MapEntry], width: int) -> list[Line]:
    """Return the whole map, and how many problems it shows."""
    problems = [problem.serious for entry in entries for each in entry.walk() for problem in each.problems]
    last = plural(len(problems), "{count} problem", "{count} problems", none="No problems.")
    rows = (row.line for row in map_rows(entries, width))
    return [*rows, BLANK, [(tr(last), "bad" if any(problems) else "warn" if problems else "good")]]


def entry_key(entry: MapEntry) -> str:
    """Return what tells an entry of the first level apart."""
    return f"{entry.kind} {entry.name}"


def _fits(entry: MapEntry, test: Callable[[str], object]) -> bool:
    return any(test(_words(each)) for each in entry.walk())


def _words(entry: MapEntry) -> str:
    texts = (*entry.details, *(problem.text for problem in entry.problems))
    return " ".join((_title(entry), entry.name, entry.address, *map(tr, texts)))


def _branches(
    entries: Sequence[MapEntry], indent: str, test: Callable[[str], object] | None
) -> Iterator[tuple[str, MapEntry, str]]:
    """Yield each entry with what is drawn before it, and before its problems."""
    g = glyphs()
    shown = [entry for entry in entries if test is None or _fits(entry, test)]
    for entry in shown:
        last = entry is shown[-1]
        further = f"{indent}{' ' if last else g.down} "
        below = f"{further}{g.down if entry.entries else ' '} "
        yield f"{indent}{g.corner if last else g.tee} ", entry, below
        yield from _branches(entry.entries, further, _for_entries(entry, test))


def _for_entries(entry: MapEntry, test: Callable[[str], object] | None) -> Callable[[str], object] | None:
    """Return the test for what is below an entry: none where the entry itself was meant."""
    return None if test is None or test(_words(entry)) else test


def _title(entry: MapEntry) -> str:
    titles = {
        "vpc": tr("VPC {name}", name=entry.name),
        "gateway": tr("gateway {name}", name=entry.name),
        "peering": tr("peering {name}", name=entry.name),
        "provider": tr("physical network {name}", name=entry.name),
    }
    return visible(tr(titles.get(entry.kind, entry.name)))


def _address(entry: MapEntry, width: int) -> str:
    first, _, more = entry.address.partition(",")
    return entry.address.replace(",", " ") if width >= WIDE or not more else f"{first} +IPv6"


def _ports(entry: MapEntry) -> str:
    return "" if entry.ports is None else tr(plural(entry.ports, "{count:,} port", "{count:,} ports"))


def _details(entry: MapEntry) -> str:
    return ", ".join(visible(tr(detail)) for detail in entry.details)


def _subnet(prefix: str, entry: MapEntry, widths: tuple[int, int, int], width: int) -> list[Piece]:
    """Return a subnet's line, with its parts in columns."""
    name, address, ports = widths
    room = name - cell_len(prefix)
    return [
        (prefix, "dim"),
        (padded(cut(_title(entry), room, middle=True), room), "name"),
        (f"  {padded(visible(_address(entry, width)), address)}", ""),
        (f"  {_ports(entry):>{ports}}", "" if entry.ports else "dim"),
        (f"  {details}" if (details := _details(entry)) else "", ""),
    ]


def _line(prefix: str, entry: MapEntry) -> list[Piece]:
    """Return the line of anything else: its name, address and details one after the other."""
    if entry.kind == "nat":
        return [(prefix, "dim"), (visible(entry.address), "name"), (f"  {_details(entry)}", "")]
    words = ", ".join(filter(None, (visible(entry.address), _ports(entry), _details(entry))))
    title: Piece = (_title(entry), "name" if prefix else "head")
    return [(prefix, "dim"), title, (f"  {words}" if words else "", "")]


def _hidden(entry: MapEntry) -> Piece:
    """Return what a closed entry tells of those below it."""
    problems = sum(p.serious for below in entry.entries for each in below.walk() for p in each.problems)
    g = glyphs()
    return (f"  {g.closed} {g.bad} {problems}", "bad") if problems else (f"  {g.closed}", "dim")
