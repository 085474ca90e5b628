"""Reproduce the random choices of a real ovn-trace run, so that a simulation can be compared with it."""

from __future__ import annotations

from heapq import heappop, heappush

from msgspec.structs import replace

from ko_tui.ovn.simulate.options import SimulationOptions
from ko_tui.ovn.simulate.simulator import Simulation, Simulator

MAX_THROWS = 400


def strip_flow_line(text: str) -> str:
    """Return the text without its first line, the packet in Open vSwitch's spelling."""
    return text.partition("\n")[2] if text.startswith("# ") else text


def closest_simulation(
    simulator: Simulator,
    datapath: str | None,
    microflow: str,
    options: SimulationOptions,
    real: str,
    *,
    first: Simulation | None = None,
    flow_line: bool = True,
) -> Simulation:
    """Return the simulation with the random choices of the real run; when none gives its text, the most similar.

    ``first`` is the one that takes the first alternative each time, if it was made already.
    """

    def same(text: str) -> bool:
        return text == real if flow_line else strip_flow_line(text) == strip_flow_line(real)

    def likeness(text: str) -> int:
        return _alike(strip_flow_line(text), strip_flow_line(real))

    first = first or simulator.run(datapath, microflow, options)
    if "loop" in first.assumptions:
        return first  # a loop has no complete trace to compare with
    # Best first: a way on which the dice fall a dozen times (a loop) has thousands of ends.
    waiting: list[tuple[int, int, tuple[int, ...]]] = [(0, 0, ())]
    nearest = first
    most_alike = likeness(first.text)
    known: dict[tuple[int, ...], Simulation] = {(): first}
    for _ in range(MAX_THROWS):
        if not waiting:
            break
        _, _, picks = heappop(waiting)
        simulation = known.pop(picks, None) or simulator.run(
            datapath, microflow, replace(options, picks=picks)
        )
        if same(simulation.text):
            return simulation
        alike = likeness(simulation.text)
        if alike > most_alike:
            nearest = simulation
            most_alike = alike
        if len(picks) < len(simulation.alternatives):
            known[*picks, 0] = simulation  # which takes the first alternative
            for n in range(simulation.alternatives[len(picks)]):
                heappush(waiting, (-alike, len(picks), (*picks, n)))
    return nearest


def _alike(one: str, other: str) -> int:
    """Return the length of the common beginning of two texts."""
    low = 0
    high = min(len(one), len(other))
    while low < high:
        middle = (low + high + 1) // 2
        if one[low:middle] == other[low:middle]:
            low = middle
        else:
            high = middle - 1
    return low
