"""The steps of ``kubectl ko nb restore``. Old files are renamed and never deleted, so a restore can be undone.

The order is that of dist/images/kubectl-ko, but the data is prepared and checked while ovn-central still runs.
Kube-OVN's start-db.sh turns a standalone file on the first node of NODE_IPS into a new cluster, and the other nodes
join it; in 1.17, the file of a single node stays standalone. Newer releases rebuild a missing file from its ``*.hdr``
file, which would bring the old cluster back, so those files are renamed too.

Every step is idempotent: after an interruption it is run again from its start.
"""

import contextlib
import hashlib
from collections.abc import Callable
from pathlib import Path

from msgspec import structs

from ko_tui.backend.commands.ko.database.restore.central import Central
from ko_tui.backend.commands.ko.database.restore.member_files import (
    DATABASE_FILES,
    NB_FILE,
    NB_SCHEMA,
    SB_FILE,
    MemberFile,
    examine,
    most_recent,
    restorable_data,
    with_known_commits,
)
from ko_tui.backend.model.facts.restore_journal import PUT_BACK, STEPS, RestoreJournal, save
from ko_tui.backend.model.facts.restore_progress import next_steps, restore_command
from ko_tui.backend.model.finding import OnText
from ko_tui.errors import ClusterError, KoError, UsageError
from ko_tui.ovn.ovsdb.database import Database
from ko_tui.ovn.ovsdb.file import load, loads
from ko_tui.ovn.ovsdb.writer import standalone_file
from ko_tui.texts.i18n import N_, join, tr
from ko_tui.util.files import replace_file

PREPARED_COPY = "restored.db"  # in the local folder of the restore
Agree = Callable[[str], bool | None]
"""Returns the user's answer to a yes-or-no question; None if it cannot be asked."""


class RestoreStoppedError(ClusterError):
    """A step failed. The journal records which one, and ``next_step`` explains how to continue."""

    title = N_("The restore did not finish")


class Restore:
    """One restore, new or resumed. ``on_text`` receives each step and its outcome."""

    def __init__(
        self, central: Central, journal: RestoreJournal, *, on_text: OnText, agree: Agree = lambda _: None
    ) -> None:
        self.central = central
        self.journal = journal
        self._on_text = on_text
        self._agree = agree
        self._first_node = journal.members[0].node
        self._nodes = [member.node for member in journal.members]
        self._file_prefix = f"ko-restore-{journal.stamp}-"

    def run(self) -> None:
        """Run the steps that are not finished. Raises RestoreStoppedError, and UsageError if the restore has ended."""
        journal = self.journal
        if journal.ended:
            raise UsageError(tr("That restore has ended: {ended}.", ended=journal.ended))
        if journal.begun(PUT_BACK):
            raise UsageError(
                tr("It is being undone."),
                tr("Resume with: {value}", value=restore_command(journal, "--abort")),
            )
        save(journal)
        actions = {
            "reach": self._reach,
            "keep": self._keep,
            "prepare": self._prepare,
            "stop": self._stop_and_catch_up,
            "set aside": self._set_aside,
            "place": self._place,
            "start": self._start,
            "verify": self._verify,
            "restart ovs": self._restart_ovs,
        }
        while step := journal.following:
            self._run_step(step, actions[step])
        journal.ended = "restored"
        save(journal)

    def put_back(self) -> None:
        """Undo the restore: stop ovn-central, give every file its old name, and start ovn-central.

        This can be resumed too. Raises RestoreStoppedError.
        """
        if self.journal.ended:
            raise UsageError(tr("That restore has ended: {ended}.", ended=self.journal.ended))
        self._run_step(PUT_BACK, self._undo)
        self.journal.ended = "put back"
        save(self.journal)

    def _run_step(self, name: str, action: Callable[[], str]) -> None:
        """Run a step, whose action returns its outcome in words, and record it in the journal."""
        journal = self.journal
        number = f"{STEPS.index(name) + 1}/{len(STEPS)} " if name in STEPS else ""
        journal.note(name, "begun")
        self._on_text(tr("{number}{name} ...", number=number, name=name))
        try:
            detail = action()
        except (KoError, OSError, KeyboardInterrupt) as error:
            what = error.what if isinstance(error, KoError) else str(error)
            if isinstance(error, KeyboardInterrupt):  # raised for SIGTERM and SIGHUP too
                what = tr("it was interrupted.")
            self._record_failure(name, what)
            advice = next_steps(journal)
            if isinstance(error, KoError) and error.next_step:
                advice = f"{advice} {error.next_step}"
            raise RestoreStoppedError(
                tr("Step {name!r}: {problem}", name=name, problem=what), advice
            ) from error
        except Exception as error:  # After a defect in ko-tui, the user also needs to know how to continue.
            self._record_failure(name, f"{type(error).__name__}: {error}")
            self._on_text(next_steps(journal))
            raise
        journal.note(name, "done", detail)
        self._on_text(tr("{number}{name}: {detail}", number=number, name=name, detail=detail))

    def _record_failure(self, name: str, what: str) -> None:
        self.journal.note(name, "failed", what)
        with contextlib.suppress(KoError):  # Best effort: the pods also end by themselves.
            self.central.remove_helpers()

    def _reach(self) -> str:
        """Check that the files of every node can be read, and record their names for an undo."""
        journal = self.journal
        journal.members = [
            structs.replace(member, files=sorted(self.central.names(member.node) & set(DATABASE_FILES)))
            for member in journal.members
        ]
        return tr("the files of {names} are accessible", names=", ".join(self._nodes))

    def _keep(self) -> str:
        """Copy both databases' files of every member to this machine."""
        kept = 0
        for name in (NB_FILE, SB_FILE):
            for node, content in self._fetch_all(name).items():
                self._keep_locally(f"{node}-{name}", content)
                kept += 1
        return tr(
            "{kept} files of {count} nodes are kept in {folder}",
            kept=kept,
            count=len(self._nodes),
            folder=self.journal.kept,
        )

    def _fetch_all(self, name: str) -> dict[str, bytes]:
        """Return the content of a file by node, for the nodes that have it."""
        return {
            node: self.central.fetch(node, name) for node in self._nodes if name in self.central.names(node)
        }

    def _stop(self) -> None:
        self.central.scale(0)
        self.central.wait_stopped()

    def _stop_and_catch_up(self) -> str:
        """Stop ovn-central. A member's data is then prepared again, with what was written since the first time."""
        self._stop()
        stopped = tr("no ovn-central pod is left")
        return stopped if self.journal.given else join("; ", [stopped, self._prepare()])

    def _prepare(self) -> str:
        """Put the data to restore on the first node, and record its file in the journal."""
        journal = self.journal
        content, source = self._read_given_file() if journal.given else self._read_latest_member_file()
        # Each attempt uses a new name, since a command of a killed ko-tui may still write to the old one.
        attempt = sum(event.what == "begun" for event in journal.events)
        name = f"{self._file_prefix}{attempt}.db"
        if (
            source.doubt and not journal.uncommitted and not journal.begun("stop")
        ):  # no question during the outage
            self._choose_uncommitted(source)
        database = restorable_data(source, content, with_uncommitted=journal.uncommitted == "keep")
        if not any(map(len, database.tables.values())):
            raise RestoreStoppedError(
                tr("The file has no committed rows."), tr("Undo it, and start again with --uncommitted keep.")
            )
        prepared = self._write_verified(name, database)
        self._keep_locally(PREPARED_COPY, prepared)
        journal.sha256 = hashlib.sha256(prepared).hexdigest()
        journal.file = name
        outcome = tr(
            "{total} rows from {source}, loaded by ovsdb-tool and compared by content",
            total=sum(map(len, database.tables.values())),
            source=source.node,
        )
        if not source.doubt:
            return outcome
        choice = tr("Restored anyway.") if journal.uncommitted == "keep" else tr("Left out.")
        return join(". ", [outcome, join(" ", [source.doubt, choice])])

    def _choose_uncommitted(self, source: MemberFile) -> None:
        """Ask whether the transactions after the last commit are restored, and record the answer."""
        journal = self.journal
        file = journal.given or str(journal.kept / _latest_copy(source.node))
        advice = tr("To see the changes: ko-tui --snapshot {file} changes --all", file=file)
        self._on_text(join(" ", [source.doubt, advice]))
        answer = self._agree(tr("Also restore the changes that may never have been committed?"))
        if answer is not None:
            journal.uncommitted = "keep" if answer else "discard"
            save(journal)

    def _write_verified(self, name: str, database: Database) -> bytes:
        """Write a database on the first node, check that OVSDB reads the same contents, and return the file."""
        self._remove_own_files()
        self._upload(name, b"".join(standalone_file(database)))
        self.central.compact(self._first_node, name)
        content = self.central.fetch(self._first_node, name)
        loaded = loads(content, name)
        # ovsdb-tool 3.1 drops an invalid transaction, and exits with 0.
        if not any(map(len, loaded.tables.values())):
            raise RestoreStoppedError(
                tr("ovsdb-tool rejects the data: it violates its schema, for example with a duplicate name.")
            )
        if differences := database.differences(loaded):
            raise RestoreStoppedError(
                tr(
                    "The prepared file differs from its source: {prepared}.",
                    prepared=_list_counts(differences),
                )
            )
        self._check_conversion(name, loaded)
        return content

    def _check_conversion(self, name: str, database: Database) -> None:
        """Check that the image of ovn-central can convert the prepared file to its own schema."""
        try:
            self.central.convert(self._first_node, name, f"{name}.converted")
        except ClusterError as error:
            raise RestoreStoppedError(
                tr(
                    "The data (schema {version}) cannot be converted to the schema of ovn-central: {error}",
                    version=database.version,
                    error=error.what,
                ),
                error.next_step,
            ) from error

    def _upload(self, name: str, content: bytes) -> None:
        self.central.send(self._first_node, name, content)
        if self.central.digest(self._first_node, name) != hashlib.sha256(content).hexdigest():
            raise RestoreStoppedError(tr("The file on the node differs from the one that was sent."))

    def _read_given_file(self) -> tuple[bytes, MemberFile]:
        content = Path(self.journal.given).read_bytes()
        examined = examine(tr("the given file"), content, NB_SCHEMA)
        if examined.kind == "unusable":
            raise RestoreStoppedError(
                tr(
                    "{given} is no longer usable: {problem}.",
                    given=self.journal.given,
                    problem=examined.problem,
                )
            )
        return content, examined

    def _read_latest_member_file(self) -> tuple[bytes, MemberFile]:
        """Return the most recent of the members' files."""
        contents = self._fetch_all(NB_FILE)
        files = [examine(node, content, NB_SCHEMA) for node, content in contents.items()]
        for file in files:
            self._keep_locally(_latest_copy(file.node), contents[file.node])
            self._on_text(f"  {file}")
        chosen = most_recent(
            [file for file in files if self.journal.may_restore(file.node)], len(self._nodes)
        )
        if chosen is None:
            raise RestoreStoppedError(
                tr("No member's file can be used."), tr("Undo it, and restore from a backup FILE.")
            )
        self.journal.source = chosen.node
        return contents[chosen.node], with_known_commits(chosen, files, len(self._nodes))

    def _set_aside(self) -> str:
        """Rename the database files on every node."""
        moved = 0
        self._ensure_stopped()
        for node in self._nodes:
            names = self.central.names(node)
            for name in DATABASE_FILES:
                if name in names:
                    self.central.move(node, name, self._unused_name(f"{name}.ko-{self.journal.stamp}", names))
            left = self.central.names(node)
            if left & set(DATABASE_FILES):
                raise RestoreStoppedError(
                    tr(
                        "{node} still has {left}.",
                        node=node,
                        left=", ".join(sorted(left & set(DATABASE_FILES))),
                    )
                )
            moved += sum(name.endswith(f".ko-{self.journal.stamp}") for name in left)
        return tr(
            "{moved} files are now *.ko-{stamp} in /etc/ovn of their nodes",
            moved=moved,
            stamp=self.journal.stamp,
        )

    def _place(self) -> str:
        """Give the prepared file the name of the northbound database."""
        journal = self.journal
        self._ensure_stopped()
        names = self.central.names(self._first_node)
        if NB_FILE not in names:
            if self.central.digest(self._first_node, journal.file) != journal.sha256:
                raise RestoreStoppedError(
                    tr("{file} on {first} has been changed.", file=journal.file, first=self._first_node)
                )
            self.central.move(self._first_node, journal.file, NB_FILE)
        if self.central.digest(self._first_node, NB_FILE) != journal.sha256:
            raise RestoreStoppedError(
                tr("{nb} on {first} is not the verified file.", nb=NB_FILE, first=self._first_node)
            )
        return tr("{file} on {first} is the verified file", file=NB_FILE, first=self._first_node)

    def _start(self) -> str:
        self.central.scale(self.journal.replicas)
        self.central.wait_started(self.journal.replicas)
        return tr("{replicas} ovn-central pods are ready", replicas=self.journal.replicas)

    def _verify(self) -> str:
        """Wait until the new databases are served, and compare the rows with the prepared file.

        Differences are only reported: ovn-northd and kube-ovn-controller write as soon as the cluster starts.
        """
        served = self.central.wait_serving(min(len(self._nodes), self.journal.replicas))
        prepared = load(self.journal.kept / PREPARED_COPY).converted(served.schema)
        switches = set(prepared.table("Logical_Switch"))
        if switches and switches.isdisjoint(served.table("Logical_Switch")):
            raise RestoreStoppedError(tr("The new cluster has none of the restored logical switches."))
        comparison = tr("all rows match the restored file")
        if differences := prepared.differences(served):
            comparison = tr("rows changed since the start: {tables}", tables=_list_counts(differences))
        return tr(
            "all members serve both databases, ovn-northd is working; {comparison}",
            comparison=comparison,
        )

    def _restart_ovs(self) -> str:
        self.central.restart_ovs(self.journal.stamp)
        self._remove_own_files()
        self.central.remove_helpers()
        return tr("every ovs pod runs on the new southbound database")

    def _undo(self) -> str:
        journal = self.journal
        if not journal.begun("stop"):
            if journal.begun("prepare"):
                with contextlib.suppress(KoError):  # A lost node must not block this undo.
                    self._remove_own_files()
            self.central.remove_helpers()
            return tr("no changes had been made")
        # An interrupted stop may still be in progress. Finish it, so that no server has the files open.
        self._stop()
        returned = 0
        for member in journal.members:
            returned += self._restore_names(member.node, set(member.files))
        self._remove_own_files()
        self.central.remove_helpers()
        self.central.scale(journal.replicas)
        try:
            self.central.wait_started(journal.replicas)
            state = tr("{replicas} ovn-central pods are running", replicas=journal.replicas)
        except KoError as error:
            # An undo also brings back the fault that the restore was meant to fix.
            state = tr("ovn-central is unhealthy, as it may have been before: {what}", what=error.what)
        if journal.begun("start"):
            self.central.restart_ovs(f"{journal.stamp}-undone")
        return tr("{returned} files restored; {state}", returned=returned, state=state)

    def _restore_names(self, node: str, before: set[str]) -> int:
        """Rename the original files back; the files that replaced them get another name."""
        returned = 0
        for name in DATABASE_FILES:
            names = self.central.names(node)
            aside = f"{name}.ko-{self.journal.stamp}"
            came_later = aside in names or (name not in before and self.journal.begun("place"))
            if name in names and came_later:
                self.central.move(node, name, self._unused_name(f"{aside}-undone", names))
            if aside in names:
                self.central.move(node, aside, name)
                self._on_text(tr("  {node}: {name} restored", node=node, name=name))
                returned += 1
        return returned

    def _unused_name(self, name: str, names: set[str]) -> str:
        candidates = [name, *(f"{name}-{number}" for number in range(2, 100))]
        return next(candidate for candidate in candidates if candidate not in names)

    def _remove_own_files(self) -> None:
        """Remove the files that this restore created on the first node."""
        for name in sorted(self.central.names(self._first_node)):
            if name.removeprefix(".").startswith(self._file_prefix):  # ovsdb-tool leaves .NAME.~lock~
                self.central.remove(self._first_node, name)

    def _ensure_stopped(self) -> None:
        """Stop ovn-central again if it was scaled up meanwhile: files may only change while no server runs."""
        if self.central.central_pods():
            self._stop()

    def _keep_locally(self, name: str, content: bytes) -> None:
        replace_file(self.journal.kept / name.replace("/", "_"), content, lasting=True)


def _latest_copy(node: str) -> str:
    return f"{node}-latest-{NB_FILE}"


def _list_counts(counts: dict[str, int]) -> str:
    return ", ".join(f"{name} {count}" for name, count in sorted(counts.items()))
