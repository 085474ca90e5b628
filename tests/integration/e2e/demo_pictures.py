"""Record the README's animation and the tutorial's pictures from the demo in tmux (``make pictures``)."""

import sys
from itertools import product
from pathlib import Path

import pyte
from PIL import Image, ImageDraw, ImageFont

from tests.integration.e2e.screenshots import NIGHT, Step, record

COLUMNS, ROWS = 100, 28
CELL_WIDTH, CELL_HEIGHT = 9, 17  # pixels; at this size the lines of boxes join
REGULAR, BOLD = (ImageFont.truetype(f"DejaVuSansMono{style}.ttf", 15) for style in ("", "-Bold"))


ANIMATION = (
    Step("ko-tui --demo", (), "2 problems"),
    Step("2: the pods, and the state of each", ("2",), "NAMESPACE"),
    Step("Enter: its facts, and all that can be done with it", ("Enter",), "Trace from it"),
    Step("Enter: trace from this pod", ("Enter",), "[default/server", 1.5),
    Step("Type the destination", ("prod/api",), "[prod/api", 1.5),
    Step("The preview shows the verdict", ("Enter",), "prod/np1", 2),
    Step("Enter: the path, and the rule that drops the packet", ("Enter",), "reg8", 5),
    Step("w: the flows that lost, and the clause that failed", ("w",), "try this rule", 5),
    Step("Enter: a packet that takes this flow, and where the two diverge", ("Enter",), "Allowed", 5),
    Step("d: step through the stages, each with its match and registers", ("d",), "THIS PACKET", 6),
)
TUTORIAL = (
    Step("status", (), "cannot reach DNS"),
    Step("trace", (":trace default/web-0 svc/kube-system/kube-dns udp 53", "Enter"), "lr_in_policy"),
    Step("changes", (":changes vpc/ovn-cluster", "Enter"), "32000"),
    Step("strip", (":trace default/server svc/kube-system/kube-dns udp 53", "Enter"), "2 of 2 endpoints"),
    Step("step", ("d",), "THIS PACKET"),
)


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
    first, *others = (draw(screen, step.name) for step, screen in record(ANIMATION, COLUMNS, ROWS))
    durations = [step.seconds * 1000 for step in ANIMATION]
    first.save(directory / "demo.gif", save_all=True, append_images=others, duration=durations, loop=0)
    for step, screen in record(TUTORIAL, COLUMNS, ROWS):
        if step.name:
            draw(screen).save(directory / f"{step.name}.png", optimize=True)


if __name__ == "__main__":
    main(Path(sys.argv[1]))
