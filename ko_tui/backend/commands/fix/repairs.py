"""Find changes to Kubernetes objects that repair a connection. Each is tested on a copy of the databases."""

from __future__ import annotations

from collections import deque
from collections.abc import Collection, Iterator, Sequence
from contextlib import closing
from typing import Any

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.cluster.inventory import Inventory
from ko_tui.backend.access.progress import counted
from ko_tui.backend.commands.fix.failed_connection import FailedConnection
from ko_tui.backend.commands.fix.overrides import overridden_objects
from ko_tui.backend.commands.fix.repair_candidates import candidate_repairs
from ko_tui.backend.commands.fix.selections import wide_selections
from ko_tui.backend.commands.query import Result
from ko_tui.backend.commands.what_if.database_copy import DatabaseCopy
from ko_tui.backend.commands.what_if.edits import Edit, ObjectPatch
from ko_tui.backend.commands.what_if.trial import AppliedChange, prepare_change
from ko_tui.backend.commands.what_if.validation import ObjectRefusedError
from ko_tui.backend.model.facts.manifests import manifest_of
from ko_tui.backend.model.finding import Finding, Severity
from ko_tui.backend.model.names.lookup import find_destination, find_source
from ko_tui.backend.model.outcome import Outcome
from ko_tui.backend.network.writers.manifests import LEFT_OUT, ObjectManifest, UnsupportedChangeError
from ko_tui.backend.network.writers.notes import install_notes
from ko_tui.backend.paths.connection.model import Connection
from ko_tui.backend.paths.connection.round_trip import recorded_failure
from ko_tui.backend.paths.connection.tracing import trace_whole_path
from ko_tui.backend.paths.diagnosis.cause import Blocker
from ko_tui.backend.paths.reach.comparison import Effect, NetworkComparison, comparable_endpoints, compare
from ko_tui.backend.paths.reach.network_state import NetworkState
from ko_tui.backend.paths.reach.reachability import reach_from
from ko_tui.backend.paths.reach.result import Reach
from ko_tui.backend.paths.trace.default_port import with_default_port
from ko_tui.backend.paths.trace.plan import make_plan
from ko_tui.backend.paths.trace.request import TraceRequest
from ko_tui.backend.paths.trace.simulator_cache import lock_simulator
from ko_tui.errors import KoError
from ko_tui.ovn.packet import Protocol, host_of
from ko_tui.texts.i18n import N_, tr

MAX_REPAIRS = 3
_MAX_CANDIDATES = 10
_MAX_EDITS = 3  # a candidate with this many objects is not extended
_LEAVING_KEYS = ("leaves", "resolve")  # OVN hands the packet to a network outside

_Candidate = dict[str, Edit]
"""The edits to test together, by the kind and key of their objects."""


class Repair(Struct, frozen=True):
    """Edits that together repair a connection, and their side effects.

    ``other_pairs`` is the number of other pairs that change, and ``opened_pairs`` how many of these gain connections.
    ``selects`` describes each selection beyond the two workloads. ``overrides`` names the objects whose rules no
    longer decide.
    """

    not_in_json = ("edits", "comparison", "opened_pairs")
    also_in_json = ("objects", "patches", "commands", "exact", "managed_by", "notes", "effects")

    edits: Sequence[Edit]
    comparison: NetworkComparison
    other_pairs: int
    opened_pairs: int
    selects: Sequence[str] = ()
    overrides: Sequence[str] = ()

    @property
    def effects(self) -> Sequence[Effect]:
        return self.comparison.effects

    @property
    def notes(self) -> Sequence[str]:
        return self.comparison.notes

    @property
    def breaks(self) -> bool:
        """Whether other connections are lost."""
        return any(effect.kind == "lost" for effect in self.effects)

    @property
    def exact(self) -> bool:
        """Whether it changes only this connection, also for future pods, and overrides no other object."""
        return not (self.other_pairs or self.selects or self.overrides)

    @property
    def rank(self) -> tuple[int, ...]:
        """A sort key that puts the repair with the fewest side effects first."""
        return self.breaks, len(self.overrides), not self.exact, self.other_pairs, len(self.edits)

    @property
    def needs_commands(self) -> bool:
        """Whether ``kubectl apply`` cannot make all the edits."""
        return any(edit.command for edit in self.edits)

    @property
    def objects(self) -> list[dict[str, Any]]:
        """The manifests of the new objects."""
        return [manifest_of(edit.kind, edit.changed, to_apply=True) for edit in self.edits if edit.creates]

    @property
    def patches(self) -> list[ObjectPatch]:
        """The patches for the existing objects."""
        return [edit.object_patch() for edit in self.edits if not (edit.creates or edit.nbctl_args)]

    @property
    def commands(self) -> list[list[str]]:
        """The arguments of ``kubectl ko`` that remove northbound rows."""
        return [["nbctl", *edit.nbctl_args] for edit in self.edits if edit.nbctl_args]

    @property
    def managed_by(self) -> list[str | None]:
        """The owner of each edited object, or None."""
        return [edit.owner or None for edit in self.edits]

    def is_part_of(self, edits: Collection[Edit]) -> bool:
        """Return whether these edits include all of its changes."""
        return all(any(map(edit.is_part_of, edits)) for edit in self.edits)


class FixResult(Result, frozen=True):
    """Whether a connection works and, if not, its repairs. ``ok`` is True if it works or can be repaired.

    ``reason`` is the key of the ``cause``. There are ``next_steps`` only if no repair was found. ``chosen`` is the
    repair that ``--manifest`` selects.
    """

    not_in_json = ("request", "chosen")

    request: TraceRequest
    works: bool | None
    outcome: Outcome
    reason: str
    cause: str
    next_steps: Sequence[str] = ()
    repairs: Sequence[Repair] = ()
    chosen: Repair | None = None

    @property
    def exit_status(self) -> int:
        """As usual, but 1 if the manifest of the chosen repair is not the whole repair."""
        if self.chosen is not None and self.chosen.needs_commands:
            return 1
        return super().exit_status


def find_repairs(cluster: Cluster, copy: DatabaseCopy, request: TraceRequest) -> FixResult:
    """Return whether a connection works and, if not, its repairs, those with the fewest side effects first.

    Raises the errors of ``try_change``, and UsageError for an invalid request.
    """
    source = find_source(cluster, request.source, request.namespace)
    destination = find_destination(cluster, request.destination, request.namespace)
    request = with_default_port(request, destination)
    inventory = cluster.pool.submit(cluster.inventory)  # loads while the copy starts
    with (
        copy,
        closing(_RepairSearch(cluster, copy, inventory.result(), request, source, destination)) as search,
    ):
        reach, repairs = search.run()
    if reach.reached is not False:  # the copy has neither the state of the nodes nor the cluster's own flows
        reach, _ = reach_from(cluster, request, source)
    if reach.reached is not False and (failure := recorded_failure(cluster, request)):
        return _without_repair(request, failure, search.findings)
    return FixResult(
        request,
        works=reach.reached,
        outcome=Outcome.of(reach.reached, is_by_policy=reach.is_by_policy),
        reason=reach.key,
        cause=reach.why,
        next_steps=() if reach.reached or repairs else _next_steps(cluster, request),
        repairs=sorted(repairs, key=lambda repair: repair.rank),
        ok=True if repairs else reach.reached,
        findings=search.findings,
    )


def _without_repair(request: TraceRequest, failure: Connection, findings: Sequence[Finding]) -> FixResult:
    """Return the result for a connection that fails outside of OVN."""
    cause = failure.diagnosis.deciding
    return FixResult(
        request,
        works=failure.works,
        outcome=failure.outcome,
        reason=cause.key,
        cause=cause.title,
        next_steps=failure.explained.next_steps,
        ok=failure.works,
        findings=findings,
    )


class _RepairSearch:
    """A breadth-first search. If a candidate only moves the drop elsewhere, it is extended by edits for that drop."""

    def __init__(
        self,
        cluster: Cluster,
        copy: DatabaseCopy,
        inventory: Inventory,
        request: TraceRequest,
        source: Endpoint,
        destination: Endpoint,
    ) -> None:
        self._cluster = cluster
        self._copy = copy
        self._inventory = inventory
        self._request = request
        self._source = source
        self._destination = destination
        self._leaves_cluster = destination.kind == "address" and source.kind != "address"
        self._databases = copy.databases()
        self._before = NetworkState(cluster, inventory, self._databases)
        self._queue: deque[_Candidate] = deque()
        self.findings: list[Finding] = list(self._before.findings)

    def close(self) -> None:
        self._before.close()

    def run(self) -> tuple[Reach, list[Repair]]:
        """Return the result of the connection without any change, and the repairs."""
        reach, candidates = self._trace(self._before, {})
        self._queue += candidates
        repairs: dict[tuple[object, ...], Repair] = {}
        for _ in counted(range(_MAX_CANDIDATES), N_("{done:,} candidates tried")):
            if not self._queue or len(repairs) == MAX_REPAIRS:
                break
            candidate = self._queue.popleft()
            if any(repair.is_part_of(candidate.values()) for repair in repairs.values()):
                continue  # fewer of these edits are enough
            if repair := self._test(candidate):
                # Of the repairs with the same objects and the same effects, keep the first.
                repairs.setdefault((*candidate, *repair.effects, *repair.selects, *repair.overrides), repair)
        if self._queue and not repairs:
            title = tr(
                "The search stopped after {count} candidates; others were not tried.", count=_MAX_CANDIDATES
            )
            self.findings.append(Finding(Severity.UNKNOWN, "what_if.search_stopped", title))
        return reach, list(repairs.values())

    def _test(self, candidate: _Candidate) -> Repair | None:
        """Return the repair if a candidate makes the connection work. Otherwise queue its extensions."""
        edits = list(candidate.values())
        applied = self._apply(edits)
        if applied is None:
            return None
        databases = self._copy.databases()
        with closing(NetworkState(self._cluster, self._inventory, databases, applied.objects)) as after:
            reach, extensions = self._trace(after, candidate)
            if len(candidate) < _MAX_EDITS:
                self._queue += extensions
            has_left = self._leaves_cluster and reach.key in _LEAVING_KEYS and not extensions
            return self._evaluate(edits, after) if reach.reached or has_left else None

    def _apply(self, edits: Sequence[Edit]) -> AppliedChange | None:
        """Reset the copy, and make the edits. Return None if this release cannot apply them all."""
        self._copy.restore(self._databases["nb"])
        for edit in edits:
            if edit.nbctl_args:
                self._copy.nbctl(edit.nbctl_args)
        manifests = [ObjectManifest.of(edit.kind, edit.changed) for edit in edits if not edit.nbctl_args]
        try:
            applied = prepare_change(self._cluster, self._copy, manifests)()
        except (UnsupportedChangeError, ObjectRefusedError):
            return None
        unread = [finding for finding in applied.findings if finding.key == "unread"]
        self.findings += [finding for finding in unread if finding not in self.findings]
        is_partial = applied.refused or any(finding.key == LEFT_OUT for finding in applied.findings)
        return None if is_partial else applied

    def _trace(self, state: NetworkState, candidate: _Candidate) -> tuple[Reach, list[_Candidate]]:
        """Trace the connection in the state that a candidate leads to. If it fails, also return the extensions."""
        reach, cause = reach_from(state.cluster, self._request, self._source)
        if reach.reached:
            return reach, []
        failed = FailedConnection(
            state, self._request, self._source, self._destination, reach, cause, self.findings
        )
        return reach, [_extend(candidate, edits, cause) for edits in candidate_repairs(failed) if edits]

    def _evaluate(self, edits: Sequence[Edit], after: NetworkState) -> Repair:
        """Return a repair with its side effects."""
        comparison = compare(self._before, after, comparable_endpoints(self._inventory.endpoints))
        other_pairs, opened_pairs = self._count_other_pairs(after.cluster, comparison.effects)
        return Repair(
            edits,
            replace(comparison, notes=list(self._notes(edits)), findings=()),
            other_pairs=other_pairs,
            opened_pairs=opened_pairs,
            selects=wide_selections(edits),
            overrides=overridden_objects(after, edits, self._source, self._destination),
        )

    def _notes(self, edits: Sequence[Edit]) -> Iterator[str]:
        if self._leaves_cluster:
            yield tr(
                "The packets then leave the cluster. Whether {address} responds is unknown.",
                address=self._destination.key,
            )
        yield from install_notes(self._before.cluster)
        for endpoint in (self._source, self._destination):
            if endpoint.kind == "pod" and endpoint.uid and _adds_address(edits, endpoint):
                yield tr(
                    "It names the address of {name}, which may change when the pod is recreated.",
                    name=endpoint.key,
                )

    def _count_other_pairs(self, cluster: Cluster, effects: Sequence[Effect]) -> tuple[int, int]:
        """Return the number of other pairs that change, and of those that gain connections.

        The requested pair counts too, if more than one port changes for it.
        """
        addresses = self._destination_addresses(cluster)
        gains = [effect for effect in effects if effect.kind == "gained"]
        return self._count_pairs(effects, addresses), self._count_pairs(gains, addresses)

    def _count_pairs(self, effects: Sequence[Effect], addresses: set[str]) -> int:
        """Return the number of pairs in the effects, without those that are only the requested connection."""
        counts: dict[tuple[str, str], int] = {}  # by one pair, which effects with the same pairs share
        for effect in effects:
            count = effect.pair_count
            if _is_single_port(effect, self._request.protocol) and self._source.key in effect.source_keys:
                others = (end for end in effect.destinations if end.key != self._source.key)
                count -= sum(not addresses.isdisjoint(end.ips) for end in others)
            pair = (effect.sources[0].key, effect.destinations[-1].key)
            counts[pair] = max(count, counts.get(pair, 0))
        return sum(counts.values())

    def _destination_addresses(self, cluster: Cluster) -> set[str]:
        """Return the addresses of the destination, including the backends of a Service."""
        addresses = set(self._destination.ips)
        if self._destination.kind == "service":
            backends = _backend_addresses(cluster)
            addresses.update(*(backends.get(ip, ()) for ip in self._destination.ips))
        return addresses


def _extend(candidate: _Candidate, edits: Sequence[Edit], cause: Blocker) -> _Candidate:
    """Return a candidate with more edits. Two edits of the same object become one."""
    extended = dict(candidate)
    for edit in edits:
        earlier = candidate.get(str(edit), edit)
        extended[str(edit)] = replace(edit, original=earlier.original, causes=(*earlier.causes, cause))
    return extended


def _adds_address(edits: Sequence[Edit], endpoint: Endpoint) -> bool:
    texts = [edit.texts() for edit in edits]
    return any(sum(after.count(ip) - before.count(ip) for before, after in texts) > 0 for ip in endpoint.ips)


def _is_single_port(effect: Effect, protocol: Protocol) -> bool:
    port = effect.traffic[0].low  # behind a Service or NAT, this is not the port of the request
    return all((ports.protocol, ports.low, ports.high) == (protocol, port, port) for ports in effect.traffic)


def _next_steps(cluster: Cluster, request: TraceRequest) -> Sequence[str]:
    """Return the advice of a trace, except the advice to run fix or to add an option of trace."""
    try:
        result = trace_whole_path(cluster, make_plan(cluster, request))
    except KoError as error:
        return [error.next_step] if error.next_step else []
    steps = result.diagnosis.next_steps
    return [step.text for step in steps if step.text and step.key not in ("fix", "why_not")]


def _backend_addresses(cluster: Cluster) -> dict[str, set[str]]:
    """Return, for each address of a Service, the addresses that OVN's load balancers send its connections to."""
    addresses: dict[str, set[str]] = {}
    with lock_simulator(cluster) as simulator:
        for row in simulator.southbound.database.table("Load_Balancer").rows():
            for vip, backends in row["vips"].items():
                hosts = {host_of(backend) for backend in backends.split(",") if backend}
                addresses.setdefault(host_of(vip), set()).update(hosts)
    return addresses
