"""Logic with three values. None stands for unknown."""

from collections.abc import Iterable


def all_hold(results: Iterable[bool | None]) -> bool | None:
    """Return the conjunction. It stops at the first False."""
    holds: bool | None = True
    for result in results:
        if result is False:
            return False
        holds = holds and result
    return holds


def any_holds(results: Iterable[bool | None]) -> bool | None:
    """Return the disjunction. It stops at the first True."""
    return negate(all_hold(map(negate, results)))


def negate(result: bool | None, is_negated: bool = True) -> bool | None:
    """Return the opposite of a result if ``is_negated``, and otherwise the result."""
    return None if result is None else result is not is_negated
