"""Distinguish connections that fail by configuration from those that fail by a fault."""

from __future__ import annotations

from collections.abc import Mapping

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.kinds.registry import CLUSTER_POLICY_KINDS
from ko_tui.backend.access.kinds.services import RULE_PREFIXES
from ko_tui.backend.access.kinds.vpcs import Vpc
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.facts.controller import controller_flags
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.network.services.endpoints import backend_pods
from ko_tui.backend.paths.diagnosis.model import LOST_REPLY
from ko_tui.backend.paths.reach.result import Reach

_FILTERING_KINDS = frozenset({"NetworkPolicy", "SecurityGroup", "Subnet", *CLUSTER_POLICY_KINDS})


def is_blocked_by_policy(result: Reach) -> bool:
    """Return whether a rule in the spec of an object drops the packets. A row that was made by hand has no object."""
    kind = result.cause.kind if result.cause else ""
    if result.key in ("acl", "nic_sends", LOST_REPLY):
        return kind in _FILTERING_KINDS
    return (result.key, kind) == ("policy", "Vpc")


def separate_vpcs(cluster: Cluster, destination: Endpoint, endpoints: Mapping[str, Endpoint]) -> set[str]:
    """Return the VPCs that neither contain a destination nor have a peering with it; none if that is unknown.

    A Service is in the VPCs of its pods. That of a SwitchLBRule may have no pods, and can be in any VPC.
    """
    if destination.name.startswith(RULE_PREFIXES):
        return set()
    pods = [endpoints[key] for key in backend_pods(cluster, destination).values() if key in endpoints]
    homes = {end.vpc or controller_flags(cluster).cluster_router for end in pods or [destination]}
    return {
        vpc.name
        for vpc in read_or((), current_model(cluster).objects, Vpc)
        if homes.isdisjoint([vpc.name, *(peering.remote_vpc for peering in vpc.spec.vpc_peerings)])
    }
