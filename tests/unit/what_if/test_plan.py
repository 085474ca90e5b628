"""What becomes of each object of a file, on the recorded base cluster of the real controller."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest
import yaml
from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.access.session import open_session
from ko_tui.backend.access.source import CRDS, VPCS
from ko_tui.backend.commands.snapshot.save import _to_save
from ko_tui.backend.commands.what_if.plan import plan_change
from ko_tui.backend.commands.what_if.trial import AppliedChange
from ko_tui.backend.model.facts.controller_flags import ControllerFlags
from ko_tui.backend.model.finding import Severity
from ko_tui.backend.network.writers.manifests import LEFT_OUT, read_manifests
from tests.support.recordings import FOLDER, load_recordings
from tests.support.replay.replay import Step, predict
from tests.support.replay.row_facts import differences
from tests.support.replay.steps import step_of

SERVICE = """{kind: Service, metadata: {name: api, namespace: pay-ments},
    spec: {ports: [{port: 1}], selector: {app: api}}}"""
SUBNET = "{{kind: Subnet, metadata: {{name: new}}, spec: {{cidrBlock: 10.30.0.0/24, {}}}}}"


@pytest.fixture(scope="module")
def base() -> Step:
    (recording,) = (
        recording for recording in load_recordings("1.16", "vpcs") if recording.case == "vpc-static-removed"
    )
    return step_of(recording)


@pytest.fixture(scope="module")
def saved() -> Iterator[Cluster]:
    """A snapshot without CRDs, and without records of what was last applied."""
    with closing(open_session(SessionOptions(snapshot=str(Path(FOLDER, "real-v1.16.2.kosnap"))))) as session:
        yield session


def applied_to(step: Step, *texts: str) -> tuple[list[str], AppliedChange]:
    """Return the new facts of the northbound database, and the result."""
    northbound, applied = predict(step._replace(manifests=[yaml.safe_load(text) for text in texts]))
    return differences(northbound, step.before)[0], applied


def with_objects(step: Step, plural: str, items: list[KubeObject]) -> Step:
    return step._replace(objects={**step.objects, plural: items})


def test_an_unsupported_kind_is_named_and_the_rest_is_predicted(base: Step) -> None:
    facts, applied = applied_to(base, "{kind: CronJob, metadata: {name: nightly, namespace: shop}}", SERVICE)
    assert any("10.96.0.101:1" in fact for fact in facts)
    assert [(finding.key, finding.severity, finding.object) for finding in applied.findings] == [
        (LEFT_OUT, Severity.UNKNOWN, "CronJob shop/nightly")
    ]


def test_only_a_config_map_that_kube_ovn_may_read_has_an_unknown_effect(base: Step) -> None:
    paths = [("shop", "settings"), ("shop", "ovn-external-gw-config"), ("kube-system", "vpc-dns-config")]
    maps = (
        f"{{kind: ConfigMap, metadata: {{namespace: {namespace}, name: {name}}}}}"
        for namespace, name in paths
    )
    _, applied = applied_to(base, *maps, SERVICE)
    assert [finding.object for finding in applied.findings] == [
        "ConfigMap shop/ovn-external-gw-config",
        "ConfigMap kube-system/vpc-dns-config",
    ]


def test_a_field_that_the_crd_lacks_is_refused(base: Step) -> None:
    facts, applied = applied_to(base, SUBNET.format("privat: true"))
    assert (facts, applied.findings) == ([], ())
    assert "spec.privat is not in the cluster's CRD" in applied.refused[0]


def test_without_the_crd_an_unknown_field_is_only_left_out(base: Step) -> None:
    facts, applied = applied_to(with_objects(base, CRDS.plural, []), SUBNET.format("privat: true"))
    (finding,) = applied.findings
    assert "Logical_Switch new" in facts and not applied.refused
    assert finding.key == LEFT_OUT and "spec.privat" in finding.title
    assert "spelling" not in finding.next_step


def test_a_field_that_only_the_crd_has_is_left_out(base: Step) -> None:
    """Vlan has spec.vlanId, an old name of spec.id."""
    _, applied = applied_to(base, "{kind: Vlan, metadata: {name: v}, spec: {provider: provider, vlanId: 7}}")
    assert [finding.key for finding in applied.findings] == [LEFT_OUT] and not applied.refused


def test_an_object_that_needs_a_refused_one_is_refused(base: Step) -> None:
    eip = "{kind: OvnEip, metadata: {name: e}, spec: {externalSubnet: new}}"
    _, applied = applied_to(base, eip, SUBNET.format("gateway: 10.31.0.1"), SERVICE)
    assert [text.partition(":")[0] for text in applied.refused] == [
        "Kube-OVN rejects Subnet new",
        "Kube-OVN rejects OvnEip e",
    ]


def test_a_field_of_the_nodes_is_not_a_green_verdict(base: Step) -> None:
    text = "{kind: Subnet, metadata: {name: ovn-default}, spec: {natOutgoing: false}}"
    facts, applied = applied_to(base, text)
    assert (facts, [finding.key for finding in applied.findings]) == ([], ["what_if.outside_ovn"])


def test_without_load_balancers_a_service_has_no_rows(base: Step, monkeypatch: pytest.MonkeyPatch) -> None:
    flags = ControllerFlags(enable_lb=False)
    monkeypatch.setattr("ko_tui.backend.network.writers.reconciliation.controller_flags", lambda _: flags)
    facts, applied = applied_to(base, SERVICE)
    assert (facts, [finding.key for finding in applied.findings]) == ([], ["what_if.outside_ovn"])


def test_a_snapshot_records_which_fields_kubectl_would_remove(base: Step) -> None:
    vpcs = [_to_save(VPCS, replace(vpc)) for vpc in base.objects[VPCS.plural]]
    northbound, _ = predict(with_objects(base, VPCS.plural, vpcs))
    assert differences(northbound, base.after) == ([], [])
    assert differences(base.before, base.after) != ([], [])


def test_an_old_snapshot_keeps_omitted_fields_and_says_so(saved: Cluster) -> None:
    manifests = read_manifests(
        "{kind: Vpc, metadata: {name: ten-b}, spec: {namespaces: [tenant-b]}}", "a", ""
    )
    plan = plan_change(saved, manifests, (1, 16), delete=False)
    values: list[Any] = [getattr(note, "values", {}).get("fields") for note in plan.notes]
    assert (plan.manifests, values) == ([], [None, ["spec.staticRoutes"]])
