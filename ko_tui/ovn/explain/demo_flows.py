"""The logical flows of the demo, for explanations without a cluster."""

from functools import cache
from pathlib import Path
from typing import Any

from msgspec.structs import astuple

from ko_tui.ovn.demo import DEMO
from ko_tui.ovn.explain.flow_survey import FlowSurvey
from ko_tui.ovn.layout.releases import infer_version
from ko_tui.ovn.output.lflow_list import Flow
from ko_tui.ovn.versions import DEFAULT
from ko_tui.util.data_files import load_cached
lazy from ko_tui.ovn.explain.stored_flows import stored_flows
lazy from ko_tui.ovn.ovsdb.file import load_database


@cache
def demo_survey() -> FlowSurvey:
    """Return the survey of the demo. Its flows are cached on disk: opening it takes longer than a short command."""
    flows = [Flow(*values) for values in load_cached(DEMO, _read_flows)["flows"]]
    version = infer_version((flow.stage, flow.table) for flow in flows) or DEFAULT
    return FlowSurvey(lambda *_: flows, version)


def _read_flows(path: Path) -> dict[str, Any]:
    return {"flows": [astuple(flow) for flow in stored_flows(load_database(path), "")]}
