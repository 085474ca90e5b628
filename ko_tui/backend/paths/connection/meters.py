"""Read the meters that a packet passes, on their nodes."""

from ko_tui.backend.model.facts.meters import meter_drops, meter_owner, meter_switches
from ko_tui.backend.model.fault import Fault
from ko_tui.backend.model.findings import unread_finding
from ko_tui.backend.model.unread import UnreadError, read_or
from ko_tui.backend.paths.hops import Hop
from ko_tui.backend.paths.trace.model import Leg
from ko_tui.ovn.effects import Effect, Part
from ko_tui.ovn.explain.trace.lossy_actions import Meter, lossy_actions
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.texts.i18n import N_, abbreviate, join, tr

MAX_NAMED = 3  # switches


class MeterDrops(Fault, frozen=True):
    key = "meter"
    advice = N_("List the QoS rules: ko-tui nbctl qos-list {switch}")
    switch: str
    node: str
    dropped: int
    count: int
    limit: str
    match: str
    shared_with: list[str]
    packet_effect: Effect
    owner: ObjectRef | None

    @property
    def title(self) -> str:
        own = self.fill(N_("A meter on {node} has dropped {dropped} of {count} packets: {limit} ({match})."))
        others = abbreviate(self.shared_with, MAX_NAMED)
        shared = tr("{switch} shares it with {others}.", switch=self.switch, others=others)
        return join(" ", (own, shared)) if others else own

    def facts(self) -> dict[str, object]:
        return (
            {"switch": self.switch, "shared_with": self.shared_with} if self.shared_with else super().facts()
        )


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
    others = [
        name for name in read_or([], meter_switches, leg.model, stage.stage.uuid) if name != stage.datapath
    ]
    effect = Effect.STOPS_SOME if drops.is_rising else Effect.MAY_STOP
    fault = MeterDrops(
        stage.datapath, node, drops.dropped, drops.packets, text, stage.stage.match, others, effect, rule
    )
    return Hop.of(hop.part, hop.place, fault, text)
