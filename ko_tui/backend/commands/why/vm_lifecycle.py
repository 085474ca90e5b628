"""Findings about the other pods of a VM, and about what its restarts and migrations leave behind.

Source: Kube-OVN, pkg/controller: kubevirt.go and pod.go. The functions raise ClusterError.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from ko_tui.backend.access.cluster.endpoints import Endpoint, nics_of_pod
from ko_tui.backend.access.kinds.ips import IP
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.replicas.database_size import SMALL_MB
from ko_tui.backend.commands.pod_states.pod_network import pod_network
from ko_tui.backend.model.ages import is_established
from ko_tui.backend.model.database_log.log import read_database_log
from ko_tui.backend.model.facts.clock import STARTUP_SECONDS, seconds_since
from ko_tui.backend.model.facts.ports import all_bindings
from ko_tui.backend.model.finding import PASSED, Finding, Severity
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.model.vms.earlier_addresses import address_changes
from ko_tui.backend.model.vms.guest import Guest, allocated_ports, other_launchers, vm_definition
from ko_tui.backend.network.ports.binding import Misplaced
from ko_tui.i18n import format_duration, join, tr


def lifecycle_findings(model: Model, nic: Endpoint) -> Iterator[Finding]:
    """Yield the findings for the VM of a running pod."""
    pod = model.object(Pod, nic.pod_key)
    if pod is None:
        return
    others = [other for other in other_launchers(model, nic) if not other.has_ended]
    for other in others:
        yield from _other_pod(model, other)
    unused = [] if others else _unused_ips(model, nic, allocated_ports(pod))
    for ip in unused:
        title = tr("It keeps port {port}, which its pod does not use", port=ip.name)
        seen = tr("{address} in subnet {subnet}", address=", ".join(ip.addresses), subnet=ip.subnet)
        yield Finding(Severity.INFO, "vm.unused_port", title, seen, tr("No other pod can get this address."))


def _other_pod(model: Model, pod: Pod) -> Iterator[Finding]:
    """Yield a second pod and, unless it is new, the step that its network lacks."""
    if is_established(model, pod):
        steps = pod_network(model.cluster, *nics_of_pod(pod)).checks
        # The node that has claimed its port may be that of the guest.
        yield from (step for step in steps if step.severity not in PASSED and step.key != Misplaced.key)
    state = "Terminating" if pod.is_terminating else pod.phase
    title = tr("The VM has a second pod, {pod}, which is {state}", pod=pod.key, state=state)
    yield Finding(Severity.INFO, "vm.other_pod", title, pod.node)


def _unused_ips(model: Model, nic: Endpoint, ports: Sequence[Endpoint]) -> list[IP]:
    """Return the IP objects of the NICs that a VM no longer has. Their ports spare a list of all IP objects."""
    names = {
        name for name in all_bindings(model).ports if f"{name}.".startswith(f"{nic.vm}.{nic.namespace}.")
    }
    ips = (model.object(IP, name) for name in sorted(names - {port.lsp for port in ports}))
    return [ip for ip in ips if ip and ip.is_of_vm and ip.pod == nic.vm_key]


def address_history(model: Model, guest: Guest) -> Finding:
    """Return the recorded changes of a guest's addresses. Without any, it is not known whether they have changed."""
    log = read_or(None, read_database_log, model.cluster, "nb", limit=SMALL_MB)
    seen: dict[str, str] = {}
    earlier: list[str] = []
    sources: list[str] = []
    for nic in guest.nics:
        changes = address_changes(model, nic, nic.port, log.history if log else None) if nic.port else {}
        if changes:
            pairs = (
                tr("{earlier} to {current}", earlier=each.earlier, current=each.current or tr("none"))
                for _, each in sorted(changes.items())
            )
            seen[nic.name] = join(": ", (nic.name, join(", ", pairs)))
            earlier += (each.earlier for each in changes.values())
            sources += (each.source for each in changes.values())
    if not seen:
        text = join("; ", (tr("no record of a change was found"), *_late_ips(model, guest)))
        return Finding(Severity.SKIPPED, "vm.address_history", tr("Earlier addresses"), text)
    source = tr("recorded in {source}", source=join(", ", dict.fromkeys(sources)))
    return Finding(
        Severity.INFO,
        "vm.address_changed",
        tr("Its addresses have changed on these NICs: {names}", names=", ".join(seen)),
        join("; ", (*seen.values(), source)),
        tr("Settings and clients that use an earlier address no longer work."),
        tr(
            "To keep an address, set the annotations ip_address and mac_address of its NIC in the VM's template."
        ),
        facts={"interfaces": list(seen), "earlier": earlier},
    )


def _late_ips(model: Model, guest: Guest) -> Iterator[str]:
    """Describe the IP objects that are newer than their VM: they were replaced, or it was first started later."""
    vm = vm_definition(model, guest.vm.namespace, guest.vm.name) or guest.vm
    for ip in (read_or(None, model.object, IP, nic.port.lsp) for nic in guest.nics if nic.port):
        if ip and ip.metadata.creation_timestamp and vm.metadata.creation_timestamp:
            vm_age, ip_age = (
                seconds_since(model.cluster, each.metadata.creation_timestamp) for each in (vm, ip)
            )
            if vm_age - ip_age > STARTUP_SECONDS:
                yield tr(
                    "IP {name} is {duration} newer than the VM, so it may have replaced another",
                    name=ip.name,
                    duration=format_duration(vm_age - ip_age),
                )
