"""The connections that one ACL, router policy or route takes in its table."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from ko_tui.ovn.sets.evaluation import Evaluation
from ko_tui.ovn.sets.fields import DATAPATH
from ko_tui.ovn.sets.flows import Flow, TableId
from ko_tui.ovn.sets.matcher import Matcher
from ko_tui.ovn.sets.network import Network
from ko_tui.ovn.sets.space import PacketSet
from ko_tui.ovn.simulate.flow_columns import ORIGIN_DECODER


class RuleMatches(NamedTuple):
    """The connections whose request or reply a rule takes.

    ``shadows`` are the higher flows that take requests which it matches; if there are none, those for replies.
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
    return str(dict(ids[1]).get("stage-hint", "")) if ids else ""


def rule_matches(
    network: Network, evaluation: Evaluation, flows: Sequence[Flow], datapath: int, connections: PacketSet
) -> RuleMatches:
    """Return which of some evaluated connections the flows of one rule take in the datapath with a tunnel key."""
    requests = replies = evaluation.endings.space.none
    levels = network.levels(flows[0].table)
    higher = [flow for level in levels for flow in level.all_flows() if flow.priority > flows[0].priority]
    shadows: dict[Flow, bool] = {}  # whether it takes requests
    for visit, matching in evaluation.matching(network, flows):
        matcher = Matcher(network, visit.fields, visit.packets)
        rest = matching & matcher.equal(DATAPATH, datapath) & visit.alive & connections
        for flow in higher:
            if taken := rest and rest & matcher.flow(flow):
                shadows[flow] = shadows.get(flow) or bool(taken - visit.replies)
                rest -= taken
        requests |= rest - visit.replies
        replies |= rest & visit.replies
    return RuleMatches(requests, replies, [flow for flow in shadows if shadows[flow]] or list(shadows))
