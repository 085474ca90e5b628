"""Facts about NAT gateways and their objects. A read that fails is recorded in ``facts.unread``."""

from __future__ import annotations

from ko_tui.backend.diagnosis import nat_gateway
from ko_tui.backend.diagnosis.facts import ClusterFacts
from ko_tui.ovn.output.nat_rules import NatPacket


def unread_gateway(facts: ClusterFacts, port: str) -> str:
    """Return the gateway pod behind a port if a saved cluster lacks its NAT rules; otherwise ""."""
    return facts.read("Pod", lambda: nat_gateway.unsaved_gateway(facts.cluster, port)) or ""


def dnat_object(facts: ClusterFacts, flow: NatPacket) -> tuple[str, str] | None:
    """Return kind and name of the object that requests a DNAT rule for a packet."""
    return facts.read("IptablesDnatRule", lambda: nat_gateway.find_dnat_object(facts.cluster, flow))


def snat_object(facts: ClusterFacts, source: str) -> str | None:
    """Return the name of the IptablesSnatRule that covers an address."""
    return facts.read("IptablesSnatRule", lambda: nat_gateway.find_snat_object(facts.cluster, source))
