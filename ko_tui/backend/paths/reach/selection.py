"""Select pods and nodes by the texts of a file of tests.

The forms are ``prod/api-0``, ``prod/api`` (every pod of that Deployment, StatefulSet or DaemonSet),
``prod/role=client``, ``prod/*``, ``*/role=client``, ``*``, ``vpc//tenant``, ``node//worker`` and ``node//*``.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from enum import IntEnum, auto
from typing import Any, NamedTuple

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint, by_address, has_own_port
from ko_tui.backend.access.cluster.label_selectors import parse_label_selector, selector_matches
from ko_tui.backend.access.kinds.base import DEFAULT_VPC
from ko_tui.backend.access.objects import KubeObject, Metadata
from ko_tui.backend.access.progress import current_cancel
from ko_tui.backend.access.source import PODS, Cancel, NotFoundError, NotInSnapshotError
from ko_tui.backend.model.shared_facts import object_fact
from ko_tui.errors import UsageError
from ko_tui.i18n import tr
from ko_tui.util.regex import regex
from ko_tui.util.suggestions import did_you_mean, most_similar

ALL = "*"
_NODE_PREFIX = "node//"
_VPC_PREFIX = "vpc//"
_LABEL_OPERATOR = regex(r"[=!()]")
_SIMILARITY = 0.65  # of a name that is suggested in place of a misspelled one


class Specificity(IntEnum):
    """How specific a selector is. If two select the same pod, the more specific one decides."""

    ALL = auto()
    VPC = auto()
    NAMESPACE = auto()
    LABELS = auto()
    WORKLOAD = auto()
    NAME = auto()


class SelectedEndpoints(NamedTuple):
    specificity: Specificity
    endpoints: Sequence[Endpoint]


class EndpointSelector:
    """Selects among the ``endpoints`` of one inventory. ``pods`` are the pods and VMs with their own logical port."""

    def __init__(self, cluster: Cluster, *, cancel: Cancel | None = None) -> None:
        self._cluster = cluster
        self._cancel = cancel
        self.endpoints = cluster.inventory(cancel=cancel).endpoints
        self.pods = [pod for pod in self.endpoints if pod.kind in ("pod", "vm") and has_own_port(pod)]
        self._nodes = [node for node in self.endpoints if node.kind == "node" and not node.why_untraceable]
        self._by_namespace = group_by(self.pods, lambda pod: pod.namespace)
        self._by_address = by_address(self.pods)
        self._cache: dict[str, SelectedEndpoints] = {}

    def select(self, text: str) -> SelectedEndpoints:
        """Return what a text selects: at least one endpoint. Raises UsageError and ClusterError kinds."""
        if text not in self._cache:
            self._cache[text] = self._select(text.strip())
        return self._cache[text]

    def select_nics(self, text: str) -> SelectedEndpoints:
        """Return :meth:`select` with the other NICs of its pods. A VPC has only its own."""
        specificity, endpoints = self.select(text)
        others = {nic.key for pod in endpoints for nic in pod.attached if specificity is not Specificity.VPC}
        nics = (nic for nic in self.endpoints if nic.key in others and has_own_port(nic))
        return SelectedEndpoints(specificity, [*endpoints, *nics])

    def services(self, text: str) -> list[Endpoint]:
        """Return the Service ``NAMESPACE/NAME``, or for ``NAMESPACE/*`` all with an address. Raises NotFoundError."""
        namespace, _, name = text.rpartition("/")
        namespace = namespace or "default"
        services = self._services_in(namespace)
        if name == ALL and (with_address := [service for service in services.values() if service.ips]):
            return with_address
        if name not in services:
            raise _service_not_found(namespace, name, services)
        if not services[name].ips:
            raise NotFoundError(
                tr(
                    "{key} has no cluster IP: it is headless, or of type ExternalName.",
                    key=services[name].key,
                ),
                tr("Specify its pods instead."),
            )
        return [services[name]]

    def _services_in(self, namespace: str) -> dict[str, Endpoint]:
        services = (endpoint for endpoint in self.endpoints if endpoint.kind == "service")
        return {service.name: service for service in services if service.namespace == namespace}

    def pods_at(self, addresses: Iterable[str]) -> dict[str, Endpoint]:
        """Return the pods by their addresses. VPCs can overlap, so only the VPC with the most of them counts."""
        by_vpc: dict[str, dict[str, Endpoint]] = {DEFAULT_VPC: {}}
        for ip in addresses:
            for pod in self._by_address.get(ip, ()):
                by_vpc.setdefault(pod.vpc, {})[ip] = pod
        return max(by_vpc.values(), key=len)

    def matching(self, namespace: str, selector: Mapping[str, Any]) -> list[Endpoint]:
        """Return the pods of a namespace that a Kubernetes LabelSelector selects."""
        pods = self._by_namespace.get(namespace, ())
        return self._filter(pods, lambda pod: selector_matches(selector, pod.labels))

    def _filter(self, pods: Iterable[Endpoint], test: Callable[[KubeObject], bool]) -> list[Endpoint]:
        objects = self.pod_metadata()
        return [pod for pod in pods if (item := objects.get((pod.namespace, pod.name))) and test(item)]

    def pod_metadata(self) -> Mapping[tuple[str, str], KubeObject]:
        """Return the labels of all pods by namespace and name; none if the source has only OVN's databases."""
        return _pod_metadata(self._cluster)

    def _select(self, text: str) -> SelectedEndpoints:
        if text == ALL:
            if not self.pods:
                raise NotFoundError(tr("This cluster has no pod with a logical port."))
            return SelectedEndpoints(Specificity.ALL, self.pods)
        if text.startswith(_VPC_PREFIX):
            return self._select_vpc(text.removeprefix(_VPC_PREFIX))
        if text.startswith(_NODE_PREFIX):
            return self._select_nodes(text.removeprefix(_NODE_PREFIX))
        if text.startswith(("svc/", "service/")):
            raise UsageError(
                tr("A Service cannot send a packet."), tr("Specify one of its pods as the source.")
            )
        return self._select_pods(text)

    def _select_vpc(self, name: str) -> SelectedEndpoints:
        nics = (nic for nic in self.endpoints if nic.kind != "node" and has_own_port(nic))
        by_vpc = group_by(nics, lambda nic: nic.vpc)
        if name not in by_vpc:
            raise NotFoundError(
                tr("VPC {name!r} has no running pod.", name=name),
                tr("VPCs with pods: {names}.", names=sorted(by_vpc)[:5]),
            )
        return SelectedEndpoints(Specificity.VPC, by_vpc[name])

    def _select_nodes(self, name: str) -> SelectedEndpoints:
        nodes = [node for node in self._nodes if name in (ALL, node.name)]
        if not nodes:
            names = sorted(node.name for node in self._nodes)[:5]
            raise NotFoundError(tr("Node {name!r} not found.", name=name), tr("Nodes: {names}.", names=names))
        return SelectedEndpoints(Specificity.NAMESPACE if name == ALL else Specificity.NAME, nodes)

    def _select_pods(self, text: str) -> SelectedEndpoints:
        namespace, name = text.split("/", 1) if "/" in text else ("default", text)
        if namespace != ALL and namespace not in self._by_namespace:
            self._check_has_port(text)
            raise NotFoundError(
                tr("Namespace {name!r} has no running pod.", name=namespace),
                _suggestion(namespace, self._by_namespace),
            )
        pods = self.pods if namespace == ALL else self._by_namespace[namespace]
        if name == ALL:
            return SelectedEndpoints(Specificity.ALL if namespace == ALL else Specificity.NAMESPACE, pods)
        if _LABEL_OPERATOR.search(name):
            return self._select_by_labels(text, name, pods)
        return self._select_by_name(text, namespace, name, pods)

    def _select_by_labels(self, text: str, selector: str, pods: Sequence[Endpoint]) -> SelectedEndpoints:
        if not self.pod_metadata():
            raise NotInSnapshotError(
                tr("{text}: this file has no pod labels.", text=text),
                tr("Specify the pods, or their namespace."),
            )
        selected = self._filter(pods, parse_label_selector(selector))
        if not selected:
            raise NotFoundError(
                tr("No running pod matches {text}.", text=text), tr("See kubectl get pods --show-labels.")
            )
        return SelectedEndpoints(Specificity.LABELS, selected)

    def _select_by_name(
        self, text: str, namespace: str, name: str, pods: Sequence[Endpoint]
    ) -> SelectedEndpoints:
        """Select one pod or NIC, or the pods of a workload."""
        named = (
            _nics_named(self.endpoints, namespace, name)
            if "@" in name
            else _pods_named(pods, namespace, name)
        )
        if named:
            return SelectedEndpoints(Specificity.NAME, named[:1])
        if members := _workload_members(pods, name):
            return SelectedEndpoints(Specificity.WORKLOAD, members)
        self._check_has_port(text)
        if text in self._by_namespace:
            raise UsageError(
                tr("{text} is a namespace.", text=text), tr("Use {text}/* for all of its pods.", text=text)
            )
        names = {pod.short_name for pod in pods} | {workload_name(pod) for pod in pods}
        raise NotFoundError(
            tr("No running pod or workload is named {text}.", text=text),
            _suggestion(name, names, f"{namespace}/"),
        )

    def _check_has_port(self, text: str) -> None:
        """Raise an error with the reason if a text names a pod or workload that has no logical port."""
        portless = (pod for pod in self.endpoints if pod.kind == "pod" and not has_own_port(pod))
        pod = next((pod for pod in portless if text in (pod.key, workload_key(pod))), None)
        if pod is None:
            return
        if pod.host_network:
            raise UsageError(
                tr("{text} uses the network of its node.", text=text),
                tr("Use {node}.", node=f"{_NODE_PREFIX}{pod.node}"),
            )
        if pod.why_untraceable:
            raise NotFoundError(
                tr("{text}: {why}", text=text, why=pod.why_untraceable), tr("Specify a running pod.")
            )


def workload_name(pod: Endpoint) -> str:
    """Return the name of a pod's workload, or its own name if it has none."""
    if pod.kind == "vm":
        return pod.short_name
    return pod.workload or pod.short_name


def workload_key(pod: Endpoint) -> str:
    """Return ``NAMESPACE/WORKLOAD``, which selects all pods of a pod's workload."""
    return f"{pod.namespace}/{workload_name(pod)}"


def group_by(endpoints: Iterable[Endpoint], key: Callable[[Endpoint], str]) -> dict[str, list[Endpoint]]:
    """Return the endpoints by their ``key``, in order of first appearance."""
    groups: dict[str, list[Endpoint]] = {}
    for endpoint in endpoints:
        groups.setdefault(key(endpoint), []).append(endpoint)
    return groups


def _pods_named(pods: Iterable[Endpoint], namespace: str, name: str) -> list[Endpoint]:
    return [pod for pod in pods if pod.namespace == namespace and name in (pod.name, pod.vm)]


def _nics_named(endpoints: Iterable[Endpoint], namespace: str, name: str) -> list[Endpoint]:
    """Return the NICs that ``POD@PROVIDER`` names. The provider may be only its first part."""
    pod, _, provider = name.partition("@")
    nics = _pods_named(endpoints, namespace, pod)
    return [nic for nic in nics if nic.lsp and provider in (nic.provider, nic.provider.split(".")[0])]


def _workload_members(pods: Sequence[Endpoint], name: str) -> list[Endpoint]:
    """Return the pods of a workload. As for a trace, pods without an owner match without their name's last part."""
    if members := [pod for pod in pods if workload_name(pod) == name]:
        return members
    return [pod for pod in pods if pod.name.startswith(f"{name}-") and workload_name(pod) == pod.name]


def _suggestion(name: str, names: Iterable[str], prefix: str = "") -> str:
    """Return the most similar name as advice, or else the valid forms."""
    if similar := most_similar(name, names, _SIMILARITY):
        return did_you_mean(f"{prefix}{similar}")
    return tr("Use NAMESPACE/POD, NAMESPACE/WORKLOAD, NAMESPACE/LABEL=VALUE, NAMESPACE/* or node//NAME.")


def _service_not_found(namespace: str, name: str, names: Iterable[str]) -> NotFoundError:
    what = tr("Service {name!r} not found in namespace {namespace!r}.", name=name, namespace=namespace)
    if similar := most_similar(name, names, _SIMILARITY):
        return NotFoundError(what, did_you_mean(f"svc/{namespace}/{similar}"))
    return NotFoundError(what, tr("Use svc/NAMESPACE/NAME; see kubectl get services -A."))


@object_fact
def _pod_metadata(cluster: Cluster) -> dict[tuple[str, str], KubeObject]:
    try:
        pods = cluster.source.list(PODS, cancel=current_cancel()).items
    except NotInSnapshotError:
        return {}
    # Without spec and status, because a thousand whole pods take megabytes.
    return {
        (pod.namespace, pod.name): KubeObject(Metadata(pod.name, pod.namespace, labels=pod.labels))
        for pod in pods
    }
