"""Write the load balancers of a VPC, their virtual addresses and their health checks.

Source: Kube-OVN 1.14 to 1.16, pkg/controller/init.go and pkg/ovs/ovn-nb-load_balancer.go.
"""

from __future__ import annotations

from collections.abc import Mapping

from ko_tui.backend.access.kinds.vpcs import Vpc
from ko_tui.backend.model.releases import always_shares_balancers
from ko_tui.backend.network.writers.reconciliation import Reconciliation
from ko_tui.backend.network.writers.topology_rows import SWITCH
from ko_tui.ovn.ovsdb.rows import Row
from ko_tui.ovn.packet import host_of

BALANCER = "Load_Balancer"
PROTOCOLS = ("tcp", "udp", "sctp")
_HEALTH_CHECK = "Load_Balancer_Health_Check"
_HEALTH_CHECK_OPTIONS = {"timeout": "20", "interval": "5", "success_count": "3", "failure_count": "3"}
_AFFINITY_SECONDS = "10800"


def balancer_name(work: Reconciliation, vpc: str, protocol: str, *, affinity: bool) -> str:
    """Return the name of a VPC's load balancer for a protocol, with or without session affinity."""
    if vpc != work.flags.cluster_router:
        return f"vpc-{vpc}-{protocol}-sess-load" if affinity else f"vpc-{vpc}-{protocol}-load"
    item = work.object(Vpc, vpc)
    named = item and item.load_balancer(protocol, affinity=affinity)
    return str(named or f"cluster-{protocol}{'-session' if affinity else ''}-loadbalancer")


def vpc_balancer(work: Reconciliation, vpc: str, protocol: str, *, affinity: bool) -> Row | None:
    """Return a load balancer of a VPC, or None if it does not exist."""
    return work.draft.named(BALANCER, balancer_name(work, vpc, protocol, affinity=affinity))


def shared_names(work: Reconciliation, vpc: str) -> list[str]:
    """Return the names of the load balancers that the Services of a VPC can share."""
    return [
        balancer_name(work, vpc, protocol, affinity=affinity)
        for protocol in PROTOCOLS
        for affinity in (False, True)
    ]


def vpc_balancers(work: Reconciliation, vpc: str) -> list[Row]:
    """Return all load balancers for the Services of a VPC."""
    shared = (work.draft.named(BALANCER, name) for name in shared_names(work, vpc))
    return [*filter(None, shared), *unshared_balancers(work, vpc)]


def unshared_balancers(work: Reconciliation, vpc: str) -> list[Row]:
    """Return the other load balancers on the switches of a VPC, if the release can have one for each Service."""
    if always_shares_balancers(work.release):
        return []
    shared = shared_names(work, vpc)
    switches = filter(None, (work.draft.named(SWITCH, subnet.name) for subnet in work.subnets_of(vpc)))
    uuids = sorted({uuid for switch in switches for uuid in switch["load_balancer"]})
    return [row for uuid in uuids if (row := work.draft.get(BALANCER, uuid)) and row["name"] not in shared]


def protocol_of(balancer: Row) -> str:
    """Return the protocol of a load balancer, or OVN's default."""
    return str(balancer["protocol"] or "tcp")


def has_affinity(balancer: Row) -> bool:
    """Return whether a load balancer sends all connections of a client to one backend."""
    fields = set(balancer["selection_fields"])
    is_by_client = bool(fields) and fields <= {"ip_src", "ipv6_src"}
    return is_by_client or balancer["options"].get("affinity_timeout", "0") != "0"


def create_vpc_balancers(work: Reconciliation, vpc: str) -> None:
    """Create those load balancers of a VPC that do not exist."""
    options = {"prefer_local_backend": str(bool(work.flags.enable_ovn_lb_prefer_local)).lower()}
    hashes_ipv6 = work.release >= (1, 15) and work.draft.allows(BALANCER, "selection_fields", "ipv6_src")
    sticky = {
        "options": {**options, "affinity_timeout": _AFFINITY_SECONDS},
        "selection_fields": ("ip_src", "ipv6_src") if hashes_ipv6 else ("ip_src",),
    }
    for protocol in PROTOCOLS:
        for affinity in (False, True):
            name = balancer_name(work, vpc, protocol, affinity=affinity)
            columns = sticky if affinity else {"options": options | flush_options(work, protocol)}
            work.draft.ensure(
                BALANCER, name, protocol=protocol, external_ids=work.vendor_ids_since_1_15, **columns
            )


def flush_options(work: Reconciliation, protocol: str) -> dict[str, str]:
    """Return the option that clears the conntrack entries of a removed UDP backend, since 1.17."""
    return {"ct_flush": "true"} if protocol == "udp" and work.release >= (1, 17) else {}


def remove_vip(work: Reconciliation, balancer: Row | None, vip: str) -> None:
    """Remove ``ADDRESS:PORT`` from a load balancer. Since 1.16 its health check goes with it."""
    if balancer is None:
        return
    if work.release >= (1, 16) and balancer["ip_port_mappings"]:
        remove_health_check(work, balancer, vip)
    balancer["vips"].pop(vip, None)


def put_health_check(work: Reconciliation, balancer: Row, vip: str, subnet: str) -> None:
    if not _health_checks(work, balancer, vip):
        columns = {"vip": vip, "options": _HEALTH_CHECK_OPTIONS, "external_ids": {"switch_lb_subnet": subnet}}
        work.draft.add_child(balancer, "health_check", _HEALTH_CHECK, **columns)


def remove_health_check(work: Reconciliation, balancer: Row, vip: str) -> None:
    """Remove the health check of a virtual address, and the ports of the backends that only it has."""
    for check in _health_checks(work, balancer, vip):
        remove_port_mappings(balancer, vip)
        work.draft.drop_child(balancer, "health_check", check)


def _health_checks(work: Reconciliation, balancer: Row, vip: str) -> list[Row]:
    return [
        check for check in work.draft.children(balancer, "health_check", _HEALTH_CHECK) if check["vip"] == vip
    ]


def put_port_mappings(work: Reconciliation, balancer: Row, vip: str, mappings: Mapping[str, str]) -> None:
    """Set the ports of a virtual address's backends. Before 1.15 this removes those of all other addresses."""
    existing = balancer["ip_port_mappings"]
    if work.release < (1, 15):
        balancer["ip_port_mappings"] = {key: existing.get(key, port) for key, port in mappings.items()}
        return
    in_use = _backends_of_others(balancer, vip)
    kept = {key: port for key, port in existing.items() if key.strip("[]") in in_use}
    balancer["ip_port_mappings"] = {**kept, **mappings}


def remove_port_mappings(balancer: Row, vip: str) -> None:
    for address in _hosts(balancer["vips"].get(vip, "")) - _backends_of_others(balancer, vip):
        balancer["ip_port_mappings"].pop(address, None)


def _backends_of_others(balancer: Row, vip: str) -> set[str]:
    return {host for other, backends in balancer["vips"].items() if other != vip for host in _hosts(backends)}


def _hosts(backends: str) -> set[str]:
    return {host_of(backend) for backend in backends.split(",") if backend}
