"""Break a match or a list of actions into lines between its clauses."""

from collections.abc import Sequence

from rich.cells import cell_len

from ko_tui.render.folding import fold
from ko_tui.render.glyphs import adapt_glyphs
from ko_tui.render.highlight import Syntax, highlight
from ko_tui.render.lines import Line, Piece, Tone, plain
from ko_tui.util.escaping import one_line
from ko_tui.util.regex import regex

GAP = 2  # cells between two texts on a line
_CLAUSE = regex(r".+?(?:&& |\|\| |[,;] |,(?=[a-z])| (?=→ )|$)")


class Clauses(list[Line]):
    """The clauses of a text, each with the separator after it. They have a ``tone``, or the colours of a ``syntax``."""

    def __init__(self, text: str, tone: Tone = "", syntax: Syntax | None = None) -> None:
        clauses = map(adapt_glyphs, _CLAUSE.findall(one_line(text)) or [" "])
        super().__init__(highlight(clause, syntax) if syntax else [(clause, tone)] for clause in clauses)


class ClauseLines:
    """Lines of at most ``room`` cells. A clause is broken only if it is longer than a line."""

    def __init__(self, room: int, indent: int = GAP) -> None:
        self._room = room
        self._indent = indent  # of the later lines of a text
        self.lines: list[list[Piece]] = [[]]

    def add(self, clauses: Sequence[Line], column: int = 0) -> None:
        """Add a text as near to its ``column`` as it fits: on the last line, else on a new one, else on several."""
        size = sum(map(line_cells, clauses))
        used = line_cells(self.lines[-1])
        start = used + GAP if used else 0
        if used and start + size > self._room:
            self.lines.append([])
            used = 0
            start = self._indent
        start = max(start, min(column, self._room - size))
        self.lines[-1].append((" " * (start - used), ""))
        for index, clause in enumerate(clauses):
            self._add_clause(clause, start + self._indent, may_break=index > 0)

    def _add_clause(self, clause: Line, indent: int, *, may_break: bool) -> None:
        line = [*self.lines.pop(), *clause]
        if cell_len(plain(line).rstrip()) > self._room and may_break:
            self.lines.append(line[: -len(clause)])
            line = [(" " * indent, ""), *clause]
        if cell_len(plain(line).rstrip()) > self._room:
            self.lines += map(list, fold(line, self._room, hanging=indent))
        else:
            self.lines.append(line)


def line_cells(line: Line) -> int:
    """Return the width of a line."""
    return cell_len(plain(line))
