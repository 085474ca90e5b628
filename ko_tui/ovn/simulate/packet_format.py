"""Format a packet as Open vSwitch does. Source: ``flow_format`` in lib/flow.c."""

from ko_tui.ovn.language.lexer import ip4, ip6, mac
from ko_tui.ovn.packet import CT_STATES, TCP_FLAGS, openflow_name
from ko_tui.ovn.simulate.packet_state import (
    FRAG_ANY,
    FRAG_LATER,
    ND_ADVERTISEMENT,
    ND_SOLICITATION,
    VLAN_PRESENT,
    Ct,
    Eth,
    Proto,
    State,
    is_ip,
    register,
)

_TCP_NAMES = (*TCP_FLAGS, "ns", "[200]", "[400]", "[800]")
_IPV4_NAMES = {Proto.ICMP: "icmp", Proto.TCP: "tcp", Proto.UDP: "udp", Proto.SCTP: "sctp"}
_ETH_NAMES = {Eth.ARP: "arp", Eth.RARP: "rarp", 0x8847: "mpls", 0x8848: "mplsm"}
_IPV6_NAMES = {Proto.ICMPV6: "icmp6", Proto.TCP: "tcp6", Proto.UDP: "udp6", Proto.SCTP: "sctp6"}


def ct_text(state: int) -> str:
    """Return conntrack bits joined with ``|``, lowest first; 0 when there are none."""
    names = [name for bit, name in enumerate(CT_STATES) if state >> bit & 1]
    if rest := state >> 8 << 8:
        names.append(f"{rest:#x}")
    return "|".join(names) or "0"


def flow_text(state: State) -> str:
    """Return the packet as ``flow_format`` writes it."""
    parts = _conntrack_fields(state)
    if name := _protocol_name(state):
        parts.append(name)
    parts += [f"reg{number}={value:#x}" for number in range(16) if (value := register(state, number))]
    parts += _vlan_fields(state["vlan.tci"])
    parts += [f"dl_src={mac(state['eth.src'])}", f"dl_dst={mac(state['eth.dst'])}"]
    eth_type = state["eth.type"]
    if is_ip(state):
        parts += _ip_fields(state) + _transport_fields(state)
    elif eth_type in (Eth.ARP, Eth.RARP):
        parts += [
            f"arp_spa={ip4(state['nw_src'])}",
            f"arp_tpa={ip4(state['nw_dst'])}",
            f"arp_op={state['nw_proto'] & 0xFF}",
            f"arp_sha={mac(state['arp_sha'])}",
            f"arp_tha={mac(state['arp_tha'])}",
        ]
    elif eth_type in _ETH_NAMES:
        parts.append("mpls_label=0,mpls_tc=0,mpls_ttl=0,mpls_bos=0,mpls_lse1=0,mpls_lse2=0")
    else:
        parts.append(f"dl_type=0x{eth_type:04x}")
    return ",".join(parts)


def _protocol_name(state: State) -> str:
    """Return the shorthand for the packet's protocol, such as ``tcp6``; "" if there is none."""
    if state["eth.type"] == Eth.IP:
        return _IPV4_NAMES.get(state["nw_proto"], "ip")
    if state["eth.type"] == Eth.IPV6:
        return _IPV6_NAMES.get(state["nw_proto"], "ipv6")
    return _ETH_NAMES.get(state["eth.type"], "")


def _vlan_fields(tci: int) -> list[str]:
    if tci & VLAN_PRESENT:
        return [f"dl_vlan={tci & 0xFFF}", f"dl_vlan_pcp={tci >> 13}", "vlan_tci1=0x0000"]
    return [f"vlan_tci=0x{tci:04x}", "vlan_tci1=0x0000"] if tci else ["vlan_tci=0x0000"]


def _is_neighbour_discovery(state: State) -> bool:
    is_icmp6 = state["eth.type"] == Eth.IPV6 and state["nw_proto"] == Proto.ICMPV6
    return is_icmp6 and state["tp_dst"] == 0 and state["tp_src"] in (ND_SOLICITATION, ND_ADVERTISEMENT)


def _addresses(state: State, prefix: str = "") -> list[str]:
    """Return the source and destination address; with the prefix ``ct_``, those of the original direction."""
    family, format_address = ("nw", ip4) if state["eth.type"] == Eth.IP else ("ipv6", ip6)
    keys = (f"{prefix}{family}_src", f"{prefix}{family}_dst")
    return [f"{key}={format_address(state[key])}" for key in keys]


def _conntrack_fields(state: State) -> list[str]:
    """Return the packet's marks and conntrack state, and the original direction of its connection."""
    parts = []
    for key in ("pkt.mark", "ct_state", "ct_mark", "ct_label"):
        if value := state[key]:
            text = ct_text(value) if key == "ct_state" else f"{value:#x}"
            parts.append(f"{openflow_name(key)}={text}")
    if state["ct_nw_proto"] and state["ct_state"] & ~(Ct.INV | Ct.TRK) and is_ip(state):
        if not _is_neighbour_discovery(state):
            parts += _addresses(state, "ct_")
        parts += [f"{key}={state[key]}" for key in ("ct_nw_proto", "ct_tp_src", "ct_tp_dst")]
    return parts


def _ip_fields(state: State) -> list[str]:
    parts = _addresses(state)
    if state["eth.type"] == Eth.IPV6:
        parts.append(f"ipv6_label=0x{state['ipv6_label']:05x}")
    if _protocol_name(state) in ("ip", "ipv6"):
        parts.append(f"nw_proto={state['nw_proto']}")
    parts += [
        f"nw_tos={state['nw_tos'] & 0xFC}",
        f"nw_ecn={state['nw_tos'] & 3}",
        f"nw_ttl={state['nw_ttl']}",
    ]
    is_later = state["nw_frag"] & FRAG_LATER
    if state["nw_frag"] & FRAG_ANY:
        parts.append("nw_frag=later" if is_later else "nw_frag=first")
    else:
        parts.append("nw_frag=<error>" if is_later else "nw_frag=no")
    return parts


def _transport_fields(state: State) -> list[str]:
    proto = state["nw_proto"]
    name = _protocol_name(state)
    if state["nw_frag"] & FRAG_LATER and name != "icmp6":  # Open vSwitch prints the ICMPv6 type even then
        return []
    if name in ("icmp", "icmp6"):
        parts = [f"icmp_type={state['tp_src']}", f"icmp_code={state['tp_dst']}"]
        if _is_neighbour_discovery(state):
            parts += [
                f"nd_target={ip6(state['nd_target'])}",
                f"nd_sll={mac(state['arp_sha'])}",
                f"nd_tll={mac(state['arp_tha'])}",
            ]
        return parts
    if proto not in (Proto.ICMP, Proto.ICMPV6, Proto.TCP, Proto.UDP, Proto.SCTP, Proto.IGMP):
        return []
    parts = [f"tp_src={state['tp_src']}", f"tp_dst={state['tp_dst']}"]
    if proto == Proto.TCP:
        parts.append(f"tcp_flags={_tcp_flags(state['tcp_flags'])}")
    return parts


def _tcp_flags(flags: int) -> str:
    return "|".join(name for bit, name in enumerate(_TCP_NAMES) if flags >> bit & 1) or "0"
