"""Explain each kind of input: one expression, a text of any length, an archive of logs, or two traces."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import chain

from ko_tui.backend.commands.explain.result import ExplainResult
from ko_tui.backend.commands.explain.sections import ExplainedSection
from ko_tui.backend.commands.explain.text import ExplainContext, explain_text, is_long_log, split_outputs
from ko_tui.errors import UsageError
from ko_tui.ovn.explain.logs.summary import explain_log
from ko_tui.ovn.explain.model import ExplainedTrace
from ko_tui.ovn.explain.trace.comparison import compare
from ko_tui.ovn.explain.trace.explain import explain_trace
from ko_tui.ovn.output import ovn_trace
from ko_tui.ovn.versions import OvnVersion
from ko_tui.texts.i18n import tr


def explain_parts(parts: Iterator[str], version: OvnVersion | None) -> ExplainResult:
    """Explain a text that is given in parts of whole lines. A long log is never held in memory as a whole."""
    first = next(parts, "")
    if is_long_log(first):
        return ExplainResult(
            ok=True, sections=[ExplainedSection("state", explain_log(chain([first], parts)))]
        )
    return explain_text(first + "".join(parts), ExplainContext(version))


def compare_files(
    names: tuple[str, str], texts: tuple[str, str], version: OvnVersion | None
) -> ExplainResult:
    """Compare the first ovn-trace in each of two files. Raises UsageError if one has none."""
    a, b = (_first_trace(name, text, version) for name, text in zip(names, texts, strict=True))
    comparison = compare(a, b)
    return ExplainResult(ok=comparison.same, comparison=comparison)


def _first_trace(name: str, text: str, version: OvnVersion | None) -> ExplainedTrace:
    for kind, section in split_outputs(text):
        if kind == "trace":
            return explain_trace(ovn_trace.parse(section.text), version=version)
    raise UsageError(
        tr("{name} contains no trace.", name=name), tr("--compare needs two outputs of ovn-trace.")
    )
