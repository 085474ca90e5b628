"""Format a packet as Open vSwitch does. Source: ``flow_format`` in lib/flow.c."""

from __future__ import annotations

from ko_tui.ovn.language.lexer import ip4, ip6, mac
from ko_tui.ovn.packet import CT_STATES, TCP_FLAGS, openflow_name
from ko_tui.ovn.simulate.packet_state import FRAG_ANY, FRAG_LATER, Ct, Eth, Proto, State, register

_TCP_NAMES = (*TCP_FLAGS, "ns", "[200]", "[400]", "[800]")
_V4 = {Proto.ICMP: "icmp", Proto.TCP: "tcp", Proto.UDP: "udp", Proto.SCTP: "sctp"}
_SHORT = {Eth.ARP: "arp", Eth.RARP: "rarp", 0x8847: "mpls", 0x8848: "mplsm"}
_V6 = {Proto.ICMPV6: "icmp6", Proto.TCP: "tcp6", Proto.UDP: "udp6", Proto.SCTP: "sctp6"}


def ct_text(state: int) -> str:
    """Return conntrack bits joined with ``|``, lowest first; 0 when there are none."""
    names = [name for bit, name in enumerate(CT_STATES) if state >> bit & 1]
    if rest := state >> 8 << 8:
        names.append(f"{rest:#x}")
    return "|".join(names) or "0"


def flow_text(state: State) -> str:
    """Return the packet as ``flow_format`` writes it."""
    kind = state["eth.type"]
    proto = state["nw_proto"]
    out: list[str] = []
    for key in ("pkt.mark", "ct_state", "ct_mark", "ct_label"):
        if value := state[key]:
            out.append(f"{openflow_name(key)}={ct_text(value) if key == 'ct_state' else f'{value:#x}'}")
    if state["ct_nw_proto"] and state["ct_state"] & ~(Ct.INV | Ct.TRK):
        out += _original(state)
    names = {Eth.IP: _V4, Eth.IPV6: _V6}.get(kind)
    named = names is not None and proto in names
    if names is not None:
        out.append(names.get(proto, "ip" if kind == Eth.IP else "ipv6"))
    elif kind in _SHORT:
        out.append(_SHORT[kind])
    out += [f"reg{n}={value:#x}" for n in range(16) if (value := register(state, n))]
    tci = state["vlan.tci"]
    if tci & 0x1000:
        out += [f"dl_vlan={tci & 0xFFF}", f"dl_vlan_pcp={tci >> 13}", "vlan_tci1=0x0000"]
    elif tci:
        out += [f"vlan_tci=0x{tci:04x}", "vlan_tci1=0x0000"]
    else:
        out.append("vlan_tci=0x0000")
    out += [f"dl_src={mac(state['eth.src'])}", f"dl_dst={mac(state['eth.dst'])}"]
    if kind in (Eth.IP, Eth.IPV6):
        _ip(out, state, named)
    elif kind in (Eth.ARP, Eth.RARP):
        out += [
            f"arp_spa={ip4(state['nw_src'])}",
            f"arp_tpa={ip4(state['nw_dst'])}",
            f"arp_op={proto & 0xFF}",
            f"arp_sha={mac(state['arp_sha'])}",
            f"arp_tha={mac(state['arp_tha'])}",
        ]
    elif kind in _SHORT:
        out.append("mpls_label=0,mpls_tc=0,mpls_ttl=0,mpls_bos=0,mpls_lse1=0,mpls_lse2=0")
    else:
        out.append(f"dl_type=0x{kind:04x}")
    return ",".join(out)


def _original(state: State) -> list[str]:
    """Return the tracked connection's original packet; a neighbour discovery has none."""
    kind = state["eth.type"]
    discovers = state["nw_proto"] == Proto.ICMPV6 and state["tp_dst"] == 0 and state["tp_src"] in (135, 136)
    if kind not in (Eth.IP, Eth.IPV6):
        return []
    way, show = ("ct_nw_", ip4) if kind == Eth.IP else ("ct_ipv6_", ip6)
    ends = [f"{way}{end}={show(state[way + end])}" for end in ("src", "dst")]
    ports = [f"ct_tp_src={state['ct_tp_src']}", f"ct_tp_dst={state['ct_tp_dst']}"]
    return [*([] if discovers and kind == Eth.IPV6 else ends), f"ct_nw_proto={state['ct_nw_proto']}", *ports]


def _ip(out: list[str], state: State, named: bool) -> None:
    kind = state["eth.type"]
    proto = state["nw_proto"]
    frag = state["nw_frag"]
    way, show = ("nw_", ip4) if kind == Eth.IP else ("ipv6_", ip6)
    out += [f"{way}{end}={show(state[way + end])}" for end in ("src", "dst")]
    if kind == Eth.IPV6:
        out.append(f"ipv6_label=0x{state['ipv6_label']:05x}")
    if not named:
        out.append(f"nw_proto={proto}")
    out += [f"nw_tos={state['nw_tos'] & 0xFC}", f"nw_ecn={state['nw_tos'] & 3}", f"nw_ttl={state['nw_ttl']}"]
    later = frag & FRAG_LATER
    if frag & FRAG_ANY:
        out.append("nw_frag=later" if later else "nw_frag=first")
    else:
        out.append("nw_frag=<error>" if later else "nw_frag=no")
    if later and (kind, proto) != (Eth.IPV6, Proto.ICMPV6):  # which has its type even then
        return
    if proto not in (Proto.ICMP, Proto.ICMPV6, Proto.TCP, Proto.UDP, Proto.SCTP, Proto.IGMP):
        return
    if (kind, proto) in ((Eth.IP, Proto.ICMP), (Eth.IPV6, Proto.ICMPV6)):
        out += [f"icmp_type={state['tp_src']}", f"icmp_code={state['tp_dst']}"]
        if kind == Eth.IPV6 and state["tp_dst"] == 0 and state["tp_src"] in (135, 136):
            out += [
                f"nd_target={ip6(state['nd_target'])}",
                f"nd_sll={mac(state['arp_sha'])}",
                f"nd_tll={mac(state['arp_tha'])}",
            ]
    else:
        out += [f"tp_src={state['tp_src']}", f"tp_dst={state['tp_dst']}"]
        if proto == Proto.TCP:
            out.append(f"tcp_flags={_tcp(state['tcp_flags'])}")


def _tcp(flags: int) -> str:
    return "|".join(name for bit, name in enumerate(_TCP_NAMES) if flags >> bit & 1) or "0"
