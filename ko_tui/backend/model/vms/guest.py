"""The NICs of a guest, each with its logical port and its settings.

Sources: KubeVirt, pkg/network/namescheme and setup/netstat.go; Kube-OVN, pkg/controller/pod.go.
"""

from collections.abc import Iterable, Sequence
from hashlib import sha256

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.access.cluster.endpoints import Endpoint, nics_of_pod
from ko_tui.backend.access.kinds.attachments import parse_attachments
from ko_tui.backend.access.kinds.base import TypedObject
from ko_tui.backend.access.kinds.pods import DEFAULT_NETWORK_ANNOTATION, GUEST_DNS, Pod
from ko_tui.backend.access.kinds.vms import (
    InterfaceStatus,
    VirtualMachine,
    VmDefinition,
    VmInterface,
    VmNetwork,
)
from ko_tui.backend.access.objects import DEFAULT_PROVIDER
from ko_tui.backend.access.source import ForbiddenError
from ko_tui.backend.model.model import Index, Model
from ko_tui.backend.model.unread import UnreadError
from ko_tui.backend.model.vms.cloud_init import Device, configured_devices
from ko_tui.backend.model.vms.launcher_offers import attachment_key, copied_offer, masquerade_offer
from ko_tui.backend.model.vms.ovn_offers import ovn_offer
from ko_tui.backend.model.vms.settings import Origin, Settings
from ko_tui.ovn.addresses import in_family, in_networks, split_addresses

_LAYER_2_BINDINGS = ("bridge", "managedtap", "l2bridge", "sriov")  # plugins are known by their usual names
_LINK_LOCAL = "169.254.0.0/16,fe80::/10"
_PODS_OF_VM = Index("Pod", lambda pod: [((pod.namespace, pod.vm), pod.key)] if pod.vm else ())


class GuestNic(Struct, frozen=True):
    """A NIC of a guest. ``offers`` has an entry for each IP family of its port, IPv4 first, if its binding is known."""

    interface: VmInterface
    network: VmNetwork
    status: InterfaceStatus
    port: Endpoint | None
    offers: Sequence[Settings] = ()
    device: Device | None = None

    @property
    def name(self) -> str:
        return self.interface.name

    @property
    def binding(self) -> str:
        return self.interface.binding_name.lower().replace("-", "")

    @property
    def is_layer_2(self) -> bool:
        """Whether the frames of the guest reach the port unchanged."""
        return self.binding in _LAYER_2_BINDINGS

    @property
    def is_down(self) -> bool:
        return self.interface.state == "down"

    @property
    def mac(self) -> str:
        """Its MAC address according to KubeVirt, or ""."""
        return (self.status.mac or self.interface.mac_address).lower().replace("-", ":")

    @property
    def settings(self) -> Sequence[Settings]:
        """Its offers, with the changes that cloud-init makes."""
        return [self.device.applied_to(offer) for offer in self.offers] if self.device else self.offers

    def lacks_ipv6(self, *, needs_route: bool) -> bool:
        """Return whether a dual-stack NIC gets no IPv6 address, or no default route although it needs one."""
        return any(
            each.is_read and not (each.addresses and (each.router or not needs_route))
            for each in self.settings[1:]
        )


class Guest(Struct, frozen=True):
    """The guest in a virt-launcher ``pod``. ``devices`` are those of cloud-init; None if they are not known."""

    vm: VirtualMachine
    pod: Pod
    nics: Sequence[GuestNic]
    devices: Sequence[Device] | None

    @property
    def is_in_pod(self) -> bool:
        """Whether it runs in this pod, and not in the other one of a migration."""
        return self.vm.status.node_name in ("", self.pod.node)

    @property
    def primary(self) -> GuestNic | None:
        """The first NIC in OVN with a default route; else the first that is up."""
        return min(
            (nic for nic in self.nics if nic.port),
            key=lambda nic: (nic.is_down, not any(settings.router for settings in nic.settings)),
            default=None,
        )

    @property
    def resolver(self) -> str:
        """Its first name server, as in PodSpec.resolver, or GUEST_DNS."""
        nics = (nic for nic in (self.primary, *self.nics) if nic and not nic.is_down)
        return next(
            (server for nic in nics for settings in nic.settings for server in settings.dns), GUEST_DNS
        )

    @property
    def has_known_offers(self) -> bool:
        """Whether the settings of each NIC are known, in its first IP family."""
        return all(nic.settings and nic.settings[0].is_read for nic in self.nics if not nic.is_down)

    @property
    def has_unread_config(self) -> bool:
        """Whether cloud-init may configure a NIC in a way that is not known."""
        if self.devices is None:
            return True
        assigned = [nic.device for nic in self.nics]
        return any(
            device.addresses + device.routers + device.dns
            for device in self.devices
            if device not in assigned
        )

    def has_confirmed_address(self, nic: GuestNic) -> bool:
        """Return whether the guest agent reports an address on a NIC, or that of its port on a bridge or a bond."""
        assigned = nic.port.ips if nic.port else ()
        for status in self.vm.status.interfaces:
            addresses = {*reported_addresses([status], 4), *reported_addresses([status], 6)}
            if (
                status.is_from_agent
                and addresses
                and (status == nic.status or addresses.intersection(assigned))
            ):
                return True
        return False

    def nic_on(self, port: str) -> GuestNic | None:
        """Return the NIC behind a logical port; None if only the pod has that port."""
        return next((nic for nic in self.nics if nic.port and nic.port.lsp == port), None)


def read_guest(model: Model, nic: Endpoint) -> Guest | None:
    """Return the guest in the pod of a NIC; None if none runs there, or it is not available. Raises UnreadError."""
    if not nic.vm or nic.phase != "Running":
        return None
    vm = _kubevirt_object(model, VirtualMachine, nic.vm_key)
    pod = model.object(Pod, nic.pod_key) if vm else None
    if vm is None or pod is None or not vm.spec.nics:
        return None
    nics = [_read_nic(model, vm, pod, *pair) for pair in vm.spec.nics]
    devices = configured_devices(vm)
    nics = [replace(each, device=_device_of(each, devices or (), len(nics))) for each in nics]
    return Guest(vm, pod, nics, devices)


def vm_definition(model: Model, namespace: str, name: str) -> VmDefinition | None:
    """Return the VirtualMachine object; None if it is not available. Raises UnreadError."""
    return _kubevirt_object(model, VmDefinition, f"{namespace}/{name}")


def _kubevirt_object[ObjectT: TypedObject](model: Model, kind: type[ObjectT], key: str) -> ObjectT | None:
    try:
        return model.object(kind, key)
    except UnreadError as error:
        if error.is_not_saved or isinstance(error.cause, ForbiddenError):
            return None  # reading KubeVirt's objects is optional
        raise


def launchers(model: Model, namespace: str, vm: str) -> list[Pod]:
    """Return the pods of a VM, including those that have ended. Raises UnreadError."""
    if model.has_all(Pod.kind):
        pods = [model.object(Pod, key) for key in sorted(model.lookup(_PODS_OF_VM, (namespace, vm)))]
    else:
        pods = [pod for pod in model.objects(Pod, namespace) if pod.vm == vm]
    return [pod for pod in pods if pod and pod.labels.get("kubevirt.io") == "virt-launcher"]


def other_launchers(model: Model, nic: Endpoint) -> list[Pod]:
    """Return the :func:`launchers` of a NIC's VM, without its own pod."""
    return [pod for pod in launchers(model, nic.namespace, nic.vm) if pod.name != nic.name]


def allocated_ports(pod: Pod) -> list[Endpoint]:
    """Return the NICs of a pod that kube-ovn-controller has set up."""
    return [nic for nic in nics_of_pod(pod) if nic.lsp and nic.mac]


def reported_addresses(interfaces: Iterable[InterfaceStatus], family: int) -> tuple[str, ...]:
    """Return the addresses of some interfaces, without link-local ones."""
    texts = (text for status in interfaces for text in status.ip_addresses or [status.ip_address] if text)
    addresses = in_family(split_addresses(",".join(texts)), family)
    return tuple(address for address in addresses if not in_networks(address, _LINK_LOCAL))


def _read_nic(
    model: Model, vm: VirtualMachine, pod: Pod, interface: VmInterface, network: VmNetwork
) -> GuestNic:
    status = next((each for each in vm.status.interfaces if each.name == interface.name), InterfaceStatus())
    ports = {nic.provider: nic for nic in allocated_ports(pod)}
    port = next((ports[provider] for provider in _providers(vm, pod, network) if provider in ports), None)
    nic = GuestNic(interface, network, status, port)
    if port is None or not (nic.is_layer_2 or nic.binding in ("masquerade", "passt")):
        return nic
    offers = []
    for family in filter(port.ip, (4, 6)):
        offer = _offer(model, pod, nic, port, family)
        own = _own_addresses(vm, status, port, family)
        offers.append(
            Settings(family, Origin.GUEST, own) if own and offer.is_read and not offer.addresses else offer
        )
    return replace(nic, offers=offers or [Settings(4, Origin.PHYSICAL)])  # a subnet without a CIDR


def _own_addresses(
    vm: VirtualMachine, status: InterfaceStatus, port: Endpoint, family: int
) -> tuple[str, ...]:
    """Return the addresses that the guest agent reports for a NIC. That of its port may be on a bridge or a bond."""
    seen = [each for each in vm.status.interfaces if each.is_from_agent]
    if port.ip(family) in reported_addresses(seen, family):
        return (port.ip(family),)
    return reported_addresses([status], family) if status.is_from_agent else ()


def _providers(vm: VirtualMachine, pod: Pod, network: VmNetwork) -> list[str]:
    """Return the providers that a network may have. One that a VM uses twice ends with the pod's interface."""
    if network.multus is None or network.multus.default:
        defaults = parse_attachments(pod, DEFAULT_NETWORK_ANNOTATION) or ()
        return [*(f"{each.name}.{each.namespace}.ovn" for each in defaults), DEFAULT_PROVIDER]
    namespace, _, name = attachment_key(pod, network).partition("/")
    provider = f"{name}.{namespace}.ovn"
    secondary = [each for each in vm.spec.networks if each.multus and not each.multus.default]
    hashed = sha256(network.name.encode()).hexdigest()[:11]
    return [f"{provider}.pod{hashed}", f"{provider}.net{secondary.index(network) + 1}", provider]


def _offer(model: Model, pod: Pod, nic: GuestNic, port: Endpoint, family: int) -> Settings:
    if nic.binding == "masquerade":
        return masquerade_offer(port, nic.network, family)
    if nic.binding == "passt":
        return replace(copied_offer(model, pod, port, nic.network, family), origin=Origin.PASST)
    if nic.binding == "bridge" and family == 4:
        return copied_offer(model, pod, port, nic.network, family)
    return ovn_offer(model, port, family)


def _device_of(nic: GuestNic, devices: Sequence[Device], nic_count: int) -> Device | None:
    """Return the device of cloud-init for a NIC: by its MAC address or name, else by its subnet, or the only one."""
    mac = nic.mac or (nic.port.mac if nic.port else "")
    cidr = nic.port.cidr if nic.port else ""
    named = [device for device in devices if not device.mac]
    candidates = [device for device in devices if mac and device.mac == mac]
    candidates += (device for device in named if device.name == nic.status.interface_name)
    if nic_count == len(devices) == 1:
        candidates += named
    in_subnet = [device for device in named if any(in_networks(ip, cidr) for ip in device.addresses)]
    if nic.is_layer_2 and len(in_subnet) == 1:
        candidates += in_subnet
    return next(iter(candidates), None)
