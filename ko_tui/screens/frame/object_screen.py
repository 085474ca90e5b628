"""The view of an object: its checks, its neighbours, its fields, and the messages that name it."""

from typing import ClassVar, Self, cast

from msgspec.structs import replace

from ko_tui.backend.commands.why.answer import ObjectReport, ServiceReport
from ko_tui.backend.commands.why.query import Why
from ko_tui.backend.network.policies.decoding import POLICY_KINDS
from ko_tui.render.blocks import block_lines
from ko_tui.render.folding import FRAME
from ko_tui.render.lines import Line
from ko_tui.render.page import Page
from ko_tui.render.why import render_why
from ko_tui.screens.frame.links import object_at
from ko_tui.screens.frame.named_objects import open_line_menu
from ko_tui.screens.frame.object_menu import open_policy, rows_of
from ko_tui.screens.frame.output import OutputScreen
from ko_tui.screens.frame.text import FIND
from ko_tui.texts.i18n import N_, tr
from ko_tui.widgets.commands import Command
from ko_tui.widgets.shortcuts import Shortcut
lazy from ko_tui.screens.frame.links import ObjectLookup


class ObjectScreen(OutputScreen):
    """Runs ``why``."""

    commands: ClassVar[tuple[Command[Self], ...]] = (
        Command("object.unfold", Shortcut.UNFOLD, N_("Show or hide all checks and log lines")),
        Command("object.object", Shortcut.OBJECT, N_("Show the object of this page as YAML")),
        Command(
            "object.pods",
            None,
            N_("List the pods of this page's object"),
            colon=("list",),
            when=lambda screen: screen._has_pods(),
        ),
        Command(
            "object.trace",
            Shortcut.TRACE,
            N_("Trace from this page's endpoint"),
            when=lambda screen: screen._can_send(),
        ),
        FIND,
    )
    report: ObjectReport | ServiceReport | None = None
    _is_unfolded = False

    def set_up(self) -> None:
        self._is_unfolded = self._why.all

    @property
    def _why(self) -> Why:
        return cast(Why, self.command.query)

    def show_result(self, result: list[Line]) -> None:
        super().show_result(result)
        if isinstance(self._output.result, ObjectReport | ServiceReport):
            self.report = self._output.result
            self.mark_loaded(self.report.view.object.kind)
            self._draw()

    def on_resize(self) -> None:
        self.call_after_refresh(self._draw)

    def _draw(self) -> None:
        if self.report is not None:
            page = Page(self.size.width - FRAME, self._output.options, is_screen=True)
            blocks = render_why(self.report, replace(self._why, all=self._is_unfolded), page)
            self.view.show_lines(
                [*self._output.notes, *block_lines(blocks, self.notices.warn)], stay=True, fold=True
            )

    def activate_line(self) -> None:
        words = self.copy_text().split()
        neighbours = self.report.view.neighbours if self.report else ()
        named = [each for each in neighbours if f"{each.kind}/{each.name}" in words]
        open_line_menu(self, [object_at(each.kind, each.name) for each in named[:1]])

    def _has_pods(self) -> object:
        shown = self.report.view.object if self.report else None
        return shown and (shown.kind in POLICY_KINDS or rows_of(shown.kind, shown.path))

    def _can_send(self) -> object:
        return self._output.source or (self.report and self.report.view.object.kind == "Node")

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
