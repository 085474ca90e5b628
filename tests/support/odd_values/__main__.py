"""``python -m tests.support.odd_values STATES [SEED]``: print each distinct crash with the edits that it needs."""

import gc
import resource
import sys
import traceback
from collections import Counter

from ko_tui.backend.model.crashes import place_of
from tests.support.odd_values.demo import COMMANDS, EditableDemo
from tests.support.odd_values.edits import Edit
from tests.support.odd_values.search import crashes, for_states

MAX_MEMORY = 4 << 30  # bytes; a state that needs more ends the run with a traceback


def needed_edits(demo: EditableDemo, command: str, edits: list[Edit], place: str) -> list[Edit]:
    """Return the edits without those that a crash does not need."""
    for size in (10, 5, 1):
        for start in reversed(range(0, len(edits), size)):
            others = edits[:start] + edits[start + size :]
            if place in map(place_of, crashes(demo, command, others)):
                edits = others
    return edits


def main(states: int, seed: int = 0) -> int:
    resource.setrlimit(resource.RLIMIT_DATA, (MAX_MEMORY, MAX_MEMORY))
    gc.set_threshold(200_000)
    demo = EditableDemo()
    places = Counter[str]()
    tried = Counter[str]()

    def check(command: str, edits: list[Edit]) -> None:
        tried[command] += 1
        for place, error in {place_of(error): error for error in crashes(demo, command, edits)}.items():
            places[place] += 1
            if places[place] == 1:
                print(f"## {place}: {command}: {needed_edits(demo, command, edits, place)}")
                traceback.print_exception(error, limit=-5, file=sys.stdout, chain=False)

    for command, percent in COMMANDS.items():
        for_states(demo, command, states * percent // 100, seed, check)
        print(f"{tried.total()} states, {len(places)} distinct crashes, {places.total()} in all", flush=True)
    return int(bool(places))


if __name__ == "__main__":
    sys.exit(main(*map(int, sys.argv[1:])))
