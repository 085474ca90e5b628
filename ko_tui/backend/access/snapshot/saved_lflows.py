"""``lflow-list`` of ovn-sbctl(8) for a copied or saved database."""

import re
from collections.abc import Iterator, Mapping, Sequence
from operator import itemgetter
from typing import NamedTuple

import msgspec

from ko_tui.errors import UsageError
from ko_tui.ovn.ovsdb.database import Database
from ko_tui.ovn.ovsdb.notation import NO_PAIRS, StringMap
from ko_tui.ovn.simulate.flow_locations import flows_by_datapath
from ko_tui.texts.i18n import tr
from ko_tui.util.decoders import json_decoder

_NAME_KEYS = ("name", "name2", "logical-switch", "logical-router")


class _FlowPosition(NamedTuple):
    """Where a flow is in one datapath. ovn-sbctl sorts by these fields."""

    datapath_name: str
    datapath: str
    is_egress: bool
    table: int
    stage: str
    negated_priority: int
    match: str


class _FlowRow(msgspec.Struct, gc=False):
    priority: int = 0
    match: str = ""
    actions: str = ""
    external_ids: StringMap = NO_PAIRS


_FLOW_DECODER = json_decoder(_FlowRow)


def lflow_list(database: Database, operands: Sequence[str], *, uuids: bool = False) -> Iterator[str]:
    """Yield the lines of ``lflow-list [DATAPATH] [FLOW...]`` with their newlines. FLOW is the start of a UUID.

    Raises UsageError for an operand that is neither.
    """
    names, flow_prefixes = _parse_operands(database, operands)
    pipeline = None
    for position, flow_uuid, actions in sorted(_flows(database, names, flow_prefixes), key=itemgetter(0)):
        name, datapath, is_egress, table, stage, negated_priority, match = position
        if (datapath, is_egress) != pipeline:
            pipeline = (datapath, is_egress)
            yield f'Datapath: "{name}" ({datapath})  Pipeline: {"egress" if is_egress else "ingress"}\n'
        uuid = f"uuid=0x{flow_uuid[:8]}, " if uuids else ""
        head = f"  {uuid}table={table:<2}({stage:<19}), priority={-negated_priority:<5}"
        yield f"{head}, match=({match}), action=({actions})\n"


def _parse_operands(database: Database, operands: Sequence[str]) -> tuple[dict[str, str], tuple[str, ...]]:
    """Return the names of the selected datapaths by UUID, and the UUID prefixes of the selected flows."""
    external_ids = {
        str(row["_uuid"]): row["external_ids"] for row in database.table("Datapath_Binding").rows()
    }
    names = {uuid: str(ids.get("name", uuid)) for uuid, ids in external_ids.items()}
    selected = _find_datapaths(operands[0], external_ids) if operands else []
    prefixes = tuple(operand.removeprefix("0x") for operand in operands[1 if selected else 0 :])
    for prefix in prefixes:
        if not re.fullmatch(r"[0-9a-f][0-9a-f-]{0,35}", prefix):
            raise UsageError(
                tr("Datapath {name!r} not found.", name=prefix),
                tr("Datapaths: {datapaths}.", datapaths=", ".join(sorted(names.values())) or "-"),
            )
    return {uuid: names[uuid] for uuid in selected or names}, prefixes


def _find_datapaths(name: str, external_ids: Mapping[str, Mapping[str, str]]) -> list[str]:
    """Return the UUIDs of the datapaths with this name, UUID or northbound UUID, or else with this UUID prefix."""
    exact = [uuid for uuid, ids in external_ids.items() if name == uuid or name in map(ids.get, _NAME_KEYS)]
    return exact or [uuid for uuid in external_ids if len(name) >= 4 and uuid.startswith(name)]


def _flows(
    database: Database, names: Mapping[str, str], prefixes: tuple[str, ...]
) -> Iterator[tuple[_FlowPosition, str, str]]:
    """Yield each selected flow with its UUID and actions, once for each of its datapaths that is in ``names``."""
    rows = database.table("Logical_Flow")
    for datapath, (pipeline, table), uuids in flows_by_datapath(database):
        if datapath not in names:
            continue
        for uuid in uuids:
            if not prefixes or uuid.startswith(prefixes):
                flow = rows.struct(uuid, _FLOW_DECODER)
                stage = dict(flow.external_ids[1]).get("stage-name", "")
                in_datapath = (pipeline == "egress", table, stage, -flow.priority, flow.match)
                yield _FlowPosition(names[datapath], datapath, *in_datapath), uuid, flow.actions
