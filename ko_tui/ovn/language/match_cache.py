"""Caches of what is derived from the text of a match. An entry ends with the flow that has the match."""

from collections.abc import Callable, Collection
from functools import wraps
from typing import Any

from ko_tui.ovn.versions import OvnVersion

type _Derivation[T] = Callable[[str, OvnVersion], T]

_caches: list[dict[str, Any]] = []


def cached_by_match[T](size: int) -> Callable[[_Derivation[T]], _Derivation[T]]:
    """Return a decorator that keeps the results for up to ``size`` matches, and starts again when it is full."""

    def decorate(derive: _Derivation[T]) -> _Derivation[T]:
        by_version: dict[OvnVersion, dict[str, T]] = {}

        @wraps(derive)
        def cached(match: str, version: OvnVersion) -> T:
            try:
                return by_version[version][match]
            except KeyError:
                pass
            if version not in by_version:
                _caches.append(by_version.setdefault(version, {}))
            results = by_version[version]
            if len(results) >= size:
                results.clear()
            result = results[match] = derive(match, version)
            return result

        return cached

    return decorate


def forget_matches(matches: Collection[str]) -> None:
    """Drop all results for these matches. One that is still in use is derived again."""
    for results in _caches:
        for match in matches:
            results.pop(match, None)
