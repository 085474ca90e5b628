"""The IP settings of a guest's NIC."""

from enum import Enum

from msgspec import Struct

from ko_tui.texts.i18n import N_


class Origin(Enum):
    """Where settings come from. The value is its name in a sentence."""

    KUBEVIRT = N_("KubeVirt's DHCP")
    PASST = N_("the passt binding")
    OVN = N_("OVN's DHCP")
    ADVERTISEMENTS = N_("OVN's router advertisements")
    CLOUD_INIT = N_("cloud-init's network data")
    GUEST = N_("the guest's own configuration")
    STATUS = N_("the VM's status")
    PHYSICAL = N_("the physical network")
    NONE = ""


class Settings(Struct, frozen=True):
    """What a NIC gets for one IP family. ``dns`` has addresses, or the resolver of the pod (PodSpec.resolver)."""

    family: int
    origin: Origin
    addresses: tuple[str, ...] = ()
    router: str = ""
    dns: tuple[str, ...] = ()
    mtu: int = 0
    routes: tuple[str, ...] = ()  # the destinations besides the default route
    # Each of these is a fault of the row in DHCP_Options that keeps OVN from responding.
    invalid_option: str = ""
    missing_options: str = ""
    other_cidr: str = ""

    @property
    def is_read(self) -> bool:
        """Whether a missing value means that the guest does not get one."""
        return self.origin not in (Origin.GUEST, Origin.PHYSICAL)


def is_default_route(destination: str) -> bool:
    return destination in ("", "default") or destination.endswith("/0")
