"""Manifests of temporary objects, and the labels and annotations by which they are found later."""

import getpass
import socket
from collections.abc import Sequence
from typing import Any

from ko_tui.backend.access.source import (
    JsonObject,
)
from ko_tui.util.clock import system_time
from ko_tui.util.escaping import utc_time
from ko_tui.util.regex import regex

MANAGED_BY_LABEL = "app.kubernetes.io/managed-by"
MANAGER = "ko-tui"
RUN_LABEL = "ko-tui/run"
OPERATION_LABEL = "ko-tui/operation"
OWNER_ANNOTATION = "ko-tui/owner"
UNTIL_ANNOTATION = "ko-tui/until"
CONTAINER = "ko-tui"
"""The name of the only container of a temporary pod."""
RUN_ID = regex(r"[0-9a-f]{8}|\d{14}")
"""The value of RUN_LABEL: random digits, or the time when a restore began."""


def pod_manifest(
    name: str,
    image: str,
    command: Sequence[str],
    seconds: int,
    *,
    container: JsonObject | None = None,
    **spec: Any,
) -> JsonObject:
    """Return a pod that runs a command for at most ``seconds``, tolerates every taint, and has no API token.

    ``spec`` adds fields to the pod, and ``container`` to its container.
    """
    base_container = {
        "name": CONTAINER,
        "image": image,
        "imagePullPolicy": "IfNotPresent",
        "command": [*command],
    }
    base_spec = {
        "restartPolicy": "Never",
        "activeDeadlineSeconds": seconds,
        "terminationGracePeriodSeconds": 0,
        "automountServiceAccountToken": False,
        "enableServiceLinks": False,
        "tolerations": [{"operator": "Exists"}],
        "containers": [{**base_container, **(container or {})}],
    }
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": {**base_spec, **spec}}


def with_run_metadata(manifest: JsonObject, run: str, operation: str, until: str) -> JsonObject:
    """Return a manifest with the labels and annotations of a run. ``until`` is when the run ends at the latest."""
    metadata = manifest["metadata"]
    labels = {**metadata.get("labels", {}), **run_labels(run, operation)}
    annotations = {**metadata.get("annotations", {}), OWNER_ANNOTATION: local_user(), UNTIL_ANNOTATION: until}
    return {**manifest, "metadata": {**metadata, "labels": labels, "annotations": annotations}}


def run_labels(run: str, operation: str) -> dict[str, str]:
    """Return the labels of everything that a run creates, including the pods of a DaemonSet."""
    return {MANAGED_BY_LABEL: MANAGER, RUN_LABEL: run, OPERATION_LABEL: operation}


def local_user() -> str:
    """Return who runs ko-tui, as ``user@machine``."""
    try:
        return f"{getpass.getuser()}@{socket.gethostname()}"
    except OSError, KeyError:
        return f"unknown@{socket.gethostname()}"


def time_from_now(seconds: float = 0.0) -> str:
    """Return now + ``seconds`` in RFC 3339 form."""
    return utc_time(system_time() + seconds)
