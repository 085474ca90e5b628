"""Find the objects of Kube-OVN whose deletion does not finish, and what holds them.

The advice is never to remove a finalizer: what its owner still has to clean up is not known.
"""

from __future__ import annotations

from collections.abc import Iterator
from functools import partial

from ko_tui.backend.cluster.clock import format_duration
from ko_tui.backend.finding import Finding
from ko_tui.backend.kinds.registry import KINDS, KUBE_OVN_KINDS
from ko_tui.backend.kinds.subnets import Subnet
from ko_tui.backend.model.findings import join_first
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.status.faults import make_object_fault
from ko_tui.backend.status.object_states.addresses import describe_holder
from ko_tui.backend.status.object_states.ip_objects import used_addresses
from ko_tui.backend.status.object_states.lists import ObjectLists
from ko_tui.backend.status.object_states.references import targets
from ko_tui.i18n import tr

DELETION_SECONDS = 300.0  # the time that a deletion may take, with that of the pods that use the object
_U2O_PREFIX = "u2o-interconnection."  # this IP object does not hold its subnet
_CONTROLLER_FINALIZERS = ("kubeovn.io/kube-ovn-controller", "kube-ovn-controller")


def deletion_faults(objects: ObjectLists) -> Iterator[Finding]:
    """Yield a fault for each object that has been in deletion for DELETION_SECONDS."""
    for kind in KUBE_OVN_KINDS:
        for item in objects.of_kind(kind):
            since = item.metadata.deletion_timestamp
            if since and objects.age(since) >= DELETION_SECONDS:
                yield _deletion_fault(objects, kind, item)


def _deletion_fault(objects: ObjectLists, kind: str, item: KubeObject) -> Finding:
    duration = format_duration(objects.age(item.metadata.deletion_timestamp))
    fault = partial(
        make_object_fault,
        "object.deleting",
        kind,
        item,
        duration=duration,
        namespace=objects.cluster.namespace,
    )
    finalizers = item.metadata.finalizers
    others = [name for name in finalizers if name not in _CONTROLLER_FINALIZERS]
    if others and len(others) == len(finalizers):
        return fault(tr("held by the finalizer {names}", names=", ".join(others)), case="foreign")
    holders, are_all = _holders(objects, kind, item)
    if holders:
        return fault(
            tr("still used by {names}", names=join_first(holders, ", ")), case="used", holders=holders
        )
    used = used_addresses(Subnet(item)) if kind == "Subnet" and are_all else 0
    if used and used > bool(Subnet(item).u2o_interconnection_ips):
        seen = tr(
            "its finalizer waits for used addresses: its status counts {used}, but no IP, Vip or EIP has one",
            used=used,
        )
        return fault(seen, case="counter")
    return fault(tr("held by the finalizer {names}", names=", ".join(finalizers)) if finalizers else "")


def _holders(objects: ObjectLists, kind: str, item: KubeObject) -> tuple[list[str], bool]:
    """Return the objects that the controller waits for, and whether all that could hold it were listed."""
    references = [
        (holder_kind, reference)
        for holder_kind, own in KINDS.items()
        for reference in own.references
        if reference.holds and reference.target == kind
    ]
    holders = [
        describe_holder(holder)
        for holder_kind, reference in references
        for holder in objects.decoded(KINDS[holder_kind])
        if (reference.field, item.key) in targets(reference, holder.raw)
        and not holder.name.startswith(_U2O_PREFIX)
    ]
    return holders, objects.has_all([holder_kind for holder_kind, _ in references])
