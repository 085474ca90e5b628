"""Findings about the other pods of a VM, and about what its restarts and migrations leave behind.

Source: Kube-OVN, pkg/controller: kubevirt.go, pod.go and vip.go. The functions raise ClusterError.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from ko_tui.backend.access.cluster.endpoints import Endpoint, nics_of_pod
from ko_tui.backend.access.kinds.ips import IP
from ko_tui.backend.access.kinds.ovn_nat import OvnDnatRule, OvnFip, OvnSnatRule
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.commands.pod_states.pod_network import pod_network
from ko_tui.backend.model.ages import is_established, is_within
from ko_tui.backend.model.facts.ports import all_bindings, binding
from ko_tui.backend.model.finding import PASSED, Finding, Severity
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.unread import read_if_available
from ko_tui.backend.model.vms.guest import other_launchers, read_guest
from ko_tui.backend.network.ports.binding import Misplaced
from ko_tui.backend.network.ports.migration import MigrationsIgnored
from ko_tui.i18n import tr
from ko_tui.ovn.addresses import in_networks, split_list


def lifecycle_findings(model: Model, nic: Endpoint) -> Iterator[Finding]:
    """Yield the findings for the VM of a running pod."""
    pod = model.object(Pod, nic.pod_key)
    if pod is None:
        return
    ports = _ports(pod)
    others = [other for other in other_launchers(model, nic) if not other.has_ended]
    for other in others:
        yield from _compare_pods(model, ports, other)
        yield from _other_pod(model, other)
    unused = [] if others else _unused_ips(model, nic, ports)
    yield from stale_nat_rules(model, ports, unused)
    yield from _unusable_vips(model, pod, ports)
    for ip in unused:
        title = tr("It keeps port {port}, which its pod does not use", port=ip.name)
        seen = tr("{address} in subnet {subnet}", address=", ".join(ip.addresses), subnet=ip.subnet)
        yield Finding(Severity.INFO, "vm.unused_port", title, seen, tr("No other pod can get this address."))


def _ports(pod: Pod) -> list[Endpoint]:
    return [nic for nic in nics_of_pod(pod) if nic.lsp and nic.mac]


def _other_pod(model: Model, pod: Pod) -> Iterator[Finding]:
    """Yield a second pod and, unless it is new, the step that its network lacks."""
    is_overdue = pod.phase == "Pending" and is_established(model, pod)
    if is_established(model, pod):
        steps = pod_network(model.cluster, *nics_of_pod(pod)).checks
        # The node that has claimed its port may be that of the guest.
        yield from (step for step in steps if step.severity not in PASSED and step.key != Misplaced.key)
    elif pod.is_terminating:
        is_overdue = not is_within(model, pod.metadata.deletion_timestamp or "")
    state = "Terminating" if pod.is_terminating else pod.phase
    title = tr("The VM has a second pod, {pod}, which is {state}", pod=pod.key, state=state)
    yield Finding(Severity.WARNING if is_overdue else Severity.INFO, "vm.other_pod", title, pod.node)


def _compare_pods(model: Model, ports: Sequence[Endpoint], pod: Pod) -> Iterator[Finding]:
    others = {other.provider: other for other in _ports(pod)}
    for port in ports:
        other = others.get(port.provider)
        if other is None:
            continue
        if (set(port.ips), port.mac) != (set(other.ips), other.mac) and _keeps_addresses(model, port):
            title = tr("The two pods of VM {vm} have different addresses", vm=f"{port.namespace}/{port.vm}")
            seen = "; ".join(f"{each.key}: {' '.join(each.ips)} {each.mac}" for each in (port, other))
            effect = tr("A guest keeps its addresses when it migrates, so they do not match its new pod.")
            yield Finding(Severity.WARNING, "vm.pods_differ", title, seen, effect)
        shared = binding(model, port.lsp) if other.lsp == port.lsp else None
        if shared and not shared.hosts and other.node not in ("", port.node) and is_established(model, pod):
            title = tr("Port {port} has pods on two nodes, but no requested-chassis", port=port.lsp)
            effect = tr("Either node can claim it, which interrupts the traffic of the guest.")
            is_off = model.flags.enable_live_migration_optimize is False
            advice = tr(MigrationsIgnored.advice) if is_off else tr("Check the log of kube-ovn-controller.")
            yield Finding(
                Severity.WARNING, "vm.unpinned", title, f"{port.node}, {other.node}", effect, advice
            )


def _keeps_addresses(model: Model, port: Endpoint) -> bool:
    """Return whether the guest itself has the addresses of a port."""
    guest = read_guest(model, port)
    nic = guest.nic_on(port.lsp) if guest else None
    return nic is not None and nic.is_layer_2


def _unused_ips(model: Model, nic: Endpoint, ports: Sequence[Endpoint]) -> list[IP]:
    """Return the IP objects of the NICs that a VM no longer has. Their ports spare a list of all IP objects."""
    names = {
        name for name in all_bindings(model).ports if f"{name}.".startswith(f"{nic.vm}.{nic.namespace}.")
    }
    ips = (model.object(IP, name) for name in sorted(names - {port.lsp for port in ports}))
    return [ip for ip in ips if ip and ip.is_of_vm and ip.pod == f"{nic.namespace}/{nic.vm}"]


def stale_nat_rules(model: Model, ports: Sequence[Endpoint], unused: Sequence[IP] = ()) -> Iterator[Finding]:
    """Yield the rules that name an IP object of a VM, but translate an address that it does not have."""
    names = {*(port.lsp for port in ports), *(ip.name for ip in unused)}
    addresses = [address for port in ports for address in port.ips]
    for kind in (OvnFip, OvnDnatRule, OvnSnatRule):
        for rule in read_if_available((), model.objects, kind):
            internal = ",".join(rule.status.internal)
            if (
                rule.spec.ip_name in names
                and internal
                and not any(in_networks(ip, internal) for ip in addresses)
            ):
                name = f"{rule.kind} {rule.name}"
                title = tr("{name} is for {address}, which the VM no longer has", name=name, address=internal)
                seen = tr(
                    "ipName: {name}; the VM has {actual}", name=rule.spec.ip_name, actual=", ".join(addresses)
                )
                advice = tr("Create the rule again, for the current IP object of the VM.")
                yield Finding(Severity.WARNING, "vm.stale_nat", title, seen, next_step=advice)


def _unusable_vips(model: Model, pod: Pod, ports: Sequence[Endpoint]) -> Iterator[Finding]:
    for name in split_list(pod.ovn_annotation("aaps")):
        vip = binding(model, name)
        if vip and vip.type == "virtual" and not any(port.lsp in vip.parents for port in ports):
            title = tr("Vip {name} does not list a port of the VM in virtual-parents", name=name)
            effect = tr("The guest cannot claim that address.")
            advice = tr("Check that the selector of the Vip matches pod {pod}.", pod=pod.key)
            yield Finding(Severity.WARNING, "vm.vip", title, ", ".join(vip.parents), effect, advice)
