"""Move sets of packets from table to table, until each has ended or left by a port."""

from collections import defaultdict
from collections.abc import Callable, Sequence
from typing import Any, NamedTuple

from ko_tui.ovn.language.actions import Action, ActionCall, Next, ResultCall
from ko_tui.ovn.sets.classifier import Batch, Classifier
from ko_tui.ovn.sets.conntrack import Conntrack
from ko_tui.ovn.sets.effects import Effects
from ko_tui.ovn.sets.endings import Fate
from ko_tui.ovn.sets.fields import DATAPATH, Fields
from ko_tui.ovn.sets.flows import TableId
from ko_tui.ovn.sets.matcher import Matcher
from ko_tui.ovn.sets.nat import RECIRCULATING, recirculate
from ko_tui.ovn.sets.output import cross_patch_ports, enter_egress
from ko_tui.ovn.sets.space import PacketSet, Variable
from ko_tui.ovn.sets.traffic import Traffic
from ko_tui.ovn.sets.values import UnsupportedError, source_of

MAX_HOPS = 12  # datapaths on one path
MAX_VISITS = 3000
_OUTPUT = 1000  # stands for the action, after all tables of a pipeline
_CONTINUING = frozenset({"output", "select", "commit_lb_aff", *RECIRCULATING})
_FINAL = {
    **dict.fromkeys(("drop", "reject", "tcp_reset", "sctp_abort", "icmp4", "icmp6"), Fate.DROPPED),
    **dict.fromkeys(("arp", "nd_ns"), Fate.UNRESOLVED),
    **dict.fromkeys(("put_dhcp_opts", "put_dhcpv6_opts", "handle_dhcpv6_reply"), Fate.ANSWERED),
    **dict.fromkeys(("handle_svc_check", "handle_bfd_msg"), Fate.ANSWERED),
}


class Place(NamedTuple):
    """A table, for the packets that have passed so many datapaths."""

    hop: int
    table: TableId

    def at(self, number: int) -> Place:
        return Place(self.hop, self.table._replace(number=number))

    @property
    def following(self) -> Place:
        return self.at(self.table.number + 1)


class Visit(NamedTuple):
    """The ``packets`` that reached a table together, with their fields. Only those ``alive`` count."""

    table: TableId
    fields: Fields
    packets: PacketSet
    alive: PacketSet
    replies: PacketSet


class Pipelines:
    """Runs requests, and then their replies. ``checkpoint`` is called often, and may raise an error to cancel."""

    def __init__(self, traffic: Traffic, checkpoint: Callable[[], None]) -> None:
        self._traffic = traffic
        self._space = traffic.space
        self._check_cancelled = checkpoint
        self._waiting = defaultdict[Place, list[PacketSet]](list)
        self.conntrack = Conntrack(traffic)
        self.visits: list[Visit] = []
        self.contested = traffic.space.none

    def run(self, packets: PacketSet) -> PacketSet:
        """Send packets into their datapaths, and return those that leave by a port, alive or not."""
        left = self._space.none
        self._enter(0, packets)
        while self._waiting:
            place = min(self._waiting)
            packets = self._space.union(self._waiting.pop(place))
            if not packets:
                continue
            self.checkpoint()
            if place.hop > MAX_HOPS or len(self.visits) > MAX_VISITS:
                self._traffic.end(Fate.UNKNOWN, packets, "loop")
            elif place.table.number == _OUTPUT:
                left |= self._output(place, packets)
            else:
                self._visit(place, packets)
        return left

    def checkpoint(self) -> None:
        self._check_cancelled()
        self._space.collect_garbage()

    def _enter(self, hop: int, packets: PacketSet) -> None:
        routers = (
            key for key, datapath in self._traffic.network.datapaths.items() if datapath.kind == "router"
        )
        in_routers = self._traffic.fields.having(DATAPATH, packets, *routers)
        self.conntrack.clear(packets)
        self._waiting[Place(hop, TableId(True, False, 0))].append(in_routers)
        self._waiting[Place(hop, TableId(False, False, 0))].append(packets - in_routers)

    def _output(self, place: Place, packets: PacketSet) -> PacketSet:
        if not place.table.is_egress:
            egress = Place(place.hop, TableId(place.table.is_router, True, 0))
            self._waiting[egress].append(enter_egress(self._traffic, packets))
            return self._space.none
        crossing = cross_patch_ports(self._traffic, packets)
        self._enter(place.hop + 1, crossing)
        return packets - crossing

    def _visit(self, place: Place, packets: PacketSet) -> None:
        traffic = self._traffic
        visit = Visit(place.table, traffic.fields.copy(), packets, traffic.alive, traffic.replies)
        self.visits.append(visit)
        classifier = Classifier(Matcher(traffic.network, visit.fields, packets), self.checkpoint)
        effects = Effects(traffic, self.conntrack, place.table, packets)
        for batch in classifier.batches(traffic.network.levels(place.table)):
            self._note_rules(batch)
            try:
                if fate := self._run_actions(place, batch, effects):
                    self._end(place, batch, fate)
            except UnsupportedError as error:
                traffic.note_decision(batch, traffic.fields)
                traffic.end(Fate.UNKNOWN, batch.packets, str(error))
        traffic.end(Fate.DROPPED, classifier.unmatched)
        self.contested |= classifier.contested & visit.alive

    def _note_rules(self, batch: Batch) -> None:
        if not batch.hits[0][0].is_rule:
            return
        if batch.hits[0][0].next_hop:
            self._traffic.note_route(batch)
        self._traffic.note_denials(batch, self._traffic.fields)

    def _end(self, place: Place, batch: Batch, fate: Fate) -> None:
        self._traffic.note_decision(batch, self._traffic.fields)
        self._traffic.end(fate, batch.packets)
        if batch.hits[0][0].is_acl:
            self._traffic.alive -= batch.packets
            self._waiting[place.following].append(batch.packets)

    def _run_actions(self, place: Place, batch: Batch, effects: Effects) -> Fate | None:
        """Run the actions of a batch in step. Return the fate of packets that end here."""
        programs = [(self._traffic.network.program(flow).actions, hit) for flow, hit in batch.hits]
        actions = programs[0][0]
        for number, action in enumerate(actions):
            name = action.name if isinstance(action, ActionCall) else ""
            variants = [(program[number], hit) for program, hit in programs]
            if name in _FINAL:
                return _FINAL[name]
            if not isinstance(action, Next) and name not in _CONTINUING:
                effects.apply(variants, batch.packets)
            elif number < len(actions) - 1:  # the packet would be in two places
                raise UnsupportedError(str(actions[number + 1]))
            else:
                self._waiting[self._continue(place, variants, batch.packets)].append(batch.packets)
                return None
        return Fate.DROPPED

    def _continue(self, place: Place, variants: Sequence[tuple[Any, PacketSet]], packets: PacketSet) -> Place:
        """Run the last action, and return where its packets go."""
        traffic = self._traffic
        action: Action = variants[0][0]
        match action:
            case Next():
                pipeline, number = action.target(place.table.pipeline, place.table.number)
                table = TableId(place.table.is_router, pipeline == "egress", number)
                return Place(place.hop + (table.is_egress < place.table.is_egress), table)
            case ActionCall(name="output"):
                return place.at(_OUTPUT)
            case ResultCall(name="select"):
                members = [member for member, _ in action.arguments["members"].weights]
                traffic.begin_choice(Variable.NEXT_HOP, packets)
                chosen = source_of(traffic.choose(Variable.NEXT_HOP, members))
                traffic.fields.write(traffic.network.bits(action.field), packets, chosen)
                traffic.indirect |= packets
            case ActionCall(name="commit_lb_aff"):  # the retransmission continues to the same backend
                traffic.indirect |= packets
            case _:
                recirculate(traffic, self.conntrack, place.table, variants, packets)
        return place.following
