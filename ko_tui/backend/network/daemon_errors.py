"""Add to the problem of a daemon what its log shows. A daemon that works costs no request."""

from collections.abc import Sequence

from msgspec.structs import replace

from ko_tui.backend.access.kinds.base import TypedObject
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.findings import with_logged
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.problem import DaemonProblem
from ko_tui.backend.model.unread import read_or
from ko_tui.texts.i18n import tr
lazy from ko_tui.backend.model.facts.logged_errors import failed_syncs, logged_error, queue_name
lazy from ko_tui.ovn.explain.logs.ending import Failure


def with_log[P: DaemonProblem](model: Model, problem: P, daemon: str, *failures: Failure, pod: str = "") -> P:
    """Return a problem with the error that a daemon logged: in a ``pod``, else on its node, else in any pod.

    The ``failures`` select the known messages that can be its cause.
    """
    node = problem.subject.node
    if node and not model.may_query(node):
        return problem
    return replace(problem, logged=read_or(None, logged_error, model, daemon, pod or node, failures))


def with_pod_log(model: Model, finding: Finding, component: str, pods: Sequence[Pod]) -> Finding:
    """Return a finding that the pods of a component are not ready, with the reason of the first as its evidence."""
    logged = read_or(None, logged_error, model, component, pods[0].name, ()) if pods else None
    return with_logged(replace(finding, evidence=""), [logged]) if logged else finding


def controller_error(model: Model, item: TypedObject) -> str:
    """Return a sentence with the last error of kube-ovn-controller about an object; "" if none can be read."""
    errors = read_or(None, failed_syncs, model)
    error = errors and errors.get((queue_name(item.kind), item.key))
    return tr("Log of kube-ovn-controller: {line}", line=error) if error else ""
