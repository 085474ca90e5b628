"""Check a pod that has been set up, and follow its connections."""

from collections.abc import Iterator, Sequence
from functools import partial

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.cluster.inventory import Inventory
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.pod_states.pod_checks import FewEndpoints
from ko_tui.backend.commands.query import Frontend
from ko_tui.backend.commands.status.connections import TARGET_NAMES, PodConnections
from ko_tui.backend.commands.why.checked_steps import checked_steps
from ko_tui.backend.commands.why.connections import connection_steps
from ko_tui.backend.commands.why.destinations import destination_steps, unaccepted_connections
from ko_tui.backend.commands.why.needs import PodNeeds
from ko_tui.backend.commands.why.step_order import in_order
from ko_tui.backend.model.crashes import Crashed, findings_of, without_repeated_crashes
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.names.lookup import inventory_on
from ko_tui.backend.model.outcome import Outcome
from ko_tui.backend.model.severity import RANK, Severity
from ko_tui.errors import KoError
from ko_tui.texts.i18n import tr


def check_running(
    cluster: Cluster, nics: Sequence[Endpoint], cancel: Cancel | None, probe: bool, frontend: Frontend
) -> list[Finding]:
    """Return what works for a pod that has been set up, and then its problems, causes first."""
    inventory = _inventory_around(cluster, nics[0], cancel)
    pod = FewEndpoints(cluster, nics, inventory)
    checks = pod.check()
    traces = pod.trace(checks, cancel)
    connections = traces.connections or PodConnections()
    steps = without_repeated_crashes([*checked_steps(cluster, nics, checks, traces), *connections.crashes])
    frontend.show_early(_early_lines(steps, connections))
    if not (connections.not_checked or any(isinstance(step.fault, Crashed) for step in steps)):
        needs = PodNeeds(cluster, nics[0], inventory.endpoints)
        steps += findings_of(partial(connection_steps, cluster, needs, connections, cancel, probe=probe))
    steps += findings_of(destination_steps, cluster, nics[0], inventory.endpoints, cancel)
    steps += findings_of(unaccepted_connections, current_model(cluster), nics[0])
    reasons = {reason for nic in nics for reason in traces.reasons(nic, checks.result)}
    return in_order(steps, checks.result.problems, reasons)


def _early_lines(steps: Sequence[Finding], connections: PodConnections) -> Iterator[str]:
    """Yield the problems so far, and what the logical flows do with the pod's connections."""
    yield from (step.title for step in steps if RANK[step.severity] < RANK[Severity.UNKNOWN])
    for check in connections.checks:
        outcome = min(
            (summary.outcome for summary in check.results.values()),
            key=lambda each: each.rank,
            default=Outcome.NOT_CHECKED,
        )
        yield tr(
            "{target}: {outcome} in OVN",
            target=tr(TARGET_NAMES[check.target]),
            outcome=outcome.label,
        )


def _inventory_around(cluster: Cluster, nic: Endpoint, cancel: Cancel | None) -> Inventory:
    """Return all nodes and Services; an incomplete inventory if they cannot be listed."""
    try:
        return inventory_on(cluster, nic.node, cancel)
    except KoError as error:
        return Inventory((), 0.0, complete=False, problems=(error.what,))
