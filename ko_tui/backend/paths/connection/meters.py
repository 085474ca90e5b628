"""Read the meters that a packet passes, on their nodes."""

from msgspec.structs import replace

from ko_tui.backend.model.facts.meters import meter_drops, meter_owner, meter_switches
from ko_tui.backend.model.findings import unread_finding
from ko_tui.backend.model.packet_findings import verdict_finding
from ko_tui.backend.model.unread import UnreadError, read_or
from ko_tui.backend.paths.hops import Hop
from ko_tui.backend.paths.trace.model import Leg
from ko_tui.ovn.effects import Effect, Part
from ko_tui.ovn.explain.trace.lossy_actions import Meter, lossy_actions
from ko_tui.texts.i18n import abbreviate, join, tr

MAX_NAMED = 3  # switches


def meter_hops(leg: Leg) -> list[Hop]:
    """Return a hop for each meter of a leg. One that drops now loses packets; one that has dropped before may."""
    return [_read(leg, action) for action in lossy_actions(leg.flows.stages) if isinstance(action, Meter)]


def _read(leg: Leg, meter: Meter) -> Hop:
    stage = meter.stage
    node = stage.node or leg.plan.source.node or leg.plan.destination.node
    rule = meter_owner(leg.model, stage.stage.uuid)
    owner = f"{rule.owner.kind} {rule.owner.path}" if rule and rule.owner else stage.datapath
    text = tr("{rate} kbit/s, by a QoS rule of {owner}", rate=meter.rate, owner=owner)
    hop = Hop(Part.METER, f"node/{node}", text)
    try:
        drops = meter_drops(leg.model, node, stage.stage.uuid)
    except UnreadError as error:
        return Hop.unread(hop.part, hop.place, unread_finding(error), text)
    if not drops.dropped:
        return hop
    title = tr(
        "A meter on {node} has dropped {dropped} of {count} packets: {limit} ({match}).",
        node=node,
        dropped=drops.dropped,
        count=drops.packets,
        limit=text,
        match=stage.stage.match,
    )
    others = [
        name for name in read_or([], meter_switches, leg.model, stage.stage.uuid) if name != stage.datapath
    ]
    if others:
        shared = tr(
            "{switch} shares it with {others}.", switch=stage.datapath, others=abbreviate(others, MAX_NAMED)
        )
        title = join(" ", (title, shared))
    advice = tr("List the QoS rules: ko-tui nbctl qos-list {switch}", switch=stage.datapath)
    finding = verdict_finding(
        "meter", Effect.STOPS_SOME if drops.is_rising else Effect.MAY_STOP, title, advice, shared_with=others
    )
    return Hop.of(hop.part, hop.place, replace(finding, cause=rule), text)
