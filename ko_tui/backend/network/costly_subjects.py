"""The subjects of objects whose checks read logs, northbound rows or the control plane. This loads all checks."""

from __future__ import annotations

from collections.abc import Collection, Iterator

from ko_tui.backend.access.cluster.endpoints import nics_of_pod, node_endpoint
from ko_tui.backend.access.kinds.base import AddressOwner, TypedObject
from ko_tui.backend.access.kinds.nodes import Node
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.registry import OVN_NAT_KINDS
from ko_tui.backend.model.dependencies import dependents, object_of
from ko_tui.backend.model.facts.ports import unbound_port
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.object_subject import ObjectAudit
from ko_tui.backend.model.problem import ObjectKey, Subject
from ko_tui.backend.model.row_subjects import ObjectRows
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.network.control_plane import summary  # noqa: F401 (registers the checks)
from ko_tui.backend.network.gateways.bgp import BgpSpeaker
from ko_tui.backend.network.gateways.nat import NatGatewayPod
from ko_tui.backend.network.gateways.pods import NAT_GATEWAY, running_gateway_pods
from ko_tui.backend.network.gateways.routes import LogicalRouter
from ko_tui.backend.network.nodes.devices import nodes_without_mapping
from ko_tui.backend.network.nodes.foreign_flows import NodeDrops
from ko_tui.backend.network.nodes.kernel import NodeKernel
from ko_tui.backend.network.nodes.logs import NodeLogs
from ko_tui.backend.network.nodes.subject import NodeSubject
from ko_tui.backend.network.objects.subject import Outlier
from ko_tui.backend.network.ports.launchers import Launcher
from ko_tui.backend.network.ports.records import NicRecords
from ko_tui.backend.network.ports.subject import Nic, needs_port
from ko_tui.backend.network.row_checks import topology_rows
from ko_tui.backend.network.subjects import CENTRAL_SUBJECTS
from ko_tui.backend.network.subnets.refusals.subject import PendingPod

MAX_NODES = 5  # that stand for all nodes of a ProviderNetwork


def costly_subjects(
    model: Model, keys: Collection[ObjectKey], needed: Collection[ObjectKey]
) -> Iterator[Subject]:
    """Yield those of the objects that some others have ``needed``. The rows of pods in ``keys`` are left out."""
    yield from (subject for kind in CENTRAL_SUBJECTS for subject in kind.all(model))
    for item in filter(None, (object_of(model, key) for key in needed)):
        yield from _of_kind(model, item)
        if not (isinstance(item, Pod) and (item.kind, item.key) in keys):  # the commands compare those
            yield ObjectRows.of(item)
        if not isinstance(item, Pod | AddressOwner):  # their checks as an Outlier read all IP objects
            yield Outlier.of(item)


def wider_subjects(
    model: Model, keys: Collection[ObjectKey], needed: Collection[ObjectKey]
) -> Iterator[Subject]:
    """Yield the subjects that only a search of the cluster finds, such as a leftover route or a duplicate address."""
    if any(kind == "Vpc" for kind, _ in needed):
        yield from topology_rows(model)
    if any(kind == "Subnet" for kind, _ in keys):
        yield from Outlier.all(model)
    for kind, name in needed:
        if kind == "ProviderNetwork":
            yield from map(NodeSubject.named, read_or([], nodes_without_mapping, model, name)[:MAX_NODES])
        elif kind == "Node" and (kind, name) in keys:
            yield from (each for each in read_or((), list, BgpSpeaker.all(model)) if each.node == name)
            yield from read_or((), list, _unbound_nics(model, name))


def _unbound_nics(model: Model, name: str) -> Iterator[Nic]:
    """Yield the NICs of a node's pods that it has not bound. Checking all of them would enter every pod."""
    node = model.object(Node, name)
    pods = (item for item in dependents(model, node) if isinstance(item, Pod)) if node else ()
    nics = (nic for pod in pods for nic in nics_of_pod(pod) if needs_port(nic))
    yield from (Nic.of(nic) for nic in nics if unbound_port(model, nic.lsp))


def _of_kind(model: Model, item: TypedObject) -> Iterator[Subject]:
    if isinstance(item, Node):
        yield from (kind(item.name, item.name) for kind in (NodeLogs, NodeKernel, NodeDrops))
        yield from map(NicRecords.of, filter(needs_port, [node_endpoint(item.raw)]))
    elif isinstance(item, Pod):
        yield from (pod for pod in read_or((), list, PendingPod.all(model)) if pod.name == item.key)
        yield from [Launcher.of(item)] if item.vm else ()
    elif item.kind == "Vpc":
        yield from (LogicalRouter(item.name, ""), ObjectAudit.of(item))
    elif item.kind in OVN_NAT_KINDS:
        yield ObjectAudit.of(item)
    elif item.kind == NAT_GATEWAY:
        yield from map(NatGatewayPod.of, read_or((), running_gateway_pods, model, item.name))
