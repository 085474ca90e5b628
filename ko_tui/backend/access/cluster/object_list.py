"""A list of Kubernetes objects in memory, which answers gets and selectors as the API server would."""

from collections.abc import Sequence
from functools import cached_property
from typing import NamedTuple

from msgspec.structs import replace

from ko_tui.backend.access.cluster.label_selectors import parse_field_selector, parse_label_selector
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.access.source import PODS, Listing, Resource, SelectorOptions
from ko_tui.errors import UsageError

_FIELDS = frozenset({"metadata.name", "metadata.namespace"})
_POD_FIELDS = _FIELDS | {"spec.nodeName", "status.phase", "status.podIP"}


class ObjectScope(NamedTuple):
    """The objects that a request selects. Without a ``namespace``, it covers all."""

    resource: Resource
    namespace: str | None = None
    label_selector: str = ""
    field_selector: str = ""

    @classmethod
    def of_name(cls, resource: Resource, namespace: str, name: str) -> ObjectScope:
        """Return the scope of one object."""
        return cls(resource, namespace or None, "", f"metadata.name={name}")

    @property
    def is_whole_kind(self) -> bool:
        return self == ObjectScope(self.resource)

    @property
    def options(self) -> SelectorOptions:
        """The options of a list or a watch of this scope."""
        options: SelectorOptions = {}
        if self.namespace:
            options["namespace"] = self.namespace
        if self.label_selector:
            options["label_selector"] = self.label_selector
        if self.field_selector:
            options["field_selector"] = self.field_selector
        return options

    def covering(self) -> list[ObjectScope]:
        """Return the scopes whose objects can answer for this one, the widest first."""
        if not self._can_select():
            return [self]
        return list(
            dict.fromkeys((ObjectScope(self.resource), ObjectScope(self.resource, self.namespace), self))
        )

    def _can_select(self) -> bool:
        """Return whether the selectors can be evaluated on listed objects. The API server evaluates all others."""
        fields = _POD_FIELDS if self.resource == PODS else _FIELDS
        requirements = [part.split("=") for part in self.field_selector.split(",") if part]
        try:
            parse_label_selector(self.label_selector)
        except UsageError:
            return False
        return all(len(words) == 2 and words[0] in fields for words in requirements)


class ObjectList:
    """The objects of a scope at one time."""

    def __init__(self, scope: ObjectScope, listing: Listing) -> None:
        self.scope = scope
        self.listing = listing
        self._selections: dict[ObjectScope, Listing] = {}

    def select(self, scope: ObjectScope) -> Listing:
        """Return the objects of a scope that this one covers."""
        if scope == self.scope:
            return self.listing
        if scope not in self._selections:
            self._selections[scope] = self._filtered(scope)
        return self._selections[scope]

    def _filtered(self, scope: ObjectScope) -> Listing:
        matches_labels = parse_label_selector(scope.label_selector)
        matches_fields = parse_field_selector(scope.field_selector)
        items = self._by_namespace.get(scope.namespace, ()) if scope.namespace else self.listing.items
        return replace(
            self.listing, items=[item for item in items if matches_fields(item) and matches_labels(item)]
        )

    def find(self, namespace: str, name: str) -> KubeObject | None:
        """Return an object, or None. ``namespace`` is "" for a cluster-scoped kind."""
        return self._by_name.get((namespace, name))

    @cached_property
    def _by_name(self) -> dict[tuple[str, str], KubeObject]:
        return {(item.namespace, item.name): item for item in self.listing.items}

    @cached_property
    def _by_namespace(self) -> dict[str, Sequence[KubeObject]]:
        by_namespace: dict[str, list[KubeObject]] = {}
        for item in self.listing.items:
            by_namespace.setdefault(item.namespace, []).append(item)
        return dict(by_namespace)
