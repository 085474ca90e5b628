"""The Status screen before its first result: the control plane, without a tick or a verdict."""

from collections.abc import Iterator

from ko_tui.backend.commands.status.overview import Overview
from ko_tui.backend.commands.status.preview import StatusPreview
from ko_tui.render.status.banner import Headline
from ko_tui.render.status.items import Block
from ko_tui.render.status.model import StatusModel
from ko_tui.render.status.problems import Assessment, ListedProblem
from ko_tui.render.status.summary import Figure
from ko_tui.texts.i18n import tr


class PreviewModel(StatusModel):
    """Shows a preview in the places that the result will have."""

    def __init__(self, preview: StatusPreview) -> None:
        overview = Overview(preview.health.taken_at, preview.health, preview.health, is_checking=True)
        super().__init__(overview)
        self.assessment = Assessment(overview, list(map(ListedProblem, preview.health.findings)))
        self._preview = preview

    def headline(self) -> Headline:
        return Headline("checking", tr("Partial result: only the control plane is checked so far"))

    def has_ticks(self) -> bool:
        return False

    def figures(self) -> list[Figure]:
        total = self._preview.node_count
        ready = self._preview.ready_nodes
        text = tr("{count} ready", count=f"{ready:,}/{total:,}") if total else tr("not checked")
        return [*super().figures()[:-1], Figure(tr("nodes"), text, "info" if ready == total else "warning")]

    def drop_blocks(self, width: int, most: int) -> Iterator[Block]:
        return iter(())

    def change_blocks(self, width: int, height: int) -> Iterator[Block]:
        return iter(())
