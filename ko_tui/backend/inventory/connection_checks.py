"""Trace the connections that matter for every pod: to DNS, and from other pods to it."""

from __future__ import annotations

from collections import Counter
from collections.abc import Hashable, Iterable, Mapping, Sequence

from ko_tui.backend.cluster.background import background_work
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.endpoints import Endpoint
from ko_tui.backend.cluster.lookup import allowed_ports, first_port
from ko_tui.backend.finding import Finding, make_finding
from ko_tui.backend.reach.reachability import Reachability, possible_sources
from ko_tui.backend.reach.result import Reach
from ko_tui.backend.reach.tracer import placement
from ko_tui.backend.status.dns_check import DnsCheck
from ko_tui.backend.trace.request import TraceRequest
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.packet import Protocol
from ko_tui.util.regex import regex

_NOT_MEANT_TO_ARRIVE = ("other_vpc", "not_balanced", "nic_sends")
_SET_NAME = regex(r"[@$][A-Za-z_][\w.]*")  # a port group or an address set in a match


@background_work()
def check_dns(tracer: Reachability, endpoints: Sequence[Endpoint]) -> DnsCheck:
    """Return which endpoints cannot reach the DNS Service, among those whose VPC has it."""
    service = next((endpoint.key for endpoint in endpoints if _is_dns_service(endpoint)), "")
    if not service:
        return DnsCheck()
    results = tracer.to(TraceRequest("everybody", service, Protocol.UDP, dst_port=53))
    relevant = [
        result for result in results if result.reached is not None and result.key not in _NOT_MEANT_TO_ARRIVE
    ]
    failures = {result.source.key: _dns_failure(service, result) for result in relevant if not result.reached}
    return DnsCheck(service, len(relevant), failures)


def _is_dns_service(endpoint: Endpoint) -> bool:
    return (
        endpoint.kind == "service"
        and bool(endpoint.ips and endpoint.ports)
        and endpoint.ports[0].startswith("53/UDP")
    )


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


@background_work()
def blocked_endpoints(
    cluster: Cluster, tracer: Reachability, endpoints: Sequence[Endpoint], *, only: str = ""
) -> dict[str, Finding]:
    """Return a finding for each endpoint that a policy blocks connections to, by its key; with ``only``, for that one.

    The packet goes to a port that the endpoint serves or the policy allows; without one it is a ping. Of endpoints that
    the flows treat alike, one is traced for all.
    """
    groups = _equivalent_endpoints(cluster, tracer, endpoints)
    group_sizes = {group[0].key: len(group) for group in groups}
    allowed = allowed_ports(cluster)
    findings: dict[str, Finding] = {}
    for group in groups:
        keys = [endpoint.key for endpoint in group]
        if only and only not in keys:
            continue
        protocol, port = first_port(group[-1], allowed) or (Protocol.ICMP, 0)
        request = TraceRequest("everybody", keys[-1], protocol, dst_port=port)
        results = tracer.to(request, is_source=lambda endpoint: endpoint.key in group_sizes)
        if finding := _blocking_policy(results, group_sizes):
            findings |= dict.fromkeys(keys, finding)
    return findings


def _equivalent_endpoints(
    cluster: Cluster, tracer: Reachability, endpoints: Sequence[Endpoint]
) -> list[list[Endpoint]]:
    """Return the endpoints that can send, in groups that the flows treat alike."""
    classes = tracer.port_classes()
    acls = cluster.rows("nb", "ACL", ("match",)).value
    sets_in_acls = {name for acl in acls for name in _SET_NAME.findall(str(acl["match"]))}
    groups: dict[Hashable, list[Endpoint]] = {}
    for endpoint in possible_sources(endpoints, Endpoint("pod", "")):
        signature = classes.signature(endpoint.lsp)
        membership = classes.membership(endpoint.lsp, sets_in_acls)
        key = (signature, placement(cluster, endpoint), membership) if signature else endpoint.key
        groups.setdefault(key, []).append(endpoint)
    return list(groups.values())


def _blocking_policy(results: Iterable[Reach], group_sizes: Mapping[str, int]) -> Finding | None:
    """Return a finding for the policy that blocks the most sources. Each result stands for the group of its source."""
    blocked: Counter[str] = Counter()
    total = 0
    for result in results:
        total += group_sizes[result.source.key]
        if result.key in ("acl", "nic_sends") and result.cause is not None:
            blocked[result.cause.path] += group_sizes[result.source.key]
    if not blocked:
        return None
    policy, count = blocked.most_common(1)[0]
    return make_finding("connection.blocked", name=policy, blocked=count, total=total)
