"""Follow the controller's log, and wait until the cluster has stopped changing."""

import contextlib
import os
import re
import time
from collections.abc import Callable, Iterable
from pathlib import Path

STEP = 0.03
_KUBECONFIG_PATH = re.compile(r"/[\w/.-]+\.kubeconfig")
_KLOG_LINE = re.compile(r"([IWEF])\d{4} [\d:.]+ +\d+ (\S+\] .*)")


class LogReader:
    """Collects the lines that are added to log files, as ``LEVEL file.go:LINE] text``, each once."""

    def __init__(self, files: Callable[[], Iterable[Path]]) -> None:
        self._files = files
        self._offsets: dict[Path, int] = {}
        self._lines: dict[str, None] = {}
        self.retries = 0  # lines that report a work item as queued again

    def read(self) -> int:
        """Read what is new. Return the number of different lines since ``take``."""
        for file in self._files():
            with file.open("rb") as stream:
                stream.seek(self._offsets.get(file, 0))
                text = stream.read().rpartition(b"\n")
            self._offsets[file] = self._offsets.get(file, 0) + len(text[0] + text[1])
            for line in _KLOG_LINE.finditer(text[0].decode(errors="replace")):
                self._lines[_KUBECONFIG_PATH.sub("KUBECONFIG", " ".join(line.groups()))] = None
                self.retries += "requeuing" in line[2]
        return len(self._lines)

    def take(self) -> list[str]:
        """Return the lines since the last call, in the order of their first appearance."""
        self.read()
        lines, self._lines = list(self._lines), {}
        return lines


def wait_for_quiet(
    progress: Callable[[], object], is_busy: Callable[[], bool], quiet: Callable[[], float], limit: float
) -> bool:
    """Wait until ``progress`` has stayed the same for ``quiet`` seconds. Return False after ``limit`` seconds.

    Time in which the cluster is busy does not count, so a slow machine waits longer.
    """
    deadline = time.monotonic() + limit
    last, idle = progress(), 0.0
    while idle < quiet():
        if time.monotonic() > deadline:
            return False
        time.sleep(STEP)
        if (current := progress()) != last:
            last, idle = current, 0.0
        elif not is_busy():
            idle += STEP
    return True


def is_runnable(pid: int) -> bool:
    """Return whether a thread of a process runs or waits for a processor."""
    with contextlib.suppress(OSError):
        for task in os.listdir(f"/proc/{pid}/task"):  # noqa: PTH208  # pathlib takes three times as long
            descriptor = os.open(f"/proc/{pid}/task/{task}/stat", os.O_RDONLY)
            try:
                if b") R " in os.read(descriptor, 64):
                    return True
            finally:
                os.close(descriptor)
    return False
