"""The result of one source, and how it carries over to another source that the flows treat alike."""

from __future__ import annotations

from collections.abc import Container, Iterable, Iterator
from enum import IntEnum, auto
from typing import Any

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.model.finding import Finding, Severity
from ko_tui.backend.paths.diagnosis.model import LOST_REPLY
from ko_tui.i18n import Phrase
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.util.regex import regex

_NAME_OR_ADDRESS = regex(
    r"\d+(?:\.\d+){3}(?![\w./-])|[\w./:@-]*\w"
)  # an IPv4 address is matched without its port
_UNVERIFIED = frozenset({"no_mac", "leaves", "node_not_checked", "nodes_not_checked"})


class ReachState(IntEnum):
    """How a result is shown, the worst first."""

    FAILS = auto()
    PARTLY = auto()
    UNKNOWN = auto()
    BLOCKED = auto()  # by a policy
    PARTLY_BLOCKED = auto()
    UNVERIFIED = auto()  # decided outside OVN, or on a node that was left out
    NOT_APPLICABLE = auto()  # the networks are separate, or the pod uses another NIC
    ALLOWED = auto()  # see Reach.only_ovn
    CONNECTS = auto()


class Reach(Struct, frozen=True):
    """Whether one source reaches the destination. ``reached`` is None if that is unknown.

    ``finding`` is why it does not, or what makes the result doubtful. Of the ``tried`` backends of a Service,
    ``missed`` are those that it does not reach, each with one of the ``reasons``, and ``unknown`` those that it may.
    With ``only_ovn``, it is reached by the databases, but a node at either end was not checked.
    ``intended`` is the state if the configuration is meant to have this result.
    """

    not_in_json = ("source", "finding", "reasons", "unknown", "intended")
    also_in_json = {"source_key": "source", "node": "node", "key": "reason", "why": "why"}

    source: Endpoint
    reached: bool | None
    finding: Finding | None = None
    missed: tuple[str, ...] = ()
    tried: int = 1
    reasons: tuple[str, ...] = ()
    unknown: tuple[str, ...] = ()
    only_ovn: bool = False
    intended: ReachState | None = None

    @classmethod
    def blocked(cls, source: Endpoint, key: str, why: str, cause: ObjectRef | None = None) -> Reach:
        """Return the result of a source that cannot connect."""
        return cls(source, False, Finding(Severity.CRITICAL, key or "unreachable", why, cause=cause))

    @classmethod
    def undecided(cls, source: Endpoint, key: str, why: str, cause: ObjectRef | None = None) -> Reach:
        """Return the result of a source that may or may not connect."""
        return cls(source, None, Finding(Severity.UNKNOWN, key or "not_traced", why, cause=cause))

    @property
    def source_key(self) -> str:
        return self.source.key

    @property
    def node(self) -> str:
        return self.source.node

    @property
    def key(self) -> str:
        """The key of the finding, as a trace has it, or ""."""
        return self.finding.key if self.finding else ""

    @property
    def why(self) -> str:
        """The sentence of the finding, or ""."""
        return self.finding.title if self.finding else ""

    @property
    def cause(self) -> ObjectRef | None:
        """The policy, subnet or route that stops the packets."""
        return self.finding.cause if self.finding else None

    @property
    def partly(self) -> bool:
        """Whether only some connections work: to some backends, through some next hops, or after the first."""
        if self.missed:
            return len(self.missed) < self.tried
        return self.key in ("first_connection", "next_hops")

    @property
    def state(self) -> ReachState:
        """The result, with faults apart from what is configured on purpose."""
        if self.intended is not None:
            return self.intended
        if self.reached is None:
            is_unverified = self.key in _UNVERIFIED and self.cause is None
            return ReachState.UNVERIFIED if is_unverified else ReachState.UNKNOWN
        if self.reached:
            return ReachState.ALLOWED if self.only_ovn else ReachState.CONNECTS
        return ReachState.PARTLY if self.partly else ReachState.FAILS

    def checked_on(self, nodes: Container[str]) -> Reach:
        """Return the result with ``only_ovn`` if it connects from a node that is not among these."""
        return replace(self, only_ovn=True) if self.reached and self.node and self.node not in nodes else self

    def leaks(self, protocol: str) -> bool:
        """Return whether data arrives although not every connection works. UDP needs no reply."""
        return self.partly or (protocol == "udp" and self.key == LOST_REPLY)


class NameSwap:
    """Puts the names and addresses of other endpoints into a text. Each pair is a traced endpoint and another."""

    def __init__(self, *pairs: tuple[Endpoint, Endpoint]) -> None:
        self._replacements = {
            old: new
            for traced, other in pairs
            for old, new in zip(_names(traced), _names(other), strict=True)
        }

    def apply(self, value: Any) -> Any:
        """Return a string with the other names. In a phrase, only the values of its placeholders change."""
        if isinstance(value, Phrase):
            return value.with_values({name: self.apply(part) for name, part in value.values.items()})
        if isinstance(value, str):
            return _NAME_OR_ADDRESS.sub(lambda name: self._replacements.get(name[0], name[0]), value)
        return value


def _names(endpoint: Endpoint) -> tuple[str, ...]:
    return endpoint.lsp, endpoint.key, endpoint.mac, *endpoint.ips


def for_sources(traced: Reach, sources: Iterable[Endpoint]) -> Iterator[Reach]:
    """Yield a traced result for each equivalent source. They share its finding, unless that names the source."""
    texts = (
        traced.why,
        *traced.missed,
        *traced.reasons,
        *traced.unknown,
        traced.cause.path if traced.cause else "",
    )
    is_named = any(name and name in text for name in _names(traced.source) for text in texts)
    for source in sources:
        yield as_seen_from(traced, source) if is_named else replace(traced, source=source)


def as_seen_from(traced: Reach, source: Endpoint) -> Reach:
    """Return a traced result for an equivalent source, with the names and addresses of that source."""
    if traced.finding is None:
        return replace(traced, source=source)
    swap = NameSwap((traced.source, source)).apply
    missed = sorted(zip(map(swap, traced.missed), map(swap, traced.reasons), strict=True))
    reasons = tuple(reason for _, reason in missed)
    finding = replace(
        traced.finding,
        title=reasons[0] if reasons else swap(traced.why),
        cause=traced.cause and cause_for(traced.cause, traced.source, source),
    )
    return replace(
        traced,
        source=source,
        finding=finding,
        missed=tuple(backend for backend, _ in missed),
        reasons=reasons,
        unknown=tuple(map(swap, traced.unknown)),
    )


def cause_for(cause: ObjectRef, traced: Endpoint, source: Endpoint) -> ObjectRef:
    """If the cause is the traced source's own pod or port, return that of the other source."""
    if (cause.path, cause.name) not in ((traced.key, traced.name), (traced.lsp, traced.lsp)):
        return cause
    name = source.name if cause.name == traced.name else source.lsp
    return replace(cause, name=name, namespace=source.namespace if cause.namespace else "", uuid="")
