"""What a trace costs the cluster, and that neither its size nor a failed read makes a verdict greener."""

import threading
from collections.abc import Iterator
from contextlib import closing, contextmanager
from typing import Any

import pytest
from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kube.client import open_live
from ko_tui.backend.access.source import PODS, SERVICES, Listing, PodRef, Resource
from ko_tui.backend.commands.trace.query import TraceQuery
from ko_tui.backend.commands.trace.reports import TraceReport
from ko_tui.backend.commands.why.query import Why
from ko_tui.backend.model.database_log import changes
from ko_tui.backend.model.flows.owners import flow_objects
from ko_tui.backend.paths.connection import service
from ko_tui.backend.paths.trace import engine, ovn_trace
from ko_tui.ovn.effects import Effect
from tests.lab.command_line import CommandLine
from tests.support.folders import FIXTURES
from tests.support.lab.pingers import UNKNOWN_WITHOUT_PINGERS
from tests.support.lab.round_trips import PATIENT, DelayedSource
from tests.support.lab.running import RunningLab

pytestmark = pytest.mark.lab
DROPPED = "default/server prod/api-6b9f7 tcp 80"
WORKING = "default/client default/web-1 tcp 8080"
TO_SERVICE = "default/server svc/default/web tcp 80"


class Command(Cluster):
    """One run of ``ko-tui trace``, with its requests."""

    def __init__(self, lab: RunningLab) -> None:
        self.delayed = DelayedSource(open_live(str(lab.kubeconfig), "admin"))
        super().__init__(self.delayed, SessionOptions(timing=PATIENT))

    def report(self, line: str) -> TraceReport:
        report = self.delayed.run(lambda: TraceQuery(words=(line,)).run(self))
        assert isinstance(report, TraceReport)
        return report

    def pods_that_ran(self, word: str) -> list[PodRef]:
        execs = (arguments for _, method, arguments, _ in self.delayed.calls if method == "exec")
        return [pod for pod, argv in execs if word in argv]


@contextmanager
def command(lab: RunningLab) -> Iterator[Command]:
    with closing(Command(lab)) as session:
        yield session


@pytest.fixture
def large(monkeypatch: pytest.MonkeyPatch) -> None:
    """Make ovn-trace and the database's log as costly in the lab as in a large cluster."""
    monkeypatch.setattr(changes, "SMALL_MB", 0.001)
    monkeypatch.setattr(engine, "SECONDS_PER_CELL", 1.0)


def keys(report: TraceReport) -> set[str]:
    return {finding.key for finding in report.findings}


def test_a_dropped_trace_takes_few_round_trips_and_asks_only_its_nodes(running_lab: RunningLab) -> None:
    for _ in ("with a download", "with the cache"):
        with command(running_lab) as session:
            report = session.report(DROPPED)
            assert report.ok is False and "network_policy" in keys(report)
            # Usually 10. An exec that finds no idle connection needs two more.
            assert session.delayed.round_trips <= 18, session.delayed.timeline()
            (witness,) = session.pods_that_ran("ovn-trace")
            assert witness != session.leader("sb").pod
            nodes = {pod.name: Pod(pod).node for pod in session.app_pods("ovs")}
            asked = [nodes[pod.name] for pod in session.pods_that_ran("connection-status")]
            assert sorted(asked) == sorted(
                {report.trace.plan.source.node, report.trace.plan.destination.node}
            )


def test_a_trace_between_pods_reads_the_kernel_of_each_node_once(running_lab: RunningLab) -> None:
    with command(running_lab) as session:
        assert session.report(WORKING).ok
        assert len(session.pods_that_ran("nsenter")) == 2
        assert len(session.pods_that_ran("query")) == 1


def test_the_objects_of_flows_come_from_the_copy(running_lab: RunningLab) -> None:
    with command(running_lab) as session:
        flows = session.delayed.run(lambda: session.database("sb")).table("Logical_Flow").rows()
        # The owner of an ACL is read by queries until another flow has needed the copy, and UUIDs are random.
        acls_last = sorted(flows, key=lambda flow: "acl" in flow["external_ids"].get("stage-name", ""))
        cookies = [flow["_uuid"][:8] for flow in acls_last]
        objects = flow_objects(session, cookies)
        assert len(session.pods_that_ran("query")) == 1
        session.runner.reads_selectively = False
        session.forget()
        assert objects and objects == flow_objects(session, cookies)


def test_why_takes_few_round_trips(running_lab: RunningLab) -> None:
    with command(running_lab) as session:
        findings = session.delayed.run(lambda: Why("default/client").run(session)).findings
        assert {item.key for item in findings if item.severity != "info"} == UNKNOWN_WITHOUT_PINGERS
        # Usually 16.
        # It depends on which threads get the idle connections; the others need two more each time.
        assert session.delayed.round_trips <= 28, session.delayed.timeline()


@pytest.mark.sample(cases=1)
@pytest.mark.usefixtures("large")
@pytest.mark.parametrize(
    "line",
    [TO_SERVICE, "default/server 10.96.0.100 tcp 80", "default/server 8.8.8.8"],
)
def test_a_trace_lists_neither_all_pods_nor_all_services(running_lab: RunningLab, line: str) -> None:
    with command(running_lab) as session:
        session.report(line)
        lists = [(call[2][0], call[3]) for call in session.delayed.calls if call[1] == "list"]
        scopes = ("namespace", "label_selector", "field_selector")
        whole = [kind for kind, options in lists if not any(map(options.get, scopes))]
        assert lists and not {PODS, SERVICES}.intersection(whole)


@pytest.mark.usefixtures("large")
def test_a_large_cluster_gets_the_whole_answer_from_the_copy(running_lab: RunningLab) -> None:
    with command(running_lab) as session:
        to_service = session.report(TO_SERVICE)
        assert to_service.ok and "southbound_copy" in keys(to_service)
        assert [path.responds for path in to_service.trace.paths] == [True] * 3
        assert not session.pods_that_ran("ovn-trace")
    with command(running_lab) as session:
        by_name = session.report("default/client default/server engine=ovn-trace")
        assert by_name.trace.leg.engine == "ovn-trace" and by_name.trace.path.reply_leg is not None
        assert session.leader("sb").pod not in session.pods_that_ran("ovn-trace")


def test_endpoints_that_cannot_be_traced_make_the_verdict_unknown(running_lab: RunningLab) -> None:
    with (
        running_lab.faults.active("cut_stream", command="gzip", after=10),
        running_lab.faults.active("cut_stream", command="tail", after=10),
        command(running_lab) as session,
    ):
        report = session.report(TO_SERVICE)
    assert report.ok is None and "endpoints_not_traced" in keys(report)


def test_nodes_beyond_the_limit_make_the_verdict_unknown(
    running_lab: RunningLab, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(service, "MAX_NODES", 0)
    with command(running_lab) as session:
        deciding = session.report("default/client svc/kube-system/kube-dns udp 53").trace.diagnosis.deciding
    assert deciding.verdict is Effect.NOT_READ and deciding.facts["nodes"]


def test_the_result_of_an_older_ovn_trace_is_not_used(
    running_lab: RunningLab, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The output is that of ovn-trace 25.03 on a database of 26.09, as on a member that is not upgraded yet."""
    stderr, _, trace = (FIXTURES / "mixed_versions" / "old.txt").read_text().partition("\n# ")
    run = ovn_trace.run_on_follower
    monkeypatch.setattr(
        ovn_trace,
        "run_on_follower",
        lambda *args, **options: replace(run(*args, **options), stdout=f"# {trace}", stderr=stderr),
    )
    with command(running_lab) as session:
        report = session.report("default/client default/server icmp")
    assert report.ok
    assert "old_ovn_trace" in keys(report)


def test_a_trace_to_one_endpoint_does_not_enter_the_others(running_lab: RunningLab) -> None:
    with command(running_lab) as session:
        session.report(f"{TO_SERVICE} backend=default/web-1")
        words = (
            word for _, method, given, _ in session.delayed.calls if method == "exec" for word in given[1]
        )
        assert len({word for word in words if word.startswith("--net=")}) == 2


@pytest.mark.parametrize("kind", ["deployments", "vpcs"])
def test_a_trace_does_not_wait_for_a_list_that_it_can_do_without(
    session: Cluster, monkeypatch: pytest.MonkeyPatch, kind: str
) -> None:
    has_answered = threading.Event()
    has_timed_out = threading.Event()
    request = session.source.uncached.list

    def slow_list(resource: Resource, **options: Any) -> Listing:
        if resource.plural == kind and not has_answered.wait(60):
            has_timed_out.set()
        return request(resource, **options)

    monkeypatch.setattr(session.source.uncached, "list", slow_list)
    session.options = replace(session.options, timing=replace(PATIENT, opening=0.1))
    report = TraceQuery(words=(WORKING,)).run(session)
    has_answered.set()
    assert report.ok and not has_timed_out.is_set()


def test_why_keeps_its_steps_if_the_nodes_cannot_be_listed(
    running_lab: RunningLab, line: CommandLine
) -> None:
    with running_lab.faults.active("http_status", path="/nodes$", code=500):
        assert "✔ Setup" in line(running_lab, "why", "default/client").out
