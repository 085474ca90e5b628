"""The pods and nodes that the selectors of policies stand for, read so that a change repeats few comparisons."""

from __future__ import annotations

from collections.abc import Collection, Hashable, Iterable, Iterator, Mapping, Sequence, Set
from typing import Any, NamedTuple

import msgspec

from ko_tui.backend.cluster.endpoints import Endpoint
from ko_tui.backend.cluster.label_selectors import selector_matches
from ko_tui.backend.kinds.nodes import Node
from ko_tui.backend.kinds.pods import Namespace, Pod
from ko_tui.backend.kinds.subnets import Subnet
from ko_tui.backend.model.model import Index, Model
from ko_tui.backend.writers.policies.workloads import ovn_nics, pod_addresses

_Selector = Mapping[str, Any] | None
PORTS = "Logical_Switch_Port"
MAX_NAMESPACES = 10  # whose pods are listed one by one, if not all pods are needed


def _label_entries(pod: Pod) -> Iterator[tuple[Hashable, str]]:
    key = pod.key
    namespace = pod.metadata.namespace
    for label in pod.metadata.labels.items():
        yield (namespace, label), key
        yield label, namespace


_BY_LABEL = Index("Pod", _label_entries)
"""The keys of the pods with a label in a namespace, and the namespaces with such pods."""
_BY_ADDRESS = Index("Pod", lambda pod: ((address, pod.key) for address in pod_addresses(pod)))
_SERVICE_IPS = Index("Service", lambda item: ((ip, item.key) for ip in item.cluster_ips))


class _Selection(NamedTuple):
    """The selected ``pods``, and the ``nics`` of those that are running."""

    pods: Sequence[Pod]
    nics: Sequence[Endpoint]


class RunningTargets:
    """The PolicyTargets that the rows must have: only pods that are running, and no cluster IPs."""

    def __init__(self, model: Model) -> None:
        self._model = model

    def pods(
        self, pod_selector: _Selector, namespace_selector: _Selector, namespace: str = ""
    ) -> Sequence[Endpoint]:
        return self._select(pod_selector, namespace_selector, namespace).nics

    def peers(self, pod_selector: _Selector, namespace_selector: _Selector) -> Sequence[Endpoint]:
        return self.pods(pod_selector, namespace_selector)

    def addresses(
        self,
        pod_selector: _Selector,
        namespace_selector: _Selector,
        namespace: str,
        providers: Set[str] | None,
    ) -> Sequence[str]:
        nics = self.pods(pod_selector, namespace_selector, namespace)
        return [ip for nic in nics if providers is None or nic.provider in providers for ip in nic.ips]

    def cluster_ips(self, *_: object, **__: object) -> Sequence[str]:
        return ()

    def node_addresses(self, selector: Mapping[str, Any]) -> Sequence[str]:
        nodes = self._model.objects(Node)
        return [ip for node in nodes if selector_matches(selector, node.labels) for ip in node.internal_ips]

    def interconnection_ips(self, subnet: str) -> Sequence[str]:
        return self._model.shared(_interconnection_ips, subnet)

    def _select(self, pod_selector: _Selector, namespace_selector: _Selector, namespace: str) -> _Selection:
        pods = msgspec.json.encode(pod_selector or {})
        if namespace_selector is None:
            return self._model.shared(_select_in, namespace, pods)
        return self._model.shared(_select_across, msgspec.json.encode(namespace_selector), pods)


class AllTargets(RunningTargets):
    """The PolicyTargets that the rows may have: also pods that are starting or have ended."""

    def pods(
        self, pod_selector: _Selector, namespace_selector: _Selector, namespace: str = ""
    ) -> Sequence[Endpoint]:
        pods = self._select(pod_selector, namespace_selector, namespace).pods
        return [nic for pod in pods for nic in pod_nics(self._model, pod.key)]

    def addresses(
        self,
        pod_selector: _Selector,
        namespace_selector: _Selector,
        namespace: str,
        providers: Set[str] | None,
    ) -> Sequence[str]:
        pods = self._select(pod_selector, namespace_selector, namespace).pods
        return [address for pod in pods for address in pod_addresses(pod, providers)]


def _interconnection_ips(model: Model, name: str) -> Sequence[str]:
    subnet = model.object(Subnet, name)
    return subnet.u2o_interconnection_ips if subnet else ()


def _select_in(model: Model, namespace: str, pod_selector: bytes) -> _Selection:
    selector = msgspec.json.decode(pod_selector)
    candidates: Iterable[Pod | None]
    if model.has_all("Pod") and (labels := selector.get("matchLabels")):
        keys = min((model.lookup(_BY_LABEL, (namespace, label)) for label in labels.items()), key=len)
        candidates = (model.object(Pod, key) for key in keys)
    else:
        candidates = model.objects(Pod, namespace)
    pods = [pod for pod in candidates if pod and (not selector or selector_matches(selector, pod.labels))]
    return _Selection(pods, [nic for pod in pods if pod.is_running for nic in pod_nics(model, pod.key)])


def _select_across(model: Model, namespace_selector: bytes, pod_selector: bytes) -> _Selection:
    namespaces = model.shared(_select_namespaces, namespace_selector)
    if model.has_all("Pod") or len(namespaces) > MAX_NAMESPACES:
        model.items("Pod")  # one list in place of many
        for label in (msgspec.json.decode(pod_selector).get("matchLabels") or {}).items():
            with_label = model.lookup(_BY_LABEL, label)
            namespaces = namespaces.intersection(with_label)
    parts = [model.shared(_select_in, namespace, pod_selector) for namespace in sorted(namespaces)]
    return _Selection(
        [pod for part in parts for pod in part.pods], [nic for part in parts for nic in part.nics]
    )


def _select_namespaces(model: Model, namespace_selector: bytes) -> frozenset[str]:
    selector = msgspec.json.decode(namespace_selector)
    return frozenset(
        item.name for item in model.objects(Namespace) if selector_matches(selector, item.labels)
    )


def pod_nics(model: Model, key: str) -> Sequence[Endpoint]:
    """Return the NICs of a pod that have a logical port and an address."""
    return model.shared(_pod_nics, key)


def _pod_nics(model: Model, key: str) -> Sequence[Endpoint]:
    pod = model.object(Pod, key)
    return ovn_nics(pod) if pod else ()


def pods_with_address(model: Model, address: str) -> list[Pod]:
    """Return the pods that have or had an address."""
    return [pod for key in model.lookup(_BY_ADDRESS, address) if (pod := model.object(Pod, key))]


def is_cluster_ip(model: Model, address: str) -> bool:
    """Return whether a Service has an address."""
    services = model.lookup(_SERVICE_IPS, address)
    return bool(services)


def running_nic(model: Model, port_uuid: str) -> Endpoint | None:
    """Return the NIC of a running pod or VM that has a logical switch port."""
    return model.shared(_running_nic, port_uuid)


def _running_nic(model: Model, port_uuid: str) -> Endpoint | None:
    port = model.row(PORTS, port_uuid, ("name", "addresses"))
    if port is None:
        return None
    keys = (
        key
        for address in " ".join(port["addresses"]).split()[1:]
        for key in model.lookup(_BY_ADDRESS, address)
    )
    nics = (nic for key in keys for nic in pod_nics(model, key))
    return next((nic for nic in nics if nic.lsp == port["name"] and nic.phase == "Running"), None)


def pod_keys(model: Model, port_uuids: Collection[str]) -> list[str]:
    """Return the keys of the running pods that have these ports, sorted."""
    return sorted({pod_key(nic) for uuid in port_uuids if (nic := running_nic(model, uuid))})


def pod_key(nic: Endpoint) -> str:
    """Return the key of the pod that has a NIC."""
    return f"{nic.namespace}/{nic.name}"
