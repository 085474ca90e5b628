"""Run ovn-trace in the pod of the southbound leader."""

from __future__ import annotations

import re
from collections.abc import Sequence

from msgspec.structs import replace

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.leader import DatabaseLeader
from ko_tui.backend.cluster.lookup import (
    check_port,
)
from ko_tui.backend.cluster.runner import CommandRun
from ko_tui.backend.source import Cancel
from ko_tui.backend.trace.model import (
    TraceFailed,
    TracePlan,
)
from ko_tui.backend.trace.request import OUTPUT_FORMS, OutputForm
from ko_tui.i18n import tr
from ko_tui.ovn.output.trace_model import Trace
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
