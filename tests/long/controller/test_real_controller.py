"""ko-tui on a cluster whose rows the real kube-ovn-controller writes. Skipped without KUBE_OVN_CONTROLLER."""

from __future__ import annotations

import json
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import pytest

from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from tests.lab.command_line import CommandLine
from tests.support.controller_objects import WEB_FROM_PAY, address_of, new_pod
from tests.support.lab.kube_ovn.lab import ControllerLab
from tests.support.lab.places import until
from tests.support.prerequisites import needs_controller
from tests.support.round_trip import traced

pytestmark = [
    pytest.mark.lab,
    needs_controller,
]

SOURCES = ("default/client", "pay-ments/api", "priv/vault", "tenant-a/a2")

Connection = tuple[str, str, int]


@pytest.fixture(scope="module")
def lab() -> Iterator[ControllerLab]:
    with ControllerLab() as running:
        running.listen("pay-ments/db", 5432)
        running.listen("pay-ments/db", 22)
        yield running


def checked_connections(lab: ControllerLab, connections: list[Connection]) -> set[Connection]:
    """Return the connections that work, after asserting that these are the ones whose traces are delivered."""

    def works(connection: Connection) -> bool:
        return any(
            lab.cluster.ask(*connection, seconds=1) for _ in range(2)
        )  # the first packet can wait for ARP

    with ThreadPoolExecutor(16) as pool:
        working = {c for c, result in zip(connections, pool.map(works, connections), strict=True) if result}
    with closing(open_session(SessionOptions(kubeconfig=str(lab.kubeconfig)))) as session:
        delivered = {c for c in connections if not traced(session, "{} {} tcp {}".format(*c))}
    assert delivered == working
    return working


def test_status_of_a_healthy_cluster_has_no_finding(lab: ControllerLab, line: CommandLine) -> None:
    done = line(lab, "status", "--json")
    assert (done.status, json.loads(done.out)["findings"]) == (0, [])


def test_traces_agree_with_connections(lab: ControllerLab) -> None:
    web, db = address_of(lab, "shop/web-2"), address_of(lab, "pay-ments/db")
    targets = ((web, 8080), ("10.96.0.100", 80), (db, 5432), (db, 22))
    working = checked_connections(lab, [(source, *target) for source in SOURCES for target in targets])
    assert {source for source, _, port in working if port == 80} == set(SOURCES[:3])
    assert {(source, port) for source, ip, port in working if ip == db} == {(s, 5432) for s in SOURCES[:2]}


def test_traces_agree_with_connections_after_a_policy(lab: ControllerLab) -> None:
    connections = [(source, address_of(lab, "shop/web-1"), 8080) for source in SOURCES[:3]]
    lab.apply(WEB_FROM_PAY)
    assert [source for source, _, _ in checked_connections(lab, connections)] == ["pay-ments/api"]
    lab.delete(WEB_FROM_PAY)
    assert checked_connections(lab, connections) == set(connections)


def test_a_new_pod_is_reachable_until_it_is_deleted(lab: ControllerLab) -> None:
    pod = new_pod("new", {})
    lab.apply(pod)
    addresses = [entry["ip"] for entry in lab.client.get("Pod", "new", "default")["status"]["podIPs"]]
    assert [lab.cluster.ping("shop/web-2", address) for address in addresses] == [True, True]
    lab.delete(pod)
    assert lab.objects.get("Pod/default/new") is None
    assert lab.cluster.unanswered("shop/web-2", addresses[0])


def test_a_pod_without_an_address_waits_with_events_and_log_lines(lab: ControllerLab) -> None:
    pod = new_pod("range", {"ovn.kubernetes.io/ip_address": "10.99.0.5"})
    lab.apply(pod)
    status = lab.client.get("Pod", "range", "default")["status"]
    assert status["containerStatuses"][0]["state"] == {"waiting": {"reason": "ContainerCreating"}}
    reasons = {e["reason"] for e in lab.objects.of_kind("Event") if e["involvedObject"]["name"] == "range"}
    assert reasons == {"AcquireAddressFailed", "FailedCreatePodSandBox"}
    log = lab.kubectl("logs", "-n", "kube-system", "-l", "app=kube-ovn-controller", "--tail=200")
    assert "10.99.0.5" in log.stdout
    lab.delete(pod)


def test_new_controller_pods_take_over(lab: ControllerLab) -> None:
    lab.kubectl("delete", "pods", "-n", "kube-system", "-l", "app=kube-ovn-controller")
    pod = new_pod("later", {})
    lab.apply(pod)
    until(lambda: address_of(lab, "default/later"), "an address from the new controller")
    assert lab.cluster.ping("default/client", address_of(lab, "default/later"))
    lab.delete(pod)
