"""Check that a node has room for new connections, and has no drops that a healthy one never has."""

from collections.abc import Hashable, Iterator

from ko_tui.backend.model.facts.nodes import NoResponse, flow_count, in_userspace, node_load
from ko_tui.backend.model.facts.overload import (
    ANY_PACKET_REASONS,
    KERNEL,
    USERSPACE,
    Growth,
    NodeLoad,
    TableUsage,
)
from ko_tui.backend.model.facts.ports import known_bindings
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.path import PacketPath
from ko_tui.backend.model.problem import Problem
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.model.unread import read_if_available
from ko_tui.backend.network.nodes.subject import NodeSubject
from ko_tui.ovn.effects import Effect
from ko_tui.ovn.explain.catalogue import section_text
from ko_tui.texts.i18n import N_, tr

FULL = 0.95  # from here on Linux evicts entries, so a full table hovers above it (nf_conntrack_core.c, gc_worker)
MIN_PACKETS = 10  # between two readings; a busy node loses a few now and then
MIN_RATE = 1.0  # packets per second
_REFUSALS = {KERNEL: "conntrack_refused", USERSPACE: "conntrack_full"}  # the counter of each table
_UNUSED = Growth(0, 0, 1.0)


class ConntrackFull(Problem, frozen=True):
    """``refused`` is the number of packets that have found no room since the counter began."""

    key = "node.conntrack_full"
    severity = Severity.CRITICAL
    packet_effect = Effect.MAY_STOP
    title = N_("The conntrack table of node {node} is full")
    many = N_("The conntrack tables of {count} nodes are full")
    brief = N_("the conntrack table of its node is full")
    evidence = N_("{used:,} of {limit:,} entries; {refused:,} packets found no room")
    impact = N_("New connections through that node can time out.")
    advice = N_(
        "Raise net.netfilter.nf_conntrack_max on {node}, or find the client that opens so many connections. "
        "To list them: ko-tui appctl {node} dpctl/dump-conntrack"
    )
    used: int
    limit: int
    refused: int

    def effect_on(self, path: PacketPath) -> Effect:
        """Return a loss only if packets were refused. Linux first evicts the connections that have had no reply."""
        is_used = not in_userspace(path.model, self.subject.node)
        return Effect.STOPS_SOME if self.refused and is_used else Effect.MAY_STOP


class SwitchConntrackFull(ConntrackFull, frozen=True):
    advice = N_(
        "Raise the limit of Open vSwitch on {node} with dpctl/ct-set-maxconns, or find the client that opens so "
        "many connections. To list them: ko-tui appctl {node} dpctl/dump-conntrack"
    )

    def effect_on(self, path: PacketPath) -> Effect:
        """Return a doubt: packets pass untracked and untranslated, and kube-proxy may still balance them."""
        return Effect.MAY_STOP


class ZoneFull(Problem, frozen=True):
    """``port`` is the logical port that the zone belongs to, or "" for the zone of a router, a switch or the node."""

    key = "node.conntrack_zone_full"
    packet_effect = Effect.MAY_STOP
    title = N_("The conntrack zone of {zone_name} on {node} is full")
    many = N_("{count} conntrack zones are full")
    evidence = N_("{used:,} of {limit:,} entries in zone {zone}")
    impact = N_("New connections that use it can time out.")
    advice = N_(
        "Raise its limit, or close idle connections. To list them: ko-tui appctl {node} dpctl/dump-conntrack "
        "zone={zone}"
    )
    zone: str
    zone_name: str
    port: str
    used: int
    limit: int

    @property
    def logical_port(self) -> str:
        return self.port

    @property
    def label(self) -> str:
        return f"{self.subject.name} ({self.zone_name})"

    def affects(self, path: PacketPath) -> bool:
        return not self.port or path.passes(self.port)


class Dropping(Problem, frozen=True):
    """The ``counter`` grows, and can hit any packet. ``cause`` describes it."""

    key = "node.drops"
    packet_effect = Effect.MAY_STOP
    title = N_("Node {node} drops packets: {cause}")
    many = N_("{count} nodes drop packets: {cause}")
    evidence = N_("{per_second:,} packets per second ({counter})")
    impact = N_("Connections through that node can be slow or fail.")
    advice = N_("See its counters and what they mean: ko-tui drops --node {node}")
    counter: str
    cause: str
    per_second: int

    @property
    def group(self) -> Hashable:
        return type(self), self.cause

    @property
    def identity(self) -> Hashable:
        return self.key, self.subject.identity, self.counter


class DroppingSome(Dropping, frozen=True):
    """Only certain packets are hit, such as those that loop. A trace shows whether its own is among them."""

    impact = N_("Some connections through that node fail.")

    def effect_on(self, path: PacketPath) -> None:
        return None


@NodeSubject.check
def check_load(model: Model, node: NodeSubject) -> Iterator[Problem]:
    """Check the conntrack tables and the counters of faults. A full table stands for its counters."""
    if isinstance(flow_count(model, node.name), NoResponse):
        return
    load = read_if_available(NodeLoad(), node_load, model, node.name)
    full = []
    for table in load.tables:
        refusals = load.counters.get(_REFUSALS.get(table.zone, ""), _UNUSED)
        if table.used >= FULL * table.limit:
            full.append(_full_table(model, node, table, refusals.total))
    yield from full
    for counter, growth in load.counters.items():
        reason = counter.partition(" ")[0]
        is_explained = full and reason.startswith("conntrack_")
        if growth.new >= MIN_PACKETS and growth.per_second >= MIN_RATE and not is_explained:
            variant = Dropping if reason in ANY_PACKET_REASONS else DroppingSome
            yield variant(node, counter, section_text("outcomes", reason) or reason, round(growth.per_second))


def _full_table(model: Model, node: NodeSubject, table: TableUsage, refused: int) -> Problem:
    if table.zone in _REFUSALS:
        variant = ConntrackFull if table.zone == KERNEL else SwitchConntrackFull
        return variant(node, table.used, table.limit, refused)
    binding = known_bindings(model).ports.get(table.owner)
    port = table.owner if binding and not binding.type else ""
    name = table.owner or tr("number {zone}", zone=table.zone)
    return ZoneFull(node, table.zone, name, port, table.used, table.limit)
