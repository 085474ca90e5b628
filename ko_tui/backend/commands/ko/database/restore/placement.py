"""Find the nodes of ovn-central, and check that its pods will start on exactly those after the stop.

On another node, Kube-OVN's start-db.sh exits, or with a single address in NODE_IPS starts empty databases (1.17).
"""

from collections.abc import Sequence

from ko_tui.backend.access.cluster.pods import node_ips
from ko_tui.backend.access.kinds.nodes import Node
from ko_tui.backend.access.kinds.workloads import Workload
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.model.facts.daemon_placement import placement_obstacles
from ko_tui.backend.model.facts.restore_journal import CentralNode
from ko_tui.errors import UsageError
from ko_tui.ovn.addresses import canonical_text
from ko_tui.texts.i18n import join, tr


def central_nodes(deployment: KubeObject, nodes: Sequence[Node]) -> list[CentralNode]:
    """Return the nodes with the databases, in the order of NODE_IPS: start-db.sh creates a new cluster on the first.

    Without NODE_IPS, it is the only node where ovn-central can run. Raises UsageError.
    """
    spec = Workload(deployment).spec
    obstacles = {node.name: list(placement_obstacles(spec.template.spec, node)) for node in nodes}
    possible = [name for name, reasons in obstacles.items() if not reasons]
    members = _listed_nodes(node_ips(deployment), nodes) or _only_node(possible)
    names = [member.node for member in members]
    for name in names:
        if obstacles[name]:
            raise UsageError(
                tr(
                    "ovn-central cannot start on {node}: {reasons}.",
                    node=name,
                    reasons=join("; ", obstacles[name]),
                ),
                tr("Correct the node's labels or taints, or remove its address from NODE_IPS."),
            )
    if others := [name for name in possible if name not in names]:
        raise UsageError(
            tr("ovn-central could start on {nodes}, which NODE_IPS does not list.", nodes=_some(others)),
            tr("Limit its nodeSelector or node affinity to {nodes}.", nodes=", ".join(names)),
        )
    if spec.replicas and spec.replicas != len(members):
        raise UsageError(
            tr(
                "ovn-central has {replicas} replicas, but its databases are on {nodes}.",
                replicas=spec.replicas,
                nodes=", ".join(names),
            ),
            tr("Correct NODE_IPS, or set its replicas to {count}.", count=len(members)),
        )
    return members


def _listed_nodes(addresses: Sequence[str], nodes: Sequence[Node]) -> list[CentralNode]:
    names = {canonical_text(entry.address): node.name for node in nodes for entry in node.status.addresses}
    if missing := [address for address in addresses if canonical_text(address) not in names]:
        raise UsageError(
            tr(
                "No node has the address {missing}, which NODE_IPS of ovn-central lists.",
                missing=", ".join(missing),
            ),
            tr("Correct NODE_IPS first: it is used to find the members."),
        )
    return [CentralNode(names[canonical_text(address)], address) for address in addresses]


def _only_node(possible: Sequence[str]) -> list[CentralNode]:
    if len(possible) != 1:
        raise UsageError(
            tr("NODE_IPS of ovn-central is empty, and it can start on {count} nodes.", count=len(possible)),
            tr("Limit its nodeSelector or node affinity to the node that has the databases."),
        )
    return [CentralNode(possible[0], "")]


def _some(names: Sequence[str]) -> str:
    return ", ".join([*names[:3], "..."] if names[3:] else names)
