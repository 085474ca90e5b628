"""Add to a connection that does not work the recent changes of the objects that decide it."""

import time
from collections.abc import Collection
from functools import partial

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.opening import start_reads
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.commands.trace.path_objects import deciding_objects, is_filtered, stated_objects
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.dependencies import RECENT_SECONDS, recent_edit
from ko_tui.backend.model.facts.clock import cluster_now
from ko_tui.backend.model.fault import Fault, Note
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.problem import ObjectKey
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.model.shared_facts import question_fact
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.network.policies.decoding import POLICY_KINDS
from ko_tui.backend.paths.connection.model import Connection
from ko_tui.texts.i18n import N_, english, join, tr
lazy from ko_tui.backend.model.database_log.changes import changes_of
lazy from ko_tui.ovn.explain.changes.northbound import ObjectChange
lazy from ko_tui.ovn.object_ref import ObjectRef

MAX_CHANGES = 2


class RecentChange(Note, frozen=True):
    """An object that decides about the connection has changed in the last hour."""

    key = "path.changed"
    title: str


class ChangesUnread(Fault, frozen=True):
    key = "path.changes_unread"
    severity = Severity.UNKNOWN
    title = N_("Recent changes in OVN were not read. To read them: ko-tui changes")


def with_changes(cluster: Cluster, result: Connection) -> Connection:
    """Return a connection with the notes on changes that fit its present outcome. Raises only when cancelled."""
    model = current_model(cluster)
    keys = deciding_objects(model, result) if result.works is False else ()
    notes = (
        change_notes(model, keys, stated_objects(model, result), with_policies=is_filtered(result))
        if keys
        else []
    )
    return result.noting(*notes, replacing=(RecentChange, ChangesUnread))


def start_changes(cluster: Cluster, logical: Connection) -> None:
    """Begin the reads of :func:`with_changes` for a loss in the logical flows, before the hosts are read."""
    model = current_model(cluster)
    if cluster.live and logical.works is False and (keys := deciding_objects(model, logical)):
        reads = [partial(recent_edit, model, key) for key in keys]
        start_reads(
            cluster, [*reads, partial(_logged_changes, cluster, frozenset(keys), is_filtered(logical))]
        )


def change_notes(
    model: Model, keys: Collection[ObjectKey], stated: Collection[ObjectKey], *, with_policies: bool = False
) -> list[Finding]:
    """Return the latest changes of the last hour to some objects, and perhaps to the policies of their pods.

    The objects that the answer has ``stated`` come first. The creation of any other is left out.
    """
    edits = ((key, recent_edit(model, key)) for key in sorted(keys))
    changes = {key: edit for key, edit in edits if edit}
    logged = read_or(None, _logged_changes, model.cluster, frozenset(keys), with_policies)
    for change in logged or ():
        age = cluster_now(model.cluster) - change.time
        text = join("; ", (*change.parts[:1], *change.commands[:1]))
        changes[change.object.key] = (
            max(age, 0),
            text if change.existence else tr("{text} (in OVN)", text=text),
        )
    recent = [
        (key, change) for key, change in changes.items() if key in stated or english(change[1]) != "created"
    ]
    recent.sort(key=lambda entry: (entry[0] not in stated, entry[1][0]))
    time_format = "%H:%M UTC" if model.cluster.live else "%Y-%m-%d %H:%M UTC"
    texts = [
        tr(
            "Changed at {time}: {kind} {name}: {text}",
            time=time.strftime(time_format, time.gmtime(cluster_now(model.cluster) - age)),
            kind=kind,
            name=name,
            text=text,
        )
        for (kind, name), (age, text) in recent[:MAX_CHANGES]
    ]
    if more := len(recent[MAX_CHANGES:]):
        texts[-1] = tr("{first} (and {count} more)", first=texts[-1], count=more)
    notes = [Finding.of(RecentChange(text)) for text in texts]
    if logged is None and model.cluster.live:
        notes.append(Finding.of(ChangesUnread()))
    return notes


@question_fact
def _logged_changes(cluster: Cluster, keys: frozenset[ObjectKey], with_policies: bool) -> list[ObjectChange]:
    """Return the changes in OVN, oldest first. Raises KoError."""
    pods = {name: partial(_may_select, name, with_policies) for kind, name in keys if kind == Pod.kind}
    changes = changes_of(cluster, RECENT_SECONDS, keys, pods)
    edits = (change for change in changes if change.object.kind != Pod.kind or not change.existence)
    return sorted(edits, key=lambda change: change.time)


def _may_select(pod: str, with_policies: bool, other: ObjectRef) -> bool:
    """Return whether an object is a policy that may select a pod. One of another namespace does not."""
    return with_policies and other.kind in POLICY_KINDS and other.namespace in ("", pod.partition("/")[0])
