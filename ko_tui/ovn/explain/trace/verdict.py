"""The verdict of a trace: its main outcome, the packet at that point, and the sentences that report it."""

from collections.abc import Mapping, Sequence

from ko_tui.ovn.explain.catalogue import section_text
from ko_tui.ovn.explain.labels import verdict_port_label
from ko_tui.ovn.explain.model import ExplainedStage
from ko_tui.ovn.explain.objects import ObjectNames
from ko_tui.ovn.explain.priorities import purpose_of
from ko_tui.ovn.explain.trace.symbolic_packet import UNKNOWN
from ko_tui.ovn.explain.wording import join_list
from ko_tui.ovn.output.trace_model import Block, Outcome, Stage, Trace
from ko_tui.ovn.reason import NOT_IN_TEXT, Reason
from ko_tui.ovn.verdict import Verdict
from ko_tui.texts.catalog import text_for
from ko_tui.texts.i18n import N_, tr

MAX_NAMED_PORTS = 5  # of a flooded packet; the others are counted
_DROPPED_BY = {
    Reason.ACL: N_("Dropped on {datapath} in {stage} by an ACL."),
    Reason.POLICY: N_("Dropped on {datapath} in {stage} by a router policy."),
}


def main_outcome(trace: Trace) -> Outcome | None:
    """Return the first outcome that has the verdict of the whole trace, or None."""
    return next((outcome for outcome in trace.outcomes if outcome.verdict is trace.verdict), None)


def packet_at(outcome: Outcome, stages: Sequence[ExplainedStage]) -> Mapping[str, str]:
    """Return the packet's fields and registers where a branch ended; empty if it ended outside of a stage."""
    return next((explained.packet for explained in stages if explained.stage is outcome.stage), {})


def known_value(packet: Mapping[str, str], fields: Sequence[str]) -> str:
    """Return the value of the first of these fields that is known, or ""."""
    return next((packet[name] for name in fields if packet.get(name, UNKNOWN) != UNKNOWN), "")


def next_hop(outcome: Outcome, stages: Sequence[ExplainedStage]) -> str:
    """Return the router's next hop where a branch ended; "" if it is unknown."""
    return known_value(packet_at(outcome, stages), outcome.stage.layout.next_hops) if outcome.stage else ""


def egress_port(outcome: Outcome, stages: Sequence[ExplainedStage]) -> str:
    """Return the output port of a branch that ended in an egress pipeline; else ""."""
    block = next((explained.block for explained in stages if explained.stage is outcome.stage), None)
    return block.outport if block is not None and block.pipeline == "egress" else ""


def remote_zone(outcome: Outcome) -> str:
    """Return the availability zone behind a port of a transit switch, which Kube-OVN names SWITCH-ZONE; else ""."""
    prefix = f"{outcome.datapath}-"
    return outcome.port.removeprefix(prefix) if outcome.datapath and outcome.port.startswith(prefix) else ""


def headline(
    trace: Trace, outcome: Outcome | None, decided: Stage | None, reason: str, names: ObjectNames
) -> str:
    """Return one sentence with what happened to the packet. ``reason`` is the ``reason_text`` of the outcome."""
    if outcome is None:
        return _headline_without_outcome(trace)
    port = verdict_port_label(outcome.port, names)
    match outcome.verdict:
        case Verdict.DELIVERED:
            return _delivered_headline(
                [verdict_port_label(output, names) for output in dict.fromkeys(trace.outputs)]
            )
        case Verdict.REPLIED if outcome.port:
            return tr("OVN answered {port}: {reason}.", port=port, reason=reason)
        case Verdict.REPLIED:
            return tr("OVN answered: {reason}.", reason=reason)
        case Verdict.CONTROLLER:
            return tr("Sent to ovn-controller: {reason}.", reason=reason)
        case Verdict.DROPPED:
            return _dropped_headline(outcome, decided, port, reason)
    return _open_headline(outcome) or _error_headline(trace)


def _headline_without_outcome(trace: Trace) -> str:
    if trace.tool_is_too_old:
        return tr("No verdict: ovn-trace is older than the database. Use the one from ovn-northd's release.")
    if trace.errors and "not specify ingress port" in trace.errors[0]:
        return tr(
            "No verdict: the datapath does not have the packet's port. Run ovn-trace without the "
            "datapath's name."
        )
    has_path = any(isinstance(node, Block | Stage) for node in trace.children)
    if trace.flow and not has_path and not trace.errors:
        return tr(
            "The trace has a packet but no path. ovn-trace --minimal prints nothing else when the "
            "packet reaches no port: run it with --detailed."
        )
    return _error_headline(trace)


def _error_headline(trace: Trace) -> str:
    return (
        tr("ovn-trace error: {message}", message=trace.errors[0])
        if trace.errors
        else tr("The trace has no result.")
    )


def _delivered_headline(ports: list[str]) -> str:
    if len(ports) == 1:
        return tr("OVN forwards the packet to {ports}.", ports=ports[0])
    named = ports[:MAX_NAMED_PORTS]
    if len(ports) > MAX_NAMED_PORTS:
        named.append(tr("and {count} more", count=len(ports) - MAX_NAMED_PORTS))
    return tr("OVN forwards the packet to {count} ports: {ports}.", count=len(ports), ports=join_list(named))


def _dropped_headline(outcome: Outcome, decided: Stage | None, port: str, reason: str) -> str:
    datapath = outcome.datapath
    if outcome.reason in NOT_IN_TEXT:
        return tr("Dropped because {reason}.", reason=reason)
    if not (decided or outcome.port or datapath):
        return tr("Dropped: {reason}.", reason=reason)
    if decided is None and outcome.port:
        return tr(
            "Dropped on {datapath} on the way out to {port}: {reason}.",
            datapath=datapath,
            port=port,
            reason=reason,
        )
    if decided is None:
        return tr("Dropped on {datapath}: {reason}.", datapath=datapath, reason=reason)
    stage = decided.name or tr("table {table}", table=decided.table)  # a table without flows has no name
    if not datapath:
        return tr("Dropped in {stage}: {reason}.", stage=stage, reason=reason)
    if outcome.reason is Reason.REJECT:
        return tr("Rejected by an ACL on {datapath} in {stage}.", datapath=datapath, stage=stage)
    if outcome.reason is Reason.ONLY_PING:
        return tr(
            "Rejected on {datapath} in {stage}: {reason}.", datapath=datapath, stage=stage, reason=reason
        )
    if outcome.reason in _DROPPED_BY and reason == section_text("outcomes", outcome.reason):
        return tr(_DROPPED_BY[outcome.reason], datapath=datapath, stage=stage)
    return tr("Dropped on {datapath} in {stage}: {reason}.", datapath=datapath, stage=stage, reason=reason)


def _open_headline(outcome: Outcome) -> str:
    """Return why a trace has no verdict; "" if the outcome has no known reason."""
    if outcome.reason is Reason.REMOTE:
        return _remote_headline(outcome)
    if outcome.reason is Reason.IMPOSSIBLE_STATE:
        return tr("No verdict: the trace has an impossible connection state, both new and established.")
    if outcome.reason is Reason.GATEWAY_SNAT:
        return tr(
            "No verdict: ovn-trace stops at the source NAT of router {datapath}, and the packet continues.",
            datapath=outcome.datapath,
        )
    if outcome.reason is Reason.NO_PORT:
        return tr(
            "No verdict: the datapath does not have the packet's port. Run ovn-trace without the "
            "datapath's name."
        )
    if outcome.reason is not Reason.UNFINISHED:
        return ""
    if outcome.stage is None:
        return text_for("note.partial")
    return tr("The trace is incomplete: it ends in {stage}.", stage=outcome.stage.name)


def _remote_headline(outcome: Outcome) -> str:
    if not outcome.datapath:
        return tr(
            "The packet leaves via {port} for another availability zone (OVN interconnection).",
            port=outcome.port,
        )
    if zone := remote_zone(outcome):
        return tr(
            "The packet leaves {datapath} via {port} for availability zone {zone} (OVN interconnection).",
            datapath=outcome.datapath,
            port=outcome.port,
            zone=zone,
        )
    return tr(
        "The packet leaves {datapath} via {port} for another availability zone (OVN interconnection).",
        datapath=outcome.datapath,
        port=outcome.port,
    )


def deciding_flow(outcome: Outcome | None) -> str:
    """Return a sentence with the flow that dropped the packet and its use in Kube-OVN; "" if no flow dropped it."""
    if outcome is None or outcome.verdict is not Verdict.DROPPED or outcome.reason in NOT_IN_TEXT:
        return ""
    flow = outcome.decided
    if flow is None or flow.no_match or flow.priority is None:
        return ""
    match = tr("any packet") if flow.match == "1" else flow.match
    if flow.uuid:
        text = tr(
            "Deciding flow: {match}, priority {priority}, uuid {uuid}.",
            match=match,
            priority=flow.priority,
            uuid=flow.uuid,
        )
    else:
        text = tr("Deciding flow: {match}, priority {priority}.", match=match, priority=flow.priority)
    purpose = purpose_of(flow)
    return (
        tr('{text} In Kube-OVN, this priority means "{purpose}".', text=text, purpose=purpose)
        if purpose
        else text
    )
