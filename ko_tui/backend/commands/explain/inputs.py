"""Explain each kind of input: one expression, a text of any length, an archive of logs, or two traces."""

from functools import partial
from itertools import chain
from pathlib import Path

from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.explain.destinations import with_destinations
from ko_tui.backend.commands.explain.log_bundle import Bundle, ExplainText, read_parts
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
from ko_tui.util.input_files import Selection, Source, input_file, input_files
from ko_tui.util.input_limits import LOG_BYTES, TEXT_BYTES, check_size


def explain_input(given: str | Source, explain: ExplainText, cancel: Cancel) -> ExplainResult:
    """Explain a text, or the files of an input. A long log is never held in memory as a whole.

    Raises InputError and ExecCancelledError.
    """
    if isinstance(given, str):
        return explain(given)
    bundle = Bundle(explain, cancel)
    files = input_files(given, Selection(LOG_BYTES, bundle.wants, follows_links=False))
    file = next(files, None)
    if file is None or file.member or (file.is_unpacked and (file.size or not file.error)):
        return bundle.explain(chain([file] if file else [], files))
    parts = read_parts(file.whole(), cancel)
    first = next(parts, "")
    if not is_long_log(first):
        check_size(file, file.size, TEXT_BYTES)
        return explain("".join(chain([first], parts)))
    result = ExplainResult(ok=True, sections=[ExplainedSection("state", explain_log(chain([first], parts)))])
    return with_destinations(result, first)


def explain_path(path: Path) -> ExplainResult:
    """Explain a file, folder or archive without the names of a cluster. Raises InputError."""
    return explain_input(path, partial(explain_alone, None), Cancel())


def explain_alone(version: OvnVersion | None, text: str) -> ExplainResult:
    """Explain a text without the names of a cluster."""
    return with_destinations(explain_text(text, ExplainContext(version)), text)


def read_text(given: str | Source, limit: int = TEXT_BYTES) -> str:
    """Return a text, or that of the only file of an input. Raises InputError."""
    return given if isinstance(given, str) else input_file(given, Selection(limit)).text()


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
            return explain_trace(ovn_trace.parse(section.text, version), version=version)
    raise UsageError(
        tr("{name} contains no trace.", name=name), tr("--compare needs two outputs of ovn-trace.")
    )
