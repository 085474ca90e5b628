"""What a repair holds and selects, and how an MCP answer carries it."""

from __future__ import annotations

from typing import Any

import pytest

from ko_tui.backend.access.objects import KubeObject, Metadata
from ko_tui.backend.commands.fix.query import Fix
from ko_tui.backend.commands.fix.repairs import FixResult, Repair
from ko_tui.backend.commands.fix.selections import wide_selections
from ko_tui.backend.commands.fix.spec_repairs import SPEC_REPAIRS
from ko_tui.backend.commands.what_if.edits import Edit, edit_spec, merge_patch
from ko_tui.backend.model.outcome import Outcome
from ko_tui.backend.paths.diagnosis.cause import Blocker
from ko_tui.backend.paths.reach.comparison import NetworkComparison
from ko_tui.backend.paths.trace.request import parse_line
from ko_tui.cli.mcp.shorten import MAX_TEXT, PRIVATE, shorten
from ko_tui.render.fix.repairs import render_fix
from ko_tui.render.page import Note, Page
from tests.support.changed_model import changed_model

WEB = {"podSelector": {"matchLabels": {"app": "web"}}}
HTTP, HTTPS = ({"protocol": "TCP", "port": port} for port in (80, 443))
LONG = "x" * (2 * MAX_TEXT)


def selections(kind: str, old: dict[str, Any], new: dict[str, Any]) -> list[str]:
    metadata = Metadata("a", "prod")
    return wide_selections([Edit(kind, KubeObject(metadata, spec=old), KubeObject(metadata, spec=old | new))])


def test_a_patch_has_only_what_changes() -> None:
    old = {"same": 1, "spec": {"same": [1], "list": [1], "gone": 1}}
    new = {"same": 1, "spec": {"same": [1], "list": [1, 2]}}
    assert merge_patch(old, new) == {"spec": {"list": [1, 2], "gone": None}}


@pytest.mark.parametrize(
    ("peers", "wide"),
    [
        ([WEB], False),
        ([{"ipBlock": {"cidr": "10.0.0.1/32"}}], False),
        ([{"ipBlock": {"cidr": "10.0.0.0/8"}}], True),
        ([{"podSelector": {"matchLabels": {}}}], True),
        ([WEB | {"namespaceSelector": {}}], True),
        ([WEB, {"ipBlock": {"cidr": "10.0.0.1/32"}}], True),
        ([], True),
    ],
)
def test_a_new_port_opens_for_all_peers_of_its_rule(peers: list[Any], wide: bool) -> None:
    old = WEB | {"ingress": [{"from": peers, "ports": [HTTP]}]}
    new = {"ingress": [{"from": peers, "ports": [HTTP, HTTPS]}]}
    assert bool(selections("NetworkPolicy", old, new)) is wide


@pytest.mark.parametrize(
    ("kind", "old", "new", "words"),
    [
        ("NetworkPolicy", {"podSelector": {}}, {"ingress": [{"from": [WEB]}]}, "all pods in its namespace"),
        (
            "AdminNetworkPolicy",
            {"subject": {"namespaces": {}}},
            {
                "ingress": [
                    {
                        "action": "Allow",
                        "from": [{"pods": {**WEB, "namespaceSelector": {"matchLabels": {"team": "red"}}}}],
                    }
                ]
            },
            "any namespace",
        ),
        ("Subnet", {"private": True}, {"allowSubnets": ["10.0.0.1/32"]}, "all pods in Subnet"),
        ("Subnet", {"acls": []}, {"acls": [{"direction": "from-lport"}]}, "all pods in Subnet"),
        (
            "Vpc",
            {"policyRoutes": [{"match": "ip4.src == 10.0.0.1"}]},
            {"policyRoutes": []},
            "ip4.src == 10.0.0.1",
        ),
        ("Vpc", {}, {"staticRoutes": [{"cidr": "10.0.0.1/32"}]}, "all pods in Vpc"),
        ("Service", {"selector": {"app": "web", "tier": "a"}}, {"selector": {"tier": "a"}}, "tier=a"),
    ],
)
def test_a_wide_selection_is_named(kind: str, old: Any, new: Any, words: str) -> None:
    (text,) = selections(kind, old, new)
    assert words in text


@pytest.mark.parametrize("key", ["objects", "patches", "commands"])
def test_nothing_is_cut_inside_a_repair(key: str) -> None:
    answer = {"repairs": [{key: [{"match": LONG, "labels": {"env": "prod"}, "empty": {}}], "other_pairs": 0}]}
    assert shorten(answer, 2000) == answer


def test_the_parts_of_a_repair_are_left_out_together() -> None:
    repair = {"objects": [{"name": "a"}], "patches": [{"match": LONG}], "other_pairs": 0}
    assert shorten({"repairs": [repair]}, 300)["repairs"] == [{"other_pairs": 0}]


def test_texts_outside_of_a_repair_are_cut() -> None:
    assert shorten({"objects": [LONG]}, 2000) == {"objects": [f"{LONG[:MAX_TEXT]} ..."]}


@pytest.mark.parametrize("key", PRIVATE)
def test_private_fields_are_left_out(key: str) -> None:
    assert shorten({"pod": {"name": "a", key: "secret"}}, 2000) == {"pod": {"name": "a"}}


@pytest.mark.parametrize(
    ("key", "owner"), [("meta.helm.sh/release-name", "Helm"), ("argocd.argoproj.io/tracking-id", "Argo CD")]
)
def test_a_manifest_warns_of_the_owner(key: str, owner: str) -> None:
    policy = KubeObject(Metadata("a", "prod", annotations={key: "shop"}), spec=WEB)
    repair = Repair([Edit("NetworkPolicy", policy, policy)], NetworkComparison(), 0, 0)
    result = FixResult(parse_line("a/b c/d"), False, Outcome.BLOCKED, "", "", chosen=repair, ok=True)
    _, warning = render_fix(result, Fix(()), Page())
    assert isinstance(warning, Note) and owner in warning.text and "shop" in warning.text


def test_removing_one_route_is_part_of_removing_more() -> None:
    routes = [{"match": "a"}, {"match": "b"}]
    vpc = KubeObject(spec={"policyRoutes": routes})
    first, second, both = (
        edit_spec("Vpc", vpc, {"policyRoutes": kept}) for kept in (routes[1:], routes[:1], [])
    )
    assert first.is_part_of(both)
    assert not first.is_part_of(second) and not both.is_part_of(first)


@pytest.mark.parametrize(("priority", "expected"), [(32000, [[29300, 32001], [32001]]), (29000, [[32001]])])
def test_only_the_route_that_outranks_kube_ovn_is_lowered(priority: int, expected: list[list[int]]) -> None:
    routes = [
        {"match": "ip4", "priority": priority, "action": "reroute"},
        {"match": "ip6", "priority": 32001},
    ]
    vpc = KubeObject(Metadata("a"), spec={"policyRoutes": routes})
    specs = list(SPEC_REPAIRS["Vpc"](changed_model(), vpc, Blocker(route_match="ip4")))
    assert [[route["priority"] for route in spec["policyRoutes"]] for spec in specs] == expected
