"""The packets and drops of each OpenFlow table of a node."""

from collections.abc import Iterable

from msgspec.structs import replace

from ko_tui.backend.commands.drops.rules import only_enforces
from ko_tui.backend.model.facts.drop_counters import has_dropped
from ko_tui.backend.model.flows.openflow import NodeFlows
from ko_tui.backend.model.flows.openflow_tables import openflow_tables
from ko_tui.backend.model.flows.pipeline import RuleTable
from ko_tui.ovn.output.dump_flows import OpenFlow, Rate
from ko_tui.ovn.versions import DEFAULT


def counted_tables(dump: NodeFlows, rates: Iterable[Rate]) -> list[RuleTable[Rate]]:
    """Return the tables of these flows with their counts. A drop counts once, at the flow that decides it."""
    return [
        replace(
            table,
            packets=sum(rate.flow.packets or 0 for rate in table.rules),
            drops=sum(rate.flow.packets or 0 for rate in table.rules if _decided_drops(dump, rate.flow)),
        )
        for table in openflow_tables(dump, rates)
    ]


def _decided_drops(dump: NodeFlows, flow: OpenFlow) -> bool:
    stage, match = dump.by_cookie.get(flow.cookie, ("", ""))
    return has_dropped(flow, dump.version or DEFAULT) and not only_enforces(stage, match)
