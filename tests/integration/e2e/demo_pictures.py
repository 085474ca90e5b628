"""Record the README's animation and the tutorial's pictures from the demo in tmux (``make pictures``)."""

from __future__ import annotations

import shutil
import sys
import tempfile
from collections.abc import Iterator, Sequence
from itertools import product
from pathlib import Path
from typing import NamedTuple

import pyte
from PIL import Image, ImageDraw, ImageFont

from tests.integration.e2e.screenshots import ALL_COLOURS, NIGHT
from tests.integration.e2e.terminal import PROGRAM, Terminal
from tests.support.folders import ROOT
from tests.support.lab.places import until

COLUMNS, ROWS = 100, 28
CELL_WIDTH, CELL_HEIGHT = 9, 17  # pixels; at this size the lines of boxes join
REGULAR, BOLD = (ImageFont.truetype(f"DejaVuSansMono{style}.ttf", 15) for style in ("", "-Bold"))


class Step(NamedTuple):
    """Keys or text for tmux, and the text that then appears. ``name`` is the caption or the file name."""

    name: str
    keys: Sequence[str]
    expected: str
    seconds: float = 3.5


ANIMATION = (
    Step("ko-tui --demo", (), "2 problems"),
    Step("t: trace from the selected pod", ("t",), "[default/server", 1.5),
    Step("Type the destination", ("prod/api",), "[prod/api", 1.5),
    Step("The preview shows the verdict", ("Enter",), "prod/np1", 2),
    Step("Enter: the path, and the rule that drops the packet", ("Enter",), "reg8", 5),
    Step(". lists repairs, each tested on a copy of the databases", (".",), "app: server", 5),
    Step("1: the health of the cluster", ("1",), "web-0"),
)
TUTORIAL = (
    Step("", (), "10.16.0.10"),
    Step("status", ("1",), "NB 3/3"),
    Step("trace", (":trace default/web-0 svc/kube-system/kube-dns udp 53", "Enter"), "localnet.external"),
    Step("when", ("J",), "11:40:18"),
    Step("", ("Escape",), ". fix"),
    Step("fix", (".",), "Repair 1"),
    Step("what-if", (":what-if vpc.yaml", "Enter"), "No pair"),
)


def record(steps: Sequence[Step]) -> Iterator[tuple[Step, str]]:
    """Yield each step with the screen after it, including its escape sequences."""
    with tempfile.TemporaryDirectory() as home:
        shutil.copytree(ROOT / "docs/examples", home, dirs_exist_ok=True)
        settings = Path(home, "config.toml")
        settings.write_text("demo_hints = false\n")
        environment = {**ALL_COLOURS, "TZ": "UTC", "KO_TUI_CONFIG": str(settings)}
        with Terminal(
            [*PROGRAM, "--demo"], Path(home), width=COLUMNS, height=ROWS, environment=environment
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


def draw(text: str, caption: str = "") -> Image.Image:
    """Return a picture of a screen, with a caption below it."""
    lines = text.splitlines()
    if caption:
        lines += ["", f"\x1b[0;1;7m{caption:^{COLUMNS}}"]
    screen = pyte.Screen(COLUMNS, len(lines))
    pyte.Stream(screen).feed("\r\n".join(lines))
    image = Image.new("RGB", (COLUMNS * CELL_WIDTH, len(lines) * CELL_HEIGHT))
    canvas = ImageDraw.Draw(image)
    for row, column in product(range(len(lines)), range(COLUMNS)):
        cell = screen.buffer[row][column]
        ink = NIGHT.foreground if cell.fg == "default" else f"#{cell.fg}"
        paper = NIGHT.background if cell.bg == "default" else f"#{cell.bg}"
        if cell.reverse:
            ink, paper = paper, ink
        x, y = column * CELL_WIDTH, row * CELL_HEIGHT
        canvas.rectangle((x, y, x + CELL_WIDTH, y + CELL_HEIGHT), paper)
        canvas.text((x, y - 1), cell.data, ink, BOLD if cell.bold else REGULAR)
    return image.quantize(128)


def main(directory: Path) -> None:
    """Write all pictures into a directory."""
    first, *others = (draw(screen, step.name) for step, screen in record(ANIMATION))
    durations = [step.seconds * 1000 for step in ANIMATION]
    first.save(directory / "demo.gif", save_all=True, append_images=others, duration=durations, loop=0)
    for step, screen in record(TUTORIAL):
        if step.name:
            draw(screen).save(directory / f"{step.name}.png", optimize=True)


if __name__ == "__main__":
    main(Path(sys.argv[1]))
