"""The output of a command, as a shell shows it. The menu of a line has the objects that it names."""

from typing import ClassVar, Self

from msgspec.structs import replace

from ko_tui.backend.model.crashes import collecting_crashes
from ko_tui.render.folding import FRAME, is_table
from ko_tui.render.lines import Line
from ko_tui.screens.frame.named_objects import objects_in
from ko_tui.screens.frame.prompt.inline_query import LineCollector, run_inline
from ko_tui.screens.frame.text import FIND, TextScreen, line_count_text
from ko_tui.texts.i18n import N_, tr
from ko_tui.util.escaping import one_line
from ko_tui.widgets.commands import Command, object_command
from ko_tui.widgets.shortcuts import Shortcut
lazy from ko_tui.backend.access.cluster.connection import Cluster
lazy from ko_tui.backend.access.source import Cancel
lazy from ko_tui.screens.frame.links import ObjectLookup
lazy from ko_tui.syntax.query_parser import ParsedCommand

STREAM_SECONDS = 1.0


class OutputScreen(TextScreen):
    """Runs a command that no other screen serves."""

    topic = "output"
    activity = N_("running")
    commands: ClassVar[tuple[Command[Self], ...]] = (
        object_command("output"),
        Command("output.all", Shortcut.UNFOLD, N_("Show the complete output")),
        FIND,
    )

    def __init__(self, mode: str, command: ParsedCommand) -> None:
        super().__init__(mode, command.name, lines=[])
        self.command = command
        self.is_prose = command.name == "explain"
        self.heading = one_line(f":{command.name} {command.arguments}".strip())
        self._output = LineCollector(command, 0)

    def set_up(self) -> None:
        if self.command.query.streams:
            self.set_interval(STREAM_SECONDS, self._show_stream)

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        return (action != "all" or self._is_shortened) and super().check_action(action, parameters)

    @property
    def _is_shortened(self) -> bool:
        """Whether the command has the option ``--all``, and was run without it."""
        return not getattr(self.command.query, "all", True)

    def action_all(self) -> None:
        if self._is_shortened and self.topic not in self.tasks:
            command = self.command._replace(query=replace(self.command.query, all=True))
            self.app.push_screen(OutputScreen(self.mode, command))

    def load(self, *, fresh: bool = False) -> None:
        if fresh or self.topic not in self.tasks:
            self._output = LineCollector(self.command, self.app.size.width - FRAME)
        super().load(fresh=fresh)

    def fetch(self, session: Cluster, cancel: Cancel, *, fresh: bool) -> list[Line]:
        if self.command.query.streams:
            self.report_progress(cancel, "")  # keys must not wait for its end
        with collecting_crashes() as crashes:
            lines = run_inline(self._output, session, cancel)
        self.report_caveats(cancel, [crash.title for crash in crashes])
        return lines

    def show_result(self, result: list[Line]) -> None:
        self.view.show_lines(result, stay=True, fold=not is_table(result))
        self.mark_loaded(line_count_text(len(result)))

    def _show_stream(self) -> None:
        if self.topic in self.tasks and self._output.lines != (self.view.unfolded or self.view.lines):
            self.show_result(list(self._output.lines))

    def on_screen_suspend(self) -> None:
        if self.command.query.streams and self.cancel_task(self.topic):
            self.notices.warn(tr("Stopped. Press r to start again."))

    def exact_commands(self) -> list[str]:
        return [f"ko-tui {self.command.name} {self.command.arguments}".strip()]

    def current_object(self) -> ObjectLookup:
        text = self.copy_text()
        return lambda session: next(iter(objects_in(session, text, is_prose=self.is_prose)), None)
