"""The rows of the Status screen for the databases, ovn-northd, the components, the nodes and the pods."""

from collections.abc import Iterator
from typing import Literal

from ko_tui.backend.model.outcome import Outcome
from ko_tui.render.lines import Line, Piece, named, padded, table_lines, text_lines
from ko_tui.render.outcome import outcome_sign
from ko_tui.render.status.connections import check_state, connection_lines, ping_summary
from ko_tui.render.status.databases import member_lines
from ko_tui.render.status.health import node_sign
from ko_tui.render.status.signs import is_problem, sign, worst
from ko_tui.render.status.summary import Figure
from ko_tui.texts.i18n import N_, join, plural, tr
from ko_tui.util.escaping import one_line
lazy from ko_tui.backend.commands.status.model import ChassisHealth, Health
lazy from ko_tui.backend.network.control_plane.workloads import ComponentHealth

ClusterPart = Literal["nb", "sb", "northd", "components", "nodes", "pods"]
PART_TITLES: dict[ClusterPart, str] = {
    "nb": N_("Northbound DB"),
    "sb": N_("Southbound DB"),
    "northd": "ovn-northd",
    "components": N_("Components"),
    "nodes": N_("Nodes"),
    "pods": N_("Pods"),
}
_FAILURES = {
    "gateway": N_("{count:,} cannot reach the gateway"),
    "dns": N_("{count:,} cannot reach DNS"),
    "api": N_("{count:,} cannot reach the API server"),
}
TITLE_CELLS = 15
_MAX_NAMES = 2


def part_row(part: ClusterPart, figure: Figure, health: Health, *, has_ticks: bool) -> Line:
    """Return the row of a part: its sign, its figure, and its leader or what fails."""
    is_allowed = part == "pods" and figure.state == "ok" and has_ticks
    mark = sign("info" if figure.state == "ok" and not has_ticks else figure.state)
    glyph, tone = outcome_sign(Outcome.ALLOWED) if is_allowed else mark
    return [
        (f"{glyph} ", tone),
        (padded(tr(PART_TITLES[part]), TITLE_CELLS), ""),
        (figure.value or tr("not checked"), tone if is_problem(figure.state) else ""),
        (f"  {one_line(_remark(part, health))}" if figure.value else "", "dim"),
    ]


def pod_figure(health: Health, waiting: int, *, is_checking: bool) -> Figure:
    """Return how many pods are ``waiting`` for an address, and what the running ones reach."""
    figure = _running_pods(health, is_checking=is_checking)
    if not waiting:
        return figure
    text = plural(waiting, "1 has no address", "{count:,} have no address")
    if is_problem(figure.state):
        return figure._replace(value=join(", ", (figure.value, text)))
    return Figure("", text, "info")


def _running_pods(health: Health, *, is_checking: bool) -> Figure:
    """Return how many pods fail to reach their gateway, DNS or the API server, or else that OVN allows it."""
    checks = health.connections.checks if health.connections else ()
    if not checks:
        return Figure(
            "", tr("checking connections") if is_checking else "", "checking" if is_checking else "info"
        )
    failures = [
        tr(_FAILURES[check.target], count=count) for check in checks if (count := check.failed + check.partly)
    ]
    unknown = sum(check.unknown for check in checks)
    blocked = sum(check.blocked_by_policy for check in checks)
    exceptions = [
        plural(unknown, "1 connection not checked", "{count:,} connections not checked") if unknown else "",
        plural(blocked, "1 blocked by a policy", "{count:,} blocked by policies") if blocked else "",
    ]
    if failures or any(exceptions) or len(checks) < len(_FAILURES):
        none = tr("no failure found") if any(check.reached for check in checks) else ""
        text = join(", ", failures or filter(None, [none, *exceptions]))
    else:
        text = tr("allowed to reach their gateway, DNS and the API server")
    return Figure("", text, worst(map(check_state, checks)))


def leading_pod(part: ClusterPart, health: Health) -> str:
    """Return the only leader of a database, or the only active ovn-northd; otherwise ""."""
    pods = [each.pod for each in health.plane.northd if part == "northd" and each.state == "active"]
    if part == "nb" or part == "sb":
        pods = [member.pod for member in health.plane.members.get(part, ()) if member.status.is_leader]
    return pods[0] if len(pods) == 1 else ""


def _remark(part: ClusterPart, health: Health) -> str:
    if pod := leading_pod(part, health):
        return tr("in {pod}", pod=pod) if part == "northd" else tr("leader {pod}", pod=pod)
    if part == "components":
        if lacking := [each.name for each in health.plane.components if each.lacks_pods]:
            return tr("not ready: {names}", names=named(lacking, _MAX_NAMES))
        return f"Kube-OVN {', '.join(health.plane.versions)}" if health.plane.versions else ""
    if part == "nodes":
        affected = {each.node for each in health.chassis} - health.working_nodes()
        return named(sorted(affected), _MAX_NAMES)
    return ""


def part_facts(part: ClusterPart, health: Health, width: int) -> list[Line]:
    """Return the members of a database, the instances of ovn-northd, or the connections of the pods."""
    if part == "nb" or part == "sb":
        if not health.plane.members.get(part):
            return text_lines(
                tr("Its members were not read."), *dict.fromkeys(health.unread.values()), tone="warn"
            )
        return member_lines(health, part, width)
    if part == "northd":
        rows = ((each.pod, each.state or each.problem, each.node) for each in health.plane.northd)
        return table_lines((tr("POD"), tr("STATE"), tr("NODE")), rows)
    if part == "pods":
        return [*connection_lines(health.connections, width)[2:], *ping_summary(health.pings)]
    return text_lines(*health.skipped, tone="dim") if part == "nodes" else []


def component_note(component: ComponentHealth) -> Line:
    """Return the sign of a component, its ready pods, its restarts and its versions."""
    glyph, tone = sign("critical" if component.lacks_pods else "ok")
    parts = (
        tr("{count} ready", count=f"{component.available}/{component.wanted}"),
        plural(component.restarts, "{count:,} restart", "{count:,} restarts") if component.restarts else "",
        ", ".join(component.versions),
    )
    return [(f"{glyph} ", tone), (one_line(join(", ", filter(None, parts))), "dim")]


def signed_nodes(health: Health) -> Iterator[tuple[ChassisHealth, Piece]]:
    """Yield each node with its sign: those with a fault first, and those that were not queried last."""
    working = health.working_nodes()
    for chassis in sorted(health.chassis, key=lambda each: (each.node in working, not each.was_queried)):
        glyph, tone = node_sign(chassis, health, works=chassis.node in working)
        yield chassis, (f"{glyph.strip()} ", tone)


def node_facts(chassis: ChassisHealth) -> str:
    """Return what was read about a node, in one line."""
    return one_line(join(", ", filter(None, _node_facts(chassis))))


def _node_facts(chassis: ChassisHealth) -> Iterator[str]:
    yield chassis.problem
    yield tr("tunnel IP {address}", address=chassis.tunnel_ip) if chassis.tunnel_ip else tr("no chassis")
    if chassis.controller:
        yield f"ovn-controller {chassis.controller}"
    elif not chassis.was_queried:
        yield tr("not queried")
    if chassis.flows is not None:
        yield plural(chassis.flows, "{count:,} flow", "{count:,} flows")
    if chassis.lag:
        yield plural(chassis.lag, "{count:,} configuration behind", "{count:,} configurations behind")
