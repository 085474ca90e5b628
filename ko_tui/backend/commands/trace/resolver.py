"""Look up a host name with real queries, as the resolver of a pod does."""

from __future__ import annotations

from collections.abc import Sequence
from ipaddress import ip_address
from typing import NamedTuple

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.cluster.object_cache import whole_object
from ko_tui.backend.access.cluster.pods import PINGER, ready_pod, tool_container
from ko_tui.backend.access.cluster.tool_errors import require_success
from ko_tui.backend.access.kinds.pods import Pod, PodSpec
from ko_tui.backend.access.source import PODS, PodRef
from ko_tui.backend.commands.trace.attempts import Prober, Response, describe_error
from ko_tui.backend.commands.trace.name_lookup import DNS_LOOKUP, DNS_SERVICE
from ko_tui.backend.model.facts.nodes import TIMEOUT
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.names.lookup import find_destination
from ko_tui.backend.model.packet_findings import verdict_finding
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.paths.trace.model import TracePlan
from ko_tui.errors import ClusterError
from ko_tui.i18n import tr
from ko_tui.ovn.packet import is_address, split_port
from ko_tui.ovn.verdict import Verdict

_MAX_SERVERS = 3  # as in resolv.conf(5)
_MAX_SEARCHES = 6
_HEADER_BYTES = 12
_CODES = {2: "SERVFAIL", 3: "NXDOMAIN", 5: "REFUSED"}  # RFC 1035, section 4.1.1


class _Resolver(NamedTuple):
    """The settings of a resolv.conf. With ``is_assumed``, they are the defaults of Kubernetes."""

    servers: Sequence[str] = ()
    searches: Sequence[str] = ()
    is_assumed: bool = False


def look_up(cluster: Cluster, plan: TracePlan, prober: Prober) -> Finding:
    """Return whether the host name of a plan resolves to the address that was traced. Raises KoError."""
    resolver = _resolver_of(cluster, plan.client)
    servers = list(filter(is_address, resolver.servers))[:_MAX_SERVERS]
    if not servers:
        raise ClusterError(tr("The name server of {pod} is unknown.", pod=plan.client.display_key))
    hostname = plan.request.hostname.lower()
    searches = () if hostname.endswith(".") else resolver.searches[:_MAX_SEARCHES]
    names = [name.rstrip(".") for name in (*(f"{hostname}.{domain}" for domain in searches), hostname)]
    for server in servers:
        response = _search(prober, server, "aaaa" if plan.packet.family == 6 else "a", names)
        if not response.error:
            break
    verdict, result = _judge(response, split_port(plan.dialled)[0])
    if resolver.is_assumed and verdict is Verdict.DROPPED and not response.error:
        verdict = Verdict.UNKNOWN  # the cluster may have another domain
    title = tr("DNS lookup of {name} at {server}: {result}.", name=hostname, server=server, result=result)
    command = cluster.options.command_line("trace", plan.client.display_key, server, "udp", "53")
    return verdict_finding(DNS_LOOKUP, verdict, title, tr("Trace the lookup: {command}", command=command))


def _search(prober: Prober, server: str, record_type: str, names: Sequence[str]) -> Response:
    """Return the response for the first name that exists, or else the last response."""
    for name in names:
        (response,) = prober.send(record_type, server, 53, 1, name)
        if not _is_dns_reply(response.dns_reply) or any(response.dns_reply[6:8]):
            break
    return response


def _is_dns_reply(message: bytes) -> bool:
    return len(message) >= _HEADER_BYTES and bool(message[2] & 0x80)


def _judge(response: Response, address: str) -> tuple[Verdict, str]:
    reply = response.dns_reply
    if response.error:
        return Verdict.DROPPED, describe_error(response.error)
    if not _is_dns_reply(reply):
        return Verdict.UNKNOWN, tr("invalid reply")
    if code := reply[3] & 0x0F:
        return Verdict.DROPPED, _CODES.get(code, f"RCODE {code}")
    packed = ip_address(address).packed
    if len(packed).to_bytes(2) + packed in reply:  # RDLENGTH and RDATA
        return Verdict.DELIVERED, address
    return Verdict.UNKNOWN, tr("the reply lacks {address}", address=address)


def _resolver_of(cluster: Cluster, client: Endpoint) -> _Resolver:
    """Return what the kubelet writes for a pod's dnsPolicy and dnsConfig."""
    spec = PodSpec(dns_policy="Default")
    if client.kind != "node":
        spec = Pod(whole_object(cluster.source, PODS, client.namespace, client.name)).spec
    config = spec.dns_config
    if spec.dns_policy == "None":
        base = _Resolver()
    elif spec.dns_policy == "Default":
        base = _read_resolv_conf(cluster, cluster.cni(client.node))
    else:
        base = _cluster_resolver(cluster, client)
    return _Resolver(
        (*base.servers, *config.nameservers), (*base.searches, *config.searches), base.is_assumed
    )


def _cluster_resolver(cluster: Cluster, client: Endpoint) -> _Resolver:
    """Return the settings for ClusterFirst. The kubelet has given them to the pinger of the node too."""
    pinger = read_or(_Resolver(), _pinger_resolver, cluster, client.node)
    searches = pinger.searches[1:]  # the first is for its own namespace
    if not (searches and searches[0].startswith("svc.")):
        pinger = _Resolver(find_destination(cluster, DNS_SERVICE, "").ips[:1], is_assumed=True)
        searches = ("svc.cluster.local", "cluster.local")
    return pinger._replace(searches=(f"{client.namespace}.{searches[0]}", *searches))


def _pinger_resolver(cluster: Cluster, node: str) -> _Resolver:
    return _read_resolv_conf(
        cluster, tool_container(ready_pod(cluster.app_pods(PINGER), node, PINGER), PINGER)
    )


def _read_resolv_conf(cluster: Cluster, pod: PodRef) -> _Resolver:
    run = require_success(cluster.run(pod, ("cat", "/etc/resolv.conf"), timeout=TIMEOUT))
    values: dict[str, list[str]] = {}
    for keyword, *words in filter(None, map(str.split, run.stdout.splitlines())):
        values.setdefault(keyword, []).extend(words)
    return _Resolver(values.get("nameserver", ()), values.get("search", ()))
