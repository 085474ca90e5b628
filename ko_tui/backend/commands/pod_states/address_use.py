"""Show who has the addresses of a subnet in which a pod gets none."""

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence

from msgspec.structs import replace

from ko_tui.backend.access.kinds.base import AddressHolder
from ko_tui.backend.access.kinds.ips import IP
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.registry import HOLDER_KINDS
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.model.fault import Note
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.findings import finding_of
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.problem import Problem
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.network.objects.subject import ObjectInCluster
from ko_tui.backend.network.subnets.counters import LeakedAll, check_count, check_leaks
from ko_tui.texts.i18n import N_, abbreviate, join, tr


class AddressHolders(Note, frozen=True):
    key = "subnet.holders"
    title = N_("Addresses in use in Subnet {name}")
    name: str
    counts: list[list[str | int]]  # each use with its number
    evidence: str


def explain_shortage(model: Model, refusal: Problem, subnets: Sequence[Subnet]) -> list[Finding]:
    """Return why some subnets give no address, and who has theirs. Raises UnreadError.

    A leak or a wrong count takes the place of the ``refusal``.
    """
    errors = (
        problem
        for subnet in subnets
        for check in (check_leaks, check_count)
        for problem in check(model, ObjectInCluster.of(subnet), subnet)
    )
    cause = next(
        (error for error in errors if isinstance(error, LeakedAll) or error.explains(refusal)), refusal
    )
    holders = (finding for subnet in subnets for finding in _holders(model, subnet))
    return [replace(finding_of(cause, model.namespace), severity=Severity.CRITICAL), *holders]


def _holders(model: Model, subnet: Subnet) -> Iterator[Finding]:
    holders = defaultdict(list)
    pods = {pod.key: pod for pod in model.objects(Pod)}
    for item in (item for kind in HOLDER_KINDS.values() for item in model.objects(kind)):
        if item.subnet == subnet.name and item.is_assigned:
            holders[_use_of(item, pods)].append(item.name)
    counts = (f"{tr(use)}: {len(names)} ({abbreviate(names, 2)})" for use, names in holders.items())
    if holders:
        uses: list[list[str | int]] = [[use, len(names)] for use, names in holders.items()]
        yield Finding.of(AddressHolders(subnet.name, uses, join("; ", counts)))


def _use_of(item: AddressHolder, pods: Mapping[str, Pod]) -> str:
    if not isinstance(item, IP) or not item.pod:
        return item.kind
    if item.spec.pod_type == "VirtualMachine":
        return N_("VMs")
    if pod := pods.get(item.pod):
        return N_("pods that have ended") if pod.has_ended else N_("pods")
    return N_("kept for a StatefulSet") if item.spec.pod_type else N_("IP objects without a pod")
