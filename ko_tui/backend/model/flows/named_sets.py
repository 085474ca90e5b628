"""Look up an address set or a port group: its members as the flows see them, and its owner."""

from collections.abc import Mapping, Sequence
from typing import Literal

from msgspec import Struct

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.model.flows.owners import NorthboundRows
from ko_tui.backend.model.names.trace_names import trace_names, with_lookups
from ko_tui.backend.model.unread import read_or
from ko_tui.ovn.addresses import in_networks
from ko_tui.ovn.explain.objects import ObjectNames
from ko_tui.ovn.explain.row_owners import owner_of
from ko_tui.ovn.explain.set_names import is_set_name
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.ovsdb.rows import many


class SetMember(Struct, frozen=True):
    """An address or a logical port, with the pod, node or Service that has it."""

    value: str
    owner: ObjectRef | None = None


class NamedSet(Struct, frozen=True):
    """An address set or a port group. ``port_group`` is the group whose addresses OVN keeps in the set, or ""."""

    kind: Literal["address_set", "port_group"]
    name: str
    members: Sequence[SetMember]
    owner: ObjectRef | None = None
    port_group: str = ""

    @property
    def reference(self) -> str:
        """Its name in a match: ``$name`` or ``@name``."""
        return f"{'$' if self.kind == 'address_set' else '@'}{self.name}"

    def member_for(self, value: str) -> SetMember | None:
        """Return the member that matches a port or an address, which may be in its network; or None."""
        exact = (member for member in self.members if member.value == value)
        containing = (
            member for member in self.members if "/" in member.value and in_networks(value, member.value)
        )
        return next(exact, None) or next(containing, None)


def find_sets(cluster: Cluster, text: str) -> list[NamedSet]:
    """Return the address set ``$name``, the port group ``@name``, or both for a bare name, if they exist.

    Raises ClusterError if the southbound database cannot be read. Owners that cannot be read are None.
    """
    if not is_set_name(text):
        return []
    name = text.lstrip("$@")
    ports = _ports_by_group(cluster)
    found = [
        None if text.startswith("@") else _address_set(cluster, name, ports),
        None if text.startswith("$") else _port_group(cluster, name, ports),
    ]
    return [each for each in found if each]


def set_references(cluster: Cluster) -> list[str]:
    """Return ``$name`` of each address set and ``@name`` of each port group with ports. Raises ClusterError."""
    rows = cluster.rows("sb", "Address_Set", ("name",)).value
    return [*(f"${row['name']}" for row in rows), *(f"@{name}" for name in _ports_by_group(cluster))]


def _ports_by_group(cluster: Cluster) -> dict[str, list[str]]:
    """Return the ports of each group. It has a southbound row ``KEY_NAME`` for each switch with such ports."""
    ports: dict[str, list[str]] = {}
    for row in cluster.rows("sb", "Port_Group", ("name", "ports")).value:
        ports.setdefault(str(row["name"]).partition("_")[2], []).extend(many(row["ports"]))
    return ports


def _port_group(cluster: Cluster, name: str, ports: Mapping[str, Sequence[str]]) -> NamedSet | None:
    if name not in ports and not NorthboundRows(cluster).by_text("Port_Group", "name", name):
        return None
    names = with_lookups(cluster, trace_names(_endpoints(cluster)))
    members = [SetMember(port, names.port(port)) for port in sorted(ports.get(name, ()))]
    return NamedSet("port_group", name, members, names.port_group(name))


def _address_set(cluster: Cluster, name: str, ports: Mapping[str, Sequence[str]]) -> NamedSet | None:
    rows = cluster.rows("sb", "Address_Set", ("name", "addresses"), where=(f'name="{name}"',)).value
    if not rows:
        return None
    names = _names_in_vpc(cluster, name, ports)
    addresses = sorted(many(rows[0]["addresses"]), key=_address_order)
    members = [SetMember(address, names.addresses.get(address)) for address in addresses]
    northbound = NorthboundRows(cluster)
    if written := northbound.by_text("Address_Set", "name", name):
        return NamedSet("address_set", name, members, owner_of(written[0], northbound))
    if name.endswith(("_ip4", "_ip6")):
        group = name.rpartition("_")[0]
        return NamedSet("address_set", name, members, names.port_group(group), group)
    return NamedSet("address_set", name, members, names.address_set(name))


def _names_in_vpc(cluster: Cluster, name: str, ports: Mapping[str, Sequence[str]]) -> ObjectNames:
    """Return the names for an address set. VPCs can share addresses: the group in its name selects one."""
    endpoints = _endpoints(cluster)
    group = max(
        (group for group in ports if name.startswith((f"{group}.", f"{group}_"))), key=len, default=""
    )
    members = set(ports.get(group, ()))
    vpcs = {endpoint.vpc for endpoint in endpoints if endpoint.lsp in members}
    return with_lookups(cluster, trace_names(endpoints, vpcs.pop() if len(vpcs) == 1 else ""))


def _endpoints(cluster: Cluster) -> Sequence[Endpoint]:
    inventory = read_or(None, cluster.inventory)
    return inventory.endpoints if inventory else ()


def _address_order(address: str) -> tuple[bool, list[str]]:
    """Sort IPv4 before IPv6, and 10.0.0.9 before 10.0.0.10."""
    return ":" in address, [part.zfill(4) for part in address.partition("/")[0].replace(":", ".").split(".")]
