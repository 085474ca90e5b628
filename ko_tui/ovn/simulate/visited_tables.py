"""The packets that traces had in each table, and whether a changed flow may match one of them."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence

from ko_tui.ovn.simulate.flow_columns import BODY_DECODER
from ko_tui.ovn.simulate.flow_index import FlowIndex, Step
from ko_tui.ovn.simulate.flow_locations import POSITION_DECODER, StageKey
from ko_tui.ovn.simulate.signature import signature

StepsByTable = Mapping[StageKey, Sequence[Step]]


def steps_by_table(runs: Iterable[Sequence[Step]]) -> StepsByTable:
    """Return the distinct packets of some traces, by each table that they reached.

    A table that only runs ``next;`` has no step of its own, so it gets the following step, whose packet is the same.
    """
    passed: dict[StageKey, dict[tuple[object, ...], Step]] = {}
    for steps in runs:
        last_table: dict[tuple[str, str], int] = {}
        for step in steps:
            key = (step.datapath.uuid, step.pipeline)
            last = last_table.get(key, -1)
            last_table[key] = step.table
            for table in range((last if last < step.table else -1) + 1, step.table + 1):
                packet = (step.datapath.uuid, *step.state.values())
                passed.setdefault((step.pipeline, table), {})[packet] = step
    return {key: [*steps.values()] for key, steps in passed.items()}


def may_hit(index: FlowIndex, passed: StepsByTable, row: bytes) -> bool:
    """Return whether a packet in ``passed`` may hit a new or changed Logical_Flow row, judging by its signature."""
    position = POSITION_DECODER.decode(row)
    if not position.pipeline:
        return b'"logical_d' in row  # an existing flow has moved to other datapaths
    steps = passed.get((position.pipeline, position.table_id))
    if not steps:
        return False
    body = BODY_DECODER.decode(row)
    for step in steps:
        is_outranked = step.flow and position.table_id == step.table and body.priority < step.flow.priority
        if not is_outranked and _fits_signature(index, body.match, step):
            return True
    return False


def _fits_signature(index: FlowIndex, match: str, step: Step) -> bool:
    bits = signature(match, index.scope(step.datapath))
    return bits is not None and all(
        not mask or step.state[key] & mask == value for (key, mask), value in zip(*bits, strict=True)
    )
