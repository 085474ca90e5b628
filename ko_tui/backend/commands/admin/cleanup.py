"""``ko-tui cleanup``: list and remove what killed runs have left in the cluster."""

from collections.abc import Sequence
from typing import Annotated, Any, ClassVar

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.query import Frontend, Query, Result, option
from ko_tui.backend.commands.temporary.journal import RunJournal
from ko_tui.backend.commands.temporary.leftovers import find_leftovers, remove_leftovers
from ko_tui.texts.i18n import tr


class CleanupResult(Result, frozen=True):
    """The leftovers that were found. ``ok`` is False if they remain, None if a read or a removal failed."""

    found: Sequence[RunJournal]

    not_in_json: ClassVar = ("found",)
    also_in_json: ClassVar = ("leftovers",)

    @property
    def leftovers(self) -> list[dict[str, Any]]:
        return [leftover.to_json() for leftover in self.found]


class Cleanup(Query[CleanupResult], frozen=True):
    """List what interrupted runs of ko-tui left in the cluster. With --allow-write, remove it after confirmation.
    Exit status 1: leftovers remain; 3: a read or a removal failed."""

    busy: Annotated[bool, option("include objects that ko-tui on another machine may be using")] = False

    @property
    def streams(self) -> bool:
        return not self.json  # the list comes before the question

    def execute(self, cluster: Cluster, cancel: Cancel, frontend: Frontend) -> CleanupResult:
        leftovers = find_leftovers(cluster)
        if not leftovers:
            frontend.note(tr("no leftovers in the cluster"))
            return CleanupResult((), ok=True)
        if self.streams:
            frontend.emit(CleanupResult(leftovers, ok=False))
        ok = self._remove(cluster, leftovers, frontend)
        return CleanupResult(leftovers, ok=ok)

    def _remove(self, cluster: Cluster, leftovers: Sequence[RunJournal], frontend: Frontend) -> bool | None:
        """Remove the leftovers if that is allowed and confirmed, and return the ``ok`` of the result."""
        removable = [leftover for leftover in leftovers if self.busy or not leftover.busy]
        if not removable:
            frontend.note(tr("another machine may be using them; --busy removes them anyway"))
            return False
        if cluster.options.mode != "allow-write":
            frontend.note(tr("read-only mode: to remove it, run ko-tui --allow-write cleanup"))
            return False
        frontend.confirm(_describe_removal(removable), target="cleanup")
        problems = remove_leftovers(cluster, removable, on_text=frontend.note)
        for problem in problems:
            frontend.note(tr("left in the cluster: {problem}", problem=problem))
        if problems:
            return None
        frontend.note(tr("removed"))
        return True


def _describe_removal(leftovers: Sequence[RunJournal]) -> str:
    objects = [str(key) for leftover in leftovers for key in leftover.objects]
    return tr("Delete {objects}.", objects=objects)
