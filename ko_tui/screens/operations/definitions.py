"""The operations on a cluster: what each does, and what it asks before."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Literal

from msgspec import Struct

from ko_tui.errors import UsageError
from ko_tui.i18n import N_, join, tr

if TYPE_CHECKING:
    from ko_tui.backend.finding import Finding, Report
    from ko_tui.backend.operations.perf.model import PerfRow, PerfSection
    from ko_tui.backend.session import Session
    from ko_tui.backend.source import Cancel
    from ko_tui.backend.status.diagnose import DiagnoseScope

Needs = Literal["", "node", "subnet", "targets", "file", "member", "image"]


class Run(Struct, frozen=True):
    """A run of an operation. It reports checks as they are done, and lines of text."""

    session: Session
    cancel: Cancel
    argument: str
    checks: Callable[[list[Finding]], None]
    words: Callable[[str], None]


Runner = Callable[[Run], "Report | str"]


class Proposal(Struct, frozen=True):
    """A change that was checked and can be made: its effect, the target to type as confirmation, and what makes it."""

    effect: str
    target: str
    run: Runner


Proposer = Callable[["Session", str], Proposal]


class Operation(Struct, frozen=True):
    """``needs`` is the kind of its argument. One that only reads has ``run``; one that changes the cluster has
    ``propose``: it needs --allow-write, and runs only after its target was typed."""

    name: str
    summary: str
    run: Runner | None = None
    needs: Needs = ""
    hint: str = ""
    propose: Proposer | None = None


def _diagnose(scope: Literal["all", "node", "subnet", "IPPorts"], run: Run) -> Report | str:
    from ko_tui.backend.status.diagnose import diagnose

    probes = run.session.options.mode != "strict"
    return diagnose(run.session, scope, run.argument, probes=probes, on_checks=run.checks, cancel=run.cancel)


def _env_check(run: Run, *, tuning: bool = False) -> Report | str:
    from ko_tui.backend.operations.env_check import env_check
    from ko_tui.backend.operations.tuning import tuning_check

    check = tuning_check if tuning else env_check
    return check(run.session, on_checks=run.checks, cancel=run.cancel)


def _logs(run: Run) -> Report | str:
    from ko_tui.backend.operations.log_archive import collect_logs
    from ko_tui.util.files import check_free

    path = Path(run.argument).expanduser()
    check_free(path, advice=N_("Choose another name."))
    archive = collect_logs(run.session, "all", path, on_text=run.words, cancel=run.cancel)
    failed = "".join(f"Missing: {words}\n" for words in archive.failed)
    # The result comes last, where the eye is.
    return f"{failed}{archive.files} files, {archive.size / 1e6:.1f} MB, in {archive.path.absolute()}"


def _snapshot(run: Run) -> Report | str:
    from ko_tui.backend.snapshot.save import save_snapshot
    from ko_tui.util.files import check_free

    path = Path(run.argument).expanduser()
    check_free(path, advice=N_("Choose another name."))
    manifest = save_snapshot(
        run.session, path, on_progress=lambda what, done, total: run.words(f"{done}/{total} {what}")
    )
    failed = "".join(f"Missing: {failure.what}: {failure.reason}\n" for failure in manifest.failed)
    return f"{failed}{path.stat().st_size / 1e6:.1f} MB. To open it: ko-tui --snapshot {path.absolute()}"


def _backup(database: Literal["nb", "sb"], run: Run) -> Report | str:
    from ko_tui.backend.operations.backup import backup, default_path

    path = Path(run.argument).expanduser() if run.argument else default_path(database)
    saved = backup(run.session, database, path, cancel=run.cancel)
    doubt = "" if saved.certain else f"\nFrom a follower, so perhaps out of date: {saved.why}"
    rows = sum(saved.rows.values())
    return f"{saved.path.absolute()}: {saved.size:,} bytes, {rows:,} rows, verified; sha256 {saved.sha256}{doubt}"


def _reload(_session: Session, _argument: str) -> Proposal:
    from ko_tui.backend.operations.restart import describe_reload, reload

    def change(run: Run) -> Report | str:
        steps = reload(run.session, on_text=run.words, cancel=run.cancel)
        return "\n".join(f"{step.state:<12} {step.component} {step.detail}".rstrip() for step in steps)

    return Proposal(describe_reload(), "kube-ovn", change)


def _kick(database: Literal["nb", "sb"], session: Session, argument: str) -> Proposal:
    from ko_tui.backend.operations.kick import describe_kick, kick, plan_kick

    plan = plan_kick(session, database, argument)

    def change(run: Run) -> Report | str:
        run.words(tr("Removing server {nick} ({address})...", nick=plan.nick, address=plan.address))
        members = kick(run.session, plan)
        lines = [describe_kick(plan, members)]
        for m in members:
            lines.append(f"{m.pod}: {m.problem or m.status.role or m.status.kind}")
            if m.removed:
                lines.append(f"  Remove its database file in {m.pod} and delete the pod: it joins again.")
        return "\n".join(lines)

    return Proposal(plan.effect, plan.nick, change)


def _restore(session: Session, argument: str, *, undo: bool = False) -> Proposal:
    """Propose a new restore; or, when one is under way, the rest of it, or to undo it."""
    from ko_tui.backend.operations.restore.plan import is_in_progress, plan_restore, resume_plan, run_restore

    if undo or is_in_progress(session):
        plan = resume_plan(session, undo=undo)
    else:
        plan = plan_restore(session, Path(argument).expanduser() if argument else None)
    return Proposal(
        plan.effect,
        plan.target,
        lambda run: run_restore(run.session, plan, on_text=run.words, cancel=run.cancel),
    )


def _left(names: Iterable[str]) -> list[str]:
    """Return a line for each object that could not be removed."""
    return [
        tr("left in the cluster: {name}; remove it with the operation cleanup", name=name) for name in names
    ]


def _perf(session: Session, argument: str, *, kill_leaders: bool = False) -> Proposal:
    """Propose a measurement; ``argument`` is an image or "". With ``kill_leaders`` only the recovery is timed."""
    from ko_tui.backend.operations.perf.model import PARTS
    from ko_tui.backend.operations.perf.plan import plan_perf
    from ko_tui.backend.operations.perf.run import run_perf
    from ko_tui.backend.operations.perf.units import row_cells
    from ko_tui.render.lines import plain
    from ko_tui.render.perf import result_lines

    parts = () if kill_leaders else tuple(PARTS)
    plan = plan_perf(session, image=argument, parts=parts, kill_leaders=kill_leaders)

    def change(run: Run) -> Report | str:
        def row(section: PerfSection, measured: PerfRow) -> None:
            run.words(tr("  {value}", value=", ".join(row_cells(section, measured))))

        result = run_perf(run.session, plan, on_text=run.words, on_row=row, cancel=run.cancel)
        return join("\n", [*map(plain, result_lines(result)), *_left(result.left)])

    return Proposal(plan.effect, plan.target, change)


def _probe(session: Session, argument: str, *, scope: DiagnoseScope = "all") -> Proposal:
    """Propose a diagnosis with temporary objects in the cluster."""
    from ko_tui.backend.status.probes import diagnose_with_probes, plan_probe

    plan = plan_probe(session, scope, argument)

    def change(run: Run) -> Report | str:
        return diagnose_with_probes(
            run.session, plan, on_checks=run.checks, on_text=run.words, cancel=run.cancel
        )

    return Proposal(plan.effect, plan.target, change)


def _cleanup(session: Session, _argument: str) -> Proposal:
    """Propose to delete temporary objects. Raises UsageError when there are none."""
    from ko_tui.backend.operations.temporary.journal import describe_settings
    from ko_tui.backend.operations.temporary.leftovers import find_leftovers, remove_leftovers

    leftovers = find_leftovers(session)
    idle = [leftover for leftover in leftovers if not leftover.busy]
    if not idle:
        raise UsageError(
            "; ".join(map(str, leftovers)) or tr("No leftovers in the cluster."),
            tr("To also remove objects that another machine may be using: ko-tui cleanup --busy")
            if leftovers
            else "",
            title=tr("Nothing to remove"),
        )
    objects = [str(thing) for leftover in idle for thing in leftover.objects]

    def change(run: Run) -> Report | str:
        left = remove_leftovers(run.session, idle, on_text=run.words)
        if not left and not objects:
            return tr("The settings are restored.")
        return join("\n", _left(left)) or tr("{count} objects removed.", count=len(objects))

    effects = [tr("Deletes {names}.", names=", ".join(objects))] if objects else []
    effects += [
        tr("Restores {names}.", names=describe_settings(leftover.settings))
        for leftover in idle
        if leftover.settings
    ]
    return Proposal(join("\n", effects), "cleanup", change)


OPERATIONS: tuple[Operation, ...] = (
    Operation("diagnose", N_("Check the health of Kube-OVN"), partial(_diagnose, "all")),
    Operation("diagnose node", N_("Check one node"), partial(_diagnose, "node"), "node", N_("a node")),
    Operation(
        "diagnose subnet", N_("Check subnet configuration"), partial(_diagnose, "subnet"), "subnet", N_("a subnet")
    ),
    Operation(
        "diagnose IPPorts", N_("Test connectivity from nodes"), partial(_diagnose, "IPPorts"), "targets",
        "tcp-10.96.0.1-443,udp-10.96.0.10-53",
    ),
    Operation("probe", N_("diagnose with a test NodePort Service"), propose=_probe),
    Operation(
        "probe node", N_("diagnose node with a test NodePort Service"), None, "node", N_("a node"),
        partial(_probe, scope="node"),
    ),
    Operation(
        "probe subnet", N_("diagnose subnet with test server pods"), None, "subnet",
        N_("a subnet"), partial(_probe, scope="subnet"),
    ),
    Operation("env-check", N_("Find node settings that cause problems"), _env_check),
    Operation("tuning", N_("Check performance settings of all nodes"), partial(_env_check, tuning=True)),
    Operation("logs", N_("Collect the logs of all nodes"), _logs, "file", "ko-logs.tar.gz"),
    Operation("snapshot", N_("Save the whole cluster to a file"), _snapshot, "file", "cluster.kosnap"),
    Operation(
        "backup nb", N_("Back up NB database (verified)"), partial(_backup, "nb"), "file", N_("empty: default name")
    ),
    Operation(
        "backup sb", N_("Back up SB database (verified)"), partial(_backup, "sb"), "file", N_("empty: default name")
    ),
    Operation(
        "kick nb", N_("Remove a dead NB database member"), None, "member", N_("server ID (4 digits)"),
        partial(_kick, "nb"),
    ),
    Operation(
        "kick sb", N_("Remove a dead SB database member"), None, "member", N_("server ID (4 digits)"),
        partial(_kick, "sb"),
    ),
    Operation(
        "restore nb", N_("Restore the NB database"),
        None, "file", N_("empty: from the most recent member"), _restore,
    ),
    Operation("restore undo", N_("Undo an interrupted restore"), propose=partial(_restore, undo=True)),
    Operation(
        "perf", N_("Measure latency and throughput of nodes"), None, "image",
        N_("empty: the image of kubectl ko"), _perf,
    ),
    Operation(
        "perf leaders", N_("DELETE leader pods, measure recovery"), propose=partial(_perf, kill_leaders=True)
    ),
    Operation("cleanup", N_("Remove leftovers of interrupted runs"), propose=_cleanup),
    Operation("reload", N_("Restart Kube-OVN components in order"), propose=_reload),
)  # fmt: skip
