"""Pass a packet through a network device: XDP, traffic control, and the chains of nftables below IP."""

from collections.abc import Iterator
from typing import Literal

from msgspec.structs import replace

from ko_tui.backend.model.facts.stack import Stack
from ko_tui.backend.paths.connection import faults
from ko_tui.ovn.linux.packet import KernelPacket
from ko_tui.ovn.linux.rules import BaseChain, Context
from ko_tui.ovn.linux.traversal import Traversal, Way
from ko_tui.util.regex import regex

Direction = Literal["ingress", "egress"]

_DROPS_ALL = regex(r"^qdisc blackhole | loss 100%| limit 0[pb]?\b")
_DROPS_SOME = regex(r"^qdisc netem .* (loss|corrupt) ")
_MAY_STALL = regex(r" delay [\d.e+]+s\b|^qdisc tbf .* burst \d\d?b\b")
# These pass a packet while their queue has room. The first ones can have filters.
_CLASSFUL = ("htb", "prio")
_QUEUES = (
    *_CLASSFUL,
    *(
        "noqueue",
        "mq",
        "mqprio",
        "pfifo_fast",
        "pfifo",
        "bfifo",
        "fq",
        "fq_codel",
        "fq_pie",
        "codel",
        "sfq",
        "cake",
    ),
    *("tbf", "netem", "ingress"),
)
# Any program or action but a rate limit, which lets a connection open.
_UNKNOWN_FILTER = regex(
    r"(?m)^filter .* bpf .*handle.*|action order \d+: +(?!police |gact action pass\b)\S.*"
)


def pass_device(stack: Stack, place: str, device: str, direction: Direction, packet: KernelPacket) -> None:
    """Raise PathEnds unless a device is known to pass a packet in a direction. Raises UnreadError."""
    link = next((link for link in stack.links() if link.name == device), None)
    if link and not (link.is_up and link.has_carrier):
        raise faults.DeviceDown(place, device).end()
    if link and link.has_xdp and direction == "ingress":
        raise faults.UnknownDevice(place, device, "XDP").end()
    for qdisc in stack.qdiscs():
        if f" dev {device} " not in qdisc:
            continue
        if qdisc.startswith(("qdisc clsact ", f"qdisc {direction} ")):
            _pass_filters(stack, place, device, direction)
        elif direction == "egress":
            _pass_queue(stack, place, device, qdisc)
    _pass_chains(stack, place, device, direction, packet)


def _pass_queue(stack: Stack, place: str, device: str, qdisc: str) -> None:
    kind = qdisc.split()[1]
    if _DROPS_ALL.search(qdisc):
        raise faults.QueueDrops(place, device, qdisc).end()
    if _DROPS_SOME.search(qdisc):
        raise faults.QueueDropsSome(place, device, qdisc).end()
    if kind not in _QUEUES or _MAY_STALL.search(qdisc):
        raise faults.UnknownDevice(place, device, qdisc).end()
    if kind in _CLASSFUL and " root " in qdisc:
        _pass_filters(stack, place, device, "")


def _pass_filters(stack: Stack, place: str, device: str, direction: str) -> None:
    if unknown := _UNKNOWN_FILTER.search(stack.tc_filters(device, direction)):
        raise faults.TcFilter(place, device, direction, unknown[0].strip()).end()


def _pass_chains(stack: Stack, place: str, device: str, direction: Direction, packet: KernelPacket) -> None:
    """End the path if a chain may act on a packet or on its ARP or ND. nft does not always print the device."""
    frame = replace(packet, is_raw=True, interface=device)
    if direction == "ingress":
        frame = replace(frame, in_interface=device, interface="")
    for chain, sent in _chains_below_ip(stack, device, direction, frame):
        for way in Traversal(Context(stack)).run(chain, [Way(sent)]):
            if way.target or way.packet != sent:
                raise faults.UnknownRule(place, way.rule.text if way.rule else chain.name).end()


def _chains_below_ip(
    stack: Stack, device: str, direction: Direction, packet: KernelPacket
) -> Iterator[tuple[BaseChain, KernelPacket]]:
    """Yield the chains of a device, with each frame that must pass them."""
    for family in _families(stack, device, packet.family):
        for chain in stack.chains_of_family(family):
            is_on_device = chain.hook == direction.upper() and device in (chain.devices or [device])
            if is_on_device or (family in ("arp", "bridge") and chain.hook != "FORWARD"):
                yield from ((chain, frame) for frame in _frames(packet, family))


def _families(stack: Stack, device: str, ip_family: int) -> Iterator[str]:
    """Yield the families of nftables that can have chains for a device. The port of a switch takes no part in IP."""
    yield "netdev"
    if any(link.name == device and link.master for link in stack.links()):
        return
    yield "inet"
    if ip_family == 4 and device != "lo":
        yield "arp"
    if stack.has_ports(device):
        yield "bridge"


def _frames(packet: KernelPacket, family: str) -> Iterator[KernelPacket]:
    if family != "arp":
        yield from (packet, replace(packet, phase="ack"))
    if packet.family == 6:
        yield replace(packet, protocol="icmp", phase="nd")
    elif family != "inet":
        yield replace(packet, protocol="arp")
