"""Trace the connections that every pod needs: to its gateway, to DNS and to the API server."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import cached_property
from itertools import groupby
from operator import itemgetter

from msgspec.structs import replace

from ko_tui.backend.access.cluster.background import background_work
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint, by_address, has_own_port
from ko_tui.backend.access.cluster.missed_reads import note_missed
from ko_tui.backend.access.kinds.base import TypedObject
from ko_tui.backend.access.kinds.pods import CLUSTER_DNS, NODE_DNS
from ko_tui.backend.access.kinds.services import SwitchLBRule
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.access.kinds.vpcs import VpcDns
from ko_tui.backend.access.progress import step
from ko_tui.backend.access.source import Cancel, ForbiddenError, NotInSnapshotError, RequestCancelledError
from ko_tui.backend.commands.status.connections import (
    OtherVpcDns,
    PodConnections,
    Target,
    TargetCheck,
)
from ko_tui.backend.model.checks import check_subjects
from ko_tui.backend.model.crashes import (
    collecting_crashes,
    run_check,
)
from ko_tui.backend.model.facts.controller import controller_flags
from ko_tui.backend.model.facts.controller_flags import disabling_flag
from ko_tui.backend.model.fault import Fault
from ko_tui.backend.model.names.kinds import list_optional
from ko_tui.backend.model.names.lookup import nics_by_port_binding, service_ports
from ko_tui.backend.model.node_limit import MAX_NODES, NodeLimit
from ko_tui.backend.model.outcome import Outcome
from ko_tui.backend.network.objects.ignored import Ignored
from ko_tui.backend.network.ports.subject import Nic, needs_port
from ko_tui.backend.network.services.endpoints import backend_addresses, known_backends
from ko_tui.backend.paths.connection.summary import ConnectionSummary
from ko_tui.backend.paths.diagnosis.endpoint_rules import OtherVpc
from ko_tui.backend.paths.diagnosis.kernel_rules import NeedsOtherNic, NicSends
from ko_tui.backend.paths.reach.reachability import EndpointFilter, Reachability, any_endpoint
from ko_tui.backend.paths.reach.results import SourceSummary
from ko_tui.backend.paths.reach.tracer import TargetPort
from ko_tui.backend.paths.trace.next_hop import gateway_in_use
from ko_tui.backend.paths.trace.request import EVERY_SOURCE, TraceRequest
from ko_tui.backend.paths.trace.targets import API_SERVICE, cluster_dns
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.packet import Protocol, host_of
from ko_tui.texts.i18n import N_, join, tr

_VPC_DNS = f"{SwitchLBRule.service_prefix}vpc-dns-"
MAX_SERVERS = 4  # of DNS and the API, whose nodes are queried for the sake of their clients
MAX_FEW = 150
"""The number of endpoints up to which their own checks and traces cost less than those of a large cluster."""


class NoVpcDns(Fault, frozen=True):
    """The VpcDns of a custom VPC has no Service."""

    key = "no_vpc_dns"
    title: str


@background_work()
def trace_connections(
    cluster: Cluster, tracer: Reachability, is_source: EndpointFilter = any_endpoint
) -> PodConnections:
    """Return which running pods and VMs reach each target, of those that are meant to. Raises ClusterError."""
    pods = [
        endpoint
        for endpoint in tracer.endpoints.values()
        if endpoint.kind != "node" and has_own_port(endpoint) and endpoint.phase != "Pending"
        if is_source(endpoint) and endpoint.in_guest != "absent"
    ]
    tracer.expected = list(_expected(list(tracer.endpoints.values()), pods))
    targets = _Targets(cluster, tracer, pods)
    with collecting_crashes() as crashes:
        outcomes = [run_check(trace) for trace in (targets.gateways, targets.dns, targets.api_server)]
    checks = [check for check in outcomes if isinstance(check, TargetCheck) and check.traced]
    return PodConnections(checks, crashes=crashes)


def _expected(endpoints: Sequence[Endpoint], pods: Iterable[Endpoint]) -> Iterator[TargetPort]:
    for address in {pod.first_gateway for pod in pods} - {""}:
        yield TargetPort(Endpoint("address", address, ips=(address,)), Protocol.ICMP, 0)
    for service in target_services(endpoints):
        yield from (TargetPort(service, port.protocol, port.number) for port in service_ports(service))


class _Targets:
    """Traces from ``pods`` to each target. The methods raise ClusterError."""

    def __init__(self, cluster: Cluster, tracer: Reachability, pods: Sequence[Endpoint]) -> None:
        self._cluster = cluster
        self._tracer = tracer
        self._pods = pods
        self._subnets = {item.name: item for item in _optional(cluster, Subnet)}

    def gateways(self) -> TargetCheck:
        """Ping the gateway of each NIC, if that is a logical router."""
        by_gateway: dict[tuple[str, str], list[Endpoint]] = {}
        for pod in self._pods:
            subnet = self._subnets.get(pod.switch)
            if (
                pod.first_gateway
                and subnet is not None
                and (not subnet.spec.vlan or subnet.spec.logical_gateway)
            ):
                by_gateway.setdefault((pod.switch, pod.first_gateway), []).append(pod)
        in_use = (
            (gateway_in_use(self._cluster, pods[0], own), pods) for (_, own), pods in by_gateway.items()
        )
        checks = (
            self._trace("gateway", Endpoint("address", address, ips=(address,)), Protocol.ICMP, 0, pods)
            for address, pods in in_use
        )
        return TargetCheck.combined("gateway", checks)

    def dns(self) -> TargetCheck:
        """Trace to the DNS Service that each pod uses: that of the cluster, or the VpcDns of its VPC."""
        usual = cluster_dns(self._tracer.endpoints.values())
        checks = list(self._to_dns(usual, self._in_default_vpc)) if usual else []
        default_vpcs = {pod.vpc for pod in self._in_default_vpc}
        for vpc in sorted({pod.vpc for pod in self._pods if pod.is_primary} - default_vpcs):
            checks += self._vpc_dns(
                vpc, usual, [pod for pod in self._pods if pod.is_primary and pod.vpc == vpc]
            )
        return TargetCheck.combined("dns", checks)

    def api_server(self) -> TargetCheck:
        """Trace to the Service ``kubernetes`` from the default VPC."""
        service = self._tracer.endpoints.get(API_SERVICE)
        if service is None or not service.ips or not (ports := service_ports(service)):
            return TargetCheck("api")
        return self._trace("api", service, Protocol.TCP, ports[0].number, self._in_default_vpc)

    @cached_property
    def _in_default_vpc(self) -> list[Endpoint]:
        nodes = (endpoint for endpoint in self._tracer.endpoints.values() if endpoint.kind == "node")
        vpcs = {"", controller_flags(self._cluster).cluster_router, *(node.vpc for node in nodes)}
        return [pod for pod in self._pods if pod.vpc in vpcs and pod.is_primary]

    def _to_dns(self, service: Endpoint, pods: Sequence[Endpoint]) -> Iterator[TargetCheck]:
        """Yield the checks for the pods that use a Service, and for those whose server is not traced."""
        own = ("", CLUSTER_DNS, *service.ips)
        yield self._trace("dns", service, Protocol.UDP, 53, [pod for pod in pods if pod.resolver in own])
        others = [pod for pod in pods if pod.resolver not in (*own, NODE_DNS)]
        yield _unknown_dns(
            [pod for pod in others if pod.vm], tr("The guest is not known to use this DNS Service.")
        )
        yield _unknown_dns([pod for pod in others if not pod.vm], tr("Its dnsConfig names another server."))
        yield _unknown_dns(  # the kubelet may give them another server
            [pod for pod in pods if pod.resolver in own and pod.ips and not _shares_family(pod, service)],
            tr("{service} has no address in the pod's IP family.", service=service.key),
        )

    def _vpc_dns(self, vpc: str, usual: Endpoint | None, pods: Sequence[Endpoint]) -> Iterator[TargetCheck]:
        """Yield the checks for the pods of a custom VPC. Of several VpcDns in it, Kube-OVN activates one."""
        servers = (server for server in _optional(self._cluster, VpcDns) if server.spec.vpc == vpc)
        server = max(servers, key=lambda server: bool(server.status.active), default=None)
        if server is None:
            advice = tr("To give the pods of VPC {vpc} the cluster's DNS, create a VpcDns.", vpc=vpc)
            yield self._to_other_vpc(usual, pods, advice, is_separate=True)
        elif service := self._services.get(f"{_VPC_DNS}{server.name}"):
            yield from self._to_vpc_dns(server.name, service, usual, pods)
        else:
            why, advice = self._why_no_service(server.name)
            loss = ConnectionSummary(
                Outcome.FAILS, NoVpcDns(why), why, advice, ObjectRef("VpcDns", server.name)
            )
            yield TargetCheck(
                "dns", {pod.key: replace(loss, request=TraceRequest(pod.key, "")) for pod in pods}
            )

    @cached_property
    def _services(self) -> Mapping[str, Endpoint]:
        return {end.name: end for end in self._tracer.endpoints.values() if end.kind == "service" and end.ips}

    def _to_vpc_dns(
        self, name: str, service: Endpoint, usual: Endpoint | None, pods: Sequence[Endpoint]
    ) -> Iterator[TargetCheck]:
        """Yield the checks for the pods of a VPC. They use its VpcDns only if they have that address as name server."""
        if usual is None or not set(usual.ips).isdisjoint(service.ips):
            yield from self._to_dns(service, pods)
            return
        advice = tr(
            "To use VpcDns {name}, a pod needs dnsPolicy: None, and {address} in dnsConfig.nameservers.",
            name=name,
            address=service.ips[0],
        )
        check = TargetCheck.combined(
            "dns", self._to_dns(service, [pod for pod in pods if pod.resolver != CLUSTER_DNS])
        )
        unsure = [pod for pod in pods if not pod.resolver and pod.key not in check.failures]
        yield check
        yield _unknown_dns(unsure, join(" ", (tr("The snapshot does not have its dnsPolicy."), advice)))
        yield self._to_other_vpc(usual, pods, advice, is_separate=False)

    def _to_other_vpc(
        self, usual: Endpoint | None, pods: Sequence[Endpoint], advice: str, *, is_separate: bool
    ) -> TargetCheck:
        """Return the check for those pods of a custom VPC that use the DNS of the default VPC."""
        if usual is None:
            return TargetCheck("dns")
        clients = [
            pod for pod in pods if pod.resolver == CLUSTER_DNS and pod.nic_to(usual.ips).key == pod.key
        ]
        check = self._trace("dns", usual, Protocol.UDP, 53, clients)
        fault = OtherVpcDns(usual.ips[0])
        why = fault.text("title")
        failures = {
            pod: ConnectionSummary(
                loss.outcome, fault, why, advice, request=loss.request, is_separate=is_separate
            )
            for pod, loss in check.failures.items()
        }
        return TargetCheck("dns", {**check.results, **failures})

    def _why_no_service(self, name: str) -> tuple[str, str]:
        """Return why a VpcDns has no Service, and what to do."""
        if flag := disabling_flag(controller_flags(self._cluster), VpcDns.kind):
            why = tr(Ignored.title, kind=VpcDns.kind, name=name, flag=flag)
            return why, tr(Ignored.advice, flag=flag, namespace=self._cluster.namespace)
        advice = tr("Check the ConfigMap vpc-dns-config, and the log of kube-ovn-controller for this VpcDns.")
        return tr("VpcDns {name} has no Service.", name=name), advice

    def _trace(
        self, target: Target, destination: Endpoint, protocol: Protocol, port: int, pods: Sequence[Endpoint]
    ) -> TargetCheck:
        pods = [pod for pod in pods if _shares_family(pod, destination)]
        if not pods:
            return TargetCheck(target)
        request = TraceRequest(EVERY_SOURCE, destination.key, protocol, dst_port=port, engine="local")
        with step(N_("tracing the connections of {count:,} pods"), len(pods)) as counter:
            results = self._tracer.results(
                request, self._tracer.roster.mask(pods), destination, counter.update
            )
        if counter.done < counter.count:
            raise RequestCancelledError(tr("Stopped before the result was complete."))
        is_degraded = any(summary.is_partial and not summary.is_intended for _, summary in results)
        if is_degraded and self._finds_more_faults(
            destination
        ):  # the remaining endpoints decide about an outage
            return self._trace(target, destination, protocol, port, pods)
        not_meant = OtherVpc, NeedsOtherNic, NicSends
        meant = (each for each in results if target == "dns" or not isinstance(each[1].fault, not_meant))
        return TargetCheck(target, dict(self._with_request(request, destination, meant)))

    def _with_request(
        self, request: TraceRequest, destination: Endpoint, results: Iterable[SourceSummary]
    ) -> Iterator[tuple[str, ConnectionSummary]]:
        """Yield the summary of each pod with its request. Only a loss has its own, with the ends that are suspected."""
        for summary, alike in groupby(results, key=itemgetter(1)):
            sources = (source for source, _ in alike)
            if not summary.is_lost:
                shared = replace(summary, request=request)
                yield from ((source.key, shared) for source in sources)
                continue
            receivers = (
                *(pod for each in summary.missed for pod in self._owners.get(host_of(each), ())),
                destination,
            )
            for source in sources:
                suspects = receivers if summary.is_partial else (source, *receivers)
                yield (
                    source.key,
                    replace(summary, request=replace(request, source=source.key), suspects=suspects),
                )

    def _finds_more_faults(self, service: Endpoint) -> bool:
        """Query the pods of a Service and their nodes, and return whether they have a fault that no flow shows."""
        nodes = self._tracer.nodes
        before = nodes.model.budget
        pods = list(filter(needs_port, self._tracer.backends(service)))[:MAX_NODES]
        nodes.require(pod.node for pod in pods)
        nodes.enter(pods)
        with nodes.applied():
            problems = check_subjects(nodes.model, map(Nic.of, pods)).problems
        return nodes.model.budget != before and any(
            item.packet_effect and not item.is_in_flows for item in problems
        )

    @cached_property
    def _owners(self) -> Mapping[str, Sequence[Endpoint]]:
        return by_address(self._tracer.endpoints.values())


def _optional[ObjectT: TypedObject](cluster: Cluster, kind: type[ObjectT]) -> Sequence[ObjectT]:
    """Return the objects of a kind. If they may not be read, none is known, and their targets are not traced."""
    try:
        return list_optional(cluster, kind)
    except (ForbiddenError, NotInSnapshotError) as error:
        note_missed(error)
        return ()


def target_services(endpoints: Sequence[Endpoint]) -> list[Endpoint]:
    """Return the Services to which pods may be traced."""
    dns = cluster_dns(endpoints)
    return [
        end
        for end in endpoints
        if end.kind == "service" and (end is dns or end.key == API_SERVICE or end.name.startswith(_VPC_DNS))
    ]


def target_backends(cluster: Cluster, endpoints: Sequence[Endpoint]) -> list[Endpoint]:
    """Return the pods and nodes that serve DNS and the API. ``endpoints`` has all nodes and Services."""
    addresses = {ip for service in target_services(endpoints) for ip in backend_addresses(cluster, service)}
    nodes = [end for end in endpoints if end.kind == "node" and not addresses.isdisjoint(end.ips)]
    return [*nics_by_port_binding(cluster, addresses), *nodes]


def dns_servers(cluster: Cluster, service: Endpoint, pod: Endpoint) -> list[str]:
    """Return the addresses of the other pods that serve a DNS Service, in the IP family of a trace from a pod."""
    is_ipv6 = not (pod.ip(4) and service.ip(4))
    addresses = {backend.address for backend in known_backends(cluster, service) if backend.ready}
    return sorted(address for address in addresses if (":" in address) == is_ipv6 and address not in pod.ips)


def trace_few(
    cluster: Cluster,
    sources: Sequence[Endpoint],
    endpoints: Sequence[Endpoint],
    nodes: NodeLimit,
    cancel: Cancel | None,
) -> PodConnections:
    """Return :func:`trace_connections` for a few sources. Of ``endpoints``, only the nodes and Services are used."""
    ends = [end for end in endpoints if end.kind == "node"]
    ends += (*target_services(endpoints), *target_backends(cluster, endpoints))
    ends += (nic for source in sources for nic in (source, *source.attached))
    keys = {source.key for source in sources}
    tracer = Reachability(cluster, cancel=cancel, reasons=False, nodes=nodes, endpoints=ends)
    return trace_connections(cluster, tracer, lambda nic: nic.key in keys)


def _shares_family(pod: Endpoint, destination: Endpoint) -> bool:
    return not {":" in address for address in pod.ips}.isdisjoint(
        ":" in address for address in destination.ips
    )


def _unknown_dns(pods: Sequence[Endpoint], why: str) -> TargetCheck:
    return TargetCheck(
        "dns", dict.fromkeys((pod.key for pod in pods), ConnectionSummary(Outcome.NOT_CHECKED, why=why))
    )
