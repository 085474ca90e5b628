"""The result of one source, and how it carries over to another source that the flows treat alike."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from enum import IntEnum, auto
from typing import Any

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.model.finding import Finding, Severity
from ko_tui.backend.model.outcome import Outcome, is_blocked_by_policy
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.texts.i18n import Phrase
from ko_tui.util.regex import regex

_NAME_OR_ADDRESS = regex(
    r"\d+(?:\.\d+){3}(?![\w./-])|[\w./:@-]*\w"
)  # an IPv4 address is matched without its port
_PHYSICAL = frozenset({"no_mac", "leaves", "behind_nodes", "not_balanced"})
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
    ALLOWED = auto()

    @property
    def outcome(self) -> Outcome | None:
        """The outcome of a connection in this state; None if it does not apply."""
        return _OUTCOMES.get(self)


_OUTCOMES = {
    ReachState.FAILS: Outcome.FAILS,
    ReachState.PARTLY: Outcome.FAILS,
    ReachState.UNKNOWN: Outcome.NOT_CHECKED,
    ReachState.BLOCKED: Outcome.BLOCKED,
    ReachState.PARTLY_BLOCKED: Outcome.BLOCKED,
    ReachState.UNVERIFIED: Outcome.NOT_CHECKED,
    ReachState.ALLOWED: Outcome.ALLOWED,
}


class Reach(Struct, frozen=True):
    """Whether one source reaches the destination. ``reached`` is None if that is unknown.

    ``finding`` is why it does not, or what makes the result doubtful. Of the ``tried`` backends of a Service,
    ``missed`` are those that it does not reach, each with one of the ``reasons``, and ``unknown`` those that it may.
    With ``only_ovn``, it is reached by the databases, but a node at either end was not checked.
    ``intended`` is the state if the configuration is meant to have this result.
    """

    not_in_json = ("source", "finding", "reasons", "unknown", "intended")
    also_in_json = {
        "source.key": "source",
        "source.node": "node",
        "outcome": "outcome",
        "key": "reason",
        "why": "why",
    }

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

    @classmethod
    def in_doubt(cls, source: Endpoint, fault: Finding) -> Reach:
        """Return the result of a source on whose path a fault may lose packets."""
        return cls(source, None, Finding(Severity.UNKNOWN, fault.key, fault.title, facts={"is_fault": True}))

    @property
    def is_by_fault(self) -> bool:
        """Whether the result is :meth:`in_doubt`."""
        return self.finding is not None and "is_fault" in self.finding.facts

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
    def is_by_policy(self) -> bool:
        return is_blocked_by_policy(self.key, self.cause)

    @property
    def is_by_design(self) -> bool:
        """Whether it is configured on purpose, or depends on an underlay's physical network, which is never read."""
        is_physical = self.reached is None and bool(self.source.vlan) and self.key in _PHYSICAL
        return is_physical or self.intended is not None

    @property
    def outcome(self) -> Outcome:
        return self.state.outcome or Outcome.of(self.reached)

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
            return ReachState.ALLOWED
        return ReachState.PARTLY if self.partly else ReachState.FAILS

    @property
    def texts(self) -> tuple[str, ...]:
        """All in it that may name an endpoint."""
        return self.why, *self.missed, *self.reasons, *self.unknown, self.cause.path if self.cause else ""

    def names(self, endpoint: Endpoint) -> bool:
        """Return whether its texts may have a name or an address of an endpoint."""
        text = " ".join(self.texts)
        return any(name and name in text for name in _names(endpoint))

    def cause_is_named_like(self, endpoint: Endpoint) -> bool:
        """Return whether its cause is a policy or other object with the namespace and name of a pod or Service."""
        cause = self.cause
        return cause is not None and cause.kind not in ("Pod", "Service") and cause.path == endpoint.pod_key


class NameSwap:
    """Puts the names and addresses of other endpoints into a text. Each pair is a traced endpoint and another."""

    def __init__(self, *pairs: tuple[Endpoint, Endpoint], keeping: str = "") -> None:
        self._replacements = {
            old: new
            for traced, other in pairs
            for old, new in zip(_names(traced), _names(other), strict=True)
            if old != keeping
        }

    def apply(self, value: Any) -> Any:
        """Return a string with the other names. In a phrase, only the values of its placeholders change."""
        if isinstance(value, Phrase):
            return value.with_values({name: self.apply(part) for name, part in value.values.items()})
        if isinstance(value, str):
            return _NAME_OR_ADDRESS.sub(lambda name: self._replacements.get(name[0], name[0]), value)
        return value


def _names(endpoint: Endpoint) -> tuple[str, ...]:
    return (
        endpoint.lsp,
        endpoint.pod_key,
        endpoint.display_key,
        endpoint.key,
        endpoint.mac,
        endpoint.ip(4),
        endpoint.ip(6),
    )


def for_sources(traced: Reach, sources: Iterable[Endpoint]) -> Iterator[Reach]:
    """Yield a traced result for each equivalent source. They share its finding, unless that names the source."""
    is_named = traced.names(traced.source)
    for source in sources:
        yield renamed(traced, source) if is_named else replace(traced, source=source)


def renamed(traced: Reach, source: Endpoint, *others: tuple[Endpoint, Endpoint]) -> Reach:
    """Return a traced result for an equivalent source. ``others`` are further traced ends with their substitutes."""
    pairs = [(old, new) for old, new in (*others, (traced.source, source)) if old != new]
    if traced.finding is None or not pairs:
        return replace(traced, source=source)
    is_ambiguous = any(traced.cause_is_named_like(old) for old, _ in pairs)
    swap = NameSwap(*pairs, keeping=traced.cause.path if traced.cause and is_ambiguous else "").apply
    missed = sorted(zip(map(swap, traced.missed), map(swap, traced.reasons), strict=True))
    reasons = tuple(reason for _, reason in missed)
    finding = replace(
        traced.finding,
        title=reasons[0] if reasons else swap(traced.why),
        cause=traced.cause and _cause_for(traced.cause, pairs),
    )
    return replace(
        traced,
        source=source,
        finding=finding,
        missed=tuple(backend for backend, _ in missed),
        reasons=reasons,
        unknown=tuple(map(swap, traced.unknown)),
    )


def _cause_for(cause: ObjectRef, pairs: Iterable[tuple[Endpoint, Endpoint]]) -> ObjectRef:
    """If the cause is the pod or port of a traced end, return that of its substitute."""
    for old, new in pairs:
        if (cause.kind, cause.path) == ("Pod", old.pod_key):
            return replace(cause, name=new.name, namespace=new.namespace, uuid="")
        if cause.path == cause.name == old.lsp:
            return replace(cause, name=new.lsp, uuid="")
    return cause


def service_reach(source: Endpoint, by_backend: Mapping[str, Reach], tried: int) -> Reach:
    """Return which of the ``tried`` backends of a Service a source reaches. Those that it does can be left out."""
    results = {
        backend: by_backend[backend] for backend in sorted(by_backend) if not by_backend[backend].reached
    }
    failed = {backend: result for backend, result in results.items() if not result.partly}
    if not failed:
        return replace(next(reversed(results.values()), Reach(source, True)), source=source, tried=tried)
    unknown = tuple(backend for backend in failed if failed[backend].reached is None)
    is_open = unknown and len(failed) in (len(unknown), tried)  # none is known to fail, or none to respond
    missed = () if is_open else tuple(backend for backend in failed if backend not in unknown)
    shown = failed[(missed or unknown)[0]]
    intended = shown.intended if len({result.intended for result in failed.values()}) == 1 else None
    if intended is ReachState.BLOCKED and len(missed) < tried:
        intended = ReachState.PARTLY_BLOCKED
    reasons = tuple(failed[backend].why for backend in missed)
    return Reach(source, shown.reached, shown.finding, missed, tried, reasons, unknown, intended=intended)
