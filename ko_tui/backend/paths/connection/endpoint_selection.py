"""Note which endpoints of a Service a client can get: only some of them, or always the same.

Upstream OVN hashes each connection. The OVN of Kube-OVN 1.14 and 1.15 is patched to hash only the source address
(dist/images/Dockerfile.base), which shows in the OpenFlow groups of a node, but not in the logical flows.
"""

from collections.abc import Collection, Iterator, Sequence

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.model.fault import Fault, Note
from ko_tui.backend.model.flows.groups import node_groups
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.network.services.endpoints import backend_pods, ready_endpoints
from ko_tui.backend.paths.connection.explanation import endpoint_names
from ko_tui.backend.paths.connection.model import Connection
from ko_tui.backend.paths.diagnosis.flow_notes import SourceHash
from ko_tui.backend.paths.diagnosis.service_rules import served_port
from ko_tui.backend.paths.faults import TextOnly
from ko_tui.backend.paths.trace.model import Leg
from ko_tui.ovn.explain.trace.locality import uses_local_backends
from ko_tui.ovn.output.listings import OpenFlowGroup
from ko_tui.ovn.packet import host_of
from ko_tui.texts.i18n import N_
from ko_tui.util.regex import regex

_SOURCE_FIELDS = {4: "ip_src", 6: "ipv6_src"}
_ADDRESS_FIELDS = {"ip_src", "ipv6_src", "ip_dst", "ipv6_dst"}  # the same in all connections to a Service
_HASH_FIELDS = regex(r'\bct_lb\w*\(.*hash_fields="([^"]*)"')


class LocalEndpoints(Note, frozen=True):
    key = "local_endpoints"
    title = N_("The load balancer prefers the local endpoints, on the client's node.")


class OmittedEndpoints(TextOnly, frozen=True):
    key = "omitted_endpoints"
    title = N_("OVN sends no connections to {count} of {total} ready endpoints of {end}: {endpoints}.")
    count: int
    total: int
    end: str
    endpoints: str


def selection_notes(cluster: Cluster, result: Connection, cancel: Cancel | None) -> Iterator[Fault]:
    """Yield the notes on how a load balancer of OVN selects the endpoint."""
    leg = result.leg
    if leg.plan.proxied:
        return
    if result.works:
        yield from _omitted_endpoints(cluster, leg)
    fields = (
        (_fields_in_flows(leg) or _fields_on_node(cluster, leg, cancel))
        if len(leg.service_endpoints) > 1
        else ()
    )
    if _SOURCE_FIELDS[leg.plan.packet.family] in fields and _ADDRESS_FIELDS.issuperset(fields):
        yield SourceHash(leg.plan.packet.ip_src, sorted(fields))


def _omitted_endpoints(cluster: Cluster, leg: Leg) -> Iterator[Fault]:
    """Yield a note on the ready endpoints that the flow does not balance to. Every connection still works."""
    service = leg.plan.service
    used = set(map(host_of, leg.service_endpoints))
    port = served_port(leg.traced)
    ready = read_or((), ready_endpoints, cluster, service, port.name, leg.plan.packet.family) if port else ()
    omitted = [endpoint.address for endpoint in ready if host_of(endpoint.address) not in used]
    if len(omitted) in (0, len(ready)):
        return
    if uses_local_backends(leg.flows.trace):
        yield LocalEndpoints()
        return
    pods = backend_pods(cluster, service)
    names = endpoint_names({address: pods.get(host_of(address), "") for address in omitted})
    yield OmittedEndpoints(len(omitted), len(ready), service.key, names)


def _fields_in_flows(result: Leg) -> Collection[str]:
    """Return the ``selection_fields`` of the load balancer on the packet's path."""
    actions = (action for step in result.flows.stages for action in step.stage.actions)
    return next((match[1].split(",") for match in map(_HASH_FIELDS.search, actions) if match), ())


def _fields_on_node(cluster: Cluster, result: Leg, cancel: Cancel | None) -> Collection[str]:
    """Return the fields that the sender's node hashes for the Service; none if they are not known."""
    node = result.plan.source.node
    groups = node_groups(cluster, node, cancel)
    return hashed_fields(groups, result.service_endpoints) if groups else ()


def hashed_fields(groups: Sequence[OpenFlowGroup], endpoints: Collection[str]) -> Collection[str]:
    """Return the fields of the groups that balance over exactly these endpoints; none if the groups disagree."""
    fields = {group.hash_fields for group in groups if set(group.backends) == set(endpoints)}
    return fields.pop() if len(fields) == 1 else ()
