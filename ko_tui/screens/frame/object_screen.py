"""The view of an object: its checks, its neighbours, its fields, and the messages that name it."""

from __future__ import annotations

import shlex
from collections.abc import Iterable, Sequence
from typing import TYPE_CHECKING, ClassVar, cast

from msgspec.structs import replace
from textual.widget import Widget

from ko_tui.backend.commands.why.objects import ObjectReport, ServiceReport
from ko_tui.backend.commands.why.query import Why
from ko_tui.backend.network.policies.decoding import POLICY_KINDS
from ko_tui.render.blocks import block_lines
from ko_tui.render.cells import share_rows
from ko_tui.render.folding import FRAME, folded
from ko_tui.render.lines import Line, plain
from ko_tui.render.object_view import (
    MESSAGES_TITLE,
    NEIGHBOURS_TITLE,
    SETTINGS_TITLE,
    view_sections,
)
from ko_tui.render.page import Page
from ko_tui.render.why import render_why
from ko_tui.screens.frame.output import OutputScreen
from ko_tui.screens.frame.text import FIND
from ko_tui.screens.pods.links import open_policy, rows_of
from ko_tui.texts.i18n import N_, tr
from ko_tui.widgets.commands import Command
from ko_tui.widgets.panel import ListPanel
from ko_tui.widgets.shortcuts import Shortcut
from ko_tui.widgets.text_view import TextView

if TYPE_CHECKING:
    from ko_tui.screens.frame.links import ObjectLookup

_BORDERS = 2  # rows of a panel


class ObjectScreen(OutputScreen):
    """Runs ``why``. A result that is not about one object has only the first pane."""

    commands: ClassVar[tuple[Command, ...]] = (
        Command("object.unfold", Shortcut.UNFOLD, N_("Show or hide passed checks"), N_("unfold")),
        Command("object.object", Shortcut.OBJECT, N_("Show the object as YAML"), "YAML"),
        Command("object.pods", Shortcut.DETAILS, N_("List its pods"), N_("pods")),
        Command("object.trace", Shortcut.TRACE, N_("Trace from this endpoint"), N_("trace")),
        FIND,
    )
    report: ObjectReport | ServiceReport | None = None
    _is_unfolded = False

    def body(self) -> Iterable[Widget]:
        yield from super().body()
        yield ListPanel(TextView(id="neighbours"), title=NEIGHBOURS_TITLE, classes="hidden")
        yield ListPanel(TextView(id="settings"), title=SETTINGS_TITLE, classes="hidden")
        yield ListPanel(TextView(id="messages"), title=MESSAGES_TITLE, classes="hidden")

    def set_up(self) -> None:
        self._is_unfolded = self._why.all

    @property
    def _why(self) -> Why:
        return cast(Why, self.command.query)

    def hints(self) -> Sequence[tuple[str, str]]:
        return (("enter", tr("open")), ("tab", tr("next pane")))

    def show_result(self, result: list[Line]) -> None:
        super().show_result(result)
        if isinstance(self._output.result, ObjectReport | ServiceReport):
            self.report = self._output.result
            self.mark_loaded(self.report.view.object.kind)
            self._draw()

    def on_resize(self) -> None:
        self.call_after_refresh(self._draw)

    def _draw(self) -> None:
        """Fill the panes that have lines, and share the rows between them."""
        if self.report is None:
            return
        width = self.size.width - FRAME
        page = Page(width, self._output.options, is_screen=True)
        blocks = render_why(self.report, replace(self._why, all=self._is_unfolded), page)
        texts = (
            [*self._output.notes, *filter(plain, block_lines(blocks, self.notices.warn))],
            *view_sections(self.report.view, width, is_unfolded=self._is_unfolded).values(),
        )
        room = self.query_one("#body").size.height - _BORDERS * sum(map(bool, texts))
        heights = share_rows([len(folded(lines, width)) for lines in texts], room)
        heights[0] += max(room - sum(heights), 0)
        for panel, lines, height in zip(self.query(ListPanel), texts, heights, strict=True):
            panel.set_class(not lines, "hidden")
            panel.styles.height = height + _BORDERS
            panel.query_one(TextView).show_lines(lines, stay=True, fold=True)

    def activate_line(self) -> None:
        names = {f"{each.kind}/{each.name}" for each in self.report.view.neighbours} if self.report else set()
        if named := names.intersection(self.copy_text().split()):
            self.run_line(shlex.join(["why", min(named)]))
        else:
            super().activate_line()

    def action_unfold(self) -> None:
        if self.report is None:
            self.action_all()
        else:
            self._is_unfolded = not self._is_unfolded
            self._draw()

    async def action_trace(self) -> None:
        shown = self.report.view.object if self.report else None
        if self._output.source:
            await self.navigator.visit("trace", f"from {self._output.source}")
        elif shown and shown.kind == "Node":
            await self.navigator.visit("trace", f"from node/{shown.name}")
        else:
            self.notices.explain_key(tr("A trace starts at a running pod, a VM or a node."))

    def action_pods(self) -> None:
        shown = self.report.view.object if self.report else None
        if shown and shown.kind in POLICY_KINDS:
            open_policy(self, shown)
        elif shown and (rows := rows_of(shown.kind, shown.path)):
            self.navigator.open_above("pods", rows)
        else:
            self.notices.explain_key(tr("This object has no pods."))

    def current_object(self) -> ObjectLookup:
        return self.report.view.object if self.report else super().current_object()
