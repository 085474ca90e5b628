"""Describe failed connectivity tests in sentences, for the terminal and for JUnit XML."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from typing import TYPE_CHECKING

from ko_tui.i18n import abbreviate, tr
from ko_tui.util.escaping import visible

if TYPE_CHECKING:
    from ko_tui.backend.paths.reach.connectivity import CheckedPath, ConnectivityResult

MAX_NAMED = 6


def describe_failures(
    result: ConnectivityResult, arrow: str = "→", add_flags: Callable[[str], str] = str
) -> list[str]:
    """Return a sentence for each group of paths that fail in the same way, and for what could not be checked."""
    sentences = [
        tr("{name}: {text}", name=f"{list_names(sources)} {arrow} {list_names(destinations)}", text=reason)
        for sources, destinations, reason in _path_groups(result)
    ]
    if path := next((path for path in (*result.broken, *result.unknown) if path.all_ports), None):
        sentences.append(add_flags(path.trace))
    sentences += filter(None, (result.wrong_endpoints, result.problem))
    return [visible(sentence) for sentence in sentences]


def _path_groups(result: ConnectivityResult) -> Iterator[tuple[Sequence[str], Sequence[str], str]]:
    """Yield sources, destinations, and the reason that all paths between them share."""
    sources: dict[tuple[str, str], list[str]] = {}
    for path in (*result.broken, *result.unknown):
        sources.setdefault((path.destination, path_reason(path)), []).append(path.reach.source.short_key)
    destinations: dict[tuple[str, tuple[str, ...]], list[str]] = {}
    for (destination, reason), names in sources.items():
        destinations.setdefault((reason, tuple(names)), []).append(destination)
    for (reason, source_names), destination_names in destinations.items():
        yield source_names, destination_names, reason


def path_reason(path: CheckedPath) -> str:
    """Return what is wrong with a path, and why."""
    if path.reached is None:
        return tr("unknown. {why}", why=path.why)
    if not path.allowed:
        return tr("must not connect, but can. {why}", why=path.why)
    if path.missed and path.reach.partly:
        return tr("must connect, but not to {missed}. {why}", missed=path.missed, why=path.why)
    return tr("must connect, but cannot. {why}", why=path.why)


def list_names(names: Sequence[str]) -> str:
    """Return the first names, and the number of the others."""
    return abbreviate(list(map(visible, names)), MAX_NAMED)
