"""Render which sources can connect to a destination: each source, and all of them grouped by reason."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from ko_tui.backend.paths.reach.result import ReachState
from ko_tui.i18n import N_, join, plural, tr
from ko_tui.ovn.packet import split_port
from ko_tui.render.lines import BLANK, Line, Piece, with_unknown
from ko_tui.render.status.signs import sign
from ko_tui.util.escaping import visible

if TYPE_CHECKING:
    from ko_tui.backend.paths.reach.result import Reach


_STATES = {  # the word and the severity
    ReachState.FAILS: (N_("no"), "critical"),
    ReachState.PARTLY: (N_("partly"), "warning"),
    ReachState.UNKNOWN: (N_("unknown"), "unknown"),
    ReachState.BLOCKED: (N_("blocked"), "info"),
    ReachState.PARTLY_BLOCKED: (N_("partly"), "info"),
    ReachState.UNVERIFIED: (N_("unknown"), "info"),
    ReachState.NOT_APPLICABLE: (N_("n/a"), "info"),
    ReachState.ALLOWED: (N_("allowed"), "info"),
    ReachState.CONNECTS: (N_("yes"), "ok"),
}


def state_word(state: ReachState) -> Piece:
    """Return the word for a state, in its tone."""
    word, severity = _STATES[state]
    return tr(word), sign(severity)[1]


def reach_state(result: Reach) -> Piece:
    """Return the sign and the word for the result of one source."""
    word, severity = _STATES[result.state]
    glyph, tone = sign(severity)
    return f"{glyph} {tr(word)}", tone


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


def reach_summary(results: Sequence[Reach], *, brief: bool = False) -> str:
    """Return how many sources can connect. With ``brief``, unknown results are mentioned only if all are unknown."""
    reached = sum(result.reached is True for result in results)
    unknown = sum(result.state in (ReachState.UNKNOWN, ReachState.UNVERIFIED) for result in results)
    partly = sum(result.partly for result in results)
    summary = plural(
        len(results),
        "OVN allows {reached:,} of {count:,} source",
        "OVN allows {reached:,} of {count:,} sources",
        reached=reached,
    )
    if brief:
        summary = tr("OVN allows {count:,} of {total:,}", count=reached, total=len(results))
    elif only_ovn := sum(result.only_ovn for result in results):
        summary = tr("{text} ({count:,} on nodes that were not queried)", text=summary, count=only_ovn)
    if partly and not brief:
        summary = tr("{text}, {count:,} partly", text=summary, count=partly)
    if brief and unknown < len(results):
        return summary
    return with_unknown(summary, unknown, len(results))


def reach_groups(results: Sequence[Reach]) -> list[list[Reach]]:
    """Return the results in groups with the same state and reason, the worst first."""
    groups: dict[tuple[Piece, str], list[Reach]] = {}
    for result in results:
        groups.setdefault((reach_state(result), reach_reason(result)), []).append(result)
    return sorted(groups.values(), key=lambda group: group[0].state)


def reach_lines(results: Sequence[Reach], max_names: int) -> list[Line]:
    """Return the summary, then each group with the names of up to ``max_names`` sources."""
    all_reached = all(result.reached and not result.only_ovn for result in results)
    lines: list[Line] = [[(_sentence(reach_summary(results)), "good" if all_reached else "strong")], BLANK]
    for group in reach_groups(results):
        reason = visible(_sentence(reach_reason(group[0])))
        names = ", ".join(result.source.display_key for result in group[:max_names])
        omitted = len(group) - max_names
        more = tr(" and {count} more (--all)", count=omitted) if omitted > 0 else ""
        lines += [[reach_state(group[0]), (f"  {len(group):,}  ", "strong"), (reason, "")]]
        lines.append([(f"  {visible(names)}{more}", "dim")])
    return lines


def _sentence(text: str) -> str:
    """Return a text that ends with a full stop."""
    return text if not text or text.endswith((".", "。")) else tr("{text}.", text=text)
