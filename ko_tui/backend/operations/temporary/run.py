"""What ko-tui creates or changes in a cluster for a while: noted on disk first, and always undone.

``with TemporaryObjects(cluster, "perf") as objects`` removes them at the end, also after an error. What a killed run
left is found by its journal on this machine or by the label in the cluster.
"""

from __future__ import annotations

import secrets
import threading
from collections.abc import Sequence

from ko_tui.backend.cluster.connection import Connection
from ko_tui.backend.finding import OnText, quiet
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.operations.temporary.journal import (
    ChangedSetting,
    ObjectKey,
    RunJournal,
    save,
)
from ko_tui.backend.operations.temporary.manifests import (
    run_labels,
    time_from_now,
    with_run_metadata,
)
from ko_tui.backend.operations.temporary.undo import undo
from ko_tui.backend.source import (
    ApiUnavailable,
    JsonObject,
    Resource,
)
from ko_tui.errors import PolicyRefusal, UsageError
from ko_tui.i18n import tr
from ko_tui.util.files import locked


def require_write_access(cluster: Connection, what: str) -> None:
    """Raise PolicyRefusal without --allow-write, and UsageError on a saved cluster."""
    if cluster.options.mode != "allow-write":
        raise PolicyRefusal(
            tr("{problem}, and ko-tui is read-only.", problem=what), tr("Start it with --allow-write.")
        )
    if not cluster.live:
        raise UsageError(
            tr("{problem}, and this is a saved one.", problem=what), tr("Name a live cluster with --context.")
        )


class TemporaryObjects:
    """A run that makes objects in Kube-OVN's namespace. ``left`` says, at the end, what could not be removed.

    ``seconds`` is how long the run takes at most: until then others take it to be under way.
    """

    def __init__(
        self, cluster: Connection, operation: str, *, seconds: float = 3600.0, on_text: OnText = quiet
    ) -> None:
        require_write_access(cluster, tr("{operation} makes objects in the cluster", operation=operation))
        self.cluster = cluster
        self.operation = operation
        self.run = secrets.token_hex(4)
        self.left: list[str] = []
        self._on_text = on_text
        self.until = time_from_now(seconds)
        info = cluster.info
        self._journal = RunJournal(
            self.run, operation, info.label, info.server, cluster.namespace, time_from_now()
        )
        self._doubtful: set[ObjectKey] = set()
        self._lock = locked(self._journal.path)
        self._noting = threading.Lock()

    def __enter__(self) -> TemporaryObjects:
        self._lock.__enter__()
        return self

    def __exit__(self, *_: object) -> None:
        journal = self._journal
        try:
            if journal.things:
                self._on_text(tr("removing the created objects"))
            if journal.settings:
                self._on_text(tr("restoring the configuration"))
            self.left = undo(self.cluster, journal, doubtful=self._doubtful, on_text=self._on_text)
        finally:
            self._lock.__exit__(None, None, None)

    def name(self, word: str) -> str:
        """Return a name unique to this run, of at most 63 characters."""
        return f"ko-tui-{word[:40].rstrip('-.')}-{self.run}"

    def labels(self) -> dict[str, str]:
        """Return the labels of everything that this run creates, pods of a DaemonSet too."""
        return run_labels(self.run, self.operation)

    def change(self, settings: Sequence[ChangedSetting]) -> None:
        """Note settings in the journal, before they are changed. They are put back at the end. Safe for threads."""
        with self._noting:
            self._journal.settings += settings
            save(self._journal)

    def create(self, resource: Resource, body: JsonObject) -> KubeObject:
        """Note an object in the journal, then create it. It is removed at the end, even after an error here."""
        body = with_run_metadata(body, self.run, self.operation, self.until)
        body["metadata"]["namespace"] = namespace = self._journal.namespace
        key = ObjectKey(resource.plural, namespace, body["metadata"]["name"])
        self._journal.things.append(key)
        save(self._journal)
        self._on_text(tr("creating {name}", name=key))
        try:
            return self.cluster.source.create(resource, namespace, body)
        except ApiUnavailable:
            self._doubtful.add(key)  # it may have been made all the same, or be made any moment
            raise
