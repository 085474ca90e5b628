"""The kinds that reserve addresses of a Subnet: IP, Vip and IPPool."""

from msgspec import field

from ko_tui.backend.access.kinds.base import AddressHolder, Part, ReferenceField, TypedObject
from ko_tui.backend.access.kinds.subnets import Count, parse_count
from ko_tui.backend.access.source import kube_ovn
from ko_tui.ovn.addresses import merge_lists, split_list
from ko_tui.texts.i18n import N_


class IPSpec(Part, frozen=True):
    subnet: str = ""
    ip_address: str = ""
    v4_ip_address: str = ""
    v6_ip_address: str = ""
    mac_address: str = ""
    namespace: str = ""
    pod_name: str = ""
    pod_type: str = ""


class IP(AddressHolder, frozen=True):
    resource = kube_ovn("ips")
    role = "reserved"
    references = (ReferenceField("subnet", "Subnet", N_("Its address is not in any network."), holds=True),)

    spec: IPSpec = IPSpec()

    @property
    def addresses(self) -> list[str]:
        """Its addresses. An object that was made by hand lacks ``ipAddress`` until the controller sets it."""
        spec = self.spec
        return (
            split_list(spec.ip_address)
            if spec.ip_address
            else merge_lists(spec.v4_ip_address, spec.v6_ip_address)
        )

    @property
    def macs(self) -> list[str]:
        return split_list(self.spec.mac_address)

    @property
    def subnet(self) -> str:
        return self.spec.subnet

    @property
    def is_of_vm(self) -> bool:
        return self.spec.pod_type == "VirtualMachine"

    @property
    def pod(self) -> str:
        """``namespace/name`` of its pod or VM; "" for the address of a node or router."""
        return f"{self.spec.namespace}/{self.spec.pod_name}" if self.spec.namespace else ""


class VipSpec(Part, frozen=True):
    subnet: str = ""
    namespace: str = ""
    type: str = ""
    v4_ip: str = field(default="", name="v4ip")
    v6_ip: str = field(default="", name="v6ip")
    mac_address: str = ""
    selector: list[str] = []


class VipStatus(Part, frozen=True):
    v4_ip: str = field(default="", name="v4ip")
    v6_ip: str = field(default="", name="v6ip")
    mac: str = ""


class Vip(AddressHolder, frozen=True):
    resource = kube_ovn("vips")
    unready_effect = N_("It has no address.")
    role = "vip"
    references = (ReferenceField("subnet", "Subnet", holds=True),)

    spec: VipSpec = VipSpec()
    status: VipStatus = VipStatus()

    @property
    def pod_id(self) -> str:
        """The external ID ``pod`` of its switch port. Only a Vip with a type has such a port."""
        return f"{self.spec.namespace}/{self.name}" if self.spec.type else ""

    @property
    def addresses(self) -> list[str]:
        return merge_lists(self.status.v4_ip, self.status.v6_ip, self.spec.v4_ip, self.spec.v6_ip)

    @property
    def macs(self) -> list[str]:
        return merge_lists(self.status.mac, self.spec.mac_address)

    @property
    def subnet(self) -> str:
        return self.spec.subnet

    @property
    def is_assigned(self) -> bool:
        return bool(self.status.v4_ip or self.status.v6_ip)

    @property
    def is_ready(self) -> bool:
        return self.is_assigned or bool(self.status.mac)


class IPPoolSpec(Part, frozen=True):
    """The spec of a pool. ``ips`` has addresses, CIDRs and ranges as ``FIRST..LAST``."""

    subnet: str = ""
    ips: list[str] = []
    namespaces: list[str] = []


class IPPoolStatus(Part, frozen=True):
    v4_available_ips: Count = field(default=None, name="v4AvailableIPs")
    v6_available_ips: Count = field(default=None, name="v6AvailableIPs")
    v4_using_ips: Count = field(default=None, name="v4UsingIPs")
    v6_using_ips: Count = field(default=None, name="v6UsingIPs")


class IPPool(TypedObject, frozen=True):
    resource = kube_ovn("ippools")
    unready_effect = N_("Pods that use it get no address.")
    fails_at_once = True
    references = (ReferenceField("subnet", "Subnet", unready_effect),)

    spec: IPPoolSpec = IPPoolSpec()
    status: IPPoolStatus = IPPoolStatus()

    def available_ips(self, family: int) -> float:
        """Return the number of free addresses of a family (4 or 6); 0 if it is not reported."""
        return parse_count(self.status.v4_available_ips if family == 4 else self.status.v6_available_ips) or 0

    def used_ips(self, family: int) -> float:
        """Return the number of used addresses of a family (4 or 6); 0 if it is not reported."""
        return parse_count(self.status.v4_using_ips if family == 4 else self.status.v6_using_ips) or 0
