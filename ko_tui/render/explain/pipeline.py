"""The tables of a pipeline in order."""

from collections.abc import Iterator
from itertools import groupby

from rich.cells import cell_len

from ko_tui.ovn.explain.pipeline_tables import ListedPipeline, PipelineTable
from ko_tui.ovn.layout.releases import pipeline_title
from ko_tui.render.lines import Line, padded
from ko_tui.texts.i18n import N_, plural, tr
from ko_tui.util.escaping import one_line

_PACKETS = {
    "switch_ingress": N_("A packet that a port sends passes these tables. They choose its output port."),
    "switch_egress": N_("A packet passes these tables once it has an output port, on the node of that port."),
    "router_ingress": N_("A packet that enters the router passes these tables. They choose its next hop."),
    "router_egress": N_(
        "A packet passes these tables once it has an output port, before it leaves the router."
    ),
}
_INDENT = "     "


def pipeline_lines(pipeline: ListedPipeline, width: int) -> Iterator[Line]:
    """Yield the tables by group. What each does is beside its name if that fits ``width``, else below it."""
    tables = pipeline.tables
    count = plural(len(tables), "{count} table", "{count} tables")
    yield [(pipeline_title(pipeline.name), "head"), (f": {count}", "strong")]
    yield [(tr(_PACKETS[pipeline.name]), "")]
    name_cells = max(cell_len(one_line(table.stage)) for table in tables) + 2
    flow_cells = max(cell_len(_flows(table)) for table in tables)
    flow_cells += 2 if flow_cells else 0
    fits = len(_INDENT) + name_cells + flow_cells + max(cell_len(table.summary) for table in tables) <= width
    for group, members in groupby(tables, key=lambda table: table.group):
        yield [("", "")]
        yield [(group, "strong")]
        for table in members:
            is_idle = table.flows == 0
            name = one_line(table.stage)
            head: Line = [
                (f"{table.number:>3}  ", "dim"),
                (padded(name, name_cells) if fits or flow_cells else name, "dim" if is_idle else "name"),
                (padded(_flows(table), flow_cells if fits else 0), "dim"),
            ]
            does: Line = [("" if fits else _INDENT + "  ", ""), (table.summary, "dim" if is_idle else "")]
            yield from [[*head, *does]] if fits else [head, does]


def _flows(table: PipelineTable) -> str:
    if table.flows is None:
        return ""
    return plural(table.flows, "{count:,} flow", "{count:,} flows") if table.flows else tr("unused")
