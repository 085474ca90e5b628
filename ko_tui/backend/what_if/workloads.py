"""Select the pods, nodes and named ports that a policy or Service refers to."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.endpoints import Endpoint, pod_endpoints
from ko_tui.backend.cluster.label_selectors import format_selector, selector_matches
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.source import NAMESPACES, NODES, PODS
from ko_tui.backend.views import Node, Pod
from ko_tui.i18n import tr

_Selector = Mapping[str, Any] | None
_CACHE_SECONDS = 10


class Workloads:
    """The pods and namespaces of a cluster. Peers and port names that match no pod add a sentence to ``notes``."""

    def __init__(self, cluster: Cluster, notes: list[str] | None = None) -> None:
        self._cluster = cluster
        self._notes = [] if notes is None else notes
        self._pods, self._namespaces = cluster.cache.get(
            "workloads", self._read, max_age=_CACHE_SECONDS
        ).value

    def _read(self) -> tuple[Sequence[KubeObject], Sequence[KubeObject]]:
        source = self._cluster.source
        return source.list(PODS).items, source.list(NAMESPACES).items

    def pods(
        self, pod_selector: _Selector, namespace_selector: _Selector, namespace: str = ""
    ) -> list[Endpoint]:
        """Return the NICs of the selected pods. If ``namespace_selector`` is None, select in ``namespace``."""
        namespaces = (
            {namespace} if namespace_selector is None else self._select_namespaces(namespace_selector)
        )
        inventory = {endpoint.key: endpoint for endpoint in self._cluster.inventory().endpoints}
        nics: list[Endpoint] = []
        for pod in self._pods:
            if pod.namespace in namespaces and selector_matches(pod_selector or {}, pod.labels):
                nics += _nics(pod, inventory.get(pod.key))
        return nics

    def _select_namespaces(self, selector: Mapping[str, Any]) -> set[str]:
        return {
            namespace.name for namespace in self._namespaces if selector_matches(selector, namespace.labels)
        }

    def peers(
        self, pod_selector: _Selector, namespace_selector: _Selector, namespace: str = ""
    ) -> list[Endpoint]:
        """Return the same as :meth:`pods`, and add a note if the selectors match no pod."""
        pods = self.pods(pod_selector, namespace_selector, namespace)
        labels = "; ".join(filter(None, (format_selector(pod_selector), format_selector(namespace_selector))))
        if labels and not pods:
            self._notes.append(tr("A peer selects no pod ({labels}).", labels=labels))
        return pods

    def port_number(self, namespace: str, name: str) -> int | None:
        """Return the number of a named port. Return None, and add a note, if no container has it."""
        number = self.named_ports(namespace).get(name)
        if not number:
            self._notes.append(tr("No pod has a port named {name}.", name=name))
        return number

    def named_ports(self, namespace: str) -> dict[str, int]:
        """Return the numbers of the named container ports in a namespace. The first port with a name wins."""
        numbers: dict[str, int] = {}
        for pod in (Pod(item) for item in self._pods if item.namespace == namespace):
            for container in (*pod.sidecars, *pod.containers):
                for port in container.ports:
                    if port.name:
                        numbers.setdefault(port.name, port.port)
        return numbers

    def node_addresses(self, selector: Mapping[str, Any]) -> list[str]:
        """Return the internal addresses of the selected nodes."""
        nodes = self._cluster.source.list(NODES).items
        return [
            ip for node in nodes if selector_matches(selector, node.labels) for ip in Node(node).internal_ips
        ]


def _nics(pod: KubeObject, in_inventory: Endpoint | None) -> list[Endpoint]:
    """Return the NICs of a pod that have a logical port and an address."""
    nics = (in_inventory, *in_inventory.attached) if in_inventory else pod_endpoints(pod)
    return [nic for nic in nics if nic.lsp and nic.ips]
