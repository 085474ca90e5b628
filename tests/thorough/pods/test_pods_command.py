"""``ko-tui pods`` on the saved model: the state of each pod, the order of the rows, and the groups."""

import json
from typing import Any

import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.commands.pod_states.pod_survey import PodSurvey
from ko_tui.backend.model.finding import Finding
from ko_tui.cli.entry import main
from tests.support.changed_model import NO_NODE, changed_model
from tests.support.saved import ON_MODEL


def look(session: Cluster) -> list[dict[str, Finding]]:
    """Return the states after each part of what decides them."""
    survey = PodSurvey()
    states = []
    for read in (survey.read_ports, survey.read_findings, survey.read_connections):
        read(session, None, lambda: states.append(survey.states()))
    return states


def test_the_states_of_the_model(model: Cluster) -> None:
    first, *_, last = look(model)
    assert "default/client" not in first, "it is not well before the findings of Status are known"
    assert first["vpc2/tenant-b"].title == "no network: its port is not bound to any node"
    reasons = {
        key: (str(state.severity), state.title) for key, state in last.items() if state.severity != "ok"
    }
    assert reasons == {
        "default/dhcp-pod": (
            "critical",
            "cannot reach the API server: No load balancer of subnet dhcp-net (VPC ovn-cluster) serves "
            "svc/default/kubernetes (10.96.0.1).",
        ),
        "default/pending": ("info", "not scheduled to a node"),
        "default/underlay": ("info", "not checked: DNS, API server"),
        "default/virt-launcher-vm1-x7k2p": ("skipped", "no problem found; not checked inside the guest"),
        "default/web-0": ("critical", "cannot reach DNS: a static route diverts its queries to 203.0.113.1"),
        "prod/api-6b9f7": ("info", "ingress restricted by NetworkPolicy prod/np1"),
        "prod/db-0": ("info", "traffic restricted by SecurityGroup sg1"),
        "svc/default/empty": ("info", "no endpoints"),
        "vpc2/tenant-b": ("critical", "no network: its OVS interface has no iface-id"),
    }
    assert not {"default/completed", "svc/default/web"} & last.keys(), "they have no network"


def test_a_port_that_is_on_no_node_any_more() -> None:
    assert (
        look(changed_model(("sb", "Port_Binding", "server.default", NO_NODE)))[0]["default/server"].severity
        == "critical"
    )


def test_the_command_lists_problems_first(capsys: pytest.CaptureFixture[str]) -> None:
    assert main([ON_MODEL, "pods"]) == 1
    rows = capsys.readouterr().out.splitlines()
    assert {row.split()[1] for row in rows[1:4]} == {"web-0", "dhcp-pod", "tenant-b"}
    assert main([ON_MODEL, "pods", "~^default/[^wd]", "--json"]) == 0
    found: list[dict[str, Any]] = json.loads(capsys.readouterr().out)["pods"]
    assert {one["network"] for one in found} == {"ok", "info", "skipped"}  # the guest of a VM
    assert main([ON_MODEL, "pods", "--by", "workload"]) == 1
    web = capsys.readouterr().out.splitlines()[2].split(maxsplit=4)
    assert web == [
        "default",
        "web",
        "2",
        "1",
        "✖ cannot reach DNS: a static route diverts its queries to 203.0.113.1",
    ]
    assert main([ON_MODEL, "pods", "--by", "namespace", "--json"]) == 1
    counts = {
        one["namespace"]: (one["pods"], one["problems"])
        for one in json.loads(capsys.readouterr().out)["groups"]
    }
    assert counts["kube-system"] == (21, 0) and counts["vpc2"] == (2, 1)
    assert main([ON_MODEL, "pods", "~multi$|multi@|empty", "--by", "workload", "--json"]) == 0
    counts = {one["workload"]: one["pods"] for one in json.loads(capsys.readouterr().out)["groups"]}
    assert counts == {"empty": 0, "multi": 1}, "neither a Service nor a second NIC is a pod"
