"""``why`` and ``pods`` on saved clusters of the real kube-ovn-controller."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import closing
from functools import partial

import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.session import open_session
from ko_tui.backend.access.source import PODS as POD_RESOURCE
from ko_tui.backend.commands.inventory.pod_network import pod_network
from ko_tui.backend.commands.inventory.pod_requests import find_refusal
from ko_tui.backend.commands.inventory.pod_survey import PodSurvey
from ko_tui.backend.commands.status.connection_cache import current_traces
from ko_tui.backend.model.finding import PASSED, Severity
from ko_tui.backend.model.names.lookup import find_destination
from ko_tui.backend.model.state.pod_messages import failed_attempt
from tests.support.causes.files import RECORD, SNAPSHOT
from tests.support.causes.pods import PODS, RefusedPod
from tests.support.recordings import read_records


@pytest.fixture(scope="module")
def session() -> Iterator[Cluster]:
    with closing(open_session(SessionOptions(snapshot=str(SNAPSHOT)))) as opened:
        yield opened


@pytest.mark.parametrize("case", PODS, ids=lambda case: case.path)
def test_the_controllers_error_is_traced_to_its_cause(session: Cluster, case: RefusedPod) -> None:
    (record,) = read_records(RECORD)
    error = failed_attempt(record["log"], "pod", case.path)
    assert error
    pod = Pod(session.source.get(POD_RESOURCE, *case.path.split("/")))
    cause = find_refusal(session, pod, error, partial(failed_attempt, record["log"], "subnet"))
    assert cause is not None and case.named in cause.title
    assert "restart" not in cause.next_step.lower()


@pytest.mark.parametrize("case", [case for case in PODS if case.shows_in_objects], ids=lambda case: case.path)
def test_a_snapshot_has_the_cause_without_the_error(session: Cluster, case: RefusedPod) -> None:
    nic = find_destination(session, case.path, "default")
    report = pod_network(session, nic, *nic.attached)
    assert next(step.key for step in report.checks if step.severity not in PASSED) == case.key
    assert case.named in report.title
    assert report.worst is Severity.CRITICAL


def test_a_requested_address_is_not_shown_as_assigned(session: Cluster) -> None:
    assert Pod(session.source.get(POD_RESOURCE, "default", "taken")).ovn_annotation("ip_address")
    assert find_destination(session, "default/taken", "default").ips == ()


def test_pods_beyond_the_limit_are_marked_as_not_looked_up(
    session: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("ko_tui.backend.commands.inventory.missing_steps.MAX_EXPLAINED", 1)
    survey = PodSurvey()
    survey.read_ports(session)
    states = survey.states()
    keys = [states[case.path].key for case in PODS]
    assert keys.count("network.unexplained") >= len(PODS) - 1


def test_an_obstacle_that_the_error_does_not_confirm_is_not_blamed(session: Cluster) -> None:
    cause = find_refusal(
        session, Pod(session.source.get(POD_RESOURCE, "default", "taken")), "etcd is read-only", str
    )
    assert cause is not None and (cause.key, cause.facts) == ("pod.refused", {"error": "etcd is read-only"})


def test_only_a_vpc_with_dns_of_its_own_is_checked_for_dns(session: Cluster) -> None:
    failures = current_traces(session, None).connections.check("dns").failures
    assert {failure.pod: failure.destination for failure in failures} == {
        "tenant-b/b1": "svc/kube-system/slr-vpc-dns-b"
    }
