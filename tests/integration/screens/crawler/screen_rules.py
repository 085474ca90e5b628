"""The rules that one view must keep."""

import re
from collections import defaultdict
from collections.abc import Iterator, Sequence

from tests.integration.screens.crawler.view import Finding, Pane, View

SPARE_ROWS = 3  # fewer blank rows are a margin
# An ellipsis at the end of a cell. One at the start or in the middle abbreviates a name.
CUT = re.compile(r"\S…(?=\s|$)|\w.*\s…$")
# A cut phrase in the row of a verdict or of a rule that won or lost, or a cut reason in any row.
DECIDES = re.compile(
    r"^\W{0,4}([✖⊘▶◆]|Won|Lost).*\S \S+ \S+ ?…"
    r"|(\s\sneeds|wins:|Fails:|rerouted|(blocked|denied|dropped) by)( \S+)*…",
    re.I,
)
FOLDED = re.compile(r"(\d+)(?: \w+){0,3} folded|\[\w\] (?:show )?(\d+)|(\d+) [\w ]+ \(z\)")
TOTAL = re.compile(r"(?<!of )(?<![\d,])(\d+) (stages|rules)\b")  # a row may stand for several flows
STAGE_ROW = re.compile(r"^\W*\d+ +l[rs]_(in|out)_")
SECTION = re.compile(r"^[├╎] (\w+)")
FOLD_ROW = re.compile(r"^\W*(?:[\w ,-]+: )?(\d+) (?:more |other )?(?:stage|flow|rule)s?\b")
CLAUSE_END = re.compile(r"[.:;] | · |\s{2,}|\.$")
CLAUSE_WORDS = 4
REFUSAL = re.compile(
    r"\b(blocked|denied|dropped)(?: by(?: (?-i:[A-Z])\w+)? |\s{2,}(?=\S+/))([\w./-]*\w)", re.I
)


def check_view(view: View) -> Iterator[Finding]:
    """Yield what is wrong with a view, whatever led to it."""
    for rule in (cuts, folds, folded_stages, empty_panes, totals, repetitions):
        yield from rule(view)


def _where(view: View, pane: Pane) -> str:
    return f"{view.screen} {pane.name}"


def _spare_rows(view: View, pane: Pane) -> int:
    """Return the blank rows of a pane, or of one above or below it that is mostly blank."""
    stacked = (other for other in view.panes if set(other.columns) & set(pane.columns))
    return max(
        [pane.blank_rows, *(other.blank_rows for other in stacked if other.blank_rows > len(other.rows) / 2)]
    )


def cuts(view: View) -> Iterator[Finding]:
    """Yield the rows that are cut although they decide, or although there is room."""
    for pane in view.panes:
        for row in pane.rows if pane.kind != "verbatim" else ():
            if not CUT.search(row):
                continue
            if DECIDES.search(row):
                yield Finding("cut", "what decides is cut", _where(view, pane), row)
            elif not pane.hidden and _spare_rows(view, pane) >= SPARE_ROWS:
                yield Finding("cut", "cut while rows are blank", _where(view, pane), row)


def folds(view: View) -> Iterator[Finding]:
    """Yield the panes that scroll beside blank rows, or fold what would fit."""
    for pane in view.panes:
        spare = _spare_rows(view, pane)
        if pane.hidden and spare >= SPARE_ROWS:
            text = f"{pane.hidden} rows out of sight, {spare} blank"
            yield Finding("cut", "scrolls while rows are blank", _where(view, pane), text)
        for text in (pane.label, *pane.rows):
            if (fold := FOLDED.search(text)) and 0 < int(fold[fold.lastindex or 0]) <= pane.blank_rows - 1:
                text = f"{text} ({pane.blank_rows} blank)"
                yield Finding("cut", "folded while rows are blank", _where(view, pane), text)


def folded_stages(view: View) -> Iterator[Finding]:
    """Yield the paths that fold any stage above a blank row."""
    for pane in view.panes:
        if pane.blank_rows and re.search(r"stages.* \d+ folded", pane.label):
            yield Finding("cut", "stages are folded above a blank row", _where(view, pane), pane.label)


def empty_panes(view: View) -> Iterator[Finding]:
    """Yield the borders with no text in them. A count of zero in the border is a reason."""
    for pane in view.panes:
        if pane.is_alone and pane.blank_rows == len(pane.rows) and not re.search(r"\b0 of ", pane.label):
            yield Finding("cut", "empty without a reason", _where(view, pane), pane.label)


def totals(view: View) -> Iterator[Finding]:
    """Yield the lists whose rows and folded rows do not add up to the total in their border."""
    for pane in view.panes:
        total = TOTAL.search(pane.label)
        if not total or not pane.lines or any("▸" in line or "▾" in line for line in pane.lines):
            continue  # a group of similar rules does not state their number
        folds = [int(fold[1]) for line in pane.lines if (fold := FOLD_ROW.match(line))]
        stated = FOLDED.search(pane.label)
        folded = int(stated[stated.lastindex or 0]) if stated else sum(folds)
        if total[2] == "stages":
            shown = sum(bool(STAGE_ROW.match(line)) for line in _without_openflow(pane.lines))
        else:
            shown = sum(bool(re.match(r"\s*\d", line)) for line in pane.lines) - len(folds)
        if shown > 0 and shown + folded != int(total[1]):
            text = f"{total[0]}, but {shown} shown and {folded} folded"
            yield Finding("counts", "shown plus folded is not the total", _where(view, pane), text)


def _without_openflow(lines: Sequence[str]) -> Iterator[str]:
    """Yield the lines of a path without its OpenFlow tables, which have the names of stages."""
    section = ""
    for line in lines:
        section = heading[1] if (heading := SECTION.match(line)) else section
        if section != "OpenFlow":
            yield line


def _clauses(row: str) -> Iterator[str]:
    for part in CLAUSE_END.split(row):
        if " ago" in part:
            continue  # many things have the same age
        words = re.sub(r"^\W*(?:[A-Z]{4,} )?", "", part).lower().split()
        if len(words) >= CLAUSE_WORDS and sum(word.isalpha() for word in set(words)) >= CLAUSE_WORDS - 1:
            yield " ".join(words)


def _without_tails(rows: list[str], width: int) -> Iterator[str]:
    """Yield the rows, but not the last of a wrapped sentence: different sentences may end in the same words."""
    for above, row in zip(["", *rows], rows, strict=False):
        text = row.strip()
        is_wrapped = len(above.rstrip()) + len(
            text.partition(" ")[0]
        ) >= width - 2 and not above.rstrip().endswith(".")
        if not (is_wrapped and text[:1].islower() and text.endswith(".")):
            yield row


def repetitions(view: View) -> Iterator[Finding]:
    """Yield the clauses that are on the screen twice. The rows of a list or table may repeat a cell."""
    places: dict[str, list[str]] = defaultdict(list)
    for pane in view.panes:
        lefts = (row.partition(" │ ")[0] for row in pane.rows)  # two traces side by side may agree
        texts = _without_tails(list(lefts if pane.kind == "prose" else pane.rows), len(pane.columns))
        rows = [row.strip().partition("  ") for row in texts]
        firsts = [clause for first, _, _ in rows for clause in _clauses(first)]
        cells = dict.fromkeys(clause for _, _, rest in rows for clause in _clauses(rest))
        is_own_prose = pane.kind == "prose" and view.screen != "NodeLogsScreen"  # a daemon may repeat itself
        for clause in [*firsts, *cells] if is_own_prose else dict.fromkeys([*firsts, *cells]):
            places[clause].append(pane.name)
    for clause, names in places.items():
        if len(names) > 1:
            yield Finding("twice", "said twice", f"{view.screen} {' and '.join(names[:2])}", clause)


class Vocabulary:
    """The word and the colour with which each policy was first seen to refuse a packet."""

    def __init__(self) -> None:
        self._words: dict[str, str] = {}
        self._hues: dict[str, str] = {}

    def check(self, view: View) -> Iterator[Finding]:
        """Yield the refusals in a view that have another word or colour than before."""
        for pane in view.panes:
            for match in REFUSAL.finditer("\n".join(pane.rows) if pane.kind != "verbatim" else ""):
                word = match[1].lower()
                first = self._words.setdefault(match[2].rpartition("/")[2], word)
                if word != first:
                    yield Finding("words", " and ".join(sorted((word, first))), _where(view, pane), match[0])
        for text, hue in view.colours:
            for match in REFUSAL.finditer(text):
                first = self._hues.setdefault(match[2].rpartition("/")[2], hue)
                if hue != first:
                    yield Finding("words", " and ".join(sorted((hue, first))), view.screen, match[0])
