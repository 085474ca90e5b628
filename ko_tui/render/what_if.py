"""Render the effects of a change: which endpoints lose or gain connections."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Collection, Hashable, Iterable, Iterator, Sequence
from typing import TYPE_CHECKING, NamedTuple

from ko_tui.render.lines import BLANK, Line, Tone, text_lines
from ko_tui.render.port_ranges import ports_text
from ko_tui.texts.i18n import N_, english, join, plural, tr
from ko_tui.util.escaping import visible

if TYPE_CHECKING:
    from ko_tui.backend.access.cluster.endpoints import Endpoint
    from ko_tui.backend.commands.what_if.query import WhatIf, WhatIfResult
    from ko_tui.backend.model.finding import Finding
    from ko_tui.backend.paths.reach.comparison import Effect, NetworkComparison
    from ko_tui.backend.paths.reach.port_ranges import PortRange
    from ko_tui.render.page import Page

_MAX_NAMED = 6  # of more endpoints, only the namespaces are listed
_ONE_DESTINATION = {
    "lost": N_("can no longer reach {name} ({traffic})"),
    "gained": N_("can now reach {name} ({traffic})"),
}
_SIGNS: dict[str, tuple[str, Tone]] = {"lost": ("-", "bad"), "gained": ("+", "good"), "moved": ("~", "warn")}


class _Entry(NamedTuple):
    """The same change for all pairs of ``sources`` and ``destinations``. Rerouted connections have a ``route``."""

    sources: frozenset[Endpoint]
    destinations: frozenset[Endpoint]
    traffic: str
    kind: str
    route: str
    is_from_outside: bool
    is_under_source: bool = False  # for one pair, whose source has more changes than its destination

    @property
    def pair_count(self) -> int:
        return len(self.sources) * len(self.destinations) - len(self.sources & self.destinations)

    @property
    def is_incoming(self) -> bool:
        """Whether it is listed under its destinations. An entry is listed under its smaller side."""
        is_smaller = len(self.destinations) <= len(self.sources)
        return self.is_from_outside or (is_smaller and not self.is_under_source)

    @property
    def subject(self) -> frozenset[Endpoint]:
        return self.destinations if self.is_incoming else self.sources

    @property
    def peers(self) -> frozenset[Endpoint]:
        return self.sources if self.is_incoming else self.destinations


_Group = tuple[set["Endpoint"], list[_Entry]]
"""A subject with its entries."""


def render_what_if(result: WhatIfResult, query: WhatIf, page: Page) -> Iterator[Line]:
    """Render the result of ``what-if``."""
    yield from comparison_lines(result.comparison, everyone=query.all)


def comparison_lines(
    comparison: NetworkComparison, *, everyone: bool = False, losses_only: bool = False
) -> list[Line]:
    """Return a summary, then the changes of each affected endpoint. With ``everyone``, list all by name.

    With ``losses_only``, gained and rerouted connections are only counted.
    """
    entries = _entries(comparison.effects)
    lines: list[Line] = []
    if comparison.refused:
        lines += text_lines(*comparison.refused, tr("The other objects in the file take effect:"), tone="bad")
    limit = len(comparison.endpoints) if everyone else _MAX_NAMED
    lines += _lost_dns_lines(comparison.effects, limit)
    lines += _lost_inbound_lines(entries)
    if entries:
        lines.append([(_summary(entries), "strong")])
    elif comparison.findings:
        lines.append([(tr("No changes in the connections that could be compared."), "warn")])
    else:
        lines.append([(tr("No connection changes."), "good")])
    lines += text_lines(*comparison.selected)
    lines += text_lines(*comparison.notes, *map(unreadable_text, comparison.findings), tone="warn")
    listed = [entry for entry in entries if entry.kind == "lost" or not losses_only]
    for subject, changes in _by_subject(listed, limit):
        lines += [BLANK, [(visible(_names(subject, limit)), "name")]]
        lines += [_entry_line(entry, limit, is_plural=len(subject) > 1) for entry in changes]
    return lines


def _lost_dns_lines(effects: Iterable[Effect], limit: int) -> list[Line]:
    """Return who loses DNS, which also breaks the connections that stay allowed."""
    lost = [effect for effect in effects if effect.loses_dns]
    if not lost:
        return []
    text = tr(
        "Breaks DNS ({services}) for: {sources}",
        services=_names({service for effect in lost for service in effect.destinations}, limit),
        sources=_names({source for effect in lost for source in effect.sources}, limit),
    )
    return text_lines(text, tone="bad")


def _lost_inbound_lines(entries: Iterable[_Entry]) -> list[Line]:
    """Return the external addresses of the cluster that clients outside can no longer reach."""
    inbound = (entry for entry in entries if entry.kind == "lost" and entry.is_from_outside)
    addresses = sorted({end.name for entry in inbound for end in entry.destinations if end.kind == "address"})
    text = tr(
        "Breaks access from outside the cluster to {addresses} (floating IP or DNAT).", addresses=addresses
    )
    return text_lines(text, tone="bad") if addresses else []


def _summary(entries: Sequence[_Entry]) -> str:
    pairs: Counter[str] = Counter()
    for entry in entries:
        pairs[entry.kind] += entry.pair_count
    parts = [
        plural(
            pairs["lost"],
            "{count:,} pair loses connections",
            "{count:,} pairs lose connections",
            none="no pair loses connections",
        ),
        plural(
            pairs["gained"],
            "{count:,} pair gains connections",
            "{count:,} pairs gain connections",
            none="no pair gains connections",
        ),
    ]
    if pairs["moved"]:
        parts.append(plural(pairs["moved"], "{count:,} pair is rerouted", "{count:,} pairs are rerouted"))
    summary = join("; ", parts)
    return f"{summary[:1].upper()}{summary[1:]}."


def _by_subject(entries: Sequence[_Entry], limit: int) -> list[_Group]:
    """Group the endpoints that have the same lines. Losses come first, both among the groups and within each."""
    kinds = list(_SIGNS)
    lines = {entry: tuple(_entry_line(entry, limit, is_plural=True)) for entry in entries}
    entries_of = defaultdict["Endpoint", list[_Entry]](list)
    for entry in entries:
        for endpoint in sorted(entry.subject, key=lambda endpoint: endpoint.key):
            entries_of[endpoint].append(entry)
    groups: dict[Hashable, _Group] = {}
    for endpoint, own in entries_of.items():
        own.sort(key=lambda entry: (kinds.index(entry.kind), not entry.is_incoming, -len(entry.peers)))
        members, _ = groups.setdefault(tuple(lines[entry] for entry in own), (set(), own))
        members.add(endpoint)
    return sorted(groups.values(), key=lambda group: group[1][0].kind != "lost")


def _entry_line(entry: _Entry, limit: int, *, is_plural: bool) -> Line:
    sign, tone = _SIGNS[entry.kind]
    if entry.kind != "moved" and not entry.is_incoming and len(entry.peers) == 1:
        text = tr(_ONE_DESTINATION[entry.kind], name=_names(entry.peers, limit), traffic=entry.traffic)
        return [(f"  {sign} ", tone), (visible(text), "")]
    change = (
        _describe_reroute(entry)
        if entry.kind == "moved"
        else _describe_loss_or_gain(entry, is_plural=is_plural)
    )
    text = tr("{change} ({traffic}): ", change=change, traffic=entry.traffic)
    return [(f"  {sign} ", tone), (text, ""), (visible(_names(entry.peers, limit)), "")]


def _describe_reroute(entry: _Entry) -> str:
    if any(endpoint.kind == "service" for endpoint in entry.destinations):
        return tr("balanced to {endpoints}", endpoints=entry.route)
    if entry.is_incoming:
        return tr("reached via next hop {hop}", hop=entry.route)
    return tr("routed to next hop {hop}", hop=entry.route)


def _describe_callers(entry: _Entry, count: int, *, is_plural: bool) -> str:
    is_lost = entry.kind == "lost"
    if entry.is_from_outside:
        return tr("no longer reachable from outside") if is_lost else tr("now reachable from outside")
    callers = plural(count, "{count:,} caller", "{count:,} callers")
    if is_lost:
        return tr(N_("lose {callers}") if is_plural else N_("loses {callers}"), callers=callers)
    return tr(N_("gain {callers}") if is_plural else N_("gains {callers}"), callers=callers)


def _describe_loss_or_gain(entry: _Entry, *, is_plural: bool) -> str:
    count = len(entry.peers - entry.subject) if len(entry.subject) == 1 else len(entry.peers)
    if entry.is_incoming:
        return _describe_callers(entry, count, is_plural=is_plural)
    if entry.kind == "lost":
        return plural(
            count, "can no longer reach {count:,} destination", "can no longer reach {count:,} destinations"
        )
    return plural(count, "can now reach {count:,} destination", "can now reach {count:,} destinations")


def _entries(effects: Iterable[Effect]) -> list[_Entry]:
    """Return the effects, merged into few entries."""
    traffic: dict[tuple[tuple[Endpoint, ...], tuple[Endpoint, ...], str, str], set[PortRange]] = {}
    for effect in effects:  # each port of a Service has its own effect
        key = (effect.sources, effect.destinations, effect.kind, _new_route(effect))
        traffic.setdefault(key, set()).update(effect.traffic)
    entries = [
        _Entry(
            frozenset(sources),
            frozenset(destinations),
            traffic_text(sorted(ranges), sources[0], destinations[0]),
            kind,
            route,
            sources[0].kind == "address",
        )
        for (sources, destinations, kind, route), ranges in traffic.items()
    ]
    return _place_pairs(_merge_mutual(_merge_destinations(_merge_sources(entries))))


def _new_route(effect: Effect) -> str:
    if effect.kind != "moved":
        return ""
    return tr("{hop} without SNAT", hop=effect.after) if effect.loses_snat else effect.after


def _merge_sources(entries: Iterable[_Entry]) -> list[_Entry]:
    """Merge the entries that differ only in their sources."""
    sources: dict[_Entry, set[Endpoint]] = {}
    for entry in entries:
        sources.setdefault(entry._replace(sources=frozenset()), set()).update(entry.sources)
    return [entry._replace(sources=frozenset(merged)) for entry, merged in sources.items()]


def _merge_destinations(entries: Iterable[_Entry]) -> list[_Entry]:
    """Merge the entries that differ only in their destinations."""
    destinations: dict[_Entry, set[Endpoint]] = {}
    for entry in entries:
        destinations.setdefault(entry._replace(destinations=frozenset()), set()).update(entry.destinations)
    return [entry._replace(destinations=frozenset(merged)) for entry, merged in destinations.items()]


def _merge_mutual(entries: Sequence[_Entry]) -> list[_Entry]:
    """Merge the entries of single destinations whose sources differ only in that they include each other."""
    groups: dict[_Entry, list[_Entry]] = {}
    for entry in entries:
        shared = entry._replace(sources=entry.sources | entry.destinations, destinations=frozenset())
        groups.setdefault(shared if len(entry.destinations) == 1 < len(entry.sources) else entry, []).append(
            entry
        )
    return [
        shared._replace(destinations=frozenset().union(*(entry.destinations for entry in group)))
        if len(group) > 1
        else group[0]
        for shared, group in groups.items()
    ]


def _place_pairs(entries: Sequence[_Entry]) -> list[_Entry]:
    """Return the entries, with each single pair that is lost or gained listed under the end that has more entries."""
    counts = Counter(
        end for entry in entries if entry.kind != "moved" for end in (entry.sources, entry.destinations)
    )
    return [
        entry._replace(is_under_source=counts[entry.sources] > counts[entry.destinations])
        if entry.kind != "moved" and len(entry.sources) == len(entry.destinations) == 1
        else entry
        for entry in entries
    ]


def _names(endpoints: Collection[Endpoint], limit: int) -> str:
    """Return the names of the endpoints or, above ``limit``, their number in each namespace."""
    if len(endpoints) <= limit:
        return ", ".join(sorted(map(_name, endpoints), key=english))
    counts = sorted(
        Counter(map(_namespace, endpoints)).items(), key=lambda item: (-item[1], english(item[0]))
    )
    shown = ", ".join(f"{namespace} ({count:,})" for namespace, count in counts[:limit])
    if len(counts) <= limit:
        return shown
    more = plural(len(counts) - limit, "and {count:,} more namespace", "and {count:,} more namespaces")
    return f"{shown} {more}"


def _name(endpoint: Endpoint) -> str:
    return (
        tr("{prefix} (outside)", prefix=endpoint.name) if endpoint.kind == "address" else endpoint.display_key
    )


def _namespace(endpoint: Endpoint) -> str:
    if endpoint.namespace:
        return endpoint.namespace
    return tr("nodes") if endpoint.kind == "node" else tr("addresses")


def traffic_text(ranges: Sequence[PortRange], source: Endpoint, destination: Endpoint) -> str:
    """Return ``TCP 80, UDP 53`` or ``all traffic except TCP 80``, with the IP family if the other one differs."""
    by_family: dict[int, list[PortRange]] = {}
    for ports in sorted(ranges):
        by_family.setdefault(ports.family, []).append(ports)
    texts = {family: ports_text(family_ranges) for family, family_ranges in by_family.items()}
    shared_families = {family for family in (4, 6) if source.ip(family) and destination.ip(family)}
    if len(set(texts.values())) == 1 and texts.keys() == shared_families:
        return next(iter(texts.values()))
    return join("; ", [join(": ", (f"IPv{family}", text)) for family, text in texts.items()])


def unreadable_text(finding: Finding) -> str:
    """Return a sentence for a kind of object that could not be listed, or for another limit of a result."""
    return join(" ", filter(None, (finding.title, finding.next_step)))
