"""Pods of the lab, and the captures that run on its nodes."""

from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from ko_tui.backend.access.guard.capture import PROGRAM
from tests.lab.command_line import CommandLine, Process
from tests.support.lab.places import alive
from tests.support.lab.running import RunningLab
from tests.support.lab.topology import NODES

CLIENT, SERVER, WEB0 = "10.16.0.10", "10.16.0.11", "10.16.0.12"

CAPTURE_COMMAND = r"\b(tcpdump|libpcap)\b"


def remote(lab: RunningLab) -> list[int]:
    """Every capture, and every timeout(1) over one, that runs in the lab's pods."""
    found = []
    for node in NODES:
        for pid in lab.cluster.node_place(node.name).pids():
            with suppress(OSError):
                words = Path(f"/proc/{pid}/cmdline").read_bytes().split(b"\0")
                if (b"tcpdump" in words or PROGRAM[-1].encode() in words) and alive(pid):
                    found.append(pid)
    return found


@contextmanager
def capture(lab: RunningLab, line: CommandLine, *words: str, places: int = 1) -> Iterator[Process]:
    """A capture that listens in ``places``, by its own word."""
    process = line.start(lab, "tcpdump", *words)
    assert process.stderr is not None
    try:
        listening = 0
        while listening < places and (said := process.stderr.readline()):
            listening += said.endswith(": listening.\n")
        yield process
    finally:
        if process.poll() is None:
            process.kill()
        process.communicate()
