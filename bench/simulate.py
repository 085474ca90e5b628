"""Traces on the southbound database of 20,000 pods: ours against the real ovn-trace in the same run.

Goals: a warm trace in at most 20 ms and at least 100 times faster than ovn-trace; loading no slower than three times
ovn-trace's own start; memory at most 2.5 times the file; a trace after a hundred flows were written, with what that
takes to bring the contents up to date, in at most a tenth of the time of loading them.
"""

from __future__ import annotations

import itertools
import os
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from bench._figures import line
from ko_tui.ovn.ovsdb.file import load
from ko_tui.ovn.simulate.options import SimulationOptions
from ko_tui.ovn.simulate.random_choices import strip_flow_line
from ko_tui.ovn.simulate.simulator import Simulator
from tests.support.lab.big.lab import BigOvn
from tests.support.lab.big.shape import POD_PORT, Shape
from tests.support.lab.cluster import why_unavailable

PODS = int(os.environ.get("PODS", "20000"))
LIMIT = 600  # seconds
CT = ("new",) * 6
WARM = 20
CHANGED = 100  # flows that were written since


def resident() -> float:
    """Megabytes that this process held at its peak. Not ru_maxrss: that begins with what the parent held."""
    status = Path("/proc/self/status").read_text()
    return int(status.partition("VmHWM:")[2].split()[0]) / 1024


def packet(shape: Shape) -> tuple[str, str]:
    """Return the switch and the microflow of a packet across the router, to a pod without a policy."""
    source, destination = (shape.namespaces[index].pods[-1] for index in (0, -1))
    return source.subnet.name, (
        f'inport == "{source.lsp}" && eth.src == {source.mac} && eth.dst == {source.subnet.router_mac} && '
        f"ip4.src == {source.ip} && ip4.dst == {destination.ip} && ip.ttl == 64 && "
        f"tcp && tcp.src == 4000 && tcp.dst == {POD_PORT} && tcp.flags == 2"
    )


def measure(path: str, switch: str, microflow: str) -> None:
    """In a process of its own, so that memory is this database's alone: figures as ``name=value`` lines."""
    before = resident()
    started = time.perf_counter()
    database = load(Path(path))
    simulator = Simulator(database)
    loaded = time.perf_counter()
    memory = resident() - before
    made = simulator.run(switch, microflow, SimulationOptions(CT))
    first = time.perf_counter()
    times = []
    for _ in range(WARM):
        begun = time.perf_counter()
        simulator.run(switch, microflow, SimulationOptions(CT))
        times.append(time.perf_counter() - begun)
    warm = statistics.median(times)  # a busy machine takes the processor away now and then
    flows = database.table("Logical_Flow")
    changes = [
        ("Logical_Flow", uuid, None) for uuid in itertools.islice(flows, 0, None, len(flows) // CHANGED)
    ]
    begun = time.perf_counter()
    current = simulator.updated(database.changed(changes), [(table, uuid) for table, uuid, _ in changes])
    current.run(switch, microflow, SimulationOptions(CT))
    update = time.perf_counter() - begun
    print(f"load={loaded - started}\nfirst={first - loaded}\nwarm={warm}\nmemory={memory}\nupdate={update}")
    print(f"memory_traced={resident() - before}\nflows={len(database.table('Logical_Flow'))}")
    Path(path + ".text").write_text(made.text)


def figures(path: Path, switch: str, microflow: str) -> dict[str, float]:
    """What ``measure`` says of a database, in a process of its own."""
    command = [sys.executable, "-m", "bench.simulate", str(path), switch, microflow]
    done = subprocess.run(command, capture_output=True, text=True, check=True, env=os.environ)
    return {k: float(v) for k, v in (entry.split("=") for entry in done.stdout.split())}


def main() -> None:
    if len(sys.argv) > 1:
        measure(*sys.argv[1:])
        return
    if reason := why_unavailable():
        print(f"# simulate: {reason}")
        return
    with tempfile.TemporaryDirectory(prefix="ko-bench-") as directory, BigOvn(Shape(PODS)) as ovn:
        path, member = Path(directory) / "sb.db", ovn.central_place(ovn.leader("sb"))
        member.script("ovsdb-client backup unix:/var/run/ovn/ovnsb_db.sock > /tmp/sb.db", LIMIT)
        size = path.write_bytes(member.path("/tmp/sb.db").read_bytes()) / 2**20
        started = time.perf_counter()
        real = member.run("ovn-trace", *(f"--ct={state}" for state in CT), *packet(ovn.shape), timeout=LIMIT)
        theirs = time.perf_counter() - started
        ours = figures(path, *packet(ovn.shape))
        same = strip_flow_line(real.stdout) == strip_flow_line(Path(str(path) + ".text").read_text())
    print(f"# {int(ours['flows'])} logical flows, {size:.0f} MiB; ovn-trace {theirs:.1f} s")
    line("simulate_same_text", float(same), "1", same)
    line("simulate_load_s", ours["load"], f"<={3 * theirs:.3g}", ours["load"] <= 3 * theirs)
    line("simulate_load_memory_of_file", ours["memory"] / size, "<=2.5", ours["memory"] / size <= 2.5)
    traced = ours["memory_traced"] / size
    line("simulate_traced_memory_of_file", traced, "<=2.5", traced <= 2.5)
    line("simulate_first_trace_ms", ours["first"] * 1000, f"<={theirs * 1000:.4g}", ours["first"] < theirs)
    line("simulate_warm_trace_ms", ours["warm"] * 1000, "<=20", ours["warm"] <= 0.02)
    line("simulate_faster_than_ovn_trace", theirs / ours["warm"], ">=100", theirs / ours["warm"] >= 100)
    share = ours["update"] / ours["load"]
    line("simulate_update_of_load", share, "<=0.1", share <= 0.1)


if __name__ == "__main__":
    main()
