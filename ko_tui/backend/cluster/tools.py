"""The tools of ``kubectl ko`` by their words: which program, in which pod, for which node.

``nbctl`` and ``sbctl`` go to the server that leads its database, ``icnbctl`` and ``icsbctl`` to the interconnection
database's leader, the others to the Open vSwitch container of a node (kube-ovn dist/images/kubectl-ko).
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Unpack

from ko_tui.backend.cluster.runner import CommandRun
from ko_tui.backend.cluster.tool_calls import ToolCall, appctl_target
from ko_tui.backend.guard.arguments import RefusedError
from ko_tui.backend.source import ExecError, ExecOptions, PodRef
from ko_tui.i18n import tr
from ko_tui.util.regex import regex

if TYPE_CHECKING:
    from ko_tui.backend.cluster.connection import Cluster
    from ko_tui.backend.cluster.databases import DatabaseName
TOOL_SECONDS = 120.0
# These run in ovn-central's pod, where their process IDs mean something.
_OF_CENTRAL = regex(r"^ovn-northd$|/run/ovn/ovn(-northd|nb_db|sb_db)")


def container_of(cluster: Cluster, call: ToolCall) -> PodRef:
    """Return the container that a call runs in. Raises ComponentNotFoundError."""
    from ko_tui.backend.cluster.pods import (
        ComponentNotFoundError,
        is_ready,
        tool_container,  # a refusal comes before any cluster
    )

    place = call.tool.place
    if place == "nb" or place == "sb":
        return cluster.leader(place).pod
    if place == "node":
        if call.tool.word == "appctl" and _OF_CENTRAL.search(appctl_target(call.argv)):
            return cluster.central(call.node)
        return cluster.ovs(call.node)
    label = f"ovn-{place}-leader"
    pods = [p for p in cluster.app_pods("ovn-ic-server") if is_ready(p)]
    leading = [p for p in pods if p.labels.get(label) == "true"] or pods
    if not leading:
        raise ComponentNotFoundError(
            tr("No ovn-ic-server pod is ready."),
            tr("This cluster may not use OVN interconnection; see kubectl get pods."),
        )
    return tool_container(leading[0])


def run_tool(cluster: Cluster, call: ToolCall, **options: Unpack[ExecOptions]) -> CommandRun:
    """Run a prepared call; a non-zero exit status is a result. Raises the typed errors of the source.

    When the leader of a database changes meanwhile, a call that only reads is repeated on the new one.
    """
    options.setdefault("timeout", TOOL_SECONDS)
    place = call.tool.place
    if place == "nb" or place == "sb":
        if not cluster.live and (saved := _run_saved(cluster, place, call)) is not None:
            if on_stdout := options.get("on_stdout"):
                on_stdout(saved.stdout.encode())
            return saved
        if not call.decision.writes:
            return _run_on_leader(cluster, place, call, options)
        cluster.forget_leader(place)  # what writes is never run twice, so it goes to who leads at this moment
    return cluster.run(container_of(cluster, call), call.argv, writes=call.decision.writes, **options)


def _run_on_leader(
    cluster: Cluster, database: DatabaseName, call: ToolCall, options: ExecOptions
) -> CommandRun:
    """Run a call on the leader. Only the last run's stderr is passed on: a former leader's refusal is no error."""
    on_stderr = options.pop("on_stderr", None) or (lambda _: None)
    try:
        run, _ = cluster.run_on_leader(database, lambda _: call.argv, **options)
    except ExecError as failed:
        on_stderr(failed.stderr)
        raise
    on_stderr(run.stderr.encode())
    return run


def _run_saved(cluster: Cluster, database: DatabaseName, call: ToolCall) -> CommandRun | None:
    """Return what the tool would print of a saved database; None when that takes more than reading rows.

    Raises NotInSnapshotError when the file does not hold that database, UsageError as ``tool_output`` does.
    """
    from ko_tui.backend.cluster.saved_tools import tool_output

    saved = cluster.source.database(database)  # type: ignore[attr-defined]  # only saved clusters have it
    try:
        stdout = tool_output(saved, call.argv[1:])
    except RefusedError:  # an option that reading rows has no use for
        stdout = None
    return (
        None if stdout is None else CommandRun(call.argv, PodRef("", cluster.info.label), stdout, exit_code=0)
    )
