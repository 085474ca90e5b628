"""The rest of the path of a packet that waits for the ARP or ND reply of its next hop.

ovn-trace ends such a packet at the request. ovn-controller keeps it and sends it on when the reply arrives, so the
simulator traces it once more with an assumed MAC binding.
"""

from __future__ import annotations

from msgspec.structs import replace

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.diagnosis.bindings import nodes_passed, read_bindings
from ko_tui.backend.source import Cancel
from ko_tui.backend.trace.local import run_local
from ko_tui.backend.trace.model import TraceResult
from ko_tui.backend.trace.simulator_cache import southbound_is_cached
from ko_tui.errors import KoError
from ko_tui.i18n import tr
from ko_tui.ovn.explain.model import ExplainedStage, ExplainedTrace
from ko_tui.ovn.explain.symbolic_packet import UNKNOWN
from ko_tui.ovn.explain.verdict import main_outcome, next_hop
from ko_tui.ovn.output.trace_model import Outcome, Verdict
from ko_tui.ovn.simulate.options import ASSUMED_MAC


def add_path_after_reply(cluster: Cluster, result: TraceResult, *, cancel: Cancel | None = None) -> None:
    """Set ``resumed`` of a trace that waits for a next hop outside of OVN, and name the assumption in its headline.

    The verdict stays unknown, since the next hop may not reply. Nothing is added unless the southbound contents are
    here already.
    """
    explained = result.explained
    waiting = main_outcome(explained.trace)
    if (
        result.works is not None
        or waiting is None
        or waiting.reason != "resolve"
        or not southbound_is_cached(cluster)
    ):
        return
    resumed = _trace_with_reply(cluster, result, cancel)
    end = main_outcome(resumed.trace) if resumed is not None else None
    if resumed is None or end is None or not _leaves_or_is_refused(end):
        return
    rest = _stages_after(waiting, explained, resumed)
    if rest:
        explained.resumed = replace(resumed, stages=rest)
        explained.headline = _headline(next_hop(waiting, explained.stages), resumed, end)


def _trace_with_reply(cluster: Cluster, result: TraceResult, cancel: Cancel | None) -> ExplainedTrace | None:
    plan = replace(result.plan, next_hop_replies=True)
    try:
        resumed = run_local(cluster, plan, cancel=cancel, real=lambda: result.explained.trace.text).explained
    except KoError:
        return None
    resumed.nodes = nodes_passed(cluster, resumed, plan.packet.inport, read_bindings(cluster))
    return resumed


def _leaves_or_is_refused(end: Outcome) -> bool:
    """Return whether the end does not depend on the assumed MAC address, which no logical port has."""
    return (
        end.port_type == "localnet" if end.verdict is Verdict.DELIVERED else end.reason in ("acl", "reject")
    )


def _stages_after(
    waiting: Outcome, original: ExplainedTrace, resumed: ExplainedTrace
) -> list[ExplainedStage]:
    """Return the stages that follow the wait; none if the second trace took other flows before it."""
    index = next(index for index, stage in enumerate(original.stages) if stage.stage is waiting.stage)
    flows = [[stage.stage.uuid for stage in trace.stages[:index]] for trace in (original, resumed)]
    if flows[0] != flows[1]:
        return []
    rest = resumed.stages[index + 1 :]
    for stage in rest:
        stage.assumed = True
        for packet in (stage.packet, stage.packet_before):
            if packet.get("eth.dst") == ASSUMED_MAC:
                packet["eth.dst"] = UNKNOWN
    return rest


def _headline(hop: str, resumed: ExplainedTrace, end: Outcome) -> str:
    protocol = "ND" if ":" in hop else "ARP"
    if end.verdict is not Verdict.DELIVERED:
        return tr(
            "Waits for the {protocol} reply of next hop {hop}. Assuming that it replies, the packet "
            "is dropped: {reason}.",
            hop=hop,
            protocol=protocol,
            reason=resumed.reason,
        )
    packet = resumed.last_packet
    source = packet.get("ip4.src") or packet.get("ip6.src")
    return tr(
        "Leaves to {subnet} with source {source}, assuming that next hop {hop} replies to "
        "{protocol}. Its MAC address is not known yet.",
        hop=hop,
        protocol=protocol,
        subnet=end.datapath,
        source=source,
    )
