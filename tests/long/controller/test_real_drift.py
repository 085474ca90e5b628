"""The comparison against the real kube-ovn-controller: its advice works, and its work is no finding."""

import shlex
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import closing

import pytest

from ko_tui.backend.commands.status.collect import collect_health
from ko_tui.backend.commands.status.subjects import StatusScope
from ko_tui.backend.model.checks import CheckResult
from ko_tui.backend.model.finding import Finding
from tests.support.controller_drift import confirmed_rows, drift, session_of
from tests.support.controller_objects import WEB_FROM_PAY, address_of, new_pod
from tests.support.differences import all_differences
from tests.support.lab.kube_ovn.lab import ControllerLab
from tests.support.lab.places import until
from tests.support.prerequisites import needs_controller

pytestmark = [pytest.mark.lab, pytest.mark.timeout(900), needs_controller]

PORT = "client.default"
MAC = "02:00:00:00:00:99"


@pytest.fixture(scope="module")
def lab() -> Iterator[ControllerLab]:
    with ControllerLab() as running:
        until(lambda: not drift(running).passing, "the new objects to age", 90, 1)
        yield running


def only_finding(lab: ControllerLab) -> Finding:
    with closing(session_of(lab)) as session:
        findings = collect_health(session, StatusScope(queried="none")).findings
    (finding,) = (finding for finding in findings if finding.key.startswith("drift."))
    return finding


def follow(lab: ControllerLab, command: str) -> None:
    words = shlex.split(command)
    if words[0] == "ko-tui":
        lab.cluster.nbctl(*words[words.index("nbctl") + 1 :])
    else:
        assert lab.kubectl(*words[1:]).returncode == 0


def is_repaired(lab: ControllerLab) -> bool:
    result = drift(lab)
    return not all_differences(result)


@pytest.mark.parametrize(
    ("key", "fault", "advice"),
    [
        ("drift.port_addresses", f"lsp-set-addresses {PORT} '{MAC} 10.16.9.9'", "rewrite"),
        ("drift.port_security", f"lsp-set-port-security {PORT} {MAC}", "rewrite"),
        ("drift.port_type", f"lsp-set-type {PORT} localport", "delete"),
        ("drift.gateway_member", "remove Port_Group ovn.default.kube.ovn.worker ports {uuid}", "reroute"),
        ("drift.gateway_stale", "add Port_Group ovn.default.kube.ovn.worker2 ports {uuid}", "reroute"),
        (
            "drift.port_switch",
            "remove Logical_Switch ovn-default ports {uuid} -- add Logical_Switch join ports {uuid}",
            "delete",
        ),
    ],
)
def test_the_advice_repairs_a_port(lab: ControllerLab, key: str, fault: str, advice: str) -> None:
    annotations = lab.client.get("Pod", "client", "default")["metadata"]["annotations"]
    uuid = lab.cluster.nbctl("get", "Logical_Switch_Port", PORT, "_uuid").strip()
    lab.cluster.nbctl(*shlex.split(fault.format(uuid=uuid)))
    finding = only_finding(lab)
    assert (finding.key, finding.object) == (key, "default/client")
    assert fault.split()[0] in finding.facts["command"]
    assert finding.facts[advice].partition(" ")[2] in finding.next_step
    follow(lab, finding.facts[advice])
    until(lambda: is_repaired(lab), "the controller to repair the port", 40, 1)
    lab.settle()
    assert lab.client.get("Pod", "client", "default")["metadata"]["annotations"] == annotations
    until(lambda: lab.cluster.ping("default/client", address_of(lab, "shop/web-2")), "a ping", 10, 1)


def test_the_advice_repairs_the_port_of_a_node(lab: ControllerLab) -> None:
    lab.cluster.nbctl("lsp-set-addresses", "node-kube-ovn-worker", f"{MAC} 100.64.9.9")
    lab.cluster.nbctl("pg-del", "node.kube.ovn.worker2", "--", "pg-del", "ovn.default.kube.ovn.worker2")
    differences = drift(lab).problems
    assert {item.key for item in differences} >= {
        "drift.node_port",
        "drift.node_group",
        "drift.gateway_group",
    }
    follow(lab, next(str(item.facts()["delete"]) for item in differences if item.key == "drift.node_port"))
    lab.restart_controller()
    until(lambda: is_repaired(lab), "the controller to repair the node", 80, 1)


def test_only_a_real_fault_is_reported_while_200_pods_come_and_go(lab: ControllerLab) -> None:
    pods = [new_pod(f"churn-{number}", {}) for number in range(200)]
    for pod in pods:
        pod["metadata"] |= {"namespace": "shop", "labels": {"app": "web"}}
    lab.apply(WEB_FROM_PAY)

    def churn() -> None:
        for start in range(0, len(pods), 50):
            assert lab.send("apply", pods[start : start + 50]).returncode == 0
            lab.settle(limit=15)
            assert lab.send("delete", pods[start : start + 50]).returncode == 0
        lab.settle(limit=30)

    results: list[CheckResult] = []
    with closing(session_of(lab, is_long_lived=True)) as screen, ThreadPoolExecutor(1) as pool:
        confirmed_rows(screen)
        lab.cluster.nbctl("lsp-set-port-security", PORT, MAC)
        churning = pool.submit(churn)
        while not churning.done():
            screen.cache.forget(("replica", "nb"))
            results += [confirmed_rows(screen), drift(lab)]
            wait([churning], timeout=3)
        churning.result()
    print(len(results), "comparisons; in progress:", [len(result.passing) for result in results])
    reported = [[(item.key, item.label) for item in result.problems] for result in results]
    fault = [("drift.port_security", "default/client")]
    assert reported[:2] == [[], fault]  # a screen does not wait, and a command does
    assert reported[-2:] == [fault, fault]
    assert [found for found in reported if found not in ([], fault)] == []
    assert any(result.passing for result in results)
