"""Messages at the foot of a screen."""

from collections.abc import Callable
from typing import Any

from textual.screen import Screen

from ko_tui.errors import KoError
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import BLANK, Line, Tone
from ko_tui.texts.i18n import tr
from ko_tui.widgets.prompt import PromptLine


class Notices:
    """Shows messages in the prompt line of a screen. Texts may be constants that are marked with ``N_``.

    ``show_text(title, lines=...)`` opens a screen for an error that does not fit there.
    """

    def __init__(self, screen: Screen[Any], show_text: Callable[..., None]) -> None:
        self._screen = screen
        self._show_text = show_text

    def show(self, text: str, tone: Tone = "") -> None:
        """Show a message until the next one."""
        self.show_line([(tr(text), tone)])

    def warn(self, text: str) -> None:
        """Show a message as a warning."""
        self.show(text, "warn")

    def clear(self) -> None:
        """Remove the message."""
        self.show("")

    def show_line(self, line: Line) -> None:
        """Show a message in several tones. It waits for the screen to be mounted: another screen may send it."""
        if self._screen.is_mounted:
            self._screen.query_one(PromptLine).show_message(line)
        else:
            self._screen.call_later(self.show_line, line)

    def explain_key(self, text: str) -> None:
        """Show why a key has no effect. The previous message returns when the cursor moves."""
        self._screen.query_one(PromptLine).show_feedback([(tr(text), "warn")])

    def show_error(self, error: KoError) -> None:
        """Show why a command failed; on a screen of its own if the message would be cut or not be seen."""
        problem: Line = [(f"{glyphs().bad} {tr(error.what)}", "bad")]
        advice: Line = [(f" {tr(error.next_step)}", "")]
        if self._can_show([*problem, *advice]):
            self.show_line([*problem, *advice])
        else:
            self._show_text(error.title, lines=[problem, BLANK, advice])

    def _can_show(self, line: Line) -> bool:
        if not self._screen.is_current:
            return False
        prompt = self._screen.query_one(PromptLine)
        return not prompt.sign and prompt.message_bar.has_room(line)
