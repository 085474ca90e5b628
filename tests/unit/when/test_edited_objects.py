"""``when`` names the object that was edited, as far as the objects show it."""

from __future__ import annotations

import json
from typing import Any
from unittest.mock import Mock

import pytest

from ko_tui.backend.access.kube.decoding import read_object
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.access.source import NotFoundError, Resource
from ko_tui.backend.commands.when.edited_objects import EditedObjects
from ko_tui.ovn.explain.changes.northbound import ObjectChange, PossibleCause
from ko_tui.ovn.explain.changes.pod_selection import PodSelection
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.util.escaping import utc_time

THEN = 1_798_000_000.0
EARLIER, LATER = THEN - 600, THEN + 600
POD = ObjectRef("Pod", "api", namespace="shop")


def change(kind: str, name: str, **fields: Any) -> PossibleCause:
    reference = ObjectRef(kind, name, namespace="shop")
    return PossibleCause(1, 1, THEN, reference, [], parts=["rows"], started=THEN, **fields)


def written(time: float, **metadata: Any) -> dict[str, Any]:
    return {"metadata": {"managedFields": [{"manager": "kubectl-edit", "time": utc_time(time)}], **metadata}}


def named(cause: PossibleCause, **objects: dict[str, Any]) -> list[ObjectChange]:
    def get(resource: Resource, namespace: str, name: str) -> KubeObject:
        if resource.plural not in objects:
            raise NotFoundError(name)
        return read_object(json.dumps({"kind": "Object", **objects[resource.plural]}).encode(), "get")

    return EditedObjects(Mock(source=Mock(get=get))).name(cause, [cause])


@pytest.mark.parametrize(
    ("policy", "pod", "namespace", "kind"),
    [
        (written(THEN - 1, generation=2), EARLIER, EARLIER, "NetworkPolicy"),
        (written(THEN - 1, generation=1), EARLIER, EARLIER, "Pod"),
        (written(EARLIER, generation=2), EARLIER, EARLIER, "Pod"),
        (written(LATER, generation=2), EARLIER, EARLIER, "Pod"),
        (written(THEN - 1, generation=2), THEN, EARLIER, "Pod"),
        (written(THEN - 1, generation=2), EARLIER, THEN, "Pod"),
        (written(EARLIER, generation=2), EARLIER, THEN, "Namespace"),
        (written(THEN - 1, generation=1), EARLIER, THEN, "Namespace"),
        (written(LATER, generation=2), EARLIER, THEN, "Pod"),
        (written(EARLIER, generation=1), THEN, THEN, "Pod"),
    ],
)
def test_a_policy_or_namespace_is_named_if_only_it_was_edited_then(
    policy: dict[str, Any], pod: float, namespace: float, kind: str
) -> None:
    cause = change("NetworkPolicy", "in", selection=PodSelection(POD, ["no longer a peer"]))
    edit, *_ = named(cause, networkpolicies=policy, pods=written(pod), namespaces=written(namespace))
    assert edit.object.kind == kind


@pytest.mark.parametrize(
    ("ready", "since", "app", "service", "kind", "text"),
    [
        ("False", THEN - 1, "api", EARLIER, "Pod", "no longer ready"),
        (
            "True",
            EARLIER,
            "debug",
            EARLIER,
            "Pod",
            "its labels no longer match the selector of Service shop/api",
        ),
        ("False", LATER, "api", EARLIER, "Service", "its endpoints were shop/api"),
        ("True", LATER, "debug", EARLIER, "Service", "its endpoints were shop/api"),
        ("True", EARLIER, "debug", THEN - 1, "Service", "its endpoints were shop/api"),
        ("True", EARLIER, "debug", LATER, "Service", "its endpoints were shop/api"),
    ],
)
def test_a_pod_that_left_a_service_is_first_if_it_shows_why(
    ready: str, since: float, app: str, service: float, kind: str, text: str
) -> None:
    cause = change(
        "Service", "api", removed_vips=frozenset({"10.96.0.1:80"}), removed_backends=frozenset({POD.path})
    )
    condition = {"type": "Ready", "status": ready, "lastTransitionTime": utc_time(since)}
    pod = written(EARLIER, labels={"app": app}) | {"status": {"conditions": [condition]}}
    first, *_ = named(cause, pods=pod, services=written(service) | {"spec": {"selector": {"app": "api"}}})
    assert (first.object.kind, first.parts[-1]) == (kind, text)


@pytest.mark.parametrize(
    ("pod", "plural", "replicas", "time", "kinds"),
    [
        ("cart-6bb7bd8c47-64bms", "deployments", 0, THEN - 31, ["Deployment", "Pod"]),
        ("cart-6bb7bd8c47-64bms", "deployments", 1, THEN, ["Pod"]),
        ("cart-6bb7bd8c47-64bms", "deployments", 0, LATER, ["Pod"]),
        ("cart-2", "statefulsets", 2, THEN, ["StatefulSet", "Pod"]),
        ("cart-1", "statefulsets", 2, THEN, ["Pod"]),
        ("cart-0", "deployments", 0, THEN, ["Pod"]),
    ],
)
def test_a_workload_is_first_if_its_scaling_deleted_the_pod(
    pod: str, plural: str, replicas: int, time: float, kinds: list[str]
) -> None:
    workload = written(time) | {"spec": {"replicas": replicas}}
    changes = named(change("Pod", pod, existence=-1), **{plural: workload})
    assert [entry.object.kind for entry in changes] == kinds
