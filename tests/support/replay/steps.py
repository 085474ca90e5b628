"""Turn a recording into the objects and databases that what-if reads."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import msgspec

from ko_tui.backend.access.kinds.registry import KINDS
from ko_tui.backend.access.kube.decoding import read_object
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.access.source import CRDS
from ko_tui.ovn.ovsdb.database import Database
from tests.support.recordings import Base, Object, Recording, State, Tables, load_crds
from tests.support.replay.replay import Step

_decoded: dict[int, KubeObject] = {}  # by id(): recordings stay loaded, and share most objects
_base_databases: dict[int, Database] = {}


def step_of(recording: Recording) -> Step:
    """Return the step of a recording."""
    old_database = _base_database(recording.base).changed(_changes(recording.record["before"]["rows"]))
    status, output = recording.kubectl
    is_missing = recording.verb == "delete" and "(NotFound)" in output
    warnings = [event["message"] for event in recording.events if event["type"] == "Warning"]
    warnings += [line for line in recording.log if "not support" in line]  # some are logged as information
    return Step(
        repr(recording),
        recording.manifests,
        recording.verb == "delete",
        _objects(recording, recording.before),
        old_database,
        old_database.changed(_changes(recording.record["after"]["rows"])),
        list(_new_pods(recording)),
        api_error=output if status and not is_missing else "",
        complaints=[*recording.log_errors, *warnings, *([output] if status else [])],
    )


def settled_states(recording: Recording) -> tuple[Step, Step]:
    """Return the states before and after a step. Each is the ``objects`` and the database ``before`` of a Step."""
    step = step_of(recording)
    setup_errors = [line for line in recording.setup_log if line[:1] in "WEF"]
    return (
        step._replace(name=f"{step.name} (before)", complaints=setup_errors),
        step._replace(objects=_objects(recording, recording.after), before=step.after),
    )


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


def _new_pods(recording: Recording) -> Iterator[KubeObject]:
    for key, item in recording.record["after"]["objects"].items():
        old = recording.before.objects.get(key)
        if (
            item
            and item["kind"] == "Pod"
            and (old is None or _object(old).metadata.uid != _object(item).metadata.uid)
        ):
            yield _object(item)


def _base_database(base: Base) -> Database:
    if id(base) not in _base_databases:
        empty = Database("", "", {}).converted(base.schema)
        _base_databases[id(base)] = empty.changed(_changes(base.state.rows))
    return _base_databases[id(base)]


def _changes(tables: Tables) -> Iterator[tuple[str, str, Any]]:
    return ((table, uuid, row) for table, rows in tables.items() for uuid, row in rows.items())
