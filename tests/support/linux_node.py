"""A node between a client and a server, in namespaces that end with their threads.

client (172.18.0.1) - eth0 (172.18.0.12) node ovn0 (100.64.0.2) - server (100.64.0.1, and all of 10.16.0.0/16)
"""

import ctypes
import select
import shlex
import socket
import subprocess
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from functools import cache
from typing import NamedTuple
from unittest import mock

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.cluster.runner import CommandRun
from ko_tui.backend.access.cluster.tool_errors import ToolFailedError
from ko_tui.backend.access.guard.check import guard_for
from ko_tui.backend.access.source import PodRef
from ko_tui.backend.model.facts import stack
from ko_tui.backend.model.facts.routes import in_netns
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.unread import UnreadError
from ko_tui.backend.paths.connection import faults
from ko_tui.backend.paths.connection.kernel import Kernel, Routed
from ko_tui.backend.paths.connection.record import PathRecord, reading
from ko_tui.backend.paths.connection.sockets import accept
from ko_tui.ovn.effects import UNCERTAIN, Effect
from ko_tui.ovn.linux.packet import KernelPacket, OwnerId, SocketOwner
from tests.support.lab.sockets import CLONE_NEWNET

OPEN_PORT = 8080
BOUND_PORT = 9100  # on the node, only for eth0
SOURCES = {"client": ("172.18.0.1", "fc00:18::1"), "server": ("10.16.0.8", "fd00:10:16::8"), "node": ("", "")}
_SETTINGS = """cd /proc/sys/net; echo 0 >ipv6/conf/default/accept_dad; echo 0 0 >ipv4/ping_group_range
echo 0 >ipv6/conf/default/router_solicitations; echo 0 >ipv4/conf/all/rp_filter; echo 0 >ipv4/conf/default/rp_filter
echo 2 >ipv4/conf/all/arp_announce; echo 1 >ipv4/ip_forward; echo 1 >ipv6/conf/all/forwarding"""
_DEVICES = {
    "node": """link add eth0 up type veth peer name eth0 netns {client}
        link add ovn0 up type veth peer name eth0 netns {server}
        addr add 172.18.0.12/24 dev eth0
        addr add fc00:18::12/64 dev eth0 nodad
        addr add 100.64.0.2/16 dev ovn0
        addr add fd00:100:64::2/64 dev ovn0 nodad
        route add 10.16.0.0/16 via 100.64.0.1
        route add fd00:10:16::/64 via fd00:100:64::1
        route add default via 172.18.0.1
        route add ::/0 via fc00:18::1""",
    "client": """link set eth0 up
        addr add 172.18.0.1/24 dev eth0
        addr add fc00:18::1/64 dev eth0 nodad
        route add default via 172.18.0.12
        route add ::/0 via fc00:18::12""",
    "server": """link set eth0 up
        addr add 100.64.0.1/16 dev eth0
        addr add fd00:100:64::1/64 dev eth0 nodad
        addr add fd00:10:16::8 dev eth0 nodad
        route add local 10.16.0.0/16 dev lo
        route add local fd00:10:16::/64 dev lo
        route add default via 100.64.0.2
        route add ::/0 via fd00:100:64::2""",
}


class Flow(NamedTuple):
    sender: str
    address: str
    port: int = OPEN_PORT
    protocol: str = "tcp"
    bound: str = ""  # another source than the usual one

    @property
    def source(self) -> str:
        return self.bound or SOURCES[self.sender][":" in self.address]


def _unshare() -> None:
    assert ctypes.CDLL(None).unshare(CLONE_NEWNET) == 0


class Network:
    """Makes real connections, and predicts them from the node alone."""

    def __init__(self, resources: ExitStack) -> None:
        self._resources = resources
        self._threads = {
            name: resources.enter_context(ThreadPoolExecutor(1, initializer=_unshare)) for name in SOURCES
        }
        self.source_port = 5000
        self.peer = ""  # the client of the last TCP connection, as its server sees it
        self.runs: list[CommandRun] = []
        self.read = cache(self._read)
        ids = {
            name: thread.submit(threading.get_native_id).result() for name, thread in self._threads.items()
        }
        for name in SOURCES:
            self.change(_SETTINGS, name)
        for name, devices in _DEVICES.items():
            self.change(f"echo 'link set lo up\n{devices.format(**ids)}' | ip -b -", name)
        for name in ("client", "server"):
            self.change(
                "echo 0 | tee /proc/sys/net/ipv4/ip_forward /proc/sys/net/ipv6/conf/all/forwarding", name
            )
        self.change("until ip link show eth0 | grep 'e UP' && ip link show ovn0 | grep 'e UP'; do :; done")
        self._servers = [self._listen(name, socket.SOCK_STREAM) for name in SOURCES]
        self._servers += [self._listen(name, socket.SOCK_DGRAM) for name in SOURCES]
        self._servers.append(self._listen("node", socket.SOCK_STREAM, BOUND_PORT, b"eth0"))

    def change(self, script: str, host: str = "node") -> str:
        run = self._run(host, script)
        assert run.returncode == 0, run.stderr
        self.read.cache_clear()
        return run.stdout

    def connects(self, flow: Flow, seconds: float = 5.0) -> bool:
        """Return whether a handshake completes. The sockets stay open, so no further packets are sent."""
        is_six = ":" in flow.address
        kind = socket.SOCK_STREAM if flow.protocol == "tcp" else socket.SOCK_DGRAM
        number = (58 if is_six else 1) * (flow.protocol == "icmp")
        client = self._socket(flow.sender, socket.AF_INET6 if is_six else socket.AF_INET, kind, number)
        self.source_port += 1
        client.bind((flow.source, self.source_port))
        client.settimeout(seconds)
        try:
            client.connect((flow.address, flow.port))
            if flow.protocol == "tcp":
                return self._serve(seconds)
            client.send(bytes([128 if is_six else 8]) + bytes(7))
            return (flow.protocol == "icmp" or self._serve(seconds)) and bool(client.recv(99))
        except OSError:
            client.close()
            return False

    def predict(self, flow: Flow, netns: str = "/run/netns/node") -> PathRecord:
        """Return the record of the next connection. Without a ``netns``, the commands are those for a node."""
        record = PathRecord()
        ports = (0, 0) if flow.protocol == "icmp" else (flow.port, self.source_port + 1)
        request = KernelPacket(flow.source, flow.address, flow.protocol, ports[0], source_port=ports[1])
        kernel = Kernel(stack.Stack(Model(None), "node", netns, request.family), "node", record)
        kernel.client = SocketOwner(OwnerId(frozenset({0})), OwnerId(frozenset({0})))
        with record.until_end(), reading("route", "node"):
            device = {"client": "eth0", "server": "ovn0"}.get(flow.sender)
            routed = kernel.receive(request, device) if device else kernel.send(request)
            reply = _reply(kernel, routed)
            if reply.packet.origin != request.target or not (reply.route.device == device or reply.is_local):
                raise faults.WrongReply("node", reply.packet.origin, request.target).end()
            kernel.firewall.filter_ack()
        return record

    def _read(self, netns: str, *argv: str) -> CommandRun:
        guard_for("read-only")(in_netns(netns, *argv))
        run = self._run("node", f"PATH=/usr/sbin:/usr/bin exec {shlex.join(argv)}")
        if run.returncode:
            raise UnreadError(run.stderr, cause=ToolFailedError(run.stderr))
        self.runs.append(CommandRun(argv, PodRef("", ""), run.stdout, run.stderr))
        return self.runs[-1]

    def _run(self, host: str, script: str) -> subprocess.CompletedProcess[str]:
        options = {"capture_output": True, "text": True, "timeout": 60}
        return self._threads[host].submit(subprocess.run, ["sh", "-ec", script], **options).result()

    def _socket(self, host: str, *arguments: int) -> socket.socket:
        return self._resources.enter_context(self._threads[host].submit(socket.socket, *arguments).result())

    def _listen(self, host: str, kind: int, port: int = OPEN_PORT, device: bytes = b"") -> socket.socket:
        server = self._socket(host, socket.AF_INET6, kind)
        server.setsockopt(socket.SOL_SOCKET, socket.SO_BINDTODEVICE, device)
        server.bind(("::", port))
        if kind == socket.SOCK_STREAM:
            server.listen()
        return server

    def _serve(self, seconds: float) -> bool:
        ready, _, _ = select.select(self._servers, [], [], seconds)
        for server in ready:
            if server.type == socket.SOCK_STREAM:
                connection, peer = server.accept()
                self._resources.enter_context(connection)
                self.peer = peer[0].removeprefix("::ffff:")
            else:
                server.sendto(*server.recvfrom(99))
        return bool(ready)


def _reply(kernel: Kernel, routed: Routed) -> Routed:
    packet = routed.packet
    if routed.is_local:
        accept(kernel, packet, Endpoint("address", packet.destination))
        return kernel.send(packet.reply())
    behind = ("10.16.", "100.64.", "fd00:10:16:") if routed.route.device == "ovn0" else SOURCES["client"]
    if packet.port not in (0, OPEN_PORT) or not packet.destination.startswith(behind):
        raise faults.NoListener("peer", packet.target, "", "", "").end()
    return kernel.receive(packet.reply(), routed.route.device)


def outcome(record: PathRecord) -> str:
    """Return works, fails, partly or unread."""
    if record.finding and record.finding.verdict not in UNCERTAIN:
        return "partly" if record.finding.verdict is Effect.STOPS_SOME else "fails"
    if any(step.effect is Effect.NOT_READ for step in record.hops):
        return "unread"
    assert record.is_whole
    return "works"


@contextmanager
def linux_network() -> Iterator[Network]:
    """Yield a network whose node every Stack reads."""
    with ExitStack() as resources:
        network = Network(resources)

        def listing(_model: Model, _node: str, netns: str, table: str) -> str:
            return network.read(netns, "nft", "-j", "list", "table", *table.split()).stdout

        with (
            mock.patch.object(stack.Stack, "run", lambda own, *argv: network.read(own.netns, *argv)),
            mock.patch.object(stack.Stack, "is_selective", property(lambda own: not own.netns)),
            mock.patch.object(stack, "nft_listing", listing),
        ):
            yield network
