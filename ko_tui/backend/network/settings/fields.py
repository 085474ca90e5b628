"""The fields and annotations that a user has set in an object."""

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from enum import StrEnum
from typing import Any, NamedTuple

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.access.kinds.base import DEFAULT_VPC, TypedObject
from ko_tui.backend.access.kinds.registry import WORKLOAD_KINDS
from ko_tui.backend.access.objects import Spec
from ko_tui.backend.model.facts.manifests import applied_manifest, without_passwords
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.object_subject import ObjectSubject
from ko_tui.ovn.addresses import canonical_text
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.texts.i18n import abbreviate, join, tr
from ko_tui.util.regex import regex

MAX_ITEMS = 20  # of a list that are fields of their own
MAX_LISTED = 3  # values in what was found
_PROVIDER_SUFFIX = ".kubernetes.io"
_NETWORK_ANNOTATION = regex(
    r"[^/]*(?:ovn|cni)[^/]*/|[^/]+\.kubernetes\.io/(?:\w+_|routes$)|.*gress-bandwidth$"
)
# Kube-OVN 1.16, pkg/util/const.go, and Multus.
_WRITTEN_BY_PROGRAMS = regex(
    r"allocated|routed|cidr|gateway|logical_router|vlan_id|provider_network|chassis|port_name|vpc"
    r"|virtualmachine|vpc_\w+|last_\w+|generate-hash|networks?-status|exclude_ips"
)
_NETWORK_FIELDS = {  # of the kinds whose spec is mostly about other things
    "Pod": ("dnsPolicy", "dnsConfig", "hostAliases", "runtimeClassName"),
    "Node": (),
    "VirtualMachine": ("networks",),
    "VmDefinition": (),
    **dict.fromkeys(WORKLOAD_KINDS, ()),
}
_DEFAULTS: Mapping[str, Sequence[object]] = {  # that the API server or kube-ovn-controller fills in
    "allocateLoadBalancerNodePorts": (True,),
    "dnsPolicy": ("ClusterFirst",),
    "enableLb": (True,),
    "externalTrafficPolicy": ("Cluster",),
    "gatewayType": ("distributed", ""),
    "internalTrafficPolicy": ("Cluster",),
    "ipFamilyPolicy": ("SingleStack",),
    "podSelector": (),
    "provider": ("ovn", ""),
    "sessionAffinity": ("None", ""),
    "vpc": (DEFAULT_VPC, ""),
    "type": ("ClusterIP", ""),
}


class FieldEffect(StrEnum):
    """What came of a field, from the most to the least serious."""

    DIFFERS = "differs"
    NONE = "no_effect"
    READ_FAILED = "read_failed"
    NOT_CHECKED = "not_checked"
    IN_EFFECT = "in_effect"


class Found(NamedTuple):
    """The effect of a field, with what was read or with the reason."""

    effect: FieldEffect
    text: str

    @classmethod
    def read(cls, agrees: bool, text: str) -> Found:
        """Return the result of a comparison with a value that was read."""
        return cls(FieldEffect.IN_EFFECT if agrees else FieldEffect.DIFFERS, text)


class Setting(Struct, frozen=True):
    """A ``field`` of the object ``owner`` with its ``value``, and what was ``found`` for it."""

    owner: ObjectRef
    field: str
    value: str
    effect: FieldEffect
    found: str

    @property
    def is_unmet(self) -> bool:
        """Whether it differs or has no effect."""
        return self.effect in (FieldEffect.DIFFERS, FieldEffect.NONE)

    @property
    def result(self) -> str:
        """What was found, after "no effect" or "not checked" if that applies."""
        labels = {
            FieldEffect.NONE: tr("no effect"),
            FieldEffect.READ_FAILED: tr("not checked"),
            FieldEffect.NOT_CHECKED: tr("not checked"),
        }
        return join(": ", filter(None, (labels.get(self.effect), self.found)))

    @property
    def sentence(self) -> str:
        """All of it in one line."""
        return tr(
            "{kind} {name} sets {field} to {value}; {found}.",
            kind=self.owner.kind,
            name=self.owner.path,
            field=self.field,
            value=self.value,
            found=self.result,
        )


class SetField(Struct, frozen=True):
    """The annotation or the field of the spec ``key``; with an ``index``, one item of that list."""

    model: Model
    item: TypedObject
    key: str
    value: Any
    index: int | None = None

    @property
    def name(self) -> str:
        """The key of a field. For an annotation it is ``/NAME``, which is the same for all networks."""
        return self.key[max(self.key.find("/"), 0) :]

    @property
    def provider(self) -> str:
        """The network that an annotation is for."""
        return self.key.partition("/")[0].removesuffix(_PROVIDER_SUFFIX)

    @property
    def text(self) -> str:
        return value_text(self.value)

    def with_effect(self, found: Found) -> Setting:
        """Return it as it is shown."""
        path = self.key if "/" in self.key else f"spec.{self.key}"
        path += "" if self.index is None else f"[{self.index}]"
        return Setting(ObjectSubject.of(self.item).owner, path, self.text, *found)


Reader = Callable[[SetField], Found | None]
"""Returns the effect of a field, or None if it has no answer. Raises KoError."""


def combined(results: Sequence[Found]) -> Found | None:
    """Return the most serious results as one."""
    for effect in FieldEffect:
        if texts := [found.text for found in results if found.effect is effect]:
            return Found(effect, abbreviate(texts, MAX_LISTED, "; "))
    return None


def set_fields(model: Model, item: TypedObject) -> Iterator[SetField]:
    """Yield the fields that differ from their defaults, also those that only the last applied manifest has."""
    applied = applied_manifest(item.raw)
    spec = {key: value for key, value in item.raw.spec.items() if value is not None}
    spec |= {key: value for key, value in applied.spec.items() if value and not spec.get(key)}
    for key, value in without_passwords(spec).items():
        if key in _NETWORK_FIELDS.get(item.kind, spec) and not (
            _is_default(key, value) or _is_derived(key, spec)
        ):
            yield from _items(SetField(model, item, key, value))
    for key, value in item.annotations.items():
        if (
            _NETWORK_ANNOTATION.match(key)
            and not _WRITTEN_BY_PROGRAMS.fullmatch(key.partition("/")[2])
            and value not in ("", "veth-pair")
        ):
            yield SetField(model, item, key, value)


def _is_default(key: str, value: object) -> bool:
    if key in _DEFAULTS:
        return value in _DEFAULTS[key]
    return not value or (
        isinstance(value, dict) and all(each in (False, "", None) for each in value.values())
    )


def _is_derived(key: str, spec: Spec) -> bool:
    """Return whether a program has filled in a field from another one."""
    if key == "excludeIps":
        return words_of(value_text(spec[key])) == words_of(spec.get("gateway", ""))
    return {"clusterIP": "clusterIPs", "ipFamilies": "clusterIPs"}.get(key) in spec


def _items(field: SetField) -> list[SetField]:
    value = field.value
    if not (isinstance(value, list) and isinstance(value[0], dict) and len(value) <= MAX_ITEMS):
        return [field]
    return [replace(field, value=entry, index=index) for index, entry in enumerate(value)]


def value_text(value: object) -> str:
    """Return a value on one line, in the flow style of YAML without quotes and empty strings."""
    if isinstance(value, dict):
        return (
            "{" + ", ".join(f"{key}: {value_text(each)}" for key, each in value.items() if each != "") + "}"
        )
    if isinstance(value, list):
        return "[" + ", ".join(map(value_text, value)) + "]"
    return str(value).lower() if isinstance(value, bool) else " ".join(str(value).split())


def words_of(text: str) -> set[str]:
    """Return the names, numbers and addresses in a text, in lower case and in canonical notation."""
    return set(map(canonical_text, re.findall(r"[\w.:-]+", text.lower())))
