"""One run: clusters made, packets traced by both, every difference told."""

import difflib
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from random import Random

from ko_tui.ovn.ovsdb.file import loads
from ko_tui.ovn.simulate.options import SimulationOptions
from ko_tui.ovn.simulate.random_choices import closest_simulation, strip_flow_line
from ko_tui.ovn.simulate.simulator import Simulation, Simulator
from tests.lab.differential.cluster import Maker
from tests.lab.differential.harvest import Harvester
from tests.lab.differential.layout import SCENES, lay_out, scene
from tests.lab.differential.ovn import ScratchOvn
from tests.lab.differential.packets import Chooser, Request
from tests.lab.differential.ties import ties_as_in

FLOWS_PER_CLUSTER = 50


@dataclass
class Difference:
    """A packet for which the texts differ."""

    seed: int
    request: Request
    real: str
    simulated: str

    def __str__(self) -> str:
        lines = difflib.unified_diff(
            self.real.splitlines(), self.simulated.splitlines(), "ovn-trace", "simulator", lineterm="", n=2
        )
        return f"cluster seed {self.seed}: {self.request.arguments}\n" + "\n".join(list(lines)[:40])


@dataclass
class Tally:
    """What a run saw. ``aborted`` counts runs of ovn-trace that ended without a result to compare."""

    clusters: int = 0
    compared: int = 0
    aborted: int = 0
    real_seconds: float = 0.0
    simulated_seconds: float = 0.0
    visited: set[str] = field(default_factory=set)
    differences: list[Difference] = field(default_factory=list)


def run(
    count: int,
    seed: int,
    *,
    per_cluster: int = FLOWS_PER_CLUSTER,
    seconds: float = float("inf"),
    tell: Callable[[str], None] | None = None,
) -> Tally:
    """Compare ``count`` packets, or as many as ``seconds`` allow."""
    tally = Tally()
    deadline = time.monotonic() + seconds
    number = 0
    while tally.compared < count and time.monotonic() < deadline:
        with ScratchOvn() as ovn:
            cluster_seed = seed * 100_003 + number
            number += 1
            random = Random(cluster_seed)
            choosers: list[Chooser | Harvester] = []
            if number % 2:
                choosers.append(Chooser(Maker(ovn, random).make(), random))
            else:
                lay_out(ovn, scene(SCENES[number // 2 % len(SCENES)]), random)
            database = loads(ovn.southbound(), "southbound")
            simulator = Simulator(database)
            choosers.append(Harvester(database, random))
            tally.clusters += 1
            for _ in range(min(per_cluster, count - tally.compared)):
                compare(ovn, simulator, random.choice(choosers).request(), cluster_seed, tally)
                if time.monotonic() > deadline:
                    break
            if tell:
                tell(
                    f"{tally.clusters} clusters, {tally.compared} packets, {len(tally.differences)} differences, "
                    f"{len(tally.visited)} stages, {ovn.refused} refused"
                )
    return tally


def comparable(simulation: Simulation) -> bool:
    """Return whether each release of ovn-trace prints the whole trace."""
    return (
        "nd_na_router" not in simulation.text
        and not simulation.has_loop
        and not _checks_missing_port(simulation)
    )


def _checks_missing_port(simulation: Simulation) -> bool:
    return any(
        step.state[f"{side}port"] & 0xFFFF not in step.datapath.ports
        for step in simulation.steps
        for side in ("in", "out")
        if step.flow and f"check_{side}_port_sec" in step.flow.actions_text
    )


def compare(ovn: ScratchOvn, simulator: Simulator, request: Request, seed: int, tally: Tally) -> None:
    """Trace one packet with both, and note what differs."""
    options = SimulationOptions(request.ct, request.lb_dst, request.select_id)
    if not comparable(simulator.run(request.datapath, request.microflow, options)):
        return
    started = time.perf_counter()
    real = ovn.trace(request.arguments, seconds=5)
    middle = time.perf_counter()
    with ties_as_in(real.stdout, simulator):
        made = closest_simulation(simulator, request.datapath, request.microflow, options, real.stdout)
    tally.real_seconds += middle - started
    tally.simulated_seconds += time.perf_counter() - middle
    tally.compared += 1
    tally.visited.update(_stages(made.text))
    if real.returncode < 0:
        tally.aborted += 1
        assert made.text, request
    elif made.failed and real.stdout.startswith("error parsing flow: "):
        pass  # each says it in its own words
    elif strip_flow_line(real.stdout) != strip_flow_line(made.text) or real.stdout != made.text:
        tally.differences.append(Difference(seed, request, real.stdout, made.text))


def _stages(text: str) -> Iterator[str]:
    for line in text.splitlines():
        head, dot, rest = line.strip().partition(". ")
        if dot and head.isdigit():
            yield rest.partition(" ")[0].rstrip(":")
