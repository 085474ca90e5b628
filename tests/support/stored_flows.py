"""Parse the lines of a FlowStore."""

from ko_tui.ovn.output.lflow_list import Flow, FlowStore, parse_flow


def stored_flows(store: FlowStore, datapath: str, stage: str | None = None) -> list[Flow]:
    """Return the flows of a datapath, or of one of its tables."""
    tables = (table for table in store.stages(datapath) if stage in (None, table.stage))
    return [parse_flow(line.decode()) for table in tables for line in table.lines]
