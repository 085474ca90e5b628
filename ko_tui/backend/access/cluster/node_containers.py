"""Choose the container for a command in the kernel of a node, by what the pods of that node can do.

Until Kube-OVN 1.16, cni-server is root. In 1.17 it is not, and the charts add a privileged node agent, which is
optional. The tag of an image does not show which is the case, and during an upgrade it differs from node to node.
Source: the charts and dist/images/Dockerfile.base of Kube-OVN v1.17.6.
"""

from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress

from ko_tui.backend.access.cluster.pods import CNI, ComponentNotFoundError, running_pod, tool_container
from ko_tui.backend.access.guard.tables import LIST_SOCKETS
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.access.source import PodRef
from ko_tui.errors import ClusterError
from ko_tui.texts.i18n import N_, tr

NODE_AGENT = "kubectl-ko-node-agent"
PLAIN_READ = ("cat",)  # stands for the commands that any user can run
_IPSEC = "ipsec"  # a program, and the container of kube-ovn-cni that has its daemon in 1.17
_ROOT_CAPABILITIES = {"NET_ADMIN", "SYS_ADMIN"}
# These need no capability, or get it from their file. The legacy variant of iptables cannot list its tables that way.
_FOR_ANY_USER = {
    *("cat", "ethtool", "free", "ip", "ipset", "nft", "ss", "tc", "top"),
    *("iptables-nft-save", "ip6tables-nft-save"),
}

AppPods = Callable[[str], Sequence[KubeObject]]


class NoRootContainerError(ClusterError):
    """kube-ovn-cni runs on a node, but no container there can run a command as root."""

    title = N_("No container has access to the node")


def node_containers(app_pods: AppPods, node: str, argv: Sequence[str] = ()) -> Iterator[PodRef]:
    """Yield the containers with the rights for ``argv``, or else for any command. They may lack its program.

    Root comes first, so that all reads of a node can share an exec. The node agent is listed only if it is needed.
    Raises ComponentNotFoundError or NoRootContainerError instead of yielding none.
    """
    cni = _running(app_pods, CNI, node)
    if cni and _IPSEC in argv[:1] and any(container.name == _IPSEC for container in cni.containers):
        yield PodRef(cni.namespace, cni.name, _IPSEC)
    has_root = False
    for app in (CNI, NODE_AGENT):
        pod = cni if app == CNI else _running(app_pods, app, node)
        if pod and _is_root_on_node(pod):
            has_root = True
            yield tool_container(pod.raw)
    if not has_root:
        unprivileged = tool_container(running_pod(app_pods(CNI), node, CNI))
        if not _is_for_any_user(argv):
            raise _no_root(app_pods(NODE_AGENT), unprivileged.namespace)
        yield unprivileged


def has_root_container(app_pods: AppPods, node: str) -> bool:
    """Return False if only an unprivileged kube-ovn-cni can read a node. Raises ComponentNotFoundError."""
    try:
        return any(node_containers(app_pods, node))
    except NoRootContainerError:
        return False


def _is_for_any_user(argv: Sequence[str]) -> bool:
    return tuple(argv) == LIST_SOCKETS or (bool(argv) and argv[0] in _FOR_ANY_USER and "xfrm" not in argv)


def _running(app_pods: AppPods, app: str, node: str) -> Pod | None:
    pods = app_pods(app)
    with suppress(ComponentNotFoundError):
        return Pod(running_pod(pods, node, app))
    return None


def _is_root_on_node(pod: Pod) -> bool:
    """Return whether the main container can enter network namespaces and read all of their state."""
    name = tool_container(pod.raw).container
    container = next((container for container in pod.containers if container.name == name), None)
    if container is None or container.security_context is None:
        return pod.labels.get("app") == CNI  # snapshots of ko-tui 0.2.0 have no security contexts
    rights = container.security_context
    added = {capability.removeprefix("CAP_") for capability in rights.capabilities.add}
    user, _ = pod.ids_of(container)
    return (
        pod.host_network and not user and (rights.privileged or "ALL" in added or added >= _ROOT_CAPABILITIES)
    )


def _no_root(agents: Sequence[KubeObject], namespace: str) -> NoRootContainerError:
    if not agents:
        return NoRootContainerError(
            tr("kube-ovn-cni is unprivileged, and {agent} has no pods.", agent=NODE_AGENT),
            tr("Install the DaemonSet {agent} from the chart of Kube-OVN.", agent=NODE_AGENT),
        )
    return NoRootContainerError(
        tr(
            "kube-ovn-cni is unprivileged, and the node has no running, privileged {agent}.", agent=NODE_AGENT
        ),
        tr("See {command}", command=f"kubectl get pods -n {namespace} -l app={NODE_AGENT} -o wide"),
    )
