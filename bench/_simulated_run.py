"""Run a program on a terminal behind a SimulatedNetwork, and drive the clock by the program's CPU time."""

import asyncio
import fcntl
import os
import pty
import re
import signal
import struct
import subprocess
import termios
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import NamedTuple

import pyte

from bench._simulated_network import Clock, Request, SimulatedNetwork
from bench._terminal import TICK

COLUMNS = 160
ROWS = 48
LIMIT_SECONDS = 400
_POLL_SECONDS = 0.01
_IDLE_POLLS = 3  # in a row, before the clock jumps


class Command(NamedTuple):
    """The arguments, and patterns for the first useful line and for the whole answer. A screen is ended at that."""

    words: Sequence[str]
    first: str
    whole: str

    @property
    def is_screen(self) -> bool:
        return "--command" in self.words


class Run(NamedTuple):
    """The simulated seconds to the first useful line and to the whole answer, and the real CPU time."""

    first: float
    seconds: float
    cpu: float
    requests: Sequence[Request]

    @property
    def execs(self) -> int:
        return sum(request.is_exec for request in self.requests)

    def waterfall(self) -> Iterator[str]:
        """Yield a line with a bar for each request."""
        scale = 40 / (self.seconds or 1)
        for request in self.requests:
            start = int(request.start * scale)
            bar = " " * start + "=#"[request.is_exec] * max(1, int(request.end * scale) - start)
            yield f"{request.start:5.2f} {request.end:5.2f} {bar:41.41} {request.size:7} {request.label:.120}"


class _Terminal:
    """A pseudo-terminal. A shell command has no limit on its rows, so that its first lines stay."""

    def __init__(self, rows: int) -> None:
        self._source, self.sink = pty.openpty()
        os.set_blocking(self._source, False)
        fcntl.ioctl(self._source, termios.TIOCSWINSZ, struct.pack("4H", ROWS, COLUMNS, 0, 0))
        self._screen = pyte.Screen(COLUMNS, rows)
        self._stream = pyte.ByteStream(self._screen)
        self.text = ""

    def read(self) -> None:
        output = b""
        with suppress(OSError):
            while piece := os.read(self._source, 1 << 16):
                output += piece
        if output:
            self._stream.feed(output)
            self.text = "\n".join(line.rstrip() for line in self._screen.display).strip()

    def close(self) -> None:
        os.close(self._source)
        os.close(self.sink)


def _family(pid: int) -> Iterator[int]:
    yield pid
    for path in Path(f"/proc/{pid}/task").glob("*/children"):
        for child in path.read_text().split():
            yield from _family(int(child))


def _stat(path: Path) -> list[str]:
    return path.read_text().rpartition(")")[2].split()


def _cpu_time(pid: int) -> float:
    """Return the seconds of a process and of its ended children. The clock ID is that of clock_getcpuclockid(3)."""
    return time.clock_gettime(~pid << 3 | 2) + sum(map(int, _stat(Path(f"/proc/{pid}/stat"))[13:15])) / TICK


def _is_asleep(pid: int) -> bool:
    return all(_stat(path)[0] == "S" for path in Path(f"/proc/{pid}/task").glob("*/stat"))


def _update_cpu(clock: Clock, pid: int) -> bool:
    """Set the CPU time of a clock, and return whether the program and the lab are idle."""
    before = clock.cpu
    with suppress(OSError):  # a thread has just ended
        family = list(_family(pid))
        clock.cpu = sum(map(_cpu_time, family))
        return not clock.working and clock.cpu - before < 0.001 and all(map(_is_asleep, family))
    return False


@contextmanager
def _started(argv: Sequence[str], terminal: _Terminal, environment: Mapping[str, str]) -> Iterator[int]:
    sink = terminal.sink
    process = subprocess.Popen(
        argv,
        stdin=sink,
        stdout=sink,
        stderr=sink,
        env=environment,
        cwd=environment["HOME"],
        start_new_session=True,
    )
    try:
        yield process.pid
    finally:
        os.killpg(process.pid, signal.SIGKILL)
        process.wait()
        terminal.close()


async def run_command(
    network: SimulatedNetwork, program: Sequence[str], command: Command, environment: Mapping[str, str]
) -> Run:
    """Run a command to the end of its answer, on the network's clock. Raises RuntimeError for any other answer."""
    clock = network.clock
    terminal = _Terminal(ROWS if command.is_screen else 4 * ROWS)
    deadline = time.monotonic() + LIMIT_SECONDS
    first = None
    idle_polls = 0
    with _started([*program, *command.words], terminal, environment) as pid:
        while time.monotonic() < deadline:
            await asyncio.sleep(_POLL_SECONDS)
            has_ended = os.waitid(os.P_PID, pid, os.WEXITED | os.WNOHANG | os.WNOWAIT)
            idle_polls = idle_polls % _IDLE_POLLS + 1 if _update_cpu(clock, pid) else 0
            terminal.read()
            if first is None and re.search(command.first, terminal.text):
                first = clock.now
            if has_ended or (command.is_screen and re.search(command.whole, terminal.text)):
                break
            clock.tick(is_idle=idle_polls == _IDLE_POLLS)
    network.disconnect()
    if first is None or not re.search(command.whole, terminal.text):
        raise RuntimeError(f"{' '.join(command.words)} gave another answer:\n{terminal.text}")
    return Run(first, clock.now, clock.cpu, clock.requests)
