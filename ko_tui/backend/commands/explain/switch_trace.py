"""Explain an ``ofproto/trace``: its verdict with the reason, and each pass through the switch."""

from collections.abc import Sequence
from itertools import islice
from typing import ClassVar

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.ovn.explain.openflow.datapath_actions import describe_datapath_actions
from ko_tui.ovn.explain.openflow.lookups import LookupRow, explain_lookups
from ko_tui.ovn.explain.openflow.trace_reason import TraceReason, controller_reason, drop_reason
from ko_tui.ovn.explain.openflow.trace_tables import fitting_releases
from ko_tui.ovn.output import ofproto_trace
from ko_tui.ovn.output.ofproto_trace import OfBlock, OfRule, OfTrace, OfVerdict
from ko_tui.ovn.output.sections import Section
from ko_tui.ovn.ovs_flow import connection_fields, match_fields, read_flow
from ko_tui.ovn.reason import Reason, SwitchReason
from ko_tui.ovn.versions import KNOWN, OvnVersion
from ko_tui.texts.catalog import find_text, text_for
from ko_tui.texts.i18n import N_, tr

_HEADLINES = {
    OfVerdict.OUTPUT: N_("Sent out of {ports}"),
    OfVerdict.TUNNEL: N_("Sent through a tunnel to another node, where the receiver's ACLs decide"),
    OfVerdict.CONTROLLER: N_("Sent to ovn-controller"),
    OfVerdict.DROPPED: N_("Dropped by the switch"),
    OfVerdict.UNFINISHED: N_("Incomplete trace: the packet passes through the switch once more"),
    OfVerdict.UNKNOWN: N_("The trace shows no result"),
}


class SwitchPass(Struct, frozen=True):
    """One pass of a packet through the switch. ``words`` describes each of its ``datapath_actions``."""

    bridge: str
    flow: str
    datapath_actions: str
    words: Sequence[str]
    flows: Sequence[LookupRow]
    recirculation: str  # its ID, if the pass resumes one
    resumed_because: str


class ExplainedSwitchTrace(Struct, frozen=True):
    """An explained ``ofproto/trace``. ``reason`` is the key of why it ends, or "".

    Its tables are named by the ``releases``: the one that was given, else all that fit. ``fitting`` has the latter.
    """

    verdict: OfVerdict
    headline: str
    reason: str
    next_step: str
    outputs: Sequence[str]
    slow_path: Sequence[str]
    passes: Sequence[SwitchPass]
    releases: Sequence[OvnVersion]
    fitting: Sequence[OvnVersion]
    has_failed: bool
    trace: OfTrace

    not_in_json: ClassVar[tuple[str, ...]] = ("fitting", "has_failed", "trace")

    @property
    def packet(self) -> str:
        """The traced packet in OpenFlow's spelling."""
        return next((switch_pass.flow for switch_pass in self.passes if switch_pass.flow), "")


def explain_switch_trace(
    section: Section, version: OvnVersion | None, possible: Sequence[OvnVersion] = KNOWN
) -> ExplainedSwitchTrace | None:
    """Explain an ``ofproto/trace``. Return None for other text, unless a command printed it: then it is an error.

    Without a ``version``, its release is one of the ``possible`` ones.
    """
    trace = ofproto_trace.parse(section.text)
    blocks = [block for block in trace.blocks if block.flow or block.datapath_actions or block.rules]
    if not blocks and not section.command:
        return None
    fitting = [release for release in fitting_releases(lookups_of(trace)) if release in possible]
    releases = [version] if version else fitting
    lookups = explain_lookups(lookups_of(trace), releases)
    remaining = iter(lookups)
    reason = _reason(trace, lookups)
    headline = _reason_headline(reason) if reason else _headline(trace)
    next_step = _next_step(trace, reason)
    if _is_truncated(trace):
        headline = _truncated_headline(lookups)
        next_step = tr('Provide the whole output, up to its last "Datapath actions" line.')
    if fields := _missing_connection(trace):
        trace = replace(trace, verdict=OfVerdict.UNKNOWN, drop_reason="", outputs=[])
        reason = None
        headline = tr(
            "No verdict: the trace skips the load balancer, because it lacks the connection's port."
        )
        next_step = tr("Add this to the packet, and trace it again: {fields}", fields=fields)
    return ExplainedSwitchTrace(
        verdict=trace.verdict,
        headline=headline,
        reason=reason.key if reason else "",
        next_step=next_step,
        outputs=trace.outputs,
        slow_path=trace.slow_path,
        passes=[_switch_pass(block, list(islice(remaining, len(block.rules)))) for block in blocks],
        releases=releases,
        fitting=fitting,
        has_failed=reason.is_loss if reason else trace.verdict in (OfVerdict.DROPPED, OfVerdict.UNKNOWN),
        trace=trace,
    )


def _reason(trace: OfTrace, lookups: Sequence[LookupRow]) -> TraceReason | None:
    flow = next((block.flow for block in reversed(trace.blocks) if block.flow), "")
    if trace.verdict is OfVerdict.CONTROLLER:
        return controller_reason(lookups, flow)
    if trace.drop_reason not in ("drop", "no_match"):
        return None
    end = next(number for number, rule in enumerate(lookups_of(trace), 1) if rule is trace.last)
    return drop_reason(lookups[:end], flow)


def _is_truncated(trace: OfTrace) -> bool:
    """Return whether the text ends within a pass, before anything decides the verdict."""
    if trace.verdict not in (OfVerdict.UNKNOWN, OfVerdict.UNFINISHED) or not trace.blocks:
        return False
    last = trace.blocks[-1]
    return bool(last.rules or last.flow or last.recirculation) and not last.datapath_actions


def _truncated_headline(lookups: Sequence[LookupRow]) -> str:
    if not lookups:
        return tr("Incomplete trace: the text ends before the first table.")
    return tr("Incomplete trace: the text ends in {place}.", place=_place(lookups[-1]))


def _place(lookup: LookupRow) -> str:
    if lookup.stage:
        return tr("{stage} (table {table})", stage=lookup.stage, table=lookup.table)
    return tr("table {table}", table=lookup.table)


def _reason_headline(reason: TraceReason) -> str:
    return tr(
        "Dropped in {place}: {reason}." if reason.is_loss else "Sent to ovn-controller in {place}: {reason}.",
        place=_place(reason.lookup),
        reason=reason.text,
    )


def _next_step(trace: OfTrace, reason: TraceReason | None) -> str:
    if reason is None:
        return find_text(f"openflow.next.{trace.drop_reason}") or ""
    if reason.key == Reason.TTL and match_fields(reason.lookup.match).get("nw_ttl") == "0":
        return tr(
            "A TTL of 0 is the default of ofproto/trace. Add nw_ttl=64 to the packet, and trace it again."
        )
    if reason.key == Reason.NO_ROUTE:
        return tr("List the routes: {command}", command="ko-tui nbctl lr-route-list ROUTER")
    return text_for("openflow.next.input_port") if reason.key == SwitchReason.UNKNOWN_PORT else ""


def _switch_pass(block: OfBlock, lookups: Sequence[LookupRow]) -> SwitchPass:
    actions = describe_datapath_actions(block.datapath_actions)
    return SwitchPass(
        block.bridge,
        block.flow,
        block.datapath_actions,
        actions,
        lookups,
        block.recirculation,
        block.resumed_because,
    )


def _missing_connection(trace: OfTrace) -> str:
    """Return the fields without which the trace has missed a load balancer; "" if it has missed none."""
    if not ofproto_trace.misses_load_balancer(trace):
        return ""
    protocol, fields = read_flow(next((block.flow for block in trace.blocks if block.flow), ""))
    transport = protocol.removesuffix("6")
    return connection_fields(transport, fields.get(f"{transport}_dst", "PORT"))


def lookups_of(trace: OfTrace) -> list[OfRule]:
    """Return the table lookups of all passes."""
    return [rule for block in trace.blocks for rule in block.rules]


def _headline(trace: OfTrace) -> str:
    if trace.drop_reason == SwitchReason.NO_OPTION:
        return tr(
            "No verdict: the packet comes from a tunnel, and the trace lacks its logical ports "
            "(tun_metadata0)"
        )
    if trace.drop_reason:
        return tr("Dropped by Open vSwitch: {reason}.", reason=describe_drop(trace))
    headline = tr(_HEADLINES[trace.verdict], ports=", ".join(trace.outputs))
    return f"{headline}: {trace.problem}" if trace.problem else headline


def describe_drop(trace: OfTrace) -> str:
    """Return why the switch drops the packet, as part of a sentence."""
    table = trace.last.table if trace.last is not None else 0
    return text_for(
        f"openflow.why.{trace.drop_reason}", table=table, address=trace.tunnel_to, message=trace.problem
    )
