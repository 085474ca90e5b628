"""The past of a cluster's databases, from the files of its ovn-central members or of a saved cluster.

A member's file has its last compaction and every transaction since, and each member compacts at another time.
"""

from __future__ import annotations

import gzip
import heapq
import io
import time
import zlib
from collections import Counter
from contextlib import suppress
from datetime import datetime, timedelta
from functools import partial
from math import inf
from typing import Any

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.cluster.connection import Connection, check
from ko_tui.backend.cluster.pods import CENTRAL, SCHEMA, Database, ref
from ko_tui.backend.cluster.policies import KINDS
from ko_tui.backend.cluster.southbound import AHEAD_MB, AHEAD_SECONDS, BACKUP_SECONDS
from ko_tui.backend.history.consistency import differing_rows, is_far_from_saved
from ko_tui.backend.operations.members import probe_members
from ko_tui.backend.source import SERVICES, Cancel, Forbidden, NotInSnapshot, PodRef
from ko_tui.errors import ClusterError, KoError, UsageError
from ko_tui.i18n import N_, tr
from ko_tui.ovn.explain.changes import ChangeSet, ObjectChange, changes, learned, moves
from ko_tui.ovn.explain.model import ObjectRef
from ko_tui.ovn.explain.objects import HINT
from ko_tui.ovn.ovsdb.history import JUMP, History, read_history
from ko_tui.util.regex import regex

ASK_MB = 100
"""A larger file is read only after a question."""
MAX_AGE = 60.0
DELAY = 10.0
"""Seconds that Kube-OVN may take to bring an object's change into OVN's databases."""
OVERLAP = 4096  # bytes that are read again, to see that a file is still the same
BEHIND = 100  # entries by which a member may be behind the others: they are not asked at the same moment
_UNITS = {"s": 1, "m": 60, "h": 3600, "d": 86400}
_SPAN = regex(r"(\d+(?:\.\d+)?)([smhd])")
_CLOCK = regex(r"\d{1,2}:\d\d(?::\d\d)?")
_FOUND = regex(r'(\d+):"(?:_date":(\d+))?')
_WRITTEN = regex(rb'"([\da-f]{8})-[\da-f-]{27}": ?{')
_HINT = regex(rb'"stage-hint", ?"([\da-f]{8})"')


class NoHistory(ClusterError):
    """No member's log can be read."""

    title = N_("The history is not available")


class LargeLog(UsageError):
    """The file is larger than ASK_MB, and nobody has agreed to read it."""

    title = N_("The log is large")


class Past(Struct, frozen=True):
    """A history, and the pod whose file it is from: "" for a file of this machine."""

    history: History
    pod: str = ""
    packed: bytes = b""  # the file
    skew: float = 0.0  # of a southbound one: seconds by which its clock is ahead of the northbound one
    unverified: bool = False  # its end could not be compared with the database


def present(cluster: Connection) -> float:
    """Return the time in the cluster, as time.time() has it; of a saved one when it was saved."""
    if cluster.info.taken_at:
        return datetime.fromisoformat(cluster.info.taken_at).timestamp()
    return time.time() + cluster.source.clock_ahead


def moment(text: str, now: float) -> float:
    """Return the time that ``2h``, ``14:00`` or ``2026-12-22 14:00`` means. Raises UsageError."""
    if found := _SPAN.fullmatch(text):
        return now - float(found[1]) * _UNITS[found[2]]
    today = datetime.fromtimestamp(now)
    try:
        if _CLOCK.fullmatch(text):
            at = datetime.fromisoformat(f"{today:%Y-%m-%d} {text.zfill(5)}")
            return (at if at <= today else at - timedelta(days=1)).timestamp()
        return datetime.fromisoformat(text).timestamp()
    except ValueError:
        raise UsageError(
            tr("Invalid time: {text!r}.", text=text), tr("Write 2h, 14:00 or '2026-12-22 14:00'.")
        ) from None


def changes_since(
    cluster: Connection, since: str = "", about: str = "", *, everything: bool = False, **options: Any
) -> tuple[ChangeSet, Past]:
    """Return what changed, all of it or after a time: what concerns the pod ``about``, or whose name contains that.

    Ports that changed their node are included if the southbound log is small, or with ``everything``; not with a
    ``limit``, which asks for a quick look: then only the newest change names its writer.
    """
    start = moment(since, present(cluster)) if since else 0.0
    known = past(cluster, "nb", **options)
    if start:
        known = replace(known, history=known.history.after(start))
    ends = cluster.inventory().endpoints if "/" in about else ()
    port = next((end.lsp for end in ends if about in (end.key, end.short_key)), "")
    with_pods = everything or bool(about and not port)
    found = changes(known.history, services(cluster), everything=with_pods, port=port)
    found.without_moves = True
    if "limit" not in options:
        with suppress(KoError):
            south = past(cluster, "sb", limit=0 if everything else AHEAD_MB, **options).history
            south = south.after(known.history.since)
            macs = [] if port else learned(south)
            lists = found.listed, moves(south, port), macs if everything else []
            found.listed = [*heapq.merge(*lists, key=lambda change: -change.time)]
            found.learned = len(macs)
            found.without_moves = False
    wanted = "" if port else about.lower().replace("svc/", "service/")
    found.listed = [c for c in found.listed if wanted in f"{c.thing.kind}/{c.thing.path}".lower()]
    _add_writers(cluster, found.listed[:1] if "limit" in options else found.listed)
    return found, known


def in_namespace(listed: list[ObjectChange], namespace: str) -> list[ObjectChange]:
    """Return the changes that may concern a namespace, all for "". A Subnet or a Vpc has none, and may concern each."""
    return [change for change in listed if not namespace or change.thing.namespace in ("", namespace)]


def _add_writers(cluster: Connection, listed: list[ObjectChange]) -> None:
    """Name the writer of each object's latest change. That takes a request for each object."""
    latest = {(c.thing.kind, c.thing.path): c for c in reversed(listed) if not c.commands}
    for change, writer in zip(
        latest.values(), cluster.pool.map(partial(_writer, cluster), latest.values()), strict=True
    ):
        change.writer = writer


def _writer(cluster: Connection, change: ObjectChange) -> str:
    """Return the program that wrote an object just before OVN's databases changed; "" when it is not known."""
    if change.thing.kind not in KINDS:
        return ""
    try:
        item = cluster.source.get(KINDS[change.thing.kind], change.thing.namespace, change.thing.name)
    except KoError:  # it is gone, or may not be read
        return ""
    written = [
        (datetime.fromisoformat(each.time).timestamp(), each.manager)
        for each in item.metadata.managed_fields
        if each.time and not each.subresource and not each.manager.startswith("kube-ovn")
    ]
    time, manager = max(written, default=(0.0, ""))
    return manager if abs(change.time - time) < DELAY else ""


def services(cluster: Connection) -> dict[str, ObjectRef]:
    """Return the Services by their addresses; none where they cannot be listed."""
    try:
        services = cluster.source.list(SERVICES).items
    except KoError:
        return {}
    return {
        address: ObjectRef("Service", service.name, namespace=service.namespace)
        for service in services
        for address in [*(service.spec.get("clusterIPs") or ()), *(service.spec.get("externalIPs") or ())]
    }


def file_of(database: Database) -> str:
    return f"/etc/ovn/ovn{database}_db.db"


def past(cluster: Connection, database: Database, **options: Any) -> Past:
    """Return the history of a database, read at most a minute ago. Raises DatabaseFileError, and as ``fetch_log``."""

    def read() -> Past:
        if (path := getattr(cluster.source, "log_file", None)) is not None:
            with path.open("rb") as stream:
                history = read_history(stream, path.name)
            if history.begin.name != SCHEMA[database]:
                cluster.source.database(database)  # type: ignore[attr-defined]  # raises an error that says what it holds
            return Past(history)
        try:
            pod, packed = fetch_log(cluster, database, **options)
        except NotInSnapshot:
            raise NoHistory(
                tr("{name} has no history.", name=cluster.info.label),
                tr("ko-tui snapshot save keeps it in new snapshots."),
            ) from None
        try:
            with gzip.open(io.BytesIO(packed)) as stream:
                history = read_history(stream, file_of(database))  # type: ignore[arg-type]
        except (OSError, EOFError, zlib.error) as error:
            raise NoHistory(
                tr("The log of {pod} did not arrive whole: {error}", pod=pod, error=error),
                tr("Run the command again."),
            ) from None
        return _verified(cluster, database, Past(history, pod, packed))

    def ask() -> Past:
        known = read()
        root = f"{database.upper()}_Global"
        for saved in sorted(cluster.earlier, key=present, reverse=True):
            older = past(saved, database, limit=inf).history
            roots = {uuid for each in (older, known.history) for uuid in each.at(1).table(root)}
            if len(roots) > 1 or present(saved) > present(cluster):
                raise NoHistory(
                    tr("{name} is not an earlier snapshot of these databases.", name=saved.info.label),
                    tr("Give --history only older snapshots of the same cluster."),
                )
            known = replace(known, history=older.continued(present(saved), known.history))
        return known

    age = MAX_AGE if cluster.live else inf
    return cluster.answers.get(("history", database), ask, max_age=age).value


def _verified(cluster: Connection, database: Database, known: Past) -> Past:
    """Return a history whose end is the database of now, or mark it ``unverified``. Raises NoHistory if they differ."""
    try:
        differs = _differs(cluster, database, known)
    except KoError:
        differs = None
    if differs:
        raise NoHistory(
            tr(
                "The log of {schema} on {pod} does not match the database, so its history is not used.",
                schema=SCHEMA[database],
                pod=known.pod,
            ),
            tr("Check the members with ko-tui status, then run the command again."),
        )
    return replace(known, unverified=differs is None)


def _differs(cluster: Connection, database: Database, known: Past) -> bool | None:
    """Return whether the end of a history differs from the database; None when that is unknown. Raises KoError."""
    if not cluster.live:
        return is_far_from_saved(cluster, database, known.history)
    differing = differing_rows(cluster, database, known.history)
    if not differing:
        return False
    # The database was read after the file: rows that were written meanwhile are no difference.
    pod = next((ref(pod) for pod in cluster.app_pods(CENTRAL) if pod.name == known.pod), None)
    new = _appended(cluster, pod, database, gzip.decompress(known.packed)) if pod else None
    return None if new is None else any(uuid.encode() not in new for uuid in differing)


def both_pasts(cluster: Connection, **options: Any) -> tuple[Past, Past]:
    """Return the histories of the northbound and of the southbound database, read at the same time.

    The times of both are by the northbound clock.
    """
    north = cluster.pool.submit(past, cluster, "nb", **options)
    south = past(cluster, "sb", **options)
    if skew := _skew(north.result().history, old := south.history):
        moved = [replace(each, time=each.time - skew) for each in old.transactions]
        south = replace(south, history=replace(old, since=old.since - skew, transactions=moved), skew=skew)
    return north.result(), south


def _skew(north: History, south: History) -> float:
    """Return how far the southbound clock is ahead: by the least time from a new row to its flows, if three agree."""
    made = {uuid[:HINT].encode(): 0.0 for table in north.begin.tables.values() for uuid in table}
    for each in north.transactions:
        for hint in _WRITTEN.findall(each.data):
            made.setdefault(hint, each.time)
    lags = []
    for each in south.transactions:
        if row := max([made.pop(hint, 0.0) for hint in _HINT.findall(each.data)], default=0.0):
            lags.append(each.time - row)
    least, _, third, *_ = *sorted(lags), inf, inf, inf
    return least - JUMP / 10 if third - least < JUMP and not -JUMP < least < DELAY else 0.0


def flow_since(cluster: Connection, uuid: str) -> tuple[float, bool]:
    """Return since when a logical flow exists, by the first digits of its UUID, and whether it is older than that.

    0.0 when that is not known. In a cluster the leader's file is searched, unless it is large.
    """
    with suppress(KoError):
        if not cluster.live:
            history = past(cluster, "sb", limit=AHEAD_MB).history
            row = f'"{uuid}'.encode()
            if any(each.startswith(uuid) for each in history.begin.table("Logical_Flow")):
                return history.since, True
            return next((each.time for each in history.transactions if row in bytes(each.data)), 0.0), False
        file = file_of("sb")
        wanted = f'"_date":[0-9]+|"{uuid[:HINT]}-'
        argv = ("find", file, "-size", f"-{ASK_MB}M", "-exec", "nice", "grep", "-anoE", wanted, file, ";")
        found = _FOUND.findall(cluster.run(cluster.leader("sb").pod, argv, timeout=AHEAD_SECONDS).stdout)
        dates = {line: int(date) / 1000 for line, date in found if date}
        if (first := next((line for line, date in found if not date), "")) in dates:
            return dates[first], first == next(iter(dates))
    return 0.0, False


def fetch_log(
    cluster: Connection, database: Database, *, limit: float = 0, cancel: Cancel | None = None
) -> tuple[str, bytes]:
    """Return the name of a member's pod, and the file of its database, compressed.

    Of the file that was read before only what is new is read. Above ASK_MB ``cluster.agree`` is asked; above a
    ``limit`` in MB nothing is read. Raises ClusterError kinds and LargeLog.
    """
    pod = _longest(cluster, database)
    before = cluster.answers.peek(("history", database))
    size = int(check(cluster.run(pod, ("stat", "-c", "%s", file_of(database)))).stdout)
    kept = gzip.decompress(before.value.packed) if before and before.value.pod == pod.name else b""
    # else the whole is less to send
    if before and len(kept) > OVERLAP and len(kept) <= size < len(kept) * 1.2:
        new = _appended(cluster, pod, database, kept, cancel)
        if new is not None:
            return pod.name, before.value.packed + gzip.compress(new, 1)
    if size > (limit or ASK_MB) * 1e6 and (limit or not cluster.agree(size, pod.name)):
        raise LargeLog(
            tr(
                "The log of {schema} on {pod} has {size:.0f} MB.",
                schema=SCHEMA[database],
                pod=pod.name,
                size=size / 1e6,
            ),
            tr("To read it, add --large on the command line, or confirm the question."),
        )
    packed = bytearray()
    argv = ("nice", "gzip", "-c", file_of(database))
    run = cluster.run(pod, argv, timeout=BACKUP_SECONDS, cancel=cancel, on_stdout=packed.extend)
    if run.exit_code != 2 or not packed:  # a warning: the file grew meanwhile
        check(run)
    return pod.name, bytes(packed)


def _appended(
    cluster: Connection, pod: PodRef, database: Database, kept: bytes, cancel: Cancel | None = None
) -> bytes | None:
    """Return what a member's file has behind ``kept``; None when it was compacted or may not be read in part."""
    overlap = kept[-OVERLAP:]
    new = bytearray()
    tail = ("tail", "-c", f"+{len(kept) - len(overlap) + 1}", file_of(database))
    with suppress(Forbidden):  # by an older admission policy
        check(cluster.run(pod, tail, cancel=cancel, on_stdout=new.extend))
    return bytes(new[len(overlap) :]) if new.startswith(overlap) else None


def _longest(cluster: Connection, database: Database) -> PodRef:
    """Return the member whose log reaches back farthest, a follower if it will do.

    By the numbers in the log, not by clocks: all members of a cluster give an entry the same one.
    """
    members = [m for m in probe_members(cluster, database) if m.well]
    clusters = Counter(member.status.cluster_id for member in members)
    own = [
        member for member in members if member.status.cluster_id == max(clusters, key=clusters.__getitem__)
    ]
    if not own:
        raise NoHistory(
            tr("No member of {schema} responds, so its log cannot be read.", schema=SCHEMA[database]),
            tr("See ko-tui status."),
        )
    current = max(member.status.log_next for member in own) - BEHIND
    best = min(own, key=lambda m: (m.status.log_next < current, m.status.log_first, m.status.is_leader))
    return next(ref(pod) for pod in cluster.app_pods(CENTRAL) if pod.name == best.pod)
