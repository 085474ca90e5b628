"""Rules for single objects: their faults, and the objects of Kube-OVN that are not ready."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence

from ko_tui.backend.finding import Finding, make_finding
from ko_tui.backend.model.findings import join_first
from ko_tui.backend.network.ports.rows import SharedAddress
from ko_tui.backend.status.custom_resources import CHECKED_KINDS, NAT_KIND_PREFIXES
from ko_tui.backend.status.faults import affected_objects, fault_name, merge_faults
from ko_tui.backend.status.model import Health, UnreadyObject
from ko_tui.backend.status.object_states.lists import kubectl_command
from ko_tui.backend.status.routing import is_named_by_difference
from ko_tui.backend.status.services import EMPTY_SERVICE
from ko_tui.i18n import tr


def check_faults(health: Health) -> Iterator[Finding]:
    """Yield one finding for each key and case of the faults, without those of objects that are not ready anyway."""
    unready = health.not_ready.keys() | {item.name for item in health.unready}
    groups: dict[tuple[str, str], list[Finding]] = {}
    for fault in health.faults:
        if is_named_by_difference(fault, health.differences):
            continue
        if fault.key != EMPTY_SERVICE and not _is_explained(health, fault, unready):
            groups.setdefault((fault.key, fault.facts["case"]), []).append(fault)
    for key in sorted(groups):
        yield merge_faults(sorted(groups[key], key=fault_name))


def _is_explained(health: Health, fault: Finding, unready: Collection[str]) -> bool:
    """Return whether a fault concerns an object that is not ready, or repeats what the ports show."""
    if fault.key == "address.duplicate":
        return any(
            isinstance(other, SharedAddress) and other.address == fault_name(fault)
            for other in health.checked.problems
        )
    if fault.cause is None or fault.cause.kind == "Node":
        return not affected_objects(fault).isdisjoint(unready)
    return any((item.kind, item.name) == (fault.cause.kind, fault.cause.path) for item in health.unready)


def check_unready_nat(health: Health) -> Iterator[Finding]:
    """Yield one finding for all gateways, EIPs and NAT rules that are not ready: one cause stops several."""
    if objects := [item for item in health.unready if item.kind.startswith(NAT_KIND_PREFIXES)]:
        culprit = next((item for item in objects if item.missing), objects[0])
        yield _unready_finding(health, "nat.not_ready", "", objects, culprit)


def check_unready_objects(health: Health) -> Iterator[Finding]:
    """Yield a finding for each other kind with objects that are not ready, unless nodes that are down explain it."""
    for kind in CHECKED_KINDS:
        if kind.startswith(NAT_KIND_PREFIXES):
            continue
        objects = [
            item for item in health.unready if item.kind == kind and not _fails_with_nodes(health, item)
        ]
        if objects:
            yield _unready_finding(health, "object.not_ready", kind, objects, objects[0])


def _fails_with_nodes(health: Health, item: UnreadyObject) -> bool:
    return bool(item.nodes) and set(item.nodes) <= health.not_ready.keys()


def _unready_finding(
    health: Health, key: str, case: str, objects: Sequence[UnreadyObject], culprit: UnreadyObject
) -> Finding:
    """Return the finding about ``objects``, with a next step for ``culprit``."""
    return make_finding(
        key,
        case,
        "missing" if culprit.missing else "",
        count=len(objects),
        kind=objects[0].kind,
        name=objects[0].name,
        objects=[item.name for item in objects],
        reasons=_reasons(objects),
        namespace=health.namespace,
        target=culprit.target,
        refers_to=culprit.refers_to,
        field=culprit.field,
        first=culprit.name,
        first_kind=culprit.kind,
        command=kubectl_command("describe", culprit.kind, culprit.name),
    )


def _reasons(objects: Sequence[UnreadyObject]) -> str:
    """Return why each object is not ready. A single one is not named, since the title names it."""
    if len(objects) == 1:
        return _reason(objects[0])
    return join_first(
        [tr("{name}: {reason}", name=f"{item.kind} {item.name}", reason=_reason(item)) for item in objects]
    )


def _reason(item: UnreadyObject) -> str:
    if item.reason:
        return item.reason
    if item.nodes:
        return tr("not ready on {nodes}", nodes=", ".join(item.nodes))
    return tr("its status gives no reason")
