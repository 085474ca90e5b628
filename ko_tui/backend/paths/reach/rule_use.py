"""Find the connections that an ACL, a router policy or a route decides, or else the rules that shadow it."""

from __future__ import annotations

from collections.abc import Sequence

from msgspec import Struct, field
from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.model.doubts import doubts
from ko_tui.backend.model.flows.logical import DatapathInfo
from ko_tui.backend.model.flows.owners import flow_objects
from ko_tui.backend.paths.reach.all_ports import AllPorts, each_family, port_ranges, undecided
from ko_tui.backend.paths.reach.peer_names import PeerNames
from ko_tui.backend.paths.reach.port_ranges import PortRange
from ko_tui.backend.paths.reach.roster import Roster
from ko_tui.backend.paths.trace.request import TraceRequest
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.output import lflow_list
from ko_tui.ovn.sets.flows import Flow, TableId
from ko_tui.ovn.sets.rules import flows_of_rule, rule_matches
from ko_tui.ovn.sets.space import PacketSet
from ko_tui.texts.i18n import tr


class Shadow(Struct, frozen=True):
    """A rule of a higher priority or an earlier tier, and the northbound row behind it."""

    flow: Flow
    owner: ObjectRef | None


class RuleUse(Struct, frozen=True):
    """The sources, destinations and ports that occur among the connections of a rule; not every combination does.

    With ``is_reply``, it decides only their replies. If it decides none, ``shadows`` take the packets that it matches.
    ``doubt`` is why the result is not certain.
    """

    sources: Sequence[str] = ()
    destinations: Sequence[str] = ()
    ports: Sequence[PortRange] = ()
    example: TraceRequest | None = None
    is_reply: bool = False
    shadows: Sequence[Shadow] = ()
    doubt: str = ""


class _Ends(Struct):
    """What occurs in the connections of both IP families. ``senders`` and ``receivers`` are masks."""

    senders: int = 0
    receivers: int = 0
    other_sources: set[str] = field(default_factory=set)
    other_destinations: set[str] = field(default_factory=set)
    ports: list[PortRange] = field(default_factory=list)
    example: TraceRequest | None = None
    is_contested: bool = False

    def add(self, ports: AllPorts, connections: PacketSet) -> None:
        if not (example := connections and ports.example(connections)):
            return
        self.example = self.example or ports.request(example)
        self.is_contested |= bool(connections & ports.evaluate(connections).contested)
        self.ports += port_ranges(ports.sets, connections, ports.family)
        self.senders |= ports.senders(connections)
        self._add_destinations(ports, connections)
        if connections - ports.sets.from_inside:
            self.other_sources.add(tr("other addresses"))
        if connections & ports.sets.to_outside:
            self.other_destinations.add(tr("other addresses"))

    def _add_destinations(self, ports: AllPorts, connections: PacketSet) -> None:
        """Of several owners of an address, name the one in a VPC of the senders."""
        roster = ports.roster
        near = sum(vpc for vpc in ports.vpcs if vpc & self.senders) or roster.all
        services = {
            ip: each.key for each in roster.endpoints.values() if each.kind == "service" for ip in each.ips
        }
        for address in ports.addresses(connections):
            if owners := roster.with_address(address):
                self.receivers |= owners & near or owners
            else:
                self.other_destinations.add(services.get(address, address))


def find_rule_use(cluster: Cluster, datapath: DatapathInfo, flows: Sequence[lflow_list.Flow]) -> RuleUse:
    """Return what the rule with these flows decides in one switch or router. Raises KoError."""
    roster = Roster(cluster.inventory().endpoints)
    table = TableId(
        datapath.kind == "router", flows[0].stage.startswith(("ls_out", "lr_out")), flows[0].table
    )
    requests = _Ends()
    replies = _Ends()
    shadows: list[Flow] = []
    is_complete = True
    for ports in each_family(cluster, roster):
        with ports.space.bounded():
            own = flows_of_rule(ports.sets.network, table, tuple(flow.uuid for flow in flows))
            if not own:
                return RuleUse(doubt=tr("This flow is no longer in the southbound database."))
            if any(flow.may_match(ports.family) for flow in own):
                evaluation = ports.evaluate(ports.space.all)
                matches = rule_matches(ports.sets, own, datapath.tunnel_key, ports.valid)
                requests.add(ports, matches.requests)
                replies.add(ports, matches.replies)
                shadows += matches.shadows
                is_complete &= not undecided(evaluation) & ports.valid
    doubt = next((finding.title for finding in doubts(cluster)), "")
    if requests.example or replies.example:
        use = _describe(requests if requests.example else replies, PeerNames(cluster, roster))
        return replace(use, is_reply=not requests.example, doubt=doubt or use.doubt)
    return RuleUse(
        shadows=_with_owners(cluster, shadows),
        doubt=doubt if is_complete else tr("Some connections could not be evaluated."),
    )


def _with_owners(cluster: Cluster, flows: Sequence[Flow]) -> list[Shadow]:
    cookies = [flow.uuid[:8] for flow in flows]
    owners = flow_objects(cluster, cookies) if flows else {}
    return list(map(Shadow, flows, map(owners.get, cookies)))


def _describe(ends: _Ends, names: PeerNames) -> RuleUse:
    return RuleUse(
        [*names.of(ends.senders), *ends.other_sources],
        [
            *names.of(ends.receivers),
            *sorted(ends.other_destinations, key=lambda name: (name[0].isdigit() or ":" in name, name)),
        ],
        ends.ports,
        ends.example,
        doubt=tr("Rules of equal priority disagree.") if ends.is_contested else "",
    )
