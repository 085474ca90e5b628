"""The screens on a real pseudo-terminal, against an empty Textual app and Textual's own table of the same rows."""

from __future__ import annotations

import compileall
import signal
import statistics
import sys
import tempfile
import time
from pathlib import Path

import ko_tui
from bench._terminal import AT_PODS, Pty
from tests.lab.ovn_tools.northd import running_northd

PODS = 50_000
DOWN, UP, PAGE_DOWN = b"\x1b[B", b"\x1b[A", b"\x1b[6~"
KEY_MS = 50
# A screen of the demo, what it shows, and the most bytes for a cursor that moves by one row: in a trace the
# explanation beside the rows changes too.
DEMO_SCREENS = {
    "trace": (b":trace default/client default/server tcp 80\r", "Return path OK", 2048),
    "pipeline": (b":pipeline\r", "ovn-cluster", 512),
}
PORTS = 20_000  # of one switch: with their ACLs, over 100,000 flows
PORTS_PER_TRANSACTION = 2000
# In this order, each on the screen that the keys before it leave.
FLOWS_KEYS = {
    "rule": b"j" * 6,
    "unfold": b"z",
    "page": b" " * 12 + b"Gg",
    "fold": b"z",
    "pane": b"\t",
    "table": b"g" + b"j" * 45,
}
QUIET_ENV = {"TEXTUAL_ANIMATIONS": "none"}


def figure(name: str, value: float, goal: float, *, unit: str = "") -> None:
    """One line; every goal here is a most."""
    print(f"{name} {value:.2f}{unit} <={goal:g}{unit} {'ok' if value <= goal else 'short'}", flush=True)


def first_paint() -> None:
    """From the start to the first full frame, as a ratio: by the clock, and by the processor's time, which a
    busy machine changes less. The least of several runs, by turns."""
    ours: list[tuple[float, float]] = []
    empty: list[tuple[float, float]] = []
    # As an installer does: else a changed file would be compiled at every start.
    compileall.compile_dir(Path(ko_tui.__file__).parent, quiet=1)
    compileall.compile_dir(Path(__file__).parent, quiet=1)
    with tempfile.TemporaryDirectory() as state:
        env = {**QUIET_ENV, "KO_TUI_STATE": state, "KUBECONFIG": "/nonexistent"}
        for _ in range(9):
            with Pty([sys.executable, "-m", "bench._empty"], env=QUIET_ENV) as terminal:
                empty.append((terminal.first_frame(), terminal.run_time()))
            with Pty([sys.executable, "-m", "ko_tui"], env=env) as terminal:
                ours.append((terminal.first_frame(), terminal.run_time()))
    (clock, ran), (their_clock, they_ran) = (
        map(min, zip(*ours, strict=True)),
        map(min, zip(*empty, strict=True)),
    )
    figure("first-paint-to-empty-app", clock / their_clock, 1.3, unit="x")
    figure("first-paint-cpu-to-empty-app", ran / they_ran, 1.3, unit="x")
    print(
        f"# first paint: {clock:.3f} s ({ran:.3f} s of CPU), an empty Textual app {their_clock:.3f} s ({they_ran:.3f})"
    )


def keys(terminal: Pty, key: bytes, times: int) -> tuple[float, float, float]:
    """Bytes and CPU milliseconds of one key, on average, and the median of the milliseconds until all is painted."""
    terminal.settle()
    before, total, waits = terminal.cpu(), 0, []
    for _ in range(times):
        pressed = time.monotonic()
        terminal.press(key)
        total += terminal.settle()
        waits.append((terminal.heard - pressed) * 1000)
    return total / times, (terminal.cpu() - before) * 1000 / times, statistics.median(waits)


def demo_keys() -> None:
    """A cursor that moves by one row, in a trace and in a pipeline; and a key that changes nothing."""
    with tempfile.TemporaryDirectory() as state:
        env = {**QUIET_ENV, "KO_TUI_STATE": state}
        with Pty([sys.executable, "-m", "ko_tui", "--demo", *AT_PODS], env=env) as terminal:
            terminal.wait("default")  # the list of pods
            for name, (line, words, most) in DEMO_SCREENS.items():
                terminal.settle(1)
                terminal.press(line)
                terminal.wait(words)
                if name == "trace":  # all stages, from the first: every key must move the cursor
                    terminal.press(b"zg")
                down, up = keys(terminal, DOWN, 6), keys(terminal, UP, 6)
                figure(f"{name}-key-bytes", (down[0] + up[0]) / 2, most)
                figure(f"{name}-key-ms", (down[2] + up[2]) / 2, KEY_MS)
                terminal.settle(1)  # on a busy machine the details of the last row come late
                figure(f"{name}-key-without-effect-bytes", keys(terminal, UP, 3)[0], 0)


def changes(terminal: Pty, sign: int, times: int) -> tuple[float, float]:
    """Bytes and CPU milliseconds of one pod's change in sight, on average; the first makes ready and does not count."""
    terminal.press(b"g")
    terminal.settle()
    terminal.signal(sign)
    terminal.settle(0.7)
    before, total = terminal.cpu(), 0
    for _ in range(times):
        terminal.signal(sign)
        total += terminal.settle(0.7)
    return total / times, (terminal.cpu() - before) * 1000 / times


def typing(terminal: Pty, opening: bytes, letters: bytes) -> float:
    """CPU milliseconds of one letter of a filter, with its result painted."""
    terminal.press(opening)
    terminal.settle()
    costs = []
    for letter in letters:
        before = terminal.cpu()
        terminal.press(bytes([letter]))
        terminal.settle(0.15)
        costs.append((terminal.cpu() - before) * 1000)
    return statistics.mean(costs)


def many_pods() -> None:
    """The pods screen with 50,000 pods, and DataTable with the same rows."""
    with tempfile.TemporaryDirectory() as state:
        env = {**QUIET_ENV, "KO_TUI_STATE": state}
        with Pty([sys.executable, "-m", "bench._rows", "pods", str(PODS)], env=env) as terminal:
            seconds = terminal.wait("50,000 items")
            terminal.settle()
            cpu, memory = terminal.cpu(), terminal.resident()
            arrow = keys(terminal, DOWN, 60)
            page = keys(terminal, PAGE_DOWN, 12)
            change = changes(terminal, signal.SIGUSR1, 12)
            new = changes(terminal, signal.SIGUSR2, 12)
            letter = typing(terminal, b"/", b"load-42")
    with Pty([sys.executable, "-m", "bench._rows", "rows", str(PODS)], env=QUIET_ENV) as terminal:
        terminal.wait("load-00-00000")
        terminal.settle()
        theirs_cpu = terminal.cpu()
        theirs_arrow = keys(terminal, DOWN, 60)
        theirs_page = keys(terminal, PAGE_DOWN, 12)
        theirs_letter = typing(terminal, b"\x1b[Z", b"load-42")
    figure("arrow-key-bytes", arrow[0], 1024)
    figure("arrow-key-ms", arrow[2], KEY_MS)
    figure("page-down-bytes", page[0], 8192)
    figure("filter-key-cpu-ms", letter, 50)
    figure("pod-changed-cpu-ms", change[1], 20)
    figure("pod-changed-bytes", change[0], 1024)
    figure("pod-new-cpu-ms", new[1], 25)
    figure("memory-50k-pods-mb", memory, 150)
    figure("arrow-key-bytes-to-datatable", arrow[0] / theirs_arrow[0], 1, unit="x")
    figure("arrow-key-cpu-to-datatable", arrow[1] / max(theirs_arrow[1], 0.01), 1, unit="x")
    figure("page-down-bytes-to-datatable", page[0] / theirs_page[0], 1, unit="x")
    figure("page-down-cpu-to-datatable", page[1] / max(theirs_page[1], 0.01), 1, unit="x")
    figure("filter-key-cpu-to-datatable", letter / max(theirs_letter, 0.01), 1, unit="x")
    print(f"# 50,000 pods after {seconds:.1f} s and {cpu:.1f} s of CPU (DataTable: {theirs_cpu:.1f} s)")


def add_ports(numbers: range) -> str:
    """Return the ovn-nbctl commands that add dual-stack pods to the switch. Every fifth has an ACL."""
    commands = []
    for number in numbers:
        high, low = divmod(number, 256)
        addresses = f"0a:00:00:00:{high:02x}:{low:02x} 10.32.{high}.{low} fd00::{number:x}"
        columns = f"name=pod-{number}.default 'addresses=\"{addresses}\"'"
        commands.append(f"--id=@port{number} create Logical_Switch_Port {columns}")
    for number in numbers[::5]:
        match = f"ip6.dst == fd00::{number:x} && tcp.dst == {number}"
        columns = f"direction=to-lport priority=2001 action=allow-related 'match=\"{match}\"'"
        commands.append(f"--id=@acl{number} create ACL {columns}")
    ports = ",".join(f"@port{number}" for number in numbers)
    acls = ",".join(f"@acl{number}" for number in numbers[::5])
    return " -- ".join(
        [*commands, f"add Logical_Switch big ports {ports}", f"add Logical_Switch big acls {acls}"]
    )


def large_switch(folder: Path) -> Path:
    """Return a southbound database file that ovn-northd has written for one switch with PORTS ports."""
    with running_northd(folder) as northd:
        northd.nbctl("ls-add big")
        for first in range(1, PORTS, PORTS_PER_TRANSACTION):
            northd.nbctl(add_ports(range(first, first + PORTS_PER_TRANSACTION)))
    return folder / "sb.db"


def key_cpu_ms(terminal: Pty, key: int) -> float:
    """Return the CPU milliseconds from a key until the program is idle again."""
    before = previous = terminal.run_time()
    terminal.press(bytes([key]))
    while terminal.settle(0.2) or terminal.run_time() - previous > 0.002:
        previous = terminal.run_time()
    return (previous - before) * 1000


def many_flows(database: Path) -> None:
    """The slowest key of each kind in Flows, starting in the largest table of a large switch."""
    argv = [
        sys.executable,
        "-m",
        "ko_tui",
        "--snapshot",
        str(database),
        "--command",
        "flows big ls_in_arp_rsp",
    ]
    with Pty(argv, env={**QUIET_ENV, "KO_TUI_STATE": str(database.parent)}) as terminal:
        terminal.wait("priority")
        terminal.settle(1)
        print(f"# {' '.join(terminal.text().splitlines()[1].split())}, after {terminal.cpu():.1f} s of CPU")
        for name, pressed in FLOWS_KEYS.items():
            figure(f"flows-{name}-key-cpu-ms", max(key_cpu_ms(terminal, key) for key in pressed), KEY_MS)


if __name__ == "__main__":
    first_paint()
    demo_keys()
    many_pods()
    with tempfile.TemporaryDirectory() as directory:
        many_flows(large_switch(Path(directory)))
