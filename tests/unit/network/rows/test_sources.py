"""The lists that a comparison requests."""

from types import SimpleNamespace
from typing import Any

from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.progress import tracking
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.model.changes import list_kind
from ko_tui.backend.model.finding import quiet
from ko_tui.backend.model.slow_reads import list_in_parallel


def test_the_lists_end_with_their_task() -> None:
    cancels = []

    def request(*_: object, cancel: Cancel | None = None, **__: object) -> object:
        cancels.append(cancel)
        return SimpleNamespace(complete=True, items=())

    cluster: Any = SimpleNamespace(live=True, source=SimpleNamespace(list=request))
    task = Cancel()
    with tracking(task, quiet):
        list_kind(cluster, Pod)
        list_in_parallel(cluster, ["Pod"])
    assert cancels == [task, task]
