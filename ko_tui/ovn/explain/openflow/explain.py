"""Explain OpenFlow flows: the purpose of their tables, their matches and their actions."""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.ovn.explain.openflow.fields import OpenFlowContext
from ko_tui.ovn.explain.openflow.release import (
    FlowOrLookup,
    find_landmarks,
    has_cookie,
)
from ko_tui.ovn.explain.openflow.syntax import describe_actions, describe_match, describe_traced
from ko_tui.ovn.explain.openflow.tables import (
    INTEGRATION_BRIDGE,
    OpenFlowTable,
    last_router_stage,
    openflow_table,
)
from ko_tui.ovn.output.dump_flows import OpenFlow
from ko_tui.ovn.output.ofproto_trace import OfRule
from ko_tui.ovn.ovs_flow import match_fields, matched_protocol
from ko_tui.ovn.versions import DEFAULT, OvnVersion
from ko_tui.texts.i18n import join, tr
from ko_tui.util.regex import regex

_MISS_RULE = (254, 0, "reg0=0x2")  # table, priority and match (add_internal_flows in ofproto-dpif.c)
_DUMP_COMMAND = regex(r"\bdump-flows\s+(?:-\S+\s+)*(?P<bridge>[\w.-]+)")
_ORDINARY_SWITCHING = regex(r"\b(?:NORMAL|FLOOD|LOCAL|cookie=0xdeff105)\b|in_port=\"?patch-(?!br-int)")
_DATAPATH_FIELD = regex(
    r"\bmetadata=|->(?:OXM_OF_METADATA|metadata)\b"
)  # OVN's flows on br-int test or set it


class ExplainedOpenFlow(Struct, frozen=True):
    """One explained flow, with the fields of its ``OpenFlowTable``.

    Only flows of a dump have ``packets``."""

    table: int
    title: str
    stages: Sequence[str]
    known: bool
    priority: int | None
    cookie: str  # the first digits of the southbound row that it was made from, or ""
    source: str  # as it was printed
    matches: str  # the packets that it selects
    does: Sequence[str]  # one phrase for each action
    packets: int | None


def other_bridge(text: str, command: str = "") -> str | None:
    """Return the bridge of a dump, "" if its name is unknown, or None if it is the integration bridge.

    Without a command, a dump is of another bridge if its flows switch by MAC address.
    """
    if dump := _DUMP_COMMAND.search(command):
        return dump["bridge"] if dump["bridge"] != INTEGRATION_BRIDGE else None
    return "" if _ORDINARY_SWITCHING.search(text) and not _DATAPATH_FIELD.search(text) else None


def describe_other_bridge(bridge: str) -> str:
    """Return the note that OVN's tables do not apply to a bridge, whose name may be ""."""
    if bridge:
        return tr(
            "Bridge {bridge} is not OVN's integration bridge: OVN's tables do not apply.", bridge=bridge
        )
    return tr("These flows are not from OVN's integration bridge: OVN's tables do not apply.")


def explain_other_bridge(flows: Iterable[OpenFlow]) -> Iterator[ExplainedOpenFlow]:
    """Explain the flows of a bridge that OVN does not program. Its tables have no fixed purpose."""
    for flow in flows:
        yield explain_in_table(flow, OpenFlowTable(flow.table or 0, ""), OpenFlowContext(is_ovn=False))


def explain_openflow(
    flows: Iterable[OpenFlow], version: OvnVersion | None = DEFAULT
) -> Iterator[ExplainedOpenFlow]:
    """Explain each flow that has a table. ``version`` is None for an unknown release."""
    flows = [flow for flow in flows if flow.table is not None]
    is_router = _classify_datapaths(flows, version) if version is not None else {}
    for flow in flows:
        table = openflow_table(flow.table or 0, version, is_router.get(_datapath_key(flow)))
        yield explain_in_table(
            flow, table, OpenFlowContext(version or DEFAULT, stages=table.stages or (table.key,))
        )


def explain_in_table(flow: FlowOrLookup, table: OpenFlowTable, context: OpenFlowContext) -> ExplainedOpenFlow:
    """Explain a flow or lookup whose table is known."""
    matches, does = _describe(flow, context)
    return ExplainedOpenFlow(
        table.number,
        table.title,
        table.stages,
        table.known,
        flow.priority,
        cookie=flow.cookie if context.is_ovn and has_cookie(flow) else "",
        source=flow.raw.strip(),
        matches=matches,
        does=does,
        packets=flow.packets if isinstance(flow, OpenFlow) else None,
    )


def _describe(flow: FlowOrLookup, context: OpenFlowContext) -> tuple[str, list[str]]:
    """Return the words for the match of a flow, and for each of its actions."""
    if isinstance(flow, OpenFlow) and flow.key == _MISS_RULE:
        return tr("a lookup in another table finds no flow"), [
            tr("count the miss. This is not a count of lost packets")
        ]
    context = replace(context, protocol=matched_protocol(flow.match))
    does = (
        describe_traced(flow.own_lines, context)
        if isinstance(flow, OfRule)
        else describe_actions(flow.actions, context)
    )
    return join("; ", describe_match(flow.match, context)), list(does)


def _datapath_key(flow: FlowOrLookup) -> str:
    return match_fields(flow.match).get("metadata", "")


def _classify_datapaths(flows: Sequence[OpenFlow], version: OvnVersion) -> dict[str, bool | None]:
    """Return whether each datapath is a router, by its tables and actions; None if they fit a switch too."""
    tables: dict[str, set[int]] = defaultdict(set)
    for flow in flows:
        if datapath := _datapath_key(flow):
            tables[datapath].add(flow.table or 0)
    is_router = {datapath: _is_router(numbers, version) for datapath, numbers in tables.items()}
    for landmark in find_landmarks(flows):
        if landmark.name.startswith("lr_"):
            is_router[_datapath_key(landmark.flow)] = True
    return is_router


def _is_router(tables: Iterable[int], version: OvnVersion) -> bool | None:
    """Return whether a datapath with flows in these tables is a router. A switch has more tables."""
    candidates = [openflow_table(number, version).stages for number in tables]
    if any(stages and stages[-1].startswith("ls_") for stages in candidates):
        return False
    if any(stages[-1:] == (last_router_stage(version),) for stages in candidates):
        return True
    return None
