"""The table of the Pods screen: its rows, alone or in groups."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace  # noqa: TID251  # msgspec is loaded after the first paint

from ko_tui.backend.commands.pod_states.cell_titles import CELL_TITLES
from ko_tui.render.cells import CellWriter
from ko_tui.render.lines import Line
from ko_tui.render.status.signs import RANKS
from ko_tui.screens.pods.columns import default_columns, optional_columns, sized_columns
from ko_tui.screens.pods.filter import parse_pod_filter
from ko_tui.screens.pods.groups import GroupKey, Outline, PodGroup, make_groups
from ko_tui.screens.pods.rows import MARGIN, RowWriter
from ko_tui.texts.i18n import N_, tr
from ko_tui.util.filters import Filter
from ko_tui.widgets.line_table import SAMPLE_ROWS
from ko_tui.widgets.live_table import LiveTable
lazy from ko_tui.backend.access.cluster.endpoints import Endpoint
lazy from ko_tui.backend.access.cluster.inventory import object_id
lazy from ko_tui.backend.access.kinds.subnets import Subnet
lazy from ko_tui.backend.commands.pod_states.cells import PodCells

REGROUP_SECONDS = 3.0  # until the groups of a long list follow its changes
_KIND_ORDER = {"node": 1, "service": 2}  # pods come first


class PodTable(LiveTable["Endpoint"]):
    """``states`` are the cells by endpoint key. While it is grouped, a line is a position in ``entries``."""

    def __init__(self, states: Mapping[str, PodCells]) -> None:
        super().__init__(
            default_columns(states),
            identity=lambda row: (row.kind, row.key),
            group=_object_id,
            default_sort_key=lambda row: (self._ranks.get(row.key, len(RANKS)), _api_server_order(row)),
            optional_columns=optional_columns(),
            empty=N_("Waiting for the cluster's pods."),
            id="endpoints",
        )
        self.states = states
        self.folds_hosts = True
        self._is_checked = False  # all checks of the rows have finished once
        self.folded = 0  # pods on the host network that are not listed
        self._ranks: dict[str, int] = {}  # of the marked rows
        self.by = ""  # a key of GROUP_FIELDS, or "" for a plain list
        self.subnets: Mapping[str, Subnet] = {}
        self.entries: Sequence[PodGroup | Endpoint] = ()
        self._choices: dict[GroupKey, bool] = {}
        self._writer = RowWriter(self._cells, {})
        self._is_regroup_due = False
        self._layout_key: object = None

    @property
    def entry(self) -> PodGroup | Endpoint | None:
        """The group or row under the cursor."""
        if not self.by:
            return super().current
        return self.entries[self.cursor] if self.cursor < len(self.entries) else None

    @property
    def current(self) -> Endpoint | None:
        entry = self.entry
        return None if isinstance(entry, PodGroup) else entry

    @property
    def current_group(self) -> PodGroup | None:
        entry = self.entry
        return entry if isinstance(entry, PodGroup) else None

    def show(
        self, rows: Sequence[Endpoint], haystack: list[str] | None = None, *, follow: bool = False
    ) -> None:
        self._layout_key = None
        super().show(rows, haystack, follow=follow)

    def read_again(self, has_changed: Callable[[Endpoint], bool] = lambda _row: True) -> None:
        ranks = {key: RANKS[row.state.severity] for key, row in self.states.items() if row.is_marked}
        if ranks != self._ranks:
            self._ranks = ranks
            self._sort()
        super().read_again(has_changed)

    def mark_checked(self) -> None:
        """Record that all checks have finished, so an empty list of problems is final."""
        self._is_checked = True
        if self.has_no_rows():
            self.lines_changed()

    def empty_text(self) -> str:
        if len(self.rows) and not self._is_checked and parse_pod_filter(self.typed).problems:
            return tr("No problem so far. Some checks have not finished.")
        return super().empty_text()

    def _sort(self) -> None:
        super()._sort()
        if self.sorted_by < 0 and self._ranks:
            self.order = sorted(self.order, key=self._key())

    def _narrow(self, previous: Filter | None) -> None:
        """Apply the filter. The plain list of all rows leaves out the healthy pods on the host network."""
        super()._narrow(None if self.folded else previous)
        count = len(self.matching)
        if self.folds_hosts and not (self.by or self.narrowed):
            self.matching = [index for index in self.matching if not self._is_foldable(self.rows[index])]
        self.folded = count - len(self.matching)

    def _is_foldable(self, row: Endpoint) -> bool:
        return row.host_network and row.kind == "pod" and row.key not in self._ranks

    def group_by(self, by: str) -> None:
        """Group the rows, or with "" list them, and go to the first line."""
        self.by = by
        self.entries = ()
        self._choices = {}
        self._narrow_again()
        self.lines_changed(cursor=0)
        self.move_to(0)

    def toggle_group(self, group: PodGroup) -> None:
        """Unfold or fold a group."""
        self._choices[group.key] = not group.is_open
        self.lines_changed()

    def toggle_all(self) -> None:
        """Fold all groups if any lists a row, else unfold them."""
        groups = [entry for entry in self.entries if isinstance(entry, PodGroup)]
        unfolds = len(groups) == len(self.entries)
        self._choices = {leaf.key: unfolds for group in groups for leaf in group.children or [group]}
        self.lines_changed()

    def select(self, key: str | GroupKey) -> None:
        """Move the cursor to the row or group with a key. This unfolds the group of a row."""
        for group in [entry for entry in self.entries if isinstance(entry, PodGroup) and not entry.is_open]:
            if any(member.key == key for member in group.members):
                self.toggle_group(group)
        entries = self.entries or self.shown()
        self.move_to(next((line for line, entry in enumerate(entries) if entry.key == key), self.cursor))

    def select_first_row(self) -> None:
        """Move the cursor to the first line that is not a group."""
        rows = (line for line, entry in enumerate(self.entries) if not isinstance(entry, PodGroup))
        self.move_to(next(rows, 0))

    def lines_changed(self, *, cursor: int | None = None) -> None:
        super().lines_changed(cursor=self._regroup() if self.by else cursor)

    def _keep_cursor_on(self, cursor_index: int) -> None:
        if not self.by:
            super()._keep_cursor_on(cursor_index)
        elif self.count <= SAMPLE_ROWS:
            self.lines_changed()
        elif not self._is_regroup_due:
            self._is_regroup_due = True
            self.set_timer(REGROUP_SECONDS, self.lines_changed)

    def _regroup(self) -> int:
        """Make the entries again. Return the line of the selected one, or of the nearest above it that is left."""
        self._is_regroup_due = False
        above = self.entries[: self.cursor + 1]
        groups = make_groups(self.by, self.shown(), self.states, self.subnets, with_empty=not self.narrowed)
        self.entries = Outline(self._choices, self.page, self.current).entries(groups)
        lines = {entry.key: line for line, entry in enumerate(self.entries)}
        return next((lines[entry.key] for entry in reversed(above) if entry.key in lines), 0)

    def visible_rows(self) -> list[Endpoint]:
        if not self.by:
            return super().visible_rows()
        return [entry for entry in self.entries[self.visible_lines] if not isinstance(entry, PodGroup)]

    def widths(self) -> tuple[int, ...]:
        """Return the widths. They do not depend on states, on the order or on the filter."""
        key = self.size.width, self.columns, self.by, bool(self.rows)
        if key != self._layout_key:
            self._layout_key = key
            columns = sized_columns(self.columns, self.by, self.size.width, is_custom=self.has_custom_columns)
            titled = [
                replace(column, title="") if column.title in CELL_TITLES.values() else column
                for column in columns
            ]
            sample = [*self.rows[:SAMPLE_ROWS], *self.rows[SAMPLE_ROWS :: len(self.rows) // SAMPLE_ROWS + 1]]
            self._cells = CellWriter(titled, sample, self.size.width - MARGIN - 1, max_gap=1)
            sizes = zip(columns, self._cells.widths, strict=True)
            self._writer = RowWriter(self._cells, {column.title: size + 1 for column, size in sizes if size})
        return self._cells.widths

    @property
    def has_cells(self) -> bool:
        """Whether it shows the cells of its rows."""
        self.widths()
        return self._writer.has_cells

    def header(self, row: int) -> Line:
        self.widths()
        arrows = {self.sorted_by: "v" if self.reversed else "^"}
        titles = {column.title: arrows.get(n, "") + tr(column.title) for n, column in enumerate(self.columns)}
        return self._writer.header(titles)

    def wrapped_lines(self, available: int) -> list[tuple[int, Line]]:
        return []  # the card below the list has what is cut

    def line_count(self) -> int:
        return len(self.entries) or super().line_count()

    def line(self, index: int) -> Line:
        if not (self.entries or len(self.matching)):
            return super().line(index)
        self.widths()
        entry = self.entries[index] if self.entries else self.rows[self.matching[index]]
        if isinstance(entry, PodGroup):
            return self._writer.group(entry)
        return self._writer.row(entry, self.states.get(entry.key))

    def plain(self, index: int) -> str:
        return "".join(text for text, _ in self.line(index)) if self.by else super().plain(index)


def _api_server_order(endpoint: Endpoint) -> tuple[int, str]:
    return _KIND_ORDER.get(endpoint.kind, 0), f"{endpoint.namespace}/{endpoint.name}"


def _object_id(endpoint: Endpoint) -> str:
    return object_id(endpoint)
