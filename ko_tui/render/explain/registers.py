"""The register map: what each register holds, and which tables set and read it."""

from collections.abc import Iterable, Sequence
from itertools import groupby

from rich.cells import cell_len

from ko_tui.ovn.explain.register_map import RegisterUse
from ko_tui.ovn.explain.table_use import TableRef
from ko_tui.ovn.layout.releases import pipeline_of, pipeline_title
from ko_tui.render.lines import BLANK, Line, Piece, Tone, padded, plain
from ko_tui.texts.i18n import tr
from ko_tui.util.escaping import one_line

_GAP = 2
_TONES: tuple[Tone, ...] = ("code", "", "name", "name")


def register_map_lines(registers: Iterable[RegisterUse], width: int) -> list[Line]:
    """Return the registers of each pipeline below its title."""
    lines: list[Line] = []
    for pipeline, group in groupby(registers, key=lambda register: register.pipeline):
        heading, entries = register_rows(list(group), width)
        lines += [BLANK, [(pipeline_title(pipeline), "strong")], heading]
        lines += [line for entry in entries for line in entry]
    return lines[1:]


def register_rows(registers: Sequence[RegisterUse], width: int) -> tuple[Line, list[list[Line]]]:
    """Return the line of column headings, and the lines of each register of one pipeline.

    If four columns do not fit ``width``, the tables follow below each register.
    """
    headings = [tr("REGISTER"), tr("HOLDS"), tr("SET BY"), tr("READ BY")]
    rows = list(map(_cells, registers))
    widths = [max(map(cell_len, column)) + _GAP for column in zip(headings, *rows, strict=True)]
    if sum(widths) - _GAP <= width:
        entries = [[_in_columns(row, widths, _TONES)] for row in rows]
        return _in_columns(headings, widths, ["head"] * 4), entries
    entries = [
        [_in_columns(row[:2], widths, _TONES), *_user_lines(register, widths[0], width)]
        for register, row in zip(registers, rows, strict=True)
    ]
    return _in_columns(headings[:2], widths, ["head"] * 2), entries


def table_label(table: TableRef, pipeline: str) -> str:
    """Return ``7 acl_hint`` for a table of ``pipeline``, and the whole name for a table of another one."""
    name = table.stage.split("_", 2)[-1] if pipeline_of(table.stage) == pipeline else table.stage
    return f"{table.number} {one_line(name)}"


def _users(register: RegisterUse) -> list[list[str]]:
    """Return the labels of the tables that set a register, and of those that read it."""
    setters = [table_label(table, register.pipeline) for table in register.set_by]
    readers = [table_label(table, register.pipeline) for table in register.read_by]
    if register.of_controller:
        setters.insert(0, "ovn-controller")
    return [labels or [tr("no table")] for labels in (setters, readers)]


def _cells(register: RegisterUse) -> list[str]:
    return [register.name, register.holds or tr("unknown"), *map(", ".join, _users(register))]


def _in_columns(cells: Sequence[str], widths: Sequence[int], tones: Sequence[Tone]) -> Line:
    texts = [*map(padded, cells[:-1], widths, strict=False), cells[-1]]
    return [
        (text, "dim" if text.rstrip() == tr("no table") else tone)
        for text, tone in zip(texts, tones, strict=False)
    ]


def _user_lines(register: RegisterUse, indent: int, width: int) -> list[Line]:
    """Return "set by" and "read by" with their tables: on one line if they fit, else each on its own lines."""
    setters, readers = (
        _listed(label, tables, width - indent)
        for label, tables in zip((tr("set by"), tr("read by")), _users(register), strict=True)
    )
    joined: Line = [*setters[0], (" " * _GAP, ""), *readers[0]]
    fits = len(setters) == len(readers) == 1 and indent + cell_len(plain(joined)) <= width
    return [[(" " * indent, ""), *line] for line in ([joined] if fits else [*setters, *readers])]


def _listed(label: str, tables: Sequence[str], width: int) -> list[Line]:
    """Return a label and its tables, with line breaks only between tables."""
    *others, last = tables
    lines: list[list[Piece]] = [[(label, "dim")]]
    for item in (*(f" {other}," for other in others), f" {last}"):
        if len(lines[-1]) > 1 and cell_len(plain(lines[-1]) + item) > width:
            lines.append([(" " * cell_len(label), "")])
        lines[-1].append((item, "dim" if last == tr("no table") else "name"))
    return [*lines]
