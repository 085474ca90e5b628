"""The operations that the Operations screen offers."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Literal

from msgspec import Struct

from ko_tui.backend.commands.diagnose.checks import DiagnoseScope, diagnose
from ko_tui.backend.commands.diagnose.probes import diagnose_with_probes, plan_probe
from ko_tui.backend.commands.operations.backup import backup, default_path
from ko_tui.backend.commands.operations.env_check import env_check
from ko_tui.backend.commands.operations.kick import describe_kick, kick, plan_kick
from ko_tui.backend.commands.operations.log_archive import collect_logs
from ko_tui.backend.commands.operations.perf.model import PARTS, PerfRow, PerfSection
from ko_tui.backend.commands.operations.perf.plan import plan_perf
from ko_tui.backend.commands.operations.perf.run import run_perf
from ko_tui.backend.commands.operations.perf.units import row_cells
from ko_tui.backend.commands.operations.restart import describe_reload, reload
from ko_tui.backend.commands.operations.restore.plan import (
    is_in_progress,
    plan_restore,
    resume_plan,
    run_restore,
)
from ko_tui.backend.commands.operations.temporary.journal import describe_settings
from ko_tui.backend.commands.operations.temporary.leftovers import find_leftovers, remove_leftovers
from ko_tui.backend.commands.operations.tuning import tuning_check
from ko_tui.backend.commands.snapshot.save import save_snapshot
from ko_tui.backend.model.finding import Finding, Report
from ko_tui.errors import UsageError
from ko_tui.i18n import N_, join, tr
from ko_tui.render.lines import plain
from ko_tui.render.perf import result_lines
from ko_tui.render.snapshot import failure_texts
from ko_tui.util.files import check_free

if TYPE_CHECKING:
    from ko_tui.backend.access.cluster.connection import Cluster
    from ko_tui.backend.access.source import Cancel

ArgumentKind = Literal["", "node", "subnet", "targets", "file", "member", "image"]


class OperationRun(Struct, frozen=True):
    """What a running operation gets: its argument, and the callbacks for finished checks and progress texts."""

    session: Cluster
    cancel: Cancel
    argument: str
    on_checks: Callable[[list[Finding]], None]
    on_text: Callable[[str], None]


OperationFunction = Callable[[OperationRun], Report | str]


class ProposedChange(Struct, frozen=True):
    """A validated change: its effect, the name to type as confirmation, and the function that makes it."""

    effect: str
    target: str
    run: OperationFunction


class Operation(Struct, frozen=True):
    """An operation has ``run`` if it only reads, and ``propose`` if it changes the cluster.

    A change needs --allow-write and a typed confirmation. ``needs`` is the kind of the operation's argument, and
    ``hint`` describes it.
    """

    name: str
    summary: str
    run: OperationFunction | None = None
    propose: Callable[[Cluster, str], ProposedChange] | None = None
    needs: ArgumentKind = ""
    hint: str = ""
    default: str = ""  # the proposed argument


def _diagnose(scope: DiagnoseScope, run: OperationRun) -> Report:
    probes = run.session.options.mode != "strict"
    return diagnose(
        run.session, scope, run.argument, probes=probes, on_checks=run.on_checks, cancel=run.cancel
    )


def _env_check(run: OperationRun) -> Report:
    return env_check(run.session, on_checks=run.on_checks, cancel=run.cancel)


def _tuning(run: OperationRun) -> Report:
    return tuning_check(run.session, on_checks=run.on_checks, cancel=run.cancel)


def _new_file(name: str) -> Path:
    path = Path(name).expanduser()
    check_free(path, advice=tr("Choose another name."))
    return path


def _logs(run: OperationRun) -> str:
    archive = collect_logs(
        run.session, "all", _new_file(run.argument), on_text=run.on_text, cancel=run.cancel
    )
    missing = "".join(f"Missing: {problem}\n" for problem in archive.failed)
    # The summary comes last, because the view follows the end of the output.
    return f"{missing}{archive.files} files, {archive.size / 1e6:.1f} MB, in {archive.path.absolute()}"


def _snapshot(run: OperationRun) -> str:
    path = _new_file(run.argument)
    manifest = save_snapshot(run.session, path)
    missing = "".join(f"{text.lstrip()}\n" for text in failure_texts(manifest))
    return f"{missing}{path.stat().st_size / 1e6:.1f} MB. To open it: ko-tui --snapshot {path.absolute()}"


def _backup(database: Literal["nb", "sb"], run: OperationRun) -> str:
    path = Path(run.argument).expanduser() if run.argument else default_path(database)
    saved = backup(run.session, database, path, cancel=run.cancel)
    caveat = "" if saved.certain else f"\nFrom a follower, so possibly stale: {saved.why}"
    rows = sum(saved.rows.values())
    return f"{saved.path.absolute()}: {saved.size:,} bytes, {rows:,} rows, verified; sha256 {saved.sha256}{caveat}"


def _reload(_session: Cluster, _argument: str) -> ProposedChange:
    def change(run: OperationRun) -> str:
        steps = reload(run.session, on_text=run.on_text, cancel=run.cancel)
        return "\n".join(f"{step.state:<12} {step.component} {step.detail}".rstrip() for step in steps)

    return ProposedChange(describe_reload(), "kube-ovn", change)


def _kick(database: Literal["nb", "sb"], session: Cluster, server_id: str) -> ProposedChange:
    plan = plan_kick(session, database, server_id)

    def change(run: OperationRun) -> str:
        run.on_text(tr("Removing server {nick} ({address})...", nick=plan.nick, address=plan.address))
        members = kick(run.session, plan)
        lines = [describe_kick(plan, members)]
        for member in members:
            lines.append(f"{member.pod}: {member.problem or member.status.role or member.status.kind}")
            if member.removed:
                lines.append(
                    f"  Remove its database file in {member.pod} and delete the pod, so that it rejoins."
                )
        return "\n".join(lines)

    return ProposedChange(plan.effect, plan.nick, change)


def _restore(session: Cluster, file_name: str, *, undo: bool = False) -> ProposedChange:
    """Propose a new restore; if one is in progress, to resume or undo it."""
    if undo or is_in_progress(session):
        plan = resume_plan(session, undo=undo)
    else:
        plan = plan_restore(session, Path(file_name).expanduser() if file_name else None)
    return ProposedChange(
        plan.effect,
        plan.target,
        lambda run: run_restore(run.session, plan, on_text=run.on_text, cancel=run.cancel),
    )


def _perf(session: Cluster, image: str, *, kill_leaders: bool = False) -> ProposedChange:
    """Propose a measurement. With ``kill_leaders`` only the recovery is timed."""
    parts = () if kill_leaders else tuple(PARTS)
    plan = plan_perf(session, image=image, parts=parts, kill_leaders=kill_leaders)

    def change(run: OperationRun) -> str:
        def show_row(section: PerfSection, row: PerfRow) -> None:
            run.on_text("  " + ", ".join(row_cells(section, row)))

        result = run_perf(run.session, plan, on_text=run.on_text, on_row=show_row, cancel=run.cancel)
        return join("\n", [*map(plain, result_lines(result)), *_leftover_lines(result.left)])

    return ProposedChange(plan.effect, plan.target, change)


def _probe(session: Cluster, name: str, *, scope: DiagnoseScope = "all") -> ProposedChange:
    """Propose a diagnosis that creates temporary objects in the cluster."""
    plan = plan_probe(session, scope, name)

    def change(run: OperationRun) -> Report:
        return diagnose_with_probes(
            run.session, plan, on_checks=run.on_checks, on_text=run.on_text, cancel=run.cancel
        )

    return ProposedChange(plan.effect, plan.target, change)


def _cleanup(session: Cluster, _argument: str) -> ProposedChange:
    """Propose to delete temporary objects. Raises UsageError if there are none that can be deleted."""
    leftovers = find_leftovers(session)
    if not leftovers:
        raise UsageError(tr("No leftovers in the cluster."), title=tr("Nothing to remove"))
    idle = [leftover for leftover in leftovers if not leftover.busy]
    if not idle:
        raise UsageError(
            "; ".join(map(str, leftovers)),
            tr("To also remove objects that another machine may be using: ko-tui cleanup --busy"),
            title=tr("Nothing to remove"),
        )
    objects = [str(item) for leftover in idle for item in leftover.objects]

    def change(run: OperationRun) -> str:
        if remaining := remove_leftovers(run.session, idle, on_text=run.on_text):
            return join("\n", _leftover_lines(remaining))
        return (
            tr("{count} objects removed.", count=len(objects))
            if objects
            else tr("The settings are restored.")
        )

    effects = [tr("Deletes {names}.", names=", ".join(objects))] if objects else []
    effects += [
        tr("Restores {names}.", names=describe_settings(leftover.settings))
        for leftover in idle
        if leftover.settings
    ]
    return ProposedChange(join("\n", effects), "cleanup", change)


def _leftover_lines(names: Iterable[str]) -> list[str]:
    """Return a line for each object that could not be removed."""
    return [
        tr("left in the cluster: {name}; remove it with the cleanup operation", name=name) for name in names
    ]


OPERATIONS: tuple[Operation, ...] = (
    Operation("diagnose", N_("Check the health of Kube-OVN"), partial(_diagnose, "all")),
    Operation(
        "diagnose node", N_("Check one node"), partial(_diagnose, "node"), needs="node", hint=N_("a node")
    ),
    Operation(
        "diagnose subnet",
        N_("Check subnet configuration"),
        partial(_diagnose, "subnet"),
        needs="subnet",
        hint=N_("a subnet"),
    ),
    Operation(
        "diagnose IPPorts",
        N_("Test connectivity from nodes"),
        partial(_diagnose, "IPPorts"),
        needs="targets",
        hint="tcp-10.96.0.1-443,udp-10.96.0.10-53",
    ),
    Operation("probe", N_("diagnose with a test NodePort Service"), propose=_probe),
    Operation(
        "probe node",
        N_("diagnose node with a test NodePort Service"),
        propose=partial(_probe, scope="node"),
        needs="node",
        hint=N_("a node"),
    ),
    Operation(
        "probe subnet",
        N_("diagnose subnet with test server pods"),
        propose=partial(_probe, scope="subnet"),
        needs="subnet",
        hint=N_("a subnet"),
    ),
    Operation("env-check", N_("Find node settings that cause problems"), _env_check),
    Operation("tuning", N_("Check performance settings of all nodes"), _tuning),
    Operation(
        "logs",
        N_("Collect the logs of all nodes"),
        _logs,
        needs="file",
        hint="ko-logs.tar.gz",
        default="ko-logs.tar.gz",
    ),
    Operation(
        "snapshot",
        N_("Save the whole cluster to a file"),
        _snapshot,
        needs="file",
        hint="cluster.kosnap",
        default="cluster.kosnap",
    ),
    Operation(
        "backup nb",
        N_("Back up NB database (verified)"),
        partial(_backup, "nb"),
        needs="file",
        hint=N_("empty: default name"),
    ),
    Operation(
        "backup sb",
        N_("Back up SB database (verified)"),
        partial(_backup, "sb"),
        needs="file",
        hint=N_("empty: default name"),
    ),
    Operation(
        "kick nb",
        N_("Remove a dead NB database member"),
        propose=partial(_kick, "nb"),
        needs="member",
        hint=N_("server ID (4 digits)"),
    ),
    Operation(
        "kick sb",
        N_("Remove a dead SB database member"),
        propose=partial(_kick, "sb"),
        needs="member",
        hint=N_("server ID (4 digits)"),
    ),
    Operation(
        "restore nb",
        N_("Restore the NB database"),
        propose=_restore,
        needs="file",
        hint=N_("empty: from the most recent member"),
    ),
    Operation("restore undo", N_("Undo an interrupted restore"), propose=partial(_restore, undo=True)),
    Operation(
        "perf",
        N_("Measure latency and throughput between nodes"),
        propose=_perf,
        needs="image",
        hint=N_("empty: same image as kubectl ko"),
    ),
    Operation(
        "perf leaders", N_("DELETE leader pods, measure recovery"), propose=partial(_perf, kill_leaders=True)
    ),
    Operation("cleanup", N_("Remove leftovers of interrupted runs"), propose=_cleanup),
    Operation("reload", N_("Restart Kube-OVN components in order"), propose=_reload),
)
