"""Notes on a VM as a whole. Its faults are problems in ``network/ports/``."""

from collections.abc import Iterator, Mapping, Sequence

from ko_tui.backend.access.cluster.endpoints import Endpoint, has_port
from ko_tui.backend.access.kinds.vms import VmDefinition
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.model.untyped import untyped_finding
from ko_tui.backend.model.vms.guest import Guest, vm_definition
from ko_tui.texts.i18n import tr

NOT_CONFIRMED = "vm.not_confirmed"
_GUEST_SETTINGS = ("ip_address", "mac_address", "logical_switch", "ip_pool", "security_groups", "port_vips")


def guest_notes(model: Model, guest: Guest) -> Iterator[Finding]:
    """Yield the findings about a running VM. Raises ClusterError."""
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


def _unconfirmed_addresses(guest: Guest) -> Iterator[Finding]:
    """Yield the NICs whose address no guest agent reports. An offer does not show that the guest has taken it."""
    names = [nic.name for nic in guest.nics if nic.port and not guest.has_confirmed_address(nic)]
    if names:
        yield untyped_finding(
            Severity.UNKNOWN,
            NOT_CONFIRMED,
            tr("The guest was not read"),
            tr("no guest agent reports an address for these NICs: {names}", names=", ".join(names)),
            tr("The addresses above are assigned or offered. The guest may not have configured them."),
            tr("Check in the guest that each NIC is up and has its address: ip address"),
            facts={"interfaces": names},
        )


def _failed_migration(guest: Guest) -> Iterator[Finding]:
    migration = guest.vm.status.migration_state
    if migration and migration.failed:
        yield untyped_finding(
            Severity.INFO, "vm.migration_failed", tr("Its last migration failed"), migration.failure_reason
        )


def _default_routes(guest: Guest) -> Iterator[Finding]:
    for family in (4, 6):
        routers = [
            f"{nic.name}: {settings.router}"
            for nic in guest.nics
            for settings in nic.settings
            if settings.family == family and settings.router and not nic.is_down
        ]
        if len(routers) > 1:
            yield untyped_finding(
                Severity.INFO,
                "vm.default_routes",
                tr("The guest gets an IPv{family} default route on several NICs", family=family),
                "; ".join(routers),
                tr("Requests and their replies may use different NICs. Traces use the first NIC."),
                tr("Keep one default route in the guest, or give them different metrics."),
            )


def _unkept_addresses(model: Model, guest: Guest, ports: Sequence[Endpoint]) -> Iterator[Finding]:
    is_kept = all(guest.pod.ovn_annotation("virtualmachine", port.provider) for port in ports)
    if not is_kept and model.flags.keep_vm_ip is False:
        title = tr("Its addresses are not kept across restarts and migrations")
        yield untyped_finding(Severity.INFO, "vm.not_kept", title, "kube-ovn-controller --keep-vm-ip=false")


def _pending_nics(definition: VmDefinition, guest: Guest) -> Iterator[Finding]:
    running = {nic.name: nic for nic in guest.nics}
    for interface, network in definition.spec.template.spec.nics:
        nic = running.get(interface.name)
        if (
            nic is None
            or nic.network != network
            or interface.binding_name not in ("", nic.interface.binding_name)
        ):
            title = tr("NIC {name} in its template is not applied to the running VM", name=interface.name)
            yield untyped_finding(
                Severity.INFO, "vm.pending_nic", title, effect=tr("This applies at the VM's next start.")
            )


def _other_providers(annotations: Mapping[str, str], ports: Sequence[Endpoint]) -> Iterator[Finding]:
    providers = [port.provider for port in ports]
    for key in annotations:
        provider, _, name = key.rpartition(".kubernetes.io/")
        is_unused = has_port(provider) and not any(
            f"{each}.".startswith(f"{provider}.") for each in providers
        )
        if name in _GUEST_SETTINGS and (is_unused or f"{provider}.ovn" in providers):
            title = tr("The annotation {key} does not apply to a NIC of the guest", key=key)
            seen = tr("its providers: {names}", names=", ".join(providers) or tr("none"))
            yield untyped_finding(Severity.INFO, "vm.other_provider", title, seen, facts={"annotation": key})
