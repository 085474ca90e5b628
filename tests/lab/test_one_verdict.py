"""Faults that real packets show, and what ``why``, ``pods`` and ``status`` make of them."""

import json
import re
import shlex
from collections.abc import Iterator
from contextlib import contextmanager
from urllib.parse import parse_qs

import pytest

from tests.lab.command_line import CommandLine
from tests.support.generated_faults.states import run_json
from tests.support.lab.running import RunningLab

pytestmark = [pytest.mark.lab, pytest.mark.taped]
POD, PORT, GATEWAY = "default/server", "server.default", "10.16.0.1"
ROUTER_PORT = "ovn-cluster-ovn-default"
NO_DNS = "ovn-default from-lport 3100 'udp.dst == 53'"
NO_FIRST_DNS = "ovn-default to-lport 3100 'ip4.dst == 10.16.0.5 && udp'"


@contextmanager
def changed(lab: RunningLab, change: str, undo: str) -> Iterator[None]:
    """Run ovn-nbctl. ``undo`` can use the {addresses} and the {security} that the port has now."""
    nbctl = lab.cluster.nbctl
    before = {
        "addresses": shlex.join(nbctl("lsp-get-addresses", PORT).splitlines()),
        "security": shlex.join(nbctl("lsp-get-port-security", PORT).splitlines()),
        "uuid": nbctl("get", "Logical_Switch_Port", PORT, "_uuid").strip(),
    }
    nbctl("--wait=hv", *shlex.split(change.format_map(before)))
    try:
        yield
    finally:
        nbctl("--wait=hv", *shlex.split(undo.format_map(before)))


def _move(old: str, new: str) -> str:
    return f"remove Logical_Switch {old} ports {{uuid}} -- add Logical_Switch {new} ports {{uuid}}"


FAULTS = {
    "port security": (
        f"lsp-set-port-security {PORT} 02:00:00:00:00:01",
        f"lsp-set-port-security {PORT} {{security}}",
    ),
    "MAC": (
        f"lsp-set-addresses {PORT} '02:00:00:00:00:01 10.16.0.11'",
        f"lsp-set-addresses {PORT} {{addresses}}",
    ),
    "switch": (_move("ovn-default", "join"), _move("join", "ovn-default")),
    "router port": (
        f"lrp-set-enabled {ROUTER_PORT} disabled",
        f"clear Logical_Router_Port {ROUTER_PORT} enabled",
    ),
    "deny-all group": (
        "add Port_Group ovn.sg.kubeovn_deny_all ports {uuid}",
        "remove Port_Group ovn.sg.kubeovn_deny_all ports {uuid}",
    ),
}


@pytest.mark.sample(cases=4)
@pytest.mark.parametrize("command", [f"why {POD}", f"pods ~^{POD}$", "status"])
@pytest.mark.parametrize("fault", FAULTS)
def test_a_pod_whose_ping_fails_has_a_problem_everywhere(
    running_lab: RunningLab, fault: str, command: str
) -> None:
    with changed(running_lab, *FAULTS[fault]):
        assert running_lab.cluster.unanswered(POD, GATEWAY)
        answer = run_json(running_lab, *command.split())
    if command == "status":
        facts = (finding["facts"] for finding in answer.document["findings"])
        assert any(POD in (*each.get("objects", ()), *each.get("affected", ())) for each in facts)
    else:
        assert answer.status == 1, answer.document["headline"]


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("command", ["pods", "status"])
def test_too_many_pods_are_not_read_and_are_counted(
    running_lab: RunningLab, line: CommandLine, monkeypatch: pytest.MonkeyPatch, command: str
) -> None:
    monkeypatch.setattr("ko_tui.backend.model.budget.MAX_POD_EXECS", 2)
    monkeypatch.setattr("ko_tui.backend.model.budget.MAX_UNREADY", 0)
    earlier = len(running_lab.audit)
    with running_lab.faults.active("no_status", command="nsenter .* ip addr show") as fault:
        if command == "pods":
            assert "To check inside a pod" in line(running_lab, "pods").err
        else:
            assert run_json(running_lab, "status").document["connections"]["pods_read"] <= 3
    commands = (
        " ".join(parse_qs(request.query).get("command", ())) for request in running_lab.audit[earlier:]
    )
    reads = sum(bool(re.search("nsenter .* ip addr show", command)) for command in commands)
    assert fault.hits and 0 < reads <= 12, "the ends of each node's sample and of its repetition"


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    ("acl", "exit_status", "count"), [(NO_DNS, 2, "failed"), (NO_FIRST_DNS, 2, "partly")]
)
def test_an_acl_that_was_made_by_hand_drops_dns(
    running_lab: RunningLab, line: CommandLine, acl: str, exit_status: int, count: str
) -> None:
    with changed(running_lab, f"acl-add {acl} drop", f"acl-del {acl}"):
        status = line(running_lab, "status", "--json")
    (dns,) = (check for check in json.loads(status.out)["connections"]["checks"] if check["target"] == "dns")
    assert status.status == exit_status
    assert 2 * dns[count] > dns["traced"]
