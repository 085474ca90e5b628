"""The two nodes of a tunnel of the kernel datapath. Their state is read once, and only when a check needs it."""

import json
from collections.abc import Collection, Mapping
from functools import cached_property
from statistics import median_low

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.commands.follow.evidence import LossEvidence
from ko_tui.backend.commands.follow.kernel_counters import KernelCounter
from ko_tui.backend.commands.follow.model import Span
from ko_tui.backend.commands.follow.stacks import switch_output
from ko_tui.backend.commands.follow.verdicts import Step, fault_in
from ko_tui.backend.model.facts.chassis import tunnel_addresses
from ko_tui.backend.model.facts.routes import KernelRoute
from ko_tui.backend.model.facts.stack import Stack
from ko_tui.backend.model.finding import Finding
from ko_tui.ovn.addresses import in_networks
from ko_tui.ovn.linux.packet import KernelPacket
from ko_tui.ovn.packet import DEFAULT_SOURCE_PORT, Protocol
from ko_tui.texts.i18n import tr
from ko_tui.util.regex import regex

# Bytes around an inner IP packet: Ethernet, the tunnel's header with OVN's option (ovn-architecture(7)), and UDP.
_GENEVE_BYTES = 14 + 16 + 8
_VXLAN_BYTES = 14 + 8 + 8
_MAX_STACK = 3  # a bridge on a VLAN on a bond
_TUNNEL_PORT = regex(r"local_ip=([0-9a-f.:]+),.* remote_ip=([0-9a-f.:]+)")  # in dpif/show


class Device(Struct, frozen=True):
    """A network device of a node. ``networks`` are its addresses with their prefix lengths."""

    name: str
    mtu: int
    mac: str
    flags: Collection[str]
    networks: Collection[str]
    parent: str = ""  # of a VLAN
    master: str = ""  # the bond or bridge that it is a port of

    @property
    def is_up(self) -> bool:
        """Whether it is up by its administrative state."""
        return "UP" in self.flags

    @property
    def has_carrier(self) -> bool:
        return "NO-CARRIER" not in self.flags


def parse_devices(text: str) -> dict[str, Device]:
    """Return the devices in the output of ``ip -j addr show`` by name; none if it is not such an output."""
    try:
        return {
            link["ifname"]: Device(
                link["ifname"],
                link["mtu"],
                link.get("address", ""),
                link["flags"],
                [f"{info['local']}/{info['prefixlen']}" for info in link["addr_info"] if "local" in info],
                parent=link.get("link") or "",
                master=link.get("master", ""),
            )
            for link in json.loads(text)
        }
    except ValueError, KeyError, TypeError:
        return {}


class TunnelEnd:
    """A node that sends or receives the missing packets."""

    def __init__(self, node: str, span: Span, evidence: LossEvidence, *, is_receiver: bool) -> None:
        self.node = node
        self.is_receiver = is_receiver
        self.device_name = span.path.tunnel_devices.get(node, "")  # "" if the node was not watched
        self.seen_nics = span.path.nics.get((node, is_receiver), [])
        self._cluster = evidence.cluster
        self._kernels = evidence.kernels
        self._lost = len(span.missing)

    @cached_property
    def stack(self) -> Stack:
        return self._kernels.stacks.of_node(self.node, self.address)

    @cached_property
    def address(self) -> str:
        """The tunnel address; "" if the node has none, or several."""
        addresses = set(tunnel_addresses(self._cluster, self.node))
        return addresses.pop() if len(addresses) == 1 else ""

    @cached_property
    def devices(self) -> Mapping[str, Device]:
        """The devices by name; empty if they cannot be read."""
        return parse_devices(self.read("ip", "-j", "addr", "show") or "")

    @cached_property
    def xfrm_policies(self) -> str | None:
        """The output of ``ip xfrm policy``; None if it cannot be read."""
        with self._kernels.stacks.reading(self.node):
            return self.stack.xfrm_policies() if self.device_name else None
        return None

    @cached_property
    def suspects(self) -> Collection[KernelCounter]:
        """The counters of protocols and queues that grew by at least the number of missing packets."""
        return self._kernels.growth.at_least(self.node, self._lost)

    @property
    def address_device(self) -> Device | None:
        """The device that has the tunnel address."""
        return self.device_with(self.address)

    def device_with(self, address: str) -> Device | None:
        """Return the device that has an address."""
        for device in self.devices.values():
            if any(network.partition("/")[0] == address for network in device.networks):
                return device
        return None

    def lower_devices(self, name: str) -> set[str]:
        """Return the devices that packets pass after a VLAN, a bond or a bridge."""
        names = {name, *self.seen_nics} & self.devices.keys()
        for _level in range(_MAX_STACK):
            names |= {self.devices[upper].parent for upper in names} & self.devices.keys()
            names |= {device.name for device in self.devices.values() if device.master in names}
        return names - {name}

    def read(self, *argv: str) -> str | None:
        """Return the output of a command on the node; None if it fails, or the node was not watched."""
        with self._kernels.stacks.reading(self.node):
            return self.stack.run(*argv).stdout if self.device_name else None
        return None


class Tunnel:
    """The tunnel that the missing packets of a span take."""

    def __init__(self, span: Span, evidence: LossEvidence, sender: str, receiver: str) -> None:
        self.span = span
        self.cluster = evidence.cluster
        self.kernels = evidence.kernels
        self.stacks = evidence.stacks
        self.sender = TunnelEnd(sender, span, evidence, is_receiver=False)
        self.receiver = TunnelEnd(receiver, span, evidence, is_receiver=True)

    @property
    def is_geneve(self) -> bool:
        return not (self.sender.device_name or self.receiver.device_name).startswith("vxlan")

    @property
    def port(self) -> int:
        """The UDP destination port."""
        return 6081 if self.is_geneve else 4789

    @property
    def overhead(self) -> int:
        """The bytes by which a tunnel packet is larger than the IP packet in it."""
        ip_header = 40 if ":" in self.receiver.address else 20
        return ip_header + (_GENEVE_BYTES if self.is_geneve else _VXLAN_BYTES)

    @property
    def source(self) -> str:
        """The source address of the tunnel packets."""
        return self.span.path.unknown_tunnel_sources.get(self.receiver.node) or self.sender.address

    @property
    def packet(self) -> KernelPacket:
        """The outer headers of the packets."""
        return KernelPacket(
            self.source, self.receiver.address, "udp", self.port, source_port=DEFAULT_SOURCE_PORT
        )

    def fault_in_sender(self, step: Step) -> Finding | None:
        """Return the fault that a step finds in the sender's kernel."""
        fault = fault_in(self.stacks, self.sender.node, step, self.sender.stack)
        if fault is None:
            return None
        return replace(
            fault, title=tr("The tunnel to {peer} fails. {why}", peer=self.receiver.node, why=fault.title)
        )

    @property
    def is_on_link(self) -> bool:
        """Whether the receiver's tunnel address is in a network of the device that has the sender's."""
        device = self.sender.address_device
        target = self.receiver.address
        return device is not None and bool(target) and in_networks(target, ",".join(device.networks))

    @cached_property
    def fixed_source(self) -> str:
        """The source address that Open vSwitch requests; "" if it leaves the choice to the kernel."""
        with self.stacks.reading(self.sender.node):
            ports = switch_output(self.cluster, self.sender.node, "ovs-appctl", "--timeout=5", "dpif/show")
            return next(
                (local for local, remote in _TUNNEL_PORT.findall(ports) if remote == self.receiver.address),
                "",
            )
        return ""

    @cached_property
    def route(self) -> KernelRoute | None:
        """The sender's route for the tunnel packets; None if it is not known."""
        if self.sender.device_name and self.receiver.address:
            with self.stacks.reading(self.sender.node):
                return self.sender.stack.route_now(self.receiver.address, self.fixed_source, self.port)
        return None

    @cached_property
    def largest_segment(self) -> int:
        """The bytes of the largest packet on the wire, without the tunnel; 0 if captured sizes are exact.

        With segmentation offload, a capture shows several TCP segments as one frame above the port's MTU.
        """
        if self.span.path.packet.protocol is not Protocol.TCP:
            return 0
        ports = [point for point in self.span.path.points if point.node == self.sender.node]
        names = [*(point.interface for point in ports if point.kind in ("pod", "node")), "ovn0"]
        return next((self.sender.devices[name].mtu for name in names if name in self.sender.devices), 0)

    @property
    def lost_size(self) -> int:
        """The typical size of the missing packets on the wire, without the tunnel."""
        size = median_low(self.span.missing.values())
        return min(size, self.largest_segment or size)

    @property
    def passed_size(self) -> int:
        """The largest packet that passed, without the tunnel; 0 if none did. Offloaded frames do not count."""
        limit = self.largest_segment
        return max((size for size in self.span.arrived_sizes if not limit or size <= limit), default=0)
