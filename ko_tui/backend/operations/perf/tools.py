"""x"""

from __future__ import annotations

import json
import re
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from threading import Event

from msgspec import Struct, field

from ko_tui.backend.cluster.connection import Connection
from ko_tui.backend.cluster.long_running import long_command
from ko_tui.backend.operations.perf.model import (
    PerfRow,
)
from ko_tui.backend.source import Cancel, ExecCancelled, PodRef
from ko_tui.errors import KoError
from ko_tui.i18n import tr
from ko_tui.util.regex import regex

IPERF3 = 5201
QPERF = 19765
QPERF_DATA = 19766
GROUP = "224.0.0.100"
STREAMS = 10
_LATENCY = regex(r"^(tcp|udp)_lat:\s*\n\s+latency\s*=\s*([\d.,]+) (ns|us|ms|sec)\b", re.MULTILINE)
_MICROSECONDS = {"ns": 0.001, "us": 1.0, "ms": 1000.0, "sec": 1_000_000.0}
# [  3] 0.0000-1.0008 sec  12.5 KBytes   103 Kbits/sec   0.012 ms 0/90 (0%)
_MULTICAST = regex(
    r"sec\s+[\d.]+ \w*Bytes\s+([\d.]+) ([KMG]?)bits/sec\s+([\d.]+) ms\s+(\d+)/\s*(\d+)", re.IGNORECASE
)
_SCALE = {"": 1.0, "K": 1e3, "M": 1e6, "G": 1e9}
GRACE = 15  # seconds that a tool may take longer than it measures
LISTEN_FIRST = 1.5  # seconds that the server has before the sender starts
LISTEN_ON = 0.5  # and after it has ended
LISTEN_LONGER = 2  # both


class Throughput(Struct, frozen=True):
    """What arrived: ``bits`` a second, for UDP the ``lost`` percent, and for multicast the jitter."""

    bits: float | None
    lost: float | None = None
    jitter_ms: float | None = None
    problem: str = ""


class Meter(Struct):
    """Measures from one pod to another that ko-tui created; what fails is in the rows. Raises ExecCancelled only.

    On the host network, multicast is sent from ``address``: a node may have several NICs.
    """

    cluster: Connection
    source: PodRef
    listener: PodRef
    target: str
    seconds: int
    cancel: Cancel
    address: str = ""
    device: str = ""
    problems: list[str] = field(default_factory=list)

    def row(self, size: int, *, multicast: bool) -> PerfRow:
        """Return latency by qperf and throughput by iperf3; of multicast throughput and jitter by iperf."""
        self.problems = []
        if multicast:
            fast = self._multicast(size, full=True)  # for the throughput, then slowly for the jitter
            slow = self._multicast(size, full=False) if fast else None
            values = {"udp_bits": fast.bits, "udp_lost": fast.lost} if fast else {}
            values["jitter_ms"] = slow.jitter_ms if slow else None
        else:
            limits = f"-t {self.seconds} -to {self.seconds + 5} -ip {QPERF_DATA} -m {size}"
            latency = parse_latency(self.run(self.source, f"qperf {self.target} {limits} tcp_lat udp_lat"))
            if "tcp" in latency and "udp" not in latency:
                self.problems.append(tr("qperf UDP: no reply"))
            udp = self._throughput(size, udp=True)
            tcp = self._throughput(size, udp=False)
            values = {"tcp_latency_us": latency.get("tcp"), "udp_latency_us": latency.get("udp")}
            values |= {"tcp_bits": tcp.bits, "udp_bits": udp.bits, "udp_lost": udp.lost}
        return PerfRow(size, **values, problems=tuple(dict.fromkeys(self.problems)))

    def run(self, pod: PodRef, line: str) -> str:
        """Return what a command prints; why it failed is added to the problems."""
        limit = 2 * self.seconds + GRACE
        argv = line.split()
        command = ("timeout", "-k", "2", str(limit), *argv)
        try:
            done = self.cluster.run(pod, command, timeout=limit + 5, cancel=self.cancel, writes=True)
        except ExecCancelled:
            raise
        except KoError as error:
            self.problems.append(f"{argv[0]}: {error.title}: {error.what}")
            return ""
        if done.exit_code and '"error"' not in done.stdout:  # iperf3 tells it there
            lines = (done.stderr or done.stdout).strip().splitlines() or [
                tr("status {exit_code}", exit_code=done.exit_code)
            ]
            why = tr("it did not end in time") if done.exit_code == 124 else lines[-1]
            self.problems.append(f"{argv[0]}: {why}")
        return done.stdout

    def _throughput(self, size: int, *, udp: bool) -> Throughput:
        """Send at full rate over ten streams."""
        command = f"iperf3 -c {self.target} -t {self.seconds} -P {STREAMS} -l {size} -J"
        text = self.run(self.source, f"{command} -u -b 0" if udp else command)
        rate = parse_throughput(text, udp=udp) if text else Throughput(None)
        if rate.problem:
            self.problems.append(
                tr("iperf3 {note}: {problem}", note="UDP" if udp else "TCP", problem=rate.problem)
            )
        return rate

    def _multicast(self, size: int, *, full: bool) -> Throughput | None:
        """Return what the listener gets at full rate or 1 Mbit/s; None for nothing."""
        heard = bytearray()
        started = Event()
        group = f"{GROUP}%{self.device}" if self.device else GROUP
        # Its reports on the way count when the sender's last word, after which it tells of the whole, is lost.
        server = long_command(f"iperf -s -u -B {group} -f k -i 0.5".split(), self.seconds + GRACE)
        sender = f"iperf -c {GROUP} -u -T 32 -t {self.seconds} -l {size}"
        sender += (" -b 1000G" if full else "") + (f" -B {self.address}" if self.address else "")

        def came(piece: bytes) -> None:
            heard.extend(piece)
            started.set()

        def listen() -> str:
            limit = self.seconds + GRACE + 10.0
            try:
                return self.cluster.run(
                    self.listener,
                    server.argv,
                    timeout=limit,
                    cancel=self.cancel,
                    on_stdout=came,
                    writes=True,
                ).stderr.strip()
            except KoError as error:
                return f"{error.title}: {error.what}"
            finally:
                started.set()

        with ThreadPoolExecutor(1) as pool:
            listening = pool.submit(listen)
            started.wait(LISTEN_FIRST)  # it says first that it listens, if it does not keep its words back
            try:
                self.run(self.source, sender)
                if not self.cancel.cancelled:
                    self.cancel.wait(LISTEN_ON)
            finally:
                with suppress(KoError):
                    self.cluster.run(self.listener, server.ender, timeout=GRACE, writes=True)
        rate = parse_multicast(heard.decode("utf-8", "replace"))
        if rate is None:
            error = listening.result().splitlines()[-1:]
            self.problems.append(
                tr("iperf server: received nothing{note}", note=f" ({error[0]})" if error else "")
            )
        return rate


def parse_device(text: str, address: str) -> str:
    """Return the device with ``address`` from ``ip -o addr show``; "" for none."""
    lines = (line.split() for line in text.splitlines())
    return next((w[1] for w in lines if len(w) > 3 and w[3].partition("/")[0] == address), "")


def parse_latency(text: str) -> dict[str, float]:
    """Return microseconds by protocol (``tcp``, ``udp``), without those that got no reply, for which qperf prints 0."""
    latencies = {
        protocol: float(number.replace(",", "")) * _MICROSECONDS[unit]
        for protocol, number, unit in _LATENCY.findall(text)
    }
    return {protocol: latency for protocol, latency in latencies.items() if latency}


def parse_throughput(text: str, *, udp: bool) -> Throughput:
    """Return the rate from iperf3's JSON; an error in it becomes the ``problem``."""
    try:
        report = json.loads(text)
        if report.get("error"):
            return Throughput(None, problem=str(report["error"]))
        end = report["end"]
        got = end.get("sum_received") or {}
        total = end.get("sum") or end.get("sum_sent") or {}
        lost = float(total.get("lost_percent", 0.0)) if udp else None
        bits = float(got.get("bits_per_second") or 0.0)
        if udp and not bits:  # before 3.10 what was received had to be worked out
            bits = float(total.get("bits_per_second") or 0.0) * (1 - (lost or 0.0) / 100)
    except (ValueError, KeyError, TypeError, AttributeError):
        return Throughput(None, problem=tr("iperf3's report cannot be parsed"))
    return Throughput(bits, lost)


def parse_multicast(text: str) -> Throughput | None:
    """Return the last report of an iperf server that received packets; None for none."""
    reports = [report for report in _MULTICAST.findall(text) if int(report[4])]
    if not reports:
        return None
    number, unit, jitter, lost, total = reports[-1]
    return Throughput(float(number) * _SCALE[unit.upper()], 100 * int(lost) / int(total), float(jitter))
