"""Repeat the logical trace's choice of a backend or a next hop, where the switch would choose by a hash."""

import re
from itertools import pairwise

from msgspec.structs import replace

from ko_tui.backend.model.facts.services import load_balancer_backends
from ko_tui.backend.paths.diagnosis.endpoint_rules import receiver_has_address
from ko_tui.backend.paths.trace.model import Leg
from ko_tui.ovn.packet import IP_PROTOCOLS, Packet, host_of, is_address, split_port

_FIRST_BUCKET = 0x10000  # the lowest bits select the bucket, and a hash of 0 counts as not computed


def hash_of_next_hop(leg: Leg, flow_uuid: str) -> tuple[int, str] | None:
    """Return the ``dp_hash`` for the traced member of the ECMP flow ``flow_uuid``, and the UUID of that member's flow.

    Open vSwitch assigns hashes to buckets of equal weight in turn. OVN numbers the members from 1.
    """
    for choice, chosen in pairwise(step.stage for step in leg.flows.stages):
        pattern = rf"{re.escape(chosen.layout.ecmp_member)} == (\d+)"
        if choice.uuid == flow_uuid and (member := re.search(pattern, chosen.match)):
            return _FIRST_BUCKET + int(member[1]) - 1, chosen.uuid
    return None


def packet_to_backend(leg: Leg, flow_uuid: str) -> Packet | None:
    """Return the traced packet after the DNAT of the load balancer's flow ``flow_uuid``; None if it is not known."""
    packet = leg.plan.packet
    address, port = split_port(leg.plan.lb_dst or _traced_backend(leg, flow_uuid) or "")
    if packet.protocol not in IP_PROTOCOLS or not is_address(address):
        return None
    return replace(
        packet,
        eth_dst=_mac_of_backend(leg) or packet.eth_dst,
        ip_dst=address,
        dst_port=int(port) if port.isdecimal() and packet.dst_port else packet.dst_port,
    )


def _mac_of_backend(leg: Leg) -> str | None:
    """Return the MAC address that Kube-OVN's ovn-northd sets after a DNAT on a switch without a router.

    That flow (``ls_dnat_mod_dl_dst``) does not match a packet that is sent to the backend directly.
    """
    lookup = next((step for step in leg.flows.stages if step.stage.name == "ls_in_l2_lkup"), None)
    return lookup.packet["eth.dst"] if lookup and "eth.dst" in lookup.changed else None


def _traced_backend(leg: Leg, flow_uuid: str) -> str | None:
    stages = leg.flows.stages
    if not any(step.stage.uuid == flow_uuid and "ct_lb" in " ".join(step.stage.actions) for step in stages):
        return None
    destinations = {step.packet.get(f"ip{leg.plan.packet.family}.dst") for step in stages}
    reached = (
        backend
        for backend in load_balancer_backends(leg.flows.trace)
        if (address := host_of(backend)) != leg.plan.packet.ip_src  # a hairpin takes another path
        and (address in destinations or receiver_has_address(leg.traced, leg.model, address))
    )
    return max(reached, key=leg.went_to, default=None)
