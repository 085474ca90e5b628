"""What the flows of a whole cluster show about its tables and registers."""

from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Sequence
from functools import cached_property

from msgspec import Struct

from ko_tui.ovn.explain.register_map import REGISTER_MARKS, RegisterUse, register_map
from ko_tui.ovn.explain.table_example import acts, spread, typical_flow
from ko_tui.ovn.explain.table_use import TableRef, TableUse, scan_table
from ko_tui.ovn.layout.releases import pipeline_of, stage_prefix
from ko_tui.ovn.output.lflow_list import Flow
from ko_tui.ovn.versions import OvnVersion


class SurveyedTable(Struct, frozen=True):
    """The names that a table uses, and its typical flow; None if it only passes packets on."""

    use: TableUse
    example: Flow | None


class FlowSurvey:
    """The flows of a release. ``find_flows`` returns at least those that contain one of its arguments."""

    def __init__(self, find_flows: Callable[..., Iterable[Flow]], version: OvnVersion) -> None:
        self._find_flows = find_flows
        self.version = version

    @cached_property
    def registers(self) -> Sequence[RegisterUse]:
        """The register map of all switches and routers together."""
        texts = defaultdict[TableRef, set[str]](set)
        for flow in self._find_flows(*REGISTER_MARKS):
            texts[_table_of(flow)].add(_text_of(flow))
        return register_map([scan_table(table, flows) for table, flows in texts.items()], self.version)

    def table(self, stage: str) -> SurveyedTable | None:
        """Return what the flows of a table show; None if it has no flows."""
        flows = [flow for flow in self._find_flows(stage) if flow.stage == stage]
        if not flows:
            return None
        return SurveyedTable(
            scan_table(_table_of(flows[0]), map(_text_of, flows)), typical_flow(spread(flows))
        )

    def flow_counts(self, pipeline: str) -> dict[TableRef, int]:
        """Return the tables of a pipeline in order, each with its number of flows; 0 if it only passes packets on."""
        counts = Counter[TableRef]()
        acting = set[TableRef]()
        for flow in self._find_flows(stage_prefix(pipeline)):
            if pipeline_of(flow.stage) == pipeline:
                counts[_table_of(flow)] += 1
                if acts(flow):
                    acting.add(_table_of(flow))
        return {table: counts[table] if table in acting else 0 for table in sorted(counts)}


def _table_of(flow: Flow) -> TableRef:
    return TableRef(flow.pipeline, flow.table, flow.stage)


def _text_of(flow: Flow) -> str:
    return f"{flow.match} ; {flow.actions}"
