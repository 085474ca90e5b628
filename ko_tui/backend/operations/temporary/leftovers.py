"""x"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from functools import partial

from ko_tui.backend.cluster.all_nodes import ask_all
from ko_tui.backend.cluster.connection import Connection
from ko_tui.backend.cluster.pods import OVS_LABELS, node_of
from ko_tui.backend.finding import OnText, quiet
from ko_tui.backend.operations.temporary.collectors import (
    COLLECTOR,
    COLLECTOR_SET,
    DOMAIN,
    LABEL,
    OPTIONS_ID,
    OWNER_ID,
    TABLE_ID,
    UNTIL_ID,
    collector_sets,
    global_options,
)
from ko_tui.backend.operations.temporary.journal import (
    KINDS,
    ChangedSetting,
    ObjectKey,
    RunJournal,
    discard,
    read_journals,
)
from ko_tui.backend.operations.temporary.manifests import (
    MANAGED_BY_LABEL,
    MANAGER,
    OPERATION_LABEL,
    OWNER_ANNOTATION,
    RUN_ID,
    RUN_LABEL,
    UNTIL_ANNOTATION,
    time_from_now,
)
from ko_tui.backend.operations.temporary.run import require_write_access
from ko_tui.backend.operations.temporary.undo import undo
from ko_tui.backend.source import (
    Forbidden,
)
from ko_tui.errors import KoError
from ko_tui.i18n import tr
from ko_tui.util.regex import regex

_TABLE = regex(r"\d{1,3}")


def find_leftovers(cluster: Connection, *, unread: list[str] | None = None) -> list[RunJournal]:
    """Return what killed runs left in this cluster, found by local journals and by labels.

    A journal of which nothing is there any more is discarded. Raises the source's errors, except that a kind that
    may not be listed is known by journals alone. With ``unread``, every node is read, and what cannot be
    is added there.
    """
    ended, running = read_journals()
    namespace = cluster.namespace
    hidden: set[str] = set()
    labelled: dict[str, RunJournal] = {}
    for kind in KINDS:
        try:
            items = cluster.source.list(
                kind, namespace=namespace, label_selector=f"{MANAGED_BY_LABEL}={MANAGER}"
            ).items
        except Forbidden:
            hidden.add(kind.plural)
            continue
        for item in items:
            run = item.labels.get(RUN_LABEL, "")
            if RUN_ID.fullmatch(run) and run not in running and not item.metadata.owner_references:
                if run not in labelled:
                    who, until = (
                        item.annotations.get(name, "") for name in (OWNER_ANNOTATION, UNTIL_ANNOTATION)
                    )
                    labelled[run] = _of_others(
                        cluster, run, item.labels.get(OPERATION_LABEL, "?"), who, until
                    )
                    labelled[run].started = item.metadata.creation_timestamp
                labelled[run].things.append(ObjectKey(kind.plural, item.namespace, item.name))
    leftovers = []
    for journal in ended:
        if journal.server != cluster.info.server:
            continue
        seen = labelled.pop(journal.run, None)
        unseen = [key for key in journal.things if key.plural in hidden or key.namespace != namespace]
        journal.things = [*dict.fromkeys((*unseen, *(seen.things if seen else ())))]
        if journal.things or journal.settings:
            leftovers.append(journal)
        else:
            discard(journal)
    leftovers += labelled.values()
    if cluster.options.mode == "strict":
        return leftovers
    try:
        known = {*running, *(journal.run for journal in ended)}
        leftovers += _sampling_of_others(cluster, known, unread)
    except KoError as error:  # who may not read the databases has changed nothing there
        if unread is not None:
            unread.append(error.what)
    return leftovers


def _of_others(cluster: Connection, run: str, operation: str, who: str, until: str) -> RunJournal:
    """Return an empty journal for a run that has none here. ``until``: the time when it is over."""
    journal = RunJournal(run, operation, cluster.info.label, cluster.info.server, cluster.namespace, "")
    journal.owner = who or "somebody"
    journal.busy = until > time_from_now()
    return journal


def remove_leftovers(
    cluster: Connection, leftovers: Sequence[RunJournal], *, on_text: OnText = quiet
) -> list[str]:
    """Remove what killed runs left and return what could not be removed. Needs --allow-write."""
    require_write_access(cluster, tr("Removing objects changes the cluster"))
    left: list[str] = []
    for leftover in leftovers:
        on_text(tr("removing {leftover}", leftover=leftover))
        left += undo(cluster, leftover, on_text=on_text)
    return left


def _sampling_of_others(
    cluster: Connection, known: Collection[str], unread: list[str] | None
) -> Iterator[RunJournal]:
    """Yield the drop sampling that runs of other machines have turned on, from the collector sets of the nodes.

    Anybody in the cluster can write these rows: only what a run writes there is accepted. Raises the errors of the
    source; a node that does not answer is left out, and named in ``unread``.
    """
    options = global_options(cluster)
    if unread is None and options.get(COLLECTOR_SET, "0") == "0":
        return
    nodes = sorted({node_of(pod) for pod in cluster.app_pods(*OVS_LABELS)} - {""})
    found: dict[str, RunJournal] = {}
    ask = partial(collector_sets, cluster, condition=f'external_ids:{LABEL}!=""')
    for node, rows in ask_all(nodes, ask):
        if isinstance(rows, KoError) and unread is not None:
            unread.append(tr("{node}: {problem}", node=node, problem=rows.what))
        for row in rows if not isinstance(rows, KoError) else ():
            ids: Mapping[str, str] = row["external_ids"] or {}
            run = ids.get(LABEL, "")
            if not RUN_ID.fullmatch(run) or run in known:
                continue
            if run not in found:
                who = ids.get(OWNER_ID, "")
                until = ids.get(UNTIL_ID, "")
                found[run] = _of_others(cluster, run, "drops --packets", who, until)
                names = {COLLECTOR_SET, DOMAIN}.intersection(ids.get(OPTIONS_ID, "").split()) & {*options}
                found[run].settings = [
                    ChangedSetting("", name, options.get(name, "")) for name in sorted(names)
                ]
            table = ids.get(TABLE_ID, "")
            found[run].settings.append(
                ChangedSetting(node, COLLECTOR, table if _TABLE.fullmatch(table) else "0")
            )
    yield from found.values()
