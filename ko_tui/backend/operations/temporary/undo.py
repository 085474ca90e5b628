"""x"""

from __future__ import annotations

import time
from collections.abc import Collection

from ko_tui.backend.cluster.connection import Connection
from ko_tui.backend.finding import OnText, quiet
from ko_tui.backend.operations.temporary.collectors import (
    restore_settings,
)
from ko_tui.backend.operations.temporary.journal import (
    ObjectKey,
    RunJournal,
    discard,
)
from ko_tui.backend.operations.temporary.manifests import (
    RUN_LABEL,
)
from ko_tui.backend.operations.temporary.pods import POLL_SECONDS
from ko_tui.backend.source import (
    DAEMONSETS,
    PODS,
    ApiUnavailable,
    NotFound,
)
from ko_tui.errors import KoError
from ko_tui.i18n import tr

GONE_SECONDS = 60.0
RETRY_SECONDS = 30.0
DOUBT_SECONDS = 2.0  # how long a creation whose answer was lost may still take effect


def undo(
    cluster: Connection, journal: RunJournal, *, doubtful: Collection[ObjectKey] = (), on_text: OnText = quiet
) -> list[str]:
    """Restore the settings of a run, delete its objects, and wait until they are gone; then discard its journal.

    Returns what could not be undone, with the reason. Only what carries the run's label is touched. An API server that
    is away is asked again for a while; ``doubtful`` objects may still come into being.
    """
    left = restore_settings(cluster, journal.run, journal.settings)
    remaining = journal.things[::-1]
    began = answered = time.monotonic()
    away = False
    while remaining:
        still = []
        for key in remaining:
            try:
                there = _delete(cluster, journal.run, key)
                answered = time.monotonic()
            except KoError as error:
                if not isinstance(error, ApiUnavailable) or time.monotonic() > answered + RETRY_SECONDS:
                    left.append(f"{key}: {error.title}: {error.what}")
                    continue
                if not away:
                    on_text(tr("the API server does not respond; retrying to remove the created objects"))
                there = away = True
                time.sleep(1.0)
            if there or (key in doubtful and time.monotonic() < began + DOUBT_SECONDS):
                still.append(key)
        remaining = still
        if remaining and time.monotonic() > began + GONE_SECONDS:
            left += [
                tr("{name}: deleted, and still there after {seconds:.0f} s", name=key, seconds=GONE_SECONDS)
                for key in remaining
            ]
            break
        if remaining:
            time.sleep(POLL_SECONDS)
    if not left and not journal.owner:
        discard(journal)
    return left


def _delete(cluster: Connection, run: str, key: ObjectKey) -> bool:
    """Ask for its deletion when it is there and ours; True while it, or a pod that it made, is there."""
    source = cluster.source
    try:
        existing = source.get(key.resource, key.namespace, key.name)
        if existing.labels.get(RUN_LABEL) != run:
            return False
        if not existing.metadata.deletion_timestamp:
            source.delete(key.resource, key.namespace, key.name)
    except NotFound:
        if key.resource != DAEMONSETS:
            return False
        selector = f"{RUN_LABEL}={run}"
        return bool(source.list(PODS, namespace=key.namespace, label_selector=selector).items)
    return True
