"""Connectivity tests that describe the current state: the first file for a person to keep and change."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.endpoints import Endpoint
from ko_tui.backend.cluster.kinds import KINDS
from ko_tui.backend.cluster.lookup import list_or_empty, service_ports
from ko_tui.backend.reach.connectivity import ConnectivityTest, destination_text, endpoint_addresses
from ko_tui.backend.reach.reachability import Reach, Reachability
from ko_tui.backend.reach.selection import ALL, Selection, grouped
from ko_tui.backend.source import NETWORK_POLICIES, Cancel
from ko_tui.backend.trace.request import TraceRequest
from ko_tui.errors import KoError
from ko_tui.i18n import tr
from ko_tui.ovn.packet import Protocol

States = Mapping[str, bool | None]
"""A source's key -> whether it connects; None: unknown, or only to some endpoints."""
Lists = dict[str, tuple[str, ...]]  # allow, deny, skip -> what selects these sources
_KEYS: Mapping[bool | None, str] = {True: "allow", False: "deny", None: "skip"}
"""The shortest summary is taken, else the first."""
NAMED = 3  # texts in the name of a test
OUTSIDE = "8.8.8.8"  # stands for every address outside of the cluster; no packet is sent there


class Baseline(Struct, frozen=True):
    """Tests that pass now, and the destinations that have none, each with the reason."""

    tests: tuple[ConnectivityTest, ...]
    # Of each test: why sources do not connect -> what selects them.
    reasons: tuple[Mapping[str, Sequence[str]], ...]
    endpoints: Mapping[str, Sequence[str]]  # Service -> the workloads behind it
    left_out: Mapping[str, str]


def baseline(
    cluster: Cluster,
    *,
    cancel: Cancel | None = None,
    on_progress: Callable[[int, int], None] = lambda _done, _all: None,
) -> Baseline:
    """Return tests for every Service, every workload that a NetworkPolicy protects, and the way out of the cluster."""
    selection = Selection(cluster, cancel=cancel)
    reachability = Reachability(cluster, cancel=cancel)
    services = (end for end in selection.endpoints if end.kind == "service" and end.ips)
    destinations = [each for end in services for each in _ports_of(end)]
    destinations += [*_protected(cluster, selection), (OUTSIDE, [TraceRequest("", OUTSIDE)])]
    # Who connects -> the destinations for which that is so, and why others do not connect.
    groups: dict[tuple[tuple[str, tuple[str, ...]], ...], tuple[list[str], Mapping[str, Sequence[str]]]] = {}
    left_out: dict[str, str] = {}
    for done, (text, requests) in enumerate(destinations):
        if cancel is not None and cancel.cancelled:
            break
        on_progress(done, len(destinations))
        try:
            found = [reachability.to(request) for request in requests]
        except KoError as error:
            left_out[text] = error.what
            continue
        states = _states(found, requests[0].protocol)
        if not any(states.values()) and text.startswith(("svc/", OUTSIDE)):
            left_out[text] = Counter(one.why for one in found[0]).most_common(1)[0][0]
            continue
        lists = summarize(states, selection.pods, selection.workload_of)
        reasons = _reasons(selection, lists, states, found[0])
        groups.setdefault(tuple(lists.items()), ([], reasons))[0].append(text)
    tests = []
    for group, (to, _) in groups.items():
        allow, deny, skip = (dict(group).get(key, ()) for key in _KEYS.values())
        shortened = _shortened(selection, to)
        tests.append(ConnectivityTest(_name(shortened, allow, deny), shortened, allow, deny, skip))
    reasons_of_tests = tuple(reasons for _, reasons in groups.values())
    return Baseline(tuple(tests), reasons_of_tests, _endpoints(cluster, selection, cancel), left_out)


def _endpoints(cluster: Cluster, selection: Selection, cancel: Cancel | None) -> dict[str, Sequence[str]]:
    """Return the workloads behind each Service; without those that run on the network of their nodes."""
    behind = endpoint_addresses(cluster, cancel=cancel)
    found: dict[str, Sequence[str]] = {}
    for service in (end for end in selection.endpoints if end.kind == "service"):
        addresses = {ip for vip in service.ips for ip in behind.get(vip, ())}
        pods = selection.pods_at(addresses)
        if addresses and len(pods) == len(addresses):
            ends = sorted(pods.values(), key=lambda end: end.key)
            found[service.key] = list(dict.fromkeys(map(selection.workload_key, ends)))
    return found


def _ports_of(service: Endpoint) -> Iterator[tuple[str, list[TraceRequest]]]:
    """Yield each port of a Service."""
    for port in service_ports(service):
        request = TraceRequest("", service.key, port.protocol, port.number)
        yield destination_text(request), [request]


def _protected(cluster: Cluster, selection: Selection) -> Iterator[tuple[str, list[TraceRequest]]]:
    """Yield the workloads that a NetworkPolicy or SecurityGroup protects, with each port of its rules, and a ping."""
    # with protocol and port of each rule
    protected: list[tuple[list[Endpoint], Iterable[tuple[object, object]]]] = []
    for policy in list_or_empty(cluster, NETWORK_POLICIES):
        if "Ingress" in (policy.spec.get("policyTypes") or ["Ingress"]):
            pods = selection.matching(policy.namespace, policy.spec.get("podSelector") or {})
            named = [each for rule in policy.spec.get("ingress") or [] for each in rule.get("ports") or []]
            protected.append((pods, [(each.get("protocol") or "TCP", each.get("port")) for each in named]))
    for group in list_or_empty(cluster, KINDS["SecurityGroup"]):
        pods = [end for end in selection.pods if group.name in end.security_groups]
        rules = group.spec.get("ingressRules") or []
        protected.append((pods, [(rule.get("protocol"), rule.get("portRangeMin")) for rule in rules]))
    groups: dict[str, tuple[list[Endpoint], set[tuple[Protocol, int]]]] = {}
    for pods, ports in protected:
        numbers = {
            (Protocol(str(name).lower()), int(str(port))) for name, port in ports if str(port).isdigit()
        }
        for workload, members in grouped(pods, selection.workload_key):
            # A ping too: what the rules do not name must stay blocked.
            groups.setdefault(workload, (members, set()))[1].update({*numbers, (Protocol.ICMP, 0)})
    for workload, (members, served) in groups.items():
        for protocol, port in sorted(served):
            requests = [TraceRequest("", end.key, protocol, port) for end in members]
            yield destination_text(replace(requests[0], destination=workload)), requests


def _states(found: Iterable[Sequence[Reach]], protocol: str) -> States:
    """Return the state of each source; None where it is not the same to all of these destinations."""
    states: dict[str, bool | None] = {}
    for results in found:
        for one in results:
            state = None if one.leaks(protocol) else one.reached
            states[one.source.key] = state if states.get(one.source.key, state) is state else None
    return states


def _reasons(
    selection: Selection, lists: Lists, states: States, found: Sequence[Reach]
) -> Mapping[str, Sequence[str]]:
    """Return why the sources of each text do not connect, as their first one has it."""
    whys = {one.source.key: one.why for one in found}
    reasons: dict[str, list[str]] = {}
    for state in (False, None):
        for text in lists.get(_KEYS[state], ()):
            ends = selection.select(text).endpoints if text != ALL else ()
            why = next((whys[end.key] for end in ends if states.get(end.key, True) is state), "")
            reasons.setdefault(why, []).append(text)
    return {why: texts for why, texts in reasons.items() if why}


def summarize(states: States, pods: Sequence[Endpoint], workload: Callable[[Endpoint], str]) -> Lists:
    """Return few texts that select the sources of each state, by namespace and workload where all of it agrees.

    The most exact text counts, so ``*`` stands for most pods, and the others are named.
    """
    known = [end for end in pods if end.key in states]
    options = [_summary_with(usual, states, known, workload) for usual in _KEYS]
    shortest = min(options, key=lambda lists: sum(map(len, lists.values())))
    return {_KEYS[state]: tuple(texts) for state, texts in shortest.items() if texts}


def _summary_with(
    usual: bool | None, states: States, known: Sequence[Endpoint], workload: Callable[[Endpoint], str]
) -> dict[bool | None, list[str]]:
    """Return the texts when ``*`` stands for the state ``usual``."""
    lists: dict[bool | None, list[str]] = {True: [], False: [], None: []}
    lists[usual].append(ALL)

    def narrow(
        ends: Sequence[Endpoint], around: bool | None, names: Sequence[Callable[[Endpoint], str]]
    ) -> None:
        """Name each part whose state is another than the one ``around`` it, and so on within the parts."""
        for text, members in grouped(ends, names[0]):
            counts = Counter(states[end.key] for end in members)
            state = max(counts, key=lambda each: (counts[each], each is around))
            if state is not around:
                lists[state].append(text)
            if names[1:]:
                narrow(members, state, names[1:])

    of_namespace = lambda end: f"{end.namespace}/{ALL}"  # noqa: E731
    of_workload = lambda end: f"{end.namespace}/{workload(end)}"  # noqa: E731
    narrow(known, usual, (of_namespace, of_workload, lambda end: end.short_key))
    return lists


def _shortened(selection: Selection, texts: Sequence[str]) -> tuple[str, ...]:
    """Return destinations with a Service instead of all its ports, and a namespace instead of all its Services."""
    left = list(texts)
    services = [end for end in selection.endpoints if end.kind == "service" and end.ips and end.ports]
    ports = {end.key: [text for text, _ in _ports_of(end)] for end in services}
    _replace_all(left, ports)
    of_namespace = grouped(services, lambda end: end.namespace)
    _replace_all(
        left, {f"svc/{name}/{ALL}": [end.key for end in ends] for name, ends in of_namespace if ends[1:]}
    )
    return tuple(left)


def _replace_all(texts: list[str], parts: Mapping[str, Sequence[str]]) -> None:
    """Put the name of a whole in the place of its parts, where all of them are there."""
    for whole, members in parts.items():
        if set(members) <= set(texts):
            texts[texts.index(members[0])] = whole
            texts[:] = [text for text in texts if text not in members]


def _name(to: Sequence[str], allow: Sequence[str], deny: Sequence[str]) -> str:
    """Return a name that says who can connect to what."""
    named = deny if ALL in allow else allow
    where = tr("{first} and {count} more", first=to[0], count=len(to) - 1) if len(to) > 1 else to[0]
    names: str = ", ".join(named)
    if len(named) > NAMED:
        names = tr("{first} and {count} more", first=", ".join(named[:NAMED]), count=len(named) - NAMED)
    if ALL in allow and deny:
        return tr("All pods except {names} can connect to {where}", names=names, where=where)
    if ALL in allow:
        return tr("All pods can connect to {where}", where=where)
    if allow:
        return tr("Only {names} can connect to {where}", names=names, where=where)
    return tr("No pod can connect to {where}", where=where)
