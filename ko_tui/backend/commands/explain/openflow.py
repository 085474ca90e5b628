"""Explain the flows of Open vSwitch: ``dump-flows`` and ``dpctl/dump-flows``."""

from collections.abc import Sequence

from msgspec import Struct

from ko_tui.ovn.explain.openflow.datapath_actions import describe_datapath_actions
from ko_tui.ovn.explain.openflow.explain import (
    ExplainedOpenFlow,
    describe_other_bridge,
    explain_openflow,
    explain_other_bridge,
    other_bridge,
)
from ko_tui.ovn.explain.openflow.release import guess_release
from ko_tui.ovn.output import datapath_flows, dump_flows
from ko_tui.ovn.output.sections import Section
from ko_tui.ovn.versions import OvnVersion


class ExplainedDump(Struct, frozen=True):
    """The flows of ``ovs-ofctl dump-flows``. Only the dump of a bridge other than br-int has a ``headline``."""

    flows: Sequence[ExplainedOpenFlow]
    version: OvnVersion | None = None
    headline: str = ""


class DatapathFlowRow(Struct, frozen=True):
    """A flow of the datapath. ``words`` describes each action; ``used`` is in seconds ago, or None for never."""

    match: str
    actions: str
    words: Sequence[str]
    packets: int
    bytes: int
    used: float | None
    source: str


class ExplainedDatapathDump(Struct, frozen=True):
    """The flows of ``dpctl/dump-flows``: what the packets of the last seconds matched."""

    flows: Sequence[DatapathFlowRow]


def explain_dump(section: Section, version: OvnVersion | None) -> ExplainedDump | None:
    """Explain ``ovs-ofctl dump-flows``. Return None if it has no flows."""
    flows = list(dump_flows.parse_dump(section.text))
    bridge = other_bridge(section.text, section.command)
    if bridge is None:
        version = version or guess_release(flows)
        dump = ExplainedDump(list(explain_openflow(flows, version)), version)
    else:
        dump = ExplainedDump(list(explain_other_bridge(flows)), headline=describe_other_bridge(bridge))
    return dump if dump.flows else None


def explain_datapath_dump(section: Section) -> ExplainedDatapathDump | None:
    """Explain ``dpctl/dump-flows``. Return None if it has no flows."""
    rows = [
        DatapathFlowRow(
            match=flow.match,
            actions=flow.actions,
            words=describe_datapath_actions("drop" if flow.drops else flow.actions),
            packets=flow.packets,
            bytes=flow.bytes,
            used=flow.used,
            source=flow.raw.strip(),
        )
        for flow in datapath_flows.parse_dump(section.text)
        if flow.known
    ]
    return ExplainedDatapathDump(rows) if rows else None
