"""Explain the outputs of Open vSwitch: ``dump-flows``, ``ofproto/trace`` and ``dpctl/dump-flows``."""

from __future__ import annotations

from collections.abc import Sequence
from typing import ClassVar

from msgspec import Struct
from msgspec.structs import asdict, replace

from ko_tui.ovn.explain.openflow.datapath_actions import describe_datapath_actions
from ko_tui.ovn.explain.openflow.explain import (
    ExplainedOpenFlow,
    describe_other_bridge,
    explain_openflow,
    explain_other_bridge,
    other_bridge,
)
from ko_tui.ovn.explain.openflow.release import guess_release
from ko_tui.ovn.explain.openflow.tables import openflow_table
from ko_tui.ovn.output import datapath_flows, dump_flows, ofproto_trace
from ko_tui.ovn.output.ofproto_trace import OfBlock, OfRule, OfTrace, OfVerdict
from ko_tui.ovn.output.sections import Section
from ko_tui.ovn.ovs_flow import connection_fields, read_flow
from ko_tui.ovn.versions import OvnVersion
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


class LookupRow(ExplainedOpenFlow, frozen=True):
    """A table lookup of an ``ofproto/trace``. ``does`` includes the switch's remarks on the actions."""

    match: str
    no_match: bool
    actions: Sequence[str]

    not_in_json: ClassVar[tuple[str, ...]] = ("matches", "does", "packets")


class ExplainedDump(Struct, frozen=True):
    """The flows of ``ovs-ofctl dump-flows``. Only the dump of a bridge other than br-int has a ``headline``."""

    flows: Sequence[ExplainedOpenFlow]
    version: OvnVersion | None = None
    headline: str = ""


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
    """An explained ``ofproto/trace``."""

    verdict: OfVerdict
    headline: str
    next_step: str
    outputs: Sequence[str]
    slow_path: Sequence[str]
    passes: Sequence[SwitchPass]
    version: OvnVersion | None
    trace: OfTrace

    not_in_json: ClassVar[tuple[str, ...]] = ("version", "trace")

    @property
    def packet(self) -> str:
        """The traced packet in OpenFlow's spelling."""
        return next((switch_pass.flow for switch_pass in self.passes if switch_pass.flow), "")


class DatapathFlowRow(Struct, frozen=True):
    """A flow of the datapath. ``words`` describes each action; ``used`` is in seconds ago, or None for never."""

    match: str
    actions: str
    words: Sequence[str]
    packets: int
    bytes: int
    used: float | None
    source: str


class ExplainedDatapathDump(Struct, frozen=True):
    """The flows of ``dpctl/dump-flows``: what the packets of the last seconds matched."""

    flows: Sequence[DatapathFlowRow]


def explain_dump(section: Section, version: OvnVersion | None) -> ExplainedDump | None:
    """Explain ``ovs-ofctl dump-flows``. Return None if it has no flows."""
    flows = list(dump_flows.parse_dump(section.text))
    bridge = other_bridge(section.text, section.command)
    if bridge is None:
        version = version or guess_release(flows)
        dump = ExplainedDump(list(explain_openflow(flows, version)), version)
    else:
        dump = ExplainedDump(list(explain_other_bridge(flows)), headline=describe_other_bridge(bridge))
    return dump if dump.flows else None


def explain_switch_trace(section: Section, version: OvnVersion | None) -> ExplainedSwitchTrace | None:
    """Explain an ``ofproto/trace``. Return None for other text, unless a command printed it: then it is an error."""
    trace = ofproto_trace.parse(section.text)
    version = version or guess_release(lookups_of(trace))
    explained = explain_openflow(lookups_of(trace), version)
    passes = [
        _switch_pass(block, [next(explained) for _ in block.rules])
        for block in trace.blocks
        if block.flow or block.datapath_actions or block.rules
    ]
    if not passes and not section.command:
        return None
    headline = _headline(trace)
    next_step = _next_step(trace, version)
    if fields := _missing_connection(trace):
        trace = replace(trace, verdict=OfVerdict.UNKNOWN, drop_reason="", outputs=[])
        headline = tr(
            "No verdict: the trace skips the load balancer, because it lacks the connection's port."
        )
        next_step = tr("Add this to the packet, and trace it again: {fields}", fields=fields)
    return ExplainedSwitchTrace(
        verdict=trace.verdict,
        headline=headline,
        next_step=next_step,
        outputs=trace.outputs,
        slow_path=trace.slow_path,
        passes=passes,
        version=version,
        trace=trace,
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


def _switch_pass(block: OfBlock, explained: Sequence[ExplainedOpenFlow]) -> SwitchPass:
    lookups = [
        LookupRow(
            **asdict(flow),
            match=rule.match,
            no_match=rule.no_match,
            actions=rule.actions,
        )
        for rule, flow in zip(block.rules, explained, strict=True)
    ]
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


def _headline(trace: OfTrace) -> str:
    if trace.drop_reason == "no_option":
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


def _next_step(trace: OfTrace, version: OvnVersion | None) -> str:
    if trace.verdict not in (OfVerdict.DROPPED, OfVerdict.UNKNOWN):
        return ""
    last = trace.last
    is_default_drop = trace.drop_reason == "drop" and last is not None and not last.priority
    if is_default_drop and last and "lr_in_ip_routing" in openflow_table(last.table, version).stages:
        return tr(
            "In a router this is table lr_in_ip_routing: it has no route to the destination. List "
            "the routes: ko-tui nbctl lr-route-list ROUTER"
        )
    return find_text(f"openflow.next.{trace.drop_reason}") or ""


def explain_datapath_dump(section: Section) -> ExplainedDatapathDump | None:
    """Explain ``dpctl/dump-flows``. Return None if it has no flows."""
    rows = [
        DatapathFlowRow(
            match=flow.match,
            actions=flow.actions,
            words=describe_datapath_actions("drop" if flow.drops else flow.actions),
            packets=flow.packets,
            bytes=flow.bytes,
            used=flow.used,
            source=flow.raw.strip(),
        )
        for flow in datapath_flows.parse_dump(section.text)
        if flow.known
    ]
    return ExplainedDatapathDump(rows) if rows else None
