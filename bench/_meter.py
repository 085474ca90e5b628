"""What a program costs itself and the lab's cluster. The lab must run in this process, and have no other client."""

import json
import os
import re
import resource
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from threading import Event, Thread

from bench._delay import DelayProxy, Traffic
from tests.support.lab.central import DATABASES
from tests.support.lab.running import RunningLab
from tests.support.lab.topology import NODES

_SAMPLE_SECONDS = 0.05
_LAUNCH = (sys.executable, "-I", "-S", str(Path(__file__).with_name("_launch.py")))


@dataclass(frozen=True)
class Program:
    """``name`` keeps its cache apart from those of other programs. ``folder`` has its package ko_tui."""

    name: str
    argv: tuple[str, ...]
    folder: Path | None = None

    @classmethod
    def ko_tui(cls, name: str, folder: Path) -> Program:
        return cls(name, (sys.executable, "-P", "-m", "ko_tui"), folder)


@dataclass(frozen=True)
class Cost:
    """Times are seconds. ``cluster_cpu`` is that of the commands in pods and of the six database servers.

    ``leader_busy`` is the most CPU time that a leader used without waiting in between, to within 50 ms.
    """

    exit_code: int
    seconds: float
    cpu: float
    memory_mb: float
    execs: int
    requests: int
    round_trips: int
    wire_mb: float
    cluster_cpu: float
    leader_cpu: float
    leader_busy: float

    @property
    def was_stopped(self) -> bool:
        """Whether the time limit ended the program, which makes all figures lower bounds."""
        return self.exit_code == -signal.SIGKILL

    def __str__(self) -> str:
        return (
            f"{'stopped after ' if self.was_stopped else ''}{self.seconds:.1f} s, {self.cpu:.2f} s of CPU, "
            f"{self.memory_mb:.0f} MB; {self.execs} execs, {self.requests} other requests, "
            f"{self.wire_mb:.1f} MB sent; cluster {self.cluster_cpu:.2f} s of CPU, "
            f"leaders {self.leader_cpu:.2f} s and at most {self.leader_busy:.2f} s at a time"
        )


class Meter:
    """Runs programs against a lab through a DelayProxy. ``output`` is the file with the output of the last one."""

    def __init__(self, lab: RunningLab) -> None:
        self.lab = lab
        self._directory = lab.directory / "meter"
        self._directory.mkdir()
        self.output = self._directory / "output"
        self._proxy = DelayProxy(lab.server.port)
        self._kubeconfig = self._directory / "kubeconfig"
        proxy_url = f"https://127.0.0.1:{self._proxy.port}"
        self._kubeconfig.write_text(lab.kubeconfig.read_text().replace(lab.url, proxy_url))

    def close(self) -> None:
        self._proxy.close()

    def environment(self, program: Program) -> dict[str, str]:
        home = self._directory / program.name
        environment = self.lab.environment(
            KUBECONFIG=str(self._kubeconfig),
            KO_TUI_STATE=str(home / "state"),
            XDG_CACHE_HOME=str(home / "cache"),
            PYTHONPATH=str(program.folder or ""),
            COLUMNS="160",
        )
        environment.pop("PYTHONDONTWRITEBYTECODE", None)
        return environment

    def clear_cache(self, program: Program) -> None:
        shutil.rmtree(self._directory / program.name / "cache", ignore_errors=True)

    def start(self, round_trip_time: float = 0.0) -> Measurement:
        self._proxy.traffic = Traffic(round_trip_time)
        return Measurement(self.lab, self._proxy.traffic)

    def run(self, program: Program, words: Sequence[str], limit: int, round_trip_time: float = 0.0) -> Cost:
        """Run a program to its end, or for ``limit`` seconds."""
        report = self._directory / "report"
        command = [*_LAUNCH, str(report), str(limit), *program.argv, *words]
        measurement = self.start(round_trip_time)
        with self.output.open("w") as output:
            launcher = subprocess.Popen(
                command, env=self.environment(program), stdin=subprocess.DEVNULL, stdout=output, stderr=output
            )
        _, launcher.returncode, usage = os.wait4(launcher.pid, 0)
        exit_code, cpu, memory_mb = json.loads(report.read_text())
        return measurement.finish(exit_code, cpu, memory_mb, waited_cpu=usage.ru_utime + usage.ru_stime)


class Measurement:
    """Counts what the cluster does from now until ``finish``."""

    def __init__(self, lab: RunningLab, traffic: Traffic) -> None:
        self._lab, self._traffic, ovn = lab, traffic, lab.cluster
        servers = [ovn.member_pid(index, database) for database in DATABASES for index in range(len(NODES))]
        self._leaders = [ovn.member_pid(ovn.leader(database), database) for database in DATABASES]
        self._server_cpu = {pid: _cpu_time(pid) for pid in servers}
        self._children_cpu = _children_cpu_time()
        self._leader_busy, self._finished = 0.0, Event()
        lab.server.audit.clear()
        self._began = time.monotonic()
        Thread(target=self._watch_leaders, daemon=True).start()

    def finish(self, exit_code: int, cpu: float, memory_mb: float, waited_cpu: float = 0.0) -> Cost:
        """Return the cost. ``waited_cpu`` is the time of ended children of this process that were not in pods."""
        self._finished.set()
        used = {pid: _cpu_time(pid) - before for pid, before in self._server_cpu.items()}
        audit = self._lab.audit
        execs = sum(request.path.endswith("/exec") for request in audit)
        return Cost(
            exit_code=exit_code,
            seconds=time.monotonic() - self._began,
            cpu=cpu,
            memory_mb=memory_mb,
            execs=execs,
            requests=len(audit) - execs,
            round_trips=self._traffic.round_trips,
            wire_mb=self._traffic.size / 1e6,
            cluster_cpu=_children_cpu_time() - self._children_cpu - waited_cpu + sum(used.values()),
            leader_cpu=sum(used[pid] for pid in self._leaders),
            leader_busy=self._leader_busy,
        )

    def _watch_leaders(self) -> None:
        last_wait = {pid: (_waits(pid), _cpu_time(pid)) for pid in self._leaders}
        while not self._finished.wait(_SAMPLE_SECONDS):
            for pid, (waits, cpu) in last_wait.items():
                if _waits(pid) == waits:
                    self._leader_busy = max(self._leader_busy, _cpu_time(pid) - cpu)
                else:
                    last_wait[pid] = _waits(pid), _cpu_time(pid)


def _cpu_time(pid: int) -> float:
    """Return the seconds that the main thread of a process has run."""
    return int(Path(f"/proc/{pid}/schedstat").read_text().split()[0]) / 1e9


def _waits(pid: int) -> int:
    """Return how often the main thread of a process has waited."""
    return int(re.findall(r"\nvoluntary_ctxt_switches:\s+(\d+)", Path(f"/proc/{pid}/status").read_text())[0])


def _children_cpu_time() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime
