"""Make the report of a finished trace, for the command line, MCP and an export as JSON."""

from __future__ import annotations

from collections.abc import Iterable
from datetime import UTC, datetime
from typing import Any

from msgspec import UNSET, UnsetType

from ko_tui.backend.access.cluster.runner import CommandRun
from ko_tui.backend.access.source import SourceInfo
from ko_tui.backend.commands.trace.reports import (
    CommandRecord,
    ContinuationRecord,
    LookupRecord,
    OpenFlowRecord,
    PassRecord,
    ReplyRecord,
    TraceOrigin,
    TraceReport,
)
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.outcome import LOST_REPLY
from ko_tui.backend.paths.trace.model import Continuation, ReturnPath, TraceResult
from ko_tui.backend.paths.trace.ofproto_model import DatapathTrace, NodePass, TableLookup
from ko_tui.ovn.explain.model import ExplainedTrace
from ko_tui.ovn.explain.to_json import to_json


def trace_report(result: TraceResult, info: SourceInfo | None, taken_at: float) -> TraceReport:
    """Return the report of a trace, with its reply and its OpenFlow trace if it has them.

    ``info`` describes the cluster, and ``taken_at`` is in time.time() seconds.
    """
    path = result.return_path
    parts = (*result.parts, *path.result.parts) if path is not None else result.parts
    fields = explained_fields(result.whole)
    fields["flow"] = result.flows.trace.flow
    fields["commands"] = _commands(run for part in parts for run in part.commands)
    fields["headline"] = result.headline
    return TraceReport(
        ok=result.works,
        findings=[*filter(None, [result.lost_reply]), *_findings(result)],
        outcome=result.outcome,
        reason=LOST_REPLY if result.lost_reply else _reason_key(result),
        attempt=result.attempt or UNSET,
        counts=result.counts or UNSET,
        steps=result.whole.steps,
        traced=_origin(result, info, taken_at),
        continued=_continuation(result.continued),
        answer=_reply(path),
        openflow=_openflow(result.datapath),
        trace=result,
        **fields,
    )


def explained_fields(explained: ExplainedTrace) -> dict[str, Any]:
    """Return the fields of a :class:`FlowsReport` for an explained trace."""
    return {name: value for name, value in to_json(explained).items() if name != "schema"} | {
        "explained": explained
    }


def _findings(result: TraceResult) -> list[Finding]:
    """Return the findings of all parts. Those of the last come first, since it decides."""
    diagnoses = (part.diagnosis for part in reversed(result.parts))
    return [finding for diagnosis in diagnoses for finding in (*diagnosis.findings, *diagnosis.causes)]


def _reason_key(result: TraceResult) -> str:
    if key := result.parts[-1].diagnosis.reason_key:
        return key
    # The shown endpoint of a Service is one that fails, if any does. If its request arrives, its reply is lost.
    return LOST_REPLY if any(result.flows.endpoints.values()) else ""


def _origin(result: TraceResult, info: SourceInfo | None, taken_at: float) -> TraceOrigin:
    return TraceOrigin(
        line=result.plan.request.line(),
        cluster=info.label if info is not None else "",
        saved_at=info.taken_at if info is not None else "",
        at=datetime.fromtimestamp(taken_at, UTC).strftime("%Y-%m-%dT%H:%M:%SZ"),
        engine=result.engine,
        duration_ms=round(result.duration_ms, 1),
        datapath=result.plan.packet.datapath,
        microflow=result.plan.packet.microflow(),
        recorded_at=result.recorded_at or UNSET,
    )


def _continuation(continued: Continuation | None) -> ContinuationRecord | UnsetType:
    if continued is None:
        return UNSET
    packet = continued.result.plan.packet
    return ContinuationRecord(packet.datapath, packet.microflow())


def _reply(path: ReturnPath | None) -> ReplyRecord | UnsetType:
    return UNSET if path is None else ReplyRecord(not path.why, path.why, path.result.plan.request.line())


def _openflow(trace: DatapathTrace | None) -> OpenFlowRecord | UnsetType:
    if trace is None:
        return UNSET
    return OpenFlowRecord(
        agrees=trace.agrees,
        summary=trace.summary,
        stages=trace.stages,
        notes=trace.notes,
        stages_met=trace.compared,
        findings=trace.findings,
        passes=[_node_pass(node_pass) for node_pass in trace.passes],
        commands=_commands(trace.commands),
    )


def _node_pass(node_pass: NodePass) -> PassRecord:
    return PassRecord(
        node=node_pass.node,
        in_port=node_pass.in_port,
        port=node_pass.port,
        flow=node_pass.flow,
        why=node_pass.continuation,
        end=node_pass.end,
        ends=node_pass.end_text,
        actions=node_pass.actions,
        slow_path=node_pass.slow_path,
        lookups=[_lookup(lookup) for lookup in node_pass.lookups],
    )


def _lookup(lookup: TableLookup) -> LookupRecord:
    return LookupRecord(
        bridge=lookup.bridge,
        depth=lookup.depth,
        stage=lookup.stage,
        logical=lookup.logical,
        fit=lookup.fit,
        why=lookup.fit_reason,
        table=lookup.rule.table,
        priority=lookup.rule.priority,
        match=lookup.rule.match,
        no_match=lookup.rule.no_match,
        actions=lookup.rule.actions,
        switch_pass=lookup.block_index,
        logical_match=lookup.match,
        cookie=lookup.uuid,
        trace_stage=lookup.stage_index,
    )


def _commands(runs: Iterable[CommandRun]) -> list[CommandRecord]:
    return [
        CommandRecord(
            tool=run.tool,
            argv=run.argv,
            exit_code=run.exit_code,
            pod=f"{run.pod.namespace}/{run.pod.name}",
            container=run.pod.container,
            kubectl=run.kubectl(),
            duration_ms=round(run.duration_ms, 1),
        )
        for run in runs
    ]
