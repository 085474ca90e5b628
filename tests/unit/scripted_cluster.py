"""A live source whose commands are answered by a function, for tests of what is sent and how often."""

from collections.abc import Callable, Sequence
from typing import Any

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.guard.modes import Mode
from ko_tui.backend.access.source import ExecResult, PodRef
from tests.integration.screens.recorded import Recorded

Script = Callable[[tuple[str, ...]], ExecResult | None]


class Scripted(Recorded):
    """``script`` returns the result of a command, or None for the recorded one."""

    def __init__(self, script: Script) -> None:
        super().__init__()
        self._script = script

    def exec(self, pod: PodRef, argv: Sequence[str], **options: Any) -> ExecResult:  # type: ignore[override]
        recorded = super().exec(pod, argv, **options)
        return self._script(tuple(argv)) or recorded

    def count(self, word: str) -> int:
        """Return how many of the commands that were sent have this word."""
        return sum(word in argv for argv in self.ran)


def scripted(script: Script = lambda _: None, mode: Mode = "read-only") -> tuple[Cluster, Scripted]:
    """Return a session on a scripted source, and that source."""
    source: Any = Scripted(script)
    return Cluster(source, SessionOptions(namespace="kube-system", mode=mode)), source
