"""The endpoints of VMs as their guests use them. A VM that cannot be read stays its pod; its checks report that."""

from collections.abc import Iterable

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.model.vms.guest import Guest, read_guest


def with_guests(cluster: Cluster, endpoints: Iterable[Endpoint]) -> list[Endpoint]:
    """Return the same endpoints. The NICs of VMs get their role, their routes and the resolver of the guest."""
    model = current_model(cluster)
    return [
        _in_guest(guest, end) if end.vm and (guest := read_or(None, read_guest, model, end)) else end
        for end in endpoints
    ]


def guest_endpoint(cluster: Cluster, end: Endpoint, name: str) -> Endpoint:
    """Return a NIC as the guest uses it. Its primary NIC replaces one that it lacks, unless ``name`` has "@"."""
    guest = read_or(None, read_guest, current_model(cluster), end) if end.vm else None
    if guest is None:
        return end
    if guest.nic_on(end.lsp) and (end.kind == "vm" or "@" in name):
        return _in_guest(guest, end)
    if "@" in name:
        return end
    return _in_guest(guest, (guest.primary.port if guest.primary else None) or end)


def _in_guest(guest: Guest, end: Endpoint) -> Endpoint:
    end = _with_role(guest, end)
    if end.in_guest == "secondary" and end.kind == "attachment":
        return end
    others = (nic.port for nic in guest.nics if nic.port and nic.port.lsp != end.lsp)
    return replace(end, attached=tuple(_with_role(guest, replace(port, attached=())) for port in others))


def _with_role(guest: Guest, end: Endpoint) -> Endpoint:
    nic = guest.nic_on(end.lsp)
    if nic is None:
        return replace(end, in_guest="absent")
    is_primary = nic is guest.primary
    return replace(
        end,
        in_guest="primary" if is_primary else "secondary",
        has_default_route=is_primary and end.kind == "attachment",
        resolver=guest.resolver,
    )
