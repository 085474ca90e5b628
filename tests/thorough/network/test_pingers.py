"""Which lines of a pinger's log are a problem, and what explains it."""

import pytest

from ko_tui.backend.access.cluster.pods import CNI, ComponentNotFoundError
from ko_tui.backend.access.snapshot.source import demo_path
from ko_tui.backend.commands.status.connections import PodConnections, TargetCheck
from ko_tui.backend.commands.status.consequences import with_problems
from ko_tui.backend.commands.status.pingers import PingCount, nodes_losing_pings
from ko_tui.backend.commands.status.query import Status
from ko_tui.backend.commands.trace.query import TraceQuery
from ko_tui.backend.commands.why.query import Why
from ko_tui.backend.model.checks import check_subjects
from ko_tui.backend.model.facts.pingers import CURRENT_SECONDS
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.names.lookup import find_endpoint
from ko_tui.backend.model.outcome import Outcome
from ko_tui.backend.network.nodes.conditions import NotReady
from ko_tui.backend.network.nodes.pinger import PASSED_SECONDS, Isolated, PodUnreached
from ko_tui.backend.network.nodes.subject import NodeSubject
from ko_tui.backend.network.nodes.tunnels import WrongTunnelAddress
from ko_tui.backend.paths.connection.summary import ConnectionSummary
from ko_tui.backend.paths.faults import FlowEnd
from ko_tui.ovn.effects import Effect, Part
from ko_tui.ovn.reason import Reason
from tests.support.changed_rows import ChangedCluster
from tests.support.examples.nodes import NODE
from tests.support.examples.pingers import OTHERS, log, lose_pings, ping_to, pod_on
from tests.support.pinger_log import API_OK, DNS_OK, ping
from tests.unit.network.questions import POD, TO_POD, make, problem_types, traced


def test_what_is_not_a_problem(cluster: ChangedCluster) -> None:
    lost = ping_to(cluster, OTHERS[0])
    harmless = {
        "recovered": (lost, lost, ping_to(cluster, OTHERS[0], 0)),
        "some replies": (ping_to(cluster, OTHERS[0], 2),),
        "deleted pod": (ping("pod", "kube-ovn-pinger-gone", "10.16.0.5"),),
        "deleted node": (ping("node", "gone", "172.18.0.9"),),
        "no internet": (API_OK, DNS_OK, "failed to resolve dns example.org., no such host"),
    }
    for name, messages in harmless.items():
        log(cluster, *messages)
        assert not problem_types(cluster), name
    log(cluster, lost, age=CURRENT_SECONDS + 5)
    assert not problem_types(cluster)


def test_one_lost_ping_of_an_unfinished_round_is_a_problem_with_its_age(cluster: ChangedCluster) -> None:
    log(cluster, ping_to(cluster, OTHERS[0]), rounds=1, age=20)
    (problem,) = check_subjects(Model(cluster.session), [NodeSubject.named(NODE)]).problems
    assert (type(problem), problem.age) == (PodUnreached, 20)
    assert list(nodes_losing_pings(cluster.session, [NODE, *OTHERS])) == [OTHERS[0]]


@pytest.mark.parametrize(("age", "problems"), [(5, []), (30, [PodUnreached])])
def test_only_a_later_reply_refutes_one_lost_ping(
    cluster: ChangedCluster, age: int, problems: list[type]
) -> None:
    log(cluster, ping_to(cluster, OTHERS[0]), rounds=1, age=20)
    log(cluster, ping_to(cluster, NODE, 0), node=OTHERS[0], age=age)
    assert problem_types(cluster) == problems


@pytest.mark.parametrize(
    ("lost", "age", "outcome"),
    [(0, 5, "allowed"), (0, PASSED_SECONDS + 5, "allowed"), (3, 5, "not_checked")],
)
def test_the_last_ping_decides_about_the_wire(lost: int, age: int, outcome: str) -> None:
    cluster = ChangedCluster(str(demo_path()), keeps_connections=True)
    log(cluster, ping_to(cluster, "kube-ovn-worker", lost), rounds=1, age=age)
    result = TraceQuery(("default/client", "prod/api-6b9f7", "tcp", "80")).run(cluster.session)
    (wire,) = (hop for hop in result.paths[0].request if hop.part is Part.WIRE)
    assert (result.outcome, f"{age} s" in wire.text) == (outcome, age < PASSED_SECONDS)
    assert result.trace.is_whole is (age < PASSED_SECONDS and not lost)


def test_failure_concerns_only_its_two_nodes(cluster: ChangedCluster) -> None:
    before = traced(cluster, TO_POD)
    lose_pings(cluster, OTHERS[1:])
    assert problem_types(cluster) == [PodUnreached]
    assert traced(cluster, TO_POD) == before


def test_failures_are_below_their_cause_and_blame_one_node(cluster: ChangedCluster) -> None:
    def causes() -> dict[str, tuple[str | None, bool]]:
        status = Status().run(cluster.session)
        assert status.health.working_nodes() == set(OTHERS)
        losses = (finding for finding in status.findings if finding.key.startswith("pinger."))
        return {loss.key: (loss.facts.get("caused_by"), "traced" in loss.facts) for loss in losses}

    lose_pings(cluster)
    for node in OTHERS:
        lose_pings(cluster, (NODE,), node)
    assert causes() == {Isolated.key: (None, True), PodUnreached.key: (Isolated.key, False)}
    make(cluster, WrongTunnelAddress)
    assert set(causes().values()) == {(WrongTunnelAddress.key, False)}


def test_status_counts_only_what_a_pinger_has_tested(cluster: ChangedCluster) -> None:
    log(cluster, API_OK, ping_to(cluster, OTHERS[0]), DNS_OK)
    counts = {"pod": PingCount(0, 1), "dns": PingCount(1, 1), "api": PingCount(1, 1)}
    assert Status().run(cluster.session).pings == counts


def test_missing_cni_pod_is_not_called_open_vswitch(cluster: ChangedCluster) -> None:
    cluster.delete_object("Pod", pod_on(cluster, NODE, CNI).key)
    with pytest.raises(ComponentNotFoundError, match=CNI):
        cluster.session.cni(NODE)


def test_pod_may_keep_its_network_without_its_kubelet(cluster: ChangedCluster) -> None:
    make(cluster, NotReady)
    why = Why(POD).run(cluster.session)
    assert NotReady.key in [finding.key for finding in why.findings]
    assert "has no network" not in str(why)


def test_replies_do_not_count_once_a_pinger_cannot_list_its_peers(cluster: ChangedCluster) -> None:
    """Without a tunnel to the API server, the pinger of Kube-OVN 1.16.2 sends no pings, and so logs no lost ones."""
    log(cluster, ping_to(cluster, OTHERS[0], lost=0), "failed to list peer pods: i/o timeout", DNS_OK)
    assert Status().run(cluster.session).pings == {"dns": PingCount(1, 1)}


def test_lost_pings_to_a_node_follow_from_those_to_its_pod(cluster: ChangedCluster) -> None:
    log(cluster, ping_to(cluster, OTHERS[0]), ping("node", OTHERS[0], "172.18.0.3"))
    findings = {finding.key: finding for finding in Status().run(cluster.session).findings}
    assert findings["pinger.node"].facts["caused_by"] == PodUnreached.key


def test_lost_pings_are_not_the_cause_of_a_loss_in_the_flows(cluster: ChangedCluster) -> None:
    log(cluster, ping("node", OTHERS[0], "172.18.0.3"))
    problems = check_subjects(Model(cluster.session), [NodeSubject.named(NODE)])
    ends = (find_endpoint(cluster.session, "default/web-1", ""),)
    loss = ConnectionSummary(Outcome.FAILS, FlowEnd(Reason.NO_BACKEND, "", Effect.STOPS), suspects=ends)
    connections = PodConnections([TargetCheck("dns", {"default/web-1": loss})])
    assert problems.problems and with_problems(connections, problems) == connections
