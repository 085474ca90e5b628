"""Render the cells of pods: the sign of each, its sentence, and their sum for a group."""

from collections import Counter
from collections.abc import Iterable, Sequence

from rich.cells import cell_len

from ko_tui.backend.commands.pod_states.cells import PORT_UP, Cell, PodCells
from ko_tui.backend.commands.pod_states.row_state import RowState, row_state
from ko_tui.backend.model.outcome import Outcome
from ko_tui.backend.model.severity import PASSED, Severity
from ko_tui.render.endpoint import labelled, state_piece
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import Line, Piece, Tone, short_count
from ko_tui.render.outcome import outcome_piece, outcome_sign
from ko_tui.texts.i18n import N_, tr

_TITLES = {
    "port": N_("Port"),
    "gateway": N_("Gateway"),
    "dns": "DNS",
    "api": N_("API server"),
    "policy": N_("Policy"),
}
_SHORTER = {Outcome.NOT_CHECKED: N_("partly checked"), Outcome.BLOCKED: N_("partly blocked")}
_BRIEF_RESULTS = {
    Outcome.FAILS: N_("{target} fails"),
    Outcome.BLOCKED: N_("{target} blocked"),
    Outcome.NOT_CHECKED: N_("{target} not checked"),
}


def cell_piece(row: PodCells, name: str) -> Piece:
    """Return the sign of a cell. That of the policies has the name of the first."""
    cell = row.cells.get(name, Cell())
    sign, tone = outcome_sign(cell.outcome) if cell.outcome else (glyphs().dot, "dim")
    if cell.is_pending:
        return glyphs().ellipsis, "dim"
    if cell.outcome is Outcome.NOT_CHECKED and row.state.severity != "unknown":
        tone = "dim"  # no read has failed
    if name != "policy" or not cell.policies:
        return sign, tone
    more = f" +{len(cell.policies) - 1}" if cell.policies[1:] else ""
    first = cell.policies[0]
    label = first.kind if first.kind == "ACL" else first.name
    return (
        (f"{label}{more}", "") if cell.outcome in (None, Outcome.BLOCKED) else (f"{sign} {label}{more}", tone)
    )


def cell_rank(row: PodCells | None, name: str) -> int:
    """Return the sort key of a cell, the worst first."""
    outcome = row.cells[name].outcome if row and row.cells else None
    return outcome.rank if outcome else len(Outcome)


def cell_sentence(cell: Cell) -> Line:
    """Return the outcome of a cell with its reason."""
    if cell.is_pending:
        return [(f"{tr('checking connections')}{glyphs().ellipsis}", "dim")]
    if cell == PORT_UP:
        return [_port_up()]
    if cell.outcome is None:
        return [(cell.text, "dim")]
    return [outcome_piece(cell.outcome), (f": {cell.text}" if cell.text else "", "")]


def cell_lines(row: PodCells, *, only_exceptions: bool) -> list[Line]:
    """Return each cell with its title and its reason; or only those that do not work, for another reason."""
    return [
        line
        for name, cell in row.cells.items()
        if cell.outcome or cell.text != row.state.title  # that is shown above them
        if not only_exceptions or (cell.outcome and not cell.outcome.works and cell.text != row.state.title)
        for line in labelled(tr(_TITLES[name]), [cell_sentence(cell)])
    ]


def brief_state(row: PodCells, width: int, *, is_pod: bool) -> Piece:
    """Return the state of an endpoint in ``width`` cells: its title if that fits, or else what it amounts to."""
    state = row.state
    _, tone = state_piece(state)
    if row.is_marked:  # the margin has the sign
        return state.title if cell_len(state.title) <= width else _effect(row, is_pod=is_pod), tone
    has_remark = state.severity not in PASSED or row_state(state) is RowState.OLD
    if has_remark and cell_len(state.title) <= width:
        return state.title, tone
    if row_state(state) is RowState.CHECKING or any(cell.is_pending for cell in row.cells.values()):
        return tr("checking") + glyphs().ellipsis, "dim"
    if has_remark and not (row.cells and state.severity is Severity.INFO):
        return tr("not checked") if state.severity is not Severity.INFO else state.title, tone
    return _without_problem(row, width)


def _without_problem(row: PodCells, width: int) -> Piece:
    for outcome, template in _BRIEF_RESULTS.items():
        for name in (name for name, cell in row.cells.items() if cell.outcome is outcome):
            text = tr(template, target=tr(_TITLES[name]))
            tone: Tone = "dim" if outcome is Outcome.NOT_CHECKED else outcome_sign(outcome)[1]
            return text if cell_len(text) <= width else tr(_SHORTER.get(outcome, text)), tone
    return tr("no problem found"), "good" if row_state(row.state) is RowState.WELL else "dim"


def _effect(row: PodCells, *, is_pod: bool) -> str:
    failed = [name for name, cell in row.cells.items() if cell.outcome is Outcome.FAILS]
    if row_state(row.state) is RowState.NOT_READY:
        return tr("not ready")
    if not row.cells or failed[:2] == ["port", "gateway"]:
        return tr("no network") if is_pod and row.state.severity is Severity.CRITICAL else tr("has a problem")
    return tr("{target} fails", target=tr(_TITLES[failed[0]])) if failed else tr("has a problem")


def legend(rows: Iterable[PodCells]) -> str:
    """Return the meaning of the signs that the rows have."""
    cells = [cell for row in rows for cell in row.cells.values()]
    used = {cell.outcome for cell in cells if cell != PORT_UP}
    pieces = [_port_up()] * (PORT_UP in cells) + [
        outcome_piece(each) for each in reversed(Outcome) if each in used
    ]
    return "  ".join(text for text, _ in pieces)


def _port_up() -> Piece:
    return outcome_piece(Outcome.DELIVERED, tr("Port is up"))


def sum_piece(cells: Sequence[Cell]) -> Piece:
    """Return the worst outcome of some cells, and how many have it."""
    counts = _counts(cells)
    if any(cell.is_pending for cell in cells) and Outcome.FAILS not in counts:
        return glyphs().ellipsis, "dim"
    for outcome, count in counts.items():
        sign, tone = outcome_sign(outcome)
        if outcome.works:
            return sign, tone
        return f"{sign}{short_count(count)}" if count > 99 else f"{sign} {count}", tone
    return "", ""


def sum_sentence(cells: Sequence[Cell]) -> Line:
    """Return how many of some cells have each outcome."""
    names = {PORT_UP.outcome: _port_up()} if PORT_UP in cells else {}
    named = (
        (names.get(outcome) or outcome_piece(outcome), count) for outcome, count in _counts(cells).items()
    )
    return [(f"{text}: {count:,}  ", tone) for (text, tone), count in named]


def _counts(cells: Sequence[Cell]) -> dict[Outcome, int]:
    counts = Counter(cell.outcome for cell in cells)
    return {outcome: counts[outcome] for outcome in Outcome if counts[outcome]}
