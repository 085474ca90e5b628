"""Compare objects and rows in the settled states of the recordings, and print the differences by key.

``python -m tests.support.replay.drift [KEY [RELEASE [FILE [CASE]]]]``, each a pattern. Each state is compared
incrementally, from the one before it. With FRESH=1 it is also compared from the start, which shows reads that were
not recorded.
"""

import os
import sys
from collections import Counter
from collections.abc import Iterator
from contextlib import closing
from fnmatch import fnmatch
from typing import Any

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.question import question
from ko_tui.backend.model.checks import check_subjects
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.row_subjects import RowBatch, UncomparedKind, uncompared
from ko_tui.backend.network.difference import Difference
from tests.support.differences import all_differences
from tests.support.recordings import RELEASES, Recording, load_recordings
from tests.support.replay.states import SettledState, StateSource, settled_states

ComparisonResult = Difference | UncomparedKind

_MAX_EXAMPLES = 12


def recorded_cluster(state: SettledState) -> Cluster:
    """Return a state as a saved cluster."""
    source: Any = StateSource(state)
    return Cluster(source)


def compare(state: SettledState, model: Model | None = None) -> list[ComparisonResult]:
    """Return the outcomes of a state: from the start, or from the last state of a ``model``."""
    model = model or Model(None)
    with closing(recorded_cluster(state)) as model.cluster, question():
        model.update()
        result = check_subjects(model, RowBatch.all(model), waits=False, reviews=False)
    assert not result.crashes, result.crashes
    return [*all_differences(result), *uncompared(result)]


def recorded_outcomes(recordings: list[Recording]) -> Iterator[tuple[SettledState, list[ComparisonResult]]]:
    """Yield the states before and after each step, with their outcomes."""
    model = Model(None)
    for recording in recordings:
        for state in settled_states(recording):
            yield state, compare(state, model)


def _line(outcome: ComparisonResult) -> tuple[str, str]:
    if isinstance(outcome, Difference):
        return f"{outcome.key} {outcome.case}".strip(), f"{outcome.owner.path}: {outcome.describe()}"
    return f"unchecked {outcome.kind}", outcome.reason


def main(keys: str = "*", releases: str = "*", files: str = "*", cases: str = "*") -> None:
    """Print examples and the number of states for each key. A "!" marks a state in which the controller complained."""
    examples: dict[str, dict[str, str]] = {}
    counts: Counter[str] = Counter()
    for release in (release for release in RELEASES if fnmatch(release, releases)):
        recordings = [item for item in load_recordings(release, files) if fnmatch(item.case, cases)]
        for state, outcomes in recorded_outcomes(recordings):
            counts["states"] += 1
            lines = [line for line in map(_line, outcomes) if fnmatch(line[0], keys)]
            if os.environ.get("FRESH") and sorted(map(_line, outcomes)) != sorted(map(_line, compare(state))):
                lines.append(("incremental is wrong", state.name))
            counts.update({key for key, _ in lines})
            for key, text in lines:
                examples.setdefault(key, {}).setdefault(text, state.name + "!" * bool(state.complaints))
    for key, texts in sorted(examples.items()):
        print(f"{key}: {counts[key]} states")
        for text, state in list(texts.items())[: _MAX_EXAMPLES if keys == "*" else None]:
            print(f"    {state}: {text}")
    print(f"{counts['states']} states")


if __name__ == "__main__":
    main(*sys.argv[1:])
