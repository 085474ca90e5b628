"""Ten dashboards on the small lab: how they share the followers, and what they do while the southbound servers hang.

``USERS`` sets their number, and ``MINUTES`` (3) the time of each phase.
``BASELINE=commit`` adds the ratio to that commit.
"""

import json
import os
import tempfile
import time
from collections import Counter
from collections.abc import Callable, Sequence
from contextlib import ExitStack
from datetime import datetime
from pathlib import Path

from bench._builds import ROOT, export_baseline
from bench._figures import SAME, at_most
from bench._meter import Program
from bench._terminal import Pty
from ko_tui.backend.access.cluster.audit import AUTOMATIC_FILE
from tests.support.lab.api.server import Audit
from tests.support.lab.cluster import why_unavailable
from tests.support.lab.running import RunningLab

USERS = int(os.environ.get("USERS", "10"))
SECONDS = 60 * float(os.environ.get("MINUTES", "3"))
TICK = "✔ Southbound DB"


def execs_since(lab: RunningLab, start: float) -> list[Audit]:
    return [
        request for request in list(lab.audit) if request.started >= start and request.path.endswith("/exec")
    ]


def watch(terminals: Sequence[Pty], seconds: float, on_read: Callable[[], object] = bool) -> None:
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        for terminal in terminals:
            terminal.read(0.5 / len(terminals))
        on_read()


def execs_a_minute(lab: RunningLab, terminals: Sequence[Pty]) -> float:
    """Return the execs of one dashboard, in the next SECONDS."""
    start = time.time()
    watch(terminals, SECONDS)
    return len(execs_since(lab, start)) * 60 / SECONDS / len(terminals)


def first_timeout(state: Path, since: float) -> float:
    """Return when a dashboard's first read from a southbound server failed, by its audit log."""
    entries = map(json.loads, (state / AUTOMATIC_FILE).read_text().splitlines())
    failed = (entry for entry in entries if entry["exit_code"] != 0 and "ovnsb_db" in " ".join(entry["argv"]))
    return next(at for entry in failed if (at := datetime.fromisoformat(entry["time"]).timestamp()) > since)


def seconds_with_tick(terminals: Sequence[Pty], states: Sequence[Path]) -> float:
    """Wait until no dashboard has the tick, and return for how long one has kept it after its first timeout."""
    start = time.time()
    last_tick = [start] * len(terminals)

    def look() -> None:
        for index, terminal in enumerate(terminals):
            if TICK in terminal.text():
                last_tick[index] = time.time()

    while max(last_tick) > time.time() - 5:
        watch(terminals, 5, look)
    print(f"# outage: the last tick ended {max(last_tick) - start:.0f} s after the servers hung")
    return max(at - first_timeout(state, start) for at, state in zip(last_tick, states, strict=True))


def open_dashboards(lab: RunningLab, stack: ExitStack, build: Path) -> dict[Path, Pty]:
    """Return the terminal of each user, by the directory of their state."""
    terminals = {}
    for number in range(USERS):
        state = lab.directory / f"user-{number}"
        environment = lab.environment(
            KO_TUI_STATE=str(state), XDG_CACHE_HOME=str(state), PYTHONPATH=str(build)
        )
        argv = [*Program.ko_tui("", build).argv, "--dashboard"]
        terminals[state] = stack.enter_context(Pty(argv, size=(120, 24), env=environment))
        terminals[state].wait(TICK)
    watch(list(terminals.values()), 30)
    return terminals


def hang_servers(lab: RunningLab, stack: ExitStack) -> None:
    for index in range(3):
        pid = lab.cluster.member_pid(index, "sb")
        lab.cluster.freeze(pid)
        stack.callback(lab.cluster.thaw, pid)


def measure() -> float:
    """Print the figures of this build, and return its execs a minute while the servers hang."""
    with RunningLab() as lab, ExitStack() as stack:
        dashboards = open_dashboards(lab, stack, ROOT)
        terminals = list(dashboards.values())
        downloads = Counter(
            request.path for request in execs_since(lab, 0) if "command=gzip" in request.query
        )
        print(f"# outage: downloads by member: {sorted(downloads.values())}")
        at_most("outage.downloads_of_one_member", max(downloads.values()) / downloads.total(), 0.8)
        healthy = execs_a_minute(lab, terminals)
        hang_servers(lab, stack)
        at_most("outage.seconds_from_timeout_to_no_tick", seconds_with_tick(terminals, list(dashboards)), 20)
        hung = execs_a_minute(lab, terminals)
    print(
        f"# outage: execs a minute for each dashboard: {healthy:.0f}, and {hung:.0f} while the servers hang"
    )
    return hung


def baseline_execs(build: Path) -> float:
    """Return the execs a minute of another build, once it has noticed that the servers hang."""
    with RunningLab() as lab, ExitStack() as stack:
        terminals = list(open_dashboards(lab, stack, build).values())
        hang_servers(lab, stack)
        while any(TICK in terminal.text() for terminal in terminals):
            watch(terminals, 5)
        return execs_a_minute(lab, terminals)


def main() -> None:
    if reason := why_unavailable():
        print(f"# outage: {reason}")
        return
    hung = measure()
    with tempfile.TemporaryDirectory() as folder:
        if baseline := export_baseline(Path(folder)):
            at_most("outage.execs_while_hung_vs_baseline", hung / baseline_execs(baseline), SAME)


if __name__ == "__main__":
    main()
