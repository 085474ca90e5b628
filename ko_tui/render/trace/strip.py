"""The shape of a path in two rows: its ends, and each switch and router with its pipelines."""

from collections.abc import Iterator, Sequence
from itertools import groupby
from typing import NamedTuple

from rich.cells import cell_len

from ko_tui.ovn.effects import STOPPING
from ko_tui.ovn.explain.trace.rail import Rail, RailRow
from ko_tui.render.glyphs import adapt_glyphs, glyphs
from ko_tui.render.lines import Line, Piece, Tone, cut, plain
from ko_tui.render.outcome import loss_sign
from ko_tui.render.trace.rail import UNCUT, datapath_kind
from ko_tui.render.trace.steps import step_pieces
from ko_tui.render.trace.whole_path import path_line
from ko_tui.texts.i18n import tr, tr_in
from ko_tui.util.escaping import one_line
lazy from ko_tui.backend.paths.connection.rows import WholePath

STRIP_ROWS = 2
SHORT_END_CELLS = 12  # of the name of a sender or receiver, before the strip scrolls
MAX_NAME_CELLS = 28
_EDGE_CELLS = 6  # for the mark of boxes that are out of sight, and its arrow


class Cell(NamedTuple):
    """A pipeline that the packet passes. ``loss`` is the sign of the verdict, if the packet is lost in it."""

    stages: Sequence[int]
    is_ingress: bool
    is_after_tunnel: bool
    loss: Piece | None


class Box(NamedTuple):
    """A switch or router with its ``cells``, or else an end or the place of a loss, with its ``sign``.

    ``row`` is its row on the path. ``detail`` precedes the name if there is room: ``switch ``, ``default/``.
    ``end`` is the row of the sender or receiver, if that is the place of the loss.
    """

    row: RailRow
    name: str
    detail: str = ""
    sign: Piece = ("", "")
    note: str = ""
    cells: Sequence[Cell] = ()
    is_reached: bool = True
    end: RailRow | None = None

    @property
    def loss(self) -> Piece | None:
        """The sign of the verdict, if the packet is lost here."""
        signs = [self.sign, *(cell.loss for cell in self.cells)]
        return next((sign for sign in signs if sign and sign[1] in ("bad", "drop")), None)

    def has(self, row: RailRow) -> bool:
        """Return whether a row of the path belongs to it."""
        if self.cells:
            return row.kind in ("stage", "pipeline") and any(row.stage in cell.stages for cell in self.cells)
        if self.row.step:
            return row.step == self.row.step or (self.end is not None and row.kind == self.end.kind)
        return (row.kind, row.stage) == (self.row.kind, self.row.stage)


class DrawnStrip(NamedTuple):
    """The rows of a strip. ``targets`` has the first column of each part, with its row on the path."""

    lines: Sequence[Line]
    targets: Sequence[tuple[int, RailRow]]


def strip_boxes(path: WholePath) -> list[Box]:
    """Return the boxes of a path, from the sender to the receiver. A lost reply follows the request."""
    if not path.request.stages:
        return []
    request = path.request
    boxes = [_end(path, RailRow("sender", 0)), *_datapaths(request, 0, is_reached=not path.is_unreached)]
    boxes.append(_end(path, RailRow("receiver", request.path[-1])))
    if (step := path.deciding_row().step) and step.effect in STOPPING:
        sign, part, _ = step_pieces(step)
        detail, slash, name = one_line(step.place).rpartition("/")
        place = Box(path.deciding_row(), name or part, detail + slash, sign, part if name else "")
        at = 0 if step in request.trace.steps_before else -1
        if (boxes[at].detail, boxes[at].name) == (place.detail, place.name):
            boxes[at] = place._replace(end=boxes[at].row)
        else:
            boxes.insert(at or 1, place)
    if reply := path.reply:
        offset = len(request.stages)
        boxes[-1] = boxes[-1]._replace(note=tr("replies"))
        boxes += [*_datapaths(reply, offset), _end(path, RailRow("receiver", offset + reply.path[-1]))]
    return boxes


def _end(path: WholePath, row: RailRow) -> Box:
    sign, (title, _), *_ = path_line(path, row, UNCUT, {})
    namespace, slash, name = title.strip().rpartition("/")
    is_reached = sign[0] != glyphs().dashed
    if is_reached:
        return Box(row, name, namespace + slash, sign)
    return Box(row, name, namespace + slash, note=tr("not reached"), is_reached=False)


def _datapaths(rail: Rail, offset: int, *, is_reached: bool = True) -> Iterator[Box]:
    """Yield a box for each visit to a switch or router. ``offset`` is the index of the rail's first stage."""
    stages = rail.stages
    for name, visit in groupby(rail.path, key=lambda index: stages[index].datapath):
        cells = [
            _cell(rail, list(run), offset)
            for _, run in groupby(visit, key=lambda index: stages[index].pipeline)
        ]
        first = cells[0].stages[0]
        kind = f"{datapath_kind(stages[first - offset])} "
        yield Box(RailRow("pipeline", first), one_line(name), kind, cells=cells, is_reached=is_reached)


def _cell(rail: Rail, members: Sequence[int], offset: int) -> Cell:
    culprit = rail.culprit
    return Cell(
        [offset + index for index in members],
        is_ingress=rail.stages[members[0]].pipeline == "ingress",
        is_after_tunnel=rail.crosses_tunnel(members[0]),
        loss=loss_sign(rail.stages[culprit].effect) if culprit is not None and culprit in members else None,
    )


def draw_strip(boxes: Sequence[Box], cursor: RailRow | None, width: int) -> DrawnStrip:
    """Return the strip in ``width`` cells, with the cursor in brackets. If it is too long, the part with the cursor."""
    for has_details, end_cells in ((True, MAX_NAME_CELLS), (False, MAX_NAME_CELLS), (False, SHORT_END_CELLS)):
        drawn = [_draw_box(box, cursor, end_cells, has_details=has_details) for box in boxes]
        spare = width - _width(drawn)
        if spare >= 0:
            break
    if spare > 0 and end_cells == SHORT_END_CELLS:
        drawn[-1] = _draw_box(boxes[-1], cursor, end_cells + spare, has_details=False)
    if spare < 0:
        drawn = [_draw_box(box, cursor, MAX_NAME_CELLS, has_details=False) for box in boxes]
    first, last = (0, len(boxes)) if spare >= 0 else _window(boxes, drawn, cursor, width)
    top: list[Piece] = [(" ", ""), *_hidden(boxes[:first]), (" ", "")] if first else []
    bottom: list[Piece] = []
    targets: list[tuple[int, RailRow]] = []
    for number in range(first, last):
        if number:
            top += _arrow(boxes[number], cell_len(plain(bottom)) - cell_len(plain(top)))
        column = cell_len(plain(top))
        targets += [(column + start, row) for start, row in drawn[number].targets]
        top += drawn[number].lines[0]
        bottom += [(" " * (column - cell_len(plain(bottom))), ""), *drawn[number].lines[1]]
    if last < len(boxes):
        top += _arrow(boxes[last], cell_len(plain(bottom)) - cell_len(plain(top)))
        top += [(" ", ""), *_hidden(boxes[last:])]
    return DrawnStrip([top, bottom], targets)


def _width(drawn: Sequence[DrawnStrip]) -> int:
    return sum(max(cell_len(plain(line)) for line in each.lines) + 2 for each in drawn) - 2


def _window(
    boxes: Sequence[Box], drawn: Sequence[DrawnStrip], cursor: RailRow | None, width: int
) -> tuple[int, int]:
    """Return the range of boxes to show: as far left as the cursor and the box after it allow."""
    at = next((number for number, box in enumerate(boxes) if cursor and box.has(cursor)), None)
    if at is None:
        at = next((number for number, box in enumerate(boxes) if box.loss), 0)

    def fits(first: int, last: int) -> bool:
        return _width(drawn[first:last]) + _EDGE_CELLS * ((first > 0) + (last < len(boxes))) <= width

    first = next((first for first in range(at) if fits(first, min(at + 2, len(boxes)))), at)
    return first, next((last for last in range(len(boxes), at + 1, -1) if fits(first, last)), at + 1)


def _hidden(boxes: Sequence[Box]) -> Line:
    """Return the mark for the boxes that are out of sight on one side, with the sign of a loss in one of them."""
    return [(glyphs().ellipsis, "dim"), next((box.loss for box in boxes if box.loss), ("", ""))]


def _arrow(to: Box, extra: int) -> Line:
    """Return the arrow to a box. It is ``extra`` cells longer if the second row of the previous box is."""
    signs = glyphs()
    length = 1 + max(0, extra)
    return [(signs.line * length + signs.head if to.is_reached else signs.dot * (length + 1), "dim")]


def _draw_box(box: Box, cursor: RailRow | None, end_cells: int, *, has_details: bool) -> DrawnStrip:
    is_selected = cursor is not None and box.has(cursor)
    name = adapt_glyphs(cut(box.name, MAX_NAME_CELLS if box.cells or box.row.step else end_cells))
    tone: Tone = "head" if box.cells else "strong"
    if not box.is_reached:
        tone = "dim"
    detail: Piece = (box.detail if has_details else "", "dim")
    if box.cells:
        top: Line = [(" ", ""), detail, (name, tone), (" ", "")]
        bottom, targets = _draw_cells(box, cursor if is_selected else None)
    else:
        sign: Line = [box.sign, (" ", "")] if box.sign[0] else []
        top = _bracketed([*sign, detail, (name, tone)], is_selected=is_selected)
        bottom = [(" " * (1 + cell_len(plain(sign))) + box.note, "dim")]
        targets = [(0, box.row)]
    return DrawnStrip([top, bottom], targets)


def _draw_cells(box: Box, cursor: RailRow | None) -> tuple[Line, list[tuple[int, RailRow]]]:
    signs = glyphs()
    line: list[Piece] = []
    targets = []
    for cell in box.cells:
        if line:
            line.append((signs.dashed, "accent") if cell.is_after_tunnel else (signs.dot, "dim"))
        targets.append((cell_len(plain(line)), RailRow("pipeline", cell.stages[0])))
        is_selected = cursor is not None and cursor.stage in cell.stages
        text = tr_in("pipeline", "in") if cell.is_ingress else tr_in("pipeline", "out")
        line += _bracketed([(text, "" if box.is_reached else "dim")], is_selected=is_selected)
        if cell.loss:
            line += [cell.loss, (" ", "")]
    return line, targets


def _bracketed(label: Line, *, is_selected: bool) -> Line:
    if is_selected:
        return [(f"[{plain(label)}]", "cursor")]
    return [(" ", ""), *label, (" ", "")]
