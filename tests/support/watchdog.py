"""A pytest plugin that logs each test before it starts, and limits its resident memory.

The limit applies to the worker and to each process that it has started; ``@pytest.mark.memory(gigabytes=N)`` raises it.
A limit on the address space would not work: oxidd reserves 1.7 GB that it never uses.
"""

import faulthandler
import os
import sys
import threading
from collections.abc import Generator
from contextlib import suppress
from pathlib import Path

import psutil
import pytest

LOG = Path("build/tests.log")
GIGABYTES = 2.5
INTERVAL = 2.0  # seconds between two measurements
MAX_LOG_BYTES = 20_000_000


class Watchdog:
    """Kills a process that exceeds the limit of the current test. If that is the worker, the run ends."""

    def __init__(self, log: Path) -> None:
        self._log = os.open(log, os.O_WRONLY | os.O_APPEND | os.O_CREAT, 0o666)
        self._terminal = os.dup(sys.__stderr__.fileno())  # pytest captures the original during a test
        self._test = "the collection"
        self._gigabytes = GIGABYTES
        self._killed: list[str] = []
        self._stopped = threading.Event()
        threading.Thread(target=self._watch, name="memory watchdog", daemon=True).start()

    def pytest_unconfigure(self) -> None:
        self._stopped.set()

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_protocol(self, item: pytest.Item) -> Generator[None, object, object]:
        marker = item.get_closest_marker("memory")
        self._test, self._gigabytes = item.nodeid, marker.kwargs["gigabytes"] if marker else GIGABYTES
        os.write(self._log, f"{os.getpid()} {item.nodeid}\n".encode())
        return (yield)

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_teardown(self) -> Generator[None]:
        yield
        killed, self._killed = self._killed, []
        if killed:
            pytest.fail(" ".join(killed))

    def _watch(self) -> None:
        worker = psutil.Process()
        while not self._stopped.wait(INTERVAL):
            with suppress(psutil.Error, OSError):  # a test may have used up the file descriptors
                for process in (worker, *worker.children(recursive=True)):
                    self._check(process)

    def _check(self, process: psutil.Process) -> None:
        with suppress(psutil.Error):  # it has just ended
            used = process.memory_info().rss / 1e9
            if used > self._gigabytes:
                message = (
                    f"{self._test}: {process.name()} uses {used:.1f} GB; the limit is {self._gigabytes} GB."
                )
                self._killed.append(message)
                os.write(self._log, f"{message}\n".encode())
                if process.pid == os.getpid():
                    os.write(self._terminal, f"\n{message}\n".encode())
                    faulthandler.dump_traceback(self._terminal)
                process.kill()


def pytest_configure(config: pytest.Config) -> None:
    log = config.rootpath / LOG
    log.parent.mkdir(exist_ok=True)
    is_worker = hasattr(config, "workerinput")
    if not is_worker and log.exists() and log.stat().st_size > MAX_LOG_BYTES:
        log.unlink()
    if is_worker or not config.getoption("numprocesses", None):
        config.pluginmanager.register(Watchdog(log))
