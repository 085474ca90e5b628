"""Kube-OVN's namespace and pods, by the labels of its charts (1.10 to 1.16), and which of them leads a database."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Any

from ko_tui.backend.objects import KubeObject
from ko_tui.backend.source import (
    PODS,
    ForbiddenError,
    PodRef,
    Source,
)
from ko_tui.errors import ClusterError
from ko_tui.i18n import N_, plural, tr

if TYPE_CHECKING:
    pass

CENTRAL = "ovn-central"
OVS_LABELS = ("ovs", "ovs-dpdk")
CNI = "kube-ovn-cni"
CONTROLLER = "kube-ovn-controller"
CONTAINERS = {
    "ovn-central": "ovn-central",
    "ovs": "openvswitch",
    "ovs-dpdk": "openvswitch",
    "kube-ovn-cni": "cni-server",
    "kube-ovn-controller": "kube-ovn-controller",
    "kube-ovn-monitor": "kube-ovn-monitor",
    "kube-ovn-pinger": "pinger",
    "ovn-ic-controller": "ovn-ic-controller",
    "ovn-ic-server": "ovn-ic-server",
}
DEFAULT_NAMESPACE = "kube-system"
NAMED = 5  # nodes that an error names


class ComponentNotFoundError(ClusterError):
    """A part of Kube-OVN that is needed is not running."""

    title = N_("A Kube-OVN component is not running")


class OvsNotReadyError(ComponentNotFoundError):
    """A node has a pod of Open vSwitch, and Kubernetes reports that it is not ready."""


def is_ready(pod: KubeObject) -> bool:
    """Return whether a pod runs, is not being deleted and has no Ready condition that is False."""
    if pod.metadata.deletion_timestamp or pod.status.get("phase") != "Running":
        return False
    for condition in pod.status.get("conditions") or []:
        if condition.get("type") == "Ready":
            return bool(condition.get("status") == "True")
    return True


def node_is_ready(node: KubeObject) -> bool:
    conditions = node.status.get("conditions") or []
    return any(c.get("type") == "Ready" and c.get("status") == "True" for c in conditions)


def node_of(pod: KubeObject) -> str:
    return str(pod.spec.get("nodeName") or "")


def restarts(pod: KubeObject) -> int:
    statuses: list[dict[str, Any]] = pod.status.get("containerStatuses") or []
    return sum(int(s.get("restartCount") or 0) for s in statuses)


def why_not_running(pod: KubeObject) -> str:
    """Return why a container of a pod does not run; "" when all run.

    ``CrashLoopBackOff after 37 restarts, the last ended with OOMKilled (137)``.
    """
    for status in pod.status.get("containerStatuses") or []:
        state = status.get("state") or {}
        ended = (status.get("lastState") or {}).get("terminated") or {}
        if "running" in state:
            continue
        now = state.get("waiting") or state.get("terminated") or {}
        words = str(now.get("reason") or tr("not running"))
        if count := int(status.get("restartCount") or 0):
            words += plural(count, " after {count} restart", " after {count} restarts")
        if ended:
            words += tr(
                ", the last ended with {reason} ({status})",
                reason=ended.get("reason") or "status",
                status=ended.get("exitCode", "?"),
            )
        return words
    return ""


def tool_container(pod: KubeObject, app: str = "") -> PodRef:
    """Return the container of a Kube-OVN pod that has the OVN tools."""
    container = CONTAINERS.get(app or pod.labels.get("app", ""), "")
    names = [str(c.get("name")) for c in pod.spec.get("containers") or []]
    if container not in names and names:
        container = names[0]
    return PodRef(pod.namespace, pod.name, container)


def find_namespace(source: Source, *apps: str, given: str = "") -> tuple[str, Sequence[KubeObject]]:
    """Return Kube-OVN's namespace, by the labels of its pods, and its pods with the label of ovn-central or ``apps``.

    With ``given`` only that namespace is searched. Raises ComponentNotFoundError when no pod of Kube-OVN is found. A
    user who may
    not list the pods gets ``given``, else ``kube-system``, which is where Kube-OVN is installed by default.
    """
    for labels in (dict.fromkeys((CENTRAL, *apps)), OVS_LABELS):
        try:
            pods = list_app(source, given or None, *labels)
        except ForbiddenError:
            return given or DEFAULT_NAMESPACE, ()
        if pods:
            namespace = max(pods, key=lambda pod: pod.labels["app"] == CENTRAL).namespace
            return namespace, [pod for pod in pods if pod.namespace == namespace]
    if given:
        raise ComponentNotFoundError(
            tr("No pod of ovn-central or Open vSwitch found in namespace {namespace!r}.", namespace=given),
            tr("Omit --kube-ovn-namespace and KUBE_OVN_NS to find Kube-OVN by its labels."),
            title=tr("Kube-OVN was not found"),
        )
    raise ComponentNotFoundError(
        tr("No pod labelled app=ovn-central, app=ovs or app=ovs-dpdk exists in any namespace."),
        tr("Check that this is the right cluster (--context)."),
        title=tr("Kube-OVN not found in this cluster"),
    )


def list_app(source: Source, namespace: str | None, *apps: str) -> Sequence[KubeObject]:
    """Return every pod with one of these ``app`` labels, ready or not."""
    selector = f"app={apps[0]}" if len(apps) == 1 else f"app in ({','.join(apps)})"
    return source.list(PODS, namespace=namespace, label_selector=selector).items


def ovs_pod(pods: Sequence[KubeObject], node: str) -> KubeObject:
    """Return the ready pod on ``node``, the newest when an update has started a second.

    Raises ComponentNotFoundError.
    """
    here = [p for p in pods if node_of(p) == node]
    ready = sorted((p for p in here if is_ready(p)), key=lambda p: p.metadata.creation_timestamp)
    if ready:
        return ready[-1]
    if here:
        phases = ((p.name, p.status.get("phase", "unknown")) for p in here)
        states = ", ".join(
            tr("{name} is {note}", name=name, note="not ready" if now == "Running" else now)
            for name, now in phases
        )
        raise OvsNotReadyError(
            tr("No Open vSwitch pod is ready on node {node}: {states}.", node=node, states=states),
            tr(
                "See kubectl get node {node} and kubectl describe pod -n {namespace} {name}.",
                node=node,
                namespace=here[0].namespace,
                name=here[0].name,
            ),
        )
    others = _similar_first(node, sorted({node_of(p) for p in pods} - {""}))
    raise ComponentNotFoundError(
        tr("No Open vSwitch pod (app=ovs or app=ovs-dpdk) runs on node {node}.", node=node),
        (
            tr("Nodes that have one: {others} ...", others=", ".join(others[:NAMED]))
            if len(others) > NAMED
            else tr("Nodes that have one: {others}", others=", ".join(others[:NAMED]))
        )
        if others
        else tr("See the DaemonSets ovs-ovn and ovs-ovn-dpdk."),
    )


def _similar_first(name: str, known: Sequence[str]) -> list[str]:
    """Return ``known``, first those that contain ``name`` or are similar to it."""
    import difflib  # seldom needed

    alike = difflib.get_close_matches(name, known, NAMED, 0.6)
    return sorted(known, key=lambda other: (name not in other, other not in alike))
