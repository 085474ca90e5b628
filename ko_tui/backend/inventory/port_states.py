"""The state of each endpoint's network in a few words: from port bindings, the findings of Status, missing steps and
reachability.

What Status finds wrong with a port, a node or a subnet counts for each endpoint that it concerns, if the list of checks
has words for that: those of ``network.KEY``.
"""

from __future__ import annotations

import time
from collections import Counter, defaultdict
from collections.abc import Hashable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import partial
from operator import is_

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.cluster.background import background_work
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.database_size import is_large
from ko_tui.backend.cluster.endpoints import NODE_PORT, Endpoint
from ko_tui.backend.cluster.lookup import allowed_ports, first_port
from ko_tui.backend.cluster.port_bindings import MAX_AGE, PortBindings, port_bindings
from ko_tui.backend.finding import PASSED, RANK, Finding, Report, Severity, make_finding
from ko_tui.backend.reach.reachability import Reachability, possible_sources
from ko_tui.backend.reach.result import Reach
from ko_tui.backend.reach.tracer import placement
from ko_tui.backend.source import PODS, Cancel
from ko_tui.backend.status.collect import collect_health
from ko_tui.backend.status.components import scheduled_seconds
from ko_tui.backend.status.dns_check import DnsCheck, keep_dns_check, last_dns_check
from ko_tui.backend.status.model import Health
from ko_tui.backend.status.pod_network import pod_network
from ko_tui.backend.status.ports import ENDED
from ko_tui.backend.trace.request import TraceRequest
from ko_tui.backend.trace.simulator_cache import is_followed, load_simulator, southbound_is_cached
from ko_tui.catalog import has_text
from ko_tui.errors import KoError, UsageError
from ko_tui.i18n import tr
from ko_tui.ovn.explain.model import ObjectRef
from ko_tui.ovn.ovsdb.file import Table
from ko_tui.ovn.packet import Protocol
from ko_tui.util.clock import now
from ko_tui.util.regex import regex

HEALTH_AGE = 60.0  # seconds for which the findings of Status are used again
STEP_AGE = 20.0  # seconds for which the missing step of an endpoint is used again
EXPLAINED = 20  # endpoints without a network whose missing step is looked for
STARTING = 10.0  # seconds that a pod on its node may lack a network
MOST_PORTS = 10_000  # of a cluster whose connections are traced
PAUSE = 9  # times the processor time of the connections, until they are traced again
RETRY_SECONDS = 60.0  # until connections are traced again after an error
LARGE_AGE = 60.0  # seconds for which the port bindings of a large cluster are used again
UNEXPLAINED = frozenset({"network.starting", "network.port.missing", "network.port.unbound"})
_GROUP = regex(r"[@$][A-Za-z_][\w.]*")
ELSEWHERE = frozenset({"other_vpc", "not_balanced", "nic_sends"})  # why packets are not meant to arrive


class NetworkFacts(Struct):
    """What the states are judged by. What is None was not read yet, or with ``complete`` could not be read."""

    bindings: PortBindings | None = None
    health: Health | None = None
    steps: Mapping[str, Finding] = {}  # endpoint -> the first missing step to its network
    dns: DnsCheck = DnsCheck()
    blocked: Mapping[str, Finding] = {}  # endpoint -> which policy keeps it from others
    complete: bool = False
    judged: bool = False  # the connections were traced, or are not going to be
    trace_failed: bool = False  # the last attempt to trace the connections could not read the cluster
    ends: Sequence[Endpoint] = ()  # that were judged last
    lacking: bool = False  # some of them lack a network
    basis: Sequence[object] = ()  # what the connections were traced on
    pause_until: float = 0.0  # time.monotonic() until which they are not traced again
    table: Table | None = None  # of the followed database, which the bindings are from
    started: frozenset[str] | None = None  # endpoints that ran when the bindings were read, if cached
    is_past: bool = False  # only OVN's databases are of that time
    is_saved: bool = False  # a node without an answer was not recorded
    read_at: dict[str, float] = {}  # "ports", "findings", "connections" -> when last confirmed, by clock.now


def port_states(ends: Iterable[Endpoint], known: NetworkFacts) -> dict[str, Finding]:
    """Return the state of each endpoint with a network, by its key; none for those whose state is not known yet."""
    wrong = dict(_faults(known))
    bindings = known.bindings
    usual = _state_without_faults(known)
    unrecorded = dict.fromkeys(_unrecorded_nodes(known), make_finding("network.unrecorded"))
    states: dict[str, Finding] = {}
    for end in ends:
        if end.kind == "service" and (state := wrong.get(("service", f"{end.namespace}/{end.name}"))):
            states[end.key] = state
        if end.kind in ("service", "address") or end.phase in ENDED:
            continue
        port = f"{NODE_PORT}{end.node}" if end.host_network else end.lsp
        places = (
            ("port", end.key), ("port", port), ("port", f"{end.namespace}/{end.vm}"),
            ("node", end.node), ("chassis", end.node), ("subnet", end.switch),
        )  # fmt: skip
        causes = [wrong[place] for place in places if place in wrong]
        if end.phase == "Pending" and not known.is_past:
            causes = [make_finding("network.starting")]
        elif bindings is not None and port not in bindings.ports:
            causes = [_without_port(end, known)]
        if end.key in known.steps and causes and causes[0].key in UNEXPLAINED:
            causes = [known.steps[end.key]]
        causes += [of[end.key] for of in (known.dns.failures, known.blocked) if end.key in of]
        state = min(causes, key=lambda check: RANK[check.severity], default=unrecorded.get(end.node, usual))
        if state is not None:
            states[end.key] = state
    return states


def _state_without_faults(known: NetworkFacts) -> Finding | None:
    """Return the state of an endpoint for which no fault was found; None while the first reads are under way."""
    if known.is_past and known.bindings is not None:
        return make_finding("network.unrecorded")
    is_read = known.bindings is not None and known.health is not None and "ports" not in known.health.unread
    if not is_read or known.trace_failed:
        return make_finding("network.unread") if known.complete else None
    if not known.judged:
        return make_finding("network.checking")
    return make_finding("network.well" if known.basis else "network.untraced")


def _unrecorded_nodes(known: NetworkFacts) -> set[str]:
    """Return the nodes of a saved cluster whose answers are not in its file."""
    if not known.is_saved or known.health is None or known.bindings is None:
        return set()
    return {node.node for node in known.health.chassis if node.unreached}


def with_age(states: Mapping[str, Finding], age: str) -> dict[str, Finding]:
    """Return the states with ``age`` in place of "no known problem", which may not be true any more."""
    old = make_finding("connection.old", age=age)
    return {key: old if state.key == "network.well" else state for key, state in states.items()}


def _without_port(end: Endpoint, known: NetworkFacts) -> Finding:
    """Return the state of an endpoint whose port is not in the bindings: it may be newer than they are."""
    if known.is_past:
        return make_finding("network.port.absent")
    is_new = known.started is not None and end.key not in known.started
    return make_finding("network.unread" if is_new else "network.port.missing")


def _faults(known: NetworkFacts) -> Iterator[tuple[tuple[str, str], Finding]]:
    """Yield what is wrong, with the kind and the name of what it concerns."""
    bindings = known.bindings or PortBindings({})
    health = known.health or Health(0.0)
    faults = [("port.unbound", port.name) for port in bindings.unbound()]
    shared = (port for groups in bindings.shared().values() for group in groups for port in group)
    faults += [("port.shared_address", port) for port in shared]
    # Where ports are bound is newer than the findings.
    faults += [(one.key, one.name) for one in health.faults if f"network.{one.key}" not in UNEXPLAINED]
    faults += [("node.not_ready", node) for node in health.not_ready]
    silent = {node.node for node in health.chassis if not node.well} - _unrecorded_nodes(known)
    faults += [("chassis.silent", node) for node in silent]
    for key, name in faults:
        if has_text(f"checks.network.{key}.title"):
            yield (key.partition(".")[0], name), make_finding(f"network.{key}")


def read_ports(
    cluster: Cluster, known: NetworkFacts, cancel: Cancel | None = None
) -> Iterator[dict[str, Finding]]:
    """Read where the ports are bound, then what endpoints without a network lack; yield the states that have changed.

    Where the southbound database is followed, only its size is read. On a large cluster no missing step is looked
    for: each takes a scan of two tables.
    """
    ends = cluster.inventory(cancel=cancel).endpoints
    before = (known.ends, known.bindings)
    large = is_large(cluster)
    known.is_past = cluster.is_past
    known.is_saved = not cluster.live
    with suppress(KoError):
        _read_bindings(cluster, known, ends, large=large)
        known.read_at["ports"] = now()
    known.ends = ends
    if before[0] is ends and before[1] is known.bindings and not known.lacking:
        return
    yield port_states(ends, known)
    plain = port_states(ends, NetworkFacts(known.bindings, is_past=known.is_past))
    without = [end for end in ends if end.key in plain and plain[end.key].key in UNEXPLAINED]
    known.lacking = bool(without)
    steps = known.steps
    known.steps = {} if large else dict(_steps(cluster, without[:EXPLAINED]))
    if known.steps != steps:
        yield port_states(ends, known)


@background_work()
def _read_bindings(cluster: Cluster, known: NetworkFacts, ends: Sequence[Endpoint], *, large: bool) -> None:
    contents = load_simulator(cluster).value.southbound.database if is_followed(cluster) else None
    table = contents.table("Port_Binding") if contents is not None else None
    if table is not None and table is known.table:
        return
    bindings = port_bindings(cluster, contents=contents, max_age=LARGE_AGE if large else MAX_AGE)
    if bindings is not known.bindings:
        known.started = frozenset(end.key for end in ends if end.phase != "Pending") if large else None
    known.bindings = bindings
    known.table = table


def _steps(cluster: Cluster, ends: Iterable[Endpoint]) -> Iterator[tuple[str, Finding]]:
    """Yield the first missing step to the network of each endpoint that has lacked one for a while."""

    @background_work()
    def ask(end: Endpoint) -> Finding | None:
        pod = cluster.source.get(PODS, end.namespace, end.name)
        if end.node and cluster.live and scheduled_seconds(cluster, pod) < STARTING:
            return None
        steps = (step for step in pod_network(cluster, end).checks if step.severity not in PASSED)
        step = next(steps, None)
        short = step is not None and has_text(f"checks.network.{step.key}.title")
        return make_finding(f"network.{step.key}") if step is not None and short else step

    if cluster.is_past:  # the steps are read on the nodes
        return
    for end in ends:
        with suppress(KoError):
            if step := cluster.cache.get(("step", end), partial(ask, end), max_age=STEP_AGE).value:
                yield end.key, step


def read_findings(
    cluster: Cluster, known: NetworkFacts, cancel: Cancel | None = None
) -> Iterator[dict[str, Finding]]:
    """Read the findings of Status, which an earlier time does not have; yield the states."""
    if not cluster.is_past:
        with suppress(KoError):
            ask = partial(collect_health, cluster, cancel=cancel)
            answer = cluster.cache.get("health", ask, max_age=HEALTH_AGE)
            known.health = answer.value
            known.read_at["findings"] = answer.taken_at
    known.complete = True
    yield port_states(known.ends, known)


def read_connections(
    cluster: Cluster, known: NetworkFacts, cancel: Cancel | None = None
) -> Iterator[dict[str, Finding]]:
    """Trace who resolves names, then whom policies keep from others, if something has changed; yield the states.

    That takes a tenth of a processor at most. Clusters with more than MOST_PORTS are left out, and those whose
    southbound database is large and not at hand. No ARP request is sent.
    """
    failed_before = known.trace_failed
    try:
        if _is_due(cluster, known):
            yield from _read_connections(cluster, known, cancel)
            known.trace_failed = False
    except KoError:
        known.trace_failed = True
        known.pause_until = time.monotonic() + RETRY_SECONDS
    if not known.judged or known.trace_failed != failed_before:
        known.judged = True
        yield port_states(known.ends, known)


def _is_due(cluster: Cluster, known: NetworkFacts) -> bool:
    count = len(known.bindings.ports) if known.bindings is not None else 0
    if not 0 < count <= MOST_PORTS or time.monotonic() < known.pause_until:
        return False
    return southbound_is_cached(cluster) or not is_large(cluster)


def _read_connections(
    cluster: Cluster, known: NetworkFacts, cancel: Cancel | None
) -> Iterator[dict[str, Finding]]:
    with background_work():
        flows = load_simulator(cluster, cancel=cancel)
    contents = flows.value.southbound.database
    basis = (known.ends, *map(contents.table, ("Logical_Flow", "Port_Group", "Address_Set")))
    if known.basis and all(map(is_, basis, known.basis)):
        known.read_at["connections"] = flows.taken_at
        keep_dns_check(cluster, known.dns, flows.taken_at)
        return
    started = time.thread_time()
    tracer = Reachability(cluster, cancel=cancel, reasons=False)
    with background_work():
        known.dns = _check_dns(tracer, known.ends)
    keep_dns_check(cluster, known.dns, flows.taken_at)
    yield port_states(known.ends, known)
    with background_work():
        known.blocked = dict(_blocked(cluster, tracer, known.ends))
    known.basis = basis
    known.read_at["connections"] = flows.taken_at
    known.judged = True
    known.pause_until = time.monotonic() + PAUSE * (time.thread_time() - started)
    yield port_states(known.ends, known)


def trace_dns(cluster: Cluster, cancel: Cancel | None = None) -> None:
    """Trace who resolves names on a saved cluster, for :func:`last_dns_check`. Raises KoError kinds."""
    ends = cluster.inventory(cancel=cancel).endpoints
    if last_dns_check(cluster) is None and len(ends) <= MOST_PORTS:
        with background_work():
            keep_dns_check(
                cluster, _check_dns(Reachability(cluster, cancel=cancel, reasons=False), ends), now()
            )


def _check_dns(tracer: Reachability, ends: Sequence[Endpoint]) -> DnsCheck:
    """Return which endpoints cannot resolve names, where their VPC has the Service for that."""
    services = (end for end in ends if end.kind == "service" and end.ips and end.ports)
    dns = next((service.key for service in services if service.ports[0].startswith("53/UDP")), "")
    if not dns:
        return DnsCheck()
    results = tracer.to(TraceRequest("everybody", dns, Protocol.UDP, dst_port=53))
    return _judge_dns(dns, results)


def _judge_dns(dns: str, results: Iterable[Reach]) -> DnsCheck:
    judged = [result for result in results if result.reached is not None and result.key not in ELSEWHERE]
    failures = {result.source.key: _dns_failure(dns, result) for result in judged if not result.reached}
    return DnsCheck(dns, len(judged), failures)


def _dns_failure(dns: str, result: Reach) -> Finding:
    thing = result.cause or ObjectRef("", "")
    hop = thing.detail.rpartition(" via ")[2] if result.key == "misrouted" else ""
    case = "policy" if result.key == "acl" and thing.name else ""
    facts = {"hop": hop, "name": thing.path, "pod": result.source.key, "dns": dns}
    return make_finding("connection.dns", "route" if hop else case, why=result.why, **facts)


def _blocked(
    cluster: Cluster, tracer: Reachability, ends: Sequence[Endpoint]
) -> Iterator[tuple[str, Finding]]:
    """Yield the endpoints that a policy keeps from others, by a port that they serve or it allows, else by ping.

    Of those that the flows treat alike, one is traced for all.
    """
    likeness = tracer.port_classes()
    groups = dict[Hashable, list[Endpoint]]()
    acls = cluster.rows("nb", "ACL", ("match",)).value
    named = {name for row in acls for name in _GROUP.findall(str(row["match"]))}
    for end in possible_sources(ends, Endpoint("pod", "")):
        common = likeness.signature(end.lsp)
        stance = likeness.stance(end.lsp, named)
        groups.setdefault((common, placement(cluster, end), stance) if common else end.key, []).append(end)
    counts = {group[0].key: len(group) for group in groups.values()}
    allowed = allowed_ports(cluster)
    for group in groups.values():
        packet = first_port(group[-1], allowed) or (Protocol.ICMP, 0)
        request = TraceRequest("everybody", group[-1].key, packet[0], dst_port=packet[1])
        blocked = Counter[str]()
        total = 0
        for one in tracer.to(request, is_source=lambda end: end.key in counts):
            total += counts[one.source.key]
            if one.key in ("acl", "nic_sends") and one.cause is not None:
                blocked[one.cause.path] += counts[one.source.key]
        for name, count in blocked.most_common(1):
            check = make_finding("connection.blocked", name=name, blocked=count, total=total)
            yield from ((end.key, check) for end in group)


def read_states(cluster: Cluster, cancel: Cancel | None = None) -> dict[str, Finding]:
    """Return the state of each endpoint, judged by all that can be read."""
    known = NetworkFacts()
    states = dict[str, Finding]()
    for read in (read_ports, read_findings, read_connections):
        *_, states = states, *read(cluster, known, cancel)
    return states


def explain_network(cluster: Cluster, end: Endpoint, cancel: Cancel | None = None) -> Report:
    """Return the steps to the network of a pod; where all are done, also its problem. Raises UsageError.

    The problem only of a saved cluster: to judge a live one takes seconds.
    """
    if end.kind in ("service", "node", "address"):
        raise UsageError(
            tr("{name} is not a pod.", name=end.key),
            tr(
                "This command takes a pod. To see who can connect to {name}: ko-tui reach {name}",
                name=end.key,
            ),
        )
    report = pod_network(cluster, end, *end.attached)
    if not cluster.live and report.worst in PASSED | {Severity.INFO}:
        state = read_states(cluster, cancel).get(end.key)
        if state is not None and state.severity not in PASSED:
            report.title = tr("{pod} has a network. Problem: {cause}", pod=end.key, cause=state.title)
            report.checks.append(state)
    aimed = cluster.options.add_cluster_flags_in
    report.checks = [replace(one, next_step=aimed(one.next_step)) for one in report.checks]
    return report


class PodGroup(Struct, frozen=True):
    """The pods of a workload, or of a namespace: how many, how many have a problem, and the worst state."""

    namespace: str
    workload: str
    pods: int
    problems: int
    worst: Finding


def group_pods(states: Iterable[tuple[Endpoint, Finding]], *, by_workload: bool) -> list[PodGroup]:
    """Return the groups of all endpoints but nodes, the worst first."""
    members = defaultdict[tuple[str, str], list[tuple[Endpoint, Finding]]](list)
    for end, state in states:
        if end.namespace:
            members[end.namespace, (end.workload or end.name) * by_workload].append((end, state))
    groups = []
    for name, pairs in members.items():
        pods = {end.name for end, _ in pairs if end.kind != "service"}  # one with several NICs counts once
        problems = {end.name for end, state in pairs if RANK[state.severity] <= RANK[Severity.WARNING]}
        worst = min((state for _, state in pairs), key=lambda state: RANK[state.severity])
        groups.append(PodGroup(*name, len(pods), len(problems), worst))
    return sorted(groups, key=lambda group: (RANK[group.worst.severity], group.namespace, group.workload))
