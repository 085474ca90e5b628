"""An open screen traces only the pods that a change affects, and has the results that a new one would."""

import shlex
from collections.abc import Iterator, Set
from contextlib import closing

import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.commands.pod_states import pod_survey
from ko_tui.backend.commands.pods.query import Pods
from ko_tui.backend.commands.status import connection_cache
from ko_tui.backend.commands.status.collect import collect_health
from ko_tui.backend.commands.status.connection_cache import current_traces
from ko_tui.backend.commands.status.connections import PodConnections
from tests.integration.source_lab import opened
from tests.support.broken_pods import BrokenPod
from tests.support.lab.running import RunningLab
from tests.support.pod_states import surveyed

pytestmark = pytest.mark.lab

SERVER = "default/server"
DNS_PORT = "coredns-7d9c4-abcde.kube-system"


@pytest.fixture
def session(running_lab: RunningLab, monkeypatch: pytest.MonkeyPatch) -> Iterator[Cluster]:
    monkeypatch.setattr(connection_cache, "PAUSE_FACTOR", 0)
    with opened(running_lab) as source, closing(Cluster(source)) as cluster:
        yield cluster


def results(connections: PodConnections) -> object:
    failures = {(failure.pod, failure.target, failure.summary.key) for failure in connections.failures()}
    return failures, [(check.traced, check.reached) for check in connections.checks]


def catch_up(session: Cluster) -> None:
    for name in ("nb", "sb"):
        session.database(name, max_age=0.0)
    session.forget_inventory()
    session.cache.forget("simulator")


def retraced(session: Cluster) -> Set[str] | None:
    """Update the traces, and return the pods that this took; None for all."""
    before = connection_cache.session_state(session, connection_cache._Traces).last
    catch_up(session)
    traced = current_traces(session, None)
    fresh = current_traces(session, None, is_source=lambda _: True)
    assert results(traced.connections) == results(fresh.connections)
    return traced.retraced if traced.all_traced_at == before.all_traced_at else None


@pytest.mark.gate
def test_a_pod_comes_restarts_and_goes(running_lab: RunningLab, session: Cluster) -> None:
    current_traces(session, None)
    pod = BrokenPod(running_lab, "added")
    pod.start()
    try:
        running_lab.cluster.nbctl("--wait=hv", "sync")
        assert retraced(session) == {pod.key}
        running_lab.patch(
            "Pod",
            pod.name,
            "default",
            lambda item: item["status"]["containerStatuses"][0].update(restartCount=3),
        )
        assert retraced(session) == set()
    finally:
        pod.stop()
    assert retraced(session) == {pod.key}


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    ("change", "undo", "expected"),
    [
        (
            "lr-policy-add ovn-cluster 32000 'ip4.src == 10.16.0.13' drop",
            "lr-policy-del ovn-cluster 32000",
            {"default/web-1"},
        ),
        (
            "lr-policy-add ovn-cluster 32000 'ip4.src == 10.16.0.8/29' drop",
            "lr-policy-del ovn-cluster 32000",
            None,
        ),
        (
            "pg-add own server.default -- acl-add own from-lport 3100 'inport == @own && udp' drop",
            "pg-del own",
            {SERVER},
        ),
        ("pg-add own server.default -- acl-add own from-lport 3100 udp drop", "pg-del own", None),
        (
            "pg-add own server.default -- acl-add own from-lport 3100 ip4.src[0..7]==0.0.0.11 drop",
            "pg-del own",
            None,
        ),
        (
            f"pg-add own {DNS_PORT} -- acl-add own to-lport 3100 'outport == @own && udp' drop",
            "pg-del own",
            None,
        ),
        (
            "lsp-add ovn-default twin -- lsp-set-addresses twin '02:00:00:00:00:09 10.16.0.1'",
            "lsp-del twin",
            None,
        ),
        (
            "lb-add cluster-tcp-loadbalancer 10.96.9.9:80 10.16.0.11:80",
            "lb-del cluster-tcp-loadbalancer 10.96.9.9:80",
            set(),
        ),
    ],
)
def test_rows(
    running_lab: RunningLab, session: Cluster, change: str, undo: str, expected: Set[str] | None
) -> None:
    current_traces(session, None)
    running_lab.cluster.nbctl("--wait=hv", *shlex.split(change))
    try:
        assert retraced(session) == expected
    finally:
        running_lab.cluster.nbctl("--wait=hv", *shlex.split(undo))
    assert retraced(session) == expected


def test_a_pod_behind_a_drop_of_its_whole_group_has_no_tick(
    running_lab: RunningLab, session: Cluster
) -> None:
    lab = running_lab.cluster
    lab.nbctl("pg-add", "own", "web-0.default", "web-1.default")
    try:
        lab.nbctl(
            "--wait=hv", "acl-add", "own", "to-lport", "3100", "outport == @own && tcp.dst == 8080", "drop"
        )
        assert lab.confirms(SERVER, "10.16.0.13", 8080, works=False)
        (row,) = Pods("~^default/web-1$").run(session).pods
    finally:
        lab.nbctl("--wait=hv", "pg-del", "own")
    assert (row.check, row.state.cause.kind, row.outcomes["policy"]) == (
        "connection.blocked",
        "ACL",
        None,
    )


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("source", ["10.16.0.11", "198.51.100.9"])
def test_the_first_port_of_a_group_brings_its_acls(
    source: str, running_lab: RunningLab, session: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(pod_survey, "MAX_PAUSE", 0.0)
    nbctl = running_lab.cluster.nbctl
    nbctl(
        "--wait=hv",
        *shlex.split(f"pg-add own -- acl-add own to-lport 3100 'ip4.src == {source} && sctp' drop"),
    )
    try:
        survey = surveyed(session)
        assert not survey.cells()["default/web-1"].cells["policy"].policies
        nbctl("--wait=hv", "pg-set-ports", "own", "client.default")
        catch_up(session)
        survey.read_connections(session)
    finally:
        nbctl("--wait=hv", "pg-del", "own")
    assert [item.kind for item in survey.cells()["default/web-1"].cells["policy"].policies] == ["ACL"]


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("name", ["prod/db-0", "~^svc/"])
def test_unread_endpoints_give_no_verdict(running_lab: RunningLab, session: Cluster, name: str) -> None:
    running_lab.faults.add("http_status", path="endpointslices", code=500)
    try:
        assert Pods(name).run(session).ok is None
    finally:
        running_lab.faults.clear()


def test_an_unbound_port_counts_once_the_checks_have_found_it(
    running_lab: RunningLab, session: Cluster
) -> None:
    before = collect_health(session)
    nbctl = running_lab.cluster.nbctl
    options = nbctl("get", "Logical_Switch_Port", "server.default", "options").strip()
    nbctl("--wait=hv", "lsp-set-options", "server.default", "iface-id-ver=other")
    try:
        catch_up(session)
        session.forget()
        assert SERVER in current_traces(session, before).connections.check("gateway").unchecked
        failures = current_traces(session, collect_health(session)).connections.failures()
        assert SERVER in {failure.pod for failure in failures}
    finally:
        nbctl("--wait=hv", "set", "Logical_Switch_Port", "server.default", f"options={options}")


def test_traces_are_not_shown_while_they_are_being_confirmed(
    session: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(connection_cache, "MAX_FEW", -1)  # the second look traces all pods again
    unconfirmed = current_traces(session, None, is_source=lambda _: True)
    connection_cache._current(session, None, unconfirmed, connection_cache.any_endpoint, None)
    assert connection_cache.last_connections(session) is None
