"""Faults that real packets show, and what ``why``, ``pods`` and ``status`` make of them."""

from __future__ import annotations

import json
import shlex
from collections.abc import Iterator
from contextlib import contextmanager

import pytest

from tests.lab.command_line import CommandLine
from tests.support.lab.places import until
from tests.support.lab.running import RunningLab
from tests.support.lab.topology import GATEWAY_NODE

pytestmark = pytest.mark.lab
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


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("fault", FAULTS)
def test_a_pod_whose_ping_fails_has_a_problem_everywhere(
    running_lab: RunningLab, line: CommandLine, fault: str
) -> None:
    with changed(running_lab, *FAULTS[fault]):
        assert running_lab.cluster.unanswered(POD, GATEWAY)
        why = line(running_lab, "why", POD)
        pods = line(running_lab, "pods", f"~^{POD}$")
        status = json.loads(line(running_lab, "status", "--json").out)
    assert (why.status, pods.status) == (1, 1), why.out + pods.out
    assert any(
        POD in (*finding["facts"].get("objects", ()), *finding["facts"].get("affected", ()))
        for finding in status["findings"]
    )


def test_an_address_that_was_removed_inside_the_pod(running_lab: RunningLab, line: CommandLine) -> None:
    def ip(*words: str) -> str:
        return running_lab.cluster.run_in_pod(POD, "ip", *words).stdout

    ip("addr", "del", "10.16.0.11/16", "dev", "eth0")
    try:
        assert running_lab.cluster.unanswered(POD, GATEWAY)
        why = line(running_lab, "why", POD, "--json")
        connections = [
            line(running_lab, *words, "--json")
            for words in (
                ("trace", "default/client", POD),
                ("trace", POD, GATEWAY),
            )
        ]
        other_family = line(running_lab, "trace", "default/client", POD, "family=6")
        status = line(running_lab, "status", "--json")
        pods = line(running_lab, "pods", f"~^{POD}$", "--json")
        received = line(running_lab, "trace", "default/client", POD)
        sent = line(running_lab, "trace", POD, "default/client")
    finally:
        ip("addr", "add", "10.16.0.11/16", "dev", "eth0")
        ip("route", "replace", "default", "via", GATEWAY)
    assert (why.status, [finding["key"] for finding in json.loads(why.out)["findings"]]) == (
        1,
        [
            "pod.address_removed",
            "connection.gateway",
            "pod.resolver",
            "connection.api",
            "connection.dns",
            "connection.outside",  # the nodes have no IPv6 route
            "setting.differs",
        ],
    )
    for answer in connections:
        finding = json.loads(answer.out)["findings"][0]
        assert (answer.status, finding["key"], finding["object"]) == (1, "pod.address_removed", POD)
    assert other_family.status == 0
    assert ("pod.address_removed", POD) in _findings(status.out)
    assert (pods.status, _findings(pods.out)) == (1, [("pod.address_removed", POD)])
    assert f"▶ ✖ {POD}\n" in received.out
    assert f"\n ✖ {POD}\n" in sent.out


def _findings(output: str) -> list[tuple[str, str]]:
    return [(finding["key"], finding["object"]) for finding in json.loads(output)["findings"]]


def test_a_pod_whose_inside_cannot_be_read(running_lab: RunningLab, line: CommandLine) -> None:
    with running_lab.faults.active("no_status", command="nsenter .* ip addr show"):
        answer = line(running_lab, "trace", POD, GATEWAY, "--json")
        assert answer.status == 3
        assert ("path_unread", "") in _findings(answer.out)
        assert line(running_lab, "pods", f"~^{POD}$").status == 3
        assert "addresses inside pods" in json.loads(line(running_lab, "status", "--json").out)["partial"][0]


def test_too_many_pods_are_not_read_and_are_counted(
    running_lab: RunningLab, line: CommandLine, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("ko_tui.backend.model.budget.MAX_POD_EXECS", 2)
    monkeypatch.setattr("ko_tui.backend.model.budget.MAX_UNREADY", 0)
    with running_lab.faults.active("no_status", command="nsenter .* ip addr show") as fault:
        assert " pods read inside" in line(running_lab, "pods").err
        assert json.loads(line(running_lab, "status", "--json").out)["connections"]["pods_read"] <= 3
    assert fault.hits <= 2 * 12, "the ends of each node's sample and of its repetition, for two commands"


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


def test_a_gateway_node_without_its_bridge(running_lab: RunningLab, line: CommandLine) -> None:
    lab, pod, outside = running_lab.cluster, "default/dhcp-pod", "203.0.113.1"
    node = lab.node_place(GATEWAY_NODE)
    setting = "external_ids:ovn-bridge-mappings"
    mappings = node.run("ovs-vsctl", "get", "Open_vSwitch", ".", setting).stdout.strip()
    assert lab.ping(pod, outside)
    node.run("ovs-vsctl", "set", "Open_vSwitch", ".", f'{setting}=""')
    try:
        until(lambda: lab.unanswered(pod, outside), "the gateway to lose its network")
        commands = (("why", pod), ("pods", f"~^{pod}$"), ("trace", pod, outside), ("status",))
        underlay = (("why", "default/underlay"), ("pods", "~^default/underlay$"))
        answers = [line(running_lab, *words, "--json") for words in (*commands, *underlay)]
    finally:
        node.run("ovs-vsctl", "set", "Open_vSwitch", ".", f"{setting}={mappings}")
        until(lambda: lab.ping(pod, outside), "the gateway to work again")
    assert [(answer.status, '"chassis.mapping"' in answer.out) for answer in answers] == [
        (status, True) for status in (1, 1, 1, 2, 1, 1)
    ]
