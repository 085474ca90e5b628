"""Find the objects of Kube-OVN whose deletion does not finish, and what holds them.

The advice is never to remove a finalizer: what its owner still has to clean up is not known.
"""

from collections.abc import Hashable, Iterator
from contextlib import suppress

from ko_tui.backend.access.kinds.base import TypedObject
from ko_tui.backend.access.kinds.registry import KINDS, KUBE_OVN_KINDS
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.model.ages import duration_since, is_within
from ko_tui.backend.model.findings import join_first
from ko_tui.backend.model.links import referrers
from ko_tui.backend.model.model import Index, Model
from ko_tui.backend.model.object_subject import ObjectSubject
from ko_tui.backend.model.problem import ObjectKey, Problem
from ko_tui.backend.model.unread import UnreadError
from ko_tui.backend.network.daemon_errors import controller_error
from ko_tui.backend.network.objects.readiness import CORRECT_ERROR, SEE_CONTROLLER_LOG
from ko_tui.backend.network.objects.subject import ObjectProblem, ObjectSettings, describe_holder
from ko_tui.backend.network.subnets.counters import Miscounted
from ko_tui.texts.i18n import N_, tr

DELETION_SECONDS = 300.0  # the time that a deletion may take, with that of the pods that use the object
_U2O_PREFIX = "u2o-interconnection."  # this IP object does not hold its subnet
_CONTROLLER_FINALIZERS = ("kubeovn.io/kube-ovn-controller", "kube-ovn-controller")
_TERMINATING = [
    Index(kind, lambda item: [(None, item.key)] if item.is_terminating else ()) for kind in KUBE_OVN_KINDS
]
_ADVICE = {
    "": SEE_CONTROLLER_LOG,
    "foreign": N_("Kube-OVN has released it. Check the controller that owns this finalizer."),
    "used": N_(
        "The deletion finishes once it is no longer in use. Check whether those objects are still needed, and "
        "leave the finalizer in place."
    ),
    "error": CORRECT_ERROR,
    "counter": Miscounted.advice,
}


class StuckDeletion(ObjectProblem, frozen=True):
    key = "object.deleting"
    title = N_("{kind} {name} has been terminating for {duration}")
    many = N_("{count} objects are stuck terminating")
    evidence = "{seen}"
    impact = N_("Its name and its addresses cannot be used again.")
    advice = "{fix}"
    duration: str
    case: str
    seen: str
    fix: str

    @property
    def group(self) -> Hashable:
        return self.key, self.case


def _terminating(model: Model) -> Iterator[ObjectKey]:
    for index in _TERMINATING:
        with suppress(UnreadError):  # other checks report each kind
            yield from ((index.source, key) for key in model.lookup(index, None))


@ObjectSettings.check_kinds(*KUBE_OVN_KINDS.values(), among=_terminating)
def check_deletion(model: Model, subject: ObjectSubject, item: TypedObject) -> Iterator[Problem]:
    """Check that an object has not been terminating for DELETION_SECONDS."""
    since = item.metadata.deletion_timestamp
    if since and not is_within(model, since, DELETION_SECONDS):
        case, seen = deletion_obstacle(model, item)
        fix = tr(_ADVICE[case], namespace=model.namespace, name=item.key)
        yield StuckDeletion(subject, duration_since(model, since), case, seen, fix)


def deletion_obstacle(model: Model, item: TypedObject) -> tuple[str, str]:
    """Return what holds an object that is being deleted: a key of the advice, and the evidence."""
    finalizers = item.metadata.finalizers
    held = tr("held by the finalizer {names}", names=", ".join(finalizers)) if finalizers else ""
    if finalizers and set(finalizers).isdisjoint(_CONTROLLER_FINALIZERS):
        return "foreign", held
    with suppress(UnreadError):  # the problem is certain without them
        if holders := sorted(map(describe_holder, _holders(model, item))):
            return "used", tr("still used by {names}", names=join_first(holders, ", "))
        if isinstance(item, Subnet) and item.used_addresses > bool(item.u2o_interconnection_ips):
            return "counter", tr(
                "its finalizer waits for used addresses: its status counts {used}, but no IP, Vip or EIP has one",
                used=item.used_addresses,
            )
    error = controller_error(model, item)
    return ("error", error) if error else ("", held)


def _holders(model: Model, item: TypedObject) -> Iterator[TypedObject]:
    """Yield the objects that the controller waits for."""
    for kind in KINDS.values():
        if any(reference.holds and reference.target == item.kind for reference in kind.references):
            keys = (
                key for key in referrers(model, kind, item.kind, item.key) if not key.startswith(_U2O_PREFIX)
            )
            yield from filter(None, (model.object(kind, key) for key in keys))
