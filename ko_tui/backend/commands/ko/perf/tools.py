"""Measure latency with qperf, throughput with iperf3, and multicast with iperf, and parse their output."""

from __future__ import annotations

import json
import re
from collections.abc import Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from threading import Event
from typing import Any

from msgspec import Struct, field
from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.long_running import long_command
from ko_tui.backend.access.source import Cancel, ExecCancelledError, PodRef
from ko_tui.backend.commands.ko.perf.model import (
    PerfRow,
)
from ko_tui.errors import KoError
from ko_tui.texts.i18n import tr
from ko_tui.util.regex import regex

IPERF3_PORT = 5201
QPERF_PORT = 19765
QPERF_DATA_PORT = 19766
MULTICAST_GROUP = "224.0.0.100"
STREAMS = 10
GRACE_SECONDS = 15  # How much longer than its measurement a tool may run.
LISTEN_BEFORE_SECONDS = 1.5  # How long a multicast server runs before the sender starts,
LISTEN_AFTER_SECONDS = 0.5  # and after the sender has ended.
_TIMED_OUT = 124  # the exit status of timeout(1)

_LATENCY = regex(r"^(tcp|udp)_lat:\s*\n\s+latency\s*=\s*([\d.,]+) (ns|us|ms|sec)\b", re.MULTILINE)
_MICROSECONDS = {"ns": 0.001, "us": 1.0, "ms": 1000.0, "sec": 1_000_000.0}
# [  3] 0.0000-1.0008 sec  12.5 KBytes   103 Kbits/sec   0.012 ms 0/90 (0%)
_MULTICAST = regex(
    r"sec\s+[\d.]+ \w*Bytes\s+([\d.]+) ([KMG]?)bits/sec\s+([\d.]+) ms\s+(\d+)/\s*(\d+)", re.IGNORECASE
)
_SCALE = {"": 1.0, "K": 1e3, "M": 1e6, "G": 1e9}


class Throughput(Struct, frozen=True):
    """The received ``bits`` per second, with the percentage ``lost`` for UDP, and the jitter for multicast."""

    bits: float | None
    lost: float | None = None
    jitter_ms: float | None = None
    problem: str = ""


class Meter(Struct):
    """Measures from the pod ``source`` to the address ``target`` of the pod ``listener``, ``seconds`` for each value.

    Failures are reported in the row; only ExecCancelledError is raised. On the host network,
    multicast is sent from ``address`` and received on ``device``.
    """

    cluster: Cluster
    source: PodRef
    listener: PodRef
    target: str
    seconds: int
    cancel: Cancel
    address: str = ""
    device: str = ""
    problems: list[str] = field(default_factory=list)

    def row(self, size: int, *, multicast: bool) -> PerfRow:
        """Return all measurements for messages of ``size`` bytes."""
        self.problems = []
        row = self._multicast_row(size) if multicast else self._unicast_row(size)
        return replace(row, problems=tuple(dict.fromkeys(self.problems)))

    def run(self, pod: PodRef, command: str) -> str:
        """Run a command and return its output. If it fails, add the reason to ``problems``."""
        limit = 2 * self.seconds + GRACE_SECONDS
        argv = command.split()
        try:
            run = self.cluster.run(
                pod,
                ("timeout", "-k", "2", str(limit), *argv),
                timeout=limit + 5,
                cancel=self.cancel,
                writes=True,
            )
        except ExecCancelledError:
            raise
        except KoError as error:
            self.problems.append(f"{argv[0]}: {error.title}: {error.what}")
            return ""
        if run.exit_code and '"error"' not in run.stdout:  # iperf3 reports its error in the JSON.
            self.problems.append(f"{argv[0]}: {_failure(run.exit_code, run.stderr or run.stdout)}")
        return run.stdout

    def _unicast_row(self, size: int) -> PerfRow:
        options = f"-t {self.seconds} -to {self.seconds + 5} -ip {QPERF_DATA_PORT} -m {size}"
        latency = parse_latency(self.run(self.source, f"qperf {self.target} {options} tcp_lat udp_lat"))
        if "tcp" in latency and "udp" not in latency:
            self.problems.append(tr("qperf UDP: no reply"))
        udp = self._throughput(size, udp=True)
        tcp = self._throughput(size, udp=False)
        return PerfRow(
            size,
            tcp_latency_us=latency.get("tcp"),
            tcp_bits=tcp.bits,
            udp_latency_us=latency.get("udp"),
            udp_bits=udp.bits,
            udp_lost=udp.lost,
        )

    def _throughput(self, size: int, *, udp: bool) -> Throughput:
        """Return the throughput at full rate."""
        command = f"iperf3 -c {self.target} -t {self.seconds} -P {STREAMS} -l {size} -J"
        output = self.run(self.source, f"{command} -u -b 0" if udp else command)
        throughput = parse_throughput(output, udp=udp) if output else Throughput(None)
        if throughput.problem:
            self.problems.append(f"iperf3 {'UDP' if udp else 'TCP'}: {throughput.problem}")
        return throughput

    def _multicast_row(self, size: int) -> PerfRow:
        """Measure the throughput at full rate, and then the jitter at 1 Mbit/s."""
        fast = self._multicast(size, full_rate=True)
        if fast is None:
            return PerfRow(size)
        slow = self._multicast(size, full_rate=False)
        return PerfRow(
            size, udp_bits=fast.bits, udp_lost=fast.lost, jitter_ms=slow.jitter_ms if slow else None
        )

    def _multicast(self, size: int, *, full_rate: bool) -> Throughput | None:
        """Send multicast, and return what the listener received; None if it received nothing."""
        sender = f"iperf -c {MULTICAST_GROUP} -u -T 32 -t {self.seconds} -l {size}"
        if full_rate:
            sender += " -b 1000G"
        if self.address:
            sender += f" -B {self.address}"
        output, errors = self._listen_while_running(sender)
        throughput = parse_multicast(output)
        if throughput is None:
            detail = f" ({errors.splitlines()[-1]})" if errors else ""
            self.problems.append(tr("iperf server: received nothing{note}", note=detail))
        return throughput

    def _listen_while_running(self, sender: str) -> tuple[str, str]:
        """Run an iperf server while the ``sender`` command runs. Return the output and the errors of the server."""
        group = f"{MULTICAST_GROUP}%{self.device}" if self.device else MULTICAST_GROUP
        # The summary needs the last packet of the sender. If that is lost, the interim reports are used.
        server = long_command(f"iperf -s -u -B {group} -f k -i 0.5".split(), self.seconds + GRACE_SECONDS)
        output = bytearray()
        started = Event()

        def on_stdout(chunk: bytes) -> None:
            output.extend(chunk)
            started.set()

        def listen() -> str:
            limit = self.seconds + GRACE_SECONDS + 10.0
            try:
                return self.cluster.run(
                    self.listener,
                    server.argv,
                    timeout=limit,
                    cancel=self.cancel,
                    on_stdout=on_stdout,
                    writes=True,
                ).stderr.strip()
            except KoError as error:
                return f"{error.title}: {error.what}"
            finally:
                started.set()

        with ThreadPoolExecutor(1) as pool:
            errors = pool.submit(listen)
            started.wait(LISTEN_BEFORE_SECONDS)  # Its first line may be buffered, so this can time out.
            try:
                self.run(self.source, sender)
                self.cancel.wait(LISTEN_AFTER_SECONDS)
            finally:
                with suppress(KoError):  # Best effort: the server also ends at its time limit.
                    self.cluster.run(self.listener, server.kill_argv, timeout=GRACE_SECONDS, writes=True)
        return output.decode("utf-8", "replace"), errors.result()


def _failure(exit_code: int, output: str) -> str:
    if exit_code == _TIMED_OUT:
        return tr("it timed out")
    lines = output.strip().splitlines()
    return lines[-1] if lines else tr("status {exit_code}", exit_code=exit_code)


def parse_device(output: str, address: str) -> str:
    """Return the device that has ``address`` in the output of ``ip -o addr show``, or ""."""
    rows = (line.split() for line in output.splitlines())
    return next((row[1] for row in rows if len(row) > 3 and row[3].partition("/")[0] == address), "")


def parse_latency(output: str) -> dict[str, float]:
    """Return microseconds by protocol (``tcp``, ``udp``). qperf prints 0 if it got no reply; that is left out."""
    latencies = {
        protocol: float(number.replace(",", "")) * _MICROSECONDS[unit]
        for protocol, number, unit in _LATENCY.findall(output)
    }
    return {protocol: latency for protocol, latency in latencies.items() if latency}


def parse_throughput(output: str, *, udp: bool) -> Throughput:
    """Return the throughput from the JSON of iperf3. An error becomes its ``problem``."""
    try:
        report = json.loads(output)
        if report.get("error"):
            return Throughput(None, problem=str(report["error"]))
        summary = report["end"]
        received = _bits_per_second(summary.get("sum_received") or {})
        if not udp:
            return Throughput(received)
        sent = summary.get("sum") or summary.get("sum_sent") or {}
        lost = float(sent.get("lost_percent", 0.0))
        # Before 3.10, iperf3 did not report the received rate of UDP.
        return Throughput(received or _bits_per_second(sent) * (1 - lost / 100), lost)
    except (ValueError, KeyError, TypeError, AttributeError):
        return Throughput(None, problem=tr("iperf3's report cannot be parsed"))


def _bits_per_second(totals: Mapping[str, Any]) -> float:
    return float(totals.get("bits_per_second") or 0.0)


def parse_multicast(output: str) -> Throughput | None:
    """Return the last report of an iperf server that counts packets, or None."""
    reports = [report for report in _MULTICAST.findall(output) if int(report[4])]
    if not reports:
        return None
    number, unit, jitter, lost, total = reports[-1]
    return Throughput(float(number) * _SCALE[unit.upper()], 100 * int(lost) / int(total), float(jitter))
