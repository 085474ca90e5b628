"""The logical flows of a southbound database, each once, and not once for each of its datapaths."""

from collections import Counter
from collections.abc import Iterator

from msgspec import Struct

from ko_tui.ovn.output.lflow_list import Flow
from ko_tui.ovn.ovsdb.database import Database
from ko_tui.ovn.ovsdb.datapaths import datapath_groups
from ko_tui.ovn.ovsdb.notation import NO_PAIRS, NO_REFERENCE, Reference, StringMap, referenced
from ko_tui.util.decoders import json_decoder


class _FlowRow(Struct, gc=False):
    pipeline: str = ""
    table_id: int = 0
    priority: int = 0
    match: str = ""
    actions: str = ""
    external_ids: StringMap = NO_PAIRS
    logical_datapath: Reference = NO_REFERENCE
    logical_dp_group: Reference = NO_REFERENCE


class _PortRow(Struct, gc=False):
    datapath: Reference = NO_REFERENCE


def stored_flows(database: Database, *texts: str) -> Iterator[Flow]:
    """Yield the flows whose row contains one of the ``texts``; other rows are not decoded. "" selects all.

    A flow of several datapaths has the name of the one with the most ports.
    """
    names = _datapath_names(database)
    needles = [text.encode() for text in texts]
    rows = database.table("Logical_Flow")
    decoder = json_decoder(_FlowRow)
    for uuid in rows:
        if any(map(rows.raw(uuid).__contains__, needles)):
            row = rows.struct(uuid, decoder)
            datapath = names.get(
                referenced(row.logical_datapath) or referenced(row.logical_dp_group) or "", ""
            )
            stage = dict(row.external_ids[1]).get("stage-name", "")
            yield Flow(datapath, row.pipeline, row.table_id, stage, row.priority, row.match, row.actions)


def _datapath_names(database: Database) -> dict[str, str]:
    """Return the name of each datapath by its UUID, and for each group that of its largest member."""
    rows = database.table("Datapath_Binding").rows(("external_ids",))
    names = {str(row["_uuid"]): str((row["external_ids"] or {}).get("name", "")) for row in rows}
    ports = Counter(referenced(port.datapath) for _, port in database.table("Port_Binding").structs(_PortRow))
    return names | {
        group: min(((-ports[member], names.get(member, "")) for member in members), default=(0, ""))[1]
        for group, members in datapath_groups(database).items()
    }
