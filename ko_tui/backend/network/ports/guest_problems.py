"""The problems of a guest's NIC. The guest itself is not read, so most give a packet no certain verdict."""

from collections.abc import Hashable
from typing import ClassVar

from ko_tui.backend.model.path import PacketPath
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.network.ports.subject import Nic, PortProblem
from ko_tui.ovn.addresses import in_family, in_networks
from ko_tui.ovn.effects import Effect
from ko_tui.texts.i18n import N_

ALL_DHCP_SERVERS = {4: "255.255.255.255", 6: "ff02::1:2"}


class GuestProblem(PortProblem, frozen=True, kw_only=True):
    """A problem of the NIC ``interface``. It ``is_doubtful`` if network data that was not read may prevent it."""

    subject: Nic
    interface: str
    binding: str
    family: int = 0  # 0 for both
    origin: str = ""
    setting: str = ""  # where a user changes what comes from the origin
    actual: str = ""
    expected: str = ""
    is_doubtful: bool = False

    packet_effect: ClassVar[Effect | None] = Effect.MAY_STOP

    @property
    def severity(self) -> Severity:
        return Severity.INFO if self.is_doubtful else Severity.WARNING

    @property
    def group(self) -> Hashable:
        return type(self), self.is_doubtful, self.family, self.subnet

    @property
    def label(self) -> str:
        return self.subject.endpoint.vm_key

    @property
    def subnet(self) -> str:
        return self.subject.endpoint.switch

    @property
    def is_up_to_guest(self) -> bool:
        return self.packet_effect is not Effect.STOPS

    def facts(self) -> dict[str, object]:
        return super().facts() | {
            "vm": self.label,
            "subnet": self.subnet,
            "provider": self.subject.endpoint.provider,
            "is_up_to_guest": self.is_up_to_guest,
        }

    def affects(self, path: PacketPath) -> bool:
        if self.family and not in_family([path.destination], self.family):
            return False
        return super().affects(path) and path.destination not in ALL_DHCP_SERVERS.values()


class NotRunning(GuestProblem, frozen=True):
    key = "vm.not_running"
    severity = Severity.INFO
    packet_effect = Effect.STOPS
    title = N_("The guest of VM {vm} is not running ({actual})")
    many = N_("The guests of {count} VMs are not running")
    brief = N_("the guest is not running ({actual})")
    evidence = "{message}"
    impact = N_("This is not a network fault.")
    message: str = ""


class LinkDown(GuestProblem, frozen=True):
    key = "vm.link_down"
    packet_effect = Effect.STOPS
    title = N_("The link of NIC {interface} of VM {vm} is down")
    many = N_("{count} VMs have a NIC whose link is down")
    brief = N_("the guest's link is down")
    evidence = N_("its interface has state: down")
    impact = N_("The guest has no network on this NIC.")
    advice = N_("Set the state of the interface to up in the VM's template.")


class OtherMac(GuestProblem, frozen=True):
    key = "vm.other_mac"
    packet_effect = Effect.STOPS
    title = N_("NIC {interface} of VM {vm} has a different MAC address from its port")
    many = N_("{count} VMs have a different MAC address from their port")
    brief = N_("the guest's MAC address is not its port's")
    evidence = N_("guest: {actual}; port {port}: {expected}")
    impact = N_("OVN delivers only the frames for the port's MAC address.")
    advice = N_(
        "In the VM's template, give the interface's macAddress and the annotation "
        "{provider}.kubernetes.io/mac_address the same value. This applies at the VM's next start."
    )


class UnmatchedMac(GuestProblem, frozen=True):
    key = "vm.unmatched_mac"
    title = N_("The network data of VM {vm} is for a MAC address that it does not have")
    many = N_("The network data of {count} VMs is for a MAC address that they do not have")
    brief = N_("cloud-init expects a different MAC address")
    evidence = N_("cloud-init: {actual}; NIC {interface}: {expected}")
    impact = N_("cloud-init does not configure this NIC.")
    advice = N_(
        "Correct networkData, or set the annotation {provider}.kubernetes.io/mac_address in the VM's template."
    )


class OtherAddress(GuestProblem, frozen=True):
    key = "vm.other_address"
    title = N_("NIC {interface} of VM {vm} has a different address from the one assigned to it")
    many = N_("{count} VMs have a different address from the one assigned to them")
    brief = N_("the guest does not have its assigned address")
    evidence = N_("{origin}: {actual}; assigned: {expected}")
    impact = N_("Services, policies, NAT rules and the routes out of the cluster use the assigned address.")
    advice = N_(
        "Use {expected} in the guest, or request its address with the annotation {provider}.kubernetes.io/ip_address "
        "in the VM's template."
    )


class RefusedAddress(OtherAddress, frozen=True):
    impact = N_("Port security drops the packets from any other address.")


class UntranslatedAddress(OtherAddress, frozen=True):
    impact = N_("The masquerade binding translates only the assigned address.")
    advice = N_("Use DHCP in the guest, or the bridge binding.")


class ExtraAddress(OtherAddress, frozen=True):
    title = N_("The guest of VM {vm} has the address {actual}, but Kube-OVN assigned {expected}")
    many = N_("{count} VMs have an address that was not assigned to them")
    brief = N_("the guest has an address that was not assigned")
    evidence = N_(
        "the guest agent reports it on NIC {interface}; KubeVirt lists {expected} even if the guest lacks it"
    )
    advice = N_(
        "Unless it is a VIP, use {expected} in the guest, or request its address with the annotation "
        "{provider}.kubernetes.io/ip_address in the VM's template."
    )


class NoAddress(GuestProblem, frozen=True):
    key = "vm.no_address"
    title = N_("NIC {interface} of VM {vm} is offered no IPv{family} address")
    many = N_("{count} VMs are offered no IPv{family} address")
    brief = N_("DHCP offers the guest no address")
    evidence = N_("the {binding} binding leaves that to OVN, and subnet {subnet} does not set enableDHCP")
    impact = N_("The guest lacks {expected}, unless that is configured statically.")
    advice = N_("Set spec.enableDHCP in subnet {subnet}.")


class NoIpv6Address(NoAddress, frozen=True):
    advice = N_("If the guest needs IPv6, subnet {subnet} needs both spec.enableDHCP and spec.enableIPv6RA.")


class PortWithoutOffer(NoAddress, frozen=True):
    evidence = N_("subnet {subnet} sets enableDHCP, but dhcpv{family}_options of port {port} is empty")
    advice = N_("Check the port: ko-tui nbctl get Logical_Switch_Port {port} dhcpv{family}_options")


class MissingOptions(NoAddress, frozen=True):
    title = N_("OVN offers VM {vm} no IPv{family} address: its DHCP options lack {actual}")
    evidence = N_("OVN does not respond without them; the row in DHCP_Options is built from {setting}")
    advice = N_(
        "Set {actual} in {setting}. If it has them, the row is stale: see the log of kube-ovn-controller."
    )


class OtherCidr(NoAddress, frozen=True):
    evidence = N_("the DHCP options of port {port} are for {actual}, which does not contain {expected}")
    advice = N_("Compare them with those of subnet {subnet}: ko-tui nbctl list DHCP_Options")


class InvalidOption(NoAddress, frozen=True):
    evidence = N_("OVN cannot parse the DHCP option {actual}")
    advice = N_(
        "Correct {setting}. A text needs double quotes. Only dns_server can have a list, "
        "in braces and with semicolons."
    )


class StatelessAddress(NoAddress, frozen=True):
    evidence = N_("OVN is set up only for stateless IPv6 configuration")
    advice = N_("In subnet {subnet}, set enableDHCP, and address_mode=dhcpv6_stateful in ipv6RAConfigs.")


class NoLease(GuestProblem, frozen=True):
    key = "vm.no_lease"
    title = N_("The guest agent of VM {vm} reports no address on NIC {interface}")
    many = N_("The guest agents of {count} VMs report a NIC without an address")
    brief = N_("the guest has not configured its address")
    evidence = N_("it should get one from {origin}")
    impact = ""
    advice = N_(
        "Check that the guest configures the NIC with the MAC address {mac}. Settings that match an earlier MAC "
        "address, as in netplan, no longer apply."
    )
    mac: str = ""


class NoLeaseOnSecondary(NoLease, frozen=True):
    advice = N_(
        "Check in the guest that this NIC is up and configured. Many images configure only the first."
    )


class RouteProblem(GuestProblem, frozen=True):
    impact = N_("Without a static route, the guest reaches only its own subnet over IPv{family}.")

    def affects(self, path: PacketPath) -> bool:
        peer = path.destination if path.sender == self.subject.port else path.last_source
        return super().affects(path) and not in_networks(peer, self.subject.endpoint.cidr)


class NoRoute(RouteProblem, frozen=True):
    key = "vm.no_default_route"
    title = N_("The guest of VM {vm} is offered no IPv{family} default route")
    many = N_("{count} VMs are offered no IPv{family} default route")
    brief = N_("the guest is offered no default route")
    evidence = N_("NIC {interface} gets its settings from {origin}")
    advice = N_("Set router in {setting}. The option classless_static_route replaces it.")


class NoRouteInPod(NoRoute, frozen=True):
    evidence = N_(
        "with the {binding} binding, KubeVirt answers DHCP, not OVN; it offers the routes of the pod's interface "
        "in subnet {subnet}"
    )
    advice = N_(
        'Set the annotation {provider}.kubernetes.io/default_route: "true" in the VM\'s template, or use the '
        "managedTap binding with OVN's DHCP. This applies at the VM's next start."
    )


class NoAdvertisements(NoRoute, frozen=True):
    evidence = N_("DHCPv6 has no routes, and OVN sends no router advertisements in subnet {subnet}")
    advice = N_("Set enableIPv6RA in subnet {subnet}.")


class WrongRouter(RouteProblem, frozen=True):
    key = "vm.wrong_router"
    title = N_("The default route of VM {vm} leads to {actual}, which no port of its subnet has")
    many = N_("The default routes of {count} VMs lead to an address that no port of their subnet has")
    brief = N_("the guest's router is not its gateway")
    evidence = N_("{origin}: {actual}; gateway of subnet {subnet}: {expected}")
    advice = N_("Use {expected} as the router in {setting}.")


class NoDns(GuestProblem, frozen=True):
    key = "vm.no_dns"
    packet_effect = None
    title = N_("OVN's DHCP offers the guest of VM {vm} no dns_server")
    many = N_("{count} VMs are offered no DNS server")
    brief = N_("OVN's DHCP offers the guest no dns_server")
    evidence = N_("with the {binding} binding, the guest does not get the DNS server of its pod")
    impact = N_("Names do not resolve, unless the guest has a server of its own.")
    advice = N_("Add dns_server=ADDRESS to {setting}, and renew the guest's lease.")

    def affects(self, path: PacketPath) -> bool:
        return False


class LargeMtu(GuestProblem, frozen=True):
    key = "vm.large_mtu"
    packet_effect = None
    title = N_("NIC {interface} of VM {vm} gets a larger MTU than its subnet has")
    many = N_("{count} VMs get a larger MTU than their subnet has")
    brief = N_("the guest's MTU is too large")
    evidence = N_("{origin}: {actual}; subnet {subnet}: {expected}")
    impact = N_("If the guest applies it, large packets are lost.")
    advice = N_("Set mtu to {expected} in {setting}.")
