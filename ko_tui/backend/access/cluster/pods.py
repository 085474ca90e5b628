"""The namespace and pods of Kube-OVN, found by the labels of its charts (1.10 to 1.16)."""

import shlex
from collections.abc import Sequence

from ko_tui.backend.access.kinds.containers import ContainerStatus
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.workloads import Workload
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.access.source import (
    DEPLOYMENTS,
    PODS,
    STATEFULSETS,
    ForbiddenError,
    NotFoundError,
    NotInSnapshotError,
    PodRef,
    Source,
)
from ko_tui.errors import ClusterError
from ko_tui.texts.i18n import N_, plural, tr, tr_in
from ko_tui.util import suggestions

# Values of the label "app".
CENTRAL = "ovn-central"
OVS_LABELS = ("ovs", "ovs-dpdk")
CNI = "kube-ovn-cni"
CONTROLLER = "kube-ovn-controller"
PINGER = "kube-ovn-pinger"

SERVICE_PROXIES = "k8s-app in (cilium,kube-proxy)"  # selects their DaemonSets

LEADER_SERVICES = ("ovn-nb", "ovn-sb", "ovn-northd")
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
"""The main container of each app."""
DEFAULT_NAMESPACE = "kube-system"
SYSTEM_NAMESPACE = "kube-system"  # of DNS and kube-proxy
MAX_SUGGESTED_NODES = 5


class ComponentNotFoundError(ClusterError):
    """A required component of Kube-OVN is not running."""

    title = N_("A Kube-OVN component is not running")


class KubeOvnNotFoundError(ComponentNotFoundError):
    """No pod of Kube-OVN was found. The context or namespace may be wrong, so this proves nothing about a node."""


class OvsNotReadyError(ComponentNotFoundError):
    """A node has an Open vSwitch pod, but its container does not run."""


def why_not_running(pod: KubeObject) -> str:
    """Return why a container of a pod is not running; "" if all are.

    For example: ``CrashLoopBackOff after 37 restarts, the last ended with OOMKilled (137)``.
    """
    if (scheduled := Pod(pod).condition("PodScheduled")) and not scheduled.is_true:
        return tr("not scheduled")
    for container in Pod(pod).container_statuses:
        if container.state != "running":
            return describe_container(container)
    return ""


def describe_container(container: ContainerStatus) -> str:
    """Return the state of a container, with its restarts and how its last run ended."""
    description = container.reason or tr("not running")
    if container.state == "running":
        description = tr_in("container", "running") if container.ready else tr("not ready")
    elif container.exit and container.exit.exit_code:
        description += f" ({container.exit.exit_code})"
    if container.restarts:
        description += plural(container.restarts, " after {count} restart", " after {count} restarts")
    if last := container.last_exit:
        description += tr(
            ", last terminated with {reason} ({status})",
            reason=last.reason or "status",
            status="?" if last.exit_code is None else last.exit_code,
        )
    return description


def rbac_command(profile: str, namespace: str, central_namespace: str) -> str:
    """Return the command that prints a profile for these namespaces. It reads no cluster, so it cannot find them."""
    words = ["ko-tui", "rbac", f"--{profile}"]
    if namespace != DEFAULT_NAMESPACE:
        words += ["--kube-ovn-namespace", namespace]
    if central_namespace not in ("", namespace):
        words += ["--central-namespace", central_namespace]
    return shlex.join(words)


def node_ips(workload: KubeObject) -> list[str]:
    """Return the addresses in the environment variable NODE_IPS of ovn-central's Deployment or StatefulSet."""
    containers = Workload(workload).pod_spec.containers
    environment = {variable.name: variable.value for container in containers for variable in container.env}
    addresses = (address.strip() for address in environment.get("NODE_IPS", "").split(","))
    return list(filter(None, addresses))


def tool_container(pod: KubeObject, app: str = "") -> PodRef:
    """Return the container of a Kube-OVN pod that has the OVN tools."""
    container = CONTAINERS.get(app or pod.labels.get("app", ""), "")
    names = [candidate.name for candidate in Pod(pod).containers]
    if names and container not in names:
        container = names[0]
    return PodRef(pod.namespace, pod.name, container)


def find_namespace(source: Source, *apps: str, given: str = "") -> tuple[str, Sequence[KubeObject]]:
    """Return the namespace of Kube-OVN, and its pods with the label of ovn-central, the controller or one of ``apps``.

    With ``given``, only that namespace is searched. A user who may not list pods gets ``given``, or else Kube-OVN's
    default namespace. Raises KubeOvnNotFoundError if there are no pods of Kube-OVN.
    """
    try:
        pods = list(list_app(source, given or None, *dict.fromkeys((CENTRAL, CONTROLLER, *apps))))
        clients = [pod for pod in pods if pod.labels["app"] != CENTRAL]
        clients = clients or list(list_app(source, given or None, *OVS_LABELS))
    except ForbiddenError:
        return given or DEFAULT_NAMESPACE, ()
    if candidates := clients or pods:  # the management cluster of a hosted control plane has only ovn-central
        with_central = {pod.namespace for pod in pods if pod.labels["app"] == CENTRAL}
        namespace = max(candidates, key=lambda pod: pod.namespace in with_central).namespace
        return namespace, [pod for pod in pods if pod.namespace == namespace]
    if given:
        raise KubeOvnNotFoundError(
            tr("No pod of ovn-central or Open vSwitch found in namespace {namespace!r}.", namespace=given),
            tr("Omit --kube-ovn-namespace and KUBE_OVN_NS to find Kube-OVN by its labels."),
            title=tr("Kube-OVN was not found"),
        )
    raise KubeOvnNotFoundError(
        tr("No pod labelled app=ovn-central, app=ovs or app=ovs-dpdk exists in any namespace."),
        tr("Check that this is the right cluster (--context)."),
        title=tr("Kube-OVN not found in this cluster"),
    )


def find_central_namespace(source: Source, home: str) -> str:
    """Return the namespace of an ovn-central that has no pod in ``home``, the namespace of Kube-OVN.

    With ``ovn-central.hcp.enabled`` (charts of 1.17), it is a StatefulSet in a namespace of its own. Returns ``home``
    if there is none, or if ovn-central there is only scaled to 0. Raises ComponentNotFoundError if there are several.
    """
    selector = f"metadata.name={CENTRAL}"
    try:
        namespaces = sorted(
            item.namespace for item in source.list(STATEFULSETS, field_selector=selector).items
        )
        if home in namespaces or not namespaces:
            return home
        if source.list(DEPLOYMENTS, namespace=home, field_selector=selector).items:
            return home
    except ForbiddenError, NotFoundError, NotInSnapshotError:
        return home
    if len(namespaces) > 1:
        raise ComponentNotFoundError(
            tr("ovn-central runs in several namespaces: {namespaces}.", namespaces=", ".join(namespaces)),
            tr("Select the one for this cluster with --central-namespace."),
            title=tr("ovn-central not found"),
        )
    return namespaces[0]


def list_app(source: Source, namespace: str | None, *apps: str) -> Sequence[KubeObject]:
    """Return every pod with one of these ``app`` labels, ready or not."""
    selector = f"app={apps[0]}" if len(apps) == 1 else f"app in ({','.join(apps)})"
    return source.list(PODS, namespace=namespace, label_selector=selector).items


def runs_commands(pod: Pod) -> bool:
    """Return whether the container with the tools of a Kube-OVN pod runs, ready or not.

    The pods of a lost node are marked as not ready, but their containers keep their last status. They do not count,
    since each command there would wait for its time limit.
    """
    if pod.is_ready:
        return True
    name = tool_container(pod.raw).container
    statuses = pod.container_statuses
    is_running = any(status.name == name and status.state == "running" for status in statuses)
    return is_running and not all(status.ready for status in statuses)


def running_pod(pods: Sequence[KubeObject], node: str, daemon: str = "Open vSwitch") -> KubeObject:
    """Return the pod for commands on a node: if possible a ready one, and the newest. Raises ComponentNotFoundError."""
    on_node = [pod for pod in map(Pod, pods) if pod.node == node]
    if not on_node:
        raise _no_pod_on_node(pods, node, daemon)
    running = list(filter(runs_commands, on_node))
    if not running:
        raise _not_ready(on_node, node, daemon)
    return sorted(running, key=lambda pod: (pod.is_ready, pod.metadata.creation_timestamp))[-1].raw


def _not_ready(pods: Sequence[Pod], node: str, daemon: str) -> ComponentNotFoundError:
    states = []
    for pod in pods:
        state = "not ready" if pod.phase == "Running" else pod.phase
        states.append(tr("{name} is {note}", name=pod.name, note=state or "unknown"))
    error = ComponentNotFoundError if daemon == CNI else OvsNotReadyError
    return error(
        tr(
            "No {daemon} pod is ready on node {node}: {states}.",
            daemon=daemon,
            node=node,
            states=", ".join(states),
        ),
        tr(
            "See kubectl get node {node} and kubectl describe pod -n {namespace} {name}.",
            node=node,
            namespace=pods[0].namespace,
            name=pods[0].name,
        ),
    )


def _no_pod_on_node(pods: Sequence[KubeObject], node: str, daemon: str) -> ComponentNotFoundError:
    """Return the error for a node without a pod. It suggests other nodes, those with a similar name first."""
    others = sorted({Pod(pod).node for pod in pods} - {""})
    similar = suggestions.similar(node, others, MAX_SUGGESTED_NODES, 0.6)
    others.sort(key=lambda other: (node not in other, other not in similar))
    suggested = ", ".join(others[:MAX_SUGGESTED_NODES])
    if not others:
        next_step = tr("Check its DaemonSet: kubectl get daemonsets -A")
    elif len(others) > MAX_SUGGESTED_NODES:
        next_step = tr("Nodes that have one: {others} ...", others=suggested)
    else:
        next_step = tr("Nodes that have one: {others}", others=suggested)
    return ComponentNotFoundError(
        tr("No {daemon} pod runs on node {node}.", daemon=daemon, node=node), next_step
    )
