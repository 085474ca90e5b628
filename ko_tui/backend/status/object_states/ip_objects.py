"""Compare the IP objects with the pods, and with the counters of their subnets.

Source: Kube-OVN 1.14 to 1.16, pkg/controller: ip.go, gc.go (checkIPOwnerExists) and calcSubnetStatusIP.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator

from ko_tui.backend.cluster.clock import STARTUP_SECONDS
from ko_tui.backend.finding import Finding
from ko_tui.backend.kinds.ips import IP
from ko_tui.backend.kinds.pods import Pod
from ko_tui.backend.kinds.registry import HOLDER_KINDS
from ko_tui.backend.kinds.subnets import Subnet
from ko_tui.backend.model.findings import join_first
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.status.faults import make_object_fault
from ko_tui.backend.status.object_states.addresses import RESERVED_LABEL, accepted_subnets, excluded_ranges
from ko_tui.backend.status.object_states.lists import ObjectLists, kubectl_command
from ko_tui.backend.status.object_states.references import needs_network
from ko_tui.i18n import tr
from ko_tui.ovn.addresses import AddressRanges, packed

MIN_LEAKED = 8  # the status of a subnet can miss the last few changes
_OWN_ADDRESSES = 2  # of a subnet: for u2oInterconnection and for the multicast querier
_SUBNET_LABEL = "ovn.kubernetes.io/subnet"


def orphan_faults(objects: ObjectLists) -> Iterator[Finding]:
    """Yield the IP objects whose pod is gone. Those of a VM, of a StatefulSet and reserved ones outlive their pod."""
    suspects = [
        ip
        for ip in objects.decoded(IP)
        if ip.pod
        and objects.is_missing("Pod", ip.pod)
        and objects.is_settled(ip)
        and not _is_kept(objects, ip)
    ]
    # The deletion of an IP object frees its address, so no pod of any name may have that.
    in_use = {(subnet, address) for _, subnet, address in _allocations(objects)} if suspects else set()
    for ip in suspects:
        subnet = ip.spec.subnet
        address = ip.spec.ip_address
        if (subnet, address) not in in_use:
            command = kubectl_command("delete", "IP", ip.name)
            yield make_object_fault(
                "ip.orphan", "IP", ip, f"{address} ({ip.pod})", subnet=subnet, command=command
            )


def _is_kept(objects: ObjectLists, ip: IP) -> bool:
    if not ip.labels or ip.labels.get(RESERVED_LABEL) == "true" or ip.metadata.owner_references:
        return True
    if not ip.name.startswith(f"{ip.spec.pod_name}.{ip.spec.namespace}"):
        return True  # the address of a router port, which in 1.14 has a namespace and no owner
    if ip.spec.pod_type == "StatefulSet":
        return not objects.is_missing("StatefulSet", ip.pod.rpartition("-")[0])
    return bool(ip.spec.pod_type)


def unrecorded_faults(objects: ObjectLists) -> Iterator[Finding]:
    """Yield the pods with an address that none of their IP objects has."""
    if not objects.by_key("Subnet") or not objects.has_all(["IP"]):
        return
    recorded: dict[tuple[str, object], list[str]] = {}
    for ip in objects.decoded(IP):
        recorded.setdefault((ip.pod, ip.spec.subnet), []).append(ip.spec.ip_address)
    pods = objects.by_key("Pod")
    for key, subnet, address in _allocations(objects):
        known = recorded.get((key, subnet)) or recorded.get((_vm_of(pods[key]), subnet), [])
        if address not in known and _is_unrecorded(objects, Pod(pods[key]), subnet, address, known):
            yield _unrecorded_fault(pods[key], subnet, address, known)


def _allocations(objects: ObjectLists) -> Iterator[tuple[str, str, str]]:
    """Yield the pod, the subnet and the addresses of each NIC to which the controller has given some."""
    for allocated in objects.annotation_keys("Pod", (".kubernetes.io/allocated",)):
        subnet, address = (
            allocated.removesuffix("allocated") + name for name in ("logical_switch", "ip_address")
        )
        for key, pod in objects.by_key("Pod").items():
            annotations = pod.metadata.annotations
            if annotations.get(allocated) == "true":
                yield key, annotations.get(subnet, ""), annotations.get(address, "")


def _vm_of(pod: KubeObject) -> str:
    owners = (owner for owner in pod.metadata.owner_references if owner.kind == "VirtualMachineInstance")
    return next((f"{pod.namespace}/{owner.name}" for owner in owners), "")


def _is_unrecorded(objects: ObjectLists, pod: Pod, subnet: str, address: str, known: list[str]) -> bool:
    """Return whether a NIC needs an IP object, and the ``known`` ones do not have its address in another spelling."""
    if not address or subnet not in objects.by_key("Subnet"):
        return False
    if set(map(packed, address.split(","))) <= set(map(packed, ",".join(known).split(","))):
        return False
    return needs_network(pod) and objects.is_settled(pod)


def _unrecorded_fault(pod: KubeObject, subnet: str, address: str, known: list[str]) -> Finding:
    seen = f"{address} ({subnet})"
    if known:
        seen = tr("{address} in the pod, {other} in its IP object", address=address, other=", ".join(known))
    return make_object_fault(
        "ip.unrecorded", "Pod", pod, seen, case="different" if known else "", subnet=subnet, address=address
    )


def counter_faults(objects: ObjectLists) -> Iterator[Finding]:
    """Yield the subnets whose status counts more or fewer used addresses than there are objects with one.

    In normal operation the controller counts Vips, EIPs and its own addresses late, and misses single changes until
    the next one. That is a fault only if the subnet then seems full.
    """
    if not objects.has_all(list(HOLDER_KINDS)):
        return
    ips: dict[object, list[IP]] = {}
    for ip in objects.decoded(IP):
        ips.setdefault(ip.spec.subnet, []).append(ip)
    others = Counter(
        item.labels.get(_SUBNET_LABEL)
        for kind in HOLDER_KINDS.keys() - {"IP"}
        for item in objects.of_kind(kind)
        if not item.labels.get(RESERVED_LABEL)
    )
    for subnet in accepted_subnets(objects):
        own = ips.get(subnet.name, [])
        in_ips = _count_outside_excluded(subnet, own)
        actual = in_ips + others[subnet.name]
        if _is_miscounted(subnet, in_ips, actual) and _is_quiet(objects, subnet, own):
            yield _counter_fault(subnet, actual, objects.cluster.namespace)


def leak_faults(objects: ObjectLists) -> Iterator[Finding]:
    """Yield the subnets whose ranges of used addresses have many that no object has.

    These ranges come from the controller's memory, and its counters from the objects.
    """
    if not objects.has_all([*HOLDER_KINDS, "Pod"]):
        return
    for subnet in accepted_subnets(objects):
        for version in (4, 6):
            used = AddressRanges(subnet.used_ranges(version))
            if used.size - used_addresses(subnet) >= MIN_LEAKED and (
                fault := _leak(objects, subnet, version, used)
            ):
                yield fault
                break


def _leak(objects: ObjectLists, subnet: Subnet, version: int, used: AddressRanges) -> Finding | None:
    owned = {
        address
        for kind in HOLDER_KINDS.values()
        for item in objects.decoded(kind)
        if item.subnet in (subnet.name, "")
        for address in item.addresses
    }
    owned.update(*(pair.split(",") for _, name, pair in _allocations(objects) if name == subnet.name))
    leaked = used.size - sum(address in used for address in set(map(packed, owned)))
    ips = [ip for ip in objects.decoded(IP) if ip.spec.subnet == subnet.name]
    if leaked < MIN_LEAKED or not _is_quiet(objects, subnet, ips):
        return None
    field = f"v{version}usingIPrange"
    return make_object_fault(
        "subnet.leak",
        "Subnet",
        subnet,
        f"{field}: {join_first(subnet.used_ranges(version), ',')}",
        case="" if subnet.available_ranges(version) else "full",
        subnet=subnet.name,
        leaked=leaked,
        namespace=objects.cluster.namespace,
    )


def used_addresses(subnet: Subnet) -> int:
    """Return how many addresses a subnet counts as used. A pair of a dual-stack subnet is one."""
    return int(max(subnet.used_ips(version) or 0 for version in (4, 6)))


def _is_miscounted(subnet: Subnet, in_ips: int, actual: int) -> bool:
    seems_full = any(subnet.used_ips(version) and subnet.available_ips(version) == 0 for version in (4, 6))
    return not in_ips - _OWN_ADDRESSES <= used_addresses(subnet) <= actual + (0 if seems_full else 1)


def _counter_fault(subnet: Subnet, actual: int, namespace: str) -> Finding:
    counted = used_addresses(subnet)
    seen = tr(
        "{counted} in its status, {actual} in IP objects, Vips and EIPs", counted=counted, actual=actual
    )
    return make_object_fault(
        "subnet.counter",
        "Subnet",
        subnet,
        seen,
        subnet=subnet.name,
        counted=counted,
        actual=actual,
        namespace=namespace,
    )


def _count_outside_excluded(subnet: Subnet, ips: list[IP]) -> int:
    if not (excluded := excluded_ranges(subnet)):
        return len(ips)
    addresses = (ip.spec.ip_address.split(",") for ip in ips)
    return sum(packed(pair[0]) not in excluded and packed(pair[-1]) not in excluded for pair in addresses)


def _is_quiet(objects: ObjectLists, subnet: Subnet, ips: list[IP]) -> bool:
    """Return whether the controller has counted a subnet's addresses, and has had the time to count them again."""
    if subnet.used_ips(4) is None and subnet.used_ips(6) is None:
        return False
    writes = (objects.age(writer.time) for writer in subnet.metadata.managed_fields)
    return all(age >= STARTUP_SECONDS for age in writes) and all(map(objects.is_settled, (subnet, *ips)))
