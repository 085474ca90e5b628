"""The meanings of a term of OVN."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from ko_tui.backend.commands.explain.result import ExplainResult
from ko_tui.ovn.explain.glossary import Term
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import BLANK, Line, padded, table_lines, text_lines
from ko_tui.texts.i18n import N_, tr

MAX_IN_FULL = 3  # meanings; more are listed with one line each
LABEL_CELLS = 11
_KINDS = {
    "table": N_("table"),
    "register": N_("register"),
    "field": N_("field"),
    "action": N_("action"),
    "concept": N_("concept"),
}
_LABELS = {
    "reads": N_("Reads"),
    "sets": N_("Sets"),
    "kube_ovn": "Kube-OVN",
    "pitfall": N_("Pitfall"),
    "releases": N_("Releases"),
    "if_set": "1",
    "if_clear": "0",
    "set_by": N_("Set by"),
    "read_by": N_("Read by"),
    "same_as": N_("Same as"),
    "implies": N_("Implies"),
    "bits": N_("Bits"),
}


def term_lines(result: ExplainResult) -> list[Line]:
    """Return each meaning in full; or, for a register with many uses, the first in full and then a table."""
    terms: Sequence[Term] = result.terms or ()
    first, *others = terms
    lines = [*text_lines(*(finding.title for finding in result.findings)), *_entry(first)]
    if len(terms) > MAX_IN_FULL:
        rows = [(term.name, term.place, term.title) for term in others]
        return [*lines, BLANK, *table_lines((tr("NAME"), tr("DATAPATH"), tr("MEANING")), rows)]
    for term in others:
        lines += [BLANK, *_entry(term)]
    return lines


def _entry(term: Term) -> Iterator[Line]:
    yield [(term.name, "head"), (f": {tr(term.title)}", "strong")]
    context = filter(None, (tr(_KINDS[term.kind]), tr(term.place), f"OVN {term.version}"))
    yield [(f" {glyphs().dot} ".join(context), "dim")]
    yield [(term.meaning, "")]
    for key, text in term.facts.items():
        yield [(padded(f" {tr(_LABELS[key])}", LABEL_CELLS), "dim"), (text, "")]
