"""What what-if reports about policies and pods beyond their rows, on recordings of the real controller."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

import pytest
from msgspec.structs import replace

from ko_tui.backend.commands.what_if.trial import AppliedChange
from ko_tui.backend.model.finding import Severity
from ko_tui.texts.i18n import Phrase
from tests.support.recordings import load_recordings
from tests.support.replay.replay import Step, predict, replay
from tests.support.replay.row_facts import differences
from tests.support.replay.steps import step_of


def recorded(file: str, case: str) -> Step:
    return step_of(next(recording for recording in load_recordings("1.16", file) if recording.case == case))


def with_flag(step: Step, flag: str) -> Step:
    deployments = []
    for item in step.objects["deployments"]:
        container = item.spec["template"]["spec"]["containers"][0]
        changed = {**container, "args": [*container.get("args", ()), flag]}
        deployments.append(replace(item, spec={"template": {"spec": {"containers": [changed]}}}))
    return step._replace(objects={**step.objects, "deployments": deployments})


def note_values(applied: AppliedChange, name: str) -> list[Mapping[str, Any]]:
    return [note.values for note in applied.notes if isinstance(note, Phrase) and name in note.values]


def test_the_replay_sees_a_wrong_port_and_a_missed_refusal() -> None:
    step = recorded("network-policies", "np-end-port")
    assert replay(step).verdict == "right"
    (policy,) = step.manifests
    ingress = [{**policy["spec"]["ingress"][0], "ports": [{"port": 8000, "endPort": 9001}]}]
    assert (
        replay(step._replace(manifests=[{**policy, "spec": {**policy["spec"], "ingress": ingress}}])).verdict
        == "wrong"
    )
    assert replay(step._replace(api_error="refused")).verdict == "wrong"
    assert replay(step._replace(after=step.before)).verdict == "wrong"


@pytest.mark.parametrize(
    ("file", "case", "flag"),
    [
        ("network-policies", "np-deny-both", "--enable-np=false"),
        ("admin-policies", "cnp-ports", "--enable-anp=false"),
    ],
)
def test_a_policy_that_the_controller_ignores_has_no_rows_and_no_verdict(
    file: str, case: str, flag: str
) -> None:
    step = with_flag(recorded(file, case), flag)
    predicted, applied = predict(step)
    assert differences(predicted, step.before) == ([], [])
    assert [(finding.key, finding.severity) for finding in applied.findings] == [
        ("what_if.ignored", Severity.UNKNOWN)
    ]


def test_a_pod_joins_no_policy_if_the_controller_ignores_them() -> None:
    step = recorded("pods", "pod-label-joins-peer")
    assert differences(step.after, step.before) != ([], [])
    predicted, _ = predict(with_flag(step, "--enable-np=false"))
    assert differences(predicted, step.before) == ([], [])


def test_the_flag_makes_a_policy_lax_as_its_annotation_does() -> None:
    step = recorded("network-policies", "np-lax")
    (policy,) = step.manifests
    plain = step._replace(manifests=[{**policy, "metadata": {**policy["metadata"], "annotations": {}}}])
    assert replay(plain).verdict == "wrong"
    assert replay(with_flag(plain, "--np-enforcement=lax")).verdict == "right"


def test_the_last_policy_takes_the_acls_of_the_nodes_along_and_the_first_adds_them() -> None:
    step = recorded("network-policies", "np-deny-both")
    (last,) = step.objects["networkpolicies"]
    manifest = {"kind": "NetworkPolicy", "metadata": {"name": last.name, "namespace": last.namespace}}
    without_policies, _ = predict(step._replace(manifests=[manifest], delete=True))
    assert not [acl for acl in without_policies.table("ACL").rows() if acl["priority"] == 3000]
    first = step._replace(
        manifests=[{**manifest, "spec": last.spec}],
        objects={**step.objects, "networkpolicies": []},
        before=without_policies,
        after=step.before,
    )
    assert replay(first).verdict == "right"


def test_a_new_pod_is_assumed_to_get_the_lowest_free_address() -> None:
    step = recorded("pods", "pod-new-centralized")
    _, applied = predict(step._replace(new_pods=()))
    assert [values["ips"] for values in note_values(applied, "ips")] == [("10.18.0.3",)]


def test_a_replaced_pod_keeps_its_name_and_address() -> None:
    step = recorded("workloads", "deployment-new-image")
    predicted, _ = predict(step._replace(new_pods=()))
    assert differences(predicted, step.before) == ([], [])


def test_notes_explain_what_stays() -> None:
    _, deleted = predict(recorded("security-groups", "sg-delete"))
    assert [values["pods"] for values in note_values(deleted, "pods")] == [["shop/canary"]]
    _, moved = predict(recorded("security-groups", "sg-tier1"))
    assert [values["tier"] for values in note_values(moved, "tier")] == [0, 0]


def test_only_an_update_in_place_is_uncertain() -> None:
    keys = {
        case: [finding.key for finding in predict(recorded("admin-policies", case))[1].findings]
        for case in ("anp-change-peer", "anp-change-action")
    }
    assert keys == {"anp-change-peer": ["what_if.updated_in_place"], "anp-change-action": []}
