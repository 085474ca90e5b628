"""Describe a VM without a pod."""

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.kinds.vms import VirtualMachine
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.facts.ports import binding
from ko_tui.backend.model.fault import Passed
from ko_tui.backend.model.finding import Finding, Report
from ko_tui.backend.model.findings import finding_of, noting_unread
from ko_tui.backend.model.object_subject import ObjectSubject
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.model.vms.stopped import StoppedVm, is_deleted
from ko_tui.backend.network.ports.launchers import stale_nat_rules, unmet_requests
from ko_tui.backend.network.ports.migration import check_released
from ko_tui.backend.network.ports.subject import Port
from ko_tui.backend.paths.faults import TextOnly
from ko_tui.texts.i18n import N_, tr


class KeptAddress(Passed, frozen=True):
    key = "vm.kept_address"
    title = N_("Address reserved")
    evidence = N_("{address} in subnet {subnet}")
    address: str
    subnet: str
    port: str


class KeptPort(KeptAddress, frozen=True):
    key = "vm.kept_port"
    title = N_("Logical switch port")
    evidence = "{port}"


class VmDeleted(TextOnly, frozen=True):
    key = "vm.deleted"
    title = N_("VM {vm} does not exist, but its IP objects remain")
    impact = N_("No other pod can get this address.")
    vm: str
    evidence: str


class VmStopped(TextOnly, frozen=True):
    key = "vm.stopped"
    title = N_("VM {vm} is not running")
    impact = N_("It has no pod.")
    advice = N_("Check its state: kubectl describe virtualmachine -n {namespace} {name}")
    vm: str
    namespace: str
    name: str
    evidence: str


def explain_stopped(cluster: Cluster, vm: StoppedVm) -> Report:
    """Return the addresses and ports that a VM without a pod keeps."""
    model = current_model(cluster)
    steps: list[Finding] = []
    for ip in vm.ips:
        kept = ", ".join((*ip.addresses, *ip.macs)), ip.subnet, ip.name
        steps.append(Finding.of(KeptAddress(*kept)))
        with noting_unread(steps):
            if binding(model, ip.name):
                steps.append(Finding.of(KeptPort(*kept)))
            steps += (
                finding_of(each, model.namespace) for each in check_released(model, Port.named(ip.name))
            )
    if read_or(False, is_deleted, model, vm.key):
        deleted = Finding.of(VmDeleted(vm.key, ", ".join(ip.name for ip in vm.ips)))
        return Report(tr("{text}.", text=deleted.title), [*steps, deleted])
    state = vm.definition.state if vm.definition else tr("its VirtualMachine is not available")
    stopped = Finding.of(VmStopped(vm.key, vm.namespace, vm.name, state))
    steps.append(stopped)
    subject = ObjectSubject.named(VirtualMachine, vm.key)
    problems = list(unmet_requests(subject, vm.definition, vm.ports)) if vm.definition else []
    with noting_unread(steps):
        problems += stale_nat_rules(model, subject, vm.key, vm.ports)
    steps += (finding_of(problem, model.namespace) for problem in problems)
    return Report(tr("{text}.", text=stopped.title), steps)
