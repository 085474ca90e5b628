"""A difference is a problem only if a packet shows harm. ``test_mutations.py`` has those that change the flows."""

import random
from collections.abc import Iterator

import pytest

from ko_tui.backend.commands.status.query import Status
from ko_tui.backend.commands.trace.query import TraceQuery
from ko_tui.backend.commands.why.query import Why
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.row_subjects import uncompared
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.network.difference import differences_in
from ko_tui.backend.network.harm import review
from ko_tui.backend.network.harm.notes import HarmlessDifference, UntestedDifference
from ko_tui.errors import ClusterError
from tests.support.changed_rows import ChangedCluster
from tests.support.differences import check_all_rows
from tests.support.drift.mutation_run import SAMPLE_SNAPSHOT, problems, read_later
from tests.support.drift.mutations import all_mutations
from tests.support.row_changes import POLICY, VENDOR, Change, altered, on_router, with_vip

UNSEEN_TAGS = ("v1.16.99", "v1.99.0", "latest")
BALANCER = "cluster-tcp-loadbalancer"
PARTS = 40


@pytest.fixture(scope="module")
def shared() -> ChangedCluster:
    cluster = ChangedCluster(str(SAMPLE_SNAPSHOT))
    read_later(cluster.session)
    return cluster


@pytest.fixture
def cluster(shared: ChangedCluster) -> Iterator[ChangedCluster]:
    yield shared
    shared.undo()


def about_rows(cluster: ChangedCluster) -> list[Finding]:
    return [
        each for each in Status(shallow=True).run(cluster.session).findings if each.key.startswith("drift.")
    ]


def write_rows_of_another_release(cluster: ChangedCluster) -> None:
    """Change rows as a release might: other priorities, a guard for unused addresses, and a further VIP."""
    for row in list(cluster.database.table("ACL").rows()):
        if row["priority"] in (2000, 2001):
            cluster.set("ACL", row["_uuid"], priority=row["priority"] + 100)
    guard = {"priority": 29800, "match": "ip4.dst == 10.96.0.0/12", "action": "drop", "external_ids": VENDOR}
    on_router("ovn-cluster", POLICY, **guard)(cluster)
    altered(POLICY, "ip4.dst == 172.18.0.3", priority=30500)(cluster)
    with_vip(BALANCER, "172.18.0.3:30080", lambda _: ["10.16.0.5:80"])(cluster)
    cluster.run_northd()


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("part", range(PARTS))
def test_rows_that_change_no_flow_are_no_problem(cluster: ChangedCluster, part: int) -> None:
    """ovn-northd does not run, so the flows stay healthy. Any harm is then a wrong idea of what the objects specify."""
    healthy = cluster.database
    mutations = list(all_mutations(healthy))
    random.Random(0).shuffle(mutations)
    notes = 0
    for mutation in mutations[part::PARTS]:
        cluster.transact(*mutation.operations)
        found = differences_in(check_all_rows(cluster.session, reviews=True).problems)
        assert [(each.key, each.harm) for each in found if each.is_predicted and each.is_fault] == [], (
            mutation.kind
        )
        notes += any(isinstance(each, HarmlessDifference) for each in found)
        cluster.restore(healthy)
    assert notes > len(mutations) / PARTS / 2


@pytest.mark.flows
@pytest.mark.parametrize("tag", UNSEEN_TAGS)
def test_the_rows_of_an_unseen_version_are_one_note_without_advice(cluster: ChangedCluster, tag: str) -> None:
    write_rows_of_another_release(cluster)
    cluster.set_image_tag(tag)
    assert not problems(Status(shallow=True).run(cluster.session).findings)
    (note,) = about_rows(cluster)
    assert (note.key, note.severity, note.next_step) == (HarmlessDifference.key, Severity.INFO, "")
    assert (tag in note.effect) == (tag != "latest")
    assert {"prod/back", "ovn-cluster", "kube-ovn-worker"} <= set(note.facts["objects"])


@pytest.mark.flows
@pytest.mark.parametrize(
    "query",
    [
        Why("networkpolicy/prod/back"),
        TraceQuery(("prod/front-1", "prod/back-1", "tcp", "5432")),
        TraceQuery(("prod/front-1", "prod/back-1", "tcp", "81")),
        TraceQuery(("default/client", "172.18.0.3", "tcp", "22")),
    ],
    ids=["why", "allowed", "blocked", "node"],
)
def test_no_command_warns_of_harmless_rows(cluster: ChangedCluster, query: Why | TraceQuery) -> None:
    before = query.run(cluster.session)
    write_rows_of_another_release(cluster)
    after = query.run(cluster.session)
    assert after.ok == before.ok
    assert [each.key for each in problems(after.findings)] == [each.key for each in problems(before.findings)]


@pytest.mark.flows
@pytest.mark.parametrize("tag", UNSEEN_TAGS)
def test_real_drift_among_unknown_rows_is_a_problem_with_its_packet(
    cluster: ChangedCluster, tag: str
) -> None:
    cluster.set("Address_Set", "back.prod.ingress.allow.IPv4.0", addresses=["set", []])
    write_rows_of_another_release(cluster)
    cluster.set_image_tag(tag)
    faults = {each.key: each for each in problems(about_rows(cluster))}
    assert {name for each in faults.values() for name in each.facts["objects"]} == {"prod/back"}
    assert "TCP 5432 from prod/front-1 to prod/back-" in faults["drift.policy_too_closed"].evidence


def test_a_difference_is_not_checked_if_the_flows_cannot_be_read(cluster: ChangedCluster) -> None:
    def refuse(*_: object) -> None:
        raise ClusterError("timeout")

    cluster.delete("Port_Group", "back.prod")
    cluster.patches.setattr(review, "load_simulator", refuse)
    result = check_all_rows(cluster.session, reviews=True)
    assert {type(each) for each in result.problems} == {UntestedDifference}
    assert [each.is_error for each in uncompared(result)] == [True]


@pytest.mark.flows
def test_differences_beyond_the_limit_are_not_checked(cluster: ChangedCluster) -> None:
    write_rows_of_another_release(cluster)
    cluster.patches.setattr(review, "MAX_PACKETS", 1)
    result = check_all_rows(cluster.session, reviews=True)
    assert any(isinstance(each, UntestedDifference) for each in result.problems)
    assert [each.is_error for each in uncompared(result)][:1] == [False]


@pytest.mark.flows
def test_differences_beyond_the_limit_join_one_of_their_kind_that_shows_harm(cluster: ChangedCluster) -> None:
    for port in ("front-1.prod", "front-2.prod"):
        cluster.set("Logical_Switch_Port", port, port_security="02:00:00:00:be:ef")
    cluster.run_northd()
    cluster.patches.setattr(review, "MAX_PACKETS", 1)
    found = differences_in(check_all_rows(cluster.session, reviews=True).problems)
    assert sorted((each.key, bool(each.harm)) for each in found) == [
        ("drift.port_security", False),
        ("drift.port_security", True),
    ]


def block_dns_address(cluster: ChangedCluster) -> None:
    row = {"direction": "from-lport", "priority": 32000, "match": "ip4.dst == 10.96.0.10", "action": "drop"}
    cluster.insert("ACL", row, ("Logical_Switch", "ovn-default", "acls"))


@pytest.mark.flows
@pytest.mark.parametrize(
    ("change", "key", "receiver"),
    [
        (block_dns_address, "drift.acl_by_hand_drops", "svc/kube-system/kube-dns"),
        (with_vip(BALANCER, "10.18.0.2:80", lambda _: ["10.16.0.5:80"]), "drift.old_vip", "central/batch"),
    ],
    ids=["service blocked", "address taken"],
)
def test_harm_is_found_for_the_address_of_a_service_and_of_a_pod(
    cluster: ChangedCluster, change: Change, key: str, receiver: str
) -> None:
    change(cluster)
    cluster.run_northd()
    (fault,) = problems(about_rows(cluster))
    assert fault.key == key
    assert f" to {receiver} " in fault.evidence


@pytest.mark.flows
def test_the_acl_of_a_node_is_tested_with_a_pod_that_needs_it(cluster: ChangedCluster) -> None:
    altered("ACL", "ip4.dst == 172.18.0.3 && ip4.src == $node", priority=0)(cluster)
    cluster.run_northd()
    (fault,) = problems(about_rows(cluster))
    assert "from prod/front-1 to node/kube-ovn-worker is blocked" in fault.evidence


@pytest.mark.flows
def test_a_policy_that_rejects_what_it_forbids_does_no_harm(cluster: ChangedCluster) -> None:
    altered("ACL", 'inport == @front.prod && ip"', action="reject")(cluster)
    cluster.run_northd()
    assert [each.key for each in about_rows(cluster)] == [HarmlessDifference.key]


@pytest.mark.flows
def test_a_fault_in_one_peer_does_not_make_other_blocked_connections_faults(cluster: ChangedCluster) -> None:
    peers = cluster.row("Address_Set", "front.prod.egress.allow.IPv4.0")
    cluster.remove("Address_Set", peers["name"], "addresses", peers["addresses"][-1])
    cluster.run_northd()
    findings = Status(shallow=True).run(cluster.session).findings
    assert [each.key for each in problems(findings)] == ["drift.policy_too_closed", "unreachable.dns"]
