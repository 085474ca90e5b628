"""Ctrl-C ends a command whenever it is pressed, without a traceback."""

import signal
import subprocess
import sys

import pytest

START = "import os, signal, sys, threading\n"
PRESS = "os.kill(os.getpid(), signal.SIGINT)"
RUN = "import runpy; sys.argv = ['ko-tui', 'config', '--defaults']; runpy.run_module('ko_tui', run_name='__main__')\n"


def interrupted(program: str) -> tuple[int, str]:
    """Run a program that interrupts itself. Return its exit status, and what it printed to standard error."""
    done = subprocess.run(
        [sys.executable, "-c", START + program],
        capture_output=True,
        text=True,
        preexec_fn=lambda: signal.signal(signal.SIGINT, signal.default_int_handler),
    )
    return done.returncode, done.stderr


def test_while_the_program_is_imported() -> None:
    program = f"""
class Press:
    def find_spec(self, name, *_):
        if name == "ko_tui.cli":
            {PRESS}
sys.meta_path.insert(0, Press())
{RUN}"""
    assert interrupted(program) == (-signal.SIGINT, "")


def command(body: str) -> str:
    """Return a program whose command ``config`` does ``body``."""
    lines = "\n".join(f"    {line}" for line in body.strip().splitlines())
    patch = f"def execute(*_):\n{lines}\nShowConfig.execute_offline = execute"
    return f"from ko_tui.cli.config import ShowConfig\n{patch}\n{RUN}"


@pytest.mark.parametrize(
    "body",
    [
        "threading.Thread(target=threading.Event().wait).start()",
        "from concurrent.futures.thread import _global_shutdown_lock as lock, ThreadPoolExecutor\n"
        "ThreadPoolExecutor(1).submit(print).result()\n"
        "lock.acquire()",
    ],
    ids=["a thread that waits", "a lock that is held"],
)
def test_the_end_waits_for_no_thread_and_no_lock(body: str) -> None:
    assert interrupted(command(f"{body}\n{PRESS}")) == (130, "ko-tui: interrupted.\n")


@pytest.mark.parametrize(
    "moment",
    [
        f"class Press:\n    def find_spec(self, *_): {PRESS}\nsys.meta_path.insert(0, Press())\nimport wave",
        f"class Press:\n    def __del__(self): {PRESS}\nPress()",
    ],
    ids=["an import", "__del__, whose exceptions Python ignores"],
)
def test_no_interrupt_is_lost(moment: str) -> None:
    assert interrupted(command(f"{moment}\nthreading.Event().wait()")) == (130, "ko-tui: interrupted.\n")


def test_clean_up_that_hangs_is_given_up() -> None:
    hangs = f"""
from ko_tui.cli import signals
signals.CLEAN_UP_SECONDS = 1
try:
    {PRESS}
finally:
    lock = threading.Lock()
    lock.acquire()
    lock.acquire()
"""
    assert interrupted(command(hangs)) == (130, "ko-tui: interrupted.\n")
