"""The OpenFlow flows of a node in tables. A table that serves switches and routers is listed once for each."""

import re
from collections.abc import Iterable

from ko_tui.backend.model.flows.openflow import NodeFlows
from ko_tui.backend.model.flows.pipeline import RuleTable
from ko_tui.ovn.explain.openflow.tables import openflow_table
from ko_tui.ovn.explain.rule_groups import RuleShape, group_rules
from ko_tui.ovn.output.dump_flows import OpenFlow, Rate, logical_keys
from ko_tui.util.regex import regex

_SECTIONS = ("node", "ls_in", "ls_out", "lr_in", "lr_out", "output")
_VALUE = regex(
    r"""(?<=[=:])(
        (?:(?<=metadata=|userdata=)|(?<=in_port=)|(?<=reg1[45]=|group:)|(?<=target=|output:))[^,)\ ]+
        | (?<=.src.|_dst.|_[st]pa=)[^,)\ ]+  # an address, or a port number
        | 0x[\da-f]{3,}(?![\da-f/]) | 0x[\da-f]+(?=/0xffff\b|->\w+\[(?:\]|0\.\.)|->tun)  # the same in a register
    )""",
    re.VERBOSE,
)


def stage_of(dump: NodeFlows, flow: OpenFlow) -> str:
    """Return the logical stage of a flow, else the key of its table, else ``table=NUMBER``."""
    if flow.cookie in dump.by_cookie:
        return dump.by_cookie[flow.cookie][0]
    table = openflow_table(flow.table or 0, None if dump.unnamed else dump.version)
    datapath = dump.datapaths.get(logical_keys(flow.match).get("metadata", -1), "")
    prefix = "lr_" if datapath.startswith("router") else "ls_"
    stages = [stage for stage in table.stages if datapath and stage.startswith(prefix)]
    return table.key or (stages[0] if len(stages) == 1 else f"table={flow.table}")


def openflow_tables(dump: NodeFlows, rates: Iterable[Rate]) -> list[RuleTable[Rate]]:
    """Return the tables that have any of these flows, in the order in which a packet passes them."""
    flows: dict[tuple[int, str], list[Rate]] = {}
    for rate in sorted(rates, key=lambda rate: (-rate.flow.priority, rate.flow.match)):
        flows.setdefault((rate.flow.table or 0, stage_of(dump, rate.flow)), []).append(rate)
    tables = [
        RuleTable(_section(number, stage), number, stage, group_rules(rules, _shape), len(rules))
        for (number, stage), rules in sorted(flows.items())
    ]
    return sorted(tables, key=lambda table: _SECTIONS.index(table.pipeline))


def _section(number: int, stage: str) -> str:
    return next(
        (section for section in _SECTIONS if stage.startswith(section)), "output" if number else "node"
    )


def _shape(rate: Rate) -> RuleShape:
    parts = _VALUE.split(f"{rate.flow.match} {rate.flow.actions}")
    return RuleShape(tuple(parts[::2]), parts[1::2], rate.flow.priority)
