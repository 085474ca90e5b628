"""The VMs of KubeVirt. Source: kubevirt.io/api, core/v1."""

from msgspec import field

from ko_tui.backend.access.kinds.base import Part, TypedObject
from ko_tui.backend.access.source import VMIS, VMS, JsonObject

_CORE_BINDINGS = ("bridge", "masquerade", "sriov", "passt", "macvtap", "slirp")


class BindingPlugin(Part, frozen=True):
    name: str = ""


class VmInterface(Part, frozen=True):
    name: str = ""
    mac_address: str = ""
    state: str = ""  # up, down, or absent after it was unplugged
    dhcp_options: JsonObject = {}
    binding: BindingPlugin | None = None
    bridge: Part | None = None
    masquerade: Part | None = None
    sriov: Part | None = None
    passt: Part | None = None
    passt_binding: Part | None = None
    macvtap: Part | None = None
    slirp: Part | None = None

    @property
    def binding_name(self) -> str:
        """The name of its core binding or plugin; "" if it has none that is known."""
        if self.binding is not None:
            return self.binding.name
        if self.passt_binding is not None:
            return "passt"
        return next((name for name in _CORE_BINDINGS if getattr(self, name) is not None), "")


class PodNetwork(Part, frozen=True):
    """The networks between a guest and its pod, with the masquerade binding."""

    v4_cidr: str = field(default="", name="vmNetworkCIDR")
    v6_cidr: str = field(default="", name="vmIPv6NetworkCIDR")


class MultusNetwork(Part, frozen=True):
    network_name: str = ""  # [NAMESPACE/]NAME of a NetworkAttachmentDefinition
    default: bool = False


class VmNetwork(Part, frozen=True):
    name: str = ""
    pod: PodNetwork | None = None
    multus: MultusNetwork | None = None


class CloudInit(Part, frozen=True):
    network_data: str = ""
    network_data_base64: str = ""
    network_data_secret_ref: Part | None = None


class Volume(Part, frozen=True):
    cloud_init_no_cloud: CloudInit | None = None
    cloud_init_config_drive: CloudInit | None = None


class Devices(Part, frozen=True):
    interfaces: list[VmInterface] = []


class Domain(Part, frozen=True):
    devices: Devices = Devices()


class VirtualMachineSpec(Part, frozen=True):
    domain: Domain = Domain()
    networks: list[VmNetwork] = []
    volumes: list[Volume] = []

    @property
    def nics(self) -> list[tuple[VmInterface, VmNetwork]]:
        """The interfaces that are plugged in, each with its network."""
        networks = {network.name: network for network in self.networks}
        return [
            (interface, networks[interface.name])
            for interface in self.domain.devices.interfaces
            if interface.name in networks and interface.state != "absent"
        ]


class InterfaceStatus(Part, frozen=True):
    """An interface of the guest. One that only the guest agent reports has no ``name``."""

    name: str = ""
    interface_name: str = ""  # inside the guest
    mac: str = ""
    ip_address: str = ""
    ip_addresses: list[str] = []
    info_source: str = ""

    @property
    def is_from_agent(self) -> bool:
        return "guest-agent" in self.info_source


class MigrationState(Part, frozen=True):
    start_timestamp: str = ""
    end_timestamp: str = ""
    failed: bool = False
    failure_reason: str = ""


class VirtualMachineStatus(Part, frozen=True):
    phase: str = ""
    node_name: str = ""
    interfaces: list[InterfaceStatus] = []
    migration_state: MigrationState | None = None


class VirtualMachine(TypedObject, frozen=True):
    """A running VM of KubeVirt: its VirtualMachineInstance."""

    resource = VMIS

    spec: VirtualMachineSpec = VirtualMachineSpec()
    status: VirtualMachineStatus = VirtualMachineStatus()

    @property
    def state(self) -> tuple[str, str]:
        """Its phase or "Paused", and KubeVirt's message about that."""
        paused = self.condition("Paused")
        if paused and paused.is_true:
            return "Paused", paused.message
        synchronized = self.condition("Synchronized")
        return self.status.phase, synchronized.message if synchronized else ""


class TemplateMetadata(Part, frozen=True):
    annotations: dict[str, str] = {}


class VmTemplate(Part, frozen=True):
    metadata: TemplateMetadata = TemplateMetadata()
    spec: VirtualMachineSpec = VirtualMachineSpec()


class VmDefinitionSpec(Part, frozen=True):
    template: VmTemplate = VmTemplate()


class VmDefinitionStatus(Part, frozen=True):
    printable_status: str = ""


class VmDefinition(TypedObject, frozen=True):
    """KubeVirt's kind VirtualMachine, which also exists while the VM is stopped."""

    resource = VMS
    is_on_demand = True

    spec: VmDefinitionSpec = VmDefinitionSpec()
    status: VmDefinitionStatus = VmDefinitionStatus()

    @property
    def state(self) -> str:
        """Its status in kubectl, with the error if its pod cannot be created."""
        failed = (("Failure", "True"), ("Synchronized", "False"))
        errors = (each.message for each in self.conditions if (each.type, each.status) in failed)
        return ": ".join(filter(None, (self.status.printable_status, *errors)))
