"""Tests for every problem, from its examples: all commands agree, whatever is read, cached or unreadable."""

import sys
from collections.abc import Iterable, Sequence
from typing import Any

import pytest

from ko_tui.backend.access.cluster.question import question
from ko_tui.backend.access.source import ExecResult, PodRef
from ko_tui.backend.commands.pod_states.pod_survey import PodSurvey
from ko_tui.backend.commands.pods.query import Pods
from ko_tui.backend.commands.status.query import Status
from ko_tui.backend.commands.trace.query import TraceQuery
from ko_tui.backend.commands.why.query import Why
from ko_tui.backend.model.checks import CheckResult, check_subjects
from ko_tui.backend.model.dependencies import object_of
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.problem import Problem
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.network.control_plane.disks import DiskNearlyFull
from ko_tui.backend.network.nodes.daemons import NoFlows
from ko_tui.backend.network.nodes.devices import NoBridgeMapping
from ko_tui.backend.network.ports.row_differences import NoPort
from ko_tui.backend.network.ports.rows import Missing
from ko_tui.backend.network.services.endpoints import NoEndpoints
from ko_tui.backend.paths.reach import reachability
from ko_tui.backend.paths.trace.request import EVERY_SOURCE, parse_words
from tests.support.changed_rows import ChangedCluster
from tests.support.pod_states import summary, surveyed
from tests.support.problem_examples import Example, all_examples, subclasses_in_network
from tests.support.read_failures import ReadFailures, hiding_reads, refused, reworded
from tests.support.saved import uncached
from tests.support.sources import reach_all, reach_from
from tests.unit.network.questions import check_everything, check_its_subject, make

EXAMPLES = all_examples()
ONLY_LIVE = {"clock.skew", "restore.stopped"}  # no saved cluster has these; see the lab tests
each_example = pytest.mark.parametrize("example", EXAMPLES, ids=str)


def problem_of(example: Example, result: CheckResult) -> Problem:
    (problem, *_) = (
        problem
        for problem in result.problems
        if isinstance(problem, example.problem) and example.subject in (problem.subject.name, problem.about)
    )
    return problem


def keys(findings: Iterable[Finding]) -> list[str]:
    return [finding.key for finding in findings]


def test_each_problem_has_an_example() -> None:
    defined = {problem.key for problem in subclasses_in_network(Problem) if isinstance(problem.key, str)}
    assert defined - ONLY_LIVE == {example.problem.key for example in EXAMPLES}


@each_example
def test_example_covers_the_commands_that_show_its_problem(example: Example) -> None:
    assert example.connection or example.problem.packet_effect is None
    assert example.pod or not example.problem.brief or ".services." in example.problem.__module__


@pytest.mark.sample(cases=13)
@each_example
def test_commands_agree(cluster: ChangedCluster, example: Example) -> None:
    example.change(cluster)
    session = cluster.session
    key = example.problem.key
    status = Status().run(session)
    findings = status.faults if example.problem is NoEndpoints else status.findings
    about = example.about or example.subject
    assert any(finding.key == key and about in finding.facts["objects"] for finding in findings)
    if example.pod:
        (row,) = Pods(f"~^{example.pod}$").run(session).pods
        assert row.check == key
        why = Why(example.pod).run(session)
        assert key in keys(why.findings)
        assert not why.ok
    if example.connection:
        source, *words = example.connection.split()
        trace = TraceQuery((source, *words)).run(session)
        assert key in keys(trace.findings)
        result = reach_from(session, source, *words)
        assert bool(trace.ok) == bool(result.works) == example.is_allowed
        assert result.key == key or example.is_allowed


@pytest.mark.sample(cases=1)
@each_example
def test_an_endpoint_alone_has_the_state_that_it_has_among_all(
    cluster: ChangedCluster, example: Example
) -> None:
    example.change(cluster)
    survey = PodSurvey({end.key for end in cluster.session.inventory().endpoints})
    survey.read_all(cluster.session)
    whole = survey.cells()
    one_of_each_state = {
        (row.state.key, bool(row.cells), key.startswith("node/")): key for key, row in whole.items()
    }
    for key in one_of_each_state.values():
        assert summary(surveyed(cluster.session, {key}).cells().get(key)) == summary(whole[key]), key


@pytest.mark.sample(cases=40)
@each_example
def test_why_names_each_problem_that_status_finds_for_an_object(
    cluster: ChangedCluster, example: Example
) -> None:
    example.change(cluster)
    model = Model(cluster.session)
    problem = problem_of(example, check_its_subject(model, example))
    for item in filter(None, (object_of(model, key) for key in problem.objects(model))):
        if item.kind == "Namespace":
            continue  # why has no view of a namespace
        why = Why(f"{item.kind}/{item.key}").run(cluster.session)
        steps = [*why.findings, *getattr(why, "checks", ())]
        key = (
            Missing.key if isinstance(problem, NoPort) else problem.key
        )  # the failed step of the pod's setup
        assert key in [each for step in steps for each in (step.key, step.facts.get("reason"))], item.key
        assert not why.ok or problem.severity is Severity.INFO


@pytest.mark.sample(cases=15)
@pytest.mark.parametrize("example", [each for each in EXAMPLES if each.connection or each.pod], ids=str)
def test_grouping_the_sources_changes_no_answer(
    cluster: ChangedCluster, example: Example, monkeypatch: pytest.MonkeyPatch
) -> None:
    """If this fails for a new rule, ``reach/likeness.py`` lacks something that the rule reads about an endpoint."""
    example.change(cluster)
    destinations = [("svc/kube-system/kube-dns", "udp", "53"), ("198.51.100.1", "tcp", "443")]
    destinations += [tuple(example.connection.split()[1:])] if example.connection else []
    answers = []
    for least in (0, sys.maxsize):
        monkeypatch.setattr(reachability, "MIN_SOURCES_TO_GROUP", least)
        monkeypatch.setattr(reachability, "MIN_PAIRS_TO_GROUP", least)
        with question():
            answers.append(
                {
                    (source, *words): (result.outcome, result.key, str(result.why), result.cause)
                    for words in destinations
                    for source, result in reach_all(
                        cluster.session, parse_words([EVERY_SOURCE, *words])
                    ).items()
                }
            )
    grouped, one_by_one = answers
    assert [(key, grouped[key], each) for key, each in one_by_one.items() if grouped[key] != each] == []


def test_gateway_node_concerns_only_what_it_translates(cluster: ChangedCluster) -> None:
    make(cluster, NoBridgeMapping)
    assert Why("default/server").run(cluster.session).ok


def test_a_port_on_a_node_without_flows_has_no_tick(cluster: ChangedCluster) -> None:
    make(cluster, NoFlows)
    (row,) = Pods("~^default/web-1$").run(cluster.session).pods
    assert (row.outcomes["port"], row.outcomes["gateway"]) == ("not_checked", "fails")


def test_pod_depends_on_the_port_of_its_node(cluster: ChangedCluster) -> None:
    cluster.set_south("Port_Binding", "logical_port=node-kube-ovn-worker2", chassis=["set", []])
    (row,) = Pods("~^default/web-1$").run(cluster.session).pods
    assert row.check == "port.unbound"
    assert "port.unbound" in keys(Why("default/web-1").run(cluster.session).findings)
    assert Why("default/server").run(cluster.session).ok


@pytest.mark.sample(cases=5)
@each_example
def test_failed_read_keeps_the_problem_or_is_unknown(
    cluster: ChangedCluster, example: Example, monkeypatch: pytest.MonkeyPatch
) -> None:
    example.change(cluster)
    session = cluster.session
    problem = problem_of(example, check_everything(Model(session), example))
    failures = ReadFailures(session, monkeypatch)

    def check() -> CheckResult:
        session.cache.forget()
        with question():
            return check_subjects(Model(session, is_narrow=True), [problem.subject])

    known = {problem.key for problem in check().problems}
    for read in list(failures.reads):
        failures.failing = read
        result = check()
        found = {problem.key for problem in result.problems}
        if problem.key == "log.object" and found == {"log.error"}:
            continue  # the same error, without the object that could not be read
        assert found <= known, read
        assert problem.key in found or any(error.is_error for error in result.errors), read


def test_a_full_disk_is_found_with_a_df_that_lacks_the_short_option(
    cluster: ChangedCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    source = uncached(cluster.session)
    saved = source.exec

    def run(pod: PodRef, argv: Sequence[str], **options: Any) -> Any:
        result = ExecResult(b"Avail Use%\n   12 100%\n", b"", 0, 0.0)
        if argv[0] != "df":
            return saved(pod, argv, **options)
        return refused(result) if "-m" in argv else result

    monkeypatch.setattr(source, "exec", run)
    cluster.session.cache.forget()
    (example,) = (each for each in EXAMPLES if each.problem is DiskNearlyFull)
    assert problem_of(example, check_everything(Model(cluster.session), example))


@pytest.mark.sample(cases=20)
@each_example
def test_failed_or_reworded_command_keeps_the_problem_or_is_unknown(
    cluster: ChangedCluster, example: Example, monkeypatch: pytest.MonkeyPatch
) -> None:
    example.change(cluster)
    session = cluster.session
    whole = check_everything(Model(session), example)
    problem = problem_of(example, whole)
    others = {each.key for each in whole.problems} - {problem.key}
    failures = ReadFailures(session, monkeypatch)

    def is_green() -> bool:
        session.cache.forget()
        with question():
            result = check_subjects(Model(session, is_narrow=True), [problem.subject])
        if problem.key in {each.key for each in result.problems} or any(
            each.is_error for each in result.errors
        ):
            return False
        result = check_everything(Model(session), example)  # another subject may report the command
        return {each.key for each in result.problems} <= others and not any(
            each.is_error for each in result.errors
        )

    with question():
        session.cache.forget()
        check_subjects(Model(session, is_narrow=True), [problem.subject])
    hiding = []
    for read in [read for read in failures.reads if read.startswith("exec")]:
        for damage in (refused, reworded):
            failures.failing = read
            failures.damage = damage
            if is_green():
                hiding.append(f"{damage.__name__}: {read}")
    assert not hiding, "\n".join(["", *hiding])


_WHOLE_NODE = pytest.mark.long  # why checks a whole node, once for each read


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    "example",
    [
        pytest.param(each, marks=_WHOLE_NODE if each.pod.startswith("node/") else ())
        for each in EXAMPLES
        if each.pod or each.connection
    ],
    ids=str,
)
def test_failed_read_makes_no_command_pass(cluster: ChangedCluster, example: Example) -> None:
    example.change(cluster)
    if example.pod:
        assert not hiding_reads(cluster.session, Why(example.pod))
    if example.connection and not example.is_allowed:
        assert not hiding_reads(cluster.session, TraceQuery(tuple(example.connection.split())))


@pytest.mark.sample(cases=1)
@each_example
def test_same_answer_for_one_or_all_and_after_an_update(cluster: ChangedCluster, example: Example) -> None:
    session = cluster.session
    updated = Model(session)
    before = check_everything(updated, example).problems
    example.change(cluster)
    cold = check_everything(Model(session), example)
    assert check_everything(Model(session), example).problems == cold.problems
    updated.update()
    assert check_everything(updated, example).problems == cold.problems
    subject = problem_of(example, cold).subject
    session.cache.forget()
    assert (
        check_subjects(Model(session, is_narrow=True), [subject]).by_subject[subject]
        == cold.by_subject[subject]
    )
    cluster.undo()
    updated.update()
    assert check_everything(updated, example).problems == before


@pytest.mark.parametrize(
    "example",
    [each for each in EXAMPLES if each.problem is Missing and each.pod.endswith(("web-1", "worker2"))],
    ids=str,
)
def test_only_a_pod_without_its_port_has_no_network(cluster: ChangedCluster, example: Example) -> None:
    example.change(cluster)
    state = surveyed(cluster.session, {example.pod}).cells()[example.pod].state
    assert state.title.startswith("no network: ") != example.pod.startswith("node/")
