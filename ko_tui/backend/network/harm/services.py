"""Find a connection to a Service that is lost, reaches an old endpoint, or can never reach a ready one."""

from collections.abc import Callable, Collection, Iterator, Sequence
from itertools import islice

from msgspec.structs import replace

from ko_tui.backend.access.cluster.endpoints import NODE_PORT, Endpoint
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.services import Service, SwitchLBRule
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.network.harm.connections import BLOCKED, LOST, USUAL_PORT, Connection, address_end
from ko_tui.backend.network.harm.ends import PER_SWITCH
from ko_tui.backend.network.harm.search import Search
from ko_tui.backend.network.harm.simulation import Passage
from ko_tui.backend.network.policies.acls import EGRESS
from ko_tui.backend.network.services.proxy import ServiceProxy, installed_proxy
from ko_tui.backend.network.services.rows import ServiceRows, TakenAddress, indexed_slices
from ko_tui.backend.network.subnets.rows.differences import RoutingDifference
from ko_tui.backend.network.subnets.rows.expected import expected_rows, start_reconciliation
from ko_tui.backend.network.writers.service_backends import listed_backends
from ko_tui.backend.network.writers.services import ServiceVip, service_vips
from ko_tui.backend.network.writers.topology_rows import SWITCH
from ko_tui.ovn.packet import TRANSPORTS, Protocol, split_port, with_port
from ko_tui.texts.i18n import N_

MAX_CLIENTS = 8  # of one switch; policies may keep some from a Service
MAX_SERVICES = 500  # whose addresses are compared with the match of an ACL
MAX_ADDRESSES = 12  # of the Services in one load balancer, for each kind of affinity
_OLD = N_("{connection} can be sent to {backend}, which is not a ready endpoint")
_ELSEWHERE = N_("{connection} is sent to {backend} instead")
_UNUSED = N_("{connection} never reaches the ready endpoint {backend}")
_NO_AFFINITY = N_("{connection} can reach another endpoint each time, despite sessionAffinity")
_NO_PROXY = N_("{connection} is left to the node, but the cluster has no DaemonSet of kube-proxy")


def service_harm(search: Search, difference: ServiceRows) -> Iterator[str]:
    """Yield the harm to the address and port of a Service whose entry in a load balancer differs."""
    model = search.model
    service = model.object(Service, difference.service)
    if service is None:
        rule = model.object(SwitchLBRule, difference.owner.name)
        yield from _rule_harm(search, rule) if rule else ()
        return
    switch = difference.row if difference.table == SWITCH else ""
    lacking = difference.expected.split(",") if difference.type == "missing" else ()
    for entry in _entries(search, service):
        if (entry.vip, entry.protocol) == (difference.vip, difference.protocol):
            yield from _entry_harm(
                search, service, entry, _clients(search, _vpc(search, service), switch), lacking
            )


def balancer_harm(search: Search, difference: RoutingDifference) -> Iterator[str]:
    """Yield the harm to the Services of a load balancer that is missing, or that a switch lacks."""
    switch = difference.row if difference.table == SWITCH else ""
    clients = _clients(search, difference.router, switch)
    services = [item for item in search.model.objects(Service) if _vpc(search, item) == difference.router]
    for has_affinity in (False, True):
        entries = (
            (service, entry)
            for service in sorted(services, key=lambda item: not item.rule_vips)
            if service.has_session_affinity == has_affinity
            for entry in _entries(search, service)
            if entry.targets and entry.protocol == difference.protocol
        )
        for service, entry in islice(entries, MAX_ADDRESSES):
            yield from _entry_harm(search, service, entry, clients)


def _vpc(search: Search, service: Service) -> str:
    return service.ovn_annotation("vpc") or search.model.flags.cluster_router


def _entries(search: Search, service: Service) -> Iterator[ServiceVip]:
    work = start_reconciliation(search.model)
    return service_vips(work, service, listed_backends(work, service, indexed_slices(search.model, service)))


def _clients(search: Search, vpc: str, switch: str) -> Sequence[Endpoint]:
    """Return working pods on a switch, or on the switches of a VPC, whose Subnet should have load balancers."""
    ends = search.ends
    pods = list(islice(ends.working(ends.on_switch(switch)), MAX_CLIENTS)) if switch else ends.sample(vpc)
    rows = (expected_rows(search.model, Subnet.kind, pod.switch) for pod in pods)
    return [pod for pod, own in zip(pods, rows, strict=True) if _uses_services(pod) and own and own.balancers]


def _uses_services(nic: Endpoint) -> bool:
    """Return whether a pod sends by a NIC to addresses outside its subnets."""
    return nic.kind != "node" and (nic.is_primary or nic.has_default_route)


def _connections(clients: Sequence[Endpoint], name: Endpoint, entry: ServiceVip) -> Iterator[Connection]:
    address, port = split_port(entry.vip)
    if entry.protocol not in TRANSPORTS or not port.isdecimal():
        return
    for client in clients:
        if source := client.ip(6 if ":" in address else 4):
            yield Connection(client, source, name, address, Protocol(entry.protocol), int(port))


def _entry_harm(
    search: Search,
    service: Service,
    entry: ServiceVip,
    clients: Sequence[Endpoint],
    lacking: Collection[str] = (),
) -> Iterator[str]:
    for connection in _connections(clients, Endpoint("service", service.name, service.namespace), entry):
        passage, *_ = search.flows.send(connection)
        backends = passage.backends
        if old := sorted(backends.difference(entry.targets)):
            yield connection.shows(_OLD, backend=old[0])
        elif backends:
            unused = (backend for backend in entry.targets if backend in lacking and backend not in backends)
            yield from (connection.shows(_UNUSED, backend=backend) for backend in unused)
            if service.has_session_affinity and len(backends) > 1 and not passage.keeps_backend:
                yield connection.shows(_NO_AFFINITY)
        elif passage.filtered_on:  # by a rule that would let its endpoints pass
            yield from [connection.shows(LOST)] if _may_reach(search, connection, entry) else ()
        elif entry.targets:
            yield from _unbalanced_harm(search, passage, service)


def _unbalanced_harm(search: Search, passage: Passage, service: Service | None = None) -> Iterator[str]:
    """Yield the loss of a packet that no load balancer takes. A proxy on a node can still deliver it to a Service."""
    if passage.is_unknown or passage.filtered_on:
        return
    is_on_node = any(each.port.name.startswith(NODE_PORT) for each in passage.exits)
    if service is None or service.rule_vips:
        yield passage.connection.shows(LOST)
    elif passage.connection.address not in service.cluster_ips:  # a node or a host outside can serve it
        yield from () if passage.exits else [passage.connection.shows(LOST)]
    elif not is_on_node:
        yield passage.connection.shows(LOST)
    elif installed_proxy(search.model.cluster) is ServiceProxy.OTHER:
        yield passage.connection.shows(_NO_PROXY)


def blocked_service_harm(
    search: Search, pod: Endpoint, matches: Sequence[Callable[[Connection], bool]]
) -> Iterator[str]:
    """Yield the connections of a pod to Services that an ACL blocks before the load balancer, and that some match."""
    vpc = search.ends.vpc_of(pod)
    services = (item for item in search.model.objects(Service) if _vpc(search, item) == vpc)
    for service in islice(services, MAX_SERVICES):
        name = Endpoint("service", service.name, service.namespace)
        for entry in _entries(search, service):
            search.considered += 1
            for connection in _connections([pod], name, entry):
                if any(test(connection) for test in matches) and _may_reach(search, connection, entry):
                    passage, *_ = search.flows.send(connection)
                    if passage.filtered_on == pod.switch and not passage.backends:
                        yield connection.shows(BLOCKED)


def _may_reach(search: Search, connection: Connection, entry: ServiceVip) -> bool:
    """Return whether the policies let a client reach the address of a Service, and one of its endpoints."""
    client = connection.sender
    port_filter = search.filter_of(client)
    before = port_filter.deciding(EGRESS, None, connection.packet, after_lb=False)
    if any(acl.drops for acl in before) or not port_filter.is_certain:
        return False
    for address, port in map(split_port, entry.targets[:PER_SWITCH]):
        for end in search.ends.within(search.ends.vpc_of(client), address)[:1] or [address_end(address)]:
            acls = search.deciding_acls(replace(connection, receiver=end, address=address, port=int(port)))
            if acls is not None and not any(acl.drops for _, acl in acls):
                return True
    return False


def taken_address_harm(search: Search, difference: TakenAddress) -> Iterator[str]:
    """Yield the connections to a pod that a load balancer sends elsewhere."""
    address, port = split_port(difference.column.removeprefix("vips:"))
    for pod in (nic for nic in search.ends.of_pods(difference.affected) if address in nic.ips):
        entry = ServiceVip(difference.protocol, with_port(address, port or USUAL_PORT), [])
        for connection in _connections(search.ends.sample(search.ends.vpc_of(pod)), pod, entry):
            passage, *_ = search.flows.send(connection)
            if passage.backends and not passage.reaches(pod) and connection.source != address:
                yield connection.shows(_ELSEWHERE, backend=min(passage.backends))


def _rule_harm(search: Search, rule: SwitchLBRule) -> Iterator[str]:
    """Yield the loss of the packets for a rule whose Service is gone."""
    pods = search.ends.of_pods(pod.key for pod in search.model.objects(Pod, rule.spec.namespace or "default"))
    clients = list(islice(search.ends.working(pods), MAX_CLIENTS))
    for port in rule.spec.ports:
        entry = ServiceVip(
            str(port.get("protocol", "tcp")).lower(), with_port(rule.spec.vip, port.get("port")), []
        )
        for connection in _connections(clients, address_end(rule.spec.vip), entry):
            passage, *_ = search.flows.send(connection)
            yield from () if passage.backends else _unbalanced_harm(search, passage)
