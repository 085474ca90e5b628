"""Find running pods whose port is bound to a node that has no working interface for it.

ovn-controller releases such a port at once, unless it is stuck or disconnected.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from functools import partial

from ko_tui.backend.cluster.chassis import node_names
from ko_tui.backend.cluster.clock import seconds_since
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.endpoints import Endpoint, pod_endpoints
from ko_tui.backend.cluster.node_limit import may_query
from ko_tui.backend.cluster.node_state import MAX_AGE, attached_ports
from ko_tui.backend.cluster.port_bindings import port_bindings
from ko_tui.backend.cluster.question import fresh_facts
from ko_tui.backend.kinds.pods import Pod
from ko_tui.backend.source import PODS

NEW_SECONDS = 60.0  # for which a pod may be newer than what was read of OVN
_BINDINGS_AGE = 60.0  # seconds, as in the status


def lost_interfaces(cluster: Cluster, node: str) -> Mapping[str, Endpoint]:
    """Return these pods of a node by their ports; none if the node was not read. Raises ClusterError."""
    if not node or not may_query(node):
        return {}
    return cluster.cache.get(("lost interfaces", node), partial(_find, cluster, node), max_age=MAX_AGE).value


def is_new(cluster: Cluster, pod: Pod) -> bool:
    """Return whether a pod got its network, or else was created, within NEW_SECONDS."""
    sandbox = pod.condition("PodReadyToStartContainers")
    since = (sandbox.since if sandbox else "") or pod.metadata.creation_timestamp
    return bool(since) and seconds_since(cluster, since) < NEW_SECONDS


def _find(cluster: Cluster, node: str) -> dict[str, Endpoint]:
    """Compare what is cached. Only a difference is read again, since a pod may have started or ended meanwhile."""
    attached = attached_ports(cluster, node)
    if attached is None:
        return {}
    bound = port_bindings(cluster, max_age=_BINDINGS_AGE).vifs_by_chassis
    chassis = (uuid for uuid, name in node_names(cluster).items() if name == node)
    suspects = {port for uuid in chassis for port in bound.get(uuid, ())} - attached.keys()
    if not suspects:
        return {}
    nics = [nic for nic in _running_nics(cluster, node) if nic.lsp in suspects]
    if nics and cluster.live:
        attached = attached_ports(cluster, node, max_age=0.0)
    return {} if attached is None else {nic.lsp: nic for nic in nics if nic.lsp not in attached}


def _running_nics(cluster: Cluster, node: str) -> Iterator[Endpoint]:
    """Yield the NICs that run on a node now. A snapshot cannot be read again, so its new pods are left out."""
    with fresh_facts():
        pods = cluster.source.list(PODS, field_selector=f"spec.nodeName={node}").items
    for pod in pods:
        if cluster.live or not is_new(cluster, Pod(pod)):
            yield from (nic for nic in pod_endpoints(pod) if nic.phase == "Running")
