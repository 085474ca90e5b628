"""Run ovn-trace in the pod of the southbound leader."""

from __future__ import annotations

import re
import shlex
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import partial

from msgspec.structs import replace

from ko_tui.backend.cluster.chassis import node_names
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.endpoints import Endpoint
from ko_tui.backend.cluster.leader import DatabaseLeader
from ko_tui.backend.cluster.lookup import (
    check_port,
    endpoint_of_port,
    find_endpoint,
    find_source,
    known_names,
    known_port,
    missing_port,
    owner_of_address,
    service_ports,
)
from ko_tui.backend.cluster.node_state import unresponsive_controllers
from ko_tui.backend.cluster.port_bindings import current_bindings, port_bindings
from ko_tui.backend.cluster.runner import CommandRun
from ko_tui.backend.cluster.static_routes import ignored_routes
from ko_tui.backend.cluster.tool_errors import refused_by_follower
from ko_tui.backend.diagnosis.bindings import finished, nodes_passed, read_bindings
from ko_tui.backend.diagnosis.cause import Cause, cause, service_endpoints
from ko_tui.backend.diagnosis.endpoints import conclude, judge_affinity
from ko_tui.backend.diagnosis.next_steps import next_steps
from ko_tui.backend.flows.logical import datapaths
from ko_tui.backend.source import SUBNETS, Cancel
from ko_tui.backend.trace.deciding_packet import trace_deciding_packet, trace_worst_next_hop
from ko_tui.backend.trace.local import (
    compare_with_local,
    copy_notes,
    explain,
    is_doubtful,
    run_local,
    simulate_verdict,
    simulated_alike,
)
from ko_tui.backend.trace.model import (
    Continuation,
    FieldReason,
    ReturnPath,
    TraceFailed,
    TracePlan,
    TraceResult,
)
from ko_tui.backend.trace.nat_gateway import pass_gateway
from ko_tui.backend.trace.next_hop import NoDestinationMac, WrongGateway
from ko_tui.backend.trace.plan import ask_nodes, make_plan, plan_between
from ko_tui.backend.trace.request import OUTPUT_FORMS, OutputForm, TraceRequest, check_request
from ko_tui.backend.trace.simulator_cache import southbound_is_cached
from ko_tui.catalog import text_for
from ko_tui.errors import ClusterError, KoError, UsageError
from ko_tui.i18n import N_, join, tr
from ko_tui.ovn.explain.model import Diagnosis, Remark
from ko_tui.ovn.explain.symbolic_packet import UNKNOWN
from ko_tui.ovn.explain.trace import explain_trace
from ko_tui.ovn.explain.verdict import egress_port, main_outcome, packet_at, remote_zone
from ko_tui.ovn.output.ovn_trace import parse
from ko_tui.ovn.output.trace_model import REMOTE, Outcome, Trace, Verdict, states_for_answer, whole
from ko_tui.ovn.packet import IP_PROTOCOLS, Protocol, split_port
from ko_tui.ovn.simulate.packet_state import Tracker
from ko_tui.util.regex import regex

TRACE_SECONDS = 120  # ovn-trace reads the whole southbound database each time; it has no limit of its own


MARGIN = 10  # seconds more for the exec itself


OUT_OF_MEMORY = 137  # 128 and SIGKILL: of the kernel, or of timeout(1) when the time is up as well


_KILLED = (124, OUT_OF_MEMORY)  # timeout(1)


_VIEW_TITLE = regex(r"^# (Detailed|Summary|Minimal) trace\.\n", re.MULTILINE)


_OTHER_DATAPATH = "microflow does not specify ingress port"
"""What ovn-trace prints when it took a router of the switch's name. With no name it finds the switch by the port."""


def _run_ovn_trace(
    cluster: Cluster, plan: TracePlan, cancel: Cancel | None
) -> tuple[str, CommandRun, DatabaseLeader, TracePlan]:
    """Return the detailed trace, the run, where it was, and the plan that it had."""

    def argv_for(leader: DatabaseLeader) -> tuple[str, ...]:
        tool, *words = plan.ovn_trace
        words = words if leader.certain else ["--no-leader-only", *words]
        return ("timeout", "-k", "2", str(TRACE_SECONDS), tool, *words)

    run, leader = cluster.run_on_leader("sb", argv_for, timeout=TRACE_SECONDS + MARGIN, cancel=cancel)
    if plan.packet.datapath and _OTHER_DATAPATH in run.stdout + run.stderr:
        return _run_ovn_trace(cluster, replace(plan, packet=replace(plan.packet, datapath="")), cancel)
    return _split_views(run.stdout, plan.request.views)[0], run, leader, plan


def _split_views(text: str, views: Sequence[OutputForm]) -> tuple[str, str]:
    """Return what ovn-trace printed as a detailed trace alone, and as ``views`` alone."""
    head, *parts = _VIEW_TITLE.split(text)
    if not parts:
        return text, text
    printed = dict(zip(map(str.lower, parts[::2]), parts[1::2], strict=True))
    chosen = [
        f"# {view.capitalize()} trace.\n" * (len(views) > 1) + printed.get(view, "")
        for view in OUTPUT_FORMS
        if view in views
    ]
    return head + printed.get("detailed", ""), head + "".join(chosen)


def check_trace(trace: Trace, run: CommandRun) -> None:
    """Raise TraceFailed unless the run gave a trace.

    ovn-trace reports errors on standard output with status 0, and may abort on a signal.
    """
    stderr = " ".join(run.stderr.split())[-400:]
    by_hand = tr("Try it by hand: {run}", run=run.kubectl())
    seconds = run.duration_ms / 1000
    if run.exit_code in _KILLED:
        in_time = run.exit_code == OUT_OF_MEMORY and run.duration_ms < TRACE_SECONDS * 1000
        if in_time:
            raise TraceFailed(
                tr(
                    "ovn-trace was killed (signal 9) after {seconds:.0f} s in {pod}, most "
                    "likely by the container's memory limit.",
                    seconds=seconds,
                    pod=run.pod,
                ),
                tr(
                    "It loads the whole southbound database, and its memory grows without "
                    "limit in a routing loop. --engine local traces in ko-tui and stops at "
                    "a loop."
                ),
            )
        raise TraceFailed(
            tr(
                "ovn-trace did not finish within {trace_seconds} s in {pod}.",
                trace_seconds=TRACE_SECONDS,
                pod=run.pod,
            ),
            tr("It loads the whole southbound database each time: on a large cluster use --engine local."),
        )
    if run.exit_code not in (0, None):
        status = run.exit_code or 0
        signal = tr(" (signal {status})", status=status - 128) if status > 128 else ""
        what = tr(
            "ovn-trace ended with status {status}{signal} in {pod}: {stderr_}",
            status=status,
            signal=signal,
            pod=run.pod,
            stderr_=stderr,
        )
        raise TraceFailed(what, by_hand)
    if not any(True for _ in trace.stages()):
        words = "; ".join(trace.errors) or stderr or tr("it printed nothing")
        check_port(words)
        raise TraceFailed(tr("ovn-trace in {pod}: {words}", pod=run.pod, words=words), by_hand)
