"""The packet to trace, and helpers for its addresses and flags.

The microflow of ovn-trace and the flow of ofproto/trace are built from one ``Packet``, so both trace the same packet.
Field names are those of ovn-sb(5) on the logical side and ovs-fields(7) on the OpenFlow side.
"""

import ipaddress
import re
from enum import StrEnum
from typing import Literal, get_args

from msgspec import Struct

from ko_tui.errors import UsageError
from ko_tui.ovn.addresses import parse_address
from ko_tui.texts.i18n import tr
from ko_tui.util.regex import regex


class Protocol(StrEnum):
    ICMP = "icmp"
    TCP = "tcp"
    UDP = "udp"
    SCTP = "sctp"
    ARP_REQUEST = "arp-request"
    ARP_REPLY = "arp-reply"
    ND_NS = "nd-ns"


Transport = Literal["tcp", "udp", "sctp"]
TRANSPORTS: tuple[Transport, ...] = get_args(Transport)
PORT_PROTOCOLS = frozenset(map(Protocol, TRANSPORTS))
IP_PROTOCOLS = PORT_PROTOCOLS | {Protocol.ICMP}
BROADCAST = "ff:ff:ff:ff:ff:ff"
ECHO_TYPES = {4: (8, 0), 6: (128, 129)}  # of a ping and its reply (RFC 792, RFC 4443)
DEFAULT_TTL = 64
MAX_PORT = 65535
DEFAULT_SOURCE_PORT = 40000  # in the ephemeral range of Linux, 32768 to 60999 (ip_local_port_range)
TCP_SYN = 2
TCP_FLAGS = ("fin", "syn", "rst", "psh", "ack", "urg", "ece", "cwr")  # in bit order, lowest first
CT_STATES = ("new", "est", "rel", "rpl", "inv", "trk", "snat", "dnat")  # in bit order
MAC = regex(r"[0-9a-fA-F]{1,2}(:[0-9a-fA-F]{1,2}){5}")  # leading zeros are optional, as in kubectl ko


class Packet(Struct, frozen=True):
    """A packet that enters a logical switch.

    Ports are 0 if the protocol has none. For ARP and neighbour solicitation, ``ip_dst`` is the target address.
    ``ct`` has the result of each conntrack lookup, in order (``new``, ``est``, ``est,rpl`` ...).
    """

    inport: str
    datapath: str
    eth_src: str
    eth_dst: str
    protocol: Protocol
    ip_src: str
    ip_dst: str
    src_port: int = 0
    dst_port: int = 0
    ttl: int = DEFAULT_TTL
    tcp_flags: int = TCP_SYN
    icmp_type: int | None = None
    icmp_code: int = 0
    ct: tuple[str, ...] = ()

    @property
    def family(self) -> int:
        """The IP version: 4 or 6."""
        return 6 if ":" in self.ip_src else 4

    @property
    def effective_icmp_type(self) -> int:
        """``icmp_type`` if it is set, otherwise the type of an echo request in this IP version."""
        if self.icmp_type is not None:
            return self.icmp_type
        return 8 if self.family == 4 else 128

    def microflow(self) -> str:
        """Return the logical expression for ovn-trace(8)."""
        fields = [f"{name} == {value}" for name, value in self.fields()]
        return " && ".join([f'inport == "{_checked_port_name(self.inport)}"', *fields])

    def openflow(self, in_port: str | int) -> str:
        """Return the packet, arriving at ``in_port``, as the FLOW of ``ofproto/trace br-int FLOW`` (ovs-fields(7))."""
        fields = [f"{openflow_name(name)}={value}" for name, value in self.fields()]
        return ",".join([self._openflow_protocol(), f"in_port={in_port}", *fields])

    def _openflow_protocol(self) -> str:
        """Return the protocol shorthand of ovs-fields(7), such as ``arp`` or ``tcp6``."""
        if self.protocol in (Protocol.ARP_REQUEST, Protocol.ARP_REPLY):
            return "arp"
        if self.protocol is Protocol.ND_NS:
            return "icmp6"
        return str(self.protocol) if self.family == 4 else f"{self.protocol}6"

    def fields(self) -> list[tuple[str, str | int]]:
        """Return the header fields as pairs of OVN field name and value."""
        family = self.family
        ethernet: list[tuple[str, str | int]] = [("eth.src", self.eth_src), ("eth.dst", self.eth_dst)]
        if self.protocol in (Protocol.ARP_REQUEST, Protocol.ARP_REPLY):
            is_request = self.protocol is Protocol.ARP_REQUEST
            return [
                *ethernet,
                ("arp.op", 1 if is_request else 2),
                ("arp.sha", self.eth_src),
                ("arp.spa", self.ip_src),
                ("arp.tha", "00:00:00:00:00:00" if is_request else self.eth_dst),
                ("arp.tpa", self.ip_dst),
            ]
        if self.protocol is Protocol.ND_NS:
            return [
                *ethernet,
                ("icmp6.type", 135),
                ("icmp6.code", 0),
                ("ip.ttl", 255),
                ("ip6.src", self.ip_src),
                ("ip6.dst", solicited_node(self.ip_dst)),
                ("nd.target", self.ip_dst),
                ("nd.sll", self.eth_src),
            ]
        fields = [
            ("ip.ttl", self.ttl),
            *ethernet,
            (f"ip{family}.src", self.ip_src),
            (f"ip{family}.dst", self.ip_dst),
        ]
        if self.protocol is Protocol.ICMP:
            return [
                *fields,
                (f"icmp{family}.type", self.effective_icmp_type),
                (f"icmp{family}.code", self.icmp_code),
            ]
        fields += [(f"{self.protocol}.src", self.src_port), (f"{self.protocol}.dst", self.dst_port)]
        return [*fields, ("tcp.flags", self.tcp_flags)] if self.protocol is Protocol.TCP else fields


_OPENFLOW_PREFIXES = {"eth": "dl", "ip": "nw", "ip4": "nw", "ip6": "ipv6", "icmp4": "icmp", "icmp6": "icmpv6"}


def openflow_name(field: str) -> str:
    """Return the Open vSwitch name (ovs-fields(7)) of an OVN field: ``dl_src`` for ``eth.src``."""
    layer, _, part = field.partition(".")
    return f"{_OPENFLOW_PREFIXES.get(layer, layer)}_{part}" if part else field


def host_of(endpoint: str) -> str:
    """Return the address of ``10.16.0.5:80``, ``[fd00::5]:80``, or an address without a port."""
    return split_port(endpoint)[0]


def split_port(endpoint: str) -> tuple[str, str]:
    """Split ``10.16.0.5:80`` or ``[fd00::5]:80`` into address and port. A missing port is ""."""
    if endpoint.startswith("["):
        address, _, port = endpoint[1:].partition("]")
        return address, port.removeprefix(":")
    if endpoint.count(":") != 1:
        return endpoint, ""
    address, _, port = endpoint.partition(":")
    return address, port


def with_port(address: str, port: object) -> str:
    """Join an address and a port, the inverse of :func:`split_port`. A port of None or "" is omitted."""
    if port in (None, ""):
        return address
    return f"[{address}]:{port}" if ":" in address else f"{address}:{port}"


def solicited_node(address: str) -> str:
    """Return the solicited-node multicast address of an IPv6 address (RFC 4291, section 2.7.1)."""
    low = int(ipaddress.IPv6Address(address)) & 0xFFFFFF
    return str(ipaddress.IPv6Address((0xFF02_0000_0000_0000_0000_0001_FF00_0000) | low))


def link_local(mac: int) -> int:
    """Return the IPv6 link-local address derived from a MAC address, both as integers (RFC 4291, appendix A)."""
    high = mac >> 24
    low = mac & 0xFFFFFF
    return 0xFE80 << 112 | (high ^ 0x020000) << 40 | 0xFFFE << 24 | low


def link_local_mac(address: str) -> str:
    """Return the MAC address that an IPv6 link-local address was derived from, or "" for other addresses."""
    value = int(ipaddress.ip_address(address))
    mac = (value >> 40 & 0xFFFFFF ^ 0x020000) << 24 | value & 0xFFFFFF
    return mac.to_bytes(6).hex(":") if link_local(mac) == value else ""


def solicited_mac(address: str) -> str:
    """Return the Ethernet multicast address that carries a neighbour solicitation (RFC 2464, section 7)."""
    return multicast_mac(solicited_node(address))


def multicast_mac(address: str) -> str:
    """Return the Ethernet multicast address of an IP group (RFC 1112, section 6.4; RFC 2464, section 7)."""
    group = ipaddress.ip_address(address)
    low = group.packed[-4:]
    if group.version == 4:
        low = bytes((low[1] & 0x7F, *low[2:]))
        return "01:00:5e:" + low.hex(":")
    return "33:33:" + low.hex(":")


def parse_mac(text: str) -> str:
    """Return a MAC address in lower case. Raises UsageError if it is invalid."""
    if not MAC.fullmatch(text):
        raise UsageError(
            tr("{text!r} is not a MAC address.", text=text), tr("Write it as 00:00:00:1b:3e:8b.")
        )
    return ":".join(part.zfill(2) for part in text.lower().split(":"))


def parse_tcp_flags(text: str) -> int:
    """Return ``syn,ack``, ``2`` or ``0x12`` as a number (RFC 9293). Raises UsageError for anything else."""
    text = text.strip().lower()
    try:
        value = int(text, 0)
    except ValueError:
        value = 0
        for word in filter(None, re.split(r"[,+| ]+", text)):
            if word not in TCP_FLAGS:
                raise UsageError(
                    tr("{word!r} is not a TCP flag.", word=word),
                    tr("Use {tcp_flags} or a number.", tcp_flags=", ".join(TCP_FLAGS)),
                ) from None
            value |= 1 << TCP_FLAGS.index(word)
    if not 0 <= value <= 0xFFF:
        raise UsageError(tr("TCP flags {text!r} do not fit in 12 bits.", text=text))
    return value


def parse_ct(text: str) -> str:
    """Return a ``--ct`` value as a comma-separated list. Raises UsageError if ovn-trace(8) would reject it."""
    states = [state for state in re.split(r"[,+| ]+", text.strip().lower()) if state]
    unknown = [state for state in states if state not in CT_STATES]
    if unknown or not states:
        raise UsageError(
            tr("{text!r} is not a conntrack state.", text=text),
            tr("Use a comma-separated list of {ct_states}.", ct_states=", ".join(sorted(CT_STATES))),
        )
    return ",".join(states)


def _checked_port_name(name: str) -> str:
    """Return a port name that is safe in double quotes. Raises UsageError if it is not."""
    if any(char in '"\\' or ord(char) < 32 or ord(char) == 127 for char in name):
        raise UsageError(tr("The port name {name!r} cannot be used in a packet description.", name=name))
    return name


def is_address(text: str) -> bool:
    """Return whether a text is an IP address, with or without brackets."""
    return parse_address(text.strip("[]")) is not None
