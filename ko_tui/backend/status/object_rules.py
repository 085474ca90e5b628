"""Rules for single objects: their faults, and the objects of Kube-OVN that are not ready."""

from __future__ import annotations

import shlex
from collections.abc import Iterator, Sequence

from ko_tui.backend.finding import Finding, make_finding
from ko_tui.backend.source import KUBE_OVN_KINDS
from ko_tui.backend.status.custom_resources import CHECKED_KINDS
from ko_tui.backend.status.faults import affected_objects, fault_name, join_first, merge_faults
from ko_tui.backend.status.model import Health, UnreadyObject
from ko_tui.backend.status.node_rules import is_stuck
from ko_tui.backend.status.services import EMPTY_SERVICE
from ko_tui.i18n import tr

_NAT_KIND_PREFIXES = ("VpcNatGateway", "Iptables", "Ovn")


def check_faults(health: Health) -> Iterator[Finding]:
    """Yield one finding for each key and case of the faults, without those of objects that are not ready anyway."""
    unready = health.not_ready.keys() | {item.name for item in health.unready}
    # A stuck ovn-controller creates no tunnels.
    without_tunnels = unready | {chassis.node for chassis in health.chassis if is_stuck(health, chassis)}
    groups: dict[tuple[str, str], list[Finding]] = {}
    for fault in health.faults:
        explained = without_tunnels if fault.key == "chassis.tunnel" else unready
        if fault.key != EMPTY_SERVICE and affected_objects(fault).isdisjoint(explained):
            groups.setdefault((fault.key, fault.facts["case"]), []).append(fault)
    for key in sorted(groups):
        yield merge_faults(sorted(groups[key], key=fault_name))


def check_unready_nat(health: Health) -> Iterator[Finding]:
    """Yield one finding for all gateways, EIPs and NAT rules that are not ready: one cause stops several."""
    if objects := [item for item in health.unready if item.kind.startswith(_NAT_KIND_PREFIXES)]:
        culprit = next((item for item in objects if item.missing), objects[0])
        yield _unready_finding(
            health, "nat.not_ready", "missing" if culprit.missing else "", objects, culprit
        )


def check_unready_objects(health: Health) -> Iterator[Finding]:
    """Yield a finding for each other kind with objects that are not ready, unless nodes that are down explain it."""
    for kind in CHECKED_KINDS:
        if kind.startswith(_NAT_KIND_PREFIXES):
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
    reference = CHECKED_KINDS[culprit.kind]
    return make_finding(
        key,
        case,
        count=len(objects),
        kind=objects[0].kind,
        name=objects[0].name,
        objects=[item.name for item in objects],
        reasons=_reasons(objects),
        namespace=health.namespace,
        target=reference.target,
        refers_to=culprit.refers_to,
        field=reference.field,
        first=culprit.name,
        first_kind=culprit.kind,
        command=_describe_command(culprit),
    )


def _describe_command(item: UnreadyObject) -> str:
    namespace, _, name = item.name.rpartition("/")
    options = ["-n", namespace] if namespace else []
    return shlex.join(
        ["kubectl", "describe", *options, f"{KUBE_OVN_KINDS[item.kind].plural}.kubeovn.io", name]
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
