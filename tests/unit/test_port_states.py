"""The state of each endpoint's network: what decides it, and in which words."""

from __future__ import annotations

import json
from typing import Any

import pytest

from ko_tui.backend.cluster.port_bindings import port_bindings
from ko_tui.backend.health.model import ChassisHealth, Fault, Health
from ko_tui.backend.operations.model import Check
from ko_tui.backend.port_states import Known, port_states, read_connections, read_findings, read_ports
from ko_tui.backend.session import Session, SessionOptions, open_session
from ko_tui.cli import main
from ko_tui.render.endpoint import state_piece
from tests.changed_demo import NO_NODE, changed_demo


@pytest.fixture(scope="module")
def demo() -> Session:
    return open_session(SessionOptions(demo=True))


def look(session: Session) -> list[dict[str, Check]]:
    """Return the states after each part of what decides them."""
    known = Known()
    return [
        states for read in (read_ports, read_findings, read_connections) for states in read(session, known)
    ]


def test_the_states_of_the_demo(demo: Session) -> None:
    first, *_, last = look(demo)
    assert "default/client" not in first, "it is not well before the findings of Status are known"
    assert first["vpc2/tenant-b"].title == "no node has this port"
    reasons = {
        key: (str(state.severity), state.title) for key, state in last.items() if state.severity != "ok"
    }
    assert reasons == {
        "default/pending": ("info", "not scheduled to a node"),
        "default/web-0": ("critical", "a static route takes its traffic to 203.0.113.1"),
        "prod/api-6b9f7": ("warning", "blocked by prod/np1 from 15 of 20 sources"),
        "prod/db-0": ("warning", "blocked by sg1 from 5 of 20 sources"),
        "svc/default/empty": ("info", "no endpoints"),
        "vpc2/tenant-b": ("critical", "no interface has this port"),
    }
    assert not {"default/completed", "svc/default/web"} & last.keys(), "they have no network"


@pytest.mark.parametrize(
    ("fault", "end", "severity", "reason"),
    [
        (Fault("port.disabled", "server.default", ""), "default/server", "critical", "its port is disabled"),
        (Fault("port.migrated", "default/vm1", ""), "default/virt-launcher-vm1-x7k2p", "warning", "its port is"),
        (Fault("subnet.gateway", "ovn-default", ""), "prod/db-0", "critical", "its subnet has no ready gateway"),
        (Fault("chassis.address", "kube-ovn-worker", ""), "default/host-agent", "critical", "its node has a wrong"),
        (Fault("subnet.full", "ovn-default", ""), "prod/db-0", "ok", "no known problem"),
    ],
)  # fmt: skip
def test_a_finding_concerns_the_endpoints_of_its_object(
    demo: Session, fault: Fault, end: str, severity: str, reason: str
) -> None:
    known = Known(port_bindings(demo), Health(0.0, faults=[fault]), judged=True, basis=[demo])
    state = port_states(demo.inventory().endpoints, known)[end]
    assert state.severity == severity and state.title.startswith(reason)


def test_what_a_silent_node_has_is_unknown(demo: Session) -> None:
    silent = ChassisHealth("kube-ovn-worker", True, problem="no response")
    states = port_states(
        demo.inventory().endpoints, Known(port_bindings(demo), Health(0.0, chassis=[silent]))
    )
    assert states["default/client"].severity == "unknown"
    assert states["default/web-0"].severity == "ok"


def test_what_cannot_be_read_is_unknown(demo: Session) -> None:
    ends = demo.inventory().endpoints
    assert "default/client" not in port_states(ends, Known())
    unread = Known(port_bindings(demo), Health(0.0, unread={"ports": "timeout"}), complete=True)
    for known in (Known(complete=True), unread):
        assert port_states(ends, known)["default/client"].title == "could not be read"


def test_a_port_that_is_on_no_node_any_more() -> None:
    assert (
        look(changed_demo(("sb", "Port_Binding", "server.default", NO_NODE)))[0]["default/server"].severity
        == "critical"
    )


def test_the_command_lists_problems_first(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["--demo", "pods"]) == 1
    rows = capsys.readouterr().out.splitlines()
    assert "tenant-b" in rows[2] and rows[2].endswith("✖ no interface has this port")
    assert main(["--demo", "pods", "^default/[^w]", "--json"]) == 0
    found: list[dict[str, Any]] = json.loads(capsys.readouterr().out)
    assert {one["network"] for one in found} == {"ok", "info"}
    assert main(["--demo", "pods", "--by", "workload"]) == 1
    worst = capsys.readouterr().out.splitlines()[1].split(maxsplit=4)
    assert worst == ["default", "web", "2", "1", "✖ a static route takes its traffic to 203.0.113.1"]
    assert main(["--demo", "pods", "--by", "namespace", "--json"]) == 1
    counts = {one["namespace"]: (one["pods"], one["problems"]) for one in json.loads(capsys.readouterr().out)}
    assert counts["kube-system"] == (21, 0) and counts["vpc2"] == (2, 1)
    assert main(["--demo", "pods", "multi$|multi@|empty", "--by", "workload", "--json"]) == 0
    counts = {one["workload"]: one["pods"] for one in json.loads(capsys.readouterr().out)}
    assert counts == {"empty": 0, "multi": 1}, "neither a Service nor a second NIC is a pod"


def test_no_tick_until_the_connections_are_judged(demo: Session) -> None:
    state = port_states(demo.inventory().endpoints, Known(port_bindings(demo), Health(0.0)))["default/client"]
    assert state_piece(state, brief=False) == ("… checking connections", "dim")
