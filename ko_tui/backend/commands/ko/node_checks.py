"""Run a list of checks on every node at once."""

from collections.abc import Callable, Iterator, Mapping

from ko_tui.backend.access.cluster.all_nodes import map_parallel
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.node_containers import PLAIN_READ
from ko_tui.backend.access.cluster.pods import CNI, runs_commands
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.source import NODES, Cancel, ForbiddenError, NotInSnapshotError, PodRef
from ko_tui.backend.model.fault import Fault, Passed
from ko_tui.backend.model.finding import Finding, OnFindings, Report, plain_facts, unread
from ko_tui.backend.model.severity import Severity
from ko_tui.errors import KoError
from ko_tui.texts.i18n import N_, tr

NodeChecker = Callable[[Cluster, str, PodRef, Cancel | None], list[Finding]]
"""Returns the checks of a node, given its name and a container in its network. Raises KoError."""


class NodeCheck(Passed, frozen=True):
    """A check of the node ``about`` that has passed. Its other results are variants. What was not read is None."""

    about: str

    def facts(self) -> dict[str, object]:
        return {name: value for name, value in plain_facts(super().facts()).items() if value is not None}


class NodeSetting(NodeCheck, frozen=True):
    evidence = "{value}"
    value: str | None = None


class NeedsLiveCluster(Fault, frozen=True):
    """The ``evidence`` names the checks."""

    key = "saved.cluster"
    severity = Severity.SKIPPED
    title = N_("Checks that need a live cluster")
    evidence: str


class Stopped(Fault, frozen=True):
    key = "stopped"
    severity = Severity.UNKNOWN
    title = N_("Other checks")
    evidence = N_("stopped before all checks had run")


class StoppedBetweenNodes(Stopped, frozen=True):
    evidence = N_("stopped when {answered} of {count} nodes had responded")
    answered: int
    count: int


def check_all_nodes(
    cluster: Cluster, title: str, checker: NodeChecker, on_checks: OnFindings, cancel: Cancel | None
) -> Report:
    """Return the checks of all nodes. ``on_checks`` gets those of each node as soon as it has finished.

    A node without a running pod, or one that does not respond, gets a check of severity UNKNOWN.
    """
    report = Report(title)

    def add(*checks: Finding) -> None:
        report.checks += checks
        on_checks(list(checks))

    pods = {pod.node: pod for pod in map(Pod, cluster.app_pods(CNI))}
    for check in _nodes_without_running_pod(cluster, pods):
        add(check)
    running = [node for node, pod in pods.items() if runs_commands(pod)]
    finished = 0
    is_saved = True
    for node, outcome in map_parallel(
        running,
        lambda node: checker(cluster, node, cluster.node_container(node, PLAIN_READ), cancel),
        cancel=cancel,
    ):
        finished += 1
        if isinstance(outcome, NotInSnapshotError):
            is_saved = False
        else:
            add(*([unread(CNI, outcome.what, about=node)] if isinstance(outcome, KoError) else outcome))
    if not is_saved:
        add(Finding.of(NeedsLiveCluster(title)))
    if cancel and cancel.cancelled:
        add(Finding.of(StoppedBetweenNodes(finished, len(running))))
    return report


def _nodes_without_running_pod(cluster: Cluster, pods: Mapping[str, Pod]) -> Iterator[Finding]:
    for node, pod in pods.items():
        if not runs_commands(pod):
            yield unread(CNI, tr("{name} is not ready", name=pod.name), about=node)
    try:
        nodes = {node.name for node in cluster.source.list(NODES).items}
    except ForbiddenError as error:
        yield unread(tr("nodes"), error.what, error.next_step)
        return
    for node in sorted(nodes - pods.keys()):
        yield unread(CNI, tr("no kube-ovn-cni pod runs there"), about=node)
