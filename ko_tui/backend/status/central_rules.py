"""Rules for ovn-central apart from Raft: restores, ovn-northd, and the labels and Services of the leaders."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from ko_tui.backend.cluster.databases import DatabaseName
from ko_tui.backend.cluster.pods import CENTRAL
from ko_tui.backend.finding import Finding, make_finding
from ko_tui.backend.operations.members import RaftMember
from ko_tui.backend.status.model import Health, NorthdHealth
from ko_tui.backend.status.raft_state import clustered, leads
from ko_tui.i18n import join, tr

_DATABASE_SERVICES: dict[str, DatabaseName] = {"ovn-nb": "nb", "ovn-sb": "sb"}
_LABEL_SUFFIX = "-leader"  # the Service ovn-nb selects the label ovn-nb-leader


def check_restore(health: Health) -> Iterator[Finding]:
    """Yield a restore that is running or was interrupted."""
    restore = health.restore
    if restore is None:
        return
    if restore.state == "stopped":
        key = "restore.stopped"
        is_central_stopped = restore.central_stopped or _is_scaled_to_zero(health)
        cases = [
            "central_stopped" if is_central_stopped else "",
            "no_databases" if restore.central_stopped else "",
        ]
    else:
        key = "restore.under_way"
        cases = [restore.state]
    yield make_finding(
        key,
        *cases,
        step=restore.step,
        began=restore.began,
        progress=restore.progress,
        way=restore.next_step,
        pods=", ".join(restore.pods),
    )


def check_central_replicas(health: Health) -> Iterator[Finding]:
    """Yield a finding if ovn-central is scaled to zero."""
    if _is_scaled_to_zero(health):
        case = "restoring" if health.restore is not None else ""
        kind = next(component.kind for component in health.components if component.name == CENTRAL)
        yield make_finding(
            "central.stopped", case, namespace=health.central_namespace, kind=kind, resource=kind.lower()
        )


def _is_scaled_to_zero(health: Health) -> bool:
    return any(component.name == CENTRAL and not component.wanted for component in health.components)


def _northd_in_state(health: Health, state: str) -> list[NorthdHealth]:
    return [northd for northd in health.northd if northd.state == state]


def check_northd_standbys(health: Health) -> Iterator[Finding]:
    """Yield a finding if an ovn-northd is active, but others do not respond."""
    silent = [northd for northd in _northd_in_state(health, "") if not northd.unreached]
    if not silent or not _northd_in_state(health, "active"):
        return
    problems = (
        tr("{pod} on {node}: {problem}", pod=northd.pod, node=northd.node, problem=northd.problem or "silent")
        for northd in silent
    )
    yield make_finding(
        "northd.silent",
        count=len(silent),
        all=len(health.northd),
        silent="; ".join(problems),
        namespace=health.central_namespace,
        pod=silent[0].pod,
    )


def check_active_northd(health: Health) -> Iterator[Finding]:
    """Yield a finding if an ovn-northd is paused, or if there is not exactly one that is active."""
    states = ", ".join(
        f"{northd.pod} {northd.state or northd.problem or 'silent'}" for northd in health.northd
    )
    active = _northd_in_state(health, "active")
    if paused := _northd_in_state(health, "paused"):
        case = "standby" if active else ""
        yield make_finding(
            "northd.paused", case, states=states, namespace=health.central_namespace, pod=paused[0].pod
        )
    elif len(active) > 1:
        yield make_finding("northd.many", active=len(active), states=states)
    elif not active and _expects_active_northd(health):
        yield make_finding("northd.none", states=states)


def _expects_active_northd(health: Health) -> bool:
    """Return whether every ovn-northd was reached, and both databases that it needs have a leader."""
    if not health.northd or any(northd.unreached for northd in health.northd):
        return False
    return health.has_leader("nb") and health.has_leader("sb")


def check_leader_labels(health: Health) -> Iterator[Finding]:
    """Yield the leader labels that are on pods that are not ready, or on followers."""
    if not health.all_databases_down:
        yield from _labels_on_dead_pods(health)
        yield from _labels_on_followers(health)


def _labels_on_dead_pods(health: Health) -> Iterator[Finding]:
    labels_by_pod: dict[str, list[str]] = {}
    for label, pods in health.labels.items():
        for pod, is_ready in pods:
            if not is_ready:
                labels_by_pod.setdefault(pod, []).append(label)
    for pod, labels in labels_by_pod.items():
        services = [label.removesuffix(_LABEL_SUFFIX) for label in labels if not _ready_pods(health, label)]
        yield make_finding(
            "label.dead_pod",
            {0: "", 1: "service"}.get(len(services), "services"),
            count=len(labels),
            pod=pod,
            labels=", ".join(labels),
            services=", ".join(services),
            namespace=health.central_namespace,
            removed=join(" ", [f"{label}-" for label in labels]),
        )


def _labels_on_followers(health: Health) -> Iterator[Finding]:
    for label in health.labels:
        members = _members_behind(health, label.removesuffix(_LABEL_SUFFIX))
        leaders = {member.pod for member in members if member.status.is_leader}
        labeled = _ready_pods(health, label)
        if leaders and labeled and labeled.isdisjoint(leaders):
            yield make_finding(
                "label.stale",
                label=label,
                marked=", ".join(sorted(labeled)),
                leading=", ".join(sorted(leaders)),
            )


def _ready_pods(health: Health, label: str) -> set[str]:
    return {pod for pod, is_ready in health.labels.get(label, ()) if is_ready}


def _members_behind(health: Health, service: str) -> Sequence[RaftMember]:
    database = _DATABASE_SERVICES.get(service)
    return health.members.get(database, ()) if database else ()


def check_leader_services(health: Health) -> Iterator[Finding]:
    """Yield the leader Services that have several endpoints, and one finding for all that have none."""
    if _is_scaled_to_zero(health) or health.all_databases_down:
        return
    empty: list[str] = []
    for endpoint in health.endpoints:
        service = endpoint.service
        if _lacks_leader(health, service):
            continue  # another finding covers it
        if len(endpoint.addresses) > 1:
            yield _service_finding(health, [service], len(endpoint.addresses), ", ".join(endpoint.addresses))
        elif not endpoint.addresses and not _selects_only_dead_pods(health, service):
            empty.append(service)
    if empty:
        labels = ", ".join(service + _LABEL_SUFFIX for service in empty)
        yield _service_finding(health, empty, 0, labels, "none", "several" if len(empty) > 1 else "")


def _lacks_leader(health: Health, service: str) -> bool:
    if service == "ovn-northd":
        return bool(health.northd) and not _northd_in_state(health, "active")
    members = _members_behind(health, service)
    return bool(clustered(members)) and not any(map(leads, members))


def _selects_only_dead_pods(health: Health, service: str) -> bool:
    label = service + _LABEL_SUFFIX
    return bool(health.labels.get(label)) and not _ready_pods(health, label)


def _service_finding(
    health: Health, services: list[str], addresses: int, evidence: str, *cases: str
) -> Finding:
    return make_finding(
        "endpoint.count",
        *cases,
        services=", ".join(services),
        addresses=addresses,
        evidence=evidence,
        namespace=health.central_namespace,
        columns=join(" ", [f"-L {service}{_LABEL_SUFFIX}" for service in services]),
    )
