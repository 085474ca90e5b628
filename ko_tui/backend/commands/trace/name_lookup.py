"""Trace the DNS query that comes before a connection to a host name."""

from collections.abc import Callable

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.kinds.pods import CLUSTER_DNS
from ko_tui.backend.commands.query import Frontend
from ko_tui.backend.commands.workloads import DNS_NOT_CHECKED
from ko_tui.backend.model.advice import own_command
from ko_tui.backend.model.names.lookup import named_sender
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.paths.connection.crashed_checks import trace_check
from ko_tui.backend.paths.connection.judge import worst_path
from ko_tui.backend.paths.connection.model import Connection
from ko_tui.backend.paths.connection.tracing import trace_whole_path
from ko_tui.backend.paths.connection.unsent import DnsLookup
from ko_tui.backend.paths.faults import PathUnread
from ko_tui.backend.paths.hops import Hop
from ko_tui.backend.paths.trace.model import TracePlan
from ko_tui.backend.paths.trace.plan import make_plan, preview_plan
from ko_tui.backend.paths.trace.request import TraceRequest
from ko_tui.backend.paths.trace.targets import DNS_SERVICE
from ko_tui.ovn.effects import Basis, Effect, Part
from ko_tui.ovn.packet import Protocol, is_address
from ko_tui.texts.i18n import N_, tr


class LookupUnread(PathUnread, frozen=True):
    title = N_("The path of the DNS lookup was only partly read. The address is reachable.")


def complete_with_lookup(
    cluster: Cluster,
    result: Connection,
    complete: Callable[[Connection], Connection],
    observe: Callable[[Connection], Connection],
    frontend: Frontend,
) -> Connection:
    """Return ``complete(result)`` with its DNS lookup, to which ``observe`` adds the client's own queries.

    On a live cluster, the execs of both run at the same time.
    """

    def trace_lookup() -> Connection | None:
        return read_or(None, _trace_lookup, cluster, result.plan, lambda lookup: observe(complete(lookup)))

    is_expected = result.plan.request.hostname and result.works and cluster.runner.reads_selectively
    lookup = cluster.pool.submit(trace_lookup).result if is_expected else trace_lookup
    return add_name_lookup(cluster, complete(result), lookup, frontend)


@trace_check
def add_name_lookup(
    cluster: Cluster, result: Connection, trace_lookup: Callable[[], Connection | None], frontend: Frontend
) -> Connection:
    """Return a connection to a host name with the hop of its DNS lookup, unless it fails without that."""
    if not result.plan.request.hostname or result.works is False:
        return result
    client = result.plan.client.display_key
    lookup = trace_lookup()
    if lookup and lookup.works is False:
        return result.depending_on(_failed_lookup(client, lookup, is_reachable=bool(result.works)))
    if not result.works:
        return result
    if lookup and worst_path(lookup).responds and lookup.works:
        basis = Basis.READ if lookup.is_whole else Basis.ASSUMED
        return result.depending_on(
            Hop(Part.DNS, client, f"{lookup.plan.dialled}: {tr('reachable')}", basis=basis)
        )
    is_beyond_cluster = (
        lookup.works if lookup else read_or(False, lambda: lookup_request(cluster, result.plan) is None)
    )
    if is_beyond_cluster or not any(hop.part is Part.SOCKET for hop in result.path.hops):
        frontend.note(tr(DNS_NOT_CHECKED))
        return result.depending_on(Hop(Part.DNS, client, basis=Basis.ASSUMED))
    text = lookup.diagnosis.headline if lookup else tr("not read up to the name server")
    return result.depending_on(Hop.of(Part.DNS, client, LookupUnread(), text))


def _failed_lookup(client: str, lookup: Connection, *, is_reachable: bool) -> Hop:
    is_partial = lookup.diagnosis.verdict is Effect.STOPS_SOME
    title = tr(
        N_("{pod} reaches only some DNS servers.") if is_partial else N_("{pod} cannot reach DNS."),
        pod=client,
    )
    if is_reachable:
        title = tr("The address is reachable, but {text}", text=title)
    command = own_command("trace", client, lookup.plan.request.destination, "udp", "53")
    advice = tr("Trace the lookup: {command}", command=command)
    fault = DnsLookup(title, advice, Effect.STOPS_SOME if is_partial else Effect.STOPS)
    return Hop.of(Part.DNS, client, fault, f"{lookup.plan.dialled}: {lookup.diagnosis.headline}")


def _trace_lookup(
    cluster: Cluster, plan: TracePlan, complete: Callable[[Connection], Connection]
) -> Connection | None:
    """Return the trace to the first name server of a pod; None if it has those of its node. Raises KoError."""
    request = lookup_request(cluster, plan)
    return complete(trace_whole_path(cluster, make_plan(cluster, request))) if request else None


def lookup_plans(cluster: Cluster, plan: TracePlan) -> list[TracePlan]:
    """Return the plan of the DNS query before a connection, if it has one and it can be made without a probe."""
    request = read_or(None, lookup_request, cluster, plan)
    lookup = read_or(None, preview_plan, cluster, request) if request else None
    return [lookup] if lookup else []


def lookup_request(cluster: Cluster, plan: TracePlan) -> TraceRequest | None:
    """Return the query to the first name server of a plan's pod. Raises ClusterError.

    Returns None without a host name, and if the server is not known: that of a node or of a VM's guest.
    """
    request = plan.request
    client = request.hostname and named_sender(cluster, plan.client, request.source, request.namespace)
    if not client or client.kind in ("node", "address") or (client.host_network and not client.resolver):
        return None
    server = DNS_SERVICE if client.resolver in ("", CLUSTER_DNS) else client.resolver
    if server != DNS_SERVICE and not is_address(server):
        return None
    return TraceRequest(client.pod_key, server, Protocol.UDP, 53, engine="local")
