"""Getting the content out of a screen: to the clipboard, to a file, or as shell commands."""

import os
import time
from pathlib import Path

from ko_tui.screens.frame.content import ContentScreen
from ko_tui.screens.frame.prompt.command_prompt import open_command_prompt
from ko_tui.screens.frame.prompt.file_names import expand_home
from ko_tui.screens.registry import make_screen
from ko_tui.texts.i18n import for_shell, tr
from ko_tui.util.files import short_path, write_file


class Exporter:
    """The commands that copy and save a screen's content, and show its raw output and shell commands."""

    def __init__(self, screen: ContentScreen) -> None:
        self._screen = screen
        self._notices = screen.notices

    def action_copy(self) -> None:
        if text := self._screen.copy_text():
            self._notices.show(self._screen.ko.copy(text), "good")
        else:
            self._notices.warn(tr("No text to copy."))

    def action_save(self) -> None:
        """Propose the path of a new file on the command line."""
        screen = self._screen
        if not screen.save_text():
            self._notices.warn(tr("No text to save."))
            return
        name = f"ko-tui-{screen.mode}-{time.strftime('%Y%m%d-%H%M%S')}{screen.file_suffixes[0]}"
        open_command_prompt(screen, f"save {short_path(screen.ko.save_folder / name)}")

    def take_save(self, file_name: str) -> None:
        """Write the content to a new file. An existing file is never overwritten."""
        path = Path(expand_home(file_name)).absolute()
        if os.path.exists(path):  # noqa: PTH110  # Path.exists raises for a name that is too long
            self._notices.show(tr("File exists. Choose another with :save FILE: {path}", path=path), "bad")
        else:
            self.write(path)

    def write(self, path: Path) -> None:
        """Write the content in the format that the suffix selects."""
        try:
            write_file(path, self._screen.file_text(path).encode("utf-8", "replace"))
        except OSError as error:
            problem = tr(
                "Cannot write ({strerror}). Choose another with :save FILE: {path}",
                strerror=error.strerror,
                path=path,
            )
            self._notices.show(problem, "bad")
        else:
            self.report_saved(path)

    def report_saved(self, path: Path) -> None:
        """Show that a file was written, and propose its folder next time."""
        self._screen.ko.save_folder = path.parent
        self._notices.show(tr("Saved to {path}", path=path), "good")

    def action_exact(self) -> None:
        """Show the shell commands that produce the content."""
        screen = self._screen
        commands = screen.exact_commands()
        if not commands:
            self._notices.warn(tr("No command was run for this view."))
            return
        screen.app.push_screen(make_screen("commands", screen.mode, list(map(for_shell, commands))))

    def action_raw(self) -> None:
        text, language = self._screen.raw_text()
        if text:
            self._screen.show_text("raw", text, language)
        else:
            self._notices.warn(tr("No raw output for this view."))
