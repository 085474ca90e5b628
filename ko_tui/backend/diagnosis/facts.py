"""What the rules can read about a cluster. Each fact is read when it is first needed."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import cached_property
from typing import TypeVar

from ko_tui.backend.cluster import chassis, lookup, northd
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.controller import controller_flags
from ko_tui.backend.cluster.endpoints import Endpoint
from ko_tui.backend.cluster.port_bindings import PortBindings, port_bindings
from ko_tui.backend.controller_flags import UNKNOWN_FLAGS, ControllerFlags
from ko_tui.backend.finding import Finding
from ko_tui.backend.kinds.pods import Pod
from ko_tui.backend.kinds.subnets import Subnet
from ko_tui.backend.model.checks import CheckResult, check_subjects
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.findings import unread_finding
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.ports import BINDINGS
from ko_tui.backend.model.problem import Subject
from ko_tui.backend.model.unread import SkippedError, UnreadError
from ko_tui.backend.network.services.endpoints import lacks_ready_endpoint, stale_endpoints
from ko_tui.backend.network.services.health_checks import OfflineEndpoints, offline_endpoints
from ko_tui.backend.source import PODS, SUBNETS, NotFoundError
from ko_tui.errors import KoError
from ko_tui.ovn.explain.objects import ObjectNames
from ko_tui.ovn.ovsdb.rows import Row, many

T = TypeVar("T")

_NO_BINDINGS = PortBindings({})


class ClusterFacts:
    """The facts for the diagnosis of one trace.

    No method raises KoError. One that cannot read its fact returns None or an empty value, and adds a finding to
    ``unread``. Values come from the cluster's cache, so an instance is cheap.
    """

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self.unread: dict[str, Finding] = {}  # by the table or kind that could not be read
        self.checked: tuple[object, CheckResult] | None = None  # a packet, and the subjects on its path
        self._bindings: PortBindings | None = None
        self._node_names: Mapping[str, str] | None = None

    @cached_property
    def model(self) -> Model:
        return current_model(self.cluster)

    def check(self, subjects: Iterable[Subject]) -> CheckResult:
        """Return the problems of subjects, and of all that they depend on."""
        return check_subjects(self.model, subjects)

    def add_unread(self, error: UnreadError) -> None:
        """Add the note that a fact could not be read."""
        finding = unread_finding(error)
        self.unread.setdefault(finding.facts["name"], finding)

    def read(self, name: str, read: Callable[[], T]) -> T | None:
        """Return the result of ``read``; None if its object does not exist, or if ``name`` cannot be read."""
        if name in self.unread:
            return None
        try:
            return read()
        except (NotFoundError, SkippedError):
            pass
        except UnreadError as error:
            if not error.is_not_saved:
                self.add_unread(error)
        except KoError as error:
            self.add_unread(UnreadError(error.what, source=name, cause=error))
        return None

    @property
    def bindings(self) -> PortBindings:
        """The port bindings. They have no ports if they cannot be read; ``unread`` then has BINDINGS."""
        if self._bindings is None:
            self._bindings = self.read(BINDINGS, lambda: port_bindings(self.cluster)) or _NO_BINDINGS
        return self._bindings

    @property
    def node_names(self) -> Mapping[str, str] | None:
        """The name of each node that has a chassis, by the UUID of the chassis."""
        if self._node_names is None:
            self._node_names = self.read("Chassis", lambda: chassis.node_names(self.cluster))
        return self._node_names

    @property
    def flags(self) -> ControllerFlags:
        """The flags of kube-ovn-controller."""
        return self.read("Deployment", lambda: controller_flags(self.cluster)) or UNKNOWN_FLAGS

    def in_userspace(self, node: str) -> bool | None:
        """Return whether ovs-vswitchd forwards the packets of a node (DPDK), and not the kernel."""
        return self.read("Chassis", lambda: chassis.in_userspace(self.cluster, node))

    def rows(self, table: str, *columns: str) -> Sequence[Row]:
        """Return columns of a northbound table, at most a minute old."""
        return self.read(table, lambda: self.cluster.rows("nb", table, columns, max_age=60.0).value) or ()

    def address_set(self, name: str) -> Sequence[str] | None:
        """Return the addresses of a southbound address set."""
        where = (f'name="{name}"',)
        table = "Address_Set"
        rows = self.read(table, lambda: self.cluster.rows("sb", table, ("addresses",), where=where).value)
        return many(rows[0]["addresses"]) if rows else None

    def is_stale_endpoint(self, service: Endpoint, backend: str) -> bool:
        """Return whether no EndpointSlice of a Service has ``ADDRESS:PORT``. Past slices are not known."""
        if self.cluster.is_past:
            return False
        stale = self.read(
            "EndpointSlice",
            lambda: stale_endpoints(self.cluster, service.namespace, service.name, [backend]),
        )
        return bool(stale)

    def lacks_ready_endpoint(self, service: Endpoint, port_name: str, family: int) -> bool | None:
        return self.read(
            "EndpointSlice", lambda: lacks_ready_endpoint(self.cluster, service, port_name, family)
        )

    def offline_endpoints(self, service: Endpoint) -> OfflineEndpoints | None:
        """Return the endpoints of a Service that OVN's health check keeps out."""
        return self.read("Service_Monitor", lambda: offline_endpoints(self.cluster, service))

    def vlan_setting(self, port: str, vlan: int) -> str:
        """Return the arguments of ``ovn-nbctl set`` that give a localnet port a VLAN."""
        return (
            self.read("Logical_Switch_Port", lambda: northd.vlan_setting(self.cluster, port, vlan))
            or f"tag_request={vlan}"
        )

    def receiver(self, destination: Endpoint, address: str) -> Endpoint:
        """Return the pod that gets a packet for ``address``; the destination itself if none is known."""
        return self.read("Pod", lambda: lookup.receiver(self.cluster, destination, address)) or destination

    def names(self, source: Endpoint, destination: Endpoint) -> ObjectNames:
        """Return the Kubernetes names of ports, addresses and port groups."""
        return lookup.known_names(self.cluster, source, destination)

    def subnets(self) -> Sequence[Subnet]:
        def list_subnets() -> list[Subnet]:
            return [Subnet(item) for item in self.cluster.source.list(SUBNETS).items]

        cached = self.read(
            "Subnet", lambda: self.cluster.cache.get("subnet views", list_subnets, max_age=10.0)
        )
        return cached.value if cached is not None else ()

    def has_nat_outgoing(self, subnet: str) -> bool | None:
        """Return whether nodes masquerade a subnet's traffic; None if unread, or if the subnet has exceptions."""
        view = self.read("Subnet", lambda: Subnet(self.cluster.source.get(SUBNETS, "", subnet)))
        return None if view is None or view.has_nat_exceptions else view.nat_outgoing

    def has_own_gateway(self, pod: Endpoint) -> bool:
        """Return whether a pod asks for an EIP, SNAT or a gateway. It then needs no policy of its node."""
        item = self.read("Pod", lambda: self.cluster.source.get(PODS, pod.namespace, pod.name))
        names = (
            ("north_gateway",) if self.flags.enable_eip_snat is False else ("north_gateway", "eip", "snat")
        )
        return item is not None and any(map(Pod(item).ovn_annotation, names))


class NoFacts(ClusterFacts):
    """Facts that read nothing. With them, the rules use only the packet, its endpoints and the flows."""

    def read(self, name: str, read: Callable[[], T]) -> T | None:
        return None

    def check(self, subjects: Iterable[Subject]) -> CheckResult:
        return CheckResult()

    def names(self, source: Endpoint, destination: Endpoint) -> ObjectNames:
        return lookup.cached_names(self.cluster, source, destination)
