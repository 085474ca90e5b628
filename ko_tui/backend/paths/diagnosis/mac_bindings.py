"""Compare the MAC address that a router has learned with that of the router which has the address now."""

from ko_tui.backend.model.facts.nat import translations
from ko_tui.backend.model.facts.ports import known_bindings
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.packet_findings import verdict_finding
from ko_tui.backend.model.rows import northbound_rows
from ko_tui.backend.model.unread import read_if_available
from ko_tui.backend.paths.diagnosis.bindings import exit_port
from ko_tui.backend.paths.diagnosis.traced_packet import TracedPacket
from ko_tui.ovn.effects import Effect
from ko_tui.texts.i18n import tr


def stale_mac_binding(trace: TracedPacket, model: Model) -> Finding | None:
    """Report a packet for a NAT address of a router that leaves for a MAC address which that router does not have."""
    stages = (each for each in reversed(trace.flows.stages) if each.stage.name == "lr_in_arp_resolve")
    resolving = next(stages, None) if trace.goes_to_physical_network and not trace.last_hop else None
    if resolving is None or not any(
        each.startswith(("get_arp", "get_nd")) for each in resolving.stage.actions
    ):
        return None
    address = trace.last_address()
    mac = trace.last_packet.get("eth.dst", "")
    bindings = known_bindings(model)
    owners = {
        bindings.ports[port].mac: rule.router
        for port, rules in read_if_available({}, translations, model).items()
        for rule in rules
        if rule.external == address and bindings.localnet_of(port) == exit_port(trace, model)
    }
    if not owners or mac in owners or mac in _floating_macs(model, address):
        return None
    title = tr(
        "The MAC binding of {address} in router {router} is stale: {mac} is not an address of its owner, router "
        "{owner}.",
        address=address,
        router=resolving.datapath,
        mac=mac,
        owner=min(owners.values()),
    )
    advice = tr(
        "It is used until it ages out, or the owner sends ARP. Show it: ko-tui sbctl find MAC_Binding {condition}",
        condition=f'mac="{mac}"',
    )
    return verdict_finding("stale_mac_binding", Effect.STOPS, title, advice, address=address, mac=mac)


def _floating_macs(model: Model, address: str) -> set[str]:
    rows = northbound_rows(model, "NAT", "_uuid", "external_ip", "logical_ip", "external_mac", "logical_port")
    return {str(row["external_mac"]).lower() for row in rows if row["external_ip"] == address}
