"""Rules for the workloads of Kube-OVN: missing pods, mixed versions, and a kube-ovn-controller that does not work."""

from __future__ import annotations

from collections.abc import Iterator

from ko_tui.backend.cluster.clock import STARTUP_SECONDS, format_duration
from ko_tui.backend.cluster.pods import CENTRAL, CONTROLLER
from ko_tui.backend.finding import Finding, Severity, make_finding
from ko_tui.backend.model.findings import join_first
from ko_tui.backend.status.model import ComponentHealth, Health, WaitingPod
from ko_tui.backend.status.raft_rules import check_raft
from ko_tui.i18n import tr

STALE_LEASE_SECONDS = 60.0  # kube-ovn-controller renews its lease every few seconds


def check_leases(health: Health) -> Iterator[Finding]:
    """Yield the leases that are no longer renewed, or are renewed by a clock that is behind."""
    without_pods = {
        component.name for component in health.components if component.lacks_pods and not component.available
    }
    for lease in health.leases:
        holder = lease.holder or tr("no pod")
        is_stale = (lease.age or 0) > max(STALE_LEASE_SECONDS, 4 * lease.duration)
        if is_stale and lease.name not in without_pods:
            case = "databases_healthy" if _are_databases_healthy(health) else ""
            yield make_finding(
                "controller.blind",
                case,
                age=lease.age,
                name=lease.name,
                holder=holder,
                namespace=health.namespace,
            )
        if lease.behind:
            behind = format_duration(lease.behind)
            yield make_finding(
                "clock.skew", behind=behind, name=lease.name, holder=holder, namespace=health.namespace
            )


def _are_databases_healthy(health: Health) -> bool:
    return bool(health.members) and all(
        finding.severity is not Severity.CRITICAL for finding in check_raft(health)
    )


def check_waiting_pods(health: Health) -> Iterator[Finding]:
    """Yield one finding for the pods that have waited too long for an address."""
    late = sorted(
        (pod for pod in health.waiting if pod.seconds > STARTUP_SECONDS), key=lambda pod: -pod.seconds
    )
    if not late:
        return
    first = late[0]
    namespace, _, name = first.pod.partition("/")
    case = ""
    if first.cause:
        case = "cause"
    elif _is_lease_renewed(health) and _are_databases_healthy(health):
        case = "databases_healthy"  # kube-ovn-controller may have lost its connection to them
    yield make_finding(
        "controller.pods_wait",
        case,
        about=first.pod,
        count=len(late),
        seconds=format_duration(first.seconds),
        pods=_waiting_evidence(late),
        namespace=namespace,
        pod=name,
    )


def _is_lease_renewed(health: Health) -> bool:
    return any(lease.age is not None and lease.age <= STALE_LEASE_SECONDS for lease in health.leases)


def _waiting_evidence(pods: list[WaitingPod]) -> str:
    names = join_first([pod.pod for pod in pods], ", ")
    first = pods[0]
    if not first.cause:
        return names
    cause = f"{first.pod}: {first.cause}"
    return f"{names}; {cause}" if len(pods) > 1 else cause


def check_components(health: Health) -> Iterator[Finding]:
    """Yield the workloads that lack pods, unless another finding explains that."""
    for component in health.components:
        if component.lacks_pods and not _is_explained(health, component):
            yield _component_finding(health, component)


def _is_explained(health: Health, component: ComponentHealth) -> bool:
    if any(pod.component == component.name for pod in health.failed_pods):
        return True
    if not component.wanted and any(item.component == component.name for item in health.omitted):
        return True
    if component.name == CENTRAL and (not component.wanted or health.all_databases_down):
        return True
    missing = component.wanted - component.available
    return component.available > 0 and 0 < missing <= len(health.not_ready)


def _component_finding(health: Health, component: ComponentHealth) -> Finding:
    pod, why = component.down or ("", "")
    has_spare = component.name in (CENTRAL, CONTROLLER) and component.available
    return make_finding(
        f"component.{component.name}",
        "" if component.available else "none",
        "" if component.wanted else "stopped",
        "scaled" if component.kind == "Deployment" and not component.wanted else "",
        "spare" if has_spare else "",
        "down" if pod else "",
        "" if component.kind else "absent",
        name=component.name,
        kind=component.kind,
        available=component.available,
        wanted=component.wanted,
        updated=component.updated,
        restarts=component.restarts,
        namespace=health.central_namespace if component.name == CENTRAL else health.namespace,
        pod=pod,
        why=why,
    )


def check_versions(health: Health) -> Iterator[Finding]:
    """Yield a finding if the workloads run different versions."""
    running = [component for component in health.components if component.versions]
    if len(health.versions) > 1:
        seen = ", ".join(f"{component.name} {'/'.join(component.versions)}" for component in running)
        yield make_finding("version.skew", versions=len(health.versions), components=seen)
