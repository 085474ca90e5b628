"""Quote an error that the leading kube-ovn-controller repeats although it is ready. This costs one log request."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.pods import CONTROLLER, tool_container
from ko_tui.backend.access.source import PodRef
from ko_tui.backend.model.fact import fact
from ko_tui.backend.model.facts.daemon_logs import TAIL, read_log
from ko_tui.backend.model.facts.logged_errors import quoted
from ko_tui.backend.model.facts.pod_messages import LOG_LINES
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.problem import Problem
from ko_tui.backend.model.shared_facts import log_fact
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.network.control_plane.controller import STALE_LEASE_SECONDS, controller_leases
from ko_tui.backend.network.control_plane.subject import Components
from ko_tui.backend.network.control_plane.workloads import component_pods
from ko_tui.backend.network.nodes.logs import RepeatsError, lasting_error
from ko_tui.ovn.explain.logs.messages import LogMessage, group_messages

TIMEOUT = 3.0  # seconds; a note is not worth a longer wait


@Components.check
@fact("components")
def check_controller_errors(model: Model, subject: Components) -> Sequence[Problem]:
    """Check the log of the pod that renews the lease. Logs are optional."""
    cluster = model.cluster
    if cluster.is_past or not cluster.options.log_seconds:
        return ()
    leases = read_or((), controller_leases, model)
    holders = [lease.holder for lease in leases if (lease.age or 0) <= STALE_LEASE_SECONDS]
    for pod in component_pods(cluster, CONTROLLER):
        if pod.is_ready and pod.name in holders:
            errors = read_or((), _repeated_errors, model, pod.node, tool_container(pod.raw))
            if error := lasting_error(cluster, errors):
                return [RepeatsError(subject, CONTROLLER, pod.name, error.key, quoted(error.text))]
    return ()


@log_fact
def _repeated_errors(cluster: Cluster, node: str, container: PodRef) -> Sequence[LogMessage]:
    """Only equal texts count: on a busy cluster, many objects fail once."""
    tail = TAIL if cluster.runner.reads_selectively else LOG_LINES  # a snapshot keeps one log of a pod
    by_text = defaultdict(list)
    for line in read_log(cluster, container, tail=tail, timeout=TIMEOUT):
        if line.text.startswith("E") and (message := line.message()):
            by_text[message.text].append(message)
    return [group for messages in by_text.values() for group in group_messages(messages)]
