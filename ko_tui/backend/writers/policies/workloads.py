"""Select the pods, nodes and named ports that a policy or Service refers to."""

from __future__ import annotations

from collections.abc import Callable, Container, Iterable, Iterator, Mapping, Sequence, Set
from copy import copy
from functools import cache
from typing import Any, Protocol

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.endpoints import Endpoint, pod_endpoints
from ko_tui.backend.cluster.label_selectors import format_selector, selector_matches
from ko_tui.backend.kinds.nodes import Node
from ko_tui.backend.kinds.pods import Pod
from ko_tui.backend.kinds.services import Service
from ko_tui.backend.kinds.subnets import Subnet
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.source import NAMESPACES, NODES, PODS, SERVICES, SUBNETS
from ko_tui.i18n import tr
from ko_tui.ovn.addresses import split_addresses

_Selector = Mapping[str, Any] | None
_Labels = Mapping[str, str]
_CACHE_SECONDS = 10
_ADDRESS_SUFFIX = ".kubernetes.io/ip_address"
_NOT_CREATED_YET = "9999"  # sorts after every time


class PolicyTargets(Protocol):
    """What the selectors of policies stand for. Without a namespace selector, they select in ``namespace``."""

    def pods(
        self, pod_selector: _Selector, namespace_selector: _Selector, namespace: str = ""
    ) -> Sequence[Endpoint]:
        """Return the NICs of the selected pods that have a logical port and an address."""

    def peers(self, pod_selector: _Selector, namespace_selector: _Selector) -> Sequence[Endpoint]:
        """Return :meth:`pods` for a peer of a cluster-wide policy."""

    def addresses(
        self,
        pod_selector: _Selector,
        namespace_selector: _Selector,
        namespace: str,
        providers: Set[str] | None,
    ) -> Sequence[str]:
        """Return the addresses for a peer of a NetworkPolicy. ``providers`` limits the NICs."""

    def cluster_ips(
        self,
        pod_selector: _Selector,
        namespace_selector: _Selector,
        namespace: str,
        *,
        with_selectorless: bool,
    ) -> Sequence[str]:
        """Return the cluster IPs of the Services that select these pods, or also have no selector."""

    def node_addresses(self, selector: Mapping[str, Any]) -> Sequence[str]:
        """Return the internal addresses of the selected nodes."""

    def interconnection_ips(self, subnet: str) -> Sequence[str]:
        """Return the addresses by which the pods of an underlay Subnet reach overlay subnets."""


class Workloads:
    """The PolicyTargets among some or all pods of a cluster, indexed by namespace and label.

    ``namespaces`` returns the labels of the namespaces of these pods, by name. The methods raise ClusterError.
    """

    def __init__(
        self, cluster: Cluster, pods: Iterable[KubeObject], namespaces: Callable[[], Mapping[str, _Labels]]
    ) -> None:
        self._cluster = cluster
        self._namespaces = cache(namespaces)
        self._notes: list[str] | None = None
        self._pods: dict[str, list[KubeObject]] = {}
        for pod in pods:
            self._pods.setdefault(pod.metadata.namespace, []).append(pod)
        self._by_label: dict[tuple[str, str], dict[str | None, list[KubeObject]]] = {}
        self._selected_namespaces: dict[str, list[str]] = {}
        self._addresses: dict[tuple[object, ...], list[str]] = {}
        self._nics: dict[int, list[Endpoint]] = {}

    @classmethod
    def of(cls, cluster: Cluster) -> Workloads:
        """Return all pods of a cluster."""

        def read() -> Workloads:
            namespaces = {item.name: item.labels for item in cluster.source.list(NAMESPACES).items}
            return cls(cluster, cluster.source.list(PODS).items, lambda: namespaces)

        return cluster.cache.get("workloads", read, max_age=_CACHE_SECONDS).value

    def noting(self, notes: list[str]) -> Workloads:
        """Return the same pods. From then on, each peer that matches none of them adds a sentence to ``notes``."""
        noting = copy(self)
        noting._notes = notes
        return noting

    def select(
        self, pod_selector: _Selector, namespace_selector: _Selector, namespace: str = ""
    ) -> list[Pod]:
        """Return the selected pods. If ``namespace_selector`` is None, select in ``namespace``."""
        return list(map(Pod, self._select(pod_selector, namespace_selector, namespace)))

    def _select(
        self, pod_selector: _Selector, namespace_selector: _Selector, namespace: str
    ) -> Iterator[KubeObject]:
        selector = pod_selector or {}
        labels = selector.get("matchLabels") or {}
        is_simple = len(labels) <= 1 and not selector.get("matchExpressions")
        names = [namespace] if namespace_selector is None else self._select_namespaces(namespace_selector)
        for name in names:
            pods = self._with_label(name, *next(iter(labels.items()))) if labels else self._pods.get(name, ())
            yield from pods if is_simple else (pod for pod in pods if selector_matches(selector, pod.labels))

    def _with_label(self, namespace: str, label: str, value: str) -> Sequence[KubeObject]:
        if (namespace, label) not in self._by_label:
            by_value: dict[str | None, list[KubeObject]] = {}
            for pod in self._pods.get(namespace, ()):
                by_value.setdefault(pod.metadata.labels.get(label), []).append(pod)
            self._by_label[namespace, label] = by_value
        return self._by_label[namespace, label].get(value, ())

    def _select_namespaces(self, selector: Mapping[str, Any]) -> list[str]:
        key = repr(selector)
        if key not in self._selected_namespaces:
            self._selected_namespaces[key] = [
                name for name, labels in self._namespaces().items() if selector_matches(selector, labels)
            ]
        return self._selected_namespaces[key]

    def pods(
        self, pod_selector: _Selector, namespace_selector: _Selector, namespace: str = ""
    ) -> list[Endpoint]:
        return [
            nic
            for pod in self._select(pod_selector, namespace_selector, namespace)
            for nic in self._nics_of(pod)
        ]

    def _nics_of(self, pod: KubeObject) -> list[Endpoint]:
        if id(pod) not in self._nics:
            self._nics[id(pod)] = ovn_nics(Pod(pod))
        return self._nics[id(pod)]

    def peers(self, pod_selector: _Selector, namespace_selector: _Selector) -> list[Endpoint]:
        nics = self.pods(pod_selector, namespace_selector)
        if not nics:
            self._note_empty_peer(pod_selector, namespace_selector)
        return nics

    def addresses(
        self,
        pod_selector: _Selector,
        namespace_selector: _Selector,
        namespace: str,
        providers: Set[str] | None,
    ) -> Sequence[str]:
        place = namespace if namespace_selector is None else repr(namespace_selector)
        key = repr(pod_selector), place, None if providers is None else frozenset(providers)
        if key not in self._addresses:
            pods = self.select(pod_selector, namespace_selector, namespace)
            self._addresses[key] = [address for pod in pods for address in pod_addresses(pod, providers)]
        if not self._addresses[key]:
            self._note_empty_peer(pod_selector, namespace_selector)
        return self._addresses[key]

    def _note_empty_peer(self, pod_selector: _Selector, namespace_selector: _Selector) -> None:
        labels = "; ".join(filter(None, (format_selector(pod_selector), format_selector(namespace_selector))))
        if labels and self._notes is not None:
            self._notes.append(tr("A peer selects no pod ({labels}).", labels=labels))

    def interconnection_ips(self, subnet: str) -> list[str]:
        return Subnet(self._cluster.source.get(SUBNETS, "", subnet)).u2o_interconnection_ips

    def named_ports(self, namespace: str) -> dict[str, list[int]]:
        """Return :func:`port_numbers` of a namespace."""
        return port_numbers(self._pods.get(namespace, ()))

    def cluster_ips(
        self,
        pod_selector: _Selector,
        namespace_selector: _Selector,
        namespace: str,
        *,
        with_selectorless: bool,
    ) -> list[str]:
        return [
            ip
            for pod in self._select(pod_selector, namespace_selector, namespace)
            for service in map(Service, self._cluster.source.list(SERVICES, namespace=pod.namespace).items)
            if (service.selector or with_selectorless) and service.selector.items() <= pod.labels.items()
            for ip in service.cluster_ips
        ]

    def node_addresses(self, selector: Mapping[str, Any]) -> list[str]:
        nodes = self._cluster.source.list(NODES).items
        return [
            ip for node in nodes if selector_matches(selector, node.labels) for ip in Node(node).internal_ips
        ]


def port_numbers(pods: Iterable[KubeObject]) -> dict[str, list[int]]:
    """Return the numbers of each named container port, that of the oldest pod first."""
    numbers: dict[str, list[int]] = {}
    for pod in map(Pod, sorted(pods, key=lambda pod: pod.metadata.creation_timestamp or _NOT_CREATED_YET)):
        containers = () if pod.host_network else (*pod.sidecars, *pod.containers)
        for port in (port for container in containers for port in container.ports):
            if port.name and port.port not in numbers.setdefault(port.name, []):
                numbers[port.name].append(port.port)
    return numbers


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
