"""Render which sources can connect to a destination: each source, and all of them grouped by reason."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from ko_tui.backend.paths.reach.result import ReachState
from ko_tui.ovn.packet import split_port
from ko_tui.render.lines import BLANK, Line, Piece, with_unknown
from ko_tui.render.outcome import outcome_sign
from ko_tui.render.status.signs import sign
from ko_tui.texts.i18n import join, plural, tr
from ko_tui.util.escaping import visible

if TYPE_CHECKING:
    from ko_tui.backend.commands.why.sources import SourcesResult
    from ko_tui.backend.paths.reach.result import Reach
    from ko_tui.render.page import Page

_MAX_NAMED_SOURCES = 3


def state_word(state: ReachState) -> Piece:
    """Return the name of a state's outcome, in its tone."""
    outcome = state.outcome
    if outcome is None:
        return tr("n/a"), "dim"
    is_partial = state in (ReachState.PARTLY, ReachState.PARTLY_BLOCKED)
    word = tr("{outcome} partly", outcome=outcome.label) if is_partial else outcome.label
    return word, "dim" if state is ReachState.UNVERIFIED else outcome_sign(outcome)[1]


def reach_state(result: Reach) -> Piece:
    """Return the sign and the word for the result of one source."""
    outcome = result.state.outcome
    glyph, _ = outcome_sign(outcome) if outcome else sign("info")
    word, tone = state_word(result.state)
    return f"{glyph} {word}", tone


def reach_reason(result: Reach) -> str:
    """Return why a source cannot connect, with the endpoints that it misses; if it can, what is in doubt."""
    if result.only_ovn:
        return join(" ", filter(None, (tr("Allowed by OVN; node not checked."), tr(result.why))))
    if not result.missed or not result.partly:
        return tr(result.why)
    missed = [
        tr("its own endpoint") if split_port(endpoint)[0] in result.source.ips else endpoint
        for endpoint in result.missed
    ]
    return tr("Fails for {missed}. {why}", missed=", ".join(missed), why=result.why)


def reach_summary(results: Sequence[Reach]) -> str:
    """Return how many sources can connect."""
    reached = sum(result.reached is True for result in results)
    unknown = sum(result.state in (ReachState.UNKNOWN, ReachState.UNVERIFIED) for result in results)
    partly = sum(result.partly for result in results)
    summary = plural(
        len(results),
        "OVN allows {reached:,} of {count:,} source",
        "OVN allows {reached:,} of {count:,} sources",
        reached=reached,
    )
    if only_ovn := sum(result.only_ovn for result in results):
        summary = tr("{text} ({count:,} on nodes that were not queried)", text=summary, count=only_ovn)
    if partly:
        summary = tr("{text}, {count:,} partly", text=summary, count=partly)
    return with_unknown(summary, unknown, len(results))


def reach_groups(results: Sequence[Reach]) -> list[list[Reach]]:
    """Return the results in groups with the same state and reason, the worst first."""
    groups: dict[tuple[Piece, str], list[Reach]] = {}
    for result in results:
        groups.setdefault((reach_state(result), reach_reason(result)), []).append(result)
    return sorted(groups.values(), key=lambda group: group[0].state)


def source_lines(results: Sequence[Reach], *, lists_all: bool) -> list[Line]:
    """Return the summary, then each group with the names of its first sources, or of all."""
    max_names = len(results) if lists_all else _MAX_NAMED_SOURCES
    lines: list[Line] = [[(_sentence(reach_summary(results)), "strong")], BLANK]
    for group in reach_groups(results):
        reason = visible(_sentence(reach_reason(group[0])))
        names = ", ".join(result.source.display_key for result in group[:max_names])
        omitted = len(group) - max_names
        more = tr(" and {count} more (--all)", count=omitted) if omitted > 0 else ""
        lines += [[reach_state(group[0]), (f"  {len(group):,}  ", "strong"), (reason, "")]]
        lines.append([(f"  {visible(names)}{more}", "dim")])
    return lines


def trace_advice(result: SourcesResult, words: Sequence[str], page: Page) -> list[Line]:
    """Return the command that traces the worst source that cannot connect or was not checked."""
    failed = [
        reach
        for reach in result.sources
        if not reach.reached and reach.state is not ReachState.NOT_APPLICABLE
    ]
    if result.ok or not failed:
        return []
    blocked = min(failed, key=lambda reach: (reach.reached is None, reach.state)).source
    command = page.options.command_line("trace", blocked.display_key, *words)
    return [BLANK, [(visible(tr("See the path and the next steps: {command}", command=command)), "dim")]]


def _sentence(text: str) -> str:
    """Return a text that ends with a full stop."""
    return text if not text or text.endswith((".", "。")) else tr("{text}.", text=text)
