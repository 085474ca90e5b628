"""The ports, switches and routers that a packet passes, with notes on what each did to it."""

from msgspec import Struct, field

from ko_tui.ovn.explain.model import Waypoint
from ko_tui.ovn.explain.trace.symbolic_packet import UNKNOWN, RunningPacket
from ko_tui.ovn.output.trace_model import Block, Outcome, Stage
from ko_tui.ovn.reason import NOT_IN_TEXT
from ko_tui.ovn.verdict import Verdict
from ko_tui.texts.i18n import N_, tr

ROUTING_STAGES = ("lr_in_ip_routing", "lr_in_ip_routing_ecmp", "lr_in_policy", "lr_in_policy_ecmp")
_TRANSLATING_STAGES = ("_lb", "nat", "defrag", "pre_stateful", "hairpin")  # parts of their names
_TRANSLATIONS = {
    "service": N_("Service {before} -> {after}"),
    "dst": N_("DNAT: {before} -> {after}"),
    "src": N_("SNAT: {before} -> {after}"),
}


class _Visit(Struct):
    """A hop that is still collecting notes. The key of a note is its kind and its values."""

    kind: str
    name: str
    notes: dict[tuple[str, ...], str] = field(default_factory=dict)

    def to_hop(self) -> Waypoint:
        return Waypoint(self.kind, self.name, "; ".join(self.notes.values()))


class Trail(Struct):
    """The hops of one copy of the packet so far."""

    _visits: list[_Visit] = field(default_factory=list)

    def copy(self) -> Trail:
        """Return an independent trail with the same hops."""
        return Trail([_Visit(visit.kind, visit.name, dict(visit.notes)) for visit in self._visits])

    def hops(self) -> list[Waypoint]:
        """Return the hops so far."""
        return [visit.to_hop() for visit in self._visits]

    def enter(self, block: Block) -> None:
        """Add the switch or router of an ingress pipeline, after the sender's port. Note the copies of a flood."""
        if block.kind == "ingress":
            if not self._visits and block.inport:
                self._visits.append(_Visit("port", block.inport))
            self._visits.append(_Visit(_datapath_kind(block), block.datapath))
        elif block.kind == "multicast" and self._visits:
            copies = sum(isinstance(child, Block) and child.kind == "egress" for child in block.children)
            if copies > 1:
                self._notes["copies", str(copies)] = tr("copied to {count} ports", count=copies)

    def record(self, flow: Stage, before: RunningPacket, after: RunningPacket) -> None:
        """Note on the current hop how a stage changed the packet's addresses or route."""
        if not self._visits:
            return
        stage = flow.name
        if any(part in stage for part in _TRANSLATING_STAGES):
            self._record_translations(stage, before, after)
        if stage in ROUTING_STAGES:
            self._record_next_hop(flow, before, after)
        if stage == "ls_in_hairpin":
            self._notes[("hairpin",)] = tr("hairpin: the client is also the endpoint")
        if stage == "lr_in_gw_redirect" and before.read("outport") != after.read("outport"):
            self._notes[("gateway",)] = tr("via the gateway node")

    @property
    def _notes(self) -> dict[tuple[str, ...], str]:
        return self._visits[-1].notes

    def _record_translations(self, stage: str, before: RunningPacket, after: RunningPacket) -> None:
        for side in ("dst", "src"):
            old = before.endpoint(side)
            new = after.endpoint(side)
            if old and new and old != new:
                kind = "service" if stage.startswith(("ls_in_lb", "ls_in_pre_stateful")) else side
                kind, old = self._take_open_translation(old) or (kind, old)
                target = tr("one of its endpoints") if UNKNOWN in new else new
                self._notes[kind, old, new] = tr(_TRANSLATIONS[kind], before=old, after=target)

    def _take_open_translation(self, target: str) -> tuple[str, str] | None:
        """Remove the note of a translation to a ``target`` that was unknown, and return its kind and old address."""
        key = next((key for key in self._notes if key[2:] == (target,)), None) if UNKNOWN in target else None
        if key is None:
            return None
        del self._notes[key]
        return key[0], key[1]

    def _record_next_hop(self, stage: Stage, before: RunningPacket, after: RunningPacket) -> None:
        for register in stage.layout.next_hops:
            old = before.registers.get(register, "")
            new = after.registers.get(register, old)
            if new == old:
                continue
            if stage.name.startswith("lr_in_policy"):
                self._notes.pop(("route", old), None)  # the policy overrules the route
                self._notes["policy", new] = tr("next hop {address} by policy", address=new)
            else:
                self._notes["route", new] = tr("next hop {address}", address=new)


def _datapath_kind(block: Block) -> str:
    first_stage = next((child.name for child in block.children if isinstance(child, Stage)), "")
    return "router" if first_stage.startswith("lr_") else "switch"


def final_hop(outcome: Outcome, reason: str, other_ports: int) -> Waypoint | None:
    """Return where the packet ends: a port, a drop, a reply or the controller. None if that is unknown.

    ``other_ports`` is the number of further ports that copies of the packet reach.
    """
    match outcome.verdict:
        case Verdict.DELIVERED:
            copies = tr("and {count} more", count=other_ports) if other_ports > 0 else ""
            return Waypoint("port", outcome.port, "; ".join(filter(None, (outcome.port_type, copies))))
        case Verdict.DROPPED:
            return Waypoint("drop", _drop_location(outcome), tr("dropped: {reason}", reason=reason))
        case Verdict.REPLIED:
            return Waypoint("reply", outcome.port, reason)
        case Verdict.CONTROLLER:
            return Waypoint("controller", outcome.datapath, reason)
    return None


def _drop_location(outcome: Outcome) -> str:
    if outcome.reason in NOT_IN_TEXT:
        return outcome.port
    return outcome.decided.name if outcome.decided else outcome.datapath
