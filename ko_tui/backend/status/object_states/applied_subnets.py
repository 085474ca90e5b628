"""Compare the subnet of each NIC with the one in the manifest that ``kubectl apply`` created its pod from.

kube-ovn-controller writes the subnet that it chose into the annotation that held the request.
"""

from __future__ import annotations

from collections.abc import Iterator

import msgspec

from ko_tui.backend.cluster.kinds import LAST_APPLIED
from ko_tui.backend.finding import Finding
from ko_tui.backend.kinds.pods import Pod
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.status.faults import make_object_fault
from ko_tui.backend.status.object_states.lists import ObjectLists
from ko_tui.util.decoders import json_decoder

_SWITCH = ".kubernetes.io/logical_switch"


def applied_subnets(pod: KubeObject) -> dict[str, str]:
    """Return the ``logical_switch`` annotations of a pod's last applied manifest."""
    manifest = pod.metadata.annotations.get(LAST_APPLIED, "")
    if _SWITCH not in manifest:
        return {}
    try:
        annotations = json_decoder(KubeObject).decode(manifest).annotations
    except msgspec.MsgspecError:
        return {}
    return {key: value for key, value in annotations.items() if key.endswith(_SWITCH)}


def other_subnet_faults(pod: KubeObject) -> Iterator[Finding]:
    """Yield a fault for each NIC of a pod that has an address in another subnet than its manifest names."""
    for annotation, wanted in applied_subnets(pod).items():
        provider = annotation.removesuffix(_SWITCH)
        given = pod.annotations.get(annotation, "")
        is_in_use = Pod(pod).ovn_annotation("allocated", provider) == "true" and not Pod(pod).has_ended
        if is_in_use and wanted and given and given not in map(str.strip, wanted.split(",")):
            yield make_object_fault(
                "address.other_subnet",
                "Pod",
                pod,
                f"{annotation}={given}",
                subnet=given,
                wanted=wanted,
                provider=provider,
            )


def applied_subnet_faults(objects: ObjectLists) -> Iterator[Finding]:
    """Yield the faults of :func:`other_subnet_faults` for all pods."""
    for pod in objects.of_kind("Pod"):
        if LAST_APPLIED in pod.metadata.annotations:
            yield from other_subnet_faults(pod)
