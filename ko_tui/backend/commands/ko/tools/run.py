"""Run a prepared call of a ``kubectl ko`` tool in the right pod, or on a saved database."""

from typing import Unpack

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.pods import CENTRAL, ComponentNotFoundError, runs_commands, tool_container
from ko_tui.backend.access.cluster.runner import CommandRun
from ko_tui.backend.access.cluster.tool_calls import ToolCall, appctl_target
from ko_tui.backend.access.guard.arguments import RefusedError
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.replicas.databases import DatabaseName
from ko_tui.backend.access.source import NODES, ExecError, ExecOptions, NotInSnapshotError, PodRef
from ko_tui.backend.model.names.name_suggestions import require_node
from ko_tui.backend.model.names.printed_names import whole_name
from ko_tui.texts.i18n import tr
from ko_tui.util.regex import regex
lazy from ko_tui.backend.access.snapshot.saved_tools import tool_output

TOOL_SECONDS = 120.0
# These targets run in the ovn-central pod, and their process IDs are valid only there.
_CENTRAL_TARGET = regex(r"^ovn-northd$|/run/ovn/ovn(-northd|nb_db|sb_db)")


def run_tool(cluster: Cluster, call: ToolCall, **options: Unpack[ExecOptions]) -> CommandRun:
    """Run a prepared call. A non-zero exit code is a result. Raises the errors of the source.

    If the leader of a database changes meanwhile, a call that only reads is repeated on the new leader.
    """
    options.setdefault("timeout", TOOL_SECONDS)
    place = call.tool.place
    if place == "nb" or place == "sb":
        if not cluster.live and not call.decision.writes:
            return _run_on_saved(cluster, place, call, options)
        if not call.decision.writes:
            return _run_on_leader(cluster, place, call, options)
        cluster.forget_leader(place)  # a write is never repeated, so it needs the current leader
    return cluster.run(container_of(cluster, call), call.argv, writes=call.decision.writes, **options)


def container_of(cluster: Cluster, call: ToolCall) -> PodRef:
    """Return the container in which a call runs. Raises ComponentNotFoundError."""
    place = call.tool.place
    if place == "nb" or place == "sb":
        return cluster.leader(place).pod
    if place != "node":
        return _interconnection_leader(cluster, place)
    try:
        return _node_container(cluster, call)
    except ComponentNotFoundError:
        node = call.node if call.decision.writes else whole_name(cluster, NODES, call.node)
        if node != call.node:
            return _node_container(cluster, replace(call, node=node))
        require_node(cluster, node)
        raise


def _node_container(cluster: Cluster, call: ToolCall) -> PodRef:
    if call.tool.word == "appctl" and _CENTRAL_TARGET.search(appctl_target(call.argv)):
        return _central_container(cluster, call.node)
    return cluster.ovs(call.node)


def _interconnection_leader(cluster: Cluster, database: str) -> PodRef:
    """Return the ovn-ic-server pod that is labelled as leader of a database, or else any that runs."""
    running = list(filter(runs_commands, map(Pod, cluster.app_pods("ovn-ic-server"))))
    if not running:
        raise ComponentNotFoundError(
            tr("No ovn-ic-server pod is ready."),
            tr("This cluster may not use OVN interconnection; see kubectl get pods."),
        )
    label = f"ovn-{database}-leader"
    return tool_container(max(running, key=lambda pod: (pod.is_ready, pod.labels.get(label) == "true")).raw)


def _run_on_leader(
    cluster: Cluster, database: DatabaseName, call: ToolCall, options: ExecOptions
) -> CommandRun:
    """Run a call on the leader. Pass on only the stderr of the last run, since earlier ones were repeated."""
    on_stderr = options.pop("on_stderr", None) or (lambda _: None)
    try:
        run, _ = cluster.run_on_leader(database, lambda _: call.argv, **options)
    except ExecError as error:
        on_stderr(error.stderr)
        raise
    on_stderr(run.stderr.encode())
    return run


def _run_on_saved(
    cluster: Cluster, database: DatabaseName, call: ToolCall, options: ExecOptions
) -> CommandRun:
    """Return a call's output from the saved rows, or else as it was recorded. Raises NotInSnapshotError."""
    if (run := _run_on_rows(cluster, database, call)) is not None:
        if on_stdout := options.get("on_stdout"):
            on_stdout(run.stdout.encode())
        return run
    try:
        return _run_on_leader(cluster, database, call, options)
    except NotInSnapshotError:
        raise NotInSnapshotError(
            tr("{name} does not contain the output of this command.", name=cluster.info.label),
            tr("Run it on the live cluster, or query the saved rows: list, find, get, show, acl-list ..."),
        ) from None


def _run_on_rows(cluster: Cluster, database: DatabaseName, call: ToolCall) -> CommandRun | None:
    """Return what the tool would print for a saved database; None if that command or option is not supported.

    Raises NotInSnapshotError if the file lacks that database, and UsageError as ``tool_output`` does.
    """
    try:
        stdout = tool_output(cluster.database(database), call.argv[1:])
    except RefusedError:
        return None
    return (
        None if stdout is None else CommandRun(call.argv, PodRef("", cluster.info.label), stdout, exit_code=0)
    )


def _central_container(cluster: Cluster, node: str) -> PodRef:
    """Return the ovn-central container of a node. Raises ComponentNotFoundError."""
    running = list(filter(runs_commands, map(Pod, cluster.app_pods(CENTRAL))))
    if on_node := [pod for pod in running if pod.node == node]:
        return tool_container(on_node[-1].raw)
    others = ", ".join(sorted(pod.node for pod in running)) or tr("no node")
    raise ComponentNotFoundError(
        tr("No ovn-central pod is ready on node {node}.", node=node),
        tr("ovn-northd runs on {others}.", others=others),
    )
