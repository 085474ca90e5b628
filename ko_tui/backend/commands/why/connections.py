"""Follow the connections that a running pod needs, and give a step for each target."""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.question import fresh_facts
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.status.connections import (
    STEP_NAMES,
    TARGET_NAMES,
    TARGET_PHRASES,
    PodConnections,
    Target,
    TargetCheck,
)
from ko_tui.backend.commands.status.unreached import PodLoss, lost_target, pod_state
from ko_tui.backend.commands.trace.unused_gateways import unused_gateway_notes
from ko_tui.backend.commands.why.doubts import coverage_notes
from ko_tui.backend.commands.why.needs import NeededConnection, PodNeeds, Purpose
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.finding import Finding, quiet
from ko_tui.backend.model.outcome import Outcome
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.model.untyped import untyped_finding, untyped_replace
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
from ko_tui.texts.i18n import english, join, tr
lazy from ko_tui.backend.commands.trace.probe import with_probe

NO_WAY_OUT = "connection.outside"
PATH_NOT_CHECKED = "pod.unverified"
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
    return _without_consequences(list(map(_with_probe_advice, steps)) if can_probe else steps)


def _unready_gateways(cluster: Cluster, results: Sequence[Connection | KoError]) -> Iterator[Finding]:
    for result in results:
        notes = unused_gateway_notes(current_model(cluster), result) if isinstance(result, Connection) else ()
        yield from (note for note in notes if note.severity is Severity.WARNING)


def _with_probe_advice(step: Finding) -> Finding:
    return (
        replace(step, next_step=tr("Use --probe to test it with real packets."))
        if step.key == PATH_NOT_CHECKED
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


class PingBlocked(PodLoss, frozen=True):
    advice = ""

    @property
    def title(self) -> str:
        return tr("a policy blocks pings to its gateway {address}", address=self.loss.request.destination)

    def facts(self) -> dict[str, object]:
        return self.loss.packet


def _loss_step(target: Target, failure: ConnectionSummary) -> Finding:
    """Return the finding for a loss."""
    if failure.is_intended and target == "gateway":
        return Finding.of(PingBlocked(target, failure))
    state = pod_state(target, failure)
    if state is None:
        return _reached(target, Outcome.BLOCKED, Outcome.BLOCKED.headline(failure.why))
    return untyped_replace(
        state,
        next_step=advice_for_loss(failure),
        facts={**state.facts, "reason": failure.key, "why": english(failure.why)},
        cause=failure.cause,
    )


def advice_for_loss(failure: ConnectionSummary) -> str:
    """Return how to fix a loss, and a command that Enter can open: the fix's own, or the trace."""
    fix = failure.fix
    if not failure.request.destination or "ko-tui " in english(fix):
        return fix
    if fix and not english(fix).endswith("."):
        fix = tr("{text}.", text=fix)
    return join(" ", filter(None, (fix, failure.trace_advice)))


def _outside_steps(followed: Sequence[_Followed]) -> Iterator[Finding]:
    """Yield the steps for the way out. A family without a route is only mentioned if the other has one."""
    lost = [each for each in followed if each.summary.is_lost]
    others = [each for each in followed if not each.summary.is_lost]
    if others and lost and lost[0].is_unrouted:
        note = tr("no route for {family}", family=lost.pop().family)
        others = [each._replace(limit=join("; ", filter(None, (each.limit, note)))) for each in others]
    yield from _other_steps("outside", others)
    for each in lost:
        summary = each.summary
        yield untyped_finding(
            Severity.INFO if each.is_unrouted or summary.outcome is Outcome.BLOCKED else Severity.WARNING,
            NO_WAY_OUT,
            tr("cannot reach external addresses such as {address}", address=each.address),
            summary.why,
            next_step=summary.advice,
            facts={
                "pod": each.needed.nic.key,
                "destination": each.address,
                "reason": summary.key,
                "why": english(summary.why),
            },
            cause=summary.cause,
        )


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
        text = join("; ", filter(None, (", ".join(addresses), limit)))
        yield _reached(target, outcome, outcome.headline(text))


def _logical_step(check: TargetCheck) -> Finding:
    worst = min(check.results.values(), key=lambda summary: summary.outcome.rank)
    if not worst.works:
        return _unverified(check.target, worst.why, is_unread=worst.is_unread)
    return _reached(
        check.target, worst.outcome, worst.outcome.headline(worst.why) if worst.why else worst.outcome.label
    )


def _reached(target: Target | Purpose, outcome: Outcome, evidence: str) -> Finding:
    facts = {"target": target, "outcome": outcome.value}
    return untyped_finding(Severity.OK, "pod.traced", tr(STEP_NAMES[target]), evidence, facts=facts)


def _unverified(target: Target | Purpose, why: str, *, is_unread: bool = False) -> Finding:
    name = tr("external addresses") if target == "outside" else tr(TARGET_PHRASES[target])
    return untyped_finding(
        Severity.UNKNOWN if is_unread else Severity.INFO,
        PATH_NOT_CHECKED,
        tr("The path to {name} was not checked", name=name),
        why,
        facts={"target": target},
    )


def _without_consequences(steps: Sequence[Finding]) -> list[Finding]:
    """Return the steps with each cause once. If the gateway is lost, the logical path to the API is left out."""
    works = any(step.severity is Severity.OK and step.facts["target"] != "api" for step in steps)
    lacks_gateway = any(
        lost_target(step) == "gateway" and step.severity is Severity.CRITICAL for step in steps
    )
    repeated = _repeated_losses(steps)
    kept = [step for step in steps if not any(step is other for other in repeated)]
    if lacks_gateway:
        kept = [step for step in kept if step.facts.get("target") != "api"]
    if works or not lacks_gateway:
        shown = {step.key for step in kept}
        kept += {
            step.key: as_consequence(step) for step in reversed(repeated) if step.key not in shown
        }.values()
    return list(dict.fromkeys(kept))


def as_consequence(loss: Finding) -> Finding:
    """Return a loss without the cause and the advice that an earlier step has."""
    return replace(loss, evidence=tr("See the cause above."), next_step="")


def _repeated_losses(steps: Sequence[Finding]) -> list[Finding]:
    losses = [step for step in steps if "reason" in step.facts]
    return [
        step
        for index, step in enumerate(losses)
        if any(_repeats(step, earlier) for earlier in losses[:index])
    ]


def _repeats(loss: Finding, earlier: Finding) -> bool:
    """Return whether a loss is an earlier one in another IP family, or follows from it."""
    if loss.key == earlier.key:
        return all(loss.facts[name] == earlier.facts[name] for name in ("pod", "reason"))
    may_follow = lost_target(earlier) == "gateway" or loss.key == NO_WAY_OUT
    return may_follow and loss.facts["why"] == earlier.facts["why"]
