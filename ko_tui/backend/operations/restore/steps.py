"""``kubectl ko nb restore`` in steps that can be resumed or undone: nothing is deleted, everything is set aside.

The order is that of kubectl-ko (dist/images/kubectl-ko) with a check after each step; kubectl-ko goes on blindly and
leaves ovn-central stopped when anything fails. Kube-OVN's start-db.sh turns a standalone file on the first node of
NODE_IPS into a new cluster, and the other nodes join it. Newer releases rebuild a missing file from ``*.hdr`` beside
it, which would bring the old cluster back: those are set aside with it.

Every step may be run again from its start, whatever it had done when it ended.
"""

from __future__ import annotations

import contextlib
import hashlib
from collections.abc import Callable
from pathlib import Path

from msgspec import structs

from ko_tui.backend.finding import OnText
from ko_tui.backend.operations.restore.central import Central
from ko_tui.backend.operations.restore.journal import PUT_BACK, STEPS, RestoreJournal, save
from ko_tui.backend.operations.restore.member_files import (
    DATABASE_FILES,
    NB_FILE,
    NB_SCHEMA,
    SB_FILE,
    MemberFile,
    examine,
    most_recent,
)
from ko_tui.backend.operations.restore.progress import next_steps, restore_command
from ko_tui.errors import ClusterError, KoError, UsageError
from ko_tui.i18n import N_, tr
from ko_tui.util.files import replace_file


class RestoreStoppedError(ClusterError):
    """A step failed; the journal knows where, and ``next_step`` how to go on."""

    title = N_("The restore stopped half-way")


class Restore:
    """One restore, new or resumed. ``on_text`` is told each step and what came of it."""

    def __init__(self, central: Central, journal: RestoreJournal, *, on_text: OnText) -> None:
        self.central = central
        self.journal = journal
        self._say = on_text
        self._first = journal.members[0].node
        self._nodes = [m.node for m in journal.members]
        self._own = f"ko-restore-{journal.stamp}-"  # how the names of files begin that it makes

    def run(self) -> None:
        """Do what is not done yet. Raises RestoreStopped; the journal was on the disk before the first change."""
        journal = self.journal
        if journal.ended:
            raise UsageError(tr("That restore has ended: {ended}.", ended=journal.ended))
        if journal.begun(PUT_BACK):
            raise UsageError(
                tr("It is being undone."),
                tr("Resume with: {value}", value=restore_command(journal, "--abort")),
            )
        save(journal)
        while step := journal.following:  # "set aside" is done by _set_aside
            self._step(step, getattr(self, f"_{step.replace(' ', '_')}"))
        journal.ended = "restored"
        save(journal)

    def put_back(self) -> None:
        """Undo it: ovn-central down, every file where it was, ovn-central up. May be resumed by itself.

        Raises RestoreStopped.
        """
        if self.journal.ended:
            raise UsageError(tr("That restore has ended: {ended}.", ended=self.journal.ended))
        self._step(PUT_BACK, self._return_everything)
        self.journal.ended = "put back"
        save(self.journal)

    def _step(self, name: str, do: Callable[[], str]) -> None:
        journal = self.journal
        number = f"{STEPS.index(name) + 1}/{len(STEPS)} " if name in STEPS else ""
        journal.note(name, "begun")
        self._say(tr("{number}{name} ...", number=number, name=name))
        try:
            detail = do()
        except (KoError, OSError, KeyboardInterrupt) as error:
            what = error.what if isinstance(error, KoError) else str(error)
            if isinstance(error, KeyboardInterrupt):  # of any signal that ends ko-tui in order
                what = tr("it was interrupted.")
            self._failed(name, what)
            more = error.next_step if isinstance(error, KoError) else ""
            way = tr("{journal} {more}", journal=next_steps(journal), more=more).strip()
            raise RestoreStoppedError(tr("Step {name!r}: {problem}", name=name, problem=what), way) from error
        # a defect of ko-tui's own must not leave a person without a way on, either
        except Exception as error:
            self._failed(name, f"{type(error).__name__}: {error}")
            self._say(next_steps(journal))
            raise
        journal.note(name, "done", detail)
        self._say(tr("{number}{name}: {detail}", number=number, name=name, detail=detail))

    def _failed(self, name: str, what: str) -> None:
        self.journal.note(name, "failed", what)
        with contextlib.suppress(KoError):
            self.central.remove_helpers()

    # -- steps --------------------------------------------------------------------------------------------------

    def _reach(self) -> str:
        """Check that every node's files can be read, and note them for undoing."""
        journal = self.journal
        journal.members = [
            structs.replace(m, files=sorted(self.central.names(m.node) & set(DATABASE_FILES)))
            for m in journal.members
        ]
        return tr("the files of {names} can be reached", names=", ".join(self._nodes))

    def _keep(self) -> str:
        """Copy both databases' files of every member to this machine."""
        kept = 0
        for name in (NB_FILE, SB_FILE):
            for node, content in self._fetch_all(name).items():
                self._write(f"{node}-{name}", content)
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

    def _stop(self) -> str:
        self.central.scale(0)
        self.central.wait_stopped()
        return tr("no ovn-central pod is left")

    def _prepare(self) -> str:
        """Put the file to restore on the first node, read it back and compare it."""
        journal = self.journal
        content, expected = self._given() if journal.given else self._from_members()
        # Names for this attempt alone: the program of a killed ko-tui may still write to the last ones.
        number = 2 * sum(e.step == "prepare" and e.what == "begun" for e in journal.events)
        name = f"{self._own}{number}.db"
        raw = f"{self._own}{number + 1}.db" if expected.kind == "clustered" else name
        self.central.send(self._first, raw, content)
        if self.central.digest(self._first, raw) != hashlib.sha256(content).hexdigest():
            raise RestoreStoppedError(tr("The file on the node differs from the one that was sent."))
        if raw != name:
            self.central.to_standalone(self._first, raw, name)
        back = self.central.fetch(self._first, name)
        prepared = examine(self._first, back, NB_SCHEMA)
        if prepared.kind != "standalone" or prepared.problem or prepared.rows != expected.rows:
            raise RestoreStoppedError(
                tr("The prepared file differs from its source: {prepared}.", prepared=prepared)
            )
        self._write("restored.db", back)
        journal.sha256 = hashlib.sha256(back).hexdigest()
        journal.rows = prepared.rows
        journal.file = name
        return tr(
            "{total} rows from {source}, read back and compared",
            total=sum(prepared.rows.values()),
            source=journal.source or tr("the given file"),
        )

    def _given(self) -> tuple[bytes, MemberFile]:
        content = Path(self.journal.given).read_bytes()
        examined = examine(tr("the given file"), content, NB_SCHEMA)
        if examined.kind == "unusable":
            raise RestoreStoppedError(
                tr(
                    "{given} cannot be used any more: {problem}.",
                    given=self.journal.given,
                    problem=examined.problem,
                )
            )
        return content[: examined.good], examined

    def _from_members(self) -> tuple[bytes, MemberFile]:
        """Return the most recent of the files that the stopped servers left."""
        contents = self._fetch_all(NB_FILE)
        if not contents and self.journal.begun("set aside"):
            raise RestoreStoppedError(tr("No member has its file any more."))
        files = [examine(node, content, NB_SCHEMA) for node, content in contents.items()]
        for each in files:
            self._write(f"{each.node}-stopped-{NB_FILE}", contents[each.node])
            self._say(tr("  {each}", each=each))
        chosen = most_recent(files)
        if chosen is None:
            raise RestoreStoppedError(
                tr("No member's file can be used."), tr("Undo it, and restore from a backup FILE.")
            )
        self.journal.source = chosen.node
        return contents[chosen.node][: chosen.good], chosen

    def _set_aside(self) -> str:
        moved = 0
        self._stay_stopped()
        for node in self._nodes:
            names = self.central.names(node)
            for name in DATABASE_FILES:
                if name in names:
                    self.central.move(node, name, self._unused(f"{name}.ko-{self.journal.stamp}", names))
            left = self.central.names(node)
            if left & set(DATABASE_FILES):
                raise RestoreStoppedError(
                    tr(
                        "{node} still has {left}.",
                        node=node,
                        left=", ".join(sorted(left & set(DATABASE_FILES))),
                    )
                )
            moved += sum(1 for n in left if n.endswith(f".ko-{self.journal.stamp}"))
        return tr(
            "{moved} files are now *.ko-{stamp} in /etc/ovn of their nodes",
            moved=moved,
            stamp=self.journal.stamp,
        )

    def _place(self) -> str:
        journal = self.journal
        self._stay_stopped()
        names = self.central.names(self._first)
        if NB_FILE not in names:
            if self.central.digest(self._first, journal.file) != journal.sha256:
                raise RestoreStoppedError(
                    tr("{file} on {first} has been changed.", file=journal.file, first=self._first)
                )
            self.central.move(self._first, journal.file, NB_FILE)
        if self.central.digest(self._first, NB_FILE) != journal.sha256:
            raise RestoreStoppedError(
                tr("{nb} on {first} is not the verified file.", nb=NB_FILE, first=self._first)
            )
        return tr("{file} on {first} is the verified file", file=NB_FILE, first=self._first)

    def _start(self) -> str:
        self.central.scale(self.journal.replicas)
        self.central.wait_started(self.journal.replicas)
        return tr("{replicas} ovn-central pods are ready", replicas=self.journal.replicas)

    def _verify(self) -> str:
        counts = self.central.wait_serving(min(len(self._nodes), self.journal.replicas))
        fewer = []
        for table, rows in counts.items():
            expected = self.journal.rows.get(table, 0)
            if expected and not rows:
                raise RestoreStoppedError(
                    tr(
                        "{table} is empty, the restored file had {expected} rows.",
                        table=table,
                        expected=expected,
                    )
                )
            if rows < expected:
                fewer.append(tr("{table} {rows} of {expected}", table=table, rows=rows, expected=expected))
        # kube-ovn-controller works again by now: it removes what the cluster no longer has.
        note = tr("; since removed by kube-ovn-controller: {names}", names=", ".join(fewer)) if fewer else ""
        summary = ", ".join(f"{table} {rows}" for table, rows in counts.items())
        return tr(
            "all members have joined, both databases are led, ovn-northd works: {summary}{note}",
            summary=summary,
            note=note,
        )

    def _restart_ovs(self) -> str:
        self.central.restart_ovs(self.journal.stamp)
        self._clear()
        self.central.remove_helpers()
        return tr("every ovs pod runs on the new southbound database")

    # -- undoing --------------------------------------------------------------------------------------------------

    def _return_everything(self) -> str:
        journal = self.journal
        if not journal.begun("stop"):
            self.central.remove_helpers()
            return tr("nothing had been changed")
        # A stop that was under way may still be carried out: it is ended first, and the files are then nobody's.
        self._stop()
        returned = 0
        for member in journal.members:
            returned += self._return_files(member.node, set(member.files))
        self._clear()
        self.central.remove_helpers()
        self.central.scale(journal.replicas)
        try:
            self.central.wait_started(journal.replicas)
            state = tr("{replicas} ovn-central pods run", replicas=journal.replicas)
        except KoError as error:
            # What was broken before is broken again: that is what was asked for.
            state = tr("ovn-central is unhealthy, as it may have been before: {what}", what=error.what)
        if journal.begun("start"):
            self.central.restart_ovs(f"{journal.stamp}-undone")
        return tr("{returned} files are back; {state}", returned=returned, state=state)

    def _return_files(self, node: str, before: set[str]) -> int:
        """Rename the original files back; the files that replaced them get another name."""
        returned = 0
        for name in DATABASE_FILES:
            names = self.central.names(node)
            aside = f"{name}.ko-{self.journal.stamp}"
            came_later = aside in names or (name not in before and self.journal.begun("place"))
            if name in names and came_later:
                self.central.move(node, name, self._unused(f"{aside}-undone", names))
            if aside in names:
                self.central.move(node, aside, name)
                self._say(tr("  {node}: {name} is back", node=node, name=name))
                returned += 1
        return returned

    # -- names ------------------------------------------------------------------------------------------------------

    def _unused(self, name: str, names: set[str]) -> str:
        taken = [name, *(f"{name}-{number}" for number in range(2, 100))]
        return next(n for n in taken if n not in names)

    def _clear(self) -> None:
        """Remove what ko-tui itself made on the first node; what was there before stays."""
        for name in sorted(self.central.names(self._first)):
            if name.startswith(self._own):
                self.central.remove(self._first, name)

    def _stay_stopped(self) -> None:
        """Stop ovn-central again if it was scaled up meanwhile: files change only while nothing runs."""
        if self.central.central_pods():
            self._stop()

    def _write(self, name: str, content: bytes) -> None:
        replace_file(self.journal.kept / name.replace("/", "_"), content, lasting=True)
