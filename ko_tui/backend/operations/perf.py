"""``kubectl ko perf``: latency and throughput between two nodes, and the time to recover from a lost leader.

It creates four pods and a Service and fills the network between the nodes, so a person confirms the plan first. Killing
leaders is a separate option.
"""

from __future__ import annotations

import json
import re
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from threading import Event
from typing import Any, Literal

from msgspec import Struct, field, to_builtins

from ko_tui.backend.cluster.all_nodes import map_parallel
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.databases import DatabaseName
from ko_tui.backend.cluster.long_running import long_command
from ko_tui.backend.cluster.pods import CENTRAL, CNI, is_ready, node_is_ready, tool_container
from ko_tui.backend.finding import OnText
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.operations.members import ask_members
from ko_tui.backend.operations.rollout import RolloutStuck, Waiting, find_workload, rollout_of
from ko_tui.backend.operations.temporary_objects import (
    CONTAINER,
    TemporaryObjects,
    need_write,
    pod_body,
    wait_for_pods,
)
from ko_tui.backend.source import NODES, PODS, SERVICES, Cancel, ExecCancelledError, JsonObject, PodRef
from ko_tui.errors import ClusterError, KoError, UsageError
from ko_tui.i18n import N_, encode_phrase, tr
from ko_tui.ovn.output.cluster_status import parse_northd
from ko_tui.util.regex import regex

# -- The tools that measure (qperf, iperf3, iperf), and the rows of their results --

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
Part = Literal["pod", "host", "service", "multicast", "host-multicast"]
PARTS: dict[Part, str] = {
    "pod": tr("pod to pod"),
    "host": tr("node to node, on the host network"),
    "service": tr("pod to Service"),
    "multicast": tr("pod to pod, multicast"),
    "host-multicast": tr("node to node, multicast on the host network"),
}
SIZES = (64, 128, 512, 1024, 4096)  # as kubectl-ko measures them
SECONDS = 5
GRACE = 15  # seconds that a tool may take longer than it measures
LISTEN_FIRST = 1.5  # seconds that the server has before the sender starts
LISTEN_ON = 0.5  # and after it has ended
LISTEN_LONGER = 2  # both


class PerfRow(Struct, frozen=True):
    """One message size. What is None was not had, and ``problems`` says why.

    Latencies in microseconds (half a round trip, as qperf counts), jitter in milliseconds, loss in percent.
    """

    size: int
    tcp_latency_us: float | None = None
    tcp_bits: float | None = None
    udp_latency_us: float | None = None
    udp_bits: float | None = None
    udp_lost: float | None = None
    jitter_ms: float | None = None
    problems: tuple[str, ...] = ()


class PerfSection(Struct):
    part: Part
    source: str
    target: str
    rows: list[PerfRow] = field(default_factory=list)

    @property
    def title(self) -> str:
        return PARTS[self.part]

    @property
    def multicast(self) -> bool:
        return self.part.endswith("multicast")


OnSection = Callable[[PerfSection, PerfRow], None]


class Recovery(Struct, frozen=True):
    """A leader that was killed. ``serving`` is the time until another (or the new pod) leads, ``whole`` until
    ovn-central has all its pods again, in seconds; None when that did not come, and ``problem`` says so."""

    what: str
    pod: str
    successor: str = ""
    serving: float | None = None
    whole: float | None = None
    problem: str = ""

    def text(self) -> str:
        """Return the recovery in one sentence."""
        parts = [tr("{what}: {pod} was killed", what=self.what, pod=self.pod)]
        if self.serving is not None:
            parts.append(
                tr(
                    "{successor} took its place after {serving:.1f} s",
                    successor=self.successor,
                    serving=self.serving,
                )
            )
        if self.whole is not None:
            parts.append(tr("all recovered after {whole:.1f} s", whole=self.whole))
        return ", ".join(parts) + (f"; {self.problem}" if self.problem else "")


class PerfResult(Struct):
    """``left`` names what could not be removed from the cluster; ``problem`` what ended the run early."""

    image: str
    client: str
    server: str
    sections: list[PerfSection] = field(default_factory=list)
    recoveries: list[Recovery] = field(default_factory=list)
    problem: str = ""
    left: list[str] = field(default_factory=list)

    @property
    def complete(self) -> bool:
        rows = [row for section in self.sections for row in section.rows]
        missed = any(row.problems for row in rows) or any(r.problem for r in self.recoveries)
        return not (self.problem or self.left or missed)

    def to_json(self) -> dict[str, Any]:
        return {**to_builtins(self, enc_hook=encode_phrase), "complete": self.complete}


def cells(section: PerfSection, row: PerfRow) -> dict[str, str]:
    """Return what was measured with a message size, by its heading."""
    if section.multicast:
        jitter = "-" if row.jitter_ms is None else tr("{jitter_ms:.3f} ms", jitter_ms=row.jitter_ms)
        latencies = {"jitter": jitter}
    else:
        latencies = {
            tr("TCP latency"): latency_text(row.tcp_latency_us),
            "TCP": bits_text(row.tcp_bits),
            tr("UDP latency"): latency_text(row.udp_latency_us),
        }
    return {
        "bytes": str(row.size),
        **latencies,
        "lost": percent_text(row.udp_lost),
        "UDP": bits_text(row.udp_bits),
    }


def bits_text(bits: float | None) -> str:
    """Return a rate such as ``9.41 Gbit/s``; "-" for None."""
    return _scaled(bits, (1e9, "Gbit/s"), (1e6, "Mbit/s"), (1e3, "kbit/s"), (1, "bit/s"))


def latency_text(microseconds: float | None) -> str:
    """Return a latency such as ``12.3 us`` or ``4.5 ms``; "-" for None."""
    return _scaled(microseconds, (1e6, "s"), (1e3, "ms"), (1, "us"))


def _scaled(value: float | None, *units: tuple[float, str]) -> str:
    """Return three digits in the largest unit that fits."""
    if value is None:
        return "-"
    scale, unit = next((each for each in units if value >= each[0]), units[-1])
    number = value / scale
    return f"{number:.0f} {unit}" if number >= 99.95 else f"{number:.3g} {unit}"


def percent_text(percent: float | None) -> str:
    return "-" if percent is None else f"{percent:.2g} %" if percent < 10 else f"{percent:.0f} %"


class Rate(Struct, frozen=True):
    """What arrived: ``bits`` a second, for UDP the ``lost`` percent, and for multicast the jitter."""

    bits: float | None
    lost: float | None = None
    jitter_ms: float | None = None
    problem: str = ""


class Measuring(Struct):
    """Measures from one pod to another that ko-tui created; what fails is in the rows. Raises ExecCancelledError only.

    On the host network, multicast is sent from ``address``: a node may have several NICs.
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
        """Return latency by qperf and throughput by iperf3; of multicast throughput and jitter by iperf."""
        self.problems = []
        if multicast:
            fast = self._multicast(size, full=True)  # for the throughput, then slowly for the jitter
            slow = self._multicast(size, full=False) if fast else None
            values = {"udp_bits": fast.bits, "udp_lost": fast.lost} if fast else {}
            values["jitter_ms"] = slow.jitter_ms if slow else None
        else:
            limits = f"-t {self.seconds} -to {self.seconds + 5} -ip {QPERF_DATA} -m {size}"
            latency = read_latency(self.run(self.source, f"qperf {self.target} {limits} tcp_lat udp_lat"))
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
        except ExecCancelledError:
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

    def _throughput(self, size: int, *, udp: bool) -> Rate:
        """Send at full rate over ten streams."""
        command = f"iperf3 -c {self.target} -t {self.seconds} -P {STREAMS} -l {size} -J"
        text = self.run(self.source, f"{command} -u -b 0" if udp else command)
        rate = read_throughput(text, udp=udp) if text else Rate(None)
        if rate.problem:
            self.problems.append(
                tr("iperf3 {note}: {problem}", note="UDP" if udp else "TCP", problem=rate.problem)
            )
        return rate

    def _multicast(self, size: int, *, full: bool) -> Rate | None:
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
                    self.cluster.run(self.listener, server.kill_argv, timeout=GRACE, writes=True)
        rate = read_multicast(heard.decode("utf-8", "replace"))
        if rate is None:
            error = listening.result().splitlines()[-1:]
            self.problems.append(
                tr("iperf server: received nothing{note}", note=f" ({error[0]})" if error else "")
            )
        return rate


def read_device(text: str, address: str) -> str:
    """Return the device with ``address`` from ``ip -o addr show``; "" for none."""
    lines = (line.split() for line in text.splitlines())
    return next((w[1] for w in lines if len(w) > 3 and w[3].partition("/")[0] == address), "")


def read_latency(text: str) -> dict[str, float]:
    """Return microseconds by protocol (``tcp``, ``udp``), without those that got no reply, for which qperf prints 0."""
    latencies = {
        protocol: float(number.replace(",", "")) * _MICROSECONDS[unit]
        for protocol, number, unit in _LATENCY.findall(text)
    }
    return {protocol: latency for protocol, latency in latencies.items() if latency}


def read_throughput(text: str, *, udp: bool) -> Rate:
    """Return the rate from iperf3's JSON; an error in it becomes the ``problem``."""
    try:
        report = json.loads(text)
        if report.get("error"):
            return Rate(None, problem=str(report["error"]))
        end = report["end"]
        got = end.get("sum_received") or {}
        total = end.get("sum") or end.get("sum_sent") or {}
        lost = float(total.get("lost_percent", 0.0)) if udp else None
        bits = float(got.get("bits_per_second") or 0.0)
        if udp and not bits:  # before 3.10 what was received had to be worked out
            bits = float(total.get("bits_per_second") or 0.0) * (1 - (lost or 0.0) / 100)
    except (ValueError, KeyError, TypeError, AttributeError):
        return Rate(None, problem=tr("iperf3's report cannot be parsed"))
    return Rate(bits, lost)


def read_multicast(text: str) -> Rate | None:
    """Return the last report of an iperf server that received packets; None for none."""
    reports = [report for report in _MULTICAST.findall(text) if int(report[4])]
    if not reports:
        return None
    number, unit, jitter, lost, total = reports[-1]
    return Rate(float(number) * _SCALE[unit.upper()], 100 * int(lost) / int(total), float(jitter))


# -- The plan, and its measurements --

_SERVE = ("sh", "-c", "qperf & exec iperf3 -s")
_ROLE = "ko-tui/perf"
Role = Literal["nb", "sb", "northd"]
ROLES: dict[Role, str] = {
    "nb": tr("leads the northbound database"),
    "sb": tr("leads the southbound database"),
    "northd": tr("has the active ovn-northd"),
}
RECOVERY_SECONDS = 180.0
SETTLE_SECONDS = 30.0
POLL_SECONDS = 0.2
NORTHD = ("ovn-appctl", "-T", "5", "-t", "ovn-northd", "status")
IMAGE = "test"  # the image that kubectl-ko uses, beside Kube-OVN's own in its registry
TAG = "v1.13.0"
READY_SECONDS = 300.0
HOUR = 3600  # after which the pods end, if nobody removes them
_IMAGE = regex(r"[A-Za-z0-9][A-Za-z0-9._:/@-]{0,254}")


class PerfPlan(Struct, frozen=True):
    """What will be made, measured and killed. ``target`` is what a person types to agree."""

    namespace: str
    image: str
    client: str
    server: str
    parts: tuple[Part, ...]
    sizes: tuple[int, ...]
    seconds: int
    kill_leaders: bool

    @property
    def target(self) -> str:
        return CENTRAL if self.kill_leaders else "perf"

    @property
    def total_seconds(self) -> int:
        """Return about how long measuring takes, without starting pods and recovery."""
        row = 4 * self.seconds  # two latencies and two throughputs
        both = 2 * (self.seconds + LISTEN_LONGER)
        return len(self.sizes) * sum(both if part.endswith("multicast") else row for part in self.parts)

    @property
    def effect(self) -> str:
        """Return what the plan does to the cluster, in lines."""
        lines = []
        if self.parts:
            where = (
                self.client
                if self.client == self.server
                else tr("{client} and {server}", client=self.client, server=self.server)
            )
            lines += [
                tr(
                    "Creates 4 pods and 1 Service in {namespace}, on {where}, from the image {image};",
                    namespace=self.namespace,
                    where=where,
                    image=self.image,
                ),
                tr("two of the pods are on the host network. All are removed at the end."),
                tr(
                    "Sends at full speed from {client} to {server}, for {duration}: {names}.",
                    client=self.client,
                    server=self.server,
                    duration=_duration(self.total_seconds),
                    names=", ".join(PARTS[p] for p in self.parts),
                ),
                tr("Other traffic of these nodes is slowed down meanwhile."),
            ]
            if any(p.endswith("multicast") for p in self.parts):
                lines.append(
                    tr("Multicast may reach every pod of the subnet, and every host of the nodes' network.")
                )
        if self.kill_leaders:
            lines += [
                tr(
                    "KILLS LEADERS: deletes the ovn-central pods that lead the northbound database, the "
                    "southbound"
                ),
                tr(
                    "database and ovn-northd, one after the other. Changes to the network wait until another "
                    "leads."
                ),
            ]
        else:
            lines.append(tr("Kills no leader (--kill-leaders does)."))
        return "\n".join(lines)


def _duration(seconds: int) -> str:
    return (
        tr("about {seconds:.0f} min", seconds=seconds / 60)
        if seconds >= 120
        else tr("about {seconds} s", seconds=seconds)
    )


class LeadersStay(ClusterError):
    """Killing a leader now could do harm that does not pass by itself."""

    title = N_("No leader is killed")

    exit_code = 2


def plan_perf(
    cluster: Cluster,
    *,
    image: str = "",
    client: str = "",
    server: str = "",
    parts: Sequence[Part] = tuple(PARTS),
    sizes: Sequence[int] = SIZES,
    seconds: int = SECONDS,
    kill_leaders: bool = False,
) -> PerfPlan:
    """Check everything that can be checked before. Raises UsageError, LeadersStay or the source's errors."""
    if not all(1 <= size <= 65000 for size in sizes) or not 1 <= seconds <= 300:
        raise UsageError(tr("Sizes are 1 to 65000 bytes, times 1 to 300 seconds."))
    if image and not _IMAGE.fullmatch(image):
        raise UsageError(tr("{image!r} is not an image.", image=image))
    names = {n.name: n for n in cluster.source.list(NODES).items if node_is_ready(n)}
    for name in filter(None, (client, server)):
        if name not in names:
            ready = ", ".join(sorted(names)[:20])
            raise UsageError(
                tr("No node {name!r} is ready.", name=name), tr("Those that are: {names}.", names=ready)
            )
    if not names:
        raise UsageError(tr("No node is ready."), tr("See kubectl get nodes."))
    # Workers first: what is measured there disturbs the control plane least.
    order = sorted(names, key=lambda n: ("node-role.kubernetes.io/control-plane" in names[n].labels, n))
    server = server or next((n for n in order if n != client), order[0])
    client = client or next((n for n in order if n != server), order[0])
    if kill_leaders:
        check_whole(cluster)
    image = image or _image(cluster)
    return PerfPlan(
        cluster.namespace, image, client, server, tuple(parts), tuple(sizes), seconds, kill_leaders
    )


def _image(cluster: Cluster) -> str:
    """Return the test image in the registry that Kube-OVN came from: the cluster may not reach others."""
    for pod in cluster.app_pods(CNI):
        for container in pod.spec.get("containers") or []:
            place, slash, _name = str(container.get("image", "")).rpartition("/")
            if slash:
                return f"{place}/{IMAGE}:{TAG}"
    return f"kubeovn/{IMAGE}:{TAG}"


def run_perf(
    cluster: Cluster,
    plan: PerfPlan,
    *,
    on_text: OnText,
    on_row: OnSection,
    cancel: Cancel,
    ready_seconds: float = READY_SECONDS,
) -> PerfResult:
    """Do what the plan says; a person has agreed. What was made is removed whatever happens.

    The result tells what ended it early, and what could not be removed.
    """
    need_write(
        cluster,
        tr("perf makes pods in the cluster") if plan.parts else tr("perf kills leaders"),
    )
    result = PerfResult(plan.image, plan.client, plan.server)
    if plan.parts:
        limit = ready_seconds + 2.0 * plan.total_seconds + 120
        objects = TemporaryObjects(cluster, "perf", seconds=limit, on_text=on_text)
        try:
            with objects:
                _measure(plan, objects, result, on_row, Waiting(cluster, ready_seconds, cancel, on_text))
        except KoError as error:
            result.problem = f"{error.title}: {error.what}"
        result.left = objects.left
    if plan.kill_leaders and not result.problem:
        for role in ROLES:
            try:
                recovery = measure_recovery(cluster, role, on_text=on_text, cancel=cancel)
            except KoError as error:
                result.problem = f"{error.title}: {error.what}"
                break
            result.recoveries.append(recovery)
            if recovery.problem:
                break
    return result


def _measure(
    plan: PerfPlan, objects: TemporaryObjects, result: PerfResult, on_row: OnSection, waiting: Waiting
) -> None:
    cluster = waiting.cluster
    cancel = waiting.cancel
    pods: dict[str, str] = {}
    for word in ("server", "client", "host-server", "host-client"):
        node = plan.server if word.endswith("server") else plan.client
        # The scheduler uses the hostname label, which in some clouds differs from the name.
        hostname = cluster.source.get(NODES, "", node).labels.get("kubernetes.io/hostname") or node
        pods[word] = objects.create(PODS, perf_pod(objects, word, node=hostname, image=plan.image)).name
        if cancel.cancelled:
            raise ExecCancelledError(tr("It was cancelled."))
    address = str(objects.create(SERVICES, perf_service(objects)).spec.get("clusterIP") or "")
    addresses = wait_for_pods(waiting, [*pods.values()])
    for part in plan.parts:
        prefix = "host-" if part.startswith("host") else ""
        source = PodRef(plan.namespace, pods[f"{prefix}client"], CONTAINER)
        listener = PodRef(plan.namespace, pods[f"{prefix}server"], CONTAINER)
        target = address if part == "service" else addresses[listener.name]
        section = PerfSection(
            part, f"{plan.client} {addresses[source.name]}", GROUP if "multicast" in part else target
        )
        measuring = Measuring(cluster, source, listener, target, plan.seconds, cancel)
        if part == "host-multicast":
            devices = measuring.run(listener, "ip -o addr show")
            measuring.address = addresses[source.name]
            measuring.device = read_device(devices, target)
        result.sections.append(section)
        waiting.on_text(
            tr(
                "{heading}: {source} to {target} on {server}",
                heading=section.title,
                source=section.source,
                target=section.target,
                server=plan.server,
            )
        )
        for size in plan.sizes:
            section.rows.append(measuring.row(size, multicast=section.multicast))
            on_row(section, section.rows[-1])


def perf_pod(objects: TemporaryObjects, word: str, *, node: str, image: str) -> JsonObject:
    """Return the pod ``server`` or ``client``, or for the host network ``host-server`` or ``host-client``."""
    serves = word.endswith("server")
    probe = {"tcpSocket": {"port": IPERF3}, "periodSeconds": 1}
    pod = pod_body(
        objects.name(f"perf-{word}"),
        image,
        _SERVE if serves else ("sleep", str(HOUR)),
        HOUR,
        container={"readinessProbe": probe} if serves else None,
        terminationGracePeriodSeconds=1,
        nodeSelector={"kubernetes.io/hostname": node},
        securityContext={"seccompProfile": {"type": "RuntimeDefault"}},
        hostNetwork=word.startswith("host"),
    )
    pod["metadata"]["labels"] = {_ROLE: word}
    return pod


def perf_service(objects: TemporaryObjects) -> JsonObject:
    """Return the Service in front of the server on the pod network."""
    ports = [
        {"name": f"{name}-{protocol.lower()}", "port": port, "targetPort": port, "protocol": protocol}
        for protocol in ("TCP", "UDP")
        for name, port in (("iperf3", IPERF3), ("qperf", QPERF), ("qperf-data", QPERF_DATA))
    ]
    return {
        "apiVersion": "v1",
        "kind": "Service",
        "metadata": {"name": objects.name("perf")},
        "spec": {"selector": {**objects.labels(), _ROLE: "server"}, "ports": ports},
    }


def check_whole(cluster: Cluster) -> None:
    """Raises LeadersStay unless every member of ovn-central is well."""
    pods = cluster.app_pods(CENTRAL, max_age=0.0)
    if not pods:
        raise LeadersStay(tr("No ovn-central pod found in this cluster."))
    ill: list[str] = [tr("{name} is not ready", name=p.name) for p in pods if not is_ready(p)]
    databases: tuple[DatabaseName, ...] = ("nb", "sb")
    for database in databases:
        for member in ask_members(cluster, database):
            status = member.status
            if member.problem:
                ill.append(f"{member.pod}: {member.problem}")
            elif status.kind == "clustered" and status.status != "cluster member":
                ill.append(
                    tr(
                        "{pod}: {database} is {status}",
                        pod=member.pod,
                        database=database,
                        status=status.status,
                    )
                )
            elif status.kind == "clustered" and len(status.servers) != len(pods):
                ill.append(
                    tr(
                        "{pod}: {database} has {count} servers instead of {expected}",
                        pod=member.pod,
                        database=database,
                        count=len(status.servers),
                        expected=len(pods),
                    )
                )
    if ill:
        raise LeadersStay(
            tr("Unhealthy ovn-central members: {ill}.", ill="; ".join(sorted(set(ill))[:4])),
            tr("With a member down, killing a leader may cost the quorum; see ko-tui status."),
        )


def measure_recovery(
    cluster: Cluster, role: Role, *, on_text: OnText, cancel: Cancel, seconds: float = RECOVERY_SECONDS
) -> Recovery:
    """Kill the leader and time what follows. Raises LeadersStay before, ExecCancelledError while waiting."""
    check_whole(cluster)
    found: list[KubeObject] = []
    uid = ""

    def led() -> str:
        leader = leading_pod(cluster, role)
        found[:] = [leader] if leader is not None and leader.metadata.uid != uid else []
        return "" if found else tr("no leader")

    # ovn-northd becomes active some time after the database.
    if _seconds_until(led, Waiting(cluster, SETTLE_SECONDS, cancel, patient=True)) is None:
        raise LeadersStay(tr("No pod {roles}.", roles=ROLES[role]), tr("See ko-tui status."))
    old = found[0]
    uid = old.metadata.uid
    on_text(tr("deleting {name}, which {roles}", name=old.name, roles=ROLES[role]))
    began = time.monotonic()
    cluster.source.delete(PODS, cluster.namespace, old.name)
    cluster.cache.forget()

    def complete() -> str:
        pods = cluster.app_pods(CENTRAL, max_age=0.0)
        workload = find_workload(cluster, CENTRAL)
        if workload is None or any(p.metadata.uid == uid for p in pods):
            return tr("not replaced")
        state = rollout_of(workload[1], workload[0])
        if not state.is_done() or sum(is_ready(p) for p in pods) < state.desired:
            return str(state)
        check_whole(cluster)
        return ""

    waiting = Waiting(cluster, seconds, cancel, patient=True)
    serving = _seconds_until(led, waiting, began)
    if serving is None:
        return Recovery(
            role, old.name, problem=tr("no other took its place within {seconds:.0f} s", seconds=seconds)
        )
    successor = found[0].name
    on_text(
        tr(
            "{successor} {roles} after {serving:.1f} s",
            successor=successor,
            roles=ROLES[role],
            serving=serving,
        )
    )
    whole = _seconds_until(complete, waiting, began)
    if whole is None:
        problem = tr("ovn-central did not recover within {seconds:.0f} s", seconds=seconds)
        return Recovery(role, old.name, successor, serving, None, problem)
    on_text(tr("ovn-central recovered after {whole:.1f} s", whole=whole))
    return Recovery(role, old.name, successor, serving, whole)


def _seconds_until(missing: Callable[[], str], waiting: Waiting, began: float = 0.0) -> float | None:
    """Return the seconds from ``began`` until nothing is missing; None when that takes too long."""
    with suppress(RolloutStuck):
        waiting.until(missing, poll=POLL_SECONDS)
        return round(time.monotonic() - began, 2)
    return None


def leading_pod(cluster: Cluster, role: Role) -> KubeObject | None:
    """Return the pod that leads; None when none reports it."""
    pods = [p for p in cluster.app_pods(CENTRAL, max_age=0.0) if is_ready(p)]
    if role == "northd":
        for pod, run in map_parallel(pods, lambda p: cluster.run(tool_container(p), NORTHD, timeout=8)):
            if not isinstance(run, KoError) and parse_northd(run.stdout, run.stderr).state == "active":
                return pod
        return None
    cluster.cache.forget(("leader", role))
    leader = cluster.leader(role)
    return next((p for p in pods if leader.certain and p.name == leader.pod.name), None)
