"""Check the port of a VM during and after a live migration (ovn-nb(5), requested-chassis).

tests/lab/test_migration.py has the real packets of each phase.
"""

from collections.abc import Iterator
from typing import ClassVar

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.kinds.ips import IP
from ko_tui.backend.access.kinds.vms import VirtualMachineStatus
from ko_tui.backend.model.ages import is_being_applied, is_established, is_within
from ko_tui.backend.model.facts.nat import floating_ips
from ko_tui.backend.model.facts.port_bindings import PortBinding
from ko_tui.backend.model.facts.ports import binding, vm_status
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.path import PacketPath
from ko_tui.backend.model.problem import Problem
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.model.vms.guest import allocated_ports, launchers, other_launchers, read_guest
from ko_tui.backend.network.nodes.subject import CONTROLLER_DELAY
from ko_tui.backend.network.ports.subject import LinkProblem, Nic, Port, PortProblem
from ko_tui.ovn.effects import Effect
from ko_tui.texts.i18n import N_

LONG_MIGRATION = 3600.0  # seconds


class NotActivated(PortProblem, frozen=True):
    key = "port.not_activated"
    is_in_flows = True
    delay = CONTROLLER_DELAY
    title = N_(
        "Port {port} is blocked on its new node until the migrated VM sends a packet there: {awaits} "
        "(activation-strategy)"
    )
    many = N_("The ports of {count} migrated VMs are blocked on their new nodes")
    brief = N_("its port is blocked after a migration")
    advice = N_(
        "If the migration is complete: ko-tui --allow-write nbctl remove Logical_Switch_Port {port} "
        "options activation-strategy"
    )
    awaits: str


class TargetNotRequested(PortProblem, frozen=True):
    """kube-ovn-controller adds the target only in the phase Scheduling (pkg/controller/kubevirt.go)."""

    key = "port.target_not_requested"
    packet_effect = None
    delay = CONTROLLER_DELAY
    title = N_("VM {vm} cannot migrate to {node}: its port is pinned to {requested}")
    many = N_("The ports of {count} migrating VMs are not assigned to their target nodes")
    brief = N_("its port is pinned to the source of the migration")
    evidence = N_("requested-chassis of port {port} is {requested}; kube-ovn-controller has not added {node}")
    impact = N_("The target node cannot bind the port, so pod {name} does not start.")
    advice = N_("Cancel the migration and start a new one. To list the migrations: kubectl get vmim -A")
    vm: str
    requested: str

    def affects(self, path: PacketPath) -> bool:
        return False

    def explains(self, other: Problem) -> bool:
        """kube-ovn-cni waits for the binding before it sets the link up."""
        return isinstance(other, LinkProblem)


class MigrationsIgnored(TargetNotRequested, frozen=True):
    advice = N_(
        "Set --enable-live-migration-optimize=true in kube-ovn-controller, then start a new migration."
    )


class MigrationProblem(PortProblem, frozen=True):
    """Both pods of the VM have it, and count once."""

    packet_effect: ClassVar[Effect | None] = None
    delay = CONTROLLER_DELAY
    advice = N_(
        "Check the migration: kubectl get vmim -A. If it has ended, see the log of kube-ovn-controller, which has to "
        "assign the port to one node."
    )
    vm: str
    hosts: tuple[str, ...]

    @property
    def label(self) -> str:
        return self.vm


class Migrating(MigrationProblem, frozen=True):
    key = "port.migrating"
    severity = Severity.INFO
    delay = 0.0
    title = N_("VM {vm} is migrating")
    many = N_("{count} VMs are migrating")
    evidence = "{hosts}"
    impact = ""
    advice = ""

    def affects(self, path: PacketPath) -> bool:
        return False


class Unfinished(MigrationProblem, frozen=True):
    key = "port.migrating"
    title = N_("The migration of VM {vm} has not finished")
    many = N_("The migrations of {count} VMs have not finished")
    brief = N_("its migration has not finished")
    evidence = N_("{hosts}; the old node has released the port")
    impact = N_("Pods still reach the VM.")


class Overdue(Unfinished, frozen=True):
    evidence = N_("{hosts}; started over an hour ago")


class DeadFloatingIp(MigrationProblem, frozen=True):
    """Only the main chassis, which is the old node, applies a distributed NAT rule."""

    key = "port.migrating_fip"
    severity = Severity.WARNING  # it ends by itself
    packet_effect = Effect.STOPS
    is_in_flows = True
    title = N_("Floating IP {address} of VM {vm} does not work until its migration finishes")
    many = N_("The floating IPs of {count} VMs do not work until their migrations finish")
    brief = N_("its migration interrupts its floating IP")
    evidence = N_("requested-chassis is {hosts}; only the first node translates the address")
    impact = N_("Pods still reach the VM at its own address.")
    address: str
    internal: str

    def affects(self, path: PacketPath) -> bool:
        if path.exit and path.sender == self.subject.port and path.last_source == self.internal:
            return True  # without a main chassis, it leaves untranslated
        return not path.is_filtered and self.address in (path.destination, path.last_source)


class DoubtfulFloatingIp(DeadFloatingIp, frozen=True):
    """The port stays activated after a rollback, so only KubeVirt shows where the VM runs."""

    packet_effect = Effect.MAY_STOP
    title = N_("Floating IP {address} of VM {vm} may not work until its migration finishes")
    many = N_("The floating IPs of {count} VMs may not work until their migrations finish")
    brief = N_("its migration may interrupt its floating IP")


class OnTwoNodes(MigrationProblem, frozen=True):
    key = "port.migrated"
    title = N_("The port of VM {vm} is assigned to two nodes")
    many = N_("The ports of {count} VMs are assigned to two nodes")
    brief = N_("its port is assigned to two nodes")
    evidence = N_("{hosts}; no migration is in progress")
    impact = N_("Connections to the VM may fail.")
    advice = N_(
        "Bind it to the node where the VM runs: ko-tui --allow-write nbctl set Logical_Switch_Port {port} "
        "options:requested-chassis={host}"
    )
    host: str

    def explains(self, other: Problem) -> bool:
        return isinstance(other, DeadFloatingIp)


class Unpinned(MigrationProblem, frozen=True):
    key = "vm.unpinned"
    title = N_("Port {port} has pods on two nodes, but no requested-chassis")
    many = N_("{count} VMs have pods on two nodes, but no requested-chassis")
    brief = N_("two nodes can claim its port")
    evidence = "{hosts}"
    impact = N_("Either node can claim it, which interrupts the traffic of the guest.")
    advice = N_("Check the log of kube-ovn-controller.")


class NeverPinned(Unpinned, frozen=True):
    advice = MigrationsIgnored.advice


class PodsDiffer(MigrationProblem, frozen=True):
    key = "vm.pods_differ"
    title = N_("The two pods of VM {vm} have different addresses")
    many = N_("{count} VMs have two pods with different addresses")
    brief = N_("its other pod has different addresses")
    evidence = "{seen}"
    impact = N_("A guest keeps its addresses when it migrates, so they do not match its new pod.")
    advice = ""
    seen: str


class StillPinned(MigrationProblem, frozen=True):
    """kube-ovn-controller removes requested-chassis when the pod of a VM is deleted (pkg/controller/pod.go)."""

    key = "vm.pinned"
    title = N_("Port {port} is still pinned to {hosts}")
    many = N_("The ports of {count} stopped VMs are still pinned to a node")
    evidence = "requested-chassis"
    impact = N_("No other node can bind it.")
    advice = Unpinned.advice


@Nic.check
def check_migration(model: Model, nic: Nic) -> Iterator[Problem]:
    """Check that a port on two nodes is active, and that its VM is migrating."""
    port = binding(model, nic.port)
    if port is None or len(port.hosts) < 2:
        return
    vm = nic.endpoint
    if port.awaits:
        yield NotActivated(nic, port.awaits.upper())
    if not vm.vm:
        return
    status = vm_status(model, vm.namespace, vm.vm)
    name = vm.vm_key
    if port.is_activated:
        for rule, router_port in floating_ips(model, nic.port).items():
            if variant := _floating_ip_problem(port, binding(model, f"cr-{router_port}"), status):
                yield variant(nic, name, port.hosts, rule.external, rule.logical)
    if status and has_migration_ended(model, status) and not awaits_target(model, nic):
        yield OnTwoNodes(nic, name, port.hosts, status.node_name)
    elif not port.awaits:
        yield _progress(model, port, status)(nic, name, port.hosts)


@Nic.check
def check_target(model: Model, nic: Nic) -> Iterator[Problem]:
    """Check that the node of a running VM's new pod may bind its port."""
    target = nic.endpoint
    port = binding(model, nic.port) if target.vm and target.phase == "Pending" else None
    requested = port.other_requested_hosts(nic.node) if port else ""
    if requested and awaits_target(model, nic):
        is_off = model.flags.enable_live_migration_optimize is False
        variant = MigrationsIgnored if is_off else TargetNotRequested
        yield variant(nic, target.vm_key, requested)


@Nic.check
def check_second_pod(model: Model, nic: Nic) -> Iterator[Problem]:
    """Check that the other pod of a running VM has the same addresses, and cannot claim its port."""
    own = nic.endpoint
    if not own.vm or own.phase != "Running":
        return
    for pod in other_launchers(model, own):
        other = next((port for port in allocated_ports(pod) if port.provider == own.provider), None)
        if other is None or pod.has_ended:
            continue
        hosts = own.node, other.node
        if (set(own.ips), own.mac) != (set(other.ips), other.mac) and _keeps_addresses(model, own):
            seen = "; ".join(f"{each.key}: {' '.join(each.ips)} {each.mac}" for each in (own, other))
            yield PodsDiffer(nic, own.vm_key, hosts, seen)
        if _is_contested(model, own, other) and is_established(model, pod):
            variant = NeverPinned if model.flags.enable_live_migration_optimize is False else Unpinned
            yield variant(nic, own.vm_key, hosts)


def _is_contested(model: Model, own: Endpoint, other: Endpoint) -> bool:
    port = binding(model, own.lsp) if other.lsp == own.lsp else None
    return port is not None and not port.hosts and other.node not in ("", own.node)


def _keeps_addresses(model: Model, port: Endpoint) -> bool:
    """Return whether the guest itself has the addresses of a port."""
    guest = read_guest(model, port)
    nic = guest.nic_on(port.lsp) if guest else None
    return nic is not None and nic.is_layer_2


@Port.check
def check_released(model: Model, subject: Port) -> Iterator[Problem]:
    """Check that any node may bind the port of a stopped VM."""
    port = None if isinstance(subject, Nic) else binding(model, subject.port)
    if port is None or port.type or port.bound or not port.hosts:
        return
    ip = model.object(IP, port.name)
    if (
        ip
        and ip.is_of_vm
        and all(pod.has_ended for pod in launchers(model, ip.spec.namespace, ip.spec.pod_name))
    ):
        yield StillPinned(subject, ip.pod, port.hosts)


def may_be_migrating(nic: Nic, port: PortBinding) -> bool:
    """Return whether a port is that of a VM, and assigned to two nodes. :func:`check_migration` reports that."""
    return bool(nic.endpoint.vm) and len(port.hosts) > 1


def awaits_target(model: Model, nic: Nic) -> bool:
    """Return whether a running VM has a new pod. Its status shows a migration only once that pod runs."""
    others = other_launchers(model, nic.endpoint) if nic.endpoint.vm else ()
    return {"Pending", "Running"} <= {
        nic.endpoint.phase,
        *(pod.phase for pod in others if not pod.is_terminating),
    }


def has_migration_ended(model: Model, status: VirtualMachineStatus) -> bool:
    """Return whether a VM is not migrating, and Kube-OVN has had the time to move its port."""
    state = status.migration_state
    return state is None or (bool(state.end_timestamp) and not is_being_applied(model, state.end_timestamp))


def _progress(model: Model, port: PortBinding, status: VirtualMachineStatus | None) -> type[MigrationProblem]:
    if port.is_activated and not port.copied_to:
        return Unfinished
    state = status.migration_state if status else None
    started = state.start_timestamp if state and not state.end_timestamp else ""
    return Overdue if started and not is_within(model, started, LONG_MIGRATION) else Migrating


def _floating_ip_problem(
    port: PortBinding, gateway: PortBinding | None, status: VirtualMachineStatus | None
) -> type[DeadFloatingIp] | None:
    """Return the problem of an activated port. An old node that is also the gateway node still translates."""
    if gateway is None:  # only a router with a gateway port distributes its rules
        return None
    if not port.copied_to:
        return DeadFloatingIp
    if gateway.chassis == port.chassis:
        return None
    if status and status.node_name in port.hosts[1:]:
        return DeadFloatingIp
    is_rolled_back = status and status.migration_state and status.migration_state.failed
    return None if is_rolled_back else DoubtfulFloatingIp
