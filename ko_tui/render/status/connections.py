"""Render how many pods reach their gateway, DNS and the API server."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence

from ko_tui.backend.commands.status.connections import (
    TARGET_NAMES,
    NodeConnection,
    PodConnections,
    TargetCheck,
    describe_counts,
    describe_unread_pods,
)
from ko_tui.backend.commands.status.pingers import PingCount
from ko_tui.backend.model.facts.pinger_output import ProbeKind
from ko_tui.render.folding import wrapped
from ko_tui.render.lines import Line, Piece, padded, section, with_unknown
from ko_tui.render.status.signs import is_problem, sign
from ko_tui.texts.i18n import N_, join, tr
from ko_tui.util.escaping import one_line

_PINGED = {"pod": N_("Pods"), "node": N_("Nodes"), "dns": "DNS", "api": N_("API server")}


def check_state(check: TargetCheck) -> str:
    """Return "critical", "warning", "ok", or "info" if some pods were not checked."""
    if check.failed or check.partly:
        return "critical" if check.failed else "warning"
    return "ok" if check.reached and not check.unknown else "info"


def connection_summary(connections: PodConnections | None) -> list[Line]:
    """Return one line with the number of pods that OVN allows to each target; no line if none was traced."""
    if connections is None:
        return []
    pieces: list[Piece] = []
    for check in connections.checks:
        state = check_state(check)
        counts = with_unknown(f"{check.reached:,}/{check.traced:,}", check.unknown, check.traced)
        if check.partly:
            counts = tr("{text}, {count:,} partly", text=counts, count=check.partly)
        if check.blocked_by_policy:
            counts = join(", ", (counts, tr("{count:,} blocked on purpose", count=check.blocked_by_policy)))
        name = "API" if check.target == "api" else tr(TARGET_NAMES[check.target])
        pieces.append((f"{'  ' if pieces else ' '}{name} ", "dim"))
        pieces.append((counts, sign(state)[1] if is_problem(state) else ""))
    return [[(f" {tr('Allowed:')}", "dim"), *pieces]] if pieces else []


def ping_summary(pings: Mapping[ProbeKind, PingCount]) -> list[Line]:
    """Return one line with the number of pingers whose real packets reach each kind of target; none without any."""
    pieces: list[Piece] = []
    for kind, count in pings.items():
        pieces.append((f"{'  ' if pieces else ' '}{tr(_PINGED[kind])} ", "dim"))
        pieces.append((f"{count.reached:,}/{count.tested:,}", "" if count.reached == count.tested else "bad"))
    return [[(f" {tr('Pingers reach:')}", "dim"), *pieces]] if pieces else []


def connection_lines(
    connections: PodConnections | None, width: int, pods_not_read: int | None = 0
) -> list[Line]:
    """Return the section with a line for each target, or with why none was traced."""
    if connections is None or connections.is_error:  # an error is among the parts that were not read
        return []
    lines: list[Line] = [
        [
            (" ", ""),
            sign(check_state(check)),
            (f" {padded(tr(TARGET_NAMES[check.target]), 12)}", ""),
            (describe_counts(check), "dim"),
        ]
        for check in connections.checks
    ]
    lines += _node_lines(connections.nodes)
    if connections.not_checked:
        text = one_line(
            tr("Gateways, DNS and the API server were not checked: {why}", why=connections.not_checked)
        )
        lines += [[(f" {row}", "dim")] for row in wrapped(text, max(20, width - 2))]
    if pods_not_read != 0:
        rows = wrapped(describe_unread_pods(pods_not_read), max(20, width - 2))
        lines += [[(f" {row}", "dim")] for row in rows]
    return section(tr(" CONNECTIONS FROM PODS"), lines)


def _node_lines(connections: Sequence[NodeConnection]) -> Iterator[Line]:
    """Yield how many of the whole connections work."""
    if not connections:
        return
    count = sum(item.works for item in connections)
    state = "warning" if any(item.failure for item in connections) else "info"
    text = tr("{count:,} of {total:,} nodes pass a sample connection", count=count, total=len(connections))
    yield [
        (" ", ""),
        sign("ok" if count == len(connections) else state),
        (f" {padded('OpenFlow', 12)}", ""),
        (text, "dim"),
    ]
