"""``why`` and ``pods`` on saved clusters of the real kube-ovn-controller."""

from collections.abc import Iterator
from contextlib import closing

import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.cluster.question import question
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.session import open_session
from ko_tui.backend.access.source import PODS as POD_RESOURCE
from ko_tui.backend.commands.pod_states.pod_network import pod_network
from ko_tui.backend.commands.pod_states.pod_survey import PodSurvey
from ko_tui.backend.commands.status.connection_cache import current_traces
from ko_tui.backend.model.checks import check_all, check_subjects
from ko_tui.backend.model.facts.pod_messages import failed_attempt
from ko_tui.backend.model.findings import finding_of
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.names.lookup import find_destination
from ko_tui.backend.model.object_subject import ObjectSubject
from ko_tui.backend.model.severity import PASSED, Severity
from ko_tui.backend.model.subjects import subject_types
from ko_tui.backend.network.control_plane.subject import Components
from ko_tui.backend.network.subnets.counters import SubnetFull
from ko_tui.backend.network.subnets.refusals.check import Refused, find_refusal
from ko_tui.backend.network.subnets.refusals.subject import PendingPod
from tests.support.causes.files import RECORD, SNAPSHOT
from tests.support.causes.pods import PODS, RefusedPod
from tests.support.changed_rows import ChangedCluster
from tests.support.problem_examples import patched
from tests.support.recordings import read_records


@pytest.fixture(scope="module")
def session() -> Iterator[Cluster]:
    with closing(open_session(SessionOptions(snapshot=str(SNAPSHOT)))) as opened:
        yield opened


@pytest.mark.sample(cases=13)
@pytest.mark.parametrize("case", PODS, ids=lambda case: case.path)
def test_the_controllers_error_is_traced_to_its_cause(session: Cluster, case: RefusedPod) -> None:
    (record,) = read_records(RECORD)
    error = failed_attempt(record["log"], "pod", case.path)
    assert error
    pod = Pod(session.source.get(POD_RESOURCE, *case.path.split("/")))
    problem = find_refusal(Model(session), PendingPod.of(pod), pod, error)
    assert problem is not None
    cause = finding_of(problem, "kube-system")
    assert cause.key == case.key
    assert case.named in cause.title
    assert "restart" not in cause.next_step.lower()


@pytest.mark.sample(cases=3)
@pytest.mark.parametrize("case", [case for case in PODS if case.shows_in_objects], ids=lambda case: case.path)
def test_a_snapshot_has_the_cause_without_the_error(session: Cluster, case: RefusedPod) -> None:
    nic = find_destination(session, case.path, "default")
    report = pod_network(session, nic, *nic.attached)
    assert next(step.key for step in report.checks if step.severity not in PASSED) == case.key
    assert case.named in report.title
    assert report.worst is Severity.CRITICAL


def test_status_has_the_same_causes(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("ko_tui.backend.network.subnets.refusals.subject.MAX_EXPLAINED", len(PODS))
    cluster = ChangedCluster(str(SNAPSHOT))
    cases = [case for case in PODS if case.shows_in_objects and case.key != SubnetFull.key]
    for case in cases:
        patched("Pod", case.path, status={"conditions": []})(cluster)
    patched("Subnet", "orphan")(cluster)
    with closing(cluster.session), question():
        result = check_all(
            Model(cluster.session),
            Components,
            *(each for each in subject_types() if issubclass(each, ObjectSubject)),
        )
    of_pods = [problem for problem in result.problems if problem.owner and problem.owner.kind == "Pod"]
    assert {(problem.about, problem.key) for problem in of_pods} == {(case.path, case.key) for case in cases}
    roots = {problem.about: cause.about for problem, cause in result.causes.items()}
    assert roots["default/taken"] == "default/taken"  # of its wait
    assert roots["default/bad-gateway"] == "askew"
    assert roots["default/no-vpc"] == roots["default/pool-orphan"] == "orphan"


def test_the_log_has_the_error_of_a_subnet_whose_status_lacks_it() -> None:
    (record,) = read_records(RECORD)
    cluster = ChangedCluster(str(SNAPSHOT))
    with closing(cluster.session) as session:
        cluster.set_log(session.app_pods("kube-ovn-controller")[0].name, "\n".join(record["log"]))
        subject = PendingPod.named(Pod, "default/vpc-mismatch")
        (problem,) = check_subjects(Model(session), [subject]).by_subject[subject]
    assert problem.facts()["why"] == failed_attempt(record["log"], "subnet", "foreign")


def test_a_requested_address_is_not_shown_as_assigned(session: Cluster) -> None:
    assert Pod(session.source.get(POD_RESOURCE, "default", "taken")).ovn_annotation("ip_address")
    assert find_destination(session, "default/taken", "default").ips == ()


def test_pods_beyond_the_limit_are_marked_as_not_looked_up(
    session: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("ko_tui.backend.commands.pod_states.missing_steps.MAX_EXPLAINED", 1)
    survey = PodSurvey()
    survey.read_ports(session)
    states = survey.states()
    keys = [states[case.path].key for case in PODS]
    assert keys.count("network.unexplained") >= len(PODS) - 1


def test_an_obstacle_that_the_error_does_not_confirm_is_not_blamed(session: Cluster) -> None:
    pod = Pod(session.source.get(POD_RESOURCE, "default", "taken"))
    subject = PendingPod.of(pod)
    cause = find_refusal(Model(session), subject, pod, "etcd is read-only")
    assert cause == Refused(subject, "etcd is read-only")


def test_only_a_vpc_with_dns_of_its_own_is_checked_for_dns(session: Cluster) -> None:
    failures = current_traces(session, None).connections.check("dns").failures
    assert {pod: failure.request.destination for pod, failure in failures.items()} == {
        "tenant-b/b1": "svc/kube-system/slr-vpc-dns-b"
    }
