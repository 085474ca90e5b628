"""The start that texts have in common."""

from collections.abc import Collection


def common_prefix(texts: Collection[str]) -> str:
    """Return the longest text that all of them start with; an empty one if there are none."""
    first = min(texts, default="")
    last = max(texts, default="")
    differences = (index for index, character in enumerate(first) if character != last[index])
    return first[: next(differences, None)]
