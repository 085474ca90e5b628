"""Rules for nodes and their chassis. A problem is one finding, however many nodes have it."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from msgspec.structs import replace

from ko_tui.backend.finding import Finding, make_finding
from ko_tui.backend.model.findings import cluster_findings, summarize
from ko_tui.backend.model.problem import Problem
from ko_tui.backend.network.difference import Difference
from ko_tui.backend.network.nodes.conditions import NotReady
from ko_tui.backend.network.nodes.daemons import ControllerStopped, Disconnected, NotSaved, OvsPodNotReady
from ko_tui.backend.status.model import Health
from ko_tui.backend.status.raft_rules import redundancy_effect
from ko_tui.backend.status.raft_state import lost_servers
from ko_tui.i18n import join
from ko_tui.util.regex import regex

_POD_IN_ERROR = regex(r" in \S+/\S+(?= (?:within|was) )")


def check_unreached_nodes(health: Health) -> Iterator[Finding]:
    """Yield one finding for the nodes that no command reached, unless another finding explains that."""
    lost = {member.node for server in lost_servers(health.members) for member in server.silent_members}
    lost -= {chassis.node for chassis in health.chassis if chassis.unreached}
    explained = lost | health.not_ready.keys() | set(_unsaved_nodes(health))
    errors = {node: error for node, error in _unreached_errors(health).items() if node not in explained}
    if not errors:
        return
    first = next(iter(errors))
    yield make_finding(
        "node.unreached",
        "databases" if health.databases_unknown else "",
        about=first,
        count=len(errors),
        node=first,
        seen=summarize(list(errors.items())),
        unreached=_first_advice(health, errors),
    )


def _unsaved_nodes(health: Health) -> list[str]:
    return [problem.subject.name for problem in health.checked.problems if isinstance(problem, NotSaved)]


def _unreached_errors(health: Health) -> dict[str, str]:
    """Return the error for each node with a pod that no command reached."""
    errors = {chassis.node: chassis.problem for chassis in health.chassis if chassis.unreached}
    errors |= {northd.node: northd.error for northd in health.northd if northd.unreached}
    errors |= {member.node: member.status.problem for member in health.all_members if member.unreached}
    # This only shortens the evidence: without the pod's name, the same error on many nodes is written once.
    return {node: _POD_IN_ERROR.sub("", error).rstrip(".") for node, error in errors.items()}


def _first_advice(health: Health, nodes: Mapping[str, str]) -> str:
    advice = [chassis.unreached for chassis in health.chassis if chassis.node in nodes]
    advice += [northd.unreached for northd in health.northd if northd.node in nodes]
    advice += [member.unreached for member in health.all_members if member.node in nodes]
    return next(filter(None, advice))


def check_problems(health: Health) -> Iterator[Finding]:
    """Yield the findings of the problems of ports and nodes, without those that another finding covers."""
    result = health.checked
    problems = [problem for problem in result.problems if not _is_covered(health, problem)]
    problems.sort(key=lambda problem: isinstance(problem, Difference))
    for finding in cluster_findings(problems, result.causes, health.namespace):
        if finding.key == NotReady.key and (effect := _effect_on_databases(health)):
            yield replace(finding, effect=join(" ", (finding.effect, effect)))
        else:
            yield finding


def _is_covered(health: Health, problem: Problem) -> bool:
    if isinstance(problem, OvsPodNotReady):
        return any(
            component.name.startswith("ovs-ovn") and component.lacks_pods for component in health.components
        )
    # Without a leader, no node can be connected.
    return (
        isinstance(problem, Disconnected)
        and not isinstance(problem, ControllerStopped)
        and not health.has_leader("sb")
    )


def _effect_on_databases(health: Health) -> str:
    """Return what the nodes that are not ready mean for the databases; "" if no member is lost there."""
    lost = [
        server
        for server in lost_servers(health.members)
        if any(member.node in health.not_ready for member in server.silent_members)
    ]
    return redundancy_effect(lost) if lost else ""
