"""Find the objects and annotations that kube-ovn-controller ignores, because a flag turns their feature off."""

from collections.abc import Hashable, Iterator
from contextlib import suppress

from ko_tui.backend.access.cluster.pods import CONTROLLER
from ko_tui.backend.access.kinds.base import TypedObject
from ko_tui.backend.access.kinds.registry import KINDS
from ko_tui.backend.access.source import DEPLOYMENTS, NotFoundError
from ko_tui.backend.model.fact import fact
from ko_tui.backend.model.facts.controller_flags import FEATURES, SET_FLAG, UNKNOWN_FLAGS, Feature
from ko_tui.backend.model.model import Index, Model
from ko_tui.backend.model.object_subject import ObjectSubject
from ko_tui.backend.model.problem import ObjectKey, Problem
from ko_tui.backend.model.unread import UnreadError
from ko_tui.backend.network.objects.subject import ObjectProblem, ObjectSettings
from ko_tui.texts.i18n import N_

# Another network plugin often enforces NetworkPolicies: see ``policies/unchecked.py``.
_REPORTED = [feature for feature in FEATURES if feature.kind != "NetworkPolicy"]


class Ignored(ObjectProblem, frozen=True):
    key = "object.ignored"
    title = N_("{kind} {name} is ignored: kube-ovn-controller runs with --{flag}=false")
    many = N_("{count} objects of kind {kind} are ignored: kube-ovn-controller runs with --{flag}=false")
    advice = SET_FLAG

    flag: str
    annotation: str

    @property
    def group(self) -> Hashable:
        return self.subject.kind, self.flag, self.annotation


class IgnoredAnnotation(Ignored, frozen=True):
    title = N_("Annotation {annotation} of {kind} {name} is ignored")
    many = N_("Annotation {annotation} of {count} objects is ignored")
    evidence = N_("kube-ovn-controller runs with --{flag}=false")


def _used_features(item: TypedObject) -> Iterator[tuple[Feature, str]]:
    for feature in _REPORTED:
        if feature.kind == item.kind and (not feature.annotation or item.annotations.get(feature.annotation)):
            yield feature, item.key


_USERS: dict[str, Index[str]] = {feature.kind: Index(feature.kind, _used_features) for feature in _REPORTED}


def _with_disabled_features(model: Model) -> Iterator[ObjectKey]:
    for feature in (feature for feature in _REPORTED if feature.is_off(model.flags)):
        try:
            yield from ((feature.kind, key) for key in model.lookup(_USERS[feature.kind], feature))
        except UnreadError as error:
            yield error.source, ""


@fact("Deployment")
def _require_controller(model: Model) -> None:
    """Raise UnreadError if the flags are unknown because a read fails."""
    with suppress(NotFoundError):
        model.cluster.source.get(DEPLOYMENTS, model.cluster.namespace, CONTROLLER)


@ObjectSettings.check_kinds(*(KINDS[kind] for kind in _USERS), among=_with_disabled_features)
def check_features(model: Model, subject: ObjectSubject, item: TypedObject) -> Iterator[Problem]:
    """Check that the flags are on that an object and its annotations need."""
    for feature, _ in _used_features(item):
        if model.flags is UNKNOWN_FLAGS:
            _require_controller(model)
        if feature.is_off(model.flags):
            problem = IgnoredAnnotation if feature.annotation else Ignored
            yield problem(subject, feature.flag, feature.annotation)
