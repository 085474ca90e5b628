"""The settled states of the recordings of the real kube-ovn-controller, as saved clusters."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NamedTuple

import msgspec

from ko_tui.backend.access.cluster.label_selectors import parse_field_selector, parse_label_selector
from ko_tui.backend.access.kinds.registry import KINDS
from ko_tui.backend.access.kube.decoding import read_object
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.access.source import CRDS, Listing, NotFoundError, Resource, SourceInfo
from ko_tui.ovn.ovsdb.database import Database
from tests.support.recordings import Base, Object, Recording, State, Tables, load_crds

_decoded: dict[int, KubeObject] = {}  # by id(): recordings stay loaded, and share most objects
_base_databases: dict[int, Database] = {}


class SettledState(NamedTuple):
    """The ``objects`` by their kind's plural, and the ``northbound`` rows that the controller has written for them.

    ``complaints`` are the controller's errors and warning events.
    """

    name: str
    objects: Mapping[str, Sequence[KubeObject]]
    northbound: Database
    complaints: Sequence[str] = ()


class StateSource:
    """A settled state, as a saved cluster."""

    info = SourceInfo("snapshot", "recording", namespace="default")

    clock_ahead = 0.0

    def __init__(self, state: SettledState) -> None:
        self._state = state

    def list(
        self,
        resource: Resource,
        *,
        namespace: str | None = None,
        label_selector: str = "",
        field_selector: str = "",
        **_: Any,
    ) -> Listing:
        has_labels = parse_label_selector(label_selector)
        has_fields = parse_field_selector(field_selector)
        items = self._state.objects.get(resource.plural, ())
        return Listing(
            [
                item
                for item in items
                if namespace in (None, item.namespace) and has_labels(item) and has_fields(item)
            ]
        )

    def get(self, resource: Resource, namespace: str, name: str) -> KubeObject:
        for item in self._state.objects.get(resource.plural, ()):
            if (item.namespace, item.name) == (namespace, name):
                return item
        raise NotFoundError(f"{resource.plural} {namespace}/{name}")

    def database(self, name: str) -> Database:
        return self._state.northbound if name == "nb" else Database("OVN_Southbound", "", {})

    def close(self) -> None:
        """Do nothing."""


def settled_states(recording: Recording) -> tuple[SettledState, SettledState]:
    """Return the states before and after the step of a recording."""
    before = _base_database(recording.base).changed(_changes(recording.record["before"]["rows"]))
    after = before.changed(_changes(recording.record["after"]["rows"]))
    setup_errors = [line for line in recording.setup_log if line[:1] in "WEF"]
    return (
        SettledState(f"{recording!r} (before)", _objects(recording, recording.before), before, setup_errors),
        SettledState(repr(recording), _objects(recording, recording.after), after, _complaints(recording)),
    )


def _complaints(recording: Recording) -> list[str]:
    status, output = recording.kubectl
    warnings = [event["message"] for event in recording.events if event["type"] == "Warning"]
    warnings += [line for line in recording.log if "not support" in line]  # some are logged as information
    return [*recording.log_errors, *warnings, *([output] if status else [])]


def _objects(recording: Recording, state: State) -> dict[str, list[KubeObject]]:
    objects = {CRDS.plural: [_object(crd) for crd in load_crds(recording.base.release)]}
    for item in sorted(state.objects.values(), key=lambda item: _object(item).key):
        objects.setdefault(_plural(item["kind"]), []).append(_object(item))
    return objects


def _object(item: Object) -> KubeObject:
    if id(item) not in _decoded:
        _decoded[id(item)] = read_object(msgspec.json.encode(item), "replay")
    return _decoded[id(item)]


def _plural(kind: str) -> str:
    if kind in KINDS:
        return KINDS[kind].resource.plural
    irregular = {"NetworkAttachmentDefinition": "network-attachment-definitions", "Endpoints": "endpoints"}
    return irregular.get(kind, f"{kind.lower()}s")


def _base_database(base: Base) -> Database:
    if id(base) not in _base_databases:
        empty = Database("", "", {}).converted(base.schema)
        _base_databases[id(base)] = empty.changed(_changes(base.state.rows))
    return _base_databases[id(base)]


def _changes(tables: Tables) -> Iterator[tuple[str, str, Any]]:
    return ((table, uuid, row) for table, rows in tables.items() for uuid, row in rows.items())
