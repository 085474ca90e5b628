"""The saved real cluster, with failing pods of Kube-OVN put in."""

from typing import Any

import msgspec

from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.access.source import (
    EVENTS,
    ForbiddenError,
    Listing,
    PodRef,
    Resource,
)
from ko_tui.backend.model.checks import check_all
from ko_tui.backend.model.facts.clock import cluster_now
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.problem import Problem
from ko_tui.backend.network.control_plane import controller_log
from ko_tui.backend.network.control_plane.subject import Components
from ko_tui.backend.network.control_plane.workloads import component_pods
from ko_tui.util.escaping import utc_time
from tests.support.changed_rows import ChangedCluster
from tests.support.saved import uncached
from tests.unit.network.control_plane.given import findings_with

CONTROLLER = "kube-ovn-controller"
CNI = "kube-ovn-cni"
CRASHING = {"waiting": {"reason": "CrashLoopBackOff"}}


class Broken:
    """The real cluster with failed containers. ``requests`` has each read of a log or of events."""

    def __init__(self) -> None:
        self.changed = ChangedCluster()
        self.session = self.changed.session
        self.logs: dict[tuple[str, str, bool], str] = {}
        self.events: list[KubeObject] = []
        self.requests: list[object] = []
        source = uncached(self.session)
        self._saved_list = source.list
        source.logs, source.list = self._logs, self._list

    def ago(self, seconds: float) -> str:
        return utc_time(cluster_now(self.session) - seconds)

    def fail(
        self, component: str, log: str | None = "", number: int = 0, init: str = "", **fields: Any
    ) -> str:
        """Let a container crash, and return the name of its pod. ``fields`` replace those of its status."""
        pod = sorted(component_pods(self.session, component), key=lambda pod: pod.node)[number]
        name = init or pod.containers[0].name
        status = {"name": name, "restartCount": 7, "state": CRASHING, "lastState": self.ended()} | fields

        def edit(item: dict[str, Any]) -> None:
            item["status"]["initContainerStatuses" if init else "containerStatuses"] = [status]
            item["status"]["conditions"] = []
            item["metadata"]["creationTimestamp"] = self.ago(3600)

        self.changed.edit_object("Pod", pod.key, edit)
        if log is not None:
            self.logs[pod.name, name, "terminated" in status["lastState"]] = log
        return pod.name

    def ended(self, reason: str = "Error", ago: float = 20, ran: float = 30) -> dict[str, Any]:
        times = {"startedAt": self.ago(ago + ran), "finishedAt": self.ago(ago)}
        return {"terminated": {"reason": reason, "exitCode": 1, **times}}

    def warn(self, reason: str, message: str, ago: float = 10) -> None:
        event = {"reason": reason, "message": message, "metadata": {"creationTimestamp": self.ago(ago)}}
        self.events.append(msgspec.convert(event, KubeObject))

    def set_available(self, component: str, count: int) -> None:
        counts = {"availableReplicas": count, "readyReplicas": count}
        self.changed.edit_object(
            "Deployment", f"kube-system/{component}", lambda item: item["status"].update(counts)
        )

    def findings(self, *others: Problem, **parts: Any) -> list[Finding]:
        """Return the findings about the components, together with some other problems."""
        model = Model(self.session)
        return findings_with(model, [*check_all(model, Components).problems, *others], **parts)

    def _logs(self, pod: PodRef, *, previous: bool = False, timeout: float | None = None, **_: Any) -> bytes:
        if timeout != controller_log.TIMEOUT:  # every status reads the logs of the leaders
            self.requests.append(pod)
        if (pod.name, pod.container, previous) not in self.logs:
            raise ForbiddenError("pods/log is forbidden.")
        lines = self.logs[pod.name, pod.container, previous].splitlines(keepends=True)
        return "".join(f"2026-01-12T08:20:00.123456789Z {line}" for line in lines).encode()

    def _list(self, resource: Resource, **options: Any) -> Listing:
        if resource is not EVENTS:
            listing: Listing = self._saved_list(resource, **options)
            return listing
        self.requests.append(resource)
        return Listing(self.events)
