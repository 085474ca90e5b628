"""``ko-tui reload``: restart the components of Kube-OVN, one at a time."""

from collections.abc import Iterator, Sequence
from typing import Annotated, ClassVar

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.ko.reload.restart import ReloadStep, describe_reload, reload
from ko_tui.backend.commands.query import Frontend, Live, Need, Query, Result, Write, option
from ko_tui.texts.i18n import tr


class ReloadResult(Result, frozen=True):
    """What happened to each component. ``ok`` is None if one did not become ready."""

    steps: Sequence[ReloadStep]


class Reload(Query[ReloadResult], frozen=True):
    """Restart the components of Kube-OVN in order. Stops at the first that does not become ready."""

    seconds: Annotated[float, option("time limit for each component")] = 300.0

    output_formats: ClassVar = ()

    def needs(self) -> Iterator[Need]:
        yield Write(tr("reload restarts pods"))
        yield Live("reload")

    def execute(self, cluster: Cluster, cancel: Cancel, frontend: Frontend) -> ReloadResult:
        frontend.confirm(describe_reload(), target="kube-ovn")
        with frontend.interruptible(tr("stopping; restarts that have begun continue in the cluster")):
            steps = reload(cluster, on_text=frontend.note, cancel=cancel, seconds=self.seconds)
        is_complete = all(step.state in ("done", "absent") for step in steps)
        return ReloadResult(steps, ok=True if is_complete else None)
