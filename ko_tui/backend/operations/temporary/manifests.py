"""x"""

from __future__ import annotations

import getpass
import socket
import time
from collections.abc import Sequence
from typing import Any

from ko_tui.backend.source import (
    JsonObject,
)
from ko_tui.util.escaping import utc_time
from ko_tui.util.regex import regex

MANAGED_BY_LABEL = "app.kubernetes.io/managed-by"
MANAGER = "ko-tui"
RUN_LABEL = "ko-tui/run"
OPERATION_LABEL = "ko-tui/operation"
OWNER_ANNOTATION = "ko-tui/owner"
UNTIL_ANNOTATION = "ko-tui/until"
CONTAINER = "ko-tui"  # of the pods that it makes
RUN_ID = regex(r"[0-9a-f]{8}|\d{14}")  # of a restore the time when it began


def pod_manifest(
    name: str,
    image: str,
    command: Sequence[str],
    seconds: int,
    *,
    container: JsonObject | None = None,
    **spec: Any,
) -> JsonObject:
    """Return a pod that runs a command for so many seconds at most, on any node, without access to the API.

    ``spec`` and ``container`` are further fields of the pod and its only container, CONTAINER.
    """
    own = {"name": CONTAINER, "image": image, "imagePullPolicy": "IfNotPresent", "command": [*command]}
    fields = {
        "restartPolicy": "Never",
        "activeDeadlineSeconds": seconds,
        "terminationGracePeriodSeconds": 0,
        "automountServiceAccountToken": False,
        "enableServiceLinks": False,
        "tolerations": [{"operator": "Exists"}],
        "containers": [{**own, **(container or {})}],
    }
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": {**fields, **spec}}


def with_run_metadata(body: JsonObject, run: str, operation: str, until: str) -> JsonObject:
    """Return an object with the labels and annotations by which it is found when its run was killed."""
    metadata = body["metadata"]
    labels = {**metadata.get("labels", {}), **run_labels(run, operation)}
    notes = {**metadata.get("annotations", {}), OWNER_ANNOTATION: local_user(), UNTIL_ANNOTATION: until}
    return {**body, "metadata": {**metadata, "labels": labels, "annotations": notes}}


def run_labels(run: str, operation: str) -> dict[str, str]:
    """Return the labels of everything that a run creates, pods of a DaemonSet too."""
    return {MANAGED_BY_LABEL: MANAGER, RUN_LABEL: run, OPERATION_LABEL: operation}


def local_user() -> str:
    """Return who runs ko-tui, as ``user@machine``."""
    try:
        return f"{getpass.getuser()}@{socket.gethostname()}"
    except (OSError, KeyError):
        return f"unknown@{socket.gethostname()}"


def time_from_now(after: float = 0.0) -> str:
    """Return the time in so many seconds, as Kubernetes writes it."""
    return utc_time(time.time() + after)
