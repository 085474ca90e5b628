"""Compare the subnet of each NIC with the one in the manifest that ``kubectl apply`` created its pod from.

kube-ovn-controller writes the subnet that it chose into the annotation that held the request.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator

import msgspec

from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.model.model import Index, Model
from ko_tui.backend.model.names.kinds import LAST_APPLIED
from ko_tui.backend.model.object_subject import ObjectSubject
from ko_tui.backend.model.problem import Problem
from ko_tui.backend.network.objects.subject import ObjectProblem, Outlier
from ko_tui.i18n import N_
from ko_tui.util.decoders import json_decoder

_SWITCH = ".kubernetes.io/logical_switch"


class OtherSubnet(ObjectProblem, frozen=True):
    key = "address.other_subnet"
    title = N_("Pod {name} is in Subnet {subnet}, but its manifest specifies {wanted}")
    many = N_("{count} NICs are not in the subnet that their manifest specifies")
    evidence = "{provider}.kubernetes.io/logical_switch={subnet}"
    effect = N_("This NIC has the addresses, routes and rules of another network.")
    advice = N_(
        "Check that the provider of Subnet {wanted} is {provider}, then recreate the pod ({interrupts_pod})."
    )
    subnet: str
    wanted: str
    provider: str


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


_WITH_SUBNETS = Index("Pod", lambda pod: [(None, pod.key)] if applied_subnets(pod.raw) else ())


@Outlier.search
def _with_applied_subnets(model: Model) -> Iterable[Outlier]:
    return [Outlier.named(Pod, key) for key in model.lookup(_WITH_SUBNETS, None)]


@Outlier.check_kinds(Pod)
def check_applied_subnets(model: Model, subject: ObjectSubject, pod: Pod) -> Iterator[Problem]:
    """Check that each NIC of a pod is in a subnet that its manifest names."""
    for annotation, wanted in applied_subnets(pod.raw).items():
        provider = annotation.removesuffix(_SWITCH)
        given = pod.annotations.get(annotation, "")
        is_in_use = pod.ovn_annotation("allocated", provider) == "true" and not pod.has_ended
        if is_in_use and wanted and given and given not in map(str.strip, wanted.split(",")):
            yield OtherSubnet(subject, given, wanted, provider)
