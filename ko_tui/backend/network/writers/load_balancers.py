"""Write the load balancers of a VPC.

Source: Kube-OVN 1.14 to 1.16, pkg/controller/init.go and pkg/ovs/ovn-nb-load_balancer.go.
"""

from ko_tui.backend.access.kinds.vpcs import Vpc
from ko_tui.backend.network.writers.reconciliation import Reconciliation
from ko_tui.ovn.ovsdb.rows import Row

BALANCER = "Load_Balancer"
PROTOCOLS = ("tcp", "udp", "sctp")
_AFFINITY_SECONDS = "10800"


def balancer_name(work: Reconciliation, vpc: str, protocol: str, *, affinity: bool) -> str:
    """Return the name of a VPC's load balancer for a protocol, with or without session affinity."""
    if vpc != work.flags.cluster_router:
        return f"vpc-{vpc}-{protocol}-sess-load" if affinity else f"vpc-{vpc}-{protocol}-load"
    item = work.object(Vpc, vpc)
    named = item and item.load_balancer(protocol, affinity=affinity)
    return str(named or f"cluster-{protocol}{'-session' if affinity else ''}-loadbalancer")


def shared_names(work: Reconciliation, vpc: str) -> list[str]:
    """Return the names of the load balancers that the Services of a VPC can share."""
    return [
        balancer_name(work, vpc, protocol, affinity=affinity)
        for protocol in PROTOCOLS
        for affinity in (False, True)
    ]


def vpc_balancers(work: Reconciliation, vpc: str) -> list[Row]:
    """Return the load balancers that the Services of a VPC share."""
    return [row for name in shared_names(work, vpc) if (row := work.draft.named(BALANCER, name))]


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
