"""Look up the tables that have a number: one in each pipeline, and one in OpenFlow."""

from collections.abc import Iterable

from ko_tui.ovn.explain.glossary import Term, look_up
from ko_tui.ovn.explain.openflow.tables import openflow_table
from ko_tui.ovn.explain.pipeline_tables import ListedPipeline
from ko_tui.ovn.layout.openflow_tables import table_numbers
from ko_tui.ovn.versions import OvnVersion
from ko_tui.texts.i18n import tr


def numbered_tables(number: int, pipelines: Iterable[ListedPipeline], version: OvnVersion) -> list[Term]:
    """Return the logical tables with a number, and then the OpenFlow table, if OVN uses it."""
    stages = (table.stage for pipeline in pipelines for table in pipeline.tables if table.number == number)
    logical = [term for stage in stages for term in look_up(stage, version)]
    return [*logical, *_openflow_terms(number, version)]


def _openflow_terms(number: int, version: OvnVersion) -> list[Term]:
    table = openflow_table(number, version)
    if not table.stages:
        return [term for term in look_up(table.key, version) if term.kind == "table" and not term.is_stage]
    first = table_numbers(version)
    pipeline = "egress" if number >= first["egress"] else "ingress"
    meaning = tr(
        "It implements {pipeline} table {number} of each switch and router.",
        pipeline=pipeline,
        number=number - first[pipeline],
    )
    return [Term(f"table={number}", "table", version, tr("OpenFlow table {number}", number=number), meaning)]
