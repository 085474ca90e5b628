"""End ko-tui at random moments of its start, on a terminal of its own.

``python -m tests.integration.e2e.interrupts [RUNS [SEED]]`` interrupts that many starts and ends as many quickly;
it prints the seed, and every defect: a run that did not end or ended with another status, a traceback, a process
that stayed, a terminal that is not as before.
"""

import contextlib
import fcntl
import os
import random
import re
import select
import signal
import socket
import subprocess
import sys
import tempfile
import termios
import threading
import time
from collections import Counter
from pathlib import Path

from tests.support.folders import ROOT

SIGNALS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)
HANGS = 60.0  # seconds after which a run has not ended; one takes well under one
SWITCHES = re.compile(rb"\x1b\[\?(1049|1000|1003|1006|2004|1004)([hl])")
COMPLAINTS = (b"Traceback", b"Exception ignored", b"defect")
PYTHON = re.compile(rb"Traceback(?!.*[/.]ko_tui[/.]).*KeyboardInterrupt", re.DOTALL)
KINDS = ("interrupts", "quick ends")
BEFORE = "came before Python ran the first line of ko-tui"
PRINTING = (["--help"], ["--demo", "status"], ["config", "--defaults"], ["--demo", "nbctl", "show"])
PAINTS = b"\x1b[?1049h"

KUBECONFIG = """
apiVersion: v1
kind: Config
current-context: x
contexts: [{{name: x, context: {{cluster: x, user: x}}}}]
clusters: [{{name: x, cluster: {{server: "http://127.0.0.1:{port}"}}}}]
users: [{{name: x, user: {{token: x}}}}]
"""


class Start:
    """ko-tui on a new terminal."""

    def __init__(self, arguments: list[str], folder: Path, stdout: int | None = None) -> None:
        self.master, self.terminal = os.openpty()
        self.before = termios.tcgetattr(self.terminal)
        self.output = b""
        environment = {k: v for k, v in os.environ.items() if not k.startswith(("TMUX", "KUBE", "XDG_"))}
        self.process = subprocess.Popen(
            [sys.executable, "-m", "ko_tui", *arguments],
            stdin=self.terminal,
            stdout=self.terminal if stdout is None else stdout,
            stderr=self.terminal,
            env={
                **environment,
                "TERM": "xterm-256color",
                "PYTHONPATH": str(ROOT),
                "XDG_STATE_HOME": str(folder),
                "XDG_CONFIG_HOME": str(folder),
            },
            start_new_session=True,
            preexec_fn=self._begin,
        )
        # Readable once the process has ended. conda-forge's Python has no os.pidfd_open.
        self.ended, writer = os.pipe()
        threading.Thread(target=self._close_at_end, args=(writer,), daemon=True).start()

    def _close_at_end(self, descriptor: int) -> None:
        self.process.wait()
        os.close(descriptor)

    def _begin(self) -> None:
        fcntl.ioctl(self.terminal, termios.TIOCSCTTY, 0)
        for number in SIGNALS:
            signal.signal(number, signal.SIG_DFL)

    def read(self, seconds: float, word: bytes = b"") -> bool:
        """Read what it writes for this time, or until ``word`` comes; return whether it has ended."""
        deadline = time.monotonic() + seconds
        while not word or word not in self.output:
            watched = [self.ended, *([self.master] if self.master >= 0 else [])]
            ready, _, _ = select.select(watched, [], [], max(0.0, deadline - time.monotonic()))
            if self.master in ready:
                self.output += os.read(self.master, 1 << 16)
            else:
                return bool(ready)
        return False

    def close_terminal(self) -> None:
        """As a window that is closed: the terminal hangs up."""
        os.close(self.terminal)
        os.close(self.master)
        self.master = self.terminal = -1

    def finish(self, *wanted: int) -> list[str]:
        """Wait for its end; return what is wrong."""
        defects = []
        if not self.read(HANGS):
            defects.append("did not end")
            self.process.kill()
        status = self.process.wait()
        if status not in wanted and not defects:
            defects.append(f"status {status}")
        if left := members(self.process.pid):
            defects.append(f"left processes {left}")
            for pid in left:
                with contextlib.suppress(ProcessLookupError):
                    os.kill(pid, signal.SIGKILL)
        if self.master >= 0:
            if termios.tcgetattr(self.terminal) != self.before:
                defects.append("terminal not restored")
            if on := [
                mode.decode()
                for mode, switch in dict(SWITCHES.findall(self.output)).items()
                if switch == b"h"
            ]:
                defects.append(f"left on: {', '.join(on)}")
            self.close_terminal()
        os.close(self.ended)
        return defects + [word.decode() for word in COMPLAINTS if word in self.output]


def members(session: int) -> list[int]:
    """Return the processes of a session."""
    found = []
    for entry in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError, ValueError):
            fields = (entry / "stat").read_text().rpartition(")")[2].split()
            if int(fields[3]) == session and fields[0] != "Z":
                found.append(int(entry.name))
    return found


class Starts:
    """Starts ko-tui and ends it at a moment that ``seed`` chooses."""

    def __init__(self, folder: Path, seed: int) -> None:
        self.chance = random.Random(seed)
        self.folder = folder
        self.silent = socket.create_server(
            ("127.0.0.1", 0), backlog=4096
        )  # takes connections and says nothing
        kubeconfig = folder / "kubeconfig"
        kubeconfig.write_text(KUBECONFIG.format(port=self.silent.getsockname()[1]))
        cluster = ["--kubeconfig", str(kubeconfig), "--request-timeout", "10m"]
        # None of them ends by itself.
        self.waiting = [
            ["--demo"],
            [*cluster, "status"],
            [*cluster, "trace", "a/b", "c/d"],
            [*cluster, "why", "a/b:80"],
        ]
        self.spans = [self.measure(arguments) for arguments in self.waiting]

    def measure(self, arguments: list[str]) -> float:
        """Return how many seconds a start takes, until the first paint or the first connection, and some more."""
        began = time.monotonic()
        start = Start(arguments, self.folder)
        if arguments == ["--demo"]:
            start.read(HANGS, PAINTS)
        else:
            self.silent.accept()[0].close()
        span = time.monotonic() - began
        start.process.kill()
        start.finish()
        return 1.3 * span

    def interrupt(self) -> tuple[str, list[str]]:
        """Interrupt a start; return what was done and what is wrong."""
        number, which = self.chance.choice(SIGNALS), self.chance.randrange(len(self.waiting))
        arguments, moment = self.waiting[which], self.chance.uniform(0, self.spans[which])
        start = Start(arguments, self.folder)
        if not start.read(moment):
            start.process.send_signal(number)
        defects = start.finish(-number, 128 + number)
        if number == signal.SIGINT and PYTHON.search(start.output):
            defects = [BEFORE]
        return f"{number.name} after {moment:.3f} s of {' '.join(arguments[-3:])}", defects

    def end_quickly(self) -> tuple[str, list[str]]:
        """End a start as people do; return what was done and what is wrong."""
        way = self.chance.choice(("qq", "\x03qq", "closed terminal", "closed pipe"))
        moment = self.chance.choice((0.0, self.chance.uniform(0, self.spans[0])))
        if way == "closed pipe":
            words = self.chance.choice(PRINTING)
            reader, writer = os.pipe()
            start = Start(words, self.folder, writer)
            os.close(writer)
            start.read(moment)
            os.close(reader)
            return f"reader of {' '.join(words)} gone after {moment:.3f} s", start.finish(0, 1, 2, 141)
        start = Start(["--demo"], self.folder)
        if moment:
            start.read(moment)
        else:
            start.read(HANGS, PAINTS)
        if way == "closed terminal":
            start.close_terminal()
            defects = start.finish(-signal.SIGHUP, 128 + signal.SIGHUP)
        else:
            os.write(start.master, way.encode())
            defects = start.finish(0, *((-signal.SIGINT, 128 + signal.SIGINT) if way[0] == "\x03" else ()))
            if way[0] == "\x03" and PYTHON.search(start.output):
                defects = [BEFORE]
        return f"{way!r} after {moment:.3f} s", defects


def main(count: int, seed: int) -> int:
    """Do ``count`` of both, or fewer until Ctrl-C; print the defects and return their number."""
    print(f"seed {seed}", flush=True)
    runs: Counter[str] = Counter()
    with tempfile.TemporaryDirectory(prefix="ko-") as folder, contextlib.suppress(KeyboardInterrupt):
        starts = Starts(Path(folder), seed)
        for kind, run in ((KINDS[0], starts.interrupt), (KINDS[1], starts.end_quickly)) * count:
            done, wrong = run()
            runs[kind] += 1
            if sum(runs[kind] for kind in KINDS) % 200 == 0:
                print(f"{runs[kind]:,} of each, {runs['defects']} defects", flush=True)
            runs[BEFORE] += wrong == [BEFORE]
            if wrong and wrong != [BEFORE]:
                runs["defects"] += 1
                print(f"{done}: {', '.join(wrong)}", flush=True)
    for kind in (*KINDS, "defects", BEFORE):
        print(f"{runs[kind]:,} {kind}")
    return runs["defects"]


if __name__ == "__main__":
    signal.signal(signal.SIGINT, signal.default_int_handler)  # ignored behind "&"
    count, seed = [*map(int, sys.argv[1:]), *(1000, random.randrange(1 << 32))[len(sys.argv) - 1 :]]
    sys.exit(1 if main(count, seed) else 0)
