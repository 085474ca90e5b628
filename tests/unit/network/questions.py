"""Faults of default/web-1 and its node, and questions about them."""

from ko_tui.backend.access.cluster.question import question
from ko_tui.backend.model.checks import CheckResult, check_all, check_subjects
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.problem import Problem
from ko_tui.backend.model.row_subjects import RowBatch
from ko_tui.backend.model.subjects import subject_types
from ko_tui.backend.network.difference import Difference
from ko_tui.backend.network.ports.subject import Nic
from ko_tui.backend.paths.connection.tracing import trace_request
from ko_tui.backend.paths.trace.request import parse_line
from ko_tui.ovn.effects import Effect
from tests.support.changed_rows import ChangedCluster
from tests.support.examples.nodes import NODE
from tests.support.problem_examples import Example, all_examples

POD = "default/web-1"
PORT = "web-1.default"
TO_POD = f"default/server {POD} tcp 8080"
FROM_POD = f"{POD} default/server tcp 8080"


def make(cluster: ChangedCluster, *problems: type[Problem]) -> None:
    """Apply the examples of some problems to the pod or its node."""
    changes = {
        example.problem: example.change for example in all_examples() if example.subject in (POD, NODE)
    }
    for problem in problems:
        changes[problem](cluster)


def fail_commands(cluster: ChangedCluster, pattern: str, error: Exception) -> None:
    """Let the commands on the node that match a pattern raise an error."""

    def fail(_: str) -> str:
        raise error

    cluster.edit_output(NODE, pattern, fail)


def nic_of(cluster: ChangedCluster, key: str = POD) -> Nic:
    return next(Nic.of(nic) for nic in cluster.session.inventory().endpoints if nic.key == key)


def checked(cluster: ChangedCluster, nic: Nic | None = None) -> CheckResult:
    """Check the pod, or another NIC, with its node."""
    with question():
        return check_subjects(Model(cluster.session), [nic or nic_of(cluster)])


def check_everything(model: Model, example: Example) -> CheckResult:
    with question():
        if issubclass(example.problem, Difference):
            return check_all(model, RowBatch)
        return check_all(model, *(each for each in subject_types() if each is not RowBatch))


def check_its_subject(model: Model, example: Example) -> CheckResult:
    """Check only what has the example's name, which takes a fraction of the time. Rows are compared as a whole."""
    kinds = [each for each in subject_types() if each is not RowBatch]
    with question():
        members = (member for kind in kinds for item in kind.all(model) for member in item.members(model))
        is_row = issubclass(example.problem, Difference)
        named = [] if is_row else [member for member in members if member.name == example.subject]
        return check_subjects(model, named) if named else check_everything(model, example)


def problem_types(cluster: ChangedCluster) -> list[type[Problem]]:
    return list(map(type, checked(cluster).problems))


def traced(cluster: ChangedCluster, line: str) -> tuple[Effect, str]:
    """Return the verdict on a packet, and the key of its reason."""
    with question():
        diagnosis = trace_request(cluster.session, parse_line(line)).diagnosis
    return diagnosis.verdict, diagnosis.reason_key
