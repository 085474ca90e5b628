"""Select the pods, nodes and named ports that a policy refers to, so that a change repeats few comparisons."""

from collections.abc import Callable, Container, Hashable, Iterable, Iterator, Mapping, Sequence, Set
from functools import cached_property, partial
from typing import assert_never

import msgspec
from msgspec import Struct

from ko_tui.backend.access.cluster.endpoints import Endpoint, nics_of_pod
from ko_tui.backend.access.cluster.label_selectors import selector_matches
from ko_tui.backend.access.kinds.nodes import Node
from ko_tui.backend.access.kinds.pods import Namespace, Pod
from ko_tui.backend.access.kinds.services import Service
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.model.fact import derived
from ko_tui.backend.model.facts.policies import namespace_labels
from ko_tui.backend.model.model import Index, Model
from ko_tui.backend.model.unread import UnreadError
from ko_tui.backend.network.policies.peers import (
    Domains,
    GroupMembers,
    Network,
    Nodes,
    Pods,
    PolicyPeer,
)
from ko_tui.ovn.addresses import split_addresses
from ko_tui.texts.i18n import tr

MAX_NAMESPACES = 10  # whose pods are listed one by one, if not all pods are needed
_ADDRESS_SUFFIX = ".kubernetes.io/ip_address"
_GROUPS_SUFFIX = ".kubernetes.io/security_groups"
_NOT_CREATED_YET = "9999"  # sorts after every time


def _label_entries(pod: Pod) -> Iterator[tuple[Hashable, str]]:
    key = pod.key
    namespace = pod.metadata.namespace
    for label in pod.metadata.labels.items():
        yield (namespace, label), key
        yield label, namespace


_BY_LABEL = Index("Pod", _label_entries)
"""The keys of the pods with a label in a namespace, and the namespaces with such pods."""


def _group_entries(pod: Pod) -> Iterator[tuple[str, str]]:
    for name, value in pod.metadata.annotations.items():
        if name.endswith(_GROUPS_SUFFIX):
            yield from ((group, pod.key) for group in split_addresses(value))


_PODS_OF_GROUP = Index("Pod", _group_entries)


class _Selection(Struct, frozen=True, dict=True):
    """The selected ``pods``, their ``nics``, and those of the running pods."""

    pods: Sequence[Pod]
    nics: list[Endpoint]
    running_nics: list[Endpoint]

    @cached_property
    def addresses(self) -> list[str]:
        """Those of all NICs. Many policies have the same peers."""
        return [ip for pod in self.pods for ip in pod_addresses(pod)]


class Workloads(Struct, frozen=True):
    """What the subjects and peers of policies stand for. The methods raise ClusterError.

    ``running_only`` leaves out the pods that are starting or have ended. With ``among``, labels select only among
    these pods, and no others are read.
    """

    model: Model
    running_only: bool = False
    among: Sequence[KubeObject] | None = None

    def nics(self, subject: Pods | GroupMembers) -> Sequence[Endpoint]:
        """Return the selected NICs that have a logical port and an address."""
        if isinstance(subject, GroupMembers):
            nics = _member_nics(self.model, subject.group)
            return [nic for nic in nics if nic.phase == "Running" or not self.running_only]
        selection = self._select(subject)
        return selection.running_nics if self.running_only else selection.nics

    def addresses(self, entry: PolicyPeer) -> list[str]:
        """Return the addresses and CIDRs of a peer. Pods have only those of their NICs in OVN."""
        match entry:
            case Pods() | GroupMembers():
                return [ip for nic in self.nics(entry) for ip in nic.ips]
            case Network():
                return [entry.cidr]
            case Nodes():
                return entry.addresses(self.model.objects(Node))
            case Domains():
                raise UnreadError(tr("The addresses of {names} are not known.", names=list(entry.names)))
            case _:
                assert_never(entry)

    def provider_addresses(self, pods: Pods, providers: Set[str] | None) -> list[str]:
        """Return the addresses for a peer of a NetworkPolicy. ``providers`` limits the NICs.

        Kube-OVN also adds those of NICs outside of OVN. With ``running_only``, they are left out.
        """
        if self.running_only:
            nics = self.nics(pods)
            return [ip for nic in nics if providers is None or nic.provider in providers for ip in nic.ips]
        if providers is None:
            return list(self._select(pods).addresses)
        return [ip for pod in self._select(pods).pods for ip in pod_addresses(pod, providers)]

    def cluster_ips(self, pods: Pods, *, with_selectorless: bool) -> list[str]:
        """Return the cluster IPs of the Services that select these pods, or also have no selector."""
        return [
            ip
            for pod in self._select(pods).pods
            for service in self.model.objects(Service, pod.namespace)
            if (service.selector or with_selectorless) and service.selector.items() <= pod.labels.items()
            for ip in service.cluster_ips
        ]

    def interconnection_ips(self, subnet: str) -> Sequence[str]:
        """Return the addresses by which the pods of an underlay Subnet reach overlay subnets."""
        return self.model.shared(_interconnection_ips, subnet)

    def port_numbers(self, namespace: str, name: str) -> Sequence[int]:
        """Return the numbers that a port name has in all pods of a namespace, that of the oldest pod first."""
        return self.model.shared(_port_numbers, namespace).get(name, ())

    def by_port_number(self, pods: Pods, name: str, protocol: str) -> dict[int, list[Pod]]:
        """Return those of the selected pods that have a named port, by its number."""
        groups: dict[int, list[Pod]] = {}
        for pod in self._select(pods).pods:
            if not pod.host_network and (pod.is_running or not self.running_only):
                ports = (port for container in (*pod.sidecars, *pod.containers) for port in container.ports)
                for number in {port.port for port in ports if (port.name, port.protocol) == (name, protocol)}:
                    groups.setdefault(number, []).append(pod)
        return groups

    def _select(self, pods: Pods) -> _Selection:
        if self.among is not None:
            labels_of = partial(namespace_labels, self.model.cluster)
            selected = [Pod(pod) for pod in self.among if pods.selects(pod, labels_of)]
            return _selection(selected, ovn_nics)
        selector = msgspec.json.encode(pods.selector)
        if isinstance(pods.namespaces, str):
            return self.model.shared(_select_in, pods.namespaces, selector)
        return self.model.shared(_select_across, msgspec.json.encode(pods.namespaces), selector)


def _selection(pods: Sequence[Pod], nics_of: Callable[[Pod], Sequence[Endpoint]]) -> _Selection:
    selection = _Selection(pods, [], [])
    for pod in pods:
        nics = nics_of(pod)
        selection.nics.extend(nics)
        if pod.is_running:
            selection.running_nics.extend(nics)
    return selection


def _member_nics(model: Model, group: str) -> list[Endpoint]:
    keys = sorted(model.lookup(_PODS_OF_GROUP, group))
    return [nic for key in keys for nic in pod_nics(model, key) if group in nic.security_groups]


def _port_numbers(model: Model, namespace: str) -> Mapping[str, list[int]]:
    return port_numbers(pod.raw for pod in model.objects(Pod, namespace))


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
    return _selection(pods, lambda pod: pod_nics(model, pod.key))


def _select_across(model: Model, namespace_selector: bytes, pod_selector: bytes) -> _Selection:
    namespaces = model.shared(_select_namespaces, namespace_selector)
    if model.has_all("Pod") or len(namespaces) > MAX_NAMESPACES:
        model.items("Pod")  # one list in place of many
        for label in (msgspec.json.decode(pod_selector).get("matchLabels") or {}).items():
            with_label = model.lookup(_BY_LABEL, label)
            namespaces = namespaces.intersection(with_label)
    parts = [model.shared(_select_in, namespace, pod_selector) for namespace in sorted(namespaces)]
    return _Selection(
        [pod for part in parts for pod in part.pods],
        [nic for part in parts for nic in part.nics],
        [nic for part in parts for nic in part.running_nics],
    )


def _select_namespaces(model: Model, namespace_selector: bytes) -> frozenset[str]:
    selector = msgspec.json.decode(namespace_selector)
    return frozenset(
        item.name for item in model.objects(Namespace) if selector_matches(selector, item.labels)
    )


@derived
def pod_nics(model: Model, key: str) -> Sequence[Endpoint]:
    """Return the NICs of a pod that have a logical port and an address."""
    pod = model.object(Pod, key)
    return ovn_nics(pod) if pod else ()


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
    return [nic for nic in nics_of_pod(pod) if nic.lsp and nic.ips and not pod.host_network]


def pod_addresses(pod: Pod, providers: Container[str] | None = None) -> list[str]:
    """Return the addresses that Kube-OVN gave to a pod, also on NICs outside of OVN. ``providers`` limits the NICs."""
    return [
        address
        for key, value in pod.annotations.items()
        if key.endswith(_ADDRESS_SUFFIX)
        and (providers is None or key.removesuffix(_ADDRESS_SUFFIX) in providers)
        for address in split_addresses(value)
    ]
