"""Trace the connections that matter for every pod: to DNS, and from other pods to it."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence

from ko_tui.backend.cluster.background import background_work
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.controller import controller_flags
from ko_tui.backend.cluster.endpoints import Endpoint
from ko_tui.backend.cluster.kinds import list_optional
from ko_tui.backend.cluster.lookup import allowed_ports, first_port
from ko_tui.backend.cluster.unchecked_policies import unchecked_policies
from ko_tui.backend.finding import Finding, make_finding
from ko_tui.backend.progress import step
from ko_tui.backend.reach.reachability import EndpointFilter, Reachability
from ko_tui.backend.reach.result import Reach
from ko_tui.backend.source import (
    KUBE_OVN_KINDS,
    SUBNETS,
    ForbiddenError,
    NotInSnapshotError,
    RequestCancelledError,
)
from ko_tui.backend.status.dns_check import DnsCheck
from ko_tui.backend.trace.request import TraceRequest
from ko_tui.backend.views import Subnet
from ko_tui.errors import UsageError
from ko_tui.i18n import N_, tr
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.packet import Protocol

_NOT_MEANT_TO_ARRIVE = ("other_vpc", "not_balanced", "nic_sends")
_SWITCH_LB_RULE = "slr-"  # before its name, in the name of its Service; a VpcDns has one


@background_work()
def check_dns(cluster: Cluster, tracer: Reachability, endpoints: Sequence[Endpoint]) -> DnsCheck:
    """Return which endpoints cannot reach their DNS Service, among those that are meant to. Raises ClusterError.

    The cluster's DNS is for the default VPC. Another VPC has DNS only through a VpcDns. An underlay subnet without a
    router port depends on the physical network, so there only a policy counts.
    """
    service = _cluster_dns(endpoints)
    if not service:
        return DnsCheck()
    default_vpcs = {
        controller_flags(cluster).cluster_router,
        *(endpoint.vpc for endpoint in endpoints if endpoint.kind == "node"),
    }
    results = _trace_dns(tracer, service, lambda endpoint: not endpoint.vpc or endpoint.vpc in default_vpcs)
    unrouted = _unrouted_subnets(cluster) if any(result.source.vlan for result in results) else ()
    relevant = [
        result
        for result in results
        if result.key not in _NOT_MEANT_TO_ARRIVE
        and (result.reached or result.key == "acl" or result.source.switch not in unrouted)
    ]
    failures = {result.source.key: _dns_failure(service, result) for result in relevant if not result.reached}
    traced = len(relevant)
    if any(endpoint.lsp and endpoint.vpc not in default_vpcs for endpoint in endpoints):
        for check in _check_vpc_dns(cluster, tracer, endpoints):
            traced += check.traced
            failures |= check.failures
    return DnsCheck(service, traced, failures)


def _cluster_dns(endpoints: Sequence[Endpoint]) -> str:
    """Return the key of the cluster's DNS Service; "" if there is none."""
    services = [
        endpoint
        for endpoint in endpoints
        if endpoint.kind == "service"
        and endpoint.ips
        and any(port.startswith("53/UDP") for port in endpoint.ports)
        and not endpoint.name.startswith(_SWITCH_LB_RULE)
    ]
    services.sort(key=lambda service: (service.name != "kube-dns", service.namespace != "kube-system"))
    return services[0].key if services else ""


def _trace_dns(tracer: Reachability, service: str, is_source: EndpointFilter) -> list[Reach]:
    """Return the traces to a DNS Service that have a verdict. A pod that has not started has another problem."""
    request = TraceRequest("everybody", service, Protocol.UDP, dst_port=53)
    try:
        with step(N_("DNS: {done:,} of {count:,} traced")) as counter:
            results = tracer.to(request, is_source=is_source, on_progress=counter.update)
    except UsageError:  # no endpoint is a source
        return []
    if counter.done < counter.count:
        raise RequestCancelledError(tr("Stopped before the result was complete."))
    return [result for result in results if result.reached is not None and result.source.phase != "Pending"]


def _unrouted_subnets(cluster: Cluster) -> set[str]:
    subnets = map(Subnet, list_optional(cluster, SUBNETS, None))
    return {subnet.name for subnet in subnets if not subnet.is_routed}


def _check_vpc_dns(
    cluster: Cluster, tracer: Reachability, endpoints: Sequence[Endpoint]
) -> Iterator[DnsCheck]:
    """Yield a check for each VPC with a VpcDns. Of several in one VPC, Kube-OVN activates one."""
    try:
        servers = list_optional(cluster, KUBE_OVN_KINDS["VpcDns"], None)
    except (ForbiddenError, NotInSnapshotError):
        return  # no VPC is known to have DNS, so none is checked
    services = {
        endpoint.name: endpoint.key for endpoint in endpoints if endpoint.kind == "service" and endpoint.ips
    }
    active_last = sorted(servers, key=lambda server: bool(server.status.get("active")))
    for vpc, name in {server.spec.get("vpc"): server.name for server in active_last}.items():
        pods = {
            endpoint.key for endpoint in endpoints if endpoint.vpc == vpc and endpoint.kind in ("pod", "vm")
        }
        yield _check_pods(tracer, pods, name, services.get(f"{_SWITCH_LB_RULE}vpc-dns-{name}", ""))


def _check_pods(tracer: Reachability, pods: Collection[str], vpc_dns: str, service: str) -> DnsCheck:
    if not service:
        return DnsCheck(
            "", len(pods), dict.fromkeys(pods, make_finding("connection.dns", "vpc", name=vpc_dns))
        )
    results = _trace_dns(tracer, service, lambda endpoint: endpoint.key in pods)
    failures = {result.source.key: _dns_failure(service, result) for result in results if not result.reached}
    return DnsCheck(service, len(results), failures)


def _dns_failure(service: str, result: Reach) -> Finding:
    cause = result.cause or ObjectRef("", "")
    next_hop = cause.detail.rpartition(" via ")[2] if result.key == "misrouted" else ""
    case = ""
    if next_hop:
        case = "route"
    elif result.key == "acl" and cause.name:
        case = "policy"
    return make_finding(
        "connection.dns",
        case,
        why=result.why,
        hop=next_hop,
        name=cause.path,
        pod=result.source.key,
        dns=service,
    )


class PolicyCheck:
    """Finds the policies that block connections to each endpoint. The methods raise ClusterError.

    The packet goes to a port that the endpoint serves or a policy allows; without one it is a ping.
    """

    @background_work()
    def __init__(self, cluster: Cluster, tracer: Reachability) -> None:
        allowed = allowed_ports(cluster)
        self._cluster = cluster
        self._blockers = tracer.blockers(lambda endpoint: first_port(endpoint, allowed) or (Protocol.ICMP, 0))
        self.endpoints = self._blockers.endpoints

    @background_work()
    def finding(self, endpoint: Endpoint) -> Finding | None:
        """Return a finding for the policy that blocks the most sources of one of the ``endpoints``."""
        blocked = self._blockers.of(endpoint)
        if not blocked:
            return _unchecked_policy(self._cluster, endpoint)
        policy = min(blocked, key=lambda name: (-blocked[name], name))
        return make_finding(
            "connection.blocked", name=policy, blocked=blocked[policy], total=len(self.endpoints) - 1
        )


def _unchecked_policy(cluster: Cluster, endpoint: Endpoint) -> Finding | None:
    """Return a finding if a NetworkPolicy that OVN does not enforce selects an endpoint. Raises ClusterError."""
    ingress, egress = unchecked_policies(cluster, endpoint)
    return make_finding("connection.unchecked", name=(*ingress, *egress)[0]) if ingress or egress else None
