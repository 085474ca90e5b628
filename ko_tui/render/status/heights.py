"""Share the rows of the Status screen. The selected problem comes first, and the rest shrinks in a fixed order."""

from __future__ import annotations

from typing import NamedTuple

BORDER = 2  # rows around a panel
ROOMY = 28  # rows, from which the banner has large letters


class Heights(NamedTuple):
    """The rows of each part, without borders; 0 hides it. The problems get the rest."""

    banner: int
    tiles: int
    drops: int
    changes: int

    @property
    def total(self) -> int:
        return sum(self) + BORDER * sum(map(bool, (self.tiles, self.drops, self.changes)))


# Each step limits one part. Only the selected problem can need the last steps.
_SHRINK = (
    ("changes", 3),
    ("drops", 3),
    ("banner", 3),
    ("changes", 2),
    ("drops", 2),
    ("changes", 1),
    ("banner", 1),
    ("tiles", 1),
    ("drops", 1),
)
_HIDE = (("tiles", 0), ("changes", 0), ("drops", 0))


def share_heights(height: int, full: Heights, wanted: int, required: int) -> Heights:
    """Return the parts, each up to its ``full`` height, that leave the ``wanted`` rows for the problems.

    A part is hidden only to leave the ``required`` rows.
    """
    heights = full if height >= ROOMY else full._replace(banner=min(3, full.banner))
    for steps, rows in ((_SHRINK, max(wanted, required)), (_HIDE, required)):
        for part, limit in steps:
            if heights.total + rows + BORDER > height:
                heights = heights._replace(**{part: min(limit, getattr(heights, part))})
    spare = max(0, height - heights.total - max(wanted, required) - BORDER) if heights.changes else 0
    return heights._replace(changes=min(full.changes, heights.changes + spare))
