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
import io
import shlex
import zlib
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Any, Literal, Unpack

import msgspec
from msgspec import Struct, field, structs

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.databases import DatabaseName
from ko_tui.backend.cluster.pods import CENTRAL
from ko_tui.backend.cluster.runner import RunOptions
from ko_tui.backend.finding import OnText, quiet
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.operations.members import ask_members
from ko_tui.backend.operations.restore_journal import APP, PUT_BACK, STEPS, RestoreJournal, save
from ko_tui.backend.operations.rollout import Waiting
from ko_tui.backend.operations.temporary_objects import (
    CONTAINER,
    RUN_LABEL,
    marked,
    pod_body,
    start_problem,
    utc,
)
from ko_tui.backend.source import DAEMONSETS, DEPLOYMENTS, PODS, Cancel, JsonObject, NotFoundError, PodRef
from ko_tui.errors import ClusterError, KoError, UsageError
from ko_tui.i18n import N_, tr
from ko_tui.ovn.ovsdb.file import DatabaseFileError, loads, records
from ko_tui.util.files import replace_file

Kind = Literal["clustered", "standalone", "unusable"]
NB = "ovnnb_db.db"
SB = "ovnsb_db.db"
DATABASE_FILES = (NB, SB, "ovnnb_db.hdr", "ovnsb_db.hdr")
NAME = "OVN_Northbound"


class RestoreStopped(ClusterError):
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
                tr("It is being undone."), tr("Resume with: {value}", value=command(journal, "--abort"))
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
            raise RestoreStopped(tr("Step {name!r}: {problem}", name=name, problem=what), way) from error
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
        for name in (NB, SB):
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
            raise RestoreStopped(tr("The file on the node differs from the one that was sent."))
        if raw != name:
            self.central.to_standalone(self._first, raw, name)
        back = self.central.fetch(self._first, name)
        prepared = examine(self._first, back, NAME)
        if prepared.kind != "standalone" or prepared.problem or prepared.rows != expected.rows:
            raise RestoreStopped(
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
        examined = examine(tr("the given file"), content, NAME)
        if examined.kind == "unusable":
            raise RestoreStopped(
                tr(
                    "{given} cannot be used any more: {problem}.",
                    given=self.journal.given,
                    problem=examined.problem,
                )
            )
        return content[: examined.good], examined

    def _from_members(self) -> tuple[bytes, MemberFile]:
        """Return the most recent of the files that the stopped servers left."""
        contents = self._fetch_all(NB)
        if not contents and self.journal.begun("set aside"):
            raise RestoreStopped(tr("No member has its file any more."))
        files = [examine(node, content, NAME) for node, content in contents.items()]
        for each in files:
            self._write(f"{each.node}-stopped-{NB}", contents[each.node])
            self._say(tr("  {each}", each=each))
        chosen = most_recent(files)
        if chosen is None:
            raise RestoreStopped(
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
                raise RestoreStopped(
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
        if NB not in names:
            if self.central.digest(self._first, journal.file) != journal.sha256:
                raise RestoreStopped(
                    tr("{file} on {first} has been changed.", file=journal.file, first=self._first)
                )
            self.central.move(self._first, journal.file, NB)
        if self.central.digest(self._first, NB) != journal.sha256:
            raise RestoreStopped(tr("{nb} on {first} is not the verified file.", nb=NB, first=self._first))
        return tr("{file} on {first} is the verified file", file=NB, first=self._first)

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
                raise RestoreStopped(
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


def command(journal: RestoreJournal, option: str) -> str:
    """Return the command line that continues this restore."""
    context = tr(" --context {context}", context=shlex.quote(journal.context)) if journal.context else ""
    return tr("ko-tui --allow-write{context} nb restore {option}", context=context, option=option)


def next_steps(journal: RestoreJournal) -> str:
    """Return the state of the restore and how to resume or undo it."""
    if journal.begun(PUT_BACK):
        return tr("Continue undoing with: {value}", value=command(journal, "--abort"))
    down = tr("ovn-central is stopped. ") if journal.begun("stop") and "start" not in journal.done else ""
    return tr(
        "{down}Resume with: {value} - or undo with: {value2} - No files were deleted: see {kept} "
        "here and *.ko-{stamp} in /etc/ovn of the nodes.",
        down=down,
        value=command(journal, "--resume"),
        value2=command(journal, "--abort"),
        kept=journal.kept,
        stamp=journal.stamp,
    )


class MemberFile(Struct, frozen=True):
    """``good`` bytes from the start can be read, of ``size``; ``rows`` by table are what they hold.

    ``term`` and ``index`` are those of the last entry: of two members the one with the higher pair knows more.
    ``problem`` says why the rest, or all of it, cannot be read.
    """

    node: str
    kind: Kind
    size: int = 0
    good: int = 0
    term: int = 0
    index: int = 0
    rows: dict[str, int] = field(default_factory=dict)
    problem: str = ""

    @property
    def whole(self) -> bool:
        return not self.problem

    def __str__(self) -> str:
        if self.kind == "unusable":
            return f"{self.node}: {self.problem}"
        where = (
            tr("term {term}, index {index}, ", term=self.term, index=self.index)
            if self.kind == "clustered"
            else ""
        )
        lost = (
            tr(
                "; only {good} of {size} bytes can be read ({problem})",
                good=self.good,
                size=self.size,
                problem=self.problem,
            )
            if self.problem
            else ""
        )
        return tr(
            "{node}: {where}{total} rows{lost}",
            node=self.node,
            where=where,
            total=sum(self.rows.values()),
            lost=lost,
        )


def examine(node: str, content: bytes, database: str) -> MemberFile:
    """Return how far ``content`` can be read as a file of ``database``. Raises nothing."""
    good = term = index = 0
    clustered = False
    problem = ""
    stream = io.BytesIO(content)
    try:
        for magic, body in records(stream, tr("the file")):
            if magic == "CLUSTER":
                clustered = True
                at = msgspec.json.decode(body, type=_Position)
                if at.index is not None:
                    term = at.term or term
                    index = at.index
                elif at.prev_index is not None:
                    term = at.prev_term or 0
                    index = at.prev_index
            good = stream.tell()
    except DatabaseFileError as error:
        problem = error.what
    except msgspec.DecodeError as error:
        problem = tr("invalid record: {error}", error=error)
    if good < len(content) and not problem:
        problem = tr("its last record was not written to the end")
    try:
        if not good:
            raise DatabaseFileError(problem or tr("it is empty"))
        opened = loads(content[:good], tr("the file"))
        if opened.name != database:
            raise DatabaseFileError(
                tr("it holds {name}, not {database}", name=opened.name, database=database)
            )
    except DatabaseFileError as error:
        return MemberFile(node, "unusable", len(content), problem=error.what)
    rows = {name: len(table) for name, table in opened.tables.items() if len(table)}
    kind: Kind = "clustered" if clustered else "standalone"
    if not rows:
        return MemberFile(node, "unusable", len(content), problem=tr("it holds no rows at all"))
    return MemberFile(node, kind, len(content), good, term, index, rows, problem)


class _Position(msgspec.Struct):
    """Where a raft record stands in the log; the first record tells it for the snapshot before it."""

    index: int | None = None
    term: int | None = None
    prev_index: int | None = None
    prev_term: int | None = None


def most_recent(files: Sequence[MemberFile]) -> MemberFile | None:
    """Return the most recent usable file, whole ones before damaged ones; None for none."""
    usable = [f for f in files if f.kind == "clustered"]
    return max(usable, key=lambda f: (f.term, f.index, f.whole), default=None)


# -- The files and pods of ovn-central: it is stopped meanwhile, so its files are reached through helper pods --


PLACE = "/etc/ovn"
LIFE_SECONDS = 3600
START_SECONDS = 90.0
SECONDS = 300.0
OVS = ("ovs-ovn", "ovs-ovn-dpdk")


class Central:
    """ovn-central of a live cluster: its files in /etc/ovn by node and name, and its pods.

    Only reading is done without --allow-write and a confirmed plan. ``pods``: by node, those through which the files
    are reached. On other nodes a helper pod is created, and found again by the ``stamp`` of the restore after a crash.
    """

    def __init__(
        self,
        cluster: Cluster,
        stamp: str,
        *,
        cancel: Cancel,
        on_text: OnText = quiet,
        seconds: float = SECONDS,
        pods: Mapping[str, PodRef] | None = None,
    ) -> None:
        self.cluster = cluster
        self._stamp = stamp
        self._cancel = cancel
        self._seconds = seconds
        self._pods = dict(pods or {})
        self._waiting = Waiting(cluster, seconds, cancel, on_text, patient=True)

    # -- files ------------------------------------------------------------------------------------------------------

    def names(self, node: str) -> set[str]:
        return set(self._on(node, "ls", "-1A", PLACE, writes=False).splitlines())

    def fetch(self, node: str, name: str) -> bytes:
        parts: list[bytes] = []
        self._on(node, "cat", f"{PLACE}/{name}", writes=False, on_stdout=parts.append)
        return b"".join(parts)

    def digest(self, node: str, name: str) -> str:
        words = self._on(node, "sha256sum", f"{PLACE}/{name}", writes=False).split()
        return words[0] if words else ""

    def send(self, node: str, name: str, content: bytes) -> None:
        # The program is told how much will come: before Kubernetes 1.30 it cannot be told that the input has ended.
        how = ("bs=64K", f"count={len(content)}", "iflag=count_bytes,fullblock", "conv=fsync", "status=none")
        self._on(node, "dd", f"of={PLACE}/{name}", *how, stdin=content)

    def to_standalone(self, node: str, name: str, new: str) -> None:
        self._on(node, "ovsdb-tool", "cluster-to-standalone", f"{PLACE}/{new}", f"{PLACE}/{name}")

    def move(self, node: str, name: str, new: str) -> None:
        """Rename a file, never over another: ``mv -n`` then leaves both, which is an error here."""
        self._on(node, "mv", "-n", "-T", f"{PLACE}/{name}", f"{PLACE}/{new}")
        names = self.names(node)
        if name in names or new not in names:
            raise ClusterError(
                tr("{name} on {node} could not be renamed to {new}.", name=name, node=node, new=new)
            )

    def remove(self, node: str, name: str) -> None:
        self._on(node, "rm", "-f", f"{PLACE}/{name}")

    def _on(self, node: str, *argv: str, **options: Unpack[RunOptions]) -> str:
        if node not in self._pods:
            self._pods[node] = self._start(node)
        usual = RunOptions(timeout=self._seconds, cancel=self._cancel, writes=True)
        run = self.cluster.runner.run(self._pods[node], argv, **(usual | options))
        if run.exit_code != 0:
            raise ClusterError(
                tr(
                    "{argv} on {node} ended with status {status}: {error}",
                    argv=argv[0],
                    node=node,
                    status=run.exit_code,
                    error=run.stderr.strip()[-300:] or tr("no message"),
                )
            )
        return run.stdout

    # -- helper pods ------------------------------------------------------------------------------------------------

    def _helpers(self) -> Sequence[KubeObject]:
        selector = f"app={APP},{RUN_LABEL}={self._stamp}"
        return self.cluster.source.list(PODS, namespace=self.cluster.namespace, label_selector=selector).items

    def _start(self, node: str) -> PodRef:
        """Return the helper pod of a node, and create it if needed. Raises RolloutStuck when it does not run."""
        found: list[KubeObject] = []

        def missing() -> str:
            own = [p for p in self._helpers() if p.spec.get("nodeName") == node]
            alive = [p for p in own if not p.metadata.deletion_timestamp and not has_ended(p)]
            found[:] = [p for p in alive if p.status.get("phase") == "Running"]
            if not alive:
                self._create(node, len(own))
            state = start_problem(alive[0]) if alive else tr("it was not made")
            return (
                ""
                if found
                else tr("the pod {app} on {node} does not run: {state}", app=APP, node=node, state=state)
            )

        Waiting(self.cluster, START_SECONDS, self._cancel).until(
            missing,
            tr(
                "Check node status. Every node in NODE_IPS of ovn-central is needed. If one is lost: "
                "undo, remove its address from NODE_IPS, and start again."
            ),
            poll=0.2,
        )
        return PodRef(found[0].namespace, found[0].name, CONTAINER)

    def _create(self, node: str, number: int) -> None:
        source = self.cluster.source
        namespace = self.cluster.namespace
        name = f"{APP}-{self._stamp}-{zlib.crc32(node.encode()):08x}-{number}"
        body = helper_body(source.get(DEPLOYMENTS, namespace, CENTRAL), node, name)
        source.create(PODS, namespace, marked(body, self._stamp, "restore", utc(LIFE_SECONDS)))

    def remove_helpers(self) -> None:
        """Remove all of them, also those of a ko-tui that was killed."""
        self._pods.clear()
        for pod in self._helpers():
            with contextlib.suppress(NotFoundError):
                self.cluster.source.delete(PODS, self.cluster.namespace, pod.name)

    # -- ovn-central ------------------------------------------------------------------------------------------------

    def scale(self, replicas: int) -> None:
        body = {"spec": {"replicas": replicas}}
        self.cluster.source.patch(DEPLOYMENTS, self.cluster.namespace, CENTRAL, body, subresource="scale")

    def central_pods(self) -> list[str]:
        namespace = self.cluster.namespace
        pods = self.cluster.source.list(PODS, namespace=namespace, label_selector=f"app={CENTRAL}").items
        # A pod that has ended holds no file open any more, and may stay listed for ever.
        return [pod.name for pod in pods if not has_ended(pod)]

    def wait_stopped(self) -> None:
        def missing() -> str:
            pods = self.central_pods()
            return tr("still there: {names}", names=", ".join(pods)) if pods else ""

        self._wait(missing)

    def wait_started(self, replicas: int) -> None:
        self._waiting.rollout(DEPLOYMENTS, CENTRAL, replicas)

    def wait_serving(self, members: int) -> dict[str, int]:
        """Wait until both databases have a leader and all members, and ovn-northd has filled the southbound database.

        Returns the number of rows by northbound table.
        """
        counts: dict[str, int] = {}

        def missing() -> str:
            self.cluster.cache.forget()
            for database in ("nb", "sb"):
                if text := self._missing_members(database, members):
                    return text
            for table in ("Logical_Switch", "Logical_Router", "Logical_Switch_Port", "ACL", "Load_Balancer"):
                counts[table] = self._count_rows("nb", table)
            expected = counts["Logical_Switch"] + counts["Logical_Router"]
            datapaths = self._count_rows("sb", "Datapath_Binding")
            return (
                tr(
                    "ovn-northd has made {datapaths} of {expected} datapaths",
                    datapaths=datapaths,
                    expected=expected,
                )
                if datapaths < expected
                else ""
            )

        self._wait(missing)
        return counts

    def _missing_members(self, database: DatabaseName, members: int) -> str:
        answers = ask_members(self.cluster, database)
        if not self.cluster.leader(database).certain:
            return tr("No server of the {database} database reports itself as leader", database=database)
        joined = sum(m.status.status == "cluster member" and not m.problem for m in answers)
        if joined < members:
            return tr(
                "{joined} of {members} members of the {database} database have joined",
                joined=joined,
                members=members,
                database=database,
            )
        return ""

    def _count_rows(self, database: DatabaseName, table: str) -> int:
        return len(self.cluster.rows(database, table, ("_uuid",), max_age=0.0).value)

    def restart_ovs(self, mark: str) -> None:
        """Restart every ovs pod once for this ``mark``."""
        for name in OVS:
            try:
                self.cluster.source.get(DAEMONSETS, self.cluster.namespace, name)
            except NotFoundError:
                continue
            self._waiting.restart(DAEMONSETS, name, mark)

    def _wait(self, missing: Callable[[], str]) -> None:
        self._waiting.until(
            missing,
            tr("See kubectl describe and the events in {namespace}.", namespace=self.cluster.namespace),
        )


def has_ended(pod: KubeObject) -> bool:
    return pod.status.get("phase") in ("Succeeded", "Failed")


def files_volume(deployment: KubeObject) -> dict[str, Any]:
    """Return ovn-central's volume at /etc/ovn. Raises UsageError unless it is a directory of the node."""
    spec = deployment.spec["template"]["spec"]
    mounts = [m for c in spec.get("containers") or [] for m in c.get("volumeMounts") or []]
    name = next((m.get("name") for m in mounts if m.get("mountPath") == PLACE), None)
    volume = next((v for v in spec.get("volumes") or [] if name and v.get("name") == name), None)
    if volume is None or "hostPath" not in volume:
        raise UsageError(
            tr("{central} does not keep its databases in a directory of its nodes.", central=CENTRAL),
            tr("A control plane on volumes (single or hosted) is restored from a backup of the volume."),
        )
    return dict(volume)


def helper_body(deployment: KubeObject, node: str, name: str) -> JsonObject:
    """Return a pod with ovn-central's access to /etc/ovn and no more."""
    spec = deployment.spec["template"]["spec"]
    volume = files_volume(deployment)
    kept = ("priorityClassName", "serviceAccountName", "imagePullSecrets")
    body = pod_body(
        name,
        (spec.get("containers") or [{}])[0].get("image", ""),
        ("sleep", str(LIFE_SECONDS)),
        LIFE_SECONDS,
        container={
            "securityContext": {"runAsUser": 0},
            "volumeMounts": [{"name": volume["name"], "mountPath": PLACE}],
        },
        nodeName=node,
        hostNetwork=True,
        volumes=[volume],
        **{key: spec[key] for key in kept if spec.get(key)},
    )
    body["metadata"]["labels"] = {"app": APP}
    return body
