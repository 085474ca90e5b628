"""The Status screen before its first result: the control plane, without a tick or a verdict."""

from __future__ import annotations

from ko_tui.backend.commands.status.overview import Overview
from ko_tui.backend.commands.status.preview import StatusPreview
from ko_tui.render.lines import Line, cut_line
from ko_tui.render.status.banner import Headline
from ko_tui.render.status.heights import Heights
from ko_tui.render.status.model import StatusModel
from ko_tui.render.status.problems import Assessment, ListedProblem
from ko_tui.render.status.signs import sign, signed
from ko_tui.render.status.tiles import Tile
from ko_tui.texts.i18n import tr


class PreviewModel(StatusModel):
    """Shows a preview in the places that the result will have."""

    def __init__(self, preview: StatusPreview) -> None:
        overview = Overview(preview.health.taken_at, preview.health, preview.health)
        super().__init__(overview)
        self.assessment = Assessment(overview, list(map(ListedProblem, preview.health.findings)))
        self._preview = preview

    def _full_heights(self) -> Heights:
        return super()._full_heights()._replace(drops=0, changes=0)

    def headline(self) -> Headline:
        return Headline("checking", tr("Partial result: only the control plane is checked so far"))

    def tile(self, name: str, width: int, height: int) -> Tile:
        tile = super().tile(name, width, height)
        if name in ("databases", "control"):
            lines = [[sign("info") if piece == sign("ok") else piece for piece in row] for row in tile.lines]
            return tile._replace(lines=[*lines])
        line = self._ready_nodes() if name == "nodes" else None
        line = line or signed("info", tr("not checked"))
        return Tile([cut_line(line, width)], tile.state, "" if tile.state == "ok" else tile.footer)

    def _ready_nodes(self) -> Line | None:
        total = self._preview.node_count
        ready = self._preview.ready_nodes
        text = tr("{count} ready", count=f"{ready:,}/{total:,}")
        return signed("info" if ready == total else "warning", text) if total else None

    def list_footer(self, *, overflows: bool) -> str:
        return tr("{count:,} found so far", count=len(self.entries)) if self.entries else ""

    def no_problems(self) -> Line:
        return signed("info", tr("No result yet."))
