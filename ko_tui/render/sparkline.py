"""Render a series of numbers as one line of small bars."""

from collections.abc import Sequence

from ko_tui.render.glyphs import glyphs

MAX_WIDTH = 30


def sparkline(values: Sequence[float], width: int = MAX_WIDTH) -> str:
    """Return a bar for each of the last ``width`` values; "" for fewer than two.

    The scale starts at zero, and a constant series has half the height.
    """
    recent = list(values)[-min(width, MAX_WIDTH) :] if width > 1 else []
    if len(recent) < 2:
        return ""
    bars = glyphs().spark
    top = max(*recent, 2 * min(recent)) or 1
    return "".join(bars[int(max(0, value) / top * (len(bars) - 1))] for value in recent)
