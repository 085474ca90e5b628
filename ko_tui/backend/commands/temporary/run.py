"""Create objects for the duration of a ``with`` block.

``with TemporaryObjects(cluster, "diagnose") as objects`` undoes everything at the end, even after an error. If the
process is killed, ``leftovers.py`` finds what remains.
"""

import secrets

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.access.source import (
    ApiUnavailableError,
    JsonObject,
    Resource,
)
from ko_tui.backend.commands.temporary.journal import (
    ObjectKey,
    RunJournal,
    save,
)
from ko_tui.backend.commands.temporary.manifests import (
    run_labels,
    time_from_now,
    with_run_metadata,
)
from ko_tui.backend.commands.temporary.undo import undo
from ko_tui.backend.model.finding import OnText, quiet
from ko_tui.errors import PolicyRefusal, UsageError
from ko_tui.texts.i18n import tr
from ko_tui.util.files import locked
from ko_tui.util.lazy_imports import preload


def require_write_access(cluster: Cluster, what: str) -> None:
    """Raise PolicyRefusal without --allow-write, and UsageError on a saved cluster. ``what`` begins the message."""
    if cluster.options.mode != "allow-write":
        raise PolicyRefusal(
            tr("{problem}, but ko-tui is read-only.", problem=what), tr("Start it with --allow-write.")
        )
    if not cluster.live:
        raise UsageError(
            tr("{problem}, but this is a snapshot.", problem=what),
            tr("Specify a live cluster with --context."),
        )


class TemporaryObjects:
    """One run that creates objects in the namespace of Kube-OVN. Afterwards, ``left`` lists what was not undone.

    ``seconds`` is the time limit of the run: until then, other machines treat it as in progress.
    """

    def __init__(
        self, cluster: Cluster, operation: str, *, seconds: float = 3600.0, on_text: OnText = quiet
    ) -> None:
        require_write_access(cluster, tr("{operation} creates objects in the cluster", operation=operation))
        self.cluster = cluster
        self.operation = operation
        self.run = secrets.token_hex(4)
        self.until = time_from_now(seconds)
        self.left: list[str] = []
        self._on_text = on_text
        self._journal = RunJournal(
            self.run, operation, cluster.info.label, cluster.info.server, cluster.namespace, time_from_now()
        )
        self._doubtful: set[ObjectKey] = set()
        self._file_lock = locked(self._journal.path)

    def __enter__(self) -> TemporaryObjects:
        preload(__name__)  # the removal must not depend on an import
        self._file_lock.__enter__()
        return self

    def __exit__(self, *_: object) -> None:
        try:
            if self._journal.objects:
                self._on_text(tr("removing the created objects"))
            self.left = undo(self.cluster, self._journal, doubtful=self._doubtful, on_text=self._on_text)
        finally:
            self._file_lock.__exit__(None, None, None)

    def name(self, purpose: str) -> str:
        """Return an object name of at most 63 characters that is unique to this run."""
        return f"ko-tui-{purpose[:40].rstrip('-.')}-{self.run}"

    def labels(self) -> dict[str, str]:
        """Return the labels of everything that this run creates."""
        return run_labels(self.run, self.operation)

    def create(self, resource: Resource, manifest: JsonObject) -> KubeObject:
        """Write an object to the journal, then create it. It is removed at the end, even if this raises an error."""
        namespace = self._journal.namespace
        manifest = with_run_metadata(manifest, self.run, self.operation, self.until)
        manifest["metadata"]["namespace"] = namespace
        key = ObjectKey(resource.plural, namespace, manifest["metadata"]["name"])
        self._journal.objects.append(key)
        save(self._journal)
        self._on_text(tr("creating {name}", name=key))
        try:
            return self.cluster.create(resource, namespace, manifest)
        except ApiUnavailableError, KeyboardInterrupt:
            self._doubtful.add(key)  # The request may have arrived, or may still arrive.
            raise
