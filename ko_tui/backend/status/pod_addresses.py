"""Check the addresses inside a limited number of pods. Each pod takes one exec, and so does its node."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import NamedTuple

from msgspec.structs import replace

from ko_tui.backend.cluster.all_nodes import map_parallel
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.endpoints import Endpoint
from ko_tui.backend.cluster.object_cache import whole_object
from ko_tui.backend.cluster.switch_ports import switch_ports
from ko_tui.backend.crashes import Crash, run_check
from ko_tui.backend.finding import RANK, Finding, Severity, make_finding
from ko_tui.backend.kinds.pods import Pod
from ko_tui.backend.source import PODS, Cancel, ForbiddenError, NotFoundError
from ko_tui.backend.status.faults import make_fault
from ko_tui.backend.status.model import Health
from ko_tui.backend.status.pod_interface import read_interfaces
from ko_tui.errors import KoError, PolicyRefusal
from ko_tui.i18n import N_
from ko_tui.ovn.object_ref import ObjectRef

MAX_EXECS = 50  # up to which all pods are read
MAX_UNREADY = 8  # pods that are read otherwise: one without its address fails the kubelet's network probes
POD_ADDRESSES = N_("addresses inside pods")
_PARALLEL = 8


class _Checked(NamedTuple):
    """The faults and the failed reads by the key of the pod, and the number of pods that were left out."""

    faults: Mapping[str, Finding]
    errors: Mapping[str, str]
    skipped: int
    passed: Sequence[str]  # the NICs that have their addresses


def add_address_faults(cluster: Cluster, health: Health, cancel: Cancel | None) -> None:
    """Add the pods that lack an address, except on nodes that do not respond. Raises KoError."""
    silent = health.not_ready.keys() | {chassis.node for chassis in health.chassis if chassis.problem}
    pods = _running_pods(cluster.inventory(cancel=cancel).endpoints)
    reachable = [pod for pod in pods if pod.node not in silent]
    checked = _check_pods(cluster, reachable, cancel)
    health.pods_not_read = len(pods) - len(reachable) + checked.skipped + len(checked.errors)
    if checked.errors:
        health.unread[POD_ADDRESSES] = checked.errors[min(checked.errors)]
    for pod in reachable:
        step = checked.faults.get(pod.key)
        if isinstance(step, Crash):
            health.crashes.append(step)
        elif step is not None:
            fault = make_fault("port.inside", pod.key, step.title)
            health.faults.append(replace(fault, cause=ObjectRef("Pod", pod.name, namespace=pod.namespace)))


def address_states(
    cluster: Cluster, endpoints: Iterable[Endpoint], states: Mapping[str, Finding], cancel: Cancel | None
) -> tuple[dict[str, Finding], int]:
    """Check the pods whose state shows no problem. Return the states that change, and the number of pods left out."""
    if not cluster.live or cluster.is_past:
        return {}, 0
    passed = {key for key, state in states.items() if RANK[state.severity] >= RANK[Severity.INFO]}
    checked = _check_pods(cluster, [pod for pod in _running_pods(endpoints) if pod.key in passed], cancel)
    unread = {
        key: replace(make_finding("network.inside_unread"), evidence=why)
        for key, why in checked.errors.items()
    }
    well = {
        key: make_finding("network.well")
        for key in checked.passed
        if key in states and states[key].key == "network.inside_skipped"
    }
    return {**well, **unread, **checked.faults}, checked.skipped


def choose_pods(pods: Sequence[Endpoint]) -> Sequence[Endpoint]:
    """Return all pods if MAX_EXECS is enough for them, and otherwise a few that are not ready."""
    if len(pods) + len({pod.node for pod in pods}) <= MAX_EXECS:
        return pods
    return [pod for pod in pods if not pod.ready][:MAX_UNREADY]


def has_inside(pod: Endpoint) -> bool:
    """Return whether an endpoint is a NIC of a running pod with its own network namespace in OVN."""
    return (
        pod.kind in ("pod", "attachment")
        and pod.phase == "Running"
        and bool(pod.lsp)
        and not pod.host_network
    )


def _running_pods(endpoints: Iterable[Endpoint]) -> list[Endpoint]:
    return [pod for pod in endpoints if pod.kind == "pod" and has_inside(pod)]


def _check_pods(cluster: Cluster, pods: Sequence[Endpoint], cancel: Cancel | None) -> _Checked:
    faults = {}
    errors = {}
    passed: list[str] = []
    skipped = len(pods)
    chosen = () if cancel is not None and cancel.cancelled else choose_pods(pods)
    for pod, outcome in map_parallel(
        chosen, lambda pod: run_check(_check_pod, cluster, pod), parallel=_PARALLEL, cancel=cancel
    ):
        if outcome is None:
            continue
        skipped -= 1
        if isinstance(outcome, KoError):
            errors[pod.key] = outcome.what
        elif outcome.severity is not Severity.OK:
            faults[pod.key] = outcome
        else:
            passed += (nic.key for nic in (pod, *pod.attached))
    return _Checked(faults, errors, skipped, passed)


def _check_pod(cluster: Cluster, pod: Endpoint) -> Finding | None:
    """Compare a pod's interfaces with its NICs; None if that does not apply or is not allowed. Raises KoError."""
    try:
        ports = (port for port in switch_ports(cluster, pod.node, seconds=5).ports if port.lsp == pod.lsp)
        netns = next(
            (port.netns for port in ports if port.number > 0 and not port.kind.startswith("dpdk")), ""
        )
        if not netns:
            return None
        step = read_interfaces(cluster, (pod, *pod.attached), netns)
    except (ForbiddenError, PolicyRefusal):
        return None
    except KoError:
        if _needs_addresses(cluster, pod):
            raise
        return None
    return step if step.severity is Severity.OK or _needs_addresses(cluster, pod) else None


def _needs_addresses(cluster: Cluster, pod: Endpoint) -> bool:
    """Return whether the same pod still runs, and not in a sandbox such as gVisor. Raises KoError."""
    try:
        item = whole_object(cluster.source, PODS, pod.namespace, pod.name)
    except NotFoundError:
        return False
    is_running = Pod(item).phase == "Running" and not item.metadata.deletion_timestamp
    return is_running and item.metadata.uid == pod.uid and not Pod(item).spec.runtime_class_name
