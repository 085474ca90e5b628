"""Use the checks of ``status`` to explain lost packets."""

from __future__ import annotations

import time
from collections.abc import Collection, Iterable

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.commands.follow.model import PathCapture
from ko_tui.backend.commands.status.collect import collect_health
from ko_tui.backend.commands.status.model import Health
from ko_tui.backend.commands.status.subjects import StatusScope
from ko_tui.backend.model.checks import check_subjects
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.finding import Finding, Severity
from ko_tui.backend.model.problem import Problem
from ko_tui.backend.network.control_plane.northd import Paused
from ko_tui.backend.network.nodes.subject import NodeSubject
from ko_tui.backend.network.objects.readiness import NatUnready
from ko_tui.i18n import join
from ko_tui.ovn.addresses import in_networks

_CACHE_KEY = "health for follow"
# Prefixes of the keys of findings that lose packets: on a node, and at a pod or its subnet.
_NODE_CHECKS = ("chassis.", "bfd.", "mtu.", "node.address", "node.interface")
_ENDPOINT_CHECKS = ("port.", "object.", "drift.subnet", "subnet.gateway")


def prefetch_health(cluster: Cluster, nodes: Collection[str]) -> None:
    """Start to read the health of these nodes in the background, so that it is ready when the packets are counted."""
    cluster.cache.forget(_CACHE_KEY)
    cluster.pool.submit(_cached_health, cluster, nodes)


def read_health(cluster: Cluster, path: PathCapture, nodes: Collection[str]) -> Health:
    """Return the health of these nodes. If it cannot be read, it is empty and ``path.unread`` has the reason."""
    with path.recording_unread("ko-tui status"):
        return _cached_health(cluster, nodes)
    return Health(time.time())


def cause_from_status(cluster: Cluster, path: PathCapture, *nodes: str) -> Finding | None:
    """Return the first finding of ``status`` that loses packets on one of ``nodes``, or at an end of the path."""
    plan = path.result.plan
    ends = {name for end in (plan.source, plan.destination) for name in (end.key, end.lsp, end.switch)} - {""}
    passes_ovn0 = any(point.kind == "node" for point in path.points)
    health = read_health(
        cluster, path, {*nodes, *(point.node for point in path.points), *path.tunnel_targets.values()}
    )
    for finding in health.findings:
        if finding.key == "node.address" and not passes_ovn0:
            continue
        if _concerns(finding, _NODE_CHECKS, nodes) or _concerns(finding, _ENDPOINT_CHECKS, ends):
            return replace(
                finding, title=join(". ", filter(None, (finding.title, finding.evidence))), evidence=""
            )
    return None


def find_unready_nat_rule(cluster: Cluster, path: PathCapture) -> NatUnready | None:
    """Return the problem of a NAT rule for the path's source that is not ready."""
    source = path.result.plan.source
    for problem in read_health(cluster, path, [source.node]).checked.problems:
        if isinstance(problem, NatUnready) and problem.serves:
            is_named = problem.serves in (source.switch, source.lsp)
            if is_named or in_networks(path.packet.ip_src, problem.serves):
                return problem
    return None


def northd_notes(health: Health) -> list[str]:
    """Return a note if ovn-northd is paused everywhere, since the flows may then be out of date."""
    critical = (finding for finding in health.findings if finding.severity is Severity.CRITICAL)
    return [join(". ", (finding.title, finding.effect)) for finding in critical if finding.key == Paused.key]


def _cached_health(cluster: Cluster, nodes: Collection[str]) -> Health:
    return cluster.cache.get(
        _CACHE_KEY, lambda: collect_health(cluster, StatusScope(nodes=nodes, packets=True))
    ).value


def _concerns(finding: Finding, checks: tuple[str, ...], names: Collection[str]) -> bool:
    objects = (finding.object, *finding.facts.get("objects", ()))
    return finding.key.startswith(checks) and any(name in names for name in objects if name)


def nodes_with(cluster: Cluster, problem_type: type[Problem], nodes: Iterable[str]) -> list[str]:
    """Return those of some nodes that have a type of problem."""
    result = check_subjects(current_model(cluster), map(NodeSubject.named, filter(None, nodes)))
    return [problem.subject.node for problem in result.problems if isinstance(problem, problem_type)]
