"""Find errors that the ready leaders of kube-ovn-controller and ovn-central log. Each costs one log request."""

from collections.abc import Iterator, Sequence

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.pods import CENTRAL, CONTROLLER, tool_container
from ko_tui.backend.access.source import PodRef
from ko_tui.backend.model.fact import fact
from ko_tui.backend.model.facts.daemon_logs import TAIL, LogLine, read_log
from ko_tui.backend.model.facts.nodes import LOGS
from ko_tui.backend.model.facts.pod_messages import LOG_LINES
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.problem import Problem
from ko_tui.backend.model.shared_facts import log_fact
from ko_tui.backend.model.unread import read_or, reading
from ko_tui.backend.network.control_plane.controller import STALE_LEASE_SECONDS, controller_leases
from ko_tui.backend.network.control_plane.leaders import leader_labels
from ko_tui.backend.network.control_plane.subject import Components
from ko_tui.backend.network.control_plane.workloads import component_pods
from ko_tui.backend.network.messages.errors import logged_problems

TIMEOUT = 3.0  # seconds; a note is not worth a longer wait


@Components.check
@fact("components")
def check_controller_errors(model: Model, subject: Components) -> Sequence[Problem]:
    """Check the log of the pod that renews the lease."""
    leases = read_or((), controller_leases, model)
    holders = {lease.holder for lease in leases if (lease.age or 0) <= STALE_LEASE_SECONDS}
    return list(_logged_problems(model, subject, CONTROLLER, holders))


@Components.check
@fact("components")
def check_central_errors(model: Model, subject: Components) -> Sequence[Problem]:
    """Check what kube-ovn-leader-checker logs in the pods that have a leader label."""
    leaders = {name for pods in read_or({}, leader_labels, model).values() for name, _ in pods}
    return list(_logged_problems(model, subject, CENTRAL, leaders))


def _logged_problems(model: Model, subject: Components, daemon: str, names: set[str]) -> Iterator[Problem]:
    """Yield the errors of each named pod that is ready."""
    cluster = model.cluster
    if not cluster.options.log_seconds or not names:
        return
    # A snapshot keeps one log of a pod, and that of the controller is also searched for pods.
    tail = LOG_LINES if daemon == CONTROLLER and not cluster.runner.reads_selectively else TAIL
    for pod in component_pods(cluster, daemon):
        if pod.is_ready and pod.name in names:
            container = tool_container(pod.raw)
            with reading(LOGS):
                errors = read_or((), _error_lines, model, pod.node, container, tail)
            yield from logged_problems(model, subject, daemon, container, errors)


@log_fact
def _error_lines(cluster: Cluster, node: str, container: PodRef, tail: int) -> Sequence[LogLine]:
    return [
        line
        for line in read_log(cluster, container, tail=tail, timeout=TIMEOUT)
        if not line.text.startswith("I")
    ]
