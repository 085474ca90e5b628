"""How a fault is made in the lab, and how a client sends its packets meanwhile."""

from __future__ import annotations

import contextlib
import itertools
import os
import re
import shlex
import signal
import subprocess
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from ko_tui.backend.follow.model import Gap, PathCapture
from ko_tui.backend.follow.packets import follow
from ko_tui.backend.follow.query import trace_to_follow
from ko_tui.backend.session import Session
from ko_tui.backend.source import Cancel
from ko_tui.backend.trace.request import parse_line
from ko_tui.render.follow import follow_lines, point_name
from ko_tui.render.lines import plain
from tests.lab.places import LabFailed, environment, script
from tests.lab.running import RunningLab
from tests.lab.topology import EXTERNAL_GATEWAY, PODS, SERVICES, mac, node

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


@dataclass(frozen=True)
class Fault:
    """What is wrong, who notices it, and what ``follow`` must find.

    ``make`` and ``end`` are lines ``PLACE: COMMAND``, where a place is ``nb`` (ovn-nbctl), a node, a pod, ``wire``
    (between the nodes), ``central-N`` or ``outside``. ``packet``: as for a trace; ``sends``: another client's command.
    ``place``: node and place behind which packets are missing, "" for none. ``cause``: a part of what must be told.
    ``report``: the public issue that describes it.
    """

    name: str
    packet: str
    place: str = ""
    cause: str = ""
    make: Sequence[str] = ()
    end: Sequence[str] = ()
    sends: str = ""
    report: str = ""


def address_of(target: str) -> str:
    """Return the IPv4 address of a pod, a Service or a node; an address as it is."""
    kind, _, name = target.partition("/")
    named = {f"svc/{one.namespace}/{one.name}": one.ips[0] for one in SERVICES} | {
        one.key: one.ips[0] for one in PODS if one.ips
    }
    return node(name.strip("/")).ip if kind == "node" else named.get(target, target)


def at(lab: RunningLab, line: str) -> None:
    """Run a line ``PLACE: COMMAND``, where ``{mac:PORT}`` is the MAC address of a logical port."""
    place, _, command = re.sub(r"\{mac:(.+?)\}", lambda found: mac(found[1]), line).partition(": ")
    cluster = lab.cluster
    if place == "nb":
        cluster.nbctl(*shlex.split(command))
    elif place == "outside":
        cluster.run_outside("sh", "-euc", command)
    elif place == "wire":
        script(command, ("ip", "netns", "exec", cluster.netns("wire")))
    elif place.startswith("central-"):
        cluster.place(place).script(command)
    elif "/" in place:
        cluster.run_in_pod(place, "sh", "-euc", command)
    else:
        cluster.node_place(place).script(command)


@contextlib.contextmanager
def made(lab: RunningLab, fault: Fault) -> Iterator[None]:
    """Make a fault, and mend it at the end."""
    try:
        for line in fault.make:
            at(lab, line)
        if any("nb: " in line or "ovs-vsctl" in line for line in fault.make):
            with contextlib.suppress(LabFailed):  # a node may not respond
                lab.cluster.sync()
        yield
    finally:
        for line in fault.end:
            at(lab, line)
        if any("nb: " in line or "ovs-vsctl" in line for line in fault.end):
            lab.cluster.sync()


@contextlib.contextmanager
def sending(lab: RunningLab, fault: Fault) -> Iterator[None]:
    """Let the client of a fault send packets."""
    source, target, protocol, *port = fault.packet.split()
    if fault.sends:
        argv = ["sh", "-c", f"exec {fault.sends}"]
    elif protocol == "icmp":
        argv = ["ping", "-q", "-i", "0.1", "-W", "1", address_of(target)]
    else:
        argv = ["python3", "-c", CLIENT, address_of(target), *port, protocol, str(next(FIRST_PORTS))]
    if source == EXTERNAL_GATEWAY or source.startswith("node//"):
        place = "gateway" if source == EXTERNAL_GATEWAY else source.removeprefix("node//")
        prefix = ["ip", "netns", "exec", lab.cluster.netns(place)]
    else:
        prefix = lab.cluster.exec_prefix(*source.partition("@")[0].split("/"))
    client = subprocess.Popen(
        [*prefix, *argv], stdout=subprocess.DEVNULL, env=environment(), start_new_session=True
    )
    try:
        yield
    finally:
        os.killpg(client.pid, signal.SIGKILL)
        client.wait()


def found(session: Session, fault: Fault) -> tuple[tuple[PathCapture, ...], str]:
    """Follow the packets of a fault; return what was counted, and what a person reads."""
    ways = follow(session, trace_to_follow(session, parse_line(fault.packet), Cancel()))
    return ways, "\n".join(map(plain, follow_lines(ways)))


def problem(fault: Fault, ways: tuple[PathCapture, ...], text: str) -> str:
    """Return why ``follow`` is wrong about a fault, "" when place and cause are right."""
    losses = [way for way in ways if way.loss]
    if not fault.cause:
        return (
            text
            if losses or any(way.unexpected_delivery or way.refused for way in ways) or not ways[0].sent
            else ""
        )
    gaps = [way.points[Gap.of(way.loss).after_point] for way in losses if way.loss]
    places = [f"{gap.node} {point_name(gap)}" for gap in gaps]
    if fault.place and fault.place not in places:
        return f"lost behind {places}, not {fault.place}\n{text}"
    return "" if fault.cause in text else f"{fault.cause!r} is missing\n{text}"
