"""The map of the network: VPCs, subnets, gateways and physical networks, with their problems."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, ClassVar

from textual import events
from textual.widget import Widget

from ko_tui.backend.commands.map.entry import MapEntry, distinct_problems, is_serious
from ko_tui.backend.commands.map.query import MapResult, NetworkMap
from ko_tui.backend.commands.query import to_json
from ko_tui.i18n import N_, plural, tr
from ko_tui.render.lines import Line, plain
from ko_tui.render.map import MapRow, entry_key, map_lines, map_rows, wrapped_rows
from ko_tui.screens.frame.base import BaseScreen
from ko_tui.screens.frame.screen_query import run_query
from ko_tui.screens.frame.table import filter_command
from ko_tui.util.escaping import json_text
from ko_tui.util.filters import Filter, read_filter
from ko_tui.widgets.commands import Command, object_command
from ko_tui.widgets.line_view import LineView
from ko_tui.widgets.panel import ListPanel
from ko_tui.widgets.shortcuts import Shortcut

if TYPE_CHECKING:
    from ko_tui.backend.access.cluster.connection import Cluster
    from ko_tui.backend.access.source import Cancel
    from ko_tui.screens.frame.links import ObjectLookup


MAX_OPEN_LINES = 40  # a longer map starts with its VPCs closed


class MapView(LineView):
    """The map as a tree whose top-level entries can be closed."""

    def __init__(self, *, id: str | None = None) -> None:
        super().__init__(id=id)
        self.entries: Sequence[MapEntry] = ()
        self.closed: set[str] = set()
        self._rows: list[MapRow] = []
        self._width = 0

    def show(self, entries: Sequence[MapEntry]) -> None:
        """Show another map. A large one begins with one line for each VPC."""
        if not self.entries and sum(1 for entry in entries for _ in entry.walk()) > MAX_OPEN_LINES:
            self.closed = {entry_key(entry) for entry in entries}
        self.entries = entries
        self._draw()

    def _draw(self, cursor: int | None = None) -> None:
        self._width = self.size.width
        rows = map_rows(self.entries, self._width, closed=self.closed, test=self.filter.test)
        self._rows = wrapped_rows(rows, self._width - self.styles.scrollbar_size_vertical)
        self.lines_changed(cursor=cursor)

    def on_resize(self, event: events.Resize) -> None:
        if self.size.width != self._width:
            self._draw()
        super().on_resize(event)

    @property
    def current(self) -> MapEntry | None:
        return self._rows[self.cursor].entry if self.cursor < len(self._rows) else None

    @property
    def is_closed(self) -> bool:
        """Whether the current line is a closed entry."""
        current = self.current
        return current is not None and not self.filter.words and entry_key(current) in self.closed

    def set_filter(self, text: str) -> Filter:
        """Show entries that match, with those around and below them."""
        self.filter = read_filter(text)
        self.pattern = self.filter.pattern
        self._draw(cursor=0)
        return self.filter

    def toggle(self) -> None:
        """Close or open the top-level entry that contains the cursor."""
        current = self.current
        top = next((top for top in self.entries if any(entry is current for entry in top.walk())), None)
        if top is not None:
            self.closed ^= {entry_key(top)}
            self._draw()
            self.move_to(next(index for index, row in enumerate(self._rows) if row.entry is top))

    def toggle_all(self) -> None:
        """Open all entries; when all are open, close them."""
        current = self.current
        self.closed = set() if self.closed else {entry_key(entry) for entry in self.entries}
        self._draw()
        self.move_to(next((index for index, row in enumerate(self._rows) if row.entry is current), 0))

    def has_no_rows(self) -> bool:
        return not self._rows

    def line_count(self) -> int:
        return len(self._rows) or len(self.empty_lines())

    def empty_text(self) -> str:
        return tr("No match. Esc clears the filter.") if self.entries else tr("Reading VPCs and subnets.")

    def line(self, index: int) -> Line:
        if not self._rows:
            return self.empty_lines()[index]
        return self._rows[index].line

    def selectable(self, index: int) -> bool:
        return not self._rows or self._rows[index].entry is not None


class MapScreen(BaseScreen):
    """The map. Enter opens the object of a line."""

    mode = "map"
    enter_hint = N_("open")
    topic = "map"
    activity = N_("reading VPCs and subnets")
    file_suffixes = (".txt", ".json")
    commands: ClassVar[tuple[Command, ...]] = (
        Command("map.trace", Shortcut.TRACE, N_("Trace a packet from here"), N_("trace from")),
        Command("map.pods", None, N_("Show the pods of this subnet or VPC")),
        Command("map.fold", Shortcut.UNFOLD, N_("Collapse or expand this VPC"), N_("fold")),
        Command("map.fold-all", None, N_("Collapse or expand all VPCs")),
        object_command("map"),
        filter_command("map"),
    )

    def __init__(self) -> None:
        super().__init__()
        self.result = MapResult((), ok=None)

    def body(self) -> Iterable[Widget]:
        yield ListPanel(MapView(id="map"), title=tr("VPCs, subnets and physical networks"))

    @property
    def map(self) -> MapView:
        return self.query_one(MapView)

    def fetch(self, session: Cluster, cancel: Cancel, *, fresh: bool) -> MapResult:
        return run_query(self, NetworkMap(), session, cancel)

    def show_result(self, result: MapResult) -> None:
        self.result = result
        self.map.show(result.entries)
        serious = [is_serious(problem) for problem in distinct_problems(result.entries)]
        count = plural(sum(serious), "{count} problem", "{count} problems", none="no problems")
        if serious and not any(serious):
            count = plural(len(serious), "{count} warning", "{count} warnings")
        self.mark_loaded(tr("state unknown") if result.ok is None else count)

    def current_object(self) -> ObjectLookup:
        return self.map.current.ref if self.map.current is not None else None

    def activate_line(self) -> None:
        if self.map.is_closed:
            self.map.toggle()
        else:
            self.inspector.action_object()

    def action_trace(self) -> None:
        entry = self.map.current
        if entry is not None and entry.sender:
            self.navigator.begin_visit("trace", f"from {entry.sender}")
        else:
            self.notices.warn(tr("No running pod here. Choose a subnet with ports."))

    def action_pods(self) -> None:
        entry = self.map.current
        if entry is not None and entry.kind in ("subnet", "vpc"):
            self.navigator.begin_visit("pods", f"/{entry.name}")
        else:
            self.notices.warn(tr("Choose a subnet or VPC."))

    def action_fold(self) -> None:
        self.map.toggle()

    def action_fold_all(self) -> None:
        self.map.toggle_all()

    def save_text(self) -> str:
        return "\n".join(plain(line).rstrip() for line in map_lines(self.result.entries, 120)) + "\n"

    def file_text(self, path: Path) -> str:
        return self.raw_text()[0] + "\n" if path.suffix == ".json" else self.save_text()

    def raw_text(self) -> tuple[str, str]:
        return json_text(to_json(self.result), indent=2), "plain"

    def exact_commands(self) -> list[str]:
        return ["ko-tui map"]
