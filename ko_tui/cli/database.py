"""``ko-tui nb|sb status|kick|backup|dbstatus`` and ``ko-tui nb restore``."""

from __future__ import annotations

import json
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import TYPE_CHECKING, cast

from msgspec.structs import replace

from ko_tui.backend.cluster.databases import SCHEMA, DatabaseName
from ko_tui.cli.messages import confirm, note, progress
from ko_tui.cli.options import ONE_OF, Options, opened, refuse_read_only, refuse_saved
from ko_tui.cli.output import exit_status, layout_width, print_lines
from ko_tui.errors import UsageError
from ko_tui.i18n import tr
from ko_tui.render.finding import finding_lines
from ko_tui.render.members import member_lines
from ko_tui.util.escaping import visible
from ko_tui.util.files import output_path

if TYPE_CHECKING:
    import argparse

    from ko_tui.backend.finding import Finding
    from ko_tui.backend.operations.members import RaftMember
    from ko_tui.backend.session import Session


SUMMARY = "Show the status of all members of an OVN database, remove a member, back up or restore."
OPTIONS: Options = {
    "action {status,kick,backup,dbstatus,restore}": "status: every member of this database; dbstatus: both databases; "
    "kick SERVER: remove a member that is gone for good; backup [FILE]: as a standalone database, verified; "
    "restore [FILE]: nb only, step by step",
    "argument?": "server ID for kick, a file (or directory) for backup, a file for restore",
    "restore": {
        "--resume": "resume an interrupted restore",
        "--abort": "undo an interrupted restore",
        "--status": "show the progress of the last restore; works offline",
        "--seconds SECONDS=300.0": "time limit of each step",
    },
    ONE_OF: {"--json": "", "--raw": "status: raw output of each server, the leader first"},
    "--force": "backup: replace an existing file",
}


def run(args: argparse.Namespace) -> int:
    database = cast(DatabaseName, args.word)
    if args.action == "restore":
        check_words(args)
    if args.action == "kick" or (args.action == "restore" and not args.status):
        refuse_read_only(args, tr("{word} {action} changes the cluster", word=args.word, action=args.action))
    if args.action in ("status", "dbstatus") and args.argument:
        raise UsageError(
            tr(
                "{action} takes no argument, but {argument!r} was given.",
                action=args.action,
                argument=args.argument,
            )
        )
    if args.action == "kick" and not args.argument:
        raise UsageError(
            tr("Missing server ID."),
            tr("ko-tui {word} status lists the servers and their IDs.", word=args.word),
        )
    if args.action in ("backup", "kick"):
        refuse_saved(args, f"{args.word} {args.action}")

    with opened(args) as session:
        if args.action == "backup":
            return _backup(session, database, args)
        if args.action == "restore":
            return restore(session, args)
        if args.action == "kick":
            return _kick(session, database, args)
        return _status(session, database, args)


def _status(session: Session, database: DatabaseName, args: argparse.Namespace) -> int:
    from ko_tui.backend.operations.members import probe_members

    wanted: tuple[DatabaseName, ...] = ("nb", "sb") if args.action == "dbstatus" else (database,)
    with ThreadPoolExecutor(len(wanted)) as pool:  # a silent pod holds up both questions only once
        answers = dict(zip(wanted, pool.map(lambda name: probe_members(session, name), wanted), strict=True))
    findings = _raft_findings(session, answers)
    if args.raw or args.json:
        for finding in findings:
            note(finding.title)
    if args.raw:
        for name, members in answers.items():
            # The servers' own words, as kubectl ko prints the leader's; the leader first.
            for member in sorted(members, key=lambda m: m.status.role != "leader"):
                print(visible(f"# {SCHEMA[name]} of {member.pod} on {member.node}"))
                print("\n".join(map(visible, (member.output or member.problem).splitlines())))
    elif args.json:
        print(json.dumps({SCHEMA[n]: [m.facts() for m in ms] for n, ms in answers.items()}, indent=2))
    else:
        for finding in findings:
            print_lines(finding_lines(finding, layout_width())[1:])
        for name, members in answers.items():
            print_lines(member_lines(name, members, layout_width()))
    everyone = [m for members in answers.values() for m in members]
    return exit_status([_is_well(member) for member in everyone] or [None])


def _is_well(member: RaftMember) -> bool | None:
    """Return None when it, or its storage, did not respond."""
    if member.unreached or (member.is_healthy and not member.storage):
        return None
    return member.is_healthy and member.storage == "ok"


def _raft_findings(session: Session, members: dict[DatabaseName, list[RaftMember]]) -> list[Finding]:
    """Return what is wrong with these databases as ``ko-tui status`` finds it, such as a lost quorum."""
    from ko_tui.backend.cluster.pods import CENTRAL
    from ko_tui.backend.status.model import Health
    from ko_tui.backend.status.raft_rules import check_raft

    health = Health(time.time(), session.namespace, members=members)
    health.central_namespace = next((pod.namespace for pod in session.app_pods(CENTRAL)), session.namespace)
    aimed = session.options.add_cluster_flags_in
    return [replace(finding, next_step=aimed(finding.next_step)) for finding in check_raft(health)]


def _backup(session: Session, database: DatabaseName, args: argparse.Namespace) -> int:
    from ko_tui.backend.operations.backup import backup, default_path

    path = output_path(args.argument, default_path(database))
    try:
        done = backup(
            session,
            database,
            path,
            on_progress=lambda size: progress(f"{size / 1e6:.1f} MB"),
            force=args.force,
        )
    finally:
        progress()
    if not done.certain:
        note(done.why)
    rows = sum(done.rows.values())
    count = len(done.rows)
    size = tr("{size} bytes, {rows} rows in {count} tables, verified", size=done.size, rows=rows, count=count)
    print(f"{done.path}: {size}")
    print(f"sha256 {done.sha256}")
    return 0


def _kick(session: Session, database: DatabaseName, args: argparse.Namespace) -> int:
    from ko_tui.backend.operations.kick import describe_kick, kick, plan_kick

    plan = plan_kick(session, database, args.argument)
    given = plan.nick if args.yes in (args.argument, plan.server_id) else args.yes
    confirm(plan.effect, target=plan.nick, given=given)
    members = kick(session, plan)
    print(describe_kick(plan, members))
    print_lines(member_lines(database, members, layout_width()))
    return 0


# -- ``ko-tui nb restore [FILE]``, ``--resume``, ``--abort`` and ``--status`` --


def check_words(args: argparse.Namespace) -> None:
    """What can be refused without a cluster. Raises UsageError."""
    if args.word != "nb":
        raise UsageError(
            tr("Only the northbound database is restored; for the southbound one ko-tui is read-only."),
            tr("ovn-northd rebuilds it from the NB database."),
        )
    if sum((args.resume, args.abort, args.status, bool(args.argument))) > 1:
        raise UsageError(tr("Use only one of FILE, --resume, --abort and --status."))


def restore(session: Session, args: argparse.Namespace) -> int:
    from ko_tui.backend.operations.restore.plan import plan_restore, resume_plan, run_restore
    from ko_tui.backend.source import Cancel

    if args.status:
        return _print_restore_status(session)
    if args.resume or args.abort:
        plan = resume_plan(session, undo=args.abort)
    else:
        plan = plan_restore(session, Path(args.argument) if args.argument else None)
    confirm(plan.effect, target=plan.target, given=args.yes)
    print(visible(run_restore(session, plan, on_text=note, cancel=Cancel(), seconds=args.seconds)))
    return 0


def _print_restore_status(session: Session) -> int:
    from ko_tui.backend.operations.restore.journal import journal_path, load
    from ko_tui.backend.operations.restore.plan import result_text
    from ko_tui.backend.operations.restore.progress import next_steps

    journal = load(journal_path(session.info))
    if journal is None:
        print("No restore of this cluster was ever begun from here.")
        return 0
    for event in journal.events:
        print(visible(f"{event.time}  {event.what:<7} {event.step}  {event.detail}".rstrip()))
    print(visible(result_text(journal) if journal.ended else next_steps(journal)))
    return 0 if journal.ended else 1
