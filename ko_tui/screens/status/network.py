"""The tree of all VPCs and subnets, as the Status screen has read them."""

from collections.abc import Callable, Iterable, Sequence
from typing import ClassVar, Self

from textual.widget import Widget

from ko_tui.render.folding import FRAME
from ko_tui.render.lines import text_lines
from ko_tui.render.status.items import Block, StatusItem
from ko_tui.screens.frame.base import BaseScreen
from ko_tui.screens.frame.object_menu import ObjectMenus
from ko_tui.screens.frame.text import FIND
from ko_tui.texts.i18n import N_, tr
from ko_tui.widgets.block_list import BlockList
from ko_tui.widgets.commands import Command
from ko_tui.widgets.menu import Menu, command_actions
from ko_tui.widgets.panel import ListPanel
lazy from ko_tui.render.status.network import NetworkTree


class NetworkScreen(BaseScreen):
    """It reads nothing: ``latest`` returns the last tree of the Status screen, with the time of its reading."""

    mode = "status"
    crumb = N_("Network")
    transient = True
    legend = {"✖ ▲": N_("a problem of the VPC, the subnet or one of its pods"), "■": N_("used addresses")}
    commands: ClassVar[tuple[Command[Self], ...]] = (FIND,)

    def __init__(self, latest: Callable[[], tuple[NetworkTree | None, float]]) -> None:
        super().__init__()
        self.entries: BlockList[StatusItem] = BlockList(self._draw)
        self._latest = latest
        self._tree: NetworkTree | None = None
        self._object_menus = ObjectMenus(self)

    def body(self) -> Iterable[Widget]:
        yield ListPanel(self.entries, title=tr("VPCs and subnets, with their used addresses"))

    def set_up(self) -> None:
        if self.session and self.session.live and self.ko.timing.status_refresh:
            self.set_interval(self.ko.timing.status_refresh, self.load)

    def hints(self) -> Sequence[tuple[str, str]]:
        return *super().hints(), ("esc", tr("back"))

    def load(self, *, fresh: bool = False) -> None:
        tree, taken_at = self._latest()
        if taken_at != self.taken_at:
            self._tree = tree
            self.mark_loaded(tree.counts() if tree else "", taken_at)
            self._draw()

    def action_refresh(self) -> None:
        self.load()
        self.notices.explain_key(tr("This is the last result of Status. Press Esc, then r to refresh it."))

    def _draw(self) -> None:
        view = self.entries
        text = tr("The cluster has none.") if self._tree else tr("The subnets were not read.")
        none: Block = StatusItem("network"), text_lines(text, tone="dim")
        blocks = (self._tree.blocks(self.app.size.width - FRAME) if self._tree else []) or [none]
        keys = [item.key for item, _ in blocks]
        if view.selected and view.selected.key in keys:
            view.block = keys.index(view.selected.key)
        view.show_blocks(blocks)
        self.row_changed()

    def row_menu(self) -> Menu:
        item = self.entries.selected
        general = command_actions("text.filter", "app.copy", "app.save")
        if item is None or item.object is None:
            return Menu(tr("Network"), general)
        menu = self._object_menus.of(item.object, item.note)
        return menu._replace(actions=[*menu.actions, *general])
