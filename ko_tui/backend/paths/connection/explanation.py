"""Explain the outcome of a connection. These functions read nothing, and cannot change that outcome."""

from collections import Counter
from collections.abc import Iterable, Mapping

from msgspec.structs import replace

from ko_tui.backend.model.advice import without_commands
from ko_tui.backend.model.fault import Fault
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.findings import is_of_problem
from ko_tui.backend.model.outcome import Outcome
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.paths.connection import judge
from ko_tui.backend.paths.connection.data import ConnectionData, Path
from ko_tui.backend.paths.connection.judge import deciding_hop, worst_path
from ko_tui.backend.paths.diagnosis.deciding_rules import SeveralPolicies
from ko_tui.backend.paths.diagnosis.flow_notes import EndpointNote, RandomEndpoint, SourceHash
from ko_tui.backend.paths.diagnosis.install_rules import ProxyNote
from ko_tui.backend.paths.diagnosis.model import (
    CauseOf,
    Diagnosis,
    KernelRoute,
)
from ko_tui.backend.paths.faults import Delivered
from ko_tui.backend.paths.hops import Hop, NextStep
from ko_tui.backend.paths.trace.proxy import PastProxy
from ko_tui.ovn.effects import LOSING, STOPPING, UNCERTAIN, Basis, Effect
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.packet import host_of
from ko_tui.texts.catalog import text_for
from ko_tui.texts.i18n import N_, abbreviate, join, tr

MAX_NAMED = 3  # endpoints in one sentence


class RespondingEndpoints(EndpointNote, frozen=True):
    """These endpoints of a Service are reachable."""

    key = "responding_endpoints"
    not_in_facts = ("names",)
    endpoints: list[str]
    names: str

    @property
    def title(self) -> str:
        return tr("Reachable: {endpoints}.", endpoints=self.names)


class ServiceSummary(Fault, frozen=True):
    """The verdict on all endpoints of a Service."""

    key = "endpoints"
    unknown: int
    end: str
    count: int
    respond: int
    packet_effect: Effect

    @property
    def title(self) -> str:
        if self.unknown:
            return self.fill(
                N_("{respond} of {count} endpoints of {end} are reachable, and {unknown} not checked.")
            )
        return self.fill(N_("{respond} of {count} endpoints of {end} are reachable."))

    def facts(self) -> dict[str, object]:
        facts = super().facts() | {"traced": self.count - self.unknown, "responding": self.respond}
        if not self.unknown:
            del facts["unknown"]
        return facts


class FailingEndpoints(Fault, frozen=True):
    key = "failing_endpoints"
    title = N_("{endpoint}: {why}")
    not_in_facts = ("endpoint", "why")
    endpoint: str
    why: str
    endpoints: list[str]
    severity: Severity
    owner: ObjectRef | None


def diagnosis(connection: ConnectionData) -> Diagnosis:
    """Return the explanation of the hop that decides, with a summary if the endpoints of a Service differ."""
    hop = deciding_hop(connection)
    notes = _notes(connection, hop)
    causes = (note for note in notes if note.detail(CauseOf) and note.next_step)
    steps = [*(NextStep.of(cause) for cause in causes), *_next_steps(connection, hop)]
    if hop is not worst_path(connection).end or not _needs_summary(connection):
        return Diagnosis(hop, notes, hop.causes, steps)
    if responding := {address: path for address, path in connection.endpoints.items() if path.responds}:
        notes.append(Finding.of(RespondingEndpoints(sorted(responding), _names(responding.values()))))
    return Diagnosis(hop, notes, _endpoint_causes(connection), steps, _summary(connection))


def headline(connection: ConnectionData, found: Diagnosis) -> str:
    """Return the outcome and its reason in one line."""
    outcome = judge.outcome(connection)
    several = found.causes[0].detail(SeveralPolicies) if found.causes else None
    if several and found.is_by_flows and not (found.summary or found.hop.doubt):
        text = tr(
            "Blocked by {kind} {name}.", kind="NetworkPolicy", name=abbreviate(several.policies, MAX_NAMED)
        )
        return text if outcome is Outcome.BLOCKED else outcome.headline(text)
    if outcome is Outcome.BLOCKED and found.cause_object and not found.summary:
        return tr("Blocked by {kind} {name}.", kind=found.cause_object.kind, name=found.cause_object.path)
    return (
        _allowed_headline(connection, found)
        if outcome is Outcome.ALLOWED
        else outcome.headline(found.headline)
    )


def _allowed_headline(connection: ConnectionData, found: Diagnosis) -> str:
    """Return the headline of a path without a fault, and what was not tested."""
    path = connection.path
    sentences = [Outcome.ALLOWED.headline(found.headline)]
    if path.is_read and not found.summary and isinstance(found.hop.statement.fault, Delivered):
        sentences = [tr("Allowed in both directions.")]
    elif path.reply_leg and not path.is_read:
        sentences.append(tr("Return path OK."))
    if any(each.has_untested_wire for each in connection.paths):
        sentences.append(tr("The link between the nodes was not tested."))
    if gateway := path.legs[-1].physical_gateway:
        sentences.append(tr("The gateway {address} was not read.", address=gateway))
    hops = (*path.hops, *(hop for each in connection.paths for hop in each.hops), *connection.shared)
    if unsaved := list(dict.fromkeys(hop.unsaved for hop in hops if hop.unsaved)):
        sentences.append(tr("Not in the snapshot: {parts}.", parts=join(text_for("join.list"), unsaved)))
    return join(" ", sentences)


def _notes(connection: ConnectionData, deciding: Hop) -> list[Finding]:
    """Return the notes of the shown path, and the doubts that neither decide nor have a row."""
    path = connection.path
    hidden = _superseded_notes(connection, deciding)
    notes = [note for leg in path.legs for note in leg.notes if not isinstance(note.fault, hidden)]
    problems = (hop for hop in path.request if hop.finding and is_of_problem(hop.finding))
    others = (hop.statement for hop in (*problems, *connection.shared) if not (hop.passes or hop.text))
    notes += (replace(other, verdict=None) for other in others if deciding.basis is not Basis.OBSERVED)
    stated = deciding.statement.title
    return [note for note in dict.fromkeys((*notes, *connection.notes)) if note.title not in stated]


def _superseded_notes(connection: ConnectionData, deciding: Hop) -> tuple[type[Fault], ...]:
    """Return the classes of the notes on a leg that later hops have settled."""
    path = connection.path
    hidden: tuple[type[Fault], ...] = (KernelRoute,) if path.is_read else ()
    if any(hop.text and (hop.stops or hop.effect is Effect.REWRITES) for hop in path.hops):
        hidden += ProxyNote, PastProxy  # the rows show what the node really does
    if deciding.basis is Basis.OBSERVED or (deciding.text and not deciding.passes):
        hidden += (EndpointNote,)
    if any(isinstance(note.fault, SourceHash) for note in connection.notes):
        hidden += (RandomEndpoint,)
    return hidden


def _next_steps(connection: ConnectionData, hop: Hop) -> list[NextStep]:
    path = connection.path
    steps = (
        path.next_steps if hop is path.end and hop.passes and path.next_steps is not None else hop.next_steps
    )
    if connection.offers_probe and not (hop.passes or hop.is_loss):
        steps = (NextStep(tr("Use --probe to test it with real packets.")), *steps)
    shortened = (replace(step, text=without_commands(step.text, _own_commands(connection))) for step in steps)
    return [step for step in shortened if step.text]


def _own_commands(connection: ConnectionData) -> list[str]:
    """Return the command and the options that show what a connection already has."""
    request = connection.plan.request
    words = ("trace", request.source, request.destination, request.protocol, request.dst_port)
    options = {"--reply": connection.leg.traced.is_reply, "--ovs": connection.datapath}
    return [" ".join(map(str, filter(None, words))), *filter(options.get, options)]


def _needs_summary(connection: ConnectionData) -> bool:
    """Return whether the endpoints add something to the explanation of the shown path."""
    paths = connection.endpoints.values()
    states = {path.responds for path in paths}
    has_stages = not (connection.path.end.text or connection.path.ends_in_reply)
    return True in states or len(states) > 1 or (not has_stages and len(set(map(why_not, paths))) > 1)


def _summary(connection: ConnectionData) -> Finding:
    plan = connection.plan
    paths = connection.paths
    states = Counter(path.responds for path in paths)
    name = plan.service.key if plan.service.kind == "service" else plan.request.destination
    verdict = combined_effect({Diagnosis(path.end).verdict for path in paths})
    return Finding.of(ServiceSummary(states[None], name, len(paths), states[True], verdict))


def combined_effect(effects: set[Effect]) -> Effect:
    """Return the effect on connections that take any of several paths. Doubts never add up to a delivery."""
    if effects <= STOPPING:
        return Effect.STOPS if Effect.STOPS in effects else Effect.BLOCKS
    if effects & LOSING:
        return Effect.STOPS_SOME
    if effects & UNCERTAIN:
        return Effect.MAY_STOP
    return Effect.LEAVES if Effect.LEAVES in effects else Effect.PASSES


def _endpoint_causes(connection: ConnectionData) -> list[Finding]:
    """Return a line for each way in which endpoints fail. The finding of a host names its place itself."""
    alike: dict[str, list[Path]] = {}
    for path in sorted(connection.paths, key=lambda path: not path.end.is_loss):
        if why := why_not(path):
            alike.setdefault(why, []).append(path)
    shown = next((cause.cause for cause in connection.path.end.causes), None)
    return [
        replace(paths[0].end.statement, verdict=None)
        if paths[0].end.text
        else Finding.of(
            FailingEndpoints(
                _names(paths),
                why,
                sorted(path.endpoint.address for path in paths if path.endpoint),
                Severity.CRITICAL if paths[0].end.is_loss else Severity.UNKNOWN,
                shown,
            )
        )
        for why, paths in list(alike.items())[:MAX_NAMED]
    ]


def why_not(path: Path) -> str | None:
    """Return in one sentence why a path fails, or may; None if it passes."""
    return None if path.end.passes else path.brief or Diagnosis(path.end).headline


def _names(paths: Iterable[Path]) -> str:
    return endpoint_names({path.endpoint.address: path.endpoint.pod for path in paths if path.endpoint})


def endpoint_names(pods: Mapping[str, str]) -> str:
    """Return the first few endpoints, each with its pod. ``pods`` are by ``ADDRESS:PORT``."""
    names = [
        f"{host_of(address)} ({pod})" if pod else host_of(address) for address, pod in sorted(pods.items())
    ]
    return abbreviate(names, MAX_NAMED, text_for("join.list"))
