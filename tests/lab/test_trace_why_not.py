"""Why not, on a live cluster: the object behind each flow is named from the northbound leader's rows."""

from __future__ import annotations

import json

import pytest

from ko_tui.cli.entry import main
from tests.lab.command_line import CommandLine
from tests.support.lab.release import stage
from tests.support.lab.running import RunningLab
from tests.support.lab.topology import pod

pytestmark = pytest.mark.lab


@pytest.mark.slow
def test_the_policy_is_named(running_lab: RunningLab, capsys: pytest.CaptureFixture[str]) -> None:
    words = ["--kubeconfig", str(running_lab.kubeconfig), "--context", "admin", "trace", "default/client"]
    assert main([*words, "prod/api-6b9f7", "tcp", "8080", "--why-not"]) == 1
    said = " ".join(capsys.readouterr().out.split())
    assert f"Other flows of {stage('ls_out_acl')}, closest first priority 3001" in said
    assert "NetworkPolicy prod/np1" in said


def test_as_json(running_lab: RunningLab, capsys: pytest.CaptureFixture[str]) -> None:
    words = ["--kubeconfig", str(running_lab.kubeconfig), "--context", "admin", "trace", "default/client"]
    assert main([*words, "prod/api-6b9f7", "tcp", "8080", "--why-not", "--json"]) == 1
    drops = json.loads(capsys.readouterr().out)["why_not"]["drops"]
    assert "NetworkPolicy prod/np1" in {near["object"] for near in drops[0]["nearest"]}


@pytest.mark.slow
def test_a_drop_at_one_endpoint_of_a_service_is_explained(running_lab: RunningLab, line: CommandLine) -> None:
    """``ovn-trace`` chooses an endpoint at random; the explanation is of the one that refuses."""
    cluster, service = running_lab.cluster, "one-endpoint-refuses"
    endpoints = f"{pod('default/web-0').ips[0]}:8080,{pod('prod/api-6b9f7').ips[0]}:8080"
    cluster.nbctl("lb-add", service, "10.96.0.150:80", endpoints, "tcp")
    cluster.nbctl("--wait=hv", "ls-lb-add", "ovn-default", service)
    try:
        done = line(running_lab, "trace", "default/client", "10.96.0.150", "tcp", "80", "--why-not")
    finally:
        cluster.nbctl("--wait=hv", "lb-del", service)
    assert done.status == 1 and done.out.startswith(
        "⊘ Blocked: 1 of 2 endpoints of 10.96.0.150 are reachable."
    )
    assert "NetworkPolicy prod/np1" in done.out and "No flow drops this packet." not in done.out
