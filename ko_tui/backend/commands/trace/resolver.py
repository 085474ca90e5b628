"""Look up a host name with real queries, as the resolver of a pod does."""

from collections.abc import Iterator, Mapping, Sequence
from ipaddress import ip_address
from typing import NamedTuple

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.cluster.node_containers import PLAIN_READ
from ko_tui.backend.access.cluster.object_cache import whole_object
from ko_tui.backend.access.cluster.pods import PINGER, running_pod, tool_container
from ko_tui.backend.access.cluster.tool_errors import require_success
from ko_tui.backend.access.kinds.pods import Pod, PodSpec
from ko_tui.backend.access.source import PODS, Cancel, PodRef, UnknownNameError
from ko_tui.backend.commands.trace.attempts import Prober, Response, describe_error
from ko_tui.backend.model.advice import own_command
from ko_tui.backend.model.facts.nodes import TIMEOUT
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.names.lookup import (
    NotResolvedError,
    find_destination,
    find_endpoint,
    find_source,
    named_sender,
)
from ko_tui.backend.model.shared_facts import probe_fact
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.network.services.endpoints import backend_addresses
from ko_tui.backend.paths.connection.unsent import DnsLookup
from ko_tui.backend.paths.trace.model import TracePlan
from ko_tui.backend.paths.trace.recorded import recorded_connections
from ko_tui.backend.paths.trace.request import TraceRequest
from ko_tui.backend.paths.trace.targets import DNS_SERVICE
from ko_tui.errors import ClusterError
from ko_tui.ovn.addresses import canonical_text
from ko_tui.ovn.effects import Effect
from ko_tui.ovn.packet import is_address, split_port
from ko_tui.texts.i18n import tr

_FILE = "/etc/resolv.conf"
_MAX_SERVERS = 3  # as in resolv.conf(5)
_MAX_SEARCHES = 32  # as in the kubelet
_MAX_NAME_LENGTH = 253
_NXDOMAIN = 3
_HEADER_BYTES = 12
_ADDRESS_BYTES = {1: 4, 28: 16}  # of the types A and AAAA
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


class _Answer(NamedTuple):
    """The result of a lookup, and the addresses that the client gets."""

    finding: Finding
    addresses: Sequence[str] = ()


def with_resolved_name(cluster: Cluster, request: TraceRequest, cancel: Cancel) -> TraceRequest:
    """Return a request for the address that its source gets for a name, unless the named object has that address.

    This sends queries, so it is only for a probe. Raises KoError if neither DNS nor an object gives an address.
    """
    if not cluster.live:
        return _with_recorded_address(cluster, request)
    try:
        named = find_destination(cluster, request.destination, request.namespace)
    except UnknownNameError:
        if not request.hostname:  # an ExternalName that was given as svc/NAME; any other name raises again
            alias = find_endpoint(cluster, request.destination, request.namespace, prefer_service=True)
            request = replace(request, hostname=f"{alias.name}.{alias.namespace}.svc")
        finding, addresses = _answer(cluster, request, cancel)
        if not addresses:
            raise NotResolvedError(
                finding.title, finding.next_step, exit_code=1 if finding.verdict is Effect.STOPS else 3
            ) from None
        return replace(request, destination=addresses[0])
    answer = read_or(None, _answer, cluster, request, cancel) if request.hostname else None
    if answer and answer.addresses and not _has_any(cluster, named, answer.addresses):
        return replace(request, destination=answer.addresses[0])
    return request


def _with_recorded_address(cluster: Cluster, request: TraceRequest) -> TraceRequest:
    """Return a request for the address that a snapshot's probe got for a name that no object has."""
    client = find_source(cluster, request.source, request.namespace)
    addresses = (
        split_port(item.key.target)[0]
        for item in recorded_connections(cluster)
        if (lookup := item.packets.probe and item.packets.probe.lookup)
        and (item.key.client, lookup.hostname) == (client.key, request.hostname)
        and not read_or(None, find_destination, cluster, request.destination, request.namespace)
    )
    return replace(request, destination=next(addresses, request.destination))


def _has_any(cluster: Cluster, named: Endpoint, addresses: Sequence[str]) -> bool:
    return not set(addresses).isdisjoint(named.ips or backend_addresses(cluster, named))


def _answer(cluster: Cluster, request: TraceRequest, cancel: Cancel, family: int = 0) -> _Answer:
    """Return the lookup of a request's host name. The plan and the probe of one command share it, by ``cancel``."""
    sender = find_source(cluster, request.source, request.namespace)
    client = named_sender(cluster, sender, request.source, request.namespace)
    family = family or request.family or (4 if sender.ip(4) else 6)
    return _resolve(cluster, sender, client, request.hostname.lower(), family, cancel)


def look_up(cluster: Cluster, plan: TracePlan, cancel: Cancel) -> Finding:
    """Return whether the host name of a plan resolves to what was traced. Raises KoError.

    A host outside of the cluster may get other addresses in each reply.
    """
    request = plan.request
    finding, addresses = _answer(cluster, request, cancel, plan.packet.family)
    if (
        not addresses
        or is_address(request.destination)
        or _has_any(cluster, find_destination(cluster, request.destination, request.namespace), addresses)
    ):
        return finding
    title = tr("{lookup} The trace is for {address}.", lookup=finding.title, address=plan.dialled)
    return Finding.of(DnsLookup(title, finding.next_step, Effect.MAY_STOP))


@probe_fact
def _resolve(
    cluster: Cluster, sender: Endpoint, client: Endpoint, hostname: str, family: int, cancel: Cancel
) -> _Answer:
    """Look up a name in the hostAliases of a client, and then at its name servers. Raises KoError."""
    spec = _spec_of(cluster, client)
    if aliases := [
        canonical_text(alias.ip)
        for alias in spec.host_aliases
        if hostname in alias.hostnames and is_address(alias.ip) and (":" in alias.ip) == (family == 6)
    ]:
        title = tr("hostAliases maps {name} to {address}.", name=hostname, address=", ".join(aliases))
        return _Answer(Finding.of(DnsLookup(title, "", Effect.PASSES)), aliases)
    resolver = _resolver_of(cluster, client, spec)
    if not resolver.servers:
        raise ClusterError(tr("The name server of {pod} is unknown.", pod=client.display_key))
    if "use-vc" in resolver.options:
        title = tr("{pod} uses DNS over TCP, which the probe does not test.", pod=client.display_key)
        return _Answer(Finding.of(DnsLookup(title, "", Effect.MAY_STOP)))
    server, verdict, result, addresses = _search(Prober(cluster, sender, cancel), resolver, hostname, family)
    title = tr("DNS lookup of {name} at {server}: {result}.", name=hostname, server=server, result=result)
    command = own_command("trace", client.display_key, server, "udp", "53")
    advice = tr("Trace the lookup: {command}", command=command)
    return _Answer(Finding.of(DnsLookup(title, advice, verdict)), addresses)


def name_servers(cluster: Cluster, pod: Endpoint) -> Sequence[str]:
    """Return the name servers that the kubelet gives a pod. Raises KoError if they are not known."""
    resolver = _resolver_of(cluster, pod, _spec_of(cluster, pod))
    if resolver.is_assumed:
        raise ClusterError(
            tr("The DNS settings of {node} could not be read from its kube-ovn-pinger.", node=pod.node)
        )
    return resolver.servers


def _search(
    prober: Prober, resolver: _Resolver, hostname: str, family: int
) -> tuple[str, Effect, str, Sequence[str]]:
    """Return the server, verdict, result and addresses for the first name that exists, or else the last query."""
    names = resolver.names_for(hostname)
    for name in names:
        server, response = _query(prober, resolver.servers, "aaaa" if family == 6 else "a", name)
        if not _has_no_records(response.dns_reply):
            break
    addresses = list(_addresses_in(response.dns_reply))
    verdict, result = _judge(response, addresses, family)
    # Only some C libraries continue after a search domain that times out. An assumed domain may be wrong.
    is_uncertain = name in names[1:-1] if response.error else resolver.is_assumed
    return (
        server,
        Effect.MAY_STOP if is_uncertain and verdict is Effect.STOPS else verdict,
        result,
        addresses,
    )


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


def _judge(response: Response, addresses: Sequence[str], family: int) -> tuple[Effect, str]:
    reply = response.dns_reply
    if response.error:
        return Effect.STOPS, describe_error(response.error)
    if not _is_dns_reply(reply):
        return Effect.MAY_STOP, tr("invalid reply")
    if code := reply[3] & 0x0F:
        return Effect.STOPS, _CODES.get(code, f"RCODE {code}")
    if addresses:
        return Effect.PASSES, ", ".join(addresses)
    return Effect.MAY_STOP, tr("no IPv{family} address", family=family)


def _addresses_in(message: bytes) -> Iterator[str]:
    """Yield the addresses in the answer section of a reply, as far as that is complete (RFC 1035, section 4.1)."""
    offset = _after_name(message, _HEADER_BYTES) + 4  # QTYPE and QCLASS
    for _ in range(int.from_bytes(message[6:8])):
        start = _after_name(message, offset) + 10  # TYPE, CLASS, TTL and RDLENGTH
        offset = start + int.from_bytes(message[start - 2 : start])
        if _ADDRESS_BYTES.get(int.from_bytes(message[start - 10 : start - 8])) == len(message[start:offset]):
            yield str(ip_address(message[start:offset]))


def _after_name(message: bytes, offset: int) -> int:
    while 0 < (length := int.from_bytes(message[offset : offset + 1])) < 0xC0:
        offset += 1 + length
    return offset + (2 if length else 1)  # a pointer, or the root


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
        cluster, tool_container(running_pod(cluster.app_pods(PINGER), node, PINGER), PINGER)
    )


def _read_resolv_conf(cluster: Cluster, pod: PodRef) -> _Resolver:
    run = require_success(cluster.run(pod, ("cat", _FILE), timeout=TIMEOUT))
    values: dict[str, list[str]] = {}
    for keyword, *words in filter(None, map(str.split, run.stdout.splitlines())):
        values.setdefault(keyword, []).extend(words)
    options = dict(option.partition(":")[::2] for option in values.get("options", ()))
    return _Resolver(values.get("nameserver", ()), values.get("search", ()), options)
