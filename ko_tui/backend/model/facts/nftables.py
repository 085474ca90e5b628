"""Read a table of nftables. Kube-OVN's image (1.12 to 1.16) has no nft, but that of kube-proxy does."""

import shlex
from collections.abc import Iterator
from contextlib import suppress

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.node_containers import node_containers
from ko_tui.backend.access.cluster.pods import SYSTEM_NAMESPACE, tool_container
from ko_tui.backend.access.cluster.runner import CommandRun
from ko_tui.backend.access.cluster.tool_errors import require_success
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.source import PODS, PodRef, ProgramStartError
from ko_tui.backend.model.facts.nodes import node_fact
from ko_tui.backend.model.facts.programs import containers_without
from ko_tui.backend.model.facts.routes import in_netns
from ko_tui.backend.model.unread import UnreadError
from ko_tui.errors import ClusterError
from ko_tui.texts.i18n import tr

KUBE_PROXY = "kube-proxy"  # the name of its table, and the label of its pods
_NOT_FOUND = 127  # the exit status with which a snapshot saves a missing program
_NO_TABLE = "Error: No such file or directory"
_TIMEOUT = 30.0  # seconds; nft takes about 5 for 5,000 Services


class NoNftTableError(ClusterError):
    """A table of nftables does not exist."""


@node_fact
def nft_listing(cluster: Cluster, node: str, netns: str, table: str) -> str:
    """Return the JSON of the table ``FAMILY NAME``, from the first pod that has nft. Raises UnreadError."""
    argv = in_netns(netns, "nft", "-j", "list", "table", *table.split(" ", 1))
    without_nft = containers_without(cluster, "nft")
    for pod in _pods_with_access(cluster, node, netns):
        if pod in without_nft:
            continue
        with suppress(ProgramStartError):
            run = cluster.run(pod, argv, timeout=_TIMEOUT)
            if run.exit_code != _NOT_FOUND:
                return _listing(run, table)
        without_nft.add(pod)
    reason = tr("No pod with access to the nftables table {table} has nft.", table=table)
    command = shlex.join(word for word in argv if word != "-j")
    advice = tr("List it on {node}: {command}", node=node, command=command)
    raise UnreadError(reason, node=node, cause=ClusterError(reason, advice))


def _listing(run: CommandRun, table: str) -> str:
    if run.stderr.startswith(_NO_TABLE):
        raise NoNftTableError(tr("The nftables table {table} does not exist.", table=table))
    return require_success(run).stdout


def _pods_with_access(cluster: Cluster, node: str, netns: str) -> Iterator[PodRef]:
    """Yield the containers that can read a namespace. kube-proxy cannot enter that of a pod."""
    yield from node_containers(cluster.app_pods, node, in_netns(netns, "nft"))
    if netns:
        return
    for item in cluster.objects(PODS, namespace=SYSTEM_NAMESPACE, field_selector=f"spec.nodeName={node}"):
        pod = Pod(item)
        is_proxy = KUBE_PROXY in (pod.labels.get("k8s-app"), pod.labels.get("component"))
        if is_proxy and pod.is_running and pod.host_network:
            yield tool_container(item)
