"""Check what the migration of a VM can leave behind in its port."""

from __future__ import annotations

from collections.abc import Iterator

from ko_tui.backend.model.model import Model
from ko_tui.backend.model.ports import binding, node_after_migration
from ko_tui.backend.model.problem import Problem
from ko_tui.backend.network.nodes.subject import CONTROLLER_DELAY
from ko_tui.backend.network.ports.subject import Nic, PortProblem
from ko_tui.i18n import N_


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
        "If the migration is complete: kubectl ko nbctl remove Logical_Switch_Port {port} options activation-strategy"
    )
    awaits: str


class OnTwoNodes(PortProblem, frozen=True):
    key = "port.migrated"
    is_central = True
    verdict = None
    delay = CONTROLLER_DELAY
    title = N_("The port of VM {vm} is assigned to two nodes")
    many = N_("The ports of {count} VMs are assigned to two nodes")
    brief = N_("its port is assigned to two nodes")
    evidence = N_("{hosts}; no migration is in progress")
    effect = N_("Connections to the VM may fail.")
    advice = N_(
        "Bind it to the node where the VM runs: kubectl ko nbctl set Logical_Switch_Port {port} "
        "options:requested-chassis={host}"
    )
    vm: str
    hosts: tuple[str, ...]
    host: str


@Nic.check
def check_migration(model: Model, nic: Nic) -> Iterator[Problem]:
    """Check that a port on two nodes is active, and that its VM is migrating."""
    port = binding(model, nic.port)
    if port is None or len(port.hosts) < 2:
        return
    vm = nic.endpoint
    if port.awaits:
        yield NotActivated(nic, port.awaits.upper())
    if vm.vm and (host := node_after_migration(model, vm.namespace, vm.vm)) is not None:
        yield OnTwoNodes(nic, f"{vm.namespace}/{vm.vm}", port.hosts, host)
