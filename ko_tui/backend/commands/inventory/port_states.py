"""The state of each endpoint's network in a few words, for ``pods``, ``why`` and the Pods screen.

The facts are read in three parts, from the cheapest to the most expensive: :func:`read_ports`, :func:`read_findings`
and :func:`read_connections`. Each adds to a :class:`NetworkFacts`, and yields the states whenever they have changed.
"""

from __future__ import annotations

import time
from collections import defaultdict, deque
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import closing
from functools import partial
from itertools import count
from operator import is_

from msgspec.structs import replace

from ko_tui.backend.access import progress
from ko_tui.backend.access.cluster.background import background_work
from ko_tui.backend.access.cluster.cache import Cached
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import ENDED_PHASES, Endpoint
from ko_tui.backend.access.cluster.pods import DEFAULT_NAMESPACE
from ko_tui.backend.access.cluster.question import question
from ko_tui.backend.access.guard.modes import STRICT
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.replicas.database_size import is_large
from ko_tui.backend.access.source import PODS, Cancel, ExecCancelledError, RequestCancelledError
from ko_tui.backend.commands.inventory.endpoint_faults import differences_by_name, problems_by_endpoint
from ko_tui.backend.commands.inventory.network_facts import NetworkFacts
from ko_tui.backend.commands.inventory.pod_network import pod_network
from ko_tui.backend.commands.inventory.pod_peers import with_filtered_senders, with_target_backends
from ko_tui.backend.commands.inventory.policy_check import PolicyCheck
from ko_tui.backend.commands.status.collect import collect_health
from ko_tui.backend.commands.status.connection_cache import PAUSE_FACTOR, limit_to_faulty_nodes
from ko_tui.backend.commands.status.consequences import (
    Roots,
    pod_state,
    unverified_states,
    without_false_intent,
)
from ko_tui.backend.commands.status.model import CHASSIS, DRIFT, NODE_CONDITIONS, PORTS, Health
from ko_tui.backend.commands.status.subjects import StatusScope, unread_rows
from ko_tui.backend.commands.status.tracing import deciding_tables, trace_connections
from ko_tui.backend.model.budget import Budget, has_own_netns
from ko_tui.backend.model.checks import CheckResult, check_subjects
from ko_tui.backend.model.crashes import (
    Crash,
    collecting_crashes,
    run_check,
)
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.doubts import doubts
from ko_tui.backend.model.finding import PASSED, RANK, Finding, Severity, make_finding
from ko_tui.backend.model.findings import brief_finding, cluster_findings, is_of_problem, pod_finding
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.names.lookup import endpoints_on
from ko_tui.backend.model.pods import INSIDE_PODS
from ko_tui.backend.model.problem import Problem
from ko_tui.backend.model.row_subjects import uncompared
from ko_tui.backend.model.state.clock import scheduled_seconds
from ko_tui.backend.model.state.port_bindings import MAX_AGE, port_bindings
from ko_tui.backend.network.ports.rows import Missing
from ko_tui.backend.network.ports.subject import Nic, needs_port
from ko_tui.backend.network.row_checks import pod_subjects
from ko_tui.backend.paths.reach.classes import has_own_port
from ko_tui.backend.paths.reach.reachability import Reachability
from ko_tui.backend.paths.trace.simulator_cache import is_followed, load_simulator
from ko_tui.catalog import has_text
from ko_tui.errors import KoError
from ko_tui.i18n import N_
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.util.clock import now

HEALTH_MAX_AGE = 9.0  # seconds for which the findings of the status are cached
STRICT_MAX_AGE = 60.0  # the same in strict mode, where the databases are not followed
STEP_MAX_AGE = 20.0  # seconds for which the missing step of an endpoint is cached
LARGE_MAX_AGE = 60.0  # seconds for which the port bindings of a large cluster are cached
GRACE_SECONDS = 10.0  # the time that a pod may be on its node without a network
RETRY_SECONDS = 60.0  # until connections are traced again after an error
MAX_EXPLAINED = 20  # endpoints without a network whose missing step is looked up
UPDATE_SECONDS = 2.0  # between the states that a long trace yields

_NO_NETWORK = frozenset({"network.starting", "port.missing"})
"""The states that a missing step can explain."""
_AFTER_TRACING = frozenset({"network.well", "network.node_unqueried", "network.inside_skipped"})
"""The states of an endpoint whose connections were traced without a finding."""

_Describe = Callable[[Problem, str], Finding]
NetworkStates = dict[str, Finding]
"""By the key of the endpoint."""


def read_states(
    cluster: Cluster, cancel: Cancel | None = None, *, only: Collection[str] | None = None
) -> NetworkStates:
    """Read all facts, and return the states. With ``only``, work for other endpoints is skipped."""
    facts = read_facts(cluster, cancel, only=only)
    return port_states(facts.endpoints, facts)


def read_facts(
    cluster: Cluster,
    cancel: Cancel | None = None,
    *,
    only: Collection[str] | None = None,
    nics: Sequence[Endpoint] = (),
) -> NetworkFacts:
    """Read all three parts; see :class:`NetworkFacts` for ``only`` and ``nics``."""
    facts = NetworkFacts(only=only, nics=nics, enters_pods=True)
    for read in (read_ports, read_findings, read_connections):
        deque(read(cluster, facts, cancel), maxlen=0)
    return facts


def endpoint_problems(endpoint: Endpoint, facts: NetworkFacts) -> list[Finding]:
    """Return all problems of an endpoint, causes first; or its state, if that is unknown."""
    problems = [] if endpoint.phase in ENDED_PHASES else _problems(endpoint, facts, pod_finding)
    if not all(map(is_policy_note, problems)):
        return problems
    states = port_states([endpoint], facts).values()
    return [*problems, *(state for state in states if state.severity not in PASSED and state not in problems)]


def port_states(endpoints: Iterable[Endpoint], facts: NetworkFacts) -> NetworkStates:
    """Return the state of each endpoint that has a network, or should have one, unless it is not known yet."""
    default = _state_without_faults(facts)
    defaults_by_node = dict.fromkeys(_unrecorded_nodes(facts), make_finding("network.unrecorded"))
    if default is not None and default.key == "network.well":
        defaults_by_node |= dict.fromkeys(_unqueried_nodes(facts), make_finding("network.node_unqueried"))
    defaults_by_node |= _unread_nodes(facts)
    is_given_up = facts.tracing_done and not facts.traced_on
    untraced = make_finding("network.untraced" if is_given_up else "network.checking")
    inside_skipped = make_finding("network.inside_skipped")
    states: NetworkStates = {}
    if facts.only is not None:
        endpoints = [endpoint for endpoint in endpoints if endpoint.key in facts.only]
    for endpoint in endpoints:
        if endpoint.kind == "service":
            own = (brief_finding(problem, "") for problem in facts.problems.get(endpoint.key, ()))
            state = _worst([*facts.differences.get(endpoint.key, ()), *own])
        elif endpoint.kind == "address" or endpoint.phase in ENDED_PHASES:
            continue
        else:
            state = _state(
                _problems(endpoint, facts, brief_finding),
                defaults_by_node.get(endpoint.node, default),
            )
        if state is not None:
            states[endpoint.key] = _after_tracing(endpoint, state, facts, inside_skipped) or untraced
    return states


def _after_tracing(
    endpoint: Endpoint, state: Finding, facts: NetworkFacts, unread: Finding
) -> Finding | None:
    """Return a state, limited to what was read and traced; None if it depends on traces that are missing."""
    if state.key not in _AFTER_TRACING:
        return state
    if (
        state.key == "network.well"
        and not facts.is_saved
        and has_own_netns(endpoint)
        and not (facts.health and endpoint.pod_key in facts.health.entered_pods)
    ):
        state = unread
    return facts.unverified.get(endpoint.key, state) if _is_traced(endpoint, facts) else None


def with_age(states: Mapping[str, Finding], age: str) -> NetworkStates:
    """Return the states with their ``age`` in place of "no known problem", which may no longer be true."""
    old = make_finding("connection.old", age=age)
    return {key: old if state.key in _AFTER_TRACING else state for key, state in states.items()}


def _state(problems: Sequence[Finding], default: Finding | None) -> Finding | None:
    """Return the worst problem, or else the ``default``. A policy at work does not hide that a read failed."""
    worst = _worst(problems)
    if worst is not None and worst.key.startswith("connection.") and is_of_problem(problems[0]):
        return replace(problems[0], severity=worst.severity)  # the cause, in place of its effect
    if worst is not None and default is not None and is_policy_note(worst):
        return _worst([worst, default])
    return worst or default


def is_policy_note(state: Finding) -> bool:
    """Return whether a state only shows what a policy is meant to block."""
    return state.severity is Severity.INFO and state.key.startswith("connection.")


def _worst(problems: Sequence[Finding]) -> Finding | None:
    return min(problems, key=lambda problem: RANK[problem.severity]) if problems else None


def _problems(endpoint: Endpoint, facts: NetworkFacts, describe: _Describe) -> list[Finding]:
    """Return the problems of an endpoint, causes first. Without a port, that is the only one."""
    key = endpoint.key
    problems = _port_problems(endpoint, facts, describe)
    if problems and problems[0].key in _NO_NETWORK:
        return [facts.missing_steps.get(key, problems[0])]
    problems += facts.differences.get(key) or facts.differences.get(endpoint.lsp, ())
    problems += facts.unreached.get(key, ())
    return [*problems, facts.blocked[key]] if key in facts.blocked else problems


def _port_problems(endpoint: Endpoint, facts: NetworkFacts, describe: _Describe) -> list[Finding]:
    """Return what is wrong with an endpoint's port, its node and its subnet."""
    if endpoint.phase == "Pending" and not facts.is_past:
        return [make_finding("network.starting")]
    if endpoint.ips and not endpoint.lsp and not endpoint.host_network:
        return [make_finding("network.other_cni")]
    problems = facts.problems.get(endpoint.key, ())
    has_no_port = not (endpoint.lsp or endpoint.host_network)
    if facts.is_past and (has_no_port or any(isinstance(problem, Missing) for problem in problems)):
        return [make_finding("network.port.absent")]
    namespace = facts.health.namespace if facts.health else DEFAULT_NAMESPACE
    return [describe(problem, namespace) for problem in problems]


def _state_without_faults(facts: NetworkFacts) -> Finding | None:
    """Return the state of an endpoint for which no fault was found; None while the first reads are under way."""
    if facts.crashes:
        return facts.crashes[0]
    if facts.is_past and facts.bindings is not None:
        return make_finding("network.unrecorded")
    is_read = (
        facts.bindings is not None
        and facts.health is not None
        and facts.health.unread.keys().isdisjoint((PORTS, DRIFT, CHASSIS, NODE_CONDITIONS))
        and not any(item.is_error for item in uncompared(facts.health.checked))
    )
    if not is_read or facts.trace_failed:
        return make_finding("network.unread") if facts.complete else None
    return make_finding("network.stale" if facts.is_stale else "network.well")


def _is_traced(endpoint: Endpoint, facts: NetworkFacts) -> bool:
    return facts.traced.get(endpoint.key) == endpoint.uid if has_own_port(endpoint) else bool(facts.traced_on)


def _unrecorded_nodes(facts: NetworkFacts) -> set[str]:
    """Return the nodes for which a snapshot has no output."""
    if not facts.is_saved or facts.health is None or facts.bindings is None:
        return set()
    return {chassis.node for chassis in facts.health.chassis if chassis.unreached}


def _unread_nodes(facts: NetworkFacts) -> dict[str, Finding]:
    """Return the state of the endpoints on each node where a command has failed."""
    errors = facts.health.checked.errors if facts.health and not facts.is_saved else ()
    return {
        error.node: replace(
            make_finding("network.inside_unread" if error.source == INSIDE_PODS else "network.node_unread"),
            evidence=error.reason,
        )
        for error in errors
        if error.node and (error.is_error or error.source != INSIDE_PODS)
    }


def _unqueried_nodes(facts: NetworkFacts) -> list[str]:
    """Return the nodes on which the status has run no command, because the cluster is large."""
    return (
        [chassis.node for chassis in facts.health.chassis if not chassis.was_queried] if facts.health else []
    )


def read_ports(
    cluster: Cluster, facts: NetworkFacts, cancel: Cancel | None = None
) -> Iterator[NetworkStates]:
    """Read where the ports are bound, then which step the endpoints without a network lack.

    If the southbound database is followed, only its size is read.
    """
    if facts.nics:
        endpoints = endpoints_on(cluster, facts.nics[0].node, cancel)
    else:
        endpoints = cluster.inventory(cancel=cancel).endpoints
    large = is_large(cluster)
    facts.is_past = cluster.is_past
    facts.is_saved = not cluster.live
    bindings_changed = _update_bindings(cluster, facts, large=large)
    if bindings_changed or endpoints is not facts.endpoints:
        facts.endpoints = endpoints
        if facts.health is None:  # until then, the databases alone show the problems
            model = Model(cluster, budget=Budget())
            nics = (
                nic for nic in endpoints if needs_port(nic) and (facts.needs(nic.key) or nic.kind == "node")
            )
            facts.problems = problems_by_endpoint(model, check_subjects(model, map(Nic.of, nics)), endpoints)
        yield port_states(endpoints, facts)
        facts.without_network = _without_network(facts)
    # The steps are read on the nodes, so an earlier time has none.
    steps = {} if cluster.is_past else _missing_steps(cluster, facts.without_network)
    if steps != facts.missing_steps:
        facts.missing_steps = steps
        yield port_states(endpoints, facts)


@background_work()
def _update_bindings(cluster: Cluster, facts: NetworkFacts, *, large: bool) -> bool:
    """Read the bindings, and return whether they have changed."""
    before = facts.bindings
    try:
        contents = cluster.database("sb") if is_followed(cluster) else None
        table = contents.table("Port_Binding") if contents is not None else None
        if table is None or table is not facts.bindings_table:
            facts.bindings = port_bindings(
                cluster, contents=contents, max_age=LARGE_MAX_AGE if large else MAX_AGE
            )
            facts.bindings_table = table
    except KoError:
        return False  # the states become "could not be read", or show their age
    facts.read_at["ports"] = now()
    return facts.bindings is not before


def _without_network(facts: NetworkFacts) -> list[Endpoint]:
    missing = {key for key, problems in facts.problems.items() if isinstance(problems[0], Missing)}
    return [
        nic
        for nic in facts.endpoints
        if (nic.phase == "Pending" or nic.key in missing) and facts.needs(nic.key)
    ]


def _missing_steps(cluster: Cluster, endpoints: Iterable[Endpoint]) -> dict[str, Finding]:
    """Return the first missing step of MAX_EXPLAINED endpoints. Other pending ones are marked as not looked up."""
    ordered = _workloads_in_turn(endpoints)
    skipped = (endpoint.key for endpoint in ordered[MAX_EXPLAINED:] if endpoint.phase == "Pending")
    steps = dict.fromkeys(skipped, make_finding("network.unexplained"))
    for endpoint in ordered[:MAX_EXPLAINED]:
        read = partial(run_check, _first_missing_step, cluster, endpoint)
        try:
            step = cluster.cache.get(("step", endpoint), read, max_age=STEP_MAX_AGE).value
        except KoError:
            continue  # the endpoint keeps its less specific state, which is already a problem
        if step is not None and not isinstance(step, Crash):
            steps[endpoint.key] = step
    return steps


def _workloads_in_turn(endpoints: Iterable[Endpoint]) -> list[Endpoint]:
    """Return the first endpoint of each workload, then the second of each, and so on: replicas share their cause."""
    turns: dict[tuple[str, str], Iterator[int]] = defaultdict(count)
    return sorted(endpoints, key=lambda endpoint: next(turns[endpoint.namespace, endpoint.workload]))


@background_work()
def _first_missing_step(cluster: Cluster, endpoint: Endpoint) -> Finding | None:
    """Return the first missing step to an endpoint's network, in its short form if it has one; None for a new pod."""
    pod = Pod(cluster.source.get(PODS, endpoint.namespace, endpoint.name))
    if endpoint.node and cluster.live and scheduled_seconds(cluster, pod) < GRACE_SECONDS:
        return None
    steps = pod_network(cluster, endpoint, *endpoint.attached).checks
    step = next((step for step in steps if step.severity not in PASSED), None)
    if step is None and endpoint.phase == "Pending":
        return make_finding("network.containers")
    if step is not None and step.key == "pod.not_started":
        return make_finding("pod.not_started", "short", **step.facts)
    if step is not None and has_text(f"checks.network.{step.key}.title"):
        return replace(make_finding(f"network.{step.key}"), key=step.key)
    if step is not None and is_of_problem(step):
        model = current_model(cluster)
        problems = problems_by_endpoint(model, check_subjects(model, [Nic.of(endpoint)]), [endpoint]).get(
            endpoint.key, ()
        )
        return next(
            (brief_finding(problem, model.namespace) for problem in problems if problem.key == step.key), step
        )
    return step


def read_findings(
    cluster: Cluster, facts: NetworkFacts, cancel: Cancel | None = None
) -> Iterator[NetworkStates]:
    """Read the findings of the status. An earlier time has none."""
    before = facts.health
    if not cluster.is_past:
        max_age = STRICT_MAX_AGE if cluster.options.mode == STRICT else HEALTH_MAX_AGE
        read = partial(_read_health, cluster, facts, cancel)
        try:
            health = (
                Cached(read(), now())
                if facts.enters_pods
                else cluster.cache.get("health", read, max_age=max_age)
            )
        except KoError:
            pass  # the states become "could not be read", or show their age
        else:
            if health.value is not facts.health:
                facts.differences = differences_by_name(health.value)
                facts.problems = problems_by_endpoint(
                    current_model(cluster), health.value.checked, facts.endpoints
                )
            facts.health = health.value
            facts.read_at["findings"] = health.taken_at
    if not facts.complete or facts.health is not before:
        facts.complete = True
        yield port_states(facts.endpoints, facts)


def _read_health(cluster: Cluster, facts: NetworkFacts, cancel: Cancel | None) -> Health:
    """Return the status; with the ``nics`` of a pod, only what their packets pass through."""
    nics = facts.nics
    inside_pods = (lambda nic: facts.needs(nic.key)) if facts.enters_pods else None
    if not nics:
        return collect_health(cluster, StatusScope(inside_pods=inside_pods), cancel=cancel)
    rows = cluster.pool.submit(lambda: run_check(_check_rows, cluster, nics))
    health = collect_health(
        cluster, StatusScope(nodes=[nics[0].node], packets=True, inside_pods=inside_pods), cancel=cancel
    )
    outcome = rows.result()
    if isinstance(outcome, Crash):
        health.crashes.append(outcome)
        return health
    return _with_rows(health, outcome)


@question()
def _check_rows(cluster: Cluster, nics: Sequence[Endpoint], blamed: Sequence[ObjectRef] = ()) -> CheckResult:
    with closing(Model(cluster, is_narrow=True)) as model:
        return check_subjects(model, pod_subjects(model, nics, blamed))


def _with_rows(health: Health, rows: CheckResult) -> Health:
    checked = health.checked
    return replace(
        health,
        checked=replace(
            checked, problems=checked.problems + rows.problems, unread=checked.unread | rows.unread
        ),
        findings=cluster_findings(rows.problems, {}, health.namespace) + health.findings,
        unread=health.unread | unread_rows(rows),
        crashes=health.crashes + rows.crashes,
    )


def read_connections(
    cluster: Cluster, facts: NetworkFacts, cancel: Cancel | None = None
) -> Iterator[NetworkStates]:
    """Trace the connections that each endpoint needs, then which are blocked by a policy, unless nothing has changed.

    If cancelled, the endpoints that are left count as not traced. No ARP request is sent.
    """
    failed_before = facts.trace_failed
    try:
        if facts.bindings is not None and facts.bindings.ports and time.monotonic() >= facts.pause_until:
            yield from _noting_crashes(_trace_connections(cluster, facts, cancel), facts)
            facts.trace_failed = False
        elif facts.traced_on and not facts.trace_failed and is_followed(cluster):
            _confirm_traces(cluster, facts)
    except (RequestCancelledError, ExecCancelledError):
        facts.traced_on = ()
    except KoError:
        facts.trace_failed = True
        facts.pause_until = time.monotonic() + RETRY_SECONDS
    if not facts.tracing_done or facts.trace_failed != failed_before:
        facts.tracing_done = True
        yield port_states(facts.endpoints, facts)


def _noting_crashes(updates: Iterator[NetworkStates], facts: NetworkFacts) -> Iterator[NetworkStates]:
    """Yield the updates of a trace. After a crash, endpoints without a problem are unknown until the next trace."""
    while True:
        with collecting_crashes() as crashes:
            states = run_check(lambda: next(updates, None))
        if isinstance(states, Crash) or crashes:
            facts.trace_crashes = crashes
            facts.pause_until = time.monotonic() + RETRY_SECONDS
            states = port_states(facts.endpoints, facts)
        if states is None:
            return
        yield states


def _confirm_traces(cluster: Cluster, facts: NetworkFacts) -> None:
    """Renew the age of the traces if the last copy of the database still has their tables. Nothing is read."""
    replica = cluster.cache.peek(("replica", "sb"))
    if replica is not None and not replica.value.doubt:
        inputs = (facts.endpoints, *deciding_tables(replica.value.database))
        facts.is_outdated = not all(map(is_, inputs, facts.traced_on))
        if not facts.is_outdated:
            facts.read_at["connections"] = replica.taken_at


def _trace_connections(
    cluster: Cluster, facts: NetworkFacts, cancel: Cancel | None
) -> Iterator[NetworkStates]:
    with background_work():
        flows = load_simulator(cluster, cancel=cancel)
    if facts.is_stale != bool(doubts(cluster)):
        facts.is_stale = not facts.is_stale
        facts.traced_on = ()
        yield port_states(facts.endpoints, facts)
    inputs = (facts.endpoints, *deciding_tables(flows.value.southbound.database))
    facts.is_outdated = not all(map(is_, inputs, facts.traced_on))
    if facts.traced_on and not facts.is_outdated:
        facts.read_at["connections"] = flows.taken_at
        return
    facts.trace_crashes = ()
    cpu_before = time.thread_time()
    new_tracer = partial(
        Reachability,
        cluster,
        cancel=cancel,
        reasons=False,
        nodes=limit_to_faulty_nodes(cluster, facts.health),
    )
    tracer = new_tracer(endpoints=with_target_backends(cluster, facts.endpoints) if facts.nics else None)
    _trace_targets(cluster, tracer, facts, cancel)
    yield port_states(facts.endpoints, facts)
    if facts.nics:
        tracer = new_tracer(endpoints=with_filtered_senders(cluster, facts.nics, facts.endpoints, cancel))
    yield from _check_policies(PolicyCheck(cluster, tracer), facts)
    facts.traced_on = inputs
    facts.is_outdated = False
    facts.read_at["connections"] = flows.taken_at
    facts.tracing_done = True
    facts.pause_until = time.monotonic() + PAUSE_FACTOR * (time.thread_time() - cpu_before)
    yield port_states(facts.endpoints, facts)


def _trace_targets(
    cluster: Cluster, tracer: Reachability, facts: NetworkFacts, cancel: Cancel | None
) -> None:
    """Trace each endpoint's connections to its gateway, DNS and the API server."""
    connections = trace_connections(cluster, tracer, lambda endpoint: facts.needs(endpoint.key))
    health = facts.health
    blamed = [failure.cause for failure in connections.failures() if failure.cause and failure.is_intended]
    if health is not None and facts.nics and blamed:  # such as a policy of the DNS pods that lacks a row
        health = _with_rows(health, _check_rows(cluster, facts.nics, blamed))
    facts.connections = without_false_intent(connections, Roots(health.findings if health else ()))
    states: dict[str, list[Finding]] = {}
    for failure in facts.connections.failures():
        earlier = states.setdefault(failure.pod, [])
        is_explained = bool(earlier) and earlier[0].key == "connection.gateway"
        if not is_explained and (state := pod_state(failure)) is not None:
            earlier.append(state)
    facts.unreached = states
    facts.unverified = unverified_states(facts.connections)


def _check_policies(check: PolicyCheck, facts: NetworkFacts) -> Iterator[NetworkStates]:
    """Trace the connections to each endpoint, the visible ones first. Yield the states now and then."""
    left = {endpoint.key: endpoint for endpoint in check.endpoints if facts.needs(endpoint.key)}
    for key in facts.traced.keys() - left.keys():
        facts.traced.pop(key, None)  # a stopped task may still be doing the same
        facts.blocked.pop(key, None)
    in_order = deque(left)
    next_update = time.monotonic() + UPDATE_SECONDS
    with progress.step(N_("Checking policies: {done:,} of {count:,} pods and nodes"), len(left)) as counter:
        while left:
            visible = [key for key in facts.visible if key in left]
            if (endpoint := left.pop(visible[0] if visible else in_order.popleft(), None)) is not None:
                _check_policy(check, endpoint, facts)
                counter.advance()
            if len(visible) == 1 or (facts.visible and time.monotonic() >= next_update):
                yield port_states(facts.endpoints, facts)
                next_update = time.monotonic() + UPDATE_SECONDS


def _check_policy(check: PolicyCheck, endpoint: Endpoint, facts: NetworkFacts) -> None:
    if (finding := check.finding(endpoint)) is not None:
        facts.blocked[endpoint.key] = finding
    else:
        facts.blocked.pop(endpoint.key, None)
    facts.traced[endpoint.key] = endpoint.uid
