"""Findings about the other pods of a VM, and about what its restarts and migrations leave behind.

Source: Kube-OVN, pkg/controller: kubevirt.go and pod.go. The functions raise ClusterError.
"""

from collections.abc import Iterator, Sequence

from ko_tui.backend.access.cluster.endpoints import Endpoint, nics_of_pod
from ko_tui.backend.access.kinds.ips import IP
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.commands.pod_states.pod_network import pod_network
from ko_tui.backend.model.ages import is_established
from ko_tui.backend.model.facts.ports import all_bindings
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.severity import PASSED, Severity
from ko_tui.backend.model.untyped import untyped_finding
from ko_tui.backend.model.vms.guest import allocated_ports, other_launchers
from ko_tui.backend.network.ports.binding import Misplaced
from ko_tui.texts.i18n import tr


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
        yield untyped_finding(
            Severity.INFO, "vm.unused_port", title, seen, tr("No other pod can get this address.")
        )


def _other_pod(model: Model, pod: Pod) -> Iterator[Finding]:
    """Yield a second pod and, unless it is new, the step that its network lacks."""
    if is_established(model, pod):
        steps = pod_network(model.cluster, *nics_of_pod(pod)).checks
        # The node that has claimed its port may be that of the guest.
        yield from (step for step in steps if step.severity not in PASSED and step.key != Misplaced.key)
    state = "Terminating" if pod.is_terminating else pod.phase
    title = tr("The VM has a second pod, {pod}, which is {state}", pod=pod.key, state=state)
    yield untyped_finding(Severity.INFO, "vm.other_pod", title, pod.node)


def _unused_ips(model: Model, nic: Endpoint, ports: Sequence[Endpoint]) -> list[IP]:
    """Return the IP objects of the NICs that a VM no longer has. Their ports spare a list of all IP objects."""
    names = {
        name for name in all_bindings(model).ports if f"{name}.".startswith(f"{nic.vm}.{nic.namespace}.")
    }
    ips = (model.object(IP, name) for name in sorted(names - {port.lsp for port in ports}))
    return [ip for ip in ips if ip and ip.is_of_vm and ip.pod == nic.vm_key]
