"""The part of a status that needs neither all pods nor a copy of a database, so that it can be shown first."""

from contextlib import closing
from functools import partial

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.access.cluster.background import background_work
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.pods import CENTRAL
from ko_tui.backend.access.progress import step
from ko_tui.backend.commands.status.advice import with_own_advice
from ko_tui.backend.commands.status.model import Health
from ko_tui.backend.commands.status.rules import evaluate_health
from ko_tui.backend.model.budget import Budget
from ko_tui.backend.model.checks import check_at_once
from ko_tui.backend.model.crashes import Crash, run_check
from ko_tui.backend.model.facts.nodes import all_node_names
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.slow_reads import SlowRead
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.network.control_plane.central import known_members, northd_states
from ko_tui.backend.network.control_plane.components import check_available
from ko_tui.backend.network.control_plane.startup import check_pods
from ko_tui.backend.network.control_plane.subject import Central, Components, Northd, RaftCluster
from ko_tui.backend.network.control_plane.summary import ControlPlane
from ko_tui.backend.network.control_plane.unreached import Kubelets
from ko_tui.backend.network.control_plane.workloads import all_components
from ko_tui.backend.network.nodes.conditions import NotReady, check_conditions
from ko_tui.backend.network.nodes.subject import NodeSubject
from ko_tui.texts.i18n import N_
from ko_tui.util.clock import system_time


class StatusPreview(Struct, frozen=True):
    """The databases, the components and the conditions of the nodes. The verdict of ``health`` has no meaning."""

    health: Health
    node_count: int
    ready_nodes: int


@background_work()
def preview_status(cluster: Cluster) -> StatusPreview | None:
    """Return the preview of a live cluster, or None. Raises KoError if it is unreachable.

    A status in the same question uses its reads again.
    """
    if not cluster.live:
        return None
    with (
        cluster.requiring_login(),
        step(N_("Checking the control plane")),
        closing(Model(cluster, is_narrow=True, budget=Budget())) as model,
    ):
        preview = run_check(_preview, model)
    return None if isinstance(preview, Crash) else preview


def _preview(model: Model) -> StatusPreview:
    model.cluster.current_pods(CENTRAL)  # if this fails, the other reads would only delay the error
    model.read_ahead(
        SlowRead(partial(read, model)) for read in (known_members, all_components, all_node_names)
    )
    nodes = read_or((), all_node_names, model)
    checked = check_at_once(
        model,
        (RaftCluster, Northd, Central, Kubelets),
        {
            check_available: Components.all(model),
            check_pods: Components.all(model),
            check_conditions: map(NodeSubject.named, nodes),
        },
    )
    plane = ControlPlane(
        members=known_members(model),
        northd=read_or((), northd_states, model),
        components=read_or((), all_components, model),
    )
    health = Health(system_time(), model.namespace, plane, checked=checked)
    findings = with_own_advice(evaluate_health(health))
    not_ready = sum(isinstance(problem, NotReady) for problem in (*checked.problems, *checked.expected))
    return StatusPreview(replace(health, findings=findings), len(nodes), len(nodes) - not_ready)
