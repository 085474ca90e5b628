"""The probes of ``diagnose subnet --allow-write`` when the cluster gives them no ready pod."""

from types import SimpleNamespace
from typing import Any

import pytest

from ko_tui.backend.access.objects import KubeObject, Metadata
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.ko.diagnose import probes
from ko_tui.backend.model.severity import Severity


@pytest.mark.parametrize(
    ("statuses", "advice"),
    [
        ([], "get events -n prod"),
        ([{}], "kube-ovn-cni"),
        ([{"podIP": "10.16.0.9", "podIPs": [{"ip": "10.16.0.9"}]}], "get events -n prod"),
    ],
    ids=["no pod", "no address", "not ready"],
)
def test_only_a_pod_without_an_address_points_to_the_subnet(
    monkeypatch: pytest.MonkeyPatch, statuses: list[Any], advice: str
) -> None:
    pods = [KubeObject(Metadata("server"), status=status) for status in statuses]
    monkeypatch.setattr(probes, "probe_manifests", lambda _objects, _plan: [{}, {}])
    monkeypatch.setattr(probes.Waiter, "rollout", lambda *_: "")
    made = KubeObject(Metadata("made"), spec={"ports": [{"nodePort": 30000}]})
    objects: Any = SimpleNamespace(create=lambda *_: made, name=lambda part: part, run="run1")
    cluster: Any = SimpleNamespace(source=SimpleNamespace(list=lambda *_, **__: SimpleNamespace(items=pods)))
    plan: Any = SimpleNamespace(scope="subnet", namespace="prod", argument="net1")
    checks = probes.create_targets(cluster, plan, objects, lambda _text: None, Cancel()).checks
    (failed,) = [check for check in checks if check.severity is Severity.WARNING]
    assert failed.key == "probe.server" and advice in failed.next_step


def test_the_servers_have_what_the_pinger_needs_to_start() -> None:
    objects: Any = SimpleNamespace(name=str, labels=dict)
    plan = probes.ProbePlan("subnet", "net1", "kube-system", "kube-ovn", "kube-ovn-app", ())
    spec = probes.probe_manifests(objects, plan)[1]["spec"]["template"]["spec"]
    assert spec["automountServiceAccountToken"]
    assert spec["containers"][0]["volumeMounts"][0]["mountPath"] == "/var/log/kube-ovn"
