"""The packets that traces had in each table, and whether a changed flow may match one of them."""

from collections.abc import Iterable, Mapping, Sequence

from ko_tui.ovn.simulate.flow_index import Step
from ko_tui.ovn.simulate.flow_locations import StageKey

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
