"""Render how many pods reach their gateway, DNS and the API server."""

from collections.abc import Mapping

from ko_tui.backend.commands.status.connections import (
    TARGET_NAMES,
    PodConnections,
    TargetCheck,
    describe_counts,
)
from ko_tui.backend.commands.status.pingers import PingCount
from ko_tui.backend.model.facts.pinger_output import ProbeKind
from ko_tui.backend.model.outcome import Outcome
from ko_tui.render.folding import wrapped
from ko_tui.render.lines import Line, Piece, padded, section
from ko_tui.render.outcome import outcome_sign
from ko_tui.render.status.signs import is_problem, sign
from ko_tui.texts.i18n import N_, join, tr
from ko_tui.util.escaping import one_line

_PINGED = {"pod": N_("Pods"), "node": N_("Nodes"), "dns": "DNS", "api": N_("API server")}
_OTHERS = {  # by the count of a TargetCheck
    "failed": N_("{count:,} failing"),
    "partly": N_("{count:,} partly failing"),
    "blocked_by_policy": N_("{count:,} blocked on purpose"),
    "unknown": N_("{count:,} not checked"),
}


def check_state(check: TargetCheck) -> str:
    """Return "critical", "warning", "ok", or "info" if some pods were not checked."""
    if check.failed or check.partly:
        return "critical" if check.failed else "warning"
    return "ok" if check.reached and not check.unknown else "info"


def connection_summary(connections: PodConnections | None) -> list[Line]:
    """Return a line with how many pods OVN allows to each target, and why not the others; none without a trace."""
    if not (connections and connections.checks):
        return []
    pieces: list[Piece] = [(f" {tr('Allowed from pods:')}", "dim")]
    for check in connections.checks:
        state = check_state(check)
        counts = f"{check.reached:,}/{check.traced:,}" if check.unknown < check.traced else tr("not checked")
        name = "API" if check.target == "api" else tr(TARGET_NAMES[check.target])
        pieces.append((f"{',' if len(pieces) > 1 else ''} {name} ", "dim"))
        pieces.append((counts, sign(state)[1] if is_problem(state) else ""))
    totals = {
        text: sum(getattr(check, name) for check in connections.checks) for name, text in _OTHERS.items()
    }
    others = join(", ", (tr(text, count=count) for text, count in totals.items() if count))
    return [[*pieces, (f" ({others})", "dim")] if others else pieces]


def ping_summary(pings: Mapping[ProbeKind, PingCount]) -> list[Line]:
    """Return one line with the number of pingers whose real packets reach each kind of target; none without any."""
    pieces: list[Piece] = []
    for kind, count in pings.items():
        pieces.append((f"{'  ' if pieces else ' '}{tr(_PINGED[kind])} ", "dim"))
        pieces.append((f"{count.reached:,}/{count.tested:,}", "" if count.reached == count.tested else "bad"))
    return [[(f" {tr('Pingers reach:')}", "dim"), *pieces]] if pieces else []


def connection_lines(connections: PodConnections | None, width: int) -> list[Line]:
    """Return the section with a line for each target, or with why none was traced."""
    if connections is None or connections.is_error:  # an error is among the parts that were not read
        return []
    lines: list[Line] = [
        [
            (" ", ""),
            outcome_sign(Outcome.ALLOWED) if check_state(check) == "ok" else sign(check_state(check)),
            (f" {padded(tr(TARGET_NAMES[check.target]), 12)}", ""),
            (describe_counts(check), "dim"),
        ]
        for check in connections.checks
    ]
    if lines:
        lines.append([(f"   {connections.coverage}", "dim")])
    if connections.not_checked:
        text = one_line(
            tr("Gateways, DNS and the API server were not checked: {why}", why=connections.not_checked)
        )
        lines += [[(f" {row}", "dim")] for row in wrapped(text, max(20, width - 2))]
    return section(tr(" CONNECTIONS FROM PODS"), lines)
