"""The recorded findings of each problem's example. After an intended change, run ``make record`` and read the diff."""

import json
from collections.abc import Iterator

import pytest
import time_machine
from syrupy.assertion import SnapshotAssertion

from ko_tui.backend.access.cluster.question import question
from ko_tui.backend.commands.trace.query import TraceQuery
from ko_tui.backend.model.findings import finding_of
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.problem import Problem
from tests.support.changed_rows import ChangedCluster
from tests.support.holes import HOLE
from tests.support.problem_examples import Example, all_examples
from tests.support.summaries import stable, trace_summary
from tests.unit.network.questions import check_its_subject
from tests.unit.outputs.recording import NOW


@pytest.fixture(autouse=True, scope="module")
def fixed_time() -> Iterator[None]:
    with time_machine.travel(NOW, tick=False):
        yield


def described(problem: Problem, cause: Problem | None) -> str:
    finding = finding_of(problem, "kube-system")
    verdict = problem.packet_effect.name if problem.packet_effect else ""
    head = f"{finding.severity.name} {finding.key} {verdict} {finding.object} {problem.owner or ''}"
    facts = json.dumps(finding.facts, sort_keys=True, default=repr)
    lines = (head, finding.title, finding.evidence, finding.effect, finding.next_step, facts)
    assert HOLE not in "".join(lines)
    return stable("\n".join(filter(None, (*lines, cause and f"caused by {cause.key}"))))


@pytest.mark.flows
@pytest.mark.usefixtures("marked_holes")
@pytest.mark.parametrize("example", all_examples(), ids=str)
def test_findings(cluster: ChangedCluster, example: Example, snapshot: SnapshotAssertion) -> None:
    example.change(cluster)
    result = check_its_subject(Model(cluster.session), example)
    assert any(isinstance(problem, example.problem) for problem in result.problems)
    own = (problem for problem in result.problems if example.subject in (problem.subject.name, problem.about))
    assert "\n\n".join(sorted(described(problem, result.causes.get(problem)) for problem in own)) == snapshot


@pytest.mark.sample(cases=30)
@pytest.mark.parametrize("example", [example for example in all_examples() if example.connection], ids=str)
def test_trace(cluster: ChangedCluster, example: Example, snapshot: SnapshotAssertion) -> None:
    example.change(cluster)
    with question():
        result = TraceQuery(tuple(example.connection.split())).run(cluster.session)
    assert example.problem.key in [finding.key for finding in result.findings]
    assert trace_summary(result) == snapshot
