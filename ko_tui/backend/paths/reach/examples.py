"""Diagnose one connection for all that end in the same way between endpoints that are alike."""

from collections import defaultdict
from collections.abc import Hashable, Iterable, Iterator
from typing import NamedTuple

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import NODE_PORT, Endpoint
from ko_tui.backend.access.cluster.missed_reads import note_missed
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.network.gateways.pods import treats_alike
from ko_tui.backend.network.invalid_matches import InvalidMatch
from ko_tui.backend.paths.diagnosis.cause import rules_selecting
from ko_tui.backend.paths.diagnosis.deciding_rules import Refused
from ko_tui.backend.paths.diagnosis.node_policies import NoNodePolicy, NoPodPolicy, NotInGroup, UnusedPolicy
from ko_tui.backend.paths.reach.likeness import Kinds
from ko_tui.backend.paths.reach.named_senders import NamedSenders
from ko_tui.backend.paths.reach.policy_rows import failed_comparison
from ko_tui.backend.paths.reach.renaming import cause_is_named_like, summary_text
from ko_tui.backend.paths.reach.results import Example, Part
from ko_tui.backend.paths.reach.roster import Roster
from ko_tui.backend.paths.reach.tracer import DestinationTracer
from ko_tui.backend.paths.trace.quick import QuickTracer
from ko_tui.errors import ClusterError
from ko_tui.ovn.row_names import SECURITY_GROUP_PREFIX
from ko_tui.ovn.sets.endings import Ending, Fate, Route
from ko_tui.util.bit_masks import lowest_bit, masks_by_key
from ko_tui.util.regex import regex

Endings = tuple[Ending, ...]
"""Those of one connection: one for each next hop that makes a difference."""
_ADDRESS_OR_PORT = regex(r'"[^"]+"|[0-9a-f.:]{7,}')
_MAY_RETURN = (Fate.ANSWERED, Fate.DROPPED)  # OVN itself sends a reply or a reset to the source
_WORKS = (Ending(Fate.DELIVERED),)
_ABOUT_MEMBERSHIP = (NoNodePolicy, NotInGroup, NoPodPolicy, UnusedPolicy, InvalidMatch)
"""The faults that read an address set which no flow names."""


class Way(NamedTuple):
    """The way to a destination, or to one ``backend``. Those with the same ``traits`` can share their examples."""

    tracer: DestinationTracer
    receiver: Endpoint
    backend: str
    traits: Hashable


class _Shared(NamedTuple):
    """An example, or None for a connection that simply works, with the masks of the ends that it stands for."""

    sources: int
    receivers: int
    example: Example | None


class Examples:
    """The traced connections of one IP family."""

    def __init__(self, roster: Roster, kinds: Kinds, named: NamedSenders) -> None:
        self._roster = roster
        self._kinds = kinds
        self._named = named
        self._by_rules: dict[Hashable, dict[Hashable, int]] = {}
        self._shared = defaultdict[Hashable, defaultdict[Hashable, list[_Shared]]](lambda: defaultdict(list))

    def parts(self, way: Way, classes: Iterable[tuple[Endings, int]]) -> list[Part]:
        """Return an example for the sources of each class that do not simply connect. Raises KoError."""
        known = self._shared[way.traits]
        receiver = self._roster.bit(way.receiver) or 1
        parts = []
        for key, endings, sources in self._by_node(way, classes):
            shared = known[key]
            position = 0
            while sources:
                if position == len(shared):
                    shared.append(self._trace(way, endings, self._roster.senders[lowest_bit(sources)]))
                alike, receivers, example = shared[position]
                position += 1
                if receivers & receiver and (common := sources & alike):
                    parts.append((common, example))
                    sources ^= common
        return [(mask, example) for mask, example in parts if example]

    def _by_node(
        self, way: Way, classes: Iterable[tuple[Endings, int]]
    ) -> Iterator[tuple[Hashable, Endings, int]]:
        """Set apart the sources on the node that gets their packets, which need no tunnel."""
        for endings, sources in classes:
            first = endings[0]
            if first.flow is not None and len(endings) == 1:
                yield first, endings, sources
                continue
            is_to_node = first.port.startswith(NODE_PORT)
            local = self._roster.on_node.get(
                first.port[len(NODE_PORT) :] if is_to_node else way.receiver.node, 0
            )
            at_any_node = (
                replace(first, port=NODE_PORT, route=Route(first.route.match)) if is_to_node else first
            )
            yield ("local", at_any_node, *endings[1:]), endings, sources & local
            yield endings, endings, sources & ~local

    def _trace(self, way: Way, endings: Endings, source: Endpoint) -> _Shared:
        example, check = way.tracer.trace(source, way.backend)
        is_plain = not example.summary.fault and example.summary.tried == 1
        sources = self._alike(source, endings, example, check)
        receivers = self._alike(way.receiver, endings, example, check) or -1
        if check.gateways:
            sources = self._roster.mask(
                other for other in self._roster.members(sources) if _nat_agrees(way, check, source, other)
            )
            receivers = self._roster.bit(way.receiver) or -1
        quoted = self._quoted(endings, example.summary.why)
        sources &= self._same_side(source, [*quoted, *self._other_receivers(way, endings, check)])
        receivers &= self._same_side(way.receiver, quoted)
        sources &= self._routed_alike(source, way.receiver, endings)
        receivers &= self._routed_alike(way.receiver, source, endings)
        if check.names_rules:
            sources &= self._same_side(source, self._peers(endings, at_receiver=True))
            receivers &= self._same_side(way.receiver, self._peers(endings, at_receiver=False))
            for cause in check.causes:
                sources &= self._selected_alike(way.tracer.cluster, cause, source)
                receivers &= self._selected_alike(way.tracer.cluster, cause, way.receiver)
        return _Shared(sources, receivers, None if is_plain else example)

    def _quoted(self, endings: Endings, why: str) -> list[int]:
        """Return the bit of each sender in a rule that a reason quotes. There, its name must not be replaced."""
        rules = (end.flow.match if end.flow and end.flow.is_rule else end.route.match for end in endings)
        names = {name for rule in rules for name in _ADDRESS_OR_PORT.findall(rule) if name in why}
        senders = self._roster.senders if any(name.startswith('"') for name in names) else ()
        ports = (self._roster.bit(sender) for sender in senders if f'"{sender.lsp}"' in names)
        return [*map(self._roster.with_address, names), *ports]

    def _other_receivers(self, way: Way, endings: Endings, check: QuickTracer) -> Iterator[int]:
        """Yield the pod that gets a request by a route or NAT. The sets do not cover its connection to itself."""
        if not check.legs or all(end.fate in _MAY_RETURN and not end.is_reply for end in endings):
            return
        last = check.legs[0].steps[0][-1]
        port = last.datapath.ports.get(last.state["outport"])
        if port and not port.type and port.name != way.receiver.lsp and not port.name.startswith(NODE_PORT):
            yield self._roster.mask(each for each in self._roster.senders if each.lsp == port.name)

    def _peers(self, endings: Endings, *, at_receiver: bool) -> Iterator[int]:
        """Yield the peers in the policies that drop the packets at one end."""
        for ending in endings:
            if ending.acl and (ending.acl.table.is_egress != ending.is_reply) == at_receiver:
                yield from self._named.by_policy(ending.acl)

    def _routed_alike(self, end: Endpoint, other: Endpoint, endings: Endings) -> int:
        """Return the senders that the ``other`` end, if it has routes of its own, reaches as it does an ``end``."""
        on_switch = self._roster.on_switch
        if any(ending.acl for ending in endings):
            return self._same_side(
                end, [on_switch.get(other.switch, 0)] if other.kind == "attachment" else []
            )
        return on_switch[end.switch] if other.kind in ("attachment", "node") and self._roster.bit(end) else -1

    def _selected_alike(self, cluster: Cluster, cause: Finding, end: Endpoint) -> int:
        """Return the senders that the same rules select as a peer, unless the address sets are known to show that."""
        refused = cause.detail(Refused)
        if refused is None or refused.peer.name != end.key or not failed_comparison(cluster):
            return -1
        key = cause.cause and (cause.cause.kind, cause.cause.path), refused.direction
        if key not in self._by_rules:
            try:
                selecting = rules_selecting(cluster, cause)
                self._by_rules[key] = masks_by_key(map(selecting, self._roster.senders)) if selecting else {}
            except ClusterError as error:
                note_missed(error)
                return self._roster.bit(end) or -1
        return self._same_side(end, self._by_rules[key].values())

    def _alike(self, end: Endpoint, endings: Endings, example: Example, check: QuickTracer) -> int:
        """Return the senders that can take the place of one end of a traced connection; 0 if it is not one."""
        roster = self._roster
        bit = roster.bit(end)
        if not bit or _is_unique(endings, check) or cause_is_named_like(example.summary, end):
            return bit
        if end.kind == "node":  # its own routes decide whether its packets enter OVN
            return bit
        is_dropped = all(ending.acl and not ending.is_reply for ending in endings)
        kinds = self._kinds.when_dropped if is_dropped else self._kinds.when_passed
        return next(kind for kind in kinds if kind & bit) & self._in_same_place(end, endings, example, check)

    def _in_same_place(self, end: Endpoint, endings: Endings, example: Example, check: QuickTracer) -> int:
        """Return the senders that share an end's node, switch and security groups, as far as those matter."""
        roster = self._roster
        summary = example.summary
        if not check.legs and end is not example.source:  # the source has found no next hop
            return self._same_side(end, [roster.on_switch[example.source.switch]])
        alike = -1
        if not check.legs or end.node in summary_text(summary):
            alike = roster.on_node[end.node]
        if any(ending.acl and SECURITY_GROUP_PREFIX in ending.acl.match for ending in endings):
            alike &= roster.with_groups[end.security_groups]
        if (endings == _WORKS and not summary.fault) or all(ending.acl for ending in endings):
            return alike & self._same_side(
                end, [roster.on_switch.get(summary.cause.name, 0)] if summary.cause else []
            )
        return alike & roster.on_switch[end.switch]

    def _same_side(self, end: Endpoint, masks: Iterable[int]) -> int:
        """Return the senders that are in the same masks as an endpoint; all if it is not a sender."""
        bit = self._roster.bit(end)
        alike = -1
        for mask in masks:
            alike &= mask if mask & bit else ~mask
        return alike if bit else -1


def _is_unique(endings: Endings, check: QuickTracer) -> bool:
    """Return whether a trace has met something that its endings do not cover."""
    if any(leg.end.statement.fault.is_like(*_ABOUT_MEMBERSHIP) for leg in check.legs):
        return True
    is_unsent = any(end.fate is Fate.UNRESOLVED and not (end.flow or end.is_reply) for end in endings)
    return (is_unsent and bool(check.legs)) or any(ending.fate is Fate.UNKNOWN for ending in endings)


def _nat_agrees(way: Way, check: QuickTracer, traced: Endpoint, source: Endpoint) -> bool:
    """Return whether the NAT gateways on the traced path treat another source's address in the same way."""
    addresses = {traced.ip(family): source.ip(family) for family in (4, 6)}
    return all(
        treats_alike(way.tracer.cluster, gateway, addresses.get(gateway.flow.source, gateway.flow.source))
        for gateway in check.gateways
    )
