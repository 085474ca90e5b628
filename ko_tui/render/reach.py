"""Render which sources can connect to a destination: each source, and all of them grouped by reason."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from ko_tui.i18n import join, plural, tr
from ko_tui.ovn.packet import split_port
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import BLANK, Line, Piece, with_unknown
from ko_tui.util.escaping import visible

if TYPE_CHECKING:
    from ko_tui.backend.cluster.node_limit import NodeLimit
    from ko_tui.backend.reach.result import Reach


def reach_state(result: Reach) -> Piece:
    """Return whether one source reaches the destination: yes, allowed, partly, no or unknown."""
    signs = glyphs()
    if result.only_ovn:
        return f"{signs.dot} {tr('allowed')}", "dim"
    if result.reached:
        return f"{signs.ok} {tr('yes')}", "good"
    if result.reached is None:
        return f"{signs.unknown} {tr('unknown')}", "warn"
    if result.partly:
        return f"{signs.warn} {tr('partly')}", "warn"
    return f"{signs.bad} {tr('no')}", "bad"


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
    unknown = sum(result.reached is None for result in results)
    partly = sum(result.partly for result in results)
    summary = plural(
        len(results),
        "{reached:,} of {count:,} source can connect",
        "{reached:,} of {count:,} sources can connect",
        reached=reached,
    )
    if brief:
        summary = tr("{count:,} of {total:,} can connect", count=reached, total=len(results))
    elif only_ovn := sum(result.only_ovn for result in results):
        summary = tr("{text} ({count:,} checked only in OVN)", text=summary, count=only_ovn)
    if partly and not brief:
        summary = tr("{text}, {count:,} partly", text=summary, count=partly)
    if brief and unknown < len(results):
        return summary
    return with_unknown(summary, unknown, len(results))


def with_left_out(summary: str, nodes: NodeLimit | None) -> str:
    """Return a summary with the number of nodes that were not queried, if there are any."""
    count = len(nodes.left_out) if nodes is not None else 0
    return tr("{text}; {count:,} nodes not queried", text=summary, count=count) if count else summary


def reach_groups(results: Sequence[Reach]) -> list[list[Reach]]:
    """Return the results in groups with the same state and reason."""
    groups: dict[tuple[Piece, str], list[Reach]] = {}
    for result in results:
        groups.setdefault((reach_state(result), reach_reason(result)), []).append(result)
    return list(groups.values())


def reach_lines(results: Sequence[Reach], max_names: int) -> list[Line]:
    """Return the summary, then each group with the names of up to ``max_names`` sources."""
    all_reached = all(result.reached and not result.only_ovn for result in results)
    lines: list[Line] = [[(_sentence(reach_summary(results)), "good" if all_reached else "strong")]]
    for group in reach_groups(results):
        reason = visible(_sentence(reach_reason(group[0])))
        names = ", ".join(result.source.display_key for result in group[:max_names])
        omitted = len(group) - max_names
        more = tr(" and {count} more (--all)", count=omitted) if omitted > 0 else ""
        lines += [BLANK, [reach_state(group[0]), (f"  {len(group):,}  ", "strong"), (reason, "")]]
        lines.append([(f"  {visible(names)}{more}", "")])
    return lines


def _sentence(text: str) -> str:
    """Return a text that ends with a full stop."""
    return text if not text or text.endswith((".", "。")) else tr("{text}.", text=text)
