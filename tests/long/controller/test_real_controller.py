"""ko-tui on a cluster whose rows the real kube-ovn-controller writes. Skipped without KUBE_OVN_CONTROLLER."""

import json
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import pytest

from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from tests.lab.command_line import CommandLine
from tests.support.controller_objects import WEB_FROM_PAY, address_of
from tests.support.lab.kube_ovn.lab import ControllerLab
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
