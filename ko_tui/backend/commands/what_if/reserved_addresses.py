"""Write a Vip or an IPPool. Source: Kube-OVN 1.14 to 1.16, pkg/controller/vip.go and ippool.go."""

from __future__ import annotations

from collections.abc import Iterator
from ipaddress import summarize_address_range

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import pod_endpoints
from ko_tui.backend.access.kinds.ips import IPPool, Vip
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.commands.what_if.balancer_rules import selector_labels
from ko_tui.backend.model.finding import Finding, Severity
from ko_tui.backend.network.writers.ipam import allocate, chosen_address_note
from ko_tui.backend.network.writers.manifest_fields import InvalidFieldError
from ko_tui.backend.network.writers.manifests import ObjectManifest
from ko_tui.backend.network.writers.nat_rules import referenced
from ko_tui.backend.network.writers.northbound import VENDOR_IDS, NorthboundTransaction
from ko_tui.backend.network.writers.reconciliation import Reconciliation, reconciling, stand_in_mac
from ko_tui.backend.network.writers.subnet_options import set_virtual_parents
from ko_tui.backend.network.writers.topology_rows import (
    ROUTER_PORT,
    SWITCH_PORT,
    add_address_port,
    add_switch_port,
    of_family,
    remove_port,
)
from ko_tui.backend.network.writers.validation_context import ValidationContext
from ko_tui.ovn.addresses import parse_range
from ko_tui.ovn.row_names import match_name
from ko_tui.texts.i18n import tr

_FOR_LOAD_BALANCER = "switch_lb_vip"
_FOR_HOST = "kube_host_vm_vip"


def complete_vip(context: ValidationContext) -> ObjectManifest:
    """Return a Vip with its addresses. Raises InvalidFieldError."""
    vip = context.manifest
    if Vip(vip.old).status.mac:
        if fixed := vip.changed_fields & {"v4ip", "v6ip", "macAddress"}:
            raise InvalidFieldError(tr("{path} cannot be changed", path=f"spec.{min(fixed)}"))
        return vip
    subnet = referenced(context.cluster, context.spec["subnet"], Subnet)
    addresses = allocate(context.cluster, subnet, [context.spec["v4ip"], context.spec["v6ip"]])
    if chosen := [address for address in addresses if address not in vip.spec.values()]:
        vip = vip.with_note(chosen_address_note(vip.title, chosen))
    assigned = {"v4ip": of_family(addresses, "0.0.0.0"), "v6ip": of_family(addresses, "::")}
    mac = context.spec["macAddress"].value or stand_in_mac(vip.title)
    return replace(vip, spec={**vip.spec, **assigned}, status={**assigned, "mac": mac})


def put_vip(cluster: Cluster, manifest: ObjectManifest, transaction: NorthboundTransaction) -> None:
    """Write the ports of a new Vip, and the pods that may use its address."""
    vip = Vip(manifest.as_object())
    kind = vip.spec.type
    is_new = not Vip(manifest.old).status.mac
    with reconciling(cluster, manifest, transaction) as work:
        subnet = work.subnet(vip.spec.subnet)
        if subnet is None:
            return
        if is_new and kind in (_FOR_LOAD_BALANCER, _FOR_HOST):
            _put_address_port(work, vip, subnet)
        if kind != _FOR_HOST and vip.spec.namespace and (is_new or "selector" in manifest.changed_fields):
            _put_virtual_port(work, vip, subnet)
            if is_new:
                _report_race(work)


def _report_race(work: Reconciliation) -> None:
    """Report that the controller may read a new Vip from its cache before it has an address (seen in 1.15 and 1.16)."""
    name = work.manifest.title
    title = tr("Kube-OVN sometimes creates the port of {name} only when its selector changes.", name=name)
    work.findings.append(Finding(Severity.UNKNOWN, "what_if.race", title, object=name))


def delete_vip(cluster: Cluster, manifest: ObjectManifest, transaction: NorthboundTransaction) -> None:
    """Remove the ports of a Vip."""
    with reconciling(cluster, manifest, transaction) as work:
        vip = Vip(manifest.old)
        subnet = work.subnet(vip.subnet)
        if subnet is not None and vip.spec.type:
            remove_port(work.draft, SWITCH_PORT, _port_name(vip, subnet))
        remove_port(work.draft, SWITCH_PORT, manifest.name)


def _port_name(vip: Vip, subnet: Subnet) -> str:
    name = f"{vip.name}.{vip.spec.namespace}"
    return name if subnet.provider == "ovn" else f"{name}.{subnet.provider}"


def _put_address_port(work: Reconciliation, vip: Vip, subnet: Subnet) -> None:
    """Write a port that answers for the address. That of a load balancer has the router's MAC."""
    router_port = work.draft.named(ROUTER_PORT, f"{subnet.vpc}-{subnet.name}")
    is_balanced = vip.spec.type == _FOR_LOAD_BALANCER
    if is_balanced and router_port is None:
        raise InvalidFieldError(tr("Subnet {name} has no router port", name=subnet.name))
    mac = router_port["mac"] if is_balanced and router_port else vip.status.mac
    owner = f"{vip.spec.namespace}/{vip.name}"
    addresses = [mac, *vip.addresses]
    port = add_address_port(work.draft, subnet.name, _port_name(vip, subnet), addresses, owner, subnet.vpc)
    if port is not None and is_balanced:
        port["options"]["arp_proxy"] = "true"


def _put_virtual_port(work: Reconciliation, vip: Vip, subnet: Subnet) -> None:
    """Write the port whose address the selected pods may claim, if their annotation ``aaps`` names the Vip."""
    addresses = vip.addresses
    options = {"virtual-ip": ",".join(addresses)}
    virtual = add_switch_port(work.draft, subnet.name, vip.name, type="virtual", options=options)
    if virtual is None or vip.spec.type == _FOR_LOAD_BALANCER:
        return
    parents = [
        nic.lsp
        for pod in work.pods(vip.spec.namespace)
        if selector_labels(vip.spec.selector).items() <= pod.labels.items()
        and vip.name in pod.ovn_annotation("aaps").split(",")
        for nic in pod_endpoints(pod.raw)
        if nic.switch == subnet.name
    ]
    set_virtual_parents(virtual, parents)
    for port in filter(None, (work.draft.named(SWITCH_PORT, name) for name in parents)):
        old = port["external_ids"].get("vips", "").split(",")
        port["external_ids"] |= {
            "vips": ",".join(filter(None, dict.fromkeys(old + addresses))),
            "attach-vips": "true",
        }
        port["external_ids"].setdefault("security_groups", "")
        port["port_security"] = tuple(
            " ".join(dict.fromkeys((*entry.split(), *addresses))) for entry in port["port_security"]
        )


def put_ip_pool(cluster: Cluster, pool: ObjectManifest, transaction: NorthboundTransaction) -> None:
    """Write the address set of a pool, which ACLs can use since 1.15. Pods keep the addresses that they have."""
    spec = IPPool(pool.as_object()).spec
    if not spec.enable_address_set:
        delete_ip_pool(cluster, pool, transaction)
    elif transaction.release >= (1, 15):
        with reconciling(cluster, pool, transaction) as work:
            addresses = tuple(address for entry in spec.ips for address in _as_cidrs(entry))
            if len({":" in address for address in addresses}) > 1:
                raise InvalidFieldError(tr("an address set cannot have both IPv4 and IPv6 addresses"))
            ids = {**VENDOR_IDS, "ippool": pool.name}
            work.draft.ensure("Address_Set", match_name(pool.name), external_ids=ids)["addresses"] = addresses


def delete_ip_pool(cluster: Cluster, pool: ObjectManifest, transaction: NorthboundTransaction) -> None:
    """Remove the address set of a pool."""
    if transaction.release >= (1, 15):
        with reconciling(cluster, pool, transaction) as work:
            work.draft.delete(work.draft.named("Address_Set", match_name(pool.name)))


def _as_cidrs(entry: str) -> Iterator[str]:
    """Yield an address, a CIDR or a range ``FIRST..LAST`` as CIDRs and single addresses. Raises ValueError."""
    if ends := parse_range(entry):
        for network in summarize_address_range(*ends):
            yield str(network if network.num_addresses > 1 else network[0])
