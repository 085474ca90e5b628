"""Notes on a VM as a whole. Its faults are problems in ``network/ports/``."""

from collections.abc import Iterator, Mapping, Sequence

from ko_tui.backend.access.cluster.endpoints import Endpoint, has_port
from ko_tui.backend.access.kinds.vms import VmDefinition
from ko_tui.backend.model.fault import Fault, Note
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.model.vms.guest import Guest, vm_definition
from ko_tui.backend.paths.faults import TextOnly
from ko_tui.texts.i18n import N_, tr

_GUEST_SETTINGS = ("ip_address", "mac_address", "logical_switch", "ip_pool", "security_groups", "port_vips")


class NotConfirmed(Fault, frozen=True):
    key = "vm.not_confirmed"
    severity = Severity.UNKNOWN
    title = N_("The guest was not read")
    evidence = N_("no guest agent reports an address for these NICs: {names}")
    impact = N_("The addresses above are assigned or offered. The guest may not have configured them.")
    advice = N_("Check in the guest that each NIC is up and has its address: ip address")
    names: list[str]

    def facts(self) -> dict[str, object]:
        return {"interfaces": self.names}


class MigrationFailed(Note, frozen=True):
    key = "vm.migration_failed"
    title = N_("Its last migration failed")
    evidence: str


class SeveralDefaultRoutes(Note, TextOnly, frozen=True):
    key = "vm.default_routes"
    title = N_("The guest gets an IPv{family} default route on several NICs")
    impact = N_("Requests and their replies may use different NICs. Traces use the first NIC.")
    advice = N_("Keep one default route in the guest, or give them different metrics.")
    family: int
    evidence: str


class AddressesNotKept(Note, frozen=True):
    key = "vm.not_kept"
    title = N_("Its addresses are not kept across restarts and migrations")
    evidence = "kube-ovn-controller --keep-vm-ip=false"


class PendingNic(Note, TextOnly, frozen=True):
    key = "vm.pending_nic"
    title = N_("NIC {name} in its template is not applied to the running VM")
    impact = N_("This applies at the VM's next start.")
    name: str


class OtherProvider(Note, frozen=True):
    key = "vm.other_provider"
    evidence = N_("its providers: {names}")
    not_in_facts = ("names",)
    annotation: str
    names: str

    @property
    def title(self) -> str:
        return tr("The annotation {key} does not apply to a NIC of the guest", key=self.annotation)


def guest_notes(model: Model, guest: Guest) -> Iterator[Fault]:
    """Yield the notes on a running VM. Raises ClusterError."""
    yield from _unconfirmed_addresses(guest)
    yield from _failed_migration(guest)
    yield from _default_routes(guest)
    ports = [nic.port for nic in guest.nics if nic.port]
    yield from _unkept_addresses(model, guest, ports)
    if definition := vm_definition(model, guest.vm.namespace, guest.vm.name):
        yield from _pending_nics(definition, guest)
    # KubeVirt copies the annotations of the template to the instance.
    annotations = definition.spec.template.metadata.annotations if definition else guest.vm.annotations
    yield from _other_providers(annotations, ports)


def _unconfirmed_addresses(guest: Guest) -> Iterator[Fault]:
    """Yield the NICs whose address no guest agent reports. An offer does not show that the guest has taken it."""
    names = [nic.name for nic in guest.nics if nic.port and not guest.has_confirmed_address(nic)]
    if names:
        yield NotConfirmed(names)


def _failed_migration(guest: Guest) -> Iterator[Fault]:
    migration = guest.vm.status.migration_state
    if migration and migration.failed:
        yield MigrationFailed(migration.failure_reason)


def _default_routes(guest: Guest) -> Iterator[Fault]:
    for family in (4, 6):
        routers = [
            f"{nic.name}: {settings.router}"
            for nic in guest.nics
            for settings in nic.settings
            if settings.family == family and settings.router and not nic.is_down
        ]
        if len(routers) > 1:
            yield SeveralDefaultRoutes(family, "; ".join(routers))


def _unkept_addresses(model: Model, guest: Guest, ports: Sequence[Endpoint]) -> Iterator[Fault]:
    is_kept = all(guest.pod.ovn_annotation("virtualmachine", port.provider) for port in ports)
    if not is_kept and model.flags.keep_vm_ip is False:
        yield AddressesNotKept()


def _pending_nics(definition: VmDefinition, guest: Guest) -> Iterator[Fault]:
    running = {nic.name: nic for nic in guest.nics}
    for interface, network in definition.spec.template.spec.nics:
        nic = running.get(interface.name)
        if (
            nic is None
            or nic.network != network
            or interface.binding_name not in ("", nic.interface.binding_name)
        ):
            yield PendingNic(interface.name)


def _other_providers(annotations: Mapping[str, str], ports: Sequence[Endpoint]) -> Iterator[Fault]:
    providers = [port.provider for port in ports]
    for key in annotations:
        provider, _, name = key.rpartition(".kubernetes.io/")
        is_unused = has_port(provider) and not any(
            f"{each}.".startswith(f"{provider}.") for each in providers
        )
        if name in _GUEST_SETTINGS and (is_unused or f"{provider}.ovn" in providers):
            yield OtherProvider(key, ", ".join(providers) or tr("none"))
