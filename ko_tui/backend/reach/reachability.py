"""Reachability: the same packet from every pod, VM and node, simulated here so that many take seconds.

Where a packet arrives, its reply is traced too: without it there is no connection. For a Service each of its endpoints
is tried, since a connection may be sent to any of them.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping, Sequence
from typing import Any

from msgspec import Struct, field
from msgspec.structs import replace

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.endpoints import Endpoint, by_address
from ko_tui.backend.cluster.lookup import NotTraceable, find_destination
from ko_tui.backend.cluster.node_state import (
    interfaces_down,
    node_fault,
    prefetch_node_state,
    unresponsive_controllers,
)
from ko_tui.backend.cluster.pods import ComponentNotFoundError
from ko_tui.backend.cluster.services import stale_endpoints
from ko_tui.backend.diagnosis.cause import Blocker, find_cause
from ko_tui.backend.diagnosis.endpoint_rules import check_pod_runs
from ko_tui.backend.diagnosis.model import LOST_REPLY
from ko_tui.backend.diagnosis.nat_gateway import treats_alike
from ko_tui.backend.diagnosis.network_policies import Peer
from ko_tui.backend.source import Cancel, ExecTimeoutError, PodUnreachableError
from ko_tui.backend.trace.connection_check import BackendCheck, ConnectionCheck, for_any_source, went_to
from ko_tui.backend.trace.model import TraceFailed, TracePlan, TraceResult
from ko_tui.backend.trace.next_hop import NoDestinationMac, ProbeNotAllowed
from ko_tui.backend.trace.plan import plan_between
from ko_tui.backend.trace.request import TraceRequest, check_request
from ko_tui.backend.trace.simulator_cache import lock_simulator
from ko_tui.errors import KoError, UsageError
from ko_tui.i18n import Phrase, tr
from ko_tui.ovn.explain.model import ObjectRef
from ko_tui.ovn.output.trace_model import Verdict
from ko_tui.ovn.packet import split_port
from ko_tui.ovn.simulate.equivalence import Likeness
from ko_tui.ovn.simulate.simulator import Simulator
from ko_tui.util.regex import regex

# An address, also before a port, or the name of a pod or port.
_WORD = regex(r"\d+(?:\.\d+){3}(?![\w./-])|[\w./:@-]*\w")
PROGRESS_STEP = 20  # sources between two calls of on_progress
FEW = 30  # so many sources are traced one by one
SAMPLES = 20  # sources that are traced although another is like them, to prove it
SAMPLES_LATER = 2  # for each destination
SAMPLES_EACH = 3  # at most, of those that are alike


OnProgress = Callable[[int, int], None]
EndpointFilter = Callable[[Endpoint], bool]


def any_endpoint(_endpoint: Endpoint) -> bool:
    return True


def ignore_progress(_done: int, _total: int) -> None:
    """Do nothing."""


class Reach(Struct, frozen=True):
    """Whether one source reaches the destination.

    ``reached`` is None when unknown. ``why`` is a sentence; of a packet that arrives "", or what makes it doubtful.
    ``missed`` are the endpoints of a Service that it does not reach, of ``tried``, and ``reasons`` say why, for each
    of them. ``unknown`` are those that it may reach.
    """

    not_in_json = ("source", "reasons", "unknown", "thing", "key")
    also_in_json = {"source_key": "source", "node": "node", "key": "reason"}

    source: Endpoint
    reached: bool | None
    why: str = ""
    missed: tuple[str, ...] = ()
    tried: int = 1
    reasons: tuple[str, ...] = ()
    unknown: tuple[str, ...] = ()
    thing: ObjectRef | None = None  # that stops the packets: a policy, a subnet, a route
    key: str = ""  # of the reason, as a trace has it; of a Service only where no endpoint was chosen

    @property
    def source_key(self) -> str:
        return self.source.key

    @property
    def node(self) -> str:
        return self.source.node

    @property
    def partly(self) -> bool:
        """Whether some endpoints of a Service are reached, and others not; or all, but not by the first connection."""
        if self.missed:
            return len(self.missed) < self.tried
        return self.key in ("first_connection", "next_hops")

    def leaks(self, protocol: str) -> bool:
        """Return whether data arrive although not every connection works: UDP needs no reply."""
        return self.partly or (protocol == "udp" and self.key == LOST_REPLY)


def reach(
    cluster: Cluster,
    request: TraceRequest,
    *,
    is_source: Callable[[Endpoint], bool] = lambda _end: True,
    cancel: Cancel | None = None,
    on_progress: Callable[[int, int], None] = lambda _done, _all: None,
) -> list[Reach]:
    """Return who reaches one destination; see ``Reachability.to``."""
    return Reachability(cluster, cancel=cancel).to(request, is_source=is_source, on_progress=on_progress)


def judge(cluster: Cluster, request: TraceRequest, source: Endpoint) -> tuple[Reach, Blocker]:
    """Return whether one source reaches a destination, and what stops its packets. Raises as ``Reachability.to``."""
    request = replace(check_request(request), engine="local")
    destination = find_destination(cluster, request.destination, request.namespace)
    endpoints = {end.key: end for end in cluster.inventory().endpoints}
    tracer = Tracer(cluster, request, destination, endpoints, None)
    found = tracer.reach_from(source)
    cause = tracer.check.cause
    if cause is None and (lost := tracer.check.last_lost):
        cause = find_cause(lost.traced, lost.facts)
    blocker = Blocker.from_cause(cause)
    if blocker.object is None and destination.kind == "service":
        service = ObjectRef("Service", destination.name, namespace=destination.namespace)
        port = str(request.dst_port or "")
        blocker = Blocker(service, Peer(source.key, protocol=request.protocol.upper(), port=port))
    return found, blocker


class Reachability:
    """Traces packets from many sources to many destinations of one cluster.

    Made once for all destinations: what they share takes longer than one of them. Use it from one thread.
    Without ``reasons`` the results tell which policy stops packets, not which of its rules.
    """

    def __init__(self, cluster: Cluster, *, cancel: Cancel | None = None, reasons: bool = True) -> None:
        self._reasons = reasons
        self._cluster = cluster
        self._cancel = cancel
        self._endpoints = {end.key: end for end in cluster.inventory(cancel=cancel).endpoints}
        self._likeness: Likeness | None = None
        self._simulator: Simulator | None = None  # that it was made from
        self._samples = SAMPLES  # that may still be traced

    def to(
        self,
        request: TraceRequest,
        *,
        is_source: Callable[[Endpoint], bool] = lambda _end: True,
        on_progress: Callable[[int, int], None] = lambda _done, _all: None,
    ) -> list[Reach]:
        """Trace ``request`` (its own source does not matter) from every endpoint that ``is_source`` selects.

        Sources that do not arrive come first. When cancelled, returns what was traced so far. Raises UsageError when
        there is no source, and ClusterError kinds.
        """
        request = replace(check_request(request), engine="local")
        destination = find_destination(self._cluster, request.destination, request.namespace)
        sources = [end for end in senders(self._endpoints.values(), destination) if is_source(end)]
        if not sources:
            raise UsageError(tr("No source matches."), tr("Choose other sources, or omit them to use all."))
        nodes = {end.node for end in (*sources, destination)}
        prefetch_node_state(self._cluster, nodes)
        doubts = self._doubts(nodes)
        tracer = Tracer(self._cluster, request, destination, self._endpoints, self._cancel, self._reasons)
        results: list[Reach] = []
        if len(sources) < FEW:
            groups = [[source] for source in sources]
        else:
            tracer.likeness = self.current_likeness()
            groups = self._alike(sources, destination, tracer.likeness)
        self._samples += SAMPLES_LATER
        while groups and not self._cancelled:
            on_progress(len(results), len(sources))
            group = groups.pop()
            first = tracer.reach_from(group[0])
            results.append(first)
            if len(group) == 1:
                continue
            others, rest = tracer.alike(group)
            if rest:
                groups.append(rest)
            proven = self._is_proven(first, others, tracer)
            for number, source in enumerate(others, 1):
                if self._cancelled:
                    break
                if not proven and number % PROGRESS_STEP == 0:
                    on_progress(len(results), len(sources))
                results.append(as_seen_from(first, source) if proven else tracer.reach_from(source))
        for number, one in enumerate(results) if doubts else ():
            why = tr(one.why)
            why += "." * bool(why and why[-1] not in ".。")
            told = (doubts.get(node) for node in dict.fromkeys((one.source.node, destination.node)))
            results[number] = replace(one, why=" ".join(filter(None, (why, *told))))
        order = {False: 0, None: 1, True: 2}
        return sorted(results, key=lambda r: (order[r.reached], r.partly, r.why, r.source.key))

    @property
    def _cancelled(self) -> bool:
        return self._cancel is not None and self._cancel.cancelled

    def _doubts(self, nodes: Iterable[str]) -> dict[str, str]:
        """Return the nodes that may not have the latest rules, each with a sentence on it."""
        each = self._cluster.pool.map if self._cluster.live else map
        silent = each(lambda node: unresponsive_controllers(self._cluster, (node,)), nodes)
        return {
            node: tr(
                "ovn-controller on {node} does not respond or is not connected: the node may not have "
                "the latest rules yet.",
                node=node,
            )
            for found in silent
            for node in found
        }

    # -- Sources that the flows treat alike: one is traced for all --

    def _is_proven(self, first: Reach, others: Sequence[Endpoint], tracer: Tracer) -> bool:
        """Trace some of the others, to see that the result of the first is theirs too."""
        if not tracer.planned:
            return False  # so none is traced for the others either
        samples = others[::-1][: min(SAMPLES_EACH, self._samples)]
        self._samples -= len(samples)
        return all(_same(as_seen_from(first, other), tracer.reach_from(other)) for other in samples)

    def _alike(
        self, sources: Sequence[Endpoint], destination: Endpoint, likeness: Likeness
    ) -> list[list[Endpoint]]:
        """Return the sources in groups that the flows name alike, the largest last."""
        nodes = likeness.nodes_of(destination.ips)
        groups: dict[Hashable, list[Endpoint]] = {}
        for source in sources:
            common = likeness.signature(source.lsp, nodes)
            # Another NIC of the receiver, or a pod with one in its subnet.
            other_nic = source.uid and source.uid == destination.uid
            alone = common is None or other_nic or source.nic_to(destination.ips) is not source
            place = place_of(self._cluster, source)
            groups.setdefault(source.key if alone else (common, place), []).append(source)
        return sorted(groups.values(), key=len)

    def current_likeness(self) -> Likeness:
        """Return what compares the ports of the cluster, for its current contents."""
        with lock_simulator(self._cluster, cancel=self._cancel) as simulator:
            if self._likeness is None or self._simulator is not simulator:
                ends = (end for end in self._endpoints.values() if end.lsp)
                addresses = {end.lsp: (*end.ips, end.mac) if end.mac else end.ips for end in ends}
                self._likeness = Likeness(simulator.index, addresses)
                self._simulator = simulator
            return self._likeness


def place_of(cluster: Cluster, end: Endpoint) -> Hashable:
    """Return what an endpoint is and where, which alike ones share."""
    fault = node_fault(cluster, end.node)
    down = end.lsp in interfaces_down(cluster, end.node).values()
    return end.kind, end.vpc, end.switch, end.gateway, len(end.ips), fault and fault.key, down


def _renamer(first: Endpoint, other: Endpoint) -> Callable[[Any], Any]:
    """Return what calls each of two endpoints as the other in a text: one endpoint of a Service may name another."""
    named = [(end.lsp, end.key, end.mac, *end.ips) for end in (first, other)]
    words = {old: new for each in zip(*named, strict=True) for old, new in (each, each[::-1]) if old}

    def renamed(text: Any) -> Any:
        if isinstance(text, Phrase):
            return text.with_values({name: renamed(value) for name, value in text.values.items()})
        return _WORD.sub(lambda found: words.get(found[0], found[0]), text) if isinstance(text, str) else text

    return renamed


def as_seen_from(known: Reach, source: Endpoint) -> Reach:
    """Return the result of a source that is like the one of ``known``, with its own names and addresses."""
    if not known.why and not known.missed and known.thing is None:
        return replace(known, source=source)
    thing = known.thing
    first = known.source
    renamed = _renamer(first, source)
    if thing and (thing.path, thing.name) in ((first.key, first.name), (first.lsp, first.lsp)):
        name = source.name if thing.name == first.name else source.lsp
        thing = replace(thing, name=name, namespace=thing.namespace and source.namespace, uuid="")
    missed = sorted(zip(map(renamed, known.missed), map(renamed, known.reasons), strict=True))
    why = missed[0][1] if missed else renamed(known.why)
    return replace(
        known,
        source=source,
        why=why,
        missed=tuple(endpoint for endpoint, _ in missed),
        reasons=tuple(reason for _, reason in missed),
        unknown=tuple(map(renamed, known.unknown)),
        thing=thing,
    )


def _same(one: Reach, other: Reach) -> bool:
    """Return whether two results say the same."""
    paths = [result.thing and (result.thing.kind, result.thing.path) for result in (one, other)]
    return replace(one, thing=None) == replace(other, thing=None) and paths[0] == paths[1]


def senders(endpoints: Iterable[Endpoint], destination: Endpoint) -> list[Endpoint]:
    """Return the endpoints with a logical port of their own, except the destination.

    A pod on its node's network is left out: it is that node. So are nodes when the destination is a Service or
    outside: OVN does not see such packets of theirs.
    """
    kinds = {"pod", "vm", "attachment"}
    if destination.kind not in ("service", "address"):
        kinds.add("node")
    return [
        end
        for end in endpoints
        if end.kind in kinds and end.lsp and not (end.traceable or end.host_network) and end.lsp != destination.lsp
    ]  # fmt: skip


class Tracer(Struct):
    cluster: Cluster
    request: TraceRequest
    destination: Endpoint
    endpoints: Mapping[str, Endpoint]  # by key
    cancel: Cancel | None
    reasons: bool = True
    # Switch -> the destination's MAC address there, or why there is none: found once.
    macs: dict[tuple[str, str], str | KoError] = field(default_factory=dict)
    # (node, switch) that could not find the MAC address -> why. Other nodes of that switch may.
    silent: dict[tuple[str, str], str] = field(default_factory=dict)
    owners: dict[str, list[Endpoint]] = field(default_factory=dict)  # by address
    likeness: Likeness | None = None
    planned: bool = False  # a packet of the source at hand could be planned
    _check: ConnectionCheck | None = None

    @property
    def check(self) -> ConnectionCheck:
        """The check of the source at hand."""
        assert self._check is not None
        return self._check

    def alike(self, group: Sequence[Endpoint]) -> tuple[list[Endpoint], list[Endpoint]]:
        """Divide what follows the source at hand in its group: those whose packets end in the same way, and others."""
        assert self.likeness is not None
        first = group[0]
        met = self._met(group[0])
        both: tuple[list[Endpoint], list[Endpoint]] = ([], [])
        stance = self.likeness.stance(first.lsp, met)
        for end in group[1:]:
            own = dict(zip(first.ips, end.ips, strict=True))
            same = self.likeness.stance(end.lsp, met) == stance and all(
                treats_alike(self.cluster, passed, own.get(passed.flow.source, passed.flow.source))
                for passed in self.check.gateways
            )
            both[not same].append(end)
        return both

    def _met(self, end: Endpoint, since: int = 0) -> frozenset[str]:
        """Return what the traces of the source at hand depended on, for packets from or to ``end``."""
        assert self.likeness is not None
        return frozenset().union(
            *(self.likeness.depended_on(end.lsp, steps) for steps in self.check.steps[since:])
        )

    def reach_from(self, source: Endpoint) -> Reach:
        self.planned = False
        self._check = ConnectionCheck(self.cluster, self.endpoints, self.cancel, names_rules=self.reasons)
        try:
            found = replace(self._reach_from(source.nic_to(self.destination.ips)), source=source)
            if found.reached and (partial := self.check.partial):
                return replace(found, reached=False, why=partial.title, key=partial.key)
            return found
        except NotTraceable as error:  # a new pod, or one that is leaving
            return Reach(source, None, tr("Its port is not in the southbound database."), key=error.reason)
        except TraceFailed as error:
            return Reach(source, None, error.what)

    def _reach_from(self, source: Endpoint) -> Reach:
        if ended := check_pod_runs(self.destination):
            return Reach(source, False, ended.title, key=ended.key)
        place = (source.node, source.switch)
        if place in self.silent and (source.switch, source.gateway) not in self.macs:
            return Reach(source, None, self.silent[place])
        try:
            plan = self._plan(source)
        except ProbeNotAllowed as error:
            return Reach(source, None, error.what, key=error.reason)
        except (ComponentNotFoundError, PodUnreachableError, ExecTimeoutError) as error:
            self.silent[place] = error.what
            return Reach(source, None, error.what)
        except (NoDestinationMac, NotTraceable, UsageError) as error:  # no such family, or another network
            return Reach(source, False, error.what, key=error.reason)
        self.planned = True
        result = self.check.simulate(plan)
        if result.service_endpoints and not self.request.backend and not result.diagnosis.kernel_route:
            return self._reach_service(source, result)
        return self._reach_one(source, result)

    @property
    def _blocking_object(self) -> ObjectRef | None:
        return self.check.cause.cause if self.check.cause is not None else None

    def _reach_one(self, source: Endpoint, result: TraceResult) -> Reach:
        """Return whether a source reaches a destination that is not load-balanced."""
        problem = self.check.find_problem(result)
        diagnosis = result.diagnosis
        thing = self._blocking_object
        is_open = diagnosis.verdict in (Verdict.LEFT, Verdict.UNKNOWN)
        if problem is None:
            doubt = diagnosis.deciding if is_open else diagnosis.kernel_route
            if doubt is None:
                return Reach(source, True, thing=thing)
            return Reach(source, None, for_any_source(doubt).title, thing=thing, key=doubt.key)
        if diagnosis.verdict is Verdict.CONTROLLER:  # the next hop may reply, unless a route is to blame
            is_open = thing is None or self.destination.kind == "address"
        return Reach(source, None if is_open else False, problem.title, thing=thing, key=problem.key)

    def _reach_service(self, source: Endpoint, first: TraceResult) -> Reach:
        """Return which endpoints of a Service a source reaches."""
        checks = self._check_backends(first, first.service_endpoints)
        problems = {backend: check.problem for backend, check in checks.items() if check.problem is not None}
        unknown = tuple(backend for backend in problems if checks[backend].is_open)
        missed = tuple(backend for backend in problems if backend not in unknown)
        if unknown and len(problems) == len(checks):  # none is known to respond
            missed = ()
        if not problems:
            return Reach(source, True, tried=len(checks), thing=self._blocking_object)
        shown = problems[(missed or unknown)[0]]
        reasons = tuple(problems[backend].title for backend in missed)
        reached = False if missed else None
        return Reach(
            source,
            reached,
            shown.title,
            missed,
            len(checks),
            reasons,
            unknown,
            self._blocking_object,
            shown.key,
        )

    def _plan(self, source: Endpoint) -> TracePlan:
        way_out = (source.switch, source.gateway)
        mac = self.request.dst_mac or self.macs.get(way_out)
        if isinstance(mac, KoError):
            raise mac
        request = replace(self.request, source=source.key, dst_mac=mac or "")
        try:
            plan = plan_between(self.cluster, request, source, self.destination)
        except NoDestinationMac as error:
            self.macs[way_out] = error
            raise
        self.macs[way_out] = plan.packet.eth_dst
        return plan

    def _check_backends(self, first: TraceResult, backends: Sequence[str]) -> dict[str, BackendCheck]:
        """Return the check of each endpoint of a Service, in sorted order. One is traced for all that are alike."""
        prefetch_node_state(self.cluster, (pod.node for pod in map(self._behind, backends) if pod))
        service = self.destination
        named = backends if service.kind == "service" else ()
        stale = stale_endpoints(self.cluster, service.namespace, service.name, named)
        checks: dict[str, BackendCheck] = {}
        for backend in sorted(backends):
            if backend in checks:
                continue
            since = 0 if went_to(first, backend) else len(self.check.steps)
            checks[backend] = self.check.check_backend(first, backend, self._behind(backend))
            others = [
                other for other in backends if other not in checks and (other in stale) == (backend in stale)
            ]
            checks |= self._same_checks(first.plan.source, backend, checks[backend], others, since)
        return dict(sorted(checks.items()))

    def _same_checks(
        self, source: Endpoint, backend: str, check: BackendCheck, others: Sequence[str], since: int
    ) -> Iterator[tuple[str, BackendCheck]]:
        """Yield those of the ``others`` that packets reach in the same way as ``backend``, each with its check."""
        pod = self._behind(backend)
        problem = check.problem
        is_of_node = problem is not None and problem.key == "node_lost"
        if pod is None or self.likeness is None or pod.lsp == source.lsp or check.is_open or is_of_node:
            return
        met = self._met(pod, since)
        nodes = self.likeness.nodes_of(source.ips)
        common = self._common(pod, met, nodes)
        for other in others:
            twin = self._behind(other)
            if twin is not None and twin.lsp != source.lsp and self._common(twin, met, nodes) == common:
                yield (
                    other,
                    BackendCheck(problem and replace(problem, title=_renamer(pod, twin)(problem.title))),
                )

    def _common(self, end: Endpoint, met: frozenset[str], nodes: frozenset[int]) -> Hashable:
        """Return what the endpoints of a Service have in common that packets reach in the same way."""
        assert self.likeness is not None
        stance = self.likeness.stance(end.lsp, met)
        return self.likeness.signature(end.lsp, nodes), stance, place_of(self.cluster, end)

    def _behind(self, backend: str) -> Endpoint | None:
        """Return the one pod that has the address of a Service's endpoint; None when there is none, or several."""
        self.owners = self.owners or by_address(self.endpoints.values())
        owners = self.owners.get(split_port(backend)[0], ())
        return owners[0] if len(owners) == 1 else None


def port_addresses(endpoints: Iterable[Endpoint]) -> dict[str, tuple[str, ...]]:
    """Return the IP and MAC addresses of the endpoints by the names of their logical ports."""
    return {
        endpoint.lsp: (*endpoint.ips, endpoint.mac) if endpoint.mac else endpoint.ips
        for endpoint in endpoints
        if endpoint.lsp
    }
