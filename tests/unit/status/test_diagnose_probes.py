"""The probes of ``diagnose subnet --allow-write`` when the cluster gives them no pod."""

from __future__ import annotations

from types import SimpleNamespace
from typing import Any

import pytest

from ko_tui.backend.access.objects import KubeObject, Metadata
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.diagnose import probes
from ko_tui.backend.model.finding import Severity


def test_a_daemonset_without_pods_is_a_failed_check(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(probes, "probe_manifests", lambda _objects, _plan: [{}, {}])
    monkeypatch.setattr(probes.Waiter, "rollout", lambda *_: "")
    made = KubeObject(Metadata("made"), spec={"ports": [{"nodePort": 30000}]})
    objects: Any = SimpleNamespace(create=lambda *_: made, name=lambda part: part, run="run1")
    cluster: Any = SimpleNamespace(source=SimpleNamespace(list=lambda *_, **__: SimpleNamespace(items=[])))
    plan: Any = SimpleNamespace(scope="subnet", namespace="prod", argument="net1")
    checks = probes.create_targets(cluster, plan, objects, lambda _text: None, Cancel()).checks
    (failed,) = [check for check in checks if check.severity is Severity.WARNING]
    assert "has no pods" in failed.evidence and "get events -n prod" in failed.next_step
