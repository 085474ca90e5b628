"""Record the screens of the demo in tmux, at 80x24 and 160x48 (``make pictures``)."""

import io
import shutil
import sys
import tempfile
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

from rich.color import Color
from rich.console import Console
from rich.terminal_theme import MONOKAI, TerminalTheme
from rich.text import Text

from ko_tui.screens.frame.app.themes import THEMES
from tests.integration.e2e.terminal import PROGRAM, Terminal
from tests.support.folders import ROOT
from tests.support.lab.places import until

NIGHT = next(theme for theme in THEMES if theme.name == "ko-night")
ALL_COLOURS = {"COLORTERM": "truecolor"}


def _paper() -> TerminalTheme:
    """The terminal's own background is that of the program, so that both look like one."""
    theme = TerminalTheme((0, 0, 0), (0, 0, 0), [(0, 0, 0)] * 8)
    theme.ansi_colors = MONOKAI.ansi_colors
    theme.background_color, theme.foreground_color = (
        Color.parse(str(colour)).get_truecolor() for colour in (NIGHT.background, NIGHT.foreground)
    )
    return theme


def shot(screen: str, path: Path, width: int) -> None:
    """Save a screen as an SVG picture."""
    console = Console(record=True, width=width, file=io.StringIO(), force_terminal=True)
    # tmux carries the style over from one line to the next, so the screen is decoded as a whole.
    for line in Text.from_ansi(screen).split(allow_blank=True):
        console.print(line, overflow="crop", no_wrap=True)
    path.write_text(console.export_svg(title="ko-tui --demo", theme=_paper(), unique_id=path.stem))
    print(path)


class Step(NamedTuple):
    """Keys or text for tmux, and the text that then appears. ``name`` is the caption or the file name."""

    name: str
    keys: Sequence[str]
    expected: str
    seconds: float = 3.5


SCREENS = (
    Step("status", (), "cannot reach DNS"),
    Step("pods", ("2",), "no problem found"),
    Step("menu", ("Enter",), "ofport"),
    Step("", ("Escape", "3"), "From"),
    Step("builder", ("default/client", "Enter", "kube-dns", "Enter"), "2 of 2 endpoints"),
    Step("trace", ("Enter",), "Allowed"),
    Step("step", ("d",), "THIS PACKET"),
    Step("dropped", (":trace default/server prod/api tcp 80", "Enter"), "Blocked"),
    Step("why-not", ("w",), "try this rule"),
    Step("fork", ("Enter",), "Allowed"),
    Step("flows", (":flows ovn-default ls_out_acl_eval", "Enter"), "Match"),
)


def record(steps: Sequence[Step], width: int, height: int) -> Iterator[tuple[Step, str]]:
    """Yield each step with the screen after it, including its escape sequences."""
    with tempfile.TemporaryDirectory() as home:
        shutil.copytree(ROOT / "docs/examples", home, dirs_exist_ok=True)
        settings = Path(home, "config.toml")
        settings.write_text("demo_hints = false\n")
        environment = {**ALL_COLOURS, "TZ": "UTC", "KO_TUI_CONFIG": str(settings)}
        with Terminal(
            [*PROGRAM, "--demo"], Path(home), width=width, height=height, environment=environment
        ) as terminal:
            for step in steps:
                terminal.keys(*step.keys)
                terminal.wait(step.expected)
                yield step, _settled_screen(terminal)


def _settled_screen(terminal: Terminal) -> str:
    screens = [""]

    def is_unchanged() -> bool:
        screens.append(terminal.picture())
        return screens[-1] == screens[-2]

    until(is_unchanged, "a screen that no longer changes", step=3)
    return screens[-1]


def main(directory: Path) -> None:
    """Write all pictures into a directory."""
    for width, height in ((80, 24), (160, 48)):
        for step, screen in record(SCREENS, width, height):
            if step.name:
                shot(screen, directory / f"{step.name}-{width}x{height}.svg", width)


if __name__ == "__main__":
    main(Path(sys.argv[1]))
