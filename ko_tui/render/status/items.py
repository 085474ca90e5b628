"""The items that the lists of the Status screen consist of."""

from collections.abc import Hashable, Sequence
from typing import NamedTuple

from rich.cells import cell_len

from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import BLANK, Line
lazy from ko_tui.backend.commands.drops.counters import RuleDrops
lazy from ko_tui.backend.network.control_plane.workloads import ComponentHealth
lazy from ko_tui.ovn.explain.changes.northbound import ObjectChange
lazy from ko_tui.ovn.object_ref import ObjectRef
lazy from ko_tui.render.status.cluster_rows import ClusterPart
lazy from ko_tui.render.status.problems import ListedProblem


class StatusItem(NamedTuple):
    """A row of a ``section``; without a ``key``, its heading.

    It stands for a problem, a part of the cluster, a drop, the changes of one object, an ``object`` with a ``note`` on
    it, the ``member`` pod of the databases, or a component. One that ``opens_network`` leads to all subnets.
    """

    section: str
    key: Hashable = None
    problem: "ListedProblem | None" = None
    part: "ClusterPart | None" = None
    drops: "RuleDrops | None" = None
    changes: "Sequence[ObjectChange]" = ()
    object: "ObjectRef | None" = None
    note: str = ""
    member: str = ""
    component: "ComponentHealth | None" = None
    opens_network: bool = False


type Block = tuple[StatusItem, Sequence[Line]]


def heading_line(title: str, note: str, width: int) -> Line:
    """Return the heading of a section, with a line to the right edge."""
    text = f" {glyphs().dot} {note} " if note else " "
    return [(title, "head"), (text, "dim"), (glyphs().line * (width - cell_len(title + text)), "dim")]


def with_gaps(sections: Sequence[Sequence[Block]], height: int) -> list[Block]:
    """Return the blocks of some sections, with an empty line between two if all then fit in ``height`` lines."""
    filled = [[*section] for section in sections if section]
    if sum(map(line_count, filled)) + len(filled) - 1 <= height:
        for section in filled[:-1]:
            item, lines = section[-1]
            section[-1] = item, [*lines, BLANK]
    return [block for section in filled for block in section]


def line_count(blocks: Sequence[Block]) -> int:
    """Return the lines of some blocks."""
    return sum(len(lines) for _, lines in blocks)
