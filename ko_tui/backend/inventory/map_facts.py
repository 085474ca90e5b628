"""Read what the map of the network is drawn from: the objects of Kube-OVN, their pods, and their problems."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any

from ko_tui.backend.cluster.all_nodes import map_parallel
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.endpoints import Endpoint
from ko_tui.backend.cluster.port_bindings import port_bindings
from ko_tui.backend.crashes import (
    run_check,
)
from ko_tui.backend.finding import Finding, Severity
from ko_tui.backend.flows.logical import datapaths
from ko_tui.backend.kinds.base import NatRuleObject, ObjectT
from ko_tui.backend.kinds.registry import KINDS, kinds_of
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.findings import cluster_findings, finding_of
from ko_tui.backend.network.control_plane.invalid_rows import check_row_addresses
from ko_tui.backend.network.control_plane.subject import NorthboundRows
from ko_tui.backend.network.difference import Difference, differences_in
from ko_tui.backend.network.row_checks import check_rows_of
from ko_tui.backend.network.subnets.rows.expected import NETWORK_KINDS
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.source import Cancel, NotFoundError, NotInSnapshotError
from ko_tui.backend.status.bfd import bfd_faults
from ko_tui.backend.status.custom_resources import add_objects
from ko_tui.backend.status.model import Health, UnreadyObject
from ko_tui.backend.status.routing import routing_faults
from ko_tui.errors import KoError
from ko_tui.i18n import tr
from ko_tui.ovn.object_ref import ObjectRef

_KINDS = (
    "Vpc",
    "Subnet",
    "Vlan",
    "ProviderNetwork",
    "VpcNatGateway",
    "OvnEip",
    "IptablesEIP",
    *kinds_of(NatRuleObject),
)
_KIND_BY_FAULT = {"subnet.vip": "Subnet", "route.unused": "Vpc", "route.own_hop": "Vpc"}


def map_problem(key: str, name: str, text: str, severity: Severity = Severity.WARNING) -> Finding:
    """Return a problem of the object ``name``. The map has room for one line, so it has only a title."""
    return Finding(severity, key, text, object=name)


class MapFacts:
    """Everything that the map needs. Creating it reads the cluster, and raises ClusterError."""

    def __init__(self, cluster: Cluster, cancel: Cancel | None) -> None:
        self._objects = _list_objects(cluster, cancel)
        """By kind, then by name."""
        self.endpoints: dict[str, list[Endpoint]] = defaultdict(list)
        """By subnet: the endpoints from which a packet can be traced."""
        self.unready_nodes: set[str] = set()
        self.problems: dict[tuple[str, str], list[Finding]] = defaultdict(list)
        """By the kind and the name of the object."""
        self.full_subnets: dict[str, str] = {}
        """The address family that has run out, by subnet."""
        self.unread: list[Finding] = []
        """What could not be checked."""
        self._add_endpoints(cluster.inventory(cancel=cancel).endpoints)
        objects = tr("Kube-OVN objects")
        self._check(objects, lambda: self._add_object_states(cluster, cancel))
        self._check(objects, lambda: self._add_routing_faults(routing_faults(cluster, cancel)))
        self._check(objects, lambda: self._add_differences(cluster))
        self._check(objects, lambda: self._add_invalid_rows(cluster))
        self._check(tr("ports"), lambda: self._add_port_problems(cluster))

    def objects(self, kind: type[ObjectT]) -> Mapping[str, ObjectT]:
        """Return the objects of a kind by name."""
        return self._objects[kind.kind]

    def _check(self, part: str, add_problems: Callable[[], None]) -> None:
        try:
            failure: Finding | None = run_check(add_problems)
        except KoError as error:
            failure = _unread(part, error)
        if failure is not None and failure not in self.unread:
            self.unread.append(failure)

    def _add_endpoints(self, endpoints: Sequence[Endpoint]) -> None:
        for endpoint in endpoints:
            if endpoint.lsp and endpoint.ips and not endpoint.why_untraceable:
                self.endpoints[endpoint.switch].append(endpoint)
            if endpoint.kind == "node" and not endpoint.ready:
                self.unready_nodes.add(endpoint.name)

    def _add_object_states(self, cluster: Cluster, cancel: Cancel | None) -> None:
        health = Health(0.0)
        try:
            add_objects(cluster, health, cancel)
        except NotInSnapshotError as error:
            self.unread.append(_unread(tr("Kube-OVN objects"), error))
        for item in health.unready:
            self.problems[item.kind, item.name].append(
                map_problem("object.not_ready", item.name, _unready_text(item))
            )
        self.full_subnets = {
            fault.object: fault.facts["family"] for fault in health.faults if fault.key == "subnet.full"
        }

    def _add_routing_faults(self, faults: Sequence[Finding]) -> None:
        for fault in faults:
            # The entry already names the object, so the evidence is shown in place of the title.
            if kind := _KIND_BY_FAULT.get(fault.key):
                self.problems[kind, fault.object].append(
                    map_problem(fault.key, fault.object, fault.evidence, fault.severity)
                )

    def _add_differences(self, cluster: Cluster) -> None:
        """Add the rows that OVN lacks for each object, or has with other values."""
        kinds = self._objects.keys() & NETWORK_KINDS
        subjects = [ObjectRef(kind, name) for kind in sorted(kinds) for name in self._objects[kind]]
        by_owner: dict[tuple[str, str], list[Difference]] = defaultdict(list)
        for difference in differences_in(check_rows_of(current_model(cluster), subjects).problems):
            by_owner[difference.owner.kind, difference.owner.path].append(difference)
        for (kind, name), differences in by_owner.items():
            for finding in cluster_findings(differences, {}, cluster.namespace):
                self.problems[kind, name].append(
                    map_problem(finding.key, name, finding.evidence, finding.severity)
                )

    def _add_invalid_rows(self, cluster: Cluster) -> None:
        for problem in check_row_addresses(current_model(cluster), NorthboundRows("", "")):
            if problem.owner and (owner := problem.owner.owner):
                fault = finding_of(problem, cluster.namespace)
                text = tr("{name}: {text}", name=fault.title, text=fault.evidence)
                self.problems[owner.kind, owner.path].append(map_problem(fault.key, owner.path, text))

    def _add_port_problems(self, cluster: Cluster) -> None:
        for kind, problem in _port_problems(cluster):
            self.problems[kind, problem.object].append(problem)


def _unread(part: str, error: KoError) -> Finding:
    title = tr("{name}: {text}", name=tr("Could not read: {names}", names=part), text=error.what)
    return Finding(Severity.UNKNOWN, "unread", title, next_step=error.next_step)


def _list_objects(cluster: Cluster, cancel: Cancel | None) -> dict[str, dict[str, Any]]:
    def list_kind(kind: str) -> Sequence[KubeObject]:
        try:
            return cluster.source.list(KINDS[kind].resource, cancel=cancel).items
        except (NotFoundError, NotInSnapshotError):  # an older release or snapshot lacks this kind
            return ()

    objects = {}
    for kind, items in map_parallel(_KINDS, list_kind, parallel=4, cancel=cancel):
        if isinstance(items, KoError):
            raise items
        objects[kind] = {item.name: KINDS[kind](item) for item in items}
    return objects


def _unready_text(item: UnreadyObject) -> str:
    if item.reason:
        return tr("{kind} is not ready: {reason}", kind=item.kind, reason=item.reason)
    return tr("{kind} is not ready", kind=item.kind)


def _port_problems(cluster: Cluster) -> Iterator[tuple[str, Finding]]:
    """Yield shared addresses and failed BFD sessions, each with the kind of the object that it is shown at."""
    bindings = port_bindings(cluster)
    datapath_names = {datapath.uuid: datapath.name for datapath in datapaths(cluster).value}
    for (switch, address), ports in bindings.conflicts.items():
        text = tr("{address} is assigned to several ports: {ports}", address=address, ports=", ".join(ports))
        yield "Subnet", map_problem("port.shared_address", datapath_names.get(switch, ""), text)
    for fault in bfd_faults(cluster):
        if port := bindings.ports.get(fault.facts["port"]):
            yield (
                "Vpc",
                map_problem(fault.key, datapath_names.get(port.datapath, ""), fault.title, fault.severity),
            )
