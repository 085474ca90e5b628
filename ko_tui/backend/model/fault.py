"""The one notation for all that a check, a rule or a trace can find: a class with its key, texts, traits and fields."""

from collections.abc import Collection
from typing import ClassVar, NamedTuple

from msgspec import Struct

from ko_tui.backend.model.severity import SEVERITY_OF, Severity
from ko_tui.backend.model.traits import Trait
from ko_tui.ovn.effects import Effect
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.texts.i18n import tr
from ko_tui.texts.interruptions import PREFIX
from ko_tui.util.templates import placeholders

TEXTS = ("title", "evidence", "impact", "advice", "brief")
_NO_FACTS = frozenset({*TEXTS, "key", "severity", "packet_effect", "about", "owner"})


class Category(NamedTuple):
    """Is equal for all faults with the same key, whatever their variant and fields."""

    name: str


class Fault(Struct, frozen=True):
    """Each kind of finding is a subclass, also a note or a passed step. A variant with other texts is a subclass of it.

    A subclass replaces each property below with a constant or, if the value varies, with a property or a field.
    A constant text is a template of the fields and properties; any other text is finished.

    Code decides by the class, the ``traits`` and the fields. The key and the facts are only for output.
    """

    traits: ClassVar[Trait] = Trait.NONE
    not_in_facts: ClassVar[Collection[str]] = ()
    """The fields that JSON leaves out."""
    key_titles: ClassVar[Collection[tuple[str, str]]] = ()
    """If the key varies: each key with its title, for the reference."""

    @property
    def key(self) -> str:
        """Stable, and the same in the output of every command."""
        raise NotImplementedError

    @property
    def title(self) -> str:
        raise NotImplementedError

    @property
    def evidence(self) -> str:
        """What was seen."""
        return ""

    @property
    def impact(self) -> str:
        """What it means for users, as a sentence."""
        return ""

    @property
    def advice(self) -> str:
        return ""

    @property
    def brief(self) -> str:
        """A few words for a row."""
        return ""

    @property
    def packet_effect(self) -> Effect | None:
        """What happens to the packet, if the fault decides that."""
        return None

    @property
    def severity(self) -> Severity:
        """By default that of its effect on the packet; without one, a warning."""
        return SEVERITY_OF[self.packet_effect]

    @property
    def about(self) -> str:
        """The name of the node, pod or other object to look at, or ""."""
        return ""

    @property
    def owner(self) -> ObjectRef | None:
        """The object or row that a person would change."""
        return None

    @property
    def category(self) -> Category:
        """A value by which faults with the same key are grouped."""
        return Category(self.key)

    def is_like(self, *kinds: type[Fault]) -> bool:
        """Return whether it is in the category of one of these classes, which need not be its own."""
        key: object = self.key
        return any(key == kind.key for kind in kinds)

    def facts(self) -> dict[str, object]:
        """Return its values for JSON: the fields, but for those that replace a property or are ``not_in_facts``."""
        names = (name for name in self.__struct_fields__ if name not in _NO_FACTS)
        return {name: getattr(self, name) for name in names if name not in self.not_in_facts}

    def text(self, name: str) -> str:
        """Return one of its ``TEXTS`` in the current language."""
        text: str = getattr(self, name)
        return self.fill(text) if text and isinstance(getattr(type(self), name), str) else text

    def fill(self, template: str) -> str:
        """Return a template in the current language, with the values of its fields and properties."""
        names = (name for name in placeholders(template) if not f"{{{name}".startswith(PREFIX))
        return tr(template, **{name: getattr(self, name) for name in names})


class Note(Fault, frozen=True):
    """Only adds information."""

    severity = Severity.INFO


class Passed(Fault, frozen=True):
    """A check or a step that has found nothing wrong."""

    severity = Severity.OK
