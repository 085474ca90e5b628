"""Compare the MAC address that a router has learned with that of the router which has the address now."""

from ko_tui.backend.model.facts.nat import translations
from ko_tui.backend.model.facts.ports import known_bindings
from ko_tui.backend.model.fault import Fault
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.rows import northbound_rows
from ko_tui.backend.model.unread import read_if_available
from ko_tui.backend.paths.diagnosis.bindings import exit_port
from ko_tui.backend.paths.diagnosis.traced_packet import TracedPacket
from ko_tui.backend.paths.faults import Composed, Loss
from ko_tui.texts.i18n import N_, tr


class StaleMacBinding(Loss, Composed, frozen=True):
    """A router has learned a MAC address that the owner of the IP address does not have."""

    key = "stale_mac_binding"
    not_in_facts = ("holder",)
    address: str
    router: str
    mac: str
    holder: str

    @property
    def title(self) -> str:
        text = N_(
            "The MAC binding of {address} in router {router} is stale: {mac} is not an address of its owner, router "
            "{owner}."
        )
        return tr(text, address=self.address, router=self.router, mac=self.mac, owner=self.holder)

    @property
    def advice(self) -> str:
        return tr(
            "It is used until it ages out, or the owner sends ARP. Show it: ko-tui sbctl find MAC_Binding {condition}",
            condition=f'mac="{self.mac}"',
        )


def stale_mac_binding(trace: TracedPacket, model: Model) -> Fault | None:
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
    return StaleMacBinding(address, resolving.datapath, mac, min(owners.values()))


def _floating_macs(model: Model, address: str) -> set[str]:
    rows = northbound_rows(model, "NAT", "_uuid", "external_ip", "logical_ip", "external_mac", "logical_port")
    return {str(row["external_mac"]).lower() for row in rows if row["external_ip"] == address}
