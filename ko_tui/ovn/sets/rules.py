"""The connections that one ACL, router policy or route takes in its table."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from msgspec.structs import replace

from ko_tui.ovn.sets.connections import ConnectionSets
from ko_tui.ovn.sets.fields import DATAPATH
from ko_tui.ovn.sets.flows import Flow, TableId
from ko_tui.ovn.sets.matcher import Matcher
from ko_tui.ovn.sets.network import Network
from ko_tui.ovn.sets.pipelines import Visit
from ko_tui.ovn.sets.space import PacketSet
from ko_tui.ovn.simulate.flow_columns import ORIGIN_DECODER
from ko_tui.util.regex import regex

_TIER = regex(r"^reg8\[30\.\.31\] == (\d) && ")
_VERDICT = regex(r"reg8\[1[678]\] = 1;")


class RuleMatches(NamedTuple):
    """The connections whose request or reply a rule takes.

    If it takes none, ``shadows`` are the higher flows that take the requests which it matches, or else the replies.
    """

    requests: PacketSet
    replies: PacketSet
    shadows: Sequence[Flow]


def flows_of_rule(network: Network, table: TableId, uuids: tuple[str, ...]) -> list[Flow]:
    """Return the flows whose UUIDs begin with one of these, and the other flows of the same ACL."""
    flows = list(network.flows(table))
    named = [flow for flow in flows if flow.uuid.startswith(uuids)]
    acls = {_stage_hint(network, flow) for flow in named if flow.is_acl} - {""}
    equal = (flow for flow in flows if acls and flow.priority == named[0].priority)
    return list(dict.fromkeys([*named, *(flow for flow in equal if _stage_hint(network, flow) in acls)]))


def _stage_hint(network: Network, flow: Flow) -> str:
    ids = network.index.rows.struct(flow.uuid, ORIGIN_DECODER).external_ids
    return dict(ids[1]).get("stage-hint", "")


def rule_matches(
    sets: ConnectionSets, flows: Sequence[Flow], datapath: int, connections: PacketSet
) -> RuleMatches:
    """Return which of some connections the flows of one rule take in the datapath with a tunnel key."""
    network = sets.network
    requests = replies = sets.space.none
    levels = network.levels(flows[0].table)
    higher = [
        flow
        for level in levels
        for flow in level.all_flows()
        if flow.priority > flows[0].priority and datapath in network.owners[flow.owner]
    ]
    matched = []
    for visit, matching in _matching(sets, flows, datapath, connections):
        matcher = Matcher(network, visit.fields, matching)
        taken = matching - sets.space.union(map(matcher.flow, higher))
        requests |= taken - visit.replies
        replies |= taken & visit.replies
        matched.append((matcher, matching - visit.replies))
    if requests or replies:
        return RuleMatches(requests, replies, ())
    shadows = [flow for matcher, packets in matched for flow in _taking(matcher, higher, packets)]
    shadows = shadows or [
        flow for matcher, _ in matched for flow in _taking(matcher, higher, matcher.packets)
    ]
    return RuleMatches(
        requests,
        replies,
        list(dict.fromkeys([*shadows, *_earlier_tiers(sets, flows, datapath, connections)])),
    )


def _earlier_tiers(
    sets: ConnectionSets, flows: Sequence[Flow], datapath: int, connections: PacketSet
) -> Iterator[Flow]:
    """Yield the ACLs that give a verdict on the requests of an ACL before they reach its tier."""
    if not (tier := _TIER.match(flows[0].match)):
        return
    earlier = [replace(flow, match=_TIER.sub(f"reg8[30..31] < {tier[1]} && ", flow.match)) for flow in flows]
    table = [flow for level in sets.network.levels(flows[0].table) for flow in level.all_flows()]
    for visit, packets in _matching(sets, earlier, datapath, connections):
        taking = _taking(Matcher(sets.network, visit.fields, packets), table, packets - visit.replies)
        yield from (flow for flow in taking if _VERDICT.search(flow.actions))


def _matching(
    sets: ConnectionSets, flows: Sequence[Flow], datapath: int, connections: PacketSet
) -> Iterator[tuple[Visit, PacketSet]]:
    """Yield the packets that match some flows in a datapath, except those that return to their sender."""
    for visit, packets in sets.evaluate().matching(sets.network, flows):
        if matching := visit.fields.having(DATAPATH, packets, datapath):
            yield visit, (matching - sets.returning(matching)) & visit.alive & connections


def _taking(matcher: Matcher, flows: Sequence[Flow], packets: PacketSet) -> Iterator[Flow]:
    """Yield the flows that are the first to match one of some packets."""
    for flow in flows:
        if taken := packets & matcher.flow(flow):
            packets -= taken
            yield flow
