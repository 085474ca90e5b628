"""What a change would do, on the bundled cluster."""

from __future__ import annotations

import json
import shutil
from collections.abc import Sequence
from pathlib import Path

import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.source import NETWORK_POLICIES, SECURITY_GROUPS, SERVICES, ForbiddenError, Resource
from ko_tui.backend.commands.what_if.ovn_copy import OvnCopy
from ko_tui.backend.commands.what_if.plan import as_applied
from ko_tui.backend.commands.what_if.trial import kube_ovn_release, prepare_change
from ko_tui.backend.commands.what_if.writers import WRITERS
from ko_tui.backend.model.finding import Finding, Severity
from ko_tui.backend.network.writers.manifests import ObjectManifest, UnsupportedChangeError, read_manifests
from ko_tui.backend.network.writers.northbound import NorthboundTransaction
from ko_tui.backend.network.writers.notes import missing_object_notes
from ko_tui.backend.paths.reach.comparison import Effect, NetworkComparison, comparable_endpoints, compare
from ko_tui.backend.paths.reach.network_state import NetworkState
from ko_tui.backend.paths.reach.port_ranges import PortRange
from ko_tui.cli.entry import main
from ko_tui.ovn.ovsdb.database import Database
from ko_tui.ovn.packet import Protocol
from ko_tui.render.lines import plain
from ko_tui.render.what_if import comparison_lines
from tests.support.changed_model import changed_model, model_with_early_drop
from tests.support.saved import ON_MODEL
from tests.support.what_if import GROUP, model, told_of

pytestmark = pytest.mark.sweep

__all__ = ["model"]


def compared(model: Cluster, changed: Database, keys: Sequence[str]) -> NetworkComparison:
    inventory = model.inventory()
    saved = model.source.database  # type: ignore[attr-defined]
    before = NetworkState(model, inventory, {"nb": saved("nb"), "sb": saved("sb")})
    after = NetworkState(model, inventory, {"nb": saved("nb"), "sb": changed})
    ends = [end for end in comparable_endpoints(inventory.endpoints) if end.key in keys]
    return compare(before, after, ends)


def test_a_policy_that_no_longer_drops(model: Cluster) -> None:
    database = model.database("sb")
    drops = [
        ("Logical_Flow", str(row["_uuid"]), None)
        for row in database.table("Logical_Flow").rows()
        if row["match"].endswith("&& (outport == @np1.prod && ip)")
    ]
    assert drops
    result = compared(
        model, database.changed(drops), ["default/client", "default/server", "prod/api-6b9f7", "prod/db-0"]
    )
    text = "\n".join(map(plain, comparison_lines(result)))
    assert text == (
        "No pair loses connections; 3 pairs gain connections.\n"
        "\n"
        "prod/api-6b9f7\n"
        "  + gains 1 caller (all traffic except TCP 80): default/client\n"
        "  + gains 1 caller (all traffic): default/server\n"
        "  + gains 1 caller (IPv4: all traffic): prod/db-0"
    )


@pytest.mark.slow
def test_an_acl_that_only_second_packets_meet_loses_an_endpoint(model: Cluster) -> None:
    keys = [end.key for end in model.inventory().endpoints]
    effects = compared(model, model_with_early_drop("10.16.0.13").database("sb"), keys).effects
    (lost,) = (each for each in effects if "svc/default/web" in each.destination_keys and each.kind == "lost")
    assert lost.source_keys == ["default/server"]
    assert "10.16.0.13:8080 ✖" in lost.after


def _with_allow_rule(model: Cluster, **columns: object) -> NetworkComparison:
    """Compare with other columns in the flows of the rule of prod/np1."""
    rows = model.rows("sb", "Logical_Flow", ("_uuid", "match")).value
    uuids = [str(row["_uuid"]) for row in rows if "$np1.prod.ingress.allow.IPv4.0" in row["match"]]
    changed = changed_model(*(("sb", "Logical_Flow", uuid, columns) for uuid in uuids))
    return compared(model, changed.database("sb"), [end.key for end in model.inventory().endpoints])


def test_clients_outside_are_compared(model: Cluster) -> None:
    result = _with_allow_rule(
        model, match="outport == @np1.prod && ip4.src == 198.51.100.0/24 && tcp.dst == 22"
    )
    (gained,) = (effect for effect in result.effects if effect.kind == "gained")
    assert (gained.source_keys, gained.destination_keys) == (["198.51.100.0/24"], ["prod/api-6b9f7"])
    assert gained.traffic == (PortRange(4, Protocol.TCP, 22, 22),)
    assert not result.findings


@pytest.mark.parametrize(
    ("columns", "key"),
    [
        ({"priority": 3000}, "what_if.equal_priority"),
        ({"match": "outport == @np1.prod && udp.src == 5353"}, "what_if.source_port"),
    ],
)
def test_what_the_effects_do_not_show_is_unknown(
    model: Cluster, columns: dict[str, object], key: str
) -> None:
    assert [finding.key for finding in _with_allow_rule(model, **columns).findings] == [key]


def test_the_same_flows_change_nothing(model: Cluster) -> None:
    result = compared(model, model.database("sb"), ["default/client", "default/server"])
    assert result.effects == []
    assert [plain(line) for line in comparison_lines(result)] == ["No connection changes."]


def _subjects(*pairs: tuple[str, str, int]) -> list[str]:
    """Return the headings for lost connections. Each letter of the sources and destinations is a pod."""
    pods = {name: Endpoint("pod", name, "n", ("10.0.0.1",), lsp=name) for name in "abcd"}
    effects = [
        Effect(
            tuple(map(pods.__getitem__, sources)),
            (pods[destination],),
            (PortRange(4, Protocol.TCP, port, port),),
            "connected",
            "",
        )
        for sources, destination, port in pairs
    ]
    lines = comparison_lines(NetworkComparison(effects, endpoints=tuple(pods.values())))
    return [text for text in map(plain, lines) if text.startswith("n/")]


def test_replicas_that_also_lose_each_other_are_listed_together() -> None:
    assert _subjects(("bcd", "a", 80), ("acd", "b", 80)) == ["n/a, n/b"]


def test_an_endpoint_has_one_heading() -> None:
    assert _subjects(("cd", "a", 80), ("cd", "b", 80), ("b", "a", 81)) == ["n/a", "n/b"]


def test_single_pairs_are_listed_under_the_end_that_they_share() -> None:
    assert _subjects(("a", "b", 1), ("a", "c", 2), ("a", "d", 3)) == ["n/a"]
    assert _subjects(("b", "a", 1), ("c", "a", 2), ("d", "a", 3)) == ["n/a"]


@pytest.mark.parametrize(
    ("protocol", "before", "after", "is_first"),
    [
        (Protocol.UDP, "connected", "", True),
        (Protocol.TCP, "connected", "", False),
        (Protocol.UDP, "", "connected", False),
    ],
)
def test_lost_dns_comes_first(protocol: Protocol, before: str, after: str, is_first: bool) -> None:
    pod = Endpoint("pod", "a", "n", ("10.0.0.1",))
    dns = Endpoint("service", "coredns", "kube-system", ("10.96.0.10",))
    effect = Effect((pod,), (dns,), (PortRange(4, protocol, 53, 53),), before, after)
    first = plain(comparison_lines(NetworkComparison([effect]))[0])
    assert ("DNS" in first and "n/a" in first) is is_first


def test_many_endpoints_are_told_by_namespace() -> None:
    pods = tuple(Endpoint("pod", f"p{n}", f"ns{n % 8}", ("10.0.0.1",), lsp=f"p{n}") for n in range(100))
    effect = Effect(pods[1:], pods[:1], (PortRange(4, Protocol.TCP, 80, 90),), "connected", "")
    lines = [plain(line) for line in comparison_lines(NetworkComparison([effect], endpoints=pods))]
    assert lines[2:] == [
        "ns0/p0",
        "  - loses 99 callers (TCP 80-90): ns1 (13), ns2 (13), ns3 (13), ns0 (12), ns4 (12), ns5 (12) "
        "and 2 more namespaces",
    ]


@pytest.mark.parametrize(
    ("kind", "resource"), [("NetworkPolicy", NETWORK_POLICIES), ("SecurityGroup", SECURITY_GROUPS)]
)
def test_objects_are_written_as_kube_ovn_has_written_them(
    model: Cluster, kind: str, resource: Resource
) -> None:
    database: Database = model.source.database("nb")  # type: ignore[attr-defined]
    assert kube_ovn_release(model) == (1, 12)
    for thing in model.source.list(resource).items:
        transaction = NorthboundTransaction(database, (1, 12))
        WRITERS[kind].put(model, ObjectManifest(kind, thing.name, thing.namespace, thing.spec), transaction)
        written = [one["row"] for one in transaction.operations if one["table"] == "ACL"]
        parents = {dict(row["external_ids"][1])["parent"] for row in written}
        rows = database.table("ACL").rows()
        assert sorted(
            (row["direction"], row["priority"], row["match"], row["action"], "options" in row)
            for row in written
        ) == sorted(
            (row["direction"], row["priority"], row["match"], row["action"], bool(row["options"]))
            for row in rows
            if row["external_ids"]["parent"] in parents
        )


def written(model: Cluster, text: str, release: tuple[int, int]) -> list[tuple[str, int, str, str]]:
    (manifest,) = read_manifests(text, "a.yaml", "default")
    transaction = NorthboundTransaction(model.source.database("nb"), release)  # type: ignore[attr-defined]
    WRITERS[manifest.kind].put(model, as_applied(model, manifest), transaction)
    rows = [one["row"] for one in transaction.operations if one["table"] in ("ACL", "Logical_Router_Policy")]
    return [(row.get("direction", ""), row["priority"], row["match"], row["action"]) for row in rows]


POLICY = """
kind: NetworkPolicy
metadata: {name: web}
spec:
  podSelector: {matchExpressions: [{key: app, operator: In, values: [server]}]}
  ingress:
  - from: [{podSelector: {matchLabels: {role: client}}}, {ipBlock: {cidr: 10.0.0.0/8, except: [10.1.0.0/16]}}]
    ports: [{port: 80, endPort: 90}]
"""


def test_an_ip_block_has_its_own_rule_since_1_15(model: Cluster) -> None:
    group = "outport == @web.default"
    old, new = (written(model, POLICY, release) for release in ((1, 14), (1, 15)))
    sets = "ip4.src == $web.default.ingress.allow.IPv4.0 && ip4.src != $web.default.ingress.except.IPv4.0"
    drop = ("to-lport", 2000, f"{group} && ip", "drop")
    allow = ("to-lport", 2001, f"{group} && ip && {sets} && 80 <= tcp.dst <= 90", "allow-related")
    block = f"{group} && ip && (ip4.src == 10.0.0.0/8 && ip4.src != {{10.1.0.0/16}}) && 80 <= tcp.dst <= 90"
    assert old[:2] == new[:2] == [drop, allow]
    assert ("to-lport", 2001, block, "allow-related") in new
    assert ("to-lport", 2001, "icmp6", "allow-stateless") in new
    assert ("to-lport", 2001, "ip4.src == 10.16.0.1", "allow-stateless") in old


def test_an_admin_policy_has_a_tier_of_its_own(model: Cluster) -> None:
    policy = """
kind: AdminNetworkPolicy
metadata: {name: a-b}
spec:
  priority: 7
  subject: {namespaces: {}}
  ingress:
  - action: Pass
    from: [{pods: {podSelector: {matchLabels: {role: client}}}}]
    ports: [{portRange: {protocol: UDP, start: 5, end: 9}}]
"""
    match = "outport == @a.b && ip && ip{}.src == $a.b.ingress.0..IPv{} && 5 <= udp.dst <= 9"
    assert written(model, policy, (1, 13)) == [
        ("to-lport", 29300, match.format(family, family), "pass") for family in (4, 6)
    ]
    newer = (
        policy.replace("Admin", "Cluster").replace("spec:", "spec:\n  tier: Admin").replace("Pass", "Accept")
    )
    assert written(model, newer, (1, 16)) == [
        ("to-lport", 29825, match.format(family, family), "allow-related") for family in (4, 6)
    ]
    assert written(model, policy, (1, 12)) == []


def test_a_private_subnet_and_a_policy_route(model: Cluster) -> None:
    subnet = "{kind: Subnet, metadata: {name: dhcp-net}, spec: {private: true, allowSubnets: [10.16.0.0/16]}}"
    assert written(model, subnet, (1, 12)) == [
        ("to-lport", 1000, "ip", "drop"),
        ("to-lport", 1001, "ip4.src == 10.17.0.0/16 && ip4.dst == 10.17.0.0/16", "allow-related"),
        ("to-lport", 3000, "ip4.src == 100.64.0.0/16", "allow-related"),
        (
            "to-lport",
            1001,
            "(ip4.src == 10.17.0.0/16 && ip4.dst == 10.16.0.0/16) || "
            "(ip4.src == 10.16.0.0/16 && ip4.dst == 10.17.0.0/16)",
            "allow-related",
        ),
    ]
    vpc = """{kind: Vpc, metadata: {name: vpc2}, spec: {policyRoutes: [
        {priority: 10, match: ip4.dst == 10.9.0.0/16, action: drop}]}}"""
    assert written(model, vpc, (1, 12)) == [("", 10, "ip4.dst == 10.9.0.0/16", "drop")]


@pytest.mark.parametrize(
    ("text", "told"),
    [
        ("{kind: CronJob, metadata: {name: web}}", "CronJob web"),
        (
            "{kind: NetworkPolicy, metadata: {name: a}, spec: {podselector: {}}}",
            "NetworkPolicy default/a because of spec.podselector",
        ),
    ],
)
def test_a_file_with_nothing_to_predict_is_an_error(model: Cluster, text: str, told: str) -> None:
    with pytest.raises(UnsupportedChangeError) as refused:
        prepare_change(model, OvnCopy(model), read_manifests(text, "a.yaml", "default"))
    assert refused.value.what == f"what-if cannot apply {told}."


def test_what_leaves_the_cluster_and_what_a_service_gets(model: Cluster) -> None:
    """A route that drops packets to one prefix, and an endpoint that a Service loses."""
    database = model.database("sb")
    changes = []
    for row in database.table("Logical_Flow").rows():
        whole = {name: row[name] for name in ("match", "actions", "pipeline", "table_id", "priority")}
        if "10.16.0.10:8080,10.16.0.12:8080" in row["actions"]:
            whole["actions"] = row["actions"].replace("10.16.0.10:8080,", "")
        elif row["match"].startswith("ip4.src == $dhcp.net.kube.ovn.worker_ip4"):
            whole |= {"match": "ip4.dst == 192.0.2.0/24", "actions": "drop;", "priority": 32000}
        else:
            continue
        group, datapath = row["logical_dp_group"], row["logical_datapath"]
        whole["logical_dp_group"] = ["uuid", group] if group else ["set", []]
        whole["logical_datapath"] = ["uuid", datapath] if datapath else ["set", []]
        changes.append(("Logical_Flow", str(row["_uuid"]), whole))
    result = compared(model, database.changed(changes), ["default/server"])
    assert [plain(line) for line in comparison_lines(result)] == [
        "1 pair loses connections; no pair gains connections; 1 pair is rerouted.",
        "",
        "192.0.2.0/24 (outside)",
        "  - loses 1 caller (all traffic): default/server",
        "",
        "svc/default/web",
        "  ~ balanced to 10.16.0.12:8080, 10.16.0.13:8080 (IPv4: TCP 80): default/server",
    ]


def test_missing_programs_are_named(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(shutil, "which", lambda name, path="": None)
    assert main([ON_MODEL, "what-if", "--", "nbctl", "show"]) == 2
    assert "Not found: ovsdb-server, ovn-northd, ovn-nbctl." in capsys.readouterr().err


def test_the_endpoints_of_services_are_those_that_kube_ovn_has_written(model: Cluster) -> None:
    database: Database = model.source.database("nb")  # type: ignore[attr-defined]
    for name in ("web", "kube-dns"):
        (service,) = (each for each in model.source.list(SERVICES).items if each.name == name)
        transaction = NorthboundTransaction(database, (1, 12))
        whole = ObjectManifest("Service", service.name, service.namespace, service.spec)
        WRITERS["Service"].put(model, whole, transaction)
        assert transaction.operations == []


def test_a_refused_file_as_json(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    status, told = told_of(GROUP.replace("priority: 2", "priority: 201"), tmp_path, capsys, "--json")
    assert status == 2 and json.loads(told)["refused"][0].startswith("Kube-OVN rejects SecurityGroup unused")


def test_what_cannot_be_listed_is_not_missing(model: Cluster, monkeypatch: pytest.MonkeyPatch) -> None:
    def forbidden(*_: object, **__: object) -> None:
        raise ForbiddenError("forbidden")

    findings: list[Finding] = []
    assert list(missing_object_notes(model, "Vpc", ["vpc2", "nope"], findings)) == [
        "Vpc nope does not exist."
    ]
    assert findings == []
    monkeypatch.setattr(type(model.source), "list", forbidden)
    assert list(missing_object_notes(model, "Vpc", ["vpc2", "nope"], findings)) == []
    assert [(finding.severity, finding.facts["name"]) for finding in findings] == [(Severity.UNKNOWN, "Vpc")]


def test_groups_with_the_same_text_are_merged_and_the_outside_is_not_counted() -> None:
    pods = tuple(Endpoint("pod", f"p{n}", "ns", ("10.0.0.1",)) for n in range(11))
    outside = (Endpoint("address", "0.0.0.0/0", ips=("192.0.2.1",)),)
    pairs = [(pods[3:10], pods[:1]), (pods[4:], pods[1:2]), (outside, pods[2:3])]
    effects = [Effect(*pair, (PortRange(4, Protocol.TCP, 80, 80),), "connected", "") for pair in pairs]
    text = "\n".join(map(plain, comparison_lines(NetworkComparison(effects))))
    assert "ns/p0, ns/p1\n  - lose 7" in text
    assert text.count("caller") == 1
