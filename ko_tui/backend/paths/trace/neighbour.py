"""The rest of the path of a packet that waits for the ARP or ND reply of its next hop.

ovn-trace ends such a packet at the request. ovn-controller keeps it and sends it on when the reply arrives, so the
simulator traces it once more with an assumed MAC binding.
"""

from collections.abc import Callable

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.model.fault import Note
from ko_tui.backend.model.simulator import southbound_is_cached
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.paths.diagnosis.bindings import place_on_nodes
from ko_tui.backend.paths.diagnosis.traced_packet import TracedPacket
from ko_tui.backend.paths.diagnosis.wording import worded
from ko_tui.backend.paths.hops import with_texts
from ko_tui.backend.paths.trace.local import run_local
from ko_tui.backend.paths.trace.model import Leg, TracePlan
from ko_tui.ovn.effects import Part
from ko_tui.ovn.explain.model import ExplainedStage, ExplainedTrace
from ko_tui.ovn.explain.trace.symbolic_packet import UNKNOWN
from ko_tui.ovn.explain.trace.verdict import main_outcome
from ko_tui.ovn.reason import Reason
from ko_tui.ovn.simulate.options import ASSUMED_MAC
from ko_tui.texts.i18n import N_, tr


class UnresolvedNextHop(Note, frozen=True):
    key = "unresolved_next_hop"
    title = N_("The router has not resolved next hop {hop}, which is assumed to reply to {protocol}.")
    not_in_facts = ("hop", "protocol")
    hop: str
    protocol: str


def past_physical_next_hop(leg: Leg, simulate: Callable[[TracePlan], Leg]) -> Leg:
    """Return a leg as it continues after a next hop on a physical network has replied. Other legs are unchanged.

    An idle router forgets that MAC address, so the wait is normal. A leg that sends a cluster IP there keeps waiting.
    """
    if not _waits(leg) or leg.end.part is not Part.TABLE:
        return leg
    resumed = read_or(None, simulate, replace(leg.plan, next_hop_replies=True))
    if resumed is None or not resumed.traced.goes_to_physical_network:
        return leg
    if leg.traced.stays_untranslated and not resumed.end.is_loss:
        return leg
    _stages_after_wait(leg.traced, resumed.flows)
    resumed.flows.trace.text = leg.flows.trace.text
    hop = leg.traced.unresolved_hop
    observed = replace(resumed.observed, assumed_hop=hop)
    resumed = replace(resumed, commands=leg.commands, engine=leg.engine, observed=observed)
    return resumed.noting(first=[UnresolvedNextHop(hop, _protocol(hop))])


def _waits(leg: Leg) -> bool:
    is_open = leg.traced.reason is Reason.RESOLVE and not (leg.end.passes or leg.end.stops)
    return is_open and southbound_is_cached(leg.model.cluster)


def _protocol(hop: str) -> str:
    return "ND" if ":" in hop else "ARP"


def resumed_after_reply(cluster: Cluster, result: Leg, cancel: Cancel | None) -> Leg:
    """Return a trace that waits for a next hop, and that an ACL would then drop, with that rest in ``resumed``.

    Other traces are returned as they are.
    """
    waiting = result.traced
    if not _waits(result):
        return result
    plan = replace(result.plan, next_hop_replies=True)
    leg = read_or(None, run_local, cluster, plan, cancel=cancel, real=lambda: result.flows.trace.text)
    if leg is None:
        return result
    resumed = worded(place_on_nodes(leg.traced, leg.model), leg.diagnosis, leg.end)
    outcome = main_outcome(resumed.trace)
    if outcome is None or outcome.reason not in (Reason.ACL, Reason.REJECT):
        return result
    rest = _stages_after_wait(waiting, resumed)
    if not rest:
        return result
    wait = next((hop for hop in reversed(result.hops) if hop.part is Part.TABLE), result.end)
    title = tr(
        "Waits for the {protocol} reply of next hop {hop}. Assuming that it replies, the packet "
        "is dropped: {reason}.",
        hop=waiting.unresolved_hop,
        protocol=_protocol(waiting.unresolved_hop),
        reason=resumed.reason,
    )
    assuming = replace(wait.statement, title=title)
    return replace(
        result,
        flows=replace(result.flows, resumed=replace(resumed, stages=rest)),
        hops=with_texts(result.hops, wait, finding=assuming),
    )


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
