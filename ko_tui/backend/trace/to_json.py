"""A finished trace as plain values for JSON (docs/trace-json.md)."""

from __future__ import annotations

from collections.abc import Iterable
from datetime import UTC, datetime
from typing import Any

from ko_tui.backend.cluster.runner import CommandRun
from ko_tui.backend.diagnosis.model import LOST_REPLY
from ko_tui.backend.source import SourceInfo
from ko_tui.backend.trace.model import TraceResult
from ko_tui.backend.trace.ofproto_model import DatapathTrace
from ko_tui.i18n import tr
from ko_tui.ovn.explain.to_json import fields_of, to_json


def trace_json(result: TraceResult, info: SourceInfo | None, taken_at: float) -> dict[str, Any]:
    """Return a trace with its reply and its OpenFlow trace, where there are any.

    ``taken_at`` is in time.time() seconds; ``info`` describes the cluster.
    """
    return_path = result.return_path
    back = return_path.result.parts if return_path is not None else ()
    runs = [run for part in (*result.parts, *back) for run in part.commands]
    document = to_json(result.whole, commands=_commands(runs))
    lost = return_path is not None and return_path.why
    of_endpoint = LOST_REPLY if any(result.explained.endpoints.values()) else ""
    document["reason"] = LOST_REPLY if lost else result.parts[-1].diagnosis.reason_key or of_endpoint
    document["flow"] = result.explained.trace.flow
    document["traced"] = {
        "line": result.plan.request.line(),
        "cluster": info.label if info is not None else "",
        "saved_at": info.taken_at if info is not None else "",
        "at": datetime.fromtimestamp(taken_at, UTC).strftime("%Y-%m-%dT%H:%M:%SZ"),
        "engine": result.engine,
        "duration_ms": round(result.duration_ms, 1),
        "datapath": result.plan.packet.datapath,
        "microflow": result.plan.packet.microflow(),
    }
    if result.continued is not None:
        packet = result.continued.result.plan.packet
        document["continued"] = {
            "cluster": result.continued.result.cluster,
            "datapath": packet.datapath,
            "microflow": packet.microflow(),
        }
    if return_path is not None:
        if lost:
            document["headline"] = tr("Delivered, but the reply is lost: {reason}", reason=lost)
        document["answer"] = {
            "comes_back": not return_path.why,
            "why": return_path.why,
            "line": return_path.result.plan.request.line(),
        }
    if result.datapath is not None:
        document["openflow"] = datapath_json(result.datapath)
    return document


def datapath_json(trace: DatapathTrace) -> dict[str, Any]:
    """Return an OpenFlow trace."""
    return {
        **fields_of(trace, "agrees summary stages notes"),
        "stages_met": trace.compared,
        "findings": [
            {**fields_of(each, "title what next_step"), "stage": each.at} for each in trace.findings
        ],
        "passes": [
            {
                **fields_of(part, "node in_port port flow why end ends actions slow_path"),
                "lookups": [
                    {
                        **fields_of(step, "bridge depth stage logical fit why"),
                        **fields_of(step.rule, "table priority match no_match actions"),
                        "pass": step.block,
                        "logical_match": step.match,
                        "cookie": step.uuid,
                        "trace_stage": step.at,
                    }
                    for step in part.steps
                ],
            }
            for part in trace.passes
        ],
        "commands": _commands(trace.commands),
    }


def _commands(runs: Iterable[CommandRun]) -> list[dict[str, Any]]:
    return [
        {
            **fields_of(run, "tool argv exit_code"),
            "pod": f"{run.pod.namespace}/{run.pod.name}",
            "container": run.pod.container,
            "kubectl": run.kubectl(),
            "duration_ms": round(run.duration_ms, 1),
        }
        for run in runs
    ]
