"""The limits of what-if, where a real ovn-northd computes the flows."""

from __future__ import annotations

from pathlib import Path

import pytest

from ko_tui.cli.entry import main
from tests.support.manifests import ANP, SUBNET
from tests.support.prerequisites import needs_ovn
from tests.support.saved import ON_MODEL


@pytest.mark.sample(every=2)
@needs_ovn
@pytest.mark.parametrize(
    ("text", "note"),
    [
        (
            "{kind: NetworkPolicy, metadata: {name: a}, spec: {podSelector: {matchLabels: {app: wbe}}}}",
            "NetworkPolicy default/a selects no pod (app=wbe).",
        ),
        (
            "{kind: NetworkPolicy, metadata: {name: a, namespace: prod}, "
            "spec: {podSelector: {matchLabels: {app: db}}}}",
            "For ingress, the security groups of these pods take precedence: prod/db-0.",
        ),
        (
            SUBNET.format('acls: [{direction: to-lport, priority: 1, match: "ip4.srcc == 1", action: drop}]'),
            "OVN ignores spec.acls[0], whose match it cannot parse: ip4.srcc == 1.",
        ),
        (
            "{kind: NetworkPolicy, metadata: {name: np1, namespace: prod}, "
            "spec: {podSelector: {matchLabels: {app: api}}, "
            "policyTypes: [Ingress], egress: [], ingress: [{ports: [{port: 80}], from: [{podSelector: {matchLabels: "
            "{role: client}}, namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: default}}}]}]}}",
            "NetworkPolicy prod/np1 selects 1 pod: prod/api-6b9f7",
        ),
    ],
)  # fmt: skip
def test_no_change_has_a_reason(
    text: str, note: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    file = tmp_path / "a.yaml"
    file.write_text(text)
    assert main([ON_MODEL, "what-if", str(file)]) == 0
    out = capsys.readouterr().out
    assert out.startswith("No connection changes.\n") and note in out


@needs_ovn
def test_an_old_northd_does_not_know_pass(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("ko_tui.backend.commands.what_if.trial.kube_ovn_release", lambda _cluster: (1, 16))
    monkeypatch.setattr("ko_tui.backend.commands.what_if.trial.release_of", lambda _database: "23.03.1")
    file = tmp_path / "a.yaml"
    file.write_text(ANP.format("priority: 5, ingress: [{action: Pass, from: [{namespaces: {}}]}]"))
    assert main([ON_MODEL, "what-if", str(file)]) == 2
    assert "ovn-northd 23.03.1, which does not support the action Pass" in capsys.readouterr().err


@pytest.mark.slow
@needs_ovn
def test_an_egress_policy_applies_beside_a_security_group(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    file = tmp_path / "policy.yaml"
    file.write_text(
        "{kind: NetworkPolicy, metadata: {name: a, namespace: prod}, "
        "spec: {podSelector: {matchLabels: {app: db}}, policyTypes: [Egress]}}"
    )
    assert main([ON_MODEL, "what-if", str(file)]) == 1
    assert "precedence" not in capsys.readouterr().out
