"""Plan a restore of the northbound database, check that it is possible, and run it."""

import time
from pathlib import Path

from msgspec import Struct

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.pods import CENTRAL, rbac_command, tool_container
from ko_tui.backend.access.cluster.tool_errors import require_success
from ko_tui.backend.access.kinds.nodes import Node
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.workloads import Workload
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.access.replicas.databases import SOCKETS
from ko_tui.backend.access.source import DAEMONSETS, DEPLOYMENTS, NODES, PODS, Cancel, NotFoundError
from ko_tui.backend.commands.ko.database.restore.central import (
    SECONDS,
    Central,
    files_volume,
    ovs_daemon_sets,
)
from ko_tui.backend.commands.ko.database.restore.member_files import (
    NB_FILE,
    NB_SCHEMA,
    MemberFile,
    examine,
    most_recent,
    with_known_commits,
)
from ko_tui.backend.commands.ko.database.restore.placement import central_nodes
from ko_tui.backend.commands.ko.database.restore.steps import Agree, Restore
from ko_tui.backend.model.facts.members import describe_unreached, probe_members
from ko_tui.backend.model.facts.restore_journal import (
    HELPER_APP,
    RestoreJournal,
    Uncommitted,
    journal_path,
    load,
    lock_restore,
)
from ko_tui.backend.model.facts.restore_progress import progress_text, restore_command
from ko_tui.backend.model.finding import OnText
from ko_tui.errors import KoError, UsageError
from ko_tui.texts.i18n import join, tr
from ko_tui.util.files import replace_file, writable
from ko_tui.util.input_files import Selection, input_file
from ko_tui.util.input_limits import RESTORE_BYTES


class RestorePlan(Struct, frozen=True):
    """A restore to confirm. ``effect`` is shown to the user, who types ``target``, the name of the context."""

    journal: RestoreJournal
    effect: str
    target: str
    content: bytes = b""  # of the file that was given
    resumed: bool = False
    undo: bool = False

    def begin(self) -> RestoreJournal:
        """Keep a copy of the given file, which may be gone on a resume, and return the journal. Raises UsageError."""
        if self.content:
            kept = self.journal.kept / "given.db"
            with writable(kept):
                replace_file(kept, self.content, lasting=True)
            self.journal.given = str(kept)
        return self.journal


def plan_restore(
    cluster: Cluster, file: Path | None, node: str = "", uncommitted: Uncommitted = ""
) -> RestorePlan:
    """Return the plan to restore from ``file``, from ``node``, or from the latest member. Nothing is changed.

    Raises UsageError if a restore is not possible, or if one is in progress.
    """
    if not cluster.live:
        raise UsageError(tr("This is a snapshot: it cannot be changed."))
    path = journal_path(cluster.info)
    old = load(path)
    if old is not None and not old.ended:
        raise UsageError(
            tr("A restore of this cluster is in progress: {old}.", old=progress_text(old)),
            tr(
                "Resume with: {resume} - or undo with: {undo}",
                resume=restore_command(old, "--resume"),
                undo=restore_command(old, "--abort"),
            ),
        )
    given = _read_given(file) if file is not None else None
    deployment = _read_deployment(cluster)
    members = central_nodes(deployment, list(map(Node, cluster.source.list(NODES).items)))
    names = [member.node for member in members]
    if node and node not in names:
        raise UsageError(
            tr("--source-node names no member of the database."),
            tr("Use one of: {names}.", names=", ".join(names)),
        )
    _check_permissions(cluster)
    journal = RestoreJournal(
        path=str(path),
        context=cluster.info.label,
        server=cluster.info.server,
        stamp=time.strftime("%Y%m%d%H%M%S", time.gmtime()),
        namespace=cluster.namespace,
        replicas=len(members),  # also if it is scaled to 0 already, as after a failed kubectl-ko
        members=members,
        required_source=node,
        uncommitted=uncommitted,
    )
    notes = _warnings(cluster, journal, Workload(deployment).spec.replicas or 0)
    content = b""
    if given is not None and file is not None:
        content, examined = given
        what: str = tr("{file} ({total} rows)", file=file, total=sum(examined.rows.values()))
        warnings = [*_doubts(journal, examined.doubt), *_schema_warnings(cluster, examined)]
    else:
        what, warnings = _describe_source(cluster, journal)
    return RestorePlan(
        journal, _describe_restore(journal, what, [*warnings, *notes]), journal.context, content
    )


def resume_plan(cluster: Cluster, *, undo: bool = False) -> RestorePlan:
    """Return the plan to continue or undo a stopped restore. Raises UsageError when there is none."""
    journal = load(journal_path(cluster.info))
    if journal is None or journal.ended:
        raise UsageError(
            tr("No restore of this cluster is in progress."), tr("See ko-tui nb restore --status.")
        )
    if undo and not journal.begun("stop"):
        effect = tr(
            "End the restore of {context}, and remove its temporary files and pods.", context=journal.context
        )
    elif undo:
        effect = tr(
            "Undo the restore of {context} ({progress}): ovn-central stops on {nodes}, the files that were "
            "set aside are restored, and ovn-central starts.",
            context=journal.context,
            progress=progress_text(journal),
            nodes=_node_names(journal),
        )
    else:
        progress = progress_text(journal)
        effect = tr(
            "Resume the restore of {context} ({progress}) at step {following!r}.",
            context=journal.context,
            progress=progress,
            following=journal.following,
        )
    if not undo or journal.begun("start"):
        effect = join("\n", [effect, _traffic_warning()])
    return RestorePlan(journal, effect, journal.context, resumed=True, undo=undo)


def run_restore(
    cluster: Cluster,
    plan: RestorePlan,
    *,
    on_text: OnText,
    agree: Agree,
    cancel: Cancel,
    seconds: float = SECONDS,
) -> str:
    """Run a confirmed plan and return its outcome in words. Each step may wait ``seconds``.

    Raises RestoreStoppedError, and UsageError if another process has changed the restore since it was planned.
    """
    path = journal_path(cluster.info)
    with lock_restore(path):
        now = load(path)
        under_way = now if now is not None and not now.ended else None
        if (under_way.stamp if under_way else "") != (plan.journal.stamp if plan.resumed else ""):
            raise UsageError(
                tr("Another ko-tui process changed this restore."),
                tr("Check its state: nb restore --status."),
            )
        journal = under_way or plan.begin()
        restore = Restore(
            Central(cluster, journal.stamp, on_text=on_text, cancel=cancel, seconds=seconds),
            journal,
            on_text=on_text,
            agree=agree,
        )
        if plan.undo:
            restore.put_back()
        else:
            restore.run()
    return result_text(journal)


def result_text(journal: RestoreJournal) -> str:
    """Return the outcome and where the original files are."""
    lines = [f"{journal.context}: {journal.ended}"]
    if journal.kept.exists():
        lines.append(tr("previous files: {kept}", kept=journal.kept))
    if journal.ended == "restored":
        lines.append(
            tr(
                "and on {nodes}: /etc/ovn/*.ko-{stamp} (remove them once the cluster is healthy)",
                nodes=_node_names(journal),
                stamp=journal.stamp,
            )
        )
        if journal.given:
            lines.append(
                tr(
                    "Objects created since that backup are missing. To write them again "
                    "({interrupts_controller}): kubectl rollout restart deployment kube-ovn-controller -n "
                    "{namespace}",
                    namespace=journal.namespace,
                )
            )
    return join("\n", lines)


def _read_given(file: Path) -> tuple[bytes, MemberFile]:
    with input_file(file, Selection(RESTORE_BYTES)).open() as stream:
        content = stream.read()
    examined = examine(str(file), content, NB_SCHEMA)
    if examined.problem:
        raise UsageError(
            tr(
                "{file} is not a complete NB database: {problem}.",
                file=file,
                problem=examined.problem.rstrip("."),
            ),
            tr("Take another backup, or restore from a member."),
        )
    if not examined.rows.get("Logical_Switch"):
        raise UsageError(
            tr("{file} contains no logical switch, so it is not from a cluster with Kube-OVN.", file=file)
        )
    return content, examined


def _read_deployment(cluster: Cluster) -> KubeObject:
    if context := cluster.options.central_context:
        raise UsageError(
            tr("ovn-central runs in another cluster."),
            tr("Change it there: ko-tui --context {context} --allow-write ...", context=context),
        )
    try:
        deployment = cluster.source.get(DEPLOYMENTS, cluster.central_namespace, CENTRAL)
    except NotFoundError as error:
        raise UsageError(
            tr(
                "Deployment {central} not found in {namespace}.",
                central=CENTRAL,
                namespace=cluster.central_namespace,
            ),
            tr(
                "This command cannot restore a control plane that is hosted elsewhere or runs as a StatefulSet."
            ),
        ) from error
    if deployment.namespace != cluster.namespace:
        raise UsageError(
            tr(
                "This command cannot restore a control plane that is hosted elsewhere or runs as a StatefulSet."
            )
        )
    files_volume(deployment)
    return deployment


def _check_permissions(cluster: Cluster) -> None:
    """Raise UsageError if a permission is missing: a failure halfway would leave ovn-central stopped."""
    needed = (
        ("patch", DEPLOYMENTS, "scale"),
        ("patch", DAEMONSETS, ""),
        ("create", PODS, ""),
        ("delete", PODS, ""),
        ("create", PODS, "exec"),
    )
    missing = [
        f"{verb} {resource.plural}{'/' + sub if sub else ''}"
        for verb, resource, sub in needed
        if not cluster.source.may(verb, resource, namespace=cluster.namespace, subresource=sub)
    ]
    if missing:
        raise UsageError(
            tr(
                "Missing permissions in {namespace}: {missing}.",
                namespace=cluster.namespace,
                missing=", ".join(missing),
            ),
            tr(
                "{command} prints the required permissions.",
                command=rbac_command("operator", cluster.namespace, cluster.central_namespace),
            ),
        )


def _describe_source(cluster: Cluster, journal: RestoreJournal) -> tuple[str, list[str]]:
    """Return which member will probably be restored, and its warnings. The final choice follows the stop.

    Raises UsageError if every file was read and none can be used.
    """
    files, unseen = _examine_running_members(cluster, journal)
    details = "; ".join([*map(str, files), *(tr("{node}: not seen yet", node=node) for node in unseen)])
    latest = most_recent([file for file in files if journal.may_restore(file.node)], len(journal.members))
    unknown = tr("Its last transactions may never have been committed.")
    if journal.required_source in unseen:
        return tr("the member on {node} ({details})", node=journal.required_source, details=details), _doubts(
            journal, unknown
        )
    if unseen and not journal.required_source:
        what = tr("the member with the latest data once all are stopped ({details})", details=details)
        return what, _doubts(journal, unknown)
    if latest is None:
        raise UsageError(
            tr("No member's file can be used: {details}.", details=details),
            tr("Specify a backup: ko-tui --allow-write nb restore FILE."),
        )
    what = tr("the member on {node} ({details})", node=latest.node, details=details)
    return what, _doubts(journal, with_known_commits(latest, files, len(journal.members)).doubt)


def _doubts(journal: RestoreJournal, doubt: str) -> list[str]:
    """Return a ``doubt`` about uncommitted transactions, with what the restore will do about them."""
    choices = {
        "keep": tr("Such changes are restored too."),
        "discard": tr("Such changes are left out."),
        "": tr("Such changes are left out, unless you choose to restore them: see --uncommitted."),
    }
    return [join(" ", [doubt, choices[journal.uncommitted]])] if doubt else []


def _schema_warnings(cluster: Cluster, given: MemberFile) -> list[str]:
    argv = ("ovsdb-client", "--timeout=5", "get-schema-version", SOCKETS["nb"], NB_SCHEMA)
    try:
        current = require_success(cluster.run(cluster.leader("nb").pod, argv)).stdout.strip()
    except KoError:
        current = tr("unknown")
    if given.version == current:
        return []
    return [
        tr(
            "The file has schema version {version}; the cluster's is {current}. Check that it is the right backup.",
            version=given.version,
            current=current,
        )
    ]


def _examine_running_members(cluster: Cluster, journal: RestoreJournal) -> tuple[list[MemberFile], list[str]]:
    """Return the northbound files that can be read through ready pods, and the other nodes."""
    pods = map(Pod, cluster.fresh_pods(CENTRAL))
    running = {pod.node: tool_container(pod.raw) for pod in pods if pod.is_ready}
    central = Central(cluster, "", cancel=Cancel(), seconds=60.0, pods=running)
    nodes = [member.node for member in journal.members]
    files: list[MemberFile] = []
    unseen = [node for node in nodes if node not in running]
    for node in filter(running.__contains__, nodes):
        try:
            if NB_FILE in central.names(node):
                files.append(examine(node, central.fetch(node, NB_FILE), NB_SCHEMA))
            else:
                files.append(MemberFile(node, "unusable", problem=tr("it has no file")))
        except KoError:
            unseen.append(node)
    return files, unseen


def _warnings(cluster: Cluster, journal: RestoreJournal, replicas: int) -> list[str]:
    """Return warnings for the confirmation, such as a database that works or leftovers of an earlier restore."""
    notes: list[str] = []
    try:
        leader = cluster.leader("nb")
        if leader.certain:
            notes.append(
                tr(
                    "The northbound database has a leader and is responding ({name}). A restore may not be needed.",
                    name=leader.pod.name,
                )
            )
    except KoError:
        pass  # A database without a leader is the usual reason for a restore.
    if silent := describe_unreached(probe_members(cluster, "nb")):
        notes.append(tr("{silent}: the database may be healthy and not need a restore.", silent=silent))
    if not replicas:
        notes.append(
            tr(
                "ovn-central is scaled to 0 now; it will be started with {replicas} pods.",
                replicas=journal.replicas,
            )
        )
    if not ovs_daemon_sets(cluster):
        notes.append(
            tr(
                "{namespace} has no DaemonSet ovs-ovn, so no ovs pod will be restarted. "
                "Each ovn-controller may refuse the new southbound database until it starts again.",
                namespace=cluster.namespace,
            )
        )
    for pod in cluster.fresh_pods(HELPER_APP):
        notes.append(
            tr(
                "The pod {name} is left over from an earlier restore; ko-tui cleanup removes it.",
                name=pod.name,
            )
        )
    return notes


def _node_names(journal: RestoreJournal) -> str:
    return ", ".join(member.node for member in journal.members)


def _describe_restore(journal: RestoreJournal, what: str, notes: list[str]) -> str:
    head = tr("Restore the northbound database of {context} from {what}.", context=journal.context, what=what)
    steps = tr(
        "Temporary pods copy all files to this machine and check the data. Then ovn-central stops, its files are "
        "renamed to *.ko-{stamp}, both databases are rebuilt, and every ovs pod restarts. Until then the network "
        "cannot be changed.",
        stamp=journal.stamp,
    )
    return join("\n", [head, _traffic_warning(), *notes, steps])


def _traffic_warning() -> str:
    """Return the warning of an outage: each ovn-controller accepts the new SB database at a different time."""
    return tr(
        "Expect traffic loss between nodes from the start of ovn-central until all ovs pods have restarted."
    )
