"""Run ``application.py`` in a pod of either lab, and wait for its events."""

import inspect
import os
import shlex
import sys
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass

from tests.support.lab import application
from tests.support.lab.places import LabFailed, until
from tests.support.tapes.handles import on_tape
lazy from tests.support.lab.kernel.host import KernelLab
lazy from tests.support.lab.running import RunningLab

_MAX_SECONDS = 600


@dataclass(frozen=True)
class Application:
    """A running client or server, whose events are in the file ``log``."""

    lab: RunningLab | KernelLab
    place: str
    log: str

    def events(self) -> list[str]:
        return self.lab.shell(self.place, f"cat {self.log}").stdout.split()

    def wait_for(self, count: int, *kinds: str) -> list[str]:
        """Return the next events, as soon as ``count`` of them are of some kinds, or of any."""
        start = len(self.events())

        def are_there() -> bool:
            return sum(not kinds or event in kinds for event in self.events()[start:]) >= count

        try:
            until(are_there, f"{count} events of {self.place}", step=0.2)
        except LabFailed as error:
            raise LabFailed(f"{error}; it reported {Counter(self.events()[start:])}") from None
        return self.events()[start:]


@on_tape
@contextmanager
def running(lab: RunningLab | KernelLab, place: str, *words: object) -> Iterator[Application]:
    """Run an application with its arguments during the block, which begins after the first event."""
    # A node has its own /tmp, where the checkout and its virtual environment may be.
    python = shlex.join((os.path.realpath(sys.executable), "-ISc", inspect.getsource(application)))
    command = f"timeout {_MAX_SECONDS} {python} {' '.join(map(str, words))}"
    start = f'log=$(mktemp); setsid {command} >"$log" 2>/dev/null </dev/null & echo $! "$log"'
    pid, log = lab.shell(place, start).stdout.split()
    started = Application(lab, place, log)
    try:
        until(started.events, f"{place}: {words}", step=0.1)
        yield started
    finally:
        lab.shell(place, f"kill {pid}; rm {log}")
