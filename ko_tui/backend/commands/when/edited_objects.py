"""Name the object that was edited, where OVN only shows that a policy or a Service gained or lost a pod, or a pod left.

The evidence is in the objects as they are now: the times of their field managers, and of a pod's Ready condition.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from datetime import datetime

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.object_cache import whole_object
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.registry import KINDS
from ko_tui.backend.access.kinds.services import Service
from ko_tui.backend.access.kinds.workloads import Workload
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.commands.when.cause import TERMINATION_SECONDS, with_pods_first
from ko_tui.backend.model.database_log.changes import last_writes
from ko_tui.backend.model.database_log.log import PROPAGATION_SECONDS
from ko_tui.backend.model.database_log.past_state import CLOCK_TOLERANCE
from ko_tui.backend.model.unread import read_or
from ko_tui.ovn.explain.changes.northbound import ObjectChange, PossibleCause
from ko_tui.ovn.explain.objects import describe_object
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.texts.i18n import tr
from ko_tui.util.regex import regex

_MAX_PODS = 5  # of a Service, that are read and named
_NAME_LABEL = "kubernetes.io/metadata.name"  # every namespace has it
_STATEFUL_SET_POD = regex(r"(.+)-(\d+)")
_DEPLOYMENT_POD = regex(r"(.+)-[a-z0-9]{6,10}-[a-z0-9]{5}")  # the hash of the template, and a random suffix


class EditedObjects:
    """Finds the edits behind changes. It reads each object once; read errors are ignored."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._objects: dict[tuple[str, str], KubeObject | None] = {}

    def name(self, cause: PossibleCause, changes: Sequence[PossibleCause]) -> list[ObjectChange]:
        """Return what to name for a cause, the edited object first. ``changes`` are those around it."""
        if edits := self._selection_edits(cause):
            return edits
        named = with_pods_first(cause, changes)
        if scalings := list(self._scalings(named)):
            return [*scalings, *named]
        if len(named) > 1 or not _only_loses_backends(cause):
            return named
        if pods := list(self._pod_changes(cause)):
            return [*pods, cause]
        backends = tr("its endpoints were {pods}", pods=sorted(cause.removed_backends))
        return [replace(cause, parts=[*cause.parts, backends])] if cause.removed_vips else named

    def _selection_edits(self, cause: PossibleCause) -> list[ObjectChange]:
        """Return the changes to name if only one of a policy, the pod that it gained or lost, and that pod's
        namespace was edited then."""
        if cause.selection is None:
            return []
        pod = cause.selection.pod
        edits = [
            (reference, item, writer)
            for reference in (cause.object, pod, ObjectRef("Namespace", pod.namespace))
            if (item := self._read(reference)) and (writer := _editor(reference, item, cause))
        ]
        if len(edits) != 1:
            return []
        reference, item, writer = edits[0]
        if reference == cause.object:
            return [replace(cause, parts=[tr("edited"), *cause.parts], writer=writer)]
        if not (_is_unedited(self._read(cause.object), cause) or _has_first_spec(self._read(cause.object))):
            return []  # a later write of the policy may hide an edit
        edit = _object_change(reference, [tr("edited"), _describe_labels(item)], cause)
        return [replace(edit, writer=writer), cause]

    def _scalings(self, changes: Sequence[ObjectChange]) -> Iterator[ObjectChange]:
        """Yield a change for each workload whose scaling deleted one of the pods among ``changes``."""
        deletions = [change for change in changes if change.existence < 0 and change.object.kind == "Pod"]
        scaled: dict[str, ObjectChange] = {}
        for deletion in deletions[:_MAX_PODS]:
            for reference, ordinal in _possible_owners(deletion.object):
                workload = self._read(reference)
                if workload and _was_scaled_down(workload, ordinal, deletion):
                    text = tr("scaled to {replicas}", replicas=Workload(workload).spec.replicas)
                    earliest = min(changes, key=lambda change: change.time)
                    scaled[describe_object(reference)] = _object_change(reference, [text], earliest)
        yield from scaled.values()

    def _pod_changes(self, cause: PossibleCause) -> Iterator[ObjectChange]:
        """Yield a change for each pod that shows why it left a Service."""
        for path in sorted(cause.removed_backends):
            namespace, _, name = path.partition("/")
            reference = ObjectRef("Pod", name, namespace=namespace)
            pod = self._read(reference)
            if pod and (reason := self._why_left(Pod(pod), cause)):
                yield _object_change(reference, [reason], cause)

    def _why_left(self, pod: Pod, cause: PossibleCause) -> str:
        ready = pod.condition("Ready")
        ready_since = _seconds(ready.since) if ready else None
        if ready and not ready.is_true and ready_since and _led_to(ready_since, cause):
            return tr("no longer ready")
        service = self._read(cause.object) if cause.object.kind == "Service" else None
        if service is None or not _is_unedited(service, cause):
            return ""
        was_ready = ready and ready.is_true and ready_since and ready_since < cause.started
        is_selected = Service(service).selector.items() <= pod.labels.items()
        if not is_selected and (was_ready or _writer(pod.raw, cause)):
            return tr(
                "its labels no longer match the selector of {service}", service=describe_object(cause.object)
            )
        return ""

    def _read(self, reference: ObjectRef) -> KubeObject | None:
        key = (reference.kind, reference.path)
        if key not in self._objects:
            self._objects[key] = read_or(
                None,
                whole_object,
                self._cluster.source,
                KINDS[reference.kind].resource,
                reference.namespace,
                reference.name,
            )
        return self._objects[key]


def _object_change(reference: ObjectRef, parts: list[str], effect: ObjectChange) -> ObjectChange:
    """Return the change of an object that has no rows of its own, at the time of its effect."""
    return ObjectChange(0, 0, effect.time, reference, [], parts=parts, started=effect.started)


def _describe_labels(item: KubeObject) -> str:
    labels = [f"{key}={value}" for key, value in sorted(item.labels.items()) if key != _NAME_LABEL]
    return tr("its labels are now {labels}", labels=labels) if labels else tr("it now has no labels")


def _possible_owners(pod: ObjectRef) -> Iterator[tuple[ObjectRef, int]]:
    """Yield each workload that gives its pods such a name, with the ordinal of the pod; 0 for a Deployment."""
    if match := _STATEFUL_SET_POD.fullmatch(pod.name):
        yield ObjectRef("StatefulSet", match[1], namespace=pod.namespace), int(match[2])
    if match := _DEPLOYMENT_POD.fullmatch(pod.name):
        yield ObjectRef("Deployment", match[1], namespace=pod.namespace), 0


def _was_scaled_down(workload: KubeObject, ordinal: int, deletion: ObjectChange) -> bool:
    """Return whether a workload no longer wants a pod, and was last written when that pod was deleted.

    Its status counts too: the entry for ``kubectl scale`` has no time.
    """
    spec = Workload(workload).spec
    times = (_seconds(entry.time) for entry in workload.metadata.managed_fields)
    last = max(filter(None, times), default=0.0)
    is_unwanted = spec.replicas is not None and spec.replicas <= ordinal - spec.ordinals.start
    return is_unwanted and abs(last - deletion.time) <= TERMINATION_SECONDS


def _has_first_spec(item: KubeObject | None) -> bool:
    return item is not None and item.metadata.generation == 1


def _editor(reference: ObjectRef, item: KubeObject, change: ObjectChange) -> str:
    """Return the field manager that edited an object just before a change; "" if none did, or it only created it."""
    is_policy = reference.kind.endswith("NetworkPolicy")
    created = _seconds(item.metadata.creation_timestamp)
    if is_policy and _has_first_spec(item):
        return ""
    edits = ((time, manager) for time, manager in last_writes(item) if is_policy or time != created)
    return next((manager for time, manager in edits if _led_to(time, change)), "")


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


def _is_unedited(item: KubeObject | None, change: ObjectChange) -> bool:
    """Return whether the field managers of an object show that it was last written well before a change."""
    writes = last_writes(item) if item else []
    return bool(writes) and max(writes)[0] < change.started - PROPAGATION_SECONDS


def _led_to(time: float, change: ObjectChange) -> bool:
    return change.started - PROPAGATION_SECONDS <= time <= change.time + CLOCK_TOLERANCE


def _seconds(timestamp: str) -> float | None:
    try:
        return datetime.fromisoformat(timestamp).timestamp()
    except ValueError:
        return None
