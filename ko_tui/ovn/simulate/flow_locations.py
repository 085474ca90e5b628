"""The datapaths, pipeline and table of each logical flow, read without its match and actions."""

from collections import defaultdict
from collections.abc import Iterator
from typing import Annotated, Literal

import msgspec

from ko_tui.ovn.ovsdb.database import Database, Table
from ko_tui.ovn.ovsdb.datapaths import datapath_groups
from ko_tui.ovn.ovsdb.notation import NO_REFERENCE, Reference, referenced
from ko_tui.util.decoders import json_decoder

StageKey = tuple[str, int]
"""Pipeline and table."""
FlowsByOwner = dict[str, dict[StageKey, list[str]]]
"""Datapath or datapath group -> the UUIDs of its flows, by pipeline and table."""


class _Position(msgspec.Struct, frozen=True, gc=False):
    """The columns of a Logical_Flow that determine its datapaths and table."""

    pipeline: Literal["ingress", "egress", ""] = ""
    table_id: Annotated[int, msgspec.Meta(ge=0, le=255)] = 0
    logical_datapath: Reference = NO_REFERENCE
    logical_dp_group: Reference = NO_REFERENCE


POSITION_DECODER = json_decoder(_Position)


def _locations_of(position: _Position) -> Iterator[tuple[str, tuple[str, int]]]:
    """Yield the datapath or datapath group of a flow, with its pipeline and table."""
    for reference in (position.logical_datapath, position.logical_dp_group):
        if owner := referenced(reference):
            yield owner, (position.pipeline, position.table_id)


def locate_flows(rows: Table) -> FlowsByOwner:
    """Return where each row of Logical_Flow belongs."""
    by_position = defaultdict[_Position, list[str]](list)
    for uuid, position in rows.structs(_Position):
        by_position[position].append(uuid)
    flows: FlowsByOwner = {}
    for position, uuids in by_position.items():
        for owner, key in _locations_of(position):
            flows.setdefault(owner, {}).setdefault(key, []).extend(uuids)
    return flows


def flows_by_datapath(database: Database) -> Iterator[tuple[str, StageKey, list[str]]]:
    """Yield a datapath, a table, and the UUIDs of flows in it. The flows of each datapath group come separately."""
    groups = datapath_groups(database)
    for owner, tables in locate_flows(database.table("Logical_Flow")).items():
        for datapath in groups.get(owner, (owner,)):
            yield from ((datapath, key, uuids) for key, uuids in tables.items())


def locations_of_flow(rows: Table, uuid: str) -> set[tuple[str, StageKey]]:
    """Return where one row of Logical_Flow belongs; nowhere if it does not exist."""
    return set(_locations_of(rows.struct(uuid, POSITION_DECODER))) if uuid in rows else set()
