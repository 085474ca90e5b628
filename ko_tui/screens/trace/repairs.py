"""The screen that lists the repairs for a connection, and saves one as a manifest."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING, ClassVar

from ko_tui.render.fix.repairs import manifest_warnings, repair_heading, repair_manifest, summary_line
from ko_tui.render.lines import Line, plain
from ko_tui.screens.frame.prompt.command_prompt import open_command_prompt
from ko_tui.screens.frame.text import TextScreen
from ko_tui.texts.i18n import tr
from ko_tui.util.escaping import one_line
from ko_tui.util.files import short_path

if TYPE_CHECKING:
    from ko_tui.backend.commands.fix.repairs import Repair


class RepairsScreen(TextScreen):
    """The repairs. Saving writes the one at the cursor for ``kubectl apply``; to a .txt file, the whole view."""

    file_suffixes: ClassVar[tuple[str, ...]] = (".yaml", ".txt")

    def __init__(
        self, mode: str, repairs: Sequence[Repair], lines: Sequence[Line], unfolded: Sequence[Line]
    ) -> None:
        super().__init__(mode, tr("Repairs"), lines=lines)
        self._repairs = dict(enumerate(repairs, 1))
        self._folded = lines
        self._unfolded = unfolded

    def hints(self) -> Sequence[tuple[str, str]]:
        save = ("s", tr("save the repair at the cursor"))
        return (save,) if self._folded == self._unfolded else (save, ("enter", tr("details")))

    def activate_line(self) -> None:
        """Show or hide the gained and rerouted connections, and go to the diff of the selected repair."""
        number = self._selected_number()
        self.lines = self._unfolded if self.lines is self._folded else self._folded
        view = self.view
        view.show_lines(self.lines, fold=True)
        heading = repair_heading(number, self._repairs[number])
        view.move_to(next((row for row in range(view.line_count()) if view.copied(row) == heading), 0))
        self.load()

    def action_save(self) -> None:
        path = self.ko.save_folder / f"repair-{self._selected_number()}.yaml"
        open_command_prompt(self, f"save {short_path(path)}")

    def file_text(self, path: Path) -> str:
        if path.suffix == ".txt":
            return self.save_text()
        repair = self._repairs[self._selected_number()]
        comments = "".join(f"# {one_line(warning)}\n" for warning in manifest_warnings(repair))
        return comments + repair_manifest(repair)

    def _selected_number(self) -> int:
        """Return the number of the repair whose summary or details are at the cursor; between the two, 1."""
        summaries = {plain(summary_line(number, repair)): number for number, repair in self._repairs.items()}
        if number := summaries.get(self.view.copied(self.view.cursor)):
            return number
        numbers = {repair_heading(number, repair): number for number, repair in self._repairs.items()}
        above = map(self.view.copied, range(self.view.cursor, -1, -1))
        return next((numbers[text] for text in above if text in numbers), 1)
