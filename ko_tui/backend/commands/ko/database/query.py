"""``ko-tui nb`` and ``ko-tui sb``: the members of an OVN database, and kick, backup and restore."""

from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Annotated, Any, ClassVar, Literal

from msgspec import UNSET, UnsetType

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.cluster.question import question
from ko_tui.backend.access.progress import step
from ko_tui.backend.access.replicas.databases import SCHEMA, DatabaseName
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.ko.database.backup import backup, default_path
from ko_tui.backend.commands.ko.database.kick import describe_kick, kick, plan_kick
from ko_tui.backend.commands.ko.database.restore.plan import (
    plan_restore,
    result_text,
    resume_plan,
    run_restore,
)
from ko_tui.backend.commands.query import Frontend, Live, Need, Query, Result, Write, all_ok, argument, option
from ko_tui.backend.model.budget import Budget
from ko_tui.backend.model.checks import check_subjects
from ko_tui.backend.model.facts.central import query_daemons
from ko_tui.backend.model.facts.members import RaftMember, members_in
from ko_tui.backend.model.facts.restore_journal import StepEvent, journal_path, load
from ko_tui.backend.model.facts.restore_progress import next_steps
from ko_tui.backend.model.finding import causes_first
from ko_tui.backend.model.findings import cluster_findings
from ko_tui.backend.model.model import Model
from ko_tui.backend.network.control_plane.subject import RaftCluster
from ko_tui.errors import UsageError
from ko_tui.texts.i18n import N_, join, tr
from ko_tui.util.arguments import OUTPUT
from ko_tui.util.files import output_path

_RESTORE = N_("restore")


class MembersResult(Result, frozen=True):
    """The members of one or both databases. ``message`` is the outcome of a kick.

    In JSON, the members are listed under the name of their schema.
    """

    members: dict[DatabaseName, list[RaftMember]]
    message: str | UnsetType = UNSET

    not_in_json: ClassVar = ("members",)
    also_in_json: ClassVar = ("OVN_Northbound", "OVN_Southbound")

    @property
    def OVN_Northbound(self) -> list[dict[str, Any]] | UnsetType:
        return self._facts("nb")

    @property
    def OVN_Southbound(self) -> list[dict[str, Any]] | UnsetType:
        return self._facts("sb")

    def _facts(self, database: DatabaseName) -> list[dict[str, Any]] | UnsetType:
        return [member.facts() for member in self.members[database]] if database in self.members else UNSET


class BackupResult(Result, frozen=True):
    """A verified backup: its ``size`` in bytes, and the number of ``rows`` by table."""

    path: str
    size: int
    sha256: str
    rows: dict[str, int]


class RestoreResult(Result, frozen=True):
    """The outcome of a restore, its next steps, or the plan of a dry run. ``ok`` is False if it has not ended."""

    message: str
    events: Sequence[StepEvent] = ()


DatabaseResult = MembersResult | BackupResult | RestoreResult


class DatabaseQuery(Query[DatabaseResult], frozen=True):
    """Show the status of all members of an OVN database, remove a member, or back it up."""

    action: Annotated[
        Literal["status", "kick", "backup", "dbstatus", "restore"],
        argument(
            "status: every member of this database; dbstatus: both databases; kick SERVER: remove a "
            "member that is permanently lost; backup [FILE]: as a standalone database, verified; "
            "restore [FILE]: nb only, step by step"
        ),
    ]
    target: Annotated[
        str,
        argument(
            "server ID for kick, a file (or directory) for backup, a file for restore", metavar="argument"
        ),
    ] = ""
    raw: Annotated[bool, option("status: raw output of each server, the leader first", group=OUTPUT)] = False
    force: Annotated[bool, option("backup: replace an existing file", group=OUTPUT)] = False
    dry_run: Annotated[bool, option("print the plan of a change, and do not run it")] = False

    database: ClassVar[DatabaseName]

    conflicts: ClassVar = {
        "--raw": ("--json",),
        "--resume": ("target", "--abort"),
        "--abort": ("target",),
        "--source-node": ("target", "--resume", "--abort", "--status"),
        "--uncommitted": ("--resume", "--abort", "--status"),
        "--dry-run": ("--status",),
        "--status": ("target", "--resume", "--abort", "--seconds"),
    }
    requires: ClassVar = {
        "--raw": ("status", "dbstatus"),
        "--force": ("backup",),
        "--dry-run": ("kick", "restore"),
        **dict.fromkeys(
            ("--resume", "--abort", "--status", "--seconds", "--source-node", "--uncommitted"), ("restore",)
        ),
    }
    judges_network: ClassVar = False

    def needs(self) -> Iterator[Need]:
        if self.action == "kick" and not self.dry_run:
            yield self._write()
        if self.action in ("backup", "kick"):
            yield Live(f"{self.database} {self.action}")

    def _write(self) -> Write:
        return Write(tr("{word} {action} changes the cluster", word=self.database, action=self.action))

    def validate(self, options: SessionOptions) -> None:
        if self.action == "kick" and not self.target:
            raise UsageError(
                tr("Missing server ID."),
                tr("ko-tui {word} status lists the servers and their IDs.", word=self.database),
            )
        if self.action in ("status", "dbstatus") and self.target:
            raise UsageError(
                tr(
                    "{action} takes no argument, but {argument!r} was given.",
                    action=self.action,
                    argument=self.target,
                )
            )

    def execute(self, cluster: Cluster, cancel: Cancel, frontend: Frontend) -> DatabaseResult:
        match self.action:
            case "backup":
                return self._backup(cluster, cancel, frontend)
            case "kick":
                return self._kick(cluster, frontend)
            case _:
                return self._members(cluster, frontend)

    def _members(self, cluster: Cluster, frontend: Frontend) -> MembersResult:
        databases: tuple[DatabaseName, ...] = ("nb", "sb") if self.action == "dbstatus" else (self.database,)
        model = Model(cluster, is_narrow=True, budget=Budget(daemons=databases))
        with question():
            members = {name: members_in(query_daemons(model, name), name) for name in databases}
            result = check_subjects(model, (RaftCluster(SCHEMA[name], "") for name in databases))
        findings = causes_first(cluster_findings(result.problems, result.causes, model.namespace))
        if self.raw or self.json:
            for finding in findings:
                frontend.note(finding.title)
        states = [_is_healthy(member) for database in databases for member in members[database]]
        return MembersResult(members, ok=all_ok(states) if states else None, findings=findings)

    def _backup(self, cluster: Cluster, cancel: Cancel, frontend: Frontend) -> BackupResult:
        path = output_path(self.target, default_path(self.database))
        with step(N_("{megabytes:.1f} MB read")) as reading:
            saved = backup(
                cluster, self.database, path, on_progress=reading.update, cancel=cancel, force=self.force
            )
        if not saved.certain:
            frontend.note(saved.why)
        return BackupResult(str(saved.path), saved.size, saved.sha256, saved.rows, ok=True)

    def _kick(self, cluster: Cluster, frontend: Frontend) -> DatabaseResult:
        plan = plan_kick(cluster, self.database, self.target)
        if self.dry_run:
            return RestoreResult(_dry_run_text(plan.effect), ok=True)
        frontend.confirm(plan.effect, target=plan.nick, aliases=(self.target, plan.server_id))
        members = kick(cluster, plan, frontend.note)
        return MembersResult({self.database: members}, describe_kick(plan, members), ok=True)


class NorthboundQuery(DatabaseQuery, frozen=True):
    """Show the status of all members of an OVN database, remove a member, back up or restore."""

    resume: Annotated[bool, option("resume an interrupted restore", group=_RESTORE)] = False
    abort: Annotated[bool, option("undo an interrupted restore", group=_RESTORE)] = False
    status: Annotated[
        bool, option("show the progress of the last restore; works offline", group=_RESTORE)
    ] = False
    seconds: Annotated[float, option("time limit for each step", group=_RESTORE)] = 300.0
    source_node: Annotated[
        str, option("restore this node's file (default: the latest)", metavar="NODE", group=_RESTORE)
    ] = ""

    uncommitted: Annotated[
        Literal["", "keep", "discard"],
        option(
            "changes after the last commit in a member's file (default: ask on a terminal, else discard)",
            group=_RESTORE,
        ),
    ] = ""

    database: ClassVar[DatabaseName] = "nb"

    def needs(self) -> Iterator[Need]:
        yield from super().needs()
        if self.action == "restore" and not self.status:
            yield Live("nb restore") if self.dry_run else self._write()

    def execute(self, cluster: Cluster, cancel: Cancel, frontend: Frontend) -> DatabaseResult:
        if self.action != "restore":
            return super().execute(cluster, cancel, frontend)
        return _last_restore(cluster) if self.status else self._restore(cluster, cancel, frontend)

    def _restore(self, cluster: Cluster, cancel: Cancel, frontend: Frontend) -> RestoreResult:
        if self.resume or self.abort:
            plan = resume_plan(cluster, undo=self.abort)
        else:
            file = Path(self.target) if self.target else None
            plan = plan_restore(cluster, file, self.source_node, self.uncommitted)
        if self.dry_run:
            return RestoreResult(_dry_run_text(plan.effect), ok=True)
        frontend.confirm(plan.effect, target=plan.target)
        outcome = run_restore(
            cluster, plan, on_text=frontend.note, agree=frontend.agree, cancel=cancel, seconds=self.seconds
        )
        return RestoreResult(outcome, ok=True)


class SouthboundQuery(DatabaseQuery, frozen=True):
    action: Annotated[
        Literal["status", "kick", "backup", "dbstatus"],
        argument(
            "status: every member of this database; dbstatus: both databases; kick SERVER: remove a "
            "member that is permanently lost; backup [FILE]: as a standalone database, verified"
        ),
    ]
    target: Annotated[
        str, argument("server ID for kick, a file (or directory) for backup", metavar="argument")
    ] = ""

    database: ClassVar[DatabaseName] = "sb"

    @classmethod
    def rewrite_args(cls, args: list[str], frontend: Frontend) -> list[str]:
        if args[:1] == ["restore"]:
            raise UsageError(
                tr(
                    "Only the northbound database can be restored; for the southbound one ko-tui is read-only."
                ),
                tr("ovn-northd rebuilds it from the NB database."),
            )
        return args


def _dry_run_text(effect: str) -> str:
    return join("\n", (effect, tr("Dry run: the cluster was not changed.")))


def _is_healthy(member: RaftMember) -> bool | None:
    """Return whether a member is healthy; None if it, or its storage, did not respond."""
    if member.unreached or (member.is_healthy and not member.storage):
        return None
    return member.is_healthy and member.storage == "ok"


def _last_restore(cluster: Cluster) -> RestoreResult:
    """Return the progress of the last restore, from its journal on this machine."""
    journal = load(journal_path(cluster.info))
    if journal is None:
        return RestoreResult(tr("No restore of this cluster has been started from this machine."), ok=True)
    message = result_text(journal) if journal.ended else next_steps(journal)
    return RestoreResult(message, journal.events, ok=bool(journal.ended))
