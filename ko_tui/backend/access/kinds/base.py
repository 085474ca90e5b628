"""What all kinds have. ``Subnet(item)`` decodes the JSON of an object into the fields that ko-tui reads.

A field that is missing or null has its default. Fields that a kind does not declare are ignored.
"""

from collections.abc import Callable, Mapping, Sequence
from typing import ClassVar, NamedTuple

from msgspec import Struct, ValidationError, field
from msgspec.structs import force_setattr

from ko_tui.backend.access.objects import HasMetadata, KubeObject, Metadata
from ko_tui.backend.access.source import JsonObject, Resource
from ko_tui.errors import ClusterError
from ko_tui.texts.i18n import N_, tr
from ko_tui.util.decoders import convert_without_nulls

DEFAULT_VPC = "ovn-cluster"


class UndecodableError(ClusterError):
    """A field of an object has an unexpected type."""

    title = N_("An object cannot be decoded")


class Part(Struct, frozen=True, rename="camel", gc=False):
    """A spec, a status, or a structure within one. Every field needs a default."""


class StatusCondition(Part, frozen=True):
    """An entry of ``status.conditions``. ``status`` is "True", "False" or "Unknown"; ``since`` is RFC 3339."""

    type: str = ""
    status: str = ""
    reason: str = ""
    message: str = ""
    since: str = field(default="", name="lastTransitionTime")
    node: str = ""

    @property
    def is_true(self) -> bool:
        return self.status == "True"


class _Conditions(Part, frozen=True):
    conditions: list[StatusCondition] = []


class ReferenceField(NamedTuple):
    """A ``field`` that names objects of the kind ``target``, and the ``effect`` if one of them does not exist.

    ``field`` is a path in the spec, or an annotation; one that starts with a dot exists for each provider. The
    reference applies only if the spec has one of the values ``when[1:]`` in the field ``when[0]``, or any value
    if none is listed. If it ``holds`` its target, the controller does not finish the deletion of that. Without an
    ``effect``, the target may be missing. ``parse`` returns the keys in a value.
    """

    field: str
    target: str
    effect: str = N_("kube-ovn-controller cannot apply it.")
    when: Sequence[str] = ()
    holds: bool = False
    parse: Callable[[str], Sequence[str]] = str.split

    @property
    def is_annotation(self) -> bool:
        return "/" in self.field

    @property
    def is_external(self) -> bool:
        """Whether its target is a network outside the object's VPC."""
        return "external" in self.field.lower()


def annotation_reference(name: str, target: str, effect: str) -> ReferenceField:
    """Return the reference of an annotation that has names with commas between them."""
    return ReferenceField(
        name, target, effect, parse=lambda text: [*filter(None, map(str.strip, text.split(",")))]
    )


NO_NEW_PODS = N_("New pods there may get no network.")
NO_NAT = N_("External connections through it may fail.")


class TypedObject(Struct, HasMetadata, frozen=True, gc=False):
    """An object with typed fields. Create it from ``raw`` alone, which raises UndecodableError.

    A kind sets its ``resource``, and the types of ``spec`` and ``status``. Its short names are in
    ``backend/model/names/syntax.py``. Use ``raw`` only to save, edit or show the JSON.
    A kind is not read in a cluster that is older than its ``first_release`` of Kube-OVN. One that ``is_on_demand``
    has no checks, and is read only where an answer depends on it.
    """

    kind: ClassVar[str]
    resource: ClassVar[Resource]
    references: ClassVar[Sequence[ReferenceField]] = ()
    unready_effect: ClassVar[str] = ""
    fails_at_once: ClassVar[bool] = False  # it is unready only after an error, so a new one needs no time
    first_release: ClassVar[tuple[int, int] | None] = None
    is_on_demand: ClassVar[bool] = False

    raw: KubeObject
    metadata: Metadata = Metadata()
    spec: Part = Part()
    status: Part = Part()

    def __init_subclass__(cls) -> None:
        cls.kind = cls.__name__

    def __post_init__(self) -> None:
        raw = self.raw
        force_setattr(self, "metadata", raw.metadata)
        if raw.spec:
            force_setattr(self, "spec", self._decode(raw.spec, type(self.spec)))
        if raw.status:
            force_setattr(self, "status", self._decode(raw.status, type(self.status)))

    def _decode[PartT: Part](self, fields: JsonObject, part: type[PartT]) -> PartT:
        try:
            return convert_without_nulls(fields, part)
        except ValidationError as error:
            raise UndecodableError(
                tr(
                    "{kind} {name} has an unexpected value: {error}.",
                    kind=self.kind,
                    name=self.key,
                    error=str(error),
                ),
                tr("Correct that field. If it is valid, update ko-tui."),
            ) from None

    @property
    def conditions(self) -> list[StatusCondition]:
        """Decoded on each use, since they are most of the status of a pod."""
        return self._decode(self.raw.status, _Conditions).conditions

    def condition(self, condition_type: str) -> StatusCondition | None:
        """Return the condition of a type, such as "Ready", or None."""
        for condition in self.conditions:
            if condition.type == condition_type:
                return condition
        return None

    @property
    def is_ready(self) -> bool:
        """Whether its status shows that it is in effect; True for a kind that does not report that."""
        return True

    @property
    def failed_condition(self) -> StatusCondition | None:
        """The first Ready or Validated condition that is false."""
        for condition in self.conditions:
            if condition.type in ("Ready", "Validated") and condition.status == "False":
                return condition
        return None

    @property
    def unready_reason(self) -> str:
        """Why it is not ready, if its status shows that."""
        failed = self.failed_condition
        return ": ".join(filter(None, (failed.node, failed.reason, failed.message))) if failed else ""

    @property
    def vpc(self) -> str:
        """The Vpc that its spec names, or ""."""
        return ""

    @property
    def pod_labels(self) -> Mapping[str, str]:
        """The labels of the pods that do its work; none if it has no pods."""
        return {}

    def creates(self) -> Sequence[tuple[str, str]]:
        """Return the kind and the key of each object that the controller makes of it, apart from pods."""
        return ()

    def selects(self, pod: TypedObject) -> bool:
        """Return whether a pod of its namespace does its work."""
        return bool(self.pod_labels) and self.pod_labels.items() <= pod.labels.items()


class AddressOwner(TypedObject, frozen=True):
    """An object of Kube-OVN that ``whois`` finds by its addresses. ``role`` is a key of the texts ``owners.role``.

    The addresses in its status come before those that only its spec has.
    """

    role: ClassVar[str]

    @property
    def addresses(self) -> list[str]:
        return []

    @property
    def macs(self) -> list[str]:
        return []

    @property
    def inner_addresses(self) -> list[str]:
        """The addresses or networks that it forwards to."""
        return []

    @property
    def subnet(self) -> str:
        """The Subnet that its addresses are from, or ""."""
        return ""


class AddressHolder(AddressOwner, frozen=True):
    """An object that takes its addresses from a Subnet."""

    @property
    def is_assigned(self) -> bool:
        """Whether it has its addresses. Until then, they are only a request."""
        return True


class NatRuleFields(Part, frozen=True):
    """The fields that the spec and the status of all NAT rules have. Only DNAT rules set them."""

    protocol: str = ""
    external_port: str | int = ""
    internal_port: str | int = ""


class NatRuleObject(AddressOwner, frozen=True):
    """A NAT rule, which translates to the address of an EIP."""

    spec: NatRuleFields = NatRuleFields()

    @property
    def eip(self) -> str:
        """The name of its EIP."""
        return ""

    @property
    def internal_side(self) -> str:
        """The address, network, Subnet or IP object that its spec asks to translate."""
        return ""
