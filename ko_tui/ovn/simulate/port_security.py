"""The port security checks of OVN 22.06 and later."""

from collections.abc import Sequence

from ko_tui.ovn.packet import link_local
from ko_tui.ovn.simulate.packet_state import (
    ND_ADVERTISEMENT,
    ND_SOLICITATION,
    Eth,
    Proto,
    State,
)
from ko_tui.ovn.simulate.southbound import AllowedAddresses

_BROADCAST4 = 0xFFFFFFFF


def denied_in(state: State, allowed: Sequence[AllowedAddresses]) -> bool:
    """Return whether port security drops a packet that the port sends."""
    if not allowed:
        return False
    entry = next((entry for entry in allowed if entry.mac == state["eth.src"]), None)
    if entry is None:
        return True
    eth_type = state["eth.type"]
    if eth_type == Eth.IP:
        return not _allows_ip4_source(state, entry)
    if eth_type == Eth.ARP:
        return state["arp_sha"] != entry.mac or bool(entry.ipv4 and state["nw_src"] not in entry.ipv4)
    return eth_type == Eth.IPV6 and not _allows_ip6_source(state, entry)


def denied_out(state: State, allowed: Sequence[AllowedAddresses]) -> bool:
    """Return whether port security drops a packet that is sent to the port."""
    if not allowed:
        return False
    entry = next((entry for entry in allowed if entry.mac == state["eth.dst"]), None)
    return entry is None or not _allows_destination(state, entry)


def _allows_destination(state: State, entry: AllowedAddresses) -> bool:
    """Return whether the destination is an address of the entry, or broadcast or multicast in one of its families."""
    if not entry.ipv4 and not entry.ipv6:
        return True
    if state["eth.type"] == Eth.IP:
        address = state["nw_dst"]
        is_group = address == _BROADCAST4 or address >> 28 == 0xE
        return bool(entry.ipv4) and (address in entry.ipv4 or is_group)
    if state["eth.type"] == Eth.IPV6:
        address = state["ipv6_dst"]
        return bool(entry.ipv6) and (_has_ip6(entry, address) or address >> 120 == 0xFF)
    return True


def _has_ip6(entry: AllowedAddresses, address: int) -> bool:
    return address in entry.ipv6 or address == link_local(entry.mac)


def _allows_ip4_source(state: State, entry: AllowedAddresses) -> bool:
    """Return whether the source is an address of the entry, or the packet is a DHCP discovery."""
    if (not entry.ipv4 and not entry.ipv6) or state["nw_src"] in entry.ipv4:
        return True
    return (
        state["nw_proto"] == Proto.UDP
        and (state["tp_src"], state["tp_dst"]) == (68, 67)
        and (state["nw_src"], state["nw_dst"]) == (0, _BROADCAST4)
    )


def _allows_ip6_source(state: State, entry: AllowedAddresses) -> bool:
    """Return whether the source, and the addresses in a neighbour discovery message, belong to the entry."""
    if not entry.ipv4 and not entry.ipv6:
        return True
    if not _has_ip6(entry, state["ipv6_src"]):
        return False
    if state["nw_proto"] != Proto.ICMPV6:
        return True
    if state["tp_src"] == ND_SOLICITATION:
        return state["arp_sha"] in (0, entry.mac)
    if state["tp_src"] == ND_ADVERTISEMENT:
        return state["arp_tha"] in (0, entry.mac) and (not entry.ipv6 or _has_ip6(entry, state["nd_target"]))
    return True
