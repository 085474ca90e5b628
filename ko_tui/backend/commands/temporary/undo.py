"""Undo a run: delete its objects, and wait until they are gone."""

import time
from collections.abc import Collection

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.source import (
    DAEMONSETS,
    PODS,
    ApiUnavailableError,
    NotFoundError,
)
from ko_tui.backend.commands.temporary.journal import (
    ObjectKey,
    RunJournal,
    discard,
)
from ko_tui.backend.commands.temporary.manifests import (
    RUN_LABEL,
)
from ko_tui.backend.commands.temporary.pods import POLL_SECONDS
from ko_tui.backend.model.finding import OnText, quiet
from ko_tui.errors import KoError
from ko_tui.texts.i18n import tr

GONE_SECONDS = 60.0
"""How long deleted objects may take to disappear."""
RETRY_SECONDS = 30.0
"""How long an unreachable API server is retried."""
DOUBT_SECONDS = 2.0
"""How long a create request whose response was lost may still take effect."""


def undo(
    cluster: Cluster, journal: RunJournal, *, doubtful: Collection[ObjectKey] = (), on_text: OnText = quiet
) -> list[str]:
    """Undo a run, and return a message for each thing that is left. If nothing is left, discard its journal.

    Only objects with the label of the run are deleted. ``doubtful`` objects may not exist yet, and may still appear.
    """
    left = _Deletion(cluster, journal.run, on_text).delete_all(journal.objects[::-1], doubtful)
    if not left and not journal.owner:
        discard(journal)
    return left


class _Deletion:
    """Deletes the objects of one run, and outlasts a short outage of the API server."""

    def __init__(self, cluster: Cluster, run: str, on_text: OnText) -> None:
        self._cluster = cluster
        self._source = cluster.source
        self._run = run
        self._on_text = on_text
        self._last_response = time.monotonic()
        self._outage_reported = False

    def delete_all(self, keys: list[ObjectKey], doubtful: Collection[ObjectKey]) -> list[str]:
        """Delete objects in order, wait until they are gone, and return a message for each one that is left."""
        began = time.monotonic()
        failures: list[str] = []
        while True:
            remaining = []
            for key in keys:
                try:
                    exists = self._delete_or_wait(key)
                except KoError as error:
                    failures.append(f"{key}: {error.title}: {error.what}")
                    continue
                if exists or (key in doubtful and time.monotonic() < began + DOUBT_SECONDS):
                    remaining.append(key)
            if not remaining or time.monotonic() > began + GONE_SECONDS:
                return failures + [_still_there(key) for key in remaining]
            keys = remaining
            time.sleep(POLL_SECONDS)

    def _delete_or_wait(self, key: ObjectKey) -> bool:
        """Return whether an object may still exist after one attempt. Raises a KoError if retrying is useless."""
        try:
            exists = self._delete(key)
        except ApiUnavailableError:
            if time.monotonic() > self._last_response + RETRY_SECONDS:
                raise
            if not self._outage_reported:
                self._on_text(
                    tr("the API server does not respond; still trying to remove the created objects")
                )
                self._outage_reported = True
            time.sleep(1.0)
            return True
        self._last_response = time.monotonic()
        return exists

    def _delete(self, key: ObjectKey) -> bool:
        """Delete an object if it belongs to the run. Return whether it, or one of its pods, still exists."""
        try:
            item = self._source.get(key.resource, key.namespace, key.name)
            if item.labels.get(RUN_LABEL) != self._run:
                return False
            if not item.metadata.deletion_timestamp:
                self._cluster.delete(key.resource, key.namespace, key.name)
        except NotFoundError:
            if key.resource != DAEMONSETS:
                return False
            selector = f"{RUN_LABEL}={self._run}"
            return bool(self._source.list(PODS, namespace=key.namespace, label_selector=selector).items)
        return True


def _still_there(key: ObjectKey) -> str:
    return tr("{name}: deleted, but still present after {seconds:.0f} s", name=key, seconds=GONE_SECONDS)
