"""Find and remove what killed runs have left in a cluster, by local journals and by labels."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from functools import partial

from ko_tui.backend.access.cluster.all_nodes import map_parallel
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.access.source import (
    ForbiddenError,
)
from ko_tui.backend.commands.temporary.collectors import (
    COLLECTOR,
    COLLECTOR_SET,
    DOMAIN,
    OPTIONS_KEY,
    OWNER_KEY,
    RUN_KEY,
    TABLE_KEY,
    UNTIL_KEY,
    collector_sets,
    global_options,
)
from ko_tui.backend.commands.temporary.journal import (
    KINDS,
    ChangedSetting,
    ObjectKey,
    RunJournal,
    discard,
    read_journals,
)
from ko_tui.backend.commands.temporary.manifests import (
    MANAGED_BY_LABEL,
    MANAGER,
    OPERATION_LABEL,
    OWNER_ANNOTATION,
    RUN_ID,
    RUN_LABEL,
    UNTIL_ANNOTATION,
    time_from_now,
)
from ko_tui.backend.commands.temporary.run import require_write_access
from ko_tui.backend.commands.temporary.undo import undo
from ko_tui.backend.model.finding import OnText, quiet
from ko_tui.backend.model.flows.openflow import ovs_nodes
from ko_tui.errors import KoError
from ko_tui.i18n import tr
from ko_tui.util.regex import regex

_TABLE_NUMBER = regex(r"\d{1,3}")


def find_leftovers(cluster: Cluster, *, unread: list[str] | None = None) -> list[RunJournal]:
    """Return the runs that have left something in this cluster. Discards local journals of which nothing is left.

    For a kind that the user may not list, only the journals count. With ``unread``, the collector sets of every node
    are read, and a message is added to it for each failure. Raises a ClusterError if objects cannot be listed.
    """
    ended, running = read_journals()
    labelled, forbidden_kinds = _labelled_runs(cluster, running)
    leftovers = []
    for journal in ended:
        if journal.server != cluster.info.server:
            continue
        listed = labelled.pop(journal.run, None)
        journal.objects = _remaining_objects(journal, listed, forbidden_kinds, cluster.namespace)
        if journal.objects or journal.settings:
            leftovers.append(journal)
        else:
            discard(journal)
    local_runs = {*running, *(journal.run for journal in ended)}
    return [*leftovers, *labelled.values(), *_foreign_sampling(cluster, local_runs, unread)]


def remove_leftovers(
    cluster: Cluster, leftovers: Sequence[RunJournal], *, on_text: OnText = quiet
) -> list[str]:
    """Undo runs, and return a message for each thing that could not be removed. Needs --allow-write."""
    require_write_access(cluster, tr("Removing objects changes the cluster"))
    left: list[str] = []
    for leftover in leftovers:
        on_text(tr("removing {leftover}", leftover=leftover))
        left += undo(cluster, leftover, on_text=on_text)
    return left


def _labelled_runs(cluster: Cluster, running: Collection[str]) -> tuple[dict[str, RunJournal], set[str]]:
    """Return the runs that have labelled objects, by ID, and the plurals of the kinds that may not be listed."""
    selector = f"{MANAGED_BY_LABEL}={MANAGER}"
    runs: dict[str, RunJournal] = {}
    forbidden_kinds = set()
    for kind in KINDS:
        try:
            items = cluster.source.list(kind, namespace=cluster.namespace, label_selector=selector).items
        except ForbiddenError:
            forbidden_kinds.add(kind.plural)
            continue
        for item in items:
            run = item.labels.get(RUN_LABEL, "")
            if not RUN_ID.fullmatch(run) or run in running or item.metadata.owner_references:
                continue
            if run not in runs:
                runs[run] = _journal_from_object(cluster, run, item)
            runs[run].objects.append(ObjectKey(kind.plural, item.namespace, item.name))
    return runs, forbidden_kinds


def _remaining_objects(
    journal: RunJournal, listed: RunJournal | None, forbidden_kinds: Collection[str], namespace: str
) -> list[ObjectKey]:
    """Return the objects of a run that were listed, and those of its journal that a list could not show."""
    unlisted = [key for key in journal.objects if key.plural in forbidden_kinds or key.namespace != namespace]
    return list(dict.fromkeys(unlisted + (listed.objects if listed else [])))


def _journal_from_object(cluster: Cluster, run: str, item: KubeObject) -> RunJournal:
    journal = _foreign_journal(
        cluster,
        run,
        operation=item.labels.get(OPERATION_LABEL, "?"),
        owner=item.annotations.get(OWNER_ANNOTATION, ""),
        until=item.annotations.get(UNTIL_ANNOTATION, ""),
    )
    journal.started = item.metadata.creation_timestamp
    return journal


def _foreign_journal(cluster: Cluster, run: str, *, operation: str, owner: str, until: str) -> RunJournal:
    """Return an empty journal for a run of another machine, whose time limit ends at ``until``."""
    return RunJournal(
        run,
        operation,
        cluster.info.label,
        cluster.info.server,
        cluster.namespace,
        started="",
        owner=owner or "somebody",
        busy=until > time_from_now(),
    )


def _foreign_sampling(
    cluster: Cluster, local_runs: Collection[str], unread: list[str] | None
) -> list[RunJournal]:
    """Return the runs of other machines that have turned on drop sampling, from the collector sets of the nodes."""
    if cluster.options.mode == "strict":
        return []
    try:
        options = global_options(cluster)
        if unread is None and options.get(COLLECTOR_SET, "0") == "0":
            return []
        collectors = list(_labelled_collectors(cluster, [] if unread is None else unread))
    except KoError as error:
        # A user who may not read the databases cannot have changed them, so only cleanup reports this.
        if unread is not None:
            unread.append(error.what)
        return []
    return _sampling_runs(cluster, collectors, options, local_runs)


def _labelled_collectors(cluster: Cluster, unread: list[str]) -> Iterator[tuple[str, Mapping[str, str]]]:
    """Yield the node and the ``external_ids`` of each collector set that ko-tui created."""
    read = partial(collector_sets, cluster, condition=f'external_ids:{RUN_KEY}!=""')
    for node, rows in map_parallel(ovs_nodes(cluster), read):
        if isinstance(rows, KoError):
            unread.append(tr("{node}: {problem}", node=node, problem=rows.what))
        else:
            yield from ((node, row["external_ids"] or {}) for row in rows)


def _sampling_runs(
    cluster: Cluster,
    collectors: Sequence[tuple[str, Mapping[str, str]]],
    options: Mapping[str, str],
    local_runs: Collection[str],
) -> list[RunJournal]:
    """Group collector sets by run. Anyone in the cluster can write these rows, so each value is validated."""
    runs: dict[str, RunJournal] = {}
    for node, ids in collectors:
        run = ids.get(RUN_KEY, "")
        if not RUN_ID.fullmatch(run) or run in local_runs:
            continue
        if run not in runs:
            runs[run] = _foreign_journal(
                cluster,
                run,
                operation="drops --packets",
                owner=ids.get(OWNER_KEY, ""),
                until=ids.get(UNTIL_KEY, ""),
            )
            changed = {COLLECTOR_SET, DOMAIN} & set(ids.get(OPTIONS_KEY, "").split()) & options.keys()
            runs[run].settings = [ChangedSetting("", name, options[name]) for name in sorted(changed)]
        table = ids.get(TABLE_KEY, "")
        runs[run].settings.append(
            ChangedSetting(node, COLLECTOR, table if _TABLE_NUMBER.fullmatch(table) else "0")
        )
    return list(runs.values())
