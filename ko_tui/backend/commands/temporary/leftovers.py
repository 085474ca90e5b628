"""Find and remove what killed runs have left in a cluster, by local journals and by labels."""

from collections.abc import Collection, Sequence

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.access.source import (
    PODS,
    ForbiddenError,
)
from ko_tui.backend.commands.temporary.journal import (
    KINDS,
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
from ko_tui.texts.i18n import tr


def find_leftovers(cluster: Cluster) -> list[RunJournal]:
    """Return the runs that have left something in this cluster. Discards local journals of which nothing is left.

    If the user may not list Services or DaemonSets, only the journals count. Raises ClusterError.
    """
    ended, running = read_journals()
    labelled, forbidden_kinds = _labelled_runs(cluster, running)
    leftovers = []
    for journal in ended:
        if journal.server != cluster.info.server:
            continue
        listed = labelled.pop(journal.run, None)
        journal.objects = _remaining_objects(journal, listed, forbidden_kinds, cluster.namespace)
        if journal.objects:
            leftovers.append(journal)
        else:
            discard(journal)
    return [*leftovers, *labelled.values()]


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
            if kind is PODS:  # every profile may list these
                raise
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
    """Return an empty journal for a run of another machine."""
    return RunJournal(
        run,
        item.labels.get(OPERATION_LABEL, "?"),
        cluster.info.label,
        cluster.info.server,
        cluster.namespace,
        started=item.metadata.creation_timestamp,
        owner=item.annotations.get(OWNER_ANNOTATION) or "somebody",
        busy=item.annotations.get(UNTIL_ANNOTATION, "") > time_from_now(),
    )
