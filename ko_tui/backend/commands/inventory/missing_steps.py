"""Look up why endpoints have no network yet, for their rows in a list of pods."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator
from functools import partial
from itertools import count

from ko_tui.backend.access.cluster.background import background_work
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.source import PODS
from ko_tui.backend.commands.inventory.pod_network import brief_step, pod_network
from ko_tui.backend.model.crashes import Crash, run_check
from ko_tui.backend.model.finding import PASSED, Finding, make_finding
from ko_tui.backend.model.state.clock import scheduled_seconds
from ko_tui.errors import KoError

STEP_MAX_AGE = 20.0  # seconds for which the missing step of an endpoint is cached
GRACE_SECONDS = 10.0  # the time that a pod may be on its node without a network
MAX_EXPLAINED = 20  # endpoints without a network whose missing step is looked up


def missing_steps(cluster: Cluster, endpoints: Iterable[Endpoint]) -> dict[str, Finding]:
    """Return the first missing step of MAX_EXPLAINED endpoints. Other pending ones are marked as not looked up."""
    ordered = _workloads_in_turn(endpoints)
    skipped = (endpoint.key for endpoint in ordered[MAX_EXPLAINED:] if endpoint.phase == "Pending")
    steps = dict.fromkeys(skipped, make_finding("network.unexplained"))
    for endpoint in ordered[:MAX_EXPLAINED]:
        read = partial(run_check, _first_missing_step, cluster, endpoint)
        try:
            step = cluster.cache.get(("step", endpoint), read, max_age=STEP_MAX_AGE).value
        except KoError:
            continue  # the endpoint keeps its less specific state, which is already a problem
        if step is not None and not isinstance(step, Crash):
            steps[endpoint.key] = step
    return steps


def _workloads_in_turn(endpoints: Iterable[Endpoint]) -> list[Endpoint]:
    """Return the first endpoint of each workload, then the second of each, and so on: replicas share their cause."""
    turns: dict[tuple[str, str], Iterator[int]] = defaultdict(count)
    return sorted(endpoints, key=lambda endpoint: next(turns[endpoint.namespace, endpoint.workload]))


@background_work()
def _first_missing_step(cluster: Cluster, endpoint: Endpoint) -> Finding | None:
    """Return the first missing step to an endpoint's network, in its short form if it has one; None for a new pod."""
    pod = Pod(cluster.source.get(PODS, endpoint.namespace, endpoint.name))
    if endpoint.node and cluster.live and scheduled_seconds(cluster, pod) < GRACE_SECONDS:
        return None
    steps = pod_network(cluster, endpoint, *endpoint.attached).checks
    step = next((step for step in steps if step.severity not in PASSED), None)
    if step is None and endpoint.phase == "Pending":
        return make_finding("network.containers")
    return step and brief_step(step)
