"""The command ``changes``."""

from collections.abc import Sequence
from typing import Annotated, ClassVar, Self

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.changes.entries import ChangeEntry, change_entry, log_findings
from ko_tui.backend.commands.query import (
    Frontend,
    Query,
    Result,
    argument,
    option,
)
from ko_tui.backend.model.database_log.changes import changes_since, in_namespace
from ko_tui.backend.model.database_log.log import DatabaseLog
from ko_tui.backend.model.facts.clock import cluster_now
from ko_tui.backend.model.fault import Note
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.names.lookup import find_endpoint
from ko_tui.backend.model.names.printed_names import unshortened_key
from ko_tui.backend.model.names.syntax import from_dns_name, parse_resource
from ko_tui.ovn.explain.changes.northbound import ChangeSet
from ko_tui.texts.i18n import N_, tr
from ko_tui.util.arguments import OUTPUT
from ko_tui.util.escaping import utc_time
from ko_tui.util.short_names import is_shortened


class Changed(Note, frozen=True):
    key = "history.changed"
    title = N_("Changes found: {count:,}")
    count: int


class ChangesResult(Result, frozen=True):
    """``ok`` is True if nothing changed."""

    since: str | None
    pod: str  # whose log was read
    pods_created: int
    pods_deleted: int
    changes: Sequence[ChangeEntry]
    change_set: ChangeSet
    log: DatabaseLog
    now: float

    not_in_json: ClassVar = ("change_set", "log", "now")


class Changes(Query[ChangesResult], frozen=True):
    """List the changes to the network by Kubernetes object, newest first. Manual changes are shown with their
    ovn-nbctl command. The history comes from the OVN database logs, which usually cover the last few hours. Exit
    status 0: no changes; 1: some changes."""

    object: Annotated[
        str,
        argument(
            "a pod, or a part of an object's kind, namespace or name",
            metavar="OBJECT",
        ),
    ] = ""
    since: Annotated[
        str, option("only changes after this time: 2h, 14:00, or '2026-12-22 14:00'", metavar="TIME")
    ] = ""
    all: Annotated[
        bool,
        option(
            "also list each pod that was created or deleted, and each MAC address that was learned",
            group=OUTPUT,
        ),
    ] = False
    namespace: str | None = None  # in place of -n

    cluster_options = ("--namespace", "--large")

    def with_whole_names(self, cluster: Cluster) -> Self:
        return (
            replace(self, object=unshortened_key(cluster, self.object)) if is_shortened(self.object) else self
        )

    def execute(self, cluster: Cluster, cancel: Cancel, frontend: Frontend) -> ChangesResult:
        namespace = cluster.options.namespace if self.namespace is None else self.namespace
        with frontend.interruptible(tr("stopping")):
            changes, log = changes_since(cluster, self.since, self.object, everything=self.all, cancel=cancel)
            changes = replace(changes, listed=in_namespace(changes.listed, namespace))
            if self.object and not changes.listed:
                _check_name(cluster, self.object, frontend)
        changed = [Finding.of(Changed(len(changes.listed)))] if changes.listed else []
        return ChangesResult(
            since=utc_time(log.history.since),
            pod=log.pod,
            pods_created=changes.pods_added,
            pods_deleted=changes.pods_removed,
            changes=[change_entry(change) for change in changes.listed],
            change_set=changes,
            log=log,
            now=cluster_now(cluster),
            ok=not changes.listed,
            findings=[*changed, *log_findings(log)],
        )


def _check_name(cluster: Cluster, text: str, frontend: Frontend) -> None:
    """Keep a mistyped name from passing as an object without changes. Raises UnknownNameError."""
    if parse_resource(from_dns_name(text), ""):
        find_endpoint(cluster, text, cluster.default_namespace)
    else:
        frontend.note(tr("no change matches {name!r}. To list all changes, omit the name.", name=text))
