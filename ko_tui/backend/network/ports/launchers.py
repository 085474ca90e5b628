"""Compare the pod of a VM with its definition, and with the objects that refer to it.

Source: Kube-OVN, pkg/controller: pod.go and vip.go. The functions raise UnreadError.
"""

from collections.abc import Collection, Iterable, Iterator, Sequence
from typing import Self

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.kinds.ips import IP
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.registry import OVN_NAT_KINDS
from ko_tui.backend.access.kinds.vms import VmDefinition
from ko_tui.backend.model.facts.ports import binding
from ko_tui.backend.model.model import Index, Model
from ko_tui.backend.model.object_subject import ObjectSubject
from ko_tui.backend.model.problem import Cost, ObjectKey, Problem
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.model.unread import read_if_available
from ko_tui.backend.model.vms.guest import allocated_ports, read_guest, vm_definition
from ko_tui.backend.model.vms.launcher_offers import attachment_key, cni_config
from ko_tui.backend.network.objects.subject import OBJECT_DELAY, ObjectProblem
from ko_tui.ovn.addresses import canonical_text, in_networks, split_list
from ko_tui.texts.i18n import N_, tr

_POD_SETTINGS = (
    "security_groups",
    "port_security",
    "port_vips",
    "aaps",
    "layer2_forward",
    "default_route",
    "routes",
)
_LAUNCHERS = Index("Pod", lambda pod: [(None, pod.key)] if pod.vm else ())
# The name of an IP object begins with that of its VM.
_NAT_RULES = {
    kind: Index(name, lambda rule: [(rule.spec.ip_name.partition(".")[0], rule.key)])
    for name, kind in OVN_NAT_KINDS.items()
}


class Launcher(ObjectSubject, frozen=True):
    """The pod of a VM, for the checks that do not decide about a packet."""

    cost = Cost.EXTRA_READS
    object_kinds = (Pod.kind,)

    @classmethod
    def all(cls, model: Model) -> Iterator[Self]:
        return (cls.named(Pod, key) for key in sorted(model.lookup(_LAUNCHERS, None)))

    @classmethod
    def of_objects(cls, model: Model, keys: Collection[ObjectKey], cost: Cost) -> Iterable[Self]:
        return [cls.of(pod) for _, key in keys if (pod := model.object(Pod, key)) and pod.vm]


class VmProblem(ObjectProblem, frozen=True):
    """Both pods of a migrating VM may have it, and count once."""

    vm: str

    @property
    def label(self) -> str:
        return self.vm


class GuestNotChecked(VmProblem, frozen=True):
    key = "vm.unread"
    severity = Severity.INFO
    title = N_("The guest of VM {vm} was not checked")
    many = N_("The guests of {count} VMs were not checked")
    evidence = N_("its VirtualMachineInstance is not available, or lists no networks")


class UnknownBinding(GuestNotChecked, frozen=True):
    key = "vm.binding"
    title = N_("NIC {interface} of VM {vm} was not checked")
    evidence = N_("the binding {binding} is not known")
    interface: str
    binding: str


class NotPlugged(VmProblem, frozen=True):
    key = "vm.not_plugged"
    delay = OBJECT_DELAY
    title = N_("NIC {interface} of VM {vm} is not plugged into its pod")
    many = N_("{count} VMs have a NIC that is not plugged into their pod")
    brief = N_("NIC {interface} is not plugged in")
    evidence = N_("the pod has no address from Kube-OVN for the network {network}")
    advice = N_(
        "A NIC that was added to a running VM needs a migration, or Multus' dynamic networks controller."
    )
    interface: str
    network: str


class NotApplied(VmProblem, frozen=True):
    key = "vm.not_applied"
    title = N_("VM {vm} does not have what its annotation {annotation} requests")
    many = N_("{count} VMs do not have what their annotations request")
    brief = N_("an annotation of the VM is not applied")
    evidence = N_("requested: {requested}; assigned: {actual}")
    impact = N_("Kube-OVN reads the annotation only when the VM starts, and may keep its earlier addresses.")
    annotation: str
    requested: str
    actual: str


class OutsideTemplate(NotApplied, frozen=True):
    impact = N_("The annotation applies only in spec.template.metadata.")


class AwaitsRestart(NotApplied, frozen=True):
    impact = N_("This applies at the VM's next start.")


class StaleNatRule(VmProblem, frozen=True):
    key = "vm.stale_nat"
    delay = OBJECT_DELAY
    title = N_("{rule} is for {address}, which VM {vm} no longer has")
    many = N_("The NAT rules of {count} VMs are for addresses that they no longer have")
    brief = N_("{rule} is for an earlier address")
    evidence = N_("ipName: {ip_name}; the VM has {actual}")
    advice = N_("Create the rule again, for the current IP object of the VM.")
    rule: str
    address: str
    ip_name: str
    actual: str


class UnusableVip(VmProblem, frozen=True):
    key = "vm.vip"
    delay = OBJECT_DELAY
    title = N_("Vip {vip} does not list a port of VM {vm} in virtual-parents")
    many = N_("{count} VMs are not in the virtual-parents of their Vips")
    brief = N_("the guest cannot claim Vip {vip}")
    evidence = "{parents}"
    impact = N_("The guest cannot claim that address.")
    advice = N_("Check that the selector of the Vip matches pod {name}.")
    vip: str
    parents: tuple[str, ...]


def _running_ports(pod: Pod) -> list[Endpoint]:
    return [port for port in allocated_ports(pod) if port.vm and port.phase == "Running"]


@Launcher.check_kinds(Pod)
def check_nics(model: Model, subject: ObjectSubject, pod: Pod) -> Iterator[Problem]:
    """Check that each NIC of the guest in a network of Kube-OVN has a port, and a known binding."""
    ports = _running_ports(pod)
    if not ports:
        return
    vm = ports[0].vm_key
    guest = read_guest(model, ports[0])
    if guest is None:
        yield GuestNotChecked(subject, vm)
    elif guest.is_in_pod:
        for nic in guest.nics:
            if nic.port and not nic.offers:
                yield UnknownBinding(subject, vm, nic.name, nic.interface.binding_name or "?")
            elif not nic.port and cni_config(model, pod, nic.network):
                yield NotPlugged(subject, vm, nic.name, attachment_key(pod, nic.network) or "pod")


@Launcher.check_kinds(Pod)
def check_template(model: Model, subject: ObjectSubject, pod: Pod) -> Iterator[Problem]:
    """Check that the pod has what the annotations of its VirtualMachine request."""
    ports = _running_ports(pod)
    definition = vm_definition(model, pod.namespace, pod.vm) if ports else None
    if definition is None:
        return
    yield from unmet_requests(subject, definition, ports)
    for key, requested in definition.spec.template.metadata.annotations.items():
        actual = pod.annotations.get(key, "")
        if key.rpartition(".kubernetes.io/")[2] in _POD_SETTINGS and actual != requested:
            yield AwaitsRestart(subject, definition.key, key, requested, actual or tr("none"))


def unmet_requests(
    subject: ObjectSubject, definition: VmDefinition, ports: Sequence[Endpoint]
) -> Iterator[Problem]:
    """Yield the addresses and subnets that a VirtualMachine requests, but that its ports do not have."""
    template = definition.spec.template.metadata.annotations
    for port in ports:
        values = {"ip_address": port.ips, "mac_address": (port.mac,), "logical_switch": (port.switch,)}
        for name, actual in values.items():
            key = f"{port.provider}.kubernetes.io/{name}"
            requested = template.get(key) or definition.annotations.get(key, "")
            if requested and set(actual).isdisjoint(map(canonical_text, split_list(requested.lower()))):
                variant = NotApplied if key in template else OutsideTemplate
                yield variant(subject, definition.key, key, requested, ", ".join(actual))


@Launcher.check_kinds(Pod)
def check_nat_rules(model: Model, subject: ObjectSubject, pod: Pod) -> Iterator[Problem]:
    """Check that the NAT rules of a VM have followed its addresses."""
    return stale_nat_rules(model, subject, f"{pod.namespace}/{pod.vm}", _running_ports(pod))


def stale_nat_rules(
    model: Model, subject: ObjectSubject, vm: str, ports: Sequence[Endpoint]
) -> Iterator[Problem]:
    """Yield the rules that name an IP object of ``NAMESPACE/VM``, but translate an address that its ports lack."""
    addresses = [address for port in ports for address in port.ips]
    if not addresses:
        return
    for kind, index in _NAT_RULES.items():
        keys = read_if_available((), model.lookup, index, ports[0].lsp.partition(".")[0])
        for rule in filter(None, (model.object(kind, key) for key in sorted(keys))):
            internal = ",".join(rule.status.internal)
            if not internal or any(in_networks(address, internal) for address in addresses):
                continue
            ip = model.object(IP, rule.spec.ip_name)
            if ip and ip.pod == vm:
                yield StaleNatRule(
                    subject, vm, f"{rule.kind} {rule.name}", internal, ip.name, ", ".join(addresses)
                )


@Launcher.check_kinds(Pod)
def check_vips(model: Model, subject: ObjectSubject, pod: Pod) -> Iterator[Problem]:
    """Check that a port of the VM may claim each of its allowed address pairs."""
    for name in split_list(pod.ovn_annotation("aaps")):
        ports = _running_ports(pod)
        vip = binding(model, name) if ports else None
        if vip and vip.type == "virtual" and not any(port.lsp in vip.parents for port in ports):
            yield UnusableVip(subject, ports[0].vm_key, name, vip.parents)
