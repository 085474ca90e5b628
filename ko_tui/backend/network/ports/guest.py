"""Compare what a guest has and is offered with its ports and subnets. The functions raise UnreadError."""

from collections.abc import Iterator
from functools import partial
from typing import Any

from msgspec.structs import replace

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.kinds.ips import Vip
from ko_tui.backend.access.kinds.nodes import Node
from ko_tui.backend.access.kinds.pods import GUEST_DNS
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.model.ages import is_established
from ko_tui.backend.model.facts.nodes import links
from ko_tui.backend.model.facts.ports import all_bindings
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.unread import read_if_available
from ko_tui.backend.model.vms.guest import Guest, GuestNic, read_guest, reported_addresses
from ko_tui.backend.model.vms.settings import Origin, Settings
from ko_tui.backend.network.ports import guest_problems as problems
from ko_tui.backend.network.ports.guest_problems import GuestProblem
from ko_tui.backend.network.ports.subject import Nic
from ko_tui.ovn.addresses import in_family, in_networks, split_addresses, split_list
from ko_tui.texts.i18n import tr


@Nic.check
def check_guest(model: Model, subject: Nic) -> Iterator[GuestProblem]:
    """Check the guest's NIC behind a port. Many guests in a dual-stack subnet are meant to use only IPv4."""
    guest = read_guest(model, subject.endpoint)
    nic = guest.nic_on(subject.port) if guest and guest.is_in_pod else None
    if guest is None or nic is None:
        return  # see launchers.check_nics
    check = NicCheck(model, subject, guest, nic)
    if link_problems := list(check.link()):
        yield from link_problems
    elif nic.settings:
        first, *others = nic.settings
        yield from check.lease(first)
        yield from check.ip(first)
        for problem in (problem for settings in others for problem in check.ip(settings)):
            if not isinstance(problem, problems.NoIpv6Address | problems.NoDns):
                yield problem


def link_mtu(model: Model, guest: Guest, port: Endpoint) -> int:
    """Return the MTU that kube-ovn-cni gives an interface (pkg/daemon/handler.go); 0 if it was not read."""
    subnet = model.object(Subnet, port.switch)
    if subnet is None:
        return 0
    if subnet.spec.mtu:
        return subnet.spec.mtu
    if subnet.is_routed:
        devices = read_if_available((), links, model, port.node)
        return next((device.mtu for device in devices if device.name == "ovn0" and not port.vlan), 0)
    node = model.object(Node, port.node)
    network = guest.pod.ovn_annotation("provider_network", port.provider)
    label = node.labels.get(f"{network}.provider-network.kubernetes.io/mtu", "") if node else ""
    return int(label) if label.isdecimal() else 0


class NicCheck:
    """The comparisons for one NIC of a guest."""

    def __init__(self, model: Model, subject: Nic, guest: Guest, nic: GuestNic) -> None:
        self._model = model
        self._subject = subject
        self._guest = guest
        self._nic = nic
        self._port = nic.port or subject.endpoint

    def link(self) -> Iterator[GuestProblem]:
        """Yield the problems that concern both IP families."""
        nic = self._nic
        takes_any_mac = self._is_set("layer2_forward") and not self._is_set("port_security")
        state, message = self._guest.vm.state
        if state not in ("", "Running"):
            yield self._problem(problems.NotRunning, actual=state, message=message)
        elif nic.is_down:
            yield self._problem(problems.LinkDown)
        elif nic.is_layer_2 and nic.mac not in ("", self._port.mac) and not takes_any_mac:
            yield self._problem(problems.OtherMac, actual=nic.mac, expected=self._port.mac)
        elif nic.is_layer_2 and (unmatched := self._unmatched_macs()):
            yield self._problem(problems.UnmatchedMac, actual=unmatched, expected=nic.mac or self._port.mac)

    def _unmatched_macs(self) -> str:
        """Return the MAC addresses in the network data that no NIC has, if this NIC may be unconfigured."""
        nic = self._nic
        if nic.device or (nic.status.is_from_agent and nic.status.ip_address):
            return ""
        others = [other for other in self._guest.nics if other is not nic]
        if not all(other.mac for other in others):
            return ""
        macs = {device.mac for device in self._guest.devices or ()}
        return "" if "" in macs else ", ".join(sorted(macs - {other.mac for other in others}))

    def lease(self, settings: Settings) -> Iterator[GuestProblem]:
        """Yield a problem if the guest agent reports no address, although one is offered and the VM is not new."""
        nic = self._nic
        family = settings.family
        if not nic.status.is_from_agent or reported_addresses([nic.status], family):
            return
        if self._port.ip(family) in reported_addresses(self._guest.vm.status.interfaces, family):
            return  # on a bridge or a bond
        if (settings.is_read and not settings.addresses) or not is_established(self._model, self._guest.vm):
            return
        variant = problems.NoLease if nic is self._guest.nics[0] else problems.NoLeaseOnSecondary
        yield self._problem(variant, settings, mac=nic.mac or self._port.mac)

    def ip(self, settings: Settings) -> Iterator[GuestProblem]:
        """Yield the problems of one IP family. Without the right address, the other settings do not matter."""
        if (
            problem := self._other_address(settings)
            or self._static_address(settings)
            or self._no_address(settings)
        ):
            yield problem
            return
        yield from self._router(settings)
        yield from self._mtu(settings)
        if self._nic is self._guest.primary and self._guest.has_known_offers:
            yield from self._missing_settings(settings)

    def _other_address(self, settings: Settings) -> GuestProblem | None:
        nic = self._nic
        offer = next(offer for offer in nic.offers if offer.family == settings.family)
        is_secured = self._is_set("port_security")
        if offer.origin is Origin.PHYSICAL and not is_secured:
            return None  # that network may assign the addresses
        if nic.binding == "masquerade":
            return self._compare(problems.UntranslatedAddress, settings, "".join(offer.addresses))
        variant = problems.RefusedAddress if is_secured else problems.OtherAddress
        assigned = self._port.ip(settings.family)
        reported = reported_addresses([nic.status], settings.family)
        if assigned not in reported_addresses(self._guest.vm.status.interfaces, settings.family) and reported:
            settings = Settings(settings.family, Origin.STATUS, reported)
        elif reported and nic.status.is_from_agent and offer.origin is not Origin.KUBEVIRT:
            return None  # where KubeVirt offers an address, its status has that in place of the agent's
        return self._compare(variant, settings, assigned) if nic.is_layer_2 else None

    def _static_address(self, settings: Settings) -> GuestProblem | None:
        """Return an extra address that may replace the offer. It may as well be a VIP of the guest's own."""
        extra = self.extra_address() if settings.origin is Origin.KUBEVIRT else None
        if extra is None:
            return None
        if self._guest.has_unread_config:
            return replace(extra, is_doubtful=not self._is_set("port_security"))
        lacks_route = self._nic is self._guest.primary and any(self._missing_settings(settings))
        return extra if lacks_route else None

    def extra_address(self) -> GuestProblem | None:
        """Return the problem of the IPv4 addresses that the guest agent reports, and that OVN does not expect."""
        port = self._port
        reported = reported_addresses([self._nic.status], 4)
        if not (self._nic.is_layer_2 and self._nic.status.is_from_agent and port.ip(4) in reported):
            return None
        extra = [address for address in reported if address != port.ip(4) and not self._is_vip(address)]
        if not extra or (port.vlan and not self._is_set("port_security")):
            return None
        return self._problem(problems.ExtraAddress, family=4, actual=", ".join(extra), expected=port.ip(4))

    def _is_vip(self, address: str) -> bool:
        pod = self._guest.pod
        vips = (self._model.object(Vip, name) for name in split_list(pod.ovn_annotation("aaps")))
        listed = split_addresses(pod.ovn_annotation("port_vips", self._port.provider))
        return address in listed or any(address in vip.addresses for vip in vips if vip)

    def _compare(self, variant: type[GuestProblem], settings: Settings, assigned: str) -> GuestProblem | None:
        allowed = {
            assigned,
            *split_addresses(self._guest.pod.ovn_annotation("port_vips", self._port.provider)),
        }
        if not assigned or not settings.addresses or allowed.intersection(settings.addresses):
            return None
        return self._problem(variant, settings, actual=", ".join(settings.addresses), expected=assigned)

    def _no_address(self, settings: Settings) -> GuestProblem | None:
        if settings.addresses or not settings.is_read:
            return None
        variant = problems.NoAddress if settings.family == 4 else problems.NoIpv6Address
        if settings.invalid_option:
            variant = problems.InvalidOption
        elif settings.missing_options:
            variant = problems.MissingOptions
        elif settings.other_cidr:
            variant = problems.OtherCidr
        elif settings.origin in (Origin.ADVERTISEMENTS, Origin.OVN):
            variant = problems.StatelessAddress
        elif (subnet := self._model.object(Subnet, self._port.switch)) and subnet.spec.enable_dhcp:
            variant = problems.PortWithoutOffer
        return self._problem(
            variant,
            settings,
            actual=settings.invalid_option or settings.missing_options or settings.other_cidr,
            expected=self._port.ip(settings.family),
            is_doubtful=self._guest.has_unread_config and not self._nic.status.is_from_agent,
        )

    def _router(self, settings: Settings) -> Iterator[GuestProblem]:
        """Another VM or a machine on the physical network can be a router too."""
        port = self._port
        router = settings.router
        gateways = in_family(split_addresses(port.gateway), settings.family)
        if (
            not (self._nic.is_layer_2 and gateways)
            or router in ("", *gateways)
            or in_networks(router, "fe80::/10")
        ):
            return
        if in_networks(router, port.cidr) and (
            port.vlan or all_bindings(self._model).owners(port.lsp, router)
        ):
            return
        if self._nic.device and router in self._nic.device.routers:
            settings = Settings(settings.family, Origin.CLOUD_INIT)
        yield self._problem(problems.WrongRouter, settings, actual=router, expected=gateways[0])

    def _mtu(self, settings: Settings) -> Iterator[GuestProblem]:
        mtu = settings.mtu
        if mtu and mtu > (highest := link_mtu(self._model, self._guest, self._port)) > 0:
            if self._nic.device and self._nic.device.mtu:
                settings = Settings(settings.family, Origin.CLOUD_INIT)
            elif settings.family == 6:
                settings = Settings(6, Origin.ADVERTISEMENTS)
            yield self._problem(problems.LargeMtu, settings, actual=str(mtu), expected=str(highest))

    def _missing_settings(self, settings: Settings) -> Iterator[GuestProblem]:
        """Yield what no NIC of the guest is offered. Static settings and chosen routes are taken as intended."""
        missing = partial(self._problem, settings=settings, is_doubtful=self._guest.has_unread_config)
        of_family = [
            each for nic in self._guest.nics for each in nic.settings if each.family == settings.family
        ]
        if not any(each.router or each.routes for each in of_family):
            if settings.origin is Origin.KUBEVIRT and self._nic.is_layer_2:
                yield missing(problems.NoRouteInPod)
            elif settings.origin is Origin.OVN and settings.family == 4:
                yield missing(problems.NoRoute)
            elif settings.origin is Origin.OVN and not self._port.vlan:
                yield missing(problems.NoAdvertisements)
        if settings.origin is Origin.OVN and self._guest.resolver == GUEST_DNS:
            yield missing(problems.NoDns)

    def _setting(self, settings: Settings) -> str:
        """Return where a user changes some settings."""
        if settings.origin not in (Origin.OVN, Origin.NONE):
            return tr(settings.origin.value)
        key = f"{self._port.provider}.kubernetes.io/dhcp-v{settings.family}-options"
        if key in self._guest.pod.annotations:
            return tr("the annotation {key}", key=key)
        return tr(
            "{field} of subnet {subnet}",
            field=f"spec.dhcpV{settings.family}Options",
            subnet=self._port.switch,
        )

    def _is_set(self, annotation: str) -> bool:
        return self._guest.pod.ovn_annotation(annotation, self._port.provider) == "true"

    def _problem(
        self, variant: type[GuestProblem], settings: Settings | None = None, **fields: Any
    ) -> GuestProblem:
        if settings:
            fields |= {
                "family": settings.family,
                "origin": tr(settings.origin.value),
                "setting": self._setting(settings),
            }
        return variant(subject=self._subject, interface=self._nic.name, binding=self._nic.binding, **fields)
