"""Policies, security groups and ACLs, in a cluster of the real controller with one row removed or altered."""

from collections.abc import Callable
from typing import Any

import pytest

from ko_tui.backend.access.objects import KubeObject, Metadata
from ko_tui.backend.model import model as state
from ko_tui.backend.model.checks import CheckResult
from ko_tui.backend.model.findings import cluster_findings
from ko_tui.backend.model.row_subjects import uncompared
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.network.endpoint_problems import EndpointProblems
from ko_tui.backend.network.policies.rows import LOGGED_ACTIONS_ANNOTATION
from ko_tui.backend.network.policies.written_rows.differences import _advice
from ko_tui.backend.paths.connection.tracing import trace_one_path
from ko_tui.backend.paths.diagnosis.wording import worded
from ko_tui.backend.paths.trace.plan import make_plan
from ko_tui.backend.paths.trace.request import check_request, parse_words
from ko_tui.ovn.effects import Effect
from ko_tui.ovn.explain.model import ExplainedTrace
from ko_tui.ovn.output.trace_model import Trace
from ko_tui.ovn.verdict import Verdict
from ko_tui.render.trace.verdict import verdict_line
from tests.support.changed_rows import ChangedCluster
from tests.support.differences import check_all_rows, row_differences, row_findings
from tests.support.saved import uncached
from tests.support.sources import reach_all

WEB = "web.from.pay.shop"
PEERS = f"{WEB}.ingress.allow.IPv4.0"
WEB_PODS = ["shop/web-1", "shop/web-2"]
DENY_ALL = "ovn.sg.kubeovn_deny_all"
POLICY = "shop/web-from-pay"
Change = Callable[[ChangedCluster], object]


@pytest.fixture(scope="module")
def shared_cluster() -> ChangedCluster:
    return ChangedCluster()


@pytest.fixture
def cluster(shared_cluster: ChangedCluster) -> Any:
    """The cluster, whose databases are restored afterwards. Each comparison but the first is incremental."""
    source = uncached(shared_cluster.session)
    databases = {name: source.database(name) for name in ("nb", "sb")}
    yield shared_cluster
    source._databases.update(databases)
    shared_cluster.transact()


def port(cluster: ChangedCluster, name: str) -> list[str]:
    return ["uuid", cluster.row("Logical_Switch_Port", name)["_uuid"]]


def acl(cluster: ChangedCluster, text: str) -> str:
    """Return the UUID of the first ACL whose match ends with a text."""
    return str(
        next(row for row in cluster.database.table("ACL").rows() if row["match"].endswith(text))["_uuid"]
    )


def by_hand(cluster: ChangedCluster, action: str, match: str) -> str:
    row = {"direction": "to-lport", "priority": 5000, "match": match, "action": action}
    return cluster.insert("ACL", row, ("Logical_Switch", "ovn-default", "acls"))


def faults(cluster: ChangedCluster) -> list[tuple[str, str, list[str]]]:
    drift = row_differences(cluster.session)  # the snapshot was saved soon after its policies were created
    findings = cluster_findings(drift, {}, "kube-system")
    return [
        (finding.key.removeprefix("drift."), finding.object, finding.facts["affected"])
        for finding in findings
        if finding.severity is not Severity.INFO
    ]


CHANGES: dict[str, tuple[Change, str, str, list[str]]] = {
    "no group": (lambda c: c.delete("Port_Group", WEB), "policy_not_in_force", POLICY, WEB_PODS),
    "no ACLs": (
        lambda c: c.set("Port_Group", WEB, acls=["set", []]),
        "policy_not_in_force",
        POLICY,
        WEB_PODS,
    ),
    "no drop": (lambda c: c.delete("ACL", acl(c, f"@{WEB} && ip")), "policy_not_in_force", POLICY, WEB_PODS),
    "no allow": (
        lambda c: c.delete("ACL", acl(c, f"{WEB}.ingress.except.IPv4.0 && tcp.dst == 8080")),
        "policy_too_closed",
        POLICY,
        WEB_PODS,
    ),
    "priority": (
        lambda c: c.set("ACL", acl(c, f"@{WEB} && ip"), priority=2002),
        "policy_altered",
        POLICY,
        WEB_PODS,
    ),
    "missing member": (
        lambda c: c.remove("Port_Group", WEB, "ports", port(c, "web-1.shop")),
        "policy_not_in_force",
        POLICY,
        ["shop/web-1"],
    ),
    "stale member": (
        lambda c: c.add("Port_Group", WEB, "ports", port(c, "multi.shop")),
        "policy_stale_member",
        POLICY,
        ["shop/multi"],
    ),
    "missing peer": (
        lambda c: c.remove("Address_Set", PEERS, "addresses", "10.16.0.10"),
        "policy_too_closed",
        POLICY,
        ["pay-ments/api"],
    ),
    "stale peer": (
        lambda c: c.add("Address_Set", PEERS, "addresses", "10.16.0.5"),
        "policy_too_open",
        POLICY,
        ["default/client"],
    ),
    "no exceptions": (
        lambda c: c.delete("Address_Set", f"{WEB}.ingress.except.IPv4.0"),
        "policy_too_closed",
        POLICY,
        WEB_PODS,
    ),
    "denied peer": (
        lambda c: c.delete("Address_Set", "no.batch.ingress.0.deny.batch.IPv4"),
        "policy_too_open",
        "no-batch",
        ["shop/legacy"],
    ),
    "cluster policy": (
        lambda c: c.set("Port_Group", "canary.guard", ports=["set", []]),
        "policy_not_in_force",
        "canary-guard",
        ["shop/canary"],
    ),
    "only cluster policy": (
        lambda c: c.delete("Port_Group", "no.batch"),
        "policy_not_in_force",
        "no-batch",
        ["shop/legacy"],
    ),
    "group rule": (
        lambda c: c.delete("ACL", acl(c, "tcp.dst <= 5432")),
        "policy_too_closed",
        "sg-db",
        ["pay-ments/db"],
    ),
    "group's DHCP": (
        lambda c: c.delete("ACL", acl(c, "udp.dst == 68 && ip4")),
        "policy_incomplete",
        "sg-db",
        ["pay-ments/db"],
    ),
    "group without ACLs": (
        lambda c: c.set("Port_Group", "ovn.sg.sg.db", acls=["set", []]),
        "policy_too_closed",
        "sg-db",
        ["pay-ments/db"],
    ),
    "not in its group": (
        lambda c: c.set("Port_Group", "ovn.sg.sg.db", ports=["set", []]),
        "policy_too_closed",
        "sg-db",
        ["pay-ments/db"],
    ),
    "not denied": (
        lambda c: c.set("Port_Group", DENY_ALL, ports=["set", []]),
        "policy_not_in_force",
        "sg-db",
        ["pay-ments/db"],
    ),
    "denied": (
        lambda c: c.add("Port_Group", DENY_ALL, "ports", port(c, "client.default")),
        "deny_all_member",
        "default/client",
        ["default/client"],
    ),
    "private": (
        lambda c: c.delete("ACL", acl(c, "ip4.src == 100.64.0.0/16")),
        "policy_too_closed",
        "priv-net",
        ["priv/vault"],
    ),
    "node": (
        lambda c: c.delete("ACL", acl(c, "dst == $node.kube.ovn.worker2_ip4")),
        "node_acls",
        "kube-ovn-worker2",
        ["9lives/cat", "shop/canary", "shop/web-2"],
    ),
}


@pytest.mark.sample(cases=8)
@pytest.mark.parametrize("name", CHANGES)
def test_a_changed_row_names_its_owner_and_pods(cluster: ChangedCluster, name: str) -> None:
    change, *fault = CHANGES[name]
    assert faults(cluster) == []
    change(cluster)
    assert faults(cluster) == [tuple(fault)]


def test_a_peer_address_that_no_pod_has_is_listed_but_no_fault(cluster: ChangedCluster) -> None:
    cluster.add("Address_Set", PEERS, "addresses", "10.16.9.9")
    (stale,) = (item for item in row_differences(cluster.session) if item.table == "Address_Set")
    assert (stale.key, stale.owner.path, stale.affected) == ("drift.policy_stale_address", POLICY, WEB_PODS)
    assert faults(cluster) == []


@pytest.mark.parametrize(
    ("action", "match", "key", "pods"),
    [
        ("drop", "ip4.dst == 10.16.0.14 && udp.dst == 53", "acl_by_hand_drops", ["kube-system/coredns-1"]),
        ("allow", 'outport == "web-1.shop" && tcp', "acl_by_hand_allows", ["shop/web-1"]),
        ("allow", "ip4.dst == 10.16.0.5", "policy_rows_by_hand", []),
    ],
)
def test_an_acl_made_by_hand_is_a_fault_by_its_effect(
    cluster: ChangedCluster, action: str, match: str, key: str, pods: list[str]
) -> None:
    uuid = by_hand(cluster, action, match)
    (difference,) = (item for item in row_differences(cluster.session) if item.table == "ACL")
    assert (difference.key, difference.owner.uuid, difference.affected) == (f"drift.{key}", uuid, pods)


@pytest.mark.parametrize(
    ("match", "pods"), [("ip4.src == 192.0.2.66", []), ("ip4.dst == 10.16.0.14", ["kube-system/coredns-1"])]
)
def test_a_drop_made_by_hand_marks_only_the_pods_that_it_singles_out(
    cluster: ChangedCluster, match: str, pods: list[str]
) -> None:
    by_hand(cluster, "drop", match)
    differences = [item for item in row_differences(cluster.session) if item.table == "ACL"]
    assert len(differences) == 1
    problems = EndpointProblems(CheckResult([*differences]))
    assert [end.key for end in cluster.session.inventory().endpoints if problems.own(end)] == pods


def test_the_rows_of_a_deleted_policy() -> None:
    cluster = ChangedCluster()
    cluster.delete_object("NetworkPolicy", POLICY)
    assert faults(cluster) == [("deleted_policy", POLICY, WEB_PODS)]
    cluster.delete("Port_Group", WEB)
    assert faults(cluster) == []
    assert "drift.deleted_policy_rows" in {item.key for item in row_differences(cluster.session)}


def set_in_both(cluster: ChangedCluster, name: str, addresses: list[str]) -> None:
    """Set the peers of a rule, and copy them to the southbound database as ovn-northd does."""
    source = uncached(cluster.session)
    (row,) = source.database("sb").find("Address_Set", ("_uuid",), record=name)
    copied = {"name": name, "addresses": ["set", addresses]}
    source._databases["sb"] = source.database("sb").changed([("Address_Set", row["_uuid"], copied)])
    cluster.set("Address_Set", name, addresses=["set", addresses])


def test_traces_name_a_stale_peer_and_a_missing_one(cluster: ChangedCluster) -> None:
    set_in_both(cluster, "np1.only.dns.9lives.egress.allow.IPv4.0", [])
    set_in_both(cluster, PEERS, ["10.16.0.5", "10.16.0.11"])
    session = cluster.session
    requests = {
        source: check_request(parse_words([source, "shop/web-1", "tcp", "8080"]))
        for source in ("default/client", "pay-ments/api", "pay-ments/db", "shop/multi")
    }
    stale, missing, allowed, blocked = (
        trace_one_path(session, make_plan(session, request)).diagnosis for request in requests.values()
    )
    assert (stale.verdict, missing.verdict) == (Effect.PASSES, Effect.BLOCKS)
    assert [note.key for note in stale.notes] == ["drift.policy_too_open"]
    flows = ExplainedTrace(Trace(""), Verdict.DELIVERED, "")
    assert [verdict_line(worded(flows, result, result.hop))[0][1] for result in (stale, allowed)] == [
        "warn",
        "accent",
    ]
    assert [cause.key for cause in missing.causes] == ["drift.policy_too_closed"]
    assert (allowed.notes, [cause.key for cause in blocked.causes]) == ([], ["network_policy"])
    to_dns = check_request(parse_words(["9lives/cat", "svc/kube-system/kube-dns", "udp", "53"]))
    (cause,) = trace_one_path(session, make_plan(session, to_dns)).diagnosis.causes
    assert cause.key == "drift.policy_too_closed"

    results = reach_all(session, requests["shop/multi"])
    assert (results["default/client"].works, results["default/client"].key) == (
        True,
        "drift.policy_too_open",
    )
    assert results["pay-ments/api"].is_lost and not results["pay-ments/api"].is_intended
    assert [key for key, result in results.items() if PEERS in result.why] == [
        "pay-ments/api",
        "default/client",
    ]


def test_a_trace_that_follows_the_policies_compares_no_rows(
    cluster: ChangedCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    for module in (
        "trace.next_hop",
        "diagnosis.routing_subjects",
        "diagnosis.unused_rows",
        "diagnosis.acl_passages",
    ):
        monkeypatch.setattr(f"ko_tui.backend.paths.{module}.check_rows_of", pytest.fail)
    for line in (
        "pay-ments/api svc/shop/web tcp 80",
        "9lives/cat svc/kube-system/kube-dns udp 53",
        "central/batch shop/legacy",
        "default/client pay-ments/db tcp 5432",
    ):
        trace_one_path(cluster.session, make_plan(cluster.session, check_request(parse_words(line.split()))))


def test_an_old_release_marks_the_groups_of_nodes_as_policies(
    cluster: ChangedCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(state, "controller_image", lambda _: "kube-ovn:v1.13.0")
    for name in ("node.kube.ovn.worker", "ovn.default.kube.ovn.worker"):
        mark = cluster.row("Port_Group", name)["external_ids"]["np"]
        cluster.set("Port_Group", name, external_ids=["map", [["np", mark]]])
    drift = row_differences(cluster.session)
    assert not [item for item in drift if item.key.startswith("drift.deleted_policy")]
    assert "ACL" in {item.kind for item in uncompared(check_all_rows(cluster.session))}


def test_the_advice_for_an_admin_policy_keeps_only_known_logged_actions() -> None:
    metadata = Metadata(name="bank", annotations={LOGGED_ACTIONS_ANNOTATION: "pass,other words,drop,17"})
    advice = _advice("AdminNetworkPolicy", KubeObject(metadata=metadata), "kube-system")
    assert advice.endswith(f" {LOGGED_ACTIONS_ANNOTATION}=drop,pass,$(date +%s)")


def test_a_restart_is_not_the_advice_for_a_deleted_admin_policy(cluster: ChangedCluster) -> None:
    cluster.set("Port_Group", WEB, external_ids=["map", [["anp", "gone"]]])
    findings = row_findings(cluster.session)
    (finding,) = (finding for finding in findings if finding.key == "drift.deleted_policy")
    assert f"pg-del {cluster.row('Port_Group', WEB)['_uuid']}" in finding.next_step


def test_policy_that_does_not_decode_is_unknown(
    cluster: ChangedCluster, request: pytest.FixtureRequest
) -> None:
    request.addfinalizer(cluster.undo)
    cluster.edit_object("NetworkPolicy", POLICY, lambda item: item["spec"].update(ingress=7))
    session = cluster.session
    assert not faults(cluster)
    assert any(POLICY in item.reason and item.is_error for item in uncompared(check_all_rows(session)))
    plan = make_plan(session, check_request(parse_words(["pay-ments/api", WEB_PODS[0], "tcp", "80"])))
    findings = trace_one_path(session, plan).diagnosis.findings
    assert Severity.UNKNOWN in {finding.severity for finding in findings}
