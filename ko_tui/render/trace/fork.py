"""Two traces side by side, with what is alike folded."""

from collections.abc import Iterator, Sequence
from itertools import groupby, zip_longest

from rich.cells import cell_len

from ko_tui.backend.model.outcome import Outcome
from ko_tui.ovn.explain.model import ExplainedStage, Weight
from ko_tui.ovn.explain.trace.comparison import PipelinePair, StagePair, TraceComparison, differing_fields
from ko_tui.render.folding import fold
from ko_tui.render.glyphs import adapt_glyphs, glyphs
from ko_tui.render.lines import BLANK, Line, Piece, cut_line, plain, sized_line, text_lines
from ko_tui.render.outcome import outcome_sign
from ko_tui.render.trace.rail import (
    assigned_values,
    effect_tone,
    first_items,
    pipeline_title,
    signed_effect,
    spread,
)
from ko_tui.render.trace.verdict import outcome_line, verdict_line
from ko_tui.texts.i18n import abbreviate, plural, tr
from ko_tui.util.escaping import one_line
lazy from ko_tui.backend.paths.connection.model import Connection

MAX_FIELDS = 4
_LEAD = 2  # cells for the sign of a row


def comparison_lines(
    comparison: TraceComparison, names: Sequence[str], width: int, traces: Sequence[Connection] = ()
) -> list[Line]:
    """Return the whole view for the shell. Without the ``traces``, it has the verdicts of the flows."""
    verdicts = list(map(outcome_line, traces)) or [verdict_line(comparison.a), verdict_line(comparison.b)]
    return [
        *fork_head(comparison, names, verdicts, width),
        BLANK,
        *fork_rows(comparison, width),
    ]


def fork_head(
    comparison: TraceComparison, names: Sequence[str], verdicts: Sequence[Line], width: int
) -> list[Line]:
    """Return the name and the verdict of each side, and where they diverge."""
    half = _half(width)
    sides = []
    for letter, name, verdict in zip("AB", names, verdicts, strict=True):
        rows = fold(verdict, half, hanging=2)
        sides.append((fold([(f"{letter} ", "head"), (one_line(name), "strong")], half, hanging=2), rows))
    lines = [line for left, right in zip(*sides, strict=True) for line in side_by_side(left, right, width)]
    sign = glyphs().diamond if comparison.fork else glyphs().alike
    lines += fold([(f"{sign} {one_line(fork_text(comparison))}", "accent")], width, hanging=_LEAD)
    if (loss := comparison.loss) and loss is not comparison.fork:
        why = comparison.reasons.get(loss) or " / ".join(
            each.effect.text for each in (loss.a, loss.b) if each
        )
        text = tr("The outcomes diverge at {stage}: {why}.", stage=loss.stage.stage.name, why=why)
        sign, tone = _loss_sign(comparison)
        lines += fold([(f"{sign} {one_line(text)}", tone)], width, hanging=_LEAD)
    return lines


def _loss_sign(comparison: TraceComparison) -> Piece:
    return outcome_sign(Outcome.of(False, is_by_policy=comparison.a.is_blocked or comparison.b.is_blocked))


def fork_text(comparison: TraceComparison) -> str:
    """Return a sentence on where two traces diverge, and why."""
    if comparison.fork is None:
        return tr("Same path: {count} stages match.", count=comparison.stages)
    stage = comparison.fork.stage
    fields = comparison.fields
    why = tr("the packets differ in {fields}", fields=", ".join(fields)) if fields else tr("the flows differ")
    return tr(
        "Fork at {stage} of {datapath}: {why}.",
        stage=stage.stage.name,
        datapath=stage.datapath,
        why=comparison.reasons.get(comparison.fork) or why,
    )


def fork_line(fork: StagePair, key: str, width: int) -> Line:
    """Return the row of a trace that shows what the previous packet did at the fork. ``key`` shows both traces."""
    text = tr("the last trace took another flow here")
    if fork.a and not (fork.b and fork.b.effect.text == fork.a.effect.text):
        text = tr("last trace: {effect}", effect=fork.a.effect.text)
    line: Line = [(f"{glyphs().diamond}    {adapt_glyphs(one_line(text))}", "accent")]
    return spread(line, (tr("[{key}] show both", key=key), "dim"), width)


def fitting_fork_rows(comparison: TraceComparison, width: int, height: float) -> list[Line]:
    """Return the rows with as many of the equivalent stages unfolded as fit in ``height``, the weightiest first."""
    choices = (list(fork_rows(comparison, width, least)) for least in Weight)
    return next((rows for rows in choices if len(rows) <= height), None) or list(fork_rows(comparison, width))


def fork_rows(comparison: TraceComparison, width: int, least: Weight = Weight.CRUCIAL) -> Iterator[Line]:
    """Yield the fork, the later decisions that differ, and the stages of at ``least`` a weight. Count the others."""

    def is_shown(item: tuple[PipelinePair, StagePair]) -> bool:
        pair = item[1]
        return pair.stage.effect.weight >= least or pair in signs or not (pair.same or pair.is_bookkeeping)

    signs: dict[StagePair | None, Piece] = {
        comparison.loss: _loss_sign(comparison),
        comparison.fork: (glyphs().diamond, "accent"),
    }
    items = [(pipeline, pair) for pipeline in comparison.pipelines for pair in pipeline.pairs]
    headed = None
    for shown, run in groupby(items, key=is_shown):
        if not shown:
            yield _folded_line([pair for _, pair in run], width, is_first=headed is None)
            continue
        for pipeline, pair in run:
            if pipeline is not headed:
                yield _heading(headed := pipeline, width)
            yield from _pair_lines(pipeline, pair, width, signs.get(pair))


def side_by_side(
    left: Sequence[Line], right: Sequence[Line], width: int, sign: Piece = (" ", "")
) -> list[Line]:
    """Return two columns of lines, with a ``sign`` before the first."""
    half = _half(width)
    return [
        [
            mark or (" ", ""),
            (" ", ""),
            *sized_line(a or (), half),
            (f" {glyphs().down} ", "dim"),
            *cut_line(b or (), half),
        ]
        for mark, a, b in zip_longest([sign], left, right)
    ]


def _half(width: int) -> int:
    return max(12, (width - _LEAD - 3) // 2)


def _heading(pipeline: PipelinePair, width: int) -> Line:
    reply: Piece = (f" ({tr('reply')})" if pipeline.is_reply else "", "accent")
    left, right = (
        [[*pipeline_title(stage), reply] for stage in side[:1]] for side in (pipeline.a, pipeline.b)
    )
    return side_by_side(left, right, width, (glyphs().tee, "dim"))[0]


def _folded_line(pairs: Sequence[StagePair], width: int, *, is_first: bool) -> Line:
    if not (all(pair.is_alike for pair in pairs) and any(pair.a and pair.b for pair in pairs)):
        counts = (sum(bool(pair.a) for pair in pairs), sum(bool(pair.b) for pair in pairs))
        left, right = (
            text_lines(plural(count, "1 more stage", "{count} more stages"), tone="dim", indent="   ")
            if count
            else ()
            for count in counts
        )
        return side_by_side(left, right, width)[0]
    text = plural(len(pairs), "1 equivalent stage", "{count} equivalent stages")
    if is_first and (fields := differing_fields(list(filter(None, (pairs[0].a, pairs[0].b))))):
        text += tr("; ") + tr("the packets differ in {fields}", fields=abbreviate(fields, MAX_FIELDS))
    return cut_line([(f"{glyphs().alike} {text}", "dim")], width)


def _pair_lines(pipeline: PipelinePair, pair: StagePair, width: int, sign: Piece | None) -> list[Line]:
    signs = glyphs()
    default = text_lines(tr("only the default flow matches"), tone="dim", indent="   ")
    left, right = (
        _stage_lines(stage, _half(width)) if stage else default * bool(arrival)
        for stage, arrival in zip((pair.a, pair.b), pipeline.arrivals(pair), strict=True)
    )
    usual: Piece = (signs.alike if pair.is_alike and pair.a and pair.b else " ", "dim")
    return side_by_side(left, right, width, sign or usual)


def _stage_lines(stage: ExplainedStage, width: int) -> list[Line]:
    flow = stage.stage
    title: Line = [
        (f"{flow.table:>2} ", "dim"),
        (one_line(flow.name), "name"),
        ("" if flow.priority is None else f" {flow.priority}", "dim"),
    ]
    effect: Line = [(f"   {signed_effect(stage)}", effect_tone(stage))]
    values = assigned_values(stage)
    is_one_line = cell_len(f"{plain([*title, *effect])}  {first_items(values, 0)}") <= width
    first = [*title, *effect] if is_one_line else title
    line = spread(first, (first_items(values, width - cell_len(plain(first)) - 2), "dim"), width)
    return [line] if is_one_line else [line, *fold(effect, width, hanging=3)]
