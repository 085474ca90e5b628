"""The time to the first paint and to complete answers on the demo, against the commit ``BASELINE``.

It needs an idle machine. A time is the CPU of all threads, plus the time in which all of them slept.
With ``STARTS=100``, count instead the starts with a trace that fail while other programs load every core.
"""

import os
import re
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from statistics import median
from typing import NamedTuple

from bench._builds import ROOT, export_baseline
from bench._figures import SAME, at_most
from bench._terminal import Pty
from bench.keys import read_for, wait_until_idle

ROUNDS = 5
MAX_ASLEEP = 0.3
TRACE = "trace client svc/kube-system/kube-dns udp 53"


class Time(NamedTuple):
    """Seconds."""

    cpu: float
    asleep: float


def has_status(text: str) -> bool:
    return "web-0 cannot reach DNS" in text and "checking" not in text.lower()


def has_pods(text: str) -> bool:
    return text.count("no problem found") > 15 and "DNS fails" in text and " … " not in text


def has_trace(text: str) -> bool:
    return all(
        re.search(words, text)
        for words in ("Delivered|Allowed(:| in both) ", r"Match +\S", r"socket +listens")
    )


@contextmanager
def demo(build: Path, *arguments: str) -> Iterator[Pty]:
    with tempfile.TemporaryDirectory() as home:
        environment = {"PYTHONPATH": str(build), "HOME": home, "KO_TUI_STATE": home}
        argv = [sys.executable, "-P", "-m", "ko_tui", "--demo", *arguments]
        with Pty(argv, size=(160, 48), env=environment) as program:
            yield program


def is_asleep(program: Pty) -> bool:
    with suppress(OSError):  # a thread has just ended
        states = Path(f"/proc/{program.process.pid}/task").glob("*/stat")
        return all(path.read_text().rpartition(")")[2].split()[0] == "S" for path in states)
    return False


def time_until(program: Pty, is_there: Callable[[str], bool]) -> Time:
    """Return the CPU up to the output that completes an answer, and the sleep from now until then."""
    cpu = asleep = 0.0
    text = ""
    while not is_there(text):
        if time.monotonic() > program.started + 120:
            raise TimeoutError(text)
        began, had_slept = time.monotonic(), is_asleep(program)
        has_output = program.read(0.02)
        asleep += (time.monotonic() - began) * (had_slept and is_asleep(program))
        if has_output:
            cpu = program.cpu()
            text = program.text()
    return Time(cpu, asleep)


def measure(build: Path) -> dict[str, Time]:
    with demo(build) as program:
        status = time_until(program, has_status)
        wait_until_idle(program)
        program.press(f":{TRACE}".encode())
        read_for(program, 0.5)
        wait_until_idle(program)
        before = program.cpu()
        program.press(b"\r")
        trace = time_until(program, has_trace)
    with demo(build) as program:
        program.first_frame()
        first_paint = Time(program.cpu(), 0)
        program.press(b"2")
        pods = time_until(program, has_pods)
    return {
        "first_paint": first_paint,
        "status": status,
        "pods": pods,
        "trace": trace._replace(cpu=trace.cpu - before),
    }


def has_failed_start(build: Path) -> bool:
    with demo(build, "--command", TRACE) as program:
        program.until(lambda: has_trace(text := program.text()) or "Internal error" in text)
        return not has_trace(program.text())


def count_failed_starts(builds: list[Path], starts: int) -> None:
    with ExitStack() as stack:
        for _ in range(os.cpu_count() or 1):
            stack.callback(subprocess.Popen([sys.executable, "-c", "while True: pass"]).kill)
        ours, *theirs = (sum(has_failed_start(build) for _ in range(starts)) for build in builds)
    print(f"# answers: {ours} of {starts} starts failed", *(f"before: {count}" for count in theirs))
    at_most("answers.failed_starts", ours, 0)


def compare(baseline: Path) -> None:
    rounds = [(measure(ROOT), measure(baseline)) for _ in range(ROUNDS + 1)][1:]  # the first fills caches
    for name in rounds[0][0]:
        ours, theirs = (median(sum(times[name]) for times in build) for build in zip(*rounds, strict=True))
        print(f"# answers.{name}: {ours:.2f} s, before {theirs:.2f} s")
        at_most(f"answers.{name}", ours / theirs, SAME)
        at_most(f"answers.{name}.asleep", median(times[name].asleep for times, _ in rounds), MAX_ASLEEP)


def main() -> None:
    with tempfile.TemporaryDirectory() as folder:
        baseline = export_baseline(Path(folder))
        if starts := int(os.environ.get("STARTS", "0")):
            count_failed_starts([ROOT, *filter(None, [baseline])], starts)
        elif baseline:
            compare(baseline)
        else:
            print("# answers: BASELINE does not name a commit")


if __name__ == "__main__":
    main()
