"""Name the object that was edited, where OVN only shows that a policy or a Service gained or lost a pod.

The evidence is in the objects as they are now: the times of their field managers, and of a pod's Ready condition.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from datetime import datetime

from msgspec.structs import replace

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.kinds import KINDS
from ko_tui.backend.cluster.object_cache import whole_object
from ko_tui.backend.database_log.changes import last_writes
from ko_tui.backend.database_log.log import PROPAGATION_SECONDS
from ko_tui.backend.history.cause import with_pods_first
from ko_tui.backend.history.past_state import CLOCK_TOLERANCE
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.views import Pod, Service
from ko_tui.errors import KoError
from ko_tui.i18n import tr
from ko_tui.ovn.explain.changes import ObjectChange, PossibleCause
from ko_tui.ovn.explain.objects import describe_object
from ko_tui.ovn.object_ref import ObjectRef

_MAX_PODS = 5  # of a Service, that are read and named


class EditedObjects:
    """Finds the edits behind changes. It reads each object once; read errors are ignored."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._objects: dict[tuple[str, str], KubeObject | None] = {}

    def name(self, cause: PossibleCause, changes: Sequence[PossibleCause]) -> list[ObjectChange]:
        """Return what to name for a cause, the edited object first. ``changes`` are those around it."""
        if edit := self._policy_edit(cause):
            return [edit]
        named = with_pods_first(cause, changes)
        if len(named) > 1 or not _only_loses_backends(cause):
            return named
        if pods := list(self._pod_changes(cause)):
            return [*pods, cause]
        backends = tr("its endpoints were {pods}", pods=sorted(cause.removed_backends))
        return [replace(cause, parts=[*cause.parts, backends])] if cause.removed_vips else named

    def _policy_edit(self, cause: PossibleCause) -> ObjectChange | None:
        """Return the change of a policy that was edited when it gained or lost a pod, unless the pod was too."""
        policy = self._read(cause.object) if cause.selection else None
        if cause.selection is None or policy is None or policy.metadata.generation < 2:
            return None
        pod = cause.selection.pod
        labelled = map(self._read, (pod, ObjectRef("Namespace", pod.namespace)))
        writer = _writer(policy, cause)
        if not writer or any(item and _writer(item, cause) for item in labelled):
            return None
        return replace(cause, parts=[tr("edited"), *cause.parts], writer=writer)

    def _pod_changes(self, cause: PossibleCause) -> Iterator[ObjectChange]:
        """Yield a change for each pod that shows why it left a Service."""
        for path in sorted(cause.removed_backends):
            namespace, _, name = path.partition("/")
            reference = ObjectRef("Pod", name, namespace=namespace)
            pod = self._read(reference)
            if pod and (reason := self._why_left(Pod(pod), cause)):
                yield ObjectChange(0, 0, cause.time, reference, [], parts=[reason], started=cause.started)

    def _why_left(self, pod: Pod, cause: PossibleCause) -> str:
        ready = pod.condition("Ready")
        ready_since = _seconds(ready.since) if ready else None
        if ready and not ready.is_true and ready_since and _led_to(ready_since, cause):
            return tr("no longer ready")
        service = self._read(cause.object) if cause.object.kind == "Service" else None
        if service is None or not _is_unedited(service, cause):
            return ""
        was_ready = ready and ready.is_true and ready_since and ready_since < cause.started
        is_selected = Service(service).selector.items() <= pod.raw.labels.items()
        if not is_selected and (was_ready or _writer(pod.raw, cause)):
            return tr(
                "its labels no longer match the selector of {service}", service=describe_object(cause.object)
            )
        return ""

    def _read(self, reference: ObjectRef) -> KubeObject | None:
        key = (reference.kind, reference.path)
        if key not in self._objects:
            try:
                self._objects[key] = whole_object(
                    self._cluster.source, KINDS[reference.kind], reference.namespace, reference.name
                )
            except KoError:
                self._objects[key] = None
        return self._objects[key]


def _only_loses_backends(cause: PossibleCause) -> bool:
    """Return whether the controller removed a few pods from a load balancer, and added none."""
    is_named = bool(cause.object.namespace) or cause.object.kind != "Service"  # else it was deleted
    return (
        is_named
        and not (cause.commands or cause.adds_backends)
        and 0 < len(cause.removed_backends) <= _MAX_PODS
    )


def _writer(item: KubeObject, change: ObjectChange) -> str:
    """Return the field manager that wrote an object just before a change; "" if none did."""
    return next((manager for time, manager in last_writes(item) if _led_to(time, change)), "")


def _is_unedited(item: KubeObject, change: ObjectChange) -> bool:
    """Return whether the field managers of an object show that it was last written well before a change."""
    writes = last_writes(item)
    return bool(writes) and max(writes)[0] < change.started - PROPAGATION_SECONDS


def _led_to(time: float, change: ObjectChange) -> bool:
    return change.started - PROPAGATION_SECONDS <= time <= change.time + CLOCK_TOLERANCE


def _seconds(timestamp: str) -> float | None:
    try:
        return datetime.fromisoformat(timestamp).timestamp()
    except ValueError:
        return None
