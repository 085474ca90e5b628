"""The themes of ko-tui, and the colour variables that its style sheet adds to those of Textual."""

from collections.abc import Mapping
from pathlib import Path

from textual.color import Color
from textual.theme import Theme

from ko_tui.config import ANSI
from ko_tui.util.data_files import load_toml

THEMES = [
    Theme(name, **colours) for name, colours in load_toml(Path(__file__).with_name("themes.toml")).items()
]
MUTED_BLEND = 0.62  # from the background towards the foreground


def theme_variables(
    textual_variables: Mapping[str, str], theme: str, color_system: str | None
) -> dict[str, str]:
    """Return Textual's CSS variables for a theme, with those of ko-tui added. ``color_system`` is Rich's."""
    variables = dict(textual_variables)
    variables.setdefault("ko-code", variables.get("foreground", "ansi_default"))
    variables.setdefault("ko-bar", variables.get("panel", "ansi_default"))
    variables["text-muted"] = muted_colour(variables)
    variables.setdefault("ko-border", variables["text-muted"])
    variables.setdefault("ko-change", variables["secondary"])
    variables.setdefault("ko-drop", variables["warning" if theme == ANSI else "error"])
    if theme == ANSI:
        variables["primary"] = "ansi_bright_blue"  # plain blue is hard to read on black
        variables["accent"] = "ansi_magenta"  # the default is green, which means success here
    elif color_system == "256" and not theme.startswith("ansi"):
        # Of 256 colours, the nearest to a bluish dark grey is navy.
        variables |= {name: Color.parse(variables[name]).monochrome.hex for name in ("panel", "ko-bar")}
    return variables


def muted_colour(variables: Mapping[str, str]) -> str:
    """Return the colour of secondary text, as ``#rrggbb`` where the theme allows it.

    Textual's "auto 60%" loses its transparency in styled text, and is then brighter than normal text.
    """
    colour = variables.get("text-muted", "")
    if not colour.startswith("auto"):
        return colour
    background = Color.parse(variables["background"])
    foreground = Color.parse(variables["foreground"])
    if background.ansi is not None or foreground.ansi is not None:
        return colour
    return background.blend(foreground, MUTED_BLEND).hex
