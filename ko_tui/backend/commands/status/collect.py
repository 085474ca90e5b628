"""Check the subjects of a status, and sum up the result."""

from msgspec.structs import replace

from ko_tui.backend.access.cluster.background import background_work
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.missed_reads import noting_missed
from ko_tui.backend.access.cluster.pods import CENTRAL
from ko_tui.backend.access.cluster.question import question
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.source import Cancel, check_server
from ko_tui.backend.commands.status.advice import with_own_advice
from ko_tui.backend.commands.status.database_updates import raft_version, update_databases
from ko_tui.backend.commands.status.gateway_checks import with_gateway_checks
from ko_tui.backend.commands.status.lost_pings import with_examined_path
from ko_tui.backend.commands.status.model import (
    CHASSIS,
    PORTS,
    Health,
)
from ko_tui.backend.commands.status.onsets import with_onsets
from ko_tui.backend.commands.status.pingers import count_pings, nodes_losing_pings
from ko_tui.backend.commands.status.row_evidence import with_evidence
from ko_tui.backend.commands.status.rules import evaluate_health
from ko_tui.backend.commands.status.schedule import (
    CENTRAL_COMMANDS,
    MAX_NODES,
    NodeChoice,
    Schedule,
    session_schedule,
)
from ko_tui.backend.commands.status.subjects import (
    WHOLE_CLUSTER,
    StatusScope,
    chassis_rows,
    check_scope,
    partly_read_nodes,
    unread_parts,
)
from ko_tui.backend.commands.status.subnets import network_use
from ko_tui.backend.commands.status.suspects import (
    failed_nodes,
    faulty_nodes,
    node_versions,
    pod_versions,
    suspect_nodes,
)
from ko_tui.backend.model.budget import MAX_GATEWAYS, Budget, choose_pods
from ko_tui.backend.model.crashes import (
    Crash,
    run_check,
)
from ko_tui.backend.model.current import whole_model
from ko_tui.backend.model.doubts import doubts
from ko_tui.backend.model.enforcement import profile_findings
from ko_tui.backend.model.facts.drop_counters import drop_counters
from ko_tui.backend.model.facts.nodes import all_node_names, unready_nodes
from ko_tui.backend.model.facts.pods import entered_pods
from ko_tui.backend.model.finding import causes_first
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.network.control_plane.raft_state import are_unknown
from ko_tui.backend.network.control_plane.subject import RaftProblem
from ko_tui.backend.network.control_plane.summary import summarize_plane
from ko_tui.backend.network.control_plane.unreached import Unreached
from ko_tui.backend.network.nodes.kernel import MAX_KERNELS
from ko_tui.errors import ClusterError, KoError
from ko_tui.util.clock import now, system_time


@background_work()
@question()
def collect_health(
    cluster: Cluster, scope: StatusScope = WHOLE_CLUSTER, cancel: Cancel | None = None
) -> Health:
    """Return the current state with its findings. Raises KoError if the cluster is unreachable."""
    is_repeated = cluster.live and not scope.nodes and (scope.is_watched or cluster.options.is_long_lived)
    schedule = session_schedule(cluster) if is_repeated and scope.queried == "some" else Schedule()
    started = now()
    health = Health(system_time(), cluster.namespace, started_at=started)
    if is_repeated:
        health = replace(health, doubt=update_databases(cluster))
    elif cluster.live:  # the comparison needs the copy, so rows need no queries
        cluster.prefetch_database("nb", cancel=cancel)
    budget = _central_budget(cluster, schedule, scope)
    policy = cluster.pool.submit(profile_findings, cluster) if cluster.live and scope.checks_policy else None
    with cluster.requiring_login():
        try:
            outcome = run_check(_checked, cluster, health, scope, schedule, budget, is_repeated=is_repeated)
        except KoError as error:
            outcome = replace(health, unread=dict.fromkeys((CHASSIS, PORTS), error.what))
    if isinstance(outcome, Crash):
        outcome = replace(health, unread=dict.fromkeys((CHASSIS, PORTS), outcome.title), crashes=[outcome])
    _rule_out_outage(cluster, outcome, started)
    health = _with_findings(cluster, replace(outcome, findings=policy.result() if policy else []))
    schedule.started_at = started
    schedule.record_trouble(_troubled_nodes(health), central=_central_is_troubled(health))
    if not scope.nodes:
        cluster.trends.add(health.plane.counts())
    return health


def _rule_out_outage(cluster: Cluster, health: Health, since: float) -> None:
    """Raise KoError if reads have failed because of the API server. That is one problem, and none of the nodes."""
    if health.unread or any(isinstance(problem, Unreached) for problem in health.checked.problems):
        try:
            check_server(cluster.source, since)
        except KoError:
            cluster.refresh()  # the cache holds those failures
            raise


def _checked(
    cluster: Cluster,
    health: Health,
    scope: StatusScope,
    schedule: Schedule,
    budget: Budget,
    *,
    is_repeated: bool,
) -> Health:
    """Return an empty state with the result of the checks, and with the tables that their facts give."""
    with whole_model(cluster, is_repeated=is_repeated) as model:
        choice = _choose_nodes(model, scope, schedule)
        pods = scope.pods_to_enter(cluster)
        basic = (
            _other_nodes(model, choice) if scope.reads_every_node and not is_repeated else frozenset[str]()
        )
        budget = replace(budget, nodes=frozenset(choice.due), kept=frozenset(choice.kept), basic=basic)
        model.set_budget(replace(budget, pods=choose_pods(pods)))
        result = check_scope(model, scope)
        chassis = chassis_rows(model, scope.nodes)
        return replace(
            health,
            checked=result,
            crashes=result.crashes,
            plane=summarize_plane(model),
            chassis=chassis,
            network=network_use(model),
            unread=unread_parts(result, chassis),
            partly_read=partly_read_nodes(result),
            basic_nodes=basic,
            skips_kernels=not scope.nodes and scope.queried != "none" and len(chassis) > MAX_KERNELS,
            not_queried=0 if scope.queried == "none" else sum(not row.was_queried for row in chassis),
            entered_pods=entered_pods(model, pods),
            oldest_seconds=schedule.oldest_seconds,
            pings=count_pings(model, (*choice.due, *choice.kept)),
            drop_counters={
                node: counters
                for node in (*choice.due, *choice.kept)
                if (counters := read_or(None, drop_counters, model, node))
            },
        )


def _choose_nodes(model: Model, scope: StatusScope, schedule: Schedule) -> NodeChoice:
    cluster = model.cluster
    if scope.queried == "none":
        return NodeChoice()
    with noting_missed(ClusterError):  # the checks report it, and the ports can still be checked
        names = list(scope.nodes or all_node_names(model))
        if scope.nodes or scope.queried == "all" or not cluster.live:
            return NodeChoice(names)
        suspects: list[str] = []
        if len(names) > MAX_NODES or schedule.node_count:
            suspects += suspect_nodes(cluster, check_scope(model, scope).without_explained_losses)
            suspects += nodes_losing_pings(cluster, schedule.choose_pingers(names))
        return schedule.choose_nodes(
            node_versions(cluster), suspects, failed_nodes(cluster, schedule.started_at)
        )
    return NodeChoice()


def _other_nodes(model: Model, choice: NodeChoice) -> frozenset[str]:
    """Return the ready nodes outside of a sample. The others are a problem already, and would each take a timeout."""
    names = read_or((), all_node_names, model) if choice.due else ()
    return frozenset(names).difference(choice.due, read_or((), unready_nodes, model))


def _central_budget(cluster: Cluster, schedule: Schedule, scope: StatusScope) -> Budget:
    """Return the reads in ovn-central and in gateways whose turn has come. Raises KoError."""
    pods = cluster.current_pods(CENTRAL)
    version = (pod_versions(map(Pod, pods)), raft_version(cluster, "nb"), raft_version(cluster, "sb"))
    failed = cluster.runner.responsiveness.failed_since(schedule.started_at)
    costs = {"daemons": CENTRAL_COMMANDS * len(pods), "size": 1}
    due = schedule.central_parts(costs, version, has_failed=any(read.daemon != "node" for read in failed))
    if scope.nodes or scope.queried == "none":
        return Budget(due=due)
    return Budget(due=due, gateways=MAX_GATEWAYS if scope.queried == "some" and cluster.live else None)


def _troubled_nodes(health: Health) -> set[str]:
    faulty = faulty_nodes(health)
    return {
        chassis.node
        for chassis in health.chassis
        if chassis.was_queried and (not chassis.is_healthy or chassis.flows == 0 or chassis.node in faulty)
    }


def _central_is_troubled(health: Health) -> bool:
    """Return whether a database or ovn-northd has a problem, or could not be read."""
    return (
        health.databases_unknown
        or any(isinstance(problem, RaftProblem) for problem in health.checked.problems)
        or any(northd.state not in ("active", "standby") for northd in health.plane.northd)
        or sum(northd.state == "active" for northd in health.plane.northd) != 1
    )


def _with_findings(cluster: Cluster, health: Health) -> Health:
    """Return a state with the findings of its problems added. A doubt is listed unless the control plane is down."""
    findings = with_evidence(cluster, evaluate_health(health), health.differences)
    findings = with_examined_path(cluster, findings, health.checked)
    findings = with_gateway_checks(cluster, findings)
    if health.findings:
        findings = causes_first([*findings, *health.findings])
    if not health.is_plane_down:
        findings += doubts(cluster)
    return replace(
        health,
        findings=with_own_advice(with_onsets(cluster, findings)),
        crashes=[finding for finding in findings if isinstance(finding, Crash)],
        databases_unknown=CHASSIS in health.unread or are_unknown(health.plane.members),
    )
