"""Give the logical flows of a packet the texts of a diagnosis, for the renderers."""

from collections.abc import Sequence

from msgspec.structs import replace

from ko_tui.backend.model.traits import Trait
from ko_tui.backend.network.ports.inside import InsidePod
from ko_tui.backend.paths.diagnosis.flow_notes import note_text
from ko_tui.backend.paths.diagnosis.model import Diagnosis
from ko_tui.backend.paths.diagnosis.route_rules import lacks_route
from ko_tui.backend.paths.diagnosis.subject_rules import AtEnd
from ko_tui.backend.paths.hops import Hop
from ko_tui.ovn.effects import Effect, Part
from ko_tui.ovn.explain.model import ExplainedStage, ExplainedTrace, Waypoint
from ko_tui.ovn.explain.trace.effect import mark_loss
from ko_tui.texts.i18n import join


def worded(flows: ExplainedTrace, diagnosis: Diagnosis, end: Hop) -> ExplainedTrace:
    """Return flows with the texts of a diagnosis. ``end`` is the hop that decides about this one packet."""
    is_by_flows = end.part is Part.TABLE
    if end.effect is Effect.BLOCKS or (is_by_flows and end.stops):
        _word_loss((flows.resumed or flows).stages, end)
    causes = [diagnosis.of_packet] if diagnosis.hop.doubt and not diagnosis.summary else []
    titles = [cause.title for cause in (*causes, *diagnosis.causes) if cause.title != diagnosis.headline]
    return replace(
        flows,
        diagnosed=diagnosis.verdict,
        headline=diagnosis.headline,
        hops=_waypoints(flows.hops, end),
        rule_effect=None if is_by_flows else end.effect,
        reason=flows.reason if is_by_flows else end.statement.title,
        decided=flows.decided if is_by_flows else "",
        cause=titles[0] if len(titles) == 1 else join("\n", titles),
        cause_object=diagnosis.cause_object,
        skips_policy=any(note.has(Trait.SKIPS_POLICY) for note in diagnosis.notes),
        notes=list(map(note_text, diagnosis.notes)),
        next_steps=[step.text for step in diagnosis.next_steps],
    )


def _word_loss(stages: Sequence[ExplainedStage], end: Hop) -> None:
    """Give the stage that loses the packet the word of the outcome: blocked by an object, or else dropped."""
    stage = next((stage for stage in stages if stage.effect.loses), None)
    cause = end.causes[0].cause if end.causes and end.effect is Effect.BLOCKS else None
    if stage and (cause or stage.effect.kind == "block"):
        mark_loss(stage, cause)


def _waypoints(points: Sequence[Waypoint], end: Hop) -> Sequence[Waypoint]:
    """Return those that the packet passes. A pod or router that loses it is the last, and is marked as a drop."""
    finding = end.statement
    if points and isinstance(finding.fault, InsidePod):
        at_end = finding.detail(AtEnd)
        points = points if at_end and not at_end.is_sender else points[:1]
    elif not points or not end.stops or not (lacks_route(finding) or points[-1].kind == "controller"):
        return points
    return [*points[:-1], replace(points[-1], kind="drop")]
