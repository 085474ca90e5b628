"""Rewrite a packet for the backend that the logical trace chose, where the switch would choose one by a hash."""

from __future__ import annotations

from msgspec.structs import replace

from ko_tui.backend.model.facts.services import load_balancer_backends
from ko_tui.backend.paths.diagnosis.endpoint_rules import receiver_has_address
from ko_tui.backend.paths.trace.model import Leg
from ko_tui.ovn.packet import IP_PROTOCOLS, Packet, host_of, is_address, split_port


def packet_to_backend(leg: Leg, flow_uuid: str) -> Packet | None:
    """Return the traced packet after the DNAT of the load balancer's flow ``flow_uuid``; None if it is not known."""
    packet = leg.plan.packet
    address, port = split_port(leg.plan.lb_dst or _traced_backend(leg, flow_uuid) or "")
    if packet.protocol not in IP_PROTOCOLS or not is_address(address):
        return None
    return replace(
        packet,
        ip_dst=address,
        dst_port=int(port) if port.isdecimal() and packet.dst_port else packet.dst_port,
    )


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
