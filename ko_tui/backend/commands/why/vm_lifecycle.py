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
from ko_tui.backend.model.fault import Note
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.severity import PASSED
from ko_tui.backend.model.vms.guest import allocated_ports, other_launchers
from ko_tui.backend.network.ports.binding import Misplaced
from ko_tui.backend.paths.faults import TextOnly
from ko_tui.texts.i18n import N_


class UnusedPort(Note, TextOnly, frozen=True):
    key = "vm.unused_port"
    title = N_("It keeps port {port}, which its pod does not use")
    evidence = N_("{address} in subnet {subnet}")
    impact = N_("No other pod can get this address.")
    port: str
    address: str
    subnet: str


class SecondPod(Note, TextOnly, frozen=True):
    key = "vm.other_pod"
    title = N_("The VM has a second pod, {pod}, which is {state}")
    pod: str
    state: str
    evidence: str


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
        yield Finding.of(UnusedPort(ip.name, ", ".join(ip.addresses), ip.subnet))


def _other_pod(model: Model, pod: Pod) -> Iterator[Finding]:
    """Yield a second pod and, unless it is new, the step that its network lacks."""
    if is_established(model, pod):
        steps = pod_network(model.cluster, *nics_of_pod(pod)).checks
        # The node that has claimed its port may be that of the guest.
        yield from (
            step for step in steps if step.severity not in PASSED and not step.fault.is_like(Misplaced)
        )
    yield Finding.of(SecondPod(pod.key, "Terminating" if pod.is_terminating else pod.phase, pod.node))


def _unused_ips(model: Model, nic: Endpoint, ports: Sequence[Endpoint]) -> list[IP]:
    """Return the IP objects of the NICs that a VM no longer has. Their ports spare a list of all IP objects."""
    names = {
        name for name in all_bindings(model).ports if f"{name}.".startswith(f"{nic.vm}.{nic.namespace}.")
    }
    ips = (model.object(IP, name) for name in sorted(names - {port.lsp for port in ports}))
    return [ip for ip in ips if ip and ip.is_of_vm and ip.pod == nic.vm_key]
