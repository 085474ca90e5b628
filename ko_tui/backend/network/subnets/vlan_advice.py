"""The repair of the VLAN of a localnet port."""

from ko_tui.backend.access.kinds.subnets import INVALID_VLAN, VLAN_IDS
from ko_tui.backend.network.difference import nbctl_command
from ko_tui.texts.i18n import tr


def vlan_advice(port: str, vlan: int) -> str:
    """Return the advice that gives a localnet port a VLAN on every release of OVN; 0 is none.

    ovn-northd copies ``tag_request`` over ``tag``. A tag without a request stays before 26.03.2, and is erased since.
    Kube-OVN 1.16 writes only ``tag``, so the request also overrides its later changes.
    """
    if vlan not in VLAN_IDS:
        return tr(INVALID_VLAN)
    value = vlan or "[]"
    command = nbctl_command("set", "Logical_Switch_Port", port, f"tag={value}", f"tag_request={value}")
    if not vlan:
        return tr("Set the value in OVN: {command}", command=command)
    return tr("Set it in OVN, and again whenever the Vlan's ID changes: {command}", command=command)
