"""Rewrite a packet for the backend that the logical trace chose, where the switch would choose one by a hash."""

from __future__ import annotations

from collections.abc import Sequence

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.model.facts.port_bindings import port_bindings
from ko_tui.backend.paths.trace.model import Leg
from ko_tui.ovn.explain.model import ExplainedStage
from ko_tui.ovn.packet import IP_PROTOCOLS, PORT_PROTOCOLS, Packet, is_address, split_port
from ko_tui.ovn.verdict import Verdict


def packet_to_backend(cluster: Cluster, result: Leg, flow_uuid: str) -> Packet | None:
    """Return the traced packet after the DNAT of the load balancer's flow ``flow_uuid``; None if it is not known."""
    packet = result.plan.packet
    if packet.protocol not in IP_PROTOCOLS:
        return None
    if result.plan.lb_dst:
        return _to_named_backend(packet, result.plan.lb_dst)
    stages = result.flows.stages
    for index, stage in enumerate(stages):
        if stage.stage.uuid == flow_uuid and "ct_lb" in " ".join(stage.stage.actions):
            return _to_traced_backend(cluster, result, stages[index : index + 2])
    return None


def _to_named_backend(packet: Packet, backend: str) -> Packet | None:
    address, port = split_port(backend)
    if not is_address(address):
        return None
    return replace(
        packet,
        ip_dst=address,
        dst_port=int(port) if port.isdecimal() and packet.dst_port else packet.dst_port,
    )


def _to_traced_backend(cluster: Cluster, result: Leg, stages: Sequence[ExplainedStage]) -> Packet | None:
    """Return the packet with the destination that it has in the load balancer's stage or the next, the ``stages``."""
    packet = result.plan.packet
    destinations = (stage.packet.get(f"ip{packet.family}.dst", "") for stage in stages)
    translated = (address for address in destinations if is_address(address) and address != packet.ip_dst)
    address = next(translated, "") or _address_of_receiver(cluster, result)
    if address in ("", packet.ip_src):  # a hairpin packet takes another path than a packet to oneself
        return None
    port = stages[-1].packet.get(f"{packet.protocol}.dst", "")
    has_port = packet.protocol in PORT_PROTOCOLS and port.isdecimal()
    return replace(packet, ip_dst=address, dst_port=int(port) if has_port else packet.dst_port)


def _address_of_receiver(cluster: Cluster, result: Leg) -> str:
    """Return an address of the port to which the logical trace delivers the packet; "" if there is none."""
    ports = (
        outcome.port
        for outcome in result.flows.outcomes
        if outcome.verdict is Verdict.DELIVERED and outcome.port
    )
    binding = port_bindings(cluster).ports.get(next(ports, ""))
    if binding is None:
        return ""
    addresses = (address.partition("/")[0] for address in binding.addresses)
    return next(
        (address for address in addresses if (":" in address) == (result.plan.packet.family == 6)), ""
    )
