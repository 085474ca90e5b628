"""Follow the connections that a running pod needs, and give a step for each target."""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.question import fresh_facts
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.status.connections import (
    TARGET_NAMES,
    PodConnections,
    Target,
    TargetCheck,
)
from ko_tui.backend.commands.trace.unused_gateways import unused_gateway_notes
from ko_tui.backend.commands.why.connection_faults import (
    NoWayOut,
    PathNotChecked,
    PingBlocked,
    Reached,
    TargetLost,
)
from ko_tui.backend.commands.why.doubts import coverage_notes
from ko_tui.backend.commands.why.needs import NeededConnection, PodNeeds, Purpose
from ko_tui.backend.commands.why.step_order import without_consequences
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.finding import Finding, quiet
from ko_tui.backend.model.outcome import Outcome
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.paths.connection.faults import NoRoute
from ko_tui.backend.paths.connection.model import Connection
from ko_tui.backend.paths.connection.round_trip import follow_connections
from ko_tui.backend.paths.connection.summary import ConnectionSummary, summarize_connection
from ko_tui.backend.paths.diagnosis.exit_rules import NoRouterSnat, UnusedNat
from ko_tui.backend.paths.diagnosis.route_rules import NoRouteInVpc, NoRouter
from ko_tui.backend.paths.faults import BetweenNodes, PathUnread, PhysicalRoute
from ko_tui.backend.paths.hops import Hop
from ko_tui.errors import KoError
from ko_tui.ovn.effects import Basis, Part
from ko_tui.ovn.packet import split_port
from ko_tui.texts.i18n import join, tr
lazy from ko_tui.backend.commands.trace.probe import with_probe

_WITHOUT_ROUTE = (NoRouteInVpc, NoRouter, NoRoute)
_WITHOUT_SNAT = (NoRouterSnat, UnusedNat)  # the reply needs a route outside of the cluster


class _Followed(NamedTuple):
    """A connection with its result. ``address`` is where it goes, and ``limit`` what was left out."""

    needed: NeededConnection
    summary: ConnectionSummary
    address: str
    limit: str = ""

    @property
    def family(self) -> str:
        return "IPv6" if ":" in self.address else "IPv4"

    @property
    def is_unrouted(self) -> bool:
        """Whether a router or a node has no route, as is usual for a network without Internet access."""
        return self.summary.is_like(*_WITHOUT_ROUTE) and self.summary.place != self.needed.nic.display_key


def connection_steps(
    cluster: Cluster, needs: PodNeeds, traced: PodConnections, cancel: Cancel | None, *, probe: bool
) -> list[Finding]:
    """Return a step for each target, or why it is not reached. ``traced`` is what the logical flows do."""
    needed = [
        *needs.gateways(),
        *needs.dns(traced.check("dns"), for_probe=probe),
        *needs.ways_out(for_probe=probe),
    ]
    unowned = [each.request.destination for each in needed if each.purpose != "dns"]
    results = follow_connections(cluster, [each.request for each in needed], cancel, unowned)
    followed = [
        _followed(cluster, each, result, cancel, probe=probe)
        for each, result in zip(needed, results, strict=True)
    ]
    steps: list[Finding] = []
    for target in TARGET_NAMES:
        steps += _target_steps(
            traced.check(target), [each for each in followed if each.needed.purpose == target]
        )
    purposes = {each.purpose for each in needed}
    if "outside" in purposes and "dns" not in purposes and not traced.check("dns").traced:
        steps.append(_unverified("dns", tr("Its name server is not known, or is not reached through OVN.")))
    steps += needs.unread_resolver()
    steps += _outside_steps([each for each in followed if each.needed.purpose == "outside"])
    notes = (
        note for result in results if isinstance(result, Connection) for note in result.diagnosis.findings
    )
    steps += (note for note in notes if isinstance(note.fault, BetweenNodes))
    steps += _unready_gateways(cluster, results)
    can_probe = cluster.live and not probe and any(each.may_probe for each in needed)
    return without_consequences(list(map(_with_probe_advice, steps)) if can_probe else steps)


def _unready_gateways(cluster: Cluster, results: Sequence[Connection | KoError]) -> Iterator[Finding]:
    for result in results:
        notes = unused_gateway_notes(current_model(cluster), result) if isinstance(result, Connection) else ()
        yield from (note for note in notes if note.severity is Severity.WARNING)


def _with_probe_advice(step: Finding) -> Finding:
    return (
        replace(step, next_step=tr("Use --probe to test it with real packets."))
        if isinstance(step.fault, PathNotChecked)
        else step
    )


def _followed(
    cluster: Cluster,
    needed: NeededConnection,
    result: Connection | KoError,
    cancel: Cancel | None,
    *,
    probe: bool,
) -> _Followed:
    if isinstance(result, KoError):
        return _Followed(needed, summarize_connection(needed.request, result), needed.request.destination)
    if needed.request.backend and not result.works:  # the other servers decide whether it is an outage
        needed = needed._replace(request=replace(needed.request, backend=""))
        return _followed(
            cluster, needed, follow_connections(cluster, [needed.request], cancel)[0], cancel, probe=probe
        )
    if probe and needed.may_probe:
        with fresh_facts():
            result = with_probe(cluster, result, cancel or Cancel(), quiet)
    if needed.is_assumed:
        result = result.depending_on(Hop(Part.DNS, needed.nic.display_key, basis=Basis.ASSUMED))
    limit = join("; ", coverage_notes(needed, result, probe=probe))
    return _Followed(
        needed, summarize_connection(needed.request, result), split_port(result.plan.dialled)[0], limit
    )


def _target_steps(check: TargetCheck, followed: Sequence[_Followed]) -> Iterator[Finding]:
    """Yield the losses on the way to a target, and the steps for its other connections."""
    known = dict(check.failures)
    failures = []
    others = []
    for each in followed:
        if failure := _failure(each.summary, known.pop(each.needed.nic.key, None)):
            failures.append(failure)
        else:
            others.append(each)
    if check.target == "dns" and others:  # its resolver has further servers
        failures = [replace(failure, is_partial=True) for failure in failures]
    yield from (_loss_step(check.target, failure) for failure in (*failures, *known.values()))
    yield from _other_steps(check.target, others)
    if check.traced and not (followed or check.failures):
        yield _logical_step(check)


def _failure(summary: ConnectionSummary, known: ConnectionSummary | None) -> ConnectionSummary | None:
    """Return the loss of a followed connection. A ``known`` loss with a fix names the VpcDns, and so explains more."""
    if known and known.fix and not (summary.is_whole or summary.outcome is Outcome.DELIVERED):
        return known
    return replace(summary, problem=known.problem if known else None) if summary.is_lost else None


def _loss_step(target: Target, failure: ConnectionSummary) -> Finding:
    """Return the finding for a loss."""
    if not failure.is_intended or target == "dns":
        return Finding.of(TargetLost(target, failure))
    if target == "gateway":
        return Finding.of(PingBlocked(target, failure))
    return _reached(target, Outcome.BLOCKED, failure.why)


def _outside_steps(followed: Sequence[_Followed]) -> Iterator[Finding]:
    """Yield the steps for the way out. A family without a route is only mentioned if the other has one."""
    lost = [each for each in followed if each.summary.is_lost]
    others = [each for each in followed if not each.summary.is_lost]
    if others and lost and lost[0].is_unrouted:
        note = tr("no route for {family}", family=lost.pop().family)
        others = [each._replace(limit=join("; ", filter(None, (each.limit, note)))) for each in others]
    yield from _other_steps("outside", others)
    for each in lost:
        is_note = each.is_unrouted or each.summary.outcome is Outcome.BLOCKED
        yield Finding.of(NoWayOut(each.summary, each.address, Severity.INFO if is_note else Severity.WARNING))


def _other_steps(target: Target | Purpose, followed: Sequence[_Followed]) -> Iterator[Finding]:
    """Yield a step for each connection that was not checked, and one for those that work alike."""
    alike: dict[tuple[Outcome, str], list[str]] = {}
    for each in followed:
        summary = each.summary
        if summary.works and not summary.is_like(*_WITHOUT_SNAT):
            alike.setdefault((summary.outcome, each.limit), []).append(each.address)
        else:
            is_inside = not (
                target == "outside" or each.needed.is_physical or summary.is_like(PhysicalRoute, PathUnread)
            )
            yield _unverified(target, summary.why, is_unread=summary.is_unread or is_inside)
    for (outcome, limit), addresses in alike.items():
        yield _reached(target, outcome, join("; ", filter(None, (", ".join(addresses), limit))))


def _logical_step(check: TargetCheck) -> Finding:
    worst = min(check.results.values(), key=lambda summary: summary.outcome.rank)
    if not worst.works:
        return _unverified(check.target, worst.why, is_unread=worst.is_unread)
    return _reached(check.target, worst.outcome, worst.why)


def _reached(target: Target | Purpose, outcome: Outcome, text: str) -> Finding:
    return Finding.of(Reached(target, outcome, outcome.headline(text) if text else outcome.label))


def _unverified(target: Target | Purpose, why: str, *, is_unread: bool = False) -> Finding:
    return Finding.of(PathNotChecked(target, why, Severity.UNKNOWN if is_unread else Severity.INFO))
