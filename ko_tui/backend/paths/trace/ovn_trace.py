"""Run ovn-trace(8) in the pod of a southbound follower, and check its output."""

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.runner import CommandRun
from ko_tui.backend.access.replicas.followers import run_on_follower
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.model.names.lookup import check_port
from ko_tui.backend.paths.trace.model import TraceFailedError, TracePlan
from ko_tui.ovn.output.trace_model import Trace
from ko_tui.texts.i18n import tr

TRACE_SECONDS = (
    120  # ovn-trace reads the whole southbound database each time, and has no time limit of its own
)
MARGIN = 10  # further seconds for the exec itself
_TIMED_OUT = 124  # the exit status of timeout(1)
_KILLED = 137  # SIGKILL: from the kernel's OOM killer, or from timeout(1) after the time limit
# Printed if a router has the name of the switch. Without a name, ovn-trace finds the switch by the port.
_OTHER_DATAPATH = "microflow does not specify ingress port"


class OvnTraceRun(Struct, frozen=True):
    """A run of ovn-trace. ``plan`` is the one that it ran with."""

    plan: TracePlan
    run: CommandRun


def run_ovn_trace(cluster: Cluster, plan: TracePlan, cancel: Cancel | None) -> OvnTraceRun:
    """Run ovn-trace for a plan. Raises ClusterError if it cannot be started."""
    argv = ("timeout", "-k", "2", str(TRACE_SECONDS), *plan.ovn_trace_on_any_member)
    run = run_on_follower(cluster, "sb", argv, timeout=TRACE_SECONDS + MARGIN, cancel=cancel)
    if plan.packet.datapath and _OTHER_DATAPATH in run.stdout + run.stderr:
        return run_ovn_trace(cluster, replace(plan, packet=replace(plan.packet, datapath="")), cancel)
    return OvnTraceRun(plan, run)


def check_trace(trace: Trace, run: CommandRun) -> None:
    """Raise TraceFailedError or NotTraceableError unless the run gave a trace.

    ovn-trace reports errors on standard output with status 0, and may abort on a signal.
    """
    if run.exit_code in (_TIMED_OUT, _KILLED):
        raise _killed(run)
    stderr = " ".join(run.stderr.split())[-400:]
    by_hand = tr("Try it manually: {run}", run=run.kubectl())
    if status := run.exit_code:
        signal = tr(" (signal {status})", status=status - 128) if status > 128 else ""
        problem = tr(
            "ovn-trace exited with status {status}{signal} in {pod}: {stderr}",
            status=status,
            signal=signal,
            pod=run.pod,
            stderr=stderr,
        )
        raise TraceFailedError(problem, by_hand)
    if next(trace.stages(), None) is None:
        message = "; ".join(trace.errors) or stderr or tr("no output")
        check_port(message)
        raise TraceFailedError(tr("ovn-trace in {pod}: {words}", pod=run.pod, words=message), by_hand)


def _killed(run: CommandRun) -> TraceFailedError:
    seconds = run.duration_ms / 1000
    if run.exit_code == _KILLED and seconds < TRACE_SECONDS:
        return TraceFailedError(
            tr(
                "ovn-trace was killed (signal 9) after {seconds:.0f} s in {pod}, most "
                "likely by the container's memory limit.",
                seconds=seconds,
                pod=run.pod,
            ),
            tr(
                "It loads the whole southbound database, and its memory grows without "
                "limit in a routing loop. --engine local traces in ko-tui and stops at a loop."
            ),
        )
    return TraceFailedError(
        tr(
            "ovn-trace did not finish within {trace_seconds} s in {pod}.",
            trace_seconds=TRACE_SECONDS,
            pod=run.pod,
        ),
        tr("It loads the whole southbound database each time: on a large cluster use --engine local."),
    )
