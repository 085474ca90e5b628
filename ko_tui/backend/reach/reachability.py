"""Reachability: the same packet from every pod, VM and node, simulated here so that many take seconds.

Where a packet arrives, its reply is traced too: without it there is no connection. For a Service each of its endpoints
is tried, since a connection may be sent to any of them.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable, Iterable, Mapping, Sequence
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
from ko_tui.backend.diagnosis.cause import Cause, cause, service_endpoints
from ko_tui.backend.diagnosis.endpoints import LOST_REPLY, ended, on_lost_node, reason_key
from ko_tui.backend.diagnosis.policy_rules import Peer
from ko_tui.backend.source import Cancel, ExecTimeoutError, PodUnreachableError
from ko_tui.backend.trace.deciding_packet import trace_deciding_packet, trace_worst_next_hop
from ko_tui.backend.trace.local import simulate_verdict
from ko_tui.backend.trace.model import TraceFailed, TracePlan, TraceResult
from ko_tui.backend.trace.nat_gateway import GatewayPass, pass_gateway, treats_alike
from ko_tui.backend.trace.next_hop import NoDestinationMac, ProbeNotAllowed
from ko_tui.backend.trace.plan import plan_between
from ko_tui.backend.trace.request import TraceRequest, check_request
from ko_tui.backend.trace.return_path import plan_reply, trace_return_path
from ko_tui.backend.trace.simulator_cache import lock_simulator
from ko_tui.errors import KoError, UsageError
from ko_tui.i18n import Phrase, tr
from ko_tui.ovn.explain.model import Diagnosis, ObjectRef
from ko_tui.ovn.output.trace_model import Verdict
from ko_tui.ovn.packet import split_port
from ko_tui.ovn.simulate.equivalence import Likeness
from ko_tui.ovn.simulate.flow_index import Step
from ko_tui.ovn.simulate.packet_state import Tracker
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


def judge(cluster: Cluster, request: TraceRequest, source: Endpoint) -> tuple[Reach, Cause]:
    """Return whether one source reaches a destination, and what stops its packets. Raises as ``Reachability.to``."""
    request = replace(check_request(request), engine="local")
    destination = find_destination(cluster, request.destination, request.namespace)
    endpoints = {end.key: end for end in cluster.inventory().endpoints}
    tracer = Tracer(cluster, request, destination, endpoints, None)
    found = tracer.reach_from(source)
    why = tracer.cause
    if why.thing is None and tracer.lost is not None:
        why = cause(cluster, tracer.lost.plan, tracer.lost.explained)
    if why.thing is None and destination.kind == "service":
        service = ObjectRef("Service", destination.name, namespace=destination.namespace)
        port = str(request.dst_port or "")
        why = Cause(thing=service, peer=Peer(source.key, protocol=request.protocol.upper(), port=port))
    return found, why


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
    cause: Cause = Cause()  # of the first of its packets that is lost
    lost: TraceResult | None = None  # the last of them
    keys: dict[str, str] = field(default_factory=dict)  # why an endpoint is not reached -> its stable key
    gateways: list[GatewayPass] = field(default_factory=list)  # of a VPC, that they reach
    steps: list[Sequence[Step]] = field(default_factory=list)  # of each trace
    later: Diagnosis | None = None  # why only later connections arrive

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
                for passed in self.gateways
            )
            both[not same].append(end)
        return both

    def _met(self, end: Endpoint, since: int = 0) -> frozenset[str]:
        """Return what the traces of the source at hand depended on, for packets from or to ``end``."""
        assert self.likeness is not None
        return frozenset().union(*(self.likeness.depended_on(end.lsp, steps) for steps in self.steps[since:]))

    def _run(self, plan: TracePlan, connections: Tracker | None = None) -> TraceResult:
        result = simulate_verdict(self.cluster, plan, cancel=self.cancel, connections=connections)
        self.steps += result.steps
        result = trace_worst_next_hop(result, self._run) if connections is None else result
        if result.explained.verdict is Verdict.PARTLY:
            self.later = result.explained.end
        return result

    def reach_from(self, source: Endpoint) -> Reach:
        self.planned = False
        self.cause = Cause()
        self.gateways = []
        self.steps = []
        self.later = None
        try:
            found = replace(self._reach_from(source.nic_to(self.destination.ips)), source=source)
            if found.reached and self.later is not None:
                return replace(found, reached=False, why=self.later.text(), key=self.later.key)
            return found
        except NotTraceable as error:  # a new pod, or one that is leaving
            return Reach(source, None, tr("Its port is not in the southbound database."), key=error.reason)
        except TraceFailed as error:
            return Reach(source, None, error.what)

    def _reach_from(self, source: Endpoint) -> Reach:
        if (end := ended(self.destination)) is not None:
            return Reach(source, False, end.text(), key=end.key)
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
        result = self._run(plan)
        end = result.explained.end
        one = self.request.backend or (end is not None and end.by_kernel)
        backends = [] if one else service_endpoints(result)
        if backends:
            reasons, unknown = self.why_not_backends(result, backends)
            missed = tuple(backend for backend, why in reasons.items() if why and backend not in unknown)
            if unknown and len(missed) + len(unknown) == len(backends):  # none is known to respond
                missed = ()
            whys = tuple(reasons[backend] for backend in missed)
            reached = False if missed else None if unknown else True
            why = next(iter((*whys, *unknown.values())), "")
            key = self.keys.get(why, "")
            thing = self.cause.thing
            return Reach(source, reached, why, missed, len(backends), whys, tuple(unknown), thing, key)
        why = self._why_not(result)
        key = reason_key(result.explained)
        # Whether a next hop replies to the ARP request is not known, unless a route is to blame.
        is_open = result.explained.verdict is Verdict.CONTROLLER and (
            self.cause.thing is None or self.destination.kind == "address"
        )
        is_open |= result.explained.verdict in (Verdict.LEFT, Verdict.UNKNOWN)
        if end is not None and end.is_open and not why:
            is_open = True
            why = self._told(end)
            key = end.key
        elif why and result.explained.verdict is Verdict.DELIVERED and not self.gateways:
            key = LOST_REPLY
        return Reach(source, None if is_open else not why, why, thing=self.cause.thing, key=key)

    def _told(self, end: Diagnosis) -> str:
        """Return a diagnosis as a sentence that is the same for all sources."""
        return (
            tr("Leaves OVN: whether {address} responds is unknown.", **end.facts)
            if end.key == "leaves"
            else end.text()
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

    def why_not_backends(
        self, first: TraceResult, backends: Sequence[str]
    ) -> tuple[dict[str, str], dict[str, str]]:
        """Return why each endpoint of a Service is not reached, "" when it is; and why that is not known of some.

        One is traced for those alike. The packet of ``first`` went to one of them.
        """
        prefetch_node_state(self.cluster, (end.node for end in map(self._behind, backends) if end))
        reasons: dict[str, str] = {}
        unknown: dict[str, str] = {}
        plan = first.plan
        last = first.explained.last_packet
        taken = last.get(f"ip{plan.packet.family}.dst"), last.get(f"{plan.packet.protocol}.dst")
        waiting = sorted(backends)
        service = self.destination
        named = backends if service.kind == "service" else ()
        stale = stale_endpoints(self.cluster, service.namespace, service.name, named)
        while waiting:
            backend = waiting.pop(0)
            chosen = replace(plan, lb_dst=backend)
            known = split_port(backend) == taken
            since = 0 if known else len(self.steps)
            result = replace(first, plan=chosen) if known else self._run(chosen)
            why = reasons[backend] = self._why_not(result)
            self.keys[why] = why and (reason_key(result.explained) or LOST_REPLY)
            end = self._behind(backend)
            found = result.explained.end
            if end is not None and not why and (lost := on_lost_node(self.cluster, end)):
                reasons[backend] = lost.text()
            elif found is not None and found.verdict in (Verdict.LEFT, Verdict.UNKNOWN):
                unknown[backend] = self._told(found)
                self.keys[unknown[backend]] = found.key
            elif end is not None and self.likeness is not None and end.lsp != plan.source.lsp:
                met = self._met(end, since)
                nodes = self.likeness.nodes_of(plan.source.ips)
                common = self._common(end, met, nodes)
                for other in waiting[:]:
                    twin = self._behind(other)
                    if twin is None or twin.lsp == plan.source.lsp or (other in stale) != (backend in stale):
                        continue
                    if self._common(twin, met, nodes) == common:
                        reasons[other] = _renamer(end, twin)(why)
                        self.keys[reasons[other]] = self.keys[why]
                        waiting.remove(other)
        return {backend: reasons[backend] for backend in sorted(reasons)}, unknown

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

    def _why_not(self, result: TraceResult) -> str:
        """Return why there is no connection; "" when the packet arrives and the reply comes back."""
        result = trace_deciding_packet(result, self._run)
        passed = pass_gateway(self.cluster, result, cancel=self.cancel)
        self.gateways += [passed] if passed is not None else []
        if why := self._why_not_delivered(result):
            return why
        for request in passed.back if passed is not None else ():
            try:  # what a gateway sends back into its VPC
                reply = plan_reply(self.cluster, request, result.plan.source, self.endpoints)
                why = self._why_not_delivered(self._run(reply))
            except NoDestinationMac as error:  # no pod has the address of the DNAT rule
                why = error.what
            if why:
                return why
        end = result.explained.end
        if passed is not None or (end is not None and end.verdict is Verdict.LEFT):
            return ""  # what replies there is unknown, or replies through the gateway
        back = trace_return_path(self.cluster, result, known=self.endpoints, run=self._run_reply)
        return (
            tr("Delivered, but the reply is lost: {reason}", reason=back.why)
            if back is not None and back.why
            else ""
        )

    def _why_not_delivered(self, result: TraceResult) -> str:
        """Return why a packet did not arrive at its destination; "" when it did."""
        explained = result.explained
        end = result.explained.end
        if explained.verdict in (Verdict.DELIVERED, Verdict.PARTLY, Verdict.REPLIED):
            return ""
        self.lost = result
        if end is not None and end.verdict is explained.verdict:
            return "" if end.key == "leaves" else end.text()
        found = self._cause(result)
        if not found.text:
            return explained.reason[:1].upper() + explained.reason[1:] or explained.headline
        if reason_key(explained) == "resolve":  # the cause tells only where the next hop is from
            return f"{explained.headline} {found.text}"
        # A NetworkPolicy's rule is told without its name.
        named = found.thing is None or "_" in found.thing.kind or found.thing.path in found.text
        thing = "" if named or found.thing is None else f"{found.thing.kind} {found.thing.path}: "
        return f"{thing}{found.text}"

    def _cause(self, result: TraceResult) -> Cause:
        """Return what stopped a packet, and note the object."""
        # To itself a pod sends as the Service, and the rule alone would not tell why it does not fit.
        to_itself = split_port(result.plan.lb_dst)[0] in result.plan.source.ips
        found = cause(
            self.cluster, result.plan, result.explained, with_end=to_itself if self.reasons else None
        )
        self.cause = self.cause if self.cause.thing else found
        return found

    def _run_reply(
        self, _: Cluster, plan: TracePlan, *, cancel: Cancel | None, connections: Tracker | None
    ) -> TraceResult:
        back = self._run(plan, connections)
        if not back.explained.arrives:
            back.explained.cause = self._cause(back).text
        return back


def port_addresses(endpoints: Iterable[Endpoint]) -> dict[str, tuple[str, ...]]:
    """Return the IP and MAC addresses of the endpoints by the names of their logical ports."""
    return {
        endpoint.lsp: (*endpoint.ips, endpoint.mac) if endpoint.mac else endpoint.ips
        for endpoint in endpoints
        if endpoint.lsp
    }
