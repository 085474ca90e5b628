"""A cause, a note on the path, a date and a recent change each need evidence."""

from collections.abc import Iterator
from contextlib import closing
from typing import Any

import pytest
import time_machine
from msgspec.structs import replace

from ko_tui.backend.access.cluster.question import question
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.commands.pod_states.port_states import EndpointChecks
from ko_tui.backend.commands.status.query import Status
from ko_tui.backend.commands.status.subjects import StatusScope, check_scope
from ko_tui.backend.commands.trace.query import TraceQuery
from ko_tui.backend.commands.trace.recent_changes import RecentChange, with_changes
from ko_tui.backend.commands.why.query import Why
from ko_tui.backend.model.checks import CheckResult
from ko_tui.backend.model.dependencies import dependencies
from ko_tui.backend.model.facts.clock import cluster_now
from ko_tui.backend.model.finding import Finding, is_consequence
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.unread import UnreadError
from ko_tui.backend.network.control_plane.controller import controller_leases
from ko_tui.backend.network.gateways import routes
from ko_tui.backend.network.nodes.conditions import NotReady
from ko_tui.backend.network.objects.references import BrokenPodReference
from ko_tui.backend.network.objects.subject import ObjectSettings
from ko_tui.backend.network.ports.binding import Unexplained
from ko_tui.backend.network.ports.interface import InterfaceDown
from ko_tui.backend.paths.diagnosis.model import CauseOf
from ko_tui.backend.paths.diagnosis.service_rules import SwitchVip
from ko_tui.backend.paths.hops import Hop
from ko_tui.backend.paths.trace.neighbour import UnresolvedNextHop
from ko_tui.errors import ClusterError
from ko_tui.ovn.effects import Basis, Effect, Part
from ko_tui.util.escaping import utc_time
from tests.support.changed_model import changed_model
from tests.support.changed_rows import ChangedCluster
from tests.support.examples.nodes import NODE, repeat_error
from tests.support.faults_for_tests import AnyFault
from tests.support.problem_examples import ESTABLISHED
from tests.unit.network.questions import FROM_POD, POD, checked, fail_commands, make
from tests.unit.outputs.recording import NOW

_MISROUTED = "default/web-0 svc/kube-system/kube-dns udp 53"  # by a policy route of the default Vpc


@pytest.fixture(autouse=True, scope="module")
def fixed_time() -> Iterator[None]:
    with time_machine.travel(NOW, tick=False):
        yield


def ask(cluster: ChangedCluster, query: Any) -> Any:
    with question():
        return query.run(cluster.session)


def trace(cluster: ChangedCluster, line: str) -> Any:
    return ask(cluster, TraceQuery(tuple(line.split())))


def edit(cluster: ChangedCluster, kind: str, key: str, part: str = "spec") -> None:
    """Record that the manager ``editor`` has just written a part of an object."""
    time = utc_time(cluster_now(cluster.session) - 1)
    write = {"manager": "editor", "time": time, "fieldsV1": {f"f:{part}": {}}}
    cluster.patch_object(kind, key, metadata={**ESTABLISHED, "managedFields": [write]})


def edited(findings: list[Finding]) -> list[str]:
    return [each.title for each in findings if each.key == RecentChange.key and "editor" in each.title]


def test_a_node_that_responds_is_not_the_cause_of_a_down_interface(cluster: ChangedCluster) -> None:
    make(cluster, NotReady, InterfaceDown)
    first, *notes = trace(cluster, FROM_POD).findings
    assert first.key == InterfaceDown.key and not any(note.detail(CauseOf) for note in notes)
    assert NotReady.key in {note.key for note in notes}
    assert ask(cluster, Why(POD)).findings[0].key == InterfaceDown.key


@pytest.mark.parametrize("responds", [False, True])
def test_an_unbound_port_follows_only_from_a_node_that_does_not_respond(
    cluster: ChangedCluster, responds: bool
) -> None:
    make(cluster, NotReady)
    cluster.set_south("Port_Binding", "logical_port=web-1.default", chassis=["set", []])
    if not responds:
        fail_commands(cluster, ".", ClusterError("timeout"))
    result = checked(cluster)
    (unbound,) = (problem for problem in result.problems if problem.key == Unexplained.key)
    assert isinstance(result.causes.get(unbound), NotReady) != responds


def test_the_reason_for_a_lost_connection_precedes_a_problem_of_the_node(cluster: ChangedCluster) -> None:
    make(cluster, NotReady)
    keys = [finding.key for finding in ask(cluster, Why("default/web-0")).findings]
    assert keys.index("connection.dns") < keys.index(NotReady.key)


def test_a_broken_peering_is_not_on_a_path_inside_the_vpc(cluster: ChangedCluster) -> None:
    for name, peers in (("ovn-cluster", ["vpc2"]), ("vpc2", ["ovn-cluster", "gone"])):
        peerings = [{"remoteVpc": peer, "localConnectIP": "169.254.0.1/30"} for peer in peers]
        cluster.patch_object("Vpc", name, metadata=ESTABLISHED, spec={"vpcPeerings": peerings})
    make(cluster, InterfaceDown)
    result = trace(cluster, f"{POD} svc/kube-system/kube-dns udp 53")
    assert not {"drift.vpc", "object.reference"} & {finding.key for finding in result.findings}
    assert result.trace.diagnosis.next_steps[0].finding.key == InterfaceDown.key


def test_an_object_does_not_depend_on_the_vpc_of_its_external_subnet(cluster: ChangedCluster) -> None:
    cluster.add_object("OvnEip", {"metadata": {"name": "out"}, "spec": {"externalSubnet": "external"}})
    kinds = {kind for kind, _ in dependencies(Model(cluster.session), [("OvnEip", "out")])}
    assert "ProviderNetwork" in kinds and "Vpc" not in kinds


def test_the_state_of_an_object_precedes_a_problem_without_effect_on_it(cluster: ChangedCluster) -> None:
    cluster.patch_object("Vpc", "vpc2", metadata=ESTABLISHED, spec={"defaultSubnet": "gone"})
    cluster.add_object("Vip", {"metadata": {"name": "old"}, "spec": {"subnet": "vpc2-net"}})
    cluster.patch_object("Vip", "old", metadata={"deletionTimestamp": utc_time(cluster_now(cluster.session))})
    result = ask(cluster, Why("vip/old"))
    assert result.findings[0].key == "object.deleting"
    assert "object.reference" in {problem.key for problem in result.view.other_problems}


@pytest.mark.parametrize(
    ("line", "kind", "name", "is_listed"),
    [
        (_MISROUTED, "Vpc", "ovn-cluster", True),
        (_MISROUTED, "Node", NODE, False),
        ("default/server default/dhcp-pod icmp", "Vpc", "ovn-cluster", False),
        ("default/server prod/api-6b9f7 tcp 80", "NetworkPolicy", "prod/np1", True),
        ("default/server prod/api-6b9f7 tcp 80", "Namespace", "default", True),
        ("default/server prod/api-6b9f7 tcp 80", "Subnet", "ovn-default", False),
        ("default/server prod/db-0 tcp 80", "SecurityGroup", "sg1", True),
        ("default/server prod/db-0 tcp 80", "Namespace", "default", False),
    ],
)
def test_a_change_is_listed_if_its_object_decides_a_loss(
    cluster: ChangedCluster, line: str, kind: str, name: str, is_listed: bool
) -> None:
    edit(cluster, kind, name)
    assert bool(edited(trace(cluster, line).findings)) == is_listed


def test_a_cluster_ip_that_a_route_sends_out_fails_although_the_arp_cache_is_empty() -> None:
    with closing(changed_model()) as session:
        report = TraceQuery(("default/web-0", "svc/default/kubernetes", "tcp", "443")).run(session)
    assert (report.outcome, report.reason) == ("fails", "not_balanced")
    assert {"route", UnresolvedNextHop.key} <= {finding.key for finding in report.findings}


def test_a_failure_without_a_cause_has_the_changes_of_the_whole_path(cluster: ChangedCluster) -> None:
    edit(cluster, "Vlan", "vlan100")
    edit(cluster, "Vpc", "vpc2")
    allowed = trace(cluster, "default/underlay 8.8.8.8 tcp 443")
    assert not edited(allowed.findings)
    loss = Hop.of(
        Part.PROBE, "", Finding.of(AnyFault("probe.failed", "lost", Effect.STOPS)), basis=Basis.OBSERVED
    )
    with question():
        failed = with_changes(cluster.session, replace(allowed.trace, attempts=(loss,)))
    (title,) = edited(failed.diagnosis.findings)
    assert "Vlan vlan100" in title


@pytest.mark.parametrize(("part", "is_new"), [("spec", True), ("metadata", False)])
def test_a_label_does_not_make_a_problem_new(cluster: ChangedCluster, part: str, is_new: bool) -> None:
    edit(cluster, "Vpc", "ovn-cluster", part)
    roots = [each for each in ask(cluster, Status()).health.findings if not is_consequence(each)]
    assert [each.key for each in roots if "new_since" in each.facts] == ["unreachable.dns"] * is_new


@pytest.mark.parametrize(("minutes", "is_listed"), [((0, 0), False), ((1, 0, 0), True)])
def test_an_error_about_a_ready_object_counts_only_if_it_repeats(
    cluster: ChangedCluster, minutes: tuple[int, ...], is_listed: bool
) -> None:
    ready = {"conditions": [{"type": "Ready", "status": "True"}]}
    cluster.patch_object("Subnet", "vlan100", metadata={**ESTABLISHED, "managedFields": []}, status=ready)
    (lease,) = controller_leases(Model(cluster.session))
    repeat_error(cluster, lease.holder, 'error syncing add/update subnet "vlan100": vlan not ready', minutes)
    assert ("log.known" in {each.key for each in ask(cluster, Why("subnet/vlan100")).findings}) == is_listed


def test_a_nat_rule_cannot_point_to_a_switch_lb_rule(cluster: ChangedCluster) -> None:
    cluster.add_object("SwitchLBRule", {"metadata": {"name": "back"}, "spec": {"vip": "10.16.0.200"}})
    for flow in cluster.session.database("sb").table("Logical_Flow").containing("ct_dnat(10.16.0.12)"):
        cluster.set_south("Logical_Flow", f"_uuid={flow['_uuid']}", actions="ct_dnat(10.16.0.200);")
    result = trace(cluster, "203.0.113.1 203.0.113.10 tcp 8080")
    assert (result.ok, result.reason, result.findings[0].cause.name) == (False, SwitchVip.key, "back")


def test_a_lost_reply_names_the_load_balancer_that_redirects_it(cluster: ChangedCluster) -> None:
    gateway = cluster.south_row("Chassis", "hostname=kube-ovn-worker")["_uuid"]
    cluster.set_south("Port_Binding", "logical_port=cr-ovn-cluster-external", chassis=["uuid", gateway])
    balancer = cluster.row("Load_Balancer", "cluster-tcp-loadbalancer")
    (usual,) = cluster.session.database("sb").find(
        "Logical_Flow", (), ["priority=50", 'actions="outport = \\"cr-ovn-cluster-external\\"; next;"']
    )
    cluster.insert_south(
        "Logical_Flow",
        **{column: usual[column] for column in ("pipeline", "table_id", "actions")},
        priority=200,
        match='ip4 && ((ip4.src == 10.16.0.12 && tcp.src == 8080)) && outport == "ovn-cluster-external"',
        logical_datapath=["uuid", usual["logical_datapath"]],
        external_ids=["map", [["stage-name", "lr_in_gw_redirect"], ["stage-hint", balancer["_uuid"][:8]]]],
    )
    (cause,) = trace(cluster, "203.0.113.1 203.0.113.10 tcp 8080").trace.diagnosis.causes
    assert cause.key == "redirected_reply" and balancer["name"] in cause.title


@pytest.mark.parametrize(("node", "is_listed"), [(NODE, True), ("kube-ovn-worker", False)])
def test_a_node_has_only_the_problems_of_its_own_pods(
    cluster: ChangedCluster, node: str, is_listed: bool
) -> None:
    annotations = {"k8s.v1.cni.cncf.io/networks": "gone"}
    cluster.patch_object("Pod", POD, metadata={**ESTABLISHED, "annotations": annotations})
    with question():
        problems = check_scope(Model(cluster.session), StatusScope(nodes=[node])).problems
    assert any(isinstance(problem, BrokenPodReference) for problem in problems) == is_listed


def test_a_failed_read_of_an_extra_check_is_reported(cluster: ChangedCluster) -> None:
    error = UnreadError("refused", is_error=True, source="Event")
    result = CheckResult(unread={ObjectSettings.named(Pod, POD): [error]})
    assert EndpointChecks(result).failure is not None


def test_a_trace_that_fails_notes_a_failed_read_of_a_check(cluster: ChangedCluster) -> None:
    def refuse(*_: object) -> None:
        raise ClusterError("refused")

    cluster.patches.setattr(routes, "_faulty_routes", refuse)
    assert "unread" in {finding.key for finding in trace(cluster, _MISROUTED).findings}
