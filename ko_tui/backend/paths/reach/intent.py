"""Find the VPCs that are not meant to reach a destination."""

from collections.abc import Mapping

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.kinds.services import RULE_PREFIXES
from ko_tui.backend.access.kinds.vpcs import Vpc
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.facts.controller import controller_flags
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.network.services.endpoints import backend_pods


def separate_vpcs(cluster: Cluster, destination: Endpoint, endpoints: Mapping[str, Endpoint]) -> set[str]:
    """Return the VPCs that neither contain a destination nor have a peering with it; none if that is unknown.

    A Service is in the VPCs of its pods. That of a SwitchLBRule may have no pods, and can then be in any VPC.
    """
    pods = [endpoints[key] for key in backend_pods(cluster, destination).values() if key in endpoints]
    if destination.name.startswith(RULE_PREFIXES) and not pods:
        return set()
    homes = {end.vpc or controller_flags(cluster).cluster_router for end in pods or [destination]}
    return {
        vpc.name
        for vpc in read_or((), current_model(cluster).objects, Vpc)
        if homes.isdisjoint([vpc.name, *(peering.remote_vpc for peering in vpc.spec.vpc_peerings)])
    }
