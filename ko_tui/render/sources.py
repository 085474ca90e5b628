"""Render which sources can connect to a destination: each source, and all of them grouped by reason."""

from collections.abc import Iterator, Sequence

from ko_tui.backend.model.advice import own_command
from ko_tui.ovn.packet import split_port
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import BLANK, Line, Piece, with_unknown
from ko_tui.render.outcome import outcome_piece
from ko_tui.texts.i18n import join, plural, tr
from ko_tui.util.escaping import visible
lazy from ko_tui.backend.commands.why.sources import PortRow, SourceRow, SourcesResult
lazy from ko_tui.backend.model.finding import Finding
lazy from ko_tui.backend.paths.connection.summary import ConnectionSummary

_MAX_NAMED_SOURCES = 3


def _outcome(summary: ConnectionSummary) -> Piece:
    if summary.is_separate:
        return f"{glyphs().dot} {tr('n/a')}", "dim"
    outcome = summary.outcome
    return outcome_piece(outcome, tr("{outcome} partly", outcome=outcome.label) if summary.is_partial else "")


def _reason(row: SourceRow) -> str:
    """Return why a source cannot connect, with the endpoints that it misses; if it can, what is in doubt."""
    summary = row.summary
    if not (summary.missed and summary.is_partial):
        return tr(summary.why)
    missed = [
        tr("its own endpoint") if split_port(endpoint)[0] in row.source.ips else endpoint
        for endpoint in summary.missed
    ]
    return tr("Fails for {missed}. {why}", missed=", ".join(missed), why=summary.why)


def _counts(results: Sequence[ConnectionSummary]) -> str:
    """Return how many sources can connect."""
    reached = sum(result.works is True for result in results)
    unknown = sum(result.works is None and not result.is_separate for result in results)
    partly = sum(result.is_partial for result in results)
    summary = plural(
        len(results),
        "{reached:,} of {count:,} source is allowed",
        "{reached:,} of {count:,} sources are allowed",
        reached=reached,
    )
    if partly:
        summary = tr("{text}, {count:,} partly allowed", text=summary, count=partly)
    return with_unknown(summary, unknown, len(results))


def source_lines(
    results: Sequence[SourceRow], port: str = "", causes: Sequence[Finding] = (), *, lists_all: bool
) -> list[Line]:
    """Return the summary for a port, then each group with the names of its first sources, or of all.

    ``causes`` are shown above it, and are not repeated.
    """
    stated = {_sentence(cause.title): tr("Cause: see above.") for cause in causes}
    max_names = len(results) if lists_all else _MAX_NAMED_SOURCES
    groups: dict[tuple[Piece, str], list[SourceRow]] = {}
    for row in sorted(results, key=lambda row: (bool(row.summary.works), row.summary.is_separate)):
        groups.setdefault((_outcome(row.summary), _reason(row)), []).append(row)
    counts = _sentence(_counts([row.summary for row in results]))
    lines: list[Line] = [[(join(": ", filter(None, (port, counts))), "strong")], BLANK]
    for (outcome, reason), group in groups.items():
        names = ", ".join(result.source.display_key for result in group[:max_names])
        omitted = len(group) - max_names
        more = tr(" and {count} more (--all)", count=omitted) if omitted > 0 else ""
        text = stated.get(_sentence(reason), _sentence(reason))
        count = plural(len(group), "{count:,} source", "{count:,} sources")
        lines += [[outcome, (f"  {count}  ", "strong"), (visible(text), "")]]
        lines.append([(f"  {visible(names)}{more}", "dim")])
    return lines


def port_lines(ports: Sequence[PortRow]) -> list[Line]:
    """Return a row for each further port of a Service, below a title."""
    if not ports:
        return []
    title = tr("Other ports, from {pod}", pod=visible(ports[0].summary.request.source))
    rows: Iterator[Line] = (
        [_outcome(row.summary), (f"  {row.port}  ", "strong"), (visible(_sentence(row.summary.why)), "")]
        for row in ports
    )
    return [BLANK, [(title, "strong")], *rows]


def trace_advice(result: SourcesResult, words: Sequence[str]) -> list[Line]:
    """Return the command that traces the worst connection that fails or was not checked."""
    rows = [(row.summary, (row.source.display_key, *words)) for row in result.sources if not row.is_exempt]
    rows += (
        (row.summary, tuple(str(word) for word in row.summary.packet.values())) for row in result.other_ports
    )
    failed = [row for row in rows if not row[0].works]
    if result.ok or not failed:
        return []
    _, connection = min(failed, key=lambda row: row[0].outcome.rank)
    command = own_command("trace", *connection)
    return [BLANK, [(visible(tr("See the path and the next steps: {command}", command=command)), "dim")]]


def _sentence(text: str) -> str:
    """Return a text that ends with a full stop."""
    return text if not text or text.endswith((".", "。")) else tr("{text}.", text=text)
