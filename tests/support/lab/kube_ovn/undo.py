"""Bring a lab back to its base after a case."""

import contextlib
import copy

from tests.support.lab.api.status import ApiError
from tests.support.lab.api.store import Object, at
from tests.support.lab.kube_ovn.containers import part_of
from tests.support.lab.kube_ovn.lab import QUIET_AFTER_RETRY, ControllerLab
from tests.support.recordings import State, Tables, flat_rows

_ROUNDS = 4
_FOLLOWING_KINDS = frozenset(
    {"Event", "EndpointSlice", "Endpoints", "ReplicaSet"}
)  # they follow other objects
# Objects are created in this order, others after them, and deleted in the opposite one.
_ORDER = [
    "Namespace",
    "Node",
    "ProviderNetwork",
    "Vlan",
    "Vpc",
    "Subnet",
    "SecurityGroup",
    "IPPool",
    "Vip",
    "OvnEip",
]


def undo(lab: ControllerLab, base: State, quiet: float) -> list[str]:
    """Restore the objects, and then any rows that the controller left changed. Return the keys that still differ."""
    for attempt in range(_ROUNDS):
        keys = _differing_keys(lab, base)
        if attempt and (not keys or are_replaced_pods(lab, base, keys)):
            break
        _restore_objects(lab, base, keys, is_forced=attempt > 0)
        lab.settle(QUIET_AFTER_RETRY if attempt else quiet, 20)
    if keys := _differing_keys(lab, base):
        return keys
    schema = lab.cluster.northbound_schema()
    if flat_rows(lab.cluster.northbound_rows(), schema) != flat_rows(base.rows, schema):
        lab.settle(QUIET_AFTER_RETRY, 20)
        lab.cluster.transact(_restoring_operations(lab.cluster.northbound_rows(), base.rows))
        lab.settle(quiet, 20)
    return []


def are_replaced_pods(lab: ControllerLab, base: State, keys: list[str]) -> bool:
    """Return whether the objects that differ only show that a Deployment has new pods, as many as it had."""
    items = [base.objects.get(key) or lab.objects.get(key) for key in keys]
    if not all(item and _is_generated(item) and not at(item, "metadata.deletionTimestamp") for item in items):
        return False
    gone = [key for key in keys if lab.objects.get(key) is None]
    new = [key for key in keys if key not in base.objects]
    return len(gone) == len(new) == len(keys) / 2


def _differing_keys(lab: ControllerLab, base: State) -> list[str]:
    current = lab.objects.everything()
    items = base.objects | current
    keys = [
        key
        for key, item in items.items()
        if not _follows(item, key in base.objects)
        and _intent(current.get(key)) != _intent(base.objects.get(key))
    ]
    return sorted(keys, key=lambda key: (_rank(items[key]["kind"]), key))


def _follows(item: Object, is_in_base: bool) -> bool:
    """Return whether another object decides what becomes of this one."""
    if item["kind"] in ("Endpoints", "EndpointSlice"):
        return is_in_base or bool(at(item, "metadata.ownerReferences"))
    return item["kind"] in _FOLLOWING_KINDS or bool(part_of(at(item, "spec.template") or item))


def _rank(kind: str) -> int:
    return _ORDER.index(kind) if kind in _ORDER else len(_ORDER)


def _intent(item: Object | None) -> object:
    if item is None:
        return None
    annotations = dict(at(item, "metadata.annotations") or {})
    annotations.pop("deployment.kubernetes.io/revision", None)
    paths = ("metadata.labels", "metadata.deletionTimestamp", "spec", "data")
    return annotations, *(at(item, path) or None for path in paths)


def _restore_objects(lab: ControllerLab, base: State, keys: list[str], *, is_forced: bool) -> None:
    """Put back the objects of the base, and delete others. Those that a controller makes are left to it at first."""
    for key in keys:
        wanted, current = base.objects.get(key), lab.objects.get(key)
        with contextlib.suppress(ApiError):
            if wanted and current:
                _replace(lab, current, wanted)
            elif wanted and not _is_generated(wanted):
                lab.client.create(_as_new(wanted))
    for key in reversed(keys):
        current = lab.objects.get(key)
        if current and key not in base.objects and (is_forced or not _is_generated(current)):
            with contextlib.suppress(ApiError):
                _delete(lab, current)


def _is_generated(item: Object) -> bool:
    return item["kind"] == "IP" or (item["kind"] == "Pod" and bool(at(item, "metadata.ownerReferences")))


def _replace(lab: ControllerLab, current: Object, wanted: Object) -> None:
    metadata = current["metadata"] | {key: wanted["metadata"].get(key) for key in ("labels", "annotations")}
    del metadata["resourceVersion"]
    latest = lab.client.request("GET", lab.client.path_of(current))["metadata"]["resourceVersion"]
    body = wanted | {"metadata": metadata | {"resourceVersion": latest}}
    try:
        lab.client.request("PUT", lab.client.path_of(current), body)
    except ApiError as error:
        if error.code != 422:
            raise
        lab.client.delete(current)  # a field is immutable: the next round creates the object


def _delete(lab: ControllerLab, item: Object) -> None:
    """Delete an object. A namespace is finalized at once: its controller would wait 5 s, and its objects go anyway."""
    lab.client.delete(item)
    if item["kind"] == "Namespace":
        name = item["metadata"]["name"]
        empty = {
            "apiVersion": "v1",
            "kind": "Namespace",
            "metadata": {"name": name},
            "spec": {"finalizers": []},
        }
        objects = lab.objects.everything().values()
        if not any(at(other, "metadata.namespace") == name and other["kind"] != "Event" for other in objects):
            lab.client.request("PUT", f"{lab.client.path_of(item)}/finalize", empty)


def _as_new(item: Object) -> Object:
    """Return an object to create. A pod asks for the addresses that it had."""
    new = copy.deepcopy({key: value for key, value in item.items() if key != "status"})
    metadata = new["metadata"]
    new["metadata"] = {
        key: metadata[key] for key in ("name", "namespace", "labels", "annotations") if key in metadata
    }
    for key in list(metadata.get("annotations", ())):
        if key.endswith((".kubernetes.io/allocated", ".kubernetes.io/routed")):
            del metadata["annotations"][key]
    return new


def _restoring_operations(current: Tables, wanted: Tables) -> list[Object]:
    operations: list[Object] = []
    for table in {*current, *wanted}:
        have, want = current.get(table, {}), wanted.get(table, {})
        for uuid in {*have, *want}:
            target = {"table": table, "where": [["_uuid", "==", ["uuid", uuid]]]}
            if uuid not in want:
                operations.append({"op": "delete", **target})
            elif uuid not in have:
                operations.append({"op": "insert", "table": table, "uuid": uuid, "row": want[uuid]})
            elif have[uuid] != want[uuid]:
                emptied = {column: _empty_like(value) for column, value in have[uuid].items()}
                operations.append({"op": "update", **target, "row": emptied | want[uuid]})
    return operations


def _empty_like(value: object) -> object:
    return ["map", []] if isinstance(value, list) and value[0] == "map" else ["set", []]
