"""Write the rows of a VpcEgressGateway. Source: Kube-OVN 1.14 to 1.16, pkg/controller/vpc_egress_gateway.go."""

from collections.abc import Iterator, Sequence
from hashlib import sha256

from ko_tui.backend.access.kinds.vpcs import VpcEgressGateway
from ko_tui.backend.access.objects import HasMetadata
from ko_tui.backend.network.writers.node_policies import node_pods_match
from ko_tui.backend.network.writers.reconciliation import VENDOR_IDS, Reconciliation
from ko_tui.backend.network.writers.topology_rows import RouterPolicy, put_policy
from ko_tui.ovn.addresses import ip_field, parse_network, parse_networks, split_addresses
from ko_tui.ovn.ovsdb.rows import Row

EGRESS_GATEWAY_ID = "vpc-egress-gateway"
_DROP_PRIORITY = 29090
_REROUTE_PRIORITY = 29100
_LOCAL_PRIORITY = 29150


def egress_group_name(gateway: HasMetadata) -> str:
    """Return the name of the port group with the pods that a gateway selects."""
    return f"VEG.{sha256(gateway.key.encode()).hexdigest()[:12]}"


def egress_sources(work: Reconciliation, gateway: VpcEgressGateway) -> list[str]:
    """Return the addresses and CIDRs in the policies of a gateway."""
    sources = []
    for policy in gateway.spec.policies:
        subnets = filter(None, map(work.subnet, policy.subnets))
        sources += [*policy.ip_blocks, *(cidr for subnet in subnets for cidr in subnet.cidrs)]
    return sources


def put_egress_gateway(work: Reconciliation, gateway: VpcEgressGateway, router: Row) -> None:
    """Write the policies that lead to the pods in a gateway's status, with their address sets and empty port group."""
    ids = {**VENDOR_IDS, EGRESS_GATEWAY_ID: gateway.key}
    sources = egress_sources(work, gateway)
    for ip in ("ip4", "ip6"):
        hops = [
            (index, address)
            for index, addresses in enumerate(gateway.status.internal_ips)
            for address in split_addresses(addresses)
            if ip_field(address) == ip
        ]
        if not hops:
            continue
        group = work.draft.ensure("Port_Group", egress_group_name(gateway), external_ids=ids)["name"]
        addresses = tuple(
            str(parse_network(source) or source) if "/" in source else source
            for source in sources
            if parse_networks(source) and ip_field(source) == ip
        )
        address_set = f"{group}.ipv{ip[-1]}"
        work.draft.ensure("Address_Set", address_set, addresses=addresses, external_ids=ids)
        for match in (f"{ip}.src == ${address_set}", f"{ip}.src == ${group}_{ip}"):
            for policy in _policies(gateway, match, hops):
                put_policy(work.draft, router, policy, ids)


def _policies(
    gateway: VpcEgressGateway, match: str, hops: Sequence[tuple[int, str]]
) -> Iterator[RouterPolicy]:
    """Yield the policies for one set of sources. Each next hop comes with the index of its node in the status."""
    yield RouterPolicy(_REROUTE_PRIORITY, match, "reroute", tuple(hop for _, hop in hops))
    if gateway.spec.bfd.enabled:
        yield RouterPolicy(_DROP_PRIORITY, match, "drop")
    if gateway.spec.traffic_policy == "Local":
        nodes = gateway.status.workload.nodes
        for index, hop in hops:
            for node in nodes[index : index + 1]:
                local_match = f"{node_pods_match(node, ip_field(hop))} && {match}"
                yield RouterPolicy(_LOCAL_PRIORITY, local_match, "reroute", (hop,))
