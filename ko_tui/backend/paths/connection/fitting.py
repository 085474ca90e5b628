"""Choose the stages of a path that get a row on a screen."""

from bisect import bisect_right
from collections.abc import Collection

from ko_tui.ovn.explain.model import Weight
lazy from ko_tui.backend.paths.connection.rows import WholePath
lazy from ko_tui.ovn.explain.trace.rail import RailRow


def fitting_rows(path: WholePath, room: int, needed: Collection[int]) -> list[RailRow]:
    """Return the rows of a path with the ``needed`` stages, and with the weightiest others that fit in ``room`` rows.

    If a stage stays folded, there are at least ``room`` rows.
    """
    rows = path.rows(Weight.IDLE, is_unfolded=True)
    if len(rows) <= room:
        return rows
    least = next((weight for weight in Weight if len(path.rows(weight, needed)) <= room), Weight.CRUCIAL)
    others = path.by_weight()
    count = bisect_right(
        range(len(others)), room, key=lambda last: len(path.rows(least, {*needed, *others[: last + 1]}))
    )
    shown = {*needed, *others[:count]}
    rows = path.rows(least, shown)
    # A stage that needs a heading may not fit where a later one does. If none fits, the list scrolls.
    for index in others[count:]:
        if len(rows) >= room:
            return rows
        if len(more := path.rows(least, {*shown, index})) <= room:
            shown.add(index)
            rows = more
    left = [index for index in others if index not in shown]
    return path.rows(least, {*shown, *left[:1]}) if len(rows) < room else rows
