"""The logical flows of a switch or router, ready to be shown and searched."""

from typing import NamedTuple

from ko_tui.backend.model.flows.logical import DatapathInfo
from ko_tui.backend.model.flows.owners import find_owners
from ko_tui.backend.model.flows.pipeline import TracedFlows, build_pipelines, cached_endpoints
from ko_tui.backend.model.names.port_group_owners import policy_port_groups
from ko_tui.render.flows.pipeline import LogicalRules
from ko_tui.render.flows.rows import Position, TableRows
from ko_tui.render.trace.rail import table_name
lazy from ko_tui.backend.access.cluster.cache import Cached
lazy from ko_tui.backend.access.cluster.connection import Cluster
lazy from ko_tui.backend.access.source import Cancel
lazy from ko_tui.ovn.output.lflow_list import FlowStore

# Of a datapath. With more, the filter searches only the raw flows, and in a thread.
MAX_DESCRIBED_FLOWS = 2000


class LoadedFlows(NamedTuple):
    """The flows of a datapath, their objects as far as known, and the text shown for each line of lflow-list."""

    rules: LogicalRules
    row_texts: dict[bytes, str]
    taken_at: float


def load_flows(
    session: Cluster, flows: Cached[FlowStore], datapath: DatapathInfo, traced: TracedFlows, cancel: Cancel
) -> LoadedFlows:
    """Return the rules of a datapath among ``flows``. Raises ClusterError."""
    stages = flows.value.stages(datapath.uuid) or flows.value.stages(datapath.name)
    acls = "".join(str(stage.lines) for stage in stages if "_acl" in stage.stage)
    policies = policy_port_groups(session, acls)
    pipelines = build_pipelines(
        stages, cached_endpoints(session), policies, traced.all_uuids(stages), datapath.name
    )
    rules = LogicalRules(pipelines)
    if pipelines.count > MAX_DESCRIBED_FLOWS:
        return LoadedFlows(rules, {}, flows.taken_at)
    if not session.live:
        rules.owners = find_owners(
            session, rules.uuids([rule for table in pipelines.tables for rule in table.rules]), cancel
        )
    return LoadedFlows(rules, _row_texts(rules), flows.taken_at)


def _row_texts(rules: LogicalRules) -> dict[bytes, str]:
    """Return what the screen shows for each line of lflow-list: its table, the row of its group, and its own row."""
    texts: dict[bytes, str] = {}
    for table in rules.pipelines.tables:
        rows = TableRows(table.groups, rules.row)
        for index, group in enumerate(table.groups):
            heading = f"{table_name(table.stage)} {rows.row(Position(index)).text}"
            for member, rule in enumerate(group.rules):
                own = rows.row(Position(index, member)).text if group.examples else ""
                texts |= dict.fromkeys(rule, f"{heading} {own}")
    return texts
