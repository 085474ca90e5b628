"""Render one finding: its severity, title, evidence, effect and next step."""

from collections.abc import Iterator, Sequence

from msgspec.structs import replace

from ko_tui.backend.model.finding import Finding, is_consequence
from ko_tui.backend.model.severity import Severity
from ko_tui.render.folding import wrapped
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import BLANK, Line, Tone, padded
from ko_tui.texts.i18n import N_, for_shell, join, tr
from ko_tui.util.escaping import one_line

_LABELS = {
    Severity.CRITICAL: N_("CRITICAL"),
    Severity.WARNING: N_("WARNING"),
    Severity.UNKNOWN: N_("UNKNOWN"),
}
_TONES: dict[Severity, Tone] = {Severity.CRITICAL: "bad", Severity.INFO: "dim"}


def finding_parts(finding: Finding) -> list[tuple[str, str]]:
    """Return the label and the text of the evidence, the effect and the next step, without those that are empty."""
    parts = (
        (tr("details"), finding.evidence),
        (tr("effect"), finding.effect),
        (tr("next"), finding.next_step),
    )
    return [(label, one_line(text)) for label, text in parts if text]


def finding_lines(finding: Finding, width: int, location: str = "") -> list[Line]:
    """Return an empty line and the finding, wrapped to ``width``. ``location`` is appended to the title.

    A consequence has a branch in place of the empty line and its severity.
    """
    lines: list[Line] = [] if is_consequence(finding) else [BLANK]
    return [
        *lines,
        *_title_lines(finding, one_line(finding.title + location), width),
        *detail_lines(finding, width),
    ]


def detail_lines(finding: Finding, width: int, *, indent: int = 10) -> list[Line]:
    """Return the evidence, the effect and the next step of a finding, wrapped to ``width``."""
    lines: list[Line] = []
    parts = finding_parts(finding)
    for number, (label, text) in enumerate(parts, 1):
        is_next_step = bool(finding.next_step) and number == len(parts)
        tone: Tone = "head" if is_next_step else "dim"
        for index, row in enumerate(wrapped(text, max(20, width - indent - 10))):
            lines.append([(f"{' ' * indent}{padded('' if index else label, 7)} ", tone), (row, "")])
    return lines


def _title_lines(finding: Finding, title: str, width: int) -> Iterator[Line]:
    for index, row in enumerate(wrapped(title, max(20, width - 12))):
        if is_consequence(finding):
            yield [(f" {padded('' if index else glyphs().corner, 9)}", "dim"), (row, _tone(finding))]
        else:
            yield [
                (f" {padded('' if index else _severity_label(finding), 9)}", _tone(finding)),
                (row, "strong"),
            ]


def note_lines(text: str, width: int) -> list[Line]:
    """Return a neutral remark, wrapped to ``width``."""
    rows = wrapped(one_line(text), max(20, width - 4))
    return [[(f" {' ' if index else glyphs().dot} {row}", "dim")] for index, row in enumerate(rows)]


def not_checked_lines(names: Sequence[str], width: int) -> list[Line]:
    """Return one remark for everything that was not checked; no lines if there are no ``names``."""
    return (
        note_lines(tr("Not checked: {names}", names=join("; ", dict.fromkeys(names))), width) if names else []
    )


def finding_text(finding: Finding) -> str:
    """Return the finding as plain text to copy. It is not wrapped, so that its commands can be pasted."""
    heading = f"{_severity_label(finding)} {one_line(finding.title)}"
    finding = replace(finding, next_step=for_shell(finding.next_step))
    parts = [
        for_shell(tr("{label}: {text}", label=label, text=text)) for label, text in finding_parts(finding)
    ]
    return "\n".join([heading, *parts]) + "\n"


def _severity_label(finding: Finding) -> str:
    return tr(_LABELS.get(finding.severity, finding.severity.upper()))


def _tone(finding: Finding) -> Tone:
    return _TONES.get(finding.severity, "warn")
