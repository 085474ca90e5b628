"""How a fault is made in the lab, and how a client sends its packets meanwhile."""

import contextlib
import itertools
import re
import shlex
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Literal

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.follow.model import Gap, PathCapture
from ko_tui.backend.commands.follow.packets import follow
from ko_tui.backend.commands.follow.query import trace_to_follow
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.paths.trace.request import parse_line
from ko_tui.render.follow import follow_lines, point_name
from ko_tui.render.lines import plain
from tests.support.lab.kernel.host import KernelLab
from tests.support.lab.places import LabFailed
from tests.support.lab.running import RunningLab
from tests.support.lab.topology import EXTERNAL_GATEWAY, PODS, SERVICES, mac, node

CLIENT = """
import asyncio, itertools, sys
address, port, kind = sys.argv[1], int(sys.argv[2]), sys.argv[3]
own = (("::" if ":" in address else "0.0.0.0", number) for number in itertools.count(int(sys.argv[4])))

async def tcp():
    try:
        reader, writer = await asyncio.wait_for(asyncio.open_connection(address, port, local_addr=next(own)), 4)
        writer.write(b"hello\\n")
        await asyncio.wait_for(reader.read(100), 1)
        writer.close()
    except (OSError, TimeoutError, asyncio.TimeoutError):
        pass

async def udp():
    transport, _ = await asyncio.get_running_loop().create_datagram_endpoint(
        asyncio.DatagramProtocol, local_addr=next(own), remote_addr=(address, port)
    )
    transport.sendto(bytes(range(12)) + b"query")
    await asyncio.sleep(1)
    transport.close()

async def main():
    running = set()
    while True:
        running = {one for one in running if not one.done()} | {asyncio.ensure_future({"tcp": tcp, "udp": udp}[kind]())}
        await asyncio.sleep(0.1)

asyncio.run(main())
"""
"""Ten connections a second, or as many datagrams, each from a port of its own."""
FIRST_PORTS = itertools.cycle(range(10_000, 32_000, 300))
"""Of each client. Conntrack of Open vSwitch 3.1 in userspace is unreliable when a port is used again."""

_SYNC = "nb: --wait=hv sync"

FaultLab = RunningLab | KernelLab
Layer = Literal["", "pod", "veth", "ovs", "tunnel device", "node stack", "nic", "wire"]
_LAYERS_NEXT_TO: dict[str, tuple[Layer, ...]] = {
    "pod": ("pod", "veth", "ovs"),
    "node": ("node stack", "ovs"),
    "tunnel_device": ("ovs", "tunnel device", "node stack"),
    "tunnel": ("node stack", "nic", "wire"),
    "outside": ("node stack", "nic", "wire"),
}


@dataclass(frozen=True)
class Fault:
    """What is wrong, who notices it, and what ``follow`` must find.

    ``make`` and ``end`` are lines ``PLACE: COMMAND``, where a place is ``nb`` (ovn-nbctl), a node, a pod, ``wire``
    (between the nodes), ``central-N`` or ``outside``. ``packet``: as for a trace; ``sends``: another client's command.
    ``place``: node and place behind which packets are missing, "" for none. ``cause``: a part of what must be told.
    ``report``: the public issue that describes it.

    ``check``: a line that exits with 0 if and only if the traffic gets through without loss. ``node`` and ``layer``:
    where the packets are really lost; for the wire, the node that sent them. ``truth``: the cause in one sentence.
    ``key``: that of the finding which states this cause.
    """

    name: str
    packet: str
    place: str = ""
    cause: str = ""
    make: Sequence[str] = ()
    end: Sequence[str] = ()
    sends: str = ""
    report: str = ""
    check: str = ""
    node: str = ""
    layer: Layer = ""
    truth: str = ""
    key: str = ""


def address_of(target: str) -> str:
    """Return the IPv4 address of a pod, a Service or a node; an address as it is."""
    kind, _, name = target.partition("/")
    named = {f"svc/{one.namespace}/{one.name}": one.ips[0] for one in SERVICES} | {
        one.key: one.ips[0] for one in PODS if one.ips
    }
    return node(name.strip("/")).ip if kind == "node" else named.get(target, target)


def at(lab: FaultLab, line: str) -> str:
    """Run a line ``PLACE: COMMAND`` and return its output. Raises LabFailed.

    ``{mac:PORT}`` is the MAC address of a logical port.
    """
    place, _, command = re.sub(r"\{mac:(.+?)\}", lambda found: mac(found[1]), line).partition(": ")
    if place == "nb":
        command = shlex.join(["ovn-nbctl", "--timeout=40", *shlex.split(command)])
    result = lab.shell(place, command)
    if result.returncode:
        raise LabFailed(f"{line}\nstatus {result.returncode}\n{result.stdout}{result.stderr}")
    return result.stdout


def gets_through(lab: FaultLab, fault: Fault) -> bool:
    """Return whether the real connection of ``check`` works without loss."""
    try:
        at(lab, fault.check)
    except LabFailed:
        return False
    return True


def require_ground_truth(lab: FaultLab, fault: Fault) -> None:
    """Raise ``LabFailed`` unless ``check`` fails under a fault and passes for a healthy connection."""
    if fault.check and gets_through(lab, fault) == bool(fault.cause):
        raise LabFailed("the fault has no effect" if fault.cause else "the healthy connection loses packets")


@contextlib.contextmanager
def made(lab: FaultLab, fault: Fault) -> Iterator[None]:
    """Make a fault, and mend it at the end."""
    try:
        for line in fault.make:
            at(lab, line)
        if any("nb: " in line or "ovs-vsctl" in line for line in fault.make):
            with contextlib.suppress(LabFailed):  # a node may not respond
                at(lab, _SYNC)
        yield
    finally:
        for line in fault.end:
            at(lab, line)
        if any("nb: " in line or "ovs-vsctl" in line for line in fault.end):
            at(lab, _SYNC)


@contextlib.contextmanager
def sending(lab: FaultLab, fault: Fault) -> Iterator[None]:
    """Let the client of a fault send packets."""
    source, target, protocol, *port = fault.packet.split()
    if fault.sends:
        argv = ["sh", "-c", f"exec {fault.sends}"]
    elif protocol == "icmp":
        argv = ["ping", "-q", "-i", "0.1", "-W", "1", address_of(target)]
    else:
        argv = ["python3", "-c", CLIENT, address_of(target), *port, protocol, str(next(FIRST_PORTS))]
    place = "outside" if source == EXTERNAL_GATEWAY else source.removeprefix("node//").partition("@")[0]
    client = at(lab, f"{place}: setsid {shlex.join(argv)} >/dev/null 2>&1 & echo $!").strip()
    try:
        yield
    finally:
        lab.shell(place, f"kill -KILL -{client}")


def found(session: Cluster, fault: Fault) -> tuple[tuple[PathCapture, ...], str]:
    """Follow the packets of a fault; return what was counted, and what a person reads."""
    ways = follow(session, trace_to_follow(session, parse_line(fault.packet), Cancel()))
    return ways, "\n".join(map(plain, follow_lines(ways)))


def _layers_at(way: PathCapture, loss: Finding) -> set[tuple[str, Layer]]:
    """Return the nodes and layers next to a gap; those of both ends if a sender loses its own packets."""
    gap = Gap.of(loss)
    points = (
        way.points[max(gap.after_point, 0) : gap.after_point + 2]
        if gap.total
        else (way.points[0], way.points[-1])
    )
    if loss.key in ("follow.ipsec_no_state", "follow.ipsec_error"):  # ESP is not counted at the NICs
        return {(point.node, "node stack") for point in points if point.node == loss.facts["node"]}
    return {(point.node, layer) for point in points for layer in _LAYERS_NEXT_TO[point.kind]}


def problem(fault: Fault, ways: tuple[PathCapture, ...], text: str) -> str:
    """Return why ``follow`` is wrong about a fault, "" when place and cause are right."""
    losses = [(way, way.loss) for way in ways if way.loss]
    if not fault.cause:
        is_blamed = losses or any(way.unexpected_delivery or way.refused for way in ways)
        return text if is_blamed or not ways[0].sent else ""
    points = [way.points[Gap.of(loss).after_point] for way, loss in losses]
    places = [f"{point.node} {point_name(point)}" for point in points]
    if fault.place and fault.place not in places:
        return f"lost behind {places}, not {fault.place}\n{text}"
    if fault.node and not any((fault.node, fault.layer) in _layers_at(way, loss) for way, loss in losses):
        return f"lost behind {places}, not in the {fault.layer} of {fault.node}\n{text}"
    keys = [loss.key for _, loss in losses]
    if fault.key and fault.key not in keys:
        return f"found {keys}, not {fault.key!r}\n{text}"
    return "" if fault.cause in text else f"{fault.cause!r} is missing\n{text}"
