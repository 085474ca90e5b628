"""Who can connect to what: to one destination, to all Services, and as a file of tests expects."""

from __future__ import annotations

import shlex
from collections.abc import Callable, Iterable, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, ClassVar

from msgspec import Struct
from msgspec.structs import replace
from textual.widget import Widget

from ko_tui.commands import Command, bindings, object_command
from ko_tui.render.connectivity import path_reason, state, summary
from ko_tui.render.grid import (
    cell_piece,
    column_width,
    grid_csv,
    grid_html,
    grid_lines,
    name_width,
    why_words,
)
from ko_tui.render.lines import Line, Piece, cut, padded, plain
from ko_tui.render.report import reach_groups, reach_reason, reach_state, reach_summary
from ko_tui.screens.age import taken_below
from ko_tui.screens.base import BaseScreen
from ko_tui.screens.links import object_of_endpoint
from ko_tui.screens.questions import beside_keys
from ko_tui.screens.table import TableScreen, filter_command
from ko_tui.text import json_text, one_line
from ko_tui.texts import Phrase, tr
from ko_tui.widgets.line_table import Column, LineTable
from ko_tui.widgets.line_view import MOVES, LineView
from ko_tui.widgets.search import Filter, read_filter

if TYPE_CHECKING:
    from ko_tui.backend.session import Session
    from ko_tui.backend.source import Cancel
    from ko_tui.backend.tracing.connectivity import CheckedPath, ConnectivityResult
    from ko_tui.backend.tracing.grid import Column as GridColumn
    from ko_tui.backend.tracing.grid import Grouping, Target
    from ko_tui.backend.tracing.reach import Reach
    from ko_tui.backend.tracing.request import TraceRequest
    from ko_tui.screens.links import Found


class ReachScreen(TableScreen["list[Reach]"]):
    """A line for each reason why sources cannot connect, then for those that can; Enter lists its sources, or shows the
    whole trace of one."""

    mode = "reach"
    enter = "open"
    topic, doing = "reach", Phrase("tracing from everywhere")
    commands: ClassVar[tuple[Command, ...]] = (object_command("reach"), filter_command("reach"))

    def __init__(self, request: TraceRequest, found: list[Reach] | None = None, origin: str = "") -> None:
        """Trace ``request`` from everywhere, or show what was ``found`` already for the sources of ``origin``."""
        super().__init__()
        self.request = request
        self._found = found
        self._origin = origin

    def body(self) -> Iterable[Widget]:
        columns: list[Column[list[Reach]]] = [
            Column("RESULT", lambda r: reach_state(r[0])[0], lambda r: reach_state(r[0])[1], 9, 10),
            Column("FROM", _names, "", 22, 50, middle=True, shown=_sources),
            Column(
                "NODE", lambda r: r[0].source.node if len(r) == 1 else "", "dim", 8, 24, rank=2, middle=True
            ),
            Column("REASON", lambda r: reach_reason(r[0]), "", 42, 400),
        ]
        empty = Phrase("The packet is traced from every pod, VM and node.")
        yield LineTable(columns, identity=lambda r: r[0].source.key, empty=empty)

    def crumbs(self) -> Sequence[str]:
        to = self.request.line().partition("-> ")[2]
        return (f"{self._origin} -> {to}" if self._origin else tr("reachability of {value}", value=to),)

    def load(self, *, fresh: bool = False) -> None:
        if self._found is not None and not fresh:
            self.arrived(self._found)
            self.had(self.count_words, taken_below(self))
        else:
            self._origin = ""
            super().load(fresh=fresh)

    def fetch(self, session: Session, cancel: Cancel, *, fresh: bool) -> list[Reach]:
        from ko_tui.backend.tracing.reach import reach

        def progress(done: int, count: int) -> None:
            self.heard(cancel, Phrase("{done:,} of {count:,} traced", done=done, count=count), latest=True)

        return reach(session, self.request, cancel=cancel, on_progress=progress)

    def arrived(self, answer: list[Reach]) -> None:
        groups = reach_groups(answer)
        self.table.show([[one] for one in answer] if len(groups) == 1 else groups)
        self.show_details()
        self.had(reach_summary(answer, brief=True))

    def show_details(self) -> None:
        """Tell the whole reason at the foot: its column may be too narrow."""
        group = self.table.current
        self.tell(reach_reason(group[0]) if group is not None else "")

    def object_of(self, row: list[Reach]) -> Found:
        """Return the object that stops the packets; for a source that can connect, the source."""
        return row[0].thing or object_of_endpoint(row[0].source)

    def open_row(self, row: list[Reach]) -> None:
        if len(row) > 1:
            self.app.push_screen(ReachScreen(self.request, row, _sources(row)))
        else:
            self.open_trace(_request_of(row[0], self.request))


def _request_of(one: Reach, request: TraceRequest) -> TraceRequest:
    """Return the request from one source; to an endpoint that it does not reach, if there is one."""
    backend = one.missed[0] if one.missed else request.backend
    return replace(request, source=one.source.key, engine="local", backend=backend)


def _names(group: Sequence[Reach]) -> str:
    return ", ".join(one.source.short_key for one in group)


def _sources(group: Sequence[Reach]) -> str:
    """Return the name of the only source, else how many there are."""
    return group[0].source.short_key if len(group) == 1 else tr("{count:,} sources", count=len(group))


# -- The results of a file of connectivity tests --


class TestedPath(Struct, frozen=True):
    """A line: a path that is not as expected, or a test without one."""

    result: ConnectivityResult
    path: CheckedPath | None = None

    @property
    def state(self) -> Piece:
        return state(
            self.result.passed if self.path is None else None if self.path.reached.reached is None else False
        )

    @property
    def source(self) -> str:
        return self.path.reached.source.short_key if self.path is not None else ""

    @property
    def destination(self) -> str:
        return self.path.destination if self.path is not None else ", ".join(self.result.test.to)

    @property
    def reason(self) -> str:
        if self.path is not None:
            return tr(path_reason(self.path))
        if self.result.wrong_endpoints:
            return tr(self.result.wrong_endpoints)
        problem = self.result.problem
        return f"{tr(problem.what)} {tr(problem.next_step)}".rstrip() if problem is not None else ""


class NetworkTestsScreen(TableScreen["TestedPath"]):
    """The results of the file that the settings name, broken paths first; Enter traces one."""

    mode = "status"
    enter = "trace"
    topic, doing = "tests", Phrase("checking paths")
    commands: ClassVar[tuple[Command, ...]] = (object_command("tests"), filter_command("tests"))

    def body(self) -> Iterable[Widget]:
        columns: list[Column[TestedPath]] = [
            Column("RESULT", lambda row: row.state[0], lambda row: row.state[1], 8, 9),
            Column("TEST", lambda row: tr(row.result.test.name), "", 16, 40, rank=2),
            Column("FROM", lambda row: row.source, "", 12, 40, middle=True),
            Column("TO", lambda row: row.destination, "", 14, 40, middle=True),
            Column("REASON", lambda row: row.reason, "", 30, 400),
        ]
        yield LineTable(
            columns,
            identity=lambda row: (row.result.test.name, row.source, row.destination),
            empty="Every path of the tests is simulated.",
        )

    def crumbs(self) -> Sequence[str]:
        return (tr("tests of {value}", value=self.ko.settings.network_tests),)

    def fetch(self, session: Session, cancel: Cancel, *, fresh: bool) -> list[ConnectivityResult]:
        return session.network_tests(self.ko.settings.network_tests, cancel=cancel)

    def arrived(self, answer: list[ConnectivityResult]) -> None:
        broken = [TestedPath(result, path) for result in answer for path in result.broken]
        unknown = [TestedPath(result, path) for result in answer for path in result.unknown]
        whole = [TestedPath(result) for result in answer if not (result.broken or result.unknown)]
        whole.sort(key=lambda row: row.result.passed is True)
        self.table.show([*broken, *unknown, *whole])
        self.show_details()
        self.had(summary(answer))

    def show_details(self) -> None:
        """Tell the whole reason at the foot: its column may be too narrow."""
        row = self.table.current
        name = tr(row.result.test.name) if row is not None else ""
        self.tell("" if row is None else tr("{name}: {text}", name=name, text=row.reason or row.state[0]))

    def exact_commands(self) -> list[str]:
        return [f"ko-tui check {shlex.quote(self.ko.settings.network_tests)} --all"]

    def object_of(self, row: TestedPath) -> Found:
        """Return the object that stops the packets, else the source."""
        if row.path is None:
            return None
        return row.path.reached.thing or object_of_endpoint(row.path.reached.source)

    def open_row(self, row: TestedPath) -> None:
        if row.path is not None:
            self.open_trace(replace(row.path.request, engine="local"))


# -- The reachability of all Services, from each namespace, subnet, node or pod --


SIDEWAYS: tuple[Command, ...] = (
    Command("cells.left", "left,h", "Previous column", action="sideways(-1)"),
    Command("cells.right", "right,l", "Next column", action="sideways(1)"),
)


class CellGrid(LineView):
    """``place`` is the cell under the cursor, as row and column of what was shown last, whatever the filter hides."""

    commands: ClassVar[tuple[Command, ...]] = (
        *(command for command in MOVES if command.id not in ("list.left", "list.right")),
        *SIDEWAYS,
    )
    BINDINGS = bindings(SIDEWAYS)
    header_rows = 1

    def __init__(self, *, empty: str, id: str | None = None) -> None:
        super().__init__(id=id)
        self.empty = empty
        self.names: Sequence[str] = ()
        self.titles: Sequence[str] = ()
        self._cell: Callable[[int, int], Piece] = lambda _row, _column: ("", "")
        self._rows: Sequence[int] = ()  # that the filter lets through
        self._columns: Sequence[int] = ()
        self._at = 0  # of these columns
        self._first = 0  # the leftmost in sight
        self._widths: list[int] = []

    def show(self, names: Sequence[str], titles: Sequence[str], cell: Callable[[int, int], Piece]) -> None:
        """Show other cells; the cursor stays on the row of the same name."""
        name = self.names[self._rows[self.cursor]] if self.cursor < len(self._rows) else ""
        self.names, self.titles, self._cell = names, titles, cell
        rows = range(len(names))
        self._widths = [
            column_width(title, (cell(row, column)[0] for row in rows)) + 2
            for column, title in enumerate(titles)
        ]
        self._narrow()
        kept = [names[row] for row in self._rows]
        self.lines_changed(cursor=kept.index(name) if name in kept else None)

    @property
    def place(self) -> tuple[int, int] | None:
        if not self._rows or not self._columns:
            return None
        return self._rows[min(self.cursor, len(self._rows) - 1)], self._columns[self._at]

    # -- filter -----------------------------------------------------------------------------------------------

    def set_filter(self, text: str) -> Filter:
        """Show the rows and columns whose names match; when no row does, all rows, and the same with columns."""
        self.filter = read_filter(text)
        self._narrow()
        self.lines_changed(cursor=0)
        return self.filter

    def _narrow(self) -> None:
        test = self.filter.test
        rows, columns = range(len(self.names)), range(len(self.titles))
        self._rows, self._columns = rows, columns
        if test is not None:
            kept = [row for row in rows if test(self.names[row])]
            among = [column for column in columns if test(self.titles[column])]
            self._rows = kept or (rows if among else ())
            self._columns = among or (columns if kept else ())
        self._at = max(0, min(self._at, len(self._columns) - 1))
        self._first = min(self._first, self._at)

    # -- moving -----------------------------------------------------------------------------------------------

    def action_sideways(self, step: int) -> None:
        at = max(0, min(self._at + step, len(self._columns) - 1))
        if at != self._at:
            self._at = at
            self.refresh()
            self.post_message(self.Moved(self, self.cursor))

    def _in_sight(self) -> list[int]:
        """Return the columns that there is room for, so that the current one is among them."""
        self._first = min(self._first, self._at)
        while True:
            room = self.size.width - self._name_width()
            found: list[int] = []
            for column in self._columns[self._first :]:
                room -= self._widths[column]
                if room < 0 and found:
                    break
                found.append(column)
            if self._at < self._first + len(found) or not found:
                return found
            self._first += 1

    def _name_width(self) -> int:
        return name_width(self.names, "namespace") + 1

    # -- drawing ----------------------------------------------------------------------------------------------

    def line_count(self) -> int:
        return max(1, len(self._rows))

    def header(self, row: int) -> Line:
        here, shown, count = self.place, self._in_sight(), len(self._columns)
        first = self._columns.index(shown[0]) + 1 if shown else 0
        place = tr("{count} of {count2}", count=f"{first}-{first + len(shown) - 1}", count2=count)
        pieces: list[Piece] = [(padded(place if len(shown) < count else "", self._name_width()), "dim")]
        for column in shown:
            width = self._widths[column]
            title = padded(f" {cut(one_line(self.titles[column]), width - 2, middle=True)}", width)
            pieces.append((title, "strong" if here is not None and column == here[1] else "head"))
        return pieces

    def line(self, index: int) -> Line:
        if not self._rows:
            return [(tr(self.empty) if not self.names else tr("No match. Esc clears the filter."), "dim")]
        row, width = self._rows[index], self._name_width()
        pieces: list[Piece] = [
            (padded(cut(one_line(self.names[row]), width - 1, middle=True), width), "name")
        ]
        here = self.place
        for column in self._in_sight():
            text, tone = self._cell(row, column)
            marked = here == (row, column) and len(self._columns) > 1
            text = padded(f"[{text}]" if marked else f" {text}", self._widths[column])
            pieces.append((text, tone))
        return pieces

    def plain(self, index: int) -> str:
        if not self._rows:
            return ""
        row = self._rows[index]
        cells = (self._cell(row, column)[0] for column in self._columns)
        return "  ".join([self.names[row], *cells])


class GridScreen(BaseScreen):
    """Fills while it is computed. Enter shows the sources of a cell, and why some cannot connect.

    The rows are the Services, or the sources where these are more.
    """

    mode = "reach"
    enter = "who and why"
    topic, doing = "grid", Phrase("tracing to all Services")
    file_forms = (".csv", ".html", ".json", ".txt")
    commands: ClassVar[tuple[Command, ...]] = (
        Command("grid.by", "B", "Group sources by namespace, subnet, node or pod", "group by", action="by"),
        filter_command("grid", Phrase("Filter rows and columns (regex)")),
    )

    def __init__(self, sources: str = "") -> None:
        """Trace from the ``sources`` that a regular expression selects, or from all."""
        super().__init__()
        self.sources = sources
        self.columns: list[GridColumn] = []
        self.grouping: Grouping = "pod" if sources else "namespace"
        self._wanted = 0

    def crumbs(self) -> Sequence[str]:
        return (
            (tr("reachable from {value}", value=self.sources.strip("^$")),)
            if self.sources
            else super().crumbs()
        )

    def body(self) -> Iterable[Widget]:
        yield CellGrid(empty="A packet to each Service is traced from every pod and VM.", id="grid")

    @property
    def grid(self) -> CellGrid:
        return self.query_one(CellGrid)

    def load(self, *, fresh: bool = False) -> None:
        self.columns = []
        self.taken_at = 0.0
        super().load(fresh=fresh)

    def fetch(self, session: Session, cancel: Cancel, *, fresh: bool) -> None:
        from ko_tui.backend.tracing.grid import reach_grid, targets

        wanted, test = targets(session, cancel=cancel), read_filter(self.sources).test or bool
        self.heard(cancel, wanted)
        with beside_keys():
            for column in reach_grid(
                session, wanted, is_source=lambda end: bool(test(end.key)), cancel=cancel
            ):
                self.heard(cancel, column)

    def arrived(self, answer: None) -> None:
        self._show()

    def progressed(self, part: GridColumn | list[Target]) -> None:
        if isinstance(part, list):
            self._wanted = len(part)
        else:
            self.columns.append(part)
        self._show()

    def _show(self) -> None:
        from ko_tui.backend.tracing.grid import groups

        names, titles = groups(self.columns, self.grouping), [column.target.title for column in self.columns]
        self._turned = len(names) <= self._wanted

        def cell(row: int, column: int) -> Piece:
            service, name = self._behind(row, column)
            text, tone = cell_piece(service.cells(self.grouping).get(name))
            return f"{text}  {self._why(service, name)}" if len(names) == 1 else text, tone

        self._names = names
        self.grid.show(*((titles, names) if self._turned else (names, titles)), cell)
        count = Phrase("{done:,} of {count:,} Services", done=len(self.columns), count=self._wanted)
        self.had(count, self.taken_at or None)  # another grouping is no new result
        self.show_details()

    async def action_back(self) -> None:
        """Stop the work; when nothing is being traced, clear the filter or close the screen."""
        if self.cancel_question("grid"):
            self.tell("Stopped. Press r to start again.", "warn")
        else:
            await super().action_back()

    def action_by(self) -> None:
        from ko_tui.backend.tracing.grid import GROUPINGS

        self.grouping = GROUPINGS[(GROUPINGS.index(self.grouping) + 1) % len(GROUPINGS)]
        self._show()

    def _here(self) -> tuple[GridColumn, str] | None:
        """Return the Service and the group of sources under the cursor."""
        return self._behind(*self.grid.place) if self.grid.place is not None else None

    def _behind(self, row: int, column: int) -> tuple[GridColumn, str]:
        service, group = (row, column) if self._turned else (column, row)
        return self.columns[service], self._names[group]

    def _why(self, column: GridColumn, name: str) -> str:
        return column.problem or why_words(column, self.grouping, name)

    def show_details(self) -> None:
        """Tell at the foot why sources of the cell cannot connect."""
        here = self._here()
        if here is None:
            self.tell(next((column.problem for column in self.columns), ""))
            return
        column, name = here
        why = self._why(column, name)
        target: Piece = (f"{name} -> {column.target.title}: ", "name")
        self.tell_pieces(
            [target, cell_piece(column.cells(self.grouping).get(name)), (f"  {why}" if why else "", "")]
        )

    def open_line(self) -> None:
        here = self._here()
        found = here[0].of(self.grouping, here[1]) if here is not None else []
        if here is not None and len(found) > 1:
            self.app.push_screen(ReachScreen(here[0].target.request, found, here[1]))
        elif here is not None and found:
            self.open_trace(_request_of(found[0], here[0].target.request))

    def object_here(self) -> Found:
        """Return the object that stops most packets of the cell."""
        here = self._here()
        found = here[0].of(self.grouping, here[1]) if here is not None else ()
        things = [one.thing for one in found if one.thing is not None]
        return max(things, key=things.count) if things else None

    # -- what is copied and saved -----------------------------------------------------------------------------

    def file_text(self, path: Path) -> str:
        if path.suffix == ".csv":
            return grid_csv(self.columns, self.grouping)
        if path.suffix == ".html":
            label = self.session.source.info.label if self.session is not None else ""
            return grid_html(self.columns, self.grouping, label)
        if path.suffix == ".json":
            return self.raw_text()[0] + "\n"
        return "\n".join(plain(line) for line in grid_lines(self.columns, self.grouping, 160)) + "\n"

    def raw_text(self) -> tuple[str, str]:
        from ko_tui.backend.tracing.grid import grid_json

        return json_text(grid_json(self.columns, self.grouping), indent=2), "plain"

    def exact_commands(self) -> list[str]:
        return [
            f"ko-tui reach --by {self.grouping} --from {shlex.quote(self.sources)}".removesuffix(" --from ''")
        ]
