"""The objects of a recorded state as a saved cluster, for checks that read no rows."""

from __future__ import annotations

from collections.abc import Iterable
from functools import cache
from typing import Any, cast

import msgspec

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.object_list import ObjectList, ObjectScope
from ko_tui.backend.cluster.options import SessionOptions
from ko_tui.backend.finding import Finding
from ko_tui.backend.kinds.events import Event
from ko_tui.backend.kinds.registry import KINDS
from ko_tui.backend.kube.decoding import read_object
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.source import Listing, NotFoundError, Resource, Source, SourceInfo
from ko_tui.backend.status import object_rules
from ko_tui.backend.status.custom_resources import add_objects
from ko_tui.backend.status.model import Health
from ko_tui.backend.status.object_states.collect import add_object_states
from tests.recordings import FOLDER, Object, Recording, load_recordings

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

    def get(self, resource: Resource, namespace: str, name: str) -> KubeObject:
        for item in self._objects.get(resource, ()):
            if (item.namespace, item.name) == (namespace, name):
                return item
        raise NotFoundError(name)


def cluster_of(source: ObjectSource) -> Cluster:
    """Return the cluster of a source."""
    return Cluster(cast(Source, source), SessionOptions())


def object_findings(objects: Iterable[Object]) -> list[Finding]:
    """Return the findings of a status that come from objects alone."""
    cluster, health = cluster_of(ObjectSource(objects)), Health(0.0)
    add_objects(cluster, health)
    add_object_states(cluster, health)
    rules = (object_rules.check_faults, object_rules.check_unready_nat, object_rules.check_unready_objects)
    return [finding for rule in rules for finding in rule(health)]


@cache
def stuck_objects() -> dict[str, Recording]:
    """Return the recordings of objects that are stuck or refer to what does not exist, by case."""
    return {recording.case: recording for recording in load_recordings("1.16", folder=FOLDER / "states")}
