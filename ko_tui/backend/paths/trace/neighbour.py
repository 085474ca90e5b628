"""The rest of the path of a packet that waits for the ARP or ND reply of its next hop.

ovn-trace ends such a packet at the request. ovn-controller keeps it and sends it on when the reply arrives, so the
simulator traces it once more with an assumed MAC binding.
"""

from __future__ import annotations

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.model.simulator import southbound_is_cached
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.paths.diagnosis.bindings import place_on_nodes
from ko_tui.backend.paths.diagnosis.traced_packet import TracedPacket
from ko_tui.backend.paths.diagnosis.wording import worded
from ko_tui.backend.paths.hops import with_texts
from ko_tui.backend.paths.trace.local import run_local
from ko_tui.backend.paths.trace.model import Leg
from ko_tui.ovn.effects import Part
from ko_tui.ovn.explain.model import ExplainedStage, ExplainedTrace
from ko_tui.ovn.explain.trace.symbolic_packet import UNKNOWN
from ko_tui.ovn.explain.trace.verdict import main_outcome
from ko_tui.ovn.output.trace_model import Outcome
from ko_tui.ovn.simulate.options import ASSUMED_MAC
from ko_tui.ovn.verdict import Verdict
from ko_tui.texts.i18n import tr


def resumed_after_reply(cluster: Cluster, result: Leg, cancel: Cancel | None) -> Leg:
    """Return a trace that waits for a next hop outside of OVN with the rest of its path, in ``resumed``.

    The verdict stays unknown, since the next hop may not reply. Other traces are returned as they are.
    """
    waiting = result.traced
    if (
        waiting.reason != "resolve"
        or result.end.passes
        or result.end.stops
        or not southbound_is_cached(cluster)
    ):
        return result
    resumed = _trace_with_reply(cluster, result, cancel)
    outcome = main_outcome(resumed.trace) if resumed is not None else None
    if resumed is None or outcome is None or not _is_independent_of_mac(outcome):
        return result
    rest = _stages_after_wait(waiting, resumed)
    if not rest:
        return result
    wait = next((hop for hop in reversed(result.hops) if hop.part is Part.TABLE), result.end)
    assuming = replace(wait.statement, title=_headline(waiting.unresolved_hop, resumed, outcome))
    return replace(
        result,
        flows=replace(result.flows, resumed=replace(resumed, stages=rest)),
        hops=with_texts(result.hops, wait, finding=assuming),
    )


def _trace_with_reply(cluster: Cluster, result: Leg, cancel: Cancel | None) -> ExplainedTrace | None:
    plan = replace(result.plan, next_hop_replies=True)
    resumed = read_or(None, run_local, cluster, plan, cancel=cancel, real=lambda: result.flows.trace.text)
    return (
        worded(place_on_nodes(resumed.traced, resumed.model), resumed.diagnosis, resumed.end)
        if resumed
        else None
    )


def _is_independent_of_mac(outcome: Outcome) -> bool:
    """Return whether an outcome does not depend on the assumed MAC address, which no logical port has."""
    if outcome.verdict is Verdict.DELIVERED:
        return outcome.port_type == "localnet"
    return outcome.reason in ("acl", "reject")


def _stages_after_wait(waiting: TracedPacket, resumed: ExplainedTrace) -> list[ExplainedStage]:
    """Return the stages after the wait, marked as assumed; none if the second trace took other flows before it."""
    stages = waiting.flows.stages
    index = next(index for index, stage in enumerate(stages) if stage is waiting.last_stage)
    if [step.stage.uuid for step in stages[:index]] != [step.stage.uuid for step in resumed.stages[:index]]:
        return []
    rest = resumed.stages[index + 1 :]
    for stage in rest:
        stage.assumed = True
        for packet in (stage.packet, stage.packet_before):
            if packet.get("eth.dst") == ASSUMED_MAC:
                packet["eth.dst"] = UNKNOWN
    return rest


def _headline(hop: str, resumed: ExplainedTrace, outcome: Outcome) -> str:
    protocol = "ND" if ":" in hop else "ARP"
    if outcome.verdict is not Verdict.DELIVERED:
        return tr(
            "Waits for the {protocol} reply of next hop {hop}. Assuming that it replies, the packet "
            "is dropped: {reason}.",
            hop=hop,
            protocol=protocol,
            reason=resumed.reason,
        )
    packet = resumed.last_packet
    return tr(
        "Leaves to {subnet} with source {source}, assuming that next hop {hop} replies to "
        "{protocol}. Its MAC address is not known yet.",
        hop=hop,
        protocol=protocol,
        subnet=outcome.datapath,
        source=packet.get("ip4.src") or packet.get("ip6.src"),
    )
