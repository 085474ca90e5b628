"""A repair is judged by what it selects and overrides. A real ovn-northd computes the flows."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

import pytest
import yaml

from ko_tui.backend.commands.fix.repairs import Repair, find_repairs
from ko_tui.backend.commands.query import to_json
from ko_tui.backend.commands.what_if.ovn_copy import OvnCopy
from ko_tui.backend.model.names.kinds import LAST_APPLIED
from ko_tui.backend.paths.trace.request import parse_line
from ko_tui.render.fix.repairs import repair_lines, summary_line
from tests.support.prerequisites import needs_ovn
from tests.unit.made_faults import Fault, model_with

pytestmark = needs_ovn
TO_API = "default/server prod/api-6b9f7 tcp 80"


def fix(fault: Fault | str, packet: str, folder: Path) -> tuple[list[Repair], dict[str, Any], list[str]]:
    """Return the repairs, their JSON, and the text of each."""
    request = parse_line(packet)
    with model_with(fault, folder) as cluster:
        result = find_repairs(cluster, OvnCopy(cluster), request)
    text = "\n".join("".join(part for part, _ in line) for line in repair_lines(result, str))
    return list(result.repairs), to_json(result), text.split("\nRepair ")[1:]


def subnet_drop(name: str, priority: int, direction: str = "to-lport") -> str:
    acl = {"direction": direction, "priority": priority, "match": "tcp.dst == 80", "action": "drop"}
    return json.dumps({"kind": "Subnet", "metadata": {"name": name}, "spec": {"acls": [acl]}})


def test_a_sender_without_labels(tmp_path: Path) -> None:
    """It is the only other pod of the namespace, so no other pair changes today."""
    metadata = {"name": "db-0", "namespace": "prod", "labels": {}}
    fault = Fault(
        "{kind: Pod, metadata: {name: db-0, namespace: prod, annotations: {ovn.kubernetes.io/security_groups: ''}}}",
        json.dumps([{"kind": "Pod", "metadata": metadata}]),
    )
    repairs, printed, (text,) = fix(fault, "prod/db-0 prod/api-6b9f7 tcp 80", tmp_path)
    (repair,) = printed["repairs"]
    assert repair["other_pairs"] == 0
    assert not repair["exact"]
    assert "from pods in namespace prod. This includes every future pod" in text
    assert "No side effects" not in str(summary_line(1, repairs[0]))


@pytest.mark.slow
def test_an_answer_holds_only_the_change_of_a_pod(tmp_path: Path) -> None:
    spec = {"containers": [{"name": "c", "env": [{"name": "PASSWORD", "value": "hunter2"}]}]}
    notes = {LAST_APPLIED: json.dumps({"spec": spec})}
    pod = {"kind": "Pod", "metadata": {"name": "server", "namespace": "default", "annotations": notes}}
    repairs, printed, texts = fix(Fault(objects=json.dumps([pod | {"spec": spec}])), TO_API, tmp_path)
    assert printed["repairs"][1]["patches"][0]["patch"] == {"metadata": {"labels": {"role": "client"}}}
    assert "hunter2" not in str((printed, texts, repairs[1].edits[0].manifest()))
    assert "kubectl patch pod/server" in texts[1]


def test_an_acl_above_a_network_policy(tmp_path: Path) -> None:
    repairs, printed, (text,) = fix(subnet_drop("ovn-default", 2500), TO_API, tmp_path)
    (repair,) = printed["repairs"]
    assert repair["other_pairs"] == 0
    assert repair["overrides"] == ["NetworkPolicy prod/np1"]
    assert "It overrides NetworkPolicy prod/np1" in text
    assert "No side effects" not in str(summary_line(1, repairs[0]))


def test_an_acl_above_a_security_group(tmp_path: Path) -> None:
    repairs, _, _ = fix(subnet_drop("ovn-default", 2500), "default/client prod/db-0 tcp 80", tmp_path)
    assert repairs[0].overrides == ["SecurityGroup sg1"]


@pytest.mark.slow
@pytest.mark.parametrize(("lower_match", "overridden"), [("tcp.dst == 80", 1), ("tcp.dst == 81", 0)])
def test_a_policy_route_above_a_reroute(tmp_path: Path, lower_match: str, overridden: int) -> None:
    routes = [
        {"priority": 31600, "match": "ip4.dst == 10.17.0.5", "action": "drop"},
        {"priority": 31550, "match": lower_match, "action": "reroute", "nextHopIP": "10.16.0.11"},
    ]
    vpc = {"kind": "Vpc", "metadata": {"name": "ovn-cluster"}, "spec": {"policyRoutes": routes}}
    repairs, _, _ = fix(json.dumps(vpc), "default/client 10.17.0.5 tcp 80", tmp_path)
    (allow,) = [repair for repair in repairs if len(repair.edits[0].changed.spec["policyRoutes"]) == 3]
    assert allow.overrides == ["Vpc ovn-cluster policyRoutes 31550 (reroute)"] * overridden


def test_an_acl_for_a_pod_without_a_policy_is_exact(tmp_path: Path) -> None:
    repairs, _, _ = fix(subnet_drop("ovn-default", 2500), "default/client default/server tcp 80", tmp_path)
    assert repairs[0].exact


def test_a_port_gets_its_own_rule_before_a_shared_one(tmp_path: Path) -> None:
    peers = "[{podSelector: {matchLabels: {role: client}}}, {podSelector: {matchLabels: {app: future}}}]"
    spec = f"{{podSelector: {{matchLabels: {{app: server}}}}, ingress: [{{from: {peers}, ports: [{{port: 80}}]}}]}}"
    fault = f"{{kind: NetworkPolicy, metadata: {{name: lock}}, spec: {spec}}}"
    (own, shared), _, _ = fix(fault, "default/client default/server tcp 81", tmp_path)
    assert own.exact
    assert "app=future" in shared.selects[0]


@pytest.mark.slow
def test_a_second_port_of_the_rule_counts(tmp_path: Path) -> None:
    rule = "{from: [{podSelector: {matchLabels: {app: future}}}], ports: [{port: 80}, {port: 443}]}"
    spec = f"{{podSelector: {{matchLabels: {{app: server}}}}, ingress: [{rule}]}}"
    fault = f"{{kind: NetworkPolicy, metadata: {{name: lock}}, spec: {spec}}}"
    repairs, _, _ = fix(fault, "default/client default/server tcp 80", tmp_path)
    assert [len(repair.edits[0].changed.spec["ingress"]) for repair in repairs if repair.exact] == [2]


def test_a_label_that_is_unique_today_does_not_name_the_workload(tmp_path: Path) -> None:
    pod = "[{kind: Pod, metadata: {name: server, namespace: default, labels: {accounting: a}}}]"
    _, printed, _ = fix(Fault(objects=pod), TO_API, tmp_path)
    peers = printed["repairs"][0]["patches"][0]["patch"]["spec"]["ingress"][0]["from"]
    assert peers[-1]["podSelector"] == {"matchLabels": {"app": "server"}}


@pytest.mark.slow
def test_the_manifest_of_a_pod_has_only_the_change(tmp_path: Path) -> None:
    repairs, _, _ = fix("", TO_API, tmp_path)
    metadata = {"name": "server", "namespace": "default", "labels": {"role": "client"}}
    manifest = yaml.safe_load(repairs[1].edits[0].manifest())
    assert manifest == {"apiVersion": "v1", "kind": "Pod", "metadata": metadata}
