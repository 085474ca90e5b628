"""Check that a pod still has the addresses and the default route that Kube-OVN gave it."""

from collections.abc import Iterator, Sequence

from ko_tui.backend.model.facts.pods import (
    assigned_addresses,
    has_own_routes,
    has_route,
    lacks_default_route,
    may_enter,
    pod_links,
    uses_host_kernel,
)
from ko_tui.backend.model.facts.routes import Link, devices_by_address
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.path import PacketPath
from ko_tui.backend.model.problem import Problem
from ko_tui.backend.network.ports.subject import Nic, PortProblem
from ko_tui.ovn.addresses import in_networks, ip_field, parse_address
from ko_tui.ovn.effects import Effect
from ko_tui.ovn.packet import is_address
from ko_tui.texts.i18n import N_


class InsidePod(PortProblem, frozen=True):
    """A problem in the network namespace of a pod."""

    subject: Nic

    advice = N_(
        "A process in the pod or on its node changed it. If that is not intended, recreate the pod "
        "({interrupts_pod})."
    )

    def facts(self) -> dict[str, object]:
        return super().facts() | {"is_inside_pod": True}


class AddressRemoved(InsidePod, frozen=True):
    key = "pod.address_removed"
    title = N_("No interface inside {name} has its address {address}")
    many = N_("Addresses inside {count} pods were removed or changed")
    brief = N_("its address was removed inside the pod")
    impact = N_("OVN delivers packets for that address, and the pod ignores them.")
    address: str

    def affects(self, path: PacketPath) -> bool:
        return super().affects(path) and (self.address in path.addresses or self._is_forwarded(path))

    def effect_on(self, path: PacketPath) -> Effect | None:
        """Return unknown for a forwarded packet: the route went with the address, but there may be another."""
        return self.packet_effect if self.address in path.addresses else Effect.MAY_STOP

    def _is_forwarded(self, path: PacketPath) -> bool:
        is_for_others = set(self.subject.endpoint.ips).isdisjoint(path.addresses)
        return is_for_others and ip_field(self.address) == ip_field(path.destination)


class MacChanged(InsidePod, frozen=True):
    key = "pod.mac"
    title = N_("Interface {interface} inside {name} has the MAC address {mac}, not {expected}")
    many = N_("The MAC addresses inside {count} pods were changed")
    brief = N_("its MAC address was changed inside the pod")
    impact = N_("OVN addresses the pod's packets to {expected}, and the pod ignores them.")
    interface: str
    mac: str
    expected: str


class NoDefaultRoute(InsidePod, frozen=True):
    key = "pod.no_default_route"
    title = N_("{name} has no default route for {families}")
    many = N_("{count} pods have no default route")
    brief = N_("no default route inside the pod")
    impact = N_("Services and other subnets are not reachable without a route of their own.")
    families: tuple[str, ...]

    def affects(self, path: PacketPath) -> bool:
        nic = self.subject.endpoint
        if path.sender != nic.lsp or in_networks(path.destination, nic.cidr):
            return False
        return not has_route(path.model, nic, path.destination)


@Nic.check
def check_inside(model: Model, nic: Nic) -> Iterator[Problem]:
    """Check the addresses of the NIC, and then the default route, which goes with them."""
    if not may_enter(model, nic.endpoint):
        return
    problems = list(dict.fromkeys(_address_problems(model, nic, pod_links(model, nic.endpoint))))
    problems = problems or list(_route_problems(model, nic))
    if problems and uses_host_kernel(model, nic.endpoint):
        yield from problems


def _route_problems(model: Model, nic: Nic) -> Iterator[Problem]:
    families = tuple(f"IPv{family}" for family in (4, 6) if lacks_default_route(model, nic.endpoint, family))
    if families and not has_own_routes(model, nic.endpoint):
        yield NoDefaultRoute(nic, families)


def _address_problems(model: Model, nic: Nic, links: Sequence[Link]) -> Iterator[Problem]:
    devices = devices_by_address(links)
    mac = nic.endpoint.mac
    for address in map(parse_address, filter(is_address, nic.endpoint.ips)):
        link = devices.get(address)
        if link is None and str(address) in assigned_addresses(model, nic.endpoint):
            yield AddressRemoved(nic, str(address))
        elif link and link.mac and mac and link.mac != mac:
            yield MacChanged(nic, link.name, link.mac, mac)
