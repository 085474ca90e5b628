"""Run the checks on random states."""

from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial

import hypothesis

from ko_tui.backend.commands.status.collect import collect_health
from ko_tui.backend.model.crashes import run_check
from ko_tui.errors import KoError
from tests.support.crash_check import recording_crashes
from tests.support.odd_values.demo import EditableDemo, run
from tests.support.odd_values.edits import Edit, FieldPath

BATCH = 9  # from its tenth example on, Hypothesis mostly varies earlier ones


def crashes(demo: EditableDemo, command: str, edits: Sequence[Edit]) -> list[Exception]:
    """Return the unexpected exceptions of a command, and of the checks of ``status`` that need no trace."""
    session = demo.open(edits)
    with recording_crashes() as errors:
        for check in (partial(run, session, command), partial(collect_health, session)):
            with suppress(KoError):
                run_check(check)
    session.pool.shutdown()
    return errors


def for_states(
    demo: EditableDemo, command: str, count: int, seed: int, check: Callable[[str, list[Edit]], None]
) -> None:
    """Call ``check`` with ``count`` states, which differ for each command and seed."""
    for start in range(0, count, BATCH):
        _for_batch(demo, min(BATCH, count - start), f"{command} {seed} {start}", partial(check, command))


def _for_batch(demo: EditableDemo, count: int, seed: str, check: Callable[[list[Edit]], None]) -> None:
    earlier: list[set[FieldPath]] = [set()]
    states: list[list[Edit]] = []

    @hypothesis.seed(seed)
    @hypothesis.settings(
        max_examples=count,
        deadline=None,
        database=None,
        phases=[hypothesis.Phase.generate],
        suppress_health_check=list(hypothesis.HealthCheck),
    )
    @hypothesis.given(demo.states)
    def collect_state(edits: list[Edit]) -> None:
        # Hypothesis often repeats an edit within a state, or most of an earlier state.
        paths = {edit.path for edit in edits}
        hypothesis.assume(all(len(paths - other) > len(edits) // 2 for other in earlier))
        earlier.append(paths)
        states.append(edits)

    collect_state()
    for edits in states:  # Hypothesis would repeat a failing state, which then fails the assumption
        check(edits)
