"""Findings about a VM as a whole: its state, and where it differs from its definition."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence

from ko_tui.backend.access.cluster.endpoints import Endpoint, has_port
from ko_tui.backend.access.kinds.vms import VmDefinition
from ko_tui.backend.model.finding import Finding, Severity
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.vms.guest import Guest
from ko_tui.backend.model.vms.stopped import vm_definition
from ko_tui.i18n import tr
from ko_tui.ovn.addresses import split_list

_GUEST_SETTINGS = ("ip_address", "mac_address", "logical_switch", "ip_pool", "security_groups", "port_vips")
_POD_SETTINGS = (
    "security_groups",
    "port_security",
    "port_vips",
    "aaps",
    "layer2_forward",
    "default_route",
    "routes",
)


def guest_notes(model: Model, guest: Guest) -> Iterator[Finding]:
    """Yield the findings about a running VM. Raises ClusterError."""
    yield from _state(guest)
    yield from _default_routes(guest)
    ports = [nic.port for nic in guest.nics if nic.port]
    yield from _unkept_addresses(model, guest, ports)
    if definition := vm_definition(model.cluster, guest.vm.namespace, guest.vm.name):
        yield from template_notes(definition, ports)
        yield from _pending_nics(definition, guest)
        yield from _pending_annotations(definition, guest)
    # KubeVirt copies the annotations of the template to the instance.
    annotations = definition.spec.template.metadata.annotations if definition else guest.vm.annotations
    yield from _other_providers(annotations, ports)


def _state(guest: Guest) -> Iterator[Finding]:
    vm = guest.vm
    paused = vm.condition("Paused")
    state = "Paused" if paused and paused.is_true else vm.status.phase
    if state not in ("", "Running"):
        condition = paused or vm.condition("Synchronized")
        title = tr("The guest of VM {vm} is not running ({state})", vm=vm.key, state=state)
        yield Finding(Severity.WARNING, "vm.not_running", title, condition.message if condition else "")
    migration = vm.status.migration_state
    if migration and migration.failed:
        yield Finding(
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
            yield Finding(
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
        yield Finding(Severity.INFO, "vm.not_kept", title, "kube-ovn-controller --keep-vm-ip=false")


def template_notes(definition: VmDefinition, ports: Sequence[Endpoint]) -> Iterator[Finding]:
    """Yield the addresses and subnets that a VirtualMachine requests, but that its ports do not have."""
    template = definition.spec.template.metadata.annotations
    for port in ports:
        values = {"ip_address": port.ips, "mac_address": (port.mac,), "logical_switch": (port.switch,)}
        for name, actual in values.items():
            key = f"{port.provider}.kubernetes.io/{name}"
            requested = template.get(key) or definition.annotations.get(key, "")
            if not requested or set(actual).intersection(split_list(requested.lower())):
                continue
            effect = tr(
                "Kube-OVN reads the annotation only when the VM starts, and may keep its earlier addresses."
            )
            yield Finding(
                Severity.WARNING,
                "vm.not_applied",
                tr("VM {vm} does not have what its annotation {key} requests", vm=definition.key, key=key),
                tr(
                    "requested: {requested}; assigned: {actual}",
                    requested=requested,
                    actual=", ".join(actual),
                ),
                effect if key in template else tr("The annotation applies only in spec.template.metadata."),
                facts={"annotation": key},
            )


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
            yield Finding(
                Severity.INFO, "vm.pending_nic", title, effect=tr("This applies at the VM's next start.")
            )


def _pending_annotations(definition: VmDefinition, guest: Guest) -> Iterator[Finding]:
    for key, expected in definition.spec.template.metadata.annotations.items():
        actual = guest.pod.annotations.get(key, "")
        if key.rpartition(".kubernetes.io/")[2] in _POD_SETTINGS and actual != expected:
            title = tr("The pod of VM {vm} differs from its template in {key}", vm=definition.key, key=key)
            seen = tr("template: {expected}; pod: {actual}", expected=expected, actual=actual or tr("none"))
            effect = tr("This applies at the VM's next start.")
            yield Finding(Severity.WARNING, "vm.not_applied", title, seen, effect, facts={"annotation": key})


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
            yield Finding(Severity.INFO, "vm.other_provider", title, seen, facts={"annotation": key})
