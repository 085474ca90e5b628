"""The types of peer that a rule can have, and how each is matched and described.

To add a type, add its struct to ``PolicyPeer`` and its field to ``decoding.py``. mypy names the other places.
"""

from collections.abc import (
    Callable,
    Iterable,
    Mapping,
)
from typing import assert_never

from msgspec import Struct, field

from ko_tui.backend.access.cluster.label_selectors import LabelSelector, format_selector, selector_matches
from ko_tui.backend.access.kinds.nodes import Node
from ko_tui.backend.access.objects import KubeObject
from ko_tui.ovn.addresses import in_networks
from ko_tui.texts.i18n import tr

NAMESPACE_NAME = "kubernetes.io/metadata.name"  # every namespace has its name in this label

NamespaceLabels = Callable[[str], Mapping[str, str]]
"""Returns the labels of a namespace. It is called only if they decide."""
ListNodes = Callable[[], Iterable[KubeObject]]
"""Returns all nodes. It is called only for a peer that selects nodes."""


class Peer(Struct, frozen=True):
    """The other end of a connection, as a policy sees it. ``port`` is the connection's destination port."""

    name: str = ""
    address: str = ""
    namespace: str = ""
    labels: Mapping[str, str] | None = None  # None if the peer is not a pod
    namespace_labels: Mapping[str, str] = field(default_factory=dict)
    protocol: str = ""
    port: str = ""


class Pods(Struct, frozen=True):
    """The pods with certain labels. ``namespaces`` is the name of their namespace, or a selector."""

    selector: LabelSelector
    namespaces: LabelSelector | str

    def covers_namespace(self, name: str, labels_of: NamespaceLabels) -> bool:
        """Return whether it selects pods in a namespace."""
        if isinstance(self.namespaces, str):
            return name == self.namespaces
        return selector_matches(self.namespaces, labels_of(name))

    def selects(self, pod: KubeObject, labels_of: NamespaceLabels) -> bool:
        """Return whether it selects a pod."""
        return selector_matches(self.selector, pod.labels) and self.covers_namespace(pod.namespace, labels_of)


class Network(Struct, frozen=True):
    """The addresses of a CIDR, without those of the ``excepted`` CIDRs. A security group can also name one address."""

    cidr: str
    excepted: tuple[str, ...] = field(default=(), name="except")


class Nodes(Struct, frozen=True):
    """The nodes with certain labels."""

    selector: LabelSelector

    def addresses(self, nodes: Iterable[Node]) -> list[str]:
        """Return the internal addresses of the selected nodes. Kube-OVN leaves out their other addresses."""
        selected = [node for node in nodes if selector_matches(self.selector, node.labels)]
        return [ip for node in selected for ip in node.internal_ips]


class Domains(Struct, frozen=True):
    """The addresses that some domain names resolve to."""

    names: tuple[str, ...]


class GroupMembers(Struct, frozen=True):
    """The NICs that name a security group in an annotation."""

    group: str


PolicyPeer = Pods | Network | Nodes | Domains | GroupMembers


def matches_peer(entry: PolicyPeer, peer: Peer, list_nodes: ListNodes = tuple) -> bool:
    """Return whether a peer of a rule is known to include the other end of a connection."""
    match entry:
        case Pods():
            return (
                peer.labels is not None
                and _has_namespace(entry, peer)
                and selector_matches(entry.selector, peer.labels)
            )
        case Network():
            is_excepted = any(in_networks(peer.address, cidr) for cidr in entry.excepted)
            return in_networks(peer.address, entry.cidr) and not is_excepted
        case Nodes():
            return peer.address in entry.addresses(map(Node, list_nodes()))
        case Domains() | GroupMembers():
            return False
        case _:
            assert_never(entry)


def _has_namespace(pods: Pods, peer: Peer) -> bool:
    return pods.covers_namespace(peer.namespace, lambda _: peer.namespace_labels)


def pods_behind(entry: PolicyPeer) -> Pods | None:
    """Return the pods whose labels decide what a peer stands for, or None."""
    match entry:
        case Pods():
            return entry
        case Network() | Nodes() | Domains() | GroupMembers():
            return None
        case _:
            assert_never(entry)


def describe_peer(entry: PolicyPeer) -> str:
    """Return what a peer of a rule stands for, such as ``pods with role=client in namespace prod``."""
    match entry:
        case Pods():
            return describe_pods(entry.selector, _describe_namespaces(entry.namespaces))
        case Network():
            excepted = ", ".join(entry.excepted)
            return (
                tr("{cidr} except {excepted}", cidr=entry.cidr, excepted=excepted) if excepted else entry.cidr
            )
        case Nodes():
            labels = format_selector(entry.selector)
            return tr("nodes with {labels}", labels=labels) if labels else tr("all nodes")
        case Domains():
            return ", ".join(entry.names)
        case GroupMembers():
            return entry.group
        case _:
            assert_never(entry)


def describe_pods(selector: LabelSelector, where: str = "") -> str:
    """Return which pods a selector selects. ``where`` follows, and begins with a space."""
    if labels := format_selector(selector):
        return tr("pods with {labels}{where}", labels=labels, where=where)
    return tr("pods{where}", where=where)


def _describe_namespaces(selector: LabelSelector | str) -> str:
    if isinstance(selector, str):  # a pasted policy can lack its namespace
        return tr(" in namespace {namespace}", namespace=selector) if selector else tr(" in its namespace")
    if _selects_by_name(selector) and not selector.get("matchExpressions"):
        return tr(" in namespace {namespace}", namespace=selector["matchLabels"][NAMESPACE_NAME])
    if labels := format_selector(selector):
        return tr(" in namespaces with {labels}", labels=labels)
    return tr(" in any namespace")


def _selects_by_name(selector: LabelSelector) -> bool:
    return set(selector.get("matchLabels") or {}) == {NAMESPACE_NAME}


def describe_difference(entry: PolicyPeer, peer: Peer) -> str:
    """Return what a pod has in place of what a peer of a rule requires, such as ``has role=web``."""
    match entry:
        case Pods():
            return _pod_difference(entry, peer)
        case Network() | Nodes() | Domains() | GroupMembers():
            return tr("has the address {address}", address=peer.address)
        case _:
            assert_never(entry)


def _pod_difference(pods: Pods, peer: Peer) -> str:
    if _has_namespace(pods, peer):
        return _describe_labels(pods.selector, peer.labels or {})
    if isinstance(pods.namespaces, str) or _selects_by_name(pods.namespaces):
        return tr("is in namespace {namespace}", namespace=peer.namespace)
    labels = _describe_labels(pods.namespaces, peer.namespace_labels)
    return tr("is in namespace {namespace}, which {labels}", namespace=peer.namespace, labels=labels)


def _describe_labels(selector: LabelSelector, labels: Mapping[str, str]) -> str:
    """Return the actual values of the labels that a selector tests, such as ``has role=web``."""
    in_expressions = (expression.get("key", "") for expression in selector.get("matchExpressions") or [])
    names = list(dict.fromkeys([*(selector.get("matchLabels") or {}), *in_expressions]))
    if actual := ", ".join(f"{name}={labels[name]}" for name in names if name in labels):
        return tr("has {labels}", labels=actual)
    return tr("has no label {names}", names=", ".join(names))
