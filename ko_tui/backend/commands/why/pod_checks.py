"""Check and trace only what concerns one pod, so that not all pods have to be listed."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from contextlib import closing
from functools import partial
from itertools import chain

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import NODE_PORT, Endpoint
from ko_tui.backend.access.cluster.inventory import describe_incomplete
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.pod_states.policy_check import PolicyCheck
from ko_tui.backend.commands.pod_states.port_states import EndpointChecks, EndpointTraces
from ko_tui.backend.commands.status.connection_cache import limit_to_faults
from ko_tui.backend.commands.status.connections import PodConnections
from ko_tui.backend.commands.status.consequences import with_problems
from ko_tui.backend.commands.status.tracing import trace_connections
from ko_tui.backend.commands.why.pod_peers import with_filtered_senders, with_target_backends
from ko_tui.backend.model.budget import has_own_netns
from ko_tui.backend.model.checks import CheckResult, check_subjects
from ko_tui.backend.model.doubts import doubts
from ko_tui.backend.model.facts.nat import gateway_node, translations
from ko_tui.backend.model.facts.pods import entered_pods
from ko_tui.backend.model.facts.ports import nic_of_port
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.names.lookup import inventory_on
from ko_tui.backend.model.problem import Subject
from ko_tui.backend.model.unread import UnreadError
from ko_tui.backend.network.gateways.routes import LogicalRouter
from ko_tui.backend.network.gateways.subnet_gateways import SubnetGateway
from ko_tui.backend.network.nodes.foreign_flows import NodeDrops
from ko_tui.backend.network.nodes.subject import NodeSubject
from ko_tui.backend.network.ports.subject import Nic, Port, needs_port
from ko_tui.backend.network.row_checks import pod_subjects
from ko_tui.backend.paths.reach.reachability import Reachability
from ko_tui.errors import KoError
from ko_tui.ovn.object_ref import ObjectRef


def check_one_pod(
    cluster: Cluster, nics: Sequence[Endpoint], blamed: Iterable[ObjectRef] = ()
) -> EndpointChecks:
    """Check the NICs of a pod, what they depend on, and the rows of the objects ``blamed`` for its traffic."""
    with closing(Model(cluster, is_narrow=True)) as model:
        ports = [*nics, nic_of_port(model, f"{NODE_PORT}{nics[0].node}")]
        subjects: list[Subject] = [Nic.of(nic) for nic in ports if nic and needs_port(nic)]
        subjects += (SubnetGateway.named(Subnet, nic.switch) for nic in nics if nic.switch)
        subjects += (subject for nic in nics for subject in _gateway_subjects(model, nic))
        subjects.append(NodeDrops(nics[0].node, nics[0].node))
        rows = () if cluster.is_past else pod_subjects(model, nics, blamed)
        return EndpointChecks(
            check_subjects(model, chain(subjects, rows)),
            model.namespace,
            entered_pods=entered_pods(model, filter(has_own_netns, nics)),
            is_saved=not cluster.live,
            is_past=cluster.is_past,
        )


def _gateway_subjects(model: Model, nic: Endpoint) -> Iterator[Subject]:
    """Yield the router, the gateway ports and the gateway nodes that translate the address of a NIC."""
    router = LogicalRouter(nic.vpc, "")
    try:
        for port, rules in translations(model).items():
            if any(rule.covers(nic) for rule in rules):
                yield from (router, Port.named(f"cr-{port}"))
                if node := gateway_node(model, port):
                    yield NodeSubject.named(node)
    except UnreadError:  # its checks report it
        yield router


def trace_one_pod(
    cluster: Cluster, nics: Sequence[Endpoint], result: CheckResult, cancel: Cancel | None
) -> EndpointTraces:
    """Trace the connections from and to the NICs of a pod with a ``result``. Errors leave them unknown."""
    connections = PodConnections()
    try:
        inventory = inventory_on(cluster, nics[0].node, cancel)
        endpoints = inventory.endpoints
        faulty = [problem.subject.node for problem in result.problems if problem.verdict]
        limit = limit_to_faults(cluster, faulty, result.problems)
        new_tracer = partial(Reachability, cluster, cancel=cancel, reasons=False, nodes=limit)
        keys = {nic.key for nic in nics}
        tracer = new_tracer(endpoints=with_target_backends(cluster, endpoints))
        connections = trace_connections(cluster, tracer, lambda nic: nic.key in keys)
        if blamed := [
            failure.cause for failure in connections.failures() if failure.cause and failure.is_intended
        ]:
            result = check_one_pod(
                cluster, nics, blamed
            ).result  # such as a policy of the DNS pods that lacks a row
        connections = with_problems(connections, result)
        check = PolicyCheck(
            cluster, new_tracer(endpoints=with_filtered_senders(cluster, nics, endpoints, cancel))
        )
        policies = {(nic.lsp, nic.uid): check.finding(nic) for nic in check.endpoints if nic.key in keys}
    except KoError as error:
        return EndpointTraces(replace(connections, not_checked=error.what))
    if not inventory.complete:
        connections = replace(connections, not_checked=describe_incomplete(inventory))
    return EndpointTraces(connections, policies, is_stale=bool(doubts(cluster)), is_stopped=True)
