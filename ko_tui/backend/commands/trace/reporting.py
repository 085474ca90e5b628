"""Make the report of a finished trace, for the command line, MCP and an export as JSON."""

from collections.abc import Sequence
from typing import Any

from msgspec import UNSET
from msgspec.structs import replace

from ko_tui.backend.access.source import SourceInfo
from ko_tui.backend.commands.trace.reports import (
    HopRecord,
    PathReport,
    TraceOrigin,
    TraceReport,
)
from ko_tui.backend.paths.connection.data import Path
from ko_tui.backend.paths.connection.explanation import why_not
from ko_tui.backend.paths.connection.judge import path_outcome
from ko_tui.backend.paths.connection.model import Connection
from ko_tui.backend.paths.connection.rows import WholePath
from ko_tui.backend.paths.hops import Hop
from ko_tui.backend.paths.trace.ofproto_model import DatapathTrace, OpenFlowFault
from ko_tui.ovn.explain.model import ExplainedStage, ExplainedTrace, without_idle_tiers
from ko_tui.ovn.explain.to_json import stage_json, to_json
from ko_tui.texts.i18n import tr
from ko_tui.util.escaping import utc_time


def trace_report(result: Connection, info: SourceInfo | None, taken_at: float) -> TraceReport:
    """Return the report of a trace, with its reply and its OpenFlow trace if it has them.

    ``info`` describes the cluster, and ``taken_at`` is in seconds since the epoch.
    """
    fields = explained_fields(result.explained)
    fields["flow"] = result.leg.flows.trace.flow
    fields["commands"] = [run for part in result.path.all_legs for run in part.commands]
    fields["headline"] = result.headline
    del fields["verdict"]
    path = WholePath(result)
    if path.reply:
        lost = without_idle_tiers(path.reply.stages)
        fields["stages"] += [stage_json(stage) | {"reply": True} for stage in lost]
    return TraceReport(
        ok=result.works,
        findings=[*result.diagnosis.findings, *result.diagnosis.causes, *result.settings],
        outcome=result.outcome,
        reason=result.diagnosis.reason_key,
        object=result.diagnosis.cause_object or result.diagnosis.deciding.cause,
        attempt=result.attempt or UNSET,
        counts=result.counts or UNSET,
        paths=[_path(path, is_shown=path is result.path) for path in result.paths],
        shared=list(map(_hop, (*result.shared, *result.observed))),
        traced=_origin(result, info, taken_at),
        openflow=_renumbered(result.datapath, path.stages) if result.datapath else UNSET,
        trace=result,
        **fields,
    )


def explained_fields(explained: ExplainedTrace) -> dict[str, Any]:
    """Return the fields of a :class:`FlowsReport` for an explained trace."""
    return {name: value for name, value in to_json(explained).items() if name != "schema"} | {
        "explained": explained
    }


def _renumbered(datapath: DatapathTrace, stages: Sequence[ExplainedStage]) -> DatapathTrace:
    """Return an OpenFlow trace with indexes of the listed stages. An idle tier gets that of the end of its loop."""

    def listed(index: int) -> int:
        return index if index < 0 else len(without_idle_tiers(stages[:index]))

    passes = [
        replace(each, lookups=[replace(one, stage_index=listed(one.stage_index)) for one in each.lookups])
        for each in datapath.passes
    ]
    findings = [
        replace(each, fault=replace(each.fault, stage=listed(each.fault.stage)))
        for each in datapath.findings
        if isinstance(each.fault, OpenFlowFault)
    ]
    return replace(datapath, passes=passes, findings=findings)


def _origin(result: Connection, info: SourceInfo | None, taken_at: float) -> TraceOrigin:
    return TraceOrigin(
        line=result.plan.request.line(),
        cluster=info.label if info is not None else "",
        saved_at=info.taken_at if info is not None else "",
        at=utc_time(taken_at),
        engine=result.leg.engine,
        duration_ms=round(result.leg.duration_ms, 1),
        datapath=result.plan.packet.datapath,
        microflow=result.plan.packet.microflow(),
        recorded_at=result.recorded_at or UNSET,
    )


def _path(path: Path, *, is_shown: bool) -> PathReport:
    request, reply = (
        [_hop(hop) for hop in hops if is_shown or not (hop.stage and hop.passes)]
        for hops in (path.request, path.reply)
    )
    return PathReport(path.endpoint, path_outcome(path), why_not(path), is_shown, request, reply)


def _hop(hop: Hop) -> HopRecord:
    record = HopRecord(
        hop.part,
        hop.place,
        hop.effect,
        hop.basis,
        hop.text
        or (
            hop.finding.title
            if hop.finding
            else hop.unsaved and tr("not in the snapshot: {name}", name=hop.unsaved)
        ),
        UNSET if hop.passes else hop.statement.key,  # type: ignore[for-output]
    )
    return replace(record, text=hop.stage.stage.name, flow=hop.stage.stage.uuid) if hop.stage else record
