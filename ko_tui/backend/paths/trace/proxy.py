"""Trace a connection to a Service on to its endpoints where a proxy, not OVN, translates its address."""

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import NODE_PORT, Endpoint
from ko_tui.backend.model.fault import Note
from ko_tui.backend.model.names.lookup import known_port
from ko_tui.backend.network.services.proxy import ProxiedService, endpoint_with_key
from ko_tui.backend.paths.diagnosis.install_rules import proxy_node
from ko_tui.backend.paths.trace.model import Leg, TraceLeg, TracePlan
from ko_tui.backend.paths.trace.plan import plan_between
from ko_tui.ovn.packet import split_port
from ko_tui.texts.i18n import N_


def plan_to_endpoint(cluster: Cluster, plan: TracePlan, proxied: ProxiedService, endpoint: str) -> TracePlan:
    """Return the plan of the same connection to another endpoint. Raises as ``plan_between`` does."""
    request = replace(plan.request, backend=endpoint, dst_mac="")
    return plan_between(cluster, request, proxied.client, _dialled(plan, proxied))


def _dialled(plan: TracePlan, proxied: ProxiedService) -> Endpoint:
    """Return the Service, or the address of the node with its NodePort."""
    address = split_port(plan.dialled)[0]
    return Endpoint("address", address, ips=(address,)) if proxied.node else proxied.service


class PastProxy(Note, frozen=True):
    key = "past_proxy"
    title = N_(
        "OVN delivers the packet of {client} to node {node}, which forwards it from {address}. The trace starts there."
    )
    not_in_facts = ("client", "address")
    client: str
    node: str
    address: str


def trace_past_proxy(result: Leg, trace: TraceLeg) -> Leg | None:
    """Return the leg from the node that translates a packet to the endpoint; None if no proxy gets it.

    Raises as ``plan_between`` does.
    """
    plan = result.plan
    proxied = plan.proxied
    name = proxy_node(result.traced)
    if proxied is None or name is None or plan.request.ct:
        return None
    cluster = result.model.cluster
    key = f"node/{name}"
    node = known_port(cluster, NODE_PORT + name)
    node = node or endpoint_with_key(cluster, key)
    request = replace(
        plan.request,
        source=key,
        family=plan.packet.family,
        dst_port=plan.packet.dst_port,
        backend=proxied.chosen,
        src_ip="",
        src_mac="",
        dst_mac="",
    )
    from_node = plan_between(cluster, request, node, _dialled(plan, proxied))
    second = trace(replace(from_node, request=plan.request, proxied=proxied))
    return second.noting(last=[PastProxy(proxied.client.display_key, node.name, from_node.packet.ip_src)])
