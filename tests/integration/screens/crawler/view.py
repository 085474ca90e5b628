"""A screen as plain data: what the rules judge."""

from dataclasses import dataclass, field
from typing import NamedTuple


@dataclass(frozen=True)
class Pane:
    """A list or a text on the screen.

    ``rows`` are its visible rows, and ``lines`` all lines of a list. ``hidden`` rows are out of sight. ``label`` is the
    text in the border around it. ``kind`` is "list", "prose", or "verbatim" for output that scrolls sideways.
    """

    name: str
    rows: tuple[str, ...]
    lines: tuple[str, ...] = ()
    label: str = ""
    kind: str = "list"
    hidden: int = 0
    columns: range = range(80)
    is_alone: bool = True  # no other pane is in its border

    @property
    def blank_rows(self) -> int:
        """The number of rows below its last text."""
        return next((n for n, row in enumerate(reversed(self.rows)) if row.strip()), len(self.rows))


@dataclass(frozen=True)
class View:
    """One state of the program.

    ``screen`` is the name of the screen's class, ``place`` the titles that lead to it, and ``fields`` the values of a
    form by their names. ``colours`` has the runs of text that are not grey, each with the name of its hue.
    """

    screen: str = ""
    place: tuple[str, ...] = ()
    text: str = ""
    panes: tuple[Pane, ...] = ()
    focus: str = ""
    cursor: int = 0
    filter: str = ""
    fields: dict[str, str] = field(default_factory=dict)
    defaults: frozenset[str] = frozenset()  # the fields whose values come from the destination
    colours: tuple[tuple[str, str], ...] = ()

    @property
    def layout(self) -> tuple[str, ...]:
        """The screen, the focus and the panes, whatever they show."""
        return (self.screen, self.focus, *(pane.name for pane in self.panes))


class Finding(NamedTuple):
    """A broken rule. Findings that differ only in ``text`` are one defect."""

    rule: str
    problem: str
    where: str
    text: str
