"""Carry the summary of a traced connection over to other ends that the flows treat alike."""

from collections.abc import Iterable, Iterator
from typing import Any

from msgspec.structs import replace

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.paths.connection.summary import ConnectionSummary
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.texts.i18n import Phrase
from ko_tui.util.regex import regex

_NAME_OR_ADDRESS = regex(
    r"\d+(?:\.\d+){3}(?![\w./-])|[\w./:@-]*\w"
)  # an IPv4 address is matched without its port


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


def summary_text(summary: ConnectionSummary) -> str:
    """Return all in a summary that may name an endpoint."""
    return " ".join((summary.why, *summary.missed, summary.cause.path if summary.cause else ""))


def cause_is_named_like(summary: ConnectionSummary, endpoint: Endpoint) -> bool:
    """Return whether the cause is a policy or other object with the namespace and name of a pod or Service."""
    cause = summary.cause
    return cause is not None and cause.kind not in ("Pod", "Service") and cause.path == endpoint.pod_key


def for_sources(
    summary: ConnectionSummary, traced: Endpoint, sources: Iterable[Endpoint]
) -> Iterator[tuple[Endpoint, ConnectionSummary]]:
    """Yield each equivalent source with the summary. They share it, unless it names the ``traced`` source."""
    is_named = any(name and name in summary_text(summary) for name in _names(traced))
    for source in sources:
        yield source, renamed(summary, (traced, source)) if is_named else summary


def renamed(summary: ConnectionSummary, *ends: tuple[Endpoint, Endpoint]) -> ConnectionSummary:
    """Return a summary for equivalent ends. Each pair is a traced end and its substitute."""
    pairs = [(old, new) for old, new in ends if old != new]
    if not (summary.why and pairs):
        return summary
    is_ambiguous = any(cause_is_named_like(summary, old) for old, _ in pairs)
    swap = NameSwap(*pairs, keeping=summary.cause.path if summary.cause and is_ambiguous else "").apply
    return replace(
        summary,
        why=swap(summary.why),
        cause=summary.cause and _cause_for(summary.cause, pairs),
        missed=tuple(sorted(map(swap, summary.missed))),
    )


def _cause_for(cause: ObjectRef, pairs: Iterable[tuple[Endpoint, Endpoint]]) -> ObjectRef:
    """If the cause is the pod or port of a traced end, return that of its substitute."""
    for old, new in pairs:
        if (cause.kind, cause.path) == ("Pod", old.pod_key):
            return replace(cause, name=new.name, namespace=new.namespace, uuid="")
        if cause.path == cause.name == old.lsp:
            return replace(cause, name=new.lsp, uuid="")
    return cause
