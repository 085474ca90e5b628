"""Check the annotations of a pod. Source: Kube-OVN 1.14 to 1.16, pkg/util/validator.go."""

import json
from collections.abc import Callable, Iterator, Sequence
from typing import ClassVar

from ko_tui.backend.access.kinds.attachments import Attachment, parse_attachments
from ko_tui.backend.access.kinds.ips import Vip
from ko_tui.backend.access.kinds.pods import NETWORK_ANNOTATIONS, NetworkAttachmentDefinition, Pod
from ko_tui.backend.access.objects import DEFAULT_PROVIDER
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.object_subject import ObjectSubject
from ko_tui.backend.model.problem import ObjectKey
from ko_tui.backend.network.subnets.refusals.subject import Refusal, find_named
from ko_tui.ovn.addresses import is_plain_address
from ko_tui.texts.i18n import N_, tr
from ko_tui.util.regex import regex

_MAC = regex(r"(?i)[\da-f]{2}([:-])[\da-f]{2}(?:\1[\da-f]{2}){4}|[\da-f]{4}(?:\.[\da-f]{4}){2}|[\da-f]{12}")


class InvalidAnnotation(Refusal, frozen=True):
    key = "pod.annotation"
    title = N_("Annotation {name} is not valid")
    evidence = "{value}"
    advice = "{fix}"
    errors: ClassVar[tuple[str, ...]] = ("is not a valid", "invalid MAC", "failed to parse IP")
    name: str
    value: str
    fix: str


class InvalidNetworks(InvalidAnnotation, frozen=True):
    errors = ("parsePodNetwork", "ParseNetworkAnnotation")


class MissingAttachment(Refusal, frozen=True):
    key = "pod.attachment"
    title = N_("NetworkAttachmentDefinition {name} does not exist")
    evidence = N_("the pod requests this network in a Multus annotation")
    impact = N_("kube-ovn-controller sets up none of the pod's networks.")
    advice = N_(
        "Create it, or correct the annotation. A name without a namespace refers to the pod's namespace."
    )
    name: str

    def is_confirmed_by(self, error: str) -> bool:
        return f'"{self.name.partition("/")[2]}" not found' in error


class InvalidAttachment(MissingAttachment, frozen=True):
    title = N_("The config of NetworkAttachmentDefinition {name} is not valid JSON")
    advice = N_("Correct its spec.config.")

    def is_confirmed_by(self, error: str) -> bool:
        return True


class MissingObject(Refusal, frozen=True):
    key = "pod.reference"
    title = N_("{kind} {name} does not exist")
    evidence = N_("the pod or its namespace specifies it in the annotation {annotation}")
    advice = N_("Create the {kind}, or correct the annotation.")
    errors: ClassVar[tuple[str, ...]] = ('"{name}" not found',)
    kind: str
    name: str
    annotation: str

    @property
    def waits_for(self) -> Sequence[ObjectKey]:
        return [(self.kind, self.name)]


def _are_addresses(text: str) -> bool:
    return all(map(is_plain_address, text.split(",")))


def _is_pool(text: str) -> bool:
    parts = text.replace(";", ",").split(",")
    return len(parts) == 1 or all(is_plain_address(part.strip()) for part in parts)


def _is_number(text: str) -> bool:
    return text.lstrip("+-").isdecimal()


_RATE_ADVICE = N_("Use a whole number of Mbit/s, without a unit.")
_FORMATS: dict[str, tuple[Callable[[str], object], str]] = {
    "ip_address": (
        _are_addresses,
        N_(
            "Use an IP address without a prefix length, or an IPv4 and an IPv6 address with a comma between them."
        ),
    ),
    "mac_address": (
        _MAC.fullmatch,
        N_("Use a MAC address such as 02:00:00:12:34:56, or remove the annotation."),
    ),
    "ip_pool": (_is_pool, N_("Write the name of one IPPool, or a list of IP addresses.")),
    "ingress_rate": (_is_number, _RATE_ADVICE),
    "egress_rate": (_is_number, _RATE_ADVICE),
}


def invalid_annotations(subject: ObjectSubject, pod: Pod, providers: Sequence[str]) -> Iterator[Refusal]:
    """Yield the annotations that the controller cannot parse. It checks the rates only of the primary NIC."""
    for provider in providers:
        for name, (is_valid, advice) in _FORMATS.items():
            value = pod.ovn_annotation(name, provider)
            if value and not is_valid(value) and (provider == DEFAULT_PROVIDER or not name.endswith("_rate")):
                yield InvalidAnnotation(subject, f"{provider}.kubernetes.io/{name}", value, tr(advice))
    for key in NETWORK_ANNOTATIONS:
        if parse_attachments(pod, key) is None:
            advice = tr(
                "Use a comma-separated list of NAMESPACE/NAME, or a JSON list of objects with a name."
            )
            yield InvalidNetworks(subject, key, pod.annotations[key], advice)


def unusable_attachments(
    model: Model, subject: ObjectSubject, attachments: Sequence[Attachment]
) -> Iterator[Refusal]:
    """Yield the networks that do not exist, or whose config is not valid."""
    for key in map("/".join, attachments):
        definition = find_named(model, NetworkAttachmentDefinition, key)
        if definition is None:
            yield MissingAttachment(subject, key)
        elif not _is_json_object(definition.spec.config or "{}"):
            yield InvalidAttachment(subject, key)


def _is_json_object(text: str) -> bool:
    try:
        return isinstance(json.loads(text), dict)
    except ValueError, RecursionError:
        return False


def missing_vip(model: Model, subject: ObjectSubject, pod: Pod) -> Iterator[Refusal]:
    """Yield the Vip of a pod if it does not exist."""
    name = pod.ovn_annotation("vip")
    if name and find_named(model, Vip, name) is None:
        yield MissingObject(subject, "Vip", name, f"{DEFAULT_PROVIDER}.kubernetes.io/vip")
