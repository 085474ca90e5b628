"""Next hops, exceptions of policies, router links and endpoint selection, each with one change to a saved cluster."""

from collections.abc import Iterator
from typing import Any

import pytest
from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.access.source import NETWORK_POLICIES, PODS, ExecResult
from ko_tui.backend.commands.status import row_evidence
from ko_tui.backend.commands.status.collect import collect_health
from ko_tui.backend.commands.status.row_evidence import with_evidence
from ko_tui.backend.commands.status.subjects import StatusScope
from ko_tui.backend.model.checks import check_all
from ko_tui.backend.model.facts.controller import controller_flags
from ko_tui.backend.model.facts.controller_flags import ControllerFlags
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.flows.openflow import DUMP_GROUPS
from ko_tui.backend.model.model import Model
from ko_tui.backend.network.gateways.routes import LogicalRouter, OwnHop, OwnHopOfPod
from ko_tui.backend.network.policies.explanations import overriding_exceptions
from ko_tui.backend.network.policies.peers import Peer
from ko_tui.backend.network.ports.rows import SharedAddress
from ko_tui.backend.paths.connection.endpoint_selection import hashed_fields
from ko_tui.backend.paths.connection.tracing import trace_request
from ko_tui.backend.paths.diagnosis.model import Diagnosis
from ko_tui.backend.paths.trace.request import parse_line
from ko_tui.ovn.output.listings import parse_groups
from tests.support.changed_model import changed_model
from tests.support.changed_rows import ChangedCluster
from tests.support.differences import row_differences, row_findings
from tests.support.folders import FIXTURES
from tests.support.policies import network_policy
from tests.support.saved import uncached

GROUPS = (FIXTURES / "gateways" / "groups.txt").read_text()
NODE_GROUP = "ovn.default.kube.ovn.worker_ip4"


@pytest.fixture(scope="module")
def shared() -> ChangedCluster:
    return ChangedCluster()


@pytest.fixture
def real(shared: ChangedCluster) -> Iterator[ChangedCluster]:
    yield shared
    shared.undo()


def diagnosis_of(session: Cluster, line: str) -> Diagnosis:
    return trace_request(session, parse_line(line)).diagnosis


def change_gets(session: Cluster, resource: object, change: Any) -> None:
    """Pass each object of a kind through ``change`` when it is read by name."""
    get = session.source.get

    def changed(kind: Any, namespace: str, name: str) -> KubeObject:
        item = get(kind, namespace, name)
        return change(item) if kind == resource else item

    session.source.get = changed  # type: ignore[method-assign,assignment]


def test_a_flow_to_the_routers_own_address_without_such_a_policy() -> None:
    flows = changed_model().rows("sb", "Logical_Flow", ("_uuid", "match", "actions")).value
    (flow,) = (row for row in flows if row["match"] == f"ip4.src == ${NODE_GROUP}")
    actions = "reg0 = 100.64.0.1;" + str(flow["actions"]).partition(";")[2]
    changed = changed_model(("sb", "Logical_Flow", str(flow["_uuid"]), {"actions": actions}))
    assert diagnosis_of(changed, "default/server 8.8.8.8 icmp").deciding.key == "own_hop"


def test_a_policy_to_the_routers_own_address_in_the_status(real: ChangedCluster) -> None:
    def own_hops() -> list[tuple[type, str]]:
        problems = check_all(Model(real.session), LogicalRouter).problems
        return [(type(problem), problem.hop) for problem in problems if isinstance(problem, OwnHop)]

    assert not own_hops()
    policy = {
        "priority": 29250,
        "match": "ip4.src == 10.16.0.8",
        "action": "reroute",
        "nexthops": "100.64.0.1",
    }
    real.insert("Logical_Router_Policy", policy, ("Logical_Router", "ovn-cluster", "policies"))
    assert own_hops() == [(OwnHopOfPod, "100.64.0.1")]


def test_a_pod_with_an_eip_does_not_belong_in_the_group_of_its_node() -> None:
    changed = changed_model(("sb", "Address_Set", NODE_GROUP, {"addresses": ["set", ["10.16.0.10"]]}))
    eip = {"ovn.kubernetes.io/eip": "203.0.113.199"}
    change_gets(
        changed,
        PODS,
        lambda pod: replace(pod, metadata=replace(pod.metadata, annotations={**pod.annotations, **eip})),
    )
    assert diagnosis_of(changed, "default/server 8.8.8.8 icmp").deciding.key == "no_pod_policy"


RULE = {"from": [{"ipBlock": {"cidr": "0.0.0.0/0", "except": ["10.16.0.0/16"]}}, {"namespaceSelector": {}}]}


@pytest.mark.parametrize(
    ("peer", "expected"),
    [
        (Peer(address="10.16.0.10", labels={}), [(1, "10.16.0.0/16")]),
        (Peer(address="10.17.0.10", labels={}), []),
        (Peer(address="10.16.0.10"), []),  # not a pod, so the exception is meant for it
    ],
)
def test_exceptions_that_contain_an_allowed_peer(peer: Peer, expected: list[tuple[int, str]]) -> None:
    assert list(overriding_exceptions(network_policy("prod", ingress=[RULE]), peer, "ingress")) == expected


@pytest.mark.parametrize("is_in_ovn", [True, False])
def test_an_exception_is_the_cause_only_if_ovn_applies_it_to_all_peers(is_in_ovn: bool) -> None:
    name, addresses = ("except", "10.16.0.0/16") if is_in_ovn else ("allow", "10.99.0.1")
    changed = changed_model(
        ("sb", "Address_Set", f"np1.prod.ingress.{name}.IPv4.0", {"addresses": addresses})
    )
    change_gets(
        changed, NETWORK_POLICIES, lambda policy: replace(policy, spec={**policy.spec, "ingress": [RULE]})
    )
    (cause,) = diagnosis_of(changed, "default/client 10.16.0.20 tcp 80").causes
    assert ("except 10.16.0.0/16" in cause.title) is is_in_ovn


def test_a_subnet_on_its_former_router_explains_its_shared_address(real: ChangedCluster) -> None:
    real.edit_object("Subnet", "ten-b-net", lambda subnet: subnet["spec"].update(vpc="ten-a"))
    real.set_south(
        "Port_Binding",
        'logical_port="b1.tenant-b"',
        mac="02:00:00:00:00:77 10.60.0.1",
        logical_port="other",
    )
    findings = collect_health(real.session, StatusScope(queried="none")).findings
    (finding,) = (item for item in findings if item.key == "drift.former_router")
    assert (finding.object, finding.facts["router"], finding.facts["vpc"]) == ("ten-b-net", "ten-b", "ten-a")
    assert [item.facts["caused_by"] for item in findings if item.key == SharedAddress.key] == [finding.key]


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    ("flag", "missing"), [(True, {"ovn-cluster-external", "external-ovn-cluster"}), (None, set())]
)
def test_the_external_port_of_the_default_vpc(
    real: ChangedCluster, flag: bool | None, missing: set[str]
) -> None:
    real.edit_object("Vpc", "ovn-cluster", lambda vpc: vpc["spec"].update(enableExternal=True))

    real.session.cache.get("controller flags", lambda: ControllerFlags(enable_eip_snat=flag))
    assert controller_flags(real.session).enable_eip_snat is flag
    assert {item.row for item in row_differences(real.session) if item.case == "external"} == missing


def missing_switch(real: ChangedCluster, monkeypatch: pytest.MonkeyPatch, error: str) -> Finding:
    monkeypatch.setattr(row_evidence, "controller_errors", lambda _: [error])
    real.edit_object("Subnet", "ten-b-net", lambda subnet: subnet["metadata"].update(name="net2"))
    findings = with_evidence(real.session, row_findings(real.session), row_differences(real.session))
    return next(item for item in findings if item.object == "net2")


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    ("error", "advises_restart"),
    [
        (
            '"Unhandled Error" err="error syncing add/update subnet \\"net2\\": namespace \'ns2\' is out of range to '
            'custom vpc \'vpc2\', requeuing" logger="UnhandledError"',
            False,
        ),
        ("failed to patch subnet net2", True),
    ],
)
def test_no_restart_is_advised_for_what_the_controller_retries(
    real: ChangedCluster, monkeypatch: pytest.MonkeyPatch, error: str, advises_restart: bool
) -> None:
    assert ("rollout restart" in missing_switch(real, monkeypatch, error).next_step) is advises_restart


def test_the_fields_that_the_groups_of_a_service_hash() -> None:
    groups = parse_groups(GROUPS)
    endpoints = max((group.backends for group in groups), key=len)
    upstream = parse_groups(GROUPS.replace("hash,fields=ip_src", "dp_hash"))
    assert hashed_fields(groups, endpoints) == ("ip_src",)
    assert not hashed_fields(upstream, endpoints) and not hashed_fields([*groups, *upstream], endpoints)
    assert not hashed_fields(groups, endpoints[1:])


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    ("method", "note"),
    [
        ("hash,fields=ip_src", "source_hash"),
        ("hash,fields(ip_src,ip_dst)", "source_hash"),
        ("hash,fields(ip_src,udp_src)", "random_endpoint"),
        ("dp_hash", "random_endpoint"),
    ],
)
def test_a_trace_notes_that_a_client_always_gets_the_same_endpoint(method: str, note: str) -> None:
    session = changed_model()
    source = uncached(session)
    saved = source._saved_result
    buckets = "".join(f",bucket=actions=ct(commit,nat(dst=10.16.0.{host}:53))" for host in (4, 5))
    groups = ExecResult(f"group_id=1,type=select,selection_method={method}{buckets}".encode(), b"", 0, 0.0)
    source._saved_result = lambda pod, argv: groups if argv == DUMP_GROUPS else saved(pod, argv)
    keys = {
        item.key for item in diagnosis_of(session, "default/client svc/kube-system/kube-dns udp 53").notes
    }
    assert keys & {"source_hash", "random_endpoint"} == {note}
