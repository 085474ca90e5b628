"""Find the load balancers of a Service by its addresses and their switches, whatever their names are."""

from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.access.kinds.vpcs import Vpc
from ko_tui.backend.model.model import Index, Model
from ko_tui.backend.model.releases import always_shares_balancers
from ko_tui.backend.network.subnets.rows.expected import (
    expected_rows,
    is_managed_vpc,
    needs_balancers,
    start_reconciliation,
)
from ko_tui.backend.network.subnets.rows.keys import attached_balancers, switches_with
from ko_tui.backend.network.writers.load_balancers import BALANCER, has_affinity, protocol_of, shared_names
from ko_tui.backend.network.writers.services import ServiceVip
from ko_tui.backend.network.writers.stable_objects import stable_objects
from ko_tui.backend.network.writers.topology_rows import SWITCH, SWITCH_PORT
from ko_tui.ovn.addresses import canonical_text
from ko_tui.ovn.ovsdb.rows import Row
from ko_tui.ovn.packet import split_port

VARIABLE = "^"  # starts the name of a template variable, which has a value on each chassis


class WrittenVip(NamedTuple):
    """The backends of an address and port in the load balancer ``name``."""

    name: str
    uuid: str
    has_affinity: bool
    backends: str


def _vip_entries(row: Row) -> Iterator[tuple[tuple[str, str], WrittenVip]]:
    for vip, backends in row["vips"].items():
        yield (vip, protocol_of(row)), WrittenVip(row["name"], row["_uuid"], has_affinity(row), backends)


def _variable_entries(row: Row) -> Iterator[tuple[str, str]]:
    return ((canonical_text(value.strip("[]")), name) for name, value in row["variables"].items())


_VIPS = Index(BALANCER, _vip_entries, ("name", "vips", "protocol", "options", "selection_fields"))
_VARIABLES = Index("Chassis_Template_Var", _variable_entries, ("variables",))


def balanced_vpcs(model: Model) -> Sequence[str]:
    """Return the Vpcs whose Services OVN should balance; none with ``--enable-lb=false``."""
    if not start_reconciliation(model).flags.enable_lb:
        return ()
    return [vpc.name for vpc in model.objects(Vpc) if is_managed_vpc(model, vpc.name)]


def shared_balancers(model: Model) -> Mapping[str, str]:
    """Return the Vpc of each name that a load balancer for all of its Services can have."""
    work = start_reconciliation(model)
    return {name: vpc for vpc in model.shared(balanced_vpcs) for name in shared_names(work, vpc)}


def written_vips(model: Model, vpc: str, entry: ServiceVip) -> list[WrittenVip]:
    """Return the entries for an address on the switches of a Vpc, or of any for ""; else those on no switch."""
    shared = model.shared(shared_balancers)
    written = [item for item in _find(model, entry) if not vpc or shared.get(item.name, vpc) == vpc]
    if all(item.name in shared for item in written):
        return written
    attached = [item for item in written if any(vpc in ("", name) for name in _vpcs_with(model, item))]
    return attached or [item for item in written if not switches_with(model, item.uuid)]


def unserved_switches(model: Model, vpc: str, written: Sequence[WrittenVip]) -> list[str]:
    """Return the switches that need one of these entries and have none. Subnets check the shared load balancers."""
    if not written or any(item.name in model.shared(shared_balancers) for item in written):
        return []
    vpcs = {vpc} if vpc else (_vpcs_with(model, written[0]) or {model.flags.cluster_router})
    served = {switch for item in written for switch in switches_with(model, item.uuid)}
    return [name for name in model.shared(_balanced_switches, *sorted(vpcs)) if name not in served]


def absent_vips(model: Model, switch: str) -> Iterator[str]:
    """Yield each ``ADDRESS:PORT`` of the unshared load balancers that only other switches of a switch's Vpc have."""
    if always_shares_balancers(model.image_release):
        return
    switches = model.shared(_balanced_switches, model.shared(_vpcs_of_switches).get(switch, ""))
    if switch not in switches:
        return
    uuids = {uuid for other in switches for uuid in attached_balancers(model, SWITCH, other)}
    for uuid in sorted(uuids - attached_balancers(model, SWITCH, switch)):
        row = model.row(BALANCER, uuid, ("name", "vips"))
        if row and row["name"] not in model.shared(shared_balancers):
            yield from row["vips"]


def balancers_with(model: Model, vip: str, protocol: str) -> list[WrittenVip]:
    """Return the entries for ``ADDRESS:PORT`` in all load balancers."""
    return _find(model, ServiceVip(protocol, vip, []))


def unmapped_backends(model: Model, vip: str, written: WrittenVip) -> dict[str, str]:
    """Return the backends behind a health check for which ``ip_port_mappings`` has no existing port.

    Each comes with the name that it has there, or "". ovn-northd omits these backends.
    """
    row = model.row(BALANCER, written.uuid, ("health_check", "ip_port_mappings")) or {}
    checks = (model.row("Load_Balancer_Health_Check", uuid) for uuid in row.get("health_check", ()))
    if not any(check and check["vip"] == vip for check in checks):
        return {}
    mapped = {
        address.strip("[]"): entry.partition(":")[0] for address, entry in row["ip_port_mappings"].items()
    }
    backends = sorted(filter(None, written.backends.split(",")))
    ports = {backend: mapped.get(split_port(backend)[0], "") for backend in backends}
    return {backend: port for backend, port in ports.items() if not model.uuid_of(SWITCH_PORT, port)}


def _find(model: Model, entry: ServiceVip) -> list[WrittenVip]:
    address, port = split_port(entry.vip)
    vips = [entry.vip, *(f"{VARIABLE}{name}:{port}" for name in model.lookup(_VARIABLES, address))]
    return sorted(item for vip in vips for item in model.lookup(_VIPS, (vip, entry.protocol)))


def _vpcs_with(model: Model, written: WrittenVip) -> set[str]:
    vpcs = model.shared(_vpcs_of_switches)
    return {vpcs[switch] for switch in switches_with(model, written.uuid) if switch in vpcs}


def _vpcs_of_switches(model: Model) -> Mapping[str, str]:
    return {item.name: item.spec.vpc or model.flags.cluster_router for item in stable_objects(model, Subnet)}


def _balanced_switches(model: Model, *vpcs: str) -> Sequence[str]:
    names = []
    for subnet in stable_objects(model, Subnet):
        expected = expected_rows(model, "Subnet", subnet.name)
        if expected and expected.router in vpcs and expected.balancers and needs_balancers(model, subnet):
            names.append(subnet.name)
    return [name for name in names if model.uuid_of(SWITCH, name)]
