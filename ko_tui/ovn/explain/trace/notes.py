"""Warnings about a whole trace. A note whose key callers need is a text ``note.KEY`` of the catalog."""

import re
from collections import Counter
from collections.abc import Iterator, Sequence

from ko_tui.ovn.explain.model import EndpointRemark, ExplainedStage, Remark
from ko_tui.ovn.explain.objects import ObjectNames
from ko_tui.ovn.explain.trace.locality import uses_local_backends
from ko_tui.ovn.explain.trace.lossy_actions import Meter, lossy_actions
from ko_tui.ovn.explain.trace.reasons import reason_text
from ko_tui.ovn.explain.trace.symbolic_packet import UNKNOWN
from ko_tui.ovn.explain.trace.verdict import known_value
from ko_tui.ovn.explain.wording import join_list
from ko_tui.ovn.output.trace_model import Stage, Trace, states_for_answer
from ko_tui.ovn.ovs_flow import read_flow
from ko_tui.ovn.reason import Reason
from ko_tui.ovn.verdict import Verdict
from ko_tui.texts.catalog import text_for
from ko_tui.texts.i18n import tr
from ko_tui.util.regex import regex

MAX_ERRORS = 3
_DESTINATION_PORTS = regex(r"\b(tcp|udp|sctp)\.dst == (\d+|\{[^{}]*\})")
_ASSUMPTION_NOTES = {
    "random_choice": "note.random_choice",
    "default_ct": "note.default_ct",
    "chassisredirect": "note.gateway",
}
_HEADER_FIELD = regex(r"(?:eth|ip[46]|tcp|udp|sctp)\.(?:src|dst)|ip\.ttl|icmp[46]\.type")


def trace_notes(trace: Trace, stages: Sequence[ExplainedStage], names: ObjectNames) -> list[str]:
    """Return what limits the confidence in the verdict, the most serious first."""
    notes = [
        *_errors(trace),
        *_skipped_flows(trace),
        *_missing_openflow(stages),
        *_assumed_node(trace),
        *_dropped_reply(trace),
        *_open_ends(trace),
        *_other_zone(trace, stages),
        *_truncation(trace, stages),
        *_dropped_copies(trace, stages, names),
        *(note for stage in stages for note in _stage_notes(stage)),
        *_unknown_tables(stages),
    ]
    return list(dict.fromkeys(notes))


def _errors(trace: Trace) -> list[str]:
    if trace.verdict is Verdict.UNKNOWN:  # the headline has the error
        return []
    return [text_for("note.error", message=error) for error in trace.errors[:MAX_ERRORS]]


def _skipped_flows(trace: Trace) -> Iterator[str]:
    """Yield how many flows ovn-trace could not parse, and which of them may matter."""
    if not trace.skipped:
        return
    yield text_for("note.skipped", count=len(trace.skipped))
    if match := skipped_template(trace):
        yield tr("Nodes fill in template variables (^...) and do use such a flow: {match}", match=match)
    elif match := next((match for match, _ in trace.skipped if _is_for_port(match, trace)), None):
        yield tr("A skipped flow is for this packet's port, so the result may be wrong: {match}", match=match)
    if match := next((match for match, error in trace.skipped if "expecting address set name" in error), ""):
        yield tr("A rule has no effect, because its address set does not exist: {match}", match=match)


def _is_for_port(match: str, trace: Trace) -> bool | None:
    """Return whether a match names the packet's destination port; None if it names none, or there is no packet."""
    protocol, fields = read_flow(trace.flow)
    transport = protocol.removesuffix("6")
    port = fields.get(f"{transport}_dst") or fields.get("tp_dst")
    tests = _DESTINATION_PORTS.findall(match)
    if not (tests and trace.flow):
        return None
    return any(tested == transport and port in re.findall(r"\d+", ports) for tested, ports in tests)


def skipped_template(trace: Trace) -> str | None:
    """Return a flow with template variables that ovn-trace skipped, and that may match the packet, or None."""
    templates = (match for match, _ in trace.skipped if "^" in match)
    return next((match for match in templates if _is_for_port(match, trace) is not False), None)


def _missing_openflow(stages: Sequence[ExplainedStage]) -> Iterator[str]:
    missing = [stage.stage.name for stage in stages if _lacks_openflow(stage.stage)]
    if missing and len(missing) == len(stages):
        yield tr(
            "This node has no OpenFlow flows for this path: none of its pods use it, or ovn-controller is "
            "not running."
        )
    elif missing:
        yield tr(
            "This node has no OpenFlow flow for {stages}: it drops the packet there. Check "
            "ovn-controller on the node.",
            stages=join_list(dict.fromkeys(missing)),
        )


def _lacks_openflow(stage: Stage) -> bool:
    """Return whether ``ovn-trace --ovs`` found no OpenFlow flow for a stage."""
    return any(line.kind == "openflow" and line.text.startswith("***") for line in stage.lines)


def _assumed_node(trace: Trace) -> Iterator[str]:
    if not trace.uses_bindings and uses_local_backends(trace):
        yield text_for("note.assumed_local")


def _dropped_reply(trace: Trace) -> Iterator[str]:
    if states := states_for_answer(trace):
        yield tr(
            "OVN's own reply was dropped because the trace treats it as a new connection. It belongs "
            "to the connection of the request, which the rules allow: trace with {options}.",
            options=" ".join(f"--ct={state}" for state in states),
        )


def _other_zone(trace: Trace, stages: Sequence[ExplainedStage]) -> Iterator[str]:
    """Yield how to trace a packet behind a transit switch, whose ports have the same names in every zone."""
    for outcome in trace.outcomes:
        if outcome.reason is Reason.REMOTE:
            last = next((stage for stage in stages if stage.stage is outcome.stage), None)
            yield text_for("note.remote", packet=_microflow_after(last))


def _microflow_after(stage: ExplainedStage | None) -> str:
    """Return a packet as it leaves a stage, in the syntax of ovn-trace; a placeholder if it is not known."""
    if stage is None or stage.block is None:
        return "PACKET"
    fields = {name: value for name, value in stage.packet.items() if _HEADER_FIELD.fullmatch(name)}
    if "ip.ttl" not in fields or UNKNOWN in fields.values():
        return "PACKET"
    terms = (f"{name}=={value}" for name, value in fields.items())
    return " && ".join([f'inport=="{stage.block.inport}"', *terms])


def _open_ends(trace: Trace) -> Iterator[str]:
    reasons = {outcome.reason for outcome in trace.outcomes}
    for reason in (Reason.GATEWAY_SNAT, Reason.IMPOSSIBLE_STATE):
        if reason in reasons:
            yield text_for(f"note.{reason}")
    if Reason.UNFINISHED in reasons and trace.verdict is not Verdict.UNKNOWN:
        yield text_for("note.partial")


def _truncation(trace: Trace, stages: Sequence[ExplainedStage]) -> Iterator[str]:
    if count := sum(not stage.stage.no_match and stage.stage.priority is None for stage in stages):
        yield tr(
            "{count} lines are truncated, so matches are incomplete: copy the output from a file or a wider window.",
            count=count,
        )
    if stages and not trace.flow:  # ovn-trace prints the packet first, and then an ingress pipeline
        block, _ = next(trace.stages())
        if block is None or block.kind != "ingress":
            yield tr("The beginning of the trace is missing, so the original packet is unknown.")


def _dropped_copies(trace: Trace, stages: Sequence[ExplainedStage], names: ObjectNames) -> Iterator[str]:
    if trace.verdict is Verdict.DROPPED:
        return
    counts = Counter(
        (outcome.stage.name if outcome.stage else outcome.datapath, reason_text(outcome, stages, names))
        for outcome in trace.outcomes
        if outcome.verdict is Verdict.DROPPED
    )
    drops = [
        tr("{count} in {stage} ({reason})", count=count, stage=stage, reason=reason)
        for (stage, reason), count in counts.most_common()
    ]
    if drops:
        yield text_for("note.drops", reasons=join_list(drops))


def _stage_notes(stage: ExplainedStage) -> Iterator[str]:
    if "random_backend" in stage.assumption_keys:
        yield EndpointRemark(_random_backend(stage))
    if port := stage.stage.mirror_port:
        yield Remark(tr("A copy goes to the mirror port {port}.", port=port))
    for lossy in lossy_actions([stage]):
        if isinstance(lossy, Meter):
            yield text_for("note.limit", rate=lossy.rate)
        else:
            yield text_for("note.not_evaluated", action=lossy.action, stage=stage.stage.name)
    for assumption, note in _ASSUMPTION_NOTES.items():
        if assumption in stage.assumption_keys:
            yield text_for(note)


def _random_backend(stage: ExplainedStage) -> str:
    action = next((action for action in stage.stage.actions if "backends=" in action), "")
    count = action.partition("backends=")[2].partition(";")[0].count(",") + 1
    if backend := known_value(stage.packet, ("ip4.dst", "ip6.dst")):
        return text_for("note.random_backend", backend=backend, count=count)
    return text_for("note.random_backend_unknown", count=count)


def _unknown_tables(stages: Sequence[ExplainedStage]) -> Iterator[str]:
    if names := dict.fromkeys(stage.stage.name for stage in stages if stage.stage.name and not stage.known):
        yield tr(
            "Unknown tables ({names}): they are from an older, newer or patched OVN.", names=join_list(names)
        )
