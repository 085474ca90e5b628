"""The meanings of a term of OVN."""

from collections.abc import Iterator, Sequence

from ko_tui.backend.commands.explain.result import ExplainResult, FlowOrigin, TableExample
from ko_tui.ovn.explain.glossary import Term
from ko_tui.render.explain.pipeline import pipeline_lines
from ko_tui.render.explain.registers import register_map_lines
from ko_tui.render.flows.logical import rule_lines
from ko_tui.render.glyphs import glyphs
from ko_tui.render.highlight import highlight
from ko_tui.render.lines import BLANK, Line, padded, spaced, table_lines, text_lines
from ko_tui.texts.i18n import N_, tr
from ko_tui.util.escaping import one_line
lazy from ko_tui.render.explain.named_sets import sets_lines

MAX_IN_FULL = 3  # meanings; more are listed with one line each
LABEL_CELLS = 12
_KINDS = {
    "table": N_("table"),
    "register": N_("register"),
    "field": N_("field"),
    "action": N_("action"),
    "concept": N_("concept"),
}
_LABELS = {  # in the order in which they are shown
    "why": N_("Why"),
    "if_set": "1",
    "if_clear": "0",
    "reads": N_("Reads"),
    "sets": N_("Sets"),
    "runs": N_("Runs"),
    "set_by": N_("Set by"),
    "read_by": N_("Read by"),
    "cleared_by": N_("Cleared by"),
    "overlaps": N_("Overlaps"),
    "kube_ovn": "Kube-OVN",
    "pitfall": N_("Pitfall"),
    "releases": N_("Releases"),
    "same_as": N_("Same as"),
    "implies": N_("Implies"),
    "bits": N_("Bits"),
    "tables": N_("Tables"),
    "registers": N_("Registers"),
    "see": N_("See also"),
}
_ORIGINS = {
    "cluster": N_("From the flows of this cluster (OVN {version})."),
    "demo": N_("From the flows of the demo (OVN {version}). For your cluster, add --context or --snapshot."),
    "release": N_("The tables of OVN {version}. Select another release with --ovn-version."),
}


def term_lines(result: ExplainResult, width: int) -> list[Line]:
    """Return the explanation of a term, topic or set for ``width`` cells, and where its flows came from."""
    origin = text_lines(_describe_origin(result.flows), tone="dim") if result.flows else []
    if _is_shortened(result.terms or ()):
        origin = text_lines(tr("To see which tables set and read them: explain registers"), tone="dim")
    return [
        *text_lines(*(finding.title for finding in result.findings)),
        *_content(result, width),
        *spaced(origin),
    ]


def _is_shortened(terms: Sequence[Term]) -> bool:
    return len(terms) > MAX_IN_FULL and any(term.register for term in terms)


def _describe_origin(origin: FlowOrigin) -> str:
    return tr(_ORIGINS[origin.source], version=origin.version)


def _content(result: ExplainResult, width: int) -> list[Line]:
    if result.sets:
        return sets_lines(result.sets)
    if result.pipeline:
        return list(pipeline_lines(result.pipeline, width))
    if result.terms:
        return _meanings(result.terms, result.examples or (), is_surveyed=bool(result.flows))
    return register_map_lines(result.registers or (), width)


def _meanings(terms: Sequence[Term], examples: Sequence[TableExample], *, is_surveyed: bool) -> list[Line]:
    """Return each meaning in full; or, for a register with many uses, the first in full and then a table."""
    by_stage = {example.stage: example for example in examples}
    lines = _overview(terms)
    in_full = terms[:1] if _is_shortened(terms) else terms
    for term in in_full:
        lines += [BLANK, *_entry(term)]
        if term.name in by_stage:
            lines += _example_lines(by_stage[term.name])
        elif term.is_stage and is_surveyed:
            lines += spaced(text_lines(tr("No example: in these flows, the table only passes packets on.")))
    if _is_shortened(terms):
        rows = [(term.name, term.place, term.title) for term in terms[1:]]
        lines += spaced(table_lines((tr("NAME"), tr("DATAPATH"), tr("MEANING")), rows))
    return [*lines[1:], *_history_lines(terms[0].history)]


def _overview(terms: Sequence[Term]) -> list[Line]:
    """Return a row for each of several tables, below an empty line; [] for other terms."""
    if len(terms) == 1 or any(term.kind != "table" for term in terms):
        return []
    rows = [(term.name, term.place or "OpenFlow", term.title) for term in terms]
    return [BLANK, *table_lines((tr("NAME"), tr("DATAPATH"), tr("MEANING")), rows)]


def _history_lines(history: Sequence[str]) -> list[Line]:
    if not history:
        return []
    return [BLANK, [(tr("Changes between releases"), "strong")], *text_lines(*history, indent=" ")]


def _entry(term: Term) -> Iterator[Line]:
    yield [(term.name, "head"), (f": {tr(term.title)}", "strong")]
    context = filter(None, (tr(_KINDS[term.kind]), tr(term.place), f"OVN {term.version}"))
    yield [(f" {glyphs().dot} ".join(context), "dim")]
    yield [(term.meaning, "")]
    for key, label in _LABELS.items():
        for number, text in enumerate(term.facts.get(key, "").splitlines()):
            yield _labelled("" if number else tr(label), [(one_line(text), "")])


def _example_lines(example: TableExample) -> Iterator[Line]:
    place = tr(
        "{datapath}, priority {priority}", datapath=one_line(example.datapath), priority=example.priority
    )
    yield BLANK
    yield [(tr("Example"), "strong"), (f"  {place}", "dim")]
    yield _labelled(tr("Match"), highlight(one_line(example.match), "match"))
    yield _labelled(tr("Action"), highlight(one_line(example.actions), "actions"))
    yield from rule_lines(example.explained)


def _labelled(label: str, text: Line) -> Line:
    return [(padded(f" {label}", LABEL_CELLS), "dim"), *text]
