"""The checks of ports: their variants and limits, and which packets they affect."""

import pytest

from ko_tui.backend.commands.status.collect import collect_health
from ko_tui.backend.model.budget import Budget
from ko_tui.backend.model.checks import check_subjects
from ko_tui.backend.model.findings import finding_of, pod_finding
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.problem import Problem
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.network.nodes import daemons
from ko_tui.backend.network.ports import binding, interface, migration, rows
from ko_tui.backend.paths.connection.tracing import trace_request
from ko_tui.backend.paths.reach.reachability import reach
from ko_tui.backend.paths.trace.request import parse_line, parse_words
from ko_tui.ovn.effects import Effect
from tests.support.changed_rows import ChangedCluster
from tests.support.examples.nodes import NODE
from tests.support.examples.vms import make_vm
from tests.unit.network.questions import (
    FROM_POD,
    POD,
    PORT,
    TO_POD,
    checked,
    make,
    nic_of,
    traced,
)

BINDING = f"logical_port={PORT}"
OTHER = "kube-ovn-worker"


@pytest.mark.parametrize(
    ("problem", "verdict"),
    [
        (rows.WrongMac, Effect.STOPS),
        (interface.InterfaceDown, Effect.STOPS),
        (binding.Misplaced, Effect.MAY_STOP),
        (binding.OnlyElsewhere, Effect.STOPS),
    ],
)
def test_both_directions_are_affected(
    cluster: ChangedCluster, problem: type[Problem], verdict: Effect
) -> None:
    make(cluster, problem)
    assert traced(cluster, TO_POD) == traced(cluster, FROM_POD) == (verdict, problem.key)
    results = reach(cluster.session, parse_words(["all", "default/server", "tcp", "8080"]))
    assert [source.key for source, result in results if result.key == problem.key] == [POD]


def test_mac_address_in_capitals_is_the_same(cluster: ChangedCluster) -> None:
    before = [finding.key for finding in collect_health(cluster.session).findings]
    mac = nic_of(cluster).endpoint.mac
    addresses = cluster.south_row("Port_Binding", BINDING)["mac"].replace(mac, mac.upper())
    assert mac not in addresses
    cluster.set("Logical_Switch_Port", PORT, addresses=addresses)
    cluster.set_south("Port_Binding", BINDING, mac=addresses)
    assert [finding.key for finding in collect_health(cluster.session).findings] == before
    assert traced(cluster, TO_POD) == traced(cluster, FROM_POD) == (Effect.PASSES, "")


@pytest.mark.parametrize(("key", "owner"), [(POD, ("Pod", POD)), (f"node/{NODE}", ("Node", NODE))])
def test_disabled_port_names_its_owner(cluster: ChangedCluster, key: str, owner: tuple[str, str]) -> None:
    nic = nic_of(cluster, key)
    cluster.set("Logical_Switch_Port", nic.port, enabled=False)
    (problem,) = checked(cluster, nic).problems
    cause = finding_of(problem, "kube-system").cause
    assert cause is not None and (cause.kind, cause.path) == owner


@pytest.mark.parametrize(
    ("problem", "severity"), [(rows.Disabled, Severity.CRITICAL), (migration.OnTwoNodes, Severity.WARNING)]
)
def test_only_a_loss_is_critical_for_the_pod(
    cluster: ChangedCluster, problem: type[Problem], severity: Severity
) -> None:
    make(cluster, problem)
    assert [pod_finding(found, "kube-system").severity for found in checked(cluster).problems] == [severity]


def test_unbound_port_on_an_unread_node_leads_to_why(cluster: ChangedCluster) -> None:
    make(cluster, binding.Unbound, daemons.NotSaved)
    steps = trace_request(cluster.session, parse_line(TO_POD)).explained.next_steps
    assert steps[0].endswith(f" why {POD}")


@pytest.mark.parametrize(
    ("hosts", "is_vm"), [(NODE, False), (f"{NODE},{OTHER}", False), (f"{NODE},{OTHER}", True)]
)
def test_only_a_migration_has_interfaces_on_two_nodes(
    cluster: ChangedCluster, hosts: str, is_vm: bool
) -> None:
    if is_vm:
        make_vm(cluster)
    cluster.edit_interfaces(OTHER, '"client.default"', external_ids=["map", [["iface-id", PORT]]])
    cluster.set_south("Port_Binding", BINDING, options=["map", [["requested-chassis", hosts]]])
    model = Model(cluster.session, budget=Budget(frozenset({NODE, OTHER})))
    nic = nic_of(cluster)
    assert (binding.Misplaced(nic, OTHER) in check_subjects(model, [nic]).problems) != is_vm
