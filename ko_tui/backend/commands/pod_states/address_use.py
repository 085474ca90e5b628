"""Show who has the addresses of a subnet in which a pod gets none."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping

from ko_tui.backend.access.kinds.base import AddressHolder
from ko_tui.backend.access.kinds.ips import IP
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.registry import HOLDER_KINDS
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.model.finding import Finding, Severity
from ko_tui.backend.model.findings import finding_of
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.object_subject import ObjectAudit
from ko_tui.backend.network.subnets.counters import check_count, check_leaks
from ko_tui.i18n import N_, abbreviate, join, tr


def address_use(model: Model, subnet: Subnet) -> Iterator[Finding]:
    """Yield the wrong counts of a subnet, and then the holders of its addresses by kind. Raises UnreadError."""
    for check in (check_leaks, check_count):
        yield from (
            finding_of(problem, model.namespace) for problem in check(model, ObjectAudit.of(subnet), subnet)
        )
    holders = defaultdict(list)
    pods = {pod.key: pod for pod in model.objects(Pod)}
    for item in (item for kind in HOLDER_KINDS.values() for item in model.objects(kind)):
        if item.subnet == subnet.name and item.is_assigned:
            holders[_use_of(item, pods)].append(item.name)
    counts = (f"{tr(use)}: {len(names)} ({abbreviate(names, 2)})" for use, names in holders.items())
    if holders:
        title = tr("Addresses in use in Subnet {name}", name=subnet.name)
        facts = {"name": subnet.name, "counts": [[use, len(names)] for use, names in holders.items()]}
        yield Finding(Severity.INFO, "subnet.holders", title, join("; ", counts), facts=facts)


def _use_of(item: AddressHolder, pods: Mapping[str, Pod]) -> str:
    if not isinstance(item, IP) or not item.pod:
        return item.kind
    if item.spec.pod_type == "VirtualMachine":
        return N_("VMs")
    if pod := pods.get(item.pod):
        return N_("pods that have ended") if pod.has_ended else N_("pods")
    return N_("kept for a StatefulSet") if item.spec.pod_type else N_("IP objects without a pod")
