"""The Pods, workloads and Namespaces that the API server refuses. Each rule raises InvalidFieldError.

Source: the Kubernetes API reference, 1.34.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from msgspec.structs import replace

from ko_tui.backend.access.cluster.label_selectors import selector_matches
from ko_tui.backend.network.policies.peers import NAMESPACE_NAME
from ko_tui.backend.network.writers.manifest_fields import InvalidFieldError, ManifestField
from ko_tui.backend.network.writers.manifests import ObjectManifest
from ko_tui.backend.network.writers.validation_context import ValidationContext
from ko_tui.texts.i18n import tr

_MUTABLE_POD_FIELDS = frozenset(
    {"activeDeadlineSeconds", "schedulingGates", "terminationGracePeriodSeconds", "tolerations"}
)
_IMMUTABLE_WORKLOAD_FIELDS = ("selector", "serviceName", "podManagementPolicy")
_MAX_REPLICAS = 2**31 - 1


def check_pod_spec(context: ValidationContext) -> None:
    """Check a new pod, or that only the images of an existing one change."""
    context.check_exists(context.metadata["namespace"], "Namespace")
    old = context.manifest.old
    if not old.name:
        _check_containers(context.spec)
        return
    new = context.manifest.spec
    # A saved cluster has only some fields of a pod, so a field that it lacks proves nothing.
    for name in sorted(old.spec.keys() - _MUTABLE_POD_FIELDS):
        if name in new and _fixed_part(name, new[name]) != _fixed_part(name, old.spec[name]):
            raise _immutable(name)


def _fixed_part(name: str, value: Any) -> Any:
    if name not in ("containers", "initContainers"):
        return value
    return [
        (
            container.get("name"),
            [(port.get("name"), port.get("containerPort")) for port in container.get("ports") or ()],
        )
        for container in value
    ]


def _immutable(name: str) -> InvalidFieldError:
    return InvalidFieldError(tr("{path} cannot be changed", path=f"spec.{name}"))


def _check_containers(spec: ManifestField) -> None:
    spec["containers"].required().check_distinct("name")
    for container in spec.find("containers[]", "initContainers[]"):
        container["name"].required()
        container["image"].required()
        for port in container.find("ports[]"):
            port["containerPort"].required().check_port_number()
            port["name"].check_port_number_or_name()
            port["protocol"].check_choice("TCP", "UDP", "SCTP")


def check_workload_spec(context: ValidationContext) -> None:
    """Check a Deployment, StatefulSet or DaemonSet."""
    spec = context.spec
    context.check_exists(context.metadata["namespace"], "Namespace")
    spec["replicas"].check_range(0, _MAX_REPLICAS)
    selector = spec["selector"].required()
    labels = spec["template"]["metadata"]["labels"]
    if not selector_matches(selector.value, labels.value or {}):
        raise InvalidFieldError(tr("{path} does not match {labels}", path=selector.path, labels=labels.path))
    _check_containers(spec["template"]["spec"])
    old: Mapping[str, Any] = context.manifest.old.spec
    for name in _IMMUTABLE_WORKLOAD_FIELDS:
        if old.get(name) and spec[name].is_set and spec[name].value != old[name]:
            raise _immutable(name)


def complete_namespace(context: ValidationContext) -> ObjectManifest:
    """Return a Namespace with the label that the API server adds."""
    namespace = context.manifest
    return replace(namespace, labels={**namespace.labels, NAMESPACE_NAME: namespace.name})
