"""The objects of a recorded state as a saved cluster, for checks that read no rows."""

from collections.abc import Iterable
from functools import cache
from typing import Any, NoReturn, cast

import msgspec

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.object_list import ObjectList, ObjectScope
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.cluster.question import question
from ko_tui.backend.access.kinds.events import Event
from ko_tui.backend.access.kinds.registry import KINDS
from ko_tui.backend.access.kube.decoding import read_object
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.access.source import (
    Listing,
    NotFoundError,
    NotInSnapshotError,
    Resource,
    Source,
    SourceInfo,
)
from ko_tui.backend.model.budget import Budget
from ko_tui.backend.model.checks import CheckResult, check_all
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.findings import cluster_findings
from ko_tui.backend.model.model import Model
from ko_tui.backend.network.objects.events import WarnedObject
from ko_tui.backend.network.objects.subject import (
    ObjectAddresses,
    ObjectInCluster,
    ObjectReferences,
    ObjectSettings,
    ObjectStatus,
)
from ko_tui.backend.network.services.health_checks import HealthChecks
from ko_tui.backend.network.subnets.refusals.subject import PendingPod
from tests.support.recordings import FOLDER, Object, Recording, load_recordings

LATER = "2099-01-01T00:00:00Z"  # by then, every recorded state has lasted for long
_RESOURCES = {kind.kind: kind.resource for kind in (*KINDS.values(), Event)}
_decoded: dict[int, tuple[Object, KubeObject]] = {}  # by id(): states share most objects


class ObjectSource:
    """A source that has only objects. ``requests`` has the plural of each list."""

    clock_ahead = 0.0

    def __init__(self, objects: Iterable[Object], taken_at: str = LATER) -> None:
        self.info = SourceInfo("snapshot", "recording", taken_at=taken_at)
        self.requests: list[str] = []
        self.replace(objects)

    def replace(self, objects: Iterable[Object]) -> None:
        """Replace all objects."""
        self._objects: dict[Resource | None, list[KubeObject]] = {}
        for item in objects:
            if id(item) not in _decoded:
                _decoded[id(item)] = (item, read_object(msgspec.json.encode(item), "replay"))
            self._objects.setdefault(_RESOURCES.get(item["kind"]), []).append(_decoded[id(item)][1])

    def list(self, resource: Resource, **options: Any) -> Listing:
        self.requests.append(resource.plural)
        selectors = (options.get("label_selector", ""), options.get("field_selector", ""))
        objects = ObjectList(ObjectScope(resource), Listing(self._objects.get(resource, [])))
        return objects.select(ObjectScope(resource, options.get("namespace"), *selectors))

    def database(self, *_: object, **__: object) -> NoReturn:
        raise NotInSnapshotError("not recorded")

    exec = logs = database

    def get(self, resource: Resource, namespace: str, name: str) -> KubeObject:
        for item in self._objects.get(resource, ()):
            if (item.namespace, item.name) == (namespace, name):
                return item
        raise NotFoundError(name)


def cluster_of(source: ObjectSource) -> Cluster:
    """Return the cluster of a source."""
    return Cluster(cast(Source, source), SessionOptions())


def check_objects(model: Model) -> CheckResult:
    """Run the checks of a status that read only objects."""
    with question():
        return check_all(
            model,
            ObjectStatus,
            ObjectReferences,
            ObjectSettings,
            ObjectAddresses,
            ObjectInCluster,
            HealthChecks,
            WarnedObject,
            PendingPod,
        )


def object_findings(objects: Iterable[Object]) -> list[Finding]:
    """Return the findings of a status that come from objects alone."""
    result = check_objects(Model(cluster_of(ObjectSource(objects)), budget=Budget()))
    return cluster_findings(result.problems, result.causes, "kube-system")


@cache
def stuck_objects() -> dict[str, Recording]:
    """Return the recordings of objects that are stuck or refer to what does not exist, by case."""
    return {recording.case: recording for recording in load_recordings("1.16.2", folder=FOLDER / "states")}
