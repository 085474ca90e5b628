"""Rows of the real controller, and their absence, lead back to fields and flags."""

import pytest

from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.kinds.registry import KINDS
from ko_tui.backend.commands.status.query import Status
from ko_tui.backend.commands.why.query import Why
from ko_tui.backend.model.checks import check_all
from ko_tui.backend.model.facts.controller_flags import FEATURES, Feature
from ko_tui.backend.model.flows.owners import NorthboundRows
from ko_tui.backend.model.model import Model
from ko_tui.backend.network.objects.ignored import Ignored
from ko_tui.backend.network.objects.subject import ObjectSettings
from ko_tui.backend.network.origins import origin_of
from ko_tui.backend.paths.connection.tracing import trace_request
from ko_tui.backend.paths.trace.request import parse_line
from ko_tui.ovn.explain.row_owners import find_owner
from tests.support.changed_rows import ChangedCluster
from tests.support.examples.objects import add_ignored_dns, add_ignored_eip, set_flag
from tests.support.recordings import FOLDER
from tests.support.suggested_commands import commands_in
from tests.support.texts import english_templates


def test_each_route_policy_and_nat_rule_has_an_origin() -> None:
    cluster = ChangedCluster()
    model, rows = Model(cluster.session), NorthboundRows(cluster.session)
    origins = [
        origin_of(model, find_owner(uuid, rows), router["name"])
        for router in cluster.database.table("Logical_Router").rows()
        for uuid in (*router["static_routes"], *router["policies"], *router["nat"])
    ]
    assert all(origins)
    assert {(origin.owner.kind, *origin.fields) for origin in origins} == {
        ("Node",),
        ("Subnet",),
        ("Subnet", "spec.gatewayNode"),
        ("Subnet", "spec.gatewayType"),
        ("Vpc",),
        ("Vpc", "spec.staticRoutes[0]"),
        ("Vpc", "spec.policyRoutes[0]"),
        ("OvnFip", "spec"),
        ("OvnSnatRule", "spec"),
    }


def test_the_fallback_route_of_a_subnet_is_no_route() -> None:
    diagnosis = trace_request(ChangedCluster().session, parse_line("tenant-b/b1 198.51.100.7 icmp")).diagnosis
    assert (diagnosis.reason_key, [step.finding.key for step in diagnosis.next_steps]) == (
        "no_route",
        ["field"],
    )


@pytest.mark.parametrize("feature", [each for each in FEATURES if each.kind != "NetworkPolicy"], ids=str)
def test_a_feature_is_ignored_only_without_its_flag(cluster: ChangedCluster, feature: Feature) -> None:
    if KINDS[feature.kind].first_release:
        cluster = ChangedCluster(str(FOLDER / "real-v1.17-dev.kosnap"))
    annotations = {feature.annotation: "x"} if feature.annotation else {}
    cluster.add_object(feature.kind, {"metadata": {"name": "new", "annotations": annotations}})
    for value in ("true", "false"):
        set_flag(cluster, f"--{feature.flag}={value}")
        problems = check_all(Model(cluster.session), ObjectSettings).problems
        ignored = [(each.about, each.flag) for each in problems if isinstance(each, Ignored)]
        assert ignored.count(("new", feature.flag)) == (value == "false")


def test_pods_without_dns_lead_to_the_flag(cluster: ChangedCluster) -> None:
    add_ignored_dns(cluster)
    findings = Status().run(cluster.session).findings
    assert ("unreachable.dns", Ignored.key) in [(each.key, each.facts.get("caused_by")) for each in findings]
    advice = next(each.next_step for each in findings if each.key == Ignored.key)
    assert advice in [each.next_step for each in Why("vpc2/tenant-a").run(cluster.session).findings]


def test_why_names_an_ignored_annotation(cluster: ChangedCluster) -> None:
    add_ignored_eip(cluster)
    assert Ignored.key in [each.key for each in Why("default/server").run(cluster.session).findings]


def test_suggested_kubectl_commands_keep_the_context() -> None:
    commands = (words for text in english_templates() for words in commands_in(text) if words[0] == "kubectl")
    for verb in {words[1] for words in commands} - {"ko", "config"}:
        assert "--context" in SessionOptions(context="other").add_cluster_flags(f"kubectl {verb} x")
