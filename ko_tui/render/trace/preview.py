"""The preview in the trace form: what would happen to the packet."""

from collections.abc import Mapping

from ko_tui.backend.model.outcome import Outcome
from ko_tui.backend.paths.connection.rows import WholePath
from ko_tui.ovn.explain.model import Weight
from ko_tui.render.lines import Line, text_lines
from ko_tui.render.outcome import outcome_piece
from ko_tui.render.trace.rail import UNCUT, is_effect_cut
from ko_tui.render.trace.verdict import outcome_line, verdict_line
from ko_tui.render.trace.whole_path import path_line
from ko_tui.texts.i18n import tr
lazy from ko_tui.backend.paths.connection.model import Connection


def preview_lines(
    result: Connection | None, width: int, keys: Mapping[str, str], *, flows_alone: bool
) -> list[Line]:
    """Return the verdict, its cause and the path, for ``width`` cells; without a result, a note.

    ``keys`` replace the options of the command line; they are by the id of their shortcut.
    """
    if result is None:
        return text_lines(tr("No preview: the flows are not loaded. Press Enter to trace."), tone="dim")
    path = WholePath(result)
    lines = [_loss_line(result) if flows_alone and result.works is False else outcome_line(result)]
    lines += text_lines(*result.explained.cause.splitlines())
    if flows_alone:
        lines += text_lines(
            tr("Based on flows only. Enter also checks nodes, other endpoints and the reply."), tone="dim"
        )
    for row in path.request.rows(Weight.MAJOR):
        line = path_line(path, row, width, keys)
        is_cut = row.kind == "stage" and is_effect_cut(path.stages[row.stage], line)
        # The pane folds a long line.
        lines.append(path_line(path, row, UNCUT, keys, registers=False) if is_cut else line)
    return lines


def _loss_line(result: Connection) -> Line:
    """Return a loss in the word of its stage. The flows alone do not show whether its policy still exists."""
    stage = next((stage for stage in result.explained.stages if stage.effect.loses), None)
    if stage is None or stage.effect.kind != "block":
        return verdict_line(result.explained)
    text = stage.effect.text
    return [outcome_piece(Outcome.BLOCKED, f"{text[:1].upper()}{text[1:]}")]
