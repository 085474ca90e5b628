"""Look up a host name with real queries, as the resolver of a pod does."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from ipaddress import ip_address
from typing import NamedTuple

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.cluster.node_containers import PLAIN_READ
from ko_tui.backend.access.cluster.object_cache import whole_object
from ko_tui.backend.access.cluster.pods import PINGER, ready_pod, tool_container
from ko_tui.backend.access.cluster.tool_errors import require_success
from ko_tui.backend.access.kinds.pods import Pod, PodSpec
from ko_tui.backend.access.source import PODS, PodRef
from ko_tui.backend.commands.trace.attempts import Prober, Response, describe_error
from ko_tui.backend.commands.trace.name_lookup import DNS_LOOKUP
from ko_tui.backend.model.facts.nodes import TIMEOUT
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.names.lookup import find_destination, find_endpoint
from ko_tui.backend.model.packet_findings import verdict_finding
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.paths.trace.model import TracePlan
from ko_tui.backend.paths.trace.targets import DNS_SERVICE
from ko_tui.errors import ClusterError
from ko_tui.i18n import tr
from ko_tui.ovn.addresses import canonical_text
from ko_tui.ovn.packet import is_address, split_port
from ko_tui.ovn.verdict import Verdict

_FILE = "/etc/resolv.conf"
_MAX_SERVERS = 3  # as in resolv.conf(5)
_MAX_SEARCHES = 32  # as in the kubelet
_MAX_NAME_LENGTH = 253
_NXDOMAIN = 3
_HEADER_BYTES = 12
_CODES = {2: "SERVFAIL", _NXDOMAIN: "NXDOMAIN", 5: "REFUSED"}  # RFC 1035, section 4.1.1


class _Resolver(NamedTuple):
    """The settings of a resolv.conf. With ``is_assumed``, they are the defaults of Kubernetes."""

    servers: Sequence[str] = ()
    searches: Sequence[str] = ()
    options: Mapping[str, str] = {}
    is_assumed: bool = False

    def names_for(self, hostname: str) -> Sequence[str]:
        """Return the names to query, in the order of resolv.conf(5)."""
        searched = [] if hostname.endswith(".") else [f"{hostname}.{domain}" for domain in self.searches]
        ndots = self.options.get("ndots", "")
        is_first = hostname.count(".") >= (int(ndots) if ndots.isdecimal() else 1)
        names = (name.rstrip(".") for name in ([hostname, *searched] if is_first else [*searched, hostname]))
        return [name for name in dict.fromkeys(names) if len(name) <= _MAX_NAME_LENGTH] or [hostname]


def look_up(cluster: Cluster, plan: TracePlan, prober: Prober) -> Finding:
    """Return whether the host name of a plan resolves to the address that was traced. Raises KoError."""
    hostname = plan.request.hostname.lower()
    address = split_port(plan.dialled)[0]
    client = _named_client(cluster, plan)
    spec = _spec_of(cluster, client)
    if aliases := [canonical_text(alias.ip) for alias in spec.host_aliases if hostname in alias.hostnames]:
        title = tr("hostAliases maps {name} to {address}.", name=hostname, address=", ".join(aliases))
        return verdict_finding(
            DNS_LOOKUP, Verdict.DELIVERED if address in aliases else Verdict.UNKNOWN, title
        )
    resolver = _resolver_of(cluster, client, spec)
    if not resolver.servers:
        raise ClusterError(tr("The name server of {pod} is unknown.", pod=client.display_key))
    if "use-vc" in resolver.options:
        title = tr("{pod} uses DNS over TCP, which the probe does not test.", pod=client.display_key)
        return verdict_finding(DNS_LOOKUP, Verdict.UNKNOWN, title)
    server, verdict, result = _search(prober, resolver, hostname, address)
    title = tr("DNS lookup of {name} at {server}: {result}.", name=hostname, server=server, result=result)
    command = cluster.options.command_line("trace", plan.client.display_key, server, "udp", "53")
    return verdict_finding(DNS_LOOKUP, verdict, title, tr("Trace the lookup: {command}", command=command))


def name_servers(cluster: Cluster, pod: Endpoint) -> Sequence[str]:
    """Return the name servers that the kubelet gives a pod. Raises KoError if they are not known."""
    resolver = _resolver_of(cluster, pod, _spec_of(cluster, pod))
    if resolver.is_assumed:
        raise ClusterError(
            tr("The DNS settings of {node} could not be read from its kube-ovn-pinger.", node=pod.node)
        )
    return resolver.servers


def _search(prober: Prober, resolver: _Resolver, hostname: str, address: str) -> tuple[str, Verdict, str]:
    """Return the server, the verdict and the result for the first name that exists, or else the last query."""
    names = resolver.names_for(hostname)
    for name in names:
        server, response = _query(prober, resolver.servers, "aaaa" if ":" in address else "a", name)
        if not _has_no_records(response.dns_reply):
            break
    verdict, result = _judge(response, address)
    # Only some C libraries continue after a search domain that times out. An assumed domain may be wrong.
    is_uncertain = name in names[1:-1] if response.error else resolver.is_assumed
    return server, Verdict.UNKNOWN if is_uncertain and verdict is Verdict.DROPPED else verdict, result


def _query(prober: Prober, servers: Sequence[str], record_type: str, name: str) -> tuple[str, Response]:
    """Return the first server that does not fail, or else the last one, and its response."""
    for server in servers:
        (response,) = prober.send(record_type, server, 53, 1, name)
        if _is_dns_reply(response.dns_reply) and response.dns_reply[3] & 0x0F in (0, _NXDOMAIN):
            break
    return server, response


def _has_no_records(message: bytes) -> bool:
    return _is_dns_reply(message) and not (message[2] & 0x02 or any(message[6:8]))  # TC and ANCOUNT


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


def _named_client(cluster: Cluster, plan: TracePlan) -> Endpoint:
    """Return the client of a plan; for a pod with hostNetwork, that pod instead of its node."""
    if plan.client.kind != "node":
        return plan.client
    named = find_endpoint(cluster, plan.request.source, plan.request.namespace)
    return named if named.host_network else plan.client


def _spec_of(cluster: Cluster, client: Endpoint) -> PodSpec:
    if client.kind == "node":
        return PodSpec(dns_policy="Default")
    pod = Pod(whole_object(cluster.source, PODS, client.namespace, client.name))
    if any(mount.mount_path == _FILE for container in pod.containers for mount in container.volume_mounts):
        raise ClusterError(tr("{pod} mounts its own resolv.conf, which is not read.", pod=client.display_key))
    return pod.spec


def _resolver_of(cluster: Cluster, client: Endpoint, spec: PodSpec) -> _Resolver:
    """Return what the kubelet writes for a pod's dnsPolicy and dnsConfig."""
    config = spec.dns_config
    if spec.dns_policy == "None":
        base = _Resolver()
    elif spec.dns_policy == "Default" or (spec.host_network and spec.dns_policy != "ClusterFirstWithHostNet"):
        base = _read_resolv_conf(cluster, cluster.node_container(client.node, PLAIN_READ))
    else:
        base = _cluster_resolver(cluster, client)
    servers = list(filter(is_address, dict.fromkeys((*base.servers, *config.nameservers))))
    searches = list(dict.fromkeys(map(str.lower, (*base.searches, *config.searches))))
    options = {**base.options, **{option.name: option.value for option in config.options}}
    return _Resolver(servers[:_MAX_SERVERS], searches[:_MAX_SEARCHES], options, base.is_assumed)


def _cluster_resolver(cluster: Cluster, client: Endpoint) -> _Resolver:
    """Return the settings for ClusterFirst. The kubelet has given them to the pinger of the node too."""
    pinger = read_or(_Resolver(), _pinger_resolver, cluster, client.node)
    searches = pinger.searches[1:]  # the first is for its own namespace
    if not (searches and searches[0].startswith("svc.")):
        pinger = _Resolver(find_destination(cluster, DNS_SERVICE, "").ips[:1], is_assumed=True)
        searches = ("svc.cluster.local", "cluster.local")
    return pinger._replace(searches=(f"{client.namespace}.{searches[0]}", *searches), options={"ndots": "5"})


def _pinger_resolver(cluster: Cluster, node: str) -> _Resolver:
    return _read_resolv_conf(
        cluster, tool_container(ready_pod(cluster.app_pods(PINGER), node, PINGER), PINGER)
    )


def _read_resolv_conf(cluster: Cluster, pod: PodRef) -> _Resolver:
    run = require_success(cluster.run(pod, ("cat", _FILE), timeout=TIMEOUT))
    values: dict[str, list[str]] = {}
    for keyword, *words in filter(None, map(str.split, run.stdout.splitlines())):
        values.setdefault(keyword, []).extend(words)
    options = dict(option.partition(":")[::2] for option in values.get("options", ()))
    return _Resolver(values.get("nameserver", ()), values.get("search", ()), options)
