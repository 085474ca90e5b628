"""Generate connectivity tests that describe the current state, as a first file to keep and edit."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from itertools import chain
from typing import NamedTuple

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.kinds.registry import KINDS
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.model.doubts import doubts
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.findings import inventory_findings, known_objects, unread_finding
from ko_tui.backend.model.names.lookup import service_ports
from ko_tui.backend.model.node_limit import NodeLimit
from ko_tui.backend.model.unread import UnreadError
from ko_tui.backend.network.policies.decoding import decode_policy
from ko_tui.backend.network.policies.peers import GroupMembers
from ko_tui.backend.network.policies.policy import Policy
from ko_tui.backend.paths.reach.connectivity import backend_addresses
from ko_tui.backend.paths.reach.connectivity_file import ConnectivityTest, format_destination
from ko_tui.backend.paths.reach.reachability import OnProgress, Reachability, ignore_progress
from ko_tui.backend.paths.reach.result import Reach
from ko_tui.backend.paths.reach.selection import ALL, EndpointSelector, group_by, workload_key
from ko_tui.backend.paths.trace.request import TraceRequest
from ko_tui.errors import KoError
from ko_tui.i18n import abbreviate, tr
from ko_tui.ovn.packet import Protocol

_States = Mapping[str, bool | None]
"""Whether each source connects, by its key. None means unknown, or only to some backends."""
_Reasons = Mapping[str, Sequence[str]]
"""For each reason why sources cannot connect, the selectors of these sources."""
_Port = tuple[Protocol, int]

_MAX_NAMED = 3  # selectors in the name of a test
_OUTSIDE = "8.8.8.8"  # stands for every address outside the cluster; no packet is sent to it


class Baseline(Struct, frozen=True):
    """Tests that pass now. ``reasons`` has one entry for each test.

    ``endpoints`` has the workloads behind each Service. ``left_out`` has the destinations without a test, each with
    the reason. ``findings`` lists what was not read, or may be stale.
    """

    tests: tuple[ConnectivityTest, ...]
    reasons: tuple[_Reasons, ...]
    endpoints: Mapping[str, Sequence[str]]
    left_out: Mapping[str, str]
    findings: Sequence[Finding] = ()


class SourceSelectors(NamedTuple):
    """The selectors of the sources that connect, of those that do not, and of the rest."""

    allow: tuple[str, ...]
    deny: tuple[str, ...]
    skip: tuple[str, ...]


class _Destination(NamedTuple):
    """A destination as it is written in a test, and a request for each pod or Service that it selects."""

    text: str
    requests: Sequence[TraceRequest]


def make_baseline(
    cluster: Cluster, *, cancel: Cancel | None = None, on_progress: OnProgress = ignore_progress
) -> Baseline:
    """Return tests for every Service, every workload with a NetworkPolicy or SecurityGroup, and the outside."""
    selector = EndpointSelector(cluster, cancel=cancel)
    nodes = NodeLimit(cluster, all_receivers=True)
    reachability = Reachability(cluster, cancel=cancel, nodes=nodes)
    findings = inventory_findings(cluster.inventory(cancel=cancel))
    destinations = list(_destinations(cluster, selector, findings))
    texts: dict[SourceSelectors, list[str]] = {}  # destinations with the same sources share a test
    reasons: dict[SourceSelectors, _Reasons] = {}
    left_out: dict[str, str] = {}
    for done, (text, requests) in enumerate(destinations):
        if cancel is not None and cancel.cancelled:
            break
        on_progress(done, len(destinations))
        try:
            results = [reachability.to(request) for request in requests]
        except KoError as error:
            left_out[text] = error.what
            continue
        states = _states(results, requests[0].protocol)
        if not any(states.values()) and text.startswith(("svc/", _OUTSIDE)):
            left_out[text] = _most_common_reason(results[0])
            continue
        sources = summarize(states, selector.pods)
        texts.setdefault(sources, []).append(text)
        reasons.setdefault(sources, _reasons(selector, sources, states, results[0]))
    tests = tuple(_test(selector, to, sources) for sources, to in texts.items())
    workloads = _backend_workloads(cluster, selector, cancel)
    findings += [*nodes.findings, *doubts(cluster)]
    return Baseline(tests, tuple(reasons.values()), workloads, left_out, findings)


def _destinations(
    cluster: Cluster, selector: EndpointSelector, findings: list[Finding]
) -> Iterator[_Destination]:
    for service in _services(selector):
        yield from _port_destinations(service)
    yield from _protected_destinations(cluster, selector, findings)
    yield _Destination(_OUTSIDE, [TraceRequest("", _OUTSIDE)])


def _services(selector: EndpointSelector) -> list[Endpoint]:
    return [endpoint for endpoint in selector.endpoints if endpoint.kind == "service" and endpoint.ips]


def _port_destinations(service: Endpoint) -> Iterator[_Destination]:
    for port in service_ports(service):
        request = TraceRequest("", service.key, port.protocol, port.number)
        yield _Destination(format_destination(request), [request])


def _protected_destinations(
    cluster: Cluster, selector: EndpointSelector, findings: list[Finding]
) -> Iterator[_Destination]:
    """Yield each workload with ingress rules, for each port of these rules.

    A ping is included too, because what the rules do not name must stay blocked.
    """
    members: dict[str, list[Endpoint]] = {}
    ports: dict[str, set[_Port]] = {}
    for pods, rule_ports in _ingress_rules(cluster, selector, findings):
        for workload, workload_pods in group_by(pods, workload_key).items():
            members.setdefault(workload, workload_pods)
            ports.setdefault(workload, {(Protocol.ICMP, 0)}).update(rule_ports)
    for workload, pods in members.items():
        for protocol, port in sorted(ports[workload]):
            requests = [TraceRequest("", pod.key, protocol, port) for pod in pods]
            yield _Destination(format_destination(replace(requests[0], destination=workload)), requests)


def _ingress_rules(
    cluster: Cluster, selector: EndpointSelector, findings: list[Finding]
) -> Iterator[tuple[list[Endpoint], set[_Port]]]:
    """Yield the pods of each NetworkPolicy for ingress and of each SecurityGroup, with the ports of its rules."""
    for kind in ("NetworkPolicy", "SecurityGroup"):
        for item in known_objects(cluster, KINDS[kind], findings):
            try:
                policy = decode_policy(kind, item.raw)
            except UnreadError as error:
                findings.append(unread_finding(UnreadError(error.reason, source=kind)))
                continue
            if isinstance(policy.subject, GroupMembers):
                yield (
                    [pod for pod in selector.pods if item.name in pod.security_groups],
                    _ingress_ports(policy),
                )
            elif policy.isolates("ingress"):
                yield selector.matching(item.namespace, policy.subject.selector), _ingress_ports(policy)


def _ingress_ports(policy: Policy) -> set[_Port]:
    """Return the ports of the ingress rules that are numbers; of a range, the first."""
    ports = [port for rule in policy.rules("ingress") for port in rule.ports]
    return {
        (Protocol(port.protocol.lower()), port.port)
        for port in ports
        if isinstance(port.port, int) and port.port
    }


def _backend_workloads(
    cluster: Cluster, selector: EndpointSelector, cancel: Cancel | None
) -> dict[str, list[str]]:
    """Return the workloads behind each Service. Services with backends on the host network are left out."""
    backends = backend_addresses(cluster, cancel=cancel)
    workloads = {}
    for service in _services(selector):
        addresses = {ip for vip in service.ips for ip in backends.get(vip, ())}
        pods = selector.pods_at(addresses)
        if addresses and len(pods) == len(addresses):
            ordered = sorted(pods.values(), key=lambda pod: pod.key)
            workloads[service.key] = list(dict.fromkeys(map(workload_key, ordered)))
    return workloads


def _states(results: Iterable[Sequence[Reach]], protocol: str) -> _States:
    """Return the state of each source. It is None if it differs between the destinations of the ``results``."""
    states: dict[str, bool | None] = {}
    for reach in chain.from_iterable(results):
        state = None if reach.leaks(protocol) else reach.reached
        agrees = states.get(reach.source.key, state) is state
        states[reach.source.key] = state if agrees else None
    return states


def _most_common_reason(results: Sequence[Reach]) -> str:
    return Counter(reach.why for reach in results).most_common(1)[0][0]


def _reasons(
    selector: EndpointSelector, sources: SourceSelectors, states: _States, results: Sequence[Reach]
) -> _Reasons:
    """Return why sources do not connect. The reason of a selector is that of its first source."""
    why_by_source = {reach.source.key: reach.why for reach in results}
    reasons: dict[str, list[str]] = {}
    for state, texts in ((False, sources.deny), (None, sources.skip)):
        for text in texts:
            pods = () if text == ALL else selector.select(text).endpoints
            if why := next(
                (why_by_source[pod.key] for pod in pods if states.get(pod.key, True) is state), ""
            ):
                reasons.setdefault(why, []).append(text)
    return reasons


def summarize(states: _States, pods: Sequence[Endpoint]) -> SourceSelectors:
    """Return few selectors for the sources of each state, by namespace or workload where possible.

    The most specific selector decides, so ``*`` can stand for one state, and only the exceptions are named.
    """
    traced = [pod for pod in pods if pod.key in states]
    options = [_selectors_with_default(default, states, traced) for default in (True, False, None)]
    return min(options, key=lambda selectors: sum(map(len, selectors)))


def _selectors_with_default(
    default: bool | None, states: _States, pods: Sequence[Endpoint]
) -> SourceSelectors:
    texts: dict[bool | None, list[str]] = {True: [], False: [], None: []}
    texts[default].append(ALL)
    for text, state in _exceptions(states, pods, default, _SELECTOR_LEVELS):
        texts[state].append(text)
    return SourceSelectors(allow=tuple(texts[True]), deny=tuple(texts[False]), skip=tuple(texts[None]))


_SELECTOR_LEVELS: Sequence[Callable[[Endpoint], str]] = (
    lambda pod: f"{pod.namespace}/{ALL}",
    workload_key,
    lambda pod: pod.short_key,
)


def _exceptions(
    states: _States,
    pods: Sequence[Endpoint],
    inherited: bool | None,
    levels: Sequence[Callable[[Endpoint], str]],
) -> Iterator[tuple[str, bool | None]]:
    """Yield each selector whose most common state is not the one that it inherits from the level above."""
    if not levels:
        return
    for text, members in group_by(pods, levels[0]).items():
        counts = Counter(states[pod.key] for pod in members)
        state = max(counts, key=lambda state: (counts[state], state is inherited))
        if state is not inherited:
            yield text, state
        yield from _exceptions(states, members, state, levels[1:])


def _test(
    selector: EndpointSelector, destinations: Sequence[str], sources: SourceSelectors
) -> ConnectivityTest:
    to = _shorten(selector, destinations)
    return ConnectivityTest(_test_name(to, sources), to, sources.allow, sources.deny, sources.skip)


def _shorten(selector: EndpointSelector, destinations: Sequence[str]) -> tuple[str, ...]:
    """Replace all ports of a Service by the Service, and all Services of a namespace by ``svc/NAMESPACE/*``."""
    texts = list(destinations)
    services = [service for service in _services(selector) if service.ports]
    for service in services:
        texts = _collapse(texts, [port.text for port in _port_destinations(service)], service.key)
    for namespace, members in group_by(services, lambda service: service.namespace).items():
        if len(members) > 1:
            texts = _collapse(texts, [service.key for service in members], f"svc/{namespace}/{ALL}")
    return tuple(texts)


def _collapse(texts: list[str], parts: Sequence[str], whole: str) -> list[str]:
    """If all ``parts`` are among the texts, put ``whole`` in place of the first, and remove the others."""
    if not set(parts) <= set(texts):
        return texts
    return [whole if text == parts[0] else text for text in texts if text == parts[0] or text not in parts]


def _test_name(to: Sequence[str], sources: SourceSelectors) -> str:
    where = abbreviate(to, 1)
    if ALL in sources.allow and sources.deny:
        return tr(
            "All pods except {names} can connect to {where}",
            names=abbreviate(sources.deny, _MAX_NAMED),
            where=where,
        )
    if ALL in sources.allow:
        return tr("All pods can connect to {where}", where=where)
    if sources.allow:
        return tr(
            "Only {names} can connect to {where}", names=abbreviate(sources.allow, _MAX_NAMED), where=where
        )
    return tr("No pod can connect to {where}", where=where)
