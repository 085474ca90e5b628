"""Select the pods, nodes and named ports that a policy or Service refers to."""

from __future__ import annotations

from collections.abc import Container, Mapping, Sequence
from typing import Any

from ko_tui.backend.cluster.addresses import split_addresses
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.endpoints import Endpoint, pod_endpoints
from ko_tui.backend.cluster.label_selectors import format_selector, selector_matches
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.source import NAMESPACES, NODES, PODS, SERVICES
from ko_tui.backend.views import Node, Pod, Service
from ko_tui.i18n import tr

_Selector = Mapping[str, Any] | None
_CACHE_SECONDS = 10
_ADDRESS_SUFFIX = ".kubernetes.io/ip_address"
_NOT_CREATED_YET = "9999"  # sorts after every time


class Workloads:
    """The pods and namespaces of a cluster. Peers that match no pod add a sentence to ``notes``."""

    def __init__(self, cluster: Cluster, notes: list[str] | None = None) -> None:
        self._cluster = cluster
        self._notes = [] if notes is None else notes
        self._pods, self._namespaces = cluster.cache.get(
            "workloads", self._read, max_age=_CACHE_SECONDS
        ).value

    def _read(self) -> tuple[Sequence[KubeObject], Sequence[KubeObject]]:
        source = self._cluster.source
        return source.list(PODS).items, source.list(NAMESPACES).items

    def select(
        self, pod_selector: _Selector, namespace_selector: _Selector, namespace: str = ""
    ) -> list[Pod]:
        """Return the selected pods. If ``namespace_selector`` is None, select in ``namespace``."""
        namespaces = (
            {namespace} if namespace_selector is None else self._select_namespaces(namespace_selector)
        )
        return [
            Pod(pod)
            for pod in self._pods
            if pod.namespace in namespaces and selector_matches(pod_selector or {}, pod.labels)
        ]

    def pods(
        self, pod_selector: _Selector, namespace_selector: _Selector, namespace: str = ""
    ) -> list[Endpoint]:
        """Return the NICs of the pods of :meth:`select` that have a logical port and an address."""
        return [
            nic for pod in self.select(pod_selector, namespace_selector, namespace) for nic in ovn_nics(pod)
        ]

    def _select_namespaces(self, selector: Mapping[str, Any]) -> set[str]:
        return {
            namespace.name for namespace in self._namespaces if selector_matches(selector, namespace.labels)
        }

    def peers(self, pod_selector: _Selector, namespace_selector: _Selector, namespace: str = "") -> list[Pod]:
        """Return the same as :meth:`select`, and add a note if the selectors match no pod of Kube-OVN."""
        pods = self.select(pod_selector, namespace_selector, namespace)
        labels = "; ".join(filter(None, (format_selector(pod_selector), format_selector(namespace_selector))))
        if labels and not any(map(pod_addresses, pods)):
            self._notes.append(tr("A peer selects no pod ({labels}).", labels=labels))
        return pods

    def named_ports(self, namespace: str) -> dict[str, list[int]]:
        """Return the numbers of each named container port in a namespace, that of the oldest pod first."""
        pods = [pod for pod in self.select(None, None, namespace) if not pod.host_network]
        numbers: dict[str, list[int]] = {}
        for pod in sorted(pods, key=lambda pod: pod.raw.metadata.creation_timestamp or _NOT_CREATED_YET):
            for port in (port for container in (*pod.sidecars, *pod.containers) for port in container.ports):
                if port.name and port.port not in numbers.setdefault(port.name, []):
                    numbers[port.name].append(port.port)
        return numbers

    def cluster_ips(self, pod: Pod, *, with_selectorless: bool) -> list[str]:
        """Return the cluster IPs of the Services in a pod's namespace that select it, or also have no selector."""
        services = map(Service, self._cluster.source.list(SERVICES, namespace=pod.namespace).items)
        return [
            ip
            for service in services
            if (service.selector or with_selectorless) and service.selector.items() <= pod.labels.items()
            for ip in service.cluster_ips
        ]

    def node_addresses(self, selector: Mapping[str, Any]) -> list[str]:
        """Return the internal addresses of the selected nodes."""
        nodes = self._cluster.source.list(NODES).items
        return [
            ip for node in nodes if selector_matches(selector, node.labels) for ip in Node(node).internal_ips
        ]


def ovn_nics(pod: Pod) -> list[Endpoint]:
    """Return the NICs of a pod that have a logical port and an address."""
    return [nic for nic in pod_endpoints(pod.raw) if nic.lsp and nic.ips and not pod.host_network]


def pod_addresses(pod: Pod, providers: Container[str] | None = None) -> list[str]:
    """Return the addresses that Kube-OVN gave to a pod, also on NICs outside of OVN. ``providers`` limits the NICs."""
    return [
        address
        for key, value in pod.annotations.items()
        if key.endswith(_ADDRESS_SUFFIX)
        and (providers is None or key.removesuffix(_ADDRESS_SUFFIX) in providers)
        for address in split_addresses(value)
    ]
