"""What matters less is drawn quieter than the rest, and can still be read."""

import pytest
from rich.color import ColorSystem
from textual.color import Color
from textual.theme import BUILTIN_THEMES

from ko_tui.app import KoTuiApp
from ko_tui.config import Settings
from ko_tui.screens.frame.app.themes import THEMES, muted_colour
from tests.integration.screens.conftest import open_demo
from tests.support.colours import contrast

ALL = [*THEMES, *(theme for name, theme in BUILTIN_THEMES.items() if not name.startswith("ansi"))]


@pytest.mark.sample(cases=3)
@pytest.mark.parametrize("theme", ALL, ids=lambda theme: theme.name)
def test_muted_text_is_between_paper_and_ink(theme) -> None:  # type: ignore[no-untyped-def]
    variables = theme.to_color_system().generate()
    paper, ink = Color.parse(variables["background"]), Color.parse(variables["foreground"])
    quiet = Color.parse(muted_colour(variables))
    assert quiet.a == 1, "transparency is lost in lines of text"
    assert contrast(paper, quiet) < contrast(paper, ink)
    if theme in THEMES:
        assert contrast(paper, quiet) > 4.5, "WCAG 2, for text of normal size"


def test_no_navy_on_black() -> None:
    ansi, night = (KoTuiApp(open_demo, settings=Settings(theme=theme)) for theme in ("ansi", "ko-night"))
    assert ansi.get_css_variables()["primary"] == "ansi_bright_blue"
    night.console._color_system = ColorSystem.EIGHT_BIT
    for name in ("panel", "ko-bar"):
        shown = Color.parse(night.get_css_variables()[name]).rich_color.downgrade(ColorSystem.EIGHT_BIT)
        assert len(set(shown.get_truecolor())) == 1, "a grey"
