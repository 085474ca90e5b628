"""Packet counts and rates as the cells of a table."""

from ko_tui.render.lines import short_count
from ko_tui.texts.i18n import tr
lazy from ko_tui.backend.model.flows.counts import FlowCounts
lazy from ko_tui.ovn.output.dump_flows import Traffic


def packets_text(traffic: Traffic | None) -> str:
    """Return a count in at most seven cells; a dash for a flow that is on none of the nodes that were read.

    ``=`` marks a counter that several rules share.
    """
    if traffic is None:
        return "-"
    if traffic.is_shared:
        return f"={traffic.packets:,}" if traffic.packets < 100_000 else f"={short_count(traffic.packets)}"
    return f"{traffic.packets:,}" if traffic.packets < 1_000_000 else short_count(traffic.packets)


def rate_text(per_second: float | None) -> str:
    """Return packets per second in at most six cells. An unknown rate is blank."""
    if per_second is None:
        return ""
    if 0 < per_second < 0.1:
        return "<0.1/s"
    return f"{per_second:.1f}/s" if 0 < per_second < 10 else f"{short_count(round(per_second))}/s"


def nodes_read_text(counts: FlowCounts | None) -> str:
    """Return where the packets were counted, for the title of a panel."""
    if counts is None:
        return tr("counting packets")
    if not counts.nodes:
        return tr("packets not read")
    if len(counts.nodes) == 1:
        return tr("counted on {node}", node=next(iter(counts.nodes)))
    if len(counts.nodes) == counts.total_nodes:
        return tr("counted on all nodes")
    return tr("counted on {count:,} of {total:,} nodes", count=len(counts.nodes), total=counts.total_nodes)
