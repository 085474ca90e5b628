"""The layout of the Status screen: banner, tiles, problems, drops and changes."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from textual.app import ComposeResult
from textual.containers import Horizontal
from textual.widget import Widget

from ko_tui.render.status.banner import Headline
from ko_tui.render.status.heights import BORDER
from ko_tui.texts.i18n import N_, tr
from ko_tui.widgets.panel import Group, Panel
from ko_tui.widgets.status import BlockList, StatusBanner, StatusPart, Summary

if TYPE_CHECKING:
    from ko_tui.backend.commands.drops.counters import RuleDrops
    from ko_tui.ovn.explain.changes.northbound import ObjectChange
    from ko_tui.render.status.model import StatusModel
    from ko_tui.render.status.problems import ListedProblem

TILES = {
    "databases": N_("Databases"),
    "control": N_("Control plane"),
    "nodes": N_("Nodes"),
    "pods": N_("Pods"),
}
CHECKING = N_("Checking cluster health…")


class Board(Group):
    """Draws a StatusModel. Until it has one, only the banner and the empty list are shown."""

    def __init__(self) -> None:
        super().__init__(classes="-empty")
        self.model: StatusModel | None = None
        self.banner = StatusBanner()
        self.tiles = [Summary(self._draw_tile, id=name) for name in TILES]
        self.problems: BlockList[ListedProblem] = BlockList(self._draw_problems, id="problems")
        self.drops: BlockList[RuleDrops] = BlockList(self._draw_drops, id="dropping")
        self.changes: BlockList[ObjectChange] = BlockList(self._draw_changes, id="changed")
        self._last_tile = self.tiles[0]

    def compose(self) -> ComposeResult:
        self.show_waiting()
        yield self.banner
        with Horizontal(id="tiles"):
            for tile, title in zip(self.tiles, TILES.values(), strict=True):
                yield Panel(tile, title=title)
        yield Panel(self.problems, title=tr("Problems"), id="problems-panel")
        yield Panel(self.drops, title=tr("Dropping now"), id="drops-panel")
        yield Panel(self.changes, title=tr("Changed"), id="changes-panel")

    def show(self, model: StatusModel) -> None:
        """Draw all parts."""
        self.model = model
        self.remove_class("-empty")
        self.banner.show(model.headline())
        self.problems.set_items(model.entries, lambda entry: entry.subject)
        self.drops.set_items(model.drops, lambda drops: drops.key)
        self.changes.set_items(model.listed_changes, lambda change: (change.time, change.object.path))
        for part in (*self.tiles, self.problems, self.drops, self.changes):
            part.draw(part)

    def show_waiting(self, reason: str = CHECKING) -> None:
        """Show why the first result is missing."""
        self.banner.show(Headline("checking" if reason == CHECKING else "unknown", tr(reason)))

    @property
    def selected(self) -> ListedProblem | None:
        """The problem under the cursor."""
        return self.problems.selected

    def on_resize(self) -> None:
        self._share_height()

    def on_status_part_left(self, message: StatusPart.Left) -> None:
        """Move the focus: sideways through the tiles, and up and down between them and the lists."""
        message.stop()
        if isinstance(message.part, Summary) and message.part in self.tiles:
            index = self.tiles.index(message.part) + message.columns
            self._last_tile = self.tiles[index % len(self.tiles)]
        parts: Sequence[StatusPart] = (self._last_tile, self.problems, self.drops, self.changes)
        rows = [part for part in parts if part.region]
        if message.columns or message.part not in rows:
            target = rows[0] if rows else message.part
        else:
            target = rows[max(0, min(rows.index(message.part) + message.rows, len(rows) - 1))]
        self.screen.set_focus(target)

    def _share_height(self) -> None:
        if self.model is None or not self.size:
            return
        heights = self.model.heights(self.problems.text_width, self.size.height, self.problems.block)
        _set_height(self.banner, heights.banner)
        _set_height(self.query_one("#tiles"), heights.tiles, BORDER)
        _set_height(self.query_one("#drops-panel"), heights.drops, BORDER)
        _set_height(self.query_one("#changes-panel"), heights.changes, BORDER)

    def _draw_tile(self, part: StatusPart) -> None:
        if self.model is None or not part.size:
            return
        tile = self.model.tile(part.id or "", *part.size)
        part.show_changed(tile.lines)
        panel = _set_footer(part, tile.footer)
        panel.update_classes({f"-{state}": state == tile.state for state in ("critical", "warning")})

    def _draw_problems(self, part: StatusPart) -> None:
        if self.model is None:
            return
        self._share_height()
        height = part.outer_size.height
        blocks = self.model.problem_blocks(self.problems.text_width, height, self.problems.block)
        self.problems.show_blocks(blocks, self.model.no_problems())
        _set_footer(part, self.model.list_footer(overflows=sum(map(len, blocks)) > height))

    def _draw_drops(self, part: StatusPart) -> None:
        if self.model is not None and part.size:
            rows = self.model.drop_rows(self.drops.text_width)
            self.drops.show_blocks([[row] for row in rows], self.model.no_drops())
            _set_footer(part, self.model.drops_footer(part.size.height))

    def _draw_changes(self, part: StatusPart) -> None:
        if self.model is not None and part.size:
            rows = self.model.change_rows(self.changes.text_width)
            self.changes.show_blocks([[row] for row in rows], self.model.no_changes())
            panel = part.query_ancestor(Panel)
            panel.set_titles(self.model.changes_title(), panel.titles[1])


def _set_height(widget: Widget, rows: int, extra: int = 0) -> None:
    """Give a widget its rows and some extra ones; hide it for 0 rows."""
    widget.display = rows > 0
    if widget.styles.height is None or widget.styles.height.cells != rows + extra:
        widget.styles.height = rows + extra


def _set_footer(part: StatusPart, footer: str) -> Panel:
    """Show ``footer`` in the border around a part, and return that panel."""
    panel = part.query_ancestor(Panel)
    panel.set_titles(panel.titles[0], footer)
    return panel
