"""Look up why endpoints have no network yet, for their rows in a list of pods."""

from collections.abc import Iterable

from ko_tui.backend.access.cluster.background import background_work
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.cluster.missed_reads import note_missed
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.source import PODS
from ko_tui.backend.commands.pod_states.pod_network import GRACE_SECONDS, brief_step, pod_network, with_effect
from ko_tui.backend.commands.pod_states.row_state import RowState
from ko_tui.backend.model.crashes import Crash, run_check
from ko_tui.backend.model.facts.clock import scheduled_seconds
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.severity import PASSED
from ko_tui.backend.model.shared_facts import survey_fact
from ko_tui.backend.network.subnets.refusals.subject import MAX_EXPLAINED, workloads_in_turn
from ko_tui.errors import KoError


def missing_steps(cluster: Cluster, endpoints: Iterable[Endpoint]) -> dict[str, Finding]:
    """Return the first missing step of MAX_EXPLAINED endpoints. Other pending ones are marked as not looked up."""
    ordered = workloads_in_turn(endpoints)
    skipped = (endpoint.key for endpoint in ordered[MAX_EXPLAINED:] if endpoint.phase == "Pending")
    steps = dict.fromkeys(skipped, RowState.UNEXPLAINED.finding())
    for endpoint in ordered[:MAX_EXPLAINED]:
        try:
            step = _checked_step(cluster, endpoint)
        except KoError as error:
            note_missed(error)
            continue  # the endpoint keeps its less specific state, which is already a problem
        if step is not None and not isinstance(step, Crash):
            steps[endpoint.key] = step
    return steps


@survey_fact
def _checked_step(cluster: Cluster, endpoint: Endpoint) -> Finding | Crash | None:
    return run_check(_first_missing_step, cluster, endpoint)


@background_work()
def _first_missing_step(cluster: Cluster, endpoint: Endpoint) -> Finding | None:
    """Return the first missing step to an endpoint's network, in its short form if it has one; None for a new pod."""
    pod = Pod(cluster.source.get(PODS, endpoint.namespace, endpoint.name))
    if endpoint.node and cluster.live and scheduled_seconds(cluster, pod) < GRACE_SECONDS:
        return None
    steps = pod_network(cluster, endpoint, *endpoint.attached).checks
    step = next((step for step in steps if step.severity not in PASSED), None)
    if step is None and endpoint.phase == "Pending":
        return RowState.CONTAINERS.finding()
    return step and with_effect(brief_step(step))
