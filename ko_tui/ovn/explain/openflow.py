"""OpenFlow in words: what the tables of br-int are for, and what a flow matches and does."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.catalog import text_for
from ko_tui.ovn.explain.openflow_release import _OF_OVN, Lookup, _signs
from ko_tui.ovn.explain.openflow_syntax import describe_actions, describe_match
from ko_tui.ovn.explain.openflow_tables import (
    INTEGRATION_BRIDGE,
    OpenFlowTable,
    last_of_router,
    openflow_table,
)
from ko_tui.ovn.output.dump_flows import OpenFlow
from ko_tui.ovn.output.ofproto_trace import OfRule
from ko_tui.ovn.versions import DEFAULT, OvnVersion
from ko_tui.util.regex import regex

_METADATA = regex(r"\bmetadata=(\w+)")


class ExplainedOpenFlow(Struct, frozen=True):
    """One OpenFlow flow: its table, priority and the first digits of the southbound row that it was made from."""

    table: OpenFlowTable
    priority: int | None
    cookie: str
    source: str
    matches: str = ""  # the packets that it is for, in words
    does: tuple[str, ...] = ()  # its actions in words; of a dump alone, as ``matches``
    packets: int | None = None


_DUMPED = regex(r"\bdump-flows\s+(?:-\S+\s+)*(?P<bridge>[\w.-]+)")
_ORDINARY = regex(r"\b(?:NORMAL|FLOOD|LOCAL|cookie=0xdeff105)\b|in_port=\"?patch-(?!br-int)")
_LOGICAL_FIELD = regex(r"\bmetadata=|->(?:OXM_OF_METADATA|metadata)\b")
"""Every flow of OVN on the integration bridge is for a datapath, or finds it."""


def other_bridge(text: str, command: str = "") -> str | None:
    """Return the bridge of a dump that is not OVN's: by the command, or since its flows switch by MAC address.

    "" when that bridge has no name here; None for the integration bridge.
    """
    if found := _DUMPED.search(command):
        return found["bridge"] if found["bridge"] != INTEGRATION_BRIDGE else None
    ordinary = _ORDINARY.search(text) is not None
    return "" if ordinary and _LOGICAL_FIELD.search(text) is None else None


def explain_other_bridge(flows: Iterable[OpenFlow]) -> Iterator[ExplainedOpenFlow]:
    """Every flow of a bridge that OVN does not program: match and actions alone, for no table has a fixed use there."""
    for flow in flows:
        table = OpenFlowTable(flow.table or 0, "")
        explained = ExplainedOpenFlow(table, flow.priority, "", flow.raw.strip())
        yield _with_words(explained, flow, logical=False)


def _with_words(explained: ExplainedOpenFlow, flow: OpenFlow, logical: bool = True) -> ExplainedOpenFlow:
    return replace(
        explained,
        matches=describe_match(flow.match, logical=logical),
        does=tuple(describe_actions(flow.actions, logical=logical)),
        packets=flow.packets,
    )


def explain_openflow(
    flows: Iterable[Lookup], version: OvnVersion | None = DEFAULT
) -> Iterator[ExplainedOpenFlow]:
    """Every flow with what its table is for."""
    lines = [flow for flow in flows if flow.table is not None]
    routers = _routers(lines, version) if version is not None else {}
    for line in lines:
        if isinstance(line, OfRule) and line.bridge not in _OF_OVN:
            table = OpenFlowTable(line.table, text_for("openflow.other_bridge", bridge=line.bridge))
            yield ExplainedOpenFlow(table, line.priority, "", line.raw.strip())
            continue
        # A flow without a cookie is ovn-controller's own: no southbound row is behind it.
        behind = line.cookie if line.cookie.strip("0") else ""
        table = openflow_table(line.table or 0, version, routers.get(_datapath(line)))
        explained = ExplainedOpenFlow(table, line.priority, behind, line.raw.strip())
        yield _with_words(explained, line) if isinstance(line, OpenFlow) else explained


def _datapath(line: Lookup) -> str:
    """The key of the datapath that a flow belongs to, or nothing."""
    found = _METADATA.search(line.raw)
    return found[1] if found else ""


def _routers(lines: Sequence[Lookup], version: OvnVersion) -> dict[str, bool]:
    """Whether a datapath is a router, where its actions or tables tell: a switch has more tables."""
    tables: dict[str, set[int]] = {}
    for line in lines:
        if datapath := _datapath(line):
            tables.setdefault(datapath, set()).add(line.table or 0)
    found: dict[str, bool] = {}
    for datapath, numbers in tables.items():
        kinds = [openflow_table(number, version).stages for number in numbers]
        if any(len(stages) == 1 for stages in kinds):
            found[datapath] = False
        elif any(stages[1:] == last_of_router(version) for stages in kinds):
            found[datapath] = True
    return found | {_datapath(line): True for line, _, stage in _signs(lines) if stage.startswith("lr_")}
