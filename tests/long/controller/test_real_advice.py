"""After each fault in the northbound rows, the advice of ``status`` restores the rows and the real connection."""

import re
import shlex
import time
from collections.abc import Iterator, Sequence
from contextlib import closing

import pytest

from ko_tui.backend.access.kinds.registry import OVN_NAT_KINDS
from ko_tui.backend.commands.status.collect import collect_health
from ko_tui.backend.commands.status.subjects import StatusScope
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.network.difference import Difference
from ko_tui.backend.network.policies.rows import LOGGED_ACTIONS_ANNOTATION
from tests.support.controller_drift import drift, session_of
from tests.support.differences import all_differences
from tests.support.drift import cluster
from tests.support.drift.fault_lab import connects, take
from tests.support.drift.faults import FAULTS, Fault, Shell, nbctl, uuid
from tests.support.drift.mutation_run import names_any, problems
from tests.support.lab.kube_ovn.lab import ControllerLab
from tests.support.lab.places import LabFailed, until
from tests.support.prerequisites import needs_controller

pytestmark = [pytest.mark.lab, pytest.mark.timeout(900), needs_controller]

SNAT_DELETED = {fault.name: fault for fault in FAULTS}["SNAT rule is deleted"]
SNAT_ALTERED = SNAT_DELETED._replace(
    name="SNAT rule has another address",
    change=nbctl(f"set NAT {uuid('NAT', 'type=snat')} external_ip=192.0.2.9"),
)
ADDED_BY_HAND = (
    "ACL by hand drops DNS",
    "router policy by hand drops",
)  # the advice is only to look at the row
ROW_FAULTS = [
    fault
    for fault in (*FAULTS, SNAT_ALTERED)
    if isinstance(fault.change[0], Shell)
    and fault.change[0].place == "nb"
    and fault.name not in ADDED_BY_HAND
]
CLUSTER_POLICIES = {
    "AdminNetworkPolicy bank": "bank",
    "BaselineAdminNetworkPolicy default": "default",
    "ClusterNetworkPolicy edge": "edge",
}
"""Each with its port group."""


@pytest.fixture(scope="module")
def lab() -> Iterator[ControllerLab]:
    with ControllerLab() as running:
        cluster.build(running)
        until(lambda: not drift(running).passing, "the new objects to age", 90, 1)
        yield running


def finding_about(lab: ControllerLab, owners: Sequence[str]) -> Finding:
    """Return the first problem of ``status`` that names an owner, as soon as it is no longer in progress."""
    findings: list[Finding] = []

    def is_named() -> bool:
        with closing(session_of(lab)) as session:
            health = collect_health(session, StatusScope(queried="none"))
        findings.extend(finding for finding in problems(health.findings) if names_any([finding], owners))
        return bool(findings)

    until(is_named, f"a finding about {owners[0]}", 40, 1)
    return findings[0]


def follow(lab: ControllerLab, advice: str) -> None:
    """Run the commands with which some advice ends."""
    commands = re.search("(kubectl|ko-tui) .*", advice)[0].replace("$(date +%s)", str(time.time()))
    commands = commands.replace(f" --kubeconfig {lab.kubeconfig}", "")
    for words in map(shlex.split, commands.split(" && ")):
        if words[0] == "ko-tui":
            lab.cluster.nbctl(*words[words.index("nbctl") + 1 :])
        elif words[1:3] == ["rollout", "restart"]:
            restart_controller(lab, words[1:])
        else:
            result = lab.kubectl(*words[1:])
            assert result.returncode == 0, result.stdout


def restart_controller(lab: ControllerLab, arguments: Sequence[str]) -> None:
    """Restart it with kubectl, and wait for the end of its start, which would repair the next fault.

    Then check again, as the advice says: v1.16.2 can need a second step for the cluster-wide policies.
    """
    old = {running.log for running in lab.kubelet.controllers}
    result = lab.kubectl(*arguments)
    assert result.returncode == 0, result.stdout
    until(lambda: old.isdisjoint(running.log for running in lab.kubelet.controllers), "the old pods to end")
    lab.wait_for_controller()
    for owner in {f"{item.case} {item.label}" for item in faulty_rows(lab)} & CLUSTER_POLICIES.keys():
        follow(lab, finding_about(lab, [owner]).next_step)


def faulty_rows(lab: ControllerLab) -> list[Difference]:
    return [item for item in all_differences(drift(lab)) if item.is_fault]


def wait_for_rows(lab: ControllerLab) -> None:
    """Wait until all rows match the objects, or fail with those that differ."""
    try:
        until(lambda: has_ready_rules(lab) and not faulty_rows(lab), "the rows and the NAT rules", 80, 1)
    except LabFailed as error:
        pytest.fail(f"{error}: {faulty_rows(lab)}")
    lab.settle()


def has_ready_rules(lab: ControllerLab) -> bool:
    """Return whether all NAT rules are ready. One that is not has no rows to compare."""
    rules = (rule for kind in OVN_NAT_KINDS for rule in lab.objects.of_kind(kind))
    return all(rule["status"].get("ready") for rule in rules)


@pytest.mark.parametrize("fault", ROW_FAULTS, ids=lambda fault: fault.name)
def test_the_advice_restores_the_connection(lab: ControllerLab, fault: Fault) -> None:
    worked = connects(lab, fault.connection)
    take(lab, [*fault.change, *nbctl("acl-del attach-net")])  # without the unrelated ACL of some faults
    assert connects(lab, fault.connection) is not worked
    finding = finding_about(lab, fault.owners)
    follow(lab, finding.next_step)
    until(lambda: connects(lab, fault.connection) is worked, f"the effect of: {finding.next_step}", 60, 1)
    wait_for_rows(lab)


@pytest.mark.parametrize(
    ("owner", "removal"),
    [("OvnFip public", "lr-nat-del ten-a dnat_and_snat"), ("OvnDnatRule in", "lb-del in")],
)
def test_the_advice_restores_a_nat_rule(lab: ControllerLab, owner: str, removal: str) -> None:
    take(lab, nbctl(removal))
    follow(lab, finding_about(lab, [owner]).next_step)
    wait_for_rows(lab)


@pytest.mark.parametrize("owner", CLUSTER_POLICIES)
def test_a_cluster_policy_is_restored_with_its_logging_and_without_a_restart(
    lab: ControllerLab, owner: str
) -> None:
    group = CLUSTER_POLICIES[owner]
    take(lab, [("annotate", *owner.split(), "--overwrite", f"{LOGGED_ACTIONS_ANNOTATION}=drop")])
    acls = lab.cluster.nbctl("acl-list", group)
    assert "log(" in acls
    take(lab, nbctl(f"pg-del {group}"))
    advice = finding_about(lab, [owner]).next_step
    assert "restart" not in advice
    follow(lab, advice)
    wait_for_rows(lab)
    assert lab.cluster.nbctl("acl-list", group) == acls
