"""Keep the traced connections to the backends of Services, and find one that stands for another pair.

Within one Service, every trace is shared. Between equivalent Services, only those of working connections are, since
the explanation of a failure can depend on the Service.
"""

from __future__ import annotations

from collections.abc import Hashable, Iterable, Sequence
from typing import NamedTuple

from msgspec import Struct, field
from msgspec.structs import replace

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.progress import step
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.names.lookup import service_ports
from ko_tui.backend.paths.reach.classes import EndpointClasses
from ko_tui.backend.paths.trace.connection_check import BackendCheck
from ko_tui.backend.paths.trace.request import TraceRequest
from ko_tui.i18n import N_
from ko_tui.ovn.simulate.footprint import TraceFootprint
from ko_tui.ovn.simulate.prefixes import PrefixSet
from ko_tui.ovn.simulate.vip_classes import BackendPool, classify_vips


class PoolBackend(NamedTuple):
    """``ADDRESS:PORT`` in a pool, with the pod that has the address, and that pod's number in the classes.

    ``kind`` is what backends must have in common, besides their footprint, to share a trace.
    """

    address: str
    pod: Endpoint | None
    number: int | None
    kind: Hashable


class BackendTrace(Struct, frozen=True):
    """A connection from a source to the pod behind a backend, with its footprint if there are classes."""

    source: Endpoint
    pod: Endpoint | None
    result: BackendCheck
    causes: Sequence[Finding]
    partial: Finding | None
    footprint: TraceFootprint | None


class SharedTrace(NamedTuple):
    """A trace, and the mask of the sources whose connections to some backend it stands for."""

    trace: BackendTrace
    sources: int


TracesByKind = dict[tuple[Hashable, Hashable], list[BackendTrace]]
"""By the group of the source, and the kind of the backend."""


class PoolTraces(Struct):
    """The traces to the backends of one pool. ``working`` is shared with the equivalent pools of other Services."""

    classes: EndpointClasses | None
    backends: Sequence[PoolBackend]
    working: TracesByKind
    _usable: dict[Hashable, dict[str, list[SharedTrace]]] = field(
        default_factory=dict
    )  # by group and address

    def find(self, source: Endpoint, group: Hashable, backend: PoolBackend) -> SharedTrace | None:
        """Return a trace that stands for the connection from a source to a backend."""
        number = self.classes.numbers.get(source.key) if self.classes else None
        if number is None:
            return None
        bit = 1 << number
        return next(
            (shared for shared in self._usable_by(group)[backend.address] if shared.sources & bit), None
        )

    def add(self, trace: BackendTrace, group: Hashable, backend: PoolBackend) -> SharedTrace:
        """Keep a trace to a backend, and return it with the sources that it stands for."""
        usable = self._usable_by(group)
        for other in self.backends:
            if other.kind == backend.kind:
                usable[other.address] += self._applicable([trace], other)
        if trace.result.problem is None and trace.partial is None:
            self.working.setdefault((group, backend.kind), []).append(trace)
        return SharedTrace(trace, self._sources(trace, backend))

    def _usable_by(self, group: Hashable) -> dict[str, list[SharedTrace]]:
        if group not in self._usable:
            self._usable[group] = {
                backend.address: self._applicable(self.working.get((group, backend.kind), ()), backend)
                for backend in self.backends
            }
        return self._usable[group]

    def _applicable(self, traces: Iterable[BackendTrace], backend: PoolBackend) -> list[SharedTrace]:
        return [SharedTrace(trace, sources) for trace in traces if (sources := self._sources(trace, backend))]

    def _sources(self, trace: BackendTrace, backend: PoolBackend) -> int:
        if self.classes is None or trace.footprint is None:
            return 0
        return self.classes.sources(trace.footprint, backend.number)


class ServiceClasses:
    """Decides which ``services`` share traces. Building it raises RequestCancelledError when cancelled."""

    def __init__(self, classes: EndpointClasses, services: Iterable[Endpoint]) -> None:
        vips = [address for service in services for address in service.ips]
        with step(N_("comparing ports")) as reading:
            self._vips = classify_vips(classes.simulator.index, vips, reading.advance)
        self._subnets = PrefixSet()  # they decide a source's NIC and next hop
        for cidr in {endpoint.cidr for endpoint in classes.endpoints}:
            self._subnets.add_from(cidr)
        self._working: dict[Hashable, TracesByKind] = {}

    def working_traces(
        self, service: Endpoint, request: TraceRequest, queried: frozenset[str]
    ) -> dict[BackendPool, TracesByKind]:
        """Return the shared traces of each pool of a Service, for a request and the nodes that were ``queried``."""
        if not all(ip in self._vips and not self._subnets.containing_ip(ip) for ip in service.ips):
            return {}
        vips = [self._vips[ip] for ip in service.ips]
        signature = (
            tuple(vip.number for vip in vips),
            frozenset((port.protocol, port.number) for port in service_ports(service)),
            replace(request, destination=""),
            queried,
        )
        pools = [pool for vip in vips for pool in vip.pools]
        if len(set(pools)) < len(pools):  # a trace could not be assigned to one position
            return {}
        return {
            pool: self._working.setdefault((signature, position), {}) for position, pool in enumerate(pools)
        }
