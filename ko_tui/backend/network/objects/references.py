"""Find references to objects that do not exist."""

from collections.abc import Hashable, Iterable, Iterator

from ko_tui.backend.access.kinds.base import TypedObject
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.registry import KINDS
from ko_tui.backend.model.ages import is_established
from ko_tui.backend.model.facts.pod_events import awaits_controller
from ko_tui.backend.model.links import all_targets, broken_link, is_missing, referrers
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.object_subject import ObjectSubject
from ko_tui.backend.model.problem import ObjectKey, Problem
from ko_tui.backend.model.unread import UnreadError
from ko_tui.backend.network.objects.readiness import is_unready
from ko_tui.backend.network.objects.subject import (
    OBJECT_DELAY,
    ObjectProblem,
    ObjectReferences,
    needs_network,
)
from ko_tui.texts.i18n import N_, tr

_ADVICE = {
    ("Namespace", "Subnet"): N_(
        "Create Subnet {refers_to}, or remove the annotation, which kube-ovn-controller then writes again: {command}"
    ),
    ("Pod", "Subnet"): N_(
        "Create Subnet {refers_to}, or recreate the pod without this annotation ({interrupts_pod})."
    ),
    ("Pod", "NetworkAttachmentDefinition"): N_(
        "Create NetworkAttachmentDefinition {refers_to}, or remove it from the pod's template."
    ),
}


class BrokenReference(ObjectProblem, frozen=True):
    key = "object.reference"
    delay = OBJECT_DELAY
    verb = "edit"
    title = N_("{kind} {name} refers to {target} {refers_to}, which does not exist")
    many = N_("{count} objects of kind {kind} refer to a missing {target}")
    evidence = N_("{field} refers to {refers_to}")
    impact = "{loss}"
    advice = "{fix}"
    field: str
    target: str
    refers_to: str
    loss: str

    @property
    def group(self) -> Hashable:
        return self.key, self.subject.kind, self.target

    def facts(self) -> dict[str, object]:
        facts = super().facts()
        usual = N_("Create {target} {refers_to}, or correct the reference: {command}")
        return facts | {"fix": tr(_ADVICE.get((self.subject.kind, self.target), usual), **facts)}

    def objects(self, model: Model) -> Iterable[ObjectKey]:
        return self.subject.object, (self.target, self.refers_to)

    def explains(self, other: Problem) -> bool:
        ends = {self.subject.object, (self.target, self.refers_to)}
        return isinstance(other, ObjectProblem) and not ends.isdisjoint(other.waits_for)


class BrokenPodReference(BrokenReference, frozen=True):
    brief = N_("{target} {refers_to} does not exist")


def _with_missing_targets(model: Model) -> Iterator[ObjectKey]:
    for kind in (kind for kind in KINDS.values() if kind.references):
        try:
            for target in all_targets(model, kind):
                if is_missing(model, *target):
                    yield from ((kind.kind, key) for key in referrers(model, kind, *target))
        except UnreadError as error:
            yield error.source, ""


@ObjectReferences.check_kinds(*KINDS.values(), among=_with_missing_targets)
def check_references(model: Model, subject: ObjectSubject, item: TypedObject) -> Iterator[Problem]:
    """Check that the objects exist that an object refers to. For one that is not ready, that problem names them."""
    if not is_established(model, item) or is_unready(model, item):
        return
    if isinstance(item, Pod) and (not needs_network(item) or awaits_controller(item)):
        return  # for a pod that waits, see ``subnets/refusals``
    if link := broken_link(model, item):
        field = link.field if link.reference.is_annotation else f"spec.{link.field}"
        variant = BrokenPodReference if subject.kind == "Pod" else BrokenReference
        yield variant(subject, field, link.kind, link.name, tr(link.reference.effect))
