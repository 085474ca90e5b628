"""Reproduce the random choices of a real ovn-trace run, so that a simulation can be compared with it."""

from heapq import heappop, heappush

from msgspec.structs import replace

from ko_tui.ovn.simulate.options import SimulationOptions
from ko_tui.ovn.simulate.simulator import Simulation, Simulator
from ko_tui.util.prefixes import common_prefix

MAX_ATTEMPTS = 400


def strip_flow_line(text: str) -> str:
    """Return the text without its first line, the packet in Open vSwitch's notation."""
    return text.partition("\n")[2] if text.startswith("# ") else text


def closest_simulation(
    simulator: Simulator,
    datapath: str | None,
    microflow: str,
    options: SimulationOptions,
    real: str,
    *,
    first: Simulation | None = None,
) -> Simulation:
    """Return the simulation with the random choices of the real run; when none gives its text, the most similar.

    ``first`` is the one that takes the first alternative each time, if the caller has it already.
    """

    def similarity(text: str) -> int:
        return len(common_prefix([strip_flow_line(text), strip_flow_line(real)]))

    first = first or simulator.run(datapath, microflow, options)
    if first.has_loop:
        return first  # a loop has no complete trace to compare with
    # Best first: a path with a dozen random choices, as in a loop, has thousands of variants.
    waiting: list[tuple[int, int, tuple[int, ...]]] = [(0, 0, ())]
    nearest = first
    best_score = similarity(first.text)
    simulated: dict[tuple[int, ...], Simulation] = {(): first}
    for _ in range(MAX_ATTEMPTS):
        if not waiting:
            break
        _, _, picks = heappop(waiting)
        simulation = simulated.pop(picks, None) or simulator.run(
            datapath, microflow, replace(options, picks=picks)
        )
        if strip_flow_line(simulation.text) == strip_flow_line(real):
            return simulation
        score = similarity(simulation.text)
        if score > best_score:
            nearest = simulation
            best_score = score
        if len(picks) < len(simulation.alternatives):
            simulated[*picks, 0] = simulation  # which takes the first alternative
            for alternative in range(simulation.alternatives[len(picks)]):
                heappush(waiting, (-score, len(picks), (*picks, alternative)))
    return nearest
