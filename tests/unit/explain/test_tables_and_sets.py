"""``explain`` lists pipelines, gives a table an example, and looks up sets, as ``whois`` does."""

import json
from contextlib import closing
from itertools import groupby
from typing import Any
from unittest.mock import patch

import pytest

from ko_tui.backend.commands.explain.terms import explain_term
from ko_tui.backend.model.flows.named_sets import NamedSet, SetMember
from ko_tui.cli.entry import main
from ko_tui.errors import ClusterError
from ko_tui.ovn.explain.catalogue import meaning_of
from ko_tui.ovn.layout.releases import PIPELINES, releases
from ko_tui.render.explain.named_sets import set_lines
from ko_tui.render.lines import plain
from tests.support.saved import open_model


def run(capsys: pytest.CaptureFixture[str], line: str) -> Any:
    assert main([*line.split(), "--json"]) == 0
    return json.loads(capsys.readouterr().out)


@pytest.mark.parametrize("pipeline", PIPELINES)
def test_a_pipeline_is_listed_in_order(pipeline: str, capsys: pytest.CaptureFixture[str]) -> None:
    result = run(capsys, f"explain {pipeline.replace('_', ' ')} --ovn-version 24.03")
    tables = result["pipeline"]["tables"]
    assert [table["number"] for table in tables] == list(range(len(tables)))
    assert [table["stage"] for table in tables] in [
        list(release.tables[pipeline]) for release in releases() if release.version == "24.03"
    ]


def test_a_pipeline_of_a_cluster_counts_the_flows_of_the_tables_in_use(
    capsys: pytest.CaptureFixture[str],
) -> None:
    tables = run(capsys, "--demo explain switch ingress")["pipeline"]["tables"]
    counts = {table["stage"]: table["flows"] for table in tables}
    assert (counts["ls_in_qos"], counts["ls_in_pre_hairpin"]) == (0, 2)


def test_the_tables_of_a_group_follow_each_other() -> None:
    *_, newest = (release for release in releases() if not release.is_alternative)
    for stages in newest.tables.values():
        groups = [group for group, _ in groupby(meaning_of("stages", stage).group for stage in stages)]
        assert len(groups) == len(set(groups))


def test_a_table_has_its_reason_its_registers_and_an_example(capsys: pytest.CaptureFixture[str]) -> None:
    result = run(capsys, "--demo explain ls_in_acl_hint")
    facts = result["terms"][0]["facts"]
    assert facts["why"] == meaning_of("stages", "ls_in_acl_hint").why
    assert facts["sets"] == "reg0[1], reg0[7], reg0[8], reg0[9], reg0[10]"
    assert [(each["datapath"], each["match"]) for each in result["examples"]] == [
        ("ovn-default", "ct.new && !ct.est")
    ]


def test_the_demo_stands_in_for_flows_that_cannot_be_read() -> None:
    with (
        closing(open_model()) as cluster,
        patch.object(cluster, "database", side_effect=ClusterError("No leader.")),
    ):
        result = explain_term("reg0[7]", "25.03", cluster)
    assert (result.flows.source, [finding.key for finding in result.findings]) == (
        "demo",
        ["explain.flows_unread"],
    )


@pytest.mark.parametrize("command", ["explain", "whois"])
@pytest.mark.parametrize(
    ("name", "owner", "member"),
    [
        ("$ovn.default.kube.ovn.worker_ip4", "ovn-default", ("10.16.0.11", "server")),
        ("np1.prod.ingress.allow.IPv4.0", "np1", ("10.16.0.10", "client")),
        ("@np1.prod", "np1", ("api-6b9f7.prod", "api-6b9f7")),
        ("ovn.sg.sg1", "sg1", ("db-0.prod", "db-0")),
    ],
)
def test_a_set_has_its_owner_and_members(
    command: str, name: str, owner: str, member: tuple[str, str], capsys: pytest.CaptureFixture[str]
) -> None:
    (found,) = run(capsys, f"--demo {command} {name}")["sets"]
    assert found["owner"]["name"] == owner
    assert member in [(each["value"], each["owner"]["name"]) for each in found["members"]]


@pytest.mark.parametrize(
    ("line", "status", "message"),
    [
        ("--demo explain @np2.prod", 2, "Did you mean @np1.prod?"),
        ("explain @np1.prod", 2, "ko-tui whois '@np1.prod'"),
        ("explain router egres", 2, "Did you mean router egress?"),
        ("--demo whois $np1.prod", 1, "No object matches"),
    ],
)
def test_a_name_that_is_not_found(
    line: str, status: int, message: str, capsys: pytest.CaptureFixture[str]
) -> None:
    assert main(line.split()) == status
    assert message in "".join(capsys.readouterr())


def test_the_member_that_matched_comes_first() -> None:
    named = NamedSet("address_set", "a.b", [SetMember("10.0.0.1"), SetMember("10.1.0.0/16")])
    _, first, second = map(plain, set_lines(named, "10.1.2.3"))
    assert (first.split()[1:], second.split()) == (["10.1.0.0/16", "matched"], ["10.0.0.1"])


@pytest.mark.parametrize(
    ("name", "purpose"),
    [
        ("$svc_monitor_mac", "The source MAC of the probes"),
        ("$np1.prod.ingress.allow.IPv4.0", "the sources that ingress rule 1 allows"),
        ("$np1.prod_ip4", "the pods that the policy selects"),
        ("@ovn.default.kube.ovn.worker", "the subnet's pods on one node"),
        ("@node.kube.ovn.worker", "kubelet probes"),
        ("@ovn.sg.kubeovn_deny_all", "that no security group allows"),
    ],
)
def test_a_set_has_its_purpose(name: str, purpose: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["--demo", "explain", name]) == 0
    assert purpose in " ".join(capsys.readouterr().out.split())
