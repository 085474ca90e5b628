"""Begin the reads for one running pod whose arguments are known at the start."""

from functools import partial
from itertools import product

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.cluster.opening import start_reads
from ko_tui.backend.access.guard.modes import STRICT
from ko_tui.backend.access.kinds.pods import CLUSTER_DNS, Pod
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.status.tracing import MAX_SERVERS, dns_servers, target_backends
from ko_tui.backend.commands.why.needs import given_name_servers
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.facts.traffic import traffic_reads
from ko_tui.backend.model.names.lookup import inventory_on
from ko_tui.backend.model.problem import Cost
from ko_tui.backend.model.slow_reads import start_reading
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.network.dependency_checks import read_related
from ko_tui.backend.network.messages.collect import log_reads
from ko_tui.backend.network.nodes.foreign_flows import NodeDrops
from ko_tui.backend.network.nodes.pinger import DNS_SERVICE
from ko_tui.backend.network.ports.subject import Nic
from ko_tui.backend.network.services.endpoints import service_slices
from ko_tui.backend.paths.connection.host_reads import connection_reads
from ko_tui.backend.paths.connection.hosts import stack_reads
from ko_tui.backend.paths.trace.targets import cluster_dns


def prefetch_for_why(cluster: Cluster, nic: Endpoint, cancel: Cancel | None) -> None:
    """Start the reads and return. The question keeps their results; errors are left to the code that needs them."""
    model = current_model(cluster)
    reads = [*Nic.of(nic).slow_reads(model), *NodeDrops(nic.node, nic.node).slow_reads(model)]
    if cluster.options.mode != STRICT:
        for family, protocol in product(filter(nic.ip, (4, 6)), ("icmp", "udp")):
            reads += stack_reads(model, [nic], family, protocol)
    start_reading(cluster, [*reads, *traffic_reads(model, nic)])
    own = [(Pod.kind, nic.pod_key)]
    start_reads(
        cluster,
        [
            partial(given_name_servers, model, nic),
            partial(service_slices, cluster, *DNS_SERVICE.split("/")),
            partial(_prefetch_servers, cluster, nic, cancel),
            partial(read_related, model, own, Cost.EXTRA_READS, own=own),
            *read_or([], log_reads, cluster, nic.node),
        ],
    )


def _prefetch_servers(cluster: Cluster, nic: Endpoint, cancel: Cancel | None) -> None:
    """Begin to read the hosts on the way to DNS, and the pods that serve DNS and the API."""
    endpoints = inventory_on(cluster, nic.node, cancel).endpoints
    dns = cluster_dns(endpoints) if nic.resolver == CLUSTER_DNS and cluster.options.mode != STRICT else None
    if dns and len(dns_servers(cluster, dns, nic)) <= MAX_SERVERS:
        start_reading(
            cluster, connection_reads(current_model(cluster), nic, dns, 4 if dns.ip(4) else 6, "udp")
        )
    target_backends(cluster, endpoints)
