"""ko-tui on a pseudo-terminal: it gets bytes exactly as they are, and an emulator keeps its screen."""

import fcntl
import os
import select
import signal
import struct
import subprocess
import termios
import time
from collections.abc import Callable, Sequence
from pathlib import Path

import pyte

from tests.integration.e2e.terminal import PROGRAM
from tests.support.folders import ROOT


def set_size(terminal: int, size: tuple[int, int]) -> None:
    """Give a terminal ``size``: columns and rows."""
    fcntl.ioctl(terminal, termios.TIOCSWINSZ, struct.pack("HHHH", size[1], size[0], 0, 0))


def _environment(home: Path) -> dict[str, str]:
    kept = {
        name: value for name, value in os.environ.items() if not name.startswith(("TMUX", "XDG_", "KUBE"))
    }
    return kept | {
        "HOME": str(home),
        "KO_TUI_STATE": str(home / "state"),
        "KUBECONFIG": str(home / "kubeconfig"),
        "PYTHONPATH": str(ROOT),
        "TERM": "xterm-256color",
        "LANG": "C.UTF-8",
    }


class Pseudoterminal:
    """One run of the program, with ``directory`` as its home; ends with the ``with`` statement."""

    def __init__(
        self,
        directory: Path,
        command: Sequence[str] = (*PROGRAM, "--demo"),
        *,
        size: tuple[int, int] = (80, 24),
    ) -> None:
        self.written = b""  # all that the program has written
        self.status: int | None = None  # with which it ended
        self._drawn = 0
        self._picture = pyte.Screen(*size)
        self._emulator = pyte.ByteStream(self._picture)
        self._terminal, slave = os.openpty()
        set_size(slave, size)
        self._process = subprocess.Popen(
            ["setsid", "--ctty", *command],  # keeps the process ID
            stdin=slave,
            stdout=slave,
            stderr=slave,
            cwd=directory,
            env=_environment(directory),
        )
        os.close(slave)
        self.pid = self._process.pid
        os.set_blocking(self._terminal, False)

    def __enter__(self) -> Pseudoterminal:
        return self

    def __exit__(self, *_: object) -> None:
        self._process.kill()
        self._process.wait()
        os.close(self._terminal)

    def ended(self) -> bool:
        """Return whether the program has ended; ``status`` says how."""
        self.status = self._process.poll()
        return self.status is not None

    def resize(self, columns: int, rows: int) -> None:
        """Give the terminal another size; the program is told."""
        self.text()  # draw what was written for the size of before
        self._picture.resize(rows, columns)
        set_size(self._terminal, (columns, rows))

    def type(self, data: bytes) -> None:
        """Type ``data`` in one piece."""
        while data and not self.ended():
            try:
                data = data[os.write(self._terminal, data) :]
            except BlockingIOError:  # the program has not read what came before
                self.read(0.05)
            except OSError:  # it has just ended
                return

    def read(self, seconds: float) -> int:
        """Read what the program writes until it pauses, after ``seconds`` at most; return the number of bytes."""
        before, wait = len(self.written), seconds
        while select.select([self._terminal], [], [], wait)[0]:
            try:
                self.written += os.read(self._terminal, 1 << 16)
            except OSError:  # it has ended
                break
            wait = 0
        return len(self.written) - before

    def text(self) -> str:
        """Return what is on the screen."""
        self._emulator.feed(self.written[self._drawn :])
        self._drawn = len(self.written)
        return "\n".join(line.rstrip() for line in self._picture.display)

    def until(self, condition: Callable[[str], object], seconds: float = 120.0) -> str:
        """Wait until ``condition`` holds for the screen, and return that; raises AssertionError when it never does."""
        ends = time.monotonic() + seconds
        while not condition(self.text()):
            if time.monotonic() > ends or self.ended():
                raise AssertionError(f"This was not expected to stay:\n{self.text()}")
            self.read(0.05)
        return self.text()

    def leave(self, seconds: float = 120.0) -> bool:
        """Press the keys that leave every screen until the program ends; return whether it did."""
        ends = time.monotonic() + seconds
        while not self.ended() and time.monotonic() < ends:
            if Path(f"/proc/{self.pid}/stat").read_text().rpartition(")")[2].split()[0] == "T":  # by ctrl+z
                os.kill(self.pid, signal.SIGCONT)
            for keys in (b"\x1b", b"\x1b", b"q", b"\r"):
                self.type(keys)
                time.sleep(0.15)
                self.read(0)
        self.read(0)
        return self.ended()
